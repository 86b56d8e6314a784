//! The guarantees of FIFO and session links, tested with replicas that number their messages.

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::sync::Arc;

use proptest::prelude::*;
use synod_adapter::assumptions::Links;
use synod_adapter::ids::{Endpoint, FaultNumber, Node};
use synod_adapter::internal::test_methods;
use synod_adapter::process::{Input, Now, Output, ProbeLevel, Process, Setup, Subject};
use synod_adapter::time::{Instant, Span};
use synod_check::trace::event::{Event, Stamp};
use synod_check::trace::observer::Observer;
use synod_scenario::choices::SeededSource;
use synod_scenario::fault::{Fault, PartitionShape, ReplicaTarget};
use synod_scenario::plan::{Plan, TimedFault};
use xxhash_rust::xxh3::xxh3_64;

use crate::ping::NullCodec;
use crate::world::World;
use crate::world::counters::Effect;
use crate::world::testing::{self, cut, storm};

/// Sends numbered messages to all peers, and halts on any input that its links rule out.
#[derive(Clone)]
struct Counter {
    links: Links,
    node: Node,
    replicas: u8,
    /// A random id of this boot. It takes the place of the session number on FIFO links.
    boot: u64,
    deadline: u64,
    /// The open stream with each peer.
    open: BTreeMap<Node, Stream>,
    /// The highest session number so far with each peer.
    highest: BTreeMap<Node, u64>,
}

#[derive(Clone, Copy, Default)]
struct Stream {
    session: u64,
    sent: u64,
    /// The peer's boot id or session number, and the next expected sequence number.
    expected: (u64, u64),
}

impl Counter {
    fn send(&mut self, out: &mut Vec<Output>) {
        for (to, open) in &mut self.open {
            let name = if self.links == Links::Sessions {
                open.session
            } else {
                self.boot
            };
            let mut bytes = name.to_le_bytes().to_vec();
            bytes.extend(open.sent.to_le_bytes());
            bytes.extend(xxh3_64(&bytes).to_le_bytes());
            open.sent += 1;
            out.push(Output::Send {
                to: *to,
                bytes: Arc::from(bytes),
            });
        }
    }

    fn receive(&mut self, from: Node, bytes: &[u8]) -> Result<(), &'static str> {
        let (body, checksum) = bytes.split_last_chunk::<8>().ok_or("corruption")?;
        if xxh3_64(body) != u64::from_le_bytes(*checksum) {
            return Err("corruption");
        }
        let word = |at: usize| u64::from_le_bytes(body[at..at + 8].try_into().expect("8 bytes"));
        let (name, number) = (word(0), word(8));
        let open = self
            .open
            .get_mut(&from)
            .ok_or("a message outside a session")?;
        if self.links == Links::Sessions {
            if name != open.session {
                return Err("a message of another session");
            }
            if number > open.expected.1 {
                return Err("a gap");
            }
        }
        if (open.expected.0 == name || self.links == Links::Sessions) && number < open.expected.1 {
            return Err("duplicate or reordered");
        }
        open.expected = (name, number + 1);
        Ok(())
    }

    fn on_session_change(
        &mut self,
        peer: Node,
        session: u64,
        begins: bool,
    ) -> Result<(), &'static str> {
        if !begins {
            let before = self.open.remove(&peer).ok_or("a close without an open")?;
            return (before.session == session)
                .then_some(())
                .ok_or("a close of another session");
        }
        let before = self.highest.insert(peer, session).unwrap_or(0);
        let fresh = Stream {
            session,
            ..Stream::default()
        };
        if self.open.insert(peer, fresh).is_some() || session <= before {
            return Err("an open without a new session");
        }
        Ok(())
    }
}

