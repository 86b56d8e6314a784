//! The workspace's folder and its files.

use std::fs;
use std::io::ErrorKind;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};

use anyhow::{Context, Result};

use crate::process;

/// Returns the workspace's root folder.
pub fn root() -> &'static Path {
    let package = Path::new(env!("CARGO_MANIFEST_DIR"));
    package.parent().unwrap_or(package)
}

/// Changes to the workspace's root folder, runs `task` with that folder, and prints its error.
pub fn run_in_workspace(task: impl FnOnce(&Path) -> Result<()>) -> ExitCode {
    let entered = std::env::set_current_dir(root()).with_context(path_context(root()));
    match entered.and_then(|()| task(root())) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {error:#}");
            ExitCode::FAILURE
        }
    }
}

/// Returns the context that puts `path` in front of an error.
pub fn path_context(path: &Path) -> impl Fn() -> String {
    move || path.display().to_string()
}

pub fn read(file: &Path) -> Result<String> {
    fs::read_to_string(file).with_context(path_context(file))
}

/// Writes `file` and creates its folder. A file that already has this content is left alone, so
/// that cargo does not rebuild it.
pub fn write(file: &Path, content: impl AsRef<[u8]>) -> Result<()> {
    if fs::read(file).is_ok_and(|old| old == content.as_ref()) {
        return Ok(());
    }
    fs::create_dir_all(file.parent().unwrap_or(file))
        .and_then(|()| fs::write(file, content))
        .with_context(path_context(file))
}

/// Removes `folder` and its contents, if it exists.
pub fn remove_folder(folder: &Path) -> Result<()> {
    match fs::remove_dir_all(folder) {
        Err(error) if error.kind() != ErrorKind::NotFound => {
            Err(error).with_context(path_context(folder))
        }
        _ => Ok(()),
    }
}

/// Returns the sorted paths of the files with this extension below `folder`. Skips symbolic links,
/// hidden folders and folders named `target`.
pub fn files_below(folder: &Path, extension: &str) -> Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for entry in fs::read_dir(folder).with_context(path_context(folder))? {
        let entry = entry.with_context(path_context(folder))?;
        let (path, name) = (entry.path(), entry.file_name());
        let kind = entry.file_type().with_context(path_context(&path))?;
        if kind.is_dir() && name != "target" && !name.to_string_lossy().starts_with('.') {
            files.extend(files_below(&path, extension)?);
        } else if kind.is_file() && path.extension().is_some_and(|found| found == extension) {
            files.push(path);
        }
    }
    files.sort();
    Ok(files)
}

/// Copies the files of the working tree that git does not ignore from `root` to `copy`, and returns
/// their relative paths. Symbolic links stay links.
pub fn copy_tree(root: &Path, copy: &Path) -> Result<Vec<String>> {
    let list = [
        "ls-files",
        "--cached",
        "--others",
        "--exclude-standard",
        "-z",
    ];
    let files = process::stdout(Command::new("git").args(list).current_dir(root))?;
    let mut copied = Vec::new();
    for file in files.split_terminator('\0') {
        let (from, to) = (root.join(file), copy.join(file));
        if let Ok(target) = fs::read_link(&from) {
            if !fs::read_link(&to).is_ok_and(|old| old == target) {
                fs::create_dir_all(to.parent().unwrap_or(&to))
                    .and_then(|()| symlink(target, &to))
                    .with_context(path_context(&to))?;
            }
        } else if let Ok(bytes) = fs::read(&from) {
            write(&to, bytes)?;
        } else {
            // Git still lists a file whose deletion is not staged.
            continue;
        }
        copied.push(file.to_owned());
    }
    Ok(copied)
}
