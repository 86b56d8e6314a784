//! `OmniPaxos` as a [`ReplicatedLog`], with its entry and snapshot types.
//!
//! The adapter behaves like an application with synchronous storage: a step's messages are sent
//! only after everything that the engine has stored so far is durable.
//!
//! Snapshot support is a const parameter, because the crate selects it by the entry type.

use omnipaxos::messages::Message;
use omnipaxos::messages::ballot_leader_election::HeartbeatMsg;
use omnipaxos::messages::sequence_paxos::PaxosMsg;
use omnipaxos::storage::{Entry, Snapshot};
use omnipaxos::util::LogEntry;
use omnipaxos::{ClusterConfig, OmniPaxos, ServerConfig};
use serde::{Deserialize, Serialize};
use synod_sim::assert::sometimes;
use synod_sim::prelude::*;

use crate::disk::Store;
use crate::events::{self, EventRecorder};
use crate::reconfiguration::ConfigurationChain;
use crate::version::{self, Index};

/// A log entry, which holds one client command.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Command<const SNAPSHOTS: bool>(#[serde(with = "serde_bytes")] pub Vec<u8>);

impl<const SNAPSHOTS: bool> Entry for Command<SNAPSHOTS> {
    type Snapshot = StateSnapshot<SNAPSHOTS>;
}

/// A snapshot: a serialised `ReplicatedState`, and the commands to apply on top of it. A delta
/// snapshot is built from entries alone, so it must keep the commands: the result of an append or a
/// compare-and-set depends on the earlier state.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct StateSnapshot<const SNAPSHOTS: bool> {
    #[serde(with = "serde_bytes")]
    state: Vec<u8>,
    pub since: Vec<Command<SNAPSHOTS>>,
}

impl<const SNAPSHOTS: bool> StateSnapshot<SNAPSHOTS> {
    /// Returns the state that a complete (not a delta) snapshot represents.
    pub fn machine(&self) -> ReplicatedState {
        let mut machine = ReplicatedState::read(&self.state).expect("the snapshot is intact");
        for command in &self.since {
            machine.apply(&Proposal::read(&command.0).expect("a valid command"), false);
        }
        machine
    }
}

impl<const SNAPSHOTS: bool> Snapshot<Command<SNAPSHOTS>> for StateSnapshot<SNAPSHOTS> {
    fn create(entries: &[Command<SNAPSHOTS>]) -> Self {
        Self {
            state: ReplicatedState::default().bytes(),
            since: entries.to_vec(),
        }
    }

    fn merge(&mut self, delta: Self) {
        self.since.extend(delta.since);
        self.state = self.machine().bytes();
        self.since.clear();
    }

    fn use_snapshots() -> bool {
        SNAPSHOTS
    }
}

/// The log lengths at which the leader requests a snapshot everywhere, and a replica takes its own.
const LEADER_SNAPSHOT_ENTRIES: Index = 24;
const LOCAL_SNAPSHOT_ENTRIES: Index = 40;

const SNAPSHOTS: SubjectOption = SubjectOption {
    name: "snapshots",
    values: &["on", "off"],
    doc: "Whether the engine compacts its log into snapshots.",
};

const CONFIGURATIONS: SubjectOption = SubjectOption {
    name: "configurations",
    values: &["one", "many"],
    doc: "Whether replicas keep reconfiguring with stop signs. `many` disables snapshots.",
};

/// The older releases send messages to the unused ids in a gap.
pub const PIDS: IdMapping = IdMapping {
    apart: if version::IS_OLD { 1 } else { 3 },
};

