//! Stops: the commands that end an era (Lamport, Malkhi and Zhou, *Stoppable Paxos*, 2008).
//!
//! If a stop is chosen, no ballot of its era chooses a value in a later slot. A leader proposes a
//! stop above every slot that it has recovered or used, and proposes nothing behind it. A later
//! leader that finds the stop in phase 1 does the same, unless the stop is *void*: a later slot has
//! an accept at the stop's ballot or a higher one. That accept's proposer had a quorum of promises
//! without the stop, so the stop was not chosen.
//!
//! The first version raise is not a stop, because software version 1 would propose behind it. It keeps
//! the voters, so the ballots before and after it form one instance of Paxos. Every later
//! raise is a stop.

use std::sync::Arc;

use super::Reconfiguration;
use crate::codec::membership::{decode_change, encode_change};
use crate::replica::prelude::*;

impl Reconfiguration {
    pub fn on_step_down(&mut self) {
        self.proposed = None;
    }

    /// The change that this leader has proposed or recovered, and that is not applied yet.
    pub fn proposed(&self) -> Option<&Membership> {
        self.proposed.as_deref()
    }

    /// Whether this leader has proposed or recovered a stop. The next era may then begin at any time.
    pub fn is_stopping(&self, core: &Core<impl Probe>) -> bool {
        core.members.era() > Era::FOUNDING && self.proposed().is_some()
    }

    /// Hands the membership `next` to the proposer, for its next free slot.
    pub fn propose(&mut self, next: Membership, core: &mut Core<impl Probe>) {
        let slot = core.proposer.next().unwrap_or_default();
        contract!(
            core.probe,
            OneChangeAtATime,
            self.proposed().is_none(),
            "a membership change is proposed in slot {slot} while another is undecided"
        );
        let next = Arc::new(next);
        core.proposer.propose_alone(encode_change(&next));
        core.probe.fact(|| Fact::ChangeProposed(next.clone()));
        core.members
            .bug_quorum_changes_early(&next, &mut core.probe);
        self.proposed = Some(next);
        if core.flip(Bug::WindowLimitOffByConfig, self.is_stopping(core), false) {
            core.proposer.stop();
        }
    }

    /// Ends the values that phase 1 has recovered at the first stop that is not void,
    /// and replaces the void stops before it by no-ops.
    pub fn recover_stop(&mut self, recovered: &mut Vec<Vote>, core: &mut Core<impl Probe>) {
        if core.members.era() == Era::FOUNDING {
            return;
        }
        for index in 0..recovered.len() {
            let (vote, later) = (&recovered[index], &recovered[index + 1..]);
            let slot = vote.slot;
            let known = core.learner.unreleased(slot);
            let Some(next) = stop_in(slot, known.unwrap_or(&vote.value), core) else {
                continue;
            };
            let is_chosen = vote.chosen || known.is_some();
            let is_void = !is_chosen && later.iter().any(|later| later.ballot >= vote.ballot);
            if core.flip(Bug::ConfigBeforeOwnBallotEntry, is_void, false) {
                core.probe.fact(|| Fact::StopVoided(slot));
                recovered[index].value = Value::noop();
                continue;
            }
            return_if!(core.flip(Bug::RecoveredStopIgnored, false, true));
            core.probe.fact(|| Fact::StopRecovered(slot));
            recovered.truncate(index + 1);
            core.proposer.stop_recovery_at(slot);
            self.proposed = Some(Arc::new(next));
            return;
        }
    }

    /// Asserts that a proposal in `slot` does not follow this leader's stop.
    #[inline]
    pub fn assert_not_behind_stop(&self, slot: Slot, core: &Core<impl Probe>) {
        let end = || self.proposed().map(|next| next.first_slot);
        contract!(
            core.probe,
            NothingIsProposedBehindAStop,
            !self.is_stopping(core) || Some(slot) < end(),
            "the leader proposed in slot {slot}, behind the stop that ends its era"
        );
    }
}

/// Returns the next membership, if `value` would end the current era in the unapplied `slot`.
fn stop_in(slot: Slot, value: &Value, core: &Core<impl Probe>) -> Option<Membership> {
    let next = decode_change(value).filter(|_| slot >= core.chosen_below())?;
    (next.era() == core.members.era().next()).then_some(next)
}
