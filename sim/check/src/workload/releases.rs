//! Compares a machine with its previous release, up to the first raise that the previous release lacks.
//!
//! Until then, a cluster mixes the two, replays the log of either with the other, and can be rolled back.

use synod_adapter::workload::{DynWorkload, Machine, Raise};

use super::applied_log::{AppliedLog, Finding, next_restore};
use super::diagnosis::Difference;
use crate::checkers::signal::CheckResult;
use crate::reason::FailureReason;

crate::reasons! {
    machine_rule_changed(version: Number, difference: Context, writes: Context) =
        "the state machine has changed a rule without a new machine version: under version \
         {version}, compared with the previous release, {difference}; add a version to \
         `machine_versions`, and keep the old behaviour until `raise_machine_version`; writes: {writes}";
    machine_format_changed(version: Number, direction: Cause, difference: Context, writes: Context) =
        "the state machine has changed its snapshots without a new machine version: under version \
         {version}, after {direction}, {difference}; load the old format, and save it until \
         `raise_machine_version`; writes: {writes}";
    machine_versions_invalid(current: Context) =
        "the state machine declares the machine versions {current}; it needs at least one, and they \
         count from 1";
    machine_versions_disjoint(current: Context, previous: Context) =
        "the state machine's versions {current} cannot follow the previous release's {previous}: they \
         must include the newest of those, and none that it has dropped";
}

/// Checks that the declared versions allow a rolling upgrade.
pub(super) fn check_versions(workload: &'static dyn DynWorkload) -> CheckResult {
    let current = Machine::new(workload).versions();
    if current.is_empty() || current.contains(&0) {
        return Err(machine_versions_invalid(format!("{current:?}")));
    }
    match Machine::previous(workload).map(|it| it.versions()) {
        Some(previous)
            if !current.contains(previous.end()) || current.start() < previous.start() =>
        {
            Err(machine_versions_disjoint(
                format!("{current:?}"),
                format!("{previous:?}"),
            ))
        }
        _ => Ok(()),
    }
}

/// Applies `log` to both releases. At intervals, each continues from the snapshot of the other.
pub(super) fn compare(log: &AppliedLog) -> Option<Finding> {
    let (mut previous, mut current) = (Machine::previous(log.workload)?, log.replay(0));
    let (mut version, shared) = (*current.versions().start(), *previous.versions().end());
    let mut restore_at = 0;
    log.find(|index, write| {
        if let Some(Raise::Machine(raised)) = write.raise {
            version = raised;
        }
        if version > shared {
            return Ok(());
        }
        let (version, writes) = (u64::from(version), || log.list(index + 1, None));
        let (expected, found) = (previous.apply(write), current.apply(write));
        let restores = index >= restore_at || index + 1 == log.writes.len();
        let mut difference = Difference::of_results(log, write.operation(), &expected, &found);
        if difference.is_none() && (restores || log.is_observed(index)) {
            difference = Difference::of_states(log, &previous, &current, &[]);
        }
        if let Some(Difference(difference)) = difference {
            return Err(machine_rule_changed(version, difference, writes()));
        }
        if restores {
            let load = |into: &Machine, snapshot: &[u8], direction: &str| {
                Difference::of_loaded(log, into, into.load(snapshot), &[]).map_err(|it| {
                    machine_format_changed(version, FailureReason::text(direction), it.0, writes())
                })
            };
            let (old, new) = (previous.snapshot(), current.snapshot());
            current = load(
                &current,
                &old,
                "an upgrade from a snapshot of the previous release",
            )?;
            previous = load(
                &previous,
                &new,
                "a rollback from a snapshot of this release",
            )?;
            restore_at = next_restore(index, &new);
        }
        Ok(())
    })
}
