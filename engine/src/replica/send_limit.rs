//! The per-peer send limit.
//!
//! A quorum can commit much faster than a slow peer receives, so the window alone does not bound the
//! accepts that queue on that peer's link. With `peer_window`, the leader withholds new accepts from
//! a peer that has that many unanswered. The peer fetches those slots by catch-up, at its own pace.
//! Retransmissions ignore the limit, so a quorum that needs the peer still gets it.

use std::collections::VecDeque;

use super::Replica;
use crate::contract;
use crate::effects::{Destination, Effects};
use crate::ids::{NodeId, Slot};
use crate::message::Message;
use crate::probe::Probe;
use crate::sorted::SortedDeque;
use crate::streaming::StreamingStateMachine;

/// The accepts that may still be on the link to each peer, oldest first: the slot, and the latest
/// heartbeat round when the accept was sent.
#[derive(Clone, Hash, Debug, Default)]
pub(super) struct UnansweredAccepts(SortedDeque<NodeId, VecDeque<(Slot, u64)>>);

impl UnansweredAccepts {
    pub(super) fn clear(&mut self) {
        self.0.clear();
    }

    /// Notes that `peer` has acknowledged `slots`, so the earlier accepts have left the link too.
    #[inline]
    pub(super) fn on_accepted(&mut self, peer: NodeId, slots: &[Slot]) {
        if !self.0.is_empty() {
            self.release(peer, |(slot, _)| Some(slot) <= slots.last());
        }
    }

    /// Notes that `peer` has answered the heartbeat of `round`, which followed the earlier accepts.
    pub(super) fn on_heartbeat_reply(&mut self, peer: NodeId, round: u64) {
        self.release(peer, |(_, sent_in)| *sent_in < round);
    }

    fn release(&mut self, peer: NodeId, has_left: impl Fn(&(Slot, u64)) -> bool) {
        if let Some(sent) = self.0.get_mut(peer) {
            while sent.front().is_some_and(&has_left) {
                sent.pop_front();
            }
        }
    }
}

impl<M: StreamingStateMachine, P: Probe> Replica<M, P, M::Checkpoint> {
    /// Sends the first copy of the accept for `slot` to every peer that is within its limit.
    #[inline]
    pub(super) fn send_accept(&mut self, slot: Slot, accept: Message, fx: &mut Effects) {
        match self.options.peer_window {
            None => fx.sends.push((Destination::Peers, accept)),
            Some(limit) => self.send_accept_within(limit, slot, &accept, fx),
        }
    }

    fn send_accept_within(&mut self, limit: usize, slot: Slot, accept: &Message, fx: &mut Effects) {
        let before = fx.sends.len();
        for peer in self.members.peers() {
            let sent = self.unanswered.0.get_or_default(peer);
            contract!(
                self.probe,
                UnansweredAcceptsAreBounded,
                sent.len() <= limit,
                "{peer} has {} unanswered accepts, above the limit of {limit}",
                sent.len()
            );
            if sent.len() < limit {
                sent.push_back((slot, self.reads.round));
                fx.sends.push((Destination::One(peer), accept.clone()));
            } else {
                self.statistics.0.accepts_withheld += 1;
            }
        }
        // A broadcast is encoded only once.
        if fx.sends.len() - before == self.members.peer_set().len() {
            fx.sends.truncate(before);
            fx.sends.push((Destination::Peers, accept.clone()));
        }
    }
}
