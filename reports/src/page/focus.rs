//! Chooses the decisive exchange of a failure: the messages on which the HTML report opens.

use serde::Serialize;

use crate::page::model::{EventPosition, LaneKind, Message, Operation, Page, SpanKind};

/// The maximum number of messages in a causal chain. Four cover a request, one round trip between
/// replicas, and the reply.
const CHAIN_MAX: usize = 4;
/// The maximum number of messages shown for the slot at which progress stopped.
const STALLED_MESSAGES_MAX: usize = 8;
/// The maximum time between the violation and a message of the exchange, in nanoseconds. A wider
/// view has too many arrows to label. The first message of a causal chain is exempt, and so is the
/// operation that a wrong result contradicts.
const REACH_NS: u64 = 250_000_000;

/// The part of a failing run that the report centres and highlights. `from..=to` contains the violation.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub(super) struct Focus {
    /// The first event of the exchange.
    from: EventPosition,
    /// The last event of the exchange.
    to: EventPosition,
    /// The send event numbers of the messages in the exchange.
    messages: Vec<u64>,
    /// The numbers of the events that the failure cites, such as the invocation of a lost write.
    cited: Vec<u64>,
}

/// An event whose cause is sought.
#[derive(Clone, Copy)]
struct Effect {
    at: EventPosition,
    lane: u16,
    slots: Option<(u64, u64)>,
}

impl Focus {
    /// Returns the focus of `page`, or `None` if the page has no violation.
    pub(super) fn of(page: &Page, cited_events: &[u64]) -> Option<Self> {
        let violation = page.violation?;
        let mut focus = Self {
            from: violation,
            to: violation,
            messages: Vec::new(),
            cited: cited_events.to_vec(),
        };
        let operations = &page.operations;
        let returned = operations.iter().find(|it| it.ret == Some(violation));
        if page.lanes.iter().all(|lane| lane.sort == LaneKind::Client) {
            // A recorded history has no messages, so show the two ends of the illegal transition.
            for operation in returned.into_iter().chain(last_linearized(page)) {
                focus.include(operation.call);
            }
            return Some(focus);
        }
        let effect = match returned {
            Some(operation) => Some(Effect {
                at: violation,
                lane: operation.lane,
                slots: None,
            }),
            None => last_effect(page, violation),
        };
        if let Some(effect) = effect {
            if page.has_stall() {
                focus.add_stalled_slot(page, effect);
            }
            if focus.messages.is_empty() {
                focus.add_causes(page, effect);
            }
        }
        if let Some(operation) = returned.filter(|it| is_near(it.call, violation)) {
            focus.include(operation.call);
        }
        if let Some(witness) = returned.and_then(|failing| last_witness(page, failing)) {
            focus.add_operation(page, witness);
        }
        let is_cited = |operation: &&Operation| cited_events.contains(&operation.call.number);
        for cited in operations.iter().filter(is_cited) {
            focus.add_operation(page, cited);
        }
        Some(focus)
    }

    /// Adds the call of `operation`, and its last request and reply.
    fn add_operation(&mut self, page: &Page, operation: &Operation) {
        self.include(operation.call);
        let is_during = |at: &EventPosition| operation.call <= *at && Some(*at) <= operation.ret;
        for is_request in [true, false] {
            let own = page
                .messages
                .iter()
                .filter(|it| operation.lane == if is_request { it.from } else { it.to });
            self.messages.extend(
                own.filter_map(|it| it.sent)
                    .rfind(is_during)
                    .map(|at| at.number),
            );
        }
    }

    /// Adds the chain of messages that led to `effect`.
    fn add_causes(&mut self, page: &Page, mut effect: Effect) {
        let end = effect.at;
        while self.messages.len() < CHAIN_MAX
            && let Some((message, sent)) = cause(page, effect)
            && (self.messages.is_empty() || is_near(sent, end))
        {
            self.messages.push(sent.number);
            self.include(sent);
            effect = Effect {
                at: sent,
                lane: message.from,
                slots: message.slots,
            };
        }
    }

    /// Adds the messages about the first slot that was never applied. `last` is the last progress.
    fn add_stalled_slot(&mut self, page: &Page, last: Effect) {
        let Some(next) = last.slots.and_then(|(_, slot)| slot.checked_add(1)) else {
            return;
        };
        let mut near: Vec<(EventPosition, &Message)> = page
            .messages
            .iter()
            .filter(|message| overlap(message.slots, Some((next, next))))
            .filter_map(|message| Some((message.sent?, message)))
            .filter(|(sent, _)| is_near(*sent, last.at))
            .collect();
        near.sort_by_key(|(sent, _)| sent.time.abs_diff(last.at.time));
        for (sent, message) in near.into_iter().take(STALLED_MESSAGES_MAX) {
            self.messages.push(sent.number);
            self.include(sent);
            if let Some(delivered) = message.delivered.first().filter(|at| is_near(**at, sent)) {
                self.include(*delivered);
            }
        }
    }

    fn include(&mut self, at: EventPosition) {
        self.from = self.from.min(at);
        self.to = self.to.max(at);
    }
}

