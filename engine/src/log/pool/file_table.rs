//! The files of a pool by name. The pool scans them after most disk operations, so they are in two short arrays.

use synod_port::files::FileName;

use super::{FileClass, PoolFile, is_free};

#[derive(Clone, Copy, Debug)]
pub(super) struct Entry {
    pub name: FileName,
    /// The class of a file in use.
    pub class: Option<FileClass>,
    pub file: PoolFile,
}

/// Invariant: both arrays are sorted by the length of the name, and then by name. A new free file has the
/// highest number, so its addition changes no index.
#[derive(Clone, Debug, Default)]
pub(super) struct FileTable {
    used: Vec<Entry>,
    free: Vec<Entry>,
}

fn search(entries: &[Entry], name: FileName) -> Result<usize, usize> {
    let key = |name: FileName| (name.as_bytes().len(), name);
    // Equality is cheaper than order, and most searches are for one of the newest files.
    let found = entries.iter().rposition(|it| it.name == name);
    found.ok_or_else(|| entries.partition_point(|it| key(it.name) < key(name)))
}

impl FileTable {
    pub fn used(&self) -> &[Entry] {
        &self.used
    }

    pub fn free(&self) -> &[Entry] {
        &self.free
    }

    /// Returns the file at `index` of [`free`](Self::free).
    pub fn free_mut(&mut self, index: usize) -> &mut PoolFile {
        &mut self.free[index].file
    }

    pub fn values(&self) -> impl Iterator<Item = &PoolFile> {
        self.used.iter().chain(&self.free).map(|it| &it.file)
    }

    pub fn values_mut(&mut self) -> impl Iterator<Item = &mut PoolFile> {
        (self.used.iter_mut().chain(&mut self.free)).map(|it| &mut it.file)
    }

    pub fn get(&self, name: FileName) -> Option<&PoolFile> {
        let entries = match is_free(name) {
            true => &self.free,
            false => &self.used,
        };
        Some(&entries[search(entries, name).ok()?].file)
    }

    pub fn get_mut(&mut self, name: FileName) -> Option<&mut PoolFile> {
        let entries = self.entries_for(name);
        let at = search(entries, name).ok()?;
        Some(&mut entries[at].file)
    }

    /// Returns the file `name`, which is empty if it is new.
    pub fn get_or_add(&mut self, name: FileName) -> &mut PoolFile {
        let entries = self.entries_for(name);
        let at = search(entries, name).unwrap_or_else(|at| {
            let (class, file) = (FileClass::of(name), PoolFile::default());
            entries.insert(at, Entry { name, class, file });
            at
        });
        &mut entries[at].file
    }

    pub fn insert(&mut self, name: FileName, file: PoolFile) {
        *self.get_or_add(name) = file;
    }

    pub fn remove(&mut self, name: FileName) -> Option<PoolFile> {
        let entries = self.entries_for(name);
        Some(entries.remove(search(entries, name).ok()?).file)
    }

    fn entries_for(&mut self, name: FileName) -> &mut Vec<Entry> {
        match is_free(name) {
            true => &mut self.free,
            false => &mut self.used,
        }
    }
}
