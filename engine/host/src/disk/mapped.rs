//! The files that a node has mapped as persistent memory.

use std::collections::HashMap;
use std::io;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use rustix::fs::OFlags;
use synod_mapping::Mapping;
use synod_port::files::FileName;
use synod_port::memory::MemoryOp;

use crate::directory::Directory;
use crate::error::HostError;
use crate::log_storage::Flush;

/// Maps each file at its first store, and until its removal.
#[derive(Debug, Default)]
pub(super) struct MappedFiles {
    pub flush: Flush,
    /// Each mapping has its own lock, so that an `msync` delays no operation on another file.
    mappings: Mutex<HashMap<FileName, Arc<Mutex<Mapping>>>>,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl MappedFiles {
    /// Performs a store or a flush on a file in `dir`.
    pub(super) fn perform(&self, dir: &Directory, op: &MemoryOp) -> Result<(), HostError> {
        let (file, result) = match op {
            MemoryOp::Store { file, offset, data } => {
                (file, lock(&*self.map(dir, *file)?).store(*offset, data))
            }
            MemoryOp::Flush {
                file,
                offset,
                length,
            } => (file, lock(&*self.map(dir, *file)?).flush(*offset, *length)),
            _ => {
                return Err(HostError::Settings(format!(
                    "this host cannot perform {op:?}"
                )));
            }
        };
        result.map_err(|cause| HostError::file("store to", &dir.path().join(file.as_str()))(cause))
    }

    /// Performs a fence, or returns `None` if `file` is not mapped.
    pub(super) fn fence(&self, file: FileName) -> Option<io::Result<()>> {
        let mapping = lock(&self.mappings).get(&file).cloned()?;
        Some(lock(&mapping).fence())
    }

    /// Unmaps `file`, if it is mapped.
    pub(super) fn forget(&self, file: FileName) {
        // Unmapping may free the blocks, which is slow, so the lock is released first.
        let mapping = lock(&self.mappings).remove(&file);
        drop(mapping);
    }

    fn map(&self, dir: &Directory, name: FileName) -> Result<Arc<Mutex<Mapping>>, HostError> {
        let mut mappings = lock(&self.mappings);
        if let Some(mapping) = mappings.get(&name) {
            return Ok(mapping.clone());
        }
        let path = dir.path().join(name.as_str());
        let file = dir.open_file(name.as_str(), OFlags::RDWR);
        let mapping = self
            .flush
            .map(&file.map_err(HostError::file("open", &path))?, &path)?;
        Ok(mappings
            .entry(name)
            .or_insert(Arc::new(Mutex::new(mapping)))
            .clone())
    }
}
