//! The reply to a read that is not linearizable.

use std::fmt::{self, Display, Formatter};

use synod_adapter::ids::{Client, Node};
use synod_adapter::reads::ReadMode;
use synod_adapter::time::Instant;
use synod_linearizability::history::operation::{Action, Call, Return, Text};

use crate::trace::event::Outcome;
use crate::trace::names::OperationNames;

/// A reply to a read at a log position or with a staleness bound. A read that was sent more than once
/// can have several.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct WeakRead {
    /// The client.
    pub client: Client,
    /// The replica that served the read.
    pub node: Node,
    /// The key.
    pub key: Text,
    /// The guarantee that the client asked for.
    pub mode: ReadMode,
    /// The true time at which the client first sent the read.
    pub invoked: Instant,
    /// According to the reply, the read saw exactly the slots below this one.
    pub below: u64,
    /// The result.
    pub result: Return,
}

impl WeakRead {
    /// Returns the reply `(node, below, result)` to the read `(client, key, mode, invoked)`.
    pub fn new(
        (client, key, mode, invoked): (Client, Text, ReadMode, Instant),
        (node, below, result): (Node, u64, Return),
    ) -> Self {
        Self {
            client,
            node,
            key,
            mode,
            invoked,
            below,
            result,
        }
    }

    /// Returns the read's line in the event log.
    pub(super) fn describe(&self, names: &OperationNames) -> String {
        let call = Call {
            key: self.key.clone(),
            action: Action::Get,
        };
        let get = names.describe(&call);
        let read = match self.mode {
            ReadMode::AtOrAfter(position) => format!("{get} at or after position {position}"),
            ReadMode::Within(bound) => format!("{get} at most {bound} stale"),
            _ => get,
        };
        let (result, place) = (self.result.clone(), None);
        format!(
            "{}: {} (sent at {}; {} had applied the slots below {})",
            self.client,
            names.completion(&read, Some(&call), &Outcome::Ok { result, place }),
            self.invoked,
            self.node,
            self.below
        )
    }
}

impl Display for WeakRead {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(&self.describe(&OperationNames::new(None)))
    }
}
