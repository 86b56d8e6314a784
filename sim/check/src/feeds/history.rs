//! Matches the events of a feed with their writes, and describes violations.

use std::collections::BTreeMap;
use std::fmt;

use synod_adapter::ids::{Client, Node};
use synod_adapter::internal::feed::Feed;
use synod_linearizability::history::operation::{FILLER, Text};
use synod_reports::internal::{MissingWrite, WriteFate};

use super::queue::MessageCounts;
use super::stream::{Anomaly, Delivery, StreamHistory, WriteId};
use crate::checkers::signal::CheckResult;
use crate::reason::FailureReason;
use crate::reason::value::Event;

crate::reasons! {
    feed_unknown_event(delivery: Event, bytes: Number) =
        "{delivery} with {bytes} bytes, which no client has written";
    feed_refused_write(delivery: Event, write: Event) = "{delivery}, although {write} was refused";
    stream_step_back(delivery: Event, position: Number, from: Number, write: Event) =
        "{delivery} at position {position}, although the consumer had reached position {from}; \
         the write is {write}";
    stream_before_start(delivery: Event, position: Number, from: Number, write: Event) =
        "{delivery} at position {position}, although the consumer had asked from position {from}; \
         the write is {write}";
    stream_duplicate(delivery: Event, position: Number, other: Event, first: Number, write: Event) =
        "{write} appears twice: {delivery} at position {position}, and {other} at position {first}";
    stream_conflict(delivery: Event, other: Event, position: Number, write: Event, fate: Context) =
        "{write} {fate}, and another write has its position {position}: {other}, but then {delivery}";
    stream_gap(delivery: Event, from: Number, kind: Cause, write: Event, position: Number, other: Event, fate: Context) =
        "a consumer missed the {kind} {write} at position {position}, which {fate}: {delivery} as its next event \
         from position {from}, but {other} at {position}";
    stream_reordered(delivery: Event, position: Number, write: Event, later: Number) =
        "{delivery} at position {position}, before {write} at position {later}, which had taken \
         effect before that write began";
    stream_lost_write(delivery: Event, position: Number, first: Number, write: Event) =
        "a write is lost: the stream lacks the acknowledged {write}, although {delivery}, a later write, \
         at position {position}; the first position is taken to be {first}";
    stream_fell_silent(node: Replica, consumer: Client, write: Event, from: Number) =
        "{node} left the stream of {consumer} open at position {from}, but never sent it {write}, \
         although it serves other consumers, so the write is late and not lost";
    queue_lost_message(write: Event, state: Cause, count: Number) =
        "the queue is empty, but the confirmed {write} was {state}; lost messages: {count}";
    feed_write() = "write";
    feed_deletion() = "deletion";
    message_undelivered() = "never delivered";
    message_abandoned(delivery: Event) = "not redelivered, although its consumer sent no ack after {delivery}";
}

/// The content of a write and of its event. No two writes of a run have the same.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Change {
    /// The key.
    pub key: Text,
    /// The value, or `None` for a delete.
    pub value: Option<Text>,
}

impl Change {
    fn shown_value(&self) -> Option<String> {
        let value = self.value.as_ref()?.escape_ascii().to_string();
        Some(value.trim_end_matches(char::from(FILLER)).to_owned())
    }
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let key = self.key.escape_ascii();
        match self.shown_value() {
            Some(value) => write!(f, "`put {key} {value:.60}`"),
            None => write!(f, "`delete {key}`"),
        }
    }
}

/// The circumstances of a delivery.
#[derive(Clone, Copy, Debug)]
pub struct DeliverySource {
    /// The sender.
    pub node: Node,
    /// The receiver.
    pub consumer: Client,
    /// The number in the event log.
    pub event: u64,
    /// Whether it is the first event in reply to its request.
    pub is_first: bool,
}

impl DeliverySource {
    fn describe(&self, change: &Change) -> Event {
        let text = format!("{} sent {} {change}", self.node, self.consumer);
        (text, self.event)
    }
}

