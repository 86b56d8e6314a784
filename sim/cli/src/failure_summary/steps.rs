//! Links an event to the message that caused it, and a delivery to its send.

use synod_check::trace::event_record::EventKind::{self, Delivery, DirectorySync, FileSync};

use super::lines::{Entry, last, positions};

/// Returns the delivery of the peer's message that the replica was handling at `position`.
///
/// That is the replica's latest delivery, if only fsyncs lie between it and the event's step. A step
/// that a timer or a client began has none.
pub(super) fn input(log: &[Entry], position: usize) -> Option<usize> {
    let (event, mut has_waited) = (&log[position], false);
    let replica = event.actor()?;
    for earlier in positions(&log[..=position], 0, |line| line.actor() == Some(replica)).rev() {
        let line = &log[earlier];
        let is_same_step = line.time == event.time;
        match line.kind() {
            Delivery if line.client().is_none() => {
                return (is_same_step || has_waited).then_some(earlier);
            }
            Delivery if has_waited => {}
            FileSync | DirectorySync => has_waited |= is_same_step,
            EventKind::MessageFault(_) | EventKind::Other => {}
            Delivery | EventKind::StatusChange | EventKind::Ready => return None,
            _ if is_same_step => {}
            _ => return None,
        }
    }
    None
}

/// Returns the send of the message whose delivery is at `delivery`.
pub(super) fn send(log: &[Entry], delivery: usize) -> Option<usize> {
    let number = log[delivery].event.sent?;
    let nodes = &log[delivery].about.nodes;
    let is_send = |line: &Entry| {
        line.number == number && line.is(EventKind::Send) && line.about.nodes == *nodes
    };
    log[..delivery].iter().rposition(is_send)
}

/// Returns the input of the event at `position`, the send of that message, and the input that the
/// sender was answering.
pub(super) fn chain(log: &[Entry], position: usize) -> Vec<usize> {
    let delivery = input(log, position);
    let sent = delivery.and_then(|delivery| send(log, delivery));
    let answered = sent.and_then(|sent| input(log, sent));
    [answered, sent, delivery].into_iter().flatten().collect()
}

/// Returns the last event before `position`, at the same replica, that satisfies `wanted`.
pub(super) fn previous(
    log: &[Entry],
    position: usize,
    wanted: impl Fn(&Entry) -> bool,
) -> Option<usize> {
    let replica = log[position].actor();
    let is_wanted = |line: &Entry| line.actor() == replica && wanted(line);
    log[..position].iter().rposition(is_wanted)
}

/// Returns the last `count` messages from peers that the replica of `end` received after `start`.
pub(super) fn received(log: &[Entry], start: usize, end: usize, count: usize) -> Vec<usize> {
    let replica = log[end].actor();
    let from_peer =
        |line: &Entry| line.is(Delivery) && line.actor() == replica && line.client().is_none();
    last(count, positions(&log[..end], start, from_peer))
}
