//! Calls that change the permissions, the owner and the times of a file.

use nix::errno::Errno::{EINVAL, ENODATA};

use super::identity;
use crate::kernel::Kernel;
use crate::kernel::arguments::{Address, TimeAt};
use crate::kernel::call::{Call, Outcome};
use crate::kernel::fs::inode::Inode;
use crate::kernel::fs::lookup::{FileArgument, check_writable};
use crate::kernel::memory::SECOND;

fn change(
    kernel: &mut Kernel,
    call: &Call,
    file: FileArgument,
    update: impl FnOnce(&mut Inode),
) -> Outcome {
    if let Some(inode) = file.find(kernel, call)?.inode()
        && !kernel.fs.tree[inode].takes_assertions()
    {
        check_writable(kernel, call, inode, "")?;
        kernel.fs.tree[inode].changed = Some(kernel.fs.wall_time());
        update(&mut kernel.fs.tree[inode]);
    }
    Ok(0)
}

pub(super) fn chmod(kernel: &mut Kernel, call: &Call, file: FileArgument, mode: u32) -> Outcome {
    change(kernel, call, file, |inode| {
        inode.permissions = mode & 0o7777
    })
}

pub(super) fn chown(
    kernel: &mut Kernel,
    call: &Call,
    file: FileArgument,
    owners: [u32; 2],
) -> Outcome {
    change(kernel, call, file, |_| ())?;
    identity::keep_user(&owners)
}

fn set_times(
    kernel: &mut Kernel,
    call: &Call,
    file: FileArgument,
    [accessed, modified]: [Option<i128>; 2],
) -> Outcome {
    change(kernel, call, file, |inode| {
        (inode.accessed, inode.modified) =
            (accessed.or(inode.accessed), modified.or(inode.modified))
    })
}

fn nanoseconds(seconds: u64) -> i128 {
    i128::from(seconds as i64) * i128::from(SECOND)
}

pub(super) fn utime(
    kernel: &mut Kernel,
    call: &Call,
    file: FileArgument,
    times: Address,
) -> Outcome {
    let times = if times.is_null() {
        [kernel.fs.wall_time(); 2]
    } else {
        call.memory.words(times)?.map(nanoseconds)
    };
    set_times(kernel, call, file, times.map(Some))
}

pub(super) fn utimensat<const UNIT: u64>(
    kernel: &mut Kernel,
    call: &Call,
    file: FileArgument,
    TimeAt(times): TimeAt<UNIT>,
) -> Outcome {
    let now = Some(kernel.fs.wall_time());
    let read = |address: Address| match call.memory.words(address)? {
        [_, fraction] if fraction as i64 == libc::UTIME_NOW => Ok(now),
        [_, fraction] if fraction as i64 == libc::UTIME_OMIT => Ok(None),
        [seconds, fraction] if fraction < SECOND / UNIT => {
            Ok(Some(nanoseconds(seconds) + i128::from(fraction * UNIT)))
        }
        _ => Err(EINVAL),
    };
    let times = if times.is_null() {
        [now; 2]
    } else {
        [read(times)?, read(times + 16)?]
    };
    set_times(kernel, call, file, times)
}

/// No file has extended attributes.
pub(super) fn getxattr(kernel: &mut Kernel, call: &Call, file: FileArgument) -> Outcome {
    file.find(kernel, call).and(Err(ENODATA.into()))
}
