//! `[knobs]`: the values of the engine's `knob!` and `limit!` declarations.

mod section;

use std::collections::BTreeMap;
use std::fmt::{self, Write};

use synod_adapter::assert::internal::{Knob, KnobSetting, KnobValues, knobs};
use synod_adapter::{Node, Subject, catalog};

pub(crate) use self::section::{KEY, TABLE, absent_replicas, retired_knobs, take_values};
use crate::adaptive::log_uniform;
use crate::choices::PPM_CERTAIN;
use crate::form::form;
use crate::model::Scenario;
use crate::plan::Plan;
use crate::plan::rng::{PlanKey, PlanRng, PlanStream};
use crate::units::Rate;
use crate::value::Ranged;

const CHANCE: &str = "chance";
const REPLICA_CHANCE: &str = "replica-chance";
/// The value that keeps a knob from being drawn.
const DEFAULT: &str = "default";

/// The values of knobs, by name and by replica. `None` stands for all replicas.
///
/// A replica has one value for each boot: `window.r2 = [1, 4]` is `("window", Some(r2))` with `[1, 4]`. An
/// entry for all replicas has one value, or in a scenario none for [`DEFAULT`].
pub type KnobTable = BTreeMap<KnobKey, Vec<u64>>;
pub(crate) type KnobKey = (&'static str, Option<Node>);

form!(
    /// The `[knobs]` of a scenario.
    #[derive(Default)]
    KnobsForm {
        chance: Option<Ranged<Rate>>,
        replica_chance: Option<Ranged<Rate>>,
        /// The knobs that the scenario sets.
        #[serde(skip)]
        values: KnobTable,
        /// The positions in [`knobs`] of those that a seed may draw. None of them is in `values`.
        #[serde(skip)]
        offered: Vec<usize>,
    }
);

/// Returns the test for the knobs of `subject`. A harness links the built-in engines as well as the user's.
fn belongs_to(subject: &dyn Subject) -> impl Fn(&Knob) -> bool {
    let has_built_in = subject.declared_platform().has_built_in_knobs;
    let has_own =
        subject.command().is_none() && catalog::built_in().all(|it| it.name() != subject.name());
    move |knob| match knob.module.split("::").next() {
        Some("synod_engine" | "synod_builtin") => has_built_in,
        _ => has_own,
    }
}

/// Lets `scenario` draw each knob of `subject` that it does not set.
pub fn offer_knobs(scenario: &mut Scenario, subject: &dyn Subject) {
    let (form, belongs) = (&mut scenario.knobs, belongs_to(subject));
    if form.chance.is_some() || form.replica_chance.is_some() {
        let is_free =
            |knob: &Knob| belongs(knob) && form.values.keys().all(|(name, _)| *name != knob.name);
        form.offered = Vec::from_iter((0..knobs().len()).filter(|index| is_free(knobs()[*index])));
    }
}

/// Returns a knob that `scenario` sets, and that `subject` does not have.
pub fn foreign_knob(scenario: &Scenario, subject: &dyn Subject) -> Option<&'static str> {
    let belongs = belongs_to(subject);
    let set = scenario.knobs.values.iter();
    let names = set.filter_map(|((name, _), values)| values.first().and(Some(*name)));
    names
        .filter(|name| section::retired(name).is_none())
        .find(|name| {
            !knobs()
                .iter()
                .any(|knob| knob.name == *name && belongs(knob))
        })
}

/// Returns the knobs of this seed. Each knob has its own random stream.
pub(crate) fn draw(form: &KnobsForm, dice: &PlanRng, replicas: u8) -> KnobTable {
    let ppm = |key, chance: &Option<Ranged<Rate>>| {
        let draw = |chance| dice.named(key).stream(PlanKey::Replicas, 0).value(chance);
        chance.as_ref().map_or(0, draw)
    };
    let shared_ppm = ppm(CHANCE, &form.chance);
    let replica_ppm = ppm(REPLICA_CHANCE, &form.replica_chance);
    let mut table = form.values.clone();
    table.retain(|_, values| !values.is_empty());
    for knob in form.offered.iter().map(|index| knobs()[*index]) {
        let dice = &mut dice.named(knob.name);
        let die = &mut dice.stream(PlanKey::Replicas, 0);
        let is_drawn = |ppm: i64, die: &mut PlanStream<'_>| {
            ppm > 0 && die.between(1, PPM_CERTAIN.into()) <= ppm
        };
        if !knob.is_per_replica {
            if is_drawn(shared_ppm, die) {
                table.insert((knob.name, None), vec![draw_value(knob, die)]);
            }
            continue;
        }
        for node in (0..replicas).map(Node) {
            if is_drawn(replica_ppm, die) {
                let boots = [1, 1, 2, 3][die.index(4)];
                let values = Vec::from_iter((0..boots).map(|_| draw_value(knob, die)));
                table.insert((knob.name, Some(node)), values);
            }
        }
    }
    table
}

/// Draws the minimum, a power of two, or any value. Each order of magnitude is as likely.
fn draw_value(knob: &Knob, die: &mut PlanStream<'_>) -> u64 {
    let [low, high] = [knob.range.start(), knob.range.end()].map(|end| end.cast_signed());
    let any = log_uniform(low + 1, high + 1, die) - 1;
    let value = match die.index(4) {
        0 => low,
        1 => any
            .cast_unsigned()
            .next_power_of_two()
            .cast_signed()
            .min(high),
        _ => any,
    };
    value.cast_unsigned()
}

/// Returns the names of the knobs that have a value in `plan`. A name may repeat.
pub fn planned_knobs(plan: &Plan) -> impl Iterator<Item = &str> {
    plan.knobs.keys().map(|(name, _)| *name)
}

/// Returns the values that the knobs of `subject` have in a run of `plan`.
pub fn knob_values(plan: &Plan, subject: &dyn Subject) -> KnobValues {
    let (belongs, planned) = (belongs_to(subject), Vec::from_iter(planned_knobs(plan)));
    KnobValues::new(|knob| {
        if !planned.contains(&knob.name) || !belongs(knob) {
            return KnobSetting::default();
        }
        let values = |replica| {
            let numbers = plan.knobs.get(&(knob.name, replica));
            let numbers = numbers.into_iter().flatten().copied();
            Vec::from_iter(numbers.filter(|value| knob.range.contains(value)))
        };
        let replicas = (0..plan.cluster.replicas)
            .map(Node)
            .filter(|_| knob.is_per_replica);
        KnobSetting {
            shared: values(None).pop(),
            by_replica: replicas.map(|node| values(Some(node))).collect(),
        }
    })
}

/// Returns the entries under their keys in a file. In that order, `log-size` precedes `log.r1`.
pub(crate) fn by_name(table: &KnobTable) -> BTreeMap<String, &[u64]> {
    BTreeMap::from_iter(table.iter().map(|((name, replica), values)| {
        let suffix = replica.map_or_else(String::new, |node| format!(".{node}"));
        (format!("{name}{suffix}"), &values[..])
    }))
}

/// Writes the `[knobs]` of a reproducer. Each key has its own line, which shrinking can remove.
pub(crate) fn write(out: &mut String, table: &KnobTable) -> fmt::Result {
    if !table.is_empty() {
        writeln!(out, "\n[{KEY}]")?;
    }
    by_name(table)
        .iter()
        .try_for_each(|(key, values)| match values {
            [only] => writeln!(out, "{key} = {only}"),
            _ => writeln!(out, "{key} = {values:?}"),
        })
}
