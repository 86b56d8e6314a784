//! What an engine that only orders commands hands over to its [`Service`](super::service::Service):
//! messages, and what is decided; and what becomes of that.

use std::collections::BTreeMap;

use synod_linearizability::history::operation::{Return, Text};

use crate::fact::{Fact, value_hash};
use crate::ids::{Client, Node};
use crate::kit::bugs::APPLIES_TWICE;
use crate::kit::dialect::reply;
use crate::kit::frame::{Packed, SEAL_BYTES, pack, sealed, unpack};
use crate::kit::machine::{Came, Machine, Proposal};
use crate::process::{Answer, Card, Output, Session};

/// What a message is, for stories, aimed faults and roles. No engine sees it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Label {
    /// One of [`ReplicatedLog::KINDS`](super::service::ReplicatedLog::KINDS).
    pub kind: &'static str,
    /// The ballot that it is of, as (round, node), where the node leads or would lead. Who sends a
    /// ballot of its own campaigns with `prepare`, and leads with anything else.
    pub ballot: Option<(u64, Node)>,
}

/// When something leaves.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Leaves {
    /// Now: it rests on nothing that is not on the disk. On links that keep an order, a message goes
    /// behind those that wait for the disk and are for the same peer.
    AtOnce,
    /// When all is on the disk that the engine has to store by now.
    WhenStored,
}

/// What came of a command, for its client.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Outcome {
    proposal: u64,
    client: Client,
    answer: Answer,
}

/// To whom an engine hands what it wants done.
#[derive(Clone, Debug, Default)]
pub struct Host {
    pub(super) kinds: &'static [&'static str],
    pub(super) machine: Machine,
    /// The log is done to the machine below this index.
    pub(super) applied: u64,
    /// The most that was told to be decided.
    pub(super) decided: u64,
    /// The requests that were proposed here, with the client and its number, by proposal.
    pub(super) asked: BTreeMap<u64, (Client, u64)>,
    /// The index at which each request was done, where this replica has seen that.
    pub(super) done: BTreeMap<(Client, u64), u64>,
    pub(super) reads: BTreeMap<u64, Read>,
    pub(super) last_read: u64,
    pub(super) clock: u64,
    pub(super) now: Vec<Output>,
    /// What rests on what is to be stored next, and on what is being stored.
    pub(super) waiting: Vec<Output>,
    pub(super) covered: Vec<Output>,
    /// Whether anybody looks at facts. Each is told when all is on the disk that the engine had to store
    /// by then: before, it may not be decided.
    pub(super) is_watched: bool,
    pub(super) facts: Telling,
    /// Whether the links keep the order of what is sent.
    pub(super) in_order: bool,
    /// The planted bug, by name, and how often it changed something.
    pub(super) bug: Option<String>,
    pub(super) triggered: u64,
}

/// Facts that rest on what is to be stored next, on what is being stored, and on nothing more.
#[derive(Clone, Debug, Default)]
pub(super) struct Telling {
    waiting: Vec<Fact>,
    covered: Vec<Fact>,
    pub(super) told: Vec<Fact>,
}

/// A read, and the index below which it has to see the log, once that is known.
#[derive(Clone, Debug)]
pub(super) struct Read {
    pub(super) client: Client,
    pub(super) sequence: u64,
    pub(super) key: Text,
    pub(super) below: Option<(u64, Leaves)>,
}

impl Host {
    /// The replica's monotonic clock, in nanoseconds since its boot.
    #[must_use]
    pub const fn clock(&self) -> u64 {
        self.clock
    }

    /// Sends a message to a peer.
    ///
    /// # Panics
    /// When its kind is none of the engine's.
    pub fn send(&mut self, to: Node, label: Label, bytes: &[u8], leaves: Leaves) {
        let bytes = sealed(labelled(self.kinds, label, bytes)).into();
        let message = Output::Send { to, bytes };
        let is_held = self.in_order && leaves == Leaves::AtOnce;
        let same = |other: &Output| matches!(other, Output::Send { to: peer, .. } if *peer == to);
        let held = [&mut self.waiting, &mut self.covered]
            .into_iter()
            .find(|queue| is_held && queue.iter().any(same));
        match held {
            Some(queue) => queue.push(message),
            None => self.push(message, leaves),
        }
    }

