//! What a command and its jobs need beyond their [`Settings`], which cannot gain a field.

use std::path::{Path, PathBuf};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use synod_adapter::internal::{Platform, Runner};
use synod_adapter::{Subject, catalog};
use synod_reports::known::KnownFailure;

use crate::known_logs::LogRule;
use crate::resource_usage::{cpu_time_with_children, own_cpu_time};
use crate::settings::Settings;

/// The configuration of one invocation of Synod.
///
/// `main` builds it once the engine is in the catalog, and passes it down. A released function has no
/// such parameter, so it builds its own. A worker gets the coordinator's value as JSON, except for
/// the engine, which its own arguments select.
#[derive(Clone, Serialize, Deserialize)]
#[serde(default = "Invocation::of_catalog")]
pub struct Invocation {
    /// The engine that the process was started with, or `None` if the program links none.
    ///
    /// A run may have another. With `--server etcd --subject abd`, this is etcd, whose binary is a part
    /// of the build's identity, but every run is of ABD.
    #[serde(skip)]
    pub engine: Option<&'static dyn Subject>,
    /// The entries of `--known` that have a pattern, in order. The others do not affect a job.
    pub(crate) log_rules: Vec<LogRule>,
    /// The result folder, in which shrinking saves its progress. It is valid UTF-8, as JSON requires.
    folder: Option<PathBuf>,
}

impl Invocation {
    /// Returns an invocation of the catalog's default engine, without known failures or a folder.
    #[must_use]
    pub fn of_catalog() -> Self {
        Self {
            engine: catalog::all().next(),
            log_rules: Vec::new(),
            folder: None,
        }
    }

    pub(crate) fn with_known(self, known: &[KnownFailure]) -> Self {
        let log_rules = known.iter().filter_map(LogRule::from_stored).collect();
        Self { log_rules, ..self }
    }

    /// Lets shrinking save its progress in `folder`. With a path that is not UTF-8, only the final
    /// result is saved.
    pub(crate) fn saving_in(self, folder: &Path) -> Self {
        let folder = folder.to_str().map(PathBuf::from);
        Self { folder, ..self }
    }

    pub(crate) fn folder(&self) -> Option<&Path> {
        self.folder.as_deref()
    }

    /// Returns the engine's runner, if its replicas are other processes.
    #[must_use]
    pub fn runner(&self) -> Option<Box<dyn Runner>> {
        self.engine?.runner()
    }

    /// Returns the engine's platform.
    #[must_use]
    pub fn platform(&self) -> Platform {
        self.engine
            .map(Subject::declared_platform)
            .unwrap_or_default()
    }

    /// Returns the CPU time of this process and of the replicas that it has run as children. Call this
    /// between runs.
    #[must_use]
    pub fn cpu_time_of_runs(&self) -> Option<Duration> {
        self.runner().map_or_else(own_cpu_time, |_| self.cpu_time())
    }

    /// Returns [`cpu_time_with_children`], plus the time of replicas that are idle or were orphaned.
    pub(crate) fn cpu_time(&self) -> Option<Duration> {
        let unreaped = self.runner().map(|runner| runner.unreaped_cpu_time());
        Some(cpu_time_with_children()? + unreaped.unwrap_or_default())
    }
}

/// The first line that a worker reads. A released coordinator sends only the settings.
#[derive(Serialize, Deserialize)]
pub(crate) struct WorkerSetup {
    #[serde(flatten)]
    pub settings: Settings,
    #[serde(default = "Invocation::of_catalog")]
    pub invocation: Invocation,
    /// The value of [`Settings::shows_printed`], which stored settings omit.
    #[serde(default)]
    pub shows_printed: bool,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn worker_gets_the_folder_and_finds_its_own_engine() {
        let sent = Invocation::of_catalog().saving_in(Path::new("out"));
        let line = serde_json::to_string(&sent).unwrap();
        let received: Invocation = serde_json::from_str(&line).unwrap();
        assert_eq!(received.folder(), sent.folder());
        assert_eq!(received.engine.map(Subject::name), Some("synod"));
    }
}
