//! Selects the events that bear on a failure, wherever they are in the run.
//!
//! Each function follows one suspect through the event log and returns positions in it. Every such
//! thread has its own row limit, so a busy thread cannot crowd out the others, and the sum of the
//! limits bounds the length of the summary.

use std::collections::{BTreeMap, BTreeSet};

use synod_adapter::fact::BallotPair;
use synod_adapter::time::Span;
use synod_check::trace::event::MessageFate;
use synod_check::trace::event_record::EventKind;
use synod_check::trace::event_record::EventKind::{
    Apply, Delivery, DirectorySync, DiskError, Election, Execution, FileSync, Install, Promise,
    StepDown,
};
use synod_check::trace::replica_summary::ReplicaStatus;

use super::lines::{Entry, last, positions};
use super::operation::Operation;
use super::rows::trim;
use super::suspects::Suspects;
use super::{faults, features, log_events, named_replicas, steps};

/// The row limit for the accepts and commits of all slots together.
const SLOT_STEP_ROWS: usize = 10;
/// The row limit for the messages about all slots together.
const SLOT_MESSAGE_ROWS: usize = 12;
/// The row limit for the fsyncs and disk errors that follow the accepts.
const FSYNC_ROWS: usize = 6;
/// The row limit for the elections.
const BALLOT_ROWS: usize = 8;
/// The row limit for the crashes and recoveries of the suspect, and separately of its peers.
const DISRUPTION_ROWS: usize = 8;
/// The row limit for each of the smaller threads.
const MINOR_ROWS: usize = 4;

/// The time after a send within which a corruption on its link is attributed to that message.
const IN_FLIGHT_MAX: Span = Span::from_millis(100);

/// Returns the positions in `log` of the events that bear on `suspects`.
pub(super) fn select(log: &[Entry], suspects: &Suspects) -> BTreeSet<usize> {
    let replica = suspects.replica.as_deref().unwrap_or_default();
    let has_log_events = log_events::has_leaders(log);
    let mut selected = BTreeSet::new();

    // The events that involve a suspect directly. The first of them starts the period of interest.
    let slots = suspects.slots.len();
    for &slot in &suspects.slots {
        let steps = slot_steps(log, slot, replica);
        selected.extend(trim(log, steps, SLOT_STEP_ROWS / slots));
        let messages = slot_messages(log, slot, replica);
        selected.extend(trim(log, messages, SLOT_MESSAGE_ROWS / slots));
    }
    selected.extend(suspects.operations.iter().flat_map(Operation::events));
    selected.extend(log_events::select(log, suspects));
    if suspects.has_trigger {
        // A check that runs after a whole step can fail at an unrelated event.
        let is_related = |last: &usize| {
            replica.is_empty() || suspects.is_about_result || log[*last].involves(replica)
        };
        selected.extend(log.len().checked_sub(1).filter(is_related));
        selected.extend(last_input(log, replica));
        selected.extend(since_recent_disk_error(log, replica));
    } else {
        selected.extend(last_progress(log, replica));
    }
    if suspects.has_trigger && slots == 0 && !suspects.is_about_result && !has_log_events {
        selected.extend(recent_activity(log, replica));
    }
    // Without a trigger or a slot, the cause can be anywhere in the run.
    let first = selected
        .first()
        .filter(|_| suspects.has_trigger || slots > 0);
    let start = first.copied().unwrap_or_default();

    // The circumstances of those events.
    selected.extend(features::select(log, suspects));
    if suspects.has_trigger {
        selected.extend(quorums(log, suspects));
        selected.extend(state_before_crash(log, replica));
    }
    selected.extend(corruptions(log, &selected));
    selected.extend(duplications(log, &selected));
    if let Some(session) = suspects.mentions.session {
        selected.extend(session_requests(
            log,
            session,
            suspects.mentions.request,
            replica,
        ));
    }
    selected.extend(absences(log));
    let ballots = ballots(log, suspects, &selected);
    let fsyncs = fsyncs_after_accepts(log, suspects, &selected);
    selected.extend(trim(log, fsyncs, FSYNC_ROWS));
    if !has_log_events {
        selected.extend(trim(log, elections(log, &ballots, replica), BALLOT_ROWS));
    }
    selected.extend(disruptions(log, start, replica));
    selected.extend(disk_activity(log, suspects, replica));
    if suspects.is_about_result || suspects.mentions.is_about_lease {
        let before_reply = &log[..suspects.reply().unwrap_or(log.len())];
        selected.extend(last_contacts(before_reply, replica));
        selected.extend(last_progress(before_reply, replica));
    }
    selected.extend(named_replicas::select(log, suspects));
    selected.extend(faults::select(log, start, &selected));
    selected
}

