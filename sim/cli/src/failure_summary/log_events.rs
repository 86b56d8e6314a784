//! Selects the votes, appends and truncations that bear on a failure of an engine with log events.

use std::collections::{BTreeMap, BTreeSet};

use synod_adapter::LogEventKind::{
    self, Append, Commit, Configuration, Leader, Match, Snapshot, Term, Truncate, Vote,
};
use synod_check::trace::event_record::EventKind;

use super::lines::{Entry, last, positions};
use super::steps;
use super::suspects::Suspects;

/// The row limit for the elections.
const ELECTION_ROWS: usize = 12;
/// The row limit for the appends of the suspect entries, and separately for the removals.
const ENTRY_ROWS: usize = 6;
/// The number of elections that are shown if the failure names no term.
const RECENT_TERMS: usize = 2;
/// The number of elections whose messages are shown.
const DETAILED_ELECTIONS: usize = 2;
/// The row limit for the replies behind one election or commit.
const REPLY_ROWS: usize = 6;
/// The row limit for the log events of one step.
const STEP_ROWS: usize = 4;
/// The events that move the end of a log.
pub(super) const LOG_CHANGES: [LogEventKind; 3] = [Append, Truncate, Snapshot];

impl Entry {
    pub(super) const fn is_log_event(&self) -> bool {
        matches!(self.event.kind, EventKind::Log(_))
    }

