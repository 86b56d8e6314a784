//! The ballots that a replica has seen, promised to peers, and used itself.

mod injected;

use crate::outbox::AfterPromise;
use crate::replica::prelude::*;
use crate::replica::validate::end_page_within_span;

/// The state that decides a replica's next ballot, and how it answers a prepare.
#[derive(Clone, Hash, Debug)]
pub(crate) struct Ballots {
    /// The highest ballot seen so far, including this replica's own. A campaign uses a higher one.
    highest: Ballot,
    /// The highest start slot that the candidate of the promised ballot has asked for in a prepare.
    prepare_from: Slot,
    /// The last ballot at which this replica led since startup.
    last_led: Option<Ballot>,
}

impl Ballots {
    pub const fn new(highest: Ballot) -> Self {
        Self {
            highest,
            prepare_from: Slot(0),
            last_led: None,
        }
    }

    pub const fn highest(&self) -> Ballot {
        self.highest
    }

    pub const fn last_led(&self) -> Option<Ballot> {
        self.last_led
    }

    /// Notes that this replica leads at `ballot`. Returns the ballot at which it led before.
    pub const fn on_lead(&mut self, ballot: Ballot) -> Option<Ballot> {
        self.last_led.replace(ballot)
    }

    #[inline]
    pub fn raise(&mut self, ballot: Ballot) {
        self.highest = self.highest.max(ballot);
    }

    /// Notes a ballot that a peer has promised or asked for, so that the next campaign exceeds it.
    pub fn observe(&mut self, ballot: Ballot, core: &mut Core<impl Probe>) {
        // A ballot of a later era must not keep this replica from deciding how its own era ends.
        let is_higher = ballot > self.highest && ballot.era() <= core.members.era();
        if core.flip(Bug::RefusalTeachesNoBallot, is_higher, false) {
            self.highest = ballot;
        }
    }

    /// A ballot of this replica in the round after the highest ballot seen.
    pub fn next(&self, core: &Core<impl Probe>) -> Ballot {
        let above = self.highest.max(core.promised());
        above.next_for(core.config.node)
    }

    /// Becomes a candidate. The prepare is sent only once this replica's own promise is durable, so
    /// that no ballot is used twice, even across a crash.
    pub fn campaign(
        &mut self,
        now: Mono,
        ballot: Ballot,
        core: &mut Core<impl Probe>,
        fx: &mut Effects,
    ) {
        // A vetoed replica still runs pre-votes, because their replies let it catch up.
        let is_vetoed = !core.options.policy.may_lead;
        return_if!(core.bug_veto_only_at_timeout(is_vetoed));
        let is_used = ballot <= core.promised();
        let is_used = core.bug_ballot_reuse_is_allowed(ballot, is_used);
        if is_used || !core.acceptor.on_prepare(ballot, &mut core.probe) {
            return;
        }
        self.raise(ballot);
        contract!(
            core.probe,
            VetoedReplicaDoesNotCampaign,
            core.options.policy.may_lead,
            "the replica campaigns at ballot {ballot}, although its application does not allow it to lead"
        );
        core.statistics.0.campaigns += 1;
        core.probe.fact(|| Fact::Campaigned(ballot));
        core.elector.campaign(ballot, now, &mut core.probe);
        core.persist_promise(ballot, AfterPromise::Campaign, fx);
    }

    /// Forces a new election, because the current leader's quorum may have included this replica.
    ///
    /// The replica promises a higher ballot without campaigning, so it rejects the leader's next
    /// message. The ballot is its own, so that no peer can lead at it. It is in the same round if
    /// possible, or the next leader might be rejected as well.
    pub fn force_election(&mut self, core: &mut Core<impl Probe>, fx: &mut Effects) {
        let (promised, node) = (core.promised(), core.config.node);
        let next = if node > promised.node {
            Ballot { node, ..promised }
        } else {
            promised.next_for(node)
        };
        if core.acceptor.on_prepare(next, &mut core.probe) {
            self.raise(next);
            core.persist_promise(next, AfterPromise::Campaign, fx);
        }
    }

    /// Returns the page from `slot` on of the promise of `ballot`, which follows that of `before`.
    pub fn promise(
        &mut self,
        now: Mono,
        ballot: Ballot,
        before: Ballot,
        slot: Slot,
        core: &mut Core<impl Probe>,
    ) -> Message {
        let is_progress = ballot > before || slot > self.prepare_from;
        if is_progress {
            self.prepare_from = slot;
        }
        // A request for a further page of uncommitted slots is progress, and restarts the election
        // timer. A candidate that is only catching up gets no extra time.
        let open = slot >= core.chosen_below() && core.elector.followed().is_none();
        if ballot > before || (is_progress && open) {
            core.elector.on_promise(ballot, now, &mut core.probe);
        }
        // A repeated prepare gets a single accept. The first reply may still be on a slow link,
        // where full copies would delay every later message. If it was lost, the candidate
        // continues from there.
        let was_answered = !is_progress && core.outbox.is_promise_durable(ballot);
        let limit = core.config.message_bytes;
        let bytes = if was_answered { 0 } else { limit };
        let (mut votes, next) = core.promise_page(slot, bytes.into());
        let base = slot.max(core.chosen_below());
        let next = end_page_within_span(&mut votes, base).or(next);
        Message::Promise {
            ballot,
            from: slot,
            votes,
            next,
            chosen_below: core.chosen_below(),
        }
    }
}
