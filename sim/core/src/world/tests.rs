//! End-to-end tests of the world. They run the primary-copy engine unless they define their own.

use std::ops::ControlFlow;

use synod_adapter::ids::{Endpoint, Node};
use synod_adapter::time::{Instant, Span};
use synod_check::trace::event::{Event, Stamp};
use synod_check::trace::observer::Observer;
use synod_scenario::fault::{
    CrashTiming, Fault, PartitionShape, ReplicaTarget, TriggerEvent, UnsyncedSurvival,
};
use synod_scenario::plan::{Distribution, Plan};

use super::World;
use super::counters::{Effect, Milestone};
use super::testing::{self, world};

mod clients;
mod clocks;
mod crashes;
mod disks;
mod faults;
mod forks;
mod links;
mod losses;
mod overlaps;
mod pauses;
mod qualified_faults;
mod stops;

/// Runs `plan` for three seconds.
fn run_plan(plan: Plan) -> World<()> {
    let mut world = world(plan, ());
    world.run_until(Instant(3_000_000_000));
    world
}

fn r1() -> ReplicaTarget {
    ReplicaTarget::Nodes(vec![Node(0)])
}

/// Records boots, crashes, pauses and connectivity changes, with their times in milliseconds.
#[derive(Clone, Default)]
struct LifecycleLog(Vec<(u64, String)>);

impl Observer for LifecycleLog {
    fn on(&mut self, stamp: Stamp, event: &Event<'_>) -> ControlFlow<()> {
        let description = match event {
            Event::Boot { node, .. } => format!("{node} boots"),
            Event::Killed(node) => format!("{node} killed"),
            Event::Exited(node) => format!("{node} exits"),
            Event::PowerLost(node) => format!("{node} loses power"),
            Event::Paused(node) => format!("{node} paused"),
            Event::Resumed(node) => format!("{node} resumed"),
            Event::Contacts(contacts) => format!("contacts {contacts:?}"),
            _ => return ControlFlow::Continue(()),
        };
        self.0.push((stamp.time.0 / 1_000_000, description));
        ControlFlow::Continue(())
    }
}

/// Runs `faults` for three seconds, and returns the events after the first three boots.
fn lifecycle_events(faults: &[(u64, u64, Fault)]) -> Vec<(u64, String)> {
    let mut world = world(testing::with(faults), LifecycleLog::default());
    world.run_until(Instant(3_000_000_000));
    world.observer().0[3..].to_vec()
}
