//! The names of directory entries on the simulated disk, which allows 23 bytes.
//!
//! Each directory has a *handle* such as `@Xk3f`, by which it is [synced](synod_adapter::subdirectories).
//! An entry is named `NAME@Xk3f`, or just `NAME` in the data folder itself. A subdirectory is an empty
//! file whose name also stands for its handle, so one atomic rename moves all its files. Likewise,
//! the name of a symbolic link stands for its target.
//!
//! A name that does not fit keeps its start and its extension, around a hash. A table for the whole
//! process reverses that. Its entries depend only on their keys, so runs cannot affect each other.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use synod_adapter::FileName;
use synod_adapter::subdirectories::SEPARATOR;
use xxhash_rust::xxh3::xxh3_64;

use super::inode::{Inode, Kind, Volume};

const NAME_BYTES: usize = 23;
const EXTENSION_MAX: usize = ".snap".len();

static ENTRIES: Mutex<BTreeMap<FileName, Entry>> = Mutex::new(BTreeMap::new());

#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Entry {
    /// The handle of the directory that has the entry.
    pub directory: FileName,
    pub name: String,
    pub kind: EntryKind,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum EntryKind {
    File,
    /// With its handle.
    Directory(FileName),
    Symlink(String),
    Fifo,
    Socket,
}

impl EntryKind {
    pub fn of(inode: &Inode) -> Self {
        match &inode.kind {
            Kind::Symlink(target) => Self::Symlink(target.clone()),
            Kind::Fifo(_) => Self::Fifo,
            Kind::Socket => Self::Socket,
            _ => inode.handle.map_or(Self::File, Self::Directory),
        }
    }

    pub const fn handle(&self) -> Option<FileName> {
        match self {
            Self::Directory(handle) => Some(*handle),
            _ => None,
        }
    }

    /// Returns the inode of an entry that has `length` bytes on the disk.
    pub fn to_inode(&self, length: u64) -> Inode {
        let inode = match self {
            Self::File => Inode {
                length,
                ..Inode::file("")
            },
            Self::Directory(_) => Inode::directory(),
            Self::Symlink(target) => Inode::symlink(target),
            Self::Fifo => Inode::new(Kind::Fifo(None), 0o600),
            Self::Socket => Inode::new(Kind::Socket, 0o700),
        };
        Inode {
            volume: Volume::Disk,
            handle: self.handle(),
            ..inode
        }
    }
}

pub(super) fn root_handle() -> FileName {
    handle_from(&[])
}

/// Returns the handle with the low 24 bits of `number`.
pub(super) fn handle(number: u64) -> FileName {
    handle_from(&number.to_le_bytes()[..3])
}

fn handle_from(bytes: &[u8]) -> FileName {
    FileName::joined(SEPARATOR, &URL_SAFE_NO_PAD.encode(bytes)).expect("a handle is short")
}

impl Entry {
    pub fn disk_name(self) -> FileName {
        let suffix = if self.directory == root_handle() {
            ""
        } else {
            self.directory.as_str()
        };
        let is_plain = |it: char| it.is_ascii_alphanumeric() || "._-".contains(it);
        let whole = FileName::joined(&self.name, suffix)
            .filter(|_| self.kind == EntryKind::File && self.name.chars().all(is_plain));
        let name = whole.unwrap_or_else(|| {
            let plain = self.name.replace(|it| !is_plain(it), "_");
            let dot = plain
                .rfind('.')
                .filter(|at| plain.len() - at <= EXTENSION_MAX);
            let (stem, extension) = plain.split_at(dot.unwrap_or(plain.len()));
            let hash = self.hash().to_le_bytes();
            let end = format!("~{}{extension}{suffix}", URL_SAFE_NO_PAD.encode(&hash[..6]));
            FileName::joined(&stem[..stem.len().min(NAME_BYTES - end.len())], &end)
                .expect("the stem is cut to fit")
        });
        ENTRIES
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .insert(name, self);
        name
    }

    /// Scenarios can name files by this hash, so it must not change.
    fn hash(&self) -> u64 {
        let Self {
            directory,
            name,
            kind,
        } = self;
        let text = match kind {
            EntryKind::File | EntryKind::Directory(_) => format!(
                "Entry {{ directory: {directory:?}, name: {name:?}, handle: {:?} }}",
                kind.handle()
            ),
            _ => format!("{self:?}"),
        };
        xxh3_64(text.as_bytes())
    }

    /// Reverses [`disk_name`](Self::disk_name).
    pub fn named(name: FileName) -> Option<Self> {
        ENTRIES
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .get(&name)
            .cloned()
    }
}