impl Process for Counter {
    fn step(&mut self, now: Now, input: Input<'_>, out: &mut Vec<Output>) {
        let result = match input {
            Input::Boot { entropy } => {
                let [a, b, c, d, e, f, g, h, ..] = entropy;
                self.boot = u64::from_le_bytes([a, b, c, d, e, f, g, h]);
                if self.links != Links::Sessions {
                    let me = self.node;
                    let others = (0..self.replicas).map(Node).filter(|node| *node != me);
                    self.open = others.map(|node| (node, Stream::default())).collect();
                }
                out.push(Output::Ready);
                Ok(())
            }
            Input::Message { from, bytes } => self.receive(from, bytes),
            Input::Connected { peer, session } => self.on_session_change(peer, session, true),
            Input::Disconnected { peer, session } => self.on_session_change(peer, session, false),
            _ => Ok(()),
        };
        if let Err(reason) = result {
            out.push(Output::Halt {
                reason: reason.to_owned(),
                damaged: false,
            });
            return;
        }
        if now.mono >= self.deadline {
            self.send(out);
            self.deadline = now.mono + 5_000_000;
        }
    }

    fn deadline(&self) -> Option<u64> {
        Some(self.deadline)
    }

    fn fork(&self) -> Option<Box<dyn Process>> {
        Some(Box::new(self.clone()))
    }
}

struct CounterSubject(Links);

impl Subject for CounterSubject {
    test_methods! { name = "counters", format = Vec::new(), dialect = &NullCodec }

    fn make(&self, setup: &Setup, node: Node) -> Box<dyn Process> {
        Box::new(Counter {
            links: self.0,
            node,
            replicas: setup.replicas,
            boot: 0,
            deadline: 0,
            open: BTreeMap::new(),
            highest: BTreeMap::new(),
        })
    }

    fn links(&self) -> Links {
        self.0
    }
}

static FIFO: CounterSubject = CounterSubject(Links::Fifo);
static SESSIONS: CounterSubject = CounterSubject(Links::Sessions);

/// Returns a plan with crashes, partitions and every kind of targeted message fault.
fn plan(seed: u64, beyond: bool) -> Plan {
    let mut plan = storm(seed);
    plan.network.beyond_contract = beyond;
    plan.network.latency = synod_scenario::plan::Distribution::Exponential {
        mean: Span::from_millis(4),
        max: Span::from_millis(60),
    };
    let faults = [
        Fault::new("lose").with("rate", 5_000),
        Fault::new("duplicate")
            .with("rate", 100_000)
            .with("later", Span::from_millis(50)),
        Fault::new("corrupt").with("rate", 5_000),
        Fault::new("delay").with("by", Span::from_millis(100)),
        Fault::new("hold-back"),
    ];
    let targeted = faults.into_iter().zip(1..).map(|(fault, place)| {
        let fault = fault.with("to", ReplicaTarget::Nodes(vec![Node(place % 3)]));
        let fault = fault.with("nth", (place == 5).then_some(7));
        (u64::from(place) * 300, 250, fault)
    });
    let cuts = [
        (400, 30, cut(PartitionShape::Ring)),
        (2000, 600, cut(PartitionShape::IsolateOne)),
    ];
    for ((at, hold, fault), number) in targeted.chain(cuts).zip(100..) {
        plan.nemesis.push(TimedFault {
            number: FaultNumber(number),
            at: Instant(0) + Span::from_millis(at),
            hold: Span::from_millis(hold),
            fault,
        });
    }
    plan.nemesis.sort_by_key(|timed| timed.at);
    plan
}

fn counter_world<O: Observer>(
    subject: &'static CounterSubject,
    plan: Plan,
    seed: u64,
    observer: O,
) -> World<O> {
    let setup = testing::setup(&plan, ProbeLevel::Nothing);
    let choices = Box::new(SeededSource::new(seed));
    World::start(Arc::new(plan), subject, setup, choices, observer)
}

