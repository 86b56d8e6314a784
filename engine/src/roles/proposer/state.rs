//! The state of the proposer in each phase.

use std::collections::{BTreeMap, VecDeque};

use synod_assert::{Limit, limit};
use synod_port::files::Bytes;

use super::injected::RecoveryBugState;
use crate::command::Value;
use crate::ids::{Ballot, ClientAddr, NodeId, NodeSet, Sequence, Slot};
use crate::message::{RequestId, Vote};
use crate::sorted::SortedDeque;
use crate::time::{Mono, Span};

/// The most slots that the proposals in flight may span. Without this limit, a leader could run
/// arbitrarily far ahead of a lost accept, and every replica would hold the later values in memory.
pub const MAX_WINDOW_SPAN: u64 = 1 << 16;
const WINDOW_SPAN: Limit<u64> = limit!("window-span", MAX_WINDOW_SPAN, 1..=16);

/// The phase of the proposer.
#[derive(Clone, Hash, Debug, Default)]
pub enum Phase {
    /// The replica is neither running phase 1 nor leading.
    #[default]
    Idle,
    /// Phase 1.
    Recovering(Phase1State),
    /// Phase 2.
    Leading(Phase2State),
}

/// A client's command that waits to be proposed.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct QueuedCommand {
    /// The client to reply to.
    pub from: ClientAddr,
    /// The id of the request.
    pub id: RequestId,
    /// The sequence number below which the client has all replies, and the operation. `None` for a
    /// registration.
    pub operation: Option<(Sequence, Bytes)>,
    /// When the command was queued.
    pub since: Mono,
}

/// An upper bound on the bytes that a batch adds to an operation.
/// Fixed: it follows from the format of a batch.
pub(crate) const COMMAND_HEADER_BYTES: usize = 32;

impl QueuedCommand {
    /// The operation, or `None` for a registration.
    #[inline]
    pub(crate) fn bytes(&self) -> Option<&[u8]> {
        self.operation.as_ref().map(|(_, bytes)| &**bytes)
    }

    /// An upper bound on the command's encoded length in a batch, in bytes.
    pub(super) fn size(&self) -> usize {
        COMMAND_HEADER_BYTES + self.operation.as_ref().map_or(0, |(_, bytes)| bytes.len())
    }
}

/// A page of a promise: an acceptor's accepts and chosen values in a range of slots.
#[derive(Clone, Debug)]
pub struct PromisePage {
    /// The first slot that the page covers.
    pub from: Slot,
    /// The accepts and chosen values, in slot order.
    pub votes: Vec<Vote>,
    /// The first slot of the next page, or `None` if this is the last page.
    pub next: Option<Slot>,
}

/// The effect of a promise page on phase 1.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum PromiseProgress {
    /// No action is needed: the page was stale, or it completed a promise but not a quorum.
    Nothing,
    /// The sender has another page, which [has to be requested](super::Proposer::next_pages).
    More,
    /// A quorum has sent complete promises.
    Complete,
}

/// The next page of a partly received promise.
#[derive(Clone, Copy, Hash, Debug)]
pub(super) struct PromiseCursor {
    /// The first slot of the page.
    pub from: Slot,
    /// Whether the page has been requested. If not, it waits for catch-up.
    pub is_requested: bool,
    /// When the page was requested or began to wait.
    pub since: Mono,
    /// How long the page waits for each catch-up reply: twice the round-trip time of this promise's
    /// fastest page.
    pub catch_up_wait: Span,
}

/// The state of phase 1.
#[derive(Clone, Hash, Debug)]
pub struct Phase1State {
    /// The ballot of the campaign.
    pub ballot: Ballot,
    /// The first slot for which accepts are requested.
    pub from: Slot,
    /// The next page of each acceptor whose promise is partly received.
    pub(super) cursors: BTreeMap<NodeId, PromiseCursor>,
    /// When catch-up last advanced the commit index.
    pub(super) caught_up_at: Option<Mono>,
    /// When the first prepare was sent.
    pub(super) began: Mono,
    /// The acceptors whose promise is complete.
    pub(super) complete: NodeSet,
    /// For each slot, the reported chosen value, or else the accept with the highest ballot. Either
    /// has the highest reported ballot.
    pub(super) reported: BTreeMap<Slot, Vote>,
    /// The retransmission timeout of a prepare.
    pub(super) retransmit_timeout: Span,
    pub(super) resend_at: Mono,
    /// The number of retransmission timeouts since a further page was last requested.
    pub(super) failures: u32,
    pub(super) injected: RecoveryBugState,
}

