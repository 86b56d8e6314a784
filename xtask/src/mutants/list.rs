//! The file format of a list of mutants. A mutant finds its place by text, not by line number, so
//! it still applies after other code moves.

use std::ops::Range;
use std::path::Path;

use anyhow::{Context, Result};
use serde::{Deserialize, Serialize};

use super::rust_source::RustSource;
use crate::workspace::read;

/// One change to the engine's source.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Mutant {
    /// A unique key. In the sample, it is a hash of the file name and the change.
    pub id: String,
    /// The path from the workspace's root.
    pub file: String,
    /// A description. In the sample, it is the name that cargo-mutants gives the mutant.
    pub name: String,
    /// Text that occurs exactly once in the file. With `body`, it ends with a function's `{`.
    pub before: String,
    /// The replacement for `before`. With `body`, the replacement for the text between the braces.
    pub after: String,
    /// Whether the mutant replaces a whole function body.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub body: bool,
}

/// A list of mutants, in the order in which they are tried.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct List {
    /// A description of how the sample was drawn.
    #[serde(default)]
    pub drawn: String,
    /// A hash of the engine's source at the time that the sample was drawn.
    #[serde(default)]
    pub engine_hash: String,
    #[serde(rename = "mutant")]
    pub mutants: Vec<Mutant>,
}

impl List {
    pub fn read(file: &Path) -> Result<Self> {
        toml::from_str(&read(file)?).with_context(|| file.display().to_string())
    }
}

impl Mutant {
    /// Returns the smallest range of `text` that the mutant replaces, and the replacement. Returns
    /// `None` unless `before` occurs exactly once.
    pub fn edit(&self, text: &str) -> Option<(Range<usize>, &str)> {
        let mut matches = text.match_indices(&self.before);
        let (start, _) = matches.next()?;
        if matches.next().is_some() {
            return None;
        }
        let end = start + self.before.len();
        if self.body {
            let functions = RustSource::parse(text).ok()?.functions;
            let function = functions.into_iter().find(|it| it.body.start == end)?;
            return Some((function.body, &self.after));
        }
        let (before, after) = (self.before.as_bytes(), self.after.as_bytes());
        let is_equal = |(left, right): &(&u8, &u8)| left == right;
        let prefix = before.iter().zip(after).take_while(is_equal).count();
        let (before_rest, after_rest) = (before[prefix..].iter(), after[prefix..].iter());
        let reversed = before_rest.rev().zip(after_rest.rev());
        let suffix = reversed.take_while(is_equal).count();
        let replacement = self.after.get(prefix..after.len() - suffix)?;
        Some((start + prefix..end - suffix, replacement))
    }

    /// Returns `text` with the mutation applied.
    pub fn apply(&self, text: &str) -> Option<String> {
        let (range, replacement) = self.edit(text)?;
        Some([&text[..range.start], replacement, &text[range.end..]].concat())
    }

    /// Returns whether the mutant applies to its file in the workspace at `root`.
    pub fn applies(&self, root: &Path) -> bool {
        read(&root.join(&self.file)).is_ok_and(|text| self.edit(&text).is_some())
    }
}

#[cfg(test)]
pub mod tests {
    use super::*;

    pub fn mutant(before: &str, after: &str, body: bool) -> Mutant {
        Mutant {
            before: before.to_owned(),
            after: after.to_owned(),
            body,
            ..Mutant::default()
        }
    }

    #[test]
    fn a_mutant_applies_only_to_text_that_occurs_once() {
        let text = "fn a() -> u8 {\n    b(\"}\") + 1\n}\nfn b() {}\n";
        assert_eq!(
            mutant("+ 1", "- 1", false).apply(text).as_deref(),
            Some("fn a() -> u8 {\n    b(\"}\") - 1\n}\nfn b() {}\n")
        );
        assert_eq!(
            mutant("fn a() -> u8 {", " 7 ", true).apply(text).as_deref(),
            Some("fn a() -> u8 { 7 }\nfn b() {}\n")
        );
        assert_eq!(mutant("+ 2", "- 2", false).apply(text), None);
        assert_eq!(mutant("fn", "", false).apply(text), None);
    }

    #[test]
    fn the_list_of_model_written_bugs_parses() {
        let file = crate::workspace::root().join("xtask/mutants/blind.toml");
        assert!(!List::read(&file).unwrap().mutants.is_empty());
    }
}
