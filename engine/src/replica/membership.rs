//! Membership: moving between eras, greeting peers, and the operator's changes.

pub(super) mod eras;
pub(super) mod greetings;
pub(super) mod members;
pub(super) mod reconfiguration;

use std::sync::Arc;

use super::Replica;
use super::prelude::*;
use crate::control::Hello;
use crate::membership::{
    ChangeError, ChangeProgress, ClusterVersion, MachineVersion, MembershipChange,
};
use eras::EraAction;
use members::Members;
use reconfiguration::Goal;

impl<M: StreamingStateMachine, P: Probe> Replica<M, P, M::Checkpoint> {
    /// The membership as of this replica's applied index.
    #[must_use]
    pub fn membership(&self) -> &Membership {
        self.core.members.current()
    }

    /// This replica's identity.
    #[must_use]
    pub const fn member_id(&self) -> MemberId {
        self.core.members.me()
    }

    /// The relation of this replica to its cluster.
    #[must_use]
    pub const fn standing(&self) -> Standing {
        self.eras.standing(&self.core.members)
    }

    /// The peers that [`Destination::Peers`] stands for.
    #[must_use]
    pub const fn peers(&self) -> NodeSet {
        self.core.members.peer_set()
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
        self.eras.on_message(from);
        let (ballot, chosen_below, needs_durable) = match *message {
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
        if self.eras.admits(ballot, needs_durable, &mut self.core) {
            return true;
        }
        if ballot.era() < self.core.members.era() {
            // The greeting tells the peer that its era has ended.
            self.greet(from);
            // Software version 1 drops greetings. It catches up instead, and halts with a clear reason.
            if self.greetings.of(from).is_none() {
                self.core.send_chosen(from, self.core.chosen_below(), fx);
            }
            return false;
        }
        // A pre-vote has no commit index to catch up to, but the answer to a greeting does.
        if ballot.era() > self.core.members.era() && matches!(message, Message::Canvass { .. }) {
            self.greet(from);
        }
        if matches!(message, Message::Prepare { .. }) {
            self.eras.defer_prepare(ballot, chosen_below);
        }
        self.catch_up_to(now, from, ballot.era(), chosen_below, fx);
        false
    }

    /// Fetches the slots below `below` from a peer whose state is in `era`.
    fn catch_up_to(&mut self, now: Mono, peer: NodeId, era: Era, below: Slot, fx: &mut Effects) {
        if self.eras.is_dismissed() {
            return;
        }
        self.eras.on_peer_era(peer, era, &self.core);
        self.core.on_peer_commit_index(below, peer);
        self.request_catch_up(now, fx);
        self.start_repair_snapshot(fx);
    }

    /// Notes that `era` has had a leader, so a quorum of its voters holds the state.
    #[inline]
    pub(super) fn on_established(&mut self, now: Mono, era: Era, fx: &mut Effects) {
        if self.eras.establish(era) && self.eras.is_unneeded(&self.core) {
            self.dismiss(now, fx);
        }
    }

    /// Ends this replica's part in the cluster. It still answers requests for chosen values.
    pub(super) fn dismiss(&mut self, now: Mono, fx: &mut Effects) {
        if self.eras.dismiss() {
            self.step_down(now, fx);
            self.core.probe.fact(|| Fact::Removed);
        }
    }

    /// Enters the era of the applied state, if a change or a snapshot has advanced it.
    #[inline]
    pub(super) fn follow_applied_era(&mut self, now: Mono, fx: &mut Effects) {
        if self.executor.era() != self.core.members.era() {
            self.enter_era(now, fx);
        }
    }

    #[cold]
    fn enter_era(&mut self, now: Mono, fx: &mut Effects) {
        let (before, after) = (self.core.members.era(), self.executor.era());
        contract!(
            self.core.probe,
            ErasIncrease,
            after > before,
            "the applied state moved back from era {before} to era {after}"
        );
        let Some(membership) = self.executor.membership().cloned() else {
            return;
        };
        // No read may be served and no value proposed between the change and this step.
        let was_leader = self.core.leads().is_some();
        self.name_successor(now, membership.voter_nodes());
        self.step_down(now, fx);
        let adopted = || Fact::MembershipAdopted(membership.clone());
        self.core.probe.fact(adopted);
        let members = Members::new(self.core.members.me(), membership);
        let old = std::mem::replace(&mut self.core.members, members);
        self.core.members.bug_members(&mut self.core.probe);
        self.bug_era_start(now, &old, was_leader, fx);
        self.core.elector.track(self.core.members.current().nodes());
        let voters = self.core.members.current().voter_nodes();
        let mut is_successor = false;
        if let Some(leader) = self.core.elector.followed()
            && !voters.contains(leader.node)
        {
            is_successor = self.handover.offered_by == Some(leader);
            self.core.elector.on_resign(leader, now);
        }
        self.ballots.raise(after.lowest_ballot());
        self.eras.enter(was_leader || is_successor, &self.core);
        if self.eras.is_unneeded(&self.core) {
            self.dismiss(now, fx);
        }
        self.greetings.greet_soon(now, &self.eras, &self.core);
    }

    /// Makes the slots before the current era durable, and then starts to take part in the era.
    #[inline]
    pub(super) fn activate_era(&mut self, now: Mono, fx: &mut Effects) {
        // The log of a repair is provisional.
        if self.eras.is_active() || self.repair.is_running() {
            return;
        }
        match self.eras.advance(&mut self.log, &mut self.core, fx) {
            None => {}
            Some(EraAction::TakeSnapshot) => self.take_snapshot(fx),
            Some(EraAction::Promise(ballot, slot)) => {
                self.on_prepare(now, ballot.node, ballot, slot, fx)
            }
            Some(EraAction::Campaign) => self.campaign(now, self.ballots.next(&self.core), fx),
        }
    }

    /// Forgets the greeting of a peer that has restarted, possibly with another version.
    pub(crate) fn on_peer_restart(&mut self, peer: NodeId) {
        self.greetings.forget(peer);
        self.profiles.forget(peer, &mut self.core);
    }

    /// Sends a greeting that `peer` should answer.
    pub(crate) fn greet(&mut self, peer: NodeId) {
        self.send_hello(peer, true);
    }

    fn send_hello(&mut self, peer: NodeId, wants_reply: bool) {
        let is_healthy = !self.repair.is_running() && !self.lacks_space();
        self.offer_space(Destination::One(peer));
        let (eras, core) = (&self.eras, &mut self.core);
        let hello = self
            .greetings
            .hello_for(peer, is_healthy, wants_reply, eras, core);
        let newest = *self.executor.machine().machine_versions().end();
        if newest > MachineVersion::FIRST {
            core.send_control(Destination::One(peer), Control::MaxMachineVersion(newest));
        }
        let first = core.options.first_machine_version;
        if first > MachineVersion::FIRST {
            core.send_control(Destination::One(peer), Control::FirstMachineVersion(first));
        }
        core.send_control(Destination::One(peer), Control::Hello(hello));
    }

    pub(super) fn on_hello(&mut self, now: Mono, from: NodeId, hello: Hello, fx: &mut Effects) {
        let (era, chosen_below, wants_reply) = (hello.era, hello.chosen_below, hello.wants_reply);
        if hello.dismisses == Some(self.core.members.me().generation) {
            self.dismiss(now, fx);
        }
        self.on_established(now, hello.established, fx);
        // A peer greets unasked when it has booted.
        if wants_reply && hello.is_healthy && self.core.members.peer_set().contains(from) {
            self.core.proposer.end_backoff(now);
        }
        self.greetings.record(from, hello, now);
        // Within its own era, a member learns the commit index from the leader.
        if era > self.core.members.era() || self.core.members.standing() == Standing::Joining {
            self.catch_up_to(now, from, era, chosen_below, fx);
        }
        if wants_reply {
            self.send_hello(from, false);
        }
        self.advance_change(now, fx);
    }

    /// Starts or continues a membership change. See
    /// [`Node::reconfigure`](crate::node::Node::reconfigure).
    ///
    /// # Errors
    /// If the change is invalid, stale or unsafe, or if this replica is not the leader.
    pub fn reconfigure(
        &mut self,
        now: Now,
        change: &MembershipChange,
        fx: &mut Effects,
    ) -> Result<ChangeProgress, ChangeError> {
        change.validate()?;
        let current = self.core.members.current().clone();
        let expected = change.expected_epoch;
        if current.satisfies(change) && current.epoch.checked_sub(1) == Some(expected) {
            return Ok(self.eras.change_progress(&self.core));
        }
        if current.epoch <= expected {
            require_leader(&self.core)?;
        }
        if current.epoch != expected {
            let current = current.epoch;
            return Err(ChangeError::StaleEpoch { expected, current });
        }
        if let Some(member) = change.members().find(|member| current.is_retired(*member)) {
            return Err(ChangeError::Retired(member));
        }
        self.request_change(now.mono, Goal::NextEpoch, change, fx)
    }

    /// Starts or continues to raise the cluster version. See
    /// [`Node::raise_version`](crate::node::Node::raise_version).
    ///
    /// # Errors
    /// If a member does not support the version, or if this replica is not the leader.
    pub fn raise_version(
        &mut self,
        now: Now,
        fx: &mut Effects,
    ) -> Result<ChangeProgress, ChangeError> {
        let version = self.core.options.max_version.max(ClusterVersion::SECOND);
        self.raise_version_to(now, version, fx)
    }

    /// See [`Node::raise_version_to`](crate::node::Node::raise_version_to).
    pub(crate) fn raise_version_to(
        &mut self,
        now: Now,
        version: ClusterVersion,
        fx: &mut Effects,
    ) -> Result<ChangeProgress, ChangeError> {
        if self.core.members.current().version >= version {
            return Ok(self.eras.change_progress(&self.core));
        }
        require_leader(&self.core)?;
        let (goal, change) = self
            .changes
            .goal_of_raise(Goal::Version(version), &self.core);
        self.request_change(now.mono, goal, &change, fx)
    }

    /// See [`Node::raise_machine_version`](crate::node::Node::raise_machine_version).
    pub(crate) fn raise_machine_version(
        &mut self,
        now: Now,
        version: MachineVersion,
        fx: &mut Effects,
    ) -> Result<ChangeProgress, ChangeError> {
        if self.core.members.current().machine_version >= version {
            return Ok(self.eras.change_progress(&self.core));
        }
        require_leader(&self.core)?;
        if *self.machine().machine_versions().end() < version {
            let me = NodeSet::from_iter([self.core.config.node]);
            return Err(ChangeError::MachineNotUpgraded(me, version));
        }
        let (goal, change) = self
            .changes
            .goal_of_raise(Goal::MachineVersion(version), &self.core);
        self.request_change(now.mono, goal, &change, fx)
    }

    /// See [`Node::change_progress`](crate::node::Node::change_progress).
    #[must_use]
    pub fn change_progress(&self) -> ChangeProgress {
        if self.changes.is_stopping(&self.core) {
            ChangeProgress::Proposed
        } else {
            self.eras.change_progress(&self.core)
        }
    }

    /// Makes `change` the pending change, in place of any other that is not proposed yet.
    fn request_change(
        &mut self,
        now: Mono,
        goal: Goal,
        change: &MembershipChange,
        fx: &mut Effects,
    ) -> Result<ChangeProgress, ChangeError> {
        if self.core.options.max_version < goal.version() {
            let me = NodeSet::from_iter([self.core.config.node]);
            return Err(ChangeError::NotUpgraded(me));
        }
        if self.changes.is_stopping(&self.core) {
            let proposed = self.changes.proposed();
            if proposed.is_some_and(|next| next.satisfies(change)) {
                return Ok(ChangeProgress::Proposed);
            }
            self.bug_second_config_before_first_commits(now, change, fx);
            return Err(ChangeError::InProgress);
        }
        if self.changes.set_pending(now, goal, change, &self.core)? {
            self.survey_members(now, fx);
        }
        Ok(self.changes.progress())
    }

    /// Greets the current members and those of the pending change.
    pub(super) fn survey_members(&mut self, now: Mono, fx: &mut Effects) {
        let Some(nodes) = self.changes.start_survey(now, &self.core) else {
            return;
        };
        for node in nodes.ascending() {
            self.greet(node);
        }
        self.advance_change(now, fx);
    }

    /// Proposes the pending change if nothing is in its way, and refuses it if a member that it needs
    /// has been silent for too long.
    fn advance_change(&mut self, now: Mono, fx: &mut Effects) {
        let short = self.peers_without_room();
        if let Some(next) = self
            .changes
            .poll(now, &self.greetings, short, &mut self.core)
        {
            self.propose_change(now, next, fx);
        }
    }

    /// Proposes the membership `next`, which was built for the next free slot.
    pub(super) fn propose_change(&mut self, now: Mono, next: Membership, fx: &mut Effects) {
        self.changes.propose(next, &mut self.core);
        if self.changes.is_stopping(&self.core) {
            self.lease.give_up_for_stop(&mut self.core);
        }
        self.fill_window(now, fx);
    }
}

fn require_leader(core: &Core<impl Probe>) -> Result<Ballot, ChangeError> {
    let hint = core.leader_hint();
    core.leads().ok_or(ChangeError::NotLeader { hint })
}

/// Applies a committed change. It is a no-op unless it follows the current era, which makes a
/// duplicate or an overtaken change harmless.
pub(crate) fn apply_change(
    slot: Slot,
    next: Membership,
    executor: &mut Executor<impl StreamingStateMachine>,
    probe: &impl Probe,
) {
    if next.era() != executor.era().next() {
        return;
    }
    contract!(
        probe,
        ChangeNamesItsSlot,
        next.first_slot == slot.next(),
        "the membership change in slot {slot} says that its era starts at slot {}",
        next.first_slot
    );
    executor.set_membership(Arc::new(next));
}