#[derive(Clone, Debug)]
struct Write {
    change: Change,
    /// The number of the invocation in the event log.
    invoked: u64,
    is_refused: bool,
    counts: MessageCounts,
    last_delivery: Option<DeliverySource>,
}

impl Write {
    fn describe(&self) -> Event {
        (self.change.to_string(), self.invoked)
    }

    /// Adds to `reason` that this write is missing.
    fn missing(&self, fate: WriteFate, reason: FailureReason) -> FailureReason {
        reason.with_missing_write(MissingWrite {
            key: self.change.key.escape_ascii().to_string(),
            value: self.change.shown_value(),
            invoked: self.invoked,
            fate,
        })
    }

    fn check_refusal(&self) -> CheckResult {
        let delivery = self.last_delivery.filter(|_| self.is_refused);
        delivery.map_or(Ok(()), |it| {
            Err(feed_refused_write(
                it.describe(&self.change),
                self.describe(),
            ))
        })
    }
}

/// The writes and the deliveries of one feed. Each error is a violation.
#[derive(Clone, Debug)]
pub struct FeedHistory {
    /// The feed.
    pub feed: Feed,
    ids: BTreeMap<Change, WriteId>,
    writes: Vec<Write>,
    stream: StreamHistory<DeliverySource>,
}

#[allow(clippy::missing_errors_doc, reason = "each error is a violation")]
impl FeedHistory {
    /// Returns an empty history.
    #[must_use]
    pub const fn new(feed: Feed, first_position: u64) -> Self {
        Self {
            feed,
            ids: BTreeMap::new(),
            writes: Vec::new(),
            stream: StreamHistory::new(first_position),
        }
    }

    /// Records a write whose invocation is `event` of the event log.
    pub fn invoke(&mut self, change: Change, event: u64) {
        self.ids.insert(change.clone(), self.writes.len());
        self.stream.invoke();
        let counts = MessageCounts {
            sent: 1,
            ..MessageCounts::default()
        };
        self.writes.push(Write {
            change,
            invoked: event,
            is_refused: false,
            counts,
            last_delivery: None,
        });
    }

    /// Records that a replica has acknowledged a write.
    pub fn acknowledge(&mut self, change: &Change) {
        if let Some(&id) = self.ids.get(change) {
            self.writes[id].counts.confirmed = 1;
            self.stream.acknowledge(id);
        }
    }

    /// Records the promise that a write has no effect.
    pub fn refuse(&mut self, change: &Change) -> CheckResult {
        let Some(&id) = self.ids.get(change) else {
            return Ok(());
        };
        self.writes[id].is_refused = true;
        self.writes[id].check_refusal()
    }

    /// Returns whether the write of `change` began at or after `event`.
    #[must_use]
    pub fn began_since(&self, change: &Change, event: u64) -> bool {
        self.ids
            .get(change)
            .is_some_and(|id| self.writes[*id].invoked >= event)
    }

    /// Returns whether a write that began at or after `event` is acknowledged.
    #[must_use]
    pub fn has_acknowledged_since(&self, event: u64) -> bool {
        self.writes
            .iter()
            .rev()
            .take_while(|it| it.invoked >= event)
            .any(|it| it.counts.confirmed > 0)
    }

    /// Returns the positions of the delivered events, in order.
    #[must_use]
    pub fn positions(&self) -> impl ExactSizeIterator<Item = u64> {
        self.stream.positions()
    }

    /// Checks that a delivered event or message has a write, and returns the index of that.
    pub fn receive(
        &mut self,
        change: &Change,
        source: DeliverySource,
    ) -> Result<usize, FailureReason> {
        let bytes = change.value.as_ref().map_or(0, |it| it.len() as u64);
        let id = *self
            .ids
            .get(change)
            .ok_or_else(|| feed_unknown_event(source.describe(change), bytes))?;
        self.writes[id].last_delivery = Some(source);
        self.writes[id].check_refusal().map(|()| id)
    }

    /// Records that a consumer accepts the message of `write`. Returns whether that is a duplicate.
    pub fn accept(&mut self, write: usize) -> bool {
        self.writes[write].counts.delivered += 1;
        self.writes[write].counts.duplicated() > 0
    }

