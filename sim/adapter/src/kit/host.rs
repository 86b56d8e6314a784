//! The handle through which a [`ReplicatedLog`](crate::ReplicatedLog) sends messages, applies
//! committed entries and completes reads.

use std::collections::BTreeMap;

use synod_linearizability::history::operation::Text;

use crate::fact::{Fact, value_hash};
use crate::ids::{Client, Node};
use crate::kit::bugs::APPLIES_TWICE;
use crate::kit::client_codec::reply;
use crate::kit::frame::{CHECKSUM_BYTES, Packed, pack, unpack, with_checksum};
use crate::kit::replicated_state::{ApplyResult, Proposal, ReplicatedState};
use crate::log_event::LogEvent;
use crate::process::{BugInfo, ClientReply, Output, Session};

/// Metadata of a message, for the event log, targeted faults and leader detection. The receiving
/// engine does not see it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct MessageLabel {
    /// The kind of message, from [`ReplicatedLog::KINDS`](crate::ReplicatedLog::KINDS).
    pub kind: &'static str,
    /// The message's ballot or term as (round, leader or candidate).
    ///
    /// If the sender names itself, a `prepare` shows that it is a candidate, and any other kind
    /// shows that it is leader.
    pub ballot: Option<(u64, Node)>,
}

/// Whether a message or reply must wait for the disk.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum SendPolicy {
    /// Send at the end of this step. Use this if the content depends on no unsynced state.
    ///
    /// On ordered links, a message still queues behind earlier messages to the same peer that wait
    /// for the disk.
    AtOnce,
    /// Send once all of the engine's state changes so far are durable.
    WhenStored,
}

/// The result of an executed command. Pass it to [`Host::answer`] to reply to the client.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CommandOutcome {
    proposal: u64,
    client: Client,
    answer: ClientReply,
}

/// The engine's handle to the network, the state machine and the clients.
#[derive(Clone, Debug, Default)]
pub struct Host {
    pub(super) kinds: &'static [&'static str],
    pub(super) machine: ReplicatedState,
    /// The index of the next entry to apply.
    pub(super) applied: u64,
    /// The highest commit index reported so far.
    pub(super) decided: u64,
    /// The client and sequence number of each pending local proposal, by proposal number.
    pub(super) pending_proposals: BTreeMap<u64, (Client, u64)>,
    /// The log index of each request that this process executed, by client and sequence number.
    pub(super) executed_at: BTreeMap<(Client, u64), u64>,
    pub(super) reads: BTreeMap<u64, PendingRead>,
    pub(super) last_read: u64,
    pub(super) clock: u64,
    /// The outputs to emit at the end of this step.
    pub(super) ready: Vec<Output>,
    /// The outputs that wait for the next write to the disk.
    pub(super) awaiting_next_write: Vec<Output>,
    /// The outputs that wait for the write in progress.
    pub(super) awaiting_current_write: Vec<Output>,
    /// Whether the run observes instrumentation events.
    pub(super) emits_facts: bool,
    pub(super) facts: HeldEvents<Fact>,
    pub(super) log_events: HeldEvents<LogEvent>,
    /// Whether the links deliver messages in order.
    pub(super) in_order: bool,
    /// The name of the injected bug. `triggered` counts how often it changed the behaviour.
    pub(super) bug: Option<String>,
    pub(super) triggered: u64,
}

/// Instrumentation events, which are held back until the engine's earlier changes are durable.
/// Before that, an entry that the engine has applied may not be committed.
#[derive(Clone, Debug)]
pub(super) struct HeldEvents<T> {
    /// The events that wait for the next write to the disk.
    awaiting_next_write: Vec<T>,
    /// The events that wait for the write in progress.
    awaiting_current_write: Vec<T>,
    /// The events that the simulator may collect.
    pub(super) ready: Vec<T>,
}

impl<T> Default for HeldEvents<T> {
    fn default() -> Self {
        Self {
            awaiting_next_write: Vec::new(),
            awaiting_current_write: Vec::new(),
            ready: Vec::new(),
        }
    }
}

impl<T> HeldEvents<T> {
    pub(super) fn on_write_started(&mut self) {
        self.awaiting_current_write
            .append(&mut self.awaiting_next_write);
    }

    pub(super) fn on_write_durable(&mut self) {
        self.ready.append(&mut self.awaiting_current_write);
    }
}

/// A client read that has not been answered yet.
#[derive(Clone, Debug)]
pub(super) struct PendingRead {
    pub(super) client: Client,
    pub(super) sequence: u64,
    pub(super) key: Text,
    /// The read index and the send policy of the reply, once the engine has confirmed the read.
    pub(super) read_index: Option<(u64, SendPolicy)>,
}

impl Host {
    /// Returns the replica's monotonic clock, in nanoseconds since its boot.
    #[must_use]
    pub const fn clock(&self) -> u64 {
        self.clock
    }

