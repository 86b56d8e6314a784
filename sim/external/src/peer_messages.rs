//! Carries the messages between replicas over the simulated network, and labels them for faults and
//! for the event log.
//!
//! A frame has a [`Label`], the JSON body and a checksum. A corrupt frame is dropped, as TCP would.

use std::borrow::Cow;

use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::value::RawValue;
use synod_adapter::kit::frame::{Packed, pack, strip_checksum, unpack, with_checksum};
use synod_adapter::process::MessageInfo;
use synod_adapter::{Bytes, Client, Node, Reader};
use xxhash_rust::xxh3::xxh3_64;

use crate::child_error::{ProtocolError, quoted};
use crate::protocol::parse_body;

/// A message between replicas. It may have any other fields.
#[derive(Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub(crate) struct PeerBody<'a> {
    /// Required if the handshake declares `kinds`.
    #[serde(rename = "type", borrow, default)]
    kind: Cow<'a, str>,
    /// The term or ballot in which the sender leads.
    leads: Option<u64>,
    /// The term or ballot for which the sender asks for votes.
    campaigns: Option<u64>,
    #[cfg_attr(test, schemars(skip))]
    msg_id: Option<IgnoredAny>,
    #[cfg_attr(test, schemars(skip))]
    answered_below: Option<IgnoredAny>,
}

impl PeerBody<'_> {
    /// Whether this is a client's request: it either keeps its `client` as `src`, or has a field
    /// that shows the body to be a copy.
    fn is_request(&self, client: Option<Client>) -> bool {
        REQUEST_TYPES.contains(&&*self.kind)
            && self.msg_id.is_some()
            && (client.is_some() || self.answered_below.is_some())
    }
}

const REQUEST_TYPES: [&str; 5] = ["read", "write", "append", "cas", "delete"];

/// The kind of a forwarded request whose `type` is not among the declared kinds.
const UNDECLARED_KIND: u8 = u8::MAX;

/// What a message shows about its sender.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Role {
    Unknown,
    Leader,
    Candidate,
}

/// The start of a frame.
struct Label {
    /// The index of the message's kind, if the engine declares kinds.
    kind: u8,
    role: Role,
    ballot: (u64, u8),
    is_request: bool,
    /// The client that the receiver sees as `src`.
    client: Option<Client>,
}

/// The frames of an engine with these kinds of message, or with undeclared kinds if empty.
pub(crate) struct PeerFrames(pub &'static [&'static str]);

impl PeerFrames {
    /// Returns the frame of a message from `sender`, whose `src` may name a `client`.
    pub fn encode(
        &self,
        sender: Node,
        client: Option<Client>,
        body: &RawValue,
    ) -> Result<Bytes, ProtocolError> {
        let fields: PeerBody<'_> = parse_body(body)?;
        let is_request = fields.is_request(client);
        let kind = match self.0.iter().position(|kind| *kind == fields.kind) {
            Some(kind) => kind as u64,
            None if self.0.is_empty() => 0,
            None if is_request => UNDECLARED_KIND.into(),
            None => return Err(ProtocolError::UndeclaredKind),
        };
        let (role, term) = match (fields.leads, fields.campaigns) {
            (Some(term), _) => (Role::Leader, term),
            (None, Some(term)) => (Role::Candidate, term),
            (None, None) => (Role::Unknown, 0),
        };
        let mut frame = Vec::with_capacity(body.get().len() + 24);
        let client = client
            .filter(|_| is_request)
            .map_or(0, |it| u64::from(it.0) + 1);
        let packed = kind
            | (role as u64) << 8
            | u64::from(sender.0) << 16
            | u64::from(is_request) << 24
            | client << 32;
        pack(&[packed, term], &[], &mut frame);
        frame.extend_from_slice(body.get().as_bytes());
        Ok(with_checksum(frame).into())
    }
}

