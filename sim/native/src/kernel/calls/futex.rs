//! Futexes, as in futex(2).

use nix::errno::Errno::{EAGAIN, EINVAL, ENOSYS, ETIMEDOUT};

use super::time;
use crate::kernel::arguments::{Address, Timespec};
use crate::kernel::call::{Call, Outcome, Wait, require};
use crate::kernel::hardware::SpaceId;
use crate::kernel::memory::PAGE;
use crate::kernel::tasks::{Thread, ThreadId};
use crate::kernel::{Kernel, scheduler};

const ANY_BITS: u32 = u32::MAX;
const ROBUST_LIST_MAX: usize = 2048;

#[derive(Clone, Copy, PartialEq, Eq)]
struct Futex {
    space: SpaceId,
    address: Address,
    /// Whether other processes may have the word in a shared mapping.
    is_shared: bool,
}

impl Futex {
    /// Returns the shared memory that has the word, and its offset there.
    fn location(self, kernel: &Kernel) -> Outcome<Option<(u64, u64)>> {
        let regions = kernel.hardware.memory(self.space).shared_regions()?;
        let region = regions
            .iter()
            .find(|region| region.addresses.contains(&self.address.0));
        Ok(region.map(|region| {
            (
                region.object,
                region.offset + (self.address.0 - region.addresses.start),
            )
        }))
    }

    fn is_same_word(self, other: Self, kernel: &Kernel) -> Outcome<bool> {
        if (self.space, self.address) == (other.space, other.address) {
            return Ok(true);
        }
        let location = if self.is_shared && other.is_shared {
            self.location(kernel)?
        } else {
            None
        };
        Ok(location.is_some() && location == other.location(kernel)?)
    }

    /// Returns up to `limit` waiters, the oldest first.
    fn waiters(self, kernel: &Kernel, mask: u32, limit: u32) -> Outcome<Vec<ThreadId>> {
        let mut found = Vec::new();
        for id in kernel.tasks.blocked(|blocked| matches!(blocked.wait, Wait::Futex { address, bits, .. } if address.0 % PAGE == self.address.0 % PAGE && bits & mask != 0)) {
            let thread = &kernel.tasks[id];
            if found.len() < limit as usize
                && let Some(Wait::Futex { address, is_shared, .. }) = thread.blocked.as_ref().map(|blocked| blocked.wait)
                && self.is_same_word(Self { space: kernel.tasks[thread.process].space, address, is_shared }, kernel)?
            {
                found.push(id);
            }
        }
        Ok(found)
    }

    fn wake(self, kernel: &mut Kernel, mask: u32, limit: u32) -> Outcome {
        let woken = self.waiters(kernel, mask, limit)?;
        for thread in &woken {
            if let Some((call, _)) = scheduler::unblock(kernel, *thread) {
                scheduler::finish(kernel, call, &Ok(0));
            }
        }
        Ok(woken.len() as u64)
    }
}

