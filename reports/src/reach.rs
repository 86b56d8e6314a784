//! The knobs that a sweep has reached, and the situations that have overlapped in its runs.

use crate::Family;
use crate::summary::Summary;
use crate::table::{grouped, plain};

pub(crate) const KNOB_HEADING: [&str; 2] = ["drawn knob", "runs that reached it"];

/// Returns the key that marks a run in which two situations overlapped. With equal names, it marks the one situation.
pub fn overlap_key(one: &str, other: &str) -> String {
    Family::Overlap.key(&format!("{}+{}", one.min(other), one.max(other)))
}

/// Returns whether a milestone's `key` is that of a knob or an overlap.
pub fn is_reach_key(key: &str) -> bool {
    matches!(Family::of(key), Family::Knob | Family::Overlap)
}

/// Returns a row for each knob that a run has drawn, the least reached first.
pub(crate) fn knob_rows(summary: &Summary) -> Vec<Vec<String>> {
    let mut knobs = Vec::from_iter(Family::Knob.counts(&summary.milestones));
    knobs.sort_by_key(|(_, runs)| *runs);
    knobs
        .into_iter()
        .map(|(name, runs)| vec![name.to_owned(), grouped(runs)])
        .collect()
}

/// Renders the number of runs for each pair of the situations that occurred, and names the pairs without a run.
pub(crate) fn overlap_table(summary: &Summary) -> String {
    let overlaps = Family::Overlap.counts(&summary.milestones);
    let pairs = overlaps.filter_map(|(pair, _)| pair.split_once('+'));
    let names = Vec::from_iter(
        pairs
            .filter(|(one, other)| one == other)
            .map(|(name, _)| name),
    );
    if names.is_empty() {
        return "No situation occurred.\n".to_owned();
    }
    let (mut heading, mut rows, mut missing) = (
        vec!["runs with both situations at once".to_owned()],
        Vec::new(),
        Vec::new(),
    );
    for (letter, (index, name)) in ('A'..).zip(names.iter().enumerate()) {
        let mut row = vec![format!("{letter} {name}")];
        for other in &names[..=index] {
            let runs = summary
                .milestones
                .get(&overlap_key(name, other))
                .copied()
                .unwrap_or(0);
            missing.extend((runs == 0).then(|| format!("{other} + {name}")));
            row.push(runs.to_string());
        }
        heading.push(letter.to_string());
        rows.push(row);
    }
    let missing = if missing.is_empty() {
        "none".to_owned()
    } else {
        missing.join(", ")
    };
    format!(
        "{}missing pairs: {missing}\n",
        plain(&Vec::from_iter(heading.iter().map(String::as_str)), &rows)
    )
}

/// Renders the tables of the knobs and of the overlaps for a terminal.
pub fn tables(summary: &Summary) -> String {
    let knobs = match &knob_rows(summary)[..] {
        [] => "No run drew a knob.\n".to_owned(),
        rows => plain(&KNOB_HEADING, rows),
    };
    format!("{knobs}\n{}", overlap_table(summary))
}
