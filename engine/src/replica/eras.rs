//! Eras: moving to a new membership, and keeping the ballots of different eras apart.
//!
//! A replica takes part in the ballots of an era only while its applied state is in that era, and
//! only as a member. Every promise and accept at a ballot therefore comes from a member of that
//! ballot's era, even if an earlier or later member has the same address.
//!
//! A replica promises and accepts in an era only once its log durably holds all earlier slots. Its
//! promise shuts out the previous era, so it must be able to tell its peers how that era ended, even
//! after a restart. As a result, an era has a leader only after a quorum of its voters holds the
//! state.

use std::sync::Arc;

use super::Replica;
use super::members::Members;
use crate::bugs::{Bug, return_if};
use crate::contract;
use crate::effects::Effects;
use crate::event::Event;
use crate::ids::{Ballot, Era, Lsn, NodeId, NodeSet, Slot};
use crate::membership::{MemberId, Membership, Standing};
use crate::message::Message;
use crate::probe::Probe;
use crate::streaming::StreamingStateMachine;
use crate::time::Mono;

/// A replica's progress into its current era, and its knowledge of later eras.
#[derive(Clone, Hash, Debug, Default)]
pub(super) struct EraState {
    activation: Activation,
    /// Whether this replica led when the previous era ended, and so campaigns without a timeout.
    was_leader: bool,
    /// The highest prepare that came before this replica could answer it, with its first slot.
    early_prepare: Option<(Ballot, Slot)>,
    /// The latest era that a peer has shown.
    latest: Era,
    /// The latest era that is known to have had a leader. The founding era counts as such.
    pub(super) established: Era,
    /// Whether this replica knows that it was removed and is no longer needed.
    pub(super) is_dismissed: bool,
    /// The peers that have sent a message since this replica fell behind its cluster's era. Its own
    /// membership may list only peers that are long gone.
    informers: NodeSet,
}

/// Whether the slots before the current era are durable in this replica's files.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
enum Activation {
    /// The commit index has yet to be logged.
    Unlogged,
    /// The commit index is in this record, which is not durable yet.
    Logging(Lsn),
    #[default]
    Durable,
}

impl<M: StreamingStateMachine, P: Probe> Replica<M, P, M::Checkpoint> {
    /// The membership as of this replica's applied index.
    #[must_use]
    pub fn membership(&self) -> &Membership {
        self.members.current()
    }

    /// This replica's identity.
    #[must_use]
    pub const fn member_id(&self) -> MemberId {
        self.members.me()
    }

    /// The relation of this replica to its cluster.
    #[must_use]
    pub const fn standing(&self) -> Standing {
        if self.eras.is_dismissed {
            Standing::Removed
        } else {
            self.members.standing
        }
    }

    /// The peers that [`Destination::Peers`](crate::effects::Destination::Peers) stands for.
    #[must_use]
    pub const fn peers(&self) -> NodeSet {
        self.members.peer_set()
    }

    /// The peers to ask for chosen values.
    pub(super) fn catch_up_sources(&self) -> NodeSet {
        let known = match self.eras.informers {
            informers if informers.is_empty() => self.members.contacts(),
            informers => informers,
        };
        known.union(self.chosen_log.source().into_iter().collect())
    }

    /// Whether this replica waits to be added, and no member has contacted it in this boot.
    pub(super) fn is_isolated_spare(&self) -> bool {
        self.members.standing == Standing::Joining && self.eras.informers.is_empty()
    }

    /// Whether this replica takes part in `ballot`, apart from having its earlier slots durable.
    #[inline]
    fn takes_part_in(&self, ballot: Ballot) -> bool {
        // A corrupt log can leave the applied state in an earlier era than the promise.
        let era = self.members.era();
        ballot.era() == era
            && self.acceptor.promised().era() <= era
            && self.members.is_member()
            && !self.eras.is_dismissed
    }

    /// Whether this replica may run a pre-vote. A learner does, because the replies let it catch up
    /// while it hears no leader.
    pub(super) const fn may_start_pre_vote(&self) -> bool {
        self.members.is_member() && !self.eras.is_dismissed
    }

    /// Whether this replica may become a candidate at `ballot`.
    pub(super) fn may_campaign(&self, ballot: Ballot) -> bool {
        self.takes_part_in(ballot)
            && self.members.is_voter()
            && self.eras.activation == Activation::Durable
    }