    /// What waits rests on what is being stored from now on.
    pub(super) fn cover(&mut self) {
        self.covered.append(&mut self.waiting);
        self.facts.covered.append(&mut self.facts.waiting);
    }

    /// What was being stored is on the disk.
    pub(super) fn release(&mut self) {
        self.now.append(&mut self.covered);
        self.facts.told.append(&mut self.facts.covered);
    }

    fn push(&mut self, output: Output, leaves: Leaves) {
        match leaves {
            Leaves::AtOnce => self.now.push(output),
            Leaves::WhenStored => self.waiting.push(output),
        }
    }

    /// Whether this bug is planted.
    #[must_use]
    pub fn is_planted(&self, bug: &Card) -> bool {
        self.bug.as_deref() == Some(bug.name)
    }

    /// Whether this bug is planted. If so it changes something now, and that is counted.
    pub fn plants(&mut self, bug: &Card) -> bool {
        let is_planted = self.is_planted(bug);
        self.triggered += u64::from(is_planted);
        is_planted
    }

    /// Says something in the story of the run.
    pub fn note(&mut self, text: String) {
        self.now.push(Output::Note(text));
    }

    /// The log is decided below this index. An engine need not say so; one that does is held to it, as
    /// [`Fact::Decided`] has it.
    pub fn decided(&mut self, below: u64) {
        if self.is_watched && below > self.decided {
            self.decided = below;
            self.facts.waiting.push(Fact::Decided { below });
        }
    }

    /// Does the entry of the log with the index [`Host::applied`], and answers its client if this
    /// replica proposed it. It is decided; what is no client's command only counts. The
    /// bytes are the same at every replica: `agreement` compares them.
    pub fn apply(&mut self, entry: &[u8], leaves: Leaves) {
        if let Some(outcome) = self.execute(entry)
            && self.asked.remove(&outcome.proposal).is_some()
        {
            self.answer(&outcome, leaves);
        }
    }

    /// Does the entry and answers nobody, for an engine that tells whoever proposed it what came of it:
    /// [`Host::answer`] is for then.
    pub fn execute(&mut self, entry: &[u8]) -> Option<Outcome> {
        let slot = self.applied;
        self.applied += 1;
        let outcome = self.execute_at(slot, entry);
        if self.is_watched {
            let (value, state) = (value_hash(entry), self.machine.digest());
            self.facts
                .waiting
                .push(Fact::Applied { slot, value, state });
        }
        outcome
    }

    fn execute_at(&mut self, index: u64, entry: &[u8]) -> Option<Outcome> {
        let proposal = Proposal::read(entry)?;
        let request = (proposal.client, proposal.sequence);
        let forgetful = self.is_planted(&APPLIES_TWICE);
        let came = self.machine.apply(&proposal, forgetful);
        self.triggered += u64::from(forgetful && matches!(came, Came::Again(_)));
        let result = match came {
            Came::Done(result) | Came::Again(result) => {
                self.done.insert(request, index);
                result
            }
            Came::Before(result) => result,
            Came::Past => return None,
        };
        let answer = Answer::Done {
            session: Session(0),
            sequence: proposal.sequence,
            place: self.done.get(&request).map(|index| (*index, 0)),
            result,
        };
        Some(Outcome {
            proposal: proposal.number,
            client: proposal.client,
            answer,
        })
    }

    /// Tells a client what came of its command.
    pub fn answer(&mut self, outcome: &Outcome, leaves: Leaves) {
        self.push(reply(outcome.client, &outcome.answer), leaves);
    }

    /// The index of the entry that is to be applied next, from 0 on.
    #[must_use]
    pub const fn applied(&self) -> u64 {
        self.applied
    }

    /// The state that the log below [`Host::applied`] makes.
    #[must_use]
    pub const fn machine(&self) -> &Machine {
        &self.machine
    }

    /// Goes on from a snapshot: the state that the log below `applied` makes. Nobody goes back by it.
    pub fn restore(&mut self, applied: u64, machine: Machine) {
        (self.applied, self.machine) = (applied, machine);
        if self.is_watched {
            let (below, state) = (applied, self.machine.digest());
            self.facts.waiting.push(Fact::Installed { below, state });
        }
    }

    /// Answers a read once the log below this index is applied. It leaves as what was applied does: an
    /// answer tells of that.
    pub fn may_read(&mut self, read: u64, below: u64, leaves: Leaves) {
        if let Some(read) = self.reads.get_mut(&read) {
            read.below = Some((below, leaves));
        }
    }