    /// Checks that `write` can be at `position`, and be the first event at or after `from`.
    pub fn place(
        &mut self,
        write: usize,
        from: u64,
        position: u64,
        source: DeliverySource,
    ) -> CheckResult {
        self.stream
            .deliver(Delivery {
                write,
                from,
                position,
                source,
            })
            .map_err(|it| self.explain(it))
    }

    /// Checks that the events so far agree with real time and with the acknowledged writes.
    pub fn check_real_time(&self) -> CheckResult {
        self.stream.check_real_time().map_err(|it| self.explain(it))
    }

    /// Checks that a consumer has accepted each confirmed message.
    pub fn check_drained(&self) -> CheckResult {
        let mut lost = self.writes.iter().filter(|it| it.counts.lost() > 0);
        let Some(first) = lost.next() else {
            return Ok(());
        };
        let state = first.last_delivery.map_or_else(message_undelivered, |it| {
            message_abandoned(it.describe(&first.change))
        });
        // The server may still hold a message for the consumer that has left.
        let fate = first
            .last_delivery
            .map_or(WriteFate::Lost, |_| WriteFate::Unknown);
        let count = lost.count() as u64 + 1;
        Err(first.missing(fate, queue_lost_message(first.describe(), state, count)))
    }

    /// Checks a stream that stays open and silent: it must have no known event at or after `from`.
    pub fn check_silence(&self, node: Node, consumer: Client, from: u64) -> CheckResult {
        let missing = self.stream.first_write_from(from);
        missing.map_or(Ok(()), |id| {
            let write = &self.writes[id];
            let reason = stream_fell_silent(node, consumer, write.describe(), from);
            Err(write.missing(WriteFate::Late, reason))
        })
    }

    fn explain(&self, anomaly: Anomaly<DeliverySource>) -> FailureReason {
        let sent = |it: Delivery<DeliverySource>| it.source.describe(&self.writes[it.write].change);
        let write = |id: WriteId| self.writes[id].describe();
        match anomaly {
            Anomaly::StepBack(it) if it.source.is_first => {
                stream_before_start(sent(it), it.position, it.from, write(it.write))
            }
            Anomaly::StepBack(it) => {
                stream_step_back(sent(it), it.position, it.from, write(it.write))
            }
            Anomaly::Duplicate(it, other) => stream_duplicate(
                sent(it),
                it.position,
                sent(other),
                other.position,
                write(it.write),
            ),
            Anomaly::Conflict(it, other) => {
                let is_replaced = it.source.node == other.source.node
                    || self.stream.precedes(other.write, it.write);
                let (fate, text) = if is_replaced {
                    (WriteFate::Lost, "is lost")
                } else {
                    (WriteFate::Unknown, "is not at every replica")
                };
                let reason = stream_conflict(
                    sent(it),
                    sent(other),
                    it.position,
                    write(other.write),
                    text.to_owned(),
                );
                self.writes[other.write].missing(fate, reason)
            }
            Anomaly::Gap(it, other) => {
                let kind = if self.writes[other.write].change.value.is_some() {
                    feed_write()
                } else {
                    feed_deletion()
                };
                let (fate, text) = if other.source.event > it.source.event {
                    (WriteFate::Late, "is not lost")
                } else {
                    (WriteFate::Unknown, "was skipped or has been lost")
                };
                let reason = stream_gap(
                    sent(it),
                    it.from,
                    kind,
                    write(other.write),
                    other.position,
                    sent(other),
                    text.to_owned(),
                );
                self.writes[other.write].missing(fate, reason)
            }
            Anomaly::Reordered(it, other) => {
                stream_reordered(sent(it), it.position, write(other.write), other.position)
            }
            Anomaly::Lost(it, lost) => {
                let first = self.stream.first_position;
                let reason = stream_lost_write(sent(it), it.position, first, write(lost));
                self.writes[lost].missing(WriteFate::Lost, reason)
            }
        }
    }
}
