//! Matches the events of a feed with their writes, and describes violations.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::fmt;

use synod_adapter::ids::{Client, Node};
use synod_adapter::internal::feed::{Feed, StreamRules};
use synod_linearizability::history::operation::{FILLER, Text};
use synod_reports::{MissingWrite, WriteFate};

use super::queue::MessageCounts;
use super::stream::{Anomaly, Delivery, Place, StreamHistory, WriteId};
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
        "the stream lacks the acknowledged {write}, which is lost to its consumers and not only late: {delivery}, \
         a later write, at position {position}; the first position is taken to be {first}";
    stream_fell_silent(node: Replica, consumer: Client, write: Event, from: Number) =
        "{node} left the stream of {consumer} open at position {from}, but never sent it {write}, \
         although it serves other consumers, so the write is late and not lost";
    stream_batch_differs(delivery: Event, other: Event, position: Number) =
        "two consumers got different events, or another order, within position {position}: {delivery}, but {other}";
    stream_wrong_position(write: Event, acknowledged: Number, delivery: Event, position: Number) =
        "{write} was acknowledged with position {acknowledged}, but {delivery} at position {position}";
    stream_lost_position(write: Event, acknowledged: Number, delivery: Event, position: Number, from: Number) =
        "{write} is lost: it was acknowledged with position {acknowledged}, but {delivery} at position {position} \
         as its next event from position {from}";
    stream_position_reused(write: Event, other: Event, position: Number) =
        "{write} and {other} were both acknowledged with position {position}";
    stream_compacted_too_much(notice: Event, write: Event, left: Number, promised: Number) =
        "{write} is lost: {notice}, which leaves at most {left} of the {promised} newest writes that `keeps-newest` promises";
    stream_compacted_unasked(notice: Event, write: Event) =
        "{write} is lost: {notice}, although no maintenance command had run";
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

/// The point from which a consumer must get every event.
#[derive(Clone, Copy, Debug)]
pub struct Cursor {
    /// The position after its last event.
    pub from: u64,
    /// The number of events that it has of the position before that, if it must get the rest of them too.
    taken: Option<u32>,
}

impl Cursor {
    /// Returns the point before the first event of the position `from`.
    pub const fn at(from: u64) -> Self {
        Self { from, taken: None }
    }
}

/// A reply which says that events were compacted.
#[derive(Clone, Copy, Debug)]
pub struct Compaction {
    /// The sender.
    pub node: Node,
    /// The number in the event log.
    pub event: u64,
    /// All positions below this one are gone.
    pub oldest: u64,
}

#[derive(Clone, Debug)]
struct Write {
    change: Change,
    /// The number of the invocation in the event log.
    invoked: u64,
    is_refused: bool,
    /// The position that its acknowledgement names.
    position: Option<u64>,
    counts: MessageCounts,
    last_delivery: Option<DeliverySource>,
}

impl Write {
    fn describe(&self) -> Event {
        (self.change.to_string(), self.invoked)
    }

    fn acknowledged_position(&self) -> Option<u64> {
        self.position.filter(|_| self.counts.confirmed > 0)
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
    rules: StreamRules,
    /// The first report of each oldest position.
    compactions: BTreeMap<u64, Compaction>,
    /// The number of the first maintenance command in the event log.
    first_maintenance: Option<u64>,
}

/// Returns the number of [`Place`]s in one position.
const fn stride(rules: StreamRules) -> Place {
    if rules.shares_positions {
        1 << u32::BITS
    } else {
        1
    }
}

#[allow(clippy::missing_errors_doc, reason = "each error is a violation")]
impl FeedHistory {
    /// Returns an empty history.
    pub const fn new(feed: Feed, first_position: u64, rules: StreamRules) -> Self {
        Self {
            feed,
            ids: BTreeMap::new(),
            writes: Vec::new(),
            stream: StreamHistory::new(
                first_position as Place * stride(rules),
                rules.has_duplicates,
            ),
            rules,
            compactions: BTreeMap::new(),
            first_maintenance: None,
        }
    }

    fn place_of(&self, position: u64) -> Place {
        Place::from(position) * stride(self.rules)
    }

