//! The inode numbers of one boot. The simulated disk has only names.

use std::collections::BTreeMap;

/// The inode of the directory. Those of the three standard streams precede it.
pub const ROOT_INODE: u64 = 4;

/// Gives each file a number when it is first seen. A number is never reused.
#[derive(Default)]
pub struct Inodes {
    by_name: BTreeMap<String, u64>,
    assigned: u64,
}

impl Inodes {
    pub fn of(&mut self, name: &str) -> u64 {
        *self.by_name.entry(name.to_owned()).or_insert_with(|| {
            self.assigned += 1;
            ROOT_INODE + self.assigned
        })
    }

    /// Forgets `name`, and returns the inode that it had.
    pub fn unlink(&mut self, name: &str) -> u64 {
        let inode = self.of(name);
        self.by_name.remove(name);
        inode
    }

    pub fn rename(&mut self, from: &str, to: &str) {
        let inode = self.unlink(from);
        self.by_name.insert(to.to_owned(), inode);
    }
}
