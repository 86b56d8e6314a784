//! The accepts that a follower has declined for lack of room.

use crate::replica::prelude::*;

/// The range of declined slots that are not known to be chosen.
#[derive(Clone, Copy, Hash, Debug, Default)]
pub(super) struct DeclinedAccepts {
    ballot: Ballot,
    first: Slot,
    end: Slot,
    /// When `first` was declined.
    since: Mono,
    /// The leader is known to need the declined slots below this one.
    needed_below: Slot,
}

impl DeclinedAccepts {
    /// Adds an accept, while the slots below `chosen_below` are chosen.
    pub fn add(&mut self, now: Mono, (ballot, slot): (Ballot, Slot), chosen_below: Slot) {
        if ballot != self.ballot {
            *self = Self {
                ballot,
                ..Self::default()
            };
        }
        if self.first < chosen_below || self.first == self.end {
            (self.first, self.since) = (slot, now);
        }
        self.end = self.end.max(slot.next());
    }

    /// Whether the leader sends this accept again, because no quorum has taken the declined ones. An accept that
    /// has only been overtaken arrives sooner.
    pub fn is_needed(
        &mut self,
        now: Mono,
        (ballot, slot): (Ballot, Slot),
        chosen_below: Slot,
        config: &Config,
    ) -> bool {
        let is_stalled =
            self.first >= chosen_below && (now - self.since).twice() >= config.retransmit;
        if ballot == self.ballot && slot < self.end && is_stalled {
            self.needed_below = self.end;
        }
        ballot == self.ballot && slot < self.needed_below
    }
}
