//! The entries of the event log, and the queries that the parts of the failure summary share.

use std::collections::BTreeMap;
use std::ops::Deref;

use synod_check::trace::event::MessageFate;
use synod_check::trace::event_log::Line;
use synod_check::trace::event_record::{EventKind, EventRecord, MessageContent};
use synod_check::trace::replica_summary::{ReplicaStatus, ReplicaSummary};

/// A line of the event log with its record. Its text is only shown, or compared with another's.
pub(super) struct Entry {
    pub(super) line: Line,
    pub(super) event: EventRecord,
}

impl Deref for Entry {
    type Target = Line;

    fn deref(&self) -> &Line {
        &self.line
    }
}

/// Returns whether `name` is a replica's name, such as `r2`.
pub(crate) fn is_replica(name: &str) -> bool {
    let number = name.strip_prefix('r');
    number.is_some_and(|number| number.parse::<u8>().is_ok())
}

/// Returns the last `count` items, in their original order.
pub(super) fn last(count: usize, items: impl DoubleEndedIterator<Item = usize>) -> Vec<usize> {
    let mut kept: Vec<usize> = items.rev().take(count).collect();
    kept.reverse();
    kept
}

/// Returns the positions of the lines of `log`, from position `start` on, that satisfy `wanted`.
pub(super) fn positions(
    log: &[Entry],
    start: usize,
    wanted: impl Fn(&Entry) -> bool,
) -> impl DoubleEndedIterator<Item = usize> {
    (start..log.len()).filter(move |&position| wanted(&log[position]))
}

/// Returns the state of each replica at the end of `log`.
pub(super) fn final_states(log: &[Entry]) -> BTreeMap<&str, &ReplicaSummary> {
    let states = log
        .iter()
        .map(|line| line.actor().zip(line.event.state.as_deref()));
    states.flatten().collect()
}

impl Entry {
    pub(super) const fn kind(&self) -> &EventKind {
        &self.event.kind
    }

    pub(super) fn is(&self, kind: EventKind) -> bool {
        self.event.kind == kind
    }

    /// Returns whether the line's `kind` tag is one of `tags`.
    pub(super) fn has_tag(&self, tags: &[&str]) -> bool {
        self.about
            .kind
            .as_deref()
            .is_some_and(|tag| tags.contains(&tag))
    }

    /// Returns whether the event is a crash or a halt of `node`.
    pub(super) fn is_stop_of(&self, node: &str) -> bool {
        self.involves(node) && self.new_status().is_some_and(ReplicaStatus::has_stopped)
    }

    /// Returns whether the event occurred at `node` and has one of `kinds`.
    pub(super) fn is_step_of(&self, node: &str, kinds: &[EventKind]) -> bool {
        kinds.contains(self.kind()) && self.involves(node)
    }

    /// Returns the replica or client at which the event occurred. That is the receiver for a
    /// delivery, and the sender for every other message event.
    pub(super) fn actor(&self) -> Option<&str> {
        let index = usize::from(self.is(EventKind::Delivery));
        self.about.nodes.get(index).map(String::as_str)
    }

    /// Returns the client that takes part in the event, if any.
    pub(super) fn client(&self) -> Option<&str> {
        let mut names = self.about.nodes.iter().map(String::as_str);
        names.find(|name| !is_replica(name))
    }

    /// Returns whether `node` takes part in the event.
    pub(super) fn involves(&self, node: &str) -> bool {
        self.about.nodes.iter().any(|name| name == node)
    }

    /// Returns whether the event concerns `slot`, possibly as one of a range.
    pub(super) fn covers(&self, slot: u64) -> bool {
        match (&self.event.message, self.about.slots) {
            (Some(MessageContent::Accepted(slots)), _) => slots.contains(&slot),
            (_, range) => range.is_some_and(|(first, last)| (first..=last).contains(&slot)),
        }
    }

    /// Returns whether the event concerns a phase 1b message.
    pub(super) fn is_promise_message(&self) -> bool {
        self.event.message == Some(MessageContent::Promise)
    }

    /// Returns whether the event concerns a phase 2b message.
    pub(super) const fn is_accepted_message(&self) -> bool {
        matches!(self.event.message, Some(MessageContent::Accepted(_)))
    }

    /// Returns whether the event concerns a replica's refusal of a request.
    pub(super) const fn is_rejection(&self) -> bool {
        matches!(self.event.message, Some(MessageContent::Rejection(_)))
    }

    pub(super) const fn is_invocation(&self) -> bool {
        matches!(self.event.kind, EventKind::Invocation(_))
    }

    /// Returns whether a message was dropped or corrupted.
    pub(super) const fn is_loss(&self) -> bool {
        use MessageFate::{Damaged, Lost};
        matches!(self.event.kind, EventKind::MessageFault(Lost | Damaged))
    }

    /// Returns the replica's new status if the event is a start or a stop.
    pub(super) fn new_status(&self) -> Option<ReplicaStatus> {
        let is_change = matches!(self.kind(), EventKind::StatusChange | EventKind::Ready);
        Some(self.event.state.as_ref().filter(|_| is_change)?.status)
    }

    /// Returns whether a replica crashed, paused, restarted, lost data or rebuilt its state.
    pub(super) const fn is_disruption(&self) -> bool {
        match self.event.kind {
            EventKind::StatusChange => self.event.state.is_some(),
            EventKind::Damage | EventKind::Recovery | EventKind::Install => true,
            _ => false,
        }
    }
}
