//! Implements `[matrix]`: expands a file into one scenario per combination of the listed values.
//!
//! The matrix mirrors the tables of the file, with a list of values for each key. A range or pick
//! gives each seed one value; a matrix runs every seed with every value and reports them apart.

use std::ops::Range;

use synod_reports::aliases::KEYS;
use toml::Spanned;
use toml::de::{DeTable, DeValue};

use crate::aliases::stored_keys;
use crate::assignment::Assignment;
use crate::extends::NOT_INHERITED;
use crate::problem::Problem;

/// The name of the section.
pub const KEY: &str = "matrix";

/// The maximum number of combinations.
pub const CELLS_MAX: usize = 256;

/// Separates a file's name from the values of a cell. Shells give it no special meaning.
pub const CELL_SEPARATOR: char = '@';

/// One combination of values.
#[derive(Clone, Default, Debug)]
pub struct Cell<'i> {
    /// The suffix of the scenario's name, such as `@cluster.replicas=5,engine.batch=1`. Empty if
    /// the file has no matrix.
    pub name: String,
    /// The values of the combination.
    pub settings: Vec<Assignment<'i>>,
}

impl<'i> Cell<'i> {
    /// Returns a note that attributes the preceding errors to this cell, if there is a matrix.
    pub fn problem(&self) -> Vec<Problem> {
        let note = |setting: &Assignment<'_>| {
            Problem::at(
                setting.value.span(),
                format!(
                    "the matrix cell {} is invalid",
                    self.name.trim_start_matches(CELL_SEPARATOR)
                ),
                "a value of this cell",
                "fix the errors above, or remove the value from the matrix",
            )
        };
        self.settings.first().map(note).into_iter().collect()
    }

    fn with(&self, setting: &Assignment<'i>, nth: usize) -> Self {
        let separator = if self.settings.is_empty() {
            CELL_SEPARATOR
        } else {
            ','
        };
        let (key, value) = (
            setting.keys.join("."),
            value_name(setting.value.get_ref(), nth),
        );
        Self {
            name: format!("{}{separator}{key}={value}", self.name),
            settings: [&self.settings[..], std::slice::from_ref(setting)].concat(),
        }
    }
}

/// Removes from the matrix of the inherited file `under` every key that `over` sets.
pub fn remove_overridden_axes(under: &mut DeTable<'_>, over: &DeTable<'_>) {
    if let Some(DeValue::Table(matrix)) = under.get_mut(KEY).map(Spanned::get_mut) {
        remove_keys(matrix, over);
        if matrix.is_empty() {
            under.remove(KEY);
        }
    }
}

fn remove_keys(matrix: &mut DeTable<'_>, over: &DeTable<'_>) {
    let keys: Vec<String> = matrix.keys().map(|key| key.get_ref().to_string()).collect();
    for key in keys {
        // `Ok` is a table in `over`; `Err` tells whether `over` has another value at this key.
        let in_over = key.split('.').try_fold(over, |table, part| {
            let value = table.get(part).or(table.get(KEYS.stored(part)));
            match value.map(Spanned::get_ref) {
                Some(DeValue::Table(inner)) => Ok(inner),
                Some(_) => Err(true),
                None => Err(false),
            }
        });
        let inner = matrix.get_mut(key.as_str()).map(Spanned::get_mut);
        let is_replaced = match (in_over, inner) {
            (Ok(over), Some(DeValue::Table(inner))) => {
                remove_keys(inner, over);
                inner.is_empty()
            }
            (Err(is_set), _) => is_set,
            (Ok(_), _) => true,
        };
        if is_replaced {
            matrix.remove(key.as_str());
        }
    }
}

