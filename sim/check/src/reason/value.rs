//! The types that the parameters of a reason can have.

use std::fmt::{self, Formatter};

use synod_reports::aliases::CHECKS;

/// Declares [`Value`], and for each variant an alias by which `reasons!` finds its type.
macro_rules! values {
    ($($(#[$doc:meta])* $role:ident($type:ty),)+) => {
        /// The value of a parameter.
        #[derive(Clone, Debug)]
        pub enum Value {
            $($(#[$doc])* $role($type),)+
        }

        $(pub type $role = $type;)+
    };
}

values! {
    Replica(synod_adapter::ids::Node),
    Slot(u64),
    /// A slot and an index in its batch.
    Position((u64, u16)),
    /// A term of an engine that reports log events.
    Term(u64),
    Ballot(crate::checkers::signal::PackedBallot),
    Client(synod_adapter::ids::Client),
    Session(u64),
    /// The sequence number of a request in its session.
    Request(u64),
    Key(Vec<u8>),
    /// A count, an epoch, or any other number that identifies nothing to follow.
    Number(u64),
    /// Text that identifies nothing to follow, such as a duration.
    Context(String),
    /// Text that names something to follow, such as a file or a value.
    Detail(String),
    /// The name of the check that failed inside an audit.
    Check(String),
    /// The setup of an audit's fork.
    Fork(String),
    /// The description of an event, and its number in the event log.
    Event((String, u64)),
    /// A nested reason, which is part of the fingerprint.
    Cause(super::FailureReason),
}

impl Value {
    pub(super) const fn cause(&self) -> Option<&Cause> {
        match self {
            Self::Cause(cause) => Some(cause),
            _ => None,
        }
    }
}

impl fmt::Display for Value {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::Replica(node) => node.fmt(f),
            Self::Slot(n)
            | Self::Term(n)
            | Self::Session(n)
            | Self::Request(n)
            | Self::Number(n) => n.fmt(f),
            Self::Position((slot, index)) => write!(f, "{slot}.{index}"),
            Self::Ballot(ballot) => ballot.fmt(f),
            Self::Client(client) => client.fmt(f),
            Self::Key(key) => String::from_utf8_lossy(key).fmt(f),
            Self::Check(name) => CHECKS.shown(name).fmt(f),
            Self::Context(text) | Self::Detail(text) | Self::Fork(text) => text.fmt(f),
            Self::Event((text, number)) => write!(f, "{text} (#{number})"),
            Self::Cause(cause) => cause.fmt(f),
        }
    }
}
