//! Operator commands that change the membership or raise the cluster version.
//!
//! The leader first surveys the members by greeting them once per heartbeat interval, which also makes new
//! members fetch the state. It proposes the change once the cluster can continue after it. The
//! survey is not replicated: if the leader changes, the operator repeats the command.
//!
//! A request for the current members is a change like any other. Only a chosen stop shows that the
//! leader is current, and keeps the stop of an abandoned request from being chosen later.

use super::Replica;
use super::greeting::ReceivedHello;
use crate::control::Hello;
use crate::effects::Effects;
use crate::ids::{NodeSet, Slot};
use crate::membership::{
    ChangeError, ChangeProgress, ClusterVersion, MemberId, Membership, MembershipChange,
};
use crate::probe::Probe;
use crate::quorum::Quorum;
use crate::streaming::StreamingStateMachine;
use crate::time::{Mono, Now, Span};

/// A member counts as unreachable after this many maximum election timeouts without a greeting.
const SILENT_TIMEOUTS: u64 = 4;

/// The result that an operator's command asks for.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
enum Goal {
    LatestVersion,
    /// A new epoch, which needs the latest version first.
    NextEpoch,
}

/// A command that the leader has admitted and not yet proposed.
#[derive(Clone, Hash, Debug)]
pub(super) struct PendingChange {
    goal: Goal,
    /// The members that the cluster should have afterwards.
    change: MembershipChange,
    since: Mono,
    /// When the leader last greeted the members.
    surveyed_at: Mono,
    /// The commit index that a new voter must reach. It is between one and two maximum election
    /// timeouts old, because a replica under load never has the latest one.
    required: Slot,
    /// The next value of `required`, and when it was read.
    next_required: (Slot, Mono),
    /// Whether the leader has given up. The operator's next call gets the reason.
    is_refused: bool,
    obstacles: Obstacles,
}

/// The members that keep a change from being proposed.
#[derive(Clone, Copy, Hash, Debug, Default)]
struct Obstacles {
    /// New voters that do not answer.
    unreachable: NodeSet,
    /// New voters that answer, but have not caught up.
    lagging: NodeSet,
    /// The voters that cannot accept, if the others are not a quorum.
    missing_for_quorum: NodeSet,
    /// Needed members that have not advertised the version to which the cluster must be raised.
    not_upgraded: NodeSet,
}

impl Obstacles {
    const fn all(&self) -> NodeSet {
        let silent = self.unreachable.union(self.missing_for_quorum);
        silent.union(self.lagging).union(self.not_upgraded)
    }

    /// The reason to give up, if there is an obstacle that waiting does not remove.
    const fn refusal(&self) -> Option<ChangeError> {
        if !self.not_upgraded.is_empty() {
            Some(ChangeError::NotUpgraded(self.not_upgraded))
        } else if !self.missing_for_quorum.is_empty() {
            Some(ChangeError::WouldLoseQuorum(self.missing_for_quorum))
        } else if !self.unreachable.is_empty() {
            Some(ChangeError::Unreachable(self.unreachable))
        } else {
            None
        }
    }
}

impl<M: StreamingStateMachine, P: Probe> Replica<M, P, M::Checkpoint> {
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
        let current = self.members.current().clone();
        let expected = change.expected_epoch;
        if current.satisfies(change) && current.epoch.checked_sub(1) == Some(expected) {
            return Ok(self.progress_of_applied_change());
        }
        if current.epoch <= expected {
            self.require_leader()?;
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
        if self.members.current().version == ClusterVersion::LATEST {
            return Ok(self.progress_of_applied_change());
        }
        self.require_leader()?;
        // A pending membership change raises the version too, and must not be cancelled.
        let pending = self.pending_change.as_ref().filter(|it| !it.is_refused);
        let (goal, change) = pending.map_or_else(
            || {
                (
                    Goal::LatestVersion,
                    MembershipChange::of(self.members.current()),
                )
            },
            |pending| (pending.goal, pending.change.clone()),
        );
        self.request_change(now.mono, goal, &change, fx)
    }

    /// See [`Node::change_progress`](crate::node::Node::change_progress).
    #[must_use]
    pub fn change_progress(&self) -> ChangeProgress {
        if self.is_stopping() {
            ChangeProgress::Proposed
        } else {
            self.progress_of_applied_change()
        }
    }

    fn progress_of_applied_change(&self) -> ChangeProgress {
        if self.is_established() {
            ChangeProgress::Complete
        } else {
            ChangeProgress::Chosen
        }
    }