/// Returns the last conflicting operation in the window that ended before `failing` did.
fn last_witness<'a>(page: &'a Page, failing: &Operation) -> Option<&'a Operation> {
    let guilty = &page.explanation.as_ref()?.guilty;
    let witnesses = page
        .operations
        .iter()
        .filter(|it| guilty.contains(&it.id) && it.call >= page.window.from);
    witnesses
        .filter(|it| it.ret.is_some() && it.ret < failing.ret)
        .max_by_key(|it| it.ret)
}

/// Returns the last operation of the longest partial linearization, if the page has it.
fn last_linearized(page: &Page) -> Option<&Operation> {
    let id = page.explanation.as_ref()?.order.last()?;
    page.operations.iter().find(|it| it.id == *id)
}

/// Returns the last replica event, send or delivery up to and including `until`.
fn last_effect(page: &Page, until: EventPosition) -> Option<Effect> {
    let happenings = page.happenings.iter().filter_map(|it| {
        let slots = it.slot.map(|slot| (slot, slot));
        Some((it.at, it.lane?, slots))
    });
    let messages = page.messages.iter().flat_map(|it| {
        let deliveries = it.delivered.iter().map(|at| (*at, it.to, it.slots));
        deliveries.chain(it.sent.map(|at| (at, it.from, it.slots)))
    });
    let events = happenings.chain(messages).filter(|(at, ..)| *at <= until);
    let (at, lane, slots) = events.max_by_key(|(at, ..)| *at)?;
    Some(Effect { at, lane, slots })
}

/// Returns the message that most likely caused `effect`, and its send event.
///
/// A delivery at the same instant was handled in the same step. Otherwise the replica probably
/// waited for its disk, so the latest delivery about the same slot is preferred to any other.
fn cause(page: &Page, effect: Effect) -> Option<(&Message, EventPosition)> {
    // A replica remembers no message from before it was down.
    let downtimes = page
        .spans
        .iter()
        .filter(|it| it.sort == SpanKind::Down && it.lanes == [effect.lane]);
    let boot = downtimes
        .map(|it| it.to)
        .filter(|at| *at <= effect.at)
        .max();
    let received = page.messages.iter().filter(|it| it.to == effect.lane);
    let deliveries = received.filter_map(|message| {
        let delivered = message
            .delivered
            .iter()
            .rfind(|at| Some(**at) > boot && **at <= effect.at)?;
        let same_step = delivered.time == effect.at.time;
        let same_slot = overlap(message.slots, effect.slots) && is_near(*delivered, effect.at);
        Some(((same_step, same_slot, *delivered), message, message.sent?))
    });
    let (_, message, sent) = deliveries.max_by_key(|(rank, ..)| *rank)?;
    Some((message, sent))
}

fn overlap(a: Option<(u64, u64)>, b: Option<(u64, u64)>) -> bool {
    a.zip(b).is_some_and(|(a, b)| a.0 <= b.1 && b.0 <= a.1)
}

const fn is_near(a: EventPosition, b: EventPosition) -> bool {
    a.time.abs_diff(b.time) <= REACH_NS
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::page::model::{Lane, ReportEvent};

    /// One event per millisecond.
    fn at(number: u64) -> EventPosition {
        let time = number * 1_000_000;
        EventPosition { number, time }
    }

    fn message(from: u16, to: u16, sent: u64, delivered: &[u64], slot: Option<u64>) -> Message {
        Message {
            from,
            to,
            sent: Some(at(sent)),
            delivered: delivered.iter().copied().map(at).collect(),
            slots: slot.map(|slot| (slot, slot)),
            ..Message::default()
        }
    }

    /// A run whose violation is event 1,010, on lane 1 and about slot 7.
    fn run(messages: Vec<Message>) -> Page {
        Page {
            lanes: vec![Lane::default(); 3],
            violation: Some(at(1_010)),
            messages,
            happenings: vec![ReportEvent {
                at: at(1_010),
                lane: Some(1),
                slot: Some(7),
                ..ReportEvent::default()
            }],
            ..Page::default()
        }
    }

    #[test]
    fn exchange_follows_the_slot_and_ignores_distant_causes() {
        let page = run(vec![
            message(1, 2, 1, &[2], None),
            message(2, 0, 1_000, &[1_002], None),
            message(0, 1, 1_003, &[1_005], Some(7)),
            message(2, 1, 1_006, &[1_008], None),
        ]);
        let focus = Focus::of(&page, &[]).expect("the run failed");
        assert_eq!(focus.messages, [1_003, 1_000]);
        assert_eq!((focus.from, focus.to), (at(1_000), at(1_010)));
    }

    #[test]
    fn stall_shows_the_messages_of_the_next_slot() {
        let mut page = run(vec![
            message(0, 1, 1_003, &[1_005], Some(7)),
            message(0, 1, 1_020, &[], Some(8)),
            message(0, 1, 9_000, &[], Some(8)),
        ]);
        page.set_stall(at(1_010), "r2 applied slot 7".to_owned());
        let focus = Focus::of(&page, &[]).expect("the run failed");
        assert_eq!(focus.messages, [1_020]);
        assert_eq!((focus.from, focus.to), (at(1_010), at(1_020)));
    }

    #[test]
    fn passing_run_has_no_focus() {
        assert_eq!(Focus::of(&Page::default(), &[]), None);
    }
}
