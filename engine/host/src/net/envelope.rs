//! The frames between a client and a node, after the handshake.
//!
//! | first byte | content |
//! |---|---|
//! | 0 | A request or a reply of the engine. |
//! | 1 | A session's token (16 bytes), and then a write in that session or the reply that opens it. |
//! | 2 | A [`Notice`] from the node, in JSON. |

use serde::{Deserialize, Serialize};

use super::frames;
use super::handshake::{Members, Refusal};

/// The proof that a client has opened a session.
pub(crate) type Token = [u8; 16];

/// The bytes that an envelope and the engine's frame add to an operation, at most.
pub(crate) const OVERHEAD_BYTES: usize = 256;

/// A message from the host, and not from its engine.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Notice {
    /// The members have changed.
    Members(Members),
    /// The node closes the connection.
    Refused(Refusal),
    /// The session has this token from now on, because the cluster's secret is being replaced.
    Token { session: u64, token: Token },
    /// The node's `Busy` for this write was for lack of disk space.
    NoSpace { session: u64, sequence: u64 },
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Envelope<'a> {
    Engine(Option<Token>, &'a [u8]),
    Notice(Notice),
}

impl<'a> Envelope<'a> {
    pub(crate) fn parse(frame: &'a [u8]) -> Option<Self> {
        match frame.split_first()? {
            (0, rest) => Some(Self::Engine(None, rest)),
            (1, rest) => rest
                .split_first_chunk()
                .map(|(token, rest)| Self::Engine(Some(*token), rest)),
            (2, rest) => serde_json::from_slice(rest).ok().map(Self::Notice),
            _ => None,
        }
    }

    /// Appends the envelope as a frame.
    pub(crate) fn put(&self, out: &mut Vec<u8>) {
        match self {
            Self::Engine(None, frame) => frames::put(out, &[&[0], frame]),
            Self::Engine(Some(token), frame) => frames::put(out, &[&[1], token, frame]),
            Self::Notice(notice) => frames::put(out, &[&[2], &frames::json(notice)]),
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn what_parses_encodes_to_the_same_bytes(kind in 0u8..4, rest in prop::collection::vec(any::<u8>(), 0..40)) {
            let frame = [&[kind], &rest[..]].concat();
            let parsed = Envelope::parse(&frame);
            prop_assert_eq!(parsed.is_some(), kind == 0 || (kind == 1 && rest.len() >= 16));
            let mut again = Vec::new();
            parsed.iter().for_each(|envelope| envelope.put(&mut again));
            prop_assert!(again.is_empty() || again[4..] == frame);
        }
    }
}
