//! The clock readings and timers of paused, slow and suspended processes.

use std::sync::Arc;

use synod_adapter::internal::test_methods;
use synod_adapter::process::{Input, Now, Output, ProbeLevel, Process, Setup, Subject};
use synod_scenario::choices::{DecisionSource, SeededSource, StreamKey};

use super::*;
use crate::ping::NullCodec;
use crate::world::clock::EPOCH;

/// Broadcasts its clock every 20 ms, and halts if it receives a time that is later than its own.
#[derive(Clone)]
struct Broadcaster {
    node: Node,
    deadline: u64,
}

impl Process for Broadcaster {
    fn step(&mut self, now: Now, input: Input<'_>, out: &mut Vec<Output>) {
        match input {
            Input::Boot { .. } => out.push(Output::Ready),
            Input::Message { bytes, .. } => {
                let sent_at = u64::from_le_bytes(bytes[..].try_into().expect("8 bytes"));
                if sent_at > now.mono {
                    out.push(Output::Halt {
                        reason: format!("received time {sent_at} at time {}", now.mono),
                        damaged: false,
                    });
                }
            }
            _ => {}
        }
        if now.mono >= self.deadline {
            self.deadline = now.mono + 20_000_000;
            let others = (0..3).map(Node).filter(|node| *node != self.node);
            out.extend(others.map(|to| Output::Send {
                to,
                bytes: now.mono.to_le_bytes().into(),
            }));
        }
    }

    fn deadline(&self) -> Option<u64> {
        Some(self.deadline)
    }

    fn fork(&self) -> Option<Box<dyn Process>> {
        Some(Box::new(self.clone()))
    }
}

struct BroadcastSubject;

impl Subject for BroadcastSubject {
    test_methods! { name = "broadcasters", format = Vec::new(), dialect = &NullCodec }

    fn make(&self, _: &Setup, node: Node) -> Box<dyn Process> {
        Box::new(Broadcaster { node, deadline: 0 })
    }
}

/// Runs 20 seeds with `faults`, for 700 ms each.
fn run_broadcasters(faults: &[(u64, u64, Fault)]) -> impl Iterator<Item = World<SendTimes>> {
    let mut plan = testing::with(faults);
    plan.workload.operations = 0;
    let plan = Arc::new(plan);
    (0..20).map(move |seed| {
        let mut world = broadcast_world(&plan, Box::new(SeededSource::new(seed)));
        world.run_until(Instant(700_000_000));
        world
    })
}

fn broadcast_world(plan: &Arc<Plan>, choices: Box<dyn DecisionSource>) -> World<SendTimes> {
    let setup = testing::setup(plan, ProbeLevel::Nothing);
    World::start(
        plan.clone(),
        &BroadcastSubject,
        setup,
        choices,
        SendTimes::default(),
    )
}

/// Random decisions under which every timer fires as late as possible.
struct LateTimers(SeededSource);

impl DecisionSource for LateTimers {
    fn draw(&mut self, label: StreamKey, range: u64) -> u64 {
        self.0.draw(label, range)
    }

    fn oversleeps(&mut self, _: u16, most: Span) -> Span {
        most
    }

    fn fork(&self) -> Box<dyn DecisionSource> {
        self.0.fork()
    }

    fn branch(&self, salt: u64) -> Box<dyn DecisionSource> {
        self.0.branch(salt)
    }
}

#[test]
fn timer_is_late_by_at_most_the_maximum_network_latency() {
    let mut plan = testing::plan(3);
    plan.workload.operations = 0;
    // With a constant latency, no message wakes a process before its late timer does.
    plan.network.latency = Distribution::Constant(Span::from_millis(7));
    let sent = |choices: Box<dyn DecisionSource>| {
        let mut world = broadcast_world(&Arc::new(plan.clone()), choices);
        world.run_until(Instant(50_000_000));
        world.observer().0.clone()
    };
    let on_time = sent(Box::new(SeededSource::new(1)));
    assert_eq!(on_time, [0, 20_000_000, 40_000_000]);
    let late = sent(Box::new(LateTimers(SeededSource::new(1))));
    assert_eq!(late, [0, 27_000_000]);
}

#[test]
fn stale_clock_reading_is_never_older_than_its_input() {
    let mut stale = 0;
    for world in run_broadcasters(&[(607, 60, Fault::on("pause", r1()))]) {
        assert_eq!(world.unexplained_halt(), None);
        stale += world.effects(Effect::StaleSample);
    }
    assert!(stale > 2, "{stale}");
}

