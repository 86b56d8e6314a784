//! The hook of the bug that is injected into the quorum. [`crate::bugs`] has the conventions.

use super::Quorum;
use crate::bugs::Bug;
use crate::probe::Probe;

impl Quorum {
    #[inline]
    pub(crate) fn bug_half_is_a_quorum(mut self, probe: &mut impl Probe) -> Self {
        let is_even = self.members.len().is_multiple_of(2);
        if probe.flip(Bug::HalfIsAQuorum, false, is_even) {
            self.size -= 1;
        }
        self
    }
}
