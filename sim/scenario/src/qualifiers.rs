//! The keys for which the released forms have no field.
//!
//! Before deserialization, [`lift`] moves `when` and `files` from a fault's table to the enclosing
//! entry, and removes the faults that have no form. [`attach`] adds those to the result.

use std::sync::LazyLock;

use serde::Deserialize;
use toml::Spanned;
use toml::de::{DeTable, DeValue};

use crate::fault_form::{WhenForm, form};
use crate::fault_template::FaultTemplate;
use crate::internal::form::FileForm;
use crate::internal::kinds::{self, FaultKind};
use crate::problem::Problem;
use crate::step_form::{RELEASED_KINDS, StepForm};

/// The key of an entry under which [`lift`] stores the qualifiers. Validation rejects it in a file.
pub(crate) const KEY: &str = "qualifiers";

form!(
    /// The keys that delay or narrow a fault.
    Qualifiers {
        /// The trigger that starts the fault.
        when: Option<WhenForm>,
        /// Restricts a disk fault to files whose name has this prefix.
        #[serde(default)]
        files: String,
    }
);

/// Returns the keys that are lifted out of the table of the fault `verb`.
pub(crate) fn lifted_keys(verb: &str) -> &'static [&'static str] {
    match verb {
        // The released structs of these faults have a field for `when`.
        "partition" | "clog" | "slow-link" | "kill" | "power-loss" => &[],
        "slow-disk" | "disk-stall" | "sync-failure" | "write-failure" | "read-failure" => {
            &["when", "files"]
        }
        _ if RELEASED_KINDS.contains(&verb) => &["when"],
        _ => &[],
    }
}

/// Returns the kinds that have no released form.
pub(crate) fn added_kinds() -> impl Iterator<Item = &'static FaultKind> {
    static ADDED: LazyLock<Vec<&FaultKind>> = LazyLock::new(|| {
        kinds::all()
            .filter(|kind| !RELEASED_KINDS.contains(&kind.key.name))
            .collect()
    });
    ADDED.iter().copied()
}

/// The faults without a released form: those of `[cluster]`, then those of each step, of each
/// nemesis fault and of each fault of a condition.
type Added = Vec<Vec<Spanned<FaultTemplate>>>;

/// Lifts the qualifiers of every fault in `document`, and removes the faults that have no form.
pub(crate) fn lift(document: &mut DeTable<'_>) -> Result<Added, Problem> {
    let mut added = vec![take_added(document, &["cluster"])?];
    let mut lift = |entry: &mut DeTable<'_>| {
        lift_from_entry(entry);
        take_added(entry, &["", "invoke"]).map(|faults| added.push(faults))
    };
    tables(document, "step")
        .into_iter()
        .try_for_each(&mut lift)?;
    for section in ["nemesis", "condition"] {
        for table in tables(document, section) {
            tables(table, "fault").into_iter().try_for_each(&mut lift)?;
        }
    }
    Ok(added)
}

/// Removes the added kinds whose [`FaultKind::written_in`] is one of `places` from `entry`.
fn take_added(
    entry: &mut DeTable<'_>,
    places: &[&str],
) -> Result<Vec<Spanned<FaultTemplate>>, Problem> {
    let mut faults = Vec::new();
    for kind in added_kinds().filter(|kind| places.contains(&kind.written_in)) {
        let value = if kind.key.verb {
            entry.remove(kind.key.name)
        } else {
            tables(entry, kind.written_in).pop().and_then(|table| {
                let own = kind
                    .keys()
                    .iter()
                    .filter_map(|key| table.remove_entry(key.name));
                let own: DeTable<'_> = own.collect();
                let span = own.values().next()?.span();
                Some(Spanned::new(span, DeValue::Table(own)))
            })
        };
        if let Some(value) = value {
            faults.push(Spanned::new(
                value.span(),
                FaultTemplate::read(kind, &value)?,
            ));
        }
    }
    Ok(faults)
}

/// Stores the faults that [`lift`] has removed in their entries. Each of `[cluster]` becomes a step
/// at the start of the script.
pub(crate) fn attach(file: &mut FileForm, added: Added) -> Result<(), Problem> {
    let form = |it: Spanned<FaultTemplate>| Some(Spanned::new(it.span(), it.into_inner().into()));
    let mut added = added.into_iter();
    let initial = added.next().unwrap_or_default();
    let random = file
        .nemesis
        .iter_mut()
        .flat_map(|it| &mut it.get_mut().fault);
    let random = random.chain(
        file.condition
            .iter_mut()
            .flat_map(|it| &mut it.get_mut().fault),
    );
    let steps = file.step.iter_mut().map(|it| &mut it.get_mut().reconfigure);
    for (slot, faults) in steps
        .chain(random.map(|it| &mut it.get_mut().reconfigure))
        .zip(added)
    {
        for fault in faults {
            if slot.is_some() {
                let help = "an entry has exactly one action: move this one to its own entry";
                return Err(Problem::at(
                    fault.span(),
                    "an entry has several actions",
                    "second action",
                    help,
                ));
            }
            *slot = form(fault);
        }
    }
    for fault in initial {
        let span = fault.span();
        let step = StepForm {
            line: Some(0),
            reconfigure: form(fault),
            ..StepForm::default()
        };
        file.step.insert(0, Spanned::new(span, step));
    }
    Ok(())
}

/// Returns the table at `key`, or the tables in the list at `key`.
pub(crate) fn tables<'a, 'i>(parent: &'a mut DeTable<'i>, key: &str) -> Vec<&'a mut DeTable<'i>> {
    let values = match parent.get_mut(key).map(Spanned::get_mut) {
        Some(DeValue::Array(list)) => list.iter_mut().map(Spanned::get_mut).collect(),
        value => Vec::from_iter(value),
    };
    let table = |value: &'a mut DeValue<'i>| match value {
        DeValue::Table(table) => Some(table),
        _ => None,
    };
    values.into_iter().filter_map(table).collect()
}

fn lift_from_entry(entry: &mut DeTable<'_>) {
    let (mut lifted, mut place) = (DeTable::new(), 0..0);
    for (verb, value) in entry.iter_mut() {
        let span = value.span();
        let DeValue::Table(fault) = value.get_mut() else {
            continue;
        };
        for key in lifted_keys(verb.get_ref()) {
            if let Some((key, value)) = fault.remove_entry(*key) {
                lifted.insert(key, value);
                place = span.clone();
            }
        }
    }
    if !lifted.is_empty() {
        let key = Spanned::new(place.clone(), KEY.into());
        entry.insert(key, Spanned::new(place, DeValue::Table(lifted)));
    }
}
