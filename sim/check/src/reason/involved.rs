//! What a failure is about.

use serde::{Deserialize, Serialize};
use synod_adapter::fact::BallotPair;
use synod_adapter::ids::Node;
use synod_reports::FailureDetails;
use synod_reports::fingerprint::split_site;

use super::value::Value;

/// The replicas, slots, ballots and client operation of a failure. Each list has the most relevant
/// item first, and no duplicates.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Involved {
    replicas: Vec<u8>,
    /// The [kind](super::FailureReason::kind) of the reason and of each reason within it.
    pub kinds: Vec<String>,
    /// The slots.
    pub slots: Vec<u64>,
    /// The ballots.
    pub ballots: Vec<BallotPair>,
    /// The terms.
    #[serde(default)]
    pub terms: Vec<u64>,
    /// The operation's session.
    pub session: Option<u64>,
    /// The operation's sequence number in its session.
    pub request: Option<u64>,
    /// The operation's key.
    pub key: Option<String>,
    /// The parts of the message that have no type, such as a panic message or a file name.
    pub texts: Vec<String>,
    /// The parts that only give circumstances, such as the voters of a quorum or the setup of a fork.
    #[serde(default)]
    pub circumstances: Vec<String>,
    /// The facts that reports show beside the message.
    #[serde(default)]
    pub details: FailureDetails,
}

impl Involved {
    /// Returns what is known about a failure of which only the `message` is left.
    pub fn of_message(check: &str, message: &str) -> Self {
        Self {
            texts: vec![message.to_owned()],
            details: FailureDetails::of_message(check, message),
            ..Self::default()
        }
    }

    /// Returns the replicas.
    pub fn replicas(&self) -> impl Iterator<Item = Node> {
        self.replicas.iter().copied().map(Node)
    }

    /// Makes `node` the first of the replicas.
    pub fn put_first(&mut self, node: Node) {
        self.replicas.retain(|other| *other != node.0);
        self.replicas.insert(0, node.0);
    }

    /// Adds text that may be the engine's own. The last text that is not empty decides the site.
    pub(super) fn add_text(&mut self, text: &str) {
        if !text.is_empty() {
            self.details.site = split_site(text).1.map(str::to_owned);
        }
        self.texts.push(text.to_owned());
    }

    pub(super) fn add(&mut self, value: &Value) {
        match value {
            Value::Replica(node) => add_new(&mut self.replicas, node.0),
            Value::Slot(slot) | Value::Position((slot, _)) => add_new(&mut self.slots, *slot),
            Value::Term(term) => add_new(&mut self.terms, *term),
            Value::Ballot(ballot) => add_new(&mut self.ballots, ballot.pair()),
            Value::Session(session) => self.session = self.session.or(Some(*session)),
            Value::Request(request) => self.request = self.request.or(Some(*request)),
            Value::Key(_) => _ = self.key.get_or_insert_with(|| value.to_string()),
            Value::Cause(cause) => cause.add_to(self),
            Value::Detail(text) => self.add_text(text),
            Value::Check(name) => _ = self.details.inner_check.get_or_insert_with(|| name.clone()),
            Value::Event((_, number)) => {
                self.details.cited_events.push(*number);
                self.add_text(&value.to_string());
            }
            Value::Context(text) | Value::Fork(text) => self.circumstances.push(text.clone()),
            Value::Client(_) | Value::Number(_) => {}
        }
    }
}

fn add_new<T: PartialEq>(list: &mut Vec<T>, item: T) {
    if !list.contains(&item) {
        list.push(item);
    }
}
