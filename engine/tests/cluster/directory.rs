//! A node's data directory in memory. Every completed operation is durable.

use std::collections::BTreeMap;
use std::path::Path;

use synod_port::files::{DiskError, DiskOk, DiskOp, FileName};

/// The files of one node.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Directory {
    pub files: BTreeMap<FileName, Vec<u8>>,
    /// The limit on the total length of all files, in bytes.
    pub capacity: Option<usize>,
    /// Whether another program takes all space that is or becomes free.
    pub has_greedy_neighbour: bool,
    /// Reads fail for files whose name has this prefix.
    pub unreadable: Option<&'static str>,
}

impl Directory {
    /// Loads a directory from the real file system.
    pub fn load(path: &Path) -> Self {
        let entries = std::fs::read_dir(path).expect("the fixture exists");
        let files = entries.map(|entry| {
            let entry = entry.expect("the fixture is readable");
            let name = entry.file_name().to_str().and_then(FileName::new);
            let bytes = std::fs::read(entry.path()).expect("the fixture is readable");
            (name.expect("the engine chose the name"), bytes)
        });
        Self {
            files: files.collect(),
            ..Self::default()
        }
    }

    /// Writes the files to a directory of the real file system.
    pub fn store(&self, path: &Path) {
        std::fs::create_dir_all(path).expect("the folder can be created");
        for (name, bytes) in &self.files {
            std::fs::write(path.join(name.as_str()), bytes).expect("the file can be written");
        }
    }

    /// Returns the file names that start with `prefix`, in ascending order.
    pub fn names(&self, prefix: &str) -> Vec<FileName> {
        let names = self.files.keys().copied();
        names
            .filter(|name| name.as_str().starts_with(prefix))
            .collect()
    }

    /// Returns the content of a file that must exist.
    pub fn file(&mut self, name: FileName) -> &mut Vec<u8> {
        self.files.get_mut(&name).expect("the file exists")
    }

    /// Returns the total length of all files, in bytes.
    pub fn used(&self) -> usize {
        self.files.values().map(Vec::len).sum()
    }

    /// Executes one disk operation.
    pub fn perform(&mut self, op: &DiskOp) -> Result<DiskOk, DiskError> {
        let size = |bytes: u64| usize::try_from(bytes).expect("test files are small");
        match op {
            DiskOp::List => return Ok(DiskOk::Names(self.names(""))),
            DiskOp::Length(file) => return Ok(DiskOk::Length(self.open(*file)?.len() as u64)),
            DiskOp::Read { file, .. }
                if self
                    .unreadable
                    .is_some_and(|prefix| file.as_str().starts_with(prefix)) =>
            {
                return Err(DiskError::Io);
            }
            DiskOp::Read {
                file,
                offset,
                length,
            } => {
                let rest = self.open(*file)?.get(size(*offset)..).unwrap_or_default();
                return Ok(DiskOk::Data(
                    rest[..rest.len().min(*length as usize)].into(),
                ));
            }
            DiskOp::Create(file) if self.files.contains_key(file) => return Err(DiskError::Exists),
            DiskOp::Create(file) => drop(self.files.insert(*file, Vec::new())),
            DiskOp::Write { file, offset, data } => {
                let (start, end) = (size(*offset), size(*offset) + data.len());
                let length = self.open(*file)?.len().max(end);
                self.resize(*file, length)?;
                self.open(*file)?[start..end].copy_from_slice(data);
            }
            DiskOp::Truncate { file, length } => self.resize(*file, size(*length))?,
            DiskOp::Rename { from, to } => {
                let bytes = self.files.remove(from).ok_or(DiskError::NotFound)?;
                self.files.insert(*to, bytes);
            }
            DiskOp::Remove(file) => drop(self.files.remove(file).ok_or(DiskError::NotFound)?),
            DiskOp::Sync(file) => drop(self.open(*file)?),
            DiskOp::SyncDir => {}
        }
        Ok(DiskOk::Done)
    }

    fn open(&mut self, file: FileName) -> Result<&mut Vec<u8>, DiskError> {
        self.files.get_mut(&file).ok_or(DiskError::NotFound)
    }

    fn resize(&mut self, file: FileName, length: usize) -> Result<(), DiskError> {
        let growth = length.saturating_sub(self.open(file)?.len());
        let is_over = self.capacity.is_some_and(|it| self.used() + growth > it);
        if growth > 0 && (is_over || self.has_greedy_neighbour) {
            return Err(DiskError::NoSpace);
        }
        // `Vec::resize` writes one byte at a time in unoptimised tests.
        let bytes = self.open(file)?;
        bytes.truncate(length);
        bytes.extend_from_slice(&vec![0; growth]);
        Ok(())
    }
}
