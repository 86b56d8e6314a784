//! A deterministic cluster in memory: instant network, instant disks and one client.

use std::collections::VecDeque;

use synod_engine::codec::request::{decode_reply, encode_request};
use synod_engine::codec::{control, message};
use synod_engine::command::Value;
use synod_engine::config::Config;
use synod_engine::ids::{
    Ballot, ClientAddr, ClusterId, Incarnation, NodeId, Sequence, SessionId, Slot,
};
use synod_engine::io::{Halt, Input, Output, Outputs};
use synod_engine::key_value::{KeyValue, Operation, OperationResult};
use synod_engine::membership::{
    ChangeError, ChangeProgress, ClusterVersion, MemberId, MembershipChange,
};
use synod_engine::message::{Message, Outcome, Request};
use synod_engine::node::Node;
use synod_engine::notification::{Notification, Notifying};
use synod_engine::options::Options;
use synod_engine::probe::FullProbe;
use synod_engine::status::HaltCause;
use synod_engine::time::{Now, Span};
use synod_port::files::{Bytes, DiskOp};

use crate::directory::Directory;

/// Returns the configuration of one node of three, with small segments and no automatic snapshots.
pub fn config(node: u8) -> Config {
    Config {
        segment_bytes: 4096,
        batch_bytes: 2048,
        block_bytes: 512,
        snapshot_slots: 0,
        scrub_interval: Span(0),
        ..Config::new(ClusterId(7), NodeId(node), 3)
    }
}

impl Directory {
    /// Returns the directory of a founder before its first boot.
    pub fn formatted(config: &Config) -> Self {
        Self {
            files: Node::<KeyValue, ()>::format(config).into_iter().collect(),
            ..Self::default()
        }
    }
}

/// One machine of the cluster.
#[derive(Clone)]
pub struct Machine {
    pub config: Config,
    pub options: Options,
    pub directory: Directory,
    /// The bytes of all successful writes.
    pub bytes_written: usize,
    /// The running process. `None` while the machine is down or after a halt.
    pub node: Option<Node<KeyValue, FullProbe>>,
    pub halt: Option<Halt>,
    /// The text of `Node::unsupported` at the halt.
    pub halt_detail: Option<String>,
    pub halt_cause: Option<HaltCause>,
    /// The notifications of all boots, oldest first.
    pub notifications: Vec<Notification>,
}

/// Collects a node's outputs, and tells it the free space of its directory.
struct DiskSink<'a>(Outputs, &'a Directory);

impl synod_engine::io::Sink for DiskSink<'_> {
    fn push(&mut self, output: Output) {
        self.0.push(output);
    }

    fn has_late_writes(&self) -> bool {
        false
    }

    fn free_disk_bytes(&self) -> Option<u64> {
        Some(self.1.capacity?.saturating_sub(self.1.used()) as u64)
    }
}

/// The machines, the network between them and the clock.
#[derive(Clone)]
pub struct Cluster {
    pub machines: Vec<Machine>,
    /// Returns whether the network drops a message, given its sender, recipient and content.
    pub drops: fn(NodeId, NodeId, &Message) -> bool,
    /// Every frame that a node or the client has sent.
    pub frames: Vec<Bytes>,
    /// The most bytes of values that a node has applied in one step.
    pub most_applied_in_a_step: u64,
    now: Now,
    /// Outputs that are not executed yet, each with the index of its machine.
    pending: VecDeque<(usize, Output)>,
    replies: Vec<Outcome>,
}

impl Cluster {
    /// Formats the disks of a new cluster and starts all nodes.
    pub fn format(config: impl Fn(u8) -> Config) -> Self {
        Self::open(&config, |node| Directory::formatted(&config(node)))
    }

