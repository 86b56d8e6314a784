//! Reads, writes and copies, for every kind of open file.

use nix::errno::Errno::{EAGAIN, EBADF, EINVAL, EISDIR, ENOSPC, EOPNOTSUPP, EPIPE, ESPIPE, ESRCH};
use synod_adapter::Bytes;

use super::messages::{self, Envelope};
use super::{files, signals as signal_calls};
use crate::error::RunnerError;
use crate::kernel::arguments::{Address, Fd};
use crate::kernel::call::{Call, Outcome, Stop, Wait, require};
use crate::kernel::descriptors::{Counter, CounterKind, Object, OpenFile, OpenFileId};
use crate::kernel::fs::inode::{Device, InodeId, Kind, Volume};
use crate::kernel::fs::sync::SyncRequest;
use crate::kernel::fs::{content, host, proc};
use crate::kernel::memory::{Buffers, MILLISECOND};
use crate::kernel::output::Stream;
use crate::kernel::{Effect, Kernel, signals, text};

/// The alignment that `O_DIRECT` needs.
const SECTOR: u64 = 512;
/// The most that `sendfile` reads for a socket or pipe that does not block.
const STAGED_MAX: u64 = 1 << 20;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Position {
    /// The file's own position, which the transfer advances.
    Current,
    At(i64),
}

impl Position {
    pub const fn optional(offset: i64) -> Self {
        if offset == -1 {
            Self::Current
        } else {
            Self::At(offset)
        }
    }

    fn stored_at(call: &Call, address: Address) -> nix::Result<Self> {
        Ok(if address.is_null() {
            Self::Current
        } else {
            Self::At(i64::from_le_bytes(call.memory.array(address)?))
        })
    }

    fn in_file(self, file: &OpenFile) -> nix::Result<u64> {
        let Self::At(offset) = self else {
            return Ok(file.position);
        };
        require(offset >= 0, EINVAL)?;
        file.inode().map(|_| offset as u64).ok_or(ESPIPE)
    }
}

/// The data of a write.
pub(super) enum Source {
    Memory(Buffers),
    Staged(Bytes),
}

impl Source {
    pub fn of(call: &mut Call, buffers: Buffers) -> Self {
        Self::Memory(call.written.insert(buffers).clone())
    }

    pub fn length(&self) -> usize {
        match self {
            Self::Memory(buffers) => buffers.length(),
            Self::Staged(bytes) => bytes.len(),
        }
    }

    /// Returns up to `limit` of the bytes that `call` has not transferred yet.
    pub fn next(&self, call: &Call, limit: usize) -> nix::Result<Vec<u8>> {
        match self {
            Self::Memory(buffers) => call.memory.gather(buffers, call.transferred, limit),
            Self::Staged(bytes) => {
                Ok(bytes[call.transferred..][..limit.min(bytes.len() - call.transferred)].to_vec())
            }
        }
    }
}

pub(super) fn check_alignment(
    file: &OpenFile,
    buffers: &Buffers,
    position: Position,
) -> nix::Result<()> {
    let mut numbers = buffers
        .0
        .iter()
        .flatten()
        .copied()
        .chain([position.in_file(file)?]);
    require(
        !file.has(libc::O_DIRECT) || numbers.all(|number| number % SECTOR == 0),
        EINVAL,
    )
}

pub(super) fn check_flags(kernel: &mut Kernel, call: &Call, flags: i32) -> Outcome<()> {
    match flags & !(libc::RWF_HIPRI | libc::RWF_DSYNC | libc::RWF_SYNC | libc::RWF_APPEND) {
        0 => Ok(()),
        others => kernel.refuse(
            call,
            format!("flag {others} of `{}`", call.number),
            EOPNOTSUPP,
        ),
    }
}

/// Turns `EAGAIN` into a wait, if the file `blocks`.
fn or_wait<T>(result: nix::Result<T>, blocks: bool) -> Outcome<T> {
    match result {
        Err(EAGAIN) if blocks => Err(Wait::Event.into()),
        other => Ok(other?),
    }
}

