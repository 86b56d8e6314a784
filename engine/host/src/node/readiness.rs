//! Decides whether a node is ready: it has caught up, and can do its part in a quorum.
//!
//! A lag is measured in time. A number of slots says little, because a slot may hold 2 MiB.

use synod_engine::membership::Standing;
use synod_engine::status::Status;
use synod_engine::time::{Mono, Span};

/// A ready node has applied all slots that it knew to be committed this long ago.
const MAX_APPLY_LAG: Span = Span::from_millis(1000);
/// The most slots that a ready node may have left to apply.
const MAX_UNAPPLIED_SLOTS: u64 = 1024;
/// A ready node has synced all records that it appended this long ago.
const MAX_SYNC_LAG: Span = Span::from_millis(5000);

/// The reason why a node is not ready.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub(super) enum NotReadyReason {
    #[error("shutting down")]
    ShuttingDown,
    #[error("not a member")]
    NotAMember,
    #[error("repairing")]
    Repairing,
    #[error("low on space")]
    LowOnSpace,
    #[error("the disk completes no write")]
    DiskStalled,
    #[error("the state differs from a peer's")]
    Disputed,
    #[error("no leader")]
    NoLeader,
    #[error("no connection to the leader")]
    Disconnected,
    #[error("catching up")]
    CatchingUp,
}

/// The recent progress of a node.
#[derive(Debug, Default)]
pub(super) struct Readiness {
    applied: LagTracker,
    synced: LagTracker,
}

impl Readiness {
    /// Takes a sample, and returns the first obstacle. Call it several times per second.
    pub(super) fn assess(
        &mut self,
        now: Mono,
        status: &Status,
        reaches_leader: bool,
    ) -> Option<NotReadyReason> {
        let (applied, committed) = (status.applied_index, status.commit_index);
        // Without a leader, the commit index may be far too low.
        if status.leader.is_some() {
            self.applied.sample(now, applied.0, committed.0);
        }
        let appended = status.statistics.records_appended;
        self.synced.sample(
            now,
            appended.saturating_sub(status.queues.unsynced_records),
            appended,
        );
        let is_current = self.applied.is_within(now, MAX_APPLY_LAG)
            && committed.since(applied) <= MAX_UNAPPLIED_SLOTS;
        let is_member = matches!(status.standing, Standing::Voter | Standing::Learner);
        let obstacles = [
            (!is_member, NotReadyReason::NotAMember),
            (status.repair.is_some(), NotReadyReason::Repairing),
            (status.is_low_on_space, NotReadyReason::LowOnSpace),
            (
                !self.synced.is_within(now, MAX_SYNC_LAG),
                NotReadyReason::DiskStalled,
            ),
            (status.disputed_index.is_some(), NotReadyReason::Disputed),
            (status.leader.is_none(), NotReadyReason::NoLeader),
            (!reaches_leader, NotReadyReason::Disconnected),
            (!is_current, NotReadyReason::CatchingUp),
        ];
        obstacles
            .into_iter()
            .find_map(|(applies, obstacle)| applies.then_some(obstacle))
    }
}

/// Measures how far in time a position trails a goal that keeps moving.
#[derive(Debug, Default)]
struct LagTracker {
    /// A sample of the goal that the position has not reached, and its time.
    pending: Option<(u64, Mono)>,
    /// The time of the latest sample that it has reached.
    reached: Option<Mono>,
}

impl LagTracker {
    fn sample(&mut self, now: Mono, position: u64, goal: u64) {
        if let Some((_, at)) = self.pending.take_if(|(pending, _)| position >= *pending) {
            self.reached = Some(at);
        }
        if position >= goal {
            (self.pending, self.reached) = (None, Some(now));
        } else {
            self.pending.get_or_insert((goal, now));
        }
    }

    fn is_within(&self, now: Mono, lag: Span) -> bool {
        self.reached.is_some_and(|at| now - at <= lag)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns whether the position is within a second of the goal, at samples 400 ms apart.
    fn verdicts<const N: usize>(samples: [(u64, u64); N]) -> [bool; N] {
        let (mut pursuit, mut now) = (LagTracker::default(), Mono(0));
        samples.map(|(position, goal)| {
            now = now + Span::from_millis(400);
            pursuit.sample(now, position, goal);
            pursuit.is_within(now, MAX_APPLY_LAG)
        })
    }

    #[test]
    fn a_node_that_starts_behind_must_reach_the_goal() {
        assert_eq!(verdicts([(0, 9), (8, 9), (9, 9)]), [false, false, true]);
    }

    #[test]
    fn reaching_an_old_goal_is_not_enough() {
        let samples = [(0, 5), (1, 6), (2, 7), (5, 8), (8, 9)];
        assert_eq!(verdicts(samples), [false, false, false, false, true]);
    }

    #[test]
    fn a_node_may_trail_under_load_but_not_stall() {
        let samples = [
            (0, 0),
            (0, 500),
            (500, 900),
            (900, 990),
            (900, 990),
            (900, 990),
        ];
        assert_eq!(verdicts(samples), [true, true, true, true, true, false]);
    }
}
