//! Notices that another program has deleted files of a running node.
//!
//! Writes to a deleted file succeed while it is open, so the node would acknowledge commands that
//! its next start cannot find.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs::File;
use std::os::unix::fs::MetadataExt;
use std::sync::{Mutex, MutexGuard, PoisonError};

use synod_port::files::FileName;

use crate::data_dir::MANIFEST;

/// The files that a node cannot run without: its manifest, its log and its promise. The engine's
/// scrubber replaces a missing snapshot from memory.
#[derive(Debug, Default)]
pub(super) struct VitalFiles(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    expected: BTreeSet<FileName>,
    lacked_manifest: bool,
}

impl VitalFiles {
    /// Notes that `file` exists.
    pub(super) fn insert(&self, file: FileName) {
        if ["log-", "promise-"]
            .iter()
            .any(|prefix| file.as_str().starts_with(prefix))
        {
            self.state().expected.insert(file);
        }
    }

    /// Notes that the node is about to remove, rename or replace `file`.
    pub(super) fn remove(&self, file: FileName) {
        self.state().expected.remove(&file);
    }

    /// Whether the open `file` is vital, and was deleted or replaced by another program.
    pub(super) fn is_unlinked(&self, name: FileName, file: &File) -> bool {
        file.metadata().is_ok_and(|it| it.nlink() == 0) && self.state().expected.contains(&name)
    }

    /// Returns a vital file that is not among `names`. The node must not have changed any name
    /// since that listing.
    pub(super) fn missing_from(&self, names: &[OsString]) -> Option<String> {
        let (mut state, lacks) = (self.state(), |name: &str| {
            !names.iter().any(|it| it == name)
        });
        if let Some(file) = state.expected.iter().find(|file| lacks(file.as_str())) {
            return Some(file.to_string());
        }
        // An editor may move the manifest away for a moment, so it must be missing twice.
        let lacked = std::mem::replace(&mut state.lacked_manifest, lacks(MANIFEST));
        (lacked && state.lacked_manifest).then(|| MANIFEST.to_owned())
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
