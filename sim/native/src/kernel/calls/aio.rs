//! The calls of Linux AIO.

mod control_block;

use std::collections::BTreeSet;

use nix::errno::Errno::{EAGAIN, EINVAL};
use syscalls::Sysno;

use super::signals::wait_under_mask;
use crate::kernel::Kernel;
use crate::kernel::aio::ring::{EVENT_BYTES, Ring};
use crate::kernel::aio::{self, Context, ContextId, EVENTS_MAX};
use crate::kernel::arguments::{Address, Timespec};
use crate::kernel::call::{Call, Outcome, Stop, Wait, require};
use crate::kernel::memory::SECOND;

/// Each context holds a descriptor of the host.
const CONTEXTS_MAX: usize = 256;
/// Linux refuses a ring above 256 MiB before it looks at its limit of events.
const RING_EVENTS_MAX: u32 = (256 << 20) / EVENT_BYTES as u32;
/// The offset of `aio_key` in an `iocb`. A submission sets that field to 0.
const KEY: u64 = 8;

pub(super) fn io_setup(kernel: &mut Kernel, call: &Call, events: u32, result: Address) -> Outcome {
    require(call.memory.words(result)? == [0] && events > 0, EINVAL)?;
    require(events.wrapping_mul(2) <= RING_EVENTS_MAX, EINVAL)?;
    let events = u64::from(events);
    require(kernel.aio.reserved_events() + events <= EVENTS_MAX, EAGAIN)?;
    if kernel.aio.contexts.len() >= CONTEXTS_MAX {
        let request = format!("more than {CONTEXTS_MAX} AIO contexts");
        return kernel.refuse(call, request, EAGAIN);
    }
    // The address must be writable, before there is anything to undo.
    call.output(result, &[0; 8])?;
    let space = kernel.tasks[call.process].space;
    let own = kernel.aio.contexts.values().filter(|it| it.space == space);
    let taken = BTreeSet::from_iter(own.map(|it| it.ring.index));
    let index = (0..).zip(taken).take_while(|(next, it)| next == it).count() as u32;
    let ring = Ring::new(&kernel.hardware, index, events)?;
    let (access, flags) = (libc::PROT_READ | libc::PROT_WRITE, libc::MAP_SHARED);
    let arguments = [0, ring.bytes(), access as u64, flags as u64, 0, 0];
    let file = kernel.hardware.file(ring.memory);
    let address = match call.memory.map(&file, None, true, arguments)? {
        Ok(address) => Address(address),
        Err(error) => {
            ring.free(&kernel.hardware);
            return Err(error.into());
        }
    };
    kernel.aio.contexts.add(Context {
        space,
        address,
        events,
        ring,
    });
    call.output(result, &address.0.to_le_bytes())
}

/// Returns the caller's context whose ring is at `address`.
fn find(kernel: &mut Kernel, call: &Call, address: Address) -> Outcome<ContextId> {
    let index = call.memory.int(address).map_err(|_| EINVAL)?;
    let space = kernel.tasks[call.process].space;
    let is_named = |it: &Context| it.space == space && it.ring.index == index;
    let id = kernel.aio.contexts.find(is_named).ok_or(EINVAL)?;
    let context = &mut kernel.aio.contexts[id];
    if context.address != address {
        // Linux itself performs `mremap`, after which the context has the new address.
        let (object, regions) = (
            context.ring.object(&kernel.hardware)?,
            call.memory.shared_regions()?,
        );
        let mut of_ring = regions.iter().filter(|it| it.object == object);
        let has_moved = of_ring.any(|it| it.addresses.start == address.0 && it.offset == 0);
        require(has_moved, EINVAL)?;
        context.address = address;
    }
    Ok(id)
}