    /// Starts all nodes on existing directories.
    pub fn open(config: impl Fn(u8) -> Config, directory: impl Fn(u8) -> Directory) -> Self {
        let machine = |node| Machine {
            config: config(node),
            options: Options::default(),
            directory: directory(node),
            bytes_written: 0,
            node: None,
            halt: None,
            halt_detail: None,
            halt_cause: None,
            notifications: Vec::new(),
        };
        let mut cluster = Self {
            machines: (0..config(0).nodes).map(machine).collect(),
            drops: |_, _, _| false,
            frames: Vec::new(),
            most_applied_in_a_step: 0,
            now: Now::default(),
            pending: VecDeque::new(),
            replies: Vec::new(),
        };
        (0..cluster.machines.len()).for_each(|index| cluster.start(index));
        cluster
    }

    /// Starts the node, killing it first if it is running. It boots during the next [`Self::run`].
    pub fn start(&mut self, index: usize) {
        self.kill(index);
        let machine = &mut self.machines[index];
        let config = machine.config.clone();
        let mut entropy = [config.node.0 + 1; 32];
        entropy[..8].copy_from_slice(&self.now.mono.0.to_le_bytes());
        let (options, probe) = (machine.options.clone(), FullProbe::new(None));
        let node = Node::with_options(config, options, KeyValue::new(), probe);
        machine.node = Some(node.expect("the settings are valid"));
        machine.halt = None;
        self.step(index, Input::Boot { entropy });
    }

    /// Boots a new member on a blank disk, on an existing machine or the next one.
    pub fn format_new_member(&mut self, index: usize) -> MemberId {
        if index == self.machines.len() {
            self.machines.push(self.machines[0].clone());
        }
        let machine = &mut self.machines[index];
        machine.config.node = NodeId(index as u8);
        let files = Node::<KeyValue, ()>::format_new_member(&machine.config);
        machine.directory = Directory {
            files: files.into_iter().collect(),
            ..Directory::default()
        };
        self.start(index);
        self.run(1);
        self.node(index).member_id().expect("the node is ready")
    }

    /// Returns a running node.
    pub fn node(&self, index: usize) -> &Node<KeyValue, FullProbe> {
        self.machines[index]
            .node
            .as_ref()
            .expect("the node is running")
    }

    /// Repeats a membership change until it is complete or refused.
    pub fn reconfigure(&mut self, change: &MembershipChange) -> Result<(), ChangeError> {
        self.poll(|node, now, out| node.reconfigure(now, change, out))
    }

    /// Repeats a version raise until it is complete or refused.
    pub fn raise_version(&mut self) -> Result<(), ChangeError> {
        self.poll(Node::raise_version)
    }

    /// Like [`Self::raise_version`], whichever version the build of a node has.
    pub fn raise_version_to(&mut self, version: ClusterVersion) -> Result<(), ChangeError> {
        self.poll(|node, now, out| node.raise_version_to(now, version, out))
    }

    /// Repeats a command at every node. Returns `InProgress` after ten virtual seconds.
    fn poll(
        &mut self,
        command: impl Fn(
            &mut Node<KeyValue, FullProbe>,
            Now,
            &mut Outputs,
        ) -> Result<ChangeProgress, ChangeError>,
    ) -> Result<(), ChangeError> {
        for _ in 0..500 {
            for index in 0..self.machines.len() {
                let is_running = self.machines[index].node.is_some();
                match is_running.then(|| self.operate(index, &command)) {
                    Some(Ok(ChangeProgress::Complete)) => return Ok(()),
                    None
                    | Some(Ok(_) | Err(ChangeError::NotLeader { .. } | ChangeError::NotReady)) => {}
                    Some(Err(error)) => return Err(error),
                }
            }
            self.run(20);
        }
        Err(ChangeError::InProgress)
    }

    /// Calls a method of a running node. Its outputs are executed during the next [`Self::run`].
    pub fn operate<T>(
        &mut self,
        index: usize,
        call: impl FnOnce(&mut Node<KeyValue, FullProbe>, Now, &mut Outputs) -> T,
    ) -> T {
        let mut outputs = Outputs::new();
        let node = self.machines[index].node.as_mut();
        let result = call(node.expect("the node is running"), self.now, &mut outputs);
        self.pending
            .extend(outputs.into_iter().map(|output| (index, output)));
        result
    }

