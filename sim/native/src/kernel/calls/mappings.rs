//! Calls that map files into memory, and sync them.

use nix::errno::Errno::{EACCES, EINVAL, ENODEV};
use syscalls::Sysno;

use crate::kernel::Kernel;
use crate::kernel::arguments::{Address, Fd};
use crate::kernel::call::{Call, Outcome, require};
use crate::kernel::fs::inode::{Device, Kind};
use crate::kernel::fs::sync::SyncRequest;
use crate::kernel::fs::{host, mapping};
use crate::kernel::memory::PAGE;

/// The last advice that Linux 6.1 knows.
const MADV_COLLAPSE: i32 = 25;

pub(super) fn mmap(
    kernel: &mut Kernel,
    call: &mut Call,
    (address, length): (Address, u64),
    access: i32,
    flags: i32,
    fd: Fd,
    offset: u64,
) -> Outcome {
    let id = kernel.pin(call, fd)?;
    let (file, is_shared) = (&kernel.files[id], flags & libc::MAP_SHARED != 0);
    let (stores, may_store) = (
        is_shared && access & libc::PROT_WRITE != 0,
        is_shared && file.is_writable(),
    );
    require(file.is_readable() && (may_store || !stores), EACCES)?;
    let arguments = |flags: i32| {
        [
            address.0,
            length,
            access as u64,
            (flags & !(libc::MAP_POPULATE | libc::MAP_LOCKED)) as u64,
            0,
            offset,
        ]
    };
    let inode = file.inode().ok_or(ENODEV)?;
    let address = match (
        &kernel.fs.tree[inode].kind,
        host::file_of(&*kernel.fs.tree.host, &kernel.fs.tree[inode])?,
    ) {
        (_, Some(host)) => {
            let path = kernel.fs.tree[inode].host_path.clone();
            call.memory.map(&host, path, false, arguments(flags))??
        }
        (Kind::File(_), _) => call.memory.map(
            &*mapping::memory_of(&mut kernel.fs, inode, Some(id))?,
            None,
            may_store,
            arguments(flags),
        )??,
        (Kind::Device(Device::Zero), _) => call
            .memory
            .perform(Sysno::mmap, arguments(flags | libc::MAP_ANONYMOUS))??,
        _ => return Err(ENODEV.into()),
    };
    if stores {
        mapping::watch_stores(&mut kernel.fs, inode)?;
    }
    Ok(address)
}

/// Only a call that allows stores gets here.
pub(super) fn mprotect(
    kernel: &mut Kernel,
    call: &Call,
    address: Address,
    length: u64,
    access: i32,
) -> Outcome {
    let result = call
        .memory
        .perform(Sysno::mprotect, [address.0, length, access as u64, 0, 0, 0])?;
    if mapping::has_unwatched(&kernel.fs) {
        for region in call
            .memory
            .shared_regions()?
            .iter()
            .filter(|region| region.is_writable)
        {
            if let Some(inode) = mapping::inode_in(&kernel.fs, region) {
                mapping::watch_stores(&mut kernel.fs, inode)?;
            }
        }
    }
    Ok(result?)
}

pub(super) fn msync(
    kernel: &Kernel,
    call: &mut Call,
    address: Address,
    length: u64,
    flags: i32,
) -> Outcome {
    // Linux checks the arguments. Its own call has no effect on a file in memory.
    call.memory
        .perform(Sysno::msync, [address.0, length, flags as u64, 0, 0, 0])??;
    if flags & libc::MS_SYNC == 0 {
        return Ok(0);
    }
    for region in call.memory.shared_regions()? {
        let start = address.0.max(region.addresses.start);
        let end = address
            .0
            .saturating_add(length)
            .min(region.addresses.end)
            .next_multiple_of(PAGE);
        if start < end
            && let Some(inode) = mapping::inode_in(&kernel.fs, &region)
        {
            let [start, end] =
                [start, end].map(|address| address - region.addresses.start + region.offset);
            call.syncs.push(SyncRequest {
                inode,
                file: kernel.fs.mappings[&inode].file,
                bytes: Some(start..end),
            });
        }
    }
    Ok(0)
}

pub(super) fn mincore(call: &Call, address: Address, length: u64, vector: Address) -> Outcome {
    // Linux checks the arguments, but its answer depends on the host.
    call.memory
        .perform(Sysno::mincore, [address.0, length, vector.0, 0, 0, 0])??;
    let (pages, ones) = (length.div_ceil(PAGE), [1; PAGE as usize]);
    for at in (0..pages).step_by(ones.len()) {
        call.output(vector + at, &ones[..PAGE.min(pages - at) as usize])?;
    }
    Ok(0)
}

/// Linux itself follows the advice that changes what a process reads.
pub(super) fn madvise(kernel: &mut Kernel, call: &Call, address: Address, advice: i32) -> Outcome {
    require(address.0.is_multiple_of(PAGE), EINVAL)?;
    match advice {
        libc::MADV_REMOVE => kernel.refuse(call, "`MADV_REMOVE`", EINVAL),
        libc::MADV_NORMAL..=libc::MADV_WILLNEED | libc::MADV_FREE..=MADV_COLLAPSE => Ok(0),
        _ => Err(EINVAL.into()),
    }
}
