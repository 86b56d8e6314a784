//! Checks a command's output paths before it starts work.
//!
//! An output must be writable, and must be neither an input nor another output. Paths are compared
//! by the file that they lead to, so links and different spellings of a path count as the same.
//! The checks leave nothing behind.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::hash::{BuildHasher, RandomState};
use std::io::{self, ErrorKind};
use std::path::{Component, Path, PathBuf};

use crate::atomic_file::staging_path;

/// The maximum number of dangling symbolic links that are followed in one path.
const LINKS_MAX: usize = 40;

/// The inputs of a command, and the outputs accepted so far.
///
/// Each check takes the name of the option that the path came from, and returns a usage message
/// if it refuses the path.
pub struct OutputGuard {
    /// The inputs that exist, as given and resolved.
    inputs: Vec<(PathBuf, Location)>,
    outputs: Vec<(&'static str, Location)>,
    /// The resolved folders that the command creates before it writes any file.
    folders: Vec<PathBuf>,
}

impl OutputGuard {
    /// Returns a guard for a command that reads these files.
    pub fn new(inputs: impl IntoIterator<Item = PathBuf>) -> Self {
        Self {
            inputs: BTreeSet::from_iter(inputs)
                .into_iter()
                .filter(|it| it.exists())
                .map(|it| (it.clone(), Location::of(&it)))
                .collect(),
            outputs: Vec::new(),
            folders: Vec::new(),
        }
    }

    /// Checks a file whose folder exists, or is created along with an output folder.
    pub fn file(&mut self, option: &'static str, path: &Path) -> Result<(), String> {
        let folder = resolve(parent(path));
        if self.folders.iter().any(|new| new.starts_with(&folder)) {
            return self.file_with_parents(option, path);
        }
        probe_file(path, probe_folder)
            .map_err(|error| OutputError::File(option, path.into(), error))?;
        Ok(self.claim(option, path)?)
    }

    /// Checks a file whose missing parent folders the command creates.
    pub fn file_with_parents(&mut self, option: &'static str, path: &Path) -> Result<(), String> {
        probe_file(path, probe_new_folder)
            .map_err(|error| OutputError::NestedFile(option, path.into(), error))?;
        Ok(self.claim(option, path)?)
    }

    /// Checks a folder, which the command creates if needed, and the files that it writes there.
    pub fn folder(
        &mut self,
        option: &'static str,
        path: &Path,
        files: impl IntoIterator<Item = impl AsRef<Path>>,
    ) -> Result<(), String> {
        check_folder(option, path)?;
        self.folders.push(resolve(path));
        let mut files = files.into_iter();
        files.try_for_each(|name| self.file_with_parents(option, &path.join(name)))
    }

    /// Checks a folder whose whole content the command may delete.
    pub fn replaced_folder(&mut self, option: &'static str, path: &Path) -> Result<(), String> {
        self.claim(option, path)?;
        Ok(check_folder(option, path)?)
    }

