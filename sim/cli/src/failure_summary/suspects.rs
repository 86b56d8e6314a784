//! Works out which replica, slots, ballots and client operations a failure involves.

use synod_adapter::fact::{BallotPair, ROUNDS_PER_ERA};
use synod_check::reason::Involved;
use synod_check::trace::event_record::EventKind::{Apply, Delivery};
use synod_check::trace::event_record::{EventKind, value_label};
use synod_check::trace::pretty::Pretty;
use synod_check::trace::replica_summary::ReplicaStatus;

use super::lines::{Entry, final_states, is_replica};
use super::operation::Operation;
use crate::event_filter::EventFilter;

/// The maximum number of slots that are followed through the event log.
const SLOTS_MAX: usize = 2;
/// The maximum number of client operations that are followed through the event log.
const OPERATIONS_MAX: usize = 5;

/// The kinds of failure that are about what one replica has made durable.
const DURABILITY_KINDS: [&str; 6] = [
    "accept_not_durable",
    "durable_promise_lowered",
    "earlier_epoch_not_durable",
    "leader_without_quorum",
    "promise_not_durable",
    "restart_below_durable_promise",
];
/// The other kinds of failure that are about what is on disk.
const DISK_KINDS: [&str; 13] = [
    "dismissed_too_early",
    "early_read",
    "early_registration",
    "early_reply",
    "false_corruption",
    "halt_despite_copy",
    "learned_unchosen_slot",
    "learned_wrong_value",
    "omitted_accept",
    "repair_with_unchosen_slot",
    "reported_old_accept",
    "reported_unchosen_value",
    "restart_with_unchosen_slot",
];
/// The kinds of failure that are about a lease.
const LEASE_KINDS: [&str; 2] = ["chosen_during_lease", "overlapping_leases"];

/// The names and numbers in a failure, each list with the most relevant first.
#[derive(Default, PartialEq, Eq, Debug)]
pub(super) struct Mentions {
    /// The replicas, except that a halted replica comes first.
    pub(super) replicas: Vec<String>,
    /// The other replicas, which only the circumstances name, such as the voters of a quorum.
    pub(super) bystanders: Vec<String>,
    pub(super) slots: Vec<u64>,
    pub(super) ballots: Vec<BallotPair>,
    pub(super) terms: Vec<u64>,
    pub(super) key: Option<String>,
    /// The id of a client session.
    pub(super) session: Option<u64>,
    /// The number of a request within its session.
    pub(super) request: Option<u64>,
    /// Values that the workload wrote, such as `p2.117`.
    pub(super) values: Vec<String>,
    /// Event numbers, which are written as `#4711`.
    pub(super) events: Vec<u64>,
    /// Words that may be file names, such as `log-00000013`.
    pub(super) files: Vec<String>,
    /// Whether the failure is about what is on disk.
    pub(super) is_about_disk: bool,
    /// Whether the failure is about what one replica has made durable.
    pub(super) is_about_durability: bool,
    /// Whether the failure is about a lease.
    pub(super) is_about_lease: bool,
    /// Whether the failure is about the voters that a replica counts.
    pub(super) is_about_voters: bool,
}

impl Mentions {
    pub(super) fn of(failure: &Involved) -> Self {
        let has_kind = |kinds: &[&str]| failure.kinds.iter().any(|it| kinds.contains(&&it[..]));
        let mut found = Self {
            replicas: failure.replicas().map(|node| node.to_string()).collect(),
            slots: failure.slots.clone(),
            ballots: failure.ballots.clone(),
            terms: failure.terms.clone(),
            key: failure.key.clone(),
            session: failure.session,
            request: failure.request,
            is_about_disk: has_kind(&DURABILITY_KINDS) || has_kind(&DISK_KINDS),
            is_about_durability: has_kind(&DURABILITY_KINDS),
            is_about_lease: has_kind(&LEASE_KINDS),
            is_about_voters: has_kind(&["configurations_differ"]),
            ..Self::default()
        };
        match failure.details.in_fork.clone() {
            // A bare message includes the setup of its fork, whose replicas are not the ones at fault.
            Some(violation) if failure.kinds.is_empty() => found.scan(&violation),
            _ => failure.texts.iter().for_each(|text| found.scan(text)),
        }
        let texts = failure.circumstances.iter().chain(&failure.texts);
        for word in texts.flat_map(|text| text.split([' ', ',', ':', '(', ')'])) {
            let is_new = is_replica(word) && !found.replicas.iter().any(|it| it == word);
            add_new(&mut found.bystanders, is_new.then(|| word.to_owned()));
        }
        found
    }

