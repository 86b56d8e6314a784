//! Decides which milestones a run reports.
//!
//! A milestone shows what the scenario has exercised. The heal impairs the replicas outside the
//! core, and later checks send requests of their own. A milestone that either could cause therefore
//! counts only in the fault phase. The forks of audits never count.

use std::collections::BTreeMap;

use synod_check::verdict::TestOracle;
use synod_reports::Family::{Always, Knob, Sometimes};
use synod_reports::warnings::{ALWAYS_REFUSED, LEADER_STALL, LOW_NEXT_INDEX, MISSED_GRACE};
use synod_scenario::fault::NonCoreFault;
use synod_scenario::planned_knobs;

use super::state::Run;
use crate::world::counters::Milestone;

/// The count of each milestone, in the order of [`Milestone::ALL`].
pub(super) type MilestoneCounts = [u64; Milestone::ALL.len()];

impl<J: TestOracle> Run<J> {
    pub(super) fn milestone_counts(&self) -> MilestoneCounts {
        std::array::from_fn(|index| self.world.milestones(Milestone::ALL[index]))
    }

    /// Returns the nonzero counts for the run's record by name, and those of assertions and warnings.
    pub(super) fn reported_milestones(&self) -> BTreeMap<String, u64> {
        let has_outsiders = self.recovery.healed.len() < usize::from(self.plan.cluster.replicas);
        let impairment = has_outsiders.then_some(self.plan.heal.others);
        let count = |milestone: Milestone| match &self.recovery.milestones_at_heal {
            Some(counts) if !counts_after_heal(milestone, impairment) => counts[milestone as usize],
            _ => self.world.milestones(milestone),
        };
        let reached = Milestone::ALL.iter().filter(|it| count(**it) > 0);
        let cluster = self.world.cluster();
        let tracker = &cluster.trackers.sometimes;
        let sometimes = tracker.counts.iter().map(|it| (Sometimes, it));
        let assertions = sometimes.chain(tracker.always_counts.iter().map(|it| (Always, it)));
        let seen = cluster.trackers.observations.counts.iter();
        let warnings = [
            (
                LOW_NEXT_INDEX,
                cluster.instrumentation.logs.low_next_indexes,
            ),
            (MISSED_GRACE, cluster.trackers.missed_graces),
            (LEADER_STALL, cluster.trackers.stalls.warnings),
            (ALWAYS_REFUSED, cluster.clients.permanent_refusals()),
        ];
        let warnings = warnings.into_iter().filter(|(_, times)| *times > 0);
        let answers = cluster.clients.transactions().into_iter().flat_map(|log| {
            cluster.membership.log.founders().iter().map(|node| {
                let count = log.answered.get(node).copied().unwrap_or(0);
                (
                    Sometimes.key(&format!("{node} serves a transaction")),
                    count,
                )
            })
        });
        reached
            .map(|it| (it.name().to_owned(), count(*it)))
            .chain(assertions.map(|(family, (name, held))| (family.key(name), *held)))
            .chain(seen.flat_map(|(family, counts)| {
                counts
                    .iter()
                    .map(|(name, count)| (family.key(name), *count))
            }))
            .chain(planned_knobs(&self.plan).map(|name| (Knob.key(name), 0)))
            .chain(cluster.trackers.situations.markers())
            .chain(answers)
            .chain(warnings.map(|(key, times)| (key.to_owned(), times)))
            .collect()
    }
}

/// Returns whether only the scenario can cause `milestone` after a heal that leaves some replicas
/// with `impairment`.
fn counts_after_heal(milestone: Milestone, impairment: Option<NonCoreFault>) -> bool {
    use Milestone as M;
    match milestone {
        // The late results of a crash, a disk fault or an operator's command.
        M::Rejoined
        | M::RestartDuringLease
        | M::TornTailCut
        | M::RecoveredWithLog
        | M::StateResumed
        | M::StaleMessageDelivered
        | M::Halted
        | M::StayedHalted
        | M::FellBack
        | M::DamageFound
        | M::Repaired
        | M::LostVoteRepaired
        | M::RepairedAcrossChange
        | M::StateDisputed
        | M::ChangeCompleted
        | M::StaleChangeSent
        | M::LeaderRemoved
        | M::LearnerPromoted
        | M::DisjointChange
        | M::MemberDismissed
        | M::LeaseReleasedForChange
        | M::LeadershipTransferred => true,
        // A replica that runs with cut links falls behind.
        M::SnapshotInstalled | M::InstalledBeforeVotes | M::ConfigurationFromSnapshot => {
            impairment.is_none_or(|it| it == NonCoreFault::Gone)
        }
        // The impaired replica may be the leader, or the source of a snapshot.
        M::LeaderChanged
        | M::Campaigned
        | M::Elected
        | M::TwoLeadersAlive
        | M::LeaseReleased
        | M::PrepareDuringLease
        | M::HandoverStarted
        | M::HandoverTimedOut
        | M::LeaderChangedDuringChange
        | M::StopRecovered
        | M::StopVoided
        | M::TransferResumed => impairment.is_none(),
        // The requests of the checks reach these.
        M::FollowerRead
        | M::StaleRead
        | M::LeaseRead
        | M::StateVerified
        | M::ClientRetried
        | M::ClientDuplicated
        | M::UnknownOutcome
        | M::DefiniteRefusal
        | M::SessionReopened => false,
    }
}
