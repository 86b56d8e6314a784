//! The log lines of an unmodified server, which reports no other events of its own.

use super::lines::Entry;
use super::section;

/// The lines that are shown of the replica that a failure is about, and of each other one.
const SUSPECT_LINES: usize = 12;
const OTHER_LINES: usize = 4;
const LINE_CHARACTERS: usize = 220;

/// Returns the last lines of each replica in `log`, in the order of time.
pub(super) fn section_of(log: &[Entry], suspect: Option<&str>) -> String {
    let mut shown: Vec<&Entry> = Vec::new();
    for line in log.iter().rev().filter(|line| line.is_note()) {
        let replica = line.actor().unwrap_or_default();
        let limit = if suspect == Some(replica) {
            SUSPECT_LINES
        } else {
            OTHER_LINES
        };
        if shown.iter().filter(|it| it.involves(replica)).count() < limit {
            shown.push(line);
        }
    }
    let rows = shown
        .iter()
        .rev()
        .map(|line| String::from_iter(line.to_string().chars().take(LINE_CHARACTERS)));
    section(
        "The last log lines of each replica (--kind logs shows all)",
        rows,
    )
}
