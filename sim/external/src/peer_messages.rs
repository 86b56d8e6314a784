//! Carries the messages between replicas over the simulated network, and labels them for faults and
//! for the event log.
//!
//! A frame has a [`Label`], the JSON body and a checksum. A corrupt frame is dropped, as TCP would.

use std::borrow::Cow;

use serde::Deserialize;
use serde_json::value::RawValue;
use synod_adapter::kit::frame::{Packed, pack, strip_checksum, unpack, with_checksum};
use synod_adapter::process::MessageInfo;
use synod_adapter::{Bytes, Node, Reader};
use xxhash_rust::xxh3::xxh3_64;

use crate::child_error::quoted;
use crate::protocol::parse_body;

/// A message between replicas. It may have any other fields.
#[derive(Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub(crate) struct PeerBody<'a> {
    #[serde(rename = "type", borrow)]
    kind: Cow<'a, str>,
    /// The term or ballot in which the sender leads.
    leads: Option<u64>,
    /// The term or ballot for which the sender asks for votes.
    campaigns: Option<u64>,
}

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
}

/// The frames of an engine with these kinds of message, or with undeclared kinds if empty.
pub(crate) struct PeerFrames(pub &'static [&'static str]);

impl PeerFrames {
    /// Returns the frame of a message from `sender`.
    pub fn encode(&self, sender: Node, body: &RawValue) -> Result<Bytes, String> {
        let fields: PeerBody<'_> = parse_body(body)?;
        let kind = match self.0.iter().position(|kind| *kind == fields.kind) {
            Some(kind) => kind as u64,
            None if self.0.is_empty() => 0,
            None => return Err("its `type` is not among the handshake's `kinds`".to_owned()),
        };
        let (role, term) = match (fields.leads, fields.campaigns) {
            (Some(term), _) => (Role::Leader, term),
            (None, Some(term)) => (Role::Candidate, term),
            (None, None) => (Role::Unknown, 0),
        };
        let mut frame = Vec::with_capacity(body.get().len() + 24);
        let packed = kind | (role as u64) << 8 | u64::from(sender.0) << 16;
        pack(&[packed, term], &[], &mut frame);
        frame.extend_from_slice(body.get().as_bytes());
        Ok(with_checksum(frame).into())
    }
}

/// Returns the body of a frame, or `None` if the frame is corrupt.
pub(crate) fn body(frame: &[u8]) -> Option<&RawValue> {
    serde_json::from_slice(unpack::<2, 0>(strip_checksum(frame)?)?.rest).ok()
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
    let [kind, role, sender, ..] = packed.to_le_bytes();
    Some(Label {
        kind,
        role: *[Role::Unknown, Role::Leader, Role::Candidate].get(usize::from(role))?,
        ballot: (term, sender),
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
    fn a_frame_keeps_the_body_and_shows_its_kind_and_leader_unless_it_is_corrupt() {
        let frames = PeerFrames(&["vote", "accept"]);
        let encode = |text: &str| frames.encode(Node(2), serde_json::from_str(text).unwrap());
        let text = r#"{"type": "accept", "leads": 7, "x": 1.10}"#;
        let frame = encode(text).unwrap();
        assert_eq!(body(&frame).unwrap().get(), text);
        assert_eq!(frames.kind_of(&frame), Some("accept"));
        assert_eq!(ballot_as(Role::Leader, &frame), Some((7, 2)));
        assert_eq!(ballot_as(Role::Candidate, &frame), None);
        assert!(body(&frame[1..]).is_none());
        assert!(
            encode(r#"{"type": "other"}"#)
                .unwrap_err()
                .contains("`kinds`")
        );
    }
}