    /// Returns whether the roles should handle `message`. If not, this replica or the sender is
    /// behind, and this method helps that replica to catch up.
    #[inline]
    pub(super) fn admit(
        &mut self,
        now: Mono,
        from: NodeId,
        message: &Message,
        fx: &mut Effects,
    ) -> bool {
        return_if!(self.bug_removed_leader_leaves_silently(), false);
        if !self.eras.informers.is_empty() {
            self.eras.informers.insert(from);
        }
        let (ballot, chosen_below, needs_durable_era) = match *message {
            Message::Canvass { ballot } | Message::Resign { ballot } => (ballot, Slot(0), false),
            Message::Prepare { ballot, from } => (ballot, from, true),
            Message::Accept {
                ballot,
                chosen_below,
                ..
            } => (ballot, chosen_below, true),
            Message::Heartbeat {
                ballot,
                chosen_below,
                ..
            } => {
                self.on_established(now, ballot.era(), fx);
                (ballot, chosen_below, false)
            }
            _ => return true,
        };
        let is_ready = self.eras.activation == Activation::Durable || !needs_durable_era;
        let is_ready = self.flip(Bug::EraJoinedBeforeDurable, is_ready, true);
        let takes_part = self.takes_part_in(ballot) && is_ready;
        if self.flip(Bug::OldConfigMessageAccepted, takes_part, true) {
            return true;
        }
        if ballot.era() < self.members.era() {
            self.on_stale_peer(from, fx);
            return false;
        }
        // A pre-vote has no commit index to catch up to, but the answer to a greeting does.
        if ballot.era() > self.members.era() && matches!(message, Message::Canvass { .. }) {
            self.greet(from);
        }
        if matches!(message, Message::Prepare { .. }) {
            self.eras.early_prepare = self.eras.early_prepare.max(Some((ballot, chosen_below)));
        }
        self.catch_up_to_peer(now, from, ballot.era(), chosen_below, fx);
        false
    }

    /// Fetches the slots below `chosen_below` from a peer whose state is in `era`.
    pub(super) fn catch_up_to_peer(
        &mut self,
        now: Mono,
        peer: NodeId,
        era: Era,
        chosen_below: Slot,
        fx: &mut Effects,
    ) {
        if self.eras.is_dismissed {
            return;
        }
        self.eras.latest = self.eras.latest.max(era);
        if era > self.members.era() || !self.members.is_member() {
            self.eras.informers.insert(peer);
        }
        self.chosen_log.on_peer_commit_index(chosen_below, peer);
        self.request_catch_up(now, fx);
        self.start_repair_snapshot(fx);
    }

    /// Notes that `era` has had a leader, so a quorum of its voters holds the state.
    #[inline]
    pub(super) fn on_established(&mut self, now: Mono, era: Era, fx: &mut Effects) {
        if era > self.eras.established {
            self.eras.established = era;
            self.dismiss_if_unneeded(now, fx);
        }
    }

    /// Whether the current era or a later one has had a leader.
    pub(super) fn is_established(&self) -> bool {
        self.eras.established >= self.members.era()
    }

    fn dismiss_if_unneeded(&mut self, now: Mono, fx: &mut Effects) {
        if self.members.standing == Standing::Leaving && self.is_established() {
            self.dismiss(now, fx);
        }
    }

    /// Ends this replica's part in the cluster. It still answers requests for chosen values.
    pub(super) fn dismiss(&mut self, now: Mono, fx: &mut Effects) {
        if !std::mem::replace(&mut self.eras.is_dismissed, true) {
            self.step_down(now, fx);
            self.probe.event(|| Event::Removed);
        }
    }

    /// Applies a committed change. It is a no-op unless it follows the current era, which makes a
    /// duplicate or an overtaken change harmless.
    pub(super) fn apply_change(&mut self, slot: Slot, next: Membership) {
        if next.era() != self.executor.era().next() {
            return;
        }
        contract!(
            self.probe,
            ChangeNamesItsSlot,
            next.first_slot == slot.next(),
            "the membership change in slot {slot} says that its era starts at slot {}",
            next.first_slot
        );
        self.executor.set_membership(Arc::new(next));
    }

