//! What the jobs of a sweep or a hunt need beyond their [`Settings`], which cannot gain a field.

use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use synod_reports::known::KnownFailure;

use crate::settings::Settings;

/// The context of a group of jobs. The default has no known failures, and saves nothing.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct JobContext {
    /// The entries of `--known`.
    pub known: Vec<KnownFailure>,
    /// The result folder, in which shrinking saves its progress. It is valid UTF-8, because a worker
    /// gets it as JSON.
    folder: Option<PathBuf>,
}

impl JobContext {
    /// Returns the context of jobs that save nothing.
    pub fn new(known: &[KnownFailure]) -> Self {
        Self {
            known: known.to_vec(),
            folder: None,
        }
    }

    /// Lets shrinking save its progress in `folder`. With a path that is not UTF-8, only the final
    /// result is saved.
    pub fn saving_in(self, folder: &Path) -> Self {
        let folder = folder.to_str().map(PathBuf::from);
        Self { folder, ..self }
    }

    pub fn folder(&self) -> Option<&Path> {
        self.folder.as_deref()
    }
}

/// The first line that a worker reads.
#[derive(Serialize, Deserialize)]
pub(crate) struct WorkerSetup {
    #[serde(flatten)]
    pub settings: Settings,
    #[serde(default)]
    pub context: JobContext,
}
