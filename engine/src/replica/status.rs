//! What a replica tells its host about itself: its [`Status`], its notifications and its state.

use super::Replica;
use super::paxos::notifications::ReportedState;
use super::prelude::*;
use crate::io::Unsupported;
use crate::status::{PeerStatus, QueueDepths, Role, SnapshotStatus, Statistics, Status};

impl<M: StreamingStateMachine, P: Probe> Replica<M, P, M::Checkpoint> {
    /// Returns the replica's state for monitoring.
    #[must_use]
    pub fn status(&self, now: Now) -> Status {
        let membership = self.core.members.current().clone();
        let others = membership.members();
        let others = others.filter(|member| *member != self.core.members.me());
        let mut peers: Vec<_> = others.map(|it| self.peer_status(now.mono, it)).collect();
        peers.sort_by_key(|peer| peer.member);
        let lease_end = self.lease_end().filter(|end| now.mono < *end);
        Status {
            member: self.core.members.me(),
            standing: self.standing(),
            role: match self.core.elector.state() {
                ElectionState::Following => Role::Follower,
                ElectionState::Canvassing { .. } if !self.eras.may_start_pre_vote(&self.core) => {
                    Role::Follower
                }
                ElectionState::Canvassing { .. } => Role::PreCandidate,
                ElectionState::Campaigning(_) => Role::Candidate,
                ElectionState::Leading(_) => Role::Leader,
            },
            promised: self.core.promised(),
            leader: self.core.elector.leader(),
            transfer_target: self.handover.target(),
            lease_left: lease_end.map(|end| end - now.mono),
            membership,
            commit_index: self.core.chosen_log.target(),
            applied_index: self.applied(),
            first_slot: self.core.chosen_log.first(),
            peers,
            queues: self.queue_depths(),
            snapshots: SnapshotStatus {
                newest: self.snapshots.newest(),
                writing: self.snapshots.pending(),
                download: self.downloads.progress(),
            },
            repair: self.repair.status(),
            is_low_on_space: self.is_low_on_space(),
            reservation: self.reservation(),
            lacks_space: self.lacks_space(),
            verified_index: self.digests.verified(),
            disputed_index: self.digests.disputed(),
            statistics: Statistics {
                records_appended: self.core.outbox.last_record().0,
                ..self.core.statistics.0
            },
        }
    }

    fn peer_status(&self, now: Mono, member: MemberId) -> PeerStatus {
        let (node, profile) = (member.node, self.profiles.of(member.node));
        PeerStatus {
            member,
            is_voter: self.core.members.current().voters.contains(&member),
            health: self.followers.health(now, node, &self.core),
            progress: self.followers.of(now, node, &self.core),
            priority: self.profiles.priority(node),
            may_lead: self.profiles.may_lead(node),
            data: profile.map(|it| it.data.clone()).unwrap_or_default(),
            payload: profile.map_or(0, |it| it.payload),
            max_version: self.greetings.of(node).map(|it| *it.hello.versions.end()),
            max_machine_version: self.greetings.max_machine_version(node),
            first_machine_version: self.greetings.first_machine_version(node),
        }
    }

    fn queue_depths(&self) -> QueueDepths {
        QueueDepths {
            commands: self.core.proposer.queued(),
            proposals: match self.core.proposer.phase() {
                Phase::Leading(lead) => lead.proposal_count(),
                Phase::Idle | Phase::Recovering(_) => 0,
            },
            awaiting_reply: self.commands.len(),
            reads: self.reads.len() + self.replica_reads.len(),
            unsynced_records: self.core.outbox.unsynced_records(),
        }
    }

    /// Removes and returns the notifications since the last call. A caller that uses transfers,
    /// policies or digests does this after each step.
    pub fn drain_notifications(&mut self) -> impl Iterator<Item = Notification> {
        let (leads, applied) = (self.core.leads(), self.applied());
        let state = ReportedState {
            leads,
            recovered: leads.filter(|_| self.core.recovered_end() <= Some(applied)),
            leader: self.core.elector.leader(),
            era: self.core.members.era(),
            standing: Some(self.standing()),
            snapshot: self.snapshots.newest(),
            is_low_on_space: self.is_low_on_space(),
            is_repairing: self.repair.is_running(),
        };
        let epoch = self.core.members.current().epoch;
        self.core.notifications.drain(state, epoch)
    }

    /// The reason for this replica's halt, if [`Halt`] has no variant for it.
    #[must_use]
    pub const fn halt_cause(&self) -> Option<HaltCause> {
        self.core.halt_cause
    }

    /// The committed command that this version cannot decode, after a halt with
    /// [`Halt::Foreign`].
    #[must_use]
    pub const fn unsupported(&self) -> Option<Unsupported> {
        self.unsupported
    }

    /// The replica's election state.
    pub const fn election_state(&self) -> ElectionState {
        self.core.elector.state()
    }

    /// The state machine, as of the applied index.
    pub const fn machine(&self) -> &M {
        self.executor.machine()
    }

    /// The state machine, for changes that do not affect the replicated state.
    pub(crate) const fn machine_mut(&mut self) -> &mut M {
        self.executor.machine_mut()
    }

    /// The applied index and the state machine, unless the state is disputed.
    pub(crate) fn applied_state(&self) -> Option<(Slot, &M)> {
        let state = (self.applied(), self.executor.machine());
        (!self.digests.is_disputed()).then_some(state)
    }

    /// Starts a comparison of the state digests at this replica's applied index.
    pub fn compare_digests(&mut self, now: Now, fx: &mut Effects) {
        self.digests
            .take(now.mono, &self.executor, &mut self.core, fx);
    }

    /// Injects a fault. See [`Node::corrupt_state`](crate::node::Node::corrupt_state).
    pub fn corrupt_state(&mut self, corrupt: impl FnOnce(&mut M)) {
        corrupt(self.executor.machine_mut());
    }
}
