//! `poll`, `select` and epoll.

use nix::errno::Errno::{EEXIST, EINVAL, ELOOP, ENOENT, EPERM};

use super::signals::wait_under_mask;
use crate::kernel::Kernel;
use crate::kernel::arguments::{Address, Fd, TimeAt};
use crate::kernel::call::{Call, Outcome, require};
use crate::kernel::descriptors::{Object, OpenFileId};
use crate::kernel::epoll::{Epoll, Watch};
use crate::kernel::memory::{MILLISECOND, Record};
use crate::kernel::readiness::{self, ERROR, HANG_UP, READABLE, WRITABLE};
use crate::kernel::tasks::DESCRIPTORS_MAX;

/// A thread that polls this often without waiting, and makes no other call, is made to wait. That looks
/// like a preemption, and lets simulated time pass.
const BUSY_POLLS: u64 = 32;
const BUSY_DELAY_MAX: u64 = 10 * MILLISECOND;

fn events_of(kernel: &Kernel, call: &Call, descriptor: Fd) -> nix::Result<u32> {
    let file = kernel.tasks[call.process].descriptors.get(descriptor)?;
    Ok(readiness::of(kernel, call.thread, file).0)
}

/// Waits under the signal mask at `mask`, if nothing is `ready`.
fn wait_unless(
    kernel: &mut Kernel,
    call: &mut Call,
    ready: u64,
    timeout: Option<u64>,
    mask: Address,
) -> Outcome {
    if ready == 0 {
        wait_under_mask(kernel, call, mask)?;
        let (_, polls) = kernel.tasks[call.thread].streak;
        let delay = (polls.saturating_sub(BUSY_POLLS) * MILLISECOND).min(BUSY_DELAY_MAX);
        call.wait(
            kernel.now(),
            timeout.map(|it| if it == 0 { delay } else { it }),
        )?;
    }
    Ok(ready)
}

pub(super) fn ppoll(
    kernel: &mut Kernel,
    call: &mut Call,
    list: Address,
    count: u32,
    timeout: Option<u64>,
    mask: Address,
) -> Outcome {
    require(u64::from(count) <= DESCRIPTORS_MAX, EINVAL)?;
    let (mut entries, mut ready) = (call.memory.bytes(list, 8 * u64::from(count))?, 0);
    for entry in entries.as_chunks_mut::<8>().0 {
        let word = u64::from_le_bytes(*entry);
        let interest = u32::from((word >> 32) as u16) | ERROR | HANG_UP;
        let events = match events_of(kernel, call, Fd(word as i32)) {
            Ok(events) => (events & interest) as i16,
            Err(_) if (word as i32) < 0 => 0,
            Err(_) => libc::POLLNVAL,
        };
        entry[6..].copy_from_slice(&events.to_le_bytes());
        ready += u64::from(events != 0);
    }
    wait_unless(kernel, call, ready, timeout, mask)?;
    call.output(list, &entries).map(|_| ready)
}

/// `masks` is the optional address of a pointer to the signal mask.
pub(super) fn pselect6<const UNIT: u64>(
    kernel: &mut Kernel,
    call: &mut Call,
    count: i32,
    [readers, writers, exceptions]: [Address; 3],
    timeout: TimeAt<UNIT>,
    masks: Address,
) -> Outcome {
    require(count >= 0, EINVAL)?;
    let count = DESCRIPTORS_MAX.min(count as u64) as usize;
    let [mask] = if masks.is_null() {
        [0]
    } else {
        call.memory.words(masks)?
    };
    call.remaining_at = (timeout.0, UNIT);
    let (mut sets, mut ready) = (Vec::new(), 0);
    let kinds = [
        (readers, READABLE | HANG_UP | ERROR),
        (writers, WRITABLE | ERROR),
        (exceptions, 0),
    ];
    for (address, interest) in kinds.into_iter().filter(|it| !it.0.is_null()) {
        let asked = call.memory.bytes(address, count.div_ceil(8) as u64)?;
        let mut found = vec![0; asked.len()];
        for descriptor in (0..count).filter(|it| asked[it / 8] >> (it % 8) & 1 == 1) {
            if events_of(kernel, call, Fd(descriptor as i32))? & interest != 0 {
                found[descriptor / 8] |= 1 << (descriptor % 8);
                ready += 1;
            }
        }
        sets.push((address, found));
    }
    wait_unless(
        kernel,
        call,
        ready,
        timeout.nanoseconds(&call.memory)?,
        Address(mask),
    )?;
    for (address, found) in sets {
        call.output(address, &found)?;
    }
    if let Some(deadline) = call.deadline {
        // Linux also ignores a timeout that it cannot update.
        let _ = call.output(
            timeout.0,
            &Record::new().time(deadline.saturating_sub(kernel.now()), UNIT),
        );
    }
    Ok(ready)
}

