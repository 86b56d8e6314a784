//! `[matrix]`: one file, and a scenario for each combination of the values that it lists.
//!
//! Its tables are those of the file itself, and each key has a list of values where the file has one.
//! A range or a pick is drawn anew by each seed; a matrix is for what every seed is to run with, and
//! for what results are to tell apart.

use std::ops::Range;

use toml::Spanned;
use toml::de::{DeTable, DeValue};

use crate::layers::OWN;
use crate::problem::Problem;
use crate::setting::Setting;

/// The key.
pub const KEY: &str = "matrix";

/// The most combinations.
pub const CELLS_MAX: usize = 256;

/// What stands between a file's name and the values of a cell. No shell reads anything into it.
pub const AT: char = '@';

/// One combination.
#[derive(Clone, Default, Debug)]
pub struct Cell<'i> {
    /// What it adds to the file's name: `@cluster.replicas=5,engine.batch=1`; nothing where there is
    /// no matrix.
    pub name: String,
    /// What it lays on the file.
    pub settings: Vec<Setting<'i>>,
}

impl<'i> Cell<'i> {
    /// Tells whose problems the ones before are, where that is not plain.
    #[must_use]
    pub fn problem(&self) -> Vec<Problem> {
        let wrong = |setting: &Setting<'_>| {
            Problem::at(
                setting.value.span(),
                format!("so it is with {}", self.name.trim_start_matches(AT)),
                "one of the matrix",
                "leave a value out, or mend what does not go with it",
            )
        };
        self.settings.first().map(wrong).into_iter().collect()
    }

    fn with(&self, setting: &Setting<'i>, nth: usize) -> Self {
        let between = if self.settings.is_empty() { AT } else { ',' };
        let (key, value) = (setting.keys.join("."), shown(setting.value.get_ref(), nth));
        Self {
            name: format!("{}{between}{key}={value}", self.name),
            settings: [&self.settings[..], std::slice::from_ref(setting)].concat(),
        }
    }
}

/// Takes what a file says for itself out of the matrix of one that it extends.
pub fn give_way(under: &mut DeTable<'_>, over: &DeTable<'_>) {
    if let Some(DeValue::Table(matrix)) = under.get_mut(KEY).map(Spanned::get_mut) {
        without(matrix, over);
        if matrix.is_empty() {
            under.remove(KEY);
        }
    }
}

fn without(matrix: &mut DeTable<'_>, over: &DeTable<'_>) {
    let keys: Vec<String> = matrix.keys().map(|key| key.get_ref().to_string()).collect();
    for key in keys {
        let said = key.split('.').try_fold(over, |table, part| {
            let value = table.get(part).map(Spanned::get_ref);
            match value {
                Some(DeValue::Table(inner)) => Ok(inner),
                Some(_) => Err(true),
                None => Err(false),
            }
        });
        let inner = matrix.get_mut(key.as_str()).map(Spanned::get_mut);
        let gone = match (said, inner) {
            (Ok(over), Some(DeValue::Table(inner))) => {
                without(inner, over);
                inner.is_empty()
            }
            (Err(said), _) => said,
            (Ok(_), _) => true,
        };
        if gone {
            matrix.remove(key.as_str());
        }
    }
}

