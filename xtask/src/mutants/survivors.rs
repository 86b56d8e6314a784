//! The known reasons why mutants survive. The top of `survivors.toml` describes the format.

use std::path::Path;

use anyhow::{Context, Result};
use serde::Deserialize;

use super::list::Mutant;
use crate::workspace::read;

pub const FILE: &str = "xtask/mutants/survivors.toml";

/// The kind of reason why a mutant survives.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Class {
    /// The mutant behaves like the original.
    Equivalent,
    /// The mutant only changes timing or traffic, within the engine's guarantees.
    Performance,
    /// Another guard, which the reason names, prevents the harm.
    Guarded,
    /// The mutant is a real bug that a sweep should detect.
    Gap,
}

/// The reason why some mutants survive.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Survivor {
    /// The names that cargo-mutants gives the mutants.
    mutants: Vec<String>,
    /// Text that the mutated lines must contain, for names that are not specific enough.
    #[serde(default)]
    code: String,
    pub class: Class,
    pub why: String,
}

/// The content of [`FILE`].
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Survivors {
    #[serde(rename = "survivor")]
    entries: Vec<Survivor>,
}

impl Survivors {
    pub fn read(root: &Path) -> Result<Self> {
        toml::from_str(&read(&root.join(FILE))?).context(FILE)
    }

    /// Returns the entry that explains why `mutant` survives.
    pub fn find(&self, mutant: &Mutant) -> Option<&Survivor> {
        let mut entries = self.entries.iter();
        entries.find(|it| it.mutants.contains(&mutant.name) && mutant.before.contains(&it.code))
    }

    /// Returns the names in the file that match none of `all`, the mutants of the current source.
    pub fn stale_names(&self, all: &[Mutant]) -> Vec<&str> {
        let mut stale = Vec::new();
        for Survivor { mutants, code, .. } in &self.entries {
            let exists = |name: &str| {
                all.iter()
                    .any(|it| it.name == name && it.before.contains(code))
            };
            stale.extend(
                mutants
                    .iter()
                    .map(String::as_str)
                    .filter(|name| !exists(name)),
            );
        }
        stale
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_committed_entry_has_a_mutant_and_a_reason() {
        for entry in Survivors::read(crate::workspace::root()).unwrap().entries {
            assert!(!entry.mutants.is_empty(), "{}", entry.why);
            assert!(!entry.why.trim().is_empty(), "{:?}", entry.mutants);
        }
    }

    #[test]
    fn an_entry_matches_by_name_and_code() {
        let text = "[[survivor]]\nmutants = ['a', 'b']\ncode = 'MAX'\nclass = 'gap'\nwhy = 'c'";
        let survivors: Survivors = toml::from_str(text).unwrap();
        let mutant = |name: &str, before: &str| Mutant {
            name: name.to_owned(),
            before: before.to_owned(),
            ..Mutant::default()
        };
        assert!(survivors.find(&mutant("a", "MAX + 1")).is_some());
        assert!(survivors.find(&mutant("a", "MIN + 1")).is_none());
        assert_eq!(survivors.stale_names(&[mutant("a", "MAX + 1")]), ["b"]);
    }
}