    /// Kills the node and drops its pending outputs.
    pub fn kill(&mut self, index: usize) {
        self.machines[index].node = None;
        self.pending.retain(|(owner, _)| *owner != index);
    }

    /// Passes one input to the node, unless the node is down.
    pub fn step(&mut self, index: usize, input: Input<'_>) {
        let machine = &mut self.machines[index];
        let mut outputs = DiskSink(Outputs::new(), &machine.directory);
        if let Some(node) = &mut machine.node {
            let record = |notification| machine.notifications.push(notification);
            let applied = node.bytes_applied();
            node.step(self.now, input, &mut Notifying::new(&mut outputs, record));
            let applied = node.bytes_applied() - applied;
            self.most_applied_in_a_step = self.most_applied_in_a_step.max(applied);
            node.probe_mut().drain().for_each(drop);
        }
        self.pending
            .extend(outputs.0.into_iter().map(|output| (index, output)));
    }

    /// Runs the cluster for `millis` of virtual time.
    pub fn run(&mut self, millis: u64) {
        let end = self.now.mono + Span::from_millis(millis);
        loop {
            while let Some((index, output)) = self.pending.pop_front() {
                self.execute(index, output);
            }
            let deadlines = self.machines.iter().enumerate();
            let deadlines = deadlines
                .filter_map(|(index, machine)| Some((machine.node.as_ref()?.deadline()?, index)));
            let Some((deadline, index)) = deadlines.min().filter(|(at, _)| *at <= end) else {
                self.now.mono = end;
                return;
            };
            self.now.mono = self.now.mono.max(deadline);
            self.step(index, Input::Deadline);
        }
    }

    fn execute(&mut self, index: usize, output: Output) {
        let from = self.machines[index].config.node;
        match output {
            Output::Send { to, bytes } => {
                assert_ne!(from, to, "a node sends to itself");
                let is_dropped = match message::decode(&bytes) {
                    Ok((_, message)) => (self.drops)(from, to, &message),
                    Err(_) => control::decode(&bytes)
                        .map(|_| false)
                        .expect("nodes send valid frames"),
                };
                if !is_dropped {
                    self.deliver(from, to.0.into(), &bytes);
                }
                self.frames.push(bytes);
            }
            Output::Reply { bytes, .. } => {
                let (_, reply) = decode_reply(&bytes).expect("nodes send valid frames");
                self.replies.push(reply.outcome);
                self.frames.push(bytes);
            }
            Output::Disk { op, what } => {
                let result = self.machines[index].directory.perform(&what);
                if let (DiskOp::Write { data, .. }, Ok(_)) = (&what, &result) {
                    self.machines[index].bytes_written += data.len();
                }
                self.step(index, Input::Disk { op, result });
            }
            Output::Ready => {}
            Output::Halt(halt) => {
                let machine = &mut self.machines[index];
                let unsupported = machine.node.as_ref().and_then(Node::unsupported);
                machine.halt_detail = unsupported.map(|detail| detail.to_string());
                machine.halt = Some(halt);
                machine.halt_cause = machine.node.as_ref().and_then(Node::halt_cause);
                self.kill(index);
            }
        }
    }

    fn deliver(&mut self, from: NodeId, to: usize, bytes: &[u8]) {
        self.step(to, Input::Message { from, bytes });
    }

    /// Delivers a message as if peer `from` had sent it, and returns the immediate responses.
    pub fn inject(&mut self, from: u8, to: usize, message: &Message) -> Vec<Message> {
        let (from, cluster) = (NodeId(from), self.machines[to].config.peer_cluster());
        let bytes = message::encode(&mut Vec::new(), cluster, from, Incarnation(1), message);
        let before = self.frames.len();
        self.deliver(from, to, &bytes);
        self.run(0);
        let frames = self.frames[before..].iter();
        frames
            .filter_map(|bytes| Some(message::decode(bytes).ok()?.1))
            .collect()
    }

