//! Small plans and worlds for tests.

use std::sync::Arc;

use synod_adapter::process::{ProbeLevel, Setup, Subject};
use synod_builtin::primary_copy::PrimaryCopy;
use synod_check::trace::observer::Observer;
use synod_scenario::choices::SeededSource;
use synod_scenario::plan::Plan;
pub(crate) use synod_scenario::plan::samples::{cut, plan, storm, with};

use super::World;
use crate::run::setup_of;

/// Creates a world that runs the primary-copy engine.
pub(crate) fn world<O: Observer>(plan: Plan, observer: O) -> World<O> {
    world_of(&PrimaryCopy, plan, observer)
}

/// Returns the settings for the replicas of `plan`, with no injected bug.
pub(super) fn setup(plan: &Plan, probe: ProbeLevel) -> Setup {
    Setup {
        probe,
        ..setup_of(plan)
    }
}

/// Creates a world that runs `subject` with full instrumentation.
pub(crate) fn world_of<O: Observer>(
    subject: &'static dyn Subject,
    plan: Plan,
    observer: O,
) -> World<O> {
    let (setup, seed) = (setup(&plan, ProbeLevel::Full), plan.seed);
    World::start(
        Arc::new(plan),
        subject,
        setup,
        Box::new(SeededSource::new(seed)),
        observer,
    )
}

/// Returns the cases of a property test: a sample of 300, or of more with `PROPTEST_CASES=10000`.
pub(super) fn cases() -> u32 {
    proptest::test_runner::Config::default().cases.max(300) / crate::sampling::divisor(6)
}

pub(super) fn many_seeds() -> std::ops::Range<u64> {
    0..cases().into()
}