    /// Adds the mentions in text that has no type, such as an engine's panic message. This is a
    /// heuristic: a word that it misreads only adds irrelevant events to the summary.
    fn scan(&mut self, text: &str) {
        let is_edge = |c: char| !c.is_ascii_alphanumeric() && c != '#';
        let words = text.split_whitespace();
        let words: Vec<&str> = words.map(|word| word.trim_matches(is_edge)).collect();
        for (index, &word) in words.iter().enumerate() {
            let previous = index.checked_sub(1).map(|index| words[index]);
            match previous {
                Some("slot" | "position" | "index") => {
                    let slot = word.split('.').next().and_then(|slot| slot.parse().ok());
                    add_new(&mut self.slots, slot);
                }
                Some("session") if self.session.is_none() => self.session = word.parse().ok(),
                Some("request") if self.request.is_none() => self.request = word.parse().ok(),
                Some("key") if self.key.is_none() => self.key = Some(word.to_owned()),
                _ => {}
            }
            if is_replica(word) && words[index + 1..].iter().take(2).any(|w| *w == "halted") {
                self.replicas.retain(|replica| replica != word);
                self.replicas.insert(0, word.to_owned());
            }
            let event = word.strip_prefix('#').and_then(|n| n.parse().ok());
            let is_file = word.contains('-') && word.ends_with(|c: char| c.is_ascii_digit());
            add_new(&mut self.replicas, is_replica(word).then(|| word.into()));
            add_new(&mut self.ballots, ballot(word));
            add_new(&mut self.values, value_label(word).map(str::to_owned));
            add_new(&mut self.events, event);
            add_new(&mut self.files, is_file.then(|| word.to_owned()));
            self.is_about_disk |= ["durable", "disk"].contains(&word);
            self.is_about_durability |= word == "durable";
            self.is_about_lease |= word == "lease";
            self.is_about_voters |= word == "voters";
        }
    }

    /// Returns the filter for the first slot, or else the key, or else the first replica.
    pub(super) fn filter(&self) -> EventFilter {
        match (self.slots.first(), &self.key, self.replicas.first()) {
            (Some(slot), ..) => EventFilter::for_slot(*slot),
            (_, Some(key), _) => EventFilter::for_key(key),
            (.., Some(replica)) => EventFilter::for_node(replica),
            _ => EventFilter::default(),
        }
    }
}

pub(super) fn add_new<T: PartialEq>(list: &mut Vec<T>, item: Option<T>) {
    if let Some(item) = item.filter(|item| !list.contains(item)) {
        list.push(item);
    }
}

/// Parses a ballot such as `2.r1`, or `3.2.r1` in era 3.
fn ballot(word: &str) -> Option<BallotPair> {
    let (round, owner) = word.split_once(".r")?;
    let owner = owner.parse::<u8>().ok()?.checked_sub(1)?;
    let (era, round) = round.split_once('.').unwrap_or(("0", round));
    let first_round = era.parse::<u64>().ok()?.checked_mul(ROUNDS_PER_ERA)?;
    Some((first_round.checked_add(round.parse().ok()?)?, owner))
}

/// What a failure involves: the mentions in its reason, completed from the event log.
pub(super) struct Suspects {
    pub(super) mentions: Mentions,
    /// The replica that misbehaved or is stuck.
    pub(super) replica: Option<String>,
    /// The slots to follow, the most relevant first.
    pub(super) slots: Vec<u64>,
    /// The operations to follow. If the failure is a wrong result, that operation is first.
    pub(super) operations: Vec<Operation>,
    /// Whether the failure is a wrong result that a client received.
    pub(super) is_about_result: bool,
    /// Whether the last event of the log revealed the failure. Otherwise that event is arbitrary.
    pub(super) has_trigger: bool,
}

impl Suspects {
    /// Returns the suspects of a failure that the last event of `log` revealed.
    pub(super) fn of_violation(log: &[Entry], mentions: Mentions) -> Self {
        let last = log.last();
        let actor = last.and_then(Entry::actor).filter(|name| is_replica(name));
        let is_about_result =
            mentions.key.is_some() || actor.is_none() && mentions.replicas.is_empty();
        // The client may have sent its next request in the step that has the wrong result.
        let is_result = |line: &Entry| {
            matches!(line.kind(), EventKind::Completion { .. })
                && line.about.key.is_some()
                && line.about.key == mentions.key
        };
        let result = log
            .iter()
            .rposition(is_result)
            .filter(|at| last.is_some_and(|it| it.time == log[*at].time));
        let end = result
            .or(log.len().checked_sub(1))
            .filter(|_| is_about_result);
        let failed_operation = end.and_then(|end| Operation::ending_at(log, end));
        let server = failed_operation.and_then(|operation| operation.server(log));
        let named = mentions.replicas.first().map(String::as_str);
        let replica = server.or(named).or(actor);

        let mut slots = mentions.slots.clone();
        let mut values = mentions.values.clone();
        let names_election = !mentions.ballots.is_empty() || !mentions.terms.is_empty();
        if slots.is_empty() && mentions.key.is_none() && !names_election {
            // The message gives nothing to follow, so follow what the replica was handling.
            slots.extend(last.and_then(|line| line.about.slots).map(|range| range.0));
            values.extend(slots.first().and_then(|slot| value_in(log, *slot)));
        }
        // A request fails in the slot that is being applied, which the message may not name.
        let input = last.filter(|line| mentions.session.is_some() && line.is(Delivery));
        if let Some((slot, _)) = input.and_then(|line| line.about.slots)
            && !slots.is_empty()
            && !slots.contains(&slot)
        {
            slots.insert(0, slot);
        }
        for value in &values {
            let accepts = log.iter().rev().filter(|line| line.is(EventKind::Accept));
            for line in accepts.filter(|line| line.event.values.contains(value)) {
                add_new(&mut slots, line.about.slots.map(|range| range.0));
            }
        }
        slots.truncate(SLOTS_MAX);

        let mut operations = Vec::from_iter(failed_operation);
        for event in &mentions.events {
            let end = log
                .iter()
                .rposition(|line| line.number == *event && line.client().is_some());
            add_new(
                &mut operations,
                end.and_then(|end| Operation::ending_at(log, end)),
            );
        }
        for value in &values {
            add_new(&mut operations, Operation::writing(log, value));
        }
        operations.truncate(OPERATIONS_MAX);

        Self {
            replica: replica.map(str::to_owned),
            mentions,
            slots,
            operations,
            is_about_result: failed_operation.is_some(),
            has_trigger: true,
        }
    }

