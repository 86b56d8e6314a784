//! Operator commands that change the membership or raise a version.
//!
//! The leader first surveys the members by greeting them once per heartbeat interval, which also makes new
//! members fetch the state. It proposes the change once the cluster can continue after it. The
//! survey is not replicated: if the leader changes, the operator repeats the command.
//!
//! A request for the current members is a change like any other. Only a chosen stop shows that the
//! leader is current, and keeps the stop of an abandoned request from being chosen later.

mod stop;

use std::sync::Arc;

use super::greetings::{Greetings, ReceivedHello};
use crate::control::Hello;
use crate::membership::{
    ChangeError, ChangeProgress, ClusterVersion, MachineVersion, MembershipChange,
};
use crate::quorum::Quorum;
use crate::replica::injected::bug_raise_ignores_old_members;
use crate::replica::prelude::*;

/// A member counts as unreachable after this many maximum election timeouts without a greeting.
/// Fixed: less would refuse changes because of healthy members.
const SILENT_TIMEOUTS: u64 = 4;

/// The change that a leader works on.
#[derive(Clone, Hash, Debug, Default)]
pub(crate) struct Reconfiguration {
    /// The operator's change that this replica admitted as leader and has not proposed yet.
    pending: Option<PendingChange>,
    /// The change that this leader has proposed or recovered, and that is not applied yet.
    proposed: Option<Arc<Membership>>,
}

/// The result that an operator's command asks for.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) enum Goal {
    /// A cluster version, which is reached one version at a time.
    Version(ClusterVersion),
    NextEpoch,
    /// A machine version, which is also reached one version at a time.
    MachineVersion(MachineVersion),
}

impl Goal {
    /// The cluster version that the goal needs. A membership change needs no later one than its
    /// own, so that it does not end a rolling upgrade.
    pub const fn version(self) -> ClusterVersion {
        match self {
            Self::Version(version) => version,
            Self::NextEpoch => ClusterVersion::SECOND,
            Self::MachineVersion(_) => ClusterVersion::THIRD,
        }
    }

    const fn machine_version(self) -> MachineVersion {
        match self {
            Self::MachineVersion(version) => version,
            Self::Version(_) | Self::NextEpoch => MachineVersion::FIRST,
        }
    }
}

/// A command that the leader has admitted and not yet proposed.
#[derive(Clone, Hash, Debug)]
struct PendingChange {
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
    /// New voters that answer, but have not caught up, or do not hold the reserved space yet.
    lagging: NodeSet,
    /// New voters whose disks are too small for the reservation.
    too_small: NodeSet,
    /// The voters that cannot accept, if the others are not a quorum.
    missing_for_quorum: NodeSet,
    /// Needed members that have not advertised the version to which the cluster must be raised, and
    /// new members that lack its current version.
    not_upgraded: NodeSet,
    /// The same for this machine version, if there are such members.
    old_machines: Option<(NodeSet, MachineVersion)>,
}

impl Obstacles {
    fn all(&self) -> NodeSet {
        let silent = self.unreachable.union(self.missing_for_quorum);
        let others = silent
            .union(self.lagging)
            .union(self.too_small)
            .union(self.not_upgraded);
        self.old_machines
            .map_or(others, |(old, _)| others.union(old))
    }

    /// The reason to give up, if there is an obstacle that waiting does not remove.
    const fn refusal(&self) -> Option<ChangeError> {
        if let Some((nodes, version)) = self.old_machines {
            Some(ChangeError::MachineNotUpgraded(nodes, version))
        } else if !self.not_upgraded.is_empty() {
            Some(ChangeError::NotUpgraded(self.not_upgraded))
        } else if !self.too_small.is_empty() {
            Some(ChangeError::NoSpace(self.too_small))
        } else if !self.missing_for_quorum.is_empty() {
            Some(ChangeError::WouldLoseQuorum(self.missing_for_quorum))
        } else if !self.unreachable.is_empty() {
            Some(ChangeError::Unreachable(self.unreachable))
        } else {
            None
        }
    }
}