pub(super) fn preadv2(
    kernel: &mut Kernel,
    call: &mut Call,
    fd: Fd,
    buffers: &Buffers,
    position: Position,
    flags: i32,
) -> Outcome {
    check_flags(kernel, call, flags)?;
    readv(kernel, call, fd, buffers, position)
}

pub(super) fn readv(
    kernel: &mut Kernel,
    call: &mut Call,
    fd: Fd,
    buffers: &Buffers,
    position: Position,
) -> Outcome {
    let id = kernel.pin(call, fd)?;
    let file = &mut kernel.files[id];
    let (offset, limit, blocks) = (
        position.in_file(file)?,
        buffers.length(),
        !file.has(libc::O_NONBLOCK),
    );
    require(file.is_readable(), EBADF)?;
    check_alignment(file, buffers, position)?;
    let bytes = match file.object {
        Object::Socket(_) | Object::LocalSocket(_) if limit == 0 => return Ok(0),
        Object::Socket(_) | Object::LocalSocket(_) => {
            return messages::recvfrom(kernel, call, fd, buffers, 0, [Address::NULL; 2]);
        }
        Object::Inode(inode) => read_inode(kernel, call, inode, offset, limit)?,
        Object::Pipe(pipe) => or_wait(kernel.pipes[pipe].read(limit), blocks)?.into(),
        Object::Counter(ref mut counter) if limit >= 8 => {
            or_wait(take(counter), blocks)?.to_le_bytes().into()
        }
        Object::Signals(mask) => or_wait(
            signal_calls::read_signalfd(kernel, call, mask, limit),
            blocks,
        )?
        .into(),
        Object::Counter(_) | Object::Epoll(_) | Object::Process(_) => return Err(EINVAL.into()),
        Object::Log(_) => return Ok(0),
        // The read stops the whole machine, so a prompt must be shown first.
        Object::Input if !call.is_retry && !kernel.effects.is_empty() => {
            call.deadline = Some(kernel.now() + MILLISECOND);
            return Err(Wait::Time.into());
        }
        Object::Input => {
            let mut bytes = vec![0; limit];
            let count = kernel
                .hardware
                .input
                .borrow_mut()
                .read(&mut bytes)
                .map_err(host::errno_of)?;
            bytes[..count].into()
        }
    };
    call.memory.scatter(buffers, 0, &bytes)?;
    if position == Position::Current {
        kernel.files[id].position = offset + bytes.len() as u64;
    }
    Ok(bytes.len() as u64)
}

fn read_inode(
    kernel: &mut Kernel,
    call: &Call,
    inode: InodeId,
    offset: u64,
    limit: usize,
) -> Outcome<Bytes> {
    kernel.scheduler.note_work();
    if offset == 0 && kernel.fs.tree[inode].volume == Volume::Proc {
        proc::refresh(kernel, call, inode);
    }
    Ok(match kernel.fs.tree[inode].kind {
        Kind::Device(Device::Null | Device::Assertions) => Bytes::default(),
        Kind::Device(Device::Zero | Device::Full) => vec![0; limit].into(),
        Kind::Device(Device::Random | Device::Urandom) => kernel.random_bytes(limit).into(),
        _ => content::read(&mut kernel.fs, inode, offset, limit as u64)?,
    })
}

pub(super) fn pwritev2(
    kernel: &mut Kernel,
    call: &mut Call,
    fd: Fd,
    buffers: Buffers,
    position: Position,
    flags: i32,
) -> Outcome {
    let id = kernel.pin(call, fd)?;
    check_alignment(&kernel.files[id], &buffers, position)?;
    check_flags(kernel, call, flags)?;
    let source = Source::of(call, buffers);
    write(kernel, call, fd, &source, position, flags)
}