    pub(super) fn reports(&self, kinds: &[LogEventKind]) -> bool {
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

/// Returns whether the engine reports its leaders as log events.
pub(super) fn has_leaders(log: &[Entry]) -> bool {
    log.iter().any(|line| line.reports(&[Leader]))
}

/// Returns the positions in `log` of the log events that bear on `suspects`.
pub(super) fn select(log: &[Entry], suspects: &Suspects) -> Vec<usize> {
    if !log.iter().any(Entry::is_log_event) {
        return Vec::new();
    }
    let replica = suspects.replica.as_deref().unwrap_or_default();
    let mut selected = elections(log, suspects);
    let leaders = selected
        .iter()
        .copied()
        .filter(|at| log[*at].reports(&[Leader]));
    // The circumstances of an election matter only if the failure is about it.
    let is_at_issue = |at: &usize| {
        let is_last = |line: &Entry| line.time == log[*at].time;
        let rivals = selected.iter().map(|other| &log[*other]);
        let rivals =
            rivals.filter(|line| line.reports(&[Leader]) && line.term() == log[*at].term());
        log.last().is_some_and(is_last) || rivals.count() > 1
    };
    for leader in last(DETAILED_ELECTIONS, leaders.filter(is_at_issue)) {
        selected.extend(campaign(log, leader));
    }
    for &index in &suspects.slots {
        let is_copy = |line: &Entry| line.reports(&[Append]) && line.index() == Some(index);
        selected.extend(last(ENTRY_ROWS, positions(log, 0, is_copy)));
        let commits = |line: &Entry| line.reports(&[Commit]) && line.index() >= Some(index);
        if let Some(commit) = log.iter().position(commits) {
            selected.extend(commit_quorum(log, commit, index));
        }
        // The suspect's own copy and commit, with the messages that brought them.
        let is_own = |line: &Entry| line.involves(replica);
        let copy = log.iter().rposition(|line| is_own(line) && is_copy(line));
        let commit = log.iter().position(|line| is_own(line) && commits(line));
        for event in copy.into_iter().chain(commit) {
            selected.push(event);
            selected.extend(steps::input(log, event));
        }
    }
    let first_copy = log
        .iter()
        .position(|line| line.reports(&[Append]) && line.index() == suspects.slot());
    let reaches_suspect = |position: &usize| match suspects.slots.iter().max() {
        Some(index) => Some(*position) > first_copy && log[*position].index() <= Some(*index),
        None => suspects.mentions.terms.is_empty(),
    };
    let removals = removals(log).into_iter().filter(reaches_suspect);
    let removals = last(ENTRY_ROWS, removals);
    selected.extend(removals.last().and_then(|at| steps::input(log, *at)));
    selected.extend(removals);
    selected.extend(last_recovery(log, replica));
    let is_own = |line: &Entry| line.actor() == Some(replica) && !line.is_loss();
    let last_event = || {
        log.iter()
            .rposition(is_own)
            .filter(|_| suspects.has_trigger)
    };
    if let Some(end) = suspects.reply().or_else(last_event) {
        selected.extend(last_step(log, end));
    }
    selected
}

/// Returns the last event of each of `kinds` before `position`, at the same replica.
fn state_before(log: &[Entry], position: usize, kinds: &[&[LogEventKind]]) -> Vec<usize> {
    let latest = |kinds: &&[LogEventKind]| steps::previous(log, position, |it| it.reports(kinds));
    kinds.iter().filter_map(latest).collect()
}

/// Returns the events behind the election at `leader`: a request for a vote, the end of each voter's log,
/// the replies that the candidate received, and the voters that it counted.
fn campaign(log: &[Entry], leader: usize) -> Vec<usize> {
    let is_vote = |line: &Entry| line.reports(&[Vote]) && line.term() == log[leader].term();
    let Some(own_vote) = steps::previous(log, leader, is_vote) else {
        return Vec::new();
    };
    // A vote is reported after its fsync. The replies that arrived during the fsync may have counted too.
    let is_earlier = |line: &Entry| line.is_log_event() && line.time < log[own_vote].time;
    let start = steps::previous(log, own_vote, is_earlier).unwrap_or_default();
    let mut selected = steps::received(log, start, leader, REPLY_ROWS + 2);
    let votes: Vec<usize> = positions(&log[..leader], own_vote, is_vote).collect();
    selected.extend(votes.iter().skip(1).find_map(|at| steps::input(log, *at)));
    for vote in votes {
        selected.extend(state_before(log, vote, &[&LOG_CHANGES]));
    }
    selected.extend(state_before(log, leader, &[&[Configuration]]));
    selected
}

/// Returns the commit of entry `index` at `commit`, the leader's term and voters, and the match
/// indexes that it counted.
fn commit_quorum(log: &[Entry], commit: usize, index: u64) -> Vec<usize> {
    let mut selected = state_before(log, commit, &[&[Leader], &[Configuration]]);
    let is_append = |line: &Entry| line.reports(&[Append]) && line.index() == Some(index);
    let copy = steps::previous(log, commit, is_append);
    let counts = |line: &Entry| {
        line.reports(&[Match]) && line.actor() == log[commit].actor() && line.index() >= Some(index)
    };
    let matches = positions(&log[..commit], copy.unwrap_or_default(), counts);
    selected.extend(last(REPLY_ROWS, matches));
    selected.extend(copy.into_iter().chain(steps::input(log, commit)));
    selected.push(commit);
    selected
}

/// Returns the term, vote and log end that `replica` had at its last crash, and its recovered state.
fn last_recovery(log: &[Entry], replica: &str) -> Vec<usize> {
    let Some(crash) = log.iter().rposition(|line| line.is_stop_of(replica)) else {
        return Vec::new();
    };
    let is_ready = |line: &Entry| line.is_step_of(replica, &[EventKind::Ready]);
    let Some(ready) = positions(log, crash, is_ready).next() else {
        return Vec::new();
    };
    let mut selected = state_before(log, crash, &[&[Term], &[Vote], &LOG_CHANGES]);
    let is_recovered = |line: &Entry| {
        line.time == log[ready].time
            && line.involves(replica)
            && line.reports(&[Term, Vote, Append, Snapshot])
    };
    selected.extend(positions(log, ready, is_recovered).take(STEP_ROWS));
    selected
}

/// Returns the step that ends at `end`: its log events, the messages that led to it, and the state
/// in which it found the replica.
fn last_step(log: &[Entry], end: usize) -> Vec<usize> {
    let (replica, input) = (log[end].actor(), steps::input(log, end));
    let in_step = |line: &Entry| line.time == log[end].time && line.actor() == replica;
    let step: Vec<usize> = positions(&log[..=end], input.unwrap_or_default(), in_step).collect();
    let start = step.first().copied().unwrap_or(end);
    // A new leader resets every match index, and applying follows from the commit.
    let is_news = |at: &usize| {
        let line = &log[*at];
        let is_reset = line.reports(&[Match]) && line.index() == Some(0);
        line.is_log_event() && !is_reset && !line.reports(&[LogEventKind::Apply])
    };
    let mut selected: Vec<usize> = step.into_iter().filter(is_news).take(STEP_ROWS).collect();
    selected.extend(steps::chain(log, end));
    // One step can handle all the messages that arrived together.
    if let Some(input) = input {
        let earlier = steps::received(log, 0, input, STEP_ROWS).into_iter();
        selected.extend(earlier.filter(|at| log[*at].time == log[input].time));
    }
    selected.extend(state_before(
        log,
        start,
        &[&[Term], &[Commit], &LOG_CHANGES],
    ));
    // An acknowledgement must follow the sender's fsync.
    let sent = input.and_then(|input| steps::send(log, input));
    if let Some(sent) = sent.filter(|_| selected.iter().any(|at| log[*at].reports(&[Match]))) {
        selected.extend(steps::previous(log, sent, |line| {
            line.is(EventKind::FileSync)
        }));
        selected.extend(state_before(log, sent, &[&LOG_CHANGES]));
    }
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
    let changes = positions(log, 0, |line| line.reports(&LOG_CHANGES));
    changes.filter(removes).collect()
}

#[cfg(test)]
mod tests {
    use synod_adapter::ids::Node;
    use synod_adapter::log_event::LogEvent;
    use synod_check::reason::Involved;
    use synod_check::trace::event::Event;

    use super::*;
    use crate::failure_summary::suspects::Mentions;
    use crate::failure_summary::tests::TestLog;

    const R1: Node = Node(0);
    const R2: Node = Node(1);

    const fn entry(index: u64) -> LogEvent {
        LogEvent::Append {
            index,
            term: 1,
            hash: 0,
        }
    }

    fn selection(log: TestLog, failure: &str) -> Vec<String> {
        let log = log.entries();
        let suspects =
            Suspects::of_violation(&log, Mentions::of(&Involved::of_message("", failure)));
        let selected = BTreeSet::from_iter(select(&log, &suspects));
        selected
            .into_iter()
            .map(|at| log[at].text.clone())
            .collect()
    }

    #[test]
    fn truncation_shows_the_message_that_the_replica_handled_before_its_fsync() {
        let mut log = TestLog::new();
        log.message(R1, R2, 1);
        log.report(R2, entry(2));
        log.message(R1, R2, 2);
        log.message(R1, R2, 3);
        log.add(&Event::NamesSynced {
            node: R2,
            names: &[],
        });
        log.report(R2, LogEvent::Truncate { from: 2 });
        let expected = [
            "r2 receives from r1: 1 bytes",
            "r2 appends entry 2 of term 1",
            "r1 sends to r2: 3 bytes",
            "r2 receives from r1: 3 bytes",
            "r2 truncates its log from entry 2",
        ];
        assert_eq!(selection(log, "r2 lost index 2"), expected);
    }

    #[test]
    fn election_shows_a_reply_that_arrived_before_the_candidacy_was_durable() {
        let mut log = TestLog::new();
        log.message(R2, R1, 7);
        log.report(
            R1,
            LogEvent::Vote {
                term: 2,
                candidate: R1,
            },
        );
        (1..=5).for_each(|bytes| log.message(R2, R1, bytes));
        log.report(R1, LogEvent::Leader(2));
        let selected = selection(log, "r1 must not lead");
        assert!(
            selected.contains(&"r1 receives from r2: 7 bytes".to_owned()),
            "{selected:?}"
        );
    }

    #[test]
    fn election_shows_each_reply_and_the_end_of_the_voters_log() {
        let mut log = TestLog::new();
        let vote = LogEvent::Vote {
            term: 2,
            candidate: R1,
        };
        (1..=2).for_each(|index| log.report(R2, entry(index)));
        log.report(R1, vote);
        log.message(R1, R2, 1);
        log.report(R2, vote);
        log.message(R2, R1, 2);
        log.message(R2, R1, 3);
        log.report(R1, LogEvent::Leader(2));
        let expected = [
            "r2 appends entry 2 of term 1",
            "r1 votes for r1 in term 2",
            "r2 receives from r1: 1 bytes",
            "r2 votes for r1 in term 2",
            "r1 receives from r2: 2 bytes",
            "r2 sends to r1: 3 bytes",
            "r1 receives from r2: 3 bytes",
            "r1 leads in term 2",
        ];
        assert_eq!(selection(log, "r1 must not lead"), expected);
    }
}