impl Reconfiguration {
    /// The progress of the change that was just requested.
    pub fn progress(&self) -> ChangeProgress {
        let pending = self.pending.as_ref().filter(|_| self.proposed.is_none());
        pending.map_or(ChangeProgress::Proposed, |it| {
            ChangeProgress::Waiting(it.obstacles.all())
        })
    }

    /// The request that pursues the goal `raise`. A pending membership change goes
    /// first, because it must not be cancelled.
    pub fn goal_of_raise(&self, raise: Goal, core: &Core<impl Probe>) -> (Goal, MembershipChange) {
        let current = core.members.current();
        match &self.pending {
            Some(it) if !it.is_refused && it.goal == Goal::NextEpoch => {
                (it.goal, it.change.clone())
            }
            _ => (raise, MembershipChange::of(current)),
        }
    }

    /// Makes `change` the pending change, in place of any other that is not proposed yet. Returns
    /// whether it is new.
    pub fn set_pending(
        &mut self,
        now: Mono,
        goal: Goal,
        change: &MembershipChange,
        core: &Core<impl Probe>,
    ) -> Result<bool, ChangeError> {
        self.drop_outdated(now, core);
        // A refusal says nothing about a goal that needs another version.
        let versions = |goal: Goal| (goal.version(), goal.machine_version());
        let applies = |it: &PendingChange| !it.is_refused || versions(it.goal) == versions(goal);
        let same = self.pending.take().filter(|it| it.change == *change);
        match same.filter(applies) {
            Some(refused) if refused.is_refused => {
                return Err(refused.obstacles.refusal().unwrap_or(ChangeError::NotReady));
            }
            Some(pending) => self.pending = Some(PendingChange { goal, ..pending }),
            None => {
                let chosen_below = core.chosen_below();
                self.pending = Some(PendingChange {
                    goal,
                    change: change.clone(),
                    since: now,
                    surveyed_at: now,
                    required: chosen_below,
                    next_required: (chosen_below, now),
                    is_refused: false,
                    obstacles: Obstacles::default(),
                });
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Drops a pending change if its epoch has ended, or if this replica has not led for a while. A
    /// change survives the short election that follows a version raise.
    fn drop_outdated(&mut self, now: Mono, core: &Core<impl Probe>) {
        let epoch = core.members.current().epoch;
        let limit = core.config.election_max.times(SILENT_TIMEOUTS);
        self.pending.take_if(|pending| {
            let is_abandoned = !pending.is_refused && now - pending.surveyed_at > limit;
            pending.change.expected_epoch != epoch || is_abandoned
        });
    }

    /// When this leader greets the members of the pending change again.
    #[inline]
    pub fn survey_deadline(&self, core: &Core<impl Probe>) -> Option<Mono> {
        let pending = self.pending.as_ref()?;
        let is_running = !pending.is_refused && core.leads().is_some();
        is_running.then(|| pending.surveyed_at + core.config.heartbeat)
    }

    /// Returns the peers to greet: the current members and those of the pending change.
    pub fn start_survey(&mut self, now: Mono, core: &Core<impl Probe>) -> Option<NodeSet> {
        self.drop_outdated(now, core);
        let pending = self.pending.as_mut().filter(|it| !it.is_refused)?;
        pending.surveyed_at = now;
        if now - pending.next_required.1 >= core.config.election_max {
            pending.required = pending.next_required.0;
            pending.next_required = (core.chosen_below(), now);
        }
        let nodes: NodeSet = pending.change.members().map(|it| it.node).collect();
        let nodes = nodes.union(core.members.peer_set());
        Some(nodes.without(core.config.node))
    }

    /// Returns the membership to propose if nothing is in the way of the pending change. Refuses
    /// the change if a member that it needs has been silent for too long.
    pub fn poll(
        &mut self,
        now: Mono,
        greetings: &Greetings,
        short: (NodeSet, NodeSet),
        core: &mut Core<impl Probe>,
    ) -> Option<Membership> {
        self.drop_outdated(now, core);
        if core.leads().is_none() || self.proposed().is_some() {
            return None;
        }
        let mut pending = self.pending.take_if(|it| !it.is_refused)?;
        let limit = core.config.election_max.times(SILENT_TIMEOUTS);
        if !pending.change.force {
            pending.obstacles = obstacles(&pending, now, limit, greetings, short, core);
        }
        bug_raise_ignores_old_members(&mut pending.obstacles.not_upgraded, &mut core.probe);
        let current = core.members.current();
        if !pending.obstacles.all().is_empty() {
            let has_waited = now - pending.since > limit;
            pending.is_refused = has_waited && pending.obstacles.refusal().is_some();
            self.pending = Some(pending);
        } else if current.version < pending.goal.version() {
            self.pending = Some(pending);
            return Some(current.with_next_version(core.proposer.next()?));
        } else if current.machine_version < pending.goal.machine_version() {
            self.pending = Some(pending);
            return Some(current.with_next_machine_version(core.proposer.next()?));
        } else if pending.goal == Goal::NextEpoch {
            return Some(current.changed(&pending.change, core.proposer.next()?));
        }
        None
    }
}

/// The obstacles to `pending`. A greeting counts as an answer for `limit`. The `short` peers lack the reserved space,
/// and those that are `too_small` cannot get it.
fn obstacles(
    pending: &PendingChange,
    now: Mono,
    limit: Span,
    greetings: &Greetings,
    (short, too_small): (NodeSet, NodeSet),
    core: &Core<impl Probe>,
) -> Obstacles {
    let (current, me) = (core.members.current(), core.members.me());
    let answer = |member: MemberId| -> Option<&Hello> {
        let ReceivedHello { hello, at } = greetings.of(member.node)?;
        let is_recent = *at >= pending.since && now - *at <= limit;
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
            Some(_) if too_small.contains(voter.node) => found.too_small.insert(voter.node),
            Some(hello)
                if hello.chosen_below >= pending.required && !short.contains(voter.node) =>
            {
                false
            }
            Some(_) => found.lagging.insert(voter.node),
        };
    }
    if !Quorum::majority_of(able.union(unable)).is_reached(able) {
        found.missing_for_quorum = unable;
    }
    if current.version < pending.goal.version() {
        let supports = |hello: &Hello| *hello.versions.end() > current.version;
        let is_upgraded = |member| member == me || answer(member).is_some_and(supports);
        let upgraded = current.members().filter(|member| is_upgraded(*member));
        let upgraded = upgraded.map(|it| it.node).collect();
        let has_quorum = core.members.quorum().is_reached(upgraded);
        // A member that the change removes may halt, if the others can choose the stop.
        let is_needed = |member| !has_quorum || pending.change.contains(member);
        let is_old = |it: &MemberId| is_needed(*it) && !is_upgraded(*it);
        let old = current.members().filter(is_old);
        found.not_upgraded = old.map(|member| member.node).collect();
    }
    let needed = current.machine_version.max(pending.goal.machine_version());
    let lacks_machine = |member: &MemberId| {
        let is_old = greetings.max_machine_version(member.node) < needed;
        if needed > current.machine_version {
            return *member != me && (is_old || answer(*member).is_none());
        }
        let greeted_as = greetings.of(member.node).map(|it| it.hello.generation);
        is_old && !current.contains(*member) && greeted_as == Some(member.generation)
    };
    let old: NodeSet = pending
        .change
        .members()
        .filter(lacks_machine)
        .map(|it| it.node)
        .collect();
    found.old_machines = (!old.is_empty()).then_some((old, needed));
    // Such a member halts while it catches up, so its last greeting counts whatever its age.
    for member in pending.change.members().filter(|it| !current.contains(*it)) {
        if greetings
            .of(member.node)
            .is_some_and(|ReceivedHello { hello, .. }| {
                hello.generation == member.generation && *hello.versions.end() < current.version
            })
        {
            found.not_upgraded.insert(member.node);
        }
    }
    found
}
