//! Finds out why two machines that have applied the same writes differ.
//!
//! Each experiment replays the log on new machines, and adds one suspect to the experiment before it.
//! The first that shows a difference names the cause.

use synod_adapter::workload::{Machine, Operation, OperationKind, Restore};

use super::applied_log::AppliedLog;
use super::{determinism, releases, rules};
use crate::reason::FailureReason;

crate::reasons! {
    machine_rejects_snapshot(writes: Context) =
        "the state machine's `load` rejects the bytes that its `save` has written; writes: {writes}";
    machine_snapshot_incomplete(difference: Context, writes: Context) =
        "the state machine loses state between `save` and `load`, as if a field were missing from \
         its snapshot: after a restore, {difference}; writes: {writes}";
    machine_checkpoint_shared(difference: Context, writes: Context) =
        "the state machine's clone or checkpoint shares state with the original, so a later write \
         changes the snapshot: after a restore, {difference}; writes: {writes}";
    machine_restore_merges(difference: Context, writes: Context) =
        "the state machine's `load` merges the snapshot into its old state, instead of replacing \
         that: after a restore, {difference}; writes: {writes}";
    machines_differ(writes: Context) =
        "the state machine is not deterministic: two instances differed after the same writes, but \
         not when those were repeated; look for a clock, random numbers, global state or a read \
         that changes the state; \
         writes: {writes}";
}

/// The number of restore points that are tried for a wrong read.
const RESTORES_TRIED: usize = 64;

/// An observation in which a machine differs from the reference.
pub(super) struct Difference(pub String);

impl Difference {
    /// Compares two results of `operation`.
    pub fn of_results(
        log: &AppliedLog,
        operation: Operation<'_>,
        expected: &[u8],
        found: &[u8],
    ) -> Option<Self> {
        (expected != found).then(|| {
            let [expected, found] = log.workload.show_difference(operation, [expected, found]);
            let operation = log.workload.show(operation);
            Self(format!(
                "`{operation}` returns `{found}` instead of `{expected}`"
            ))
        })
    }

    /// Compares the results of the audit reads and of further `reads`, and then the digests.
    pub fn of_states(
        log: &AppliedLog,
        expected: &Machine,
        found: &Machine,
        reads: &[Vec<u8>],
    ) -> Option<Self> {
        let mut reads = reads.iter().chain(expected.audit_reads());
        let of_reads = reads.find_map(|read| {
            let operation = Operation::new(OperationKind::Read, read);
            Self::of_results(log, operation, &expected.read(read), &found.read(read))
        });
        let of_digests = || (expected.digest() != found.digest()).then_some("its digest differs");
        of_reads.or_else(|| of_digests().map(|it| Self(it.to_owned())))
    }

    /// Returns the machine that a snapshot of `expected` has given, if it is in that state.
    pub fn of_loaded(
        log: &AppliedLog,
        expected: &Machine,
        loaded: Option<Machine>,
        reads: &[Vec<u8>],
    ) -> Result<Machine, Self> {
        let loaded = loaded.ok_or_else(|| Self("`load` rejects the snapshot".to_owned()))?;
        Self::of_states(log, expected, &loaded, reads).map_or(Ok(loaded), Err)
    }

    /// Returns the description of a difference, which a machine that is not deterministic may not repeat.
    pub fn text(difference: Option<Self>) -> String {
        difference.map_or_else(|| "it differs at times".to_owned(), |it| it.0)
    }
}

/// The way in which an experiment restores a machine.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Experiment {
    /// An empty machine loads a snapshot that was saved at once.
    Plain,
    /// The checkpoint is saved after the next write.
    LateSave,
    /// The machine that loads the snapshot has an older state.
    IntoOldState,
}

/// Explains why a machine differs from the reference within the first `count` writes. `restore` is the
/// last snapshot that it has loaded.
pub(super) fn of_difference(
    log: &AppliedLog,
    count: usize,
    restore: Option<Restore>,
) -> FailureReason {
    determinism::compare(&log.prefix(count))
        .map(|(_, reason)| reason)
        .or_else(|| of_restore(log, count, restore?, &[]))
        .or_else(|| of_rules(&log.prefix(count)))
        .unwrap_or_else(|| machines_differ(log.list(count, None)))
}

/// Explains why `read` has had another result than the reference's after `count` writes.
pub(super) fn of_read(log: &AppliedLog, count: usize, read: &[u8]) -> FailureReason {
    let mut log = log.prefix(count);
    log.reads = [read.to_vec()].into();
    let mut restores = (0..=count).rev().take(RESTORES_TRIED);
    let restore = |at| of_restore(&log, count, Restore { at, into: at / 2 }, &log.reads);
    (determinism::compare(&log).or_else(|| rules::of_reads(&log)))
        .map(|(_, reason)| reason)
        .or_else(|| restores.find_map(restore))
        .or_else(|| of_rules(&log))
        .unwrap_or_else(|| machines_differ(log.list(count, None)))
}

fn of_rules(log: &AppliedLog) -> Option<FailureReason> {
    let tests = [rules::of_reads, rules::of_snapshots, releases::compare];
    tests
        .iter()
        .find_map(|test| test(log))
        .map(|(_, reason)| reason)
}

fn of_restore(
    log: &AppliedLog,
    count: usize,
    restore: Restore,
    reads: &[Vec<u8>],
) -> Option<FailureReason> {
    use Experiment::{IntoOldState, LateSave, Plain};
    let mut experiments = [Plain, LateSave, IntoOldState].into_iter();
    experiments.find_map(|experiment| experiment.run(log, count, restore, reads))
}

impl Experiment {
    fn run(
        self,
        log: &AppliedLog,
        count: usize,
        Restore { at, into }: Restore,
        reads: &[Vec<u8>],
    ) -> Option<FailureReason> {
        let mut source = log.replay(at);
        let checkpoint = source.checkpoint();
        let mut shown = at;
        if let Some(next) = log.writes.get(at).filter(|_| self == Self::LateSave) {
            source.apply(next);
            shown += 1;
        }
        let into = if self == Self::IntoOldState { into } else { 0 };
        let writes = |count: usize| log.list(count.max(shown), Some((at, "snapshot")));
        let loader = log.replay(into.min(log.writes.len()));
        let Some(mut restored) = loader.load(&source.save(checkpoint)) else {
            return Some(machine_rejects_snapshot(writes(at)));
        };
        let mut original = log.replay(at);
        let of_states = Difference::of_states(log, &original, &restored, reads);
        let mut later = (at..).zip(log.writes.get(at..count).unwrap_or_default());
        let (Difference(difference), count) = of_states.map(|it| (it, at)).or_else(|| {
            later.find_map(|(index, write)| {
                let (expected, found) = (original.apply(write), restored.apply(write));
                let difference = Difference::of_results(log, write.operation(), &expected, &found)
                    .or_else(|| Difference::of_states(log, &original, &restored, reads));
                Some((difference?, index + 1))
            })
        })?;
        let reason = match self {
            Self::Plain => machine_snapshot_incomplete,
            Self::LateSave => machine_checkpoint_shared,
            Self::IntoOldState => machine_restore_merges,
        };
        Some(reason(difference, writes(count)))
    }
}
