//! The part of an engine that runs its replicas as other processes.

use std::any::Any;
use std::cell::Cell;
use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use super::{CpuCosts, HostManifest, RunStatus};
use crate::FileName;
use crate::server::TrialReport;

/// Runs the replicas of `--exec` or `--server`.
pub trait Runner {
    /// Returns the command-line option that selects the engine.
    fn option(&self) -> &'static str;

    /// Returns the values of that option and of `--step-timeout` with which another process gets this
    /// engine. Returns `None` if the program registers the engine itself, because its workers do too.
    fn selection(&self) -> Option<(&str, Duration)> {
        None
    }

    /// Returns the engine if it is installed, so that its crate can recover its type from the catalog.
    fn installed_engine(&self) -> Option<&'static dyn Any> {
        None
    }

    /// Returns the keys and values with which a reproducer identifies the engine.
    fn provenance(&self) -> Vec<(&'static str, &str)>;

    /// Returns a hash of the engine's programs.
    fn identity(&self) -> u64;

    /// Returns the files of the engine, which no output may replace.
    fn input_files(&self) -> Vec<PathBuf> {
        Vec::new()
    }

    /// Returns the folder of the manifest whose bundle stands in for this host's files.
    fn bundle(&self) -> Option<&Path> {
        None
    }

    /// Returns whether the runs depend on files of the host, which a manifest then records.
    fn has_host_files(&self) -> bool {
        false
    }

    /// Takes the host's files that the runs of this process have looked up since the last call.
    fn take_host_files(&self) -> HostManifest {
        HostManifest::default()
    }

    /// Returns the files that a run in this process would find at the paths of `earlier`, if the runner has manifests.
    fn probe_host_files(&self, _earlier: &HostManifest) -> Option<HostManifest> {
        None
    }

    /// Reads the file at a `path` of a manifest, which must still have this `hash`.
    ///
    /// # Errors
    /// Fails if the file is unreadable or has changed.
    fn open_host_file(&self, _path: &str, _hash: &str) -> io::Result<File> {
        Err(io::ErrorKind::Unsupported.into())
    }

    /// Calls `run` twice, and describes the first difference in the replicas' behaviour.
    fn first_difference(&self, run: &mut dyn FnMut()) -> Option<String>;

    /// Returns the engine's own name, without a directory, for the file that is `name` on the disk.
    fn real_name(&self, _name: FileName) -> Option<String> {
        None
    }

    /// Returns the paths in the data folder whose disk has `names`, parents first. A file comes with its name
    /// on the disk, and a directory without one. Returns `None` if the names are the paths.
    fn paths_of(&self, _names: &[FileName]) -> Option<Vec<(String, Option<FileName>)>> {
        None
    }

    /// Returns the target of the file that is `name` on the disk, if that is a symbolic link.
    fn link_target(&self, _name: FileName) -> Option<String> {
        None
    }

    /// Returns whether the replicas run on the emulated kernel, as a server file describes them.
    fn is_server(&self) -> bool {
        false
    }

    /// Returns the most forms that the request of one operation has, or 0 if a program performs the operations.
    fn request_forms(&self) -> usize {
        0
    }

    /// Calls `run`, which has no faults, and returns what may explain a mistake in the server file.
    fn observe_trial(&self, run: &mut dyn FnMut()) -> TrialReport {
        run();
        TrialReport::default()
    }

    /// Takes the error with which the runner aborted a run. That run's verdict is invalid.
    fn take_error(&self) -> Option<String> {
        None
    }

    /// Returns the CPU time of the descendants that this process has not waited for.
    fn unreaped_cpu_time(&self) -> Duration {
        Duration::ZERO
    }

    /// Lists this thread's next run under `name` in [`Self::running`], until the result is dropped.
    fn watch_run(&self, _name: String) -> Option<Box<dyn Any>> {
        None
    }

    /// Describes the runs of this process.
    fn running(&self) -> Vec<RunStatus> {
        Vec::new()
    }

    /// Takes the costs of the runs of this process, if the runner measures them.
    fn take_cpu_costs(&self) -> CpuCosts {
        CpuCosts::NONE
    }

    /// Ends the processes that wait for another run.
    fn stop_idle_processes(&self) {}
}

thread_local! {
    static REUSES_STEPS: Cell<bool> = const { Cell::new(false) };
}

/// Lets the replicas on this thread answer a sequence of inputs that an earlier run had from memory. Such runs
/// cannot reveal nondeterminism. The memory is freed when the thread ends.
pub fn allow_step_reuse() {
    REUSES_STEPS.set(true);
}

/// Returns whether this thread has called [`allow_step_reuse`].
pub fn may_reuse_steps() -> bool {
    REUSES_STEPS.get()
}
