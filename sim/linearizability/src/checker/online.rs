//! Records a key-value history while a simulation runs.
//!
//! The simulator may clone the recorder or ask for a verdict at any time. A clone shares all but
//! the last few operations. A verdict treats pending operations as indeterminate.
//!
//! A long history is verified as it grows, so that an audit needs to check only a suffix of it.

mod archive;
#[cfg(test)]
mod long_history_tests;
mod suffix;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use self::archive::Archive;
use self::suffix::Suffix;
use crate::checker::DEBUG_CHECKS;
use crate::checker::budget::Budget;
use crate::checker::check::{Report, check};
use crate::history::operation::{Action, Call, Return, Text};
use crate::history::recorded::{
    Invocation, LogPosition, NEVER, Outcome, RecordedHistory, RecordedOperation,
};
use crate::history::values::{ABSENT, ValueId, Values};

/// The number of finished operations in one copy-on-write chunk.
const CHUNK_LEN: usize = 32;
/// The number of chunks between two checkpoints.
const CHECKPOINT_CHUNKS: usize = if cfg!(test) { 1 } else { 8 };
/// A history of fewer operations is cheaper to check as a whole.
const LONG_HISTORY: usize = if cfg!(test) { 1 } else { 1024 };

/// A suffix of this many operations that cannot be shortened, as after a violation, must grow by half before the
/// next attempt. Each attempt checks its whole key.
const LONG_SUFFIX: usize = if cfg!(test) { 512 } else { 4096 };

/// A key-value history under construction. The caller chooses the unit of time.
#[derive(Clone, Default)]
pub struct OnlineChecker {
    checkpoint: Option<Arc<Checkpoint>>,
    /// The operations that finished after the checkpoint.
    ended: Vec<Arc<Vec<FinishedOperation>>>,
    open: BTreeMap<u64, PendingOperation>,
    /// By process, the log position of its indeterminate operation, if that was learned later.
    learned: BTreeMap<u64, LogPosition>,
    /// By process, the reply that arrived after its operation timed out, and the time of arrival.
    late: BTreeMap<u64, (Return, u64)>,
    operations: usize,
    /// The latest time recorded.
    pub(super) latest: u64,
}

/// The operations that had finished at `time`.
#[derive(Clone, Default)]
struct Checkpoint {
    time: u64,
    all: Archive,
    /// By key, those that are not in a verified prefix.
    suffixes: BTreeMap<Text, Suffix>,
    /// By process, the key of its indeterminate operation.
    indeterminate: BTreeMap<u64, Text>,
}

/// By key, the operations that finished after the checkpoint, and then the pending ones.
pub(super) struct AfterCheckpoint(BTreeMap<Text, Vec<FinishedOperation>>);

#[derive(Clone)]
struct PendingOperation {
    call: Call,
    time: u64,
}

#[derive(Clone)]
struct FinishedOperation {
    process: u64,
    call: Call,
    /// The call time and the return time.
    times: (u64, u64),
    reply: Reply,
    place: Option<LogPosition>,
}

impl FinishedOperation {
    /// Returns a read that follows all completed operations.
    fn final_read(key: &Text, value: Option<&Text>, place: Option<LogPosition>) -> Self {
        Self {
            process: u64::MAX,
            call: Call {
                key: key.clone(),
                action: Action::Get,
            },
            times: (NEVER - 1, NEVER - 1),
            reply: Reply::Returned(Return::Value(value.cloned())),
            place,
        }
    }

    fn is_indeterminate_call_of(&self, process: u64) -> bool {
        self.process == process && matches!(self.reply, Reply::Unknown)
    }
}

#[derive(Clone)]
enum Reply {
    Returned(Return),
    Failed,
    Unknown,
}

impl OnlineChecker {
    /// Creates an empty history.
    pub fn new() -> Self {
        Self::default()
    }

    /// Records a call. `process` must have no pending or indeterminate operation.
    pub fn invoke(&mut self, process: u64, call: &Call, time: u64) {
        self.operations += 1;
        self.latest = self.latest.max(time);
        let before = self.open.insert(
            process,
            PendingOperation {
                call: call.clone(),
                time,
            },
        );
        assert!(
            before.is_none(),
            "process {process} invoked an operation while another is pending"
        );
    }

