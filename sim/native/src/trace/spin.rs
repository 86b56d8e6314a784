//! Preempts a thread that waits in a loop without system calls.
//!
//! A timer stops the thread at an arbitrary instruction, which must not affect the run. If its registers repeat,
//! every round of the loop is the same, so the thread is stepped to a point that depends only on the loop.
//!
//! A loop that will end by itself must never be preempted. It has a counter, which shows in a general or a vector
//! register or, if it is in memory, in the parity flag. A loop without any such sign is a wait at once. One whose
//! parity changes may also be a wait that keeps statistics, but counts as one only after `--step-timeout`. From then
//! on, a loop is recognised within milliseconds.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::sync::{Mutex, MutexGuard, PoisonError};

use crate::error::RunnerError;
use crate::kernel::platform::{Registers, Trap};

/// The most instructions that are examined.
const STEPS_MAX: usize = 40_000;

/// The same before `--step-timeout`, when the thread is more likely to compute.
const EARLY_STEPS_MAX: usize = 4000;
/// The rounds that must be equal in every flag. Any four successive numbers have both parities.
const EQUAL_ROUNDS: usize = 8;

/// The addresses of the instructions of each known loop. They only save time, so runs cannot affect each other.
static LOOPS: Mutex<Vec<BTreeSet<u64>>> = Mutex::new(Vec::new());

fn loops() -> MutexGuard<'static, Vec<BTreeSet<u64>>> {
    LOOPS.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Clears the parity and adjust flags. They change with a counter in memory, such as a lock's statistics.
const fn comparable(registers: Registers) -> Registers {
    Registers {
        eflags: registers.eflags & !0b1_0100,
        ..registers
    }
}

/// The result of one instruction.
pub(super) enum Step {
    Done(Box<Registers>),
    Trapped(Trap),
}

/// Steps a thread that has the registers `start`, until it has shown whether its loop has no counter. Returns that
/// or a trap, and leaves the thread at any instruction.
pub(super) fn is_plain_wait(
    start: Registers,
    mut step: impl FnMut() -> Result<Step, RunnerError>,
) -> Result<ControlFlow<Trap, bool>, RunnerError> {
    let (mut round, mut position) = (vec![start], None);
    for _ in 0..EARLY_STEPS_MAX {
        let current = match step()? {
            Step::Done(next) => *next,
            Step::Trapped(trap) => return Ok(ControlFlow::Break(trap)),
        };
        match position.or((current == start).then_some(0)) {
            None => round.push(current),
            Some(at) if round[at % round.len()] != current => break,
            // No other thread can end a jump to itself.
            Some(at) if at == EQUAL_ROUNDS * round.len() => {
                return Ok(ControlFlow::Continue(round.len() > 1));
            }
            Some(at) => position = Some(at + 1),
        }
    }
    Ok(ControlFlow::Continue(false))
}

/// Returns [`Trap::Preempted`] if the thread, which has the registers `start`, is in a waiting loop. Unless
/// a loop that repeats `must_wait`, only a known loop counts. Also returns any other trap that it reaches meanwhile.
pub(super) fn try_preempt(
    start: Registers,
    must_wait: bool,
    mut step: impl FnMut() -> Result<Step, RunnerError>,
) -> Result<Option<Trap>, RunnerError> {
    let start = comparable(start);
    let (mut round, mut current) = (Vec::new(), start);
    // The same registers can occur twice in one round, so a new loop must repeat as a whole.
    let is_whole = |round: &[Registers]| {
        let (first, second) = round.split_at(round.len() / 2);
        !round.is_empty() && (!must_wait || first == second)
    };
    while current != start || !is_whole(&round) {
        if round.len() == STEPS_MAX
            || !must_wait && !loops().iter().any(|known| known.contains(&current.rip))
        {
            return Ok(None);
        }
        round.push(current);
        match step()? {
            Step::Done(next) => current = comparable(*next),
            Step::Trapped(trap) => return Ok(Some(trap)),
        }
    }
    let addresses = BTreeSet::from_iter(round.iter().map(|registers| registers.rip));
    if !loops().contains(&addresses) {
        // No other thread can end a jump to itself.
        if !must_wait || addresses.len() == 1 {
            return Ok(None);
        }
        loops().push(addresses);
    }
    // The outermost function is the least likely to hold a lock.
    let distance =
        (0..round.len()).min_by_key(|at| (Reverse(round[*at].rsp), round[*at].rip, round[*at]));
    for _ in 0..distance.unwrap_or(0) {
        if let Step::Trapped(trap) = step()? {
            return Ok(Some(trap));
        }
    }
    Ok(Some(Trap::Preempted))
}
