//! Raft as a replicated log: `Ready` on one side, the service on the other.
//!
//! Raft's asynchronous interface is used: it goes on while the disk works. Each `Ready` has a
//! number, and what is stored covers all up to the latest when that begins.

use protobuf::Message as _;
use raft::ReadOnlyOption::{LeaseBased, Safe};
use raft::eraftpb::ConfChangeType::{AddLearnerNode, AddNode};
use raft::eraftpb::{ConfChangeV2, ConfState, EntryType, Message, MessageType, Snapshot};
use raft::{Config, RawNode, SnapshotStatus, StateRole};
use synod_sim::prelude::Leaves::{AtOnce, WhenStored};
use synod_sim::prelude::*;

use crate::bugs::*;
use crate::store::{Store, packed, parsed};

const IDS: Ids = Ids { apart: 10 };

/// By raft's number of the type. Where the library of scenarios has a name for what a message does,
/// it is called so: an append is an `accept`, a request for a vote a `prepare`, one before the vote a
/// `canvass`, a snapshot a `catch-up-reply`.
#[rustfmt::skip]
const KINDS: [&str; 19] = [
    "hup", "beat", "propose", "accept", "accepted", "prepare", "promise", "catch-up-reply",
    "heartbeat", "heartbeat-reply", "unreachable", "snap-status", "check-quorum",
    "transfer-leader", "timeout-now", "read-index", "read-index-reply", "canvass", "canvass-reply",
];

pub struct Raft {
    raft: RawNode<Store>,
    start: Start,
    /// By number, a `Ready`: the latest, and the latest of what the disk is storing.
    latest: u64,
    storing: Option<u64>,
    /// To whom a snapshot is under way, and after how many ticks it counts as lost.
    snapshots: Vec<(u64, u64)>,
    /// An operator wants it to lead, and no leader was asked yet.
    would_lead: bool,
}

fn restore(snapshot: &Snapshot, host: &mut Host) {
    if !snapshot.is_empty() {
        let machine = Machine::read(&snapshot.data).expect("it is intact");
        host.restore(snapshot.get_metadata().index, machine);
    }
}

impl Raft {
    /// Who else may do it, when this replica does not lead.
    fn elsewhere(&self) -> Option<Refusal> {
        let leads = self.raft.raft.state == StateRole::Leader;
        (!leads).then(|| Refusal::Retry(IDS.node(self.raft.raft.leader_id)))
    }

    fn on_ready(&mut self, host: &mut Host) {
        let mut ready = self.raft.ready();
        self.latest = ready.number();
        // Who votes alone leads before its term is stored (reports/findings/raft-sole-voter.md).
        let waits = self.raft.raft.prs().is_singleton() && !host.plants(&SOLE_VOTER_SENDS_AT_ONCE);
        let leaves = if waits { WhenStored } else { AtOnce };
        self.send(ready.take_messages(), leaves, host);
        restore(ready.snapshot(), host);
        self.raft.mut_store().append(&ready);
        self.send(ready.take_persisted_messages(), WhenStored, host);
        for state in ready.take_read_states() {
            let number = state.request_ctx.try_into().expect("it is as it was asked");
            host.may_read(u64::from_le_bytes(number), state.index, AtOnce);
        }
        host.decided(self.raft.raft.raft_log.committed);
        for entry in ready.take_committed_entries() {
            assert!(entry.index == host.applied() + 1, "not the next entry");
            host.apply(&entry.data, AtOnce);
            if entry.entry_type == EntryType::EntryConfChangeV2 {
                let change: ConfChangeV2 = parsed(&entry.data);
                let voters = self.raft.apply_conf_change(&change).expect("it is valid");
                host.note(format!("{voters:?}"));
                if !host.plants(&FIRST_VOTERS_AGAIN) {
                    self.raft.mut_store().voters = voters;
                }
            }
        }
        self.raft.mut_store().compact(host);
        self.raft.advance_append_async(ready);
        // It would take the only voter for itself (reports/findings/raft-demoted-leader-reads.md).
        let raft = &mut self.raft.raft;
        let is_demoted = raft.state == StateRole::Leader && !raft.promotable();
        if is_demoted && raft.prs().is_singleton() && !host.plants(&DEMOTED_LEADER_READS) {
            raft.become_follower(raft.term, 0);
        }
    }

    fn send(&mut self, messages: Vec<Message>, leaves: Leaves, host: &mut Host) {
        for message in messages {
            if message.get_msg_type() == MessageType::MsgSnapshot {
                self.snapshots.push((message.to, self.start.timeouts.1));
            }
            let to = IDS.node(message.to).expect("raft answers those who asked");
            let kind = KINDS[message.get_msg_type() as usize];
            let is_own = ["accept", "heartbeat", "catch-up-reply", "prepare"].contains(&kind);
            let ballot = is_own.then_some((message.term, self.start.node));
            host.send(to, Label { kind, ballot }, &packed(&message), leaves);
        }
    }
}

