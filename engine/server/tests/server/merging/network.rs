//! Three nodes with a [`Store`] and one merging client, in memory and in virtual time.

use std::collections::VecDeque;
use std::sync::Arc;

use synod_engine::client::{
    Answer, CallError, ClientAction, ClientCore, ClientFrame, ClientOptions,
};
use synod_engine::codec::request::{decode_reply, encode_request};
use synod_engine::config::Config;
use synod_engine::ids::{ClientAddr, ClusterId, NodeId};
use synod_engine::io::{Input, Output};
use synod_engine::message::{Outcome, Request};
use synod_engine::node::Node;
use synod_engine::rng::TimeoutRng;
use synod_engine::time::{Mono, Now, Span, Wall};
use synod_kv::{CommandMerger, Store};
use synod_port::files::Bytes;

use super::directory::Directory;

pub const NODES: u8 = 3;
pub const TIMEOUT: Span = Span::from_millis(500);
/// The limit on an operation. Merged calls can exceed it.
pub const BATCH_BYTES: u32 = 8 << 10;
const CLUSTER: ClusterId = ClusterId(7);
const CLIENT: ClientAddr = ClientAddr(1);

/// A frame that arrives in the next tick.
enum Frame {
    Peer(NodeId, NodeId, Bytes),
    Request(NodeId, Bytes),
    Reply(NodeId, Bytes),
}

pub struct Network {
    pub now: Mono,
    /// Its tags are the numbers of the calls.
    pub client: ClientCore<usize>,
    /// The share of frames that are lost.
    pub loss_percent: u64,
    /// The requests that the client has sent, including retries.
    pub requests: usize,
    /// The requests that a node has refused as too large.
    pub too_large: usize,
    /// The writes that a node has refused because their session was evicted.
    pub sessions_gone: usize,
    nodes: Vec<Option<Node<Store, ()>>>,
    directories: Vec<Directory>,
    frames: VecDeque<Frame>,
    rng: TimeoutRng,
}

fn config(node: u8) -> Config {
    Config {
        batch_bytes: BATCH_BYTES,
        segment_bytes: 64 << 10,
        sessions: 2,
        election_min: Span::from_millis(60),
        election_max: Span::from_millis(120),
        heartbeat: Span::from_millis(15),
        retransmit: Span::from_millis(10),
        ..Config::new(CLUSTER, NodeId(node), NODES)
    }
}

impl Network {
    pub fn new(seed: u8) -> Self {
        let mut options = ClientOptions::default();
        (options.timeout, options.attempt_timeout) = (TIMEOUT, Span::from_millis(30));
        let (members, merger) = ((0..NODES).map(NodeId).collect(), Arc::new(CommandMerger));
        let format = |node| Directory {
            files: Node::<Store, ()>::format(&config(node))
                .into_iter()
                .collect(),
            ..Directory::default()
        };
        let mut entropy = [0; 32];
        entropy[0] = seed;
        let mut network = Self {
            now: Mono(0),
            client: ClientCore::with_merger(options, members, NodeId(0), Some(merger)),
            loss_percent: 0,
            requests: 0,
            too_large: 0,
            sessions_gone: 0,
            nodes: (0..NODES).map(|_| None).collect(),
            directories: (0..NODES).map(format).collect(),
            frames: VecDeque::new(),
            rng: TimeoutRng::new(entropy),
        };
        (0..NODES).for_each(|node| network.start(node));
        network
    }

    /// Returns a random number below `bound`.
    pub fn draw(&mut self, bound: u64) -> u64 {
        self.rng.between(Span(0), Span(bound - 1)).0
    }

    pub fn kill(&mut self, node: u8) {
        self.nodes[usize::from(node)] = None;
        self.client.on_disconnected(self.now, NodeId(node));
    }

    /// Starts the node, unless it is running.
    pub fn start(&mut self, node: u8) {
        if self.nodes[usize::from(node)].is_none() {
            self.nodes[usize::from(node)] = Some(Node::new(config(node), Store::default(), ()));
            let entropy = std::array::from_fn(|_| self.draw(256) as u8);
            self.step(NodeId(node), Input::Boot { entropy });
        }
    }

    /// Registers a session for another client, which evicts one.
    pub fn evict_a_session(&mut self) {
        let (from, nonce) = (ClientAddr(2), self.now.0);
        let bytes = &encode_request(&mut Vec::new(), CLUSTER, &Request::Register { nonce });
        (0..NODES).for_each(|node| self.step(NodeId(node), Input::Request { from, bytes }));
    }

    /// Advances by one millisecond, and returns the calls that have ended.
    pub fn tick(&mut self) -> Vec<(usize, Result<Answer, CallError>)> {
        self.now = self.now + Span::from_millis(1);
        for frame in std::mem::take(&mut self.frames) {
            if self.draw(100) >= self.loss_percent {
                self.deliver(frame);
            }
        }
        for node in 0..NODES {
            let deadline = self.nodes[usize::from(node)]
                .as_ref()
                .and_then(Node::deadline);
            if deadline.is_some_and(|deadline| deadline <= self.now) {
                self.step(NodeId(node), Input::Deadline);
            }
        }
        let mut ended = Vec::new();
        while let Some(action) = self.client.poll(self.now) {
            match action {
                ClientAction::Connect(to) if self.nodes[usize::from(to.0)].is_some() => {
                    self.client.on_connected(to);
                }
                ClientAction::Connect(to) => self.client.on_disconnected(self.now, to),
                ClientAction::Send { to, frame } => self.send(to, &frame),
                ClientAction::Complete(tag, result) => ended.push((tag, result)),
            }
        }
        ended
    }

    fn send(&mut self, to: NodeId, frame: &ClientFrame) {
        self.requests += 1;
        let bytes = frame.encode(&mut Vec::new(), CLUSTER);
        self.frames.push_back(Frame::Request(to, bytes));
    }

    fn deliver(&mut self, frame: Frame) {
        match frame {
            Frame::Peer(from, to, ref bytes) => self.step(to, Input::Message { from, bytes }),
            Frame::Request(to, ref bytes) => self.step(
                to,
                Input::Request {
                    from: CLIENT,
                    bytes,
                },
            ),
            Frame::Reply(from, bytes) => {
                let (_, reply) = decode_reply(&bytes).unwrap();
                self.too_large += usize::from(reply.outcome == Outcome::TooLarge);
                self.sessions_gone += usize::from(reply.outcome == Outcome::SessionGone);
                self.client.on_reply(self.now, from, reply);
            }
        }
    }

    /// Passes an input to a running node, and completes its disk operations at once.
    fn step(&mut self, id: NodeId, input: Input<'_>) {
        let (index, mono, wall) = (usize::from(id.0), self.now, Wall(0));
        let Some(node) = &mut self.nodes[index] else {
            return;
        };
        let mut inputs = VecDeque::from([input]);
        while let Some(input) = inputs.pop_front() {
            let mut outputs = Vec::new();
            node.step(Now { mono, wall }, input, &mut outputs);
            for output in outputs {
                match output {
                    Output::Send { to, bytes } => self.frames.push_back(Frame::Peer(id, to, bytes)),
                    Output::Reply { to: CLIENT, bytes } => {
                        self.frames.push_back(Frame::Reply(id, bytes))
                    }
                    Output::Disk { op, what } => {
                        let result = self.directories[index].perform(&what);
                        inputs.push_back(Input::Disk { op, result });
                    }
                    Output::Reply { .. } | Output::Ready => {}
                    Output::Halt(halt) => panic!("{id} halted: {halt}"),
                }
            }
        }
    }
}
