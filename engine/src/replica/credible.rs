//! What no peer says that keeps to the protocol. One such message could cost more than itself: a ballot
//! far above all others leaves no room for the next ones, and a slot far above all others is a hole
//! that a leader fills. So they are refused whole, before any role hears of them.

use super::Replica;
use crate::ids::{Ballot, NodeId, Slot};
use crate::message::{Message, Vote};
use crate::state_machine::StateMachine;

/// A ballot is believed up to so many rounds above the highest that was seen. Elections do not count so
/// far while a node is away.
pub const LEAP_MAX: u64 = 1 << 32;

/// A vote, and a value that was chosen out of order, is believed up to so many slots above the chosen
/// prefix of whoever tells of it, or above all that is known to be chosen here: who is far behind may know
/// what the others still lack.
///
/// Senders keep to the same bound. An acceptor ignores an accept that is further ahead of its own commit
/// index, and a page of a promise ends before such an accept.
pub const SPAN_MAX: u64 = 1 << 20;

/// Ends a page of a promise before its first accept that is more than [`SPAN_MAX`] slots above `base`,
/// and returns that slot as the start of the next page.
///
/// An acceptor can hold such an accept because its commit index fell back at a restart, or because
/// release 0.1.0 wrote its log.
pub(super) fn end_page_within_span(votes: &mut Vec<Vote>, base: Slot) -> Option<Slot> {
    let near = votes.partition_point(|vote| vote.slot.since(base) <= SPAN_MAX);
    let next = votes.get(near).map(|vote| vote.slot);
    votes.truncate(near);
    next
}

impl<M: StateMachine, P> Replica<M, P> {
    /// Whether a peer can have said this to this node.
    #[must_use]
    pub fn is_credible(&self, from: NodeId, message: &Message) -> bool {
        let me = self.config.node;
        let known = |ballot: &Ballot| {
            ballot.node.0 < self.config.nodes
                && ballot.round <= self.seen.round.saturating_add(LEAP_MAX)
        };
        let near = |slot: Slot, chosen_below: Slot| {
            slot.since(chosen_below) <= SPAN_MAX
                || slot.since(self.learner.chosen_end()) <= SPAN_MAX
        };
        match message {
            // Whoever leads, or wants to, speaks at a ballot of its own.
            Message::Canvass { ballot }
            | Message::Prepare { ballot, .. }
            | Message::Heartbeat { ballot, .. }
            | Message::Resign { ballot } => ballot.node == from && known(ballot),
            Message::Accept {
                ballot,
                slot,
                chosen_below,
                ..
            } => ballot.node == from && known(ballot) && near(*slot, *chosen_below),
            // Others answer at the ballot that they were asked for.
            Message::CanvassReply {
                ballot, promised, ..
            }
            | Message::Reject { ballot, promised } => ballot.node == me && known(promised),
            Message::HeartbeatReply { ballot, .. } => ballot.node == me,
            Message::Accepted { ballot, slots } => {
                ballot.node == me && slots.is_sorted_by(|one, next| one < next)
            }
            Message::Promise {
                ballot,
                from: asked,
                votes,
                chosen_below,
                ..
            } => {
                let below = *chosen_below.max(asked);
                let cast = |vote: &Vote| known(&vote.ballot) && near(vote.slot, below);
                ballot.node == me && votes.iter().all(cast)
            }
            Message::CatchUp { .. }
            | Message::FetchSnapshot { .. }
            | Message::SnapshotPart { .. } => true,
            Message::CatchUpReply {
                from: first,
                values,
                chosen_below,
            } => near(Slot(first.0 + values.len() as u64), *chosen_below),
        }
    }
}
