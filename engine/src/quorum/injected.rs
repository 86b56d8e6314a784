//! The hooks of the bugs that are injected into the quorum. [`crate::bugs`] has the conventions.

use super::Quorum;
use crate::bugs::Bug;
use crate::ids::NodeSet;
use crate::probe::Probe;

impl Quorum {
    /// Returns quorums of the same size in which `others` count too.
    pub(crate) const fn bug_also_counting(mut self, others: NodeSet) -> Self {
        self.members = self.members.union(others);
        self
    }

    #[inline]
    pub(crate) fn bug_half_is_a_quorum(mut self, probe: &mut impl Probe) -> Self {
        let is_even = self.members.len().is_multiple_of(2);
        if probe.flip(Bug::HalfIsAQuorum, false, is_even) {
            self.size -= 1;
        }
        self
    }
}
