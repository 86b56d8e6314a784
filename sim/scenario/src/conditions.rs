//! Conditions: sources of faults that only some seeds have, besides the script and the nemesis.
//!
//! Each condition is drawn independently of the others and of the rest of the scenario, so that
//! they occur in every combination.

use std::ops::Range;

use synod_adapter::Span;
use synod_adapter::ids::FaultNumber;
use synod_adapter::time::Instant;
use toml::Spanned;

use crate::choices::PPM_CERTAIN;
use crate::deserializer::deserialize;
use crate::fault_template::{FaultTemplate, Toml};
use crate::form::form;
use crate::kinds::Trait;
use crate::model::{Nemesis, NemesisFault, Scenario};
use crate::plan::faults::Targets;
use crate::plan::rng::{PlanKey, PlanRng, PlanStream};
use crate::plan::{TimedFault, timeline};
use crate::problem::Problem;
use crate::step_form::{NemesisFaultForm, read_list};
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

impl ConditionForm {
    pub(crate) fn read(table: &mut Toml<'_>) -> Result<Self, Problem> {
        Ok(Self {
            fault: read_list(table, "fault", NemesisFaultForm::read)?,
            ..deserialize(table)?
        })
    }
}

/// A validated `[[condition]]`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RandomCondition {
    /// The share of seeds that have the condition.
    pub chance: Ranged<Rate>,
    /// The faults of those seeds.
    pub faults: Nemesis,
}

/// Whether only the script and the nemesis may have a fault, because its targets or its order matter to the fault budget.
fn changes_the_scenario(fault: &FaultTemplate) -> bool {
    let kind = fault.kind;
    kind.has(Trait::DestroysData)
        || kind.has(Trait::Operator) && fault.name() != "reconfigure"
        || kind.has(Trait::OptIn)
}

impl StepConverter<'_> {
    /// Converts a condition, and omits its invalid faults.
    pub(crate) fn condition(&mut self, spanned: Spanned<ConditionForm>) -> RandomCondition {
        self.require_faults(spanned.get_ref().fault.len(), spanned.span());
        let ConditionForm {
            chance,
            every,
            fault,
        } = spanned.into_inner();
        let entries = fault.into_iter();
        let faults = entries
            .filter_map(|entry| self.optional_fault(entry))
            .collect();
        let faults = Nemesis { every, faults };
        RandomCondition { chance, faults }
    }

    pub(crate) fn require_faults(&mut self, count: usize, place: Range<usize>) {
        if count == 0 && self.extent == Extent::Whole {
            let title = "the layer or the condition has no faults";
            let help = "add a [[layer.step]] or a [[condition.fault]] below it";
            self.report(place, title, "no fault", help);
        }
    }

    /// Converts a fault of a condition or a layer.
    pub(crate) fn optional_fault(
        &mut self,
        form: Spanned<NemesisFaultForm>,
    ) -> Option<NemesisFault> {
        let (place, entry) = (form.span(), self.nemesis_fault(form)?);
        if !changes_the_scenario(&entry.fault) {
            return Some(entry);
        }
        let name = entry.fault.name();
        let title = format!("a layer or a condition cannot have `{name}`");
        let help = "a fault that destroys data, replaces a member or changes versions, belongs in a \
                    [[step]] or a [[nemesis.fault]]";
        self.report(place, title, "not allowed here", help);
        None
    }
}

pub(crate) fn occurs(chance: &Ranged<Rate>, die: &mut PlanStream<'_>) -> bool {
    die.between(1, PPM_CERTAIN.into()) <= die.value(chance)
}

/// Appends the faults of this seed's conditions and layers to `timed`. Returns the time by which its layers postpone the heal.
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
    // Conditions and then layers share one sequence of random streams.
    let mut positions = 0..;
    let mut begin = |chance: &Ranged<Rate>, earlier: &[TimedFault]| {
        let mut die = dice.stream(PlanKey::Condition, positions.next()?);
        occurs(chance, &mut die).then(|| {
            let numbers = earlier.iter().map(|fault| fault.number);
            let highest = numbers.fold(NUMBER_BASE.max(scenario.nemesis_number_base()), Ord::max);
            let own_dice = PlanRng::new(die.between(1, i64::MAX).unsigned_abs());
            (FaultNumber((highest.0 / 100 + 1) * 100), own_dice)
        })
    };
    for RandomCondition { chance, faults } in &scenario.conditions {
        if let Some((above, mut dice)) = begin(chance, timed) {
            timed.extend(timeline::draw(faults, targets, heal, above, &mut dice).0);
        }
    }
    let mut end = heal;
    for layer in &scenario.layers {
        if let Some((above, mut dice)) = begin(&layer.chance, timed) {
            for step in crate::layers::draw(layer, targets, above, &mut dice) {
                end = end.max(step.at + step.hold + Span::from_millis(1));
                timed.push(step);
            }
        }
    }
    end - heal
}