    /// Enters the era of the applied state, if a change or a snapshot has advanced it.
    #[inline]
    pub(super) fn follow_applied_era(&mut self, now: Mono, fx: &mut Effects) {
        if self.executor.era() != self.members.era() {
            self.enter_era(now, fx);
        }
    }

    #[cold]
    fn enter_era(&mut self, now: Mono, fx: &mut Effects) {
        let (before, after) = (self.members.era(), self.executor.era());
        contract!(
            self.probe,
            ErasIncrease,
            after > before,
            "the applied state moved back from era {before} to era {after}"
        );
        let Some(membership) = self.executor.membership().cloned() else {
            return;
        };
        // No read may be served and no value proposed between the change and this step.
        self.eras.was_leader = self.elector.leads().is_some();
        self.step_down(now, fx);
        self.probe
            .event(|| Event::MembershipAdopted(membership.clone()));
        let members = Members::new(self.members.me(), membership);
        let old = std::mem::replace(&mut self.members, members);
        self.bug_members();
        self.bug_era_start(now, old.quorum, self.eras.was_leader, fx);
        self.elector.track(self.members.current().nodes());
        let voters = self.members.current().voter_nodes();
        if let Some(leader) = self.elector.followed()
            && !voters.contains(leader.node)
        {
            self.elector.on_resign(leader, now);
        }
        self.highest_ballot = self.highest_ballot.max(after.lowest_ballot());
        self.eras.activation = Activation::Unlogged;
        if after >= self.eras.latest && self.members.is_member() {
            self.eras.informers = NodeSet::default();
        }
        self.dismiss_if_unneeded(now, fx);
        self.greet_soon(now);
    }

    /// Enters the era of the state that recovery has restored, which is durable unless the log is
    /// corrupt.
    pub(super) fn restore_era(&mut self, now: Mono, is_durable: bool, fx: &mut Effects) {
        self.follow_applied_era(now, fx);
        if is_durable || self.members.era() == Era::FOUNDING {
            self.eras.activation = Activation::Durable;
        }
        self.greet_soon(now);
    }

    /// Makes the slots before the current era durable, and then starts to take part in the era.
    #[inline]
    pub(super) fn activate_era(&mut self, now: Mono, fx: &mut Effects) {
        match self.eras.activation {
            Activation::Durable => {}
            // The log of a repair is provisional.
            _ if self.repair.is_some() => {}
            // Later slots must not count: under load, each snapshot would make another one due.
            Activation::Unlogged
                if self.has_unlogged_values()
                    && self.logged_chosen < self.members.current().first_slot =>
            {
                self.take_snapshot(fx)
            }
            Activation::Unlogged => {
                self.log_commit_index(self.learner.chosen_below(), fx);
                self.eras.activation = Activation::Logging(self.outbox.last_record());
            }
            Activation::Logging(lsn) if self.outbox.is_record_durable(lsn) => {
                self.eras.activation = Activation::Durable;
                self.on_era_active(now, fx);
            }
            Activation::Logging(_) => {}
        }
    }

    #[cold]
    fn on_era_active(&mut self, now: Mono, fx: &mut Effects) {
        let era = self.members.era();
        let early = &mut self.eras.early_prepare;
        let early = early.take_if(|(ballot, _)| ballot.era() <= era);
        let was_leader = std::mem::take(&mut self.eras.was_leader);
        if let Some((ballot, slot)) = early.filter(|(ballot, _)| self.takes_part_in(*ballot)) {
            self.on_prepare(now, ballot.node, ballot, slot, fx);
        } else if was_leader && !self.is_established() {
            self.campaign(now, self.next_ballot(), fx);
        }
    }

    /// Asserts that the replica is in the era of its state, and leads only as a voter of that era.
    pub(super) fn assert_era_invariants(&self) {
        let era = self.members.era();
        contract!(
            self.probe,
            MembershipFollowsState,
            era == self.executor.era(),
            "the replica is in era {era}, but its applied state is in era {}",
            self.executor.era()
        );
        let state = self.elector.state();
        contract!(
            self.probe,
            OnlyVotersLead,
            !self.is_leader_or_candidate()
                || (self.members.is_voter() && self.acceptor.promised().era() == era),
            "the replica {state}, but it is not a voter of that ballot's era"
        );
    }
}
