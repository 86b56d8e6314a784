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

/// Returns a key as text, or `None` if it is not text, as that of a user's own operation.
pub(super) fn key_text(key: &[u8]) -> Option<String> {
    str::from_utf8(key).ok().map(str::to_owned)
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
        let action = |name: &dyn ToString, kind: &str| Self {
            kind: Some(kind.to_owned()),
            ..named(name)
        };
        match event {
            Event::Boot { node, .. }
            | Event::Ready(node)
            | Event::Killed(node)
            | Event::Exited(node)
            | Event::PowerLost(node)
            | Event::Halted { node, .. }
            | Event::Paused(node)
            | Event::Resumed(node)
            | Event::Session { node, .. } => named(node),
            Event::Noted { node, .. } => action(node, NOTE),
            Event::DiskFailed { node, .. } => action(node, "disk-error"),
            Event::Synced { node, .. } => action(node, "sync"),
            Event::NamesSynced { node, .. } => action(node, "sync-directory"),
            Event::Effect { node, kind, .. } => action(node, kind),
            Event::Fact { node, fact } => {
                let (kind, slot, ballot) = tags_of(fact);
                Self {
                    slots: slot.map(|slot| (slot, slot)),
                    ballot,
                    ..action(node, kind)
                }
            }
            Event::Sent { from, to, bytes }
            | Event::Delivered {
                from, to, bytes, ..
            } => Self::of_message([from, to], bytes, reader),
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
                key: key_text(&call.key),
                ..action(client, "asks")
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
                key: key_of(*process).and_then(|key| key_text(&key)),
                slots: slots_of(outcome),
                ..named(client)
            },
            Event::Reread {
                client,
                call,
                outcome,
                ..
            } => Self {
                key: key_text(&call.key),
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
            Event::Fault { stage, .. } => Self {
                kind: Some(stage.name().to_owned()),
                ..Self::default()
            },
            _ => Self::default(),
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

/// Returns the `--kind` value, the slot and the ballot of an instrumentation event.
const fn tags_of(fact: &Fact) -> (&'static str, Option<u64>, Option<BallotPair>) {
    match *fact {
        Fact::Recovered { .. } => ("recovers", None, None),
        Fact::Promised(ballot) => ("promises", None, Some(ballot)),
        Fact::Voted { slot, ballot, .. } => ("votes", Some(slot), Some(ballot)),
        Fact::Campaigned(ballot) => ("campaigns", None, Some(ballot)),
        Fact::Led(ballot) => ("leads", None, Some(ballot)),
        Fact::SteppedDown(ballot) => ("steps-down", None, Some(ballot)),
        Fact::Chosen { slot, .. } => ("learns", Some(slot), None),
        Fact::Decided { below } => ("learns", below.checked_sub(1), None),
        Fact::Applied { slot, .. } => ("applies", Some(slot), None),
        Fact::Installed { below, .. } => ("installs", below.checked_sub(1), None),
        Fact::FellBack => ("falls-back", None, None),
        Fact::Resumed => ("resumes", None, None),
        Fact::FoundDamage(_) => ("finds-damage", None, None),
        Fact::Repairs { .. } => ("repairs", None, None),
        Fact::Repaired { below, ballot } => ("is-repaired", below.checked_sub(1), Some(ballot)),
        Fact::Executed { slot, .. } => ("executes", Some(slot), None),
    }
}

fn slots_of(outcome: &Outcome) -> Option<(u64, u64)> {
    match outcome {
        Outcome::Ok { place, .. } => place.map(|(slot, _)| (slot, slot)),
        Outcome::Fail | Outcome::Unknown => None,
    }
}

/// The kind of the lines about consumers in the event log.
pub const CONSUMER_LINE: &str = "consumer";

/// The name of the fault with which an audit's fork begins in the event log.
pub const FORK: &str = "fork";
