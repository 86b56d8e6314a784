//! The `linearizability` check for a workload that has a sequential model.
//!
//! The search is exponential in the writes whose outcome is unknown. The order in which replicas apply
//! the writes therefore serves as a hint: it can only speed up a pass, and is never trusted.

use std::collections::{BTreeMap, BTreeSet};

use synod_adapter::workload::{DynWorkload, HistoryEntry, MachineEvent, OpaqueCall, OperationKind};
use synod_linearizability::history::operation::{Call, Text};
use synod_linearizability::{Budget, CheckResult};
use synod_reports::record::Verdict;

use crate::reason::FailureReason;
use crate::trace::event::{Event, Outcome, Stamp};
use crate::trace::history_recorder::bytes_of;
use crate::verdict::RunFailure;
use crate::verdict::linearizability::LINEARIZABILITY;

crate::reasons! {
    model_rejects_history(operation: Context, result: Context, event: Number, before: Context) =
        "the history is not linearizable: no order of the operations lets the model return \
         `{result}` for `{operation}` (event #{event}); the longest legal order ends with {before}";
    model_search_gave_up(budget: Cause) =
        "the linearizability search gave up: {budget}; to shorten it, use fewer clients or \
         operations, and let a child process report `applied`";
}

/// A step of a user's model costs far more than one of the key-value store.
const BUDGET: Budget = Budget {
    steps: 200_000,
    bytes: 192 << 20,
};
/// The number of operations that a message shows from the end of the longest legal order.
const SHOWN_MAX: usize = 4;

#[derive(Clone, Debug)]
struct Recorded {
    call: Call,
    invoked: u64,
    /// The result and its event number.
    completion: Option<(Text, u64)>,
    has_failed: bool,
}

#[derive(Clone, Debug)]
struct Applied {
    id: u32,
    /// The number of the next event.
    event: u64,
    /// `None` for a raise, which is not part of the history.
    result: Option<Text>,
}

/// The time in which a write may take effect. It begins at the write's first application.
#[derive(Clone, Copy)]
enum Narrowing {
    /// Only then, which leaves no order to search.
    AtApplication,
    /// Up to the first return of it or of a later write, because another replica may serve older reads.
    UntilReturn,
}

/// The client history of a workload.
#[derive(Clone, Debug)]
pub(crate) struct ModelHistory {
    workload: &'static dyn DynWorkload,
    operations: Vec<Recorded>,
    /// The index of the latest operation of each process.
    latest: BTreeMap<u32, usize>,
    /// The writes in the order of their first application.
    applied: Vec<Applied>,
    applied_ids: BTreeSet<u32>,
    has_machine: bool,
}

impl ModelHistory {
    /// Returns an empty history, or `None` if `workload` has no model.
    pub fn new(workload: &'static dyn DynWorkload, has_machine: bool) -> Option<Self> {
        workload.model().map(|_| Self {
            workload,
            operations: Vec::new(),
            latest: BTreeMap::new(),
            applied: Vec::new(),
            applied_ids: BTreeSet::new(),
            has_machine,
        })
    }

    /// Returns a copy for an audit, unless `log-replay` checks the audit's reads.
    pub fn for_audit(&self) -> Option<Self> {
        (!self.has_machine).then(|| self.clone())
    }

    pub const fn len(&self) -> usize {
        self.operations.len()
    }

    pub fn on(&mut self, stamp: Stamp, event: &Event<'_>) {
        match *event {
            Event::Invoked { process, call, .. } => {
                self.latest.insert(process, self.operations.len());
                self.operations.push(Recorded {
                    call: call.clone(),
                    invoked: stamp.number,
                    completion: None,
                    has_failed: false,
                });
            }
            Event::Returned {
                process, outcome, ..
            }
            | Event::Learned {
                process, outcome, ..
            } => {
                let Some(index) = self.latest.get(&process) else {
                    return;
                };
                let recorded = &mut self.operations[*index];
                match outcome {
                    Outcome::Ok { result, .. } => {
                        recorded.completion = Some((bytes_of(result), stamp.number));
                    }
                    Outcome::Fail => recorded.has_failed = true,
                    Outcome::Unknown => {}
                }
            }
            _ => {}
        }
    }

