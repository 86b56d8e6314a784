//! The raw `[[step]]` and `[[nemesis.fault]]` tables.

use serde::Deserialize;
use serde::de::{Deserializer, Error};
use toml::Spanned;
use toml::de::{DeTable, DeValue};

use crate::client_step_form::InvokeForm;
use crate::deserializer::{deserialize, take};
use crate::expectations::ExpectForm;
use crate::fault_template::{FaultTemplate, Toml};
use crate::form::{Maybe, form};
use crate::kinds;
use crate::plan::HealScope;
use crate::problem::Problem;
use crate::repeats::Turn;
use crate::select::ReplicaSelection;
use crate::units::Time;
use crate::value::{Keyword, Ranged};

form!(
    /// A raw `[[step]]`. Every action is optional here; validation requires exactly one.
    #[derive(Default)]
    StepForm {
        /// The earliest start time.
        at: Maybe<Ranged<Time>>,
        /// The delay after the previous step completes.
        after: Maybe<Ranged<Time>>,
        /// The duration of the step's fault.
        hold: Maybe<Ranged<Time>>,
        /// The step's unique number.
        number: Maybe<u16>,
        /// In a reproducer, the step's line in the original scenario.
        line: Option<u32>,
        expect: Maybe<ExpectForm>,
        invoke: Maybe<InvokeForm>,
        heal: Maybe<HealScope>,
        restart: Maybe<ReplicaSelection>,
        resume: Maybe<ReplicaSelection>,
        sleep: Maybe<Ranged<Time>>,
        #[serde(skip)]
        faults: Vec<Spanned<FaultTemplate>>,
        /// The keys with which `invoke` addresses one replica.
        #[serde(skip)]
        route: Maybe<FaultTemplate>,
        #[serde(skip)]
        turns: Vec<Turn>,
    }
);

impl StepForm {
    pub(crate) fn read(table: &mut Toml<'_>) -> Result<Self, Problem> {
        Ok(Self {
            faults: take_faults(table)?,
            route: take_faults_in(table, "invoke")?.pop(),
            restart: take(table, "restart").map(read_replicas).transpose()?,
            resume: take(table, "resume").map(read_replicas).transpose()?,
            ..deserialize(table)?
        })
    }
}

/// Reads `{ replicas = "r1" }`, or its short form `"r1"`.
fn read_replicas(mut value: Toml<'_>) -> Result<Spanned<ReplicaSelection>, Problem> {
    let span = value.span();
    let replicas = take(&mut value, "replicas").unwrap_or(value);
    Ok(Spanned::new(span, deserialize(&replicas)?))
}

form!(
    /// A raw `[[nemesis.fault]]` or `[[condition.fault]]`. Validation requires exactly one fault.
    NemesisFaultForm {
        /// The fault's weight relative to the other entries.
        weight: Maybe<u32>,
        /// The fault's duration.
        hold: Maybe<Ranged<Time>>,
        #[serde(skip)]
        faults: Vec<Spanned<FaultTemplate>>,
    }
);

impl NemesisFaultForm {
    pub(crate) fn read(table: &mut Toml<'_>) -> Result<Self, Problem> {
        Ok(Self {
            faults: take_faults(table)?,
            ..deserialize(table)?
        })
    }
}

/// Removes the table or the list of tables at `key` from `parent`, and reads each.
pub(crate) fn read_list<T>(
    parent: &mut Toml<'_>,
    key: &str,
    read: fn(&mut Toml<'_>) -> Result<T, Problem>,
) -> Result<Vec<Spanned<T>>, Problem> {
    let read = |table: &mut Toml<'_>| Ok(Spanned::new(table.span(), read(table)?));
    let mut value = take(parent, key);
    match value.as_mut().map(Spanned::get_mut) {
        Some(DeValue::Array(list)) => list.iter_mut().map(read).collect(),
        _ => value.iter_mut().map(read).collect(),
    }
}

/// Removes the faults from `entry`, and reads them.
pub(crate) fn take_faults(entry: &mut Toml<'_>) -> Result<Vec<Spanned<FaultTemplate>>, Problem> {
    let mut faults = Vec::new();
    for kind in kinds::all().filter(|kind| kind.is_action()) {
        if let Some(value) = take(entry, kind.key.name) {
            faults.push(Spanned::new(
                value.span(),
                FaultTemplate::read(kind, value)?,
            ));
        }
    }
    Ok(faults)
}

/// As [`take_faults`], for the kinds whose keys stand among those of the table `name`, such as `learners`
/// in `[cluster]`.
pub(crate) fn take_faults_in(
    parent: &mut Toml<'_>,
    name: &str,
) -> Result<Vec<Spanned<FaultTemplate>>, Problem> {
    let mut faults = Vec::new();
    if let DeValue::Table(parent) = parent.get_mut()
        && let Some(DeValue::Table(table)) = parent.get_mut(name).map(Spanned::get_mut)
    {
        for kind in kinds::all().filter(|kind| kind.written_in == name) {
            let keys = kind.keys().iter();
            let own = DeTable::from_iter(keys.filter_map(|key| table.remove_entry(key.name)));
            if let Some(span) = own.values().next().map(Spanned::span) {
                let value = Spanned::new(span.clone(), DeValue::Table(own));
                faults.push(Spanned::new(span, FaultTemplate::read(kind, value)?));
            }
        }
    }
    Ok(faults)
}

impl Keyword for HealScope {
    const WHAT: &'static str = "a category of faults";
    const WORDS: &'static [(&'static str, Self)] = &[
        ("all", Self::All),
        ("network", Self::Network),
        ("disk", Self::Disk),
    ];
}

impl<'de> Deserialize<'de> for HealScope {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Self::named(&String::deserialize(deserializer)?).map_err(D::Error::custom)
    }
}
