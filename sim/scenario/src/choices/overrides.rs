//! Overrides: individual decisions that a scenario fixes instead of leaving them to the seed.
//!
//! An override names its target in protocol terms, such as the second `accept` from r1 to r2, and
//! not by an event or draw number. It therefore keeps its meaning when the plan or the engine
//! changes.

use std::fmt;

use serde::Deserialize;
use synod_adapter::ids::{Endpoint, Node};
use synod_adapter::time::Span;

/// A fixed outcome for one message or disk operation.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Override {
    /// Fixes how the network treats a message.
    Message(MessageSelector, MessageOverride),
    /// Fixes how a disk treats an operation.
    Disk(DiskOpSelector, DiskOverride),
}

impl Override {
    /// Returns whether both overrides have an identical target description.
    pub(crate) fn has_same_target(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Message(one, _), Self::Message(other, _)) => one == other,
            (Self::Disk(one, _), Self::Disk(other, _)) => one == other,
            (Self::Message(..), Self::Disk(..)) | (Self::Disk(..), Self::Message(..)) => false,
        }
    }
}

/// Selects one message by its endpoints, kind and slot.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct MessageSelector {
    /// The sender.
    pub from: Endpoint,
    /// The receiver.
    pub to: Endpoint,
    /// The kind of message, such as `accept`. `None` matches any kind.
    pub kind: Option<String>,
    /// The first slot that the message refers to. `None` matches any slot.
    pub slot: Option<u64>,
    /// The position among the matching messages in order of sending, from 1.
    pub nth: u32,
}

/// The fixed outcome of a message. The seed decides the fields that are not set.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct MessageOverride {
    /// Whether the message is exempt from loss, duplication and corruption by background and
    /// targeted faults.
    pub intact: bool,
    /// Whether the message is lost.
    pub lost: Option<bool>,
    /// The message's latency. Partitions and clogged links still apply.
    pub delay: Option<Span>,
    /// Duplicates the message, and delivers the copy this much later.
    pub copy_after: Option<Span>,
    /// Corrupts the message. The number selects how.
    pub damage: Option<u32>,
}

impl MessageOverride {
    /// Merges two overrides. The fields that `other` sets take precedence.
    #[inline]
    #[must_use]
    pub fn merge(self, other: Self) -> Self {
        Self {
            intact: self.intact || other.intact,
            lost: other.lost.or(self.lost),
            delay: other.delay.or(self.delay),
            copy_after: other.copy_after.or(self.copy_after),
            damage: other.damage.or(self.damage),
        }
    }
}

/// A kind of disk operation that an override can target.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Deserialize)]
#[serde(try_from = "String")]
pub enum DiskOpKind {
    /// A read, or a query of a file's length.
    Read,
    /// A write or a truncation.
    Write,
    /// An fsync of a file.
    Sync,
    /// An fsync of the directory.
    SyncNames,
}

/// Selects one disk operation by its replica and kind.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct DiskOpSelector {
    /// The replica that submits the operation.
    pub node: Node,
    /// The kind of operation.
    pub operation: DiskOpKind,
    /// The position among the matching operations in order of submission, from 1.
    pub nth: u32,
}

/// The fixed outcome of a disk operation. The seed decides the fields that are not set.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct DiskOverride {
    /// The operation's latency. A stalled disk still delays it further.
    pub takes: Option<Span>,
    /// Whether the operation fails.
    pub fails: Option<bool>,
}

impl DiskOverride {
    /// Merges two overrides. The fields that `other` sets take precedence.
    #[inline]
    #[must_use]
    pub fn merge(self, other: Self) -> Self {
        Self {
            takes: other.takes.or(self.takes),
            fails: other.fails.or(self.fails),
        }
    }
}

impl DiskOpKind {
    /// Returns the name used in scenario files.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Read => "read",
            Self::Write => "write",
            Self::Sync => "sync",
            Self::SyncNames => "sync-names",
        }
    }
}

impl fmt::Display for Override {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Message(message, _) => {
                let MessageSelector {
                    from,
                    to,
                    kind,
                    slot,
                    nth,
                } = message;
                write!(
                    f,
                    "the {} {}",
                    Ordinal(*nth),
                    kind.as_deref().unwrap_or("message")
                )?;
                if let Some(slot) = slot {
                    write!(f, " of slot {slot}")?;
                }
                write!(f, " from {from} to {to}")
            }
            Self::Disk(name, _) => {
                let DiskOpSelector {
                    node,
                    operation,
                    nth,
                } = name;
                write!(f, "the {} {} of {node}", Ordinal(*nth), operation.name())
            }
        }
    }
}

/// Displays a number as an ordinal: `1st`, `2nd`, `3rd`, ...
struct Ordinal(u32);

impl fmt::Display for Ordinal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let suffix = match (self.0 % 10, self.0 % 100 / 10) {
            (1, tens) if tens != 1 => "st",
            (2, tens) if tens != 1 => "nd",
            (3, tens) if tens != 1 => "rd",
            _ => "th",
        };
        write!(f, "{}{suffix}", self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_adapter::ids::Client;

    #[test]
    fn an_override_displays_its_target_in_words() {
        let message = |kind: Option<&str>, slot, nth| {
            let name = MessageSelector {
                from: Endpoint::Node(Node(0)),
                to: Endpoint::Client(Client(1)),
                kind: kind.map(str::to_owned),
                slot,
                nth,
            };
            Override::Message(name, MessageOverride::default()).to_string()
        };
        assert_eq!(
            message(Some("accept"), Some(7), 2),
            "the 2nd accept of slot 7 from r1 to c2"
        );
        for (nth, shown) in [
            (1, "1st"),
            (3, "3rd"),
            (11, "11th"),
            (112, "112th"),
            (23, "23rd"),
        ] {
            assert_eq!(
                message(None, None, nth),
                format!("the {shown} message from r1 to c2")
            );
        }
        let name = DiskOpSelector {
            node: Node(2),
            operation: DiskOpKind::SyncNames,
            nth: 4,
        };
        assert_eq!(
            Override::Disk(name, DiskOverride::default()).to_string(),
            "the 4th sync-names of r3"
        );
    }
}
