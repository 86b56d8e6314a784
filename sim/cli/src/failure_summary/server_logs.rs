//! The log lines of an unmodified server, which reports no other events of its own.

use std::collections::{BTreeMap, BTreeSet};

use super::lines::Entry;
use super::section;

/// The lines that are shown of the replica that a failure is about, and of each other one.
const SUSPECT_LINES: usize = 12;
const OTHER_LINES: usize = 4;
const LINE_CHARACTERS: usize = 220;

/// Returns the words of `line` that have no digit, which its repetitions share.
fn fixed_words(line: &Entry) -> Vec<&str> {
    // A line of JSON may have no spaces.
    let words = line.text.split(|it: char| !it.is_alphanumeric());
    let words = words.filter(|word| !word.is_empty());
    let fixed = words.filter(|word| !word.contains(|it: char| it.is_ascii_digit()));
    fixed.collect()
}

/// Returns the last lines of each replica in `log`, in the order of time. A stalled server repeats a few
/// lines, which would hide the cause, so only the last repetition is shown.
pub(super) fn section_of(log: &[Entry], suspect: Option<&str>) -> String {
    let mut shown: Vec<&Entry> = Vec::new();
    let mut seen: BTreeMap<&str, BTreeSet<Vec<&str>>> = BTreeMap::new();
    for line in log.iter().rev().filter(|line| line.is_note()) {
        let replica = line.actor().unwrap_or_default();
        let limit = if suspect == Some(replica) {
            SUSPECT_LINES
        } else {
            OTHER_LINES
        };
        let seen = seen.entry(replica).or_default();
        if seen.len() < limit && seen.insert(fixed_words(line)) {
            shown.push(line);
        }
    }
    let rows = shown
        .iter()
        .rev()
        .map(|line| String::from_iter(line.to_string().chars().take(LINE_CHARACTERS)));
    section(
        "The last log lines of each replica, without repetitions (--kind logs shows all)",
        rows,
    )
}
