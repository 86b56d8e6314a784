//! Translates a failure message back to the wording in which it was first released.
//!
//! `kinds.tsv` is a fixed record of how the releases worded the failures that have a kind. Any other
//! message is hashed as text, so rewording it needs a row in `reworded/`, with the current wording,
//! a tab, and the released wording:
//!
//! - `{name}` stands for one word or one quoted string, and `{name*}` for any text, which is
//!   translated in turn.
//! - A row may match any part of a message, so a message that is built from phrases has one row per
//!   phrase.
//! - The released side may leave out a placeholder, and may use any number in place of one.
//!
//! `reworded/contracts.tsv` has the current name, the released name and the released panic location
//! of each engine assertion.

use std::sync::{LazyLock, OnceLock};

use regex_lite::{Captures, Regex};

const TABLES: &[&str] = &[
    include_str!("reworded/engine-replica.tsv"),
    include_str!("reworded/engine-log.tsv"),
    include_str!("reworded/world.tsv"),
    include_str!("reworded/adapter.tsv"),
    include_str!("reworded/linearizability.tsv"),
    include_str!("reworded/sweep.tsv"),
];

const KINDS: &str = include_str!("kinds.tsv");

const CONTRACTS: &str = include_str!("reworded/contracts.tsv");

static ROWS: LazyLock<Vec<Row>> = LazyLock::new(|| {
    let messages = TABLES.iter().flat_map(|table| rows(table));
    let messages = messages.map(|row| Row::new(row[0], row[1]));
    let contracts = rows(CONTRACTS).map(|row| {
        let current = format!("contract {}: {{text*}}engine/src/{{site}})", row[0]);
        Row::new(
            &current,
            &format!("contract {}: {{text*}}{})", row[1], row[2]),
        )
    });
    let kinds = rows(KINDS).filter_map(|row| Some(Row::new(row[1], row.get(2)?)));
    messages.chain(kinds).chain(contracts).collect()
});

fn rows(table: &str) -> impl Iterator<Item = Vec<&str>> {
    let lines = table
        .lines()
        .filter(|line| !line.is_empty() && !line.starts_with("# "));
    lines.map(|line| line.split('\t').collect())
}

/// Returns the sentence that identifies failures of `kind`, if a release wrote them as bare text.
#[doc(hidden)]
pub fn released_template(kind: &str) -> Option<&'static str> {
    let mut rows = KINDS.lines();
    let columns = rows.find_map(|row| row.strip_prefix(kind)?.strip_prefix('\t'))?;
    columns.split('\t').next()
}

/// Returns `message` in its released wording. A released message is returned unchanged.
pub(super) fn released_wording(message: &str) -> String {
    translate(&ROWS, message)
}

/// Replaces matches from left to right. Of the rows that match at one place, the one with most
/// literal text wins.
fn translate(rows: &[Row], message: &str) -> String {
    let (mut translated, mut rest) = (String::new(), message);
    loop {
        let matches = rows.iter().filter_map(|row| Some((row, row.find(rest)?)));
        let span = |found: &Captures<'_>| found.get(0).map_or(0..0, |whole| whole.range());
        let first = matches
            .min_by_key(|(row, found)| (span(found).start, std::cmp::Reverse(row.literal_bytes())));
        let Some((row, found)) = first else {
            return translated + rest;
        };
        translated += &rest[..span(&found).start];
        for piece in &row.released {
            match piece {
                Piece::Literal(text) => translated += text,
                Piece::Word(name) => translated += &found[name.as_str()],
                Piece::Text(name) => translated += &translate(rows, &found[name.as_str()]),
            }
        }
        rest = &rest[span(&found).end..];
    }
}

/// One reworded message or phrase.
struct Row {
    current: Vec<Piece>,
    released: Vec<Piece>,
    /// Compiled when a message first contains all literal text of the row.
    pattern: OnceLock<Regex>,
}

