//! A system call in progress.
//!
//! A handler that cannot finish returns [`Stop::Wait`], and later runs again from its start. Until it
//! finishes, it may change only what is safe to repeat, or must record its progress in the [`Call`].
//!
//! For example, a blocking write of 100 KiB to an empty pipe copies 64 KiB, sets `transferred`, and
//! waits. Its retry skips those bytes. `mkdir` keeps its random handle in `saved`, because a retry that
//! drew another one would create a second directory.

use std::ops::{Deref, DerefMut};

use nix::errno::Errno;
use synod_adapter::Bytes;
use syscalls::Sysno;

use super::arguments::Address;
use super::descriptors::OpenFileId;
use super::fs::sync::SyncRequest;
use super::memory::{Buffers, Memory};
use super::tasks::{ProcessId, ThreadId};
use crate::error::RunnerError;

/// The result of a handler, or of one of its parts.
pub(crate) type Outcome<T = u64> = Result<T, Stop>;

/// The reason why a call has no value.
#[derive(Debug)]
pub(crate) enum Stop {
    Error(Errno),
    Wait(Wait),
    /// The call does not return, because it has ended the thread or replaced its registers.
    NoReturn,
    Runner(RunnerError),
}

/// What a blocked call waits for, besides its deadline.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Wait {
    /// Nothing else.
    Time,
    /// A change to any open file or process.
    Event,
    /// The same, but signals do not interrupt the call.
    Uninterruptible,
    Futex {
        address: Address,
        bits: u32,
        is_shared: bool,
    },
}

impl From<Errno> for Stop {
    fn from(error: Errno) -> Self {
        Self::Error(error)
    }
}

impl From<Wait> for Stop {
    fn from(wait: Wait) -> Self {
        Self::Wait(wait)
    }
}

impl From<RunnerError> for Stop {
    fn from(error: RunnerError) -> Self {
        Self::Runner(error)
    }
}

impl From<std::io::Error> for Stop {
    fn from(error: std::io::Error) -> Self {
        Self::Runner(error.into())
    }
}

/// Ends the simulation, because the program uses `feature`.
pub(crate) fn unsupported<T>(feature: impl Into<String>) -> Outcome<T> {
    Err(RunnerError::Unsupported(feature.into()).into())
}

/// A call whose handler is running.
pub(crate) struct Call {
    pub state: Box<CallState>,
    pub memory: Memory,
}

/// A call and its progress.
///
/// Invariants:
/// - `file` holds one reference, which ends with the call or with its thread.
/// - Once `value` is set, the handler does not run again. A write with `O_SYNC` thus writes once, however
///   often it is woken during its fsync.
#[derive(Clone)]
pub(crate) struct CallState {
    pub number: Sysno,
    pub registers: [u64; 6],
    pub thread: ThreadId,
    pub process: ProcessId,
    /// Whether the handler has run before.
    pub is_retry: bool,
    /// Whether the stores to mapped files that precede the call are in the page cache.
    pub has_written_back: bool,
    /// The monotonic time at which the call times out.
    pub deadline: Option<u64>,
    /// Whether `deadline` stands for a time on the wall clock, and so moves when that jumps.
    pub follows_wall_clock: bool,
    /// Where an interrupted call reports the time that was left, and the unit of its fraction.
    pub remaining_at: (Address, u64),
    /// The bytes that a blocking transfer has moved so far.
    pub transferred: usize,
    /// The file of the call's descriptor. It stays open even if another thread closes the descriptor.
    pub file: Option<OpenFileId>,
    /// The data that a copy between two files has read.
    pub staged: Option<Bytes>,
    /// The data of a write, for the log of calls.
    pub written: Option<Buffers>,
    /// A number that the handler keeps for its retries.
    pub saved: Option<u64>,
    /// The call's value, if all that remains is to wait for `syncs` or for `vfork_child`.
    pub value: Option<u64>,
    pub syncs: Vec<SyncRequest>,
    pub vfork_child: Option<ProcessId>,
}

impl Deref for Call {
    type Target = CallState;

    fn deref(&self) -> &CallState {
        &self.state
    }
}

impl DerefMut for Call {
    fn deref_mut(&mut self) -> &mut CallState {
        &mut self.state
    }
}

impl Call {
    pub fn new(
        number: Sysno,
        registers: [u64; 6],
        thread: ThreadId,
        process: ProcessId,
        memory: Memory,
    ) -> Self {
        let state = Box::new(CallState {
            number,
            registers,
            thread,
            process,
            is_retry: false,
            has_written_back: false,
            deadline: None,
            follows_wall_clock: false,
            remaining_at: (Address::NULL, 1),
            transferred: 0,
            file: None,
            staged: None,
            written: None,
            saved: None,
            value: None,
            syncs: Vec::new(),
            vfork_child: None,
        });
        Self { state, memory }
    }

    /// Waits for an event. Returns once `timeout` has passed since the call first waited.
    ///
    /// A `poll` for 10 ms that starts at 0 ms, and is retried at 4 ms, still ends at 10 ms.
    pub fn wait(&mut self, now: u64, timeout: Option<u64>) -> Outcome<()> {
        self.deadline = self.deadline.or(timeout.map(|it| now.saturating_add(it)));
        match self.deadline {
            Some(deadline) if deadline <= now => Ok(()),
            _ => Err(Wait::Event.into()),
        }
    }

    /// Writes a result to `address`, and returns 0.
    pub fn output(&self, address: Address, bytes: &[u8]) -> Outcome {
        self.memory.write(address, bytes)?;
        Ok(0)
    }

    /// As [`output`](Self::output), but `address` may be null.
    pub fn optional_output(&self, address: Address, bytes: &[u8]) -> Outcome {
        self.memory.store(address, bytes)?;
        Ok(0)
    }
}

/// Fails with `error` unless the condition `holds`.
pub(crate) const fn require(holds: bool, error: Errno) -> nix::Result<()> {
    if holds { Ok(()) } else { Err(error) }
}
