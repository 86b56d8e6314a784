//! Simplifies single faults: fewer target replicas or clients, and less randomness. `edits` removes
//! whole faults.

use synod_scenario::fault::{Fault, ReplicaTarget};
use synod_scenario::plan::{Plan, Verb};

/// Returns the selector of a process, disk or clock fault.
#[must_use]
pub const fn target_mut(fault: &mut Fault) -> Option<&mut ReplicaTarget> {
    fault.target_mut()
}

/// Returns the fault at index `place`, counting the nemesis faults before the scripted ones.
#[must_use]
pub fn fault_mut(plan: &mut Plan, place: usize) -> Option<&mut Fault> {
    let scripted = plan
        .script
        .iter_mut()
        .filter_map(|step| match &mut step.verb {
            Verb::Inject { fault, .. } => Some(fault),
            _ => None,
        });
    plan.nemesis
        .iter_mut()
        .map(|timed| &mut timed.fault)
        .chain(scripted)
        .nth(place)
}

/// Returns plans in which one fault has fewer targets or less randomness.
#[must_use]
pub fn simpler_faults(plan: &Plan) -> Vec<Plan> {
    let mut all = Vec::new();
    for (place, fault) in plan.faults().enumerate() {
        for simpler in fault.simpler() {
            let mut left = plan.clone();
            *fault_mut(&mut left, place).expect("the index is that of a fault") = simpler;
            all.push(left);
        }
    }
    all
}