/// Removes the matrix from a document and returns its cells. A key that `overrides` sets has that
/// value in every cell, so it is dropped from the matrix.
///
/// # Errors
/// Fails if the matrix is not a table of lists, or has more than [`CELLS_MAX`] combinations.
pub fn cells<'i>(
    document: &mut DeTable<'i>,
    overrides: &[Assignment<'i>],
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
    let is_free = |axis: &Vec<Assignment<'_>>| {
        let key = axis.first().map(|setting| stored_keys(&setting.keys));
        overrides
            .iter()
            .all(|set| Some(stored_keys(&set.keys)) != key)
    };
    let mut cells = vec![Cell::default()];
    for axis in axes.found.iter().filter(|axis| is_free(axis)) {
        if cells.len() * axis.len() > CELLS_MAX {
            return Err(vec![Problem::at(
                place,
                format!("the matrix has more than {CELLS_MAX} combinations"),
                "too many",
                "list fewer values, or let each seed pick one: `replicas = { pick = [3, 5] }`",
            )]);
        }
        let extend = |cell: &Cell<'i>| -> Vec<Cell<'i>> {
            let values = axis.iter().enumerate();
            values.map(|(nth, value)| cell.with(value, nth)).collect()
        };
        cells = cells.iter().flat_map(extend).collect();
    }
    Ok(cells)
}

/// The keys of a matrix, each with its values.
#[derive(Default)]
struct Axes<'i> {
    found: Vec<Vec<Assignment<'i>>>,
    problems: Vec<Problem>,
}

impl<'i> Axes<'i> {
    /// Collects the axes at and below the path `keys`.
    fn collect(&mut self, keys: &[String], place: &Range<usize>, value: Spanned<DeValue<'i>>) {
        let span = value.span();
        match value.into_inner() {
            DeValue::Table(table) if !table.is_empty() => {
                for (key, value) in table {
                    // A quoted key may be a dotted path.
                    let parts = key.get_ref().split('.').map(str::to_owned);
                    let below: Vec<String> = keys.iter().cloned().chain(parts).collect();
                    self.collect(&below, &key.span(), value);
                }
            }
            DeValue::Array(_)
                if keys
                    .first()
                    .is_some_and(|key| NOT_INHERITED.contains(&key.as_str())) =>
            {
                self.problems.push(Problem::at(
                    place.clone(),
                    format!("a matrix cannot vary `{}`", keys.join(".")),
                    "fixed for the whole file",
                    "write a separate file that extends this one",
                ));
            }
            DeValue::Array(values) if !values.is_empty() && !keys.is_empty() => {
                let setting = |value: &Spanned<DeValue<'i>>| Assignment {
                    keys: keys.to_vec(),
                    place: place.clone(),
                    value: value.clone(),
                };
                let settings: Vec<Assignment<'i>> = values.iter().map(setting).collect();
                let named = |(nth, value): (usize, &Spanned<_>)| value_name(value.get_ref(), nth);
                let names: Vec<String> = values.iter().enumerate().map(named).collect();
                let twice = (1..names.len()).find(|at| names[..*at].contains(&names[*at]));
                if let Some(at) = twice {
                    self.problems.push(Problem::at(
                        settings[at].value.span(),
                        format!("`{}` is listed twice", names[at]),
                        "duplicate value",
                        "remove one of them",
                    ));
                }
                self.found.push(settings);
            }
            _ => self.problems.push(Problem::at(
                span,
                "a matrix key needs a non-empty list of values",
                "not a list of values",
                "write the values in a list, like `cluster.replicas = [3, 5]`",
            )),
        }
    }
}

/// Formats a value for a cell's name, using only characters that are safe in shells and paths. A
/// list or table is named by its position, from 1.
fn value_name(value: &DeValue<'_>, nth: usize) -> String {
    let sanitize = |character: char| {
        if character.is_alphanumeric() || ".%+-_".contains(character) {
            character
        } else {
            '-'
        }
    };
    match value {
        DeValue::String(text) => text
            .split_whitespace()
            .flat_map(str::chars)
            .map(sanitize)
            .collect(),
        DeValue::Integer(number) => number.as_str().to_owned(),
        DeValue::Float(number) => number.as_str().to_owned(),
        DeValue::Boolean(value) => value.to_string(),
        DeValue::Datetime(_) | DeValue::Array(_) | DeValue::Table(_) => format!("no{}", nth + 1),
    }
}
