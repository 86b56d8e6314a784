//! The key `cluster.learners`.

use super::*;
use crate::fault::{Reconfiguration, ReplicaTarget};
use crate::select::ReplicaSelection;

kinds! {
    /// Adds learners before the workload, the nemesis and the script start.
    "initial-learners": ValueKind::Table(&TABLE) => {
        written_in: "cluster",
        traits: &[Instantaneous, Operator, Membership],
        check: check,
        lacks: operator::lacks_for_change,
        start: start,
    }
}

static TABLE: Table = Table::new(
    "a key of `[cluster]`",
    keys! {
        /// The initial learners. Requires `voters`. The operator adds them as the cluster's first
        /// change, and the workload, the nemesis and the script wait until that is complete.
        ///
        /// Default: none
        "learners": ValueKind::Order;
    },
);

fn check(fault: &FaultTemplate, place: &Range<usize>, steps: &mut StepConverter<'_>) {
    let Some(ReplicaSelection::Nodes(learners)) = fault.selection("learners") else {
        return;
    };
    let is_voter = |node: &&_| steps.voters.as_ref().is_none_or(|it| it.contains(node));
    if let Some(node) = learners.iter().find(is_voter) {
        let title = format!("`{node}` is both a voter and a learner");
        steps.report(
            place.clone(),
            title,
            "a voter",
            "set `voters` to the other replicas",
        );
    }
}

fn start(fault: &FaultSpec, host: &mut dyn FaultHost) {
    if let ReplicaTarget::Nodes(learners) = fault.get("learners") {
        for node in learners {
            host.count(node, format_args!("the operator adds it as a learner"));
        }
    }
    host.apply(Operation::Reconfigure(Reconfiguration::of(fault)));
}
