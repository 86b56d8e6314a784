//! The machine that never restarts, and the machines that are compared with it after every write.
//!
//! Replicas load a snapshot only after some faults. The comparisons here restore a machine all the
//! time, in the ways that are most likely to go wrong, so a bug shows in a run without any fault:
//!
//! - The checkpoint is saved only after the next write, as the engine saves it over several steps.
//! - The snapshot is loaded by a machine with an older state, as by a replica that lags.
//! - The restored machine goes on to apply the writes, because its digest may omit what its snapshot
//!   omits.
//! - A persistent machine crashes during its commits, and is opened again.

use std::collections::BTreeMap;

use synod_adapter::fact::value_hash;
use synod_adapter::workload::{Machine, Restore, Storage};

use super::applied_log::{AppliedLog, next_restore};
use super::diagnosis::{self, Difference};
use super::state_machine::StateMachineChecker;
use crate::panics::{CaughtPanic, catch_panic};
use crate::reason::FailureReason;

crate::reasons! {
    machine_invariant_broken(problem: Context, writes: Context) =
        "the state machine broke its invariant: {problem}; writes: {writes}";
    machine_commit_wrong(difference: Context, writes: Context) =
        "the state machine was opened in another state than that of its recovered commit: \
         {difference}; `commit` must store the whole checkpoint and the record atomically, and \
         nothing else may change the storage; writes: {writes}";
    machine_operation_too_large(operation: Context, bytes: Number, most: Number) =
        "the workload draws `{operation}` with {bytes} bytes, but a node refuses every operation \
         above {most}, so the state machine would never see it; split it, or raise `batch_bytes` on \
         your nodes and `Workload::max_operation_bytes`";
    machine_record_unknown() =
        "the state machine recovered a record that was never committed; `commit` must store the \
         record atomically";
    machine_reset_incomplete(difference: Context) =
        "the state machine is not empty after `reset`: {difference}";
}

/// A commit crashes after fewer than this many changes to its storage, or else when it is complete.
const CRASH_POINTS: u64 = 12;

/// What the reference machine showed at one write.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Outcome {
    /// The hash of the result.
    pub result: u64,
    /// The digest afterwards, if that state [is observed](AppliedLog::is_observed).
    pub digest: Option<u64>,
}

/// The way in which a machine has failed at the last write of a log.
pub(super) enum Symptom {
    Invariant(String),
    /// A machine differs from the reference. It holds the last snapshot that the machine has loaded.
    Differs(Option<Restore>),
    Commit(FailureReason),
    TooLarge,
    Panic(CaughtPanic),
}

impl Symptom {
    pub fn into_reason(self, log: &AppliedLog) -> FailureReason {
        let count = log.writes.len();
        match self {
            Self::Invariant(problem) => machine_invariant_broken(problem, log.list(count, None)),
            Self::Differs(restore) => diagnosis::of_difference(log, count, restore),
            Self::Commit(reason) => reason,
            Self::TooLarge => {
                let [bytes, most] = [
                    log.writes[count - 1].bytes.len(),
                    log.workload.max_operation_bytes(),
                ];
                machine_operation_too_large(log.show(count - 1), bytes as u64, most as u64)
            }
            Self::Panic(panic) => StateMachineChecker::of_panic_in(&panic, log, count),
        }
    }
}

/// The reference machine and its companions, after some prefix of a log.
pub(super) struct Reference {
    original: Machine,
    /// A machine that was restored from a snapshot of `original`, and has applied the writes since.
    restored: Machine,
    restore: Option<Restore>,
    /// The predecessor of `restored`. It stopped at `restore.at`, and loads the next snapshot.
    stale: Machine,
    persistent: Option<(Machine, Storage)>,
    next_restore: usize,
    restores: u64,
    /// [`Machine::observed_state`] by the number of writes.
    states: BTreeMap<usize, u64>,
    /// The number of writes that are applied, including one that has failed.
    pub begun: usize,
    pub outcomes: Vec<Outcome>,
}

impl Reference {
    pub fn new(log: &AppliedLog) -> Self {
        let (original, storage) = (log.replay(0), Storage::default());
        Self {
            states: [(0, original.observed_state())].into(),
            original,
            restored: log.replay(0),
            restore: None,
            stale: log.replay(0),
            persistent: Machine::open(log.workload, &storage).map(|it| (it, storage)),
            next_restore: 0,
            restores: 0,
            begun: 0,
            outcomes: Vec::new(),
        }
    }

    /// Returns [`Machine::observed_state`] of the reference after `count` writes. A sparse log has it
    /// only where it is observed or restored.
    pub fn state_after(&self, count: usize) -> u64 {
        self.states[&count]
    }

    /// Returns the machine that never restarts.
    pub const fn machine(&self) -> &Machine {
        &self.original
    }

    /// Applies and checks the writes of `log` that the machines lack.
    pub fn catch_up(&mut self, log: &AppliedLog) -> Result<(), Symptom> {
        let mut missing = self.begun..log.writes.len();
        let applied = catch_panic(|| missing.try_for_each(|count| self.apply(log, count)));
        applied.map_err(Symptom::Panic)?
    }

