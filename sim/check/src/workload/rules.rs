//! Calls a machine in the ways that the traits allow and a real node uses, but that few runs reach.

use synod_adapter::fact::value_hash;
use synod_adapter::workload::{Machine, Operation, OperationKind, Raise, Write, display_bytes};

use super::applied_log::{AppliedLog, Finding, next_restore};
use super::diagnosis::Difference;
use super::drawn_log::CLUSTER_VERSION;
use super::state_machine::StateMachineChecker;
use crate::checkers::signal::CheckResult;
use crate::panics::catch_panic;
use crate::reason::FailureReason;

crate::reasons! {
    machine_read_changes_state(read: Context, difference: Context, writes: Context) =
        "the state machine changes its state in a read, which only one replica runs: after {read}, \
         {difference}; writes: {writes}";
    machine_breaks_rule(rule: Cause, difference: Context, writes: Context) =
        "the state machine breaks a rule of its trait: {rule}, but {difference}; writes: {writes}";
}

const READS_MATCH_SNAPSHOT: &str = "a read must depend only on the saved state, and not on an outdated \
    cache, so a restored machine must give the same answers";
const LOAD_DROPS_CACHES: &str = "`load` must not keep a cache or other data of the old state";
const LOAD_TAKES_ANY_PARTS: &str = "`load` must take the bytes in parts of any size, empty ones \
    included, while the old state applies writes";
const LOAD_KEEPS_CURRENT: &str =
    "a `load` whose result is dropped must leave the current state as it is";
const LOAD_TAKES_ANY_BYTES: &str = "`load` must return `None` for truncated or corrupt bytes";
const SAVE_RESTARTS: &str =
    "`save` must start again at piece 0, as it does after a failed disk write";
const RAISE_REPEATS: &str =
    "`raise_version` must ignore version 2, and a version that it has reached";
const TAKES_ANY_OPERATION: &str =
    "an invalid operation must get a result, because any client can send one";

/// Compares a machine that answers reads after every write with one that only applies the writes.
pub(super) fn of_reads(log: &AppliedLog) -> Option<Finding> {
    let (mut busy, mut quiet) = (log.replay(0), log.replay(0));
    log.find(|index, write| {
        let fail = |read: String, difference: Option<Difference>| {
            difference.map_or(Ok(()), |it| {
                Err(machine_read_changes_state(
                    read,
                    it.0,
                    log.list(index + 1, None),
                ))
            })
        };
        if write.raise.is_none() {
            _ = busy.frees_space(&write.bytes);
        }
        let (expected, found) = (quiet.apply(write), busy.apply(write));
        let mut difference = Difference::of_results(log, write.operation(), &expected, &found);
        if index + 1 == log.writes.len() {
            difference =
                difference.or_else(|| Difference::of_states(log, &quiet, &busy, &log.reads));
        }
        fail(
            "calls of `read`, `digest` and `frees_space`".to_owned(),
            difference,
        )?;
        let Some(digest) = log.is_observed(index).then(|| busy.digest()) else {
            return Ok(());
        };
        let mut reads = busy.audit_reads().iter().chain(&*log.reads);
        let Some(read) = reads.find(|read| (busy.read(read), busy.digest()).1 != digest) else {
            return Ok(());
        };
        let read = log.workload.show(Operation::new(OperationKind::Read, read));
        fail(
            format!("`{read}`"),
            Some(Difference("its digest differs".to_owned())),
        )
    })
}

/// Saves and loads a machine at intervals, and sends unusual calls to the copies.
pub(super) fn of_snapshots(log: &AppliedLog) -> Option<Finding> {
    let (mut machine, mut restore_at) = (log.replay(0), 0);
    let mut older = (0, log.replay(0));
    log.find(|index, write| {
        machine.apply(write);
        let count = index + 1;
        if index < restore_at && count < log.writes.len() {
            return Ok(());
        }
        let snapshot = machine.snapshot();
        restore_at = next_restore(index, &snapshot);
        let seed = value_hash(&write.id.to_le_bytes()) as usize;
        let trial = Trial {
            log,
            count,
            machine: &machine,
            snapshot,
            seed,
        };
        let copy = trial.load(READS_MATCH_SNAPSHOT, || log.replay(0).load(&trial.snapshot))?;
        older = (count, trial.load_into(&mut older.1, &log.writes[older.0])?);
        trial.save_again()?;
        trial.misuse(copy)
    })
}