fn write(
    kernel: &mut Kernel,
    call: &mut Call,
    fd: Fd,
    source: &Source,
    position: Position,
    flags: i32,
) -> Outcome {
    let id = kernel.pin(call, fd)?;
    let file = &mut kernel.files[id];
    require(file.is_writable(), EBADF)?;
    let (length, blocks) = (source.length(), !file.has(libc::O_NONBLOCK));
    match file.object {
        Object::Socket(_) | Object::LocalSocket(_) => {
            return messages::send(kernel, call, fd, source, &Envelope::default());
        }
        Object::Inode(inode) => match kernel.fs.tree[inode].kind {
            Kind::File(_) if kernel.fs.tree[inode].volume == Volume::Proc => {
                let name = text::decode(&source.next(call, length.min(15))?);
                let id = proc::named_thread(kernel, inode).ok_or(ESRCH)?;
                let thread = kernel.tasks.threads.get_mut(&id).ok_or(ESRCH)?;
                require(thread.process == call.process, EINVAL)?;
                thread.name = name.split('\0').next().unwrap_or_default().to_owned();
            }
            Kind::File(_) if length > 0 => {
                return write_file(kernel, call, (id, inode), source, position, flags);
            }
            Kind::Device(Device::Assertions) => {
                log(kernel, call, Stream::Assertions, source.next(call, length)?)?
            }
            Kind::Device(Device::Full) => return Err(ENOSPC.into()),
            _ => {}
        },
        Object::Pipe(pipe) => {
            while call.transferred < length {
                let bytes =
                    match or_wait(kernel.pipes[pipe].room(length - call.transferred), blocks) {
                        Ok(room) => source.next(call, room)?,
                        Err(stop) => return end_write(kernel, call, stop, 0),
                    };
                call.transferred += bytes.len();
                kernel.pipes[pipe].write(&bytes);
            }
        }
        Object::Counter(ref mut counter) => {
            let bytes = source.next(call, 8)?.try_into().map_err(|_| EINVAL)?;
            return or_wait(add(counter, u64::from_le_bytes(bytes)), blocks).map(|()| 8);
        }
        Object::Log(stream) => log(kernel, call, stream, source.next(call, length)?)?,
        Object::Epoll(_) | Object::Signals(_) | Object::Process(_) => return Err(EINVAL.into()),
        Object::Input => {}
    }
    Ok(length as u64)
}

fn log(
    kernel: &mut Kernel,
    call: &Call,
    stream: Stream,
    bytes: Vec<u8>,
) -> Result<(), RunnerError> {
    let now = kernel.now();
    if let Some(meter) = &mut kernel.output_meter {
        meter.count(bytes.len(), now)?;
    }
    kernel.effects.push(Effect::Log(
        kernel.tasks[call.process].origin,
        stream,
        bytes,
    ));
    Ok(())
}

fn write_file(
    kernel: &mut Kernel,
    call: &mut Call,
    (id, inode): (OpenFileId, InodeId),
    source: &Source,
    position: Position,
    flags: i32,
) -> Outcome {
    kernel.fs.wait_for_turn(inode)?;
    let appends = kernel.files[id].has(libc::O_APPEND) || flags & libc::RWF_APPEND != 0;
    let offset = if appends {
        kernel.fs.tree[inode].length
    } else {
        position.in_file(&kernel.files[id])?
    };
    let room = files::size_limit(kernel, call, offset + 1)? - offset;
    // A retry must find the operation that it has submitted, even if another thread has changed the buffer.
    let data = match &call.staged {
        Some(data) if data.len() as u64 <= room => data.clone(),
        _ => source.next(call, room as usize)?.into(),
    };
    let count = content::write(&mut kernel.fs, inode, offset, call.staged.insert(data))?;
    kernel.fs.tree[inode].has_dirty_pages = !kernel.files[id].has(libc::O_DIRECT);
    if position == Position::Current {
        kernel.files[id].position = offset + count;
    }
    if kernel.files[id].has(libc::O_DSYNC) || flags & (libc::RWF_DSYNC | libc::RWF_SYNC) != 0 {
        call.syncs.push(SyncRequest {
            inode,
            file: Some(id),
            bytes: None,
        });
    }
    Ok(count)
}

/// A descriptor, and the optional address of the offset in it.
type CopyEnd = (Fd, Address);

