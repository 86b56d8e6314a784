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
        pub use crate::card::{card, focus};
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
            of_run, of_summary, worst,
        };
    }
    pub mod explain {
        pub use crate::explain::{ExplainArgs, run};
    }
    pub mod hunt {
        pub use crate::hunt::{HuntArgs, run};
    }
    pub mod look {
        pub use crate::look::{Look, parting};
    }
    pub mod merge {
        pub use crate::merge::{MergeArgs, run};
    }
    pub mod new_harness {
        pub use crate::new_harness::{NewHarnessArgs, run};
    }
    pub mod options {
        pub use crate::options::{
            Color, Format, Global, RunOptions, WorkOptions, document, jobs, length,
        };
    }
    pub mod profile {
        pub use crate::profile::Profile;
    }
    pub mod replay {
        pub use crate::replay::{ReplayArgs, Replayed, judged, replayed, run};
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
            again, print_summary, say_how_to_repeat, tell_github, write_junit,
        };
    }
    pub mod sweep {
        pub use crate::sweep::{SweepArgs, not_with_resume, run};
    }
    pub mod terminal {
        pub use crate::terminal::{
            Failed, fail, interrupts, invocation, print, progress, quoted, say, set_up, settled,
            warn,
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
        pub use crate::which::{Failing, Which, options_of, several};
    }
}
