//! Injected bugs in the confirmation of reads.

use super::LeaderReads;
use crate::replica::prelude::*;

impl LeaderReads {
    #[inline]
    pub fn bug_read_index_after_confirm(&self, round: u64, probe: &mut impl Probe) -> u64 {
        let is_round_open = self.confirmed != self.round;
        let joins = probe.flip(Bug::ReadIndexAfterConfirm, false, is_round_open);
        if joins { self.round } else { round }
    }

    #[inline]
    pub fn bug_lease_from_acks(&self, now: Mono, round: u64, core: &mut Core<impl Probe>) -> u64 {
        let has_lease = || core.elector.hears_quorum(now, core.members.quorum());
        let probe = &mut core.probe;
        let skips = probe.flip_with(Bug::ReadLeaseFromAckReceipt, false, has_lease);
        if skips { self.confirmed } else { round }
    }

    #[inline]
    pub fn bug_peer_counts_twice(
        &self,
        node: NodeId,
        is_new: bool,
        is_quorum: bool,
        core: &mut Core<impl Probe>,
    ) -> bool {
        let is_duplicate = !is_new && node != core.config.node;
        let counts_twice = core.flip(Bug::ReadConfirmedByOnePeerTwice, false, is_duplicate);
        is_quorum || (counts_twice && self.acks.len() + 1 >= core.members.quorum().size())
    }
}
