//! An open directory. Its files are reached through its handle, so they stay the same ones if
//! another directory takes its path.

use std::ffi::{OsStr, OsString};
use std::fs::File;
use std::io::{self, ErrorKind, Write};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{MetadataExt, fchown};
use std::path::{Path, PathBuf};

use rustix::fs::{AtFlags, Mode, OFlags, RenameFlags};
use rustix::io::Errno;

use crate::error::HostError;
use crate::random::random;

#[derive(Debug)]
pub(crate) struct Directory {
    /// The path at the time of opening. It is only for messages.
    path: PathBuf,
    handle: File,
}

impl Directory {
    pub(crate) fn open(path: &Path) -> io::Result<Self> {
        let flags = OFlags::RDONLY | OFlags::DIRECTORY | OFlags::CLOEXEC;
        // The parent of a bare file name is the empty path.
        let handle = rustix::fs::open(Path::new(".").join(path), flags, Mode::empty())?;
        Ok(Self {
            path: path.to_owned(),
            handle: handle.into(),
        })
    }

    /// Opens the directory of the file `path`, and returns it with the file's name.
    pub(crate) fn containing(path: &Path) -> io::Result<(Self, &OsStr)> {
        let (parent, name) = path.parent().zip(path.file_name()).ok_or(Errno::ISDIR)?;
        Ok((Self::open(parent)?, name))
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    pub(crate) const fn handle(&self) -> &File {
        &self.handle
    }

    /// Opens a file. If it is created, only its owner can read it.
    pub(crate) fn open_file(&self, name: impl AsRef<OsStr>, flags: OFlags) -> io::Result<File> {
        let (flags, mode) = (flags | OFlags::CLOEXEC, Mode::RUSR | Mode::WUSR);
        let open = || rustix::fs::openat(&self.handle, name.as_ref(), flags, mode);
        Ok(rustix::io::retry_on_intr(open)?.into())
    }

    pub(crate) fn create_file(&self, name: impl AsRef<OsStr>) -> io::Result<File> {
        self.open_file(name, OFlags::RDWR | OFlags::CREATE | OFlags::EXCL)
    }

    pub(crate) fn length(&self, name: &str) -> io::Result<u64> {
        let status = rustix::fs::statat(&self.handle, name, AtFlags::empty())?;
        Ok(status.st_size.cast_unsigned())
    }

    pub(crate) fn rename(&self, from: impl AsRef<OsStr>, to: impl AsRef<OsStr>) -> io::Result<()> {
        let handle = &self.handle;
        Ok(rustix::fs::renameat(
            handle,
            from.as_ref(),
            handle,
            to.as_ref(),
        )?)
    }

    pub(crate) fn remove(&self, name: impl AsRef<OsStr>) -> io::Result<()> {
        Ok(rustix::fs::unlinkat(
            &self.handle,
            name.as_ref(),
            AtFlags::empty(),
        )?)
    }

    pub(crate) fn names(&self) -> io::Result<Vec<OsString>> {
        let mut names = Vec::new();
        for entry in rustix::fs::Dir::read_from(&self.handle)? {
            names.push(OsStr::from_bytes(entry?.file_name().to_bytes()).to_owned());
        }
        names.retain(|name| name != "." && name != "..");
        Ok(names)
    }

    pub(crate) fn sync(&self) -> Result<(), HostError> {
        self.handle
            .sync_all()
            .map_err(HostError::file("sync", &self.path))
    }

    /// Creates a durable file that only its owner can read. The file appears only once it is
    /// complete, and never replaces another.
    ///
    /// If the process is killed meanwhile, nothing remains on a file system with `O_TMPFILE`.
    /// Elsewhere, a file `NAME.*.partial` does.
    pub(crate) fn write_new<T, E: From<HostError>>(
        &self,
        name: impl AsRef<OsStr>,
        write: impl FnOnce(&mut File) -> Result<T, E>,
    ) -> Result<T, E> {
        let name = name.as_ref();
        let failed = |cause| HostError::file("create", &self.path.join(name))(cause);
        if rustix::fs::statat(&self.handle, name, AtFlags::SYMLINK_NOFOLLOW).is_ok() {
            return Err(failed(io::Error::new(ErrorKind::AlreadyExists, "the file exists")).into());
        }
        let draft = PartialFile::unnamed(self).map_or_else(|| PartialFile::named(self, name), Ok);
        let mut draft = draft.map_err(failed)?;
        let written = write(&mut draft.file)?;
        draft.publish(name).map_err(failed)?;
        self.sync()?;
        Ok(written)
    }

    /// Durably replaces the text of a file in one step, and keeps its owner and its permissions.
    pub(crate) fn rewrite(
        &self,
        name: &OsStr,
        edit: impl FnOnce(&str) -> String,
    ) -> io::Result<()> {
        let old = self.open_file(name, OFlags::RDONLY)?;
        let (metadata, text) = (old.metadata()?, edit(&io::read_to_string(old)?));
        let mut draft = PartialFile::named(self, name)?;
        fchown(&draft.file, Some(metadata.uid()), Some(metadata.gid()))?;
        draft.file.set_permissions(metadata.permissions())?;
        draft.file.write_all(text.as_bytes())?;
        draft.file.sync_all()?;
        self.rename(draft.name.as_deref().unwrap_or(name), name)?;
        self.handle.sync_all()
    }
}

/// Like [`Directory::write_new`], for a path.
pub(crate) fn write_new_file<T, E: From<HostError>>(
    path: &Path,
    write: impl FnOnce(&mut File) -> Result<T, E>,
) -> Result<T, E> {
    let (dir, name) = Directory::containing(path).map_err(HostError::file("create", path))?;
    dir.write_new(name, write)
}

/// An incomplete file, which is removed when this is dropped.
struct PartialFile<'a> {
    dir: &'a Directory,
    file: File,
    name: Option<OsString>,
}

