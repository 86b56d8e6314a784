//! Taking disk space in advance, and the reasons why a file system may refuse space that it has promised.

use std::fs::File;
use std::io;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use synod_port::files::DiskOp;

/// The shortest time between two warnings.
const WARNING_INTERVAL: Duration = Duration::from_secs(60);

/// Takes the space for zeros without writing them. Returns whether the file system can do that.
#[cfg(target_os = "linux")]
pub(super) fn allocate(file: &File, offset: u64, length: u64) -> io::Result<bool> {
    use rustix::io::Errno;
    match rustix::fs::fallocate(file, rustix::fs::FallocateFlags::empty(), offset, length) {
        Ok(()) => Ok(true),
        Err(error @ (Errno::NOSPC | Errno::DQUOT)) => Err(error.into()),
        Err(_) => Ok(false),
    }
}

#[cfg(not(target_os = "linux"))]
pub(super) fn allocate(_: &File, _: u64, _: u64) -> io::Result<bool> {
    Ok(false)
}

/// Makes btrfs overwrite an empty `file` in place, so that no write takes new space. The engine has its own checksums.
#[cfg(target_os = "linux")]
pub(super) fn turn_off_copy_on_write(file: &File) {
    use rustix::fs::{IFlags, fstatfs, ioctl_getflags, ioctl_setflags};
    const BTRFS_SUPER_MAGIC: u32 = 0x9123_683e;
    if fstatfs(file).is_ok_and(|it| it.f_type as u32 == BTRFS_SUPER_MAGIC) {
        let flags = ioctl_getflags(file).map(|it| (it | IFlags::NOCOW) - IFlags::COMPRESSED);
        if let Err(error) = flags.and_then(|it| ioctl_setflags(file, it)) {
            tracing::warn!(
                "cannot turn off copy-on-write, so a full disk may stop the node: {error}"
            );
        }
    }
}

#[cfg(not(target_os = "linux"))]
pub(super) fn turn_off_copy_on_write(_: &File) {}

/// Logs the causes of a lack of space that an operator would not suspect.
#[derive(Debug, Default)]
pub(super) struct ShortageLog(Mutex<Option<Instant>>);

impl ShortageLog {
    /// Handles the refusal of `op` by the file system of `directory`.
    pub(super) fn explain(&self, op: &DiskOp, directory: &File) {
        let lacks_inodes =
            || rustix::fs::fstatvfs(directory).is_ok_and(|it| it.f_files > 0 && it.f_favail == 0);
        let is_allocated =
            |name: &str| !["reserve-", "part-"].iter().any(|it| name.starts_with(it));
        let cause = match op {
            DiskOp::Create(_) if lacks_inodes() => "the file system has no free inodes",
            DiskOp::Write { file, .. } | DiskOp::Sync(file) if is_allocated(file.as_str()) => {
                "the disk is full, and has refused a write to a file in use; ZFS, and btrfs under a snapshot, need free space to overwrite a file"
            }
            _ => return,
        };
        let mut last = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if last.is_none_or(|at| at.elapsed() >= WARNING_INTERVAL) {
            *last = Some(Instant::now());
            tracing::warn!("{cause}");
        }
    }
}