/// Takes the matrix out of a document. What an override says holds for every cell, so its key is none
/// of the matrix any more.
///
/// # Errors
/// It is no table of lists, or there are too many combinations.
pub fn cells<'i>(
    document: &mut DeTable<'i>,
    overrides: &[Setting<'i>],
) -> Result<Vec<Cell<'i>>, Vec<Problem>> {
    let Some(matrix) = document.remove(KEY) else {
        return Ok(vec![Cell::default()]);
    };
    let place = matrix.span();
    let mut axes = Axes::default();
    axes.collect(&[], &place, matrix);
    if !axes.problems.is_empty() {
        return Err(axes.problems);
    }
    let is_free = |axis: &Vec<Setting<'_>>| {
        let key = axis.first().map(|setting| &setting.keys);
        overrides.iter().all(|set| Some(&set.keys) != key)
    };
    let mut cells = vec![Cell::default()];
    for axis in axes.found.iter().filter(|axis| is_free(axis)) {
        if cells.len() * axis.len() > CELLS_MAX {
            return Err(vec![Problem::at(
                place,
                format!("a matrix of more than {CELLS_MAX} combinations"),
                "too many",
                "give fewer values, or draw some by the seed: `replicas = { pick = [3, 5] }`",
            )]);
        }
        let longer = |cell: &Cell<'i>| -> Vec<Cell<'i>> {
            let values = axis.iter().enumerate();
            values.map(|(nth, value)| cell.with(value, nth)).collect()
        };
        cells = cells.iter().flat_map(longer).collect();
    }
    Ok(cells)
}

/// The keys of a matrix, each with its values.
#[derive(Default)]
struct Axes<'i> {
    found: Vec<Vec<Setting<'i>>>,
    problems: Vec<Problem>,
}

impl<'i> Axes<'i> {
    /// Looks into what stands at this key.
    fn collect(&mut self, keys: &[String], place: &Range<usize>, value: Spanned<DeValue<'i>>) {
        let span = value.span();
        match value.into_inner() {
            DeValue::Table(table) if !table.is_empty() => {
                for (key, value) in table {
                    // A key in quotes may name the whole way.
                    let parts = key.get_ref().split('.').map(str::to_owned);
                    let below: Vec<String> = keys.iter().cloned().chain(parts).collect();
                    self.collect(&below, &key.span(), value);
                }
            }
            DeValue::Array(_) if keys.first().is_some_and(|key| OWN.contains(&key.as_str())) => {
                self.problems.push(Problem::at(
                    place.clone(),
                    format!("combinations cannot differ in `{}`", keys.join(".")),
                    "the same for all of a file",
                    "write a file of its own, which extends this one",
                ));
            }
            DeValue::Array(values) if !values.is_empty() && !keys.is_empty() => {
                let setting = |value: &Spanned<DeValue<'i>>| Setting {
                    keys: keys.to_vec(),
                    place: place.clone(),
                    value: value.clone(),
                };
                let settings: Vec<Setting<'i>> = values.iter().map(setting).collect();
                let named = |(nth, value): (usize, &Spanned<_>)| shown(value.get_ref(), nth);
                let names: Vec<String> = values.iter().enumerate().map(named).collect();
                let twice = (1..names.len()).find(|at| names[..*at].contains(&names[*at]));
                if let Some(at) = twice {
                    self.problems.push(Problem::at(
                        settings[at].value.span(),
                        format!("`{}` is there twice", names[at]),
                        "the same combination again",
                        "take one of them out",
                    ));
                }
                self.found.push(settings);
            }
            _ => self.problems.push(Problem::at(
                span,
                "a matrix without values here",
                "not a list of values",
                "write the values in a list, like `cluster.replicas = [3, 5]`",
            )),
        }
    }
}

/// A value in a name, which no shell and no path reads anything into: a list or a table by its number,
/// from 1.
fn shown(value: &DeValue<'_>, nth: usize) -> String {
    let plain = |one: char| {
        if one.is_alphanumeric() || ".%+-_".contains(one) {
            one
        } else {
            '-'
        }
    };
    match value {
        DeValue::String(text) => text
            .split_whitespace()
            .flat_map(str::chars)
            .map(plain)
            .collect(),
        DeValue::Integer(number) => number.as_str().to_owned(),
        DeValue::Float(number) => number.as_str().to_owned(),
        DeValue::Boolean(is) => is.to_string(),
        DeValue::Datetime(_) | DeValue::Array(_) | DeValue::Table(_) => format!("no{}", nth + 1),
    }
}