/// Runs one seed. Returns the reason of the first halt, the highest session number, and the number
/// of delivered messages.
fn run_seed(
    subject: &'static CounterSubject,
    seed: u64,
    beyond: bool,
) -> (Option<String>, u64, u64) {
    let mut world = counter_world(subject, plan(seed, beyond), seed, ());
    world.run_until(Instant(0) + Span::from_secs(3));
    let sessions = world.cluster().network.sessions.as_ref();
    let highest = sessions.map_or(0, |sessions| sessions.highest_number());
    if !beyond && subject.0 == Links::Sessions {
        world.run_until(Instant(0) + Span::from_secs(4));
        let behind = world.cluster().network.behind();
        assert!(behind < 100, "{behind} messages are undelivered");
    }
    let halt_reason = world.unexplained_halt().map(|halt| halt.reason.clone());
    (halt_reason, highest, world.delivered())
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(testing::cases()))]

    /// Set `PROPTEST_CASES=10000` for more cases.
    #[test]
    fn network_faults_respect_fifo_and_session_guarantees(seed: u64) {
        let (halt_reason, highest, delivered) = run_seed(&SESSIONS, seed, false);
        prop_assert_eq!(halt_reason, None);
        prop_assert!(delivered > 1000 && highest >= 2, "{delivered} messages, {highest} sessions");
        let (halt_reason, _, delivered) = run_seed(&FIFO, seed, false);
        prop_assert_eq!(halt_reason, None);
        prop_assert!(delivered > 1000, "{delivered} messages");
    }
}

#[test]
fn link_guarantees_break_under_beyond_contract() {
    for (subject, kinds) in [
        (&FIFO, &["corruption", "duplicate or reordered"][..]),
        // In a session, a reordered message shows up as a gap first.
        (&SESSIONS, &["corruption", "a gap"]),
    ] {
        let halt_reasons: Vec<String> = (0..100)
            .filter_map(|seed| run_seed(subject, seed, true).0)
            .collect();
        assert!(halt_reasons.len() > 90, "{}", halt_reasons.len());
        for kind in kinds {
            let seen = halt_reasons.iter().any(|reason| reason == kind);
            assert!(seen, "{kind} is not among {halt_reasons:?}");
        }
    }
}

#[test]
fn targeted_fault_breaks_a_session_despite_background_loss() {
    for (fault, effect) in [
        (Fault::new("lose"), Effect::Lose),
        (Fault::new("corrupt"), Effect::Corrupt),
    ] {
        let mut plan = testing::with(&[(100, 500, fault.with("nth", 3))]);
        plan.network.loss = 1_000_000;
        let mut world = counter_world(&SESSIONS, plan, 1, ());
        world.run_until(Instant(0) + Span::from_secs(1));
        assert_eq!(world.effects(effect), 1);
    }
}

/// Counts the messages of r1 that are delivered while r1 is down.
#[derive(Clone, Default)]
struct PostCrashDeliveries {
    dead: bool,
    delivered: usize,
}

impl Observer for PostCrashDeliveries {
    fn on(&mut self, _: Stamp, event: &Event<'_>) -> ControlFlow<()> {
        match event {
            Event::Killed(Node(0)) => self.dead = true,
            Event::Boot { node: Node(0), .. } => self.dead = false,
            Event::Delivered {
                from: Endpoint::Node(Node(0)),
                to: Endpoint::Node(_),
                ..
            } if self.dead => self.delivered += 1,
            _ => {}
        }
        ControlFlow::Continue(())
    }
}

#[test]
fn messages_sent_before_a_kill_still_arrive() {
    let delivered = (0..20).map(|seed| {
        let kill = Fault::on("kill", ReplicaTarget::Nodes(vec![Node(0)]));
        let plan = testing::with(&[(601 + seed, 300, kill)]);
        let mut world = counter_world(&SESSIONS, plan, seed, PostCrashDeliveries::default());
        world.run_until(Instant(0) + Span::from_secs(1));
        assert_eq!(world.unexplained_halt(), None);
        world.observer().delivered
    });
    assert!(delivered.sum::<usize>() > 0);
}
