//! One [`DiskOp`] at a time, and the meaning of the operating system's errors.

use std::collections::HashMap;
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use rustix::fs::OFlags;
use rustix::io::Errno;
use synod_port::files::{DiskError, DiskOk, DiskOp, FileName};
use synod_port::memory::MemoryOp;

use super::allocation::{self, ShortageLog};
use super::mapped::MappedFiles;
use super::presence::VitalFiles;
use super::uncached;
use crate::data_dir::DataDir;
use crate::error::HostError;
use crate::log_storage::Flush;

pub(crate) type DiskResult = Result<DiskOk, DiskError>;

/// The engine's files in a locked directory.
#[derive(Debug)]
pub(crate) struct Files {
    dir: DataDir,
    /// A file stays open from its first write until its removal. If it were closed between a write
    /// and the fsync, the kernel might never report that the write was lost.
    open: Mutex<HashMap<FileName, Arc<File>>>,
    mapped: MappedFiles,
    vital: VitalFiles,
    shortages: ShortageLog,
}

impl Files {
    pub(crate) fn new(dir: DataDir) -> Self {
        Self {
            dir,
            open: Mutex::default(),
            mapped: MappedFiles::default(),
            vital: VitalFiles::default(),
            shortages: ShortageLog::default(),
        }
    }

    /// Sets how the stores to mapped files become durable.
    pub(crate) const fn with_flush(mut self, flush: Flush) -> Self {
        self.mapped.flush = flush;
        self
    }

    /// Performs a store or a flush. After an error, the process must stop.
    pub(crate) fn perform_memory_op(&self, op: &MemoryOp) -> Result<(), HostError> {
        self.mapped.perform(&self.dir, op)
    }

    pub(crate) const fn dir(&self) -> &DataDir {
        &self.dir
    }

    /// Fails if another program has deleted or replaced a file that the node cannot run without. No
    /// operation that changes a name may run meanwhile.
    pub(crate) fn check_presence(&self) -> Result<(), HostError> {
        let names = match self.dir.names() {
            Ok(names) => names,
            Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
            // The engine finds a failing disk by itself.
            Err(_) => return Ok(()),
        };
        if let Some(name) = self.vital.missing_from(&names) {
            return Err(HostError::Deleted(self.dir.path().join(name)));
        }
        let open: Vec<_> = self.open_files().keys().copied().collect();
        open.into_iter()
            .try_for_each(|file| self.check_linked(file))
    }

    fn check_linked(&self, name: FileName) -> Result<(), HostError> {
        let file = self.open_files().get(&name).cloned();
        if file.is_some_and(|file| self.vital.is_unlinked(name, &file)) {
            return Err(HostError::Deleted(self.path(name)));
        }
        Ok(())
    }

    /// Performs `op`. The outer error means that the process is misconfigured, and must stop. The
    /// engine would take such an error for a disk fault, and might start a repair.
    pub(crate) fn perform(&self, op: &DiskOp) -> Result<DiskResult, HostError> {
        let result = self.try_perform(op);
        // The fsync of a deleted file makes nothing durable.
        if let DiskOp::Sync(file) = op {
            self.check_linked(*file)?;
        }
        let cause = match result {
            Ok(ok) => return Ok(Ok(ok)),
            Err(cause) => cause,
        };
        let (action, file) = describe(op);
        let path = file.map_or_else(|| self.dir.path().to_owned(), |file| self.path(file));
        let Some(fault) = disk_fault(&cause) else {
            return Err(HostError::File {
                action,
                path,
                cause,
            });
        };
        if fault == DiskError::Io {
            tracing::warn!("cannot {action} {}: {cause}", path.display());
        }
        if fault == DiskError::NoSpace {
            self.shortages.explain(op, self.dir.handle());
        }
        Ok(Err(fault))
    }