pub(super) fn epoll_create1(kernel: &mut Kernel, call: &Call, flags: i32) -> Outcome {
    require(flags & !libc::O_CLOEXEC == 0, EINVAL)?;
    kernel.open(call, Object::Epoll(Epoll::default()), flags | libc::O_RDWR)
}

fn epoll_of(kernel: &mut Kernel, file: OpenFileId) -> nix::Result<&mut Epoll> {
    match &mut kernel.files[file].object {
        Object::Epoll(epoll) => Ok(epoll),
        _ => Err(EINVAL),
    }
}

/// Returns whether `file` is an epoll instance that watches `target`, directly or not.
fn watches(kernel: &Kernel, file: OpenFileId, target: OpenFileId) -> bool {
    let leads_there = |watch: &Watch| watch.file == target || watches(kernel, watch.file, target);
    matches!(&kernel.files[file].object, Object::Epoll(epoll) if epoll.watches.iter().any(leads_there))
}

pub(super) fn epoll_ctl(
    kernel: &mut Kernel,
    call: &mut Call,
    instance: Fd,
    operation: i32,
    descriptor: Fd,
    event: Address,
) -> Outcome {
    let (instance, file) = (
        kernel.pin(call, instance)?,
        kernel.file_of(call, descriptor)?,
    );
    match kernel.files[file].object {
        _ if file == instance => return Err(EINVAL.into()),
        _ if watches(kernel, file, instance) => return Err(ELOOP.into()),
        Object::Inode(_) | Object::Input | Object::Log(_) => return Err(EPERM.into()),
        _ => drop(kernel.files[file].watchers.insert(instance)),
    }
    let read_watch = || {
        call.memory
            .array::<12>(event)
            .map(|[a, b, c, d, data @ ..]| Watch {
                descriptor,
                file,
                interest: u32::from_le_bytes([a, b, c, d]) | ERROR | HANG_UP,
                data: u64::from_le_bytes(data),
                seen: None,
            })
    };
    let list = &mut epoll_of(kernel, instance)?.watches;
    match (
        operation,
        list.iter()
            .position(|it| (it.descriptor, it.file) == (descriptor, file)),
    ) {
        (libc::EPOLL_CTL_ADD, None) => list.push(read_watch()?),
        (libc::EPOLL_CTL_ADD, Some(_)) => return Err(EEXIST.into()),
        (libc::EPOLL_CTL_MOD, Some(index)) => list[index] = read_watch()?,
        (libc::EPOLL_CTL_DEL, Some(index)) => drop(list.remove(index)),
        (libc::EPOLL_CTL_MOD | libc::EPOLL_CTL_DEL, None) => return Err(ENOENT.into()),
        _ => return Err(EINVAL.into()),
    }
    Ok(0)
}

pub(super) fn epoll_pwait(
    kernel: &mut Kernel,
    call: &mut Call,
    instance: Fd,
    buffer: Address,
    limit: i32,
    timeout: Option<u64>,
    mask: Address,
) -> Outcome {
    let instance = kernel.pin(call, instance)?;
    let limit = usize::try_from(limit)
        .ok()
        .filter(|it| *it > 0)
        .ok_or(EINVAL)?;
    let mut epoll = std::mem::take(epoll_of(kernel, instance)?);
    let found = epoll.take(limit, |file| readiness::of(kernel, call.thread, file));
    *epoll_of(kernel, instance)? = epoll;
    let records = found.iter().fold(Record::new(), |all, (events, data)| {
        all.ints(&[*events]).words(&[*data])
    });
    call.output(buffer, &records)?;
    wait_unless(kernel, call, found.len() as u64, timeout, mask)
}
