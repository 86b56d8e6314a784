//! The signals that report a program's own error, such as `SIGSEGV`, unless its handler has recovered.

use std::collections::BTreeMap;
use std::fmt;

use nix::sys::signal::Signal;

use super::Kernel;
use super::signals::SignalInfo;
use super::tasks::{ProcessId, ThreadId};

#[derive(Clone, Copy)]
pub(crate) struct Crash {
    /// The monotonic time of the signal.
    pub time: u64,
    origin: ProcessId,
    signal: Signal,
    /// The address of a faulting access, and that of its instruction. A signal that was sent has none.
    addresses: Option<(u64, u64)>,
}

impl Crash {
    pub const fn is_fault(&self) -> bool {
        self.addresses.is_some()
    }
}

impl fmt::Display for Crash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.signal)?;
        self.addresses.map_or(Ok(()), |(access, instruction)| {
            write!(
                f,
                " at address {access:#x}, by the instruction at {instruction:#x}"
            )
        })
    }
}

/// The crash that each thread is handling, or has died of.
#[derive(Clone, Default)]
pub(crate) struct Crashes(BTreeMap<ThreadId, Crash>);

impl Crashes {
    /// Returns the first crash from the time `since` on, of `origin` or a descendant.
    pub fn first(&self, origin: ProcessId, since: u64) -> Option<Crash> {
        let own = self
            .0
            .values()
            .filter(|it| it.origin == origin && it.time >= since);
        own.min_by_key(|it| it.time).copied()
    }

    /// Notes that a handler has returned. The JVM and Go thus recover from their faults.
    pub(super) fn on_return(&mut self, thread: ThreadId) {
        self.0.remove(&thread);
    }
}

/// Records a signal that `thread` gets, if it is a crash. The `abort` of a crash handler is no new one.
pub(super) fn on_signal(kernel: &mut Kernel, thread: ThreadId, info: &SignalInfo) {
    use Signal::{SIGABRT, SIGBUS, SIGFPE, SIGILL, SIGSEGV};
    let Ok(signal @ (SIGABRT | SIGBUS | SIGFPE | SIGILL | SIGSEGV)) = Signal::try_from(info.signal)
    else {
        return;
    };
    let (time, caller) = (kernel.now(), &kernel.tasks[thread]);
    let crash = Crash {
        time,
        origin: kernel.tasks[caller.process].origin,
        signal,
        addresses: (info.code > 0).then_some((info.fields[0], caller.registers.rip)),
    };
    let known = kernel.crashes.0.entry(thread).or_insert(crash);
    // A handler that has jumped out instead of returning has left its entry.
    if known.time + HANDLER_TIME < time {
        *known = crash;
    }
}

/// A crash handler ends its process within this time.
pub(crate) const HANDLER_TIME: u64 = 5 * super::memory::SECOND;