/// The links through which an unprivileged process can name an unnamed file.
const DESCRIPTORS: &str = "/proc/self/fd";

impl<'a> PartialFile<'a> {
    #[cfg(target_os = "linux")]
    fn unnamed(dir: &'a Directory) -> Option<Self> {
        let file = dir.open_file(".", OFlags::RDWR | OFlags::TMPFILE).ok()?;
        Path::new(DESCRIPTORS).exists().then_some(Self {
            dir,
            file,
            name: None,
        })
    }

    #[cfg(not(target_os = "linux"))]
    const fn unnamed(_: &'a Directory) -> Option<Self> {
        None
    }

    fn named(dir: &'a Directory, target: &OsStr) -> io::Result<Self> {
        let mut name = target.to_owned();
        name.push(format!(".{}.partial", hex::encode(random::<4>())));
        Ok(Self {
            dir,
            file: dir.create_file(&name)?,
            name: Some(name),
        })
    }

    /// Syncs the file, and gives it the unused name `target`.
    fn publish(self, target: &OsStr) -> io::Result<()> {
        use rustix::fs::{linkat, renameat_with};
        use std::os::fd::AsRawFd;
        self.file.sync_all()?;
        let dir = &self.dir.handle;
        let Some(name) = &self.name else {
            let link = format!("{DESCRIPTORS}/{}", self.file.as_raw_fd());
            return Ok(linkat(dir, link, dir, target, AtFlags::SYMLINK_FOLLOW)?);
        };
        // NFS has only the second call, and FAT only the first.
        let renamed = renameat_with(dir, name, dir, target, RenameFlags::NOREPLACE);
        Ok(renamed.or_else(|_| linkat(dir, name, dir, target, AtFlags::empty()))?)
    }
}

impl Drop for PartialFile<'_> {
    fn drop(&mut self) {
        if let Some(name) = &self.name {
            let _ = self.dir.remove(name);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[cfg(target_os = "linux")]
    fn a_new_file_has_no_name_until_it_is_complete() {
        let root = tempfile::tempdir().unwrap();
        let dir = Directory::open(root.path()).unwrap();
        let during = dir.write_new("backup", |_| Ok::<_, HostError>(dir.names().unwrap()));
        assert_eq!(during.unwrap(), [""; 0]);
        assert_eq!(dir.names().unwrap(), ["backup"]);
    }

    #[test]
    fn a_named_draft_is_visible_replaces_nothing_and_does_not_stay() {
        let root = tempfile::tempdir().unwrap();
        let (dir, target) = (Directory::open(root.path()).unwrap(), OsStr::new("backup"));
        let [first, second] = [(); 2].map(|()| PartialFile::named(&dir, target).unwrap());
        assert!(
            dir.names()
                .unwrap()
                .iter()
                .all(|it| it.as_bytes().starts_with(b"backup."))
        );
        first.publish(target).unwrap();
        assert_eq!(
            second.publish(target).unwrap_err().kind(),
            ErrorKind::AlreadyExists
        );
        assert_eq!(dir.names().unwrap(), ["backup"]);
    }
}
