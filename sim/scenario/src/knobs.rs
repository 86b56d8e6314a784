//! `[knobs]`: the values of the engine's `knob!` and `limit!` declarations.
//!
//! The released types have no field for them, so they travel among the options of `[subject]`, under names that
//! start with [`PREFIX`].

mod section;

use std::collections::BTreeMap;
use std::fmt::{self, Write};

use synod_adapter::assert::internal::{Knob, KnobSetting, KnobValues, knobs};
use synod_adapter::{Node, Subject, catalog};
use xxhash_rust::xxh3::xxh3_64_with_seed;

pub(crate) use self::section::{KEY, TABLE, absent_replicas, lower_chances, take_values};
use crate::choices::PPM_CERTAIN;
use crate::internal::adaptive::log_uniform;
use crate::internal::model::Scenario;
use crate::internal::plan::Plan;
use crate::internal::plan::rng::{PlanKey, PlanRng, PlanStream};
use crate::units::Rate;
use crate::value::{Choice, Ranged};

const PREFIX: &str = "knobs.";
const CHANCE: &str = "chance";
const REPLICA_CHANCE: &str = "replica-chance";
/// Lists the positions of the knobs that seeds may draw. No knob can have this name.
const OFFERED: &str = "*";
/// The value that keeps a knob from being drawn.
const DEFAULT: &str = "default";

/// Returns whether the option `name` carries a key of `[knobs]`.
#[must_use]
pub fn is_knob_option(name: &str) -> bool {
    name.starts_with(PREFIX)
}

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

/// Returns each key that `scenario` sets, such as `window` or `window.r2`, with its value.
fn set_values(scenario: &Scenario) -> impl Iterator<Item = (&str, &String)> {
    let entries = scenario
        .own
        .iter()
        .filter_map(|(key, value)| Some((key.strip_prefix(PREFIX)?, value.0.first()?)));
    entries.filter(|(key, _)| ![CHANCE, REPLICA_CHANCE, OFFERED].contains(key))
}

fn knob_name(key: &str) -> &str {
    key.split_once('.').map_or(key, |(name, _)| name)
}

/// Lets `scenario` draw each knob of `subject` that it does not set.
pub fn offer_knobs(scenario: &mut Scenario, subject: &dyn Subject) {
    if scenario.own.keys().any(|key| is_knob_option(key)) {
        let belongs = belongs_to(subject);
        let is_free = |knob: &Knob| {
            belongs(knob) && set_values(scenario).all(|(key, _)| knob_name(key) != knob.name)
        };
        let positions = (0..knobs().len()).filter(|index| is_free(knobs()[*index]));
        let offered = Choice(positions.map(|index| index.to_string()).collect());
        scenario.own.insert(format!("{PREFIX}{OFFERED}"), offered);
    }
}

/// Returns a knob that `scenario` sets, and that `subject` does not have.
#[must_use]
pub fn foreign_knob<'a>(scenario: &'a Scenario, subject: &dyn Subject) -> Option<&'a str> {
    let belongs = belongs_to(subject);
    let mut names = set_values(scenario)
        .filter(|(_, value)| *value != DEFAULT)
        .map(|(key, _)| knob_name(key));
    names.find(|name| {
        !knobs()
            .iter()
            .any(|knob| knob.name == *name && belongs(knob))
    })
}

