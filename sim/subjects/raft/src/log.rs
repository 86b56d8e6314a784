//! `RawNode` as a [`ReplicatedLog`].
//!
//! The adapter uses the asynchronous `Ready` interface, so raft keeps running during a disk write.
//! Each `Ready` has a number, and a write covers every `Ready` taken before the write began.

use protobuf::Message as _;
use raft::ReadOnlyOption::{LeaseBased, Safe};
use raft::eraftpb::ConfChangeType::{AddLearnerNode, AddNode};
use raft::eraftpb::{ConfChangeV2, ConfState, EntryType, Message, MessageType, Snapshot};
use raft::{Config, RawNode, Ready, SnapshotStatus, StateRole};
use synod_sim::assert::sometimes;
use synod_sim::prelude::SendPolicy::{AtOnce, WhenStored};
use synod_sim::prelude::*;

use crate::bugs::*;
use crate::events::EventRecorder;
use crate::store::{Store, decode, encode};

pub const IDS: IdMapping = IdMapping { apart: 10 };

/// The message kinds, indexed by `MessageType`. They use the scenario library's names where
/// possible, so that its faults match: an append is `accept`, a vote request `prepare`, a pre-vote
/// `canvass`, and a snapshot `catch-up-reply`.
#[rustfmt::skip]
const KINDS: [&str; 19] = [
    "hup", "beat", "propose", "accept", "accepted", "prepare", "promise", "catch-up-reply",
    "heartbeat", "heartbeat-reply", "unreachable", "snap-status", "check-quorum",
    "transfer-leader", "timeout-now", "read-index", "read-index-reply", "canvass", "canvass-reply",
];

pub struct Raft {
    raft: RawNode<Store>,
    start: BootInfo,
    events: EventRecorder,
    /// The numbers of the latest `Ready`, and of the latest one that the write in flight covers.
    latest: u64,
    storing: Option<u64>,
    /// The snapshots in flight, as (receiver, ticks left until the snapshot counts as lost).
    snapshots: Vec<(u64, u64)>,
    /// Whether a `campaign` fault is waiting to request a leadership transfer.
    wants_to_lead: bool,
}

fn restore(snapshot: &Snapshot, host: &mut Host) {
    if !snapshot.is_empty() {
        let machine = ReplicatedState::read(&snapshot.data).expect("the snapshot is intact");
        host.restore(snapshot.get_metadata().index, machine);
    }
}

impl Raft {
    /// Returns a redirect to the leader, if known, or `None` if this replica is the leader.
    fn redirect(&self) -> Option<Refusal> {
        let leads = self.raft.raft.state == StateRole::Leader;
        (!leads).then(|| Refusal::Retry(IDS.node(self.raft.raft.leader_id)))
    }

    fn record_events(&mut self) {
        self.events.record(&self.raft.raft);
    }

    fn compact(&mut self, host: &Host) {
        let snapshot = self.raft.mut_store().compact(host);
        self.events.record_snapshot(&snapshot);
    }

    /// Shows whether the runs reach the cases that are hardest for raft and for this adapter.
    fn note_coverage(&self, ready: &Ready) {
        let raft = &self.raft.raft;
        let is_elected = ready.ss().is_some() && raft.state == StateRole::Leader;
        sometimes!(
            is_elected && !raft.prs().conf().to_conf_state().voters_outgoing.is_empty(),
            "a leader is elected in a joint configuration"
        );
        sometimes!(
            !ready.snapshot().is_empty() && self.storing.is_some(),
            "a snapshot arrives during a write"
        );
        sometimes!(
            raft.state == StateRole::Leader && raft.raft_log.committed > raft.raft_log.persisted,
            "a leader commits an entry that it has not stored yet"
        );
        sometimes!(
            raft.state == StateRole::Leader && !raft.promotable(),
            "a leader is demoted to a learner"
        );
    }

