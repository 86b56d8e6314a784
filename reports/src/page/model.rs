//! The data of an HTML report, for a simulated run or a recorded history.
//!
//! Event numbers give the total order of a run. Times are nanoseconds since its start. Messages and
//! replica events are numerous, so they are serialised as arrays without field names.

use serde::{Deserialize, Serialize};

use crate::latency::LatencyPercentiles;

/// The position of an event in a run.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default, Serialize, Deserialize)]
#[serde(from = "(u64, u64)", into = "(u64, u64)")]
pub struct EventPosition {
    /// The event's number.
    pub number: u64,
    /// Nanoseconds since the beginning of the run.
    pub time: u64,
}

impl From<(u64, u64)> for EventPosition {
    fn from((number, time): (u64, u64)) -> Self {
        Self { number, time }
    }
}

impl From<EventPosition> for (u64, u64) {
    fn from(at: EventPosition) -> Self {
        (at.number, at.time)
    }
}

/// The contents of an HTML report.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Page {
    /// The scenario and seed, or the name of the history file.
    pub title: String,
    /// The name of the verdict.
    pub verdict: String,
    /// Whether the verdict is a failure.
    pub failed: bool,
    /// The check that failed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub check: Option<String>,
    /// The failure message.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,
    /// The command that replays the run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reproduce: Option<String>,
    /// The relative URL of the sweep's overview.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub overview: Option<String>,
    /// Names and formatted values for the report's header.
    pub figures: Vec<(String, String)>,
    /// The replicas, followed by the clients.
    pub lanes: Vec<Lane>,
    /// The names of message types and event kinds.
    pub kinds: Vec<String>,
    /// The formatted ballots.
    pub ballots: Vec<String>,
    /// The last event of the run.
    pub end: EventPosition,
    /// The event at which the report opens: the violation or, for a liveness failure, the last
    /// progress (see [`Page::set_stall`]).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub violation: Option<EventPosition>,
    /// The leaderships, downtimes, faults and [bands](Page::add_band) of the whole run.
    pub spans: Vec<Span>,
    /// The number of spans omitted to limit the report's size.
    pub spans_left_out: u64,
    /// The part of the run whose individual events are included.
    pub window: Window,
    /// The state of each replica at the start of the window.
    pub states: Vec<Vec<StateChange>>,
    /// The names of the fields of a replica's state.
    pub aspects: Vec<String>,
    /// The messages in the window, in send order.
    pub messages: Vec<Message>,
    /// The replica events and faults in the window.
    pub happenings: Vec<ReportEvent>,
    /// The client operations that overlap the window, in call order.
    pub operations: Vec<Operation>,
    /// The number of omitted operations of the history.
    pub operations_left_out: u64,
    /// The counterexample, if the history is not linearizable.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub explanation: Option<Explanation>,
    /// Latency percentiles, each with a label such as the operation's kind.
    pub waits: Vec<(String, LatencyPercentiles)>,
    /// Pairs of an event number and the probability (0 to 1) that a re-run from that event fails.
    pub bake_in: Vec<(u64, f64)>,
}

/// A horizontal line of the diagram: one replica, client or process.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Lane {
    /// The label, such as `r1`, `c2` or `process 3`.
    pub name: String,
    /// Whether the lane is a replica or a client.
    pub sort: LaneKind,
}

/// The type of a [`Lane`].
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum LaneKind {
    /// A replica.
    #[default]
    Replica,
    /// A client, or a process of a history.
    Client,
}

/// An interval of a run, such as a leadership or a fault.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Span {
    /// The type of the span.
    pub sort: SpanKind,
    /// The ballot, the cause of a downtime, the purpose of a copy, or the fault's description, which starts with
    /// its kind.
    pub name: String,
    /// The first event.
    pub from: EventPosition,
    /// The last event.
    pub to: EventPosition,
    /// The affected lanes, as indices into [`Page::lanes`]. Empty means all replicas.
    pub lanes: Vec<u16>,
}

/// The type of a [`Span`].
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum SpanKind {
    /// A replica is leader.
    Leads,
    /// A replica is a candidate.
    Campaigns,
    /// A fault is active.
    Fault,
    /// A replica is down.
    Down,
    /// A replica is paused.
    Paused,
    /// The events happen only in a copy of the run.
    Copy,
}

/// The part of a run whose individual events are in the report.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Window {
    /// The first event.
    pub from: EventPosition,
    /// The last event.
    pub to: EventPosition,
    /// The number of omitted events before the window.
    pub before: u64,
    /// The number of omitted events after the window.
    pub behind: u64,
}

/// A message and its deliveries.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(from = "MessageRow", into = "MessageRow")]
pub struct Message {
    /// The sender, as an index into [`Page::lanes`].
    pub from: u16,
    /// The receiver, as an index into [`Page::lanes`].
    pub to: u16,
    /// The message type, as an index into [`Page::kinds`].
    pub kind: u16,
    /// The send event, or `None` if the send precedes the window.
    pub sent: Option<EventPosition>,
    /// The delivery of each copy.
    pub delivered: Vec<EventPosition>,
    /// The reason why there is none.
    pub fate: Option<UndeliveredFate>,
    /// The line of the send in the event log. Only a message near the violation has it.
    pub text: Option<String>,
    /// The first and the last slot in the message, inclusive.
    pub slots: Option<(u64, u64)>,
    /// The message's ballot, as an index into [`Page::ballots`].
    pub ballot: Option<u32>,
}