/// Labels a message. Kinds use the scenario library's names where possible, so its faults match.
fn label<const S: bool>(message: &Message<Command<S>>, leads: bool) -> MessageLabel {
    let (kind, ballot) = match message {
        Message::SequencePaxos(message) => match &message.msg {
            PaxosMsg::PrepareReq { .. } => ("prepare-req", None),
            PaxosMsg::Prepare(msg) => ("prepare", Some(msg.n)),
            PaxosMsg::Promise(msg) => ("promise", Some(msg.n)),
            PaxosMsg::AcceptSync(msg) => ("accept-sync", Some(msg.n)),
            PaxosMsg::AcceptDecide(msg) => ("accept", Some(msg.n)),
            PaxosMsg::Accepted(msg) => ("accepted", Some(msg.n)),
            #[cfg(not(feature = "api-0-2-1"))]
            PaxosMsg::NotAccepted(_) => ("reject", None),
            PaxosMsg::Decide(msg) => ("decide", Some(msg.n)),
            PaxosMsg::ProposalForward(_) => ("proposal-forward", None),
            _ => ("other", None),
        },
        Message::BLE(message) => match &message.msg {
            HeartbeatMsg::Request(_) => ("heartbeat", None),
            // No other message shows that an idle leader still leads.
            HeartbeatMsg::Reply(reply) => ("heartbeat-reply", leads.then_some(reply.ballot)),
        },
    };
    // The initial ballot belongs to no replica.
    let ballot = ballot.and_then(|ballot| Some((ballot.n.into(), PIDS.node(ballot.pid)?)));
    MessageLabel { kind, ballot }
}

pub struct Log<const S: bool> {
    /// The configuration id, and the index of its first entry across all configurations.
    id: u32,
    first: u64,
    pid: u64,
    pub disk: Store<S>,
    pub engine: OmniPaxos<Command<S>, Store<S>>,
}

impl<const S: bool> Log<S> {
    pub fn cluster(start: &BootInfo, id: u32) -> ClusterConfig {
        ClusterConfig {
            configuration_id: id,
            nodes: PIDS.all(&start.setup).collect(),
            flexible_quorum: None,
        }
    }

    pub fn of(start: &BootInfo, id: u32, first: u64, stored: &[u8]) -> Self {
        let knobs = &start.setup.knobs;
        // The older releases have no timer that flushes a batch.
        let batched = knobs.batch_delay.0 > 0 && !version::IS_OLD;
        let server = ServerConfig {
            pid: PIDS.of(start.node),
            election_tick_timeout: start.timeout(0),
            // Links lose nothing, and a retransmitted promise costs an extra prepare phase.
            resend_message_tick_timeout: start.timeouts.1 * 2,
            #[cfg(not(feature = "api-0-2-1"))]
            flush_batch_tick_timeout: (knobs.batch_delay.0 / knobs.heartbeat.0).max(1),
            batch_size: if batched { knobs.batch as usize } else { 1 },
            ..ServerConfig::default()
        };
        let is_chained = start.setup.option(CONFIGURATIONS.name) == Some("many");
        let events = EventRecorder::new(server.pid, is_chained.then_some(id));
        let disk = Store::read(stored, events);
        let engine = Self::cluster(start, id).build_for_server(server, disk.clone());
        let engine = engine.expect("the configuration is valid");
        Self {
            id,
            first,
            pid: PIDS.of(start.node),
            disk,
            engine,
        }
    }
}