    /// Records the reply to the pending operation of `process`. A compare-and-set that returns a
    /// mismatch had no effect and counts as a read.
    pub fn ok(&mut self, process: u64, returned: Return, place: Option<LogPosition>, time: u64) {
        self.end(process, Reply::Returned(returned), place, time);
    }

    /// Records that the pending operation of `process` certainly had no effect.
    pub fn fail(&mut self, process: u64, time: u64) {
        self.end(process, Reply::Failed, None, time);
    }

    /// Marks the pending operation of `process` as indeterminate. The process must not call again.
    pub fn unknown(&mut self, process: u64) {
        self.end(process, Reply::Unknown, None, NEVER);
    }

    /// Records the log position of the indeterminate operation of `process`. The position speeds up
    /// the check and is never trusted.
    pub fn learned(&mut self, process: u64, place: LogPosition) {
        self.learned.insert(process, place);
    }

    /// Records a reply to the operation of `process` that was already marked indeterminate.
    pub fn late(&mut self, process: u64, returned: Return, place: Option<LogPosition>, time: u64) {
        if let Some(place) = place {
            self.learned(process, place);
        }
        self.latest = self.latest.max(time);
        self.late.insert(process, (returned, time));
        if !self.recent().any(|it| it.is_indeterminate_call_of(process)) {
            self.revise_checkpoint(process);
        }
    }

    /// Returns the number of operations called so far.
    pub fn operations(&self) -> usize {
        self.operations
    }

    fn end(&mut self, process: u64, reply: Reply, place: Option<LogPosition>, time: u64) {
        let Some(PendingOperation { call, time: called }) = self.open.remove(&process) else {
            panic!("process {process} returns without a call")
        };
        assert!(
            !DEBUG_CHECKS || called <= time,
            "process {process} returns before its call"
        );
        if time != NEVER {
            self.latest = self.latest.max(time);
        }
        self.push_finished(FinishedOperation {
            process,
            call,
            times: (called, time),
            reply,
            place,
        });
    }

    fn push_finished(&mut self, ended: FinishedOperation) {
        match self.ended.last_mut() {
            Some(piece) if piece.len() < CHUNK_LEN => Arc::make_mut(piece).push(ended),
            _ => {
                let mut piece = Vec::with_capacity(CHUNK_LEN);
                piece.push(ended);
                self.ended.push(Arc::new(piece));
            }
        }
        if self.ended.len() > CHECKPOINT_CHUNKS && self.operations >= LONG_HISTORY {
            self.advance_checkpoint();
        }
    }

    /// Archives the finished operations, and verifies those from before the last checkpoint. The
    /// distance gives an indeterminate operation time to take effect.
    fn advance_checkpoint(&mut self) {
        let mut checkpoint = Arc::unwrap_or_clone(self.checkpoint.take().unwrap_or_default());
        let finished = Vec::from_iter(self.recent().cloned());
        self.ended.clear();
        checkpoint.all.extend(&finished);
        let mut open = BTreeMap::from_iter(finished.iter().map(|it| (it.call.key.clone(), vec![])));
        for (process, operation) in &self.open {
            if let Some(of_key) = open.get_mut(&operation.call.key) {
                of_key.push(self.as_indeterminate(*process, operation));
            }
        }
        for operation in finished {
            if matches!(operation.reply, Reply::Unknown) {
                let key = operation.call.key.clone();
                checkpoint.indeterminate.insert(operation.process, key);
            }
            let suffix = checkpoint
                .suffixes
                .entry(operation.call.key.clone())
                .or_default();
            suffix.operations.push(self.updated(operation));
        }
        for (key, pending) in &open {
            let suffix = checkpoint.suffixes.get_mut(key).expect("it was just added");
            if suffix.operations.len() < suffix.next_attempt {
                continue;
            }
            let mut shortened = suffix.shortened(checkpoint.time, pending);
            if shortened.is_none() && !suffix.proves(pending) {
                // An indeterminate operation of the prefix may have taken effect only now.
                *suffix = self.whole_key(&checkpoint.all, key);
                shortened = suffix.shortened(checkpoint.time, pending);
            }
            if let Some(shortened) = shortened {
                *suffix = shortened;
            } else if suffix.operations.len() >= LONG_SUFFIX {
                suffix.next_attempt = suffix.operations.len() * 3 / 2;
            }
        }
        checkpoint.time = self.latest;
        self.checkpoint = Some(Arc::new(checkpoint));
    }

