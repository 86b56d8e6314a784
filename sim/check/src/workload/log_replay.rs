//! The `log-replay` check: the results that clients get for a user's operations are those of one
//! machine that applies the log.
//!
//! - All replicas apply the same writes in the same order, each at most once, and none that has failed.
//! - An acknowledged write is in the log, after every write that completed before it was invoked, and
//!   has the result that it has there.
//! - A read returns the result of a state between its invocation and its return, and not of an earlier
//!   state than a read that completed before. A weak read returns that of the prefix that it names.
//!   Whatever a replica's machine has answered in that state counts, because `state-machine` judges that.
//!
//! **Needs:** a workload with a machine (black-box: the events come from the simulator's own wrapper).
//!
//! **Exceptions:** A write may replace others that no client has seen, because an engine may apply an
//! entry before it is durable if it delays the reply.

use std::collections::{BTreeMap, BTreeSet};

use synod_adapter::fact::value_hash;
use synod_adapter::ids::Node;
use synod_adapter::workload::{MachineEvent, OpaqueCall, Operation, OperationKind, Payloads};
use synod_linearizability::history::operation::{Call, Text};

use super::applied_log::{AppliedLog, Placement};
use crate::checkers::checker::Checker;
use crate::checkers::reference_model::ReferenceModel;
use crate::checkers::signal::{CheckResult, Signal, SignalMask};
use crate::reason::FailureReason;
use crate::trace::event::{Event, Outcome};
use crate::trace::history_recorder::bytes_of;

crate::reasons! {
    applied_other_write(node: Replica, write: Context, number: Number) =
        "{node} applied `{write}` as write {number}, which contradicts the order in which other \
         replicas applied the writes and clients saw them";
    write_applied_twice(node: Replica, write: Context) = "{node} applied `{write}` a second time";
    failed_write_applied(write: Context) =
        "`{write}` was applied, although its client was told that it had no effect";
    acknowledged_write_not_applied(write: Context) =
        "`{write}` was acknowledged, but it is not in the log that the replicas have applied";
    write_before_completed_write(write: Context, other: Context) =
        "`{write}` precedes `{other}` in the log, although it was invoked after that had completed";
    write_result_differs(write: Context, found: Context, expected: Context) =
        "`{write}` returned `{found}`, but its result in the log is `{expected}`";
    read_fits_no_state(read: Context, found: Context, expected: Context, from: Number, to: Number) =
        "stale or wrong read: `{read}` returned `{found}`, which fits no state from write {from} to \
         write {to} that it may observe; the last of them gives `{expected}`";
}

/// An invoked operation without a definite outcome.
#[derive(Clone, Debug)]
struct Pending {
    call: Call,
    /// [`LogReplayChecker::completed`] at the invocation.
    completed: usize,
    invoked: u64,
}

/// A completed read. It must fit the state after some number of writes in `from..=to`.
#[derive(Clone, Debug)]
struct Read {
    operation: Text,
    result: Text,
    from: usize,
    to: usize,
    /// The times of its invocation and its return, or `None` for a weak read.
    interval: Option<(u64, u64)>,
}

/// Checks the results of a user's operations against the log.
#[derive(Clone, Debug, Default)]
pub struct LogReplayChecker {
    /// `None` unless the run's workload has a machine.
    log: Option<AppliedLog>,
    /// The result of each write of `log` at the first replica that applied it.
    results: Vec<Text>,
    /// The index in `log` of each write, by id.
    indexes: BTreeMap<u32, usize>,
    failed: BTreeSet<u32>,
    /// The length of the prefix of `log` that ends with the last acknowledged write.
    completed: usize,
    pending: BTreeMap<u32, Pending>,
    reads: Vec<Read>,
    /// The hashes of the writes before, the operation and the result of each read that a machine has answered.
    served: BTreeSet<[u64; 3]>,
    /// The number of client events so far.
    time: u64,
    checked: u64,
}

impl Checker for LogReplayChecker {
    const NAME: &'static str = "log-replay";
    const SUBSCRIPTIONS: SignalMask = SignalMask::CLIENTS;
    const CLIENT_VISIBLE: bool = true;

    fn new(_: u8) -> Self {
        Self::default()
    }

    #[inline]
    fn check_signal(&mut self, _: &ReferenceModel, signal: &Signal<'_>) -> CheckResult {
        if self.log.is_none() {
            return Ok(());
        }
        self.time += 1;
        match *signal {
            Signal::Invoked(process, call) => {
                let pending = Pending {
                    call: call.clone(),
                    completed: self.completed,
                    invoked: self.time,
                };
                self.pending.insert(process, pending);
                Ok(())
            }
            Signal::Returned(_, Outcome::Unknown) => Ok(()),
            Signal::Returned(process, outcome) | Signal::Learned(process, outcome) => {
                let pending = self.pending.remove(&process);
                pending.map_or(Ok(()), |pending| self.on_outcome(&pending, outcome))
            }
            _ => Ok(()),
        }
    }

    fn check_event(&mut self, _: &ReferenceModel, event: &Event<'_>) -> CheckResult {
        match (*event, &self.log) {
            (
                Event::Workload {
                    workload,
                    has_machine,
                },
                _,
            ) => {
                self.log = has_machine.then(|| AppliedLog::new(workload));
            }
            (Event::Machine { node, event }, _) => return self.on_event(node, event),
            (Event::WeakRead(read), Some(log)) => {
                // A raise has no position, so the prefix may end on either side of it.
                let writes = || {
                    log.writes
                        .iter()
                        .map(|it| it.raise.is_none().then_some(it.position.0 < read.below))
                };
                let from = writes()
                    .rposition(|it| it == Some(true))
                    .map_or(0, |last| last + 1);
                let to = from + writes().skip(from).take_while(Option::is_none).count();
                if let Some(OpaqueCall::Read(operation)) = OpaqueCall::decode(&read.key, &[]) {
                    self.reads.push(Read {
                        operation: Payloads::expand(operation),
                        result: bytes_of(&read.result),
                        from,
                        to,
                        interval: None,
                    });
                }
            }
            _ => {}
        }
        Ok(())
    }