impl Phase1State {
    /// The first slot of the page that is expected from `node`, and the time since which it is
    /// expected.
    pub(super) fn expected_page(&self, node: NodeId) -> (Slot, Mono) {
        let first = (self.from, self.began);
        let cursor = self.cursors.get(&node);
        cursor.map_or(first, |cursor| (cursor.from, cursor.since))
    }

    /// When a page that waits for catch-up is requested anyway. Earlier pages may have been slow by
    /// chance, so the wait is also limited to the time that phase 1 had taken when the wait began.
    /// The request then measures the round-trip time again.
    pub(super) fn waits_until(&self, cursor: &PromiseCursor) -> Mono {
        let anew = cursor.since + (cursor.since - self.began);
        let late = |at| anew.min(at + cursor.catch_up_wait);
        self.caught_up_at.map_or(cursor.since, late)
    }

    /// When the next prepare is due.
    pub(super) fn deadline(&self) -> Mono {
        let waiting = self.cursors.values().filter(|cursor| !cursor.is_requested);
        let ends = waiting.map(|cursor| self.waits_until(cursor));
        ends.fold(self.resend_at, Mono::min)
    }
}

/// A proposal in flight.
#[derive(Clone, Hash, Debug)]
pub struct Proposal {
    /// The value.
    pub value: Value,
    pub(super) since: Mono,
    /// When the accept was first sent or last became overdue.
    pub(super) sent: Mono,
    pub(super) resend_at: Mono,
    /// The latest heartbeat round when the accept was first sent.
    pub(super) round: u64,
    /// For each peer, the latest heartbeat round when the accept was last retransmitted to it.
    /// If the peer acknowledges a later round but not the accept, the accept counts as lost.
    pub(super) retransmit_rounds: SortedDeque<NodeId, u64>,
}

/// The state of phase 2.
#[derive(Clone, Hash, Debug)]
pub struct Phase2State {
    /// The leader's ballot.
    pub ballot: Ballot,
    /// The end of the slots that were recovered in phase 1.
    pub recovered_end: Slot,
    /// The values that have a slot and wait for room in the window: those recovered in phase 1, and
    /// a membership change.
    pub(super) recovered: VecDeque<(Slot, Value)>,
    /// The first slot without a proposal.
    pub(super) next: Slot,
    /// Whether a stop ends the proposals, so that no slot from `next` on may be used.
    pub(super) is_stopped: bool,
    pub(super) in_flight: SortedDeque<Slot, Proposal>,
    /// The retransmission timeout of a new accept.
    pub(super) retransmit_timeout: Span,
    /// No retransmission is due before this time.
    pub(super) resend_at: Mono,
    /// The latest heartbeat round.
    pub(super) round: u64,
    /// For each peer, the latest round that it acknowledged while proposals were in flight.
    pub(super) acked_rounds: SortedDeque<NodeId, u64>,
}

impl Phase2State {
    /// Creates the state of a leader without proposals, whose first free slot is `next`.
    pub(super) const fn new(ballot: Ballot, next: Slot, pace: Span) -> Self {
        Self {
            ballot,
            recovered_end: next,
            recovered: VecDeque::new(),
            next,
            is_stopped: false,
            in_flight: SortedDeque::new(),
            retransmit_timeout: pace,
            resend_at: Mono(0),
            round: 0,
            acked_rounds: SortedDeque::new(),
        }
    }

    /// The proposals in flight, in slot order.
    pub fn proposals(&self) -> impl Iterator<Item = (Slot, &Value)> {
        let all = self.in_flight.iter();
        all.map(|(slot, proposal)| (slot, &proposal.value))
    }

    /// The number of proposals in flight.
    pub fn proposal_count(&self) -> usize {
        self.in_flight.len()
    }

    /// The number of slots from the first proposal in flight to the last, inclusive.
    pub fn span(&self) -> u64 {
        let ends = self.in_flight.first().zip(self.in_flight.last());
        ends.map_or(0, |((first, _), (last, _))| last.next().since(first))
    }

    /// Whether the window has room for a proposal in `slot`, which follows all others: fewer than
    /// `most` are in flight, and they would span at most [`MAX_WINDOW_SPAN`] slots.
    pub(super) fn has_room_for(&self, slot: Slot, most: usize) -> bool {
        let first = self.in_flight.first();
        let span = first.map_or(0, |(first, _)| slot.since(first));
        let is_near = !WINDOW_SPAN.is_reached_by(span);
        let is_behind_stop = self.is_stopped && slot >= self.next;
        is_near && !is_behind_stop && self.in_flight.len() < most
    }
}
