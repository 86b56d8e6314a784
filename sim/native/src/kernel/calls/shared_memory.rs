//! System V shared memory, as in shmget(2). A segment is a file in memory that has no name.

use nix::errno::Errno::{EEXIST, EINVAL, ENOENT, ENOMEM, ENOSPC};
use syscalls::Sysno;

use crate::kernel::Kernel;
use crate::kernel::arguments::Address;
use crate::kernel::call::{Call, Outcome, require};
use crate::kernel::fs::inode::{Inode, InodeId};
use crate::kernel::fs::mapping;
use crate::kernel::memory::{PAGE, Record};
use crate::kernel::platform::{MEMORY_BYTES, USER};
use crate::kernel::table::Id;
use crate::kernel::tasks::ProcessId;

const SEGMENTS_MAX: usize = 4096;

#[derive(Clone, Copy)]
pub(crate) struct SharedSegment {
    key: i32,
    /// A file without a name, which the segment keeps open.
    pub inode: InodeId,
    creator: ProcessId,
    /// If set, the segment ends with its last attachment.
    is_removed: bool,
}

fn attachments(kernel: &Kernel, inode: InodeId) -> Outcome {
    let mut count = 0;
    for memory in kernel.hardware.spaces.borrow().values() {
        count += memory
            .shared_regions()?
            .iter()
            .filter(|region| mapping::inode_in(&kernel.fs, region) == Some(inode))
            .count();
    }
    Ok(count as u64)
}

fn find(kernel: &mut Kernel, number: i32) -> Outcome<Id<SharedSegment>> {
    for id in Vec::from_iter(kernel.segments.ids(|segment| segment.is_removed)) {
        if attachments(kernel, kernel.segments[id].inode)? == 0 {
            kernel.fs.release(kernel.segments[id].inode);
            kernel.segments.remove(&id);
        }
    }
    Ok(*kernel
        .segments
        .keys()
        .find(|id| id.0 == number as u64)
        .ok_or(EINVAL)?)
}

pub(super) fn shmget(kernel: &mut Kernel, call: &Call, key: i32, size: u64, flags: i32) -> Outcome {
    let (is_private, creates) = (key == libc::IPC_PRIVATE, flags & libc::IPC_CREAT != 0);
    if let Some(id) = kernel
        .segments
        .find(|segment| segment.key == key && !is_private)
    {
        require(!creates || flags & libc::IPC_EXCL == 0, EEXIST)?;
        require(
            size <= kernel.fs.tree[kernel.segments[id].inode].length,
            EINVAL,
        )?;
        return Ok(id.0);
    }
    require(creates || is_private, ENOENT)?;
    require(size > 0, EINVAL)?;
    require(
        size <= MEMORY_BYTES && flags & libc::SHM_HUGETLB == 0,
        ENOMEM,
    )?;
    require(kernel.segments.len() < SEGMENTS_MAX, ENOSPC)?;
    let inode = kernel.fs.tree.inodes.add(Inode {
        length: size,
        opens: 1,
        permissions: flags as u32 & 0o777,
        ..Inode::file("")
    });
    Ok(kernel
        .segments
        .add(SharedSegment {
            key,
            inode,
            creator: call.process,
            is_removed: false,
        })
        .0)
}

pub(super) fn shmat(
    kernel: &mut Kernel,
    call: &Call,
    number: i32,
    address: Address,
    flags: i32,
) -> Outcome {
    let id = find(kernel, number)?;
    let (inode, may_store) = (kernel.segments[id].inode, flags & libc::SHM_RDONLY == 0);
    let access = libc::PROT_READ | if may_store { libc::PROT_WRITE } else { 0 };
    let placement = match flags & libc::SHM_REMAP {
        _ if address.is_null() => 0,
        0 => libc::MAP_FIXED_NOREPLACE,
        _ => libc::MAP_FIXED,
    };
    let start = if flags & libc::SHM_RND == 0 {
        address.0
    } else {
        address.0 - address.0 % PAGE
    };
    let arguments = [
        start,
        kernel.fs.tree[inode].length,
        access as u64,
        (libc::MAP_SHARED | placement) as u64,
        0,
        0,
    ];
    let memory = mapping::memory_of(&mut kernel.fs, inode, None)?;
    Ok(call
        .memory
        .map(&memory, None, may_store, arguments)?
        .map_err(|_| EINVAL)?)
}

pub(super) fn shmdt(kernel: &Kernel, call: &Call, address: Address) -> Outcome {
    let regions = call.memory.shared_regions()?;
    let region = regions
        .iter()
        .find(|region| region.addresses.start == address.0)
        .ok_or(EINVAL)?;
    let inode = mapping::inode_in(&kernel.fs, region).ok_or(EINVAL)?;
    kernel
        .segments
        .find(|segment| segment.inode == inode)
        .ok_or(EINVAL)?;
    Ok(call.memory.perform(
        Sysno::munmap,
        [address.0, kernel.fs.tree[inode].length, 0, 0, 0, 0],
    )??)
}

pub(super) fn shmctl(
    kernel: &mut Kernel,
    call: &Call,
    number: i32,
    command: i32,
    buffer: Address,
) -> Outcome {
    if !matches!(command, libc::IPC_RMID | libc::IPC_STAT) {
        return kernel.refuse(call, format!("command {command} of `shmctl`"), EINVAL);
    }
    let id = find(kernel, number)?;
    let segment = kernel.segments[id];
    if command == libc::IPC_RMID {
        kernel.segments[id] = SharedSegment {
            key: libc::IPC_PRIVATE,
            is_removed: true,
            ..segment
        };
        return Ok(0);
    }
    let inode = &kernel.fs.tree[segment.inode];
    let owner = Record::new()
        .ints(&[
            segment.key as u32,
            USER,
            USER,
            USER,
            USER,
            inode.permissions,
        ])
        .pad_to(size_of::<libc::ipc_perm>() as u64);
    call.output(
        buffer,
        &owner
            .words(&[inode.length, 0, 0, 0])
            .ints(&[segment.creator.0; 2])
            .words(&[attachments(kernel, segment.inode)?, 0, 0]),
    )
}
