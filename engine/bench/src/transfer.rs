//! Moves a large state through every snapshot path of complete [`Node`]s on real files, while a
//! client keeps writing.
//!
//! A cluster of one writes a snapshot, restarts from it, and adds a second voter, which fetches the
//! snapshot and saves it. Time is simulated in rounds, so the counts are the same on every machine.
//! A message or a disk operation completes in the next round.

use std::io;
use std::path::Path;

use synod_engine::codec::request::{decode_reply, encode_request};
use synod_engine::config::Config;
use synod_engine::ids::{ClientAddr, ClusterId, CommandPosition, NodeId, Sequence, SessionId};
use synod_engine::io::{Input, Output, Outputs};
use synod_engine::key_value::{KeyValue, Operation};
use synod_engine::membership::{ChangeProgress, MembershipChange};
use synod_engine::message::{Outcome, Reply, Request, RequestId};
use synod_engine::node::Node;
use synod_engine::options::Options;
use synod_engine::state_machine::StateMachine;
use synod_engine::time::{Now, Span};

use crate::directory::Directory;

const CLUSTER: ClusterId = ClusterId(1);
/// The simulated duration of a round.
const ROUND: Span = Span(250_000);
/// The length of each value in the state.
const VALUE_BYTES: usize = 1 << 10;
/// The number of keys that the client overwrites in turn.
const HOT_KEYS: u64 = 64;
/// The number of rounds after which the client repeats an unanswered request.
const RETRY_ROUNDS: u64 = 40;
/// A phase fails after this many rounds, plus one for each KiB of state.
const PHASE_ROUNDS: u64 = 20_000;

/// The counts of one phase of the benchmark.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct Phase {
    /// The number of rounds. A round trip between nodes takes two.
    pub rounds: u64,
    /// The number of writes that were acknowledged to the client.
    pub commands: u64,
    /// The most rounds between two acknowledgements.
    pub longest_pause: u64,
    /// The bytes of all frames between nodes.
    pub peer_bytes: u64,
    /// The highest [`Node::accounted_bytes`] of any node after any round.
    pub peak_accounted_bytes: u64,
}

/// The result of the benchmark.
#[derive(Debug)]
#[non_exhaustive]
pub struct Report {
    /// The first node writes its snapshot.
    pub write: Phase,
    /// The first node restarts and loads the snapshot, so no command commits.
    pub load: Phase,
    /// The second node fetches and saves the snapshot, and becomes a voter.
    pub transfer: Phase,
    /// The final states of the two nodes, which share no memory.
    pub states: [KeyValue; 2],
}

/// Runs the benchmark with a state of at least `state_bytes`, in two new directories under `folder`.
/// Calls `on_phase` with the name and the counts of each phase as it ends.
///
/// # Errors
/// If a directory cannot be created, a node halts or a phase does not end.
pub fn run(
    folder: &Path,
    state_bytes: u64,
    mut on_phase: impl FnMut(&str, &Phase),
) -> io::Result<Report> {
    let files = Node::<KeyValue, ()>::format(&config(0));
    let directory = Directory::create(&folder.join("r1"), files)?;
    let mut cluster = Cluster {
        hosts: vec![Host::boot(0, directory, filled(state_bytes))],
        max_rounds: PHASE_ROUNDS + state_bytes / 1024,
        ..Cluster::default()
    };
    cluster.run_until(|cluster| cluster.sequence > 0)?;
    cluster.hosts[0].step(cluster.now, Input::Snapshot);
    let write = cluster.run_until(|cluster| cluster.hosts[0].directory.has_file("snap-"))?;
    on_phase("write", &write);

    let Host { directory, .. } = cluster.hosts.remove(0);
    cluster
        .hosts
        .push(Host::boot(0, directory, KeyValue::new()));
    let load = cluster.run_until(|cluster| cluster.hosts[0].node.replica().is_some())?;
    on_phase("load", &load);
    let written = cluster.sequence;
    cluster.run_until(|cluster| cluster.sequence > written)?;

    let files = Node::<KeyValue, ()>::format_new_member(&config(1));
    let directory = Directory::create(&folder.join("r2"), files)?;
    cluster
        .hosts
        .push(Host::boot(1, directory, KeyValue::new()));
    let transfer = cluster.run_until(Cluster::add_voter)?;
    on_phase("transfer", &transfer);

    cluster.is_stopping = true;
    let digest = |host: &Host| host.node.machine().digest();
    cluster.run_until(|cluster| digest(&cluster.hosts[0]) == digest(&cluster.hosts[1]))?;
    let states = [0, 1].map(|index| cluster.hosts[index].node.machine().clone());
    Ok(Report {
        write,
        load,
        transfer,
        states,
    })
}

fn config(node: u8) -> Config {
    Config {
        snapshot_slots: 0,
        ..Config::new(CLUSTER, NodeId(node), 1)
    }
}

/// Returns the operation that sets key number `key` to `bytes` bytes that depend on `version`.
fn put(key: u64, version: u64, bytes: usize) -> Vec<u8> {
    let value = (key ^ version).to_le_bytes().repeat(bytes / 8);
    let (key, value, mut operation) = (&key.to_le_bytes()[..], &value[..], Vec::new());
    Operation::Put { key, value }.encode(&mut operation);
    operation
}

