//! The writes that replicas have applied, in order.

use std::sync::Arc;

use synod_adapter::workload::{DynWorkload, Machine, Write};

/// The number of writes that a message lists.
const LISTED_MAX: usize = 24;

/// A sequence of writes of a workload.
#[derive(Clone, Debug)]
pub(super) struct AppliedLog {
    pub workload: &'static dyn DynWorkload,
    pub writes: Vec<Arc<Write>>,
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
    pub const fn new(workload: &'static dyn DynWorkload) -> Self {
        let writes = Vec::new();
        Self { workload, writes }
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
        self.workload.show(self.writes[count].operation())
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