    /// Enters the late reply to `process`. If its operation is in a prefix, that is no longer verified.
    fn revise_checkpoint(&mut self, process: u64) {
        let Some(mut checkpoint) = self.checkpoint.take() else {
            return;
        };
        if let Some(key) = checkpoint.indeterminate.get(&process).cloned() {
            let Checkpoint { all, suffixes, .. } = Arc::make_mut(&mut checkpoint);
            let suffix = suffixes.entry(key.clone()).or_default();
            let mut unverified = suffix.operations.iter_mut();
            match unverified.find(|it| it.is_indeterminate_call_of(process)) {
                Some(operation) => *operation = self.updated(operation.clone()),
                None => *suffix = self.whole_key(all, &key),
            }
        }
        self.checkpoint = Some(checkpoint);
    }

    fn whole_key(&self, all: &Archive, key: &Text) -> Suffix {
        let mut suffix = Suffix::default();
        let of_key = all.iter(|it| it == key);
        suffix.operations.extend(of_key.map(|it| self.updated(it)));
        suffix
    }

    fn recent(&self) -> impl Iterator<Item = &FinishedOperation> {
        self.ended.iter().flat_map(|chunk| chunk.iter())
    }

    /// Returns the pending operations as indeterminate ones.
    fn pending(&self) -> impl Iterator<Item = FinishedOperation> {
        let open = self.open.iter();
        open.map(|(process, open)| self.as_indeterminate(*process, open))
    }

    fn as_indeterminate(&self, process: u64, open: &PendingOperation) -> FinishedOperation {
        FinishedOperation {
            process,
            call: open.call.clone(),
            times: (open.time, NEVER),
            reply: Reply::Unknown,
            place: self.learned.get(&process).copied(),
        }
    }

    /// Returns the operations that no suffix has, or nothing if there are no suffixes.
    pub(super) fn after_checkpoint(&self) -> AfterCheckpoint {
        let mut by_key = BTreeMap::<Text, Vec<_>>::new();
        if self.checkpoint.is_some() {
            let recent = self.recent().map(|it| self.updated(it.clone()));
            for operation in recent.chain(self.pending()) {
                let of_key = by_key.entry(operation.call.key.clone()).or_default();
                of_key.push(operation);
            }
        }
        AfterCheckpoint(by_key)
    }

    /// Adds late information, which belongs to the indeterminate last operation of a process.
    fn updated(&self, mut operation: FinishedOperation) -> FinishedOperation {
        if matches!(operation.reply, Reply::Unknown) {
            operation.place = self.learned.get(&operation.process).copied();
            if let Some((returned, time)) = self.late.get(&operation.process) {
                (operation.reply, operation.times.1) = (Reply::Returned(returned.clone()), *time);
            }
        }
        operation
    }

    /// Returns true if a suffix proves that a final read of `key` may return `value`.
    pub(super) fn proves_final_read(
        &self,
        later: &AfterCheckpoint,
        key: &Text,
        value: Option<&Text>,
        place: Option<LogPosition>,
    ) -> bool {
        let read = FinishedOperation::final_read(key, value, place);
        self.proves_key(later, key, Some(&read))
    }

    /// Returns whether a prefix of the history has been verified.
    pub(super) const fn is_long(&self) -> bool {
        self.checkpoint.is_some()
    }

    /// Returns the history of the keys that no suffix proves linearizable. The other keys may have far more data.
    pub fn unproved_history(&self) -> RecordedHistory {
        let Some(checkpoint) = &self.checkpoint else {
            return self.history();
        };
        let keys = checkpoint.suffixes.keys();
        let mut keys = BTreeSet::from_iter(keys.chain(self.recent().map(|it| &it.call.key)));
        let later = self.after_checkpoint();
        keys.retain(|key| !self.proves_key(&later, key, None));
        if keys.is_empty() {
            return RecordedHistory::default();
        }
        self.history_of(&|key| keys.contains(key))
    }

