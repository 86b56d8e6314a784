//! The engine as a replicated log, its entries, and snapshots of what they make.
//!
//! It does what a program around the crate does that stores synchronously: all that a step sends
//! leaves when what the engine stored until then is on the disk.
//!
//! `SNAPSHOTS` says whether the engine may use them; that is a matter of types for it.

use omnipaxos::messages::Message;
use omnipaxos::messages::ballot_leader_election::HeartbeatMsg;
use omnipaxos::messages::sequence_paxos::PaxosMsg;
use omnipaxos::storage::{Entry, Snapshot};
use omnipaxos::util::LogEntry;
use omnipaxos::{ClusterConfig, OmniPaxos, ServerConfig};
use serde::{Deserialize, Serialize};
use synod_sim::prelude::*;

use crate::disk::Shared;
use crate::succession::Succession;

/// An entry of the log: a client's command.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Command<const SNAPSHOTS: bool>(#[serde(with = "serde_bytes")] pub Vec<u8>);

impl<const SNAPSHOTS: bool> Entry for Command<SNAPSHOTS> {
    type Snapshot = Image<SNAPSHOTS>;
}

/// A snapshot: a state, as `Machine::bytes` writes it, and what is to be done to it. What an append
/// or a compare-and-set does depends on what was before, so a delta, which is made of entries
/// alone, keeps them.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Image<const SNAPSHOTS: bool> {
    #[serde(with = "serde_bytes")]
    state: Vec<u8>,
    pub since: Vec<Command<SNAPSHOTS>>,
}

impl<const SNAPSHOTS: bool> Image<SNAPSHOTS> {
    /// The state that it is of, when it is complete.
    pub fn machine(&self) -> Machine {
        let mut machine = Machine::read(&self.state).expect("it was written here");
        for command in &self.since {
            machine.apply(&Proposal::read(&command.0).expect("it is whole"), false);
        }
        machine
    }
}

