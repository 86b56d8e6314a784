//! The mark by which a cluster file serves only one `restore`.
//!
//! A second restore would found a second cluster with the same id. Its only voter needs no peer, so it
//! would serve old data and acknowledge writes until a member of the first one reaches it. The mark
//! is a comment, which every release can read and which travels with later copies of the file.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Read, Write};
use std::path::Path;

use super::Result;
use super::target::CLUSTER_FILE;

const MARK: &str = "# `restore` has used this file, and refuses to use it again.";

/// Runs `restore` unless the cluster at `path` has had one, and marks its file.
pub(super) fn restore_once<T>(path: &Path, restore: impl FnOnce() -> Result<T>) -> Result<T> {
    let in_folder = path.join(CLUSTER_FILE);
    let path = if in_folder.exists() { &in_folder } else { path };
    let name = path.display();
    let used = format!(
        "{name} belongs to a cluster that was already created, and a second one with its id would lose \
         writes. To replace a lost node, `format` it with --join-at and run `member replace`. To start \
         over, stop all nodes, and restore with a new cluster file from `init`"
    );
    let failed = |error: io::Error| format!("cannot update {name}: {error}");
    if path.is_dir() {
        return Err(used.into());
    }
    let is_marked = |text: &str| text.lines().any(|line| line == MARK);
    let opened = path
        .is_file()
        .then(|| File::options().read(true).append(true).open(path));
    let mut file = match opened {
        Some(Ok(file)) => file,
        Some(Err(error)) if !is_read_only(&error) => return Err(failed(error).into()),
        Some(Err(_)) if is_marked(&fs::read_to_string(path).map_err(failed)?) => {
            return Err(used.into());
        }
        _ => {
            eprintln!(
                "warning: {name} is not writable, so a second restore with it cannot be refused"
            );
            return restore();
        }
    };
    let mut text = String::new();
    file.lock().map_err(failed)?;
    file.read_to_string(&mut text).map_err(failed)?;
    if is_marked(&text) {
        return Err(used.into());
    }
    // The mark comes first, so that no crash leaves a restored directory without it.
    let marked = file.write_all(format!("\n{MARK}\n").as_bytes());
    let marked = marked.and_then(|()| file.sync_all()).map_err(failed);
    let result = marked.map_err(Into::into).and_then(|()| restore());
    if result.is_err() {
        // If this fails too, the operator needs a new file.
        let _ = file.set_len(text.len() as u64);
    }
    result
}

fn is_read_only(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        ErrorKind::PermissionDenied | ErrorKind::ReadOnlyFilesystem
    )
}
