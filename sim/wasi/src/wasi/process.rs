//! The guest's arguments, clocks and randomness, and its waiting for time or input.

use rand_chacha::rand_core::Rng;

use super::Host;
use super::errno::{Failure, INVAL};
use super::files::STDIN;
use super::memory::GuestMemory;
use crate::go_runtime::Runtime;
use crate::link::Stop;

type Outcome = Result<(), Failure>;

const PROGRAM_NAME: &[u8] = b"node\0";

const WALL_CLOCK: u32 = 0;
/// The guest's monotonic clock at its boot. Go's runtime rejects a clock that reads 0.
const BOOT_TIME: u64 = 1_000_000_000;

/// A guest that yields this often in one step is waiting for time or input.
const SPIN_YIELDS: u32 = 100;
/// The nanoseconds that such a guest sleeps, unless input arrives.
const SPIN_SLEEP_NS: u64 = 1_000_000;
/// The limit for Go, which cannot read input while it spins. Its runtime also yields briefly.
const GO_YIELDS_MAX: u32 = 100_000;

// The kinds of subscription.
const CLOCK: u8 = 0;
const READABLE: u8 = 1;

pub fn args_sizes_get(_: &mut Host, memory: &mut GuestMemory, count: u32, size: u32) -> Outcome {
    memory.store_size(count, 1)?;
    memory.store_size(size, PROGRAM_NAME.len())
}

pub fn args_get(_: &mut Host, memory: &mut GuestMemory, pointers: u32, buffer: u32) -> Outcome {
    memory.store(pointers, &buffer.to_le_bytes())?;
    memory.store(buffer, PROGRAM_NAME)
}

/// The environment is empty, because a run must not depend on the real one.
pub fn environ_sizes_get(_: &mut Host, memory: &mut GuestMemory, count: u32, size: u32) -> Outcome {
    memory.store_size(count, 0)?;
    memory.store_size(size, 0)
}

pub fn environ_get(_: &mut Host, _: &mut GuestMemory, _pointers: u32, _buffer: u32) -> Outcome {
    Ok(())
}

/// Ends the step if the guest spins, because the clocks and its input cannot change before then.
pub fn sched_yield(host: &mut Host, _: &mut GuestMemory) -> Outcome {
    host.link.yields += 1;
    match (host.runtime, host.link.yields) {
        (Runtime::Other, SPIN_YIELDS..) => {
            host.link.next_step(Some(host.link.now + SPIN_SLEEP_NS))?
        }
        (Runtime::Go, GO_YIELDS_MAX..) => {
            let problem = "Go's runtime spins and cannot read input; if the program calls \
                           signal.Notify, build it without -ldflags=-s, and do not profile its CPU";
            return Err(Stop::Protocol(problem.to_owned()).into());
        }
        _ => {}
    }
    Ok(())
}

pub fn random_get(host: &mut Host, memory: &mut GuestMemory, buffer: u32, length: u32) -> Outcome {
    host.rng.fill_bytes(memory.slice((buffer, length))?);
    Ok(())
}

pub fn clock_res_get(_: &mut Host, memory: &mut GuestMemory, _clock: u32, result: u32) -> Outcome {
    memory.store_words(result, &[1])
}

/// The clocks stand still during a step.
pub fn clock_time_get(
    host: &mut Host,
    memory: &mut GuestMemory,
    clock: u32,
    _precision: u64,
    result: u32,
) -> Outcome {
    memory.store_words(result, &[read_clock(host, clock)])
}

fn read_clock(host: &Host, clock: u32) -> u64 {
    match clock {
        WALL_CLOCK => host.link.wall,
        _ => BOOT_TIME + host.link.now,
    }
}

/// The event that a subscription waits for.
#[derive(Clone, Copy)]
enum Awaited {
    /// This value of the simulator's `now`.
    Time(u64),
    Input,
    /// Files and output streams are always ready.
    Nothing,
}

/// Ends steps until at least one subscription is ready.
pub fn poll_oneoff(
    host: &mut Host,
    memory: &mut GuestMemory,
    subscriptions: u32,
    events: u32,
    count: u32,
    result: u32,
) -> Outcome {
    if count == 0 {
        return Err(INVAL.into());
    }
    let decode = |[user_data, kind, target, timeout, _, flags]: [u64; 6]| {
        let (kind, target, is_absolute) = (kind as u8, target as u32, flags & 1 != 0);
        let awaited = match kind {
            CLOCK => {
                let origin = if is_absolute {
                    read_clock(host, target)
                } else {
                    0
                };
                Awaited::Time(host.link.now.saturating_add(timeout.saturating_sub(origin)))
            }
            READABLE if target == STDIN => Awaited::Input,
            _ => Awaited::Nothing,
        };
        (user_data, kind, awaited)
    };
    let subscriptions: Vec<_> = memory
        .load_array(subscriptions, count)?
        .into_iter()
        .map(decode)
        .collect();
    let times = subscriptions
        .iter()
        .filter_map(|(.., awaited)| match awaited {
            Awaited::Time(time) => Some(*time),
            Awaited::Input | Awaited::Nothing => None,
        });
    let deadline = times.min();
    loop {
        let ready = subscriptions.iter().filter(|(.., awaited)| match awaited {
            Awaited::Time(time) => *time <= host.link.now,
            Awaited::Input => !host.link.guest_input.is_empty(),
            Awaited::Nothing => true,
        });
        let ready: Vec<[u64; 4]> = ready
            .map(|(user_data, kind, _)| [*user_data, u64::from(*kind) << 16, 0, 0])
            .collect();
        if !ready.is_empty() {
            memory.store_words(events, ready.as_flattened())?;
            return memory.store_size(result, ready.len());
        }
        host.link.next_step(deadline)?;
    }
}
