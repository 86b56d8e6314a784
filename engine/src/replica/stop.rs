//! Stops: the commands that end an era (Lamport, Malkhi and Zhou, *Stoppable Paxos*, 2008).
//!
//! If a stop is chosen, no ballot of its era chooses a value in a later slot. A leader proposes a
//! stop above every slot that it has recovered or used, and proposes nothing behind it. A later
//! leader that finds the stop in phase 1 does the same, unless the stop is *void*: a later slot has
//! an accept at the stop's ballot or a higher one. That accept's proposer had a quorum of promises
//! without the stop, so the stop was not chosen.
//!
//! The first version raise is not a stop, because release 0.1.0 would propose behind it. It keeps
//! the voters, so the ballots before and after it form one instance of Paxos.

use std::sync::Arc;

use super::Replica;
use crate::bugs::{Bug, return_if};
use crate::codec::membership::{decode_change, encode_change};
use crate::command::Value;
use crate::contract;
use crate::effects::Effects;
use crate::event::Event;
use crate::ids::{Era, Slot};
use crate::membership::Membership;
use crate::message::Vote;
use crate::probe::Probe;
use crate::streaming::StreamingStateMachine;
use crate::time::Mono;

impl<M: StreamingStateMachine, P: Probe> Replica<M, P, M::Checkpoint> {
    /// The change that this leader has proposed or recovered, and that is not applied yet.
    pub(super) fn proposed_change(&self) -> Option<&Membership> {
        self.proposed_change.as_deref()
    }

    /// Whether this leader has proposed or recovered a stop. The next era may then begin at any time.
    pub(super) fn is_stopping(&self) -> bool {
        self.members.era() > Era::FOUNDING && self.proposed_change().is_some()
    }

    /// Proposes the membership that `next` builds from the current one, in the next free slot.
    pub(super) fn propose_change(
        &mut self,
        now: Mono,
        next: impl FnOnce(&Membership, Slot) -> Membership,
        fx: &mut Effects,
    ) {
        let Some(slot) = self.proposer.next() else {
            return;
        };
        contract!(
            self.probe,
            OneChangeAtATime,
            self.proposed_change().is_none(),
            "a membership change is proposed in slot {slot} while another is undecided"
        );
        let next = Arc::new(next(self.members.current(), slot));
        self.proposer.propose_alone(encode_change(&next));
        self.probe.event(|| Event::ChangeProposed(next.clone()));
        self.bug_quorum_changes_early(&next);
        self.proposed_change = Some(next);
        self.end_lease_if_stopping();
        if self.flip(Bug::WindowLimitOffByConfig, self.is_stopping(), false) {
            self.proposer.stop();
        }
        self.fill_window(now, fx);
    }

    /// Ends the values that phase 1 has recovered at the first stop that is not void,
    /// and replaces the void stops before it by no-ops.
    pub(super) fn recover_stop(&mut self, recovered: &mut Vec<Vote>) {
        if self.members.era() == Era::FOUNDING {
            return;
        }
        for index in 0..recovered.len() {
            let (vote, later) = (&recovered[index], &recovered[index + 1..]);
            let slot = vote.slot;
            let known = self.learner.unreleased(slot);
            let Some(next) = self.stop_in(slot, known.unwrap_or(&vote.value)) else {
                continue;
            };
            let is_chosen = vote.chosen || known.is_some();
            let is_void = !is_chosen && later.iter().any(|later| later.ballot >= vote.ballot);
            if self.flip(Bug::ConfigBeforeOwnBallotEntry, is_void, false) {
                self.probe.event(|| Event::StopVoided(slot));
                recovered[index].value = Value::noop();
                continue;
            }
            return_if!(self.flip(Bug::RecoveredStopIgnored, false, true));
            self.probe.event(|| Event::StopRecovered(slot));
            recovered.truncate(index + 1);
            self.proposer.stop_recovery_at(slot);
            self.proposed_change = Some(Arc::new(next));
            return;
        }
    }

    /// Returns the next membership, if `value` would end the current era in the unapplied `slot`.
    fn stop_in(&self, slot: Slot, value: &Value) -> Option<Membership> {
        let next = decode_change(value).filter(|_| slot >= self.learner.chosen_below())?;
        (next.era() == self.members.era().next()).then_some(next)
    }

    /// Asserts that a proposal in `slot` does not follow this leader's stop.
    #[inline]
    pub(super) fn assert_not_behind_stop(&self, slot: Slot) {
        let end = || self.proposed_change().map(|next| next.first_slot);
        contract!(
            self.probe,
            NothingIsProposedBehindAStop,
            !self.is_stopping() || Some(slot) < end(),
            "the leader proposed in slot {slot}, behind the stop that ends its era"
        );
    }
}