pub(super) fn futex(
    kernel: &mut Kernel,
    call: &mut Call,
    addresses: [Address; 2],
    operation: i32,
    [value, extra]: [u32; 2],
    timeout: Timespec,
) -> Outcome {
    // A wakeup finishes the call without running this again.
    require(!call.is_retry, ETIMEDOUT)?;
    let (space, is_shared) = (
        kernel.tasks[call.process].space,
        operation & libc::FUTEX_PRIVATE_FLAG == 0,
    );
    let [first, second] = addresses.map(|address| Futex {
        space,
        address,
        is_shared,
    });
    // The operations on two futexes have a count in place of the timeout.
    let (address, second_count) = (first.address, timeout.0.0 as u32);
    require(address.0.is_multiple_of(4), EINVAL)?;
    let (bits, flags) = match operation & libc::FUTEX_CMD_MASK {
        libc::FUTEX_WAIT => (ANY_BITS, 0),
        libc::FUTEX_WAIT_BITSET => (extra, libc::TIMER_ABSTIME),
        libc::FUTEX_WAKE => return first.wake(kernel, ANY_BITS, value.max(1)),
        libc::FUTEX_WAKE_BITSET => return first.wake(kernel, extra, value.max(1)),
        libc::FUTEX_WAKE_OP => {
            let limit = if update(call, second.address, extra)? {
                second_count.max(1)
            } else {
                0
            };
            return Ok(first.wake(kernel, ANY_BITS, value.max(1))?
                + second.wake(kernel, ANY_BITS, limit)?);
        }
        libc::FUTEX_CMP_REQUEUE if call.memory.int(address)? != extra => return Err(EAGAIN.into()),
        // Another process may have the second word at another address. Its waiters get a spurious wakeup.
        libc::FUTEX_REQUEUE | libc::FUTEX_CMP_REQUEUE if is_shared => {
            return first.wake(kernel, ANY_BITS, value.saturating_add(second_count));
        }
        libc::FUTEX_REQUEUE | libc::FUTEX_CMP_REQUEUE => {
            let woken = first.wake(kernel, ANY_BITS, value)?;
            let moved = first.waiters(kernel, ANY_BITS, second_count)?;
            for thread in &moved {
                if let Some(blocked) = &mut kernel.tasks[*thread].blocked {
                    blocked.wait = Wait::Futex {
                        address: second.address,
                        bits: ANY_BITS,
                        is_shared,
                    };
                }
            }
            return Ok(woken + moved.len() as u64);
        }
        _ => return kernel.refuse(call, "a futex with priority inheritance", ENOSYS),
    };
    let clock = if operation & libc::FUTEX_CLOCK_REALTIME == 0 {
        libc::CLOCK_MONOTONIC
    } else {
        libc::CLOCK_REALTIME
    };
    let timeout = timeout.nanoseconds(&call.memory)?;
    require(call.memory.int(address)? == value, EAGAIN)?;
    if let Some(time) = timeout {
        time::set_deadline(kernel, call, clock, flags, time)?;
    }
    Err(Wait::Futex {
        address,
        bits,
        is_shared,
    }
    .into())
}

/// Applies the `encoded` operation of `FUTEX_WAKE_OP`, and returns the result of its comparison.
fn update(call: &Call, address: Address, encoded: u32) -> Outcome<bool> {
    let [operand, bound] = [8, 20].map(|shift| (encoded << shift) as i32 >> 20);
    let operand = if encoded >> 31 == 0 {
        operand
    } else {
        1 << (operand & 31)
    };
    let old = call.memory.int(address)? as i32;
    let results = [
        operand,
        old.wrapping_add(operand),
        old | operand,
        old & !operand,
        old ^ operand,
    ];
    call.output(
        address,
        &results
            .get((encoded >> 28 & 7) as usize)
            .ok_or(ENOSYS)?
            .to_le_bytes(),
    )?;
    let comparisons = [
        old == bound,
        old != bound,
        old < bound,
        old <= bound,
        old > bound,
        old >= bound,
    ];
    Ok(*comparisons
        .get((encoded >> 24 & 15) as usize)
        .ok_or(ENOSYS)?)
}

/// Sets a word on behalf of a thread that ends, and wakes one waiter.
pub(super) fn release(
    kernel: &mut Kernel,
    space: SpaceId,
    address: Address,
    value: u32,
) -> Outcome {
    kernel
        .hardware
        .memory(space)
        .write(address, &value.to_le_bytes())?;
    Futex {
        space,
        address,
        is_shared: true,
    }
    .wake(kernel, ANY_BITS, 1)
}

pub(super) fn set_robust_list(kernel: &mut Kernel, call: &Call, head: Address) -> Outcome {
    kernel.tasks[call.thread].robust_list = head;
    Ok(0)
}

/// Marks the robust futexes of a thread that has ended, as set_robust_list(2) describes.
pub(crate) fn abandon_robust_list(
    kernel: &mut Kernel,
    id: ThreadId,
    thread: &Thread,
) -> Outcome<()> {
    let (memory, head) = (kernel.memory_of(thread.process), thread.robust_list);
    let [first, offset, pending] = memory.words(head)?;
    // The lowest bit of a pointer is a flag.
    let next = |entry: &Address| memory.words(*entry).ok().map(|[next]| Address(next & !1));
    let entries =
        std::iter::successors(Some(Address(first & !1)), next).take_while(|entry| *entry != head);
    for entry in entries.take(ROBUST_LIST_MAX).chain([Address(pending & !1)]) {
        let word = memory.int(entry + offset)?;
        if word & libc::FUTEX_TID_MASK == id.0 {
            release(
                kernel,
                kernel.tasks[thread.process].space,
                entry + offset,
                word & libc::FUTEX_WAITERS | libc::FUTEX_OWNER_DIED,
            )?;
        }
    }
    Ok(())
}
