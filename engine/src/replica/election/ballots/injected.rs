//! Injected bugs in the choice of a ballot.

use super::Ballots;
use crate::replica::prelude::*;

impl Ballots {
    #[inline]
    pub fn bug_ballot_reuse(&self, next: Ballot, core: &mut Core<impl Probe>) -> Ballot {
        let promised = core.promised();
        let is_own = promised.node == core.config.node && promised > Ballot::ZERO;
        let is_reusable = is_own && core.elector.is_fresh() && self.highest == promised;
        let reuses = core.flip(Bug::BallotReuseAfterRestart, false, is_reusable);
        if reuses { promised } else { next }
    }
}
