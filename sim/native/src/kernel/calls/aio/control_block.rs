//! Checks an `iocb`, and turns it into a request.
//!
//! As on Linux, a malformed request fails `io_submit`. One that the file system rejects is submitted, and its
//! event has the error.

use nix::errno::Errno::{EAGAIN, EBADF, EFAULT, EINVAL, EOPNOTSUPP, EPERM};

use super::KEY;
use crate::kernel::Kernel;
use crate::kernel::aio::{self, Completion, ContextId, Request, RequestId, Work};
use crate::kernel::arguments::{Address, Fd};
use crate::kernel::call::{Call, Outcome, Stop, require, unsupported};
use crate::kernel::calls::files;
use crate::kernel::calls::transfers::{self, Position};
use crate::kernel::descriptors::{Counter, CounterKind, Object, OpenFileId};
use crate::kernel::fs::inode::{InodeId, Kind, Volume};
use crate::kernel::memory::{Buffers, TRANSFER_MAX};

// The values of `aio_lio_opcode`.
const PREAD: u16 = 0;
const PWRITE: u16 = 1;
const FSYNC: u16 = 2;
const FDSYNC: u16 = 3;
const POLL: u16 = 5;
const PREADV: u16 = 7;
const PWRITEV: u16 = 8;

// The bits of `aio_flags`.
const HAS_EVENTFD: u32 = 1;
const HAS_PRIORITY: u32 = 2;

/// The end of the addresses that a program can have.
const ADDRESSES_END: u64 = 0x7fff_ffff_f000;
/// The most data that the writes in flight on one machine may have.
const HELD_BYTES_MAX: usize = 1 << 30;
/// One in this many direct writes with `RWF_NOWAIT` fails with `EAGAIN`, as it does on Linux when it meets a
/// lock, a cached page or a hole.
const WOULD_BLOCK_ONE_IN: usize = 8;

/// The fields of an `iocb`.
struct ControlBlock {
    data: u64,
    transfer_flags: i32,
    opcode: u16,
    priority: u16,
    fd: Fd,
    buffer: Address,
    /// The number of bytes, or of `iovec`s.
    length: u64,
    offset: i64,
    flags: u32,
    eventfd: Fd,
}

impl ControlBlock {
    fn read(call: &Call, address: Address) -> nix::Result<Self> {
        let [data, key, command, buffer, length, offset, reserved, flags] =
            call.memory.words(address)?;
        require(reserved == 0 && length as i64 >= 0, EINVAL)?;
        Ok(Self {
            data,
            transfer_flags: (key >> 32) as i32,
            opcode: command as u16,
            priority: (command >> 16) as u16,
            fd: Fd((command >> 32) as i32),
            buffer: Address(buffer),
            length,
            offset: offset as i64,
            flags: flags as u32,
            eventfd: Fd((flags >> 32) as i32),
        })
    }

    const fn writes(&self) -> bool {
        matches!(self.opcode, PWRITE | PWRITEV)
    }

    const fn has(&self, transfer_flag: i32) -> bool {
        self.transfer_flags & transfer_flag != 0
    }

    /// Checks the priority as ioprio_set(2) does for an ordinary user.
    const fn check_priority(&self) -> nix::Result<()> {
        match (self.priority >> 13, self.priority & 0x1fff) {
            _ if self.flags & HAS_PRIORITY == 0 => Ok(()),
            (0, 0) | (2, 0..8) | (3, _) => Ok(()),
            (1, _) => Err(EPERM),
            _ => Err(EINVAL),
        }
    }
}

/// Submits the `iocb` at `address`. Returns its request if `io_submit` must wait for that.
pub(super) fn submit(
    kernel: &mut Kernel,
    call: &Call,
    context: ContextId,
    address: Address,
) -> Outcome<Option<RequestId>> {
    let block = ControlBlock::read(call, address)?;
    let has_room = (kernel.aio.contexts[context].ring).has_room(&kernel.hardware)?;
    require(has_room, EAGAIN)?;
    let file = file_of(kernel, call, block.fd)?;
    let eventfd = (block.flags & HAS_EVENTFD != 0).then(|| eventfd_of(kernel, call, block.eventfd));
    let completion = Completion {
        context,
        tag: [block.data, address.0],
        eventfd: eventfd.transpose()?,
    };
    call.output(address + KEY, &[0; 4])?;
    let (inode, work) = match block.opcode {
        PREAD | PWRITE | PREADV | PWRITEV => {
            let (inode, buffers) = check_transfer(kernel, call, &block, file)?;
            (inode, transfer(kernel, call, &block, file, inode, buffers))
        }
        FSYNC | FDSYNC => (check_sync(kernel, &block, file)?, Ok(Some(Work::Sync(0)))),
        POLL => return kernel.refuse(call, "`IOCB_CMD_POLL`", EINVAL),
        _ => return Err(EINVAL.into()),
    };
    let work = match work {
        Ok(work) => work.ok_or(Ok(0)),
        Err(Stop::Error(error)) => Err(Err(error)),
        Err(stop) => return Err(stop),
    };
    kernel.aio.contexts[context].ring.promise();
    let work = match work {
        Ok(work) => work,
        Err(result) => return Ok(aio::complete(kernel, completion, result).map(|()| None)?),
    };
    let is_asynchronous = match work {
        Work::Sync(_) => true,
        // Appends keep the order of their submission.
        Work::Write { offset: None, .. } => false,
        _ => kernel.files[file].has(libc::O_DIRECT),
    };
    let request = Request {
        process: call.process,
        file,
        inode,
        work,
        completion,
        due: Some(match is_asynchronous {
            true => aio::draw_start(kernel),
            false => kernel.now(),
        }),
    };
    kernel.scheduler.note_work();
    let id = aio::submit(kernel, request);
    Ok((!is_asynchronous).then_some(id))
}

