//! The plan and the description of a fork in which all replicas have lost power.

use synod_adapter::ids::Node;
use synod_adapter::time::Span;
use synod_scenario::plan::{Clock, Disk, Distribution, Network, Plan, Workload};

/// Returns the plan for auditing a run of `plan`: a perfect network, fast disks, exact clocks, and
/// no workload or faults. Latency and client timeouts shrink to suit short election timeouts.
pub(crate) fn plan(plan: &Plan) -> Plan {
    let (min_election, max_election) = plan.cluster.knobs.election_timeout;
    Plan {
        network: Network {
            latency: Distribution::Constant(Span::from_millis(1).min(Span(min_election.0 / 20))),
            duplicate_later: Span(0),
            ..Network::default()
        },
        disk: Disk {
            access: Distribution::Constant(Span::from_micros(10)),
            sync: Distribution::Constant(Span::from_micros(100)),
            ..plan.disk.clone()
        },
        clocks: vec![Clock::default(); usize::from(plan.cluster.replicas)],
        workload: Workload {
            operations: 0,
            attempt_timeout: Span::from_millis(100).min(max_election),
            ..plan.workload.clone()
        },
        setup: Vec::new(),
        script: Vec::new(),
        nemesis: Vec::new(),
        overrides: Vec::new(),
        ..plan.clone()
    }
}

/// Returns the names of `nodes`, separated by commas.
pub fn format_nodes(nodes: &[Node]) -> String {
    let names: Vec<String> = nodes.iter().map(ToString::to_string).collect();
    names.join(", ")
}

/// Describes a fork in which only `quorum` is running, for the event log and failure messages.
pub fn describe_survivors(quorum: &[Node]) -> String {
    format!("the only running replicas are {}", format_nodes(quorum))
}
