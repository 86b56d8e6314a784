//! Converts the rows of a space-time recording into the HTML report's messages and events.

use std::collections::BTreeMap;

use synod_adapter::fact::Fact;
use synod_adapter::ids::{Endpoint, Node};
use synod_check::trace::event::Stamp;
use synod_check::trace::pretty::Pretty;
use synod_check::trace::replica_summary::ReplicaSummaries;
use synod_check::trace::spacetime::{Row, RowKind};
use synod_reports::aliases::{COUNTERS, MESSAGES};
use synod_reports::page::model::{EventPosition, Message, ReportEvent, StateChange};

/// Converts an event's stamp into the report's type.
pub const fn at(stamp: Stamp) -> EventPosition {
    EventPosition {
        number: stamp.number,
        time: stamp.time.0,
    }
}

/// Interns names, numbering them in order of first use.
#[derive(Default)]
pub struct NameInterner {
    /// The names, indexed by number.
    pub all: Vec<String>,
    numbers: BTreeMap<String, u16>,
}

impl NameInterner {
    /// Returns the number of `name`. All names beyond the 65,536th share `u16::MAX`.
    pub fn number(&mut self, name: &str) -> u16 {
        if let Some(number) = self.numbers.get(name) {
            return *number;
        }
        let number = u16::try_from(self.all.len()).unwrap_or(u16::MAX);
        if usize::from(number) == self.all.len() {
            self.all.push(name.to_owned());
        }
        self.numbers.insert(name.to_owned(), number);
        number
    }
}

/// Collects the report's messages and events from recorded rows.
pub struct RowCollector<'a> {
    /// Maps a replica or client to its lane.
    pub lane_of: &'a dyn Fn(Endpoint) -> u16,
    /// The names of message types and event kinds.
    pub kinds: NameInterner,
    /// The formatted ballots.
    pub ballots: NameInterner,
    /// The messages, ordered by their first collected event.
    pub messages: Vec<Message>,
    /// The replica events and faults.
    pub happenings: Vec<ReportEvent>,
    /// The replica states after the last collected row.
    pub portraits: ReplicaSummaries,
    /// The index in `messages` for each send event number.
    sent: BTreeMap<u64, usize>,
}

impl<'a> RowCollector<'a> {
    /// Creates an empty collector whose replicas start in the states `portraits`.
    pub fn new(lane_of: &'a dyn Fn(Endpoint) -> u16, portraits: ReplicaSummaries) -> Self {
        Self {
            lane_of,
            kinds: NameInterner::default(),
            ballots: NameInterner::default(),
            messages: Vec::new(),
            happenings: Vec::new(),
            portraits,
            sent: BTreeMap::new(),
        }
    }

    /// Adds a row.
    pub fn on(&mut self, row: &Row) {
        match &row.what {
            RowKind::Sent {
                from,
                to,
                kind,
                slots,
                ballot,
            } => {
                self.sent.insert(row.stamp.number, self.messages.len());
                let ballot =
                    ballot.map(|it| u32::from(self.ballots.number(&Pretty(it).to_string())));
                self.messages.push(Message {
                    from: (self.lane_of)(*from),
                    to: (self.lane_of)(*to),
                    kind: self.kinds.number(MESSAGES.shown(kind)),
                    sent: Some(at(row.stamp)),
                    delivered: Vec::new(),
                    slots: *slots,
                    ballot,
                    ..Message::default()
                });
            }
            RowKind::Delivered { from, to, .. } => {
                if self.complete(row) {
                    return;
                }
                self.messages.push(Message {
                    from: (self.lane_of)(*from),
                    to: (self.lane_of)(*to),
                    kind: self.kinds.number("sent before the window"),
                    delivered: vec![at(row.stamp)],
                    ..Message::default()
                });
            }
            what => self.add_event(row.stamp, what),
        }
    }

    /// If `row` delivers a message that was collected, adds the delivery to it and returns true.
    pub(super) fn complete(&mut self, row: &Row) -> bool {
        let RowKind::Delivered { sent, .. } = row.what else {
            return false;
        };
        let Some(&place) = self.sent.get(&sent) else {
            return false;
        };
        self.messages[place].delivered.push(at(row.stamp));
        true
    }

