//! This crate's items under the paths that they had in `synod_sim` 0.1.0.
//!
//! Released programs use these paths, so an entry is never removed. A renamed item is listed with
//! `as`.

mod failing_run;

use synod_forward::{forward, modules};
use synod_sweep::pool::Executor;
use synod_sweep::settings::{Settings, Target};
use synod_sweep::source::PlanSource;

use crate::options::RunOptions;
use crate::run_selector::RunSelector;

modules! {
    mod cli {
        use crate::{Cli, Command, main, main_with};
        mod bench {
            use crate::bench::{BenchArgs};
            use crate::released::commands::{bench as run};
        }
        mod bugs => crate::bugs::{BugsArgs, run};
        mod card => crate::failure_summary::{
            failure_summary_of as card, filter_for_message as focus,
        };
        mod check_history => crate::check_history::{
            CheckHistoryArgs, FailedCasArg, FormatArg, InputArg, ModelArg, NilArg, run,
        };
        mod crash_points {
            use crate::crash_points::{CrashPointsArgs};
            use crate::released::commands::{crash_points as run};
        }
        mod diff => crate::diff::{DiffArgs, run};
        mod exit => crate::exit::{
            FAILED, HARNESS, INCONCLUSIVE, INTERRUPTED, NONDETERMINISTIC, PASSED, USAGE, VACUOUS,
            run_status as of_run, summary_status as of_summary, worst,
        };
        mod explain => crate::explain::{ExplainArgs, run};
        mod hunt => crate::hunt::{HuntArgs, run};
        mod look => crate::inspect::{InspectOptions as Look, describe_divergence as parting};
        mod merge => crate::merge::{MergeArgs, run};
        mod new_harness => crate::new_harness::{NewHarnessArgs, run};
        mod options => crate::options::{
            Color, Format, GlobalOptions as Global, RunOptions, WorkerOptions as WorkOptions, jobs,
            json_document as document, length_multiplier as length,
        };
        mod profile => crate::profile::{Profile};
        mod replay {
            use crate::replay::{
                ReplayArgs, ReplayedRun as Replayed, exit_status as judged, replay_run as replayed,
            };
            use crate::released::commands::{replay as run};
        }
        mod scenario => crate::scenario::{EXAMPLES, ScenarioCommand, run};
        mod schema => crate::schema::{SchemaArgs, run};
        mod shrink {
            use crate::shrink::{ShrinkArgs};
            use crate::released::commands::{shrink as run};
        }
        mod summary => crate::summary::{
            print_reproduce_commands as say_how_to_repeat, print_summary, replay_commands as again,
            report_sweep_to_github as tell_github, write_junit,
        };
        mod sweep {
            use crate::sweep::{SweepArgs, resume_conflict as not_with_resume};
            use crate::released::commands::{sweep as run};
        }
        mod terminal => crate::terminal::{
            CommandError as Failed, fail, final_status as settled, init as set_up,
            interrupt_flag as interrupts, own_command as invocation, print, print_stderr as say,
            progress, shell_quote as quoted, warn,
        };
        mod trace => crate::trace::{TraceArgs, run};
        mod triage => crate::triage::{TriageArgs, run};
        mod try_scenario => crate::try_scenario::{TryArgs, run};
        mod units => crate::units::{duration, percent, workers};
        mod which {
            use crate::released::failing_run::{FailingRun as Failing};
            use crate::run_selector::{
                RunSelector as Which, ambiguous_scenario_message as several, flags_for as options_of,
            };
        }
    }
}

/// The subcommands that take an `Invocation`, with their released signatures.
mod commands {
    use synod_sweep::internal::Invocation;

    use crate::options::GlobalOptions;

    macro_rules! commands {
        ($($name:ident($arguments:ident)),+) => {$(
            /// Runs the subcommand and returns the exit status.
            #[must_use]
            pub fn $name(arguments: &crate::$name::$arguments, global: &GlobalOptions) -> u8 {
                crate::$name::run(&Invocation::of_catalog(), arguments, global)
            }
        )+};
    }

    commands! {
        bench(BenchArgs), crash_points(CrashPointsArgs), replay(ReplayArgs), shrink(ShrinkArgs),
        sweep(SweepArgs)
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
        fn failing(&self, options: &RunOptions, action: &str) -> Result<failing_run::FailingRun, u8>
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
