//! Preempts a thread that waits in a loop without system calls.
//!
//! A timer stops the thread at an arbitrary instruction, which must not affect the run. If its registers repeat,
//! every round of the loop is the same, so the thread is stepped to a point that depends only on the loop.
//! A loop first counts as a wait after `--step-timeout`. From then on, it is recognised within milliseconds.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::{Mutex, MutexGuard, PoisonError};

use crate::error::RunnerError;
use crate::kernel::platform::{Registers, Trap};

/// The most instructions that are examined.
const STEPS_MAX: usize = 40_000;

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

/// Returns [`Trap::Preempted`] if the thread, which has the registers `start`, is in a waiting loop. Unless it
/// `is_overdue`, only a known loop counts. Also returns any other trap that it reaches meanwhile.
pub(super) fn try_preempt(
    start: Registers,
    is_overdue: bool,
    mut step: impl FnMut() -> Result<Step, RunnerError>,
) -> Result<Option<Trap>, RunnerError> {
    let start = comparable(start);
    let (mut round, mut current) = (Vec::new(), start);
    // The same registers can occur twice in one round, so a new loop must repeat as a whole.
    let is_whole = |round: &[Registers]| {
        let (first, second) = round.split_at(round.len() / 2);
        !round.is_empty() && (!is_overdue || first == second)
    };
    while current != start || !is_whole(&round) {
        if round.len() == STEPS_MAX
            || !is_overdue && !loops().iter().any(|known| known.contains(&current.rip))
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
        if !is_overdue || addresses.len() == 1 {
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
