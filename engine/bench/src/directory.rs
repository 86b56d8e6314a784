//! A node's data directory on the real file system.

use std::collections::BTreeSet;
use std::fs::{self, File, OpenOptions};
use std::io::{self, ErrorKind, Read, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};

use synod_port::files::{DiskError, DiskOk, DiskOp, FileName};

/// Performs each disk operation at once, and blocks until it has completed.
pub(crate) struct Directory {
    path: PathBuf,
    names: BTreeSet<FileName>,
}

impl Directory {
    /// Creates the directory, which must not exist, with these initial files.
    pub(crate) fn create(path: &Path, files: Vec<(FileName, Vec<u8>)>) -> io::Result<Self> {
        fs::create_dir(path)?;
        let mut names = BTreeSet::new();
        for (name, bytes) in files {
            fs::write(path.join(name.as_str()), bytes)?;
            names.insert(name);
        }
        let path = path.to_owned();
        Ok(Self { path, names })
    }

    pub(crate) fn has_file(&self, prefix: &str) -> bool {
        self.names
            .iter()
            .any(|name| name.as_str().starts_with(prefix))
    }

    pub(crate) fn perform(&mut self, op: DiskOp) -> Result<DiskOk, DiskError> {
        self.try_perform(op).map_err(|error| match error.kind() {
            ErrorKind::NotFound => DiskError::NotFound,
            ErrorKind::AlreadyExists => DiskError::Exists,
            ErrorKind::StorageFull => DiskError::NoSpace,
            _ => DiskError::Io,
        })
    }

    fn try_perform(&mut self, op: DiskOp) -> io::Result<DiskOk> {
        let path = |file: FileName| self.path.join(file.as_str());
        let open = |file| OpenOptions::new().read(true).write(true).open(path(file));
        match op {
            DiskOp::List => return Ok(DiskOk::Names(self.names.iter().copied().collect())),
            DiskOp::Length(file) => return Ok(DiskOk::Length(open(file)?.metadata()?.len())),
            DiskOp::Read {
                file,
                offset,
                length,
            } => {
                let (mut file, mut data) = (open(file)?, Vec::with_capacity(length as usize));
                file.seek(SeekFrom::Start(offset))?;
                file.take(length.into()).read_to_end(&mut data)?;
                return Ok(DiskOk::Data(data.into()));
            }
            DiskOp::Create(file) => {
                File::create_new(path(file))?;
                self.names.insert(file);
            }
            DiskOp::Write { file, offset, data } => {
                let mut file = open(file)?;
                file.seek(SeekFrom::Start(offset))?;
                file.write_all(&data)?;
            }
            DiskOp::Truncate { file, length } => open(file)?.set_len(length)?,
            DiskOp::Rename { from, to } => {
                fs::rename(path(from), path(to))?;
                self.names.remove(&from);
                self.names.insert(to);
            }
            DiskOp::Remove(file) => {
                fs::remove_file(path(file))?;
                self.names.remove(&file);
            }
            DiskOp::Sync(file) => open(file)?.sync_data()?,
            DiskOp::SyncDir => File::open(&self.path)?.sync_all()?,
        }
        Ok(DiskOk::Done)
    }
}
