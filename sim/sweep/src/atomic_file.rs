//! Atomic file replacement.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

/// Writes a file through a temporary file and a rename, so that a full disk or a killed process
/// leaves the previous state intact.
///
/// Anything but a regular file, such as a device, is written in place. So is a file that cannot be
/// replaced by a rename.
///
/// # Errors
/// Fails if the file cannot be written.
pub fn write_atomically(path: &Path, content: impl AsRef<[u8]>) -> io::Result<()> {
    if fs::symlink_metadata(path).is_ok_and(|there| !there.is_file()) {
        return fs::write(path, content);
    }
    let part = staging_path(path);
    let written = fs::write(&part, &content).and_then(|()| fs::rename(&part, path));
    let Err(error) = written else {
        return Ok(());
    };
    let _ = fs::remove_file(&part);
    match error.kind() {
        // The file may be writable though its folder is not, or it may be a mount point.
        io::ErrorKind::PermissionDenied
        | io::ErrorKind::ReadOnlyFilesystem
        | io::ErrorKind::ResourceBusy => fs::write(path, content),
        _ => Err(error),
    }
}

/// The temporary file that [`write_atomically`] renames to `path`.
pub(crate) fn staging_path(path: &Path) -> PathBuf {
    let mut name = path.file_name().unwrap_or_default().to_owned();
    name.push(".part");
    path.with_file_name(name)
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    #[test]
    fn full_disk_preserves_the_old_content() {
        let place = tempfile::tempdir().expect("a temporary folder is available");
        let (path, part) = (place.path().join("x"), place.path().join("x.part"));
        let full = || std::os::unix::fs::symlink("/dev/full", &part).expect("the link is created");
        full();
        assert!(write_atomically(&path, "new").is_err());
        assert!(!path.exists() && fs::symlink_metadata(&part).is_err());
        write_atomically(&path, "old").expect("the disk has space");
        full();
        assert!(write_atomically(&path, "new").is_err());
        assert_eq!(fs::read_to_string(&path).expect("the file exists"), "old");
        assert!(fs::symlink_metadata(&part).is_err());
    }

    #[test]
    fn device_is_not_replaced() {
        let place = tempfile::tempdir().expect("a temporary folder is available");
        let path = place.path().join("x");
        std::os::unix::fs::symlink("/dev/null", &path).expect("the link is created");
        write_atomically(&path, "gone").expect("write to the device");
        assert!(fs::symlink_metadata(&path).is_ok_and(|it| it.is_symlink()));
    }
}
