//! Processes and threads.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::{Index, IndexMut};

use nix::sys::signal::Signal;
use syscalls::Sysno;

use super::call::{Call, Wait};
use super::descriptors::Descriptors;
use super::memory::Memory;
use super::platform::Registers;
use super::signals::{Action, AlternateStack, PendingSignals};
use super::timer::Timer;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub(crate) struct ThreadId(pub u32);

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct ProcessId(pub u32);

impl ProcessId {
    pub const fn first_thread(self) -> ThreadId {
        ThreadId(self.0)
    }
}

/// How a process has ended.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Exit {
    Status(u8),
    Signal(i32),
}

impl fmt::Display for Exit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::Status(status) => write!(f, "exited with status {status}"),
            Self::Signal(number) => match Signal::try_from(number) {
                Ok(signal) => write!(f, "died of {signal}"),
                Err(_) => write!(f, "died of signal {number}"),
            },
        }
    }
}

/// A call that cannot finish yet.
pub(crate) struct Blocked {
    pub call: Call,
    pub wait: Wait,
    /// The monotonic time of the call. The oldest call is served first.
    pub since: u64,
}

pub(crate) struct Thread {
    pub process: ProcessId,
    pub registers: Registers,
    pub blocked: Option<Blocked>,
    /// The futex that is cleared and woken when the thread ends, or 0.
    pub clear_at_exit: u64,
    /// The last call, and how often in a row the thread has made it.
    pub streak: (Option<Sysno>, u64),
    pub signal_mask: u64,
    /// The mask to restore after a call that waits under another one.
    pub saved_mask: Option<u64>,
    pub pending: PendingSignals,
    pub alternate_stack: AlternateStack,
}

impl Thread {
    pub fn new(process: ProcessId, registers: Registers) -> Self {
        Self {
            process,
            registers,
            blocked: None,
            clear_at_exit: 0,
            streak: (None, 0),
            signal_mask: 0,
            saved_mask: None,
            pending: PendingSignals::new(),
            alternate_stack: AlternateStack::default(),
        }
    }
}

pub(crate) struct Process {
    pub parent: Option<ProcessId>,
    /// The ancestor that has no parent.
    pub origin: Option<ProcessId>,
    pub memory: Memory,
    pub descriptors: Descriptors,
    pub working_directory: String,
    pub umask: u32,
    /// By signal. The other signals have their default action.
    pub actions: BTreeMap<i32, Action>,
    pub pending: PendingSignals,
    pub alarm: Timer,
    /// Set once no thread may run again. The process stays until its disk operation has completed.
    pub exit: Option<Exit>,
}

impl Process {
    pub fn new(memory: Memory, descriptors: Descriptors, working_directory: String) -> Self {
        Self {
            parent: None,
            origin: None,
            memory,
            descriptors,
            working_directory,
            umask: 0o022,
            actions: BTreeMap::new(),
            pending: PendingSignals::new(),
            alarm: Timer::default(),
            exit: None,
        }
    }
}

/// A process that has ended, and for which its parent has not waited.
#[derive(Clone, Copy)]
pub(crate) struct Zombie {
    pub parent: Option<ProcessId>,
    pub exit: Exit,
}

pub(crate) struct Tasks {
    pub threads: BTreeMap<ThreadId, Thread>,
    pub processes: BTreeMap<ProcessId, Process>,
    pub zombies: BTreeMap<ProcessId, Zombie>,
    last_id: u32,
}

impl Tasks {
    /// Creates an empty table, whose ids follow `last_id`.
    pub const fn new(last_id: u32) -> Self {
        Self {
            threads: BTreeMap::new(),
            processes: BTreeMap::new(),
            zombies: BTreeMap::new(),
            last_id,
        }
    }

    pub const fn new_thread_id(&mut self) -> ThreadId {
        self.last_id += 1;
        ThreadId(self.last_id)
    }

    pub fn add_process(&mut self, process: Process) -> ProcessId {
        let id = ProcessId(self.new_thread_id().0);
        self.processes.insert(id, process);
        id
    }

    pub fn threads_of(&self, process: ProcessId) -> Vec<ThreadId> {
        let threads = self.threads.iter().filter(|(_, it)| it.process == process);
        threads.map(|(id, _)| *id).collect()
    }

    /// Returns the blocked threads that `selects` accepts, the oldest call first.
    pub fn blocked(&self, selects: impl Fn(&Blocked) -> bool) -> Vec<ThreadId> {
        let blocked = self.threads.values().filter_map(|it| it.blocked.as_ref());
        let mut found: Vec<&Blocked> = blocked.filter(|it| selects(it)).collect();
        found.sort_by_key(|it| it.since);
        found.iter().map(|it| it.call.thread).collect()
    }

    pub fn origin_of(&self, process: ProcessId) -> ProcessId {
        self[process].origin.unwrap_or(process)
    }

    /// Kills `origin` and its descendants.
    pub fn kill_family(&mut self, origin: ProcessId) {
        for (id, process) in &mut self.processes {
            if process.origin.unwrap_or(*id) == origin {
                process.exit.get_or_insert(Exit::Signal(libc::SIGKILL));
            }
        }
    }

    pub fn exit_of(&self, process: ProcessId) -> Option<Exit> {
        Some(self.zombies.get(&process)?.exit)
    }
}

impl Index<ThreadId> for Tasks {
    type Output = Thread;

    fn index(&self, id: ThreadId) -> &Thread {
        &self.threads[&id]
    }
}

impl IndexMut<ThreadId> for Tasks {
    fn index_mut(&mut self, id: ThreadId) -> &mut Thread {
        self.threads.get_mut(&id).expect("the thread exists")
    }
}

impl Index<ProcessId> for Tasks {
    type Output = Process;

    fn index(&self, id: ProcessId) -> &Process {
        &self.processes[&id]
    }
}

impl IndexMut<ProcessId> for Tasks {
    fn index_mut(&mut self, id: ProcessId) -> &mut Process {
        self.processes.get_mut(&id).expect("the process exists")
    }
}
