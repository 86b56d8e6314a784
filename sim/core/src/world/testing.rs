//! A small plan for tests, and a world that runs it.

use std::sync::Arc;

use synod_adapter::process::{ProbeLevel, Setup, Subject};
use synod_builtin::primary_copy::PrimaryCopy;
use synod_check::trace::observer::Observer;
use synod_scenario::choices::Seeded;
use synod_scenario::plan::Plan;
pub(crate) use synod_scenario::plan::samples::{cut, plan, storm, with};

use super::world::World;

/// A world with `primary_copy` in it.
pub(super) fn world<O: Observer>(plan: Plan, observer: O) -> World<O> {
    world_of(&PrimaryCopy, plan, observer)
}

/// What replicas in such a plan are given.
pub(super) fn setup(plan: &Plan, probe: ProbeLevel) -> Setup {
    Setup {
        cluster: 1,
        replicas: plan.cluster.replicas,
        knobs: plan.cluster.knobs.clone(),
        bug: None,
        probe,
    }
}

/// A world with this engine in it.
pub(super) fn world_of<O: Observer>(
    subject: &'static dyn Subject,
    plan: Plan,
    observer: O,
) -> World<O> {
    let (setup, seed) = (setup(&plan, ProbeLevel::Full), plan.seed);
    World::new(
        Arc::new(plan),
        subject,
        setup,
        Box::new(Seeded::new(seed)),
        observer,
    )
}

/// Seeds for what has to hold with each: 300, and more with `PROPTEST_CASES=10000`.
pub(super) fn many_seeds() -> std::ops::Range<u64> {
    0..proptest::test_runner::Config::default()
        .cases
        .max(300)
        .into()
}