/// Returns the first node's initial state. Writing it through the log would take much longer than
/// the benchmark. The first snapshot makes it durable.
fn filled(bytes: u64) -> KeyValue {
    let mut state = KeyValue::new();
    for key in HOT_KEYS..HOT_KEYS + bytes.div_ceil(VALUE_BYTES as u64) {
        let operation = put(key, 0, VALUE_BYTES);
        state.apply(CommandPosition::default(), &operation, &mut Vec::new());
    }
    state
}

struct Host {
    node: Node<KeyValue, ()>,
    directory: Directory,
    /// The outputs that the next round performs.
    outputs: Outputs,
}

impl Host {
    fn boot(id: u8, directory: Directory, state: KeyValue) -> Self {
        let node = Node::with_options(config(id), Options::default(), state, ());
        let mut host = Self {
            node: node.expect("the settings are valid"),
            directory,
            outputs: Outputs::new(),
        };
        host.step(Now::default(), Input::Boot { entropy: [id; 32] });
        host
    }

    fn step(&mut self, now: Now, input: Input<'_>) {
        self.node.step(now, input, &mut self.outputs);
    }
}

/// The nodes, and one client that sends its requests to the first.
#[derive(Default)]
struct Cluster {
    hosts: Vec<Host>,
    now: Now,
    max_rounds: u64,
    phase: Phase,
    session: Option<SessionId>,
    /// The number of acknowledged writes.
    sequence: u64,
    /// The number of rounds since the last acknowledgement.
    pause: u64,
    /// Whether the client has stopped writing.
    is_stopping: bool,
}

impl Cluster {
    fn run_until(&mut self, mut is_done: impl FnMut(&mut Self) -> bool) -> io::Result<Phase> {
        self.phase = Phase::default();
        while !is_done(self) {
            if self.phase.rounds >= self.max_rounds {
                let counts = self.phase;
                return Err(io::Error::other(format!("a phase did not end: {counts:?}")));
            }
            self.run_round()?;
        }
        Ok(self.phase)
    }

    /// Asks the first node to make the second a voter. Returns whether it is one.
    fn add_voter(&mut self) -> bool {
        let members = self.hosts.iter().map(|host| host.node.member_id());
        let Some(voters) = members.collect::<Option<Vec<_>>>() else {
            return false;
        };
        let (change, leader) = (MembershipChange::new(0, voters), &mut self.hosts[0]);
        let progress = leader
            .node
            .reconfigure(self.now, &change, &mut leader.outputs);
        matches!(progress, Ok(ChangeProgress::Complete))
    }

    fn run_round(&mut self) -> io::Result<()> {
        self.now.mono = self.now.mono + ROUND;
        if self.pause.is_multiple_of(RETRY_ROUNDS) && !self.is_stopping {
            self.send_request();
        }
        self.pause += 1;
        self.phase.rounds += 1;
        self.phase.longest_pause = self.phase.longest_pause.max(self.pause);
        let outputs = self
            .hosts
            .iter_mut()
            .map(|it| std::mem::take(&mut it.outputs));
        for (from, outputs) in (0..).map(NodeId).zip(outputs.collect::<Vec<_>>()) {
            for output in outputs {
                self.perform(from, output)?;
            }
        }
        for host in &mut self.hosts {
            if host.node.deadline().is_some_and(|at| at <= self.now.mono) {
                host.step(self.now, Input::Deadline);
            }
            let peak = &mut self.phase.peak_accounted_bytes;
            *peak = host.node.accounted_bytes().max(*peak);
        }
        Ok(())
    }

    fn perform(&mut self, from: NodeId, output: Output) -> io::Result<()> {
        match output {
            Output::Send { to, bytes } => {
                self.phase.peer_bytes += bytes.len() as u64;
                let (host, bytes) = (&mut self.hosts[usize::from(to.0)], &bytes);
                host.step(self.now, Input::Message { from, bytes });
            }
            Output::Reply { bytes, .. } => {
                let (_, reply) = decode_reply(&bytes).map_err(io::Error::other)?;
                self.on_reply(&reply);
            }
            Output::Disk { op, what } => {
                let host = &mut self.hosts[usize::from(from.0)];
                let result = host.directory.perform(what);
                host.step(self.now, Input::Disk { op, result });
            }
            Output::Ready => {}
            Output::Halt(halt) => return Err(io::Error::other(halt)),
        }
        Ok(())
    }

    fn send_request(&mut self) {
        let request = match self.session {
            None => Request::Register { nonce: 1 },
            Some(session) => Request::Apply {
                session,
                sequence: Sequence(self.sequence),
                answered_below: Sequence(self.sequence),
                operation: put(self.sequence % HOT_KEYS, self.sequence, 64).into(),
            },
        };
        let (from, bytes) = (
            ClientAddr(1),
            &encode_request(&mut Vec::new(), CLUSTER, &request),
        );
        self.hosts[0].step(self.now, Input::Request { from, bytes });
    }

    fn on_reply(&mut self, reply: &Reply) {
        match (&reply.outcome, self.session) {
            (Outcome::Registered(session), None) => self.session = Some(*session),
            (Outcome::Done { .. }, Some(session))
                if reply.to == RequestId::Numbered(session, Sequence(self.sequence)) =>
            {
                self.sequence += 1;
                self.phase.commands += 1;
            }
            _ => return,
        }
        self.pause = 0;
    }
}
