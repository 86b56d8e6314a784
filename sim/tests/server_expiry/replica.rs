//! A node with the upkeep of `synod-kv`. While it leads, it also takes locks, and then watches them expire.

use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use synod_adapter::ids::{Client, Node};
use synod_adapter::process::{Input, Now, Output, Process};
use synod_engine::client::{Answer, Call, ClientAction, ClientCore, ClientOptions};
use synod_engine::codec::request::decode_reply;
use synod_engine::config::Config;
use synod_engine::ids::{ClientAddr, NodeId, Slot};
use synod_engine::io;
use synod_engine::node::Node as EngineNode;
use synod_engine::options::Options;
use synod_engine::status::Role;
use synod_engine::time::{self, Mono, Wall};
use synod_kv::{Command, Condition, Lifetime, Operation, Response, Tick, Timekeeper};

use super::machine::{Machine, STORE};

/// The drift of the scenario's clocks.
const DRIFT_PPM: u32 = 200_000;
const MILLISECOND: u64 = 1_000_000;
const POLL: u64 = 10 * MILLISECOND;
const LOCK_EVERY_POLLS: u64 = 7;
const LIFETIMES_MILLIS: [u64; 4] = [3, 120, 900, 2500];
/// The connection of the replica's own client.
const LOCAL: ClientAddr = ClientAddr(u64::MAX);

/// The locks that expired while their holder was no longer the leader, in all runs without a bug.
pub static EXPIRED_AFTER_FAILOVER: AtomicU64 = AtomicU64::new(0);

/// How a replica measures time.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Timing {
    Correct,
    /// A bug: the timekeeper reads the wall clock.
    WallClock,
    /// A bug: the timekeeper does not allow for drift.
    NoDriftMargin,
}

#[derive(Clone)]
enum Sent {
    Tick(Tick),
    Lock(Lock),
}

#[derive(Clone)]
struct Lock {
    key: Vec<u8>,
    millis: u64,
    asked_at: u64,
}

#[derive(Clone)]
pub struct Replica {
    config: Config,
    timing: Timing,
    node: EngineNode<Machine, ()>,
    client: ClientCore<Sent>,
    timekeeper: Timekeeper,
    is_ticking: bool,
    next_poll: Option<u64>,
    polls: u64,
    /// The acknowledged locks, each with the applied index from which a state has it.
    held: Vec<(Slot, Lock)>,
}

impl Replica {
    pub fn new(config: Config, timing: Timing) -> Self {
        let only_itself = [config.node].into_iter().collect();
        let node =
            EngineNode::with_options(config.clone(), Options::default(), Machine::default(), ());
        Self {
            node: node.unwrap(),
            client: ClientCore::new(ClientOptions::default(), only_itself, config.node),
            timekeeper: Timekeeper::new(if timing == Timing::NoDriftMargin {
                0
            } else {
                DRIFT_PPM
            }),
            config,
            timing,
            is_ticking: false,
            next_poll: None,
            polls: 0,
            held: Vec::new(),
        }
    }

    fn route(&mut self, now: Now, outputs: Vec<io::Output>, out: &mut Vec<Output>) {
        for output in outputs {
            match output {
                io::Output::Send { to, bytes } => out.push(Output::Send {
                    to: Node(to.0),
                    bytes,
                }),
                io::Output::Reply { to: LOCAL, bytes } => {
                    let reply = decode_reply(&bytes).unwrap().1;
                    self.client
                        .on_reply(Mono(now.mono), self.config.node, reply);
                }
                io::Output::Reply { to, bytes } => {
                    let to = Client(to.0.try_into().unwrap());
                    out.push(Output::Reply { to, bytes });
                }
                io::Output::Disk { op, what } => out.push(Output::Disk { op, what }),
                io::Output::Ready => {
                    self.next_poll = Some(now.mono);
                    out.push(Output::Ready);
                }
                io::Output::Halt(halt) => panic!("{halt}"),
            }
        }
    }

    fn step_node(&mut self, now: Now, input: io::Input<'_>, out: &mut Vec<Output>) {
        let mut outputs = Vec::new();
        self.node.step(engine_time(now), input, &mut outputs);
        self.route(now, outputs, out);
    }

