//! The keys with which a server file reads a watch, a log or a queue.

use serde::Deserialize;

use super::{Pattern, Placed, Template};

/// The request of a consumer, and the events in its reply. The reply is one JSON document, a stream of them, or
/// server-sent events. Patterns see the status code, a space and one document.
#[derive(Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(
    deny_unknown_fields,
    rename_all = "kebab-case",
    expecting = "a table with `request` and `value`"
)]
pub(crate) struct ConsumerRules {
    /// An HTTP method and a path. `{position}` is the first position that is wanted, and `{after}` is one less.
    pub request: Template,
    /// The body of the request.
    pub body: Option<Template>,
    /// The JSON pointer of an event or a list of events. A document without it has none. By default, the whole document.
    pub events: Option<Placed<String>>,
    /// In `watch` and `fetch`, the JSON pointer of the position in an event.
    pub position: Option<Placed<String>>,
    /// In `watch`, the JSON pointer of the key in an event.
    pub key: Option<Placed<String>>,
    /// The JSON pointer of the value in an event. A watch's event without a value is a delete.
    pub value: Placed<String>,
    /// In `dequeue`, the JSON pointer of a message's `{receipt}`.
    pub receipt: Option<Placed<String>>,
    /// The position from which a new consumer reads everything. By default, 1.
    pub first_position: Option<u64>,
    /// Documents which say that the position was compacted. A group may capture the oldest position that is left.
    pub compacted: Option<Pattern>,
    /// Further documents that have no events, such as a heartbeat, or an error status for an empty queue.
    pub empty: Option<Pattern>,
}
