//! Phase 2: values on their way, in a window of slots, until each is chosen.

use super::Proposer;
use super::phase::{Phase, Proposal};
use crate::bugs::Bug;
use crate::command::Value;
use crate::contract;
use crate::ids::{NodeId, Slot};
use crate::probe::Probe;
use crate::sorted::Sorted;
use crate::time::Mono;

impl Proposer {
    /// Keeps a value that phase 1 brought back until the window has a place for it.
    pub fn propose_again(&mut self, slot: Slot, value: Value) {
        if let Phase::Leading(lead) = &mut self.phase {
            lead.recovered.push_back((slot, value));
        }
    }

    /// The next value that phase 1 brought back, if the window has a place.
    pub fn recovered(&mut self) -> Option<(Slot, Value)> {
        let places = self.places();
        let Phase::Leading(lead) = &mut self.phase else {
            return None;
        };
        let (slot, _) = lead.recovered.front()?;
        let takes = lead.takes(*slot, places);
        takes.then(|| lead.recovered.pop_front()).flatten()
    }

    /// The first slot without a proposal, while leading.
    #[must_use]
    pub const fn next(&self) -> Option<Slot> {
        match &self.phase {
            Phase::Leading(lead) => Some(lead.next),
            _ => None,
        }
    }

    /// Puts a value on its way in a slot.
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
            let resend_at = now + lead.pace;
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
                copied: Sorted::new(),
            };
            lead.in_flight.insert(slot, proposal);
        }
    }

    /// The value on its way in a slot.
    #[must_use]
    pub fn proposal(&self, slot: Slot) -> Option<&Value> {
        match &self.phase {
            Phase::Leading(lead) => lead.in_flight.get(slot).map(|proposal| &proposal.value),
            _ => None,
        }
    }

    /// A slot is chosen: its place in the window is free. What was sent once says how long that takes now (Karn
    /// and Partridge, SIGCOMM '87), and what was sent before it and is still on its way is lost, or its answer
    /// is: after as long again it is sent once more, however often that was in vain.
    pub fn settle(&mut self, slot: Slot, now: Mono) {
        if let Phase::Leading(lead) = &mut self.phase {
            let settled = lead.in_flight.remove(slot);
            if let Some(once) = settled.filter(|proposal| proposal.sent == proposal.since) {
                let took = now - once.since;
                lead.pace = took.twice().clamp(self.resend, self.resend_max);
                let soon = now + lead.pace;
                let earlier = lead.in_flight.iter_mut().map(|(_, proposal)| proposal);
                for overtaken in earlier.take_while(|proposal| proposal.since < once.since) {
                    if overtaken.sent < once.since && overtaken.resend_at > soon {
                        overtaken.resend_at = soon;
                        lead.resend_at = lead.resend_at.min(soon);
                    }
                }
            }
            lead.next = lead.next.max(slot.next());
        }
    }

    /// Heartbeats of this round are sent, behind all that is on its way.
    pub const fn on_heartbeat(&mut self, round: u64) {
        if let Phase::Leading(lead) = &mut self.phase {
            lead.round = round;
        }
    }

    /// A peer has answered a heartbeat of this round.
    pub fn on_heartbeat_reply(&mut self, peer: NodeId, round: u64) {
        if let Phase::Leading(lead) = &mut self.phase
            && !lead.in_flight.is_empty()
        {
            let answered = lead.answered.get_or_default(peer);
            *answered = round.max(*answered);
        }
    }

    /// Whether an overdue value is sent to this peer again: it has answered a heartbeat that was sent behind the
    /// last copy. Until then that may only wait on a link that is full, where more copies would make all later values
    /// overdue too. The first value is sent again in any case, so nothing rests on heartbeats. TCP finds losses by
    /// the same two rules (RACK, RFC 8985; RFC 6298, 5.4).
    pub fn sends_again(&mut self, slot: Slot, peer: NodeId) -> bool {
        let Phase::Leading(lead) = &mut self.phase else {
            return false;
        };
        let is_first = lead.in_flight.first().map(|(first, _)| first) == Some(slot);
        let Some(proposal) = lead.in_flight.get_mut(slot) else {
            return false;
        };
        let last = proposal.copied.get(peer).unwrap_or(&proposal.round);
        let is_lost = is_first || lead.answered.get(peer) > Some(last);
        if is_lost {
            proposal.copied.insert(peer, lead.round);
        }
        is_lost
    }

    /// Values that have been on their way for too long. The next ones are given more time: where messages are
    /// slow, more of them make it worse.
    pub fn overdue<P: Probe>(&mut self, now: Mono, probe: &mut P) -> Vec<(Slot, Value)> {
        let (resend, longest) = (self.resend, self.resend_max);
        let Phase::Leading(lead) = &mut self.phase else {
            return Vec::new();
        };
        let mut overdue = Vec::new();
        if now < lead.resend_at {
            return overdue;
        }
        for (slot, proposal) in lead.in_flight.iter_mut() {
            if proposal.resend_at <= now {
                let age = now - proposal.since;
                proposal.resend_at = now + age.min(longest);
                proposal.sent = now;
                // It takes at least as long as this one has waited.
                lead.pace = lead.pace.max(age.twice()).min(longest);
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