/// Returns the accepts and commits of `slot`, its execution at `replica`, and its replies.
fn slot_steps(log: &[Entry], slot: u64, replica: &str) -> Vec<usize> {
    let of_slot = |line: &Entry| line.covers(slot) && line.about.nodes.len() == 1;
    let mut seen = BTreeSet::new();
    let is_informative = |position: &usize| {
        let line = &log[*position];
        match line.kind() {
            EventKind::Accept | EventKind::Completion { .. } => true,
            // Of the peers, only the first to commit each value is of interest.
            EventKind::Commit(value) => seen.insert(*value) || line.involves(replica),
            _ => line.involves(replica),
        }
    };
    positions(log, 0, of_slot).filter(is_informative).collect()
}

/// Returns the messages about `slot` that `replica` sent or received, and those that were lost or
/// duplicated. A promise is included if it could have reported an accept of the slot.
fn slot_messages(log: &[Entry], slot: u64, replica: &str) -> Vec<usize> {
    let is_accept = |line: &Entry| line.covers(slot) && line.is(EventKind::Accept);
    let first_accept = log.iter().position(is_accept);
    let of_slot = |line: &Entry| line.covers(slot) && line.about.nodes.len() == 2;
    let is_informative = |position: &usize| {
        let line = &log[*position];
        if line.is_promise_message() {
            let could_report = first_accept.is_some_and(|accept| accept < *position);
            return could_report
                && (line.is(Delivery)
                    || line.is(EventKind::Send) && line.actor() == Some(replica));
        }
        match line.kind() {
            EventKind::MessageFault(fate) => {
                line.is_loss() || *fate == MessageFate::Again && line.involves(replica)
            }
            _ => line.actor() == Some(replica),
        }
    };
    positions(log, 0, of_slot).filter(is_informative).collect()
}

/// Returns the acknowledgements behind the first commit of the suspect slot, and the promises
/// behind the latest election.
fn quorums(log: &[Entry], suspects: &Suspects) -> Vec<usize> {
    let mut selected = Vec::new();
    if suspects.is_about_result {
        return selected;
    }
    let mut add = |start: usize, end: usize, counts: &dyn Fn(&Entry) -> bool| {
        let received = steps::received(log, start, end, usize::MAX).into_iter();
        selected.extend(last(MINOR_ROWS, received.filter(|at| counts(&log[*at]))));
    };
    if let Some(slot) = suspects.slot() {
        let commits =
            |line: &Entry| matches!(line.kind(), EventKind::Commit(_)) && line.covers(slot);
        let acknowledges = |line: &Entry| line.is_accepted_message() && line.covers(slot);
        if let Some(commit) = log.iter().position(commits) {
            add(0, commit, &acknowledges);
        }
    }
    if let Some(election) = log.iter().rposition(|line| line.is(Election))
        && let Some(campaign) = steps::previous(log, election, |line| line.has_tag(&["campaigns"]))
    {
        add(campaign, election, &Entry::is_promise_message);
    }
    selected
}

/// Returns the last promise, accept and fsync of `replica` before its last crash, which show what
/// its recovery should have found.
fn state_before_crash(log: &[Entry], replica: &str) -> Vec<usize> {
    let Some(crash) = log.iter().rposition(|line| line.is_stop_of(replica)) else {
        return Vec::new();
    };
    let before = |kind: EventKind| steps::previous(log, crash, |line| line.kind() == &kind);
    let kinds = [Promise, EventKind::Accept, FileSync];
    kinds.into_iter().filter_map(before).collect()
}

/// Returns the last event at which `replica` advanced its applied index.
fn last_progress(log: &[Entry], replica: &str) -> Option<usize> {
    let is_progress = |line: &Entry| line.is_step_of(replica, &[Apply, Install]);
    log.iter().rposition(is_progress)
}

/// Returns the message that `replica` was handling at the end of `log`, if any.
fn last_input(log: &[Entry], replica: &str) -> Option<usize> {
    let is_input = |line: &Entry| line.is(Delivery) && line.actor() == Some(replica);
    let input = log.iter().rposition(is_input)?;
    (log[input].time == log.last()?.time).then_some(input)
}

