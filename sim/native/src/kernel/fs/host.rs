//! Read-only access to the host's files, for programs and their libraries.
//!
//! Only regular files, directories and symbolic links are visible. Whatever describes the host itself is hidden, so
//! that it cannot affect a run.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::sync::Arc;

use nix::errno::Errno::{self, EIO, ENOENT};
use xxhash_rust::xxh3::xxh3_64;

use super::DirectoryEntry;
use super::inode::{Inode, Volume};
use crate::kernel::memory::SECOND;
use crate::kernel::text;

const HIDDEN: [&str; 3] = ["/etc/localtime", "/etc/timezone", "/etc/machine-id"];

pub(crate) fn errno_of(error: io::Error) -> Errno {
    error.raw_os_error().map_or(EIO, Errno::from_raw)
}

/// Describes the file at `path`, whose directories are not links.
pub(super) fn inode_at(path: &str) -> nix::Result<Option<Inode>> {
    let metadata = match fs::symlink_metadata(text::to_host(path)).map_err(errno_of) {
        Err(ENOENT) => return Ok(None),
        other => other?,
    };
    let (inode, time) = match metadata.file_type() {
        _ if HIDDEN.contains(&path) => return Ok(None),
        kind if kind.is_dir() => (Inode::directory(), 0),
        kind if kind.is_symlink() => (
            Inode::symlink(text::from_host(
                fs::read_link(text::to_host(path)).map_err(errno_of)?,
            )),
            0,
        ),
        // The time is the real one, because runtimes compare it with that in their caches.
        kind if kind.is_file() => (
            Inode {
                length: metadata.len(),
                ..Inode::file("")
            },
            metadata.mtime(),
        ),
        _ => return Ok(None),
    };
    let time = Some(i128::from(time) * i128::from(SECOND));
    // A package creates a directory in `/run` for its server's sockets and lock files.
    let is_writable = inode.is_directory()
        && path
            .rsplit_once('/')
            .is_some_and(|(parent, _)| parent == "/run");
    Ok(Some(Inode {
        volume: if is_writable {
            Volume::Memory
        } else {
            Volume::Host
        },
        host_path: Some(path.into()),
        permissions: metadata.mode() & 0o7777,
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
pub(crate) fn file_of(inode: &Inode) -> nix::Result<Option<Arc<File>>> {
    match (&inode.host_file, &inode.host_path) {
        (None, Some(path)) if inode.is_file() => Ok(Some(Arc::new(
            File::open(text::to_host(path)).map_err(errno_of)?,
        ))),
        (open, _) => Ok(open.clone()),
    }
}

pub(super) fn list(directory: &str) -> nix::Result<Vec<DirectoryEntry>> {
    let describe = |entry: fs::DirEntry| {
        let name = text::from_host(entry.file_name());
        let path = format!("{directory}/{name}");
        let kind = match entry.file_type().ok()? {
            _ if HIDDEN.contains(&path.as_str()) => return None,
            kind if kind.is_dir() => libc::DT_DIR,
            kind if kind.is_symlink() => libc::DT_LNK,
            kind if kind.is_file() => libc::DT_REG,
            _ => return None,
        };
        Some(DirectoryEntry {
            name,
            inode: number_of(&path),
            kind,
        })
    };
    let entries = fs::read_dir(text::to_host(&format!("{directory}/"))).map_err(errno_of)?;
    Ok(entries.flatten().filter_map(describe).collect())
}
