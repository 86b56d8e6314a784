//! The macros that turn an adapter into a command and into tests.

/// Defines a `main` that runs the `synod` command with these engines in addition to the built-in
/// ones. The first engine is the default for `--subject`.
///
/// ```no_run
/// # use synod_sim::builtin::abd::Abd as MyEngine;
/// synod_sim::main!(&MyEngine);
/// ```
///
/// `main!(workload = MyWorkload)` tests a [`Workload`](crate::workload::Workload) on Synod's engine, and
/// `main!(workload = MyWorkload, subject = &MyEngine)` on another.
///
/// The macro also installs mimalloc as the global allocator, because a run allocates for every
/// message. To use another allocator, write a `main` that calls [`main_with`](crate::main_with).
#[macro_export]
macro_rules! main {
    (workload = $workload:expr $(, subject = $subject:expr)? $(,)?) => {
        $crate::main!($crate::simulated!($workload $(, $subject)?));
    };
    ($($subject:expr),* $(,)?) => {
        #[global_allocator]
        static ALLOCATOR: $crate::Allocator = $crate::Allocator;

        fn main() -> ::std::process::ExitCode {
            $crate::main_with(&[$($subject),*])
        }
    };
}

/// Returns a `&'static` subject that runs a workload, on Synod's engine unless another follows.
#[doc(hidden)]
#[macro_export]
macro_rules! simulated {
    ($workload:expr) => {
        $crate::simulated!($workload, &$crate::builtin::paxos::Synod)
    };
    ($workload:expr, $subject:expr) => {
        &*::std::boxed::Box::leak(::std::boxed::Box::new($crate::workload::Simulated::on(
            $subject, $workload,
        )))
    };
}

/// Defines a `#[test]` that runs a range of seeds, and fails if any run fails.
///
/// The arguments are the test's name, optionally a scenario, and `seeds = RANGE`. The scenario is a name
/// in the scenario library, or a path that ends in `.toml` and is relative to the crate's folder.
/// Without one, the test runs the default suite and shrinks its first failure. These optional arguments
/// may follow, in this order:
///
/// - `workload = MyWorkload` selects a [`Workload`](crate::workload::Workload).
/// - `subject = "NAME"` or `subject = &MyEngine` selects the engine. A workload needs the second form.
/// - `bug = "NAME"` injects a bug.
/// - `set = ["KEY=VALUE", ...]` overrides scenario keys.
///
/// ```no_run
/// synod_sim::test!(default_suite, seeds = 0..200);
/// synod_sim::test!(stale_reads, "safety/stale-read", seeds = 0..50);
/// synod_sim::test!(my_own, "tests/my-own.toml", seeds = 0..20, set = ["network.loss=5%"]);
/// ```
#[macro_export]
macro_rules! test {
    (@settings, workload = $workload:expr $(, subject = $subject:expr)?
     $(, bug = $bug:expr)? $(, set = $set:expr)? $(,)?) => {
        $crate::test!(
            @settings, subject = $crate::simulated!($workload $(, $subject)?)
            $(, bug = $bug)? $(, set = $set)?
        )
    };
    (@settings $(, subject = $subject:expr)? $(, bug = $bug:expr)? $(, set = $set:expr)? $(,)?) => {{
        #[allow(unused_mut, reason = "a test may have no optional arguments")]
        let mut settings = $crate::testing::Settings::default();
        $( settings.subject = Some($crate::testing::Tested::name($subject)); )?
        $( settings.bug = Some(::std::string::String::from($bug)); )?
        $( settings.set = $set.into_iter().map(::std::string::String::from).collect(); )?
        settings
    }};
    ($name:ident, seeds = $seeds:expr $(, $($options:tt)*)?) => {
        #[test]
        fn $name() {
            let settings = $crate::test!(@settings $(, $($options)*)?);
            let path = ::std::concat!(::std::module_path!(), "::", ::std::stringify!($name));
            $crate::testing::allow_fresh_process(path, settings.subject.as_deref());
            $crate::testing::suite_passes(env!("CARGO_MANIFEST_DIR"), $seeds, settings);
        }
    };
    ($name:ident, $scenario:expr, seeds = $seeds:expr $(, $($options:tt)*)?) => {
        #[test]
        fn $name() {
            let settings = $crate::test!(@settings $(, $($options)*)?);
            let path = ::std::concat!(::std::module_path!(), "::", ::std::stringify!($name));
            $crate::testing::allow_fresh_process(path, settings.subject.as_deref());
            $crate::testing::passes(env!("CARGO_MANIFEST_DIR"), $scenario, $seeds, settings);
        }
    };
}
