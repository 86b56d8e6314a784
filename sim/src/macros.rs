//! The macros that turn an adapter into a command and into tests.

/// Defines a `main` that runs the `synod` command with these engines in addition to the built-in
/// ones. The first engine is the default for `--subject`.
///
/// ```no_run
/// # use synod_sim::builtin::abd::Abd as MyEngine;
/// synod_sim::main!(&MyEngine);
/// ```
///
/// The macro also installs mimalloc as the global allocator, because a run allocates for every
/// message. To use another allocator, write a `main` that calls [`main_with`](crate::main_with).
#[macro_export]
macro_rules! main {
    ($($subject:expr),* $(,)?) => {
        #[global_allocator]
        static ALLOCATOR: $crate::Allocator = $crate::Allocator;

        fn main() -> ::std::process::ExitCode {
            $crate::main_with(&[$($subject),*])
        }
    };
}

/// Defines a `#[test]` that runs a range of seeds of a scenario, and fails if any run fails.
///
/// The arguments are the test's name, the scenario and `seeds = RANGE`. The scenario is a name in
/// the scenario library, or a path that ends in `.toml` and is relative to the crate's folder.
/// These optional arguments may follow, in this order:
///
/// - `subject = "NAME"` or `subject = &MyEngine` selects the engine.
/// - `bug = "NAME"` injects a bug.
/// - `set = ["KEY=VALUE", ...]` overrides scenario keys.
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
            #[allow(unused_mut, reason = "a test may have no optional arguments")]
            let mut settings = $crate::testing::Settings::default();
            $( settings.subject = Some($crate::testing::Tested::name($subject)); )?
            $( settings.bug = Some(::std::string::String::from($bug)); )?
            $( settings.set = $set.into_iter().map(::std::string::String::from).collect(); )?
            $crate::testing::passes(env!("CARGO_MANIFEST_DIR"), $scenario, $seeds, settings);
        }
    };
}