    /// Sends a request to one node and returns the reply, if one comes within a millisecond.
    pub fn send(&mut self, index: usize, request: &Request) -> Option<Outcome> {
        self.replies.clear();
        self.submit(index, request);
        self.run(1);
        self.replies.pop()
    }

    /// Passes a request to one node. Its outputs are executed during the next [`Self::run`].
    pub fn submit(&mut self, index: usize, request: &Request) {
        let cluster = self.machines[index].config.cluster;
        let bytes = encode_request(&mut Vec::new(), cluster, request);
        let from = ClientAddr(1);
        self.step(
            index,
            Input::Request {
                from,
                bytes: &bytes,
            },
        );
        self.frames.push(bytes);
    }

    /// Retries a request at each node in turn. Returns `None` after about ten virtual seconds.
    pub fn send_with_retries(&mut self, request: &Request) -> Option<Outcome> {
        for _ in 0..500 {
            for index in 0..self.machines.len() {
                match self.send(index, request) {
                    None | Some(Outcome::NotLeader { .. } | Outcome::Busy) => {}
                    outcome => return outcome,
                }
            }
            self.run(17);
        }
        None
    }

    /// Opens a session.
    pub fn register(&mut self) -> SessionId {
        match self.send_with_retries(&Request::Register { nonce: 1 }) {
            Some(Outcome::Registered(session)) => session,
            other => panic!("the registration ended with {other:?}"),
        }
    }

    /// Appends `suffix` to the value of `key` and waits for the acknowledgement.
    pub fn append(&mut self, session: SessionId, sequence: u64, key: &str, suffix: &[u8]) {
        let key = key.as_bytes();
        let outcome =
            self.send_with_retries(&write(session, sequence, Operation::Append { key, suffix }));
        assert!(
            matches!(outcome, Some(Outcome::Done { .. })),
            "request {sequence} ended with {outcome:?}"
        );
    }

    /// Reads `key`. An absent key reads as empty. Returns `None` if the cluster does not reply.
    pub fn get(&mut self, key: &str) -> Option<Vec<u8>> {
        let key = key.as_bytes();
        let (nonce, operation) = (2, encoded(Operation::Get { key }));
        let Outcome::Read { result, .. } =
            self.send_with_retries(&Request::Read { nonce, operation })?
        else {
            panic!("a read got the reply of another request");
        };
        let Some(OperationResult::Value(value)) = OperationResult::decode(&result) else {
            panic!("a get returned {result:?}");
        };
        Some(value.unwrap_or_default().to_vec())
    }

    /// Returns the corruption that the node is repairing, if any.
    pub fn pending_repair(&self, index: usize) -> Option<Halt> {
        self.node(index).repairs()
    }
}

/// Like [`config`], for a cluster of `nodes`.
pub fn config_of(nodes: u8) -> impl Fn(u8) -> Config {
    move |node| Config {
        nodes,
        ..config(node)
    }
}

/// Returns node 0's proposal at its first ballot.
pub const fn proposal(slot: Slot, value: Value, chosen_below: Slot) -> Message {
    Message::Accept {
        ballot: ballot(1, 0),
        slot,
        value,
        chosen_below,
    }
}

/// Returns a cluster of three in which only node 1 runs. The test injects its peers' messages.
pub fn lone_follower() -> Cluster {
    let mut cluster = Cluster::format(config);
    cluster.kill(0);
    cluster.kill(2);
    cluster.run(0);
    cluster
}

/// Returns the ballot of `node` in `round`.
pub const fn ballot(round: u64, node: u8) -> Ballot {
    Ballot {
        round,
        node: NodeId(node),
    }
}

/// Builds a write request from a client that has received all earlier replies of its session.
pub fn write(session: SessionId, sequence: u64, operation: Operation<'_>) -> Request {
    Request::Apply {
        session,
        sequence: Sequence(sequence),
        answered_below: Sequence(sequence),
        operation: encoded(operation),
    }
}

fn encoded(operation: Operation<'_>) -> Bytes {
    let mut bytes = Vec::new();
    operation.encode(&mut bytes);
    bytes.into()
}
