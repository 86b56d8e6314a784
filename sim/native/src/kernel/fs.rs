//! The file system: one tree, whose inodes are on the simulated disk, in memory, on the host or generated.
//!
//! The kernel caches names and lengths, but no content. So every read and write in the data folder is
//! an operation of the simulated disk, which has the page cache and the faults.

pub mod content;
pub mod disk;
mod disk_names;
pub mod host;
pub mod inode;
pub mod layout;
pub mod locks;
pub mod lookup;
pub mod mapping;
pub mod mount;
pub mod names;
mod pages;
pub mod proc;
pub mod sync;
pub mod tree;

use std::collections::BTreeMap;
use std::io;
use std::rc::Rc;

use synod_adapter::OpId;

use self::disk::{DiskQueue, DiskResult};
use self::inode::{InodeId, Kind, Volume};
use self::mapping::Mapping;
use self::tree::Tree;
use super::call::Outcome;
use super::hardware::Hardware;

pub(crate) const SYNOD: &str = "/synod";
pub(crate) const DATA: &str = "/synod/data";
pub(crate) const CONFIG: &str = "/synod/config";
pub(crate) const TEMPORARY: &str = "/tmp";
pub(crate) const RUN: &str = "/run";
/// The folders that are in memory, although the host may have programs in its own.
pub(crate) const TEMPORARY_FOLDERS: [&str; 3] = [TEMPORARY, "/var/tmp", RUN];

#[derive(Clone)]
pub(crate) struct DirectoryEntry {
    pub name: String,
    pub inode: u64,
    /// A `DT_` constant.
    pub kind: u8,
}

/// Invariants:
/// - A handler changes a name or a length in `tree` only after the disk has completed that change.
/// - Each key of `mappings` is an inode of `tree`.
#[derive(Clone)]
pub(crate) struct FileSystem {
    pub tree: Tree,
    pub disk: DiskQueue,
    /// The files that have been mapped in this boot.
    pub mappings: BTreeMap<InodeId, Mapping>,
    pub(super) hardware: Rc<Hardware>,
}

impl FileSystem {
    pub fn new(tree: Tree, hardware: Rc<Hardware>) -> Self {
        Self {
            tree,
            disk: DiskQueue::default(),
            mappings: BTreeMap::new(),
            hardware,
        }
    }

    /// Returns the files for another boot of a machine without a disk.
    pub fn into_tree(mut self) -> io::Result<Tree> {
        for (id, mapping) in &self.mappings {
            self.tree[*id].kind = Kind::File(mapping.to_pages(&self.hardware)?);
        }
        self.tree.close_all();
        Ok(self.tree)
    }

    /// Passes on the result of a disk operation.
    pub fn complete(&mut self, op: OpId, result: DiskResult) {
        if let Some((id, error)) = self.disk.complete(op, result)
            && let Some(inode) = self.tree.inodes.get_mut(&id)
        {
            inode.write_errors.count += 1;
            inode.write_errors.last = Some(error);
        }
    }

    /// Waits until no other thread is using the disk, if `inode` is on it.
    pub fn wait_for_turn(&self, inode: InodeId) -> Outcome<()> {
        if self.tree[inode].volume == Volume::Disk {
            self.disk.wait_for_turn()
        } else {
            Ok(())
        }
    }

    /// Closes `inode` once.
    pub fn release(&mut self, inode: InodeId) {
        let opens = &mut self.tree[inode].opens;
        assert!(*opens > 0, "inode {inode:?} is not open");
        *opens -= 1;
        self.tree.free_if_unused(inode);
        self.forget_if_freed(inode);
    }

    fn forget_if_freed(&mut self, inode: InodeId) {
        if !self.tree.inodes.contains_key(&inode)
            && let Some(mapping) = self.mappings.remove(&inode)
        {
            self.hardware.files.borrow_mut().remove(&mapping.memory);
        }
    }

    pub fn wall_time(&self) -> i128 {
        self.hardware.platform.clock().wall().into()
    }

    /// Notes a change to the content of `inode`.
    pub fn touch(&mut self, inode: InodeId) {
        let now = Some(self.wall_time());
        (self.tree[inode].modified, self.tree[inode].changed) = (now, now);
    }
}
