//! Divides the CPU time of runs among programs and purposes.
//!
//! A clock is read only when the purpose changes and when its process ends, and never for a system call.

use std::cell::Cell;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use nix::time::ClockId;
use synod_adapter::internal::{CostPart, CpuCosts};

/// The name under which the simulator and the emulated kernel are listed.
const OWN_NAME: &str = "Synod";

static TOTAL: Mutex<CpuCosts> = Mutex::new(CpuCosts::NONE);

thread_local! {
    /// The account of this thread itself. Its part is also that of the processes which the thread runs.
    static OWN: Account = const { Account::new() };
}

fn total() -> MutexGuard<'static, CpuCosts> {
    TOTAL.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The state of one CPU clock.
pub(crate) struct Account {
    /// The purpose of the time since `settled`.
    part: Cell<CostPart>,
    settled: Cell<Duration>,
}

impl Account {
    pub const fn new() -> Self {
        Self {
            part: Cell::new(CostPart::Boot),
            settled: Cell::new(Duration::ZERO),
        }
    }

    /// Returns whether the process must be settled before it runs again.
    pub fn is_outdated(&self) -> bool {
        OWN.with(|own| own.part != self.part)
    }

    /// Charges `program` with the time that `clock` has gained.
    pub fn settle(&self, program: &str, clock: nix::Result<ClockId>) {
        let Ok(now) = clock.and_then(ClockId::now).map(Duration::from) else {
            return;
        };
        let time = now.saturating_sub(self.settled.replace(now));
        let part = self.part.replace(OWN.with(|own| own.part.get()));
        let mut total = total();
        *total.by_program.entry(program.to_owned()).or_default() += time;
        *total.by_part.entry(part).or_default() += time;
    }
}

/// Starts to count this thread's time, for the setup of a run.
pub(crate) fn begin_run() {
    let now = ClockId::CLOCK_THREAD_CPUTIME_ID.now().map(Duration::from);
    OWN.with(|own| {
        own.part.set(CostPart::Boot);
        own.settled.set(now.unwrap_or_default());
    });
}

pub(crate) fn settle_own_time() {
    OWN.with(|own| own.settle(OWN_NAME, Ok(ClockId::CLOCK_THREAD_CPUTIME_ID)));
}

/// Makes `part` the purpose of all that this thread and its processes do from now on.
pub(crate) fn enter(part: CostPart) {
    if OWN.with(|own| own.part.get()) != part {
        settle_own_time();
        OWN.with(|own| own.part.set(part));
    }
}

pub(crate) fn add_spinning(time: Duration) {
    total().spinning += time;
}

pub(crate) fn take() -> CpuCosts {
    std::mem::take(&mut total())
}