/// The reason why a message has not arrived.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum UndeliveredFate {
    /// A fault has dropped it.
    Lost,
    /// It was in flight at the last event.
    InFlight,
    /// It was in flight when an audit copied the run, and did not reach its receiver in the copy.
    InFlightAtAudit,
    /// Its receiver was down, or its link session had ended.
    Discarded,
}

type MessageRow = (
    u16,
    u16,
    u16,
    Option<EventPosition>,
    Vec<EventPosition>,
    Option<(u64, u64)>,
    Option<u32>,
    Option<UndeliveredFate>,
    Option<String>,
);

impl From<MessageRow> for Message {
    fn from((from, to, kind, sent, delivered, slots, ballot, fate, text): MessageRow) -> Self {
        Self {
            from,
            to,
            kind,
            sent,
            delivered,
            slots,
            ballot,
            fate,
            text,
        }
    }
}

impl From<Message> for MessageRow {
    fn from(it: Message) -> Self {
        (
            it.from,
            it.to,
            it.kind,
            it.sent,
            it.delivered,
            it.slots,
            it.ballot,
            it.fate,
            it.text,
        )
    }
}

/// A new value for one field of a replica's state. The number indexes [`Page::aspects`].
pub type StateChange = (u16, String);

/// An event other than a send or a delivery: a replica event or a fault.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(from = "ReportEventRow", into = "ReportEventRow")]
pub struct ReportEvent {
    /// The event's number and time.
    pub at: EventPosition,
    /// The replica's lane, or `None` for an event of the whole cluster.
    pub lane: Option<u16>,
    /// The event's kind, as an index into [`Page::kinds`].
    pub kind: u16,
    /// The slot that the event concerns.
    pub slot: Option<u64>,
    /// The event's description, without the replica's name.
    pub text: String,
    /// The changes that the event makes to the replica's state.
    pub changes: Vec<StateChange>,
}

type ReportEventRow = (
    EventPosition,
    Option<u16>,
    u16,
    Option<u64>,
    String,
    Vec<StateChange>,
);

impl From<ReportEventRow> for ReportEvent {
    fn from((at, lane, kind, slot, text, changes): ReportEventRow) -> Self {
        Self {
            at,
            lane,
            kind,
            slot,
            text,
            changes,
        }
    }
}

impl From<ReportEvent> for ReportEventRow {
    fn from(it: ReportEvent) -> Self {
        (it.at, it.lane, it.kind, it.slot, it.text, it.changes)
    }
}

/// The outcome of an operation, as far as its client knows.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum OperationOutcome {
    /// The operation was executed and answered.
    #[default]
    Ok,
    /// The operation had no effect.
    Fail,
    /// The operation may or may not have taken effect (Jepsen's `info`).
    Unknown,
}

/// A client operation.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Operation {
    /// The operation's index in the history. An [`Explanation`] refers to operations by this index.
    pub id: u32,
    /// The client, as an index into [`Page::lanes`].
    pub lane: u16,
    /// The process number in the history.
    pub process: i64,
    /// The key, if the model has keys.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub key: Option<String>,
    /// The operation and its result, as text.
    pub text: String,
    /// The invocation.
    pub call: EventPosition,
    /// The completion, or `None` if there was none.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub ret: Option<EventPosition>,
    /// The outcome.
    pub fate: OperationOutcome,
    /// The log slot at which the operation was executed.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub slot: Option<u64>,
}

/// The counterexample of a non-linearizable history. Operations are [`Operation::id`] values.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Explanation {
    /// The operation that cannot be linearized.
    pub operation: u32,
    /// The longest partial linearization of the earlier events.
    pub order: Vec<u32>,
    /// The number of operations omitted from the start of `order`.
    pub order_left_out: u64,
    /// The operations whose results contradict each other.
    pub guilty: Vec<u32>,
    /// The whole counterexample as text.
    pub text: String,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::text::tests::assert_contains;

    #[test]
    fn array_rows_round_trip() {
        let at = |number| EventPosition {
            number,
            time: number * 10,
        };
        let page = Page {
            messages: vec![Message {
                fate: None,
                text: None,
                from: 1,
                to: 2,
                kind: 3,
                sent: Some(at(4)),
                delivered: vec![at(5), at(9)],
                slots: Some((6, 7)),
                ballot: Some(0),
            }],
            happenings: vec![ReportEvent {
                at: at(8),
                lane: Some(1),
                kind: 2,
                slot: None,
                text: "accepts".to_owned(),
                changes: vec![(0, "up".to_owned())],
            }],
            ..Page::default()
        };
        let json = serde_json::to_string(&page).expect("plain data");
        assert_contains(&json, "[1,2,3,[4,40],[[5,50],[9,90]],[6,7],0,null,null]");
        let back: Page = serde_json::from_str(&json).expect("the JSON is valid");
        assert_eq!(back, page);
    }
}