/// The state after `count` writes.
struct Trial<'a> {
    log: &'a AppliedLog,
    count: usize,
    machine: &'a Machine,
    snapshot: Vec<u8>,
    /// Depends on the last write, so that it survives the removal of others.
    seed: usize,
}

impl Trial<'_> {
    /// Loads the snapshot into an `older` machine, which has answered the reads and applies `next` meanwhile.
    fn load_into(&self, older: &mut Machine, next: &Write) -> Result<Machine, FailureReason> {
        self.log
            .reads
            .iter()
            .for_each(|read| drop(older.read(read)));
        let loaded = self.load(LOAD_DROPS_CACHES, || older.load(&self.snapshot))?;
        let length = self.snapshot.len();
        let small: Vec<_> = (0..length)
            .step_by(1 + self.seed % 7 + length / 256)
            .collect();
        let next = next.raise.is_none().then_some(next);
        for (ends, write) in [
            (&[][..], None),
            (&[length], None),
            (&small, None),
            (&[length / 2], next),
        ] {
            self.load(LOAD_TAKES_ANY_PARTS, || {
                older.load_in_parts(&self.snapshot, ends, write)
            })?;
        }
        Ok(loaded)
    }

    fn save_again(&self) -> CheckResult {
        for pieces in [1 + self.seed as u64 % 3, u64::MAX] {
            let bytes = || self.machine.save_again(self.machine.checkpoint(), pieces);
            self.load(SAVE_RESTARTS, || self.log.replay(0).load(&bytes()))?;
        }
        Ok(())
    }

    /// Passes corrupt snapshots, repeated raises and invalid operations to a `copy` of the machine.
    fn misuse(&self, mut copy: Machine) -> CheckResult {
        let (mut flipped, at) = (
            self.snapshot.clone(),
            (self.seed >> 3) % self.snapshot.len().max(1),
        );
        flipped
            .iter_mut()
            .skip(at)
            .take(1)
            .for_each(|it| *it ^= 1 << (self.seed % 8));
        for bytes in [
            &self.snapshot[..at],
            &[],
            &flipped,
            &self.log.replay(0).snapshot(),
        ] {
            self.call(LOAD_TAKES_ANY_BYTES, "", || drop(copy.load(bytes)))?;
        }
        copy = self.load(LOAD_KEEPS_CURRENT, || Some(copy))?;

        let writes = &self.log.writes[..self.count];
        let is_raised = writes
            .iter()
            .any(|it| matches!(it.raise, Some(Raise::Cluster(_))));
        for version in [2].into_iter().chain(is_raised.then_some(CLUSTER_VERSION)) {
            copy.apply(&Write::of_raise(Raise::Cluster(version)));
        }
        copy = self.load(RAISE_REPEATS, || Some(copy))?;

        let last = &writes[self.count - 1].bytes;
        let free_slots = writes.iter().map(|it| it.position.0 + 1).max().unwrap_or(0)..;
        for (slot, bytes) in free_slots.zip([&[], &last[..self.seed % last.len().clamp(1, 64)]]) {
            let input = format!("for the bytes \"{}\", ", display_bytes(bytes));
            self.call(TAKES_ANY_OPERATION, &input, || {
                copy.try_operation(slot, bytes)
            })?;
        }
        Ok(())
    }

    /// Requires that `load` gives a machine in this state.
    fn load(
        &self,
        rule: &str,
        load: impl FnOnce() -> Option<Machine>,
    ) -> Result<Machine, FailureReason> {
        let loaded = self.call(rule, "", load)?;
        Difference::of_loaded(self.log, self.machine, loaded, &self.log.reads)
            .map_err(|Difference(it)| self.broken(rule, format!("afterwards {it}")))
    }

    /// Requires that `call` does not panic.
    fn call<T>(
        &self,
        rule: &str,
        input: &str,
        call: impl FnOnce() -> T,
    ) -> Result<T, FailureReason> {
        catch_panic(call).map_err(|panic| {
            let reason = StateMachineChecker::of_panic(&panic, None);
            let text = reason.map_or_else(|| panic.to_string(), |it| it.to_string());
            self.broken(rule, format!("{input}{text}"))
        })
    }

    fn broken(&self, rule: &str, difference: String) -> FailureReason {
        machine_breaks_rule(
            FailureReason::text(rule),
            difference,
            self.log.list(self.count, None),
        )
    }
}
