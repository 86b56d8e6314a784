//! Maps the faults of a plan to the `[[step]]` or `[[nemesis.fault]]` that each was drawn from.

use synod_adapter::ids::FaultNumber;
use synod_reports::FaultEntry;

use crate::internal::model::{Scenario, Verb};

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

/// The number of `heal`, `restart` and `resume` steps whose effects are counted. The simulator
/// reserves the highest numbers for its own faults.
const RECOVERY_STEPS_MAX: u16 = 5_000;

impl EntryDraw {
    /// Returns the number under which a `heal`, `restart` or `resume` step counts its effects, if
    /// `earlier` such steps precede it. The number is above [`FaultNumber::MAX`].
    #[must_use]
    pub fn recovery_number(earlier: usize) -> Option<FaultNumber> {
        let earlier = u16::try_from(earlier).ok()?;
        (earlier < RECOVERY_STEPS_MAX).then(|| FaultNumber(FaultNumber::MAX.0 + 1 + earlier))
    }
}

/// Lists the draws of a scenario's steps and of its nemesis. `nemesis` gives the number of each
/// random fault and the index of its entry.
pub(super) fn draws(scenario: &Scenario, nemesis: &[(FaultNumber, usize)]) -> Vec<EntryDraw> {
    let mut recoveries = (0..).map_while(EntryDraw::recovery_number);

    let steps = (1..).zip(&scenario.steps).filter_map(|(position, step)| {
        let (verb, number) = match &step.verb {
            Verb::Heal(_) => ("heal", recoveries.next()?),
            Verb::Restart(_) => ("restart", recoveries.next()?),
            Verb::Resume(_) => ("resume", recoveries.next()?),
            other => (other.fault()?.name(), step.number),
        };
        Some(EntryDraw {
            number,
            entry: FaultEntry::step(verb, position, step.line),
        })
    });
    let random = scenario.nemesis.iter().flat_map(|entries| {
        nemesis.iter().map(|(number, index)| EntryDraw {
            number: *number,
            entry: FaultEntry::nemesis(entries.faults[*index].fault.name(), index + 1),
        })
    });
    steps.chain(random).collect()
}
