//! What the jobs of a command need beyond their [`Settings`], which cannot gain a field.

use std::path::PathBuf;
use std::sync::{PoisonError, RwLock};

use serde::{Deserialize, Serialize};
use synod_reports::known::KnownFailure;

use crate::settings::Settings;

static CURRENT: RwLock<JobContext> = RwLock::new(JobContext {
    known: Vec::new(),
    folder: None,
});

/// The context of the jobs of this process and of its workers.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct JobContext {
    /// The entries of `--known`.
    pub known: Vec<KnownFailure>,
    /// The result folder, in which shrinking saves its progress.
    pub folder: Option<PathBuf>,
}

impl JobContext {
    /// Applies the context to all later jobs and workers.
    pub fn install(mut self) {
        // JSON cannot carry other paths.
        self.folder.take_if(|path| path.to_str().is_none());
        *CURRENT.write().unwrap_or_else(PoisonError::into_inner) = self;
    }

    pub(crate) fn current() -> Self {
        CURRENT
            .read()
            .unwrap_or_else(PoisonError::into_inner)
            .clone()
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
