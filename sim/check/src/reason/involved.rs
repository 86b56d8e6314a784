//! What a failure is about.

use synod_adapter::fact::BallotPair;
use synod_adapter::ids::{Client, Node};

use super::value::Value;

/// The replicas, slots, ballots and client operation of a failure. Each list has the most relevant
/// item first, and no duplicates.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct Involved {
    /// The replicas.
    pub replicas: Vec<Node>,
    /// The slots.
    pub slots: Vec<u64>,
    /// The ballots.
    pub ballots: Vec<BallotPair>,
    /// The operation's client.
    pub client: Option<Client>,
    /// The operation's session.
    pub session: Option<u64>,
    /// The operation's sequence number in its session.
    pub request: Option<u64>,
    /// The operation's key.
    pub key: Option<String>,
}

impl Involved {
    pub(super) fn add(&mut self, value: &Value) {
        match value {
            Value::Replica(node) => add_new(&mut self.replicas, *node),
            Value::Slot(slot) | Value::Position((slot, _)) => add_new(&mut self.slots, *slot),
            Value::Ballot(ballot) => add_new(&mut self.ballots, ballot.pair()),
            Value::Client(client) => self.client = self.client.or(Some(*client)),
            Value::Session(session) => self.session = self.session.or(Some(*session)),
            Value::Request(request) => self.request = self.request.or(Some(*request)),
            Value::Key(_) => _ = self.key.get_or_insert_with(|| value.to_string()),
            Value::Cause(cause) => cause.add_to(self),
            Value::Number(_) | Value::Detail(_) => {}
        }
    }
}

fn add_new<T: PartialEq>(list: &mut Vec<T>, item: T) {
    if !list.contains(&item) {
        list.push(item);
    }
}
