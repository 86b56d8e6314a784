//! Maps the faults of a plan to the `[[step]]` or `[[nemesis.fault]]` that each was drawn from.

use synod_adapter::ids::FaultNumber;
use synod_reports::FaultEntry;

use crate::model::{Scenario, Verb};

/// One draw of a fault entry. The plan has no fault with this `number` if the draw was discarded,
/// for example because the partition shape does not fit the cluster.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct EntryDraw {
    /// The fault's number in the plan.
    pub number: FaultNumber,
    /// The entry of the scenario file.
    pub entry: FaultEntry,
}

/// Lists the draws of a scenario's steps and of its nemesis. `nemesis` gives the number of each
/// random fault and the index of its entry.
pub(super) fn draws(scenario: &Scenario, nemesis: &[(FaultNumber, usize)]) -> Vec<EntryDraw> {
    let steps = (1..).zip(&scenario.steps).filter_map(|(position, step)| {
        let Verb::Fault(fault) = &step.verb else {
            return None;
        };
        Some(EntryDraw {
            number: step.number,
            entry: FaultEntry::step(fault.verb(), position, step.line),
        })
    });
    let random = scenario.nemesis.iter().flat_map(|entries| {
        nemesis.iter().map(|(number, index)| EntryDraw {
            number: *number,
            entry: FaultEntry::nemesis(entries.faults[*index].fault.verb(), index + 1),
        })
    });
    steps.chain(random).collect()
}
