//! The leader's record of its peers' heartbeat replies.

use std::hash::{Hash, Hasher};

use super::Replica;
use crate::ids::{NodeId, Slot};
use crate::probe::Probe;
use crate::sorted::SortedDeque;
use crate::status::{PeerHealth, PeerProgress};
use crate::streaming::StreamingStateMachine;
use crate::time::Mono;

/// The last heartbeat reply of each peer in the current leadership.
#[derive(Clone, Debug, Default)]
pub(super) struct PeerReplies {
    /// The time of each reply, and the commit index in it.
    latest: SortedDeque<NodeId, (Mono, Slot)>,
    /// The commit index that a peer must have reached to count as healthy. It is one to two maximum
    /// election timeouts old, because a peer under load never has the latest one.
    required: Slot,
    /// The next value of `required`, and when it was read.
    next_required: (Slot, Mono),
}

/// Excluded from the replica's hash, because the replies only select the target of a transfer.
impl Hash for PeerReplies {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

impl<M: StreamingStateMachine, P: Probe> Replica<M, P, M::Checkpoint> {
    /// Forgets the replies of an earlier leadership.
    pub(super) fn reset_peer_replies(&mut self, now: Mono) {
        let chosen_below = self.learner.chosen_below();
        self.peer_replies.latest.clear();
        self.peer_replies.required = chosen_below;
        self.peer_replies.next_required = (chosen_below, now);
    }

    /// Records a heartbeat reply to this leader.
    pub(super) fn record_peer_reply(&mut self, now: Mono, peer: NodeId, chosen_below: Slot) {
        let replies = &mut self.peer_replies;
        replies.latest.insert(peer, (now, chosen_below));
        if now - replies.next_required.1 >= self.config.election_max {
            replies.required = replies.next_required.0;
            replies.next_required = (self.learner.chosen_below(), now);
        }
    }

    /// The last heartbeat reply of `peer`, if this replica leads.
    pub(super) fn peer_progress(&self, now: Mono, peer: NodeId) -> Option<PeerProgress> {
        self.elector.leads()?;
        let (at, commit_index) = *self.peer_replies.latest.get(peer)?;
        Some(PeerProgress {
            age: now - at,
            commit_index,
            lag: self.learner.chosen_below().since(commit_index),
        })
    }

    pub(super) fn peer_health(&self, now: Mono, peer: NodeId) -> PeerHealth {
        let progress = self.peer_progress(now, peer);
        match progress.filter(|it| it.age <= self.config.election_max) {
            None if self.elector.leads().is_none() => PeerHealth::Unknown,
            None => PeerHealth::Silent,
            Some(it) if it.commit_index < self.peer_replies.required => PeerHealth::Lagging,
            Some(_) => PeerHealth::Healthy,
        }
    }

    /// Whether this replica leads and `peer` answers its heartbeats.
    pub(super) fn peer_answers(&self, now: Mono, peer: NodeId) -> bool {
        let health = self.peer_health(now, peer);
        matches!(health, PeerHealth::Healthy | PeerHealth::Lagging)
    }
}