    #[cfg(test)]
    fn proves_history(&self) -> bool {
        self.is_long() && self.unproved_history().operations.is_empty()
    }

    fn proves_key(
        &self,
        later: &AfterCheckpoint,
        key: &Text,
        read: Option<&FinishedOperation>,
    ) -> bool {
        self.checkpoint.as_ref().is_some_and(|checkpoint| {
            let empty = Suffix::default();
            let suffix = checkpoint.suffixes.get(key).unwrap_or(&empty);
            suffix.proves(later.0.get(key).into_iter().flatten().chain(read))
        })
    }

    /// Returns the history so far, in call order.
    pub fn history(&self) -> RecordedHistory {
        self.history_of(&|_| true)
    }

    /// Returns the history of the `wanted` keys so far, in call order.
    pub(super) fn history_of(&self, wanted: &dyn Fn(&Text) -> bool) -> RecordedHistory {
        let mut builder = Builder::default();
        builder.history.operations.reserve(self.operations);
        let archived = self.checkpoint.iter().flat_map(|it| it.all.iter(wanted));
        let finished = archived.chain(self.recent().cloned());
        for operation in finished.map(|it| self.updated(it)).chain(self.pending()) {
            if wanted(&operation.call.key) {
                builder.add(&operation);
            }
        }
        builder.finish(None)
    }

    /// Checks the history so far. All keys share the budget.
    pub fn verdict(&self, budget: Budget) -> Report {
        check(&self.history(), budget)
    }
}

#[derive(Default)]
struct Builder {
    history: RecordedHistory,
    keys: BTreeMap<Text, u32>,
    processes: BTreeMap<u64, u32>,
}

impl Builder {
    fn finish(self, initial: Option<&Text>) -> RecordedHistory {
        let mut history = self.history;
        history.initial = optional(&mut history.values, initial);
        history.operations.sort_by_key(|operation| operation.call);
        history
    }

    fn add(&mut self, operation: &FinishedOperation) {
        let FinishedOperation {
            process,
            ref call,
            times,
            ref reply,
            place,
        } = *operation;
        let RecordedHistory {
            operations,
            values,
            keys,
            processes,
            ..
        } = &mut self.history;
        let key = *self.keys.entry(call.key.clone()).or_insert_with(|| {
            keys.push(values.text(&call.key));
            u32::try_from(keys.len() - 1).expect("keys have 32-bit numbers")
        });
        let process = *self.processes.entry(process).or_insert_with(|| {
            processes.push(i64::try_from(process).unwrap_or(i64::MAX));
            u32::try_from(processes.len() - 1).expect("processes have 32-bit numbers")
        });
        let asked = match &call.action {
            Action::Get => Invocation::Read,
            Action::Put(value) => Invocation::Write(values.text(value)),
            Action::Append(value) => Invocation::Append(values.text(value)),
            Action::Cas { expected, new } => Invocation::Cas {
                expected: optional(values, expected.as_ref()),
                new: values.text(new),
            },
            Action::Delete => Invocation::Delete,
        };
        let outcome = match reply {
            Reply::Returned(returned) => outcome_of_reply(asked, returned, values),
            Reply::Failed => Outcome::Fail,
            Reply::Unknown => Outcome::Unknown,
        };
        operations.push(RecordedOperation {
            call: times.0,
            ret: times.1,
            place,
            asked,
            outcome,
            process,
            key,
            lines: [0; 2],
        });
    }
}

/// Converts a reply to an outcome. Only a read may return a value, and only a cas may return a
/// mismatch, with a value other than the expected one. Any other reply observes an impossible
/// value.
fn outcome_of_reply(asked: Invocation, returned: &Return, values: &mut Values) -> Outcome {
    match (asked, returned) {
        (Invocation::Read, Return::Value(value)) => Outcome::Ok(optional(values, value.as_ref())),
        (Invocation::Read, _) => Outcome::Saw(values.impossible()),
        (_, Return::Done) => Outcome::Ok(ABSENT),
        (Invocation::Cas { expected, .. }, Return::Mismatch(saw))
            if optional(values, saw.as_ref()) != expected =>
        {
            Outcome::Saw(optional(values, saw.as_ref()))
        }
        (_, Return::Mismatch(_) | Return::Value(_)) => Outcome::Saw(values.impossible()),
    }
}

