//! The tags by which event log lines are filtered: `--slot`, `--key`, `--node` and `--kind`.

use serde::{Deserialize, Serialize};
use synod_adapter::fact::{BallotPair, Fact};
use synod_adapter::ids::Endpoint;
use synod_adapter::process::{Claim, Reader};
use synod_linearizability::history::operation::Text;

use crate::trace::event::{Event, Outcome};

/// The kind of a line that holds a replica's own log output.
pub const NOTE: &str = "note";

/// The filter tags of one event log line.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct LineTags {
    /// The names of the replicas and clients involved. A message has its sender, then its receiver.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub nodes: Vec<String>,
    /// The first and the last slot involved, inclusive.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub slots: Option<(u64, u64)>,
    /// The ballot of a message or an instrumentation event.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ballot: Option<BallotPair>,
    /// The hash of the value that a message proposes.
    #[serde(skip)]
    pub value: Option<u64>,
    /// The key of an operation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
    /// The value for `--kind`: the type of a message, the stage or cause of a fault, or the action
    /// of a replica or client.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kind: Option<String>,
}

impl LineTags {
    /// Returns the tags of `event`. `key_of` maps a process to the key of its latest operation.
    pub fn of(
        event: &Event<'_>,
        reader: Option<&'static dyn Reader>,
        key_of: impl Fn(u32) -> Option<Text>,
    ) -> Self {
        let named = |name: &dyn ToString| Self {
            nodes: vec![name.to_string()],
            ..Self::default()
        };
        match event {
            Event::Boot { node, .. }
            | Event::Ready(node)
            | Event::Killed(node)
            | Event::PowerLost(node)
            | Event::Halted { node, .. }
            | Event::Paused(node)
            | Event::Resumed(node)
            | Event::Session { node, .. } => named(node),
            Event::Noted { node, .. } => Self {
                kind: Some(NOTE.to_owned()),
                ..named(node)
            },
            Event::DiskFailed { node, .. } => Self {
                kind: Some("disk-error".to_owned()),
                ..named(node)
            },
            Event::Synced { node, .. } => Self {
                kind: Some("sync".to_owned()),
                ..named(node)
            },
            Event::NamesSynced { node, .. } => Self {
                kind: Some("sync-directory".to_owned()),
                ..named(node)
            },
            Event::Fact { node, fact } => Self {
                slots: slot_of(fact).map(|slot| (slot, slot)),
                ballot: ballot_of(fact),
                kind: Some(kind_of(fact).to_owned()),
                ..named(node)
            },
            Event::Sent { from, to, bytes } | Event::Delivered { from, to, bytes } => {
                Self::of_message([from, to], bytes, reader)
            }
            Event::Befell {
                why,
                from,
                to,
                bytes,
                ..
            } => Self {
                kind: Some((*why).to_owned()),
                ..Self::of_message([from, to], bytes, reader)
            },
            Event::Invoked { client, call, .. } => Self {
                key: Some(text(&call.key)),
                kind: Some("asks".to_owned()),
                ..named(client)
            },
            Event::Returned {
                process,
                client,
                outcome,
            }
            | Event::Learned {
                process,
                client,
                outcome,
            } => Self {
                key: key_of(*process).as_ref().map(text),
                slots: slots_of(outcome),
                ..named(client)
            },
            Event::Reread {
                client,
                call,
                outcome,
                ..
            } => Self {
                key: Some(text(&call.key)),
                slots: slots_of(outcome),
                ..named(client)
            },
            Event::Answered {
                client, outcome, ..
            } => Self {
                slots: slots_of(outcome),
                ..named(client)
            },
            Event::SessionGone { client, .. } => named(client),
            Event::Fault { kind, .. } => Self {
                kind: Some((*kind).to_owned()),
                ..Self::default()
            },
            Event::Effect { node, kind, .. } => Self {
                kind: Some((*kind).to_owned()),
                ..named(node)
            },
            Event::Contacts(_) | Event::Lull => Self::default(),
        }
    }

    fn of_message(ends: [&Endpoint; 2], bytes: &[u8], reader: Option<&'static dyn Reader>) -> Self {
        let described = reader.and_then(|reader| reader.describe(bytes));
        let slots = described.as_ref().and_then(|message| match &message.claim {
            Claim::Votes(_, slots) => Some((*slots.iter().min()?, *slots.iter().max()?)),
            // A promise also covers the slots for which it reports no accept.
            Claim::Promise(promise) => {
                let last = promise.next.map_or(u64::MAX, |next| next.saturating_sub(1));
                Some((promise.from, last))
            }
            _ => message.slot.map(|slot| (slot, slot)),
        });
        let value = described.as_ref().and_then(|message| match message.claim {
            Claim::Proposal { value, .. } => Some(value),
            _ => None,
        });
        Self {
            value,
            nodes: ends.map(ToString::to_string).to_vec(),
            slots,
            ballot: described.as_ref().and_then(|message| message.ballot),
            key: None,
            kind: described.map(|message| message.kind.to_owned()),
        }
    }
}

fn text(bytes: &Text) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

fn slot_of(fact: &Fact) -> Option<u64> {
    match *fact {
        Fact::Voted { slot, .. }
        | Fact::Chosen { slot, .. }
        | Fact::Applied { slot, .. }
        | Fact::Executed { slot, .. } => Some(slot),
        Fact::Decided { below } | Fact::Installed { below, .. } | Fact::Repaired { below, .. } => {
            below.checked_sub(1)
        }
        Fact::Recovered { .. }
        | Fact::FellBack
        | Fact::Resumed
        | Fact::FoundDamage(_)
        | Fact::Repairs { .. }
        | Fact::Promised(_)
        | Fact::Campaigned(_)
        | Fact::Led(_)
        | Fact::SteppedDown(_) => None,
    }
}

/// Returns the `--kind` value of an instrumentation event.
const fn kind_of(fact: &Fact) -> &'static str {
    match fact {
        Fact::Recovered { .. } => "recovers",
        Fact::Promised(_) => "promises",
        Fact::Voted { .. } => "votes",
        Fact::Campaigned(_) => "campaigns",
        Fact::Led(_) => "leads",
        Fact::SteppedDown(_) => "steps-down",
        Fact::Chosen { .. } | Fact::Decided { .. } => "learns",
        Fact::Applied { .. } => "applies",
        Fact::Installed { .. } => "installs",
        Fact::FellBack => "falls-back",
        Fact::Resumed => "resumes",
        Fact::FoundDamage(_) => "finds-damage",
        Fact::Repairs { .. } => "repairs",
        Fact::Repaired { .. } => "is-repaired",
        Fact::Executed { .. } => "executes",
    }
}

const fn ballot_of(fact: &Fact) -> Option<BallotPair> {
    match *fact {
        Fact::Voted { ballot, .. }
        | Fact::Promised(ballot)
        | Fact::Campaigned(ballot)
        | Fact::Led(ballot)
        | Fact::SteppedDown(ballot)
        | Fact::Repaired { ballot, .. } => Some(ballot),
        Fact::Recovered { .. }
        | Fact::FellBack
        | Fact::Resumed
        | Fact::FoundDamage(_)
        | Fact::Repairs { .. }
        | Fact::Chosen { .. }
        | Fact::Decided { .. }
        | Fact::Applied { .. }
        | Fact::Installed { .. }
        | Fact::Executed { .. } => None,
    }
}

fn slots_of(outcome: &Outcome) -> Option<(u64, u64)> {
    match outcome {
        Outcome::Ok { place, .. } => place.map(|(slot, _)| (slot, slot)),
        Outcome::Fail | Outcome::Unknown => None,
    }
}
