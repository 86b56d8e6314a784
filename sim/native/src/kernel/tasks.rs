//! Processes and threads.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::{Index, IndexMut};
use std::rc::Rc;

use nix::errno::Errno::EMFILE;
use nix::sys::signal::Signal;
use syscalls::Sysno;

use super::arguments::{Address, Fd};
use super::call::{CallState, Wait};
use super::descriptors::Descriptors;
use super::fs::inode::InodeId;
use super::hardware::SpaceId;
use super::platform::{Program, Registers, STACK_BYTES};
use super::signals::{Action, AlternateStack, SignalInfo};
use super::timer::{SignalTimer, TimerKey};

pub(super) const DESCRIPTORS_MAX: u64 = 65_536;
const RESOURCES: usize = 16;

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

/// A change of state for which a parent can wait.
#[derive(Clone, Copy)]
pub(crate) enum ChildEvent {
    Ended(Exit),
    Stopped(i32),
    Continued,
}

/// A call that cannot finish yet.
#[derive(Clone)]
pub(crate) struct Blocked {
    pub call: Box<CallState>,
    pub wait: Wait,
    /// The monotonic time of the call. The oldest call is served first.
    pub since: u64,
}

/// A thread of a program. Only the kernel knows it: all threads of an address space take turns on one
/// traced process.
///
/// Invariants:
/// - `process` is in [`Tasks::processes`].
/// - The call in `blocked` is this thread's, and its handler has run before. While a handler runs, the
///   scheduler owns the call, and `blocked` is `None`.
#[derive(Clone)]
pub(crate) struct Thread {
    pub process: ProcessId,
    pub name: String,
    pub registers: Registers,
    pub blocked: Option<Blocked>,
    /// The futex that is cleared and woken when the thread ends.
    pub clear_at_exit: Address,
    /// The head of the list of robust futexes that the thread holds.
    pub robust_list: Address,
    /// The last call, and how often in a row the thread has made it.
    pub streak: (Option<Sysno>, u64),
    /// How often the thread was preempted since that call.
    pub preemptions: u32,
    /// The monotonic time until which a preempted thread does not run.
    pub parked_until: u64,
    pub signal_mask: u64,
    /// The mask to restore after a call that waits under another one.
    pub saved_mask: Option<u64>,
    /// Oldest first.
    pub pending: Vec<SignalInfo>,
    pub alternate_stack: AlternateStack,
    pub cpu_time: u64,
    /// The nice value and the scheduling policy, which the scheduler ignores.
    pub scheduling: (i32, i32),
}

impl Thread {
    pub fn new(process: ProcessId, registers: Registers, name: String) -> Self {
        Self {
            process,
            name,
            registers,
            blocked: None,
            clear_at_exit: Address::NULL,
            robust_list: Address::NULL,
            streak: (None, 0),
            preemptions: 0,
            parked_until: 0,
            signal_mask: 0,
            saved_mask: None,
            pending: Vec::new(),
            alternate_stack: AlternateStack::default(),
            cpu_time: 0,
            scheduling: (0, libc::SCHED_OTHER),
        }
    }

    /// Returns a thread with what `clone` and `execve` keep of this one.
    pub fn successor(&self, process: ProcessId, registers: Registers) -> Self {
        Self {
            signal_mask: self.signal_mask,
            scheduling: self.scheduling,
            ..Self::new(process, registers, self.name.clone())
        }
    }
}

/// A process that has not been freed. It ends in three steps: `exit` is set, then its threads and files
/// are freed and it becomes a [`Zombie`], and then its parent waits for it.
///
/// Invariants:
/// - It has at least one thread, though the first one may have ended.
/// - `parent` is in [`Tasks::processes`]. `origin`, `group` and `session` may have ended.
/// - `exit` is set once. A `SIGKILL` after `exit_group(3)` leaves the status 3.
#[derive(Clone)]
pub(crate) struct Process {
    /// `None` for `init`.
    pub parent: Option<ProcessId>,
    /// The process that the runner has started: this one, or an ancestor.
    pub origin: ProcessId,
    pub group: ProcessId,
    pub session: ProcessId,
    pub program: Rc<Program>,
    pub has_executed: bool,
    pub space: SpaceId,
    pub descriptors: Descriptors,
    /// The working directory, which the process keeps open.
    pub directory: InodeId,
    pub umask: u32,
    /// The soft and the hard limit of each resource.
    pub limits: [[u64; 2]; RESOURCES],
    /// The values that `prctl` has set, by the option that reads them.
    pub settings: BTreeMap<i32, u64>,
    /// By signal. The other signals have their default action.
    pub actions: BTreeMap<i32, Action>,
    /// Oldest first.
    pub pending: Vec<SignalInfo>,
    pub signals_received: u64,
    /// The signal that the parent gets when this process ends.
    pub exit_signal: i32,
    /// The signal that this process gets when its parent ends, or 0.
    pub parent_death_signal: i32,
    pub timers: BTreeMap<TimerKey, SignalTimer>,
    pub started_at: u64,
    pub cpu_time: u64,
    pub children_cpu_time: u64,
    pub is_stopped: bool,
    /// A stop or a continuation for which the parent has not waited.
    pub unreported: Option<ChildEvent>,
    /// Set once no thread may run again. The process stays until its disk operation has completed.
    pub exit: Option<Exit>,
}

