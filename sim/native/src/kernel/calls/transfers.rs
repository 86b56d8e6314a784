//! `read` and `write`, for every kind of open file.

use nix::errno::Errno::{EAGAIN, EBADF, EINVAL, EPIPE, ESPIPE};

use super::{files, sockets};
use crate::kernel::call::{Call, Outcome, Stop, Wait};
use crate::kernel::descriptors::{Counter, CounterKind, Object, OpenFile};
use crate::kernel::fs::content;
use crate::kernel::memory::Buffers;
use crate::kernel::signals::SignalInfo;
use crate::kernel::{Effect, Kernel};

/// The alignment that `O_DIRECT` needs.
const SECTOR: u64 = 512;

/// Returns the offset of a transfer at `position`, or at the file's own position.
fn offset_of(file: &OpenFile, buffers: &Buffers, position: Option<u64>) -> Outcome {
    let offset = position.unwrap_or(file.position);
    let is_aligned = || {
        buffers
            .0
            .iter()
            .flatten()
            .chain([&offset])
            .all(|it| it % SECTOR == 0)
    };
    match file.object {
        _ if (offset as i64) < 0 => Err(EINVAL.into()),
        Object::Inode(_) if file.has(libc::O_DIRECT) && !is_aligned() => Err(EINVAL.into()),
        Object::Socket(_) | Object::Pipe(..) | Object::Log if position.is_some() => {
            Err(ESPIPE.into())
        }
        _ => Ok(offset),
    }
}

/// Turns `EAGAIN` into a wait, if the file `blocks`.
fn or_wait<T>(result: nix::Result<T>, blocks: bool) -> Outcome<T> {
    match result {
        Err(EAGAIN) if blocks => Err(Wait::Event.into()),
        other => Ok(other?),
    }
}

pub(super) fn read(
    kernel: &mut Kernel,
    call: &mut Call,
    buffers: &Buffers,
    position: Option<u64>,
) -> Outcome {
    let id = kernel.pin(call, call.arguments[0])?;
    let file = &mut kernel.files[id];
    if !file.is_readable() {
        return Err(EBADF.into());
    }
    let (offset, limit, blocks) = (
        offset_of(file, buffers, position)?,
        buffers.length(),
        !file.has(libc::O_NONBLOCK),
    );
    let bytes = match &mut file.object {
        Object::Socket(_) if limit == 0 => return Ok(0),
        Object::Socket(_) => return sockets::receive(kernel, call, buffers, 0, [0; 2]),
        Object::Inode(inode) => content::read(&mut kernel.fs, *inode, offset, limit as u64)?,
        Object::Host(file) => file.read(offset, limit as u64)?.into(),
        Object::Pipe(pipe, _) => or_wait(pipe.borrow_mut().read(limit), blocks)?.into(),
        Object::Counter(counter) if limit >= 8 => {
            or_wait(take(counter), blocks)?.to_le_bytes().into()
        }
        Object::Counter(_) | Object::Epoll(_) => return Err(EINVAL.into()),
        Object::Log | Object::Null => return Ok(0),
        Object::Zero => vec![0; limit].into(),
        Object::Random => kernel.random_bytes(limit).into(),
    };
    call.memory.scatter(buffers, 0, &bytes)?;
    if position.is_none() {
        kernel.files[id].position += bytes.len() as u64;
    }
    Ok(bytes.len() as u64)
}

pub(super) fn write(
    kernel: &mut Kernel,
    call: &mut Call,
    buffers: &Buffers,
    position: Option<u64>,
) -> Outcome {
    let id = kernel.pin(call, call.arguments[0])?;
    let file = &mut kernel.files[id];
    if !file.is_writable() {
        return Err(EBADF.into());
    }
    let (offset, length, blocks) = (
        offset_of(file, buffers, position)?,
        buffers.length(),
        !file.has(libc::O_NONBLOCK),
    );
    match &mut file.object {
        Object::Socket(_) => return sockets::send(kernel, call, buffers, 0, 0),
        &mut Object::Inode(inode) if length > 0 => {
            kernel.fs.wait_for_turn(inode)?;
            let offset = if file.has(libc::O_APPEND) {
                kernel.fs.tree[inode].length
            } else {
                offset
            };
            let data = call.memory.gather(buffers, 0, length)?.into();
            let count = content::write(&mut kernel.fs, inode, offset, &data)?;
            kernel.fs.tree[inode].modified = kernel.platform.clock().wall();
            if position.is_none() {
                file.position = offset + count;
            }
            if file.has(libc::O_DSYNC) {
                files::start_fsync(kernel, inode)?;
            }
            return Ok(count);
        }
        Object::Pipe(pipe, _) => {
            let pipe = pipe.clone();
            while call.transferred < length {
                let room = match or_wait(pipe.borrow().room(), blocks) {
                    Ok(room) => room,
                    Err(stop) => return end_write(kernel, call, stop, 0),
                };
                let bytes = call.memory.gather(buffers, call.transferred, room)?;
                call.transferred += bytes.len();
                pipe.borrow_mut().write(&bytes);
            }
        }
        Object::Counter(counter) => {
            let bytes = call
                .memory
                .gather(buffers, 0, 8)?
                .try_into()
                .map_err(|_| EINVAL)?;
            return or_wait(add(counter, u64::from_le_bytes(bytes)), blocks).map(|()| 8);
        }
        Object::Log => kernel.effects.push(Effect::Log(
            kernel.tasks.origin_of(call.process),
            call.memory.gather(buffers, 0, length)?,
        )),
        Object::Host(_) | Object::Epoll(_) => return Err(EINVAL.into()),
        Object::Inode(_) | Object::Null | Object::Zero | Object::Random => {}
    }
    Ok(length as u64)
}

/// Returns the outcome of a write to a stream that takes no more data. `flags` are those of `send`.
pub(super) fn end_write(kernel: &mut Kernel, call: &Call, stop: Stop, flags: i32) -> Outcome {
    match stop {
        Stop::Error(_) if call.transferred > 0 => return Ok(call.transferred as u64),
        Stop::Error(EPIPE) if flags & libc::MSG_NOSIGNAL == 0 => {
            let info = SignalInfo::sent_by(call.process, libc::SIGPIPE, libc::SI_USER);
            kernel.tasks[call.thread].pending.insert(info.signal, info);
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