/// Ends a context, and waits for its requests.
pub(super) fn io_destroy(kernel: &mut Kernel, call: &mut Call, address: Address) -> Outcome {
    if call.saved.is_none() {
        let id = find(kernel, call, address)?;
        let bytes = kernel.aio.contexts[id].ring.bytes();
        (call.memory).perform(Sysno::munmap, [address.0, bytes, 0, 0, 0, 0])??;
        aio::remove_context(kernel, id);
        // Another thread may wait for events of this context.
        kernel.scheduler.has_news = true;
        call.saved = Some(id.0);
    }
    let mut requests = kernel.aio.requests.values();
    match requests.any(|it| Some(it.completion.context.0) == call.saved) {
        true => Err(Wait::Uninterruptible.into()),
        false => Ok(0),
    }
}

/// Submits requests up to the first that is invalid. `call.transferred` counts them, and `call.saved` is the
/// synchronous one that must complete before the next is read.
pub(super) fn io_submit(
    kernel: &mut Kernel,
    call: &mut Call,
    address: Address,
    count: i64,
    list: Address,
) -> Outcome {
    let count = u64::try_from(count).map_err(|_| EINVAL)?;
    let mut submit_rest = || -> Outcome<()> {
        loop {
            if (kernel.aio.requests.keys()).any(|id| Some(id.0) == call.saved) {
                return Err(Wait::Uninterruptible.into());
            }
            let (context, done) = (find(kernel, call, address)?, call.transferred as u64);
            if done == count.min(kernel.aio.contexts[context].ring.slots) {
                return Ok(());
            }
            let [block] = call.memory.words(list + 8 * done)?;
            let awaited = control_block::submit(kernel, call, context, Address(block))?;
            call.saved = awaited.map(|id| id.0);
            call.transferred += 1;
        }
    };
    match submit_rest() {
        Err(Stop::Error(_)) if call.transferred > 0 => Ok(call.transferred as u64),
        outcome => outcome.map(|()| call.transferred as u64),
    }
}

/// Linux can cancel no request on a file, whether it is in flight or not.
pub(super) fn io_cancel(call: &Call, block: Address) -> Outcome {
    call.memory.int(block + KEY)?;
    Err(EINVAL.into())
}

/// Takes from `least` to `most` events. `masks` is the optional address of a pointer to a signal mask, and its size.
pub(super) fn io_pgetevents(
    kernel: &mut Kernel,
    call: &mut Call,
    address: Address,
    [least, most]: [i64; 2],
    events: Address,
    timeout: Timespec,
    masks: Address,
) -> Outcome {
    let optional_pair = |at: Address| (!at.is_null()).then(|| call.memory.words(at)).transpose();
    // Unlike other calls, this one takes any numbers as a time. A negative time never passes.
    let timeout = optional_pair(timeout.0)?.and_then(|[seconds, nanoseconds]| {
        let whole = (seconds as i64).saturating_mul(SECOND as i64);
        u64::try_from(whole.saturating_add(nanoseconds as i64)).ok()
    });
    let [mask, mask_bytes] = optional_pair(masks)?.unwrap_or_default();
    if mask != 0 {
        require(mask_bytes == 8, EINVAL)?;
        call.memory.array::<8>(Address(mask))?;
    }
    let mut take = || -> Outcome<()> {
        let context = find(kernel, call, address)?;
        require((0..=most).contains(&least), EINVAL)?;
        let (ring, taken) = (&kernel.aio.contexts[context].ring, call.transferred as u64);
        let bytes = ring.peek(&kernel.hardware, most as u64 - taken)?;
        call.output(events + taken * EVENT_BYTES, &bytes)?;
        let count = bytes.len() as u64 / EVENT_BYTES;
        ring.consume(&kernel.hardware, count)?;
        call.transferred += count as usize;
        Ok(())
    };
    match take() {
        Err(Stop::Error(_)) if call.transferred > 0 => return Ok(call.transferred as u64),
        outcome => outcome?,
    }
    if (call.transferred as i64) < least {
        wait_under_mask(kernel, call, Address(mask))?;
        call.wait(kernel.now(), timeout)?;
    }
    Ok(call.transferred as u64)
}
