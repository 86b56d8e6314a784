//! A folder in which Synod chooses the names of the files.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use super::manifest::{Manifest, Stamp};
use super::staging::{self, Content, TEMPORARY_PREFIX, is_stream};

/// The start of the names of Synod's bookkeeping files.
const RESERVED_PREFIX: &str = ".synod-";

/// A file that is in the way of an output.
#[derive(Debug, thiserror::Error)]
#[error(
    "{0} would be overwritten, but Synod did not write it, or it was changed since; move it, or \
     choose another folder"
)]
struct ForeignFile(PathBuf);

/// A folder for Synod's files, which may also hold the user's.
///
/// No method replaces or removes a file, unless Synod wrote it and its content is unchanged. A write
/// fails with [`ErrorKind::AlreadyExists`] instead. The folder is created by the first write.
#[derive(Clone, Debug)]
pub struct OutputFolder(PathBuf);

impl OutputFolder {
    /// Returns the folder at `path`, which need not exist.
    pub fn new(path: impl Into<PathBuf>) -> Self {
        Self(path.into())
    }

    /// Returns the folder's path.
    pub fn path(&self) -> &Path {
        &self.0
    }

    /// Returns the subfolder `name`.
    pub fn folder(&self, name: &str) -> Self {
        Self(self.0.join(name))
    }

    /// Creates the folder and its parents.
    ///
    /// # Errors
    /// Fails if a folder cannot be created.
    pub fn create(&self) -> io::Result<()> {
        fs::create_dir_all(&self.0)
    }