/// Returns the options that carry the knobs of this seed. Each knob has its own random stream.
pub(crate) fn draw(scenario: &Scenario, seed: u64, replicas: u8) -> BTreeMap<String, String> {
    let dice = |name: &str| PlanRng::new(xxh3_64_with_seed(name.as_bytes(), seed));
    let numbers = |key: &str| {
        let words = scenario
            .own
            .get(&format!("{PREFIX}{key}"))
            .into_iter()
            .flat_map(|it| &it.0);
        Vec::from_iter(words.filter_map(|word| word.parse::<u32>().ok()))
    };
    let [shared_ppm, replica_ppm] = [CHANCE, REPLICA_CHANCE].map(|key| {
        let ranges = Vec::from_iter(
            numbers(key)
                .chunks_exact(2)
                .map(|ends| Ranged::<Rate>::between(ends[0].into(), ends[1].into())),
        );
        let dice = &mut dice(key);
        let die = &mut dice.stream(PlanKey::Replicas, 0);
        die.pick(&ranges).map_or(0, |range| die.value(range))
    });
    let set = set_values(scenario).filter(|(_, value)| *value != DEFAULT);
    let mut options =
        BTreeMap::from_iter(set.map(|(key, value)| (format!("{PREFIX}{key}"), value.clone())));
    for knob in numbers(OFFERED)
        .into_iter()
        .map(|index| knobs()[index as usize])
    {
        let dice = &mut dice(knob.name);
        let die = &mut dice.stream(PlanKey::Replicas, 0);
        let is_drawn = |ppm: i64, die: &mut PlanStream<'_>| {
            ppm > 0 && die.between(1, PPM_CERTAIN.into()) <= ppm
        };
        if !knob.is_per_replica {
            options.extend(
                is_drawn(shared_ppm, die)
                    .then(|| (format!("{PREFIX}{}", knob.name), draw_value(knob, die))),
            );
            continue;
        }
        for node in (0..replicas).map(Node) {
            if is_drawn(replica_ppm, die) {
                let boots = [1, 1, 2, 3][die.index(4)];
                let values = Vec::from_iter((0..boots).map(|_| draw_value(knob, die)));
                options.insert(format!("{PREFIX}{}.{node}", knob.name), values.join(", "));
            }
        }
    }
    options
}

/// Draws the minimum, a power of two, or any value. Each order of magnitude is as likely.
fn draw_value(knob: &Knob, die: &mut PlanStream<'_>) -> String {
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
    value.to_string()
}

/// Returns the names of the knobs that have a value in `plan`. A name may repeat.
pub fn planned_knobs(plan: &Plan) -> impl Iterator<Item = &str> {
    plan.cluster
        .knobs
        .own
        .keys()
        .filter_map(|key| Some(knob_name(key.strip_prefix(PREFIX)?)))
}

/// Returns the values that the knobs of `subject` have in a run of `plan`.
#[must_use]
pub fn knob_values(plan: &Plan, subject: &dyn Subject) -> KnobValues {
    let (belongs, planned) = (belongs_to(subject), Vec::from_iter(planned_knobs(plan)));
    KnobValues::new(|knob| {
        if !planned.contains(&knob.name) || !belongs(knob) {
            return KnobSetting::default();
        }
        let values = |suffix: &str| {
            let text = plan
                .cluster
                .knobs
                .own
                .get(&format!("{PREFIX}{}{suffix}", knob.name));
            let numbers = text
                .into_iter()
                .flat_map(|text| text.split(", "))
                .filter_map(|word| word.parse().ok());
            Vec::from_iter(numbers.filter(|value| knob.range.contains(value)))
        };
        let replicas = (0..plan.cluster.replicas)
            .map(Node)
            .filter(|_| knob.is_per_replica);
        KnobSetting {
            shared: values("").pop(),
            by_replica: replicas.map(|node| values(&format!(".{node}"))).collect(),
        }
    })
}

/// Writes the `[knobs]` of a reproducer. Each key has its own line, which shrinking can remove.
pub(crate) fn write(out: &mut String, plan: &Plan) -> fmt::Result {
    if planned_knobs(plan).next().is_some() {
        writeln!(out, "\n[{KEY}]")?;
    }
    for (key, value) in &plan.cluster.knobs.own {
        match key.strip_prefix(PREFIX) {
            Some(key) if value.contains(',') => writeln!(out, "{key} = [{value}]")?,
            Some(key) => writeln!(out, "{key} = {value}")?,
            None => {}
        }
    }
    Ok(())
}
