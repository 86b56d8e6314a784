//! Disks that can fill up: a small tmpfs for each node, in a mount namespace of this process.

use std::fs::{self, File};
use std::io;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// Set once this process has its own mount namespace. Its mounts then end with it.
const IN_NAMESPACE: &str = "SYNOD_REAL_IN_NAMESPACE";

/// Replaces this process by one in a new mount namespace, if the system allows that.
pub fn enter_mount_namespace() {
    let unshare = || {
        let mut command = Command::new("unshare");
        command.args(["--map-root-user", "--mount"]);
        command
    };
    if std::env::var_os(IN_NAMESPACE).is_none()
        && succeeds(unshare().arg("true"))
        && let Ok(program) = std::env::current_exe()
    {
        let _ = unshare()
            .arg(program)
            .args(std::env::args_os().skip(1))
            .env(IN_NAMESPACE, "1")
            .exec();
    }
}

/// A mounted file system of 64 MiB.
pub struct SmallDisk(PathBuf);

impl SmallDisk {
    /// Mounts a disk on the folder `path`, or returns `None` if that is not possible.
    pub fn mount(path: &Path) -> Option<Self> {
        let mut mount = Command::new("mount");
        mount
            .args(["-t", "tmpfs", "-o", "size=64m", "tmpfs"])
            .arg(path);
        (std::env::var_os(IN_NAMESPACE).is_some() && succeeds(&mut mount))
            .then(|| Self(path.to_owned()))
    }

    /// Takes all free space, or gives it back. As in the simulator, a repeated call also takes the
    /// space that the node has freed since.
    pub fn set_full(&self, is_full: bool) -> io::Result<()> {
        let filler = self.0.join("filler");
        if !is_full {
            return fs::remove_file(filler);
        }
        match io::copy(
            &mut io::repeat(0),
            &mut io::BufWriter::new(File::options().create(true).append(true).open(filler)?),
        ) {
            Err(error) if error.kind() != io::ErrorKind::StorageFull => Err(error),
            _ => Ok(()),
        }
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        succeeds(Command::new("umount").arg(&self.0));
    }
}

fn succeeds(command: &mut Command) -> bool {
    command
        .stderr(Stdio::null())
        .status()
        .is_ok_and(|status| status.success())
}
