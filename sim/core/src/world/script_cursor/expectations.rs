//! Evaluating the expectation of a running step.

use synod_adapter::ids::{Client, Node};
use synod_adapter::process::{FactLevel, Subject};
use synod_adapter::workload::OperationKind;
use synod_linearizability::history::operation::Text;
use synod_scenario::fault::ReplicaTarget;
use synod_scenario::plan::{Expectation, ExpectedLag, ExpectedValue, Verb};

use super::leadership::{acting_leader, claims_leadership};
use super::{Running, exposes_role};
use crate::world::clients::client::{Purpose, RequestParameters};
use crate::world::cluster::DynCluster;
use crate::world::expectation_text::Observed;
use crate::world::machine::State;
use crate::world::operator::Operator;

impl Running {
    /// Resolves each role of an expectation, until it selects some replicas. Returns false while the
    /// expectation would hold for an empty role, unless the engine does not expose that role.
    pub fn select_replicas(
        &mut self,
        cluster: &mut DynCluster<'_>,
        expectation: &Expectation,
    ) -> bool {
        let unquantified = match expectation {
            Expectation::Leader(among) => Some((among, &mut self.nodes)),
            Expectation::Configuration(it) => it.voters.as_ref().zip(Some(&mut self.voters)),
            _ => None,
        };
        if let Some((target, nodes)) = unquantified.filter(|(_, nodes)| nodes.is_empty()) {
            *nodes = cluster.targets().resolve_leader_candidates(target);
        }
        let Some(target) = quantified_replicas(expectation).filter(|_| self.nodes.is_empty())
        else {
            return true;
        };
        let nodes = match expectation {
            Expectation::NoLeader(_) | Expectation::Configuration(_) => {
                cluster.targets().resolve_leader_candidates(target)
            }
            _ => cluster.targets().resolve(target),
        };
        let is_empty_role = nodes.is_empty() && !matches!(target, ReplicaTarget::Nodes(_));
        self.nodes = nodes;
        !is_empty_role || !exposes_role(target, cluster.config.subject)
    }

    /// Returns whether `expectation` holds now, or `None` if that is not yet known. `expired` says
    /// whether the step's time is up.
    pub fn evaluate(
        &mut self,
        cluster: &mut DynCluster<'_>,
        operator: &Operator,
        reader: Client,
        expectation: &Expectation,
        expired: bool,
    ) -> Option<bool> {
        let has_leader = cluster.config.subject.has_leader();
        match expectation {
            Expectation::Leader(among) => {
                let holds = if has_leader || cluster.membership.sole_voter().is_some() {
                    acting_leader(cluster).is_some_and(|it| self.accepts_leader(cluster, it))
                } else {
                    self.nodes.iter().any(|node| cluster.machines[*node].runs())
                };
                if holds && *among != ReplicaTarget::Others {
                    cluster.trackers.leaders.expected = cluster.current_leader();
                }
                Some(holds)
            }
            Expectation::NoLeader(_) if !has_leader => Some(true),
            Expectation::NoLeader(_) => {
                Some(!self.nodes.iter().any(|it| claims_leadership(cluster, *it)))
            }
            Expectation::Value(ExpectedValue { key, is }) => {
                let holds = self.read.as_ref().map(|value| value == is);
                if !expired {
                    self.read_if_due(cluster, reader, key);
                }
                holds
            }
            Expectation::CaughtUp(_) if !expired => Some(false),
            Expectation::CaughtUp(_) if !cluster.instrumentation.is_checked() => Some(true),
            Expectation::CaughtUp(_) => Some(self.lagging(cluster).is_empty()),
            Expectation::Halted(_) => {
                let mut states = self.nodes.iter().map(|node| cluster.machines[*node].state);
                Some(states.all(|state| matches!(state, State::Halted { .. })))
            }
            Expectation::Ready(_) => Some(cluster.machines.are_serving(&self.nodes)),
            Expectation::Configuration(expected) => {
                let voters = expected.voters.as_ref().map(|_| &self.voters[..]);
                let learners = expected.learners.as_ref().map(|_| &self.nodes[..]);
                let log = &cluster.membership.log;
                let has_version = expected.version.is_none_or(|it| it == log.latest().version);
                Some(has_version && operator.members.has_members(log, voters, learners))
            }
            Expectation::Operations(count) => Some(cluster.clients.acknowledged >= *count),
            Expectation::WritesWithin(limit) => {
                Some(
                    self.probe
                        .poll(cluster, reader, OperationKind::Write, *limit, expired),
                )
            }
            Expectation::ReadsWithin(limit) => {
                Some(
                    self.probe
                        .poll(cluster, reader, OperationKind::Read, *limit, expired),
                )
            }
            Expectation::Lag(ExpectedLag {
                node,
                slots: (min, max),
            }) => match cluster.trackers.lag(*node) {
                Some(lag) => Some(*min <= lag && max.is_none_or(|max| lag <= max)),
                // The engine's files cannot be decoded, so the step only waits for its full time.
                None => expired.then_some(true),
            },
        }
    }