impl<const S: bool> ReplicatedLog for Log<S> {
    const NAME: &'static str = "omnipaxos";
    #[rustfmt::skip]
    const KINDS: &'static [&'static str] = &[
        "prepare-req", "prepare", "promise", "accept-sync", "accept", "accepted", "reject",
        "decide", "proposal-forward", "other", "heartbeat", "heartbeat-reply",
    ];
    /// The paper assumes "session-based FIFO perfect links". The crate's docs state nothing.
    const LINKS: Links = Links::Sessions;
    /// The crate does not support a single replica.
    const REPLICAS: std::ops::RangeInclusive<u8> = 2..=9;
    /// The engine sends a heartbeat on every tick.
    const TICKS: u64 = 1;
    const SETTINGS: &'static [SubjectOption] = &[SNAPSHOTS, CONFIGURATIONS, BATCHING];
    const CAMPAIGNS_WHEN_ASKED: bool = !version::IS_OLD;
    const SNAPSHOTS_WHEN_ASKED: bool = true;
    const EVENTS: &'static [LogEventKind] = events::KINDS;
    const FAMILY: ProtocolFamily = ProtocolFamily::MultiPaxos;

    fn make(setup: &Setup, node: Node) -> Box<dyn Process> {
        match (
            setup.option(CONFIGURATIONS.name),
            setup.option(SNAPSHOTS.name),
        ) {
            (Some("many"), _) => Box::new(LogReplica::<ConfigurationChain>::new(setup, node)),
            (_, Some("off")) => Box::new(LogReplica::<Log<false>>::new(setup, node)),
            _ => Box::new(LogReplica::<Log<true>>::new(setup, node)),
        }
    }

    fn start(start: &BootInfo, stored: &[u8], host: &mut Host) -> Self {
        let log = Self::of(start, 1, 0, stored);
        log.disk.report(host);
        log
    }

    fn tick(&mut self, _: &mut Host) {
        self.engine.tick();
    }

    fn on_message(&mut self, _: Node, bytes: &[u8]) {
        if let Some(bytes) = bytes.strip_prefix(&self.id.to_le_bytes())
            && let Ok(message) = bincode::deserialize(bytes)
        {
            self.engine.handle_incoming(message);
        }
    }

    fn on_connected(&mut self, peer: Node) {
        self.engine.reconnected(PIDS.of(peer));
    }

    #[cfg(not(feature = "api-0-2-1"))]
    fn on_campaign(&mut self, host: &mut Host) {
        self.engine.try_become_leader();
        host.note(format!(
            "campaigns in round {}",
            self.engine.get_promise().n
        ));
    }

    fn on_snapshot(&mut self, host: &mut Host) {
        let decided = self.engine.get_decided_idx();
        if S && decided > self.engine.get_compacted_idx() {
            let compacted = self.engine.snapshot(None, true);
            compacted.expect("decided entries can be snapshotted");
            host.note(format!("takes a snapshot of {decided} entries"));
        }
    }

    /// A follower forwards the entry to the leader. The engine refuses entries after a stop sign.
    fn propose(&mut self, command: Vec<u8>) -> Result<(), Refusal> {
        let taken = self.engine.append(Command(command));
        taken.map_err(|_| Refusal::Retry(None))
    }

    fn settle(&mut self, host: &mut Host) {
        self.disk.report(host);
        let engine = &mut self.engine;
        let applied = (host.applied() - self.first) as Index;
        for entry in engine.read_decided_suffix(applied).unwrap_or_default() {
            match entry {
                LogEntry::Decided(command) => host.apply(&command.0, SendPolicy::WhenStored),
                LogEntry::Snapshotted(image) => {
                    sometimes!(applied > 0, "a running replica skips to a snapshot");
                    host.restore(image.trimmed_idx as u64, image.snapshot.machine());
                }
                LogEntry::StopSign(_, true) => host.apply(b"stop", SendPolicy::WhenStored),
                other => panic!("unexpected entry in the decided suffix: {other:?}"),
            }
        }
        let length = engine.get_decided_idx() - engine.get_compacted_idx();
        let leads = version::leads(engine, self.pid);
        if S && (length >= LOCAL_SNAPSHOT_ENTRIES || leads && length >= LEADER_SNAPSHOT_ENTRIES) {
            let compacted = engine.snapshot(None, !leads);
            compacted.expect("decided entries can be snapshotted");
        }
        for message in version::take_messages(engine) {
            let to = PIDS.node(message.get_receiver()).expect("a replica's id");
            let bytes = bincode::serialize(&(self.id, &message)).expect("serialising cannot fail");
            host.send(to, label(&message, leads), &bytes, SendPolicy::WhenStored);
        }
    }

    fn store(&mut self, whole: bool) -> Option<Vec<u8>> {
        self.disk.take(whole)
    }
}
