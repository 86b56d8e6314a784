//! Injected bugs in reads at any replica.

use super::ReplicaReads;
use crate::replica::prelude::*;

impl ReplicaReads {
    #[inline]
    pub fn bug_joins_sent_request(&self, first: u64, core: &mut Core<impl Probe>) -> u64 {
        let is_sent = self.request_at.is_some() && core.leads().is_none();
        first - u64::from(core.flip(Bug::FollowerReadJoinsSentRequest, false, is_sent))
    }

    #[inline]
    pub fn bug_fresh_from_receipt(&mut self, now: Mono, index: Slot, probe: &mut impl Probe) {
        if probe.flip(Bug::StalenessFromReplyReceipt, false, true) {
            self.newest_index = Some((now, index));
        }
    }
}
