//! Conditions: sources of faults that only some seeds have, besides the script and the nemesis.
//!
//! Each condition is drawn independently of the others and of the rest of the scenario, so that
//! they occur in every combination.

use serde::Deserialize;
use synod_adapter::Span;
use synod_adapter::ids::FaultNumber;
use synod_adapter::time::Instant;
use toml::Spanned;

use crate::choices::PPM_CERTAIN;
use crate::fault_form::form;
use crate::internal::kinds::Trait;
use crate::internal::model::{Nemesis, Scenario};
use crate::internal::plan::faults::Targets;
use crate::internal::plan::rng::{PlanKey, PlanRng, PlanStream};
use crate::internal::plan::{TimedFault, timeline};
use crate::layers::{self, StepTiming};
use crate::step_form::{FaultForm, NemesisFaultForm};
use crate::steps::{Extent, StepConverter};
use crate::units::{Rate, Time};
use crate::value::Ranged;

/// The faults of conditions have higher numbers than this. Only the last faults of a very long
/// nemesis do too.
pub const NUMBER_BASE: FaultNumber = FaultNumber(50_000);

form!(
    /// A raw `[[condition]]`.
    ConditionForm {
        /// The share of seeds that have the condition.
        chance: Ranged<Rate>,
        /// The interval between its faults.
        every: Ranged<Time>,
        /// The faults to draw from.
        #[serde(default)]
        fault: Vec<Spanned<NemesisFaultForm>>,
    }
);

/// A validated `[[condition]]`.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct RandomCondition {
    /// The share of seeds that have the condition.
    pub chance: Ranged<Rate>,
    /// The faults of those seeds.
    pub faults: Nemesis,
    /// For a `[[layer]]`, the timing of each fault. Otherwise empty.
    pub(crate) steps: Vec<StepTiming>,
}

/// Whether only the script and the nemesis may have a fault, because its targets or its order matter to the fault budget.
fn changes_the_scenario(fault: &FaultForm) -> bool {
    let kind = fault.definition();
    kind.has(Trait::DestroysData)
        || kind.has(Trait::Operator) && fault.verb() != "reconfigure"
        || kind.has(Trait::OptIn)
}

impl StepConverter<'_> {
    /// Converts a condition, and omits its invalid faults.
    pub(crate) fn condition(&mut self, spanned: Spanned<ConditionForm>) -> RandomCondition {
        let place = spanned.span();
        let form = spanned.into_inner();
        if form.fault.is_empty() && self.extent == Extent::Whole {
            let help = "add a [[layer.step]] or a [[condition.fault]] below it";
            self.report(
                place,
                "the layer or the condition has no faults",
                "no fault",
                help,
            );
        }
        let mut faults = Vec::new();
        for entry in form.fault {
            let place = entry.span();
            match self.nemesis_fault(entry) {
                Some(entry) if changes_the_scenario(&entry.fault) => self.report(
                    place,
                    format!(
                        "a layer or a condition cannot have `{}`",
                        entry.fault.verb()
                    ),
                    "not allowed here",
                    "a fault that destroys data, replaces a member or changes versions, belongs in a \
                     [[step]] or a [[nemesis.fault]]",
                ),
                entry => faults.extend(entry),
            }
        }
        let every = form.every;
        RandomCondition {
            chance: form.chance,
            faults: Nemesis { every, faults },
            steps: Vec::new(),
        }
    }
}

pub(crate) fn occurs(chance: &Ranged<Rate>, die: &mut PlanStream<'_>) -> bool {
    die.between(1, PPM_CERTAIN.into()) <= die.value(chance)
}

/// Appends the faults of this seed's conditions to `timed`. Returns the time by which its layers postpone the heal.
///
/// Each condition numbers its faults from the next multiple of 100 above [`NUMBER_BASE`]. A run so
/// long that the numbers run out has no further faults of conditions.
pub(crate) fn draw(
    scenario: &Scenario,
    targets: &Targets<'_>,
    heal: Instant,
    dice: &mut PlanRng,
    timed: &mut Vec<TimedFault>,
) -> Span {
    let mut end = heal;
    for (position, condition) in scenario.conditions.iter().enumerate() {
        let mut die = dice.stream(PlanKey::Condition, position);
        if !occurs(&condition.chance, &mut die) {
            continue;
        }
        let own_dice = &mut PlanRng::new(die.between(1, i64::MAX).unsigned_abs());
        let numbers = timed.iter().map(|fault| fault.number.0);
        let highest = numbers.fold(NUMBER_BASE.max(scenario.nemesis_number_base()).0, u16::max);
        let above = FaultNumber((highest / 100 + 1) * 100);
        if condition.steps.is_empty() {
            timed.extend(timeline::draw(
                &condition.faults,
                targets,
                heal,
                above,
                own_dice,
            ));
        } else {
            let steps = layers::draw(condition, targets, above, own_dice);
            end = steps
                .iter()
                .map(|step| step.at + step.hold + Span::from_millis(1))
                .fold(end, Instant::max);
            timed.extend(steps);
        }
    }
    end - heal
}
