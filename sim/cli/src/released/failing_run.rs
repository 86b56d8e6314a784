//! The released view of a run that has failed.

use synod_core::run::RunSpec;
use synod_reports::record::RunRecord;
use synod_scenario::internal::{View, frozen};
use synod_sweep::{shrink::trial_runner::TargetFailure, source::ReproMetadata};

use crate::{options::RunOptions, run_selector as open};

frozen! {
    []
    struct FailingRun { spec => RunSpec, record: RunRecord, goal: TargetFailure, origin: ReproMetadata }
}

impl open::RunSelector {
    /// Executes the run and returns its failure, or prints an error and returns the exit status.
    pub fn run_to_failure(&self, options: &RunOptions, action: &str) -> Result<FailingRun, u8> {
        View::from_open(&self.failing_run(options, action))
    }
}
