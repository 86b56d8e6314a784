//! Maps the faults of a plan to the `[[step]]` or `[[nemesis.fault]]` that each was drawn from.

use synod_adapter::ids::FaultNumber;
use synod_reports::FaultEntry;

use crate::fault::ReleaseEvent;
use crate::fault_template::FaultTemplate;
use crate::model::{Scenario, Verb};
use crate::plan::ExpectedOutcome;
use crate::value::Keyword;

/// The key under which a run counts the effects of one part of its plan.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum EffectKey {
    /// The fault with this number.
    Fault(FaultNumber),
    /// The event of that fault's `until`. An effect is a message that the event releases.
    Release(FaultNumber),
    /// The `heal`, `restart` or `resume` step that this many such steps precede.
    Recovery(usize),
    /// The `invoke` step that this many such steps precede. Its effect is that the operation is sent.
    Invoke(usize),
    /// A nemesis fault that the run has not drawn, or the nemesis itself if it has drawn nothing.
    Undrawn,
}

/// One draw of an entry. The plan has no fault with this key if the draw was discarded, for example
/// because the partition shape does not fit the cluster.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct EntryDraw {
    /// The key of the entry's effects.
    pub key: EffectKey,
    /// The entry of the scenario file.
    pub entry: FaultEntry,
}

/// Lists the draws of a scenario's steps and of its nemesis. `nemesis` gives the number of each
/// random fault and the index of its entry.
///
/// Every step that can pass without an effect is listed, so a sweep notices if it never has one.
pub(super) fn draws(scenario: &Scenario, nemesis: &[(FaultNumber, usize)]) -> Vec<EntryDraw> {
    let (mut draws, mut recoveries, mut invokes) = (Vec::new(), 0, 0);
    for (position, step) in (1..).zip(&scenario.steps) {
        let entry = |verb| FaultEntry::step(verb, position, step.line);
        if let Some(fault) = step.verb.fault() {
            draws.extend(of_fault(fault, step.number, entry(fault.name())));
        }
        let recovery = match &step.verb {
            Verb::Heal(_) => "heal",
            Verb::Restart(_) => "restart",
            Verb::Resume(_) => "resume",
            Verb::Invoke(invoke) => {
                if invoke.expect.is_empty() || invoke.expect.contains(&ExpectedOutcome::Timeout) {
                    let (key, entry) = (EffectKey::Invoke(invokes), entry("invoke"));
                    draws.push(EntryDraw { key, entry });
                }
                invokes += 1;
                continue;
            }
            // An expectation fails the run if it does not hold.
            Verb::Fault(_) | Verb::Expect(_) | Verb::Sleep(_) => continue,
        };
        let (key, entry) = (EffectKey::Recovery(recoveries), entry(recovery));
        draws.push(EntryDraw { key, entry });
        recoveries += 1;
    }
    if let Some(entries) = &scenario.nemesis {
        for (number, index) in nemesis {
            let fault = &entries.faults[*index].fault;
            draws.extend(of_fault(
                fault,
                *number,
                FaultEntry::nemesis(fault.name(), index + 1),
            ));
        }
        let is_drawn = |index| nemesis.iter().any(|it| it.1 == index);
        let faults = entries.faults.iter().enumerate();
        let undrawn = faults
            .filter(|(index, it)| it.weight > 0 && !is_drawn(*index))
            .map(|(index, it)| FaultEntry::nemesis(it.fault.name(), index + 1));
        let undrawn = Vec::from_iter(undrawn);
        let idle = (nemesis.is_empty() && !undrawn.is_empty()).then_some(FaultEntry::NEMESIS);
        let key = EffectKey::Undrawn;
        draws.extend(
            undrawn
                .into_iter()
                .chain(idle)
                .map(|entry| EntryDraw { key, entry }),
        );
    }
    draws
}

/// Returns the draw of a fault, and that of its `until` if this can be an event. A fault whose `when`
/// never fires has no effect itself.
fn of_fault(
    fault: &FaultTemplate,
    number: FaultNumber,
    entry: FaultEntry,
) -> impl Iterator<Item = EntryDraw> {
    let mut events = ReleaseEvent::WORDS.iter().map(|(_, event)| event);
    let awaits_event =
        events.any(|event| *event != ReleaseEvent::End && fault.may_be("until", event));
    let release = awaits_event.then(|| (EffectKey::Release(number), entry.part("until")));
    let all = [(EffectKey::Fault(number), entry)]
        .into_iter()
        .chain(release);
    all.map(|(key, entry)| EntryDraw { key, entry })
}