impl ReplicatedLog for Raft {
    const NAME: &'static str = "raft";
    const KINDS: &'static [&'static str] = &KINDS;
    const BUGS: &'static [Card] = &BUGS;
    const SETTINGS: &'static [OwnSetting] = &[VOTERS];
    const CAMPAIGNS_WHEN_ASKED: bool = true;

    fn start(start: &Start, stored: &[u8], host: &mut Host) -> Self {
        let knobs = &start.setup.knobs;
        let store = Store::read(ConfState::from((IDS.all(&start.setup), [])), stored);
        restore(&store.last_snapshot(), host);
        let by_lease = host.is_planted(&LEASE_READS);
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
        Self {
            raft: RawNode::new(&config, store, &logger).expect("the settings are right"),
            start: start.clone(),
            latest: 0,
            storing: None,
            snapshots: Vec::new(),
            would_lead: false,
        }
    }

    fn tick(&mut self, host: &mut Host) {
        // As in a loop that blocks while it stores, no time passes for who waits for its own disk. A
        // candidate would begin again before its question could leave, and raft 0.7.0 panics when
        // it campaigns while a snapshot is stored
        // (reports/findings/raft-campaign-during-snapshot.md).
        let waits = self.storing.is_some() && self.elsewhere().is_some();
        if !waits || host.plants(&TICKS_WHILE_SAVING) {
            self.raft.tick();
        }
        // No datagram says whether it came: a snapshot that nobody has acknowledged is sent again.
        for (_, left) in &mut self.snapshots {
            *left -= 1;
        }
        for (to, _) in self.snapshots.extract_if(.., |(_, left)| *left == 0) {
            self.raft.report_snapshot(to, SnapshotStatus::Failure);
        }
    }

    /// Raft refuses what it does not expect, and says nothing: that is no fault.
    fn on_message(&mut self, _: Node, bytes: &[u8]) {
        if let Ok(message) = Message::parse_from_bytes(bytes) {
            let _ = self.raft.step(message);
        }
    }

    fn on_campaign(&mut self, host: &mut Host) {
        self.would_lead = true;
        if self.raft.raft.leader_id == 0 {
            host.note("it will ask the next leader to hand over".to_owned());
        }
    }

    /// One difference is a simple change; more go through a joint configuration, which raft leaves by itself.
    fn on_voters(&mut self, voters: &[Node]) {
        let mut change = ConfChangeV2::default();
        for id in IDS.all(&self.start.setup) {
            let votes = voters.iter().any(|voter| IDS.of(*voter) == id);
            if votes != self.raft.raft.prs().conf().voters().contains(id) {
                let one = change.changes.push_default();
                (one.node_id, one.change_type) = (id, if votes { AddNode } else { AddLearnerNode });
            }
        }
        if self.elsewhere().is_none() {
            let _ = self.raft.propose_conf_change(Vec::new(), change);
        }
    }

    /// Never forwarded: a datagram may come twice.
    fn propose(&mut self, command: Vec<u8>) -> Result<(), Refusal> {
        self.elsewhere().map_or(Ok(()), Err)?;
        let taken = self.raft.propose(Vec::new(), command);
        taken.map_err(|_| Refusal::Retry(None))
    }

    /// At any replica: raft asks the leader for the index.
    fn on_read(&mut self, read: u64, host: &mut Host) -> Option<Result<(), Refusal>> {
        let raft = &self.raft.raft;
        // A new leader gives no index until an entry of its term is committed.
        let is_deaf = raft.state == StateRole::Leader && !raft.commit_to_current_term();
        if raft.leader_id == 0 || is_deaf {
            return Some(Err(Refusal::Retry(None)));
        }
        host.plants(&LEASE_READS);
        self.raft.read_index(read.to_le_bytes().into());
        Some(Ok(()))
    }

    fn settle(&mut self, host: &mut Host) {
        // A candidate that nobody needs is refused, so the leader is asked to hand over, once one is known.
        if self.raft.raft.leader_id != 0 && std::mem::take(&mut self.would_lead) {
            self.raft.transfer_leader(self.raft.raft.id);
        }
        while self.raft.has_ready() {
            self.on_ready(host);
            if self.storing.is_none() && !self.raft.store().log.is_new() {
                self.raft.on_persist_ready(self.latest);
            }
        }
        let log = &self.raft.raft.raft_log;
        let told = host.applied().min(log.persisted);
        if log.applied < told {
            self.raft.advance_apply_to(told);
        }
        // Raft draws its election timeout from the thread's own generator. Before the next tick looks
        // at it, it is replaced by one that depends on the boot's entropy and the term alone.
        let raft = &mut self.raft.raft;
        raft.set_randomized_election_timeout(self.start.timeout(raft.term) as usize);
    }

    fn store(&mut self, whole: bool) -> Option<Vec<u8>> {
        let bytes = self.raft.mut_store().take(whole)?;
        self.storing = Some(self.latest);
        Some(bytes)
    }

    fn on_stored(&mut self) {
        // Those that came meanwhile are as good as stored, if they brought nothing new.
        let is_new = self.raft.store().log.is_new();
        let stored = self.storing.take().filter(|_| is_new);
        self.raft.on_persist_ready(stored.unwrap_or(self.latest));
    }
}
