//! Collects the replica's [`Status`].

use std::hash::{Hash, Hasher};

use super::Replica;
use crate::ids::Slot;
use crate::membership::MemberId;
use crate::probe::Probe;
use crate::roles::elector::ElectionState;
use crate::roles::proposer::Phase;
use crate::status::{
    DownloadProgress, HaltCause, PeerStatus, QueueDepths, RepairStatus, Role, SnapshotStatus,
    Statistics, Status,
};
use crate::streaming::StreamingStateMachine;
use crate::time::{Mono, Now};

/// The counters of this boot.
#[derive(Clone, Debug, Default)]
pub(super) struct Counters(pub(super) Statistics);

/// Excluded from the replica's hash, because no decision depends on a counter.
impl Hash for Counters {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

impl<M: StreamingStateMachine, P: Probe> Replica<M, P, M::Checkpoint> {
    /// Returns the replica's state for monitoring.
    #[must_use]
    pub fn status(&self, now: Now) -> Status {
        let membership = self.members.current().clone();
        let others = membership.members();
        let others = others.filter(|member| *member != self.members.me());
        let mut peers: Vec<_> = others.map(|it| self.peer_status(now.mono, it)).collect();
        peers.sort_by_key(|peer| peer.member);
        let lease_end = self.lease_end().filter(|end| now.mono < *end);
        Status {
            member: self.members.me(),
            standing: self.standing(),
            role: match self.elector.state() {
                ElectionState::Following => Role::Follower,
                ElectionState::Canvassing { .. } if !self.may_start_pre_vote() => Role::Follower,
                ElectionState::Canvassing { .. } => Role::PreCandidate,
                ElectionState::Campaigning(_) => Role::Candidate,
                ElectionState::Leading(_) => Role::Leader,
            },
            promised: self.acceptor.promised(),
            leader: self.elector.leader(),
            transfer_target: self.transfer.and_then(|transfer| transfer.target),
            lease_left: lease_end.map(|end| end - now.mono),
            membership,
            commit_index: self.chosen_log.target(),
            applied_index: self.executor.applied_below(),
            first_slot: self.chosen_log.first(),
            peers,
            queues: self.queue_depths(),
            snapshots: self.snapshot_status(),
            repair: self.repair.as_ref().map(|repair| RepairStatus {
                target: repair.target.map(|(_, below)| below),
            }),
            is_low_on_space: self.is_low_on_space(),
            verified_index: self.digests.verified,
            disputed_index: self.digests.disputed,
            statistics: Statistics {
                records_appended: self.outbox.last_record().0,
                ..self.statistics.0
            },
        }
    }

    /// The reason for this replica's halt, if [`Halt`](crate::io::Halt) has no variant for it.
    #[must_use]
    pub const fn halt_cause(&self) -> Option<HaltCause> {
        self.halt_cause
    }

    /// The applied index and the state machine, unless the state is disputed.
    pub(crate) fn applied_state(&self) -> Option<(Slot, &M)> {
        let state = (self.executor.applied_below(), self.executor.machine());
        (!self.digests.is_disputed()).then_some(state)
    }

    fn peer_status(&self, now: Mono, member: MemberId) -> PeerStatus {
        let (node, profile) = (member.node, self.profiles.of(member.node));
        PeerStatus {
            member,
            is_voter: self.members.current().voters.contains(&member),
            health: self.peer_health(now, node),
            progress: self.peer_progress(now, node),
            priority: self.profiles.priority(node),
            may_lead: self.profiles.may_lead(node),
            data: profile.map(|it| it.data.clone()).unwrap_or_default(),
            payload: profile.map_or(0, |it| it.payload),
        }
    }

    fn queue_depths(&self) -> QueueDepths {
        QueueDepths {
            commands: self.proposer.queued(),
            proposals: match self.proposer.phase() {
                Phase::Leading(lead) => lead.proposal_count(),
                Phase::Idle | Phase::Recovering(_) => 0,
            },
            awaiting_reply: self.pending_commands.waiting.len(),
            reads: self.reads.queue.len() + self.replica_reads.len(),
            unsynced_records: self.outbox.unsynced_records(),
        }
    }

    pub(super) fn snapshot_status(&self) -> SnapshotStatus {
        let download = self.snapshots.download.as_ref();
        SnapshotStatus {
            newest: self.snapshots.durable.back().map(|it| it.name.below),
            writing: self.pending_snapshot_index(),
            download: download.map(|download| DownloadProgress {
                below: download.name.below,
                received_bytes: download.received,
                total_bytes: download.name.length,
            }),
        }
    }
}
