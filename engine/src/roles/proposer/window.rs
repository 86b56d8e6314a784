//! Phase 2: the window of proposals in flight, and their retransmission.

use synod_assert::{Limit, limit};

use super::Proposer;
use super::state::{Phase, Proposal};
use crate::bugs::Bug;
use crate::command::Value;
use crate::contract;
use crate::ids::{NodeId, Slot};
use crate::probe::Probe;
use crate::sorted::SortedDeque;
use crate::time::Mono;

/// The bytes of values after which a step retransmits no more. The other proposals stay due.
const MAX_RESENT_BYTES: Limit<usize> = limit!("resent-bytes", 1 << 20, 1..=2048);

impl Proposer {
    /// Queues a value recovered in phase 1 until the window has room for it.
    pub fn propose_again(&mut self, slot: Slot, value: Value) {
        if let Phase::Leading(lead) = &mut self.phase {
            lead.recovered.push_back((slot, value));
        }
    }

    /// Gives `value` the next free slot, and queues it until the window has room.
    pub(crate) fn propose_alone(&mut self, value: Value) {
        if let Phase::Leading(lead) = &mut self.phase {
            lead.recovered.push_back((lead.next, value));
            lead.next = lead.next.next();
        }
    }

    /// Uses no further slot at this ballot.
    pub(crate) const fn stop(&mut self) {
        if let Phase::Leading(lead) = &mut self.phase {
            lead.is_stopped = true;
        }
    }

    /// Ends the slots that were recovered in phase 1 with the stop in `slot`.
    pub(crate) const fn stop_recovery_at(&mut self, slot: Slot) {
        if let Phase::Leading(lead) = &mut self.phase {
            (lead.recovered_end, lead.is_stopped) = (slot.next(), true);
        }
    }

    /// Holds back the next proposal while its slot is above `last`.
    pub(crate) fn propose_up_to(&mut self, last: Slot) {
        self.is_too_far_ahead = matches!(&self.phase, Phase::Leading(lead) if lead.recovered.front().map_or(lead.next, |(slot, _)| *slot) > last);
    }

    /// The next value recovered in phase 1.
    #[inline]
    pub(crate) fn peek_recovered(&self) -> Option<(Slot, &Value)> {
        match &self.phase {
            Phase::Leading(lead) => lead.recovered.front().map(|(slot, value)| (*slot, value)),
            _ => None,
        }
    }

    /// Dequeues the next value recovered in phase 1, if the window has room.
    pub fn next_recovered(&mut self) -> Option<(Slot, Value)> {
        let places = self.window_size();
        let Phase::Leading(lead) = &mut self.phase else {
            return None;
        };
        let (slot, _) = lead.recovered.front()?;
        let takes = !self.is_too_far_ahead && lead.has_room_for(*slot, places);
        takes.then(|| lead.recovered.pop_front()).flatten()
    }

    /// Whether this replica leads, and the window has a slot for a new batch.
    #[inline]
    pub(super) fn has_free_slot(&self) -> bool {
        !self.is_too_far_ahead
            && matches!(&self.phase, Phase::Leading(lead)
            if lead.recovered.is_empty() && lead.has_room_for(lead.next, self.window_size()))
    }

    /// The first slot without a proposal, if this replica is the leader.
    pub const fn next(&self) -> Option<Slot> {
        match &self.phase {
            Phase::Leading(lead) => Some(lead.next),
            _ => None,
        }
    }

    /// Adds the proposal of `value` in `slot` to the window.
    pub fn start<P: Probe>(&mut self, slot: Slot, value: Value, now: Mono, probe: &mut P) {
        contract!(
            probe,
            ProposesWhileLeading,
            matches!(self.phase, Phase::Leading(_)),
            "a value is proposed in slot {slot} by a replica that is not the leader"
        );
        if let Phase::Leading(lead) = &mut self.phase {
            contract!(
                probe,
                OneValuePerBallotAndSlot,
                lead.in_flight.get(slot).is_none(),
                "a second value is proposed in slot {slot} at ballot {}",
                lead.ballot
            );
            lead.next = lead.next.max(slot.next());
            let resend_at = now + lead.retransmit_timeout;
            lead.resend_at = if lead.in_flight.is_empty() {
                resend_at
            } else {
                lead.resend_at.min(resend_at)
            };
            let proposal = Proposal {
                value,
                since: now,
                sent: now,
                resend_at,
                round: lead.round,
                retransmit_rounds: SortedDeque::new(),
            };
            lead.in_flight.insert(slot, proposal);
        }
    }

    /// The value in flight in `slot`.
    pub fn proposal(&self, slot: Slot) -> Option<&Value> {
        match &self.phase {
            Phase::Leading(lead) => lead.in_flight.get(slot).map(|proposal| &proposal.value),
            _ => None,
        }
    }

    /// The values in flight in `first` and all later slots, in order.
    pub(crate) fn proposals_from(&self, first: Slot) -> impl Iterator<Item = (Slot, &Value)> {
        let in_flight = match &self.phase {
            Phase::Leading(lead) => Some(lead.in_flight.from(first)),
            _ => None,
        };
        let proposals = in_flight.into_iter().flatten();
        proposals.map(|(slot, proposal)| (slot, &proposal.value))
    }

