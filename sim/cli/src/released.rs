//! This crate's items under the paths that they had in `synod_sim` 0.1.0.
//!
//! Released programs use these paths, so an entry is never removed. A renamed item is listed with
//! `as`.

pub mod cli {
    pub use crate::{Cli, Command, main, main_with};
    pub mod bench {
        pub use crate::bench::{BenchArgs, run};
    }
    pub mod bugs {
        pub use crate::bugs::{BugsArgs, run};
    }
    pub mod card {
        pub use crate::failure_summary::{failure_summary_of as card, filter_for_message as focus};
    }
    pub mod check_history {
        pub use crate::check_history::{
            CheckHistoryArgs, FailedCasArg, FormatArg, InputArg, ModelArg, NilArg, run,
        };
    }
    pub mod crash_points {
        pub use crate::crash_points::{CrashPointsArgs, run};
    }
    pub mod diff {
        pub use crate::diff::{DiffArgs, run};
    }
    pub mod exit {
        pub use crate::exit::{
            FAILED, HARNESS, INCONCLUSIVE, INTERRUPTED, NONDETERMINISTIC, PASSED, USAGE, VACUOUS,
            run_status as of_run, summary_status as of_summary, worst,
        };
    }
    pub mod explain {
        pub use crate::explain::{ExplainArgs, run};
    }
    pub mod hunt {
        pub use crate::hunt::{HuntArgs, run};
    }
    pub mod look {
        pub use crate::inspect::{InspectOptions as Look, describe_divergence as parting};
    }
    pub mod merge {
        pub use crate::merge::{MergeArgs, run};
    }
    pub mod new_harness {
        pub use crate::new_harness::{NewHarnessArgs, run};
    }
    pub mod options {
        pub use crate::options::{
            Color, Format, GlobalOptions as Global, RunOptions, WorkerOptions as WorkOptions, jobs,
            json_document as document, length_multiplier as length,
        };
    }
    pub mod profile {
        pub use crate::profile::Profile;
    }
    pub mod replay {
        pub use crate::replay::{
            ReplayArgs, ReplayedRun as Replayed, exit_status as judged, replay_run as replayed, run,
        };
    }
    pub mod scenario {
        pub use crate::scenario::{EXAMPLES, ScenarioCommand, run};
    }
    pub mod schema {
        pub use crate::schema::{SchemaArgs, run};
    }
    pub mod shrink {
        pub use crate::shrink::{ShrinkArgs, run};
    }
    pub mod summary {
        pub use crate::summary::{
            print_reproduce_commands as say_how_to_repeat, print_summary, replay_commands as again,
            report_sweep_to_github as tell_github, write_junit,
        };
    }
    pub mod sweep {
        pub use crate::sweep::{SweepArgs, resume_conflict as not_with_resume, run};
    }
    pub mod terminal {
        pub use crate::terminal::{
            CommandError as Failed, fail, final_status as settled, init as set_up,
            interrupt_flag as interrupts, invocation, print, print_stderr as say, progress,
            shell_quote as quoted, warn,
        };
    }
    pub mod trace {
        pub use crate::trace::{TraceArgs, run};
    }
    pub mod triage {
        pub use crate::triage::{TriageArgs, run};
    }
    pub mod try_scenario {
        pub use crate::try_scenario::{TryArgs, run};
    }
    pub mod units {
        pub use crate::units::{duration, percent, workers};
    }
    pub mod which {
        pub use crate::run_selector::{
            FailingRun as Failing, RunSelector as Which, ambiguous_scenario_message as several,
            flags_for as options_of,
        };
    }
}

impl crate::options::WorkerOptions {
    #[doc(hidden)]
    #[inline]
    pub fn place<'a>(
        &self,
        source: &'a mut dyn synod_sweep::source::PlanSource,
    ) -> Result<synod_sweep::pool::Executor<'a>, String> {
        Self::executor(self, source)
    }
}

impl crate::run_selector::RunSelector {
    #[doc(hidden)]
    #[inline]
    pub fn named(&self, options: &crate::options::RunOptions) -> String {
        Self::to_arguments(self, options)
    }

    #[doc(hidden)]
    #[inline]
    pub fn found(
        &self,
        options: &crate::options::RunOptions,
    ) -> Result<
        (
            synod_sweep::settings::Settings,
            Box<dyn synod_sweep::source::PlanSource>,
            synod_sweep::settings::Target,
        ),
        String,
    > {
        Self::resolve(self, options)
    }

    #[doc(hidden)]
    #[inline]
    pub fn failing(
        &self,
        options: &crate::options::RunOptions,
        action: &str,
    ) -> Result<crate::run_selector::FailingRun, u8> {
        Self::run_to_failure(self, options, action)
    }
}

impl crate::terminal::CommandError {
    #[doc(hidden)]
    #[inline]
    pub fn told(&self) -> u8 {
        Self::report(self)
    }
}

impl crate::inspect::InspectOptions {
    #[doc(hidden)]
    #[inline]
    pub const fn is_of_story(&self) -> bool {
        Self::has_break(self)
    }

    #[doc(hidden)]
    #[inline]
    pub const fn is_of_states(&self) -> bool {
        Self::has_state(self)
    }

    #[doc(hidden)]
    #[inline]
    pub fn other(
        &self,
        which: &crate::run_selector::RunSelector,
    ) -> Option<crate::run_selector::RunSelector> {
        Self::diff_target(self, which)
    }
}
