//! Checks a command's output paths against its inputs and each other, before it starts work.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, ErrorKind, Read};
use std::path::{Path, PathBuf};

use synod_scenario::extends::BYTES_MAX;

use super::file::folder_and_name;
use super::location::{Location, parent, resolve};
use super::probe::{probe_file, probe_folder, probe_new_folder};
use super::staging::is_stream;
use super::{OutputFile, OutputFolder};
use crate::invocation::Invocation;

/// The reason why an output is refused. Each variant starts with the option that named it.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "the messages describe the variants")]
pub enum OutputError {
    #[error("{0} {1}: {2}; name a file that can be written, in an existing folder")]
    File(&'static str, PathBuf, io::Error),
    #[error("{0} {1}: {2}; name a file that can be written")]
    NestedFile(&'static str, PathBuf, io::Error),
    #[error("{0} {1}: {2}; name a folder that can be written")]
    Folder(&'static str, PathBuf, io::Error),
    #[error("{0}: {1}")]
    Occupied(&'static str, io::Error),
    #[error("{0}: writing {1} would overwrite the input {2}; name another path")]
    OverwritesInput(&'static str, PathBuf, PathBuf),
    #[error("{0}: writing {1} would overwrite a scenario or a server file; name another path")]
    OverwritesScenario(&'static str, PathBuf),
    #[error("{0} and {1} would both write {2}; name another path")]
    Shared(&'static str, &'static str, PathBuf),
}

impl OutputError {
    /// Returns whether the disk is at fault, and not the path that the user gave.
    pub fn is_disk_fault(&self) -> bool {
        match self {
            Self::File(.., error) | Self::NestedFile(.., error) | Self::Folder(.., error) => {
                is_out_of_space(error)
            }
            _ => false,
        }
    }
}

/// Returns whether `error` reports a full disk or an exhausted quota.
pub fn is_out_of_space(error: &io::Error) -> bool {
    use ErrorKind::{FileTooLarge, QuotaExceeded, StorageFull};
    matches!(error.kind(), StorageFull | QuotaExceeded | FileTooLarge)
}

/// The inputs of a command, and the outputs accepted so far.
///
/// Each check takes the name of the option that the path came from. Links and different spellings of a
/// path count as the same file.
pub struct OutputGuard {
    /// The inputs that exist, as given and resolved.
    inputs: Vec<(PathBuf, Location)>,
    outputs: Vec<(&'static str, Location)>,
    /// The resolved folders that the command creates before it writes any file.
    folders: Vec<PathBuf>,
}

impl OutputGuard {
    /// Returns a guard for a command that reads `inputs`, and the files of the engine of `invocation`.
    pub fn new(invocation: &Invocation, inputs: impl IntoIterator<Item = PathBuf>) -> Self {
        let engine = invocation.runner().map(|runner| runner.input_files());
        Self::without_engine(inputs.into_iter().chain(engine.unwrap_or_default()))
    }

    /// Returns a guard for a command that reads only `inputs`.
    pub fn without_engine(inputs: impl IntoIterator<Item = PathBuf>) -> Self {
        let inputs = BTreeSet::from_iter(inputs)
            .into_iter()
            .filter(|it| it.exists());
        Self {
            inputs: inputs.map(|it| (it.clone(), Location::of(&it))).collect(),
            outputs: Vec::new(),
            folders: Vec::new(),
        }
    }

    /// Checks a file that the user has named. Its folder must exist, or be an output folder.
    ///
    /// # Errors
    /// Fails if the file cannot be written, or is an input, another output, a scenario or a server file.
    pub fn file(&mut self, option: &'static str, path: &Path) -> Result<OutputFile, OutputError> {
        let folder = resolve(parent(path));
        if !self.folders.iter().any(|new| new.starts_with(&folder)) {
            probe_file(path, probe_folder)
                .map_err(|error| OutputError::File(option, path.into(), error))?;
        }
        self.reproducer(option, path, |_| false)
    }

    /// As [`Self::file`], but missing folders are created, and a scenario may be replaced if
    /// `is_superseded` accepts its text.
    ///
    /// # Errors
    /// Fails as [`Self::file`] does.
    pub fn reproducer(
        &mut self,
        option: &'static str,
        path: &Path,
        is_superseded: impl Fn(&str) -> bool,
    ) -> Result<OutputFile, OutputError> {
        self.claim_file(option, path)?;
        if scenario_text(path).is_some_and(|text| !is_superseded(&text)) {
            return Err(OutputError::OverwritesScenario(option, path.to_owned()));
        }
        let (folder, name) = folder_and_name(path);
        let (path, is_listed) = (path.to_owned(), folder.owns(&name));
        Ok(OutputFile { path, is_listed })
    }

    /// Checks a file whose name Synod has chosen, in a folder of the user's. If `path` exists, the name
    /// gets a number, as in `shrunk-2.toml`.
    ///
    /// # Errors
    /// Fails if the file cannot be written.
    pub fn unused_file(
        &mut self,
        option: &'static str,
        path: &Path,
    ) -> Result<OutputFile, OutputError> {
        let path = first_name(path, |it| fs::symlink_metadata(it).is_err());
        self.claim_file(option, &path)?;
        let is_listed = folder_and_name(&path).0.has_manifest();
        Ok(OutputFile { path, is_listed })
    }

    /// As [`Self::unused_file`], in a folder of Synod's. An unchanged file that Synod wrote is replaced.
    ///
    /// # Errors
    /// Fails if the file cannot be written.
    pub fn own_file(
        &mut self,
        option: &'static str,
        path: &Path,
    ) -> Result<OutputFile, OutputError> {
        let path = first_name(path, |it| {
            let (folder, name) = folder_and_name(it);
            folder.check_replaceable(&name).is_ok() && self.check_inputs(option, it).is_ok()
        });
        self.claim_file(option, &path)?;
        let is_listed = true;
        Ok(OutputFile { path, is_listed })
    }

    /// Checks a folder, which the command creates if needed, and the files that it may write there.
    ///
    /// # Errors
    /// Fails if one of the files cannot be written, is an input or another output, or is not Synod's.
    pub fn folder(
        &mut self,
        option: &'static str,
        path: &Path,
        files: impl IntoIterator<Item = impl AsRef<str>>,
    ) -> Result<OutputFolder, OutputError> {
        probe_new_folder(path).map_err(|error| OutputError::Folder(option, path.into(), error))?;
        self.folders.push(resolve(path));
        let folder = OutputFolder::new(path);
        for name in files {
            self.claim_file(option, &path.join(name.as_ref()))?;
            let replaceable = folder.check_replaceable(name.as_ref());
            replaceable.map_err(|error| OutputError::Occupied(option, error))?;
        }
        Ok(folder)
    }

    /// Checks a folder for one subfolder per failure, whose names are not known yet. The command may
    /// replace or remove `files` in each subfolder.
    ///
    /// # Errors
    /// Fails if such a file exists, and is an input or is not Synod's.
    pub fn failure_folders(
        &mut self,
        option: &'static str,
        path: &Path,
        files: &[&str],
    ) -> Result<OutputFolder, OutputError> {
        let unwritable = |error| OutputError::Folder(option, path.into(), error);
        probe_new_folder(path).map_err(unwritable)?;
        let parent = OutputFolder::new(path);
        for failure in crate::failure_folders::failures_in(&parent).map_err(unwritable)? {
            for name in files {
                let file = failure.path().join(name);
                if file.exists() {
                    self.check_inputs(option, &file)?;
                    let writable = probe_file(&file, probe_folder);
                    writable.map_err(|error| OutputError::NestedFile(option, file, error))?;
                }
                let replaceable = failure.check_replaceable(name);
                replaceable.map_err(|error| OutputError::Occupied(option, error))?;
            }
        }
        self.outputs.push((option, Location::of(path)));
        Ok(parent)
    }

    /// Records `path` as an output, unless it is unwritable, an input or an earlier output.
    fn claim_file(&mut self, option: &'static str, path: &Path) -> Result<(), OutputError> {
        probe_file(path, probe_new_folder)
            .map_err(|error| OutputError::NestedFile(option, path.into(), error))?;
        if is_stream(path) {
            return Ok(());
        }
        self.check_inputs(option, path)?;
        let target = Location::of(path);
        let collides = |(other, output): &&(&str, Location)| {
            *other != option && (output.covers(&target) || target.covers(output))
        };
        if let Some((other, _)) = self.outputs.iter().find(collides) {
            return Err(OutputError::Shared(option, other, path.to_owned()));
        }
        self.outputs.push((option, target));
        Ok(())
    }

    fn check_inputs(&self, option: &'static str, path: &Path) -> Result<(), OutputError> {
        let target = Location::of(path);
        match self.inputs.iter().find(|(_, input)| target.covers(input)) {
            Some((input, _)) => Err(OutputError::OverwritesInput(
                option,
                path.into(),
                input.clone(),
            )),
            None => Ok(()),
        }
    }
}

/// Returns `path`, or else the first of `NAME-2.EXT`, `NAME-3.EXT` and so on that `is_free` accepts.
fn first_name(path: &Path, is_free: impl Fn(&Path) -> bool) -> PathBuf {
    let [stem, extension] = [path.file_stem(), path.extension()].map(Option::unwrap_or_default);
    let (mut candidate, mut number) = (path.to_owned(), 1);
    while !is_free(&candidate) {
        number += 1;
        candidate.set_file_name(format!(
            "{}-{number}.{}",
            stem.display(),
            extension.display()
        ));
    }
    candidate
}

/// Returns the text of `path` if it is a scenario or a server file. Both set the key `format`. The file is
/// not parsed, because one with a syntax error is as valuable.
fn scenario_text(path: &Path) -> Option<String> {
    let file = path.is_file().then(|| File::open(path))?.ok()?;
    let mut bytes = Vec::new();
    file.take(BYTES_MAX).read_to_end(&mut bytes).ok()?;
    let text = String::from_utf8_lossy(&bytes).into_owned();
    let lines = text.trim_start_matches('\u{feff}').lines().map(str::trim);
    // A report quotes reproducers, but not before its first heading or tag.
    let mut head = lines.take_while(|line| !line.starts_with(['<', '`', '{']));
    let sets_format = |line: &str| {
        line.split_once('=')
            .is_some_and(|it| it.0.trim() == "format")
    };
    head.any(sets_format).then_some(text)
}

#[cfg(all(test, unix))]
mod tests;