    fn try_perform(&self, op: &DiskOp) -> io::Result<DiskOk> {
        match *op {
            DiskOp::List => return self.list().map(DiskOk::Names),
            DiskOp::Length(file) => {
                return Ok(DiskOk::Length(self.dir.length(file.as_str())?));
            }
            DiskOp::Read {
                file,
                offset,
                length,
            } => {
                return uncached::read(&self.dir, file.as_str(), offset, length as usize)
                    .map(DiskOk::Data);
            }
            DiskOp::Create(file) => {
                let created = Arc::new(self.dir.create_file(file.as_str())?);
                allocation::turn_off_copy_on_write(&created);
                self.open_files().insert(file, created);
                self.vital.insert(file);
            }
            DiskOp::Write {
                file,
                offset,
                ref data,
            } => {
                let (is_free, file) = (file.as_str().starts_with("reserve-"), self.file(file)?);
                if !(is_free && allocation::allocate(&file, offset, data.len() as u64)?) {
                    file.write_all_at(data, offset)?;
                }
            }
            DiskOp::Truncate { file, length } => self.file(file)?.set_len(length)?,
            DiskOp::Rename { from, to } => {
                self.vital.remove(from);
                self.vital.remove(to);
                self.dir.rename(from.as_str(), to.as_str())?;
                if to.as_str().starts_with("log-pmem-") {
                    tracing::info!("moved the log to a new ring, {to}");
                }
                let mut open = self.open_files();
                match open.remove(&from) {
                    Some(file) => open.insert(to, file),
                    None => open.remove(&to),
                };
                self.vital.insert(to);
            }
            DiskOp::Remove(file) => {
                self.vital.remove(file);
                self.dir.remove(file.as_str())?;
                // Closing frees the blocks, which is slow, so the lock is released first.
                let removed = self.open_files().remove(&file);
                drop(removed);
                self.mapped.forget(file);
            }
            // On macOS, the standard library implements both with `F_FULLFSYNC`.
            DiskOp::Sync(file) => match self.mapped.fence(file) {
                Some(fenced) => fenced?,
                None => self.file(file)?.sync_data()?,
            },
            DiskOp::SyncDir => self.dir.handle().sync_all()?,
        }
        Ok(DiskOk::Done)
    }

    /// Lists the engine's files. The names of all other files have a dot or a plus sign.
    fn list(&self) -> io::Result<Vec<FileName>> {
        let mut names = Vec::new();
        for name in self.dir.names()? {
            let name = name.to_str().filter(|name| !name.contains(['.', '+']));
            names.extend(name.and_then(FileName::new));
        }
        names.sort_unstable();
        names.iter().for_each(|name| self.vital.insert(*name));
        Ok(names)
    }

    fn file(&self, name: FileName) -> io::Result<Arc<File>> {
        let mut open = self.open_files();
        if let Some(file) = open.get(&name) {
            return Ok(file.clone());
        }
        let file = Arc::new(self.dir.open_file(name.as_str(), OFlags::WRONLY)?);
        open.insert(name, file.clone());
        Ok(file)
    }

    fn open_files(&self) -> MutexGuard<'_, HashMap<FileName, Arc<File>>> {
        self.open.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the path for messages.
    fn path(&self, file: FileName) -> PathBuf {
        self.dir.path().join(file.as_str())
    }
}

/// Returns the engine's name for `error`, or `None` if the disk is not its cause.
fn disk_fault(error: &io::Error) -> Option<DiskError> {
    match Errno::from_io_error(error) {
        Some(Errno::NOENT) => Some(DiskError::NotFound),
        Some(Errno::EXIST) => Some(DiskError::Exists),
        Some(Errno::NOSPC | Errno::DQUOT) => Some(DiskError::NoSpace),
        // Devices and file systems report checksum mismatches with the later ones.
        Some(Errno::IO | Errno::BADMSG | Errno::ILSEQ | Errno::NODATA) => Some(DiskError::Io),
        #[cfg(target_os = "linux")]
        Some(Errno::UCLEAN) => Some(DiskError::Io),
        _ => None,
    }
}