/// Returns the last disk events of `replica` if one is an error, because its handling is then a likely cause.
fn since_recent_disk_error(log: &[Entry], replica: &str) -> Vec<usize> {
    let on_disk = |line: &Entry| line.is_step_of(replica, &[FileSync, DirectorySync, DiskError]);
    let recent = last(FSYNC_ROWS, positions(log, 0, on_disk)).into_iter();
    recent
        .skip_while(|position| !log[*position].is(DiskError))
        .collect()
}

/// Returns the last events at `replica`.
fn recent_activity(log: &[Entry], replica: &str) -> Vec<usize> {
    let at_replica = |line: &Entry| line.actor() == Some(replica) && !line.is_loss();
    last(2 * MINOR_ROWS, positions(log, 0, at_replica))
}

/// Returns the last message that `replica` received from each peer, which shows whether it is cut
/// off.
fn last_contacts(log: &[Entry], replica: &str) -> Vec<usize> {
    let from_peer = |line: &Entry| {
        line.is(Delivery) && line.actor() == Some(replica) && line.client().is_none()
    };
    let by_sender: BTreeMap<_, _> = positions(log, 0, from_peer)
        .map(|position| (&log[position].about.nodes[0], position))
        .collect();
    let in_order: BTreeSet<usize> = by_sender.into_values().collect();
    last(MINOR_ROWS, in_order.into_iter())
}

/// Returns the corruption of each selected message that was neither delivered nor lost. A corrupted
/// message cannot be decoded, so it has no tags and is taken to be the next on the same link.
fn corruptions(log: &[Entry], selected: &BTreeSet<usize>) -> Vec<usize> {
    let corruption_of = |&send: &usize| {
        let sent = &log[send].about;
        let on_link = || positions(log, send + 1, |line| line.about.nodes == sent.nodes);
        let is_accounted_for = on_link().any(|position| {
            let about = &log[position].about;
            (about.slots, about.ballot) == (sent.slots, sent.ballot)
                && (log[position].is(Delivery) || log[position].is_loss())
        });
        let is_corruption = |at: &usize| log[*at].is(EventKind::MessageFault(MessageFate::Damaged));
        let corruption = on_link().find(is_corruption)?;
        let delay = log[corruption].time - log[send].time;
        (!is_accounted_for && delay < IN_FLIGHT_MAX).then_some(corruption)
    };
    let is_send = |position: &&usize| log[**position].is(EventKind::Send);
    let found = selected.iter().filter(is_send).filter_map(corruption_of);
    found.take(MINOR_ROWS).collect()
}

/// Returns the event that marks a selected delivery as a duplicate, which directly precedes it.
fn duplications(log: &[Entry], selected: &BTreeSet<usize>) -> Vec<usize> {
    let duplication_of = |&delivery: &usize| {
        let before = delivery.checked_sub(1)?;
        (log[delivery].is(Delivery)
            && log[before].about.nodes == log[delivery].about.nodes
            && log[before].is(EventKind::MessageFault(MessageFate::Again)))
        .then_some(before)
    };
    last(MINOR_ROWS, selected.iter().filter_map(duplication_of))
}

/// Returns the last invocations in `session`, its last executions at `replica`, and the same events
/// for its `request`.
fn session_requests(
    log: &[Entry],
    session: u64,
    request: Option<u64>,
    replica: &str,
) -> Vec<usize> {
    let in_session = |line: &Entry| line.event.request.is_some_and(|(own, _)| own == session);
    let is_invocation = |line: &Entry| in_session(line) && line.is_invocation();
    let is_execution = |line: &Entry| in_session(line) && line.is_step_of(replica, &[Execution]);
    let mut found = last(MINOR_ROWS, positions(log, 0, is_invocation));
    found.extend(last(MINOR_ROWS, positions(log, 0, is_execution)));
    if let Some(request) = request {
        let of_request = |line: &Entry| {
            line.event.request == Some((session, request))
                && (is_invocation(line) || is_execution(line))
        };
        found.extend(positions(log, 0, of_request).take(MINOR_ROWS));
    }
    found
}

/// Returns the crash, halt or pause of each replica that is not running at the end of `log`.
fn absences(log: &[Entry]) -> Vec<usize> {
    let latest: BTreeMap<_, _> = positions(log, 0, |line| line.new_status().is_some())
        .map(|position| (log[position].actor(), position))
        .collect();
    use ReplicaStatus::{Down, Halted, Paused};
    let is_absent = |at: &usize| matches!(log[*at].new_status(), Some(Down | Halted | Paused));
    latest.into_values().filter(is_absent).collect()
}

