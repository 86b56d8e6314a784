//! Reads and validates the `[knobs]` of a scenario file.

use synod_adapter::Node;
use synod_adapter::assert::internal::{Knob, knobs};
use toml::Spanned;
use toml::de::{DeTable, DeValue};

use super::{CHANCE, DEFAULT, KnobTable, REPLICA_CHANCE};
use crate::deserializer::deserialize;
use crate::key_types::{Table, keys};
use crate::keys::RATE;
use crate::problem::Problem;
use crate::value::suggest;

pub(crate) const KEY: &str = "knobs";

pub(crate) static TABLE: Table = Table::new(
    "a key of `[knobs]`",
    keys! {
        /// The probability that a seed draws a knob that all replicas share. It applies to each such knob.
        ///
        /// Default: `"0%"`
        "chance": RATE;

        /// The probability that a seed draws a `per_replica` knob. It applies to each such knob at each replica.
        /// Half of the draws give values that change from boot to boot.
        ///
        /// Default: `"0%"`
        "replica-chance": RATE;
    },
);

/// The knobs that earlier releases had. A file may still set them, without effect.
const RETIRED: [&str; 6] = [
    "flow-allowance-bytes",
    "kept-segment-attempts",
    "reserve-margin-divisor",
    "reserve-slack-blocks",
    "snapshot-bytes-per-wait",
    "unreserved-bytes",
];

/// Returns `name` if it is that of a retired knob, which no user's engine has taken over.
pub(super) fn retired(name: &str) -> Option<&'static str> {
    let is_free = || knobs().iter().all(|knob| knob.name != name);
    RETIRED.into_iter().find(|it| *it == name && is_free())
}

/// Removes the keys that name knobs from `document`, and returns their values.
pub(crate) fn take_values(document: &mut DeTable<'_>, problems: &mut Vec<Problem>) -> KnobTable {
    let mut table = KnobTable::new();
    let Some(DeValue::Table(section)) = document.get_mut(KEY).map(Spanned::get_mut) else {
        return table;
    };
    for (name, value) in std::mem::take(section) {
        if TABLE.key(name.get_ref()).is_some() {
            section.insert(name, value);
            continue;
        }
        // The plan keeps the value, because a reproducer has the hash of its plan.
        if let Some(name) = retired(name.get_ref()) {
            table.insert(
                (name, None),
                deserialize::<u64>(&value).into_iter().collect(),
            );
            continue;
        }
        let readings = knobs()
            .iter()
            .filter(|knob| knob.name == name.get_ref())
            .map(|knob| read(knob, &value));
        match readings.reduce(Result::or) {
            Some(Ok(values)) => table.extend(values),
            Some(Err(problem)) => problems.push(problem),
            None => {
                let known = knobs()
                    .iter()
                    .map(|knob| knob.name)
                    .chain([CHANCE, REPLICA_CHANCE]);
                let help = format!(
                    "{}`synod sweep --coverage` lists the knobs that the default suite draws",
                    suggest(name.get_ref(), known)
                );
                problems.push(Problem::at(
                    name.span(),
                    format!("there is no knob `{name}`"),
                    "unknown knob",
                    help,
                ));
            }
        }
    }
    table
}

/// Returns a warning for each retired knob that `document` sets.
pub(crate) fn retired_knobs(document: &DeTable<'_>) -> Vec<Problem> {
    let section = document.get(KEY).and_then(|it| it.get_ref().as_table());
    let names = section.into_iter().flatten().map(|(name, _)| name);
    names
        .filter(|name| retired(name.get_ref()).is_some())
        .map(|name| {
            let message = format!("the engine no longer has the knob `{name}`");
            Problem::at(name.span(), message, "no effect", "remove this line")
        })
        .collect()
}

/// Returns a warning for each value that `document` gives to a replica beyond the first `replicas`.
pub(crate) fn absent_replicas(document: &DeTable<'_>, replicas: i64) -> Vec<Problem> {
    let section = document.get(KEY).and_then(|it| it.get_ref().as_table());
    let by_replica = section
        .into_iter()
        .flatten()
        .filter(|(name, _)| TABLE.key(name.get_ref()).is_none())
        .filter_map(|(_, value)| value.get_ref().as_table());
    let absent = (0..9).filter(|number| i64::from(*number) >= replicas);
    let absent = Vec::from_iter(absent.map(|number| Node(number).to_string()));
    by_replica
        .flatten()
        .filter(|(replica, _)| absent.iter().any(|it| it == replica.get_ref()))
        .map(|(replica, _)| {
            Problem::at(
                replica.span(),
                format!("a knob is set for {replica}, but the cluster has {replicas} replicas"),
                "no effect",
                "name another replica, or raise `cluster.replicas`",
            )
        })
        .collect()
}

fn read(knob: &Knob, value: &Spanned<DeValue<'_>>) -> Result<KnobTable, Problem> {
    let shared = |values| Ok([((knob.name, None), values)].into());
    let replicas = match value.get_ref() {
        DeValue::Table(replicas) if knob.is_per_replica => replicas,
        DeValue::Table(_) => {
            let (name, low) = (knob.name, knob.range.start());
            return Err(Problem::at(
                value.span(),
                format!("the knob `{name}` cannot differ between replicas"),
                "a value for one replica",
                format!("all replicas share this knob: write {name} = {low}"),
            ));
        }
        DeValue::String(word) if word == DEFAULT => return shared(Vec::new()),
        _ => return shared(vec![read_number(knob, value)?]),
    };
    let mut table = KnobTable::new();
    for (replica, value) in replicas {
        let Some(node) = crate::select::node(replica.get_ref()) else {
            return Err(Problem::at(
                replica.span(),
                format!("there is no replica `{replica}`"),
                "unknown replica",
                "write r1 to r9",
            ));
        };
        let values: Result<Vec<_>, _> = match value.get_ref() {
            DeValue::Array(list) if !list.is_empty() => {
                list.iter().map(|it| read_number(knob, it)).collect()
            }
            _ => read_number(knob, value).map(|it| vec![it]),
        };
        table.insert((knob.name, Some(node)), values?);
    }
    Ok(table)
}

fn read_number(knob: &Knob, value: &Spanned<DeValue<'_>>) -> Result<u64, Problem> {
    let number = deserialize::<u64>(value)
        .ok()
        .filter(|number| knob.range.contains(number));
    number.ok_or_else(|| {
        let (name, low, high) = (knob.name, knob.range.start(), knob.range.end());
        let help = match knob.is_per_replica {
            true => format!("write {name} = {low}, {name} = \"{DEFAULT}\", {name}.r1 = {low} or {name}.r1 = [{low}, {high}]"),
            false => format!("write {name} = {low} or {name} = \"{DEFAULT}\""),
        };
        Problem::at(value.span(), format!("the knob `{name}` takes an integer from {low} to {high}"), "invalid value", help)
    })
}
