//! What the proposer is at, and with what.

use std::collections::{BTreeMap, VecDeque};

use synod_port::files::Bytes;

use super::injected::RecoveryBugState;
use crate::command::Value;
use crate::ids::{Ballot, ClientAddr, NodeId, NodeSet, Sequence, Slot};
use crate::message::{RequestId, Vote};
use crate::sorted::Sorted;
use crate::time::{Mono, Span};

/// The values on their way are in so many slots, one behind the other, at most. A single one that is lost would
/// else let a leader go on for as long as it takes, and everybody keeps in memory what is chosen behind it.
pub const REACH_MAX: u64 = 1 << 16;

/// What the proposer is at.
#[derive(Clone, Hash, Debug, Default)]
pub enum Phase {
    /// It proposes nothing.
    #[default]
    Idle,
    /// Phase 1.
    Recovering(Recovery),
    /// Phase 2.
    Leading(Lead),
}

/// A client's command that waits to be proposed.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Queued {
    /// Whom to answer.
    pub from: ClientAddr,
    /// Which request it is.
    pub id: RequestId,
    /// The operation and how much the client has been answered; none for a registration.
    pub operation: Option<(Sequence, Bytes)>,
    /// When it came.
    pub since: Mono,
}

impl Queued {
    /// An upper bound of its encoded length in a batch.
    pub(super) fn size(&self) -> usize {
        32 + self.operation.as_ref().map_or(0, |(_, bytes)| bytes.len())
    }
}

/// A page of a promise.
#[derive(Clone, Debug)]
pub struct Page {
    /// Its votes are from this slot on.
    pub from: Slot,
    /// In order of the slot.
    pub votes: Vec<Vote>,
    /// Where the next page begins; none: this is the last.
    pub next: Option<Slot>,
}

/// What a page of a promise led to.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Progress {
    /// It said nothing new.
    Nothing,
    /// Its sender has another page, which is [to be asked for](super::Proposer::next_pages).
    More,
    /// A quorum has told all.
    Complete,
}

/// The next page of a promise.
#[derive(Clone, Copy, Hash, Debug)]
pub(super) struct Cursor {
    /// Its first slot.
    pub from: Slot,
    /// Whether it is asked for, or waits for catch-up; and since when.
    pub is_asked: bool,
    pub since: Mono,
    /// How long it waits for a page of catch-up: twice what the fastest one of this promise took.
    pub patience: Span,
}

/// Phase 1 under way.
#[derive(Clone, Hash, Debug)]
pub struct Recovery {
    /// The ballot.
    pub ballot: Ballot,
    /// Votes are asked from this slot on.
    pub from: Slot,
    /// How far those are who have told a part.
    pub(super) cursors: BTreeMap<NodeId, Cursor>,
    /// When catch-up last brought something.
    pub(super) caught_up_at: Option<Mono>,
    /// When everybody was asked for the first page.
    pub(super) began: Mono,
    /// Who has told all.
    pub(super) complete: NodeSet,
    /// The highest vote that was reported for each slot.
    pub(super) reported: BTreeMap<Slot, Vote>,
    /// How long a page may take before it is asked for again.
    pub(super) pace: Span,
    pub(super) resend_at: Mono,
    /// How often questions were repeated since somebody told the next page.
    pub(super) failures: u32,
    pub(super) injected: RecoveryBugState,
}

impl Recovery {
    /// The first slot of the page that this node is to send next, and since when it is asked for.
    pub(super) fn wanted(&self, node: NodeId) -> (Slot, Mono) {
        let first = (self.from, self.began);
        let cursor = self.cursors.get(&node);
        cursor.map_or(first, |cursor| (cursor.from, cursor.since))
    }

    /// When a page that waits is asked for, unless catch-up brings something before. What the pages before it took may
    /// have been bad luck, so it waits no longer than phase 1 has lasted: then it is measured anew.
    pub(super) fn waits_until(&self, cursor: &Cursor) -> Mono {
        let anew = cursor.since + (cursor.since - self.began);
        let late = |at| anew.min(at + cursor.patience);
        self.caught_up_at.map_or(cursor.since, late)
    }

    /// When somebody is to be asked, if nothing comes before.
    pub(super) fn deadline(&self) -> Mono {
        let waiting = self.cursors.values().filter(|cursor| !cursor.is_asked);
        let ends = waiting.map(|cursor| self.waits_until(cursor));
        ends.fold(self.resend_at, Mono::min)
    }
}

/// A value on its way to be chosen.
#[derive(Clone, Hash, Debug)]
pub struct Proposal {
    /// The value.
    pub value: Value,
    pub(super) since: Mono,
    /// When it was first sent, or overdue last.
    pub(super) sent: Mono,
    pub(super) resend_at: Mono,
    /// The last round of heartbeats that had begun when it was sent first.
    pub(super) round: u64,
    /// And when it was last sent again to each of these peers.
    pub(super) copied: Sorted<NodeId, u64>,
}

/// Phase 2.
#[derive(Clone, Hash, Debug)]
pub struct Lead {
    /// The ballot.
    pub ballot: Ballot,
    /// Everything that phase 1 reported is below.
    pub recovered_end: Slot,
    /// What phase 1 brought back, and has no place in the window yet.
    pub(super) recovered: VecDeque<(Slot, Value)>,
    /// The first slot without a proposal.
    pub(super) next: Slot,
    pub(super) in_flight: Sorted<Slot, Proposal>,
    /// How long a value may take before it is sent again.
    pub(super) pace: Span,
    /// No proposal is due to be sent again before.
    pub(super) resend_at: Mono,
    /// The last round of heartbeats that has begun.
    pub(super) round: u64,
    /// The last round that each peer has answered while something was on its way.
    pub(super) answered: Sorted<NodeId, u64>,
}

impl Lead {
    /// A leadership that has proposed nothing yet, and whose first free slot is `next`.
    pub(super) const fn new(ballot: Ballot, next: Slot, pace: Span) -> Self {
        Self {
            ballot,
            recovered_end: next,
            recovered: VecDeque::new(),
            next,
            in_flight: Sorted::new(),
            pace,
            resend_at: Mono(0),
            round: 0,
            answered: Sorted::new(),
        }
    }

    /// The values on their way, in order of their slots.
    pub fn on_their_way(&self) -> impl Iterator<Item = (Slot, &Value)> {
        let all = self.in_flight.iter();
        all.map(|(slot, proposal)| (slot, &proposal.value))
    }

    /// How many they are.
    #[must_use]
    pub fn places(&self) -> usize {
        self.in_flight.len()
    }

    /// How many slots lie from the first of them to the last.
    #[must_use]
    pub fn reach(&self) -> u64 {
        let ends = self.in_flight.first().zip(self.in_flight.last());
        ends.map_or(0, |((first, _), (last, _))| last.next().since(first))
    }

    /// Whether a value for this slot, behind all others, may go on its way: fewer than `most` are, and it is near
    /// enough to the first of them.
    pub(super) fn takes(&self, slot: Slot, most: usize) -> bool {
        let first = self.in_flight.first();
        let is_near = first.is_none_or(|(first, _)| slot.since(first) < REACH_MAX);
        is_near && self.in_flight.len() < most
    }
}