    fn on_ready(&mut self, host: &mut Host) {
        self.record_events();
        let mut ready = self.raft.ready();
        self.note_coverage(&ready);
        self.latest = ready.number();
        // A sole voter leads before its term is durable (reports/findings/raft-sole-voter.md).
        let waits =
            self.raft.raft.prs().is_singleton() && !host.trigger_bug(&SOLE_VOTER_SENDS_AT_ONCE);
        let policy = if waits { WhenStored } else { AtOnce };
        self.send(ready.take_messages(), policy, host);
        restore(ready.snapshot(), host);
        self.raft.mut_store().append(&ready);
        self.send(ready.take_persisted_messages(), WhenStored, host);
        for state in ready.take_read_states() {
            let number = state.request_ctx.try_into().expect("an 8-byte read id");
            host.confirm_read(u64::from_le_bytes(number), state.index, AtOnce);
        }
        host.decided(self.raft.raft.raft_log.committed);
        for entry in ready.take_committed_entries() {
            assert!(entry.index == host.applied() + 1, "not the next entry");
            host.apply(&entry.data, AtOnce);
            if entry.entry_type == EntryType::EntryConfChangeV2 {
                let change: ConfChangeV2 = decode(&entry.data);
                let voters = self
                    .raft
                    .apply_conf_change(&change)
                    .expect("a valid change");
                self.events.record_configuration(&self.raft.raft);
                self.record_events();
                if !host.trigger_bug(&FIRST_VOTERS_AGAIN) {
                    self.raft.mut_store().voters = voters;
                }
            }
        }
        if self.raft.store().is_snapshot_due(host) {
            self.compact(host);
        }
        self.raft.advance_append_async(ready);
        // Avoids stale reads (reports/findings/raft-demoted-leader-reads.md).
        let raft = &mut self.raft.raft;
        let is_demoted = raft.state == StateRole::Leader && !raft.promotable();
        if is_demoted && raft.prs().is_singleton() && !host.trigger_bug(&DEMOTED_LEADER_READS) {
            raft.become_follower(raft.term, 0);
        }
    }

    fn send(&mut self, messages: Vec<Message>, policy: SendPolicy, host: &mut Host) {
        for message in messages {
            if message.get_msg_type() == MessageType::MsgSnapshot {
                self.snapshots.push((message.to, self.start.timeouts.1));
            }
            let to = IDS.node(message.to).expect("the receiver is a replica");
            let kind = KINDS[message.get_msg_type() as usize];
            let has_ballot = ["accept", "heartbeat", "catch-up-reply", "prepare"].contains(&kind);
            let ballot = has_ballot.then_some((message.term, self.start.node));
            host.send(to, MessageLabel { kind, ballot }, &encode(&message), policy);
        }
    }
}