    fn position_of(&self, place: Place) -> u64 {
        u64::try_from(place / stride(self.rules)).unwrap_or(u64::MAX)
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
            position: None,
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

    /// Records the position in the reply to a write. It counts once that write is acknowledged.
    pub fn name_position(&mut self, change: &Change, position: u64) {
        if let Some(&id) = self.ids.get(change) {
            self.writes[id].position = Some(position);
        }
    }

    /// Records that a maintenance command starts at `event` of the event log.
    pub fn maintain(&mut self, event: u64) {
        self.first_maintenance.get_or_insert(event);
    }

    /// Records a compaction.
    pub fn compact(&mut self, compaction: Compaction) {
        self.compactions
            .entry(compaction.oldest)
            .or_insert(compaction);
    }

    /// Returns whether a compaction that no promise limits has removed a write that no consumer has seen.
    pub fn has_unchecked_compaction(&self) -> bool {
        let has_promise = self.rules.keeps_newest > 0 || self.rules.keeps_until_maintenance;
        !has_promise
            && self.compactions.keys().next_back().is_some_and(|oldest| {
                let absent = self.stream.absent_from(self.place_of(*oldest));
                self.writes
                    .iter()
                    .zip(absent)
                    .any(|(it, is_absent)| is_absent && it.last_delivery.is_none())
            })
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
    pub fn began_since(&self, change: &Change, event: u64) -> bool {
        self.ids
            .get(change)
            .is_some_and(|id| self.writes[*id].invoked >= event)
    }

    /// Returns whether a write that began at or after `event` is acknowledged.
    pub fn has_acknowledged_since(&self, event: u64) -> bool {
        self.writes
            .iter()
            .rev()
            .take_while(|it| it.invoked >= event)
            .any(|it| it.counts.confirmed > 0)
    }

    /// Returns the positions of the delivered events, in order.
    pub fn positions(&self) -> impl ExactSizeIterator<Item = u64> {
        self.stream.positions().map(|it| self.position_of(it))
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

    /// Checks that `write` can be at `position`, and be the first event after `cursor`. Advances that.
    pub fn place(
        &mut self,
        write: usize,
        cursor: &mut Cursor,
        position: u64,
        source: DeliverySource,
    ) -> CheckResult {
        let from = match cursor.taken {
            Some(taken) => self.place_of(cursor.from - 1) + Place::from(taken),
            None => self.place_of(cursor.from),
        };
        let next = position.saturating_add(1);
        let index = cursor
            .taken
            .filter(|_| next == cursor.from && !source.is_first)
            .unwrap_or(0);
        *cursor = Cursor {
            from: next,
            taken: self.rules.shares_positions.then_some(index + 1),
        };
        let position = self.place_of(position) + Place::from(index);
        self.stream
            .deliver(Delivery {
                write,
                from,
                position,
                source,
            })
            .map_err(|it| self.explain(it))?;
        self.check_position(write)
    }

    /// Checks that the events so far agree with real time, the acknowledgements and the promised retention.
    pub fn check_whole_stream(&self) -> CheckResult {
        self.stream
            .check_real_time()
            .map_err(|it| self.explain(it))?;
        let mut owners = BTreeMap::new();
        for (id, write) in self.writes.iter().enumerate() {
            self.check_position(id)?;
            if !self.rules.shares_positions
                && let Some(position) = write.acknowledged_position()
                && let Some(other) = owners.insert(position, write)
            {
                let reason = stream_position_reused(other.describe(), write.describe(), position);
                return Err(other.missing(WriteFate::Unknown, reason));
            }
        }
        self.compactions
            .values()
            .try_for_each(|it| self.check_compaction(it))
    }

    /// Compares the acknowledged position of a write with the deliveries.
    fn check_position(&self, id: WriteId) -> CheckResult {
        let write = &self.writes[id];
        let Some(acknowledged) = write.acknowledged_position() else {
            return Ok(());
        };
        let start = self.place_of(acknowledged);
        let end = start + stride(self.rules);
        // The delivery with which consumers have read the whole position.
        let (mut read_to, mut proof) = (start, None);
        for event in self.stream.events_from(start) {
            if event.position < end && event.write == id {
                return Ok(());
            }
            if event.from > read_to {
                break;
            }
            read_to = event.position + 1;
            if read_to >= end {
                proof = Some(*event);
                break;
            }
        }
        match (self.stream.first_event_of(id), proof) {
            (Some(event), _) if proof.is_some() || !self.rules.has_duplicates => {
                let position = self.position_of(event.position);
                Err(stream_wrong_position(
                    write.describe(),
                    acknowledged,
                    self.describe(event),
                    position,
                ))
            }
            (None, Some(event)) => {
                let [position, from] = [event.position, event.from].map(|it| self.position_of(it));
                let reason = stream_lost_position(
                    write.describe(),
                    acknowledged,
                    self.describe(event),
                    position,
                    from,
                );
                Err(write.missing(WriteFate::Lost, reason))
            }
            _ => Ok(()),
        }
    }

    fn check_compaction(&self, compaction: &Compaction) -> CheckResult {
        let Compaction {
            node,
            event,
            oldest,
        } = *compaction;
        let is_unasked = self.rules.keeps_until_maintenance
            && self.first_maintenance.is_none_or(|it| it > event);
        let promised = u64::from(self.rules.keeps_newest);
        if !is_unasked && promised == 0 {
            return Ok(());
        }
        let absent = self.stream.absent_from(self.place_of(oldest));
        let earlier = self
            .writes
            .iter()
            .zip(absent)
            .filter(|(it, _)| it.invoked <= event && !it.is_refused);
        let (gone, left): (Vec<_>, Vec<_>) = earlier.partition(|(_, is_absent)| *is_absent);
        let left = left.len() as u64;
        let Some((write, _)) = gone.last().filter(|_| is_unasked || left < promised) else {
            return Ok(());
        };
        let notice = (
            format!("{node} reported all positions below {oldest} as compacted"),
            event,
        );
        let reason = if is_unasked {
            stream_compacted_unasked(notice, write.describe())
        } else {
            stream_compacted_too_much(notice, write.describe(), left, promised)
        };
        Err(write.missing(WriteFate::Lost, reason))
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
        let missing = self.stream.events_from(self.place_of(from)).next();
        missing.map_or(Ok(()), |event| {
            let write = &self.writes[event.write];
            let reason = stream_fell_silent(node, consumer, write.describe(), from);
            Err(write.missing(WriteFate::Late, reason))
        })
    }

    fn describe(&self, delivery: Delivery<DeliverySource>) -> Event {
        delivery
            .source
            .describe(&self.writes[delivery.write].change)
    }

    fn explain(&self, anomaly: Anomaly<DeliverySource>) -> FailureReason {
        let declare = |behaviour: &str, key: &str| {
            format!(
                "if {behaviour}, declare `feeds.{}.{key} = true` in the server file",
                self.feed.name()
            )
        };
        let hint = match anomaly {
        Anomaly::StepBack(it) if it.source.is_first => Some(declare("a reply may begin before that position", "whole-batches")),
        Anomaly::StepBack(it) if it.position + 1 == it.from && self.stream.first_event_of(it.write).is_none() => Some(declare("several events may have one position", "shared-positions")),
        Anomaly::Duplicate(it, other) if self.position_of(it.position) == self.position_of(other.position) => {
            return stream_batch_differs(self.describe(it), self.describe(other), self.position_of(it.position));
        }
        Anomaly::Duplicate(..) if self.feed == Feed::Watch => Some("if the event of a delete has the last value, declare `client.watch.deleted` in the server file".to_owned()),
        Anomaly::Duplicate(..) => Some(declare("a retry may store a write again", "duplicates")),
        _ => None,
    };
        hint.into_iter()
            .fold(self.reason_for(anomaly), FailureReason::with_hint)
    }

    fn reason_for(&self, anomaly: Anomaly<DeliverySource>) -> FailureReason {
        let (sent, at) = (|it| self.describe(it), |place| self.position_of(place));
        let write = |id: WriteId| self.writes[id].describe();
        match anomaly {
            Anomaly::StepBack(it) if it.source.is_first => {
                stream_before_start(sent(it), at(it.position), at(it.from), write(it.write))
            }
            Anomaly::StepBack(it) => {
                stream_step_back(sent(it), at(it.position), at(it.from), write(it.write))
            }
            Anomaly::Duplicate(it, other) => stream_duplicate(
                sent(it),
                at(it.position),
                sent(other),
                at(other.position),
                write(it.write),
            ),
            Anomaly::Conflict(it, other) => {
                // Within a shared position, a skipped event also shifts the next one.
                let is_replaced = !self.rules.shares_positions
                    && it.source.node == other.source.node
                    || self.stream.precedes(other.write, it.write);
                let (fate, text) = if is_replaced {
                    (WriteFate::Lost, "is lost")
                } else {
                    (WriteFate::Unknown, "did not reach every consumer")
                };
                let reason = stream_conflict(
                    sent(it),
                    sent(other),
                    at(it.position),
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
                    at(it.from),
                    kind,
                    write(other.write),
                    at(other.position),
                    sent(other),
                    text.to_owned(),
                );
                self.writes[other.write].missing(fate, reason)
            }
            Anomaly::Reordered(it, other) => stream_reordered(
                sent(it),
                at(it.position),
                write(other.write),
                at(other.position),
            ),
            Anomaly::Lost(it, lost) => {
                let first = at(self.stream.first_position);
                let reason = stream_lost_write(sent(it), at(it.position), first, write(lost));
                self.writes[lost].missing(WriteFate::Lost, reason)
            }
        }
    }
}
