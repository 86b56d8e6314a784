//! A file of any kind, apart from its names.

use std::collections::BTreeMap;
use std::fs::File;
use std::sync::Arc;

use nix::errno::Errno::{self, EACCES};
use synod_adapter::FileName;

use super::locks::Locks;
use super::pages::Pages;
use crate::kernel::call::require;
use crate::kernel::descriptors::OpenFileId;
use crate::kernel::memory::PAGE;
use crate::kernel::pipe::PipeId;
use crate::kernel::table::Id;
use crate::kernel::text;

pub(crate) type InodeId = Id<Inode>;

/// A mounted file system. The value is its device number.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Volume {
    Disk = 1,
    Memory,
    /// The host's files and what stands in for them, which are read-only.
    Host,
    /// `/dev` and `/sys`.
    System,
    Proc,
}

/// A character device. The value is its minor number.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Device {
    Null = 3,
    Zero = 5,
    Full = 7,
    Random = 8,
    Urandom = 9,
    /// `/dev/tty`. No process has a terminal.
    Terminal = 0,
    /// Passes its input to the simulator. An SDK takes it for a file, so it accepts a truncation, an fsync and a `chmod`.
    Assertions = 255,
}

#[derive(Clone)]
pub(crate) enum Kind {
    /// The pages are empty if the content is on the disk, on the host or in a mapping.
    File(Pages),
    Directory(BTreeMap<String, InodeId>),
    Symlink(String),
    /// A link in `/proc/PID/fd`.
    Descriptor(OpenFileId),
    Device(Device),
    /// With its pipe, while it is open.
    Fifo(Option<PipeId>),
    Socket,
}

/// The failed fsyncs of a file. As fsync(2) says, each is reported to every file that was open.
///
/// For example, files A and B are open, and an fsync of A fails. The next fsync of B fails too, even if
/// the disk succeeds. A second fsync of A does not, nor does that of a file that is opened afterwards.
///
/// Invariant: `reported <= count`, and no open file has seen more than `count` errors.
#[derive(Clone, Copy, Default)]
pub(crate) struct WriteErrors {
    pub count: u64,
    /// The count at the last report. A file that is opened later gets only newer errors.
    pub reported: u64,
    pub last: Option<Errno>,
}

/// Invariants:
/// - `links` counts the directory entries for the inode, without `.` and `..`. The root has 1.
/// - `opens` counts its open files, the processes that work in it, and its pipe or shared memory segment.
/// - Only an inode on [`Volume::Disk`] has `disk_names` or a `handle`.
#[derive(Clone)]
pub(crate) struct Inode {
    pub kind: Kind,
    pub volume: Volume,
    /// The directory that last got a name for this inode.
    pub parent: InodeId,
    /// The names on the simulated disk. Without one, the content is not there.
    pub disk_names: Vec<FileName>,
    /// The name by which a directory on the disk is synced.
    pub handle: Option<FileName>,
    /// The host's file that has the content, or its directory whose entries show through this one.
    pub host_path: Option<Arc<str>>,
    /// That file, while the inode is open.
    pub host_file: Option<Arc<File>>,
    pub length: u64,
    /// Whether `fallocate` has reserved space beyond `length` since the last truncation in this boot.
    pub has_spare_space: bool,
    /// Whether the last write was buffered, and no fsync has followed. Direct I/O would wait for its write-back.
    pub has_dirty_pages: bool,
    /// The value of `F_SET_RW_HINT`.
    pub write_hint: u64,
    pub permissions: u32,
    /// Nanoseconds of wall time. `None` stands for the start of this boot.
    pub accessed: Option<i128>,
    pub modified: Option<i128>,
    pub changed: Option<i128>,
    pub links: u32,
    pub opens: u32,
    pub locks: Locks,
    pub write_errors: WriteErrors,
}

impl Inode {
    pub fn new(kind: Kind, permissions: u32) -> Self {
        let length = match &kind {
            Kind::Directory(_) => PAGE,
            Kind::Symlink(target) => text::encode(target).len() as u64,
            _ => 0,
        };
        Self {
            kind,
            volume: Volume::Memory,
            parent: InodeId::FIRST,
            disk_names: Vec::new(),
            handle: None,
            host_path: None,
            host_file: None,
            length,
            has_spare_space: false,
            has_dirty_pages: false,
            write_hint: 0,
            permissions,
            accessed: None,
            modified: None,
            changed: None,
            links: 0,
            opens: 0,
            locks: Locks::default(),
            write_errors: WriteErrors::default(),
        }
    }

    pub fn file(content: impl AsRef<[u8]>) -> Self {
        Self {
            length: content.as_ref().len() as u64,
            ..Self::new(Kind::File(Pages::of(content.as_ref())), 0o600)
        }
    }

    pub fn directory() -> Self {
        Self::new(Kind::Directory(BTreeMap::new()), 0o700)
    }

    pub fn symlink(target: impl Into<String>) -> Self {
        Self::new(Kind::Symlink(target.into()), 0o777)
    }

    pub fn with_permissions(self, permissions: u32) -> Self {
        Self {
            permissions,
            ..self
        }
    }

    pub const fn is_directory(&self) -> bool {
        matches!(self.kind, Kind::Directory(_))
    }

    pub const fn is_file(&self) -> bool {
        matches!(self.kind, Kind::File(_))
    }

    pub const fn is_read_only(&self) -> bool {
        !matches!(self.volume, Volume::Disk | Volume::Memory)
    }

    pub const fn takes_assertions(&self) -> bool {
        matches!(self.kind, Kind::Device(Device::Assertions))
    }

    /// Returns whether this is a directory like `/tmp`, in which the host's entries are only found by name, and
    /// give way to new files.
    pub fn hides_host(&self) -> bool {
        self.volume == Volume::Memory
    }

    /// Returns `st_mode`.
    pub const fn mode(&self) -> u32 {
        self.permissions
            | match self.kind {
                Kind::File(_) => libc::S_IFREG,
                Kind::Directory(_) => libc::S_IFDIR,
                Kind::Symlink(_) | Kind::Descriptor(_) => libc::S_IFLNK,
                Kind::Device(_) => libc::S_IFCHR,
                Kind::Fifo(_) => libc::S_IFIFO,
                Kind::Socket => libc::S_IFSOCK,
            }
    }

    /// Checks for the rights `R_OK`, `W_OK` and `X_OK`. The machine's only user owns every file.
    pub const fn permits(&self, rights: i32) -> nix::Result<()> {
        require((self.permissions >> 6) as i32 & rights == rights, EACCES)
    }

    const fn entries(&self) -> Option<&BTreeMap<String, InodeId>> {
        match &self.kind {
            Kind::Directory(entries) => Some(entries),
            _ => None,
        }
    }

    pub fn child(&self, name: &str) -> Option<InodeId> {
        self.entries()?.get(name).copied()
    }

    pub fn children(&self) -> impl Iterator<Item = (&String, InodeId)> {
        self.entries()
            .into_iter()
            .flatten()
            .map(|(name, id)| (name, *id))
    }
}
