//! Which time a process goes by that was paused.

use std::sync::Arc;

use synod_adapter::process::{Dialect, Input, Now, Output, ProbeLevel, Process, Setup, Subject};
use synod_port::files::FileName;
use synod_scenario::choices::{Choices, Label, Seeded};

use super::*;
use crate::ping::Silent;
use crate::world::clock::EPOCH;

/// Tells everybody its time every 20 ms, and stops when it hears of a later one than its own.
#[derive(Clone)]
struct Teller {
    node: Node,
    deadline: u64,
}

impl Process for Teller {
    fn step(&mut self, now: Now, input: Input<'_>, out: &mut Vec<Output>) {
        match input {
            Input::Boot { .. } => out.push(Output::Ready),
            Input::Message { bytes, .. } => {
                let told = u64::from_le_bytes(bytes[..].try_into().expect("a time"));
                if told > now.mono {
                    out.push(Output::Halt {
                        reason: format!("{told} is told at {}", now.mono),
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

struct Tellers;

impl Subject for Tellers {
    fn name(&self) -> &'static str {
        "tellers"
    }

    fn format(&self, _: &Setup, _: Node) -> Vec<(FileName, Vec<u8>)> {
        Vec::new()
    }

    fn make(&self, _: &Setup, node: Node) -> Box<dyn Process> {
        Box::new(Teller { node, deadline: 0 })
    }

    fn dialect(&self) -> &'static dyn Dialect {
        &Silent
    }
}

/// So many runs with these faults, for 700 ms.
fn tellers(faults: &[(u64, u64, Fault)]) -> impl Iterator<Item = World<Sending>> {
    let mut plan = testing::with(faults);
    plan.workload.operations = 0;
    let plan = Arc::new(plan);
    (0..20).map(move |seed| {
        let mut world = tellers_of(&plan, Box::new(Seeded::new(seed)));
        world.run_until(Instant(700_000_000));
        world
    })
}

fn tellers_of(plan: &Arc<Plan>, oracle: Box<dyn Choices>) -> World<Sending> {
    let setup = testing::setup(plan, ProbeLevel::Nothing);
    World::new(plan.clone(), &Tellers, setup, oracle, Sending::default())
}

/// An oracle under which timers are as late as they can be.
struct Sleepy(Seeded);

impl Choices for Sleepy {
    fn draw(&mut self, label: Label, range: u64) -> u64 {
        self.0.draw(label, range)
    }

    fn oversleeps(&mut self, _: u16, most: Span) -> Span {
        most
    }

    fn fork(&self) -> Box<dyn Choices> {
        self.0.fork()
    }

    fn branch(&self, salt: u64) -> Box<dyn Choices> {
        self.0.branch(salt)
    }
}

#[test]
fn a_timer_that_is_late_wakes_its_process_within_the_time_of_the_slowest_message() {
    let mut plan = testing::plan(3);
    plan.workload.operations = 0;
    // Nobody is woken by a message before.
    plan.network.latency = Distribution::Constant(Span::from_millis(7));
    let sent = |oracle: Box<dyn Choices>| {
        let mut world = tellers_of(&Arc::new(plan.clone()), oracle);
        world.run_until(Instant(50_000_000));
        world.observer().0.clone()
    };
    let on_time = sent(Box::new(Seeded::new(1)));
    assert_eq!(on_time, [0, 20_000_000, 40_000_000]);
    let late = sent(Box::new(Sleepy(Seeded::new(1))));
    assert_eq!(late, [0, 27_000_000]);
}

#[test]
fn a_time_that_is_old_after_a_pause_is_not_older_than_what_comes_with_it() {
    let mut stale = 0;
    for world in tellers(&[(607, 60, Fault::Pause(one()))]) {
        let told = world.unexplained.as_ref().map(|halt| &halt.reason);
        assert_eq!(told, None);
        stale += world.effects(Effect::StaleSample);
    }
    assert!(stale > 2, "{stale}");
}

#[test]
fn a_slow_process_hears_of_its_deadline_after_a_pause_though_nothing_else_comes() {
    let slow = Fault::SlowCpu {
        who: one(),
        by: Span::from_millis(1),
    };
    let alone = testing::cut(Cut::IsolateLeader);
    let pause = Fault::Pause(one());
    for world in tellers(&[(500, 300, slow), (500, 300, alone), (607, 40, pause)]) {
        let sent = &world.observer().0;
        let after = sent.iter().filter(|at| **at > 647_000_000);
        assert!(after.count() > 1, "{sent:?}");
    }
}

#[test]
fn the_clocks_of_a_suspended_machine_stand_still_until_it_goes_on_or_boots() {
    let reads = |faults: &[(u64, u64, Fault)], times: [u64; 3]| {
        let mut world = world(testing::with(faults), ());
        times.map(|time| {
            let at = Instant(time * 1_000_000);
            world.run_until(at);
            let now = world.machines[0].clock.now(at);
            [now.mono, now.wall - EPOCH].map(|ticks| ticks / 1_000_000)
        })
    };
    let suspend = (600, 400, Fault::Suspend(one()));
    let still = [[600; 2], [600; 2], [1100; 2]];
    assert_eq!(
        reads(std::slice::from_ref(&suspend), [600, 900, 1500]),
        still
    );
    let kill = Fault::Kill {
        who: one(),
        boundary: Boundary::Now,
    };
    let booted = [[600; 2], [100, 700], [700, 1300]];
    assert_eq!(
        reads(&[suspend, (700, 100, kill)], [700, 900, 1500]),
        booted
    );
}