fn optional(values: &mut Values, value: Option<&Text>) -> ValueId {
    value.map_or(ABSENT, |value| values.text(value))
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use crate::checker::check::Verdict;

    /// Feeds the events of a recorded history of strings to `online`, in time order.
    pub fn replayed(history: &RecordedHistory, mut online: OnlineChecker) -> OnlineChecker {
        let text = |value: ValueId| Text::from(history.values.bytes(value));
        let optional = |value: ValueId| (value != ABSENT).then(|| text(value));
        let mut events: Vec<(u64, bool, usize)> = Vec::new();
        for (at, operation) in history.operations.iter().enumerate() {
            events.push((operation.call, false, at));
            events.push((
                if operation.outcome == Outcome::Unknown {
                    operation.call
                } else {
                    operation.ret
                },
                true,
                at,
            ));
        }
        events.sort_unstable();
        for (time, is_return, at) in events {
            let operation = &history.operations[at];
            let process = at as u64;
            let action = match operation.asked {
                Invocation::Read => Action::Get,
                Invocation::Write(value) => Action::Put(text(value)),
                Invocation::Append(value) => Action::Append(text(value)),
                Invocation::Cas { expected, new } => Action::Cas {
                    expected: optional(expected),
                    new: text(new),
                },
                Invocation::Delete => Action::Delete,
                other => unreachable!("{other:?} is not generated"),
            };
            let key = text(history.keys[operation.key as usize]);
            let mut ok = |returned| online.ok(process, returned, operation.place, time);
            match operation.outcome {
                _ if !is_return => online.invoke(process, &Call { key, action }, time),
                Outcome::Ok(value) if operation.asked == Invocation::Read => {
                    ok(Return::Value(optional(value)))
                }
                Outcome::Ok(_) => ok(Return::Done),
                Outcome::Saw(value) => ok(Return::Mismatch(optional(value))),
                Outcome::Fail | Outcome::Mismatch => online.fail(process, time),
                Outcome::Unknown => online.unknown(process),
            }
        }
        online
    }

    pub fn text(s: &str) -> Text {
        s.as_bytes().into()
    }

    pub fn call(key: &str, action: Action) -> Call {
        Call {
            key: text(key),
            action,
        }
    }

    #[test]
    fn stale_read_is_detected_and_does_not_affect_an_earlier_clone() {
        let mut online = OnlineChecker::new();
        online.invoke(1, &call("x", Action::Put(text("1"))), 1);
        online.invoke(2, &call("y", Action::Append(text("a"))), 2);
        online.ok(1, Return::Done, None, 3);
        online.unknown(2);
        let fork = online.clone();
        online.invoke(3, &call("x", Action::Get), 4);
        online.ok(3, Return::Value(None), None, 5);
        let report = online.verdict(Budget::default());
        let Verdict::NotLinearizable { key } = report.verdict else {
            panic!("{report:?}")
        };
        let history = online.history();
        assert_eq!(history.values.bytes(history.keys[key as usize]), b"x");
        assert_eq!(
            fork.verdict(Budget::default()).verdict,
            Verdict::Linearizable
        );
    }

    #[test]
    fn reply_of_the_wrong_kind_is_a_violation() {
        let (one, two) = (text("1"), text("2"));
        let cas = Action::Cas {
            expected: Some(one.clone()),
            new: two.clone(),
        };
        let saw = |value: &Text| Return::Mismatch(Some(value.clone()));
        for (action, returned, linearizable) in [
            (cas.clone(), Return::Done, true),
            (cas.clone(), saw(&one), false),
            (cas.clone(), Return::Value(Some(one.clone())), false),
            (Action::Put(two.clone()), saw(&one), false),
            (Action::Put(two.clone()), Return::Done, true),
            (Action::Append(two.clone()), saw(&one), false),
            (Action::Delete, Return::Value(None), false),
            (Action::Get, Return::Value(Some(one.clone())), true),
            (Action::Get, saw(&one), false),
            (Action::Get, Return::Done, false),
        ] {
            let mut online = OnlineChecker::new();
            online.invoke(1, &call("x", Action::Put(one.clone())), 1);
            online.ok(1, Return::Done, None, 2);
            online.invoke(2, &call("x", action.clone()), 3);
            online.ok(2, returned.clone(), None, 4);
            let verdict = online.verdict(Budget::default()).verdict;
            let found = verdict == Verdict::Linearizable;
            assert_eq!(found, linearizable, "{action:?} {returned:?}");
        }
    }

    #[test]
    fn report_names_the_kind_of_anomaly() {
        for (found, nature) in [
            ("", "an operation observed a stale value"),
            (
                "aa",
                "an operation observed a value that was never written, or a duplicated write",
            ),
        ] {
            let mut online = OnlineChecker::new();
            online.invoke(1, &call("x", Action::Append(text("a"))), 1);
            online.ok(1, Return::Done, None, 2);
            online.invoke(2, &call("x", Action::Get), 3);
            let found = (!found.is_empty()).then(|| text(found));
            online.ok(2, Return::Value(found), None, 4);
            assert_eq!(online.verdict(Budget::default()).nature, Some(nature));
        }
    }

    #[test]
    fn late_reply_constrains_the_history() {
        let mut online = OnlineChecker::new();
        online.invoke(1, &call("x", Action::Put(text("1"))), 1);
        online.unknown(1);
        online.invoke(2, &call("x", Action::Get), 2);
        online.unknown(2);
        let mut other = online.clone();
        online.late(1, Return::Done, None, 3);
        for (online, linearizable) in [(&mut online, false), (&mut other, true)] {
            online.invoke(3, &call("x", Action::Get), 4);
            online.ok(3, Return::Value(None), None, 5);
            let verdict = online.verdict(Budget::default()).verdict;
            assert_eq!(verdict == Verdict::Linearizable, linearizable);
        }
        for (value, linearizable) in [("1", true), ("2", false)] {
            let mut online = other.clone();
            online.late(2, Return::Value(Some(text(value))), None, 6);
            let verdict = online.verdict(Budget::default()).verdict;
            assert_eq!(verdict == Verdict::Linearizable, linearizable);
        }
    }

    #[test]
    fn late_log_position_applies_only_to_the_last_operation() {
        let mut online = OnlineChecker::new();
        online.invoke(1, &call("x", Action::Delete), 1);
        online.ok(1, Return::Done, None, 2);
        online.invoke(1, &call("x", Action::Delete), 3);
        online.unknown(1);
        let place = Some(LogPosition::new(7, 0));
        online.late(1, Return::Done, place, 4);
        let places: Vec<_> = (online.history().operations.iter())
            .map(|one| one.place)
            .collect();
        assert_eq!(places, [None, place]);
    }

    #[test]
    fn learned_log_position_places_an_indeterminate_operation() {
        let mut online = OnlineChecker::new();
        online.invoke(1, &call("x", Action::Put(text("1"))), 1);
        online.unknown(1);
        online.invoke(2, &call("x", Action::Get), 2);
        online.ok(
            2,
            Return::Value(Some(text("1"))),
            Some(LogPosition::after(7)),
            3,
        );
        online.learned(1, LogPosition::new(7, 0));
        let report = online.verdict(Budget::default());
        assert_eq!(
            (report.verdict, report.methods[0], report.log),
            (Verdict::Linearizable, 1, None)
        );
    }

    #[test]
    fn log_order_that_violates_real_time_is_reported_separately() {
        let mut online = OnlineChecker::new();
        for (process, value, slot) in [(1, "1", 9), (2, "2", 4)] {
            online.invoke(process, &call("x", Action::Put(text(value))), process * 10);
            online.ok(
                process,
                Return::Done,
                Some(LogPosition::new(slot, 0)),
                process * 10 + 1,
            );
        }
        let report = online.verdict(Budget::default());
        assert_eq!(report.verdict, Verdict::Linearizable);
        assert!(report.log.is_some());
    }
}