    /// Answers the reads that have seen enough.
    pub(super) fn read(&mut self) {
        if self.reads.is_empty() {
            return;
        }
        let applied = self.applied;
        let mut reads = std::mem::take(&mut self.reads);
        reads.retain(|_, read| {
            let Some((_, leaves)) = read.below.filter(|(below, _)| *below <= applied) else {
                return true;
            };
            let answer = Answer::Done {
                session: Session(0),
                sequence: read.sequence,
                place: applied.checked_sub(1).map(|last| (last, u16::MAX)),
                result: Return::Value(self.machine.get(&read.key).cloned()),
            };
            self.push(reply(read.client, &answer), leaves);
            false
        });
        self.reads = reads;
    }
}

/// A kind by its place, and a ballot as (round, node).
type Head = (usize, Option<(u64, u8)>);

/// A message with its label in front.
fn labelled(kinds: &[&str], label: Label, bytes: &[u8]) -> Vec<u8> {
    let kind = kinds.iter().position(|kind| *kind == label.kind);
    let kind = kind.expect("a message is of one of the engine's kinds");
    let (round, node) = label
        .ballot
        .map_or((0, 0), |(round, node)| (round, u64::from(node.0) + 1));
    let head = [kind as u64, round, node];
    let mut labelled = Vec::with_capacity(size_of_val(&head) + bytes.len() + SEAL_BYTES);
    pack(&head, &[], &mut labelled);
    labelled.extend_from_slice(bytes);
    labelled
}

/// The label of a message, and the message.
pub(super) fn label_of(bytes: &[u8]) -> Option<(Head, &[u8])> {
    let Packed {
        words: [kind, round, node],
        rest,
        ..
    } = unpack::<3, 0>(bytes)?;
    let node = node.checked_sub(1).and_then(|node| u8::try_from(node).ok());
    Some((
        (usize::try_from(kind).ok()?, node.map(|node| (round, node))),
        rest,
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_linearizability::history::operation::{Action, Call};

    #[test]
    fn a_label_is_read_as_it_was_written() {
        for (ballot, read) in [(None, None), (Some((7, Node(0))), Some((7, 0)))] {
            let kind = "prepare";
            let bytes = labelled(&["accept", kind], Label { kind, ballot }, b"rest");
            assert_eq!(label_of(&bytes), Some(((1, read), &b"rest"[..])));
            assert_eq!(label_of(&bytes[..20]), None);
        }
    }

    #[test]
    fn on_links_that_keep_an_order_nothing_overtakes_what_waits_for_the_disk() {
        for (in_order, expected) in [
            (false, [[0, 0, 1], [1, 0, 1], [2, 0, 1], [3, 1, 0]]),
            (true, [[0, 0, 1], [1, 0, 1], [1, 0, 2], [1, 3, 0]]),
        ] {
            let kinds = &["accept"];
            let mut host = Host {
                kinds,
                in_order,
                ..Host::default()
            };
            let send = |host: &mut Host, to, leaves| {
                let (kind, ballot) = (kinds[0], None);
                host.send(Node(to), Label { kind, ballot }, b"", leaves);
                [&host.now, &host.covered, &host.waiting].map(Vec::len)
            };
            let first = send(&mut host, 1, Leaves::WhenStored);
            let to_another = send(&mut host, 2, Leaves::AtOnce);
            let second = send(&mut host, 1, Leaves::AtOnce);
            host.covered = std::mem::take(&mut host.waiting);
            let third = send(&mut host, 1, Leaves::AtOnce);
            assert_eq!([first, to_another, second, third], expected);
        }
    }

    #[test]
    fn who_proposed_a_request_does_not_answer_for_another_who_did() {
        let command = |number| {
            let (key, action) = (b"k"[..].into(), Action::Append(b"x"[..].into()));
            let proposal = Proposal {
                number,
                client: Client(0),
                sequence: 0,
                answered_below: 0,
                call: Call { key, action },
            };
            proposal.bytes()
        };
        let mut host = Host::default();
        host.asked.insert(1, (Client(0), 0));
        host.apply(&command(2), Leaves::AtOnce);
        assert_eq!(host.now, []);
        host.apply(&command(1), Leaves::AtOnce);
        assert_eq!(host.now.len(), 1);
    }
}
