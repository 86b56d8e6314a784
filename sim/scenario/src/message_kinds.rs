//! Selections of message kinds: `"accept"`, `["promise", "accepted"]`, `"any"`, or a pick of these.
//! `spelling` checks that the kinds exist.

use std::fmt;

use serde::de::value::{MapAccessDeserializer, SeqAccessDeserializer};
use serde::de::{Deserialize, Deserializer, Error, MapAccess, SeqAccess, Visitor};

use crate::units::Diagnostic;
use crate::value::Picks;

/// The word that selects every message kind.
pub const ANY: &str = "any";

/// The role of a request for votes.
pub const FROM_CANDIDATE: &str = "from-candidate";
/// The role of a message to a replica that has recently asked for votes, and does not lead yet.
pub const TO_CANDIDATE: &str = "to-candidate";
/// The role of a leader's messages in its first two heartbeat intervals.
pub const FROM_NEW_LEADER: &str = "from-new-leader";
/// The role of the messages to a leader in that time.
pub const TO_NEW_LEADER: &str = "to-new-leader";

/// The roles of a message in an election. They select messages like kinds, in any engine with a leader.
pub const ROLES: [&str; 4] = [FROM_CANDIDATE, TO_CANDIDATE, FROM_NEW_LEADER, TO_NEW_LEADER];

/// The reply that acknowledges a write to a client. Only a trigger can select it.
pub const WRITE_ACK: &str = "write-ack";

/// Returns whether `selected` names one of `roles`.
#[inline]
pub fn includes_role(selected: &[String], roles: &[&str]) -> bool {
    selected.iter().any(|name| roles.contains(&name.as_str()))
}

/// Returns whether `selected` includes a message's kind. An empty list includes every message, and
/// `kind` is then not called.
pub fn includes_kind(selected: &[String], kind: impl FnOnce() -> Option<&'static str>) -> bool {
    selected.is_empty() || kind().is_some_and(|kind| selected.iter().any(|name| name == kind))
}

/// The options of a pick of message kinds. Each option is a list of kinds, which is empty for
/// `"any"`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct MessageKinds(pub Vec<Vec<String>>);

impl Default for MessageKinds {
    fn default() -> Self {
        Self(vec![Vec::new()])
    }
}

impl<'de> Deserialize<'de> for MessageKinds {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Reader;

        impl<'de> Visitor<'de> for Reader {
            type Value = MessageKinds;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(
                    "message kinds such as \"accept\", [\"prepare\", \"accept\"] or \"any\"",
                )
            }

            fn visit_str<E: Error>(self, text: &str) -> Result<MessageKinds, E> {
                let named = (text != ANY).then(|| text.to_owned());
                Ok(MessageKinds(vec![named.into_iter().collect()]))
            }

            fn visit_seq<A: SeqAccess<'de>>(self, seq: A) -> Result<MessageKinds, A::Error> {
                let names = Vec::<String>::deserialize(SeqAccessDeserializer::new(seq))?;
                if names.is_empty() {
                    let help = "name a message kind, or write \"any\"";
                    return Err(A::Error::custom(Diagnostic::new(
                        "the list of message kinds is empty",
                        "empty list",
                        help,
                    )));
                }
                Ok(MessageKinds(vec![names]))
            }

            fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<MessageKinds, A::Error> {
                let picks = Picks::<MessageKinds>::deserialize(MapAccessDeserializer::new(map))?
                    .into_options::<A::Error>()?;
                Ok(MessageKinds(
                    picks.into_iter().flat_map(|pick| pick.0).collect(),
                ))
            }
        }

        deserializer.deserialize_any(Reader)
    }
}
