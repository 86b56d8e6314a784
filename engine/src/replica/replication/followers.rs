//! The leader's record of its peers: their heartbeat replies, and their unanswered accepts.
//!
//! A quorum can commit much faster than a slow peer receives, so the window alone does not bound the
//! accepts that queue on that peer's link. With `peer_window`, the leader withholds new accepts from
//! a peer that has that many unanswered. When the peer answers, it gets those that are still in flight,
//! because a quorum may need it. It fetches the chosen slots by catch-up, at its own pace.
//! Retransmissions ignore the limit.

use std::collections::VecDeque;
use std::hash::{Hash, Hasher};

use crate::replica::prelude::*;
use crate::sorted::SortedDeque;
use crate::status::{PeerHealth, PeerProgress};

/// About this many heartbeats measure the lag of a successor.
/// Fixed: it sets only the precision.
const HEARTBEATS_KEPT: u64 = 8;

/// The target of a transfer needs about as long as it lags, and then a part of that for its campaign.
fn max_successor_lag(core: &Core<impl Probe>) -> Span {
    Span(core.transfer_timeout().0 / 3 * 2)
}

/// The progress of each peer in the current leadership.
#[derive(Clone, Debug, Default)]
pub(crate) struct Followers {
    /// The accepts that may still be on the link to each peer, oldest first: the slot, and the
    /// latest heartbeat round when the accept was sent.
    unanswered: SortedDeque<NodeId, VecDeque<(Slot, u64)>>,
    /// For each peer at its limit, the slot from which on no accept was sent to it.
    withheld_from: SortedDeque<NodeId, Slot>,
    /// The time of each peer's last heartbeat reply, and the commit index and the round in it.
    latest: SortedDeque<NodeId, (Mono, Slot, u64)>,
    /// The time, commit index and round of some recent heartbeats, oldest first.
    heartbeats: VecDeque<(Mono, Slot, u64)>,
    /// The commit index that a peer must have reached to count as healthy. It is one to two maximum
    /// election timeouts old, because a peer under load never has the latest one.
    required: Slot,
    /// The next value of `required`, and when it was read.
    next_required: (Slot, Mono),
}

/// Excludes the replies, which only select the target of a transfer.
impl Hash for Followers {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.unanswered.hash(hasher);
        self.withheld_from.hash(hasher);
    }
}

impl Followers {
    /// Forgets the progress under an earlier leadership.
    pub fn reset(&mut self, now: Mono, core: &Core<impl Probe>) {
        let chosen_below = core.chosen_below();
        self.latest.clear();
        self.heartbeats.clear();
        self.required = chosen_below;
        self.next_required = (chosen_below, now);
        self.unanswered.clear();
        self.withheld_from.clear();
    }

    /// Records the heartbeat of `round`.
    pub fn on_heartbeat(&mut self, now: Mono, round: u64, core: &Core<impl Probe>) {
        let max_lag = max_successor_lag(core);
        if self
            .heartbeats
            .back()
            .is_none_or(|last| (now - last.0).times(HEARTBEATS_KEPT) >= max_lag)
        {
            self.heartbeats.push_back((now, core.chosen_below(), round));
        }
        while self
            .heartbeats
            .get(1)
            .is_some_and(|second| now - second.0 >= max_lag)
        {
            self.heartbeats.pop_front();
        }
    }

    /// Whether `peer` lags so little that it can take over before a transfer times out.
    pub fn is_close(&self, peer: NodeId) -> bool {
        let latest = self.latest.get(peer).zip(self.heartbeats.front());
        latest.is_some_and(|(reply, oldest)| reply.1 >= oldest.1 && reply.2 >= oldest.2)
    }

    /// Records a reply to the heartbeat of `round`, which followed the earlier accepts on the link.
    pub fn on_heartbeat_reply(
        &mut self,
        now: Mono,
        peer: NodeId,
        round: u64,
        chosen_below: Slot,
        core: &Core<impl Probe>,
    ) {
        self.release(peer, |(_, sent_in)| *sent_in < round);
        self.latest.insert(peer, (now, chosen_below, round));
        if now - self.next_required.1 >= core.config.election_max {
            self.required = self.next_required.0;
            self.next_required = (core.chosen_below(), now);
        }
    }

