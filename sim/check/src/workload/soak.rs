//! Tests a workload's machine without a cluster, once in each process, before its first run.
//!
//! A machine that is not deterministic makes runs irreproducible, and a run is too short for rare
//! operations and large states. A short log gets every test after every write, and a long one the cheap
//! tests at intervals. If any fails, every run fails at its start with that message.

use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use synod_adapter::assert::internal::with_defaults;
use synod_adapter::workload::DynWorkload;

use super::applied_log::{AppliedLog, Finding};
use super::reference::Reference;
use super::{determinism, drawn_log, minimise, releases, rules};
use crate::checkers::signal::CheckResult;
use crate::panics::catch_panic;

/// The number of writes in the short log.
pub(super) const SHORT_WRITES: u32 = 200;

type SharedResult = Arc<OnceLock<CheckResult>>;

static TESTED: Mutex<Vec<(&dyn DynWorkload, SharedResult)>> = Mutex::new(Vec::new());

/// Returns the result of the test, which the first call runs. All runs share it, so no run's knobs apply.
pub(super) fn result(workload: &'static dyn DynWorkload) -> CheckResult {
    let mut tested = TESTED.lock().unwrap_or_else(PoisonError::into_inner);
    let known = tested.iter().position(|it| std::ptr::eq(it.0, workload));
    let index = known.unwrap_or_else(|| {
        tested.push((workload, Arc::default()));
        tested.len() - 1
    });
    let result = tested[index].1.clone();
    drop(tested);
    result
        .get_or_init(|| with_defaults(|| test(workload)))
        .clone()
}

fn test(workload: &'static dyn DynWorkload) -> CheckResult {
    releases::check_versions(workload)?;
    let short = drawn_log::draw(workload, SHORT_WRITES, |_, _, _| ());
    check(&short, determinism::compare)?;
    check(&short, rules::of_reads)?;
    // A panic here comes from `load`, which the next test reports with its writes.
    let long = catch_panic(|| determinism::draw_and_repeat(workload))
        .ok()
        .transpose()?;
    check_reference(&short)?;
    check(&short, rules::of_snapshots)?;
    check(&short, releases::compare)?;
    let long = long.map_or_else(|| determinism::draw_and_repeat(workload), Ok)?;
    check_reference(&long)?;
    check(&long, releases::compare)
}

fn check(log: &AppliedLog, test: fn(&AppliedLog) -> Option<Finding>) -> CheckResult {
    test(log).map_or(Ok(()), |(count, reason)| {
        Err(minimise::reduce(log.prefix(count), reason, test).1)
    })
}

fn check_reference(log: &AppliedLog) -> CheckResult {
    let mut reference = Reference::new(log);
    let result = reference.catch_up(log);
    result.map_err(|symptom| minimise::reason_for(&log.prefix(reference.begun), symptom))
}