    /// Removes a chosen slot from the window.
    ///
    /// If its proposal was never overdue, the round-trip time sets the retransmission timeout (Karn
    /// and Partridge, SIGCOMM '87). In any case, earlier proposals that were last sent before its
    /// last copy, or their acknowledgements, are presumed lost. They are retransmitted within two
    /// round trips of that copy, regardless of their backoff.
    ///
    /// After a retransmission, so is the first remaining proposal (as in RFC 6582). A follower whose window
    /// is full takes only its first unapplied slot, and would otherwise get one slot per backoff.
    pub fn on_chosen(&mut self, slot: Slot, now: Mono) {
        if let Phase::Leading(lead) = &mut self.phase {
            if let Some(chosen) = lead.in_flight.remove(slot) {
                let took = now - chosen.sent;
                let timeout = took.twice().clamp(self.resend, self.resend_max);
                if chosen.sent == chosen.since {
                    lead.retransmit_timeout = timeout;
                }
                let soon = now + timeout;
                for (at, (_, other)) in lead.in_flight.iter_mut().enumerate() {
                    let is_earlier = other.since < chosen.since;
                    let is_next = at == 0 && chosen.sent != chosen.since;
                    if !is_earlier && !is_next {
                        break;
                    }
                    if other.sent < chosen.sent || (is_next && other.sent == chosen.sent) {
                        other.resend_at = other.resend_at.min(soon);
                        lead.resend_at = lead.resend_at.min(soon);
                    }
                }
            }
            lead.next = lead.next.max(slot.next());
        }
    }

    /// Makes every proposal in flight overdue after the shortest retransmission timeout.
    pub(crate) fn end_backoff(&mut self, now: Mono) {
        if let Phase::Leading(lead) = &mut self.phase {
            for (_, proposal) in lead.in_flight.iter_mut() {
                proposal.resend_at = proposal.resend_at.min(now + self.resend);
                lead.resend_at = lead.resend_at.min(proposal.resend_at);
            }
        }
    }

    /// Notes that the heartbeats of `round` were sent, after all proposals now in flight.
    pub const fn on_heartbeat(&mut self, round: u64) {
        if let Phase::Leading(lead) = &mut self.phase {
            lead.round = round;
        }
    }

    /// Notes that `peer` has acknowledged the heartbeat of `round`.
    pub fn on_heartbeat_reply(&mut self, peer: NodeId, round: u64) {
        if let Phase::Leading(lead) = &mut self.phase
            && !lead.in_flight.is_empty()
        {
            let answered = lead.acked_rounds.get_or_default(peer);
            *answered = round.max(*answered);
        }
    }

    /// Decides whether to retransmit the overdue proposal in `slot` to `peer`, and records the
    /// decision.
    ///
    /// The accept counts as lost once the peer has acknowledged a heartbeat that was sent after the
    /// last copy. Until then it may only be queued on a saturated link, where more copies would
    /// make all later proposals overdue too. The first proposal in the window is always
    /// retransmitted, so progress does not depend on heartbeats. TCP detects loss by the same two
    /// rules (RACK, RFC 8985; RFC 6298, 5.4).
    pub fn should_retransmit(&mut self, slot: Slot, peer: NodeId) -> bool {
        let Phase::Leading(lead) = &mut self.phase else {
            return false;
        };
        let is_first = lead.in_flight.first().map(|(first, _)| first) == Some(slot);
        let Some(proposal) = lead.in_flight.get_mut(slot) else {
            return false;
        };
        let last = proposal
            .retransmit_rounds
            .get(peer)
            .unwrap_or(&proposal.round);
        let is_lost = is_first || lead.acked_rounds.get(peer) > Some(last);
        if is_lost {
            proposal.retransmit_rounds.insert(peer, lead.round);
        }
        is_lost
    }

    /// Returns the proposals whose retransmission timeout has expired. Backs off their timeouts and
    /// that of new proposals, because early retransmissions make a slow link worse.
    pub fn overdue<P: Probe>(&mut self, now: Mono, probe: &mut P) -> Vec<(Slot, Value)> {
        let (resend, longest) = (self.resend, self.resend_max);
        let Phase::Leading(lead) = &mut self.phase else {
            return Vec::new();
        };
        let mut overdue = Vec::new();
        if now < lead.resend_at {
            return overdue;
        }
        let mut bytes = 0;
        for (slot, proposal) in lead.in_flight.iter_mut() {
            if proposal.resend_at <= now && !MAX_RESENT_BYTES.is_reached_by(bytes) {
                bytes += proposal.value.0.len();
                let age = now - proposal.since;
                proposal.resend_at = now + age.min(longest);
                proposal.sent = now;
                // A round trip takes at least as long as this proposal has waited.
                lead.retransmit_timeout = lead.retransmit_timeout.max(age.twice()).min(longest);
                if probe.flip(Bug::NoAcceptRetransmit, true, false) {
                    overdue.push((slot, proposal.value.clone()));
                }
            }
        }
        lead.resend_at = lead
            .in_flight
            .iter()
            .map(|(_, proposal)| proposal.resend_at)
            .min()
            .unwrap_or(now + resend);
        overdue
    }
}
