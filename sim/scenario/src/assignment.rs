//! Assignments of a value to a key path, from `--set KEY=VALUE` or from a `[matrix]` cell.

use std::ops::Range;

use toml::Spanned;
use toml::de::{DeTable, DeValue};

use crate::aliases::stored_keys;
use crate::problem::{Problem, Source};

/// A parsed `--set KEY=VALUE` argument.
pub struct SetArgument {
    keys: Vec<String>,
    place: Range<usize>,
    /// `v=VALUE`, padded with leading spaces so that the value's span matches the [`Source`].
    padded: String,
}

impl SetArgument {
    /// Parses the argument and appends it to `source`.
    ///
    /// # Errors
    /// Fails if the argument does not have the form `KEY=VALUE`.
    pub fn parse(source: &mut Source, set: &str) -> Result<Self, Problem> {
        let at = source.add_set_argument(set);
        let wrong = |title: &str| {
            Problem::at(
                at..at + set.len(),
                title,
                "not KEY=VALUE",
                "write --set KEY=VALUE, such as --set cluster.replicas=5 or --set network.loss=1%",
            )
        };
        let (key, value) = set
            .split_once('=')
            .ok_or_else(|| wrong("the `--set` argument has no value"))?;
        let is_key = |part: &str| {
            !part.is_empty()
                && part
                    .bytes()
                    .all(|byte| byte.is_ascii_alphanumeric() || byte == b'-' || byte == b'_')
        };
        let keys: Vec<String> = key.trim().split('.').map(str::to_owned).collect();
        if !keys.iter().all(|part| is_key(part)) {
            return Err(wrong("the `--set` argument has an invalid key"));
        }
        let value_at = at + key.len() + 1 + (value.len() - value.trim_start().len());
        let literal = value.trim();
        let is_toml =
            DeTable::parse(&format!("v={literal}")).is_ok_and(|table| table.get_ref().len() == 1);
        // A value that is not valid TOML is an unquoted string.
        let literal = if is_toml {
            literal.to_owned()
        } else {
            toml::Value::String(literal.to_owned()).to_string()
        };
        Ok(Self {
            keys,
            place: at..at + key.len(),
            padded: format!("{}v={literal}", " ".repeat(value_at - 2)),
        })
    }

    /// Returns the assignment.
    pub fn assignment(&self) -> Assignment<'_> {
        let document = DeTable::parse(&self.padded).expect("the text was parsed before");
        let value = document.into_inner().remove("v");
        Assignment {
            keys: self.keys.clone(),
            place: self.place.clone(),
            value: value.expect("the padded text assigns `v`"),
        }
    }
}

/// An assignment of a value to a key path.
#[derive(Clone, Debug)]
pub struct Assignment<'i> {
    /// The path: table keys by name, list entries by index.
    pub keys: Vec<String>,
    /// The span of the key.
    pub place: Range<usize>,
    /// The new value.
    pub value: Spanned<DeValue<'i>>,
}

impl<'i> Assignment<'i> {
    /// Applies the assignment to a document, and creates missing tables.
    ///
    /// # Errors
    /// Fails if the path leads through a scalar or past the end of a list.
    pub fn apply(&self, root: &mut DeTable<'i>) -> Result<(), Problem> {
        let mut keys = stored_keys(&self.keys);
        if keys == ["subject"] && self.value.get_ref().is_str() {
            keys.push("name".to_owned());
        }
        self.put_below(root, &keys)
    }

    fn put_below(&self, table: &mut DeTable<'i>, keys: &[String]) -> Result<(), Problem> {
        let [first, rest @ ..] = keys else {
            return Ok(());
        };
        if !table.contains_key(first.as_str()) {
            table.insert(
                Spanned::new(self.place.clone(), first.clone().into()),
                Spanned::new(self.place.clone(), DeValue::Table(DeTable::new())),
            );
        }
        let place = table
            .get_mut(first.as_str())
            .expect("a missing key was just inserted");
        self.put_in(place, rest)
    }

    fn put_in(&self, place: &mut Spanned<DeValue<'i>>, rest: &[String]) -> Result<(), Problem> {
        let Some(next) = rest.first() else {
            *place = self.value.clone();
            return Ok(());
        };
        match place.get_mut() {
            DeValue::Table(table) => self.put_below(table, rest),
            DeValue::Array(array) => {
                let element = next
                    .parse::<usize>()
                    .ok()
                    .and_then(|index| array.get_mut(index));
                let element = element
                    .ok_or_else(|| self.bad_path(next, "write the index of an entry, from 0"))?;
                self.put_in(element, &rest[1..])
            }
            _ => Err(self.bad_path(next, "its parent is a value, not a table")),
        }
    }

    fn bad_path(&self, key: &str, help: &str) -> Problem {
        Problem::at(
            self.place.clone(),
            format!("cannot set `{key}`"),
            "invalid key path",
            help,
        )
    }
}
