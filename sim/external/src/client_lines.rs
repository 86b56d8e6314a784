//! The client messages of the step protocol, for a runner that carries the lines itself.

use serde::Deserialize;
use serde_json::Value;
use synod_adapter::internal::feed::Feeds;
use synod_adapter::workload::transactions::Level;
use synod_adapter::{Call, ClientReply, Node};

use crate::clients::{Reply, Request};

/// The name of an isolation level, such as `serializable`.
#[derive(Deserialize, Clone, Copy, Debug)]
#[serde(try_from = "String")]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct IsolationLevel(#[cfg_attr(test, schemars(with = "String"))] pub Level);

impl TryFrom<String> for IsolationLevel {
    type Error = String;

    fn try_from(name: String) -> Result<Self, String> {
        Level::named(&name).map(Self).ok_or_else(|| {
            let names = Vec::from_iter(Level::ALL.iter().map(|it| it.name)).join(", ");
            format!("`{name}` is not an isolation level; write one of {names}")
        })
    }
}

/// Returns the body of a request to an engine that has `feeds`.
pub fn request_body(sequence: u64, answered_below: u64, call: &Call, feeds: Feeds) -> Value {
    serde_json::json!(Request::new(sequence, answered_below, call, feeds))
}

/// A body that is not a reply to any request.
#[derive(Debug, thiserror::Error)]
#[error("the body is not a valid reply")]
pub struct InvalidReply;

/// Returns what a client learns from `body`, or `None` if the outcome stays unknown. `replica` resolves
/// a replica's name.
///
/// # Errors
/// Fails if `body` is malformed, or does not fit the request that it names.
pub fn decode_reply(
    body: &Value,
    replica: impl Fn(&str) -> Option<Node>,
) -> Result<Option<ClientReply>, InvalidReply> {
    let reply = Reply::deserialize(body).map_err(|_| InvalidReply)?;
    reply.decode(replica).map_err(|_| InvalidReply)
}
