//! The signals that report a program's own error, such as `SIGSEGV`, unless its handler has recovered.

use std::collections::BTreeMap;
use std::fmt;
use std::rc::Rc;

use nix::sys::signal::Signal;

use super::Kernel;
use super::arguments::Address;
use super::memory::{Memory, PAGE};
use super::platform::{Region, Registers};
use super::signals::SignalInfo;
use super::tasks::{ProcessId, ThreadId};

/// The bytes from the stack pointer up that a crash keeps.
const SAMPLED_BYTES: u64 = 8 * PAGE;

/// The registers from which a frame's caller is found: `rip`, `rsp` and `rbp`.
#[derive(Clone, Copy)]
pub(crate) struct Frame {
    pub instruction: u64,
    pub stack: u64,
    pub base: u64,
}

/// The data for a backtrace. Most faults are handled, so the stack is unwound only after the process has ended.
pub(crate) struct StackSample {
    pub frame: Frame,
    /// The mappings of files.
    pub code: Vec<Region>,
    /// The readable pages by their addresses. After a stack overflow, the first is missing.
    pages: BTreeMap<u64, Vec<u8>>,
}

impl StackSample {
    fn take(memory: &Memory, registers: &Registers) -> Self {
        let first = registers.rsp / PAGE * PAGE;
        let starts = (first..first.saturating_add(SAMPLED_BYTES)).step_by(PAGE as usize);
        let page = |start| Some((start, memory.bytes(Address(start), PAGE).ok()?));
        let mut code = memory.regions().unwrap_or_default();
        code.retain(|it| it.name.starts_with('/'));
        Self {
            frame: Frame {
                instruction: registers.rip,
                stack: registers.rsp,
                base: registers.rbp,
            },
            code,
            pages: starts.filter_map(page).collect(),
        }
    }

    pub fn word(&self, address: u64) -> Option<u64> {
        let page = self.pages.get(&(address / PAGE * PAGE))?;
        Some(u64::from_le_bytes(
            *page[(address % PAGE) as usize..].first_chunk()?,
        ))
    }
}

#[derive(Clone)]
pub(crate) struct Crash {
    /// The monotonic time of the signal.
    pub time: u64,
    origin: ProcessId,
    pub signal: Signal,
    pub stack: Rc<StackSample>,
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
        own.min_by_key(|it| it.time).cloned()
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
    // A handler that has jumped out instead of returning has left its entry.
    let known = kernel.crashes.0.get(&thread);
    if known.is_some_and(|it| time <= it.time + HANDLER_TIME) {
        return;
    }
    let crash = Crash {
        time,
        origin: kernel.tasks[caller.process].origin,
        signal,
        stack: Rc::new(StackSample::take(
            &kernel.memory_of(caller.process),
            &caller.registers,
        )),
        addresses: (info.code > 0).then_some((info.fields[0], caller.registers.rip)),
    };
    kernel.crashes.0.insert(thread, crash);
}

/// A crash handler ends its process within this time.
pub(crate) const HANDLER_TIME: u64 = 5 * super::memory::SECOND;