    /// Replays the log, and lets each read take the first state that it fits.
    fn check_end(&mut self, _: &ReferenceModel, _: &[Node]) -> CheckResult {
        let Some(log) = &self.log else {
            return Ok(());
        };
        let mut reads = std::mem::take(&mut self.reads);
        self.checked += reads.len() as u64;
        reads.sort_by_key(|read| (read.from, read.interval));
        let (mut reads, mut waiting) = (reads.into_iter().peekable(), Vec::new());
        let (mut machine, mut history) = (log.replay(0), 0);
        for count in 0..=log.writes.len() {
            waiting.extend(std::iter::from_fn(|| reads.next_if(|it| it.from <= count)));
            // The earliest return of a read that needs a later state. Reads invoked after it do too.
            let mut barrier = u64::MAX;
            for read in std::mem::take(&mut waiting) {
                let (invoked, returned) = read.interval.unwrap_or((0, u64::MAX));
                let served = || {
                    [
                        history,
                        value_hash(&read.operation),
                        value_hash(&read.result),
                    ]
                };
                if invoked < barrier
                    && (self.served.contains(&served())
                        || *machine.read(&read.operation) == *read.result)
                {
                    continue;
                }
                if count >= read.to.min(log.writes.len()) {
                    return Err(read.failure(log, count, &machine.read(&read.operation)));
                }
                barrier = barrier.min(returned);
                waiting.push(read);
            }
            if let Some(write) = log.writes.get(count) {
                machine.apply(write);
                history = write.extend_history(history);
            }
        }
        Ok(())
    }

    fn applies(&self) -> bool {
        self.log.is_some()
    }

    fn checked(&self) -> u64 {
        self.checked
    }

    fn bytes(&self) -> u64 {
        self.log.as_ref().map_or(0, AppliedLog::bytes) + self.reads.len() as u64 * 128
    }
}

impl LogReplayChecker {
    fn on_event(&mut self, node: Node, event: &MachineEvent) -> CheckResult {
        if let MachineEvent::Read {
            history,
            operation,
            result,
            ..
        } = event
        {
            self.served
                .insert([*history, value_hash(operation), value_hash(result)]);
        }
        let (
            Some(log),
            MachineEvent::Applied {
                count,
                write,
                result,
                ..
            },
        ) = (&mut self.log, event)
        else {
            return Ok(());
        };
        let shown = || write.show(log.workload);
        match log.place(*count, write) {
            Placement::Known => return Ok(()),
            Placement::Next => {}
            Placement::Conflict if *count >= self.completed => {}
            _ => return Err(applied_other_write(node, shown(), *count as u64 + 1)),
        }
        if self.failed.contains(&write.id) {
            return Err(failed_write_applied(shown()));
        }
        if self
            .indexes
            .get(&write.id)
            .is_some_and(|first| first < count)
        {
            return Err(write_applied_twice(node, shown()));
        }
        for undone in log.writes.splice(count.., [write.clone()]) {
            self.indexes.remove(&undone.id);
        }
        self.results.splice(count.., [result.clone()]);
        self.indexes.insert(write.id, *count);
        Ok(())
    }

    fn on_outcome(&mut self, pending: &Pending, outcome: &Outcome) -> CheckResult {
        let (Some(log), Some(call)) = (&self.log, OpaqueCall::of(&pending.call)) else {
            return Ok(());
        };
        let shown = || log.workload.show(call.operation());
        match (call, outcome) {
            (OpaqueCall::Write(id, _), Outcome::Ok { result, .. }) => {
                self.checked += 1;
                let index = self.indexes.get(&id).copied();
                let index = index.ok_or_else(|| acknowledged_write_not_applied(shown()))?;
                if index < pending.completed {
                    let other = log.show(pending.completed - 1);
                    return Err(write_before_completed_write(shown(), other));
                }
                let results = [bytes_of(result), self.results[index].clone()];
                if results[0] != results[1] {
                    let [found, expected] = log
                        .workload
                        .show_difference(call.operation(), [&results[0], &results[1]]);
                    return Err(write_result_differs(shown(), found, expected));
                }
                self.completed = self.completed.max(index + 1);
            }
            (OpaqueCall::Write(id, _), _) if self.indexes.contains_key(&id) => {
                return Err(failed_write_applied(shown()));
            }
            (OpaqueCall::Write(id, _), _) => _ = self.failed.insert(id),
            (_, Outcome::Ok { result, .. }) => self.reads.push(Read {
                operation: Payloads::expand(call.operation().bytes),
                result: bytes_of(result),
                from: pending.completed,
                to: log.writes.len(),
                interval: Some((pending.invoked, self.time)),
            }),
            _ => {}
        }
        Ok(())
    }
}

impl Read {
    fn failure(&self, log: &AppliedLog, count: usize, expected: &[u8]) -> FailureReason {
        let read = Operation::new(OperationKind::Read, &self.operation);
        let [found, expected] = log.workload.show_difference(read, [&self.result, expected]);
        let (from, to) = (self.from as u64, count as u64);
        read_fits_no_state(log.workload.show(read), found, expected, from, to)
    }
}
