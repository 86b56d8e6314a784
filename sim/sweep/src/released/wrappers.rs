//! Released functions that Synod itself does not call. Each keeps its released path.

use std::path::PathBuf;
use std::time::Duration;

use crate::invocation::Invocation;
use crate::settings::Settings;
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
    ) -> std::io::Result<Self> {
        Self::start_for(
            program,
            arguments,
            settings,
            &Invocation::of_catalog(),
            after_death,
        )
    }
}