    /// Records `path` as an output, unless it collides with an input or an earlier output.
    fn claim(&mut self, option: &'static str, path: &Path) -> Result<(), OutputError> {
        let target = Location::of(path);
        // Devices and pipes, such as /dev/null, hold nothing that could be overwritten.
        if fs::metadata(path).is_ok_and(|it| !it.is_file() && !it.is_dir()) {
            return Ok(());
        }
        let staged = Location::of(&staging_path(path));
        let is_written =
            |(_, input): &&(PathBuf, Location)| target.covers(input) || staged.covers(input);
        if let Some((input, _)) = self.inputs.iter().find(is_written) {
            let (path, input) = (path.to_owned(), input.clone());
            return Err(OutputError::OverwritesInput(option, path, input));
        }
        let collides = |(other, output): &&(&str, Location)| {
            *other != option && (output.covers(&target) || target.covers(output))
        };
        if let Some((other, _)) = self.outputs.iter().find(collides) {
            return Err(OutputError::Shared(option, other, path.to_owned()));
        }
        self.outputs.push((option, target));
        Ok(())
    }
}

/// The reason why an output is refused. Each variant starts with the option that named it.
#[derive(Debug, thiserror::Error)]
enum OutputError {
    #[error("{0} {1}: {2}; name a file that can be written, in an existing folder")]
    File(&'static str, PathBuf, io::Error),
    #[error("{0} {1}: {2}; name a file that can be written")]
    NestedFile(&'static str, PathBuf, io::Error),
    #[error("{0} {1}: {2}; name a folder that can be written")]
    Folder(&'static str, PathBuf, io::Error),
    #[error("{0}: writing {1} would overwrite the input {2}; name another path")]
    OverwritesInput(&'static str, PathBuf, PathBuf),
    #[error("{0} and {1} would both write {2}; name another path")]
    Shared(&'static str, &'static str, PathBuf),
}

/// The released methods return the text.
impl From<OutputError> for String {
    fn from(error: OutputError) -> Self {
        error.to_string()
    }
}

fn check_folder(option: &'static str, path: &Path) -> Result<(), OutputError> {
    probe_new_folder(path).map_err(|error| OutputError::Folder(option, path.into(), error))
}

/// A resolved path, and the identity of its file if that exists.
struct Location {
    path: PathBuf,
    file: Option<(u64, u64)>,
}

impl Location {
    fn of(path: &Path) -> Self {
        let path = fs::canonicalize(path).unwrap_or_else(|_| resolve(path));
        Self {
            file: file_id(&path),
            path,
        }
    }

    /// Whether `other` is this path, a hard link to it, or inside it.
    fn covers(&self, other: &Self) -> bool {
        other.path.starts_with(&self.path) || self.file.is_some() && self.file == other.file
    }
}

#[cfg(unix)]
fn file_id(path: &Path) -> Option<(u64, u64)> {
    use std::os::unix::fs::MetadataExt;
    fs::metadata(path).ok().map(|it| (it.dev(), it.ino()))
}

#[cfg(not(unix))]
fn file_id(_: &Path) -> Option<(u64, u64)> {
    None
}

/// Returns the absolute path without links or `..`. Unlike [`fs::canonicalize`], this also works
/// for a path that does not exist yet.
pub fn resolve(path: &Path) -> PathBuf {
    let here = fs::canonicalize(".").unwrap_or_default();
    let mut links_left = LINKS_MAX;
    resolve_from(here, path, &mut links_left)
}

fn resolve_from(mut resolved: PathBuf, path: &Path, links_left: &mut usize) -> PathBuf {
    for part in path.components() {
        match part {
            Component::CurDir => {}
            Component::ParentDir => _ = resolved.pop(),
            Component::Prefix(_) | Component::RootDir => resolved.push(part),
            Component::Normal(name) => {
                let next = resolved.join(name);
                resolved = match (fs::canonicalize(&next), fs::read_link(&next)) {
                    (Ok(real), _) => real,
                    (_, Ok(target)) if *links_left > 0 => {
                        *links_left -= 1;
                        resolve_from(resolved, &target, links_left)
                    }
                    _ => next,
                };
            }
        }
    }
    resolved
}

/// Tests whether a file can be written. `probe_parent` tests the folder of a new file.
fn probe_file(path: &Path, probe_parent: fn(&Path) -> io::Result<()>) -> io::Result<()> {
    let is_folder = || io::Error::new(ErrorKind::IsADirectory, "this is a folder");
    match fs::metadata(path) {
        Ok(found) if found.is_dir() => Err(is_folder()),
        Ok(found) if found.is_file() => File::options().append(true).open(path).map(drop),
        // Opening a pipe would block, or end its reader's input.
        Ok(_) => Ok(()),
        Err(error) if error.kind() != ErrorKind::NotFound => Err(error),
        Err(_) if path.to_string_lossy().ends_with(std::path::is_separator) => Err(is_folder()),
        Err(_) if path.is_symlink() => probe_folder(parent(&resolve(path))),
        Err(error) if path.file_name().is_none() => Err(error),
        Err(_) => probe_parent(parent(path)),
    }
}

fn parent(path: &Path) -> &Path {
    let parent = path.parent().filter(|it| !it.as_os_str().is_empty());
    parent.unwrap_or(Path::new("."))
}

/// Tests whether files can be created in an existing folder. Permission bits cannot tell that:
/// they ignore read-only mounts and access control lists.
fn probe_folder(path: &Path) -> io::Result<()> {
    // An unnamed file leaves nothing behind if the process is killed here. Some file systems have none.
    #[cfg(target_os = "linux")]
    {
        use std::os::unix::fs::OpenOptionsExt;
        let unnamed = File::options()
            .write(true)
            .custom_flags(nix::libc::O_TMPFILE)
            .open(path);
        if unnamed.is_ok() {
            return Ok(());
        }
    }
    // Shards on several machines may probe one shared folder at the same time.
    let probe = path.join(format!(".synod-{:016x}", RandomState::new().hash_one(())));
    File::create_new(&probe)?;
    fs::remove_file(probe)
}

/// Tests whether a folder can be written once it and its parents are created.
fn probe_new_folder(path: &Path) -> io::Result<()> {
    for folder in path.ancestors().filter(|it| !it.as_os_str().is_empty()) {
        match fs::symlink_metadata(folder) {
            Ok(_) => return probe_folder(folder),
            Err(error) if error.kind() == ErrorKind::NotFound => {}
            Err(error) => return Err(error),
        }
    }
    probe_folder(Path::new("."))
}

#[cfg(all(test, unix))]
mod tests {
    use std::os::unix::fs::symlink;

    use super::*;

    #[test]
    fn an_input_is_recognised_under_every_name() {
        let place = tempfile::tempdir().expect("a temporary folder is available");
        let at = |name: &str| place.path().join(name);
        fs::create_dir_all(at("a/b")).expect("the write succeeds");
        fs::write(at("a/in.part"), "input").expect("the write succeeds");
        symlink("a/in.part", at("soft")).expect("the link is created");
        symlink("a/b", at("deep")).expect("the link is created");
        symlink("a/in.part", at("staged.part")).expect("the link is created");
        fs::hard_link(at("a/in.part"), at("hard")).expect("the link is created");
        let check = |name| OutputGuard::new([at("soft")]).file_with_parents("-o", &at(name));
        for name in [
            "a/in.part",
            "a/./b/../in.part",
            "deep/../in.part",
            "new/../a/in.part",
            "soft",
            "hard",
            "a/in",
            "staged",
        ] {
            let refused = check(name).expect_err(name);
            assert!(refused.contains("would overwrite the input"), "{refused}");
        }
        for name in ["in.part", "a/in.part2", "new/deeper/in.part"] {
            assert_eq!(check(name), Ok(()));
        }
        assert_eq!(fs::read_dir(at("")).expect("the read succeeds").count(), 5);
    }

    #[test]
    fn two_outputs_cannot_share_a_file_that_does_not_exist_yet() {
        let place = tempfile::tempdir().expect("a temporary folder is available");
        let at = |name: &str| place.path().join(name);
        symlink("new", at("dangling")).expect("the link is created");
        let mut guard = OutputGuard::new([]);
        assert_eq!(guard.file("--one", &at("new")), Ok(()));
        let refused = guard
            .file("--two", &at("dangling"))
            .expect_err("both name one file");
        assert!(refused.starts_with("--two and --one would"), "{refused}");
        for option in ["--one", "--two"] {
            assert_eq!(guard.file(option, Path::new("/dev/null")), Ok(()));
        }
    }

    #[test]
    fn a_file_may_be_in_a_folder_that_the_command_creates() {
        let place = tempfile::tempdir().expect("a temporary folder is available");
        let at = |name: &str| place.path().join(name);
        let mut guard = OutputGuard::new([]);
        assert_eq!(guard.folder("-o", &at("a/b"), ["own"]), Ok(()));
        assert_eq!(guard.file("--junit", &at("a/b/x")), Ok(()));
        assert_eq!(guard.file("--junit", &at("a/x")), Ok(()));
        assert!(guard.file("--junit", &at("a/b/c/x")).is_err());
        let refused = guard
            .file("--junit", &at("a/b/own"))
            .expect_err("the folder already claims the file");
        assert!(refused.contains("would both write"), "{refused}");
    }

    #[test]
    fn unusable_paths_are_refused() {
        let place = tempfile::tempdir().expect("a temporary folder is available");
        let at = |name: &str| place.path().join(name);
        fs::write(at("file"), "").expect("the write succeeds");
        fs::create_dir_all(at("folder/taken")).expect("the write succeeds");
        symlink("loop", at("loop")).expect("the link is created");
        symlink("no/such", at("dangling")).expect("the link is created");
        let long = "x".repeat(300);
        for name in [
            "folder", "new/", "no/x", "file/x", "loop", "dangling", &long,
        ] {
            assert!(
                OutputGuard::new([]).file("-o", &at(name)).is_err(),
                "{name}"
            );
        }
        for name in ["file", "file/x", "loop", "dangling", "folder", &long] {
            let checked = OutputGuard::new([]).folder("-o", &at(name), ["taken"]);
            assert!(checked.is_err(), "{name}");
        }
    }
}
