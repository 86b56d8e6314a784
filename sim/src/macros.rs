//! The macros that turn an adapter into a command and into tests.

/// The `main` of a package of your own: the whole command, for these engines beside those that are built
/// in. The first of them is meant when no `--subject` is given.
///
/// ```no_run
/// # use synod_sim::builtin::abd::Abd as MyEngine;
/// synod_sim::main!(&MyEngine);
/// ```
///
/// It brings an allocator, since a run allocates for every message. Who wants another one writes a `main`
/// that calls [`main_with`].
#[macro_export]
macro_rules! main {
    ($($guest:expr),* $(,)?) => {
        #[global_allocator]
        static ALLOCATOR: $crate::Allocator = $crate::Allocator;

        fn main() -> ::std::process::ExitCode {
            $crate::main_with(&[$($guest),*])
        }
    };
}

/// A test of some seeds of a scenario: its name, the scenario's name in the library or its file from
/// the crate's folder on (which ends with `.toml`), and the seeds. Then, if wanted, `subject = NAME`
/// (or `subject = &MyEngine`), `bug = NAME` and `set = [KEY=VALUE, ...]`, in this order.
///
/// ```no_run
/// synod_sim::test!(stale_reads, "safety/stale-read", seeds = 0..50);
/// synod_sim::test!(my_own, "tests/my-own.toml", seeds = 0..20, set = ["network.loss=5%"]);
/// ```
#[macro_export]
macro_rules! test {
    ($name:ident, $scenario:expr, seeds = $seeds:expr
     $(, subject = $subject:expr)? $(, bug = $bug:expr)? $(, set = $set:expr)? $(,)?) => {
        #[test]
        fn $name() {
            #[allow(unused_mut, reason = "some tests set nothing")]
            let mut settings = $crate::testing::Settings::default();
            $( settings.subject = Some($crate::testing::Tested::name($subject)); )?
            $( settings.bug = Some(::std::string::String::from($bug)); )?
            $( settings.set = $set.into_iter().map(::std::string::String::from).collect(); )?
            $crate::testing::passes(env!("CARGO_MANIFEST_DIR"), $scenario, $seeds, settings);
        }
    };
}