    pub fn on_machine_event(&mut self, stamp: Stamp, event: &MachineEvent) {
        let (id, result, count) = match event {
            MachineEvent::Applied {
                count,
                write,
                result,
                ..
            } => (write.id, write.raise.is_none().then_some(result), *count),
            MachineEvent::Reported { id, result } => (*id, Some(result), usize::MAX),
            _ => return,
        };
        if self.applied_ids.insert(id) {
            // A crash has undone the writes that this one replaces.
            for undone in self.applied.drain(count.min(self.applied.len())..) {
                self.applied_ids.remove(&undone.id);
            }
            let (event, result) = (stamp.number, result.cloned());
            self.applied.push(Applied { id, event, result });
        }
    }

    /// Returns the failure or the inconclusive result, if the history does not pass.
    pub fn check(&self) -> Option<RunFailure> {
        let model = self.workload.model()?;
        let narrowings = [Narrowing::AtApplication, Narrowing::UntilReturn];
        let mut narrowed = narrowings.iter().filter_map(|it| self.in_log_order(*it));
        if narrowed.any(|it| model.check(&it, BUDGET).is_linearizable()) {
            return None;
        }
        let history: Vec<_> = self.entries().map(|(_, entry)| entry).collect();
        let found = match model.check(&history, BUDGET) {
            CheckResult::Linearizable { .. } => return None,
            CheckResult::NotLinearizable(found) => found,
            CheckResult::Unknown(budget) => {
                let reason = model_search_gave_up(FailureReason::text(budget.to_string()));
                return Some(RunFailure::new(
                    Verdict::Inconclusive,
                    LINEARIZABILITY,
                    reason,
                ));
            }
        };
        let show = |index: usize| self.workload.show(history[index].operation);
        let order = &found.longest_order;
        let last = order[order.len().saturating_sub(SHOWN_MAX)..].iter();
        let before: Vec<String> = last.map(|id| format!("`{}`", show(id.index()))).collect();
        let before = match before.is_empty() {
            true => "the initial state".to_owned(),
            false => before.join(", "),
        };
        let stuck = history[found.operation.index()];
        let (result, event) = stuck.completion.unwrap_or_default();
        let result = self.workload.show_result(stuck.operation, result);
        let reason = model_rejects_history(show(found.operation.index()), result, event, before);
        Some(RunFailure::safety(LINEARIZABILITY, reason))
    }

    /// Returns the operations that constrain the history.
    fn entries(&self) -> impl Iterator<Item = (OpaqueCall<'_>, HistoryEntry<'_>)> {
        let effective = self.operations.iter().filter(|it| !it.has_failed);
        effective.filter_map(|recorded| {
            let call = OpaqueCall::of(&recorded.call)?;
            let completion = recorded.completion.as_ref().map(|(it, at)| (&it[..], *at));
            let entry = HistoryEntry::new(call.operation(), recorded.invoked, completion);
            (completion.is_some() || entry.operation.kind == OperationKind::Write)
                .then_some((call, entry))
        })
    }

    /// Returns the history without the writes that no replica has applied. Each other write is narrowed.
    /// If that history is linearizable, then so is the original.
    fn in_log_order(&self, narrowing: Narrowing) -> Option<Vec<HistoryEntry<'_>>> {
        // Several writes are applied just before one event, so time gets a finer scale.
        let scale = self.applied.len() as u64 + 1;
        let of_event = |number: u64| (number + 1) * scale - 1;
        let (mut history, mut writes) = (Vec::new(), BTreeMap::new());
        for (call, mut entry) in self.entries() {
            entry.invoked = of_event(entry.invoked);
            entry.completion = entry.completion.map(|(it, at)| (it, of_event(at)));
            match call {
                OpaqueCall::Write(id, _) => _ = writes.insert(id, entry),
                _ => history.push(entry),
            }
        }
        let mut deadline = i64::MAX.unsigned_abs();
        for (rank, applied) in self.applied.iter().enumerate().rev() {
            let Some(result) = &applied.result else {
                continue;
            };
            let write = writes.remove(&applied.id)?;
            let (result, returned) = write.completion.unwrap_or((result, deadline));
            deadline = deadline.min(returned);
            let start = applied.event * scale + rank as u64;
            (write.invoked..=deadline).contains(&start).then_some(())?;
            let end = match narrowing {
                Narrowing::AtApplication => start,
                Narrowing::UntilReturn => deadline,
            };
            history.push(HistoryEntry::new(
                write.operation,
                start,
                Some((result, end)),
            ));
        }
        writes
            .values()
            .all(|it| it.completion.is_none())
            .then_some(history)
    }
}
