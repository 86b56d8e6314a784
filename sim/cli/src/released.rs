//! This crate's items under the paths that they had in `synod_sim` 0.1.0.
//!
//! Released programs use these paths, so an entry is never removed. A renamed item is listed with
//! `as`.

use synod_forward::forward;
use synod_sweep::pool::Executor;
use synod_sweep::settings::{Settings, Target};
use synod_sweep::source::PlanSource;

use crate::options::RunOptions;
use crate::run_selector::{FailingRun, RunSelector};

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

forward! {
    impl crate::options::WorkerOptions {
        fn place<'a>(&self, source: &'a mut dyn PlanSource) -> Result<Executor<'a>, String>
            => executor;
    }
    impl RunSelector {
        fn named(&self, options: &RunOptions) -> String => to_arguments;
        fn found(&self, options: &RunOptions)
            -> Result<(Settings, Box<dyn PlanSource>, Target), String> => resolve;
        fn failing(&self, options: &RunOptions, action: &str) -> Result<FailingRun, u8>
            => run_to_failure;
    }
    impl crate::terminal::CommandError {
        fn told(&self) -> u8 => report;
    }
    impl crate::inspect::InspectOptions {
        const fn is_of_story(&self) -> bool => has_break;
        const fn is_of_states(&self) -> bool => has_state;
        fn other(&self, which: &RunSelector) -> Option<RunSelector> => diff_target;
    }
}
