//! The boots of a disk, by which peers recognise an old copy of it.
//!
//! Each boot draws a nonce, and reports its durable [`Progress`] to its peers. The next boot adds the
//! progress that it finds on the disk to the disk's [`BootHistory`]. A copy lacks the later boots of
//! the original, or has less progress in the boot during which it was taken. Booting the copy again
//! changes neither.

use crate::ids::{Ballot, Incarnation, Slot};

/// The most boots in a [`BootHistory`], the current one included.
/// Fixed: it is part of a stored format.
pub(crate) const MAX_BOOTS: usize = 7;

/// The most recent past boots, which a history keeps even if they made no progress.
/// Fixed: an old copy is recognised by its own boots only while its history has them.
const KEPT_PAST_BOOTS: usize = 3;

/// How much a disk durably holds. Neither field decreases during a boot.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct Progress {
    pub promised: Ballot,
    /// One past the highest slot with an accept or a chosen value.
    pub end: Slot,
}

impl Progress {
    /// The `end` of a corrupt log. A repair makes up for the lost accepts, so they are no reason to
    /// refuse the disk.
    pub(crate) const UNKNOWN_END: Slot = Slot((1 << 47) - 1);

    fn covers(self, other: Self) -> bool {
        self.promised >= other.promised && self.end >= other.end
    }

    pub(crate) fn max(self, other: Self) -> Self {
        Self {
            promised: self.promised.max(other.promised),
            end: self.end.max(other.end),
        }
    }
}

/// Identifies a boot, even among the copies of one disk.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct BootId {
    pub(crate) incarnation: Incarnation,
    pub(crate) nonce: u32,
}

/// A boot and its progress.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) struct Boot {
    pub id: BootId,
    pub progress: Progress,
}

/// The recent boots of one disk.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct BootHistory {
    /// Earlier boots, oldest first, with the progress that the next boot found. A boot that is
    /// missing after one of them made no progress beyond it.
    pub(crate) past: Vec<Boot>,
    pub(crate) current: Boot,
}

impl BootHistory {
    /// Returns a history that starts with the boot `id`.
    pub(crate) fn starting_with(id: BootId) -> Self {
        let progress = Progress::default();
        Self {
            past: Vec::new(),
            current: Boot { id, progress },
        }
    }

    /// Returns the history of the next boot `id`, which has `found` this progress on the disk.
    ///
    /// Earlier boots without progress are forgotten first, so a crash loop does not erase the progress of the copy.
    pub(crate) fn followed_by(mut self, id: BootId, found: Progress) -> Self {
        self.past.push(Boot {
            id: self.current.id,
            progress: found,
        });
        if self.past.len() == MAX_BOOTS {
            let is_idle = |at: &usize| self.past[at - 1].progress.covers(self.past[*at].progress);
            let mut earlier = 1..self.past.len() - KEPT_PAST_BOOTS;
            let forgotten = earlier.find(is_idle).unwrap_or(0);
            self.past.remove(forgotten);
        }
        Self {
            past: self.past,
            ..Self::starting_with(id)
        }
    }

    /// Whether a peer's record of this disk proves that the disk is an old copy.
    pub(crate) fn lacks(&self, known: Boot) -> bool {
        let (current, at) = (self.current.id, known.id.incarnation);
        if at.disk() != current.incarnation.disk() {
            return false;
        }
        // The progress of the current boot proves nothing, because reports can overtake each other.
        if at >= current.incarnation {
            return known.id != current;
        }
        let mut past = self.past.iter();
        past.rfind(|boot| boot.id.incarnation <= at)
            .is_some_and(|boot| {
                let is_other_boot = boot.id.incarnation == at && boot.id != known.id;
                is_other_boot || !boot.progress.covers(known.progress)
            })
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::ids::NodeId;

    fn boot(number: u64, nonce: u32, round: u64, end: u64) -> Boot {
        let (incarnation, node, end) = (Incarnation(number), NodeId(0), Slot(end));
        let promised = Ballot { round, node };
        Boot {
            id: BootId { incarnation, nonce },
            progress: Progress { promised, end },
        }
    }

    /// Returns the history of the last of `boots`.
    fn history(boots: &[Boot]) -> BootHistory {
        let first = BootHistory::starting_with(boots[0].id);
        boots.windows(2).fold(first, |history, pair| {
            history.followed_by(pair[1].id, pair[0].progress)
        })
    }

    #[test]
    fn copy_lacks_later_boots_other_boots_and_later_progress() {
        let copy = history(&[boot(1, 1, 5, 10), boot(2, 2, 5, 12), boot(3, 3, 0, 0)]);
        for known in [
            boot(4, 9, 0, 0),
            boot(3, 9, 0, 0),
            boot(2, 9, 0, 0),
            boot(1, 1, 6, 10),
            boot(1, 1, 5, 11),
        ] {
            assert!(copy.lacks(known), "{known:?}");
        }
        assert!(!copy.lacks(boot(3, 3, 9, 99)), "a report was overtaken");
        assert!(!copy.lacks(boot(1 << 32 | 9, 9, 9, 99)), "another disk");
    }

    #[test]
    fn crash_loop_does_not_hide_a_copy() {
        let boots: Vec<_> = (1..100).map(|number| boot(number, 7, 5, 10)).collect();
        assert!(history(&boots).lacks(boot(20, 8, 5, 11)));
    }

    #[test]
    fn copy_with_a_full_history_lacks_an_idle_boot_during_four_boots() {
        for boots in 1..=4 {
            let numbers = 1..=10 + boots;
            let copy: Vec<_> = numbers.map(|it| boot(it, 7, 5, it.min(10))).collect();
            assert!(history(&copy).lacks(boot(11, 8, 5, 10)), "{boots} boots");
        }
    }

    proptest! {
        #[test]
        fn disk_never_lacks_what_it_has_reported(
            steps in prop::collection::vec((0..2u64, 0..2u64, prop::bool::weighted(0.1)), 1..40),
        ) {
            let (mut round, mut end, mut reported, mut found) = (0, 0, Vec::new(), Vec::new());
            for (number, (promises, accepts, is_corrupt)) in (1u32..).zip(steps) {
                (round, end) = (round + promises, end + accepts);
                reported.push(boot(number.into(), number, round, end));
                let found_end = if is_corrupt { Progress::UNKNOWN_END.0 } else { end };
                found.push(boot(number.into(), number, round, found_end));
                // A repair may drop accepts that were never chosen.
                end /= 1 + u64::from(is_corrupt);
                let history = history(&found);
                prop_assert!(history.past.len() < MAX_BOOTS);
                prop_assert!(reported.iter().all(|known| !history.lacks(*known)));
            }
        }
    }
}
