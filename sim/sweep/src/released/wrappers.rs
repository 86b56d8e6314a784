//! Released functions that Synod itself does not call. Each keeps its released path.

use std::io;
use std::path::PathBuf;
use std::time::Duration;

use synod_check::trace::event_record::TypedTrace;
use synod_reports::record::RunRecord;
use synod_reports::tally::Tally;

use crate::internal::target_failure;
use crate::invocation::Invocation;
use crate::job::JobReport;
use crate::result_folder::ResultFolder;
use crate::settings::Settings;
use crate::shrink::trial_runner::TargetFailure;
use crate::worker_process::WorkerProcess;

/// Returns the CPU time of this process and of the replicas that it has run as children. Call this
/// between runs.
#[must_use]
pub fn cpu_time_of_runs() -> Option<Duration> {
    Invocation::of_catalog().cpu_time_of_runs()
}

impl WorkerProcess {
    /// Starts a worker and sends it the settings. Set `after_death` if its first job killed the
    /// previous worker; see [`LOG_STEPS_ENV`](crate::worker::LOG_STEPS_ENV).
    ///
    /// # Errors
    /// Fails if the program cannot be started.
    pub fn start(
        program: &PathBuf,
        arguments: &[String],
        settings: &Settings,
        after_death: bool,
    ) -> io::Result<Self> {
        Self::start_for(
            program,
            arguments,
            settings,
            &Invocation::of_catalog(),
            after_death,
        )
    }
}

impl JobReport {
    /// Renders the HTML report, or returns `None` if the job did not keep its data. `command` is
    /// the command line that repeats the run.
    #[must_use]
    pub fn html(&self, command: &str) -> Option<String> {
        crate::internal::report_html(self, &TypedTrace::default(), command)
    }
}

impl ResultFolder {
    /// Writes the artifacts of a failing run.
    ///
    /// # Errors
    /// Fails if a file cannot be written.
    pub fn save_failure(&self, fingerprint: &str, report: &JobReport) -> io::Result<()> {
        self.save_run(fingerprint, report, &TypedTrace::default())
    }
}

impl crate::reruns::FailureReruns<'_> {
    /// Saves the artifacts of a finished re-run.
    ///
    /// # Errors
    /// Fails if the artifacts cannot be written.
    pub fn save(
        &mut self,
        tally: &Tally,
        folder: &ResultFolder,
        report: &JobReport,
    ) -> io::Result<()> {
        self.save_run(tally, folder, report, &TypedTrace::default())
    }
}

// These released methods have only a record, so they read the failure from its message.
impl TargetFailure {
    /// Returns the failure of a run, or `None` if it did not fail.
    #[must_use]
    pub fn of(record: &RunRecord) -> Option<Self> {
        target_failure(record, &TypedTrace::default())
    }

    /// Returns whether `record` has this failure.
    #[must_use]
    pub fn is_met(&self, record: &RunRecord) -> bool {
        Self::of(record).as_ref() == Some(self)
    }
}
