//! Says why what a script has seen does not meet its expectation. This text is not part of a
//! fingerprint, so it can be reworded freely.

use synod_adapter::ids::Node;
use synod_check::trace::event::Outcome;
use synod_scenario::fault::ReplicaTarget;
use synod_scenario::plan::{Expectation, ExpectedLag, ExpectedOutcome, Plan};

use super::Running;
use super::leadership::claims_leadership;
use crate::world::audit_state::outage::format_nodes;
use crate::world::clients::client::{Finished, PassedTimeout};
use crate::world::cluster::DynCluster;
use crate::world::expectation_text::describe_permitted;
use crate::world::machine::State;
use crate::world::operator::goal::nodes_of;

/// Explains an `outcome` that its `invoke` step does not permit.
pub(super) fn of_outcome(
    plan: &Plan,
    permitted: &[ExpectedOutcome],
    finished: &Finished,
) -> String {
    let why = match finished.outcome {
        Outcome::Unknown if !finished.is_sent => format!(
            ", but the client could open no session within {}, so the operation was never sent",
            plan.workload.patience
        ),
        Outcome::Ok { .. } => String::new(),
        Outcome::Fail => ", but it certainly had no effect".to_owned(),
        Outcome::Unknown => match finished.timeout {
            Some(PassedTimeout::Request) => format!(
                ", but the client, which waits {}, got no result",
                plan.workload.patience
            ),
            Some(PassedTimeout::Attempt) => format!(
                ", but the write got no result within the `attempt-timeout` of {}, and the client cannot repeat it",
                plan.workload.attempt_timeout
            ),
            None => ", but the reply left its outcome open".to_owned(),
        },
    };
    format!("expected {}{why}", describe_permitted(permitted))
}

/// Explains why `role` selects no replica.
pub(super) const fn of_empty_role(role: Option<&ReplicaTarget>) -> &'static str {
    match role {
        Some(ReplicaTarget::Triggered) => "no trigger of a step has fired",
        Some(ReplicaTarget::Leader) => "no replica has been leader",
        Some(ReplicaTarget::Follower) => "no voter other than the leader is running",
        Some(ReplicaTarget::Others) => "the leader is the only replica",
        Some(ReplicaTarget::Learners) => "the cluster has no learners",
        Some(ReplicaTarget::Spares) => "every replica is a member",
        _ => "a condition on no replica would test nothing",
    }
}

/// Names the replicas that cannot answer a client.
pub(super) fn of_replicas(cluster: &DynCluster<'_>) -> String {
    let members = cluster.membership.log.latest().members();
    let members: Vec<Node> = members.map(|member| member.node).collect();
    match &cluster.inspector().describe_lagging(&members, 0)[..] {
        [] => "every member is running".to_owned(),
        stopped => stopped.join(", "),
    }
}

/// Explains why `expectation` does not hold now.
pub(super) fn of_condition(
    cluster: &DynCluster<'_>,
    step: &Running,
    expectation: &Expectation,
) -> String {
    match expectation {
        Expectation::Leader(_) => of_leader(cluster, step),
        Expectation::NoLeader(_) => {
            let mut leaders = step.nodes.clone();
            leaders.retain(|node| claims_leadership(cluster, *node));
            format!("{} recently acted as leader", format_nodes(&leaders))
        }
        Expectation::Value(_) => format!(
            "that is the last answered read, and {}",
            of_replicas(cluster)
        ),
        Expectation::CaughtUp(_) => format!(
            "each must be running, and have applied the {} slots committed before the step",
            step.chosen
        ),
        Expectation::Ready(_) => "each must be running, and have finished its recovery".to_owned(),
        Expectation::Halted(_) => {
            let state = |node: &Node| match cluster.machines[*node].state {
                State::Up => Some(format!("{node} is running")),
                State::Paused => Some(format!("{node} is only paused")),
                State::Down => Some(format!("{node} is down, but did not stop itself")),
                State::Halted { .. } => None,
            };
            Vec::from_iter(step.nodes.iter().filter_map(state)).join(", ")
        }
        Expectation::Operations(_) => format!(
            "the workload has {} operations, timeouts and refusals do not count, and {}",
            cluster.config.plan.workload.operations,
            of_replicas(cluster)
        ),
        Expectation::WritesWithin(_) | Expectation::ReadsWithin(_) => format!(
            "{} {} of the step has not completed in that time, and {}",
            if matches!(expectation, Expectation::ReadsWithin(_)) {
                "read"
            } else {
                "write"
            },
            step.probe.acknowledged + 1,
            of_replicas(cluster)
        ),
        Expectation::Lag(ExpectedLag {
            node,
            slots: (min, _),
        }) => match cluster.trackers.lag(*node) {
            Some(lag) if lag < *min => "that is too few".to_owned(),
            _ => "that is too many".to_owned(),
        },
        Expectation::Configuration(expected) => {
            let latest = cluster.membership.log.latest();
            let why = if expected.voters.is_some() && step.voters != nodes_of(&latest.voters) {
                "the voters differ"
            } else if expected.learners.is_some() && step.nodes != nodes_of(&latest.learners) {
                "the learners differ"
            } else if expected.version.is_some_and(|it| it != latest.version) {
                "the version differs"
            } else {
                "members count only once the change is complete and none awaits its replacement"
            };
            format!("{why}{}", of_cluster_version(cluster))
        }
    }
}

/// Points out a cluster version below the newest, at which an engine may refuse a membership change.
fn of_cluster_version(cluster: &DynCluster<'_>) -> String {
    let newest = cluster.config.newest_version();
    if cluster.membership.log.latest().version >= newest {
        return String::new();
    }
    format!(
        " (a cluster starts at its oldest version, and may need every member to leave it; \
         `raise-version = true` in `[cluster]` raises it to {newest} before the first step)"
    )
}

fn of_leader(cluster: &DynCluster<'_>, step: &Running) -> String {
    let candidates = &step.nodes;
    let replicas = of_replicas(cluster);
    let leader = cluster
        .current_leader()
        .filter(|_| cluster.config.subject.has_leader());
    if let Some((first, second)) = step.leader.zip(leader).filter(|(a, b)| a != b) {
        return format!("{second} has replaced {first} as leader");
    }
    match leader {
        _ if candidates.is_empty() => "that role selects no replica".to_owned(),
        Some(leader) if !candidates.contains(&leader) => format!(
            "the leadership has not moved to {}, and {replicas}",
            format_nodes(candidates)
        ),
        Some(leader) if cluster.machines[leader].is_serving() => {
            format!("{leader} no longer acts as leader, and {replicas}")
        }
        Some(_) => format!("a leader must be running, but {replicas}"),
        None => replicas,
    }
}