impl ReplicatedLog for Raft {
    const NAME: &'static str = "raft";
    const KINDS: &'static [&'static str] = &KINDS;
    const BUGS: &'static [BugInfo] = &BUGS;
    const SETTINGS: &'static [SubjectOption] = &[VOTERS, BATCHING];
    const CAMPAIGNS_WHEN_ASKED: bool = true;
    const SNAPSHOTS_WHEN_ASKED: bool = true;
    const TRANSFERS_LEADERSHIP: bool = true;
    const EVENTS: &'static [LogEventKind] = &[
        LogEventKind::Term,
        LogEventKind::Vote,
        LogEventKind::Leader,
        LogEventKind::Append,
        LogEventKind::Truncate,
        LogEventKind::Commit,
        LogEventKind::Snapshot,
        LogEventKind::Configuration,
        LogEventKind::Match,
    ];

    fn start(start: &BootInfo, stored: &[u8], host: &mut Host) -> Self {
        let knobs = &start.setup.knobs;
        let store = Store::read(ConfState::from((IDS.all(&start.setup), [])), stored);
        restore(&store.last_snapshot(), host);
        let by_lease = host.is_injected(&LEASE_READS);
        let config = Config {
            id: IDS.of(start.node),
            heartbeat_tick: Self::TICKS as usize,
            election_tick: start.timeouts.0 as usize,
            max_election_tick: start.timeouts.1 as usize,
            applied: host.applied(),
            max_size_per_msg: u64::from(knobs.message),
            max_inflight_msgs: knobs.window as usize,
            check_quorum: true,
            pre_vote: true,
            read_only_option: if by_lease { LeaseBased } else { Safe },
            ..Config::default()
        };
        let logger = slog::Logger::root(slog::Discard, slog::o!());
        let raft = RawNode::new(&config, store, &logger).expect("the configuration is valid");
        let mut events = EventRecorder::recovered(&raft.raft);
        events.flush(host);
        Self {
            raft,
            events,
            start: start.clone(),
            latest: 0,
            storing: None,
            snapshots: Vec::new(),
            wants_to_lead: false,
        }
    }

    fn tick(&mut self, host: &mut Host) {
        // A non-leader gets no ticks while it waits for its disk, as in a loop that blocks on
        // writes. Otherwise a candidate would restart its election before its vote requests are
        // sent, and raft 0.7.0 panics if it campaigns while a snapshot is being persisted
        // (reports/findings/raft-campaign-during-snapshot.md).
        let waits = self.storing.is_some() && self.redirect().is_some();
        if (!waits || host.trigger_bug(&TICKS_WHILE_SAVING)) && self.raft.tick() {
            self.record_events();
        }
        // Datagrams have no delivery report, so a snapshot counts as failed after a timeout.
        for (_, left) in &mut self.snapshots {
            *left -= 1;
        }
        for (to, _) in self.snapshots.extract_if(.., |(_, left)| *left == 0) {
            self.raft.report_snapshot(to, SnapshotStatus::Failure);
        }
    }

    /// Ignores errors from `step`, which only mean that raft rejected an unexpected message.
    fn on_message(&mut self, _: Node, bytes: &[u8]) {
        if let Ok(message) = Message::parse_from_bytes(bytes) {
            let _ = self.raft.step(message);
            self.record_events();
        }
    }

    fn on_campaign(&mut self, host: &mut Host) {
        self.wants_to_lead = true;
        if self.raft.raft.leader_id == 0 {
            host.note("it will ask the next leader to hand over".to_owned());
        }
    }

    fn on_snapshot(&mut self, host: &mut Host) {
        if host.applied() > self.raft.store().last_snapshot().get_metadata().index {
            self.compact(host);
            host.note(format!("takes a snapshot at index {}", host.applied()));
        }
    }

    fn on_transfer(&mut self, to: Node) {
        self.raft.transfer_leader(IDS.of(to));
    }

    /// Changing several voters uses a joint configuration, which raft leaves automatically.
    fn on_voters(&mut self, voters: &[Node]) {
        let mut change = ConfChangeV2::default();
        for id in IDS.all(&self.start.setup) {
            let votes = voters.iter().any(|voter| IDS.of(*voter) == id);
            if votes != self.raft.raft.prs().conf().voters().contains(id) {
                let single = change.changes.push_default();
                (single.node_id, single.change_type) =
                    (id, if votes { AddNode } else { AddLearnerNode });
            }
        }
        if self.redirect().is_none() {
            let _ = self.raft.propose_conf_change(Vec::new(), change);
        }
    }

    /// Never forwards a proposal to the leader, because the network could duplicate it.
    fn propose(&mut self, command: Vec<u8>) -> Result<(), Refusal> {
        self.redirect().map_or(Ok(()), Err)?;
        let taken = self.raft.propose(Vec::new(), command);
        taken.map_err(|_| Refusal::Retry(None))
    }

    /// Works on any replica: a follower asks the leader for the read index.
    fn on_read(&mut self, read: u64, host: &mut Host) -> Option<Result<(), Refusal>> {
        let raft = &self.raft.raft;
        // A new leader drops read requests until it has committed an entry of its term.
        let drops_reads = raft.state == StateRole::Leader && !raft.commit_to_current_term();
        if raft.leader_id == 0 || drops_reads {
            return Some(Err(Refusal::Retry(None)));
        }
        host.trigger_bug(&LEASE_READS);
        self.raft.read_index(read.to_le_bytes().into());
        Some(Ok(()))
    }

    fn settle(&mut self, host: &mut Host) {
        // Peers reject a candidate while they have a leader, so request a transfer instead.
        if self.raft.raft.leader_id != 0 && std::mem::take(&mut self.wants_to_lead) {
            self.raft.transfer_leader(self.raft.raft.id);
        }
        while self.raft.has_ready() {
            self.on_ready(host);
            if self.storing.is_none() && !self.raft.store().log.is_dirty() {
                self.raft.on_persist_ready(self.latest);
            }
        }
        self.events.flush(host);
        let log = &self.raft.raft.raft_log;
        let applied = host.applied().min(log.persisted);
        if log.applied < applied {
            self.raft.advance_apply_to(applied);
        }
        // raft draws its election timeout from the thread-local RNG. Replace it before the next
        // tick with a value that depends only on the boot's entropy and the term.
        let raft = &mut self.raft.raft;
        raft.set_randomized_election_timeout(self.start.timeout(raft.term) as usize);
    }

    fn store(&mut self, whole: bool) -> Option<Vec<u8>> {
        let bytes = self.raft.mut_store().take(whole)?;
        self.storing = Some(self.latest);
        Some(bytes)
    }

    fn on_stored(&mut self) {
        // Any `Ready` taken during the write is also persisted if it had nothing to store.
        let is_dirty = self.raft.store().log.is_dirty();
        let stored = self.storing.take().filter(|_| is_dirty);
        self.raft.on_persist_ready(stored.unwrap_or(self.latest));
    }
}