    fn add_event(&mut self, stamp: Stamp, what: &RowKind) {
        let Some((node, kind, slot, text)) = describe(what) else {
            return;
        };
        let before = node.map(|node| self.portraits.fields(node));
        if let Some(event) = what.as_event() {
            self.portraits.on(&event);
        }
        let after = node.map(|node| self.portraits.fields(node));
        let changes = match (before, after) {
            (Some(before), Some(after)) => changes(&before, after),
            _ => Vec::new(),
        };
        self.happenings.push(ReportEvent {
            at: at(stamp),
            lane: node.map(|node| (self.lane_of)(Endpoint::Node(node))),
            kind: self.kinds.number(kind),
            slot,
            text,
            changes,
        });
    }
}

/// Converts a replica's whole state into a list of changes.
pub fn state(aspects: [String; 7]) -> Vec<StateChange> {
    (0..).zip(aspects).collect()
}

fn changes(before: &[String; 7], after: [String; 7]) -> Vec<StateChange> {
    let pairs = (0..).zip(before).zip(after);
    pairs
        .filter(|((_, before), after)| *before != after)
        .map(|((aspect, _), after)| (aspect, after))
        .collect()
}

/// An event's replica, kind, slot and text.
type Description = (Option<Node>, &'static str, Option<u64>, String);

/// Describes a row in the words of the event log. Returns `None` for messages, operations and
/// inferred roles.
fn describe(what: &RowKind) -> Option<Description> {
    let plain = |node: &Node, kind: &'static str| Some((Some(*node), kind, None, kind.to_owned()));
    match what {
        RowKind::Boot(node, boot) => {
            Some((Some(*node), "starts", None, format!("starts (boot {boot})")))
        }
        RowKind::Ready(node) => plain(node, "is ready"),
        RowKind::Exited(node) => plain(node, "exits"),
        RowKind::Killed(node) => plain(node, "is killed"),
        RowKind::PowerLost(node) => plain(node, "loses power"),
        RowKind::Halted(node, reason) => {
            Some((Some(*node), "halts", None, format!("halts: {reason}")))
        }
        RowKind::Noted(node, text) => Some((Some(*node), "logs", None, format!("logs: {text}"))),
        RowKind::Paused(node) => plain(node, "is paused"),
        RowKind::Resumed(node) => plain(node, "is resumed"),
        RowKind::DiskFailed(node, what, error) => {
            let text = format!("has a disk error: {what} fails: {}", Pretty(*error));
            Some((Some(*node), "disk error", None, text))
        }
        RowKind::Fact(node, fact) => {
            let (kind, slot) = kind_of(fact);
            Some((Some(*node), kind, slot, Pretty(fact).to_string()))
        }
        RowKind::Effect(kind, node, harm) => {
            let kind = COUNTERS.shown(kind);
            let text = harm
                .as_ref()
                .map_or_else(|| kind.to_owned(), |harm| format!("{kind}: {harm}"));
            Some((Some(*node), kind, None, text))
        }
        RowKind::FaultBegins(detail) => Some((None, "fault", None, format!("{detail} begins"))),
        RowKind::FaultHappens(detail) => {
            Some((None, "fault", None, format!("{detail} is injected")))
        }
        RowKind::FaultEnds(detail) => Some((None, "fault", None, format!("{detail} ends"))),
        RowKind::Leads(..)
        | RowKind::Campaigns(..)
        | RowKind::Sent { .. }
        | RowKind::Delivered { .. }
        | RowKind::Lost(_)
        | RowKind::Invoked(..)
        | RowKind::Returned(_)
        | RowKind::Reread(..) => None,
    }
}

/// Returns the legend entry and the slot of an instrumentation event.
const fn kind_of(fact: &Fact) -> (&'static str, Option<u64>) {
    match *fact {
        Fact::Recovered { .. } => ("recovers", None),
        Fact::Promised(_) => ("promises", None),
        Fact::Voted { slot, .. } => ("accepts", Some(slot)),
        Fact::Campaigned(_) => ("campaigns", None),
        Fact::Led(_) => ("becomes leader", None),
        Fact::SteppedDown(_) => ("steps down", None),
        Fact::Chosen { slot, .. } => ("commits", Some(slot)),
        Fact::Decided { below } => ("commits", below.checked_sub(1)),
        Fact::Applied { slot, .. } => ("applies", Some(slot)),
        Fact::Installed { below, .. } => ("installs snapshot", below.checked_sub(1)),
        Fact::FellBack => ("uses older snapshot", None),
        Fact::Resumed => ("resumes transfer", None),
        Fact::FoundDamage(_) => ("finds corruption", None),
        Fact::Repairs { .. } => ("starts log repair", None),
        Fact::Repaired { .. } => ("finishes log repair", None),
        Fact::Executed { slot, .. } => ("executes", Some(slot)),
    }
}