/// Returns the body of a frame, or `None` if the frame is corrupt.
pub(crate) fn body(frame: &[u8]) -> Option<&RawValue> {
    serde_json::from_slice(unpack::<2, 0>(strip_checksum(frame)?)?.rest).ok()
}

/// Returns the client in whose name the frame forwards a request.
pub(crate) fn client(frame: &[u8]) -> Option<Client> {
    label(frame)?.client
}

/// Returns the sender's ballot, if the frame shows the sender in `role`.
pub(crate) fn ballot_as(role: Role, frame: &[u8]) -> Option<(u64, u8)> {
    let label = label(frame)?;
    (label.role == role).then_some(label.ballot)
}

fn label(frame: &[u8]) -> Option<Label> {
    let Packed {
        words: [packed, term],
        ..
    } = unpack::<2, 0>(frame)?;
    let [kind, role, sender, is_request, low, high, ..] = packed.to_le_bytes();
    Some(Label {
        kind,
        role: *[Role::Unknown, Role::Leader, Role::Candidate].get(usize::from(role))?,
        ballot: (term, sender),
        is_request: is_request != 0,
        client: u16::from_le_bytes([low, high]).checked_sub(1).map(Client),
    })
}

impl Reader for PeerFrames {
    fn describe(&self, frame: &[u8]) -> Option<MessageInfo> {
        let label = label(strip_checksum(frame)?)?;
        Some(MessageInfo {
            kind: self.0.get(usize::from(label.kind)).unwrap_or(&"message"),
            ballot: (label.role != Role::Unknown).then_some(label.ballot),
            ..MessageInfo::default()
        })
    }

    fn content(&self, frame: &[u8]) -> Option<String> {
        let body = body(frame)?.get();
        let shown = quoted(body);
        // The hash tells two long messages apart.
        Some(if shown == body {
            shown
        } else {
            format!("{shown} (hash {:016x})", xxh3_64(body.as_bytes()))
        })
    }

    fn forwards_request(&self, frame: &[u8]) -> bool {
        label(frame).is_some_and(|label| label.is_request)
    }

    fn kinds(&self) -> &'static [&'static str] {
        self.0
    }

    fn kind(&self, frame: &[u8]) -> Option<usize> {
        Some(usize::from(label(frame)?.kind)).filter(|kind| *kind < self.0.len())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_forwarded_request_keeps_its_client() {
        let (frames, c1) = (PeerFrames(&[]), Some(Client(0)));
        for (src, text, expected) in [
            (c1, r#"{"type":"cas","msg_id":4}"#, (true, c1)),
            (
                None,
                r#"{"type":"cas","msg_id":1,"answered_below":0}"#,
                (true, None),
            ),
            (None, r#"{"type":"write","msg_id":1}"#, (false, None)),
            (c1, r#"{"type":"vote","msg_id":1}"#, (false, None)),
            (None, "{}", (false, None)),
        ] {
            let frame = frames
                .encode(Node(2), src, serde_json::from_str(text).unwrap())
                .unwrap();
            assert_eq!(
                (frames.forwards_request(&frame), client(&frame)),
                expected,
                "{text}"
            );
        }
    }

    #[test]
    fn a_frame_keeps_the_body_and_shows_its_kind_and_leader_unless_it_is_corrupt() {
        let frames = PeerFrames(&["vote", "accept"]);
        let encode = |text: &str| frames.encode(Node(2), None, serde_json::from_str(text).unwrap());
        let text = r#"{"type": "accept", "leads": 7, "x": 1.10}"#;
        let frame = encode(text).unwrap();
        assert_eq!(body(&frame).unwrap().get(), text);
        assert_eq!(frames.kind_of(&frame), Some("accept"));
        assert_eq!(ballot_as(Role::Leader, &frame), Some((7, 2)));
        assert_eq!(ballot_as(Role::Candidate, &frame), None);
        assert!(body(&frame[1..]).is_none());
        let undeclared = encode(r#"{"type": "other"}"#);
        assert!(matches!(undeclared, Err(ProtocolError::UndeclaredKind)));
    }
}
