//! The hooks of the bugs that are injected into the acceptor. [`crate::bugs`] has the conventions.

use super::Acceptor;
use crate::bugs::Bug;
use crate::ids::Ballot;
use crate::probe::Probe;

impl Acceptor {
    #[inline]
    pub(super) fn bug_accept_compares_round_only(
        &self,
        ballot: Ballot,
        probe: &mut impl Probe,
    ) -> bool {
        let is_round_high_enough = ballot.round >= self.promised.round;
        probe.flip(Bug::AcceptComparesRoundOnly, false, is_round_high_enough)
    }
}
