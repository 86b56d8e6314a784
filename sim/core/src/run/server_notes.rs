//! Explains the failures of a server by its replies, and by the keys with which its file can declare them as known.

use synod_adapter::ids::Node;
use synod_adapter::time::Span;
use synod_check::checkers::filter::REPLICA_AUDIT;
use synod_check::reason::FailureReason;
use synod_check::verdict::RunFailure;
use synod_reports::fingerprint::CauseKind;
use synod_reports::record::Verdict;

use crate::world::audit_state::outage::format_nodes;
use crate::world::cluster::DynCluster;
use crate::world::machine::State;
use synod_scenario::plan::Plan;

const LOST_STORE: &str = "all data is lost: the cluster has acknowledged writes, but keeps replying that their store does not exist";

/// What has preceded a stall.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum StallAfter {
    Heal,
    /// A power loss on all replicas.
    Outage,
}

/// Adds a note to a `stall` of the `healed` replicas of `cluster`, or turns it into the loss of data that it shows.
pub(super) fn explain_stall(
    mut stall: RunFailure,
    cluster: &DynCluster<'_>,
    plan: &Plan,
    healed: &[Node],
    after: StallAfter,
) -> RunFailure {
    let platform = &cluster.config.platform;
    let period = Span(plan.heal.progress_within.0 / 2);
    if let Some(reply) = cluster.lost_store(healed, period) {
        let circumstances = match after {
            StallAfter::Heal => "after the heal",
            StallAfter::Outage => "after a power loss on all replicas",
        };
        return RunFailure::new(
            Verdict::Safety,
            stall.check,
            FailureReason::text(LOST_STORE),
        )
        .with_note(Some(format!("{circumstances}: {reply}")));
    }
    // An exit explains the stall better than any key.
    let seen = &cluster.trackers.observations;
    let has_halted = |node: &&Node| matches!(cluster.machines[**node].state, State::Halted { .. });
    let mut exits = healed
        .iter()
        .filter(has_halted)
        .filter_map(|it| Some((it, seen.exits.get(it)?)));
    if let Some((node, exit)) = exits
        .next()
        .filter(|_| stall.reason.involved().details.cause.is_none())
    {
        stall.reason = stall.reason.with_exit(CauseKind::Exit, exit);
        return stall.with_note(Some(format!("at {node}, {}", exit.reason)));
    }
    if !platform.lists_tolerated_faults
        || healed.is_empty()
        || cluster.storage_checks.unexplained_halt.as_ref().is_some()
    {
        return stall;
    }
    let note = if let Some(failure) = &seen.recovery_failure {
        let words = Vec::from_iter(failure.split_whitespace());
        Some(format!("`operator.recover` {:.300}", words.join(" ")))
    } else if seen.is_recovering {
        Some("`operator.recover` is still running".to_owned())
    } else if stall.check == REPLICA_AUDIT {
        None
    } else if healed.len() < usize::from(plan.cluster.replicas) {
        Some(format!(
            "the heal left only {}; if the server needs other replicas or an operator, set `needs` or \
             `operator.recover` in its file",
            format_nodes(healed)
        ))
    } else {
        (!platform.has_recovery_command).then(|| {
            "if the server needs an operator after an outage, set `operator.recover` in its file"
                .to_owned()
        })
    };
    stall.with_note(note)
}

/// Returns the note for a violated assertion of `node`.
pub(super) fn note_on_assertion(cluster: &DynCluster<'_>, node: Node) -> Option<String> {
    let has_disk_fault = cluster.storage_checks.injected.excuses_halt(node);
    (has_disk_fault && cluster.config.platform.lists_tolerated_faults).then(|| {
        format!(
            "{node} has had a disk fault; if that is meant to reach this assertion, list it in \
             `disk-fault-assertions`, which has {:?}",
            cluster.config.platform.disk_fault_assertions
        )
    })
}