    /// Returns the suspects of a liveness failure: the running replica that has applied least, and
    /// the first slot that it has not applied.
    pub(super) fn of_stall(log: &[Entry], mentions: Mentions) -> Self {
        let is_named = |node: &str| {
            mentions.replicas.is_empty() || mentions.replicas.iter().any(|it| it == node)
        };
        let laggard = final_states(log)
            .into_iter()
            .filter(|(node, state)| is_named(node) && state.status != ReplicaStatus::Down)
            // Among equals, the leader is the replica that should act.
            .map(|(node, state)| (state.applied, state.is_follower(), node.to_owned()))
            .min();
        let applied = laggard.as_ref().and_then(|(applied, ..)| *applied);
        let replica = laggard
            .map(|(.., node)| node)
            .or(mentions.replicas.first().cloned());
        let mut slots = mentions.slots.clone();
        // The replicas of an audit report no progress, so follow the last slot before its fork.
        let last_applied = || {
            let line = log.iter().rfind(|line| line.is(Apply))?;
            Some(line.about.slots?.0)
        };
        let stuck = applied.map(|slot| slot.saturating_add(1));
        add_new(&mut slots, stuck.or_else(last_applied));
        slots.truncate(SLOTS_MAX);
        Self {
            replica,
            slots,
            ..Self::of_final_state(mentions)
        }
    }

    /// Returns the suspects of a check of the final state, which are only those that it names.
    pub(super) fn of_final_state(mentions: Mentions) -> Self {
        Self {
            replica: mentions.replicas.first().cloned(),
            slots: mentions.slots.iter().copied().take(SLOTS_MAX).collect(),
            mentions,
            operations: Vec::new(),
            is_about_result: false,
            has_trigger: false,
        }
    }

    /// Returns the position of the reply with the wrong result, if the failure is one.
    pub(super) fn reply(&self) -> Option<usize> {
        let failed = self.operations.first().filter(|_| self.is_about_result);
        failed.and_then(Operation::reply)
    }

    /// Returns the replicas that the failure is about, other than the suspect.
    pub(super) fn others(&self) -> impl Iterator<Item = &String> {
        let named = self.mentions.replicas.iter();
        named.filter(|name| Some(*name) != self.replica.as_ref())
    }

    /// Returns the most relevant slot.
    pub(super) fn slot(&self) -> Option<u64> {
        self.slots.first().copied()
    }

    /// Returns the filter that shows the most about the failure.
    pub(super) fn filter(&self) -> EventFilter {
        match (&self.mentions.key, self.slot(), &self.replica) {
            (Some(key), ..) => EventFilter::for_key(key),
            (_, Some(slot), _) => EventFilter::for_slot(slot),
            (.., Some(replica)) => EventFilter::for_node(replica),
            _ => EventFilter::default(),
        }
    }

    /// Lists the suspects for a heading, as in ` (r1, slot 4, ballot 2.r1)`.
    pub(super) fn caption(&self) -> String {
        let ballots = self.mentions.ballots.iter();
        let session = self.mentions.session.iter();
        let names: Vec<String> = (self.replica.iter().chain(self.others()).cloned())
            .chain(session.map(|session| format!("session {session}")))
            .chain(self.mentions.key.iter().map(|key| format!("key {key}")))
            .chain(self.slots.iter().map(|slot| format!("slot {slot}")))
            .chain(
                self.mentions
                    .terms
                    .iter()
                    .map(|term| format!("term {term}")),
            )
            .chain(ballots.map(|ballot| format!("ballot {}", Pretty(*ballot))))
            .collect();
        if names.is_empty() {
            return String::new();
        }
        format!(" ({})", names.join(", "))
    }
}

/// Returns the last workload value that was accepted in `slot`. The last value of an operation is
/// the one that it writes.
fn value_in(log: &[Entry], slot: u64) -> Option<String> {
    let is_accept = |line: &&Entry| line.covers(slot) && line.is(EventKind::Accept);
    log.iter().rfind(is_accept)?.event.values.last().cloned()
}