impl<const SNAPSHOTS: bool> Snapshot<Command<SNAPSHOTS>> for Image<SNAPSHOTS> {
    fn create(entries: &[Command<SNAPSHOTS>]) -> Self {
        Self {
            state: Machine::default().bytes(),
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

/// A log that is so long is snapshotted: by the leader for all, or by each for itself.
const LEADER_SNAPSHOTS: usize = 24;
const ALL_SNAPSHOT: usize = 40;

const SNAPSHOTS: OwnSetting = OwnSetting {
    name: "snapshots",
    values: &["on", "off"],
    doc: "Whether the engine compacts its log into snapshots.",
};

const CONFIGURATIONS: OwnSetting = OwnSetting {
    name: "configurations",
    values: &["one", "many"],
    doc: "Whether one configuration follows the other, by stop signs; then there are no snapshots.",
};

const PIDS: Ids = Ids { apart: 3 };

/// What the library of scenarios knows by a name of its own has that one.
fn label<const S: bool>(message: &Message<Command<S>>) -> Label {
    let (kind, ballot) = match message {
        Message::SequencePaxos(message) => match &message.msg {
            PaxosMsg::PrepareReq(_) => ("prepare-req", None),
            PaxosMsg::Prepare(it) => ("prepare", Some(it.n)),
            PaxosMsg::Promise(it) => ("promise", Some(it.n)),
            PaxosMsg::AcceptSync(it) => ("accept-sync", Some(it.n)),
            PaxosMsg::AcceptDecide(it) => ("accept", Some(it.n)),
            PaxosMsg::Accepted(it) => ("accepted", Some(it.n)),
            PaxosMsg::NotAccepted(_) => ("reject", None),
            PaxosMsg::Decide(it) => ("decide", Some(it.n)),
            PaxosMsg::ProposalForward(_) => ("proposal-forward", None),
            _ => ("other", None),
        },
        Message::BLE(message) => match message.msg {
            HeartbeatMsg::Request(_) => ("heartbeat", None),
            HeartbeatMsg::Reply(_) => ("heartbeat-reply", None),
        },
    };
    // Before anybody leads there is a ballot of nobody.
    let ballot = ballot.and_then(|ballot| Some((ballot.n.into(), PIDS.node(ballot.pid)?)));
    Label { kind, ballot }
}

pub struct Log<const S: bool> {
    /// Its configuration, and the index of its first entry among those of all.
    id: u32,
    first: u64,
    pub disk: Shared<S>,
    pub engine: OmniPaxos<Command<S>, Shared<S>>,
}

impl<const S: bool> Log<S> {
    pub fn cluster(start: &Start, id: u32) -> ClusterConfig {
        ClusterConfig {
            configuration_id: id,
            nodes: PIDS.all(&start.setup).collect(),
            flexible_quorum: None,
        }
    }

    pub fn of(start: &Start, id: u32, first: u64, stored: &[u8]) -> Self {
        let knobs = &start.setup.knobs;
        let batched = knobs.batch_delay.0 > 0;
        let server = ServerConfig {
            pid: PIDS.of(start.node),
            election_tick_timeout: start.timeout(0),
            // Links lose nothing, and a promise that is doubled costs a prepare phase.
            resend_message_tick_timeout: start.timeouts.1 * 2,
            flush_batch_tick_timeout: (knobs.batch_delay.0 / knobs.heartbeat.0).max(1),
            batch_size: if batched { knobs.batch as usize } else { 1 },
            ..ServerConfig::default()
        };
        let disk = Shared::read(stored);
        let engine = Self::cluster(start, id).build_for_server(server, disk.clone());
        let engine = engine.expect("it is valid");
        Self {
            id,
            first,
            disk,
            engine,
        }
    }
}

impl<const S: bool> ReplicatedLog for Log<S> {
    const NAME: &'static str = "omnipaxos";
    #[rustfmt::skip]
    const KINDS: &'static [&'static str] = &[
        "prepare-req", "prepare", "promise", "accept-sync", "accept", "accepted", "reject", "decide",
        "proposal-forward", "other", "heartbeat", "heartbeat-reply",
    ];
    /// "Session-based FIFO perfect links", says the paper; the crate asks for nothing in words.
    const LINKS: Links = Links::Sessions;
    /// It has no cluster of one.
    const REPLICAS: std::ops::RangeInclusive<u8> = 2..=9;
    /// A tick is its heartbeat.
    const TICKS: u64 = 1;
    const SETTINGS: &'static [OwnSetting] = &[SNAPSHOTS, CONFIGURATIONS];

    fn make(setup: &Setup, node: Node) -> Box<dyn Process> {
        match (setup.own(CONFIGURATIONS.name), setup.own(SNAPSHOTS.name)) {
            (Some("many"), _) => Box::new(Service::<Succession>::new(setup, node)),
            (_, Some("off")) => Box::new(Service::<Log<false>>::new(setup, node)),
            _ => Box::new(Service::<Log<true>>::new(setup, node)),
        }
    }

    fn start(start: &Start, stored: &[u8], _: &mut Host) -> Self {
        Self::of(start, 1, 0, stored)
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

    /// Where it does not lead, the engine passes the entry on. It takes none behind a stop sign.
    fn propose(&mut self, command: Vec<u8>) -> Result<(), Refusal> {
        let taken = self.engine.append(Command(command));
        taken.map_err(|_| Refusal::Retry(None))
    }

    fn settle(&mut self, host: &mut Host) {
        let engine = &mut self.engine;
        let applied =
            usize::try_from(host.applied() - self.first).expect("it is an index of the log");
        for entry in engine.read_decided_suffix(applied).unwrap_or_default() {
            match entry {
                LogEntry::Decided(command) => host.apply(&command.0, Leaves::WhenStored),
                LogEntry::Snapshotted(image) => {
                    host.restore(image.trimmed_idx as u64, image.snapshot.machine());
                }
                LogEntry::StopSign(_, true) => host.apply(b"stop", Leaves::WhenStored),
                other => panic!("the engine says of what is decided: {other:?}"),
            }
        }
        let length = engine.get_decided_idx() - engine.get_compacted_idx();
        let leads = engine.get_current_leader() == Some((engine.get_pid(), true));
        if S && (length >= ALL_SNAPSHOT || leads && length >= LEADER_SNAPSHOTS) {
            let compacted = engine.snapshot(None, !leads);
            compacted.expect("what is decided can be snapshotted");
        }
        let mut messages = Vec::new();
        engine.take_outgoing_messages(&mut messages);
        for message in messages {
            let to = PIDS.node(message.get_receiver()).expect("a replica's id");
            let bytes = bincode::serialize(&(self.id, &message)).expect("all of it can be written");
            host.send(to, label(&message), &bytes, Leaves::WhenStored);
        }
    }

    fn store(&mut self, whole: bool) -> Option<Vec<u8>> {
        self.disk.take(whole)
    }
}