/// Returns the ballots that the failure names, those of the `selected` events, and the ballot of
/// the latest leader.
fn ballots(log: &[Entry], suspects: &Suspects, selected: &BTreeSet<usize>) -> BTreeSet<BallotPair> {
    let latest_election = log.iter().rfind(|line| line.is(Election));
    let lines = selected.iter().map(|&position| &log[position]);
    let ballots = lines
        .chain(latest_election)
        .filter_map(|line| line.about.ballot);
    ballots.chain(suspects.mentions.ballots.clone()).collect()
}

/// Returns when the owner of each of `ballots` became leader and stepped down, and when `replica`
/// campaigned at the ballot or promised it.
fn elections(log: &[Entry], ballots: &BTreeSet<BallotPair>, replica: &str) -> Vec<usize> {
    let is_election = |line: &Entry| {
        let is_suspect = line.about.ballot.is_some_and(|b| ballots.contains(&b));
        is_suspect
            && (line.is(Election) || line.is(StepDown) || line.is_step_of(replica, &[Promise]))
    };
    positions(log, 0, is_election).collect()
}

/// Returns the disk errors that closely follow each selected accept at its replica. If the failure
/// is about the disks, the fsyncs are included too.
fn fsyncs_after_accepts(
    log: &[Entry],
    suspects: &Suspects,
    selected: &BTreeSet<usize>,
) -> Vec<usize> {
    let mut found = BTreeSet::new();
    for &accept in selected {
        let (EventKind::Accept, Some(acceptor)) = (log[accept].kind(), log[accept].actor()) else {
            continue;
        };
        // The event log does not say which fsync covers an accept, and one of another file can
        // come first.
        let is_disk_event = |line: &Entry| line.is_step_of(acceptor, &[FileSync, DiskError]);
        let next = positions(log, accept, is_disk_event).take(3);
        found.extend(next.enumerate().filter_map(|(nth, position)| {
            let is_error = log[position].is(DiskError);
            (is_error || suspects.mentions.is_about_disk && nth < 2).then_some(position)
        }));
    }
    found.into_iter().collect()
}

/// Returns the crashes, data losses and recoveries from position `start` on. For `replica`, the
/// period is extended back to its last crash, since its state stems from that recovery.
fn disruptions(log: &[Entry], start: usize, replica: &str) -> Vec<usize> {
    let own = |line: &Entry| line.involves(replica);
    let last_crash = log.iter().rposition(|line| line.is_stop_of(replica));
    let own_start = last_crash.map_or(start, |crash| crash.min(start));
    let of_replica = positions(log, own_start, |line| own(line) && line.is_disruption());
    let is_of_peer = |line: &Entry| !own(line) && !line.is(Install);
    let of_peers = positions(log, start, |line| is_of_peer(line) && line.is_disruption());
    // Corruption can lie unnoticed for a long time.
    let old_losses = positions(&log[..own_start], 0, |line| {
        own(line) && line.is(EventKind::Damage)
    });
    let mut selected = trim(log, of_replica.collect(), DISRUPTION_ROWS);
    selected.extend(trim(log, of_peers.collect(), DISRUPTION_ROWS));
    selected.extend(last(MINOR_ROWS / 2, old_losses));
    selected
}

/// Returns the last fsyncs and disk errors of `replica` if the failure is about durability, and the
/// first and last use of each file that the failure names.
fn disk_activity(log: &[Entry], suspects: &Suspects, replica: &str) -> Vec<usize> {
    let mut selected = Vec::new();
    for file in suspects.mentions.files.iter().take(1) {
        // An engine's log output and halt reasons are free text.
        let is_from_engine =
            |line: &Entry| line.is_note() || line.new_status() == Some(ReplicaStatus::Halted);
        let names_file = |line: &Entry| {
            line.event.files.contains(file) || is_from_engine(line) && line.mentions(file)
        };
        let mut uses = positions(log, 0, |line| line.involves(replica) && names_file(line));
        selected.extend(uses.next().into_iter().chain(uses.next_back()));
    }
    if suspects.mentions.is_about_durability {
        let of_files = |line: &Entry| line.is_step_of(replica, &[FileSync, DiskError]);
        let of_directory = |line: &Entry| line.is_step_of(replica, &[DirectorySync]);
        selected.extend(last(MINOR_ROWS - 1, positions(log, 0, of_files)));
        selected.extend(log.iter().rposition(of_directory));
    }
    selected
}
