//! Decides which replicas lead, for the expectations `leader` and `no-leader`.
//!
//! Faults and audits treat a replica as leader for an election timeout after its last message as
//! leader. An expectation must also notice a shorter gap.

use synod_adapter::ids::Node;

use crate::world::cluster::DynCluster;
use crate::world::machine::State;

/// Returns what the process of `node` says about its role, if anything.
fn reported_role(cluster: &DynCluster<'_>, node: Node) -> Option<bool> {
    cluster.machines[node].process.as_ref()?.is_leader()
}

/// Returns whether `node` runs and considers itself the leader, even if another has replaced it.
pub(super) fn claims_leadership(cluster: &DynCluster<'_>, node: Node) -> bool {
    let machine = &cluster.machines[node];
    match reported_role(cluster, node) {
        Some(is_leader) => is_leader && machine.runs(),
        // A sole voter has no peer to send a message to.
        None if cluster.membership.sole_voter() == Some(node) => machine.is_serving(),
        None => cluster.is_active_leader(node) && !cluster.trackers.leaders.has_resigned(node),
    }
}

/// Returns the leader with the highest ballot, if it still claims leadership and acts on it.
pub(super) fn acting_leader(cluster: &DynCluster<'_>) -> Option<Node> {
    let leader = cluster.current_leader()?;
    let acts = match cluster.membership.sole_voter() {
        Some(_) => cluster.machines[leader].is_serving(),
        None => cluster.is_active_leader(leader) && cluster.machines[leader].state != State::Paused,
    };
    (acts && claims_leadership(cluster, leader)).then_some(leader)
}
