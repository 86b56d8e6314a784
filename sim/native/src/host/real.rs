//! The host's files at their own paths, with their own times and modes.
//!
//! Only regular files, directories and symbolic links are visible. Whatever describes the host itself is hidden, so
//! that it cannot affect a run.

use std::fs::{self, File, FileType};
use std::io::{self, ErrorKind};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use synod_adapter::internal::{EntryKind, Listing, PathState};

use crate::kernel::fs::host::{Host, HostStatus};
use crate::kernel::text::{from_host, to_host};

const HIDDEN: [&str; 6] = [
    "/etc/localtime",
    "/etc/timezone",
    "/etc/machine-id",
    "/dev",
    "/proc",
    "/sys",
];

pub(crate) struct RealHost {
    folder: String,
}

impl RealHost {
    pub fn new(folder: impl AsRef<Path>) -> Self {
        Self {
            folder: from_host(folder.as_ref()),
        }
    }
}

fn kind_of(path: &Path, kind: FileType) -> Option<EntryKind> {
    match kind {
        _ if HIDDEN.iter().any(|it| path == Path::new(it)) => None,
        kind if kind.is_dir() => Some(EntryKind::Directory),
        kind if kind.is_symlink() => Some(EntryKind::Link),
        kind => kind.is_file().then_some(EntryKind::File),
    }
}

pub(super) fn status(path: &Path) -> HostStatus {
    let found = fs::symlink_metadata(path).and_then(|it| {
        let state = match kind_of(path, it.file_type()) {
            None => PathState::Absent,
            Some(EntryKind::Directory) => PathState::Directory { entries: None },
            Some(EntryKind::Link) => PathState::Link {
                target: from_host(fs::read_link(path)?),
                hash: None,
            },
            Some(EntryKind::File) => PathState::File {
                size: it.len(),
                executable: it.mode() & 0o111 != 0,
                hash: None,
            },
        };
        Ok((state, it.mode() & 0o7777, it.mtime()))
    });
    let (state, permissions, modified) = found.unwrap_or_else(|error| match error.kind() {
        ErrorKind::PermissionDenied => (PathState::Denied, 0, 0),
        _ => (PathState::Absent, 0, 0),
    });
    HostStatus {
        state,
        permissions,
        modified,
    }
}

pub(super) fn list(directory: &Path) -> io::Result<Listing> {
    let describe = |entry: fs::DirEntry| {
        let kind = kind_of(&entry.path(), entry.file_type().ok()?)?;
        Some((from_host(entry.file_name()), kind))
    };
    Ok(fs::read_dir(directory)?
        .flatten()
        .filter_map(describe)
        .collect())
}

/// Returns the absolute path of the program `word`, which is on `PATH`, or relative to `folder` if it has a slash.
pub(super) fn find_program(word: &str, folder: &Path) -> Option<PathBuf> {
    #[expect(
        clippy::disallowed_methods,
        reason = "the binary is an input of the run"
    )]
    let path = std::env::var_os("PATH").unwrap_or_default();
    let folders = if word.contains('/') {
        vec![folder.to_owned()]
    } else {
        std::env::split_paths(&path).collect()
    };
    let is_program =
        |path: &PathBuf| (path.metadata()).is_ok_and(|it| it.is_file() && it.mode() & 0o111 != 0);
    let mut candidates = folders.iter().map(|it| it.join(to_host(word)));
    std::path::absolute(candidates.find(is_program)?).ok()
}

impl Host for RealHost {
    fn folder(&self) -> &str {
        &self.folder
    }

    fn find_program(&self, word: &str) -> Option<String> {
        find_program(word, &self.real_path(&self.folder)).map(from_host)
    }

    fn status(&self, path: &str) -> HostStatus {
        status(&self.real_path(path))
    }

    fn list(&self, directory: &str) -> io::Result<Listing> {
        list(&self.real_path(&format!("{directory}/")))
    }

    fn open(&self, path: &str) -> io::Result<File> {
        File::open(to_host(path))
    }

    fn real_path(&self, path: &str) -> PathBuf {
        to_host(path).into()
    }
}