#[test]
fn slow_process_gets_its_deadline_after_a_pause_without_other_inputs() {
    let slow = Fault::on("slow-cpu", r1()).with("by", Span::from_millis(1));
    let alone = testing::cut(PartitionShape::IsolateLeader);
    let pause = Fault::on("pause", r1());
    for world in run_broadcasters(&[(500, 300, slow), (500, 300, alone), (607, 40, pause)]) {
        let sent = &world.observer().0;
        let after = sent.iter().filter(|at| **at > 647_000_000);
        assert!(after.count() > 1, "{sent:?}");
    }
}

#[test]
fn suspension_stops_the_clocks_until_a_resume_or_a_boot() {
    let reads = |faults: &[(u64, u64, Fault)], times: [u64; 3]| {
        let mut world = world(testing::with(faults), ());
        times.map(|time| {
            let at = Instant(time * 1_000_000);
            world.run_until(at);
            let now = world.cluster().machines[Node(0)].clock.now(at);
            [now.mono, now.wall - EPOCH].map(|ticks| ticks / 1_000_000)
        })
    };
    let suspend = (600, 400, Fault::on("pause", r1()).with("suspended", true));
    let still = [[600; 2], [600; 2], [1100; 2]];
    assert_eq!(
        reads(std::slice::from_ref(&suspend), [600, 900, 1500]),
        still
    );
    let kill = Fault::on("kill", r1());
    let booted = [[600; 2], [100, 700], [700, 1300]];
    assert_eq!(
        reads(&[suspend, (700, 100, kill)], [700, 900, 1500]),
        booted
    );
}

/// Records the distinct times at which r1 sends a message.
#[derive(Clone, Default)]
struct SendTimes(Vec<u64>);

impl Observer for SendTimes {
    fn on(&mut self, stamp: Stamp, event: &Event<'_>) -> ControlFlow<()> {
        if matches!(
            event,
            Event::Sent {
                from: Endpoint::Node(Node(0)),
                ..
            }
        ) && self.0.last() != Some(&stamp.time.0)
        {
            self.0.push(stamp.time.0);
        }
        ControlFlow::Continue(())
    }
}

#[test]
fn slow_process_takes_one_input_at_a_time_and_sends_at_the_end_of_each_step() {
    let shortest_gap = |faults: &[(u64, u64, Fault)]| {
        let mut plan = testing::with(faults);
        plan.workload.operations = 400;
        let mut world = world(plan, SendTimes::default());
        world.run_until(Instant(3_000_000_000));
        let sent = &world.observer().0;
        let during: Vec<u64> = sent
            .iter()
            .copied()
            .filter(|at| (620_000_000..1_600_000_000).contains(at))
            .collect();
        assert!(during.len() > 3, "{during:?}");
        during
            .windows(2)
            .map(|pair| pair[1] - pair[0])
            .min()
            .expect("r1 sent more than once")
    };
    let busy = Fault::on("slow-cpu", r1()).with("by", Span::from_millis(8));
    let quiet = shortest_gap(&[]);
    assert!(quiet < 5_000_000, "{quiet}");
    assert!(shortest_gap(&[(600, 1000, busy.clone())]) >= 8_000_000);
    // A crash discards the queued inputs and the step in progress.
    let killed = run_plan(testing::with(&[
        (600, 1000, busy),
        (900, 300, Fault::on("kill", r1())),
    ]));
    assert!(
        killed.are_ready(&[Node(0), Node(1), Node(2)]),
        "{:?}",
        killed.describe_lagging(&[Node(0), Node(1), Node(2)])
    );
}

#[test]
fn paused_process_gets_its_inputs_late_and_may_use_a_stale_clock_reading() {
    let (mut stale, mut fresh) = (0, 0);
    for seed in 0..20 {
        let mut plan = testing::with(&[(600, 400, Fault::on("pause", r1()))]);
        plan.seed = seed;
        let world = run_plan(plan);
        assert!(world.effects(Effect::Pause) > 5);
        if world.effects(Effect::StaleSample) > 0 {
            stale += 1
        } else {
            fresh += 1
        }
    }
    assert!(stale > 2 && fresh > 2, "{stale} stale, {fresh} fresh");
}