    fn poll(&mut self, now: Now, out: &mut Vec<Output>) {
        let status = self.node.status(engine_time(now));
        let is_leader = status.is_some_and(|it| it.role == Role::Leader);
        self.check_locks(now, is_leader);
        let Some(clock) = self.node.applied_state().and_then(|(_, it)| it.0.clock()) else {
            let mut outputs = Vec::new();
            let _ = self.node.raise_version(engine_time(now), &mut outputs);
            return self.route(now, outputs, out);
        };
        let reading = if self.timing == Timing::WallClock {
            now.wall
        } else {
            now.mono
        };
        if !self.is_ticking
            && let Some(tick) = self.timekeeper.poll(clock, Duration::from_nanos(reading))
            && is_leader
        {
            self.is_ticking = true;
            self.submit(now, &Command::Tick(tick), Sent::Tick(tick));
        }
        self.polls += 1;
        if is_leader && self.polls.is_multiple_of(LOCK_EVERY_POLLS) {
            let key = format!("lock of {} at {}", self.config.node, now.mono).into_bytes();
            let millis = LIFETIMES_MILLIS[self.polls as usize % LIFETIMES_MILLIS.len()];
            let set = Command::SetWithLifetime {
                key: &key.clone(),
                value: b"",
                condition: Condition::Always,
                lifetime: Lifetime::Millis(millis),
                returns_old: false,
            };
            let asked_at = now.mono;
            self.submit(
                now,
                &set,
                Sent::Lock(Lock {
                    key,
                    millis,
                    asked_at,
                }),
            );
        }
    }

    /// A lock must last for its time, even by a clock that is as slow as the scenario allows.
    fn check_locks(&mut self, now: Now, is_leader: bool) {
        let Some((applied, Machine(store))) = self.node.applied_state() else {
            return;
        };
        let is_gone = |(position, lock): &mut (Slot, Lock)| {
            *position <= applied && store.entries().get(&lock.key).is_none()
        };
        for (
            _,
            Lock {
                millis, asked_at, ..
            },
        ) in self.held.extract_if(.., is_gone)
        {
            let lived = now.mono - asked_at;
            assert!(
                lived >= millis * (MILLISECOND - u64::from(DRIFT_PPM)),
                "a lock of {millis} ms expired early, after {lived} ns"
            );
            EXPIRED_AFTER_FAILOVER.fetch_add(
                (!is_leader && self.timing == Timing::Correct).into(),
                Relaxed,
            );
        }
    }

    fn submit(&mut self, now: Now, command: &Command<'_>, sent: Sent) {
        let operation = [&[STORE], Operation::of(command).as_bytes()].concat();
        self.client
            .submit(Mono(now.mono), Call::Write(operation.into()), sent);
    }

    fn on_complete(&mut self, sent: Sent, answer: Option<Answer>) {
        let response = answer.as_ref().and_then(|it| Response::first(&it.result));
        self.is_ticking &= !matches!(sent, Sent::Tick(_));
        match (sent, response) {
            (Sent::Tick(tick), Some(Response::Integer(_))) => self.timekeeper.on_applied(tick),
            (Sent::Lock(lock), Some(Response::Ok)) => {
                self.held.push((answer.unwrap().position, lock))
            }
            _ => {}
        }
    }
}

impl Process for Replica {
    fn step(&mut self, now: Now, input: Input<'_>, out: &mut Vec<Output>) {
        let input = match input {
            Input::Boot { entropy } => io::Input::Boot { entropy },
            Input::Message { from, bytes } => io::Input::Message {
                from: NodeId(from.0),
                bytes,
            },
            Input::Request { from, bytes } => io::Input::Request {
                from: ClientAddr(from.0.into()),
                bytes,
            },
            Input::Disk { op, result } => io::Input::Disk { op, result },
            Input::Campaign => io::Input::Campaign,
            Input::Deadline => io::Input::Deadline,
            _ => return,
        };
        self.step_node(now, input, out);
        if self.next_poll.is_some_and(|due| due <= now.mono) {
            self.next_poll = Some(now.mono + POLL);
            self.poll(now, out);
        }
        while let Some(action) = self.client.poll(Mono(now.mono)) {
            match action {
                ClientAction::Connect(node) => self.client.on_connected(node),
                ClientAction::Send { frame, .. } => {
                    let bytes = &frame.encode(&mut Vec::new(), self.config.cluster);
                    self.step_node(now, io::Input::Request { from: LOCAL, bytes }, out);
                }
                ClientAction::Complete(sent, result) => self.on_complete(sent, result.ok()),
            }
        }
    }

    /// The polls also drive the client's timeouts.
    fn deadline(&self) -> Option<u64> {
        let node = self.node.deadline().map(|mono| mono.0);
        node.into_iter().chain(self.next_poll).min()
    }

    fn fork(&self) -> Option<Box<dyn Process>> {
        Some(Box::new(self.clone()))
    }
}

const fn engine_time(now: Now) -> time::Now {
    time::Now {
        mono: Mono(now.mono),
        wall: Wall(now.wall),
    }
}