    fn require_leader(&self) -> Result<(), ChangeError> {
        let me = self.config.node;
        let hint = self.elector.leader().filter(|leader| *leader != me);
        match self.elector.leads() {
            Some(_) => Ok(()),
            None => Err(ChangeError::NotLeader { hint }),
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
        if !self.options.has_controls() {
            let me = NodeSet::from_iter([self.config.node]);
            return Err(ChangeError::NotUpgraded(me));
        }
        if self.is_stopping() {
            if self
                .proposed_change()
                .is_some_and(|next| next.satisfies(change))
            {
                return Ok(ChangeProgress::Proposed);
            }
            self.bug_second_config_before_first_commits(now, change, fx);
            return Err(ChangeError::InProgress);
        }
        self.drop_outdated_change(now);
        match self.pending_change.take().filter(|it| it.change == *change) {
            Some(refused) if refused.is_refused => {
                return Err(refused.obstacles.refusal().unwrap_or(ChangeError::NotReady));
            }
            Some(pending) => self.pending_change = Some(PendingChange { goal, ..pending }),
            None => {
                let chosen_below = self.learner.chosen_below();
                self.pending_change = Some(PendingChange {
                    goal,
                    change: change.clone(),
                    since: now,
                    surveyed_at: now,
                    required: chosen_below,
                    next_required: (chosen_below, now),
                    is_refused: false,
                    obstacles: Obstacles::default(),
                });
                self.survey_members(now, fx);
            }
        }
        Ok(match &self.pending_change {
            Some(pending) if self.proposed_change().is_none() => {
                ChangeProgress::Waiting(pending.obstacles.all())
            }
            _ => ChangeProgress::Proposed,
        })
    }

    fn silence_limit(&self) -> Span {
        Span(self.config.election_max.0.saturating_mul(SILENT_TIMEOUTS))
    }

    /// Drops a pending change if its epoch has ended, or if this replica has not led for a while. A
    /// change survives the short election that follows a version raise.
    fn drop_outdated_change(&mut self, now: Mono) {
        let (epoch, limit) = (self.members.current().epoch, self.silence_limit());
        self.pending_change.take_if(|pending| {
            let is_abandoned = !pending.is_refused && now - pending.surveyed_at > limit;
            pending.change.expected_epoch != epoch || is_abandoned
        });
    }

    /// Repeats the survey, once per heartbeat interval.
    #[inline]
    pub(super) fn survey_members_if_due(&mut self, now: Mono, fx: &mut Effects) {
        if self.survey_deadline().is_some_and(|due| due <= now) {
            self.survey_members(now, fx);
        }
    }

    /// When this leader greets the members of the pending change again.
    #[inline]
    pub(super) fn survey_deadline(&self) -> Option<Mono> {
        let pending = self.pending_change.as_ref()?;
        let is_running = !pending.is_refused && self.elector.leads().is_some();
        is_running.then(|| pending.surveyed_at + self.config.heartbeat)
    }

    /// Greets the current members and those of the pending change.
    fn survey_members(&mut self, now: Mono, fx: &mut Effects) {
        self.drop_outdated_change(now);
        let Some(pending) = self.pending_change.as_mut().filter(|it| !it.is_refused) else {
            return;
        };
        pending.surveyed_at = now;
        if now - pending.next_required.1 >= self.config.election_max {
            pending.required = pending.next_required.0;
            pending.next_required = (self.learner.chosen_below(), now);
        }
        let nodes: NodeSet = pending.change.members().map(|it| it.node).collect();
        let nodes = nodes.union(self.members.peer_set());
        for node in nodes.without(self.config.node).ascending() {
            self.greet(node);
        }
        self.advance_change(now, fx);
    }

    /// Proposes the pending change if nothing is in its way, and refuses it if a member that it needs
    /// has been silent for too long.
    pub(super) fn advance_change(&mut self, now: Mono, fx: &mut Effects) {
        self.drop_outdated_change(now);
        if self.elector.leads().is_none() || self.proposed_change().is_some() {
            return;
        }
        let Some(mut pending) = self.pending_change.take_if(|it| !it.is_refused) else {
            return;
        };
        if !pending.change.force {
            pending.obstacles = self.obstacles(now, &pending);
        }
        self.bug_raise_ignores_old_members(&mut pending.obstacles.not_upgraded);
        let current = self.members.current();
        if !pending.obstacles.all().is_empty() {
            let has_waited = now - pending.since > self.silence_limit();
            pending.is_refused = has_waited && pending.obstacles.refusal().is_some();
            self.pending_change = Some(pending);
        } else if current.version < ClusterVersion::LATEST {
            self.pending_change = Some(pending);
            self.propose_change(now, Membership::with_latest_version, fx);
        } else if pending.goal == Goal::NextEpoch {
            self.propose_change(now, |old, slot| old.changed(&pending.change, slot), fx);
        }
    }

    fn obstacles(&self, now: Mono, pending: &PendingChange) -> Obstacles {
        let (current, me) = (self.members.current(), self.members.me());
        let answer = |member: MemberId| -> Option<&Hello> {
            let ReceivedHello { hello, at } = self.greetings.of(member.node)?;
            let is_recent = *at >= pending.since && now - *at <= self.silence_limit();
            (is_recent && hello.generation == member.generation).then_some(hello)
        };
        let mut found = Obstacles::default();
        let (mut able, mut unable) = (NodeSet::default(), NodeSet::default());
        for &voter in &pending.change.voters {
            let hello = answer(voter);
            if voter == me || hello.is_some_and(|hello| hello.is_healthy) {
                able.insert(voter.node);
            } else {
                unable.insert(voter.node);
            }
            match hello {
                _ if current.voters.contains(&voter) => false,
                None => found.unreachable.insert(voter.node),
                Some(hello) if hello.chosen_below >= pending.required => false,
                Some(_) => found.lagging.insert(voter.node),
            };
        }
        if !Quorum::majority_of(able.union(unable)).is_reached(able) {
            found.missing_for_quorum = unable;
        }
        if current.version < ClusterVersion::LATEST {
            let supports = |hello: &Hello| hello.versions.contains(&ClusterVersion::LATEST);
            let is_upgraded = |member| member == me || answer(member).is_some_and(supports);
            let upgraded = current.members().filter(|member| is_upgraded(*member));
            let has_quorum = self
                .members
                .quorum()
                .is_reached(upgraded.map(|it| it.node).collect());
            // A member that the change removes may halt, if the others can choose the stop.
            let is_needed = |member| !has_quorum || pending.change.contains(member);
            let old = current
                .members()
                .filter(|it| is_needed(*it) && !is_upgraded(*it));
            found.not_upgraded = old.map(|member| member.node).collect();
        }
        found
    }
}
