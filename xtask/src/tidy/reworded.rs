//! Checks that the tables of reworded failure messages still match the source.
//!
//! `reports/src/fingerprint/reworded.rs` translates a message back to its released wording before
//! it is hashed. If a message changes and its row does not, the row stops matching, and the
//! failure's fingerprint changes without any error.
//!
//! Messages are built from several format strings, so the text between two placeholders of a row
//! only has to be a concatenation of phrases from the source. The rule detects a changed, removed
//! or inserted word within such text. It misses a word that is added next to a placeholder, and a
//! change to a message whose old wording also occurs elsewhere.

use std::collections::BTreeSet;
use std::path::Path;

use anyhow::Result;
use proc_macro2::TokenTree;

use super::source::{Source, is_ident, string_value};
use crate::workspace::{files_below, read};

const TABLES: &str = "reports/src/fingerprint/reworded";

/// The table whose first column holds assertion names instead of messages.
const ASSERTION_TABLE: &str = "contracts.tsv";

/// The text that the source can put into a message.
#[derive(Default)]
pub struct Phrases {
    /// The text between the placeholders of each string literal.
    literals: BTreeSet<String>,
    /// Capitalised identifiers, which `Debug` and `contract!` print.
    names: BTreeSet<String>,
}

impl Phrases {
    /// Adds the phrases of `source`, except for those in doc comments and in xtask itself.
    pub fn add(&mut self, source: &Source) {
        if source.path.starts_with("xtask/") {
            return;
        }
        for (index, token) in source.tokens.iter().enumerate() {
            let is_doc = index >= 2 && is_ident(&source.tokens[index - 2], "doc");
            if let TokenTree::Ident(ident) = token {
                let name = ident.to_string();
                if name.starts_with(char::is_uppercase) {
                    self.names.insert(name);
                }
            } else if !is_doc && let Some(string) = string_value(token) {
                self.literals
                    .extend(between_placeholders(&string).map(str::to_owned));
            }
        }
    }

    /// Returns whether `text` is part of a literal, or consists of the end of a literal, any number
    /// of whole phrases, and the start of a literal.
    fn can_produce(&self, text: &str) -> bool {
        let any_literal = |test: &dyn Fn(&str) -> bool| self.literals.iter().any(|it| test(it));
        if any_literal(&|literal| literal.contains(text)) {
            return true;
        }
        // The offsets in `text` at which a phrase can end.
        let mut ends = vec![0];
        for (start, character) in text.char_indices() {
            let end = start + character.len_utf8();
            if ends.iter().any(|from| self.is_phrase(&text[*from..end]))
                || any_literal(&|literal| literal.ends_with(&text[..end]))
            {
                ends.push(end);
            }
        }
        ends.into_iter()
            .any(|end| any_literal(&|literal| literal.starts_with(&text[end..])))
    }

    fn is_phrase(&self, text: &str) -> bool {
        // With literals of one or two letters, any word could be spelled.
        let is_letters = text.len() <= 2 && text.chars().all(char::is_alphabetic);
        !is_letters && (self.literals.contains(text) || self.names.contains(text))
    }
}

/// Returns the non-empty pieces of `template` outside its `{...}` placeholders.
fn between_placeholders(template: &str) -> impl Iterator<Item = &str> {
    let pieces = template.split(['{', '}']).step_by(2);
    pieces.filter(|piece| !piece.is_empty())
}

/// Reports each row whose current wording the source cannot produce.
pub fn check(root: &Path, phrases: &Phrases) -> Result<Vec<String>> {
    let mut problems = Vec::new();
    for file in files_below(&root.join(TABLES), "tsv")? {
        let name = file.file_name().unwrap_or_default().to_string_lossy();
        for (index, row) in read(&file)?.lines().enumerate() {
            if let Some(text) = missing_text(&name, row, phrases) {
                problems.push(format!(
                    "{TABLES}/{name}:{}: the source no longer contains {text:?}; update the first \
                     column, so that the failure keeps its fingerprint",
                    index + 1
                ));
            }
        }
    }
    Ok(problems)
}

fn missing_text<'a>(table: &str, row: &'a str, phrases: &Phrases) -> Option<&'a str> {
    let (current, released) = row.split_once('\t').filter(|_| !row.starts_with("# "))?;
    if table == ASSERTION_TABLE {
        return (!phrases.names.contains(current)).then_some(current);
    }
    // A row with equal sides only protects a released message from other rows.
    if current == released {
        return None;
    }
    between_placeholders(current).find(|text| !phrases.can_produce(text))
}

#[cfg(test)]
mod tests {
    use super::*;

    const SOURCE: &str = r#"
        /// a value was lost
        fn report() {
            let cause = if late { "a timeout" } else { "a crash" };
            contract!(probe, SlotIsDurable, holds, "{node} lost slot {slot} \
                after {cause}, so it halts");
        }
        #[cfg(test)]
        fn old() { "a slot was dropped"; }
    "#;

    fn missing(table: &str, current: &str) -> Option<String> {
        let mut phrases = Phrases::default();
        phrases.add(&Source::parse("sim/src/a.rs", SOURCE).unwrap());
        missing_text(table, &format!("{current}\told"), &phrases).map(str::to_owned)
    }

    #[test]
    fn a_message_may_be_built_from_several_literals() {
        let row = "{node} lost slot {slot} after a crash, so it";
        assert_eq!(missing("run.tsv", row), None);
    }

    #[test]
    fn a_changed_word_is_reported() {
        assert_eq!(
            missing("run.tsv", "{node} lost slot {slot} before a crash").as_deref(),
            Some(" before a crash")
        );
    }

    #[test]
    fn text_in_comments_and_tests_does_not_count() {
        assert!(missing("run.tsv", "a value was lost").is_some());
        assert!(missing("run.tsv", "a slot was dropped").is_some());
    }

    #[test]
    fn a_renamed_assertion_is_reported() {
        assert_eq!(missing(ASSERTION_TABLE, "SlotIsDurable"), None);
        assert!(missing(ASSERTION_TABLE, "SlotIsSynced").is_some());
    }
}
