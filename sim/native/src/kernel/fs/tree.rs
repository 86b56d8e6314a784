//! The inodes of a machine, and their names.

use std::ops::{Index, IndexMut};
use std::sync::Arc;

use super::host::{self, Host};
use super::inode::{Inode, InodeId, Kind, Volume};
use super::locks::Locks;
use crate::kernel::table::Table;

/// Invariant: each directory entry names an inode in `inodes`. An inode is freed once it has neither a
/// link nor an open, so after `open("f")` and `unlink("f")`, it lasts until the `close`.
#[derive(Clone)]
pub(crate) struct Tree {
    pub inodes: Table<Inode>,
    pub host: Arc<dyn Host>,
}

impl Tree {
    pub const ROOT: InodeId = InodeId::FIRST;

    /// Returns a tree that shows the host's files.
    pub fn of_host(host: Arc<dyn Host>) -> Self {
        let mut inodes = Table::default();
        inodes.add(Inode {
            volume: Volume::Host,
            host_path: Some("".into()),
            links: 1,
            permissions: 0o755,
            ..Inode::directory()
        });
        Self { inodes, host }
    }

    /// Puts `inode` at `path` in place of what is there, and creates the missing directories.
    pub fn put(&mut self, path: &str, inode: Inode) -> InodeId {
        let (folder, name) = path.rsplit_once('/').unwrap_or(("", path));
        let directory = self
            .find(folder)
            .filter(|id| self[*id].is_directory())
            .unwrap_or_else(|| self.put(folder, Inode::directory()));
        let volume = self[directory].volume;
        self.add_at(directory, name, Inode { volume, ..inode })
    }

    pub fn add_at(&mut self, directory: InodeId, name: &str, inode: Inode) -> InodeId {
        let id = self.inodes.add(inode);
        self.link(directory, name, id);
        id
    }

    /// Returns the entry `name` of `directory`, which may be one of the host.
    pub fn child(&mut self, directory: InodeId, name: &str) -> nix::Result<Option<InodeId>> {
        match (self[directory].child(name), &self[directory].host_path) {
            (None, Some(path)) => Ok(host::inode_at(&*self.host, &format!("{path}/{name}"))?
                .map(|inode| self.add_at(directory, name, inode))),
            (known, _) => Ok(known),
        }
    }

    /// Resolves an absolute path that has neither dots nor links.
    pub fn find(&mut self, path: &str) -> Option<InodeId> {
        let mut names = path.split('/').filter(|name| !name.is_empty());
        names.try_fold(Self::ROOT, |directory, name| {
            self.child(directory, name).ok()?
        })
    }

    /// Returns the absolute path of `id`, unless it has been removed.
    pub fn path_of(&self, mut id: InodeId) -> Option<String> {
        let mut names = Vec::new();
        while id != Self::ROOT {
            let parent = self[id].parent;
            let mut siblings = self.inodes.get(&parent)?.children();
            let (name, _) = siblings.find(|(_, child)| *child == id)?;
            names.push(name.as_str());
            id = parent;
        }
        names.reverse();
        Some(format!("/{}", names.join("/")))
    }

    /// Returns the path of the entry `name` of `directory`.
    pub fn path_in(&self, directory: InodeId, name: &str) -> String {
        let folder = self.path_of(directory).unwrap_or_default();
        format!("{}/{name}", folder.trim_end_matches('/'))
    }

    /// Returns `st_ino`, which for a file of the host depends only on its path.
    pub fn number_of(&self, id: InodeId) -> u64 {
        self[id].host_path.as_deref().map_or(id.0, host::number_of)
    }

    pub fn is_within(&self, id: InodeId, ancestor: InodeId) -> bool {
        let parent = |id: &InodeId| Some(self.inodes.get(id).filter(|_| *id != Self::ROOT)?.parent);
        std::iter::successors(Some(id), parent).any(|id| id == ancestor)
    }

    /// Gives `id` a name, which another inode thereby loses.
    pub fn link(&mut self, directory: InodeId, name: &str, id: InodeId) {
        self.unlink(directory, name);
        if let Kind::Directory(entries) = &mut self[directory].kind {
            entries.insert(name.to_owned(), id);
        }
        self[id].links += 1;
        self[id].parent = directory;
    }

    pub fn unlink(&mut self, directory: InodeId, name: &str) {
        if let Kind::Directory(entries) = &mut self[directory].kind
            && let Some(id) = entries.remove(name)
        {
            let links = &mut self[id].links;
            assert!(*links > 0, "inode {id:?} is named {name}, but has no link");
            *links -= 1;
            self.free_if_unused(id);
        }
    }

    pub fn clear(&mut self, directory: InodeId) {
        for name in Vec::from_iter(self[directory].children().map(|(name, _)| name.clone())) {
            self.unlink(directory, &name);
        }
    }

    pub fn free_if_unused(&mut self, id: InodeId) {
        if self[id].opens == 0 {
            self[id].host_file = None;
            if self[id].links == 0 {
                self.clear(id);
                self.inodes.remove(&id);
            }
        }
    }

    /// Removes the state that ends with the machine's processes.
    pub fn close_all(&mut self) {
        self.inodes.retain(|_, inode| inode.links > 0);
        for inode in self.inodes.values_mut() {
            (inode.opens, inode.host_file, inode.locks) = (0, None, Locks::default());
            if let Kind::Fifo(pipe) = &mut inode.kind {
                *pipe = None;
            }
        }
    }
}

impl Index<InodeId> for Tree {
    type Output = Inode;

    fn index(&self, id: InodeId) -> &Inode {
        &self.inodes[id]
    }
}

impl IndexMut<InodeId> for Tree {
    fn index_mut(&mut self, id: InodeId) -> &mut Inode {
        &mut self.inodes[id]
    }
}