impl Process {
    /// Creates a process that leads its own session.
    pub fn new(id: ProcessId, space: SpaceId, directory: InodeId, now: u64) -> Self {
        let limits = std::array::from_fn(|resource| match resource as _ {
            libc::RLIMIT_STACK => [STACK_BYTES, libc::RLIM_INFINITY],
            libc::RLIMIT_NOFILE => [DESCRIPTORS_MAX; 2],
            libc::RLIMIT_CORE => [0, libc::RLIM_INFINITY],
            libc::RLIMIT_NICE | libc::RLIMIT_RTPRIO => [0; 2],
            _ => [libc::RLIM_INFINITY; 2],
        });
        Self {
            parent: None,
            origin: id,
            group: id,
            session: id,
            program: Rc::default(),
            has_executed: false,
            space,
            descriptors: Descriptors::default(),
            directory,
            umask: 0o022,
            limits,
            settings: BTreeMap::new(),
            actions: BTreeMap::new(),
            pending: Vec::new(),
            signals_received: 0,
            exit_signal: libc::SIGCHLD,
            parent_death_signal: 0,
            timers: BTreeMap::new(),
            started_at: now,
            cpu_time: 0,
            children_cpu_time: 0,
            is_stopped: false,
            unreported: None,
            exit: None,
        }
    }

    pub fn action(&self, signal: i32) -> Action {
        self.actions.get(&signal).copied().unwrap_or_default()
    }

    /// Returns whether `RLIMIT_NOFILE` allows the descriptor.
    pub const fn allows(&self, descriptor: Fd) -> bool {
        (descriptor.0 as u64) < self.limits[libc::RLIMIT_NOFILE as usize][0]
    }

    pub fn free_descriptor(&self, lowest: Fd) -> nix::Result<Fd> {
        Some(self.descriptors.first_free(lowest))
            .filter(|number| self.allows(*number))
            .ok_or(EMFILE)
    }
}

/// A process that has ended, and for which its parent has not waited.
#[derive(Clone, Copy)]
pub(crate) struct Zombie {
    pub parent: Option<ProcessId>,
    pub group: ProcessId,
    pub exit: Exit,
    pub cpu_time: u64,
}

/// The threads and processes of a machine.
///
/// Invariants:
/// - Threads and processes share one sequence of ids, which has reached `last_id`. Only `execve` uses
///   an id again: if thread 12 of process 10 calls it, the new program runs as thread 10.
/// - No id is in both `processes` and `zombies`.
#[derive(Clone)]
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

    pub fn add_process(&mut self, id: ProcessId, process: Process) {
        assert!(!self.zombies.contains_key(&id), "{id:?} is a zombie");
        let replaced = self.processes.insert(id, process);
        assert!(replaced.is_none(), "{id:?} is in use");
    }

    pub fn add_thread(&mut self, id: ThreadId, thread: Thread) {
        let process = thread.process;
        assert!(self.processes.contains_key(&process), "{process:?} is gone");
        let replaced = self.threads.insert(id, thread);
        assert!(replaced.is_none(), "{id:?} is in use");
    }

    pub fn select(&self, selects: impl Fn(&Process) -> bool) -> Vec<ProcessId> {
        let processes = self
            .processes
            .iter()
            .filter(|(_, process)| selects(process));
        processes.map(|(id, _)| *id).collect()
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

    /// Kills `origin` and its descendants.
    pub fn kill_family(&mut self, origin: ProcessId) {
        for process in self.processes.values_mut() {
            if process.origin == origin {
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