    fn manifest(&self) -> Manifest<'_> {
        Manifest(&self.0)
    }

    /// Returns whether the folder lists any file as Synod's.
    pub fn has_manifest(&self) -> bool {
        self.manifest().exists()
    }

    /// Returns whether Synod wrote the file `name`, and it is unchanged.
    pub fn owns(&self, name: &str) -> bool {
        self.manifest().has(name)
    }

    /// Returns the sorted names of the folder's files and subfolders, without Synod's bookkeeping.
    ///
    /// # Errors
    /// Fails if the folder exists and cannot be read.
    pub fn names(&self) -> io::Result<Vec<String>> {
        let mut names = self.all_names()?;
        names.retain(|name| !name.starts_with(RESERVED_PREFIX));
        Ok(names)
    }

    fn all_names(&self) -> io::Result<Vec<String>> {
        if !self.0.is_dir() {
            return Ok(Vec::new());
        }
        let mut names = Vec::new();
        for entry in fs::read_dir(&self.0)? {
            names.push(entry?.file_name().to_string_lossy().into_owned());
        }
        names.sort_unstable();
        Ok(names)
    }

    /// Fails if writing `name` would destroy content that Synod did not write.
    ///
    /// # Errors
    /// The error has the kind [`ErrorKind::AlreadyExists`].
    pub fn check_replaceable(&self, name: &str) -> io::Result<()> {
        let file = self.0.join(name);
        let is_vacant =
            fs::symlink_metadata(&file).map_or(true, |it| it.is_file() && it.len() == 0);
        if is_vacant || is_stream(&file) || self.owns(name) {
            return Ok(());
        }
        Err(io::Error::new(ErrorKind::AlreadyExists, ForeignFile(file)))
    }

    /// Writes the file `name` atomically.
    ///
    /// # Errors
    /// Fails if the file is not Synod's, or cannot be written.
    pub fn write(&self, name: &str, content: impl AsRef<[u8]>) -> io::Result<()> {
        self.write_with(name, &mut |file| file.write_all(content.as_ref()))
    }

    /// As [`Self::write`], for content that need not fit in memory.
    ///
    /// # Errors
    /// Fails as [`Self::write`] does, or if `content` fails.
    pub fn write_with(&self, name: &str, content: Content<'_>) -> io::Result<()> {
        self.check_replaceable(name)?;
        self.create()?;
        let (file, mut stamp) = (self.0.join(name), None);
        let is_replaced = file.exists();
        staging::replace(&file, content, |staged| {
            self.manifest().add(name, stamp.insert(Stamp::of(staged)?))
        })?;
        match stamp {
            Some(stamp) if is_replaced => self.manifest().set(name, Some(stamp)),
            _ => Ok(()),
        }
    }

    /// Creates or truncates the file `name`, which stays Synod's whatever is written to it.
    ///
    /// # Errors
    /// Fails as [`Self::write`] does.
    pub fn create_log(&self, name: &str) -> io::Result<File> {
        self.claim_log(name)?;
        File::create(self.0.join(name))
    }

    /// Renames a file of [`Self::create_log`].
    ///
    /// # Errors
    /// Fails if `to` is not Synod's, or the rename fails.
    pub fn rename_log(&self, from: &str, to: &str) -> io::Result<()> {
        self.claim_log(to)?;
        fs::rename(self.0.join(from), self.0.join(to))?;
        self.manifest().set(from, None)
    }

    fn claim_log(&self, name: &str) -> io::Result<()> {
        self.check_replaceable(name)?;
        self.create()?;
        self.manifest().set(name, Some(Stamp::any_content()))
    }

    /// Sets the modification time of the file `name`.
    ///
    /// # Errors
    /// Fails if the file cannot be opened for writing.
    pub fn set_modified(&self, name: &str, time: SystemTime) -> io::Result<()> {
        let file = File::options().write(true).open(self.0.join(name))?;
        file.set_modified(time)
    }

    /// Lists the existing file `name` as Synod's, which the caller must know by other means.
    ///
    /// # Errors
    /// Fails if the manifest cannot be written.
    pub(crate) fn adopt(&self, name: &str) -> io::Result<()> {
        let file = self.0.join(name);
        if !fs::symlink_metadata(&file).is_ok_and(|it| it.is_file()) {
            return Ok(());
        }
        self.manifest().add(name, &Stamp::of(&file)?)
    }

    /// Removes the file `name` if it is Synod's.
    ///
    /// # Errors
    /// Fails if the removal fails.
    pub fn remove(&self, name: &str) -> io::Result<()> {
        if self.owns(name) {
            fs::remove_file(self.0.join(name))?;
        }
        self.manifest().set(name, None)
    }

    /// Removes those of `names` that are Synod's, and the temporary files that a killed process has left.
    ///
    /// # Errors
    /// Fails if a removal fails.
    pub fn clear<'a>(&self, names: impl IntoIterator<Item = &'a str>) -> io::Result<()> {
        names.into_iter().try_for_each(|name| self.remove(name))?;
        self.remove_temporary_files()
    }

    /// Removes the temporary files that a killed process has left.
    pub(crate) fn remove_temporary_files(&self) -> io::Result<()> {
        let mut temporary = self.all_names()?;
        temporary.retain(|name| name.starts_with(TEMPORARY_PREFIX));
        let mut files = temporary.iter().map(|name| self.0.join(name));
        files.try_for_each(|file| match fs::remove_file(file) {
            // A worker of that process may just have renamed it.
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
            result => result,
        })
    }

    /// Removes the folder if it is empty, and returns whether it did.
    pub fn remove_if_empty(&self) -> bool {
        fs::remove_dir(&self.0).is_ok()
    }

    /// Points the symbolic link `name` at `target`. An existing link is replaced only if `is_own`
    /// accepts its target.
    ///
    /// # Errors
    /// Fails if another file has that name.
    #[cfg(unix)]
    pub fn link(&self, name: &str, target: &Path, is_own: fn(&Path) -> bool) -> io::Result<()> {
        let link = self.0.join(name);
        if fs::read_link(&link).is_ok_and(|old| is_own(&old)) {
            fs::remove_file(&link)?;
        }
        std::os::unix::fs::symlink(target, link)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_unchanged_files_of_synod_are_replaced_or_removed() {
        let place = tempfile::tempdir().unwrap();
        let (folder, at) = (OutputFolder::new(place.path()), |it| place.path().join(it));
        for name in ["own", "edited", "own"] {
            folder.write(name, "by Synod").unwrap();
        }
        fs::write(at("edited"), "by the user").unwrap();
        fs::copy(at("own"), at("copy")).unwrap();
        for name in ["edited", "copy"] {
            let refused = folder.write(name, "new").unwrap_err();
            assert_eq!(refused.kind(), ErrorKind::AlreadyExists, "{name}");
            assert!(folder.create_log(name).is_err(), "{name}");
        }
        folder.clear(["own", "edited", "copy"]).unwrap();
        assert_eq!(folder.all_names().unwrap(), ["copy", "edited"]);
        assert_eq!(fs::read(at("edited")).unwrap(), b"by the user");
    }

    #[test]
    fn name_of_a_removed_log_is_free_for_the_user() {
        let place = tempfile::tempdir().unwrap();
        let folder = OutputFolder::new(place.path());
        for name in ["renamed", "removed"] {
            folder.create_log(name).unwrap();
        }
        folder.rename_log("renamed", "log").unwrap();
        folder.remove("removed").unwrap();
        for name in ["renamed", "removed", "log"] {
            fs::write(place.path().join(name), "more").unwrap();
            assert_eq!(folder.owns(name), name == "log", "{name}");
        }
    }

    #[cfg(unix)]
    #[test]
    fn link_to_a_file_of_the_user_is_not_written_through() {
        let place = tempfile::tempdir().unwrap();
        let (folder, at) = (OutputFolder::new(place.path()), |it| place.path().join(it));
        folder.create_log("log").unwrap();
        fs::remove_file(at("log")).unwrap();
        fs::write(at("notes"), "mine").unwrap();
        std::os::unix::fs::symlink("notes", at("log")).unwrap();
        assert!(folder.write("log", "new").is_err());
        assert_eq!(fs::read(at("notes")).unwrap(), b"mine");
    }
}
