//! The messages of consumers, as JSON bodies of the step protocol. Its schema has these doc comments.

use serde::{Deserialize, Serialize};

/// A request from a consumer.
#[derive(Serialize, Deserialize, Clone, Debug)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct ConsumerRequest {
    /// Increases with each request.
    pub msg_id: u64,
    /// The operation.
    #[serde(flatten)]
    pub operation: ConsumerOperation,
}

/// An operation of a consumer.
#[derive(Serialize, Deserialize, Clone, Debug)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(tag = "type", rename_all = "snake_case")]
#[allow(missing_docs, reason = "each variant documents its fields")]
pub enum ConsumerOperation {
    /// Asks for the changes of the keys that start with `prefix`, at or after `position`.
    Watch { prefix: String, position: u64 },
    /// Asks for the entries of the log at or after `position`.
    Fetch { position: u64 },
    /// Asks for messages of the queue.
    Dequeue,
    /// Removes the message that was delivered with `receipt`.
    Ack { receipt: String },
    /// The consumer has closed its connection. It needs no reply.
    Cancel,
    /// The consumer stops reading replies. A replica may ignore this.
    Pause,
    /// The consumer reads replies again. A replica may ignore this.
    Resume,
}

/// A reply to a consumer.
#[derive(Serialize, Deserialize, Clone, Default, Debug)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct ConsumerReply {
    /// The request's type followed by `_ok`. After `error`, the consumer tries another replica.
    #[serde(rename = "type")]
    pub kind: String,
    /// The `msg_id` of the request.
    pub in_reply_to: u64,
    /// The next events or messages.
    #[serde(default)]
    pub events: Vec<FeedEvent>,
    /// Whether further replies to this `watch` or `fetch` follow. Otherwise the consumer asks again.
    #[serde(default)]
    pub more: bool,
    /// The oldest position that is left, if the consumer's position was compacted. This ends the request.
    pub compacted: Option<u64>,
}

/// A change of a key, an entry of a log, or a message of a queue.
#[derive(Serialize, Deserialize, Clone, Default, Debug)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, deny_unknown_fields)]
pub struct FeedEvent {
    /// In a watch or a log, a number that increases along it, and is the same at all replicas.
    pub position: u64,
    /// In a watch, the key.
    pub key: String,
    /// The value. Null stands for a deleted key, and for a log entry that no client has written.
    pub value: Option<String>,
    /// In a queue, the argument of the `ack` for this delivery.
    pub receipt: String,
}
