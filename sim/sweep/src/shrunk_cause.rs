//! Describes the faults of a shrunk failure, and groups fingerprints by cause.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use synod_check::checkers::filter::{FENCING_AUDIT, LAST_QUORUM_AUDIT};
use synod_check::verdict::linearizability::LINEARIZABILITY;
use synod_reports::record::{RunRecord, Verdict};
use synod_reports::summary::Failure;
use synod_reports::table::count;
use synod_scenario::plan::Plan;

use crate::rerecord::spec_of_reproducer;
use crate::result_folder::{SHRUNK_FILE, failure_folder};
use crate::stored_details;

/// The faults that count as one cause, because a shrunk run may keep any of them.
const CRASHES: [&str; 3] = ["power-loss", "kill", "reboot"];

/// Describes the fault that `check` injects itself, if it is an audit.
pub fn fault_of_audit(check: &str) -> Option<&'static str> {
    match check {
        LAST_QUORUM_AUDIT => Some("the audit's power loss on all replicas"),
        FENCING_AUDIT => Some("the audit's isolation of a candidate"),
        _ => None,
    }
}

/// Lists the faults of a run of `plan` that fails `check`.
fn faults_of(plan: &Plan, check: &str) -> Vec<String> {
    let mut kinds = BTreeMap::<&str, u64>::new();
    plan.faults()
        .for_each(|fault| *kinds.entry(fault.kind()).or_default() += 1);
    let mut faults = Vec::from_iter(
        kinds
            .iter()
            .map(|(kind, times)| count(*times, &format!("`{kind}` fault"))),
    );
    for (number, name) in [
        (plan.crash_points.len(), "crash point"),
        (plan.overrides.len(), "pinned decision"),
    ] {
        faults.extend((number > 0).then(|| count(number as u64, name)));
    }
    let network = &plan.network;
    for (rate, name) in [
        (network.loss, "lost"),
        (network.duplicate, "duplicated"),
        (network.corrupt, "corrupted"),
    ] {
        faults.extend((rate > 0).then(|| format!("randomly {name} messages")));
    }
    faults.extend(fault_of_audit(check).map(str::to_owned));
    faults
}

/// Returns one sentence, without its full stop, with the size and the faults of a run that fails `check`.
pub(crate) fn describe(plan: &Plan, check: &str) -> String {
    let faults = match &faults_of(plan, check)[..] {
        [] => "no injected fault".to_owned(),
        [only] => only.clone(),
        [others @ .., last] => format!("{} and {last}", others.join(", ")),
    };
    format!(
        "With {} and {}, the failure occurs with {faults}",
        count(plan.cluster.replicas.into(), "replica"),
        count(plan.workload.operations.into(), "random operation"),
    )
}

/// Returns the size of the cluster and the kinds of fault in the shrunk run of a wrong result.
fn cause_of(folder: &Path, failure: &Failure) -> Option<(u8, BTreeSet<&'static str>)> {
    let details = stored_details(folder, failure);
    let is_audit = failure.check == LAST_QUORUM_AUDIT;
    let inner_check = details.inner_check.as_ref().filter(|_| is_audit);
    if inner_check.unwrap_or(&failure.check) != LINEARIZABILITY {
        return None;
    }
    let text = crate::bounded_read::document(
        &failure_folder(folder, &failure.fingerprint).join(SHRUNK_FILE),
    )
    .ok()?;
    let plan = spec_of_reproducer(
        &text,
        &RunRecord::blank(&failure.scenario, failure.seed, Verdict::Safety),
    )?
    .plan;
    let kinds = plan.faults().map(|fault| fault.kind()).map(|kind| {
        if CRASHES.contains(&kind) {
            CRASHES[0]
        } else {
            kind
        }
    });
    Some((
        plan.cluster.replicas,
        kinds.chain(is_audit.then_some(CRASHES[0])).collect(),
    ))
}

/// Maps the fingerprint of each failure in the result `folder` to the first one with the same cause, unless that is
/// its own.
pub fn duplicates<'a>(
    folder: &Path,
    failures: impl Iterator<Item = &'a Failure>,
) -> BTreeMap<String, String> {
    let mut firsts = BTreeMap::new();
    failures
        .filter_map(|failure| {
            let first = *firsts
                .entry(cause_of(folder, failure)?)
                .or_insert(&failure.fingerprint);
            (*first != failure.fingerprint).then(|| (failure.fingerprint.clone(), first.clone()))
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use std::fs;

    use synod_reports::tally::failure_of;

    use super::*;

    #[test]
    fn failures_are_grouped_by_their_shrunk_faults() {
        let folder = tempfile::tempdir().unwrap();
        let failures = [
            (
                LAST_QUORUM_AUDIT,
                "a wrong result (linearizability): stale",
                "",
            ),
            (LINEARIZABILITY, "stale", "[[step]]\nreboot = 'r1'"),
            (
                LINEARIZABILITY,
                "never written",
                "[[step]]\nhold = '1s'\npause = 'r1'",
            ),
        ]
        .map(|(check, message, steps)| {
            let mut record = RunRecord::blank("s", 0, Verdict::Safety);
            record.fail(Verdict::Safety, check, message);
            let failure = failure_of(&record);
            let own = failure_folder(folder.path(), &failure.fingerprint);
            fs::create_dir_all(&own).unwrap();
            fs::write(
                own.join(SHRUNK_FILE),
                format!("format = 1\ntitle = 't'\nwhy = 'w'\n[workload]\n{steps}"),
            )
            .unwrap();
            failure
        });
        let name = |index: usize| failures[index].fingerprint.clone();
        assert_eq!(
            duplicates(folder.path(), failures.iter()),
            [(name(1), name(0))].into()
        );
    }
}
