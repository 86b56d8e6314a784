//! Adds to a result line how often each step and nemesis fault of its scenario took effect.

use std::collections::BTreeMap;

use synod_adapter::ids::FaultNumber;
use synod_core::run::RunSpec;
use synod_reports::line::ResultLine;
use synod_reports::record::Verdict;
use synod_scenario::plan::{EffectKey, EntryDraw, Expectation, Verb};

use crate::fault_reach::{exposes_awaited_conditions, fault_can_affect};

/// Adds each entry that took effect to `faults` and `planned`, and each entry that should have
/// taken effect to `planned` only.
pub(super) fn add(
    line: &mut ResultLine,
    spec: &RunSpec,
    draws: &[EntryDraw],
    counts: &BTreeMap<EffectKey, u64>,
) {
    let (plan, subject) = (&spec.plan, spec.subject);
    let can_inject = fault_can_affect(subject, plan);
    let script_is_timed = exposes_awaited_conditions(plan, subject);
    let random = plan.nemesis.iter();
    let random = random.map(|timed| (timed.number, can_inject(&timed.fault)));
    let scripted = plan.script.iter().filter_map(|step| step.verb.fault());
    let scripted = scripted.map(|(number, fault)| (number, script_is_timed && can_inject(fault)));
    // A step that ends a fault has nothing to do if the fault cannot affect the engine.
    let counts_recoveries = script_is_timed && scripted.clone().all(|(_, applies)| applies);
    let mut applies: BTreeMap<FaultNumber, bool> = random.chain(scripted).collect();
    let pairs = plan.script.windows(2);
    let refusals = pairs.filter_map(|pair| tested_refusal(&pair[0].verb, &pair[1].verb));
    applies.extend(refusals.map(|number| (number, false)));
    // A run that fails, as expected or not, ends before its later faults begin.
    let ran_to_the_end = line.record.verdict == Verdict::Pass && line.expected != Some(true);
    for EntryDraw { key, entry, .. } in draws {
        let can_take_effect = match key {
            EffectKey::Fault(number) => applies.get(number).copied().unwrap_or(true),
            // An event can release only the messages that its fault has withheld.
            EffectKey::Release(number) => {
                script_is_timed && counts.contains_key(&EffectKey::Fault(*number))
            }
            EffectKey::Undrawn => {
                line.undrawn.push(entry.to_string());
                continue;
            }
            EffectKey::Recovery(_) if !counts_recoveries => continue,
            EffectKey::Recovery(_) | EffectKey::Invoke(_) => true,
        };
        let times = counts.get(key).copied().unwrap_or(0);
        if times > 0 {
            *line.record.faults.entry(entry.to_string()).or_default() += times;
        }
        if times > 0 || ran_to_the_end && can_take_effect {
            line.planned.push(entry.to_string());
        }
    }
    line.planned.sort_unstable();
    line.planned.dedup();
}

/// Returns the number of the request in `step` if `next` expects that it changes nothing.
fn tested_refusal(step: &Verb, next: &Verb) -> Option<FaultNumber> {
    let (
        Verb::Inject { number, fault, .. },
        Verb::Expect {
            what,
            throughout: Some(_),
            ..
        },
    ) = (step, next)
    else {
        return None;
    };
    let requests = match what {
        Expectation::Leader(_) | Expectation::NoLeader(_) => ["campaign", "transfer"],
        Expectation::Configuration(_) => ["raise-version", "reconfigure"],
        _ => return None,
    };
    (fault.when.is_none() && requests.contains(&fault.kind())).then_some(*number)
}
