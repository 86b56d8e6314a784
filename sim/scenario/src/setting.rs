//! Values that are laid on a file, each at its key: those of `--set KEY=VALUE`, and those of a cell of
//! `[matrix]`.

use std::ops::Range;

use toml::Spanned;
use toml::de::{DeTable, DeValue};

use crate::problem::{Problem, Source};

/// An override, `KEY=VALUE`.
pub struct Override {
    keys: Vec<String>,
    place: Range<usize>,
    /// `v = VALUE` behind so many spaces that its places follow those of the file.
    padded: String,
}

impl Override {
    /// Reads it, and adds it to the source.
    ///
    /// # Errors
    /// It is none.
    pub fn parse(source: &mut Source, set: &str) -> Result<Self, Problem> {
        let at = source.add_set(set);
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
            .ok_or_else(|| wrong("an override without a value"))?;
        let is_key = |part: &str| {
            !part.is_empty()
                && part
                    .bytes()
                    .all(|byte| byte.is_ascii_alphanumeric() || byte == b'-' || byte == b'_')
        };
        let keys: Vec<String> = key.trim().split('.').map(str::to_owned).collect();
        if !keys.iter().all(|part| is_key(part)) {
            return Err(wrong("an override of nothing that could be a key"));
        }
        let value_at = at + key.len() + 1 + (value.len() - value.trim_start().len());
        let literal = value.trim();
        let is_toml =
            DeTable::parse(&format!("v={literal}")).is_ok_and(|table| table.get_ref().len() == 1);
        // What is no TOML is a string without its quotes.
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

    /// What it lays on a file.
    #[must_use]
    pub fn setting(&self) -> Setting<'_> {
        let document = DeTable::parse(&self.padded).expect("the text was parsed before");
        let value = document.into_inner().remove("v");
        Setting {
            keys: self.keys.clone(),
            place: self.place.clone(),
            value: value.expect("it is the only key"),
        }
    }
}

/// A value, and where it belongs.
#[derive(Clone, Debug)]
pub struct Setting<'i> {
    /// The way to it: tables by name, entries of a list by number.
    pub keys: Vec<String>,
    /// Where the key stands.
    pub place: Range<usize>,
    /// What is there afterwards.
    pub value: Spanned<DeValue<'i>>,
}

impl<'i> Setting<'i> {
    /// Lays it on a file.
    ///
    /// # Errors
    /// The file has no such place.
    pub fn put(&self, root: &mut DeTable<'i>) -> Result<(), Problem> {
        let mut keys = self.keys.clone();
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
            .expect("it is there or was just made");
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
                let element =
                    element.ok_or_else(|| self.no_way(next, "lists are numbered from 0"))?;
                self.put_in(element, &rest[1..])
            }
            _ => Err(self.no_way(next, "what is before it is a value, not a table")),
        }
    }

    fn no_way(&self, key: &str, why: &str) -> Problem {
        Problem::at(
            self.place.clone(),
            format!("the override finds no `{key}`"),
            "no such place",
            why,
        )
    }
}