    /// Sends a message to a peer. The kit adds the label and a checksum.
    ///
    /// # Panics
    /// Panics if `label.kind` is not in [`ReplicatedLog::KINDS`](crate::ReplicatedLog::KINDS).
    pub fn send(&mut self, to: Node, label: MessageLabel, bytes: &[u8], policy: SendPolicy) {
        let bytes = with_checksum(encode_labelled(self.kinds, label, bytes)).into();
        let message = Output::Send { to, bytes };
        let must_keep_order = self.in_order && policy == SendPolicy::AtOnce;
        let same_peer =
            |other: &Output| matches!(other, Output::Send { to: peer, .. } if *peer == to);
        let held = [
            &mut self.awaiting_next_write,
            &mut self.awaiting_current_write,
        ]
        .into_iter()
        .find(|queue| must_keep_order && queue.iter().any(same_peer));
        match held {
            Some(queue) => queue.push(message),
            None => self.push(message, policy),
        }
    }

    /// Attaches the waiting outputs and events to the write that has just started.
    pub(super) fn on_write_started(&mut self) {
        self.awaiting_current_write
            .append(&mut self.awaiting_next_write);
        self.facts.on_write_started();
        self.log_events.on_write_started();
    }

    /// Releases the outputs and events that waited for the write that has just become durable.
    pub(super) fn on_write_durable(&mut self) {
        self.ready.append(&mut self.awaiting_current_write);
        self.facts.on_write_durable();
        self.log_events.on_write_durable();
    }

    fn push(&mut self, output: Output, policy: SendPolicy) {
        match policy {
            SendPolicy::AtOnce => self.ready.push(output),
            SendPolicy::WhenStored => self.awaiting_next_write.push(output),
        }
    }

    /// Returns whether this bug is injected in this run.
    #[must_use]
    pub fn is_injected(&self, bug: &BugInfo) -> bool {
        self.bug.as_deref() == Some(bug.name)
    }

    /// Returns whether this bug is injected, and if so counts it as triggered. Call this at the
    /// point where the bug changes the behaviour.
    pub fn trigger_bug(&mut self, bug: &BugInfo) -> bool {
        let is_injected = self.is_injected(bug);
        self.triggered += u64::from(is_injected);
        is_injected
    }

    /// Adds a line to the run's event log.
    pub fn note(&mut self, text: String) {
        self.ready.push(Output::Note(text));
    }

    /// Reports a change of the term, the vote or the log, of a kind that
    /// [`ReplicatedLog::EVENTS`](crate::ReplicatedLog::EVENTS) lists.
    ///
    /// The checkers receive the event once all of the engine's state changes so far are durable, so
    /// report a change no later than the step in which it is stored. The events of
    /// [`start`](crate::ReplicatedLog::start) must describe exactly the recovered state.
    pub fn report(&mut self, event: LogEvent) {
        if self.emits_facts {
            self.log_events.awaiting_next_write.push(event);
        }
    }

    /// Reports that all entries below this index are committed.
    ///
    /// This is optional. An engine that calls it must follow the rules of [`Fact::Decided`].
    pub fn decided(&mut self, below: u64) {
        if self.emits_facts && below > self.decided {
            self.decided = below;
            self.facts.awaiting_next_write.push(Fact::Decided { below });
        }
    }

    /// Applies the committed entry at index [`Host::applied`], and replies to its client if this
    /// replica proposed the entry.
    ///
    /// Call this for every entry, in order. An entry that is not a client command, such as a no-op,
    /// only advances the index. All replicas must pass the same bytes for an index, because the
    /// `agreement` check compares them.
    pub fn apply(&mut self, entry: &[u8], policy: SendPolicy) {
        if let Some(outcome) = self.execute(entry)
            && self.pending_proposals.remove(&outcome.proposal).is_some()
        {
            self.answer(&outcome, policy);
        }
    }

    /// Applies an entry like [`Host::apply`], but returns the result instead of replying.
    ///
    /// Use this with [`Host::answer`] if the engine itself routes results to the proposer. Returns
    /// `None` if the entry is not a client command, or its client needs no reply.
    pub fn execute(&mut self, entry: &[u8]) -> Option<CommandOutcome> {
        let slot = self.applied;
        self.applied += 1;
        let outcome = self.execute_at(slot, entry);
        if self.emits_facts {
            let (value, state) = (value_hash(entry), self.machine.digest());
            self.facts
                .awaiting_next_write
                .push(Fact::Applied { slot, value, state });
        }
        outcome
    }

    fn execute_at(&mut self, index: u64, entry: &[u8]) -> Option<CommandOutcome> {
        let proposal = Proposal::read(entry)?;
        let request = (proposal.client, proposal.sequence);
        let skip_dedup = self.is_injected(&APPLIES_TWICE);
        let applied = self.machine.apply(&proposal, skip_dedup);
        self.triggered += u64::from(skip_dedup && matches!(applied, ApplyResult::Again(_)));
        let result = match applied {
            ApplyResult::Done(result) | ApplyResult::Again(result) => {
                self.executed_at.insert(request, index);
                result
            }
            ApplyResult::Before(result) => result,
            ApplyResult::Past => return None,
        };
        let answer = ClientReply::Done {
            session: Session(0),
            sequence: proposal.sequence,
            place: self.executed_at.get(&request).map(|index| (*index, 0)),
            result,
        };
        Some(CommandOutcome {
            proposal: proposal.number,
            client: proposal.client,
            answer,
        })
    }