fn file_of(kernel: &Kernel, call: &Call, fd: Fd) -> nix::Result<OpenFileId> {
    let file = kernel.file_of(call, fd)?;
    require(!kernel.files[file].has(libc::O_PATH), EBADF).map(|()| file)
}

fn eventfd_of(kernel: &Kernel, call: &Call, fd: Fd) -> nix::Result<OpenFileId> {
    let file = file_of(kernel, call, fd)?;
    match kernel.files[file].object {
        Object::Counter(Counter {
            kind: CounterKind::Event | CounterKind::Semaphore,
            ..
        }) => Ok(file),
        _ => Err(EINVAL),
    }
}

fn check_sync(kernel: &Kernel, block: &ControlBlock, file: OpenFileId) -> nix::Result<InodeId> {
    let operands = (block.buffer.0, block.length, block.offset);
    require(operands == (0, 0, 0) && block.transfer_flags == 0, EINVAL)?;
    let inode = kernel.files[file].inode().ok_or(EINVAL)?;
    let is_device = matches!(kernel.fs.tree[inode].kind, Kind::Device(_));
    require(!is_device, EINVAL).map(|()| inode)
}

/// Makes the checks that fail `io_submit` itself.
fn check_transfer(
    kernel: &mut Kernel,
    call: &Call,
    block: &ControlBlock,
    id: OpenFileId,
) -> Outcome<(InodeId, Buffers)> {
    block.check_priority()?;
    transfers::check_flags(kernel, call, block.transfer_flags & !libc::RWF_NOWAIT)?;
    let file = &kernel.files[id];
    let is_allowed = match block.writes() {
        true => file.is_writable(),
        false => file.is_readable(),
    };
    require(is_allowed, EBADF)?;
    let inode = match file.inode().map(|id| (id, &kernel.fs.tree[id])) {
        Some((_, inode)) if inode.is_directory() => return Err(EINVAL.into()),
        Some((id, inode)) if inode.is_file() && inode.volume != Volume::Proc => id,
        _ => return kernel.refuse(call, "AIO on a pipe, socket, device or in `/proc`", EINVAL),
    };
    if block.has(libc::RWF_NOWAIT) && kernel.fs.tree[inode].volume != Volume::Disk {
        return kernel.refuse(call, "`RWF_NOWAIT` outside the data folder", EOPNOTSUPP);
    }
    let buffers = match block.opcode {
        PREAD | PWRITE => Buffers::one(block.buffer, block.length),
        _ => call.memory.buffers(block.buffer, block.length)?,
    };
    let mut bytes = 0_u64;
    for &[address, length] in &buffers.0 {
        require(length as i64 >= 0, EINVAL)?;
        require(address.saturating_add(length) <= ADDRESSES_END, EFAULT)?;
        bytes += length;
    }
    let end = block.offset.checked_add_unsigned(bytes);
    require(block.offset >= 0 && end.is_some(), EINVAL)?;
    if bytes > TRANSFER_MAX {
        return kernel.refuse(call, "an AIO request above 256 MiB", EINVAL);
    }
    Ok((inode, buffers))
}

/// Returns the work of a read or write, or `None` if it transfers nothing. An error goes into its event.
fn transfer(
    kernel: &mut Kernel,
    call: &Call,
    block: &ControlBlock,
    id: OpenFileId,
    inode: InodeId,
    buffers: Buffers,
) -> Outcome<Option<Work>> {
    let (file, target) = (&kernel.files[id], &kernel.fs.tree[inode]);
    let (is_direct, never_waits) = (file.has(libc::O_DIRECT), block.has(libc::RWF_NOWAIT));
    // ext4 cannot promise that a buffered write will not wait.
    require(is_direct || !never_waits || !block.writes(), EOPNOTSUPP)?;
    let appends = block.writes() && (file.has(libc::O_APPEND) || block.has(libc::RWF_APPEND));
    let offset = match appends {
        true => target.length,
        false => block.offset as u64,
    };
    if buffers.length() == 0 {
        return Ok(None);
    }
    transfers::check_alignment(file, &buffers, Position::At(offset as i64))?;
    let then_syncs = file.has(libc::O_DSYNC) || block.has(libc::RWF_DSYNC | libc::RWF_SYNC);
    if is_direct && never_waits {
        let extends = offset + buffers.length() as u64 > target.length;
        let would_block = target.has_dirty_pages
            || block.writes() && (extends || kernel.draw(WOULD_BLOCK_ONE_IN) == 0);
        require(!would_block, EAGAIN)?;
    }
    if !block.writes() {
        return Ok(Some(Work::Read { offset, buffers }));
    }
    let room = files::size_limit(kernel, call, offset + 1)? - offset;
    let data = call.memory.gather(&buffers, 0, room as usize)?;
    if kernel.aio.held_bytes + data.len() > HELD_BYTES_MAX {
        return unsupported("more than 1 GiB of AIO writes in flight");
    }
    Ok(Some(Work::Write {
        offset: (!appends).then_some(offset),
        data: data.into(),
        then_syncs,
    }))
}