enum Piece {
    Literal(String),
    Word(String),
    Text(String),
}

impl Row {
    fn new(current: &str, released: &str) -> Self {
        Self {
            current: pieces(current),
            released: pieces(released),
            pattern: OnceLock::new(),
        }
    }

    fn literals(&self) -> impl Iterator<Item = &str> {
        self.current.iter().filter_map(|piece| match piece {
            Piece::Literal(text) => Some(text.as_str()),
            Piece::Word(_) | Piece::Text(_) => None,
        })
    }

    fn literal_bytes(&self) -> usize {
        self.literals().map(str::len).sum()
    }

    fn find<'m>(&self, message: &'m str) -> Option<Captures<'m>> {
        let is_candidate = self.literals().all(|text| message.contains(text));
        is_candidate.then(|| self.pattern().captures(message))?
    }

    fn pattern(&self) -> &Regex {
        self.pattern.get_or_init(|| {
            let last = self.current.len() - 1;
            let part = |(index, piece): (usize, &Piece)| match piece {
                Piece::Literal(text) => regex_lite::escape(text),
                // Punctuation after a word belongs to the message.
                Piece::Word(name) => format!(r#"(?P<{name}>"(?:\\.|[^"\\])*"|[^\s(]*[^\s,;:()])"#),
                Piece::Text(name) if index == last => format!("(?P<{name}>(?s:.*))"),
                Piece::Text(name) => format!("(?P<{name}>(?s:.*?))"),
            };
            let pattern: String = self.current.iter().enumerate().map(part).collect();
            Regex::new(&pattern).expect("a test compiles every row")
        })
    }
}

fn pieces(template: &str) -> Vec<Piece> {
    let parts = template.split(['{', '}']).enumerate();
    let piece = |(index, part): (usize, &str)| match part.strip_suffix('*') {
        _ if index % 2 == 0 => Piece::Literal(part.to_owned()),
        Some(name) => Piece::Text(name.to_owned()),
        None => Piece::Word(part.to_owned()),
    };
    parts
        .filter(|(_, part)| !part.is_empty())
        .map(piece)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn phrases_are_translated_inside_each_other() {
        let rows = [
            Row::new(
                "{node} committed slot {slot}",
                "slot {slot} is chosen for {node}",
            ),
            Row::new("audit of {key} failed: {cause*}", "{cause*}, on {key}"),
            Row::new("{node} committed slot {slot} twice", "{node} repeats 0"),
        ];
        for (current, released) in [
            (
                "r1 committed slot 4; r2 committed slot 5 twice",
                "slot 4 is chosen for r1; r2 repeats 0",
            ),
            (
                "audit of \"a b\" failed: r1 committed slot 4",
                "slot 4 is chosen for r1, on \"a b\"",
            ),
            ("r1 is down", "r1 is down"),
        ] {
            assert_eq!(translate(&rows, current), released);
        }
    }

    #[test]
    fn an_assertion_keeps_its_released_location() {
        let row = rows(CONTRACTS).next().unwrap();
        assert_eq!(
            released_wording(&format!("contract {}: 7 (/a/engine/src/b.rs:1)", row[0])),
            format!("contract {}: 7 (/a/{})", row[1], row[2])
        );
    }

    #[test]
    fn every_row_gives_its_released_wording_and_leaves_that_unchanged() {
        let example = |pieces: &[Piece]| -> String {
            let text = |piece: &Piece| match piece {
                Piece::Literal(text) => text.clone(),
                Piece::Word(name) | Piece::Text(name) => format!("<{name}>"),
            };
            pieces.iter().map(text).collect()
        };
        for row in ROWS.iter() {
            let (current, released) = (example(&row.current), example(&row.released));
            assert!(
                row.literal_bytes() >= 10,
                "too short to be specific: {current}"
            );
            assert_eq!(released_wording(&current), released);
            assert_eq!(released_wording(&released), released);
        }
    }
}
