//! Selects the votes, appends and truncations that bear on a failure of an engine with log events.

use std::collections::{BTreeMap, BTreeSet};

use synod_adapter::LogEventKind::{self, Append, Commit, Leader, Snapshot, Term, Truncate, Vote};
use synod_check::trace::event_record::EventKind;

use super::lines::{Entry, last, positions};
use super::suspects::Suspects;

/// The row limit for the elections.
const ELECTION_ROWS: usize = 12;
/// The row limit for the appends of the suspect entries, and separately for the removals.
const ENTRY_ROWS: usize = 6;
/// The number of elections that are shown if the failure names no term.
const RECENT_TERMS: usize = 2;

impl Entry {
    pub(super) const fn is_log_event(&self) -> bool {
        matches!(self.event.kind, EventKind::Log(_))
    }

    fn reports(&self, kinds: &[LogEventKind]) -> bool {
        let is_kind = |kind: &LogEventKind| self.about.kind.as_deref() == Some(kind.name());
        self.is_log_event() && kinds.iter().any(is_kind)
    }

    const fn term(&self) -> Option<u64> {
        match self.event.kind {
            EventKind::Log(term) => term,
            _ => None,
        }
    }

    fn index(&self) -> Option<u64> {
        self.about.slots.map(|(index, _)| index)
    }
}

/// Returns the positions in `log` of the log events that bear on `suspects`.
pub(super) fn select(log: &[Entry], suspects: &Suspects) -> Vec<usize> {
    let mut selected = elections(log, suspects);
    for &index in &suspects.slots {
        let is_copy = |line: &Entry| line.reports(&[Append]) && line.index() == Some(index);
        selected.extend(last(ENTRY_ROWS, positions(log, 0, is_copy)));
        let commits = |line: &Entry| line.reports(&[Commit]) && line.index() >= Some(index);
        selected.extend(log.iter().position(commits));
    }
    let first_copy = log
        .iter()
        .position(|line| line.reports(&[Append]) && line.index() == suspects.slot());
    let reaches_suspect = |position: &usize| match suspects.slots.iter().max() {
        Some(index) => Some(*position) > first_copy && log[*position].index() <= Some(*index),
        None => suspects.mentions.terms.is_empty(),
    };
    let removals = removals(log).into_iter().filter(reaches_suspect);
    selected.extend(last(ENTRY_ROWS, removals));
    selected
}

/// Returns the votes and the leaders of the terms that the failure names, and when the suspect was in
/// those terms. Without a named term, the latest terms with a leader stand in.
fn elections(log: &[Entry], suspects: &Suspects) -> Vec<usize> {
    let mut terms = BTreeSet::from_iter(suspects.mentions.terms.iter().copied());
    if terms.is_empty() {
        let leaders = log.iter().rev().filter(|line| line.reports(&[Leader]));
        terms.extend(leaders.filter_map(Entry::term).take(RECENT_TERMS));
    }
    let replica = suspects.replica.as_deref().unwrap_or_default();
    let is_of_election = |line: &Entry| {
        line.term().is_some_and(|term| terms.contains(&term))
            && (line.reports(&[Vote, Leader]) || line.reports(&[Term]) && line.involves(replica))
    };
    last(ELECTION_ROWS, positions(log, 0, is_of_election))
}

/// Returns the truncations, and the appends that replace an earlier entry of their replica.
fn removals(log: &[Entry]) -> Vec<usize> {
    let mut ends = BTreeMap::new();
    let removes = |position: &usize| {
        let line = &log[*position];
        let end = (line.index(), line.term());
        if line.reports(&[Truncate]) {
            ends.remove(&line.actor());
            return true;
        }
        let before = ends.insert(line.actor(), end);
        line.reports(&[Append]) && before.is_some_and(|it| end.0 <= it.0 && end.1 != it.1)
    };
    let changes = positions(log, 0, |line| line.reports(&[Append, Truncate, Snapshot]));
    changes.filter(removes).collect()
}