    /// Sends a result of [`Host::execute`] to its client.
    pub fn answer(&mut self, outcome: &CommandOutcome, policy: SendPolicy) {
        self.push(reply(outcome.client, &outcome.answer), policy);
    }

    /// Returns the index of the next entry to apply. Indexes start at 0.
    #[must_use]
    pub const fn applied(&self) -> u64 {
        self.applied
    }

    /// Returns the state machine, which reflects all entries below [`Host::applied`].
    #[must_use]
    pub const fn machine(&self) -> &ReplicatedState {
        &self.machine
    }

    /// Replaces the state machine with a snapshot of all entries below `applied`. The engine must
    /// not use this to move the applied index backwards.
    pub fn restore(&mut self, applied: u64, machine: ReplicatedState) {
        (self.applied, self.machine) = (applied, machine);
        if self.emits_facts {
            let (below, state) = (applied, self.machine.digest());
            self.facts
                .awaiting_next_write
                .push(Fact::Installed { below, state });
        }
    }

    /// Confirms a read from [`ReplicatedLog::on_read`](crate::ReplicatedLog::on_read). The kit
    /// answers it once all entries below the read index `below` are applied.
    ///
    /// The reply reveals applied state, so pass the same `policy` as to [`Host::apply`].
    pub fn confirm_read(&mut self, read: u64, below: u64, policy: SendPolicy) {
        if let Some(read) = self.reads.get_mut(&read) {
            read.read_index = Some((below, policy));
        }
    }

    /// Answers the confirmed reads whose read index has been applied.
    pub(super) fn answer_reads(&mut self) {
        if self.reads.is_empty() {
            return;
        }
        let applied = self.applied;
        let mut reads = std::mem::take(&mut self.reads);
        reads.retain(|_, read| {
            let Some((_, policy)) = read.read_index.filter(|(below, _)| *below <= applied) else {
                return true;
            };
            let answer = ClientReply::Done {
                session: Session(0),
                sequence: read.sequence,
                place: applied.checked_sub(1).map(|last| (last, u16::MAX)),
                result: self.machine.read_key(&read.key),
            };
            self.push(reply(read.client, &answer), policy);
            false
        });
        self.reads = reads;
    }
}

/// A decoded label: the index of the kind, and the ballot as (round, node).
type DecodedLabel = (usize, Option<(u64, u8)>);

/// Returns the message with its encoded label in front.
fn encode_labelled(kinds: &[&str], label: MessageLabel, bytes: &[u8]) -> Vec<u8> {
    let kind = kinds.iter().position(|kind| *kind == label.kind);
    let kind = kind.expect("the label's kind is listed in `ReplicatedLog::KINDS`");
    let (round, node) = label
        .ballot
        .map_or((0, 0), |(round, node)| (round, u64::from(node.0) + 1));
    let head = [kind as u64, round, node];
    let mut labelled = Vec::with_capacity(size_of_val(&head) + bytes.len() + CHECKSUM_BYTES);
    pack(&head, &[], &mut labelled);
    labelled.extend_from_slice(bytes);
    labelled
}

/// Splits a message into its label and its payload.
pub(super) fn decode_label(bytes: &[u8]) -> Option<(DecodedLabel, &[u8])> {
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
    fn a_label_round_trips() {
        for (ballot, read) in [(None, None), (Some((7, Node(0))), Some((7, 0)))] {
            let kind = "prepare";
            let bytes = encode_labelled(&["accept", kind], MessageLabel { kind, ballot }, b"rest");
            assert_eq!(decode_label(&bytes), Some(((1, read), &b"rest"[..])));
            assert_eq!(decode_label(&bytes[..20]), None);
        }
    }

    #[test]
    fn on_ordered_links_no_message_overtakes_one_that_waits_for_the_disk() {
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
            let send = |host: &mut Host, to, policy| {
                let (kind, ballot) = (kinds[0], None);
                host.send(Node(to), MessageLabel { kind, ballot }, b"", policy);
                [
                    &host.ready,
                    &host.awaiting_current_write,
                    &host.awaiting_next_write,
                ]
                .map(Vec::len)
            };
            let first = send(&mut host, 1, SendPolicy::WhenStored);
            let to_another = send(&mut host, 2, SendPolicy::AtOnce);
            let second = send(&mut host, 1, SendPolicy::AtOnce);
            host.awaiting_current_write = std::mem::take(&mut host.awaiting_next_write);
            let third = send(&mut host, 1, SendPolicy::AtOnce);
            assert_eq!([first, to_another, second, third], expected);
        }
    }

    #[test]
    fn a_replica_replies_only_to_its_own_proposal_of_a_request() {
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
        host.pending_proposals.insert(1, (Client(0), 0));
        host.apply(&command(2), SendPolicy::AtOnce);
        assert_eq!(host.ready, []);
        host.apply(&command(1), SendPolicy::AtOnce);
        assert_eq!(host.ready.len(), 1);
    }
}
