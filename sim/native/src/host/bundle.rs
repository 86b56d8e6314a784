//! The files of runs on another host.

use std::path::PathBuf;

use synod_adapter::internal::{HostManifest, PathState};

/// A manifest, and a folder that has the contents of its publishable files under their hashes.
pub struct Bundle {
    /// What the runs have found on their host.
    pub manifest: HostManifest,
    /// The folder that has the manifest.
    pub folder: PathBuf,
    /// The folder with the contents.
    pub contents: PathBuf,
}

impl Bundle {
    /// Returns the state of `path`, unless the manifest lacks it, or the content must come from this host.
    pub(super) fn status(&self, path: &str) -> Option<PathState> {
        let state = &self.manifest.files.get(path)?.state;
        let is_read = matches!(state, PathState::File { hash: Some(_), .. });
        (!is_read || self.content(path).is_some()).then(|| state.status())
    }

    /// Returns the bundle's copy of the file `path`, and the hash that the copy must have.
    pub(super) fn content(&self, path: &str) -> Option<(PathBuf, &str)> {
        let file = self.manifest.files.get(path).filter(|it| it.publishable)?;
        let hash = file.state.hash()?;
        let is_name = hash.bytes().all(|it| it.is_ascii_hexdigit());
        is_name.then(|| (self.contents.join(hash), hash))
    }
}
