//! The writes that replicas have applied, in order.

use std::sync::Arc;

use synod_adapter::workload::{DynWorkload, Machine, Write};

use super::state_machine::StateMachineChecker;
use crate::panics::catch_panic;
use crate::reason::FailureReason;

/// The number of writes that a message lists.
const LISTED_MAX: usize = 24;
/// A sparse log is observed after each of this many writes, and then after every such number.
pub(super) const OBSERVATION_INTERVAL: usize = 64;
/// A machine is restored after each of this many writes, and then at intervals that grow with the log.
const RESTORE_BACKOFF: usize = 32;
/// The bytes of a snapshot that delay the next restore by one more write.
const RESTORED_BYTES_PER_WRITE: usize = 16 << 10;

/// The number of writes up to a failure, and its reason.
pub(super) type Finding = (usize, FailureReason);

/// Returns the number of writes at which to restore a machine next, after `snapshot` of `count` writes.
pub(super) const fn next_restore(count: usize, snapshot: &[u8]) -> usize {
    count + 1 + count / RESTORE_BACKOFF + snapshot.len() / RESTORED_BYTES_PER_WRITE
}

/// A sequence of writes of a workload.
#[derive(Clone, Debug)]
pub(super) struct AppliedLog {
    pub workload: &'static dyn DynWorkload,
    pub writes: Vec<Arc<Write>>,
    /// The reads that experiments evaluate in addition to the audit reads.
    pub reads: Arc<[Vec<u8>]>,
    /// Whether the log is too long to observe the whole state after every write.
    pub is_sparse: bool,
}

/// The relation of a replica's write to the log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Placement {
    /// The log has this write there.
    Known,
    /// The write follows the last of the log.
    Next,
    /// The log has another write there. That is legal if a crash has undone the other before any client
    /// or peer could learn of it.
    Conflict,
    /// The log lacks earlier writes.
    Gap,
}

impl AppliedLog {
    pub fn new(workload: &'static dyn DynWorkload) -> Self {
        Self {
            workload,
            writes: Vec::new(),
            reads: Arc::default(),
            is_sparse: false,
        }
    }

    /// Returns the first `count` writes.
    pub fn prefix(&self, count: usize) -> Self {
        let mut prefix = self.clone();
        prefix.writes.truncate(count);
        prefix
    }

    /// Whether to observe the state after the write at `index`.
    pub const fn is_observed(&self, index: usize) -> bool {
        !self.is_sparse
            || index < OBSERVATION_INTERVAL
            || index.is_multiple_of(OBSERVATION_INTERVAL)
            || index + 1 == self.writes.len()
    }

    /// Passes each write and its index to `check`, until that fails or the machine panics.
    pub fn find(
        &self,
        mut check: impl FnMut(usize, &Write) -> Result<(), FailureReason>,
    ) -> Option<Finding> {
        self.writes.iter().enumerate().find_map(|(index, write)| {
            let reason = match catch_panic(|| check(index, write)) {
                Ok(result) => result.err()?,
                Err(panic) => StateMachineChecker::of_panic_in(&panic, self, index + 1),
            };
            Some((index + 1, reason))
        })
    }

    /// Compares the log with a `write` that a replica has applied after `count` others.
    pub fn place(&self, count: usize, write: &Write) -> Placement {
        match self.writes.get(count) {
            Some(known) if known.id == write.id => Placement::Known,
            Some(_) => Placement::Conflict,
            None if count == self.writes.len() => Placement::Next,
            None => Placement::Gap,
        }
    }

    /// Returns a new machine that has applied the first `count` writes.
    pub fn replay(&self, count: usize) -> Machine {
        let mut machine = Machine::new(self.workload);
        for write in &self.writes[..count] {
            machine.apply(write);
        }
        machine
    }

    /// Describes the write after `count` others.
    pub fn show(&self, count: usize) -> String {
        self.writes[count].show(self.workload)
    }

    /// Lists the last of the first `count` writes. `mark` names what happened after some of them.
    pub fn list(&self, count: usize, mark: Option<(usize, &str)>) -> String {
        let first = count.saturating_sub(LISTED_MAX);
        let mut parts: Vec<String> = (first..count).map(|it| self.show(it)).collect();
        parts.iter_mut().for_each(|it| *it = format!("`{it}`"));
        if let Some((at, event)) = mark {
            parts.insert(at.clamp(first, count) - first, format!("[{event}]"));
        }
        if first > 0 {
            parts.insert(0, format!("{first} earlier"));
        }
        if parts.is_empty() {
            return "none".to_owned();
        }
        parts.join(", ")
    }

    /// Returns the approximate heap usage in bytes.
    pub const fn bytes(&self) -> u64 {
        self.writes.len() as u64 * 128
    }
}
