//! Read-only access to the host's files, for programs and their libraries.

use std::fs::File;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use nix::errno::Errno::{self, EACCES, EIO};
use synod_adapter::internal::{EntryKind, Listing, PathState};
use xxhash_rust::xxh3::xxh3_64;

use super::DirectoryEntry;
use super::inode::{Inode, Volume};
use crate::error::RunnerError;
use crate::kernel::call::{Outcome, Stop};
use crate::kernel::memory::SECOND;

/// The most links that one path may follow.
pub(crate) const LINKS_MAX: u32 = 40;

/// The result of `lstat` on the host.
pub(crate) struct HostStatus {
    pub state: PathState,
    pub permissions: u32,
    /// In seconds of wall time.
    pub modified: i64,
}

/// The files that a machine gets from its host. Paths are those that its programs see. Only the last name of
/// a path may be a link.
pub(crate) trait Host: Send + Sync {
    /// Returns the folder to which the paths of programs are relative.
    fn folder(&self) -> &str;

    /// Returns the absolute path of the executable file that the first word of a command means.
    fn find_program(&self, word: &str) -> Option<String>;

    /// Makes the paths visible that `text` from the user names.
    fn show_paths_in(&self, _text: &str) {}

    fn status(&self, path: &str) -> HostStatus;

    fn list(&self, directory: &str) -> io::Result<Listing>;

    /// Opens a regular file. An error without a code of the operating system ends the run.
    fn open(&self, path: &str) -> io::Result<File>;

    /// Returns where other programs of the host find a regular file.
    fn real_path(&self, path: &str) -> PathBuf;
}

/// Follows the links and dots in the absolute `path`, whose names have these `states`. Returns the last path and its state.
pub(crate) fn resolve(path: &str, states: &dyn Fn(&str) -> PathState) -> (String, PathState) {
    let names = |path: &str| Vec::from_iter(path.rsplit('/').map(str::to_owned));
    let (mut rest, mut done, mut links) = (names(path), String::new(), 0);
    let mut state = PathState::Directory { entries: None };
    while let Some(name) = rest.pop() {
        match name.as_str() {
            _ if !matches!(state, PathState::Directory { .. }) => return (done, PathState::Absent),
            "" | "." => {}
            ".." => done.truncate(done.rfind('/').unwrap_or(0)),
            _ => match states(&format!("{done}/{name}")) {
                PathState::Link { target, .. } if links < LINKS_MAX => {
                    links += 1;
                    if target.starts_with('/') {
                        done.clear();
                    }
                    rest.extend(names(&target));
                }
                other => (done, state) = (format!("{done}/{name}"), other),
            },
        }
    }
    (done, state)
}

/// Follows `path` on `host` to a regular file, and returns that file's path.
pub(crate) fn find_file(host: &dyn Host, path: &str) -> Option<String> {
    let (path, state) = resolve(path, &|path| host.status(path).state);
    matches!(state, PathState::File { .. }).then_some(path)
}

pub(crate) fn errno_of(error: io::Error) -> Errno {
    error.raw_os_error().map_or(EIO, Errno::from_raw)
}

pub(super) fn inode_at(host: &dyn Host, path: &str) -> nix::Result<Option<Inode>> {
    let status = host.status(path);
    let inode = match status.state {
        PathState::Absent => return Ok(None),
        PathState::Denied => return Err(EACCES),
        PathState::Directory { .. } => Inode::directory(),
        PathState::Link { target, .. } => Inode::symlink(target),
        PathState::File { size, .. } => Inode {
            length: size,
            ..Inode::file("")
        },
    };
    let seconds = if inode.is_file() { status.modified } else { 0 };
    let time = Some(i128::from(seconds) * i128::from(SECOND));
    // A package creates a directory in `/run` for its server's sockets and lock files.
    let is_writable = inode.is_directory()
        && path
            .rsplit_once('/')
            .is_some_and(|(parent, _)| parent == super::RUN);
    Ok(Some(Inode {
        volume: if is_writable {
            Volume::Memory
        } else {
            Volume::Host
        },
        host_path: Some(path.into()),
        permissions: status.permissions,
        accessed: time,
        modified: time,
        changed: time,
        ..inode
    }))
}

/// Returns an inode number that is the same on every host.
pub(super) fn number_of(path: &str) -> u64 {
    xxh3_64(path.as_bytes()) >> 16 | 1 << 48
}

/// Returns the host's file with the content of the regular file `inode`, if it has one.
pub(in crate::kernel) fn file_of(host: &dyn Host, inode: &Inode) -> Outcome<Option<Arc<File>>> {
    match (&inode.host_file, &inode.host_path) {
        (None, Some(path)) if inode.is_file() => match host.open(path) {
            Ok(file) => Ok(Some(Arc::new(file))),
            Err(error) if error.raw_os_error().is_some() => Err(errno_of(error).into()),
            Err(error) => Err(Stop::Runner(RunnerError::Configuration(error.to_string()))),
        },
        (open, _) => Ok(open.clone()),
    }
}

pub(super) fn list(host: &dyn Host, directory: &str) -> nix::Result<Vec<DirectoryEntry>> {
    let describe = |(name, kind): (String, EntryKind)| DirectoryEntry {
        inode: number_of(&format!("{directory}/{name}")),
        name,
        kind: match kind {
            EntryKind::File => libc::DT_REG,
            EntryKind::Directory => libc::DT_DIR,
            EntryKind::Link => libc::DT_LNK,
        },
    };
    let entries = host.list(directory).map_err(errno_of)?;
    Ok(entries.into_iter().map(describe).collect())
}
