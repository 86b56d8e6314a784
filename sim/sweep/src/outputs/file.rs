//! A single file that a command writes.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use super::OutputFolder;
use super::location::parent;
use super::staging::{self, Content};

/// A file that an [`OutputGuard`](super::OutputGuard) has allowed a command to write.
#[derive(Clone, Debug)]
pub struct OutputFile {
    pub(super) path: PathBuf,
    /// Whether the file belongs into the manifest of its folder.
    pub(super) is_listed: bool,
}

impl OutputFile {
    /// Returns the file's path.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Returns whether a second write replaces the first, unlike with a pipe or `/dev/stdout`.
    pub fn is_replaceable(&self) -> bool {
        fs::symlink_metadata(&self.path).map_or(true, |it| it.is_file())
    }

    /// Writes the file atomically, and creates its folder if necessary.
    ///
    /// # Errors
    /// Fails if the file cannot be written.
    pub fn write(&self, content: impl AsRef<[u8]>) -> io::Result<()> {
        self.write_with(&mut |file| file.write_all(content.as_ref()))
    }

    /// As [`Self::write`], for content that need not fit in memory.
    ///
    /// # Errors
    /// Fails if the file cannot be written, or if `content` fails.
    pub fn write_with(&self, content: Content<'_>) -> io::Result<()> {
        if self.is_listed {
            let (folder, name) = folder_and_name(&self.path);
            return folder.write_with(&name, content);
        }
        fs::create_dir_all(parent(&self.path))?;
        staging::replace(&self.path, content, |_| Ok(()))
    }

    /// Appends the text that `content` returns for the file's current length.
    ///
    /// # Errors
    /// Fails if the file cannot be written.
    pub fn append(&self, content: impl FnOnce(u64) -> String) -> io::Result<()> {
        let mut file = File::options().create(true).append(true).open(&self.path)?;
        file.write_all(content(file.metadata()?.len()).as_bytes())
    }
}

pub(super) fn folder_and_name(path: &Path) -> (OutputFolder, String) {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    (OutputFolder::new(parent(path)), name.into_owned())
}
