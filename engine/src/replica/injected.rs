//! The hooks of the bugs that are injected into the replica. [`crate::bugs`] has the conventions,
//! and each [`Bug`] describes its behaviour.

mod clients;
mod membership;
mod phase1;
mod phase2;
pub(super) mod reads;
mod storage;

use super::Replica;
use crate::bugs::Bug;
use crate::ids::Slot;
use crate::probe::Probe;
use crate::rng::TimeoutRng;
use crate::streaming::StreamingStateMachine;
use crate::time::Span;

/// Draws the per-replica number with which bugs imitate hash-order nondeterminism.
pub(super) fn draw_salt(dice: &mut TimeoutRng) -> u64 {
    dice.between(Span(0), Span(u64::MAX - 1)).0
}

impl<M: StreamingStateMachine, P: Probe> Replica<M, P, M::Checkpoint> {
    /// Short for [`Probe::flip`], so that a guard fits on one line.
    #[inline(always)]
    pub(super) fn flip(&mut self, bug: Bug, correct: bool, buggy: bool) -> bool {
        self.probe.flip(bug, correct, buggy)
    }

    /// Returns `correct`, or `buggy` if `bug` is enabled. The bug is triggered if the two differ.
    #[inline(always)]
    pub(super) fn flip_slot(&mut self, bug: Bug, correct: Slot, buggy: Slot) -> Slot {
        if self.flip(bug, false, buggy != correct) {
            buggy
        } else {
            correct
        }
    }

    /// Returns `commit_index`, or the highest commit index that a peer reported if `bug` is
    /// enabled.
    #[inline]
    fn flip_to_peer_commit_index(&mut self, bug: Bug, commit_index: Slot) -> Slot {
        self.flip_slot(
            bug,
            commit_index,
            commit_index.max(self.chosen_log.target()),
        )
    }
}