    /// Notes that `peer` has acknowledged `slots`, so the earlier accepts have left the link too.
    #[inline]
    pub fn on_accepted(&mut self, peer: NodeId, slots: &[Slot]) {
        if !self.unanswered.is_empty() {
            self.release(peer, |(slot, _)| Some(slot) <= slots.last());
        }
    }

    fn release(&mut self, peer: NodeId, has_left: impl Fn(&(Slot, u64)) -> bool) {
        if let Some(sent) = self.unanswered.get_mut(peer) {
            while sent.front().is_some_and(&has_left) {
                sent.pop_front();
            }
        }
    }

    /// Sends the first copy of the accept for `slot` to every peer that is within its limit.
    #[inline]
    pub fn send_accept(
        &mut self,
        slot: Slot,
        round: u64,
        accept: Message,
        core: &mut Core<impl Probe>,
        fx: &mut Effects,
    ) {
        let Some(limit) = core.options.peer_window else {
            return fx.broadcast(accept);
        };
        let before = fx.sends.len();
        for peer in core.members.peers() {
            let sent = self.unanswered.get_or_default(peer);
            contract!(
                core.probe,
                UnansweredAcceptsAreBounded,
                sent.len() <= limit,
                "{peer} has {} unanswered accepts, above the limit of {limit}",
                sent.len()
            );
            if sent.len() < limit {
                sent.push_back((slot, round));
                fx.send(peer, accept.clone());
            } else {
                core.statistics.0.accepts_withheld += 1;
                if self.withheld_from.get(peer).is_none() {
                    self.withheld_from.insert(peer, slot);
                }
            }
        }
        // A broadcast is encoded only once.
        if fx.sends.len() - before == core.members.peer_set().len() {
            fx.sends.truncate(before);
            fx.broadcast(accept);
        }
    }

    /// Sends `peer` the withheld accepts that are still in flight, as far as its limit allows.
    #[inline]
    pub fn send_withheld(
        &mut self,
        peer: NodeId,
        round: u64,
        core: &Core<impl Probe>,
        fx: &mut Effects,
    ) {
        let (Some(from), Some(ballot), Some(limit)) = (
            self.withheld_from.remove(peer),
            core.leads(),
            core.options.peer_window,
        ) else {
            return;
        };
        let sent = self.unanswered.get_or_default(peer);
        for (slot, value) in core.proposer.proposals_from(from) {
            if sent.len() >= limit {
                self.withheld_from.insert(peer, slot);
                return;
            }
            sent.push_back((slot, round));
            let accept = Message::Accept {
                ballot,
                slot,
                value: value.clone(),
                chosen_below: core.chosen_below(),
            };
            fx.send(peer, accept);
        }
    }

    /// The last heartbeat reply of `peer`, if this replica leads.
    pub fn of(&self, now: Mono, peer: NodeId, core: &Core<impl Probe>) -> Option<PeerProgress> {
        core.leads()?;
        let (at, commit_index, _) = *self.latest.get(peer)?;
        Some(PeerProgress {
            age: now - at,
            commit_index,
            lag: core.chosen_below().since(commit_index),
        })
    }

    pub fn health(&self, now: Mono, peer: NodeId, core: &Core<impl Probe>) -> PeerHealth {
        let progress = self.of(now, peer, core);
        match progress.filter(|it| it.age <= core.config.election_max) {
            None if core.leads().is_none() => PeerHealth::Unknown,
            None => PeerHealth::Silent,
            Some(it) if it.commit_index < self.required => PeerHealth::Lagging,
            Some(_) => PeerHealth::Healthy,
        }
    }

    /// Whether this replica leads and `peer` answers its heartbeats.
    pub fn answers(&self, now: Mono, peer: NodeId, core: &Core<impl Probe>) -> bool {
        let health = self.health(now, peer, core);
        matches!(health, PeerHealth::Healthy | PeerHealth::Lagging)
    }
}
