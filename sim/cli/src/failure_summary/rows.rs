//! Condenses selected events into rows of text.
//!
//! Events share a row if they differ only in a replica's name and no other selected event separates
//! them, as with a broadcast. An event that recurs, such as a retransmission, is shown the first
//! and the last time.

use std::collections::{BTreeMap, BTreeSet};

use synod_check::trace::event_record::EventKind::Delivery;
use synod_reports::table::grouped;

use super::lines::{Entry, is_replica};

/// The number of characters after which the text of an event is cut.
const TEXT_MAX: usize = 210;

/// Cuts `text` to at most [`TEXT_MAX`] characters by dropping its quotes, of which a JSON message has
/// many, and then its middle.
pub(crate) fn shortened(text: &str) -> String {
    if text.chars().count() <= TEXT_MAX {
        return text.to_owned();
    }
    let text = text.replace('"', "");
    let length = text.chars().count();
    if length <= TEXT_MAX {
        return text;
    }
    let head: String = text.chars().take(TEXT_MAX * 2 / 3).collect();
    let tail: String = text.chars().skip(length - TEXT_MAX / 3 + 1).collect();
    format!("{head}…{tail}")
}

/// Reduces the ascending `positions` to at most `limit` rows. The first third of the rows shows how
/// the thread began, and the rest how it ended.
pub(super) fn trim(log: &[Entry], mut positions: Vec<usize>, limit: usize) -> Vec<usize> {
    let mut first_and_last: BTreeMap<&str, [usize; 2]> = BTreeMap::new();
    for &position in &positions {
        let entry = first_and_last.entry(&log[position].text);
        entry.or_insert([position; 2])[1] = position;
    }
    positions.retain(|position| first_and_last[&log[*position].text[..]].contains(position));
    let mut rows = group(log, positions, None);
    if rows.len() > limit {
        let head = limit / 3;
        rows.drain(head..rows.len() - (limit - head));
    }
    rows.concat()
}

/// Formats the `selected` events in time order. An event at `suspect` never joins the row of another
/// replica.
pub(super) fn render(
    log: &[Entry],
    selected: &BTreeSet<usize>,
    suspect: Option<&str>,
) -> Vec<String> {
    let mut previous_showing: BTreeMap<&str, usize> = BTreeMap::new();
    let mut rendered = Vec::new();
    for row in group(log, selected.iter().copied(), suspect) {
        let (position, first) = (row[0], &log[row[0]]);
        let mut text = format!(
            "{} #{} {}",
            first.time,
            first.number,
            shortened(&first.text)
        );
        let others = row[1..].iter().filter_map(|&at| variant(first, &log[at]));
        let others: Vec<Variant<'_>> = others.collect();
        if let Some(Variant { preposition, .. }) = others.first() {
            let names: Vec<&str> = others.iter().map(|other| other.replica).collect();
            text.push_str(&format!(" (also {preposition}{})", names.join(", ")));
        }
        if let Some(previous) = previous_showing.insert(&first.text, position) {
            let between = log[previous + 1..position].iter();
            let skipped = between.filter(|line| line.text == first.text).count() as u64;
            if skipped > 0 {
                let (times, since) = (grouped(skipped + 2), log[previous].number);
                text.push_str(&format!(" ({times} times since #{since})"));
            }
        }
        rendered.push(text);
    }
    rendered
}

/// Groups ascending positions into rows.
fn group(
    log: &[Entry],
    positions: impl IntoIterator<Item = usize>,
    suspect: Option<&str>,
) -> Vec<Vec<usize>> {
    let mut rows: Vec<Vec<usize>> = Vec::new();
    for position in positions {
        let line = &log[position];
        // "r1 votes for r1 (also r3)" would not say for whom r3 votes.
        if line.is_log_event() && line.about.kind.as_deref() == Some("vote") {
            rows.push(vec![position]);
            continue;
        }
        // Simultaneous events may interleave, as the sends and losses of one broadcast do.
        let is_simultaneous = |row: &&Vec<usize>| log[row[0]].time == line.time;
        let reach = rows.iter().rev().take_while(is_simultaneous).count().max(1);
        let accepts_line = |row: &&mut Vec<usize>| {
            let preposition = |at: usize| variant(&log[row[0]], &log[at]).map(|v| v.preposition);
            let fits = |other: &usize| preposition(*other) == preposition(position);
            let hides_suspect =
                suspect.is_some() && line.actor() == suspect && log[row[0]].actor() != suspect;
            !hides_suspect
                && preposition(position).is_some()
                && row[1..].iter().all(fits)
                && row.iter().all(|&at| log[at].text != line.text)
        };
        match rows.iter_mut().rev().take(reach).find(accepts_line) {
            Some(row) => row.push(position),
            None => rows.push(vec![position]),
        }
    }
    rows
}

/// The one replica by which an event differs from another.
struct Variant<'a> {
    /// `"from "` or `"to "` for an end of a message, and otherwise empty.
    preposition: &'static str,
    replica: &'a str,
}

/// Returns how `other` differs from `first`, if the only difference is one replica.
fn variant<'a>(first: &Entry, other: &'a Entry) -> Option<Variant<'a>> {
    let (preposition, old, new) = match (&first.about.nodes[..], &other.about.nodes[..]) {
        ([old], [new]) => ("", old, new),
        ([from, old], [same, new]) if from == same && !first.is(Delivery) => ("to ", old, new),
        ([from, old], [same, new]) if from == same => ("", old, new),
        ([old, to], [new, same]) if to == same => ("from ", old, new),
        _ => return None,
    };
    let is_variant =
        old != new && is_replica(new) && first.text.replacen(old, new, 1) == other.text;
    is_variant.then_some(Variant {
        preposition,
        replica: new,
    })
}