const fn describe(op: &DiskOp) -> (&'static str, Option<FileName>) {
    match *op {
        DiskOp::List => ("list", None),
        DiskOp::SyncDir => ("sync", None),
        DiskOp::Length(file) | DiskOp::Read { file, .. } => ("read", Some(file)),
        DiskOp::Create(file) => ("create", Some(file)),
        DiskOp::Write { file, .. } | DiskOp::Truncate { file, .. } => ("write", Some(file)),
        DiskOp::Rename { from, .. } => ("rename", Some(from)),
        DiskOp::Remove(file) => ("remove", Some(file)),
        DiskOp::Sync(file) => ("sync", Some(file)),
    }
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::MetadataExt;

    use super::*;

    fn name(text: &str) -> FileName {
        FileName::new(text).unwrap()
    }

    #[test]
    fn operations_follow_the_contract_of_the_port() {
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join("host.toml"), "").unwrap();
        let files = Files::new(DataDir::lock(dir.path()).unwrap());
        let run = |op| files.perform(&op).unwrap();
        let (from, file) = (name("tmp-1"), name("log-1"));
        assert_eq!(run(DiskOp::Sync(from)), Err(DiskError::NotFound));
        run(DiskOp::Create(from)).unwrap();
        assert_eq!(run(DiskOp::Create(from)), Err(DiskError::Exists));
        run(DiskOp::Truncate {
            file: from,
            length: 70_000,
        })
        .unwrap();
        run(DiskOp::Rename { from, to: file }).unwrap();
        run(DiskOp::Write {
            file,
            offset: 4095,
            data: [1, 2, 3].into(),
        })
        .unwrap();
        run(DiskOp::Sync(file)).unwrap();
        assert!(fs::metadata(files.path(file)).unwrap().blocks() > 0);

        let read = |offset, length| {
            run(DiskOp::Read {
                file,
                offset,
                length,
            })
        };
        assert_eq!(read(4094, 5), Ok(DiskOk::Data([0, 1, 2, 3, 0].into())));
        assert_eq!(read(69_998, u32::MAX), Ok(DiskOk::Data([0, 0].into())));
        assert_eq!(read(90_000, 1), Ok(DiskOk::Data([].into())));
        assert_eq!(run(DiskOp::List), Ok(DiskOk::Names(vec![file])));
        run(DiskOp::Remove(file)).unwrap();
        assert_eq!(run(DiskOp::Sync(file)), Err(DiskError::NotFound));
    }

    #[test]
    fn a_deleted_or_replaced_log_fails_its_fsync_and_the_check() {
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join("host.toml"), "").unwrap();
        let files = Files::new(DataDir::lock(dir.path()).unwrap());
        let [old, log, snapshot] = ["log-1", "log-2", "snap-1"].map(name);
        for op in [
            DiskOp::Create(old),
            DiskOp::Create(log),
            DiskOp::Create(snapshot),
            DiskOp::Remove(old),
        ] {
            files.perform(&op).unwrap().unwrap();
        }
        fs::remove_file(files.path(snapshot)).unwrap();
        files.check_presence().unwrap();

        fs::remove_file(files.path(log)).unwrap();
        fs::write(files.path(log), "").unwrap();
        for result in [
            files.perform(&DiskOp::Sync(log)).map(drop),
            files.check_presence(),
        ] {
            assert!(matches!(result, Err(HostError::Deleted(path)) if path == files.path(log)));
        }
    }

    #[test]
    fn permission_and_descriptor_errors_are_not_disk_faults() {
        for errno in [
            Errno::ACCESS,
            Errno::PERM,
            Errno::MFILE,
            Errno::NFILE,
            Errno::BADF,
            Errno::ROFS,
        ] {
            assert_eq!(disk_fault(&errno.into()), None, "{errno}");
        }
        assert_eq!(disk_fault(&Errno::IO.into()), Some(DiskError::Io));
        assert_eq!(disk_fault(&Errno::DQUOT.into()), Some(DiskError::NoSpace));
    }
}