    /// Returns whether `leader` is among the step's replicas, and has replaced none of them.
    fn accepts_leader(&mut self, cluster: &DynCluster<'_>, leader: Node) -> bool {
        // If no message shows a leader, then any replica that answers a client counts as one.
        let is_known = cluster.trackers.leaders.shows_leaders();
        self.nodes.contains(&leader) && (!is_known || *self.leader.get_or_insert(leader) == leader)
    }

    fn lagging(&self, cluster: &DynCluster<'_>) -> Vec<String> {
        let inspector = cluster.inspector();
        inspector.describe_lagging(&self.nodes, self.chosen)
    }

    /// Starts the next read of `key` for a value expectation, if that read is due.
    fn read_if_due(&mut self, cluster: &mut DynCluster<'_>, reader: Client, key: &Text) {
        let now = cluster.ctx.now;
        if self.read_at.take_if(|due| *due <= now).is_some() {
            let timeout = cluster.config.plan.workload.patience;
            let read = RequestParameters::read(reader, key.clone(), Purpose::Value, timeout);
            cluster.submit(read);
        }
    }

    pub fn observed_instead_of<'a>(
        &'a self,
        cluster: &'a DynCluster<'_>,
        expectation: &Expectation,
    ) -> Observed<'a> {
        match expectation {
            Expectation::Value(_) => match &self.read {
                Some(value) => Observed::Value(value.as_ref()),
                None => Observed::Nothing,
            },
            Expectation::CaughtUp(_) | Expectation::Ready(_) => {
                Observed::Behind(self.lagging(cluster))
            }
            Expectation::Lag(ExpectedLag { node, .. }) => {
                let lag = cluster.trackers.lag(*node);
                lag.map_or(Observed::Nothing, Observed::Lag)
            }
            Expectation::Operations(_) => Observed::Operations(cluster.clients.acknowledged),
            Expectation::Leader(_) | Expectation::NoLeader(_) => {
                Observed::Leader(cluster.trackers.leaders.latest())
            }
            Expectation::Configuration(_) => Observed::Membership(&cluster.membership.log),
            _ => Observed::Nothing,
        }
    }
}

/// Returns whether `subject` exposes the state that `verb` waits for. True for a step that waits
/// for no such state.
pub fn is_observable(verb: &Verb, subject: &dyn Subject) -> bool {
    let Verb::Expect { what, .. } = verb else {
        return true;
    };
    if quantified_replicas(what).is_some_and(|target| !exposes_role(target, subject)) {
        return false;
    }
    match what {
        Expectation::Leader(_) | Expectation::NoLeader(_) => subject.has_leader(),
        Expectation::CaughtUp(_) => subject.tells_facts() != FactLevel::Nothing,
        Expectation::Lag(_) => subject.shows_media(),
        _ => true,
    }
}

/// Returns the replicas of an expectation that would hold trivially if there were none.
pub(in crate::world) fn quantified_replicas(expectation: &Expectation) -> Option<&ReplicaTarget> {
    match expectation {
        Expectation::Leader(_) => None,
        Expectation::Configuration(expected) => expected.learners.as_ref(),
        _ => expectation.selector(),
    }
}