    fn apply(&mut self, log: &AppliedLog, count: usize) -> Result<(), Symptom> {
        self.begun += 1;
        let write = &log.writes[count];
        if write.bytes.len() > log.workload.max_operation_bytes() {
            return Err(Symptom::TooLarge);
        }
        let checkpoint = (count >= self.next_restore).then(|| self.original.checkpoint());
        let result = self.original.apply(write);
        let mut digest = None;
        if log.is_observed(count) || count + 1 >= self.next_restore {
            self.original.invariant().map_err(Symptom::Invariant)?;
            digest = Some(self.original.digest());
            self.states
                .insert(count + 1, self.original.observed_state());
        }
        self.outcomes.push(Outcome {
            result: value_hash(&result),
            digest,
        });
        let is_restoring = checkpoint.is_some();
        if let Some(checkpoint) = checkpoint {
            let snapshot = self.original.save(checkpoint);
            self.restore_from(count, &snapshot)?;
            self.crash_persistent(log, count, &snapshot)?;
        }
        let differs = self.restored.apply(write) != result
            || digest.is_some_and(|it| it != self.restored.digest())
            || (is_restoring && self.restored.observed_state() != self.state_after(count + 1));
        if differs {
            return Err(Symptom::Differs(self.restore));
        }
        match &mut self.persistent {
            Some((machine, _)) if !is_restoring => {
                let found = machine.apply(write);
                self.check_persistent_result(log, count, &found)
            }
            _ => Ok(()),
        }
    }

    /// Replaces `restored` with a machine that loads the `snapshot` of the first `count` writes.
    fn restore_from(&mut self, count: usize, snapshot: &[u8]) -> Result<(), Symptom> {
        let into = self.restore.map_or(0, |last| last.at);
        self.restore = Some(Restore { at: count, into });
        self.next_restore = next_restore(count, snapshot);
        self.restores += 1;
        let loaded = self.stale.load(snapshot);
        let loaded = loaded.filter(|it| it.observed_state() == self.state_after(count));
        let loaded = loaded.ok_or(Symptom::Differs(self.restore))?;
        self.stale = std::mem::replace(&mut self.restored, loaded);
        Ok(())
    }

    /// Commits the persistent machine's state after `count` writes, applies the next write, crashes
    /// the machine, and brings it back to that state.
    fn crash_persistent(
        &mut self,
        log: &AppliedLog,
        count: usize,
        snapshot: &[u8],
    ) -> Result<(), Symptom> {
        let Some((mut machine, storage)) = self.persistent.take() else {
            return Ok(());
        };
        let seed = value_hash(
            &[self.state_after(count), self.restores]
                .map(u64::to_le_bytes)
                .concat(),
        );
        if self.restores % 4 == 3 {
            let restore = Some(Restore {
                at: count,
                into: count,
            });
            let loaded = machine.load(snapshot);
            machine = loaded.ok_or(Symptom::Differs(restore))?;
        }
        let checkpoint = machine.checkpoint();
        self.check_persistent_result(log, count, &machine.apply(&log.writes[count]))?;
        storage.arm_crash(seed % CRASH_POINTS, seed);
        machine.commit(checkpoint, (count as u64).to_le_bytes().into());
        let storage = storage.crashed();
        drop(machine);

        let opened = Machine::open(log.workload, &storage);
        let mut machine = opened.expect("the workload is persistent");
        let mut recovered = match machine.recovered_record() {
            None => 0,
            Some(record) => decode_record(&record, count)
                .filter(|it| self.states.contains_key(it))
                .ok_or_else(|| Symptom::Commit(machine_record_unknown()))?,
        };
        if machine.observed_state() != self.state_after(recovered) {
            let difference = Difference::of_states(log, &log.replay(recovered), &machine, &[]);
            let writes = log.list(count + 1, Some((recovered, "commit")));
            return Err(Symptom::Commit(machine_commit_wrong(
                Difference::text(difference),
                writes,
            )));
        }
        if self.restores % 16 == 6 {
            machine.reset();
            recovered = 0;
            if machine.observed_state() != self.state_after(0) {
                let difference = Difference::of_states(log, &log.replay(0), &machine, &[]);
                return Err(Symptom::Commit(machine_reset_incomplete(Difference::text(
                    difference,
                ))));
            }
        }
        for at in recovered..=count {
            self.check_persistent_result(log, at, &machine.apply(&log.writes[at]))?;
        }
        self.persistent = Some((machine, storage));
        Ok(())
    }

    /// Checks the result that the persistent machine has `found` for the write after `count` others.
    fn check_persistent_result(
        &self,
        log: &AppliedLog,
        count: usize,
        found: &[u8],
    ) -> Result<(), Symptom> {
        if value_hash(found) == self.outcomes[count].result {
            return Ok(());
        }
        let write = &log.writes[count];
        let expected = log.replay(count).apply(write);
        let difference = Difference::of_results(log, write.operation(), &expected, found);
        let writes = log.list(count + 1, None);
        Err(Symptom::Commit(machine_commit_wrong(
            Difference::text(difference),
            writes,
        )))
    }
}

/// Returns the number of writes in a commit's record, if it is at most `count`.
fn decode_record(record: &[u8], count: usize) -> Option<usize> {
    let recovered = usize::try_from(u64::from_le_bytes(record.try_into().ok()?)).ok()?;
    (recovered <= count).then_some(recovered)
}