pub(super) fn sendfile(
    kernel: &mut Kernel,
    call: &mut Call,
    to: Fd,
    from: CopyEnd,
    count: u64,
) -> Outcome {
    let id = kernel.pin(call, to)?;
    require(!kernel.files[id].has(libc::O_APPEND), EINVAL)?;
    let count = if kernel.files[id].has(libc::O_NONBLOCK) {
        count.min(STAGED_MAX)
    } else {
        count
    };
    copy(kernel, call, from, (to, Address::NULL), count)
}

pub(super) fn copy_file_range(
    kernel: &mut Kernel,
    call: &mut Call,
    from: CopyEnd,
    to: CopyEnd,
    count: u64,
    flags: u32,
) -> Outcome {
    let files =
        [kernel.file_of(call, from.0)?, kernel.pin(call, to.0)?].map(|id| &kernel.files[id]);
    for file in files {
        let inode = &kernel.fs.tree[file.inode().ok_or(EINVAL)?];
        require(!inode.is_directory(), EISDIR)?;
        require(inode.is_file() && flags == 0, EINVAL)?;
    }
    require(!files[1].has(libc::O_APPEND), EBADF)?;
    if let Some(inode) = files[0].inode()
        && files[1].inode() == Some(inode)
    {
        let start = Position::stored_at(call, from.1)?.in_file(files[0])?;
        let distance = start.abs_diff(Position::stored_at(call, to.1)?.in_file(files[1])?);
        require(
            distance >= count.min(kernel.fs.tree[inode].length.saturating_sub(start)),
            EINVAL,
        )?;
    }
    copy(kernel, call, from, to, count)
}

fn copy(kernel: &mut Kernel, call: &mut Call, from: CopyEnd, to: CopyEnd, count: u64) -> Outcome {
    let input = kernel.file_of(call, from.0)?;
    require(kernel.files[input].is_readable(), EBADF)?;
    let offset = Position::stored_at(call, from.1)?.in_file(&kernel.files[input])?;
    let data = match call.staged.clone() {
        Some(data) => data,
        None => content::read(
            &mut kernel.fs,
            kernel.files[input].inode().ok_or(EINVAL)?,
            offset,
            count,
        )?,
    };
    let (source, target) = (
        Source::Staged(call.staged.insert(data).clone()),
        Position::stored_at(call, to.1)?,
    );
    let before = call.transferred;
    let outcome = write(kernel, call, to.0, &source, target, 0);
    // The offset follows each part, because a signal can end the call while it waits.
    let moved = outcome
        .as_ref()
        .map_or(call.transferred as u64, |count| *count)
        - before as u64;
    if from.1.is_null() {
        kernel.files[input].position = offset + moved;
    }
    call.optional_output(from.1, &(offset + moved).to_le_bytes())?;
    if let Position::At(offset) = target {
        call.output(to.1, &offset.wrapping_add_unsigned(moved).to_le_bytes())?;
    }
    outcome
}

/// Returns the outcome of a write to a stream that takes no more data. `flags` are those of `send`.
pub(super) fn end_write(kernel: &mut Kernel, call: &Call, stop: Stop, flags: i32) -> Outcome {
    match stop {
        Stop::Error(_) if call.transferred > 0 => return Ok(call.transferred as u64),
        Stop::Error(EPIPE) if flags & libc::MSG_NOSIGNAL == 0 => {
            signals::send_to_caller(kernel, call, libc::SIGPIPE)
        }
        _ => {}
    }
    Err(stop)
}

const fn take(counter: &mut Counter) -> nix::Result<u64> {
    let taken = match (counter.value, counter.kind) {
        (0, _) => return Err(EAGAIN),
        (_, CounterKind::Semaphore) => 1,
        (all, _) => all,
    };
    counter.value -= taken;
    counter.wakeups.writers += 1;
    Ok(taken)
}

fn add(counter: &mut Counter, amount: u64) -> nix::Result<()> {
    if amount == u64::MAX || matches!(counter.kind, CounterKind::Timer { .. }) {
        return Err(EINVAL);
    }
    counter.value = counter
        .value
        .checked_add(amount)
        .filter(|it| *it < u64::MAX)
        .ok_or(EAGAIN)?;
    counter.wakeups.readers += 1;
    Ok(())
}
