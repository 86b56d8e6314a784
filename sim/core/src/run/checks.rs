//! The list of all checks, and the number of comparisons that each has made in a run.

use std::collections::BTreeMap;

use synod_adapter::process::FactLevel;
use synod_check::checkers::before_durable::SendAfterSyncChecker;
use synod_check::checkers::checker::Checker;
use synod_check::checkers::convergence::ConvergenceChecker;
use synod_check::checkers::filter::{self, CheckFilter};
use synod_check::checkers::prefix::PrefixChecker;
use synod_check::checkers::proposals::ProposalChecker;
use synod_check::checkers::reply_consistency::ReplyConsistencyChecker;
use synod_check::checkers::scope::CheckScope;
use synod_check::checkers::suite::Suite;
use synod_check::verdict::TestOracle;
use synod_check::verdict::run_checker::RunChecker;

use super::audit::AuditLog;
use super::recovery_progress::RecoveryProgress;
use super::rules::RunRules;
use super::state::Run;
use crate::world::counters::Milestone;
use crate::world::simulation::DynSimulation;

/// A check that the run performs itself, outside the suite. The run also decides `progress`, which is
/// listed with the suite because it has a checker that counts operations.
struct DriverCheck {
    name: &'static str,
    /// The narrowest scope in which the check runs.
    scope: CheckScope,
    /// Returns the number of comparisons, or `None` if the check does not apply to the run.
    count: fn(&Counted<'_, '_>) -> Option<u64>,
}

/// The parts of a run that count comparisons.
struct Counted<'a, 'o> {
    sim: &'a DynSimulation<'o>,
    rules: &'a RunRules,
    recovery: &'a RecoveryProgress,
    audits: &'a AuditLog,
}

const fn black_box(name: &'static str, count: fn(&Counted<'_, '_>) -> Option<u64>) -> DriverCheck {
    let scope = CheckScope::Client;
    DriverCheck { name, scope, count }
}

const fn white_box(name: &'static str, count: fn(&Counted<'_, '_>) -> Option<u64>) -> DriverCheck {
    let scope = CheckScope::All;
    DriverCheck { name, scope, count }
}

fn if_any(count: u64) -> Option<u64> {
    (count > 0).then_some(count)
}

const DRIVER_CHECKS: &[DriverCheck] = &[
    black_box(filter::CLOSING_AUDIT, |run| {
        (!run.rules.is_past_corruption_budget(&run.sim.cluster)).then_some(run.recovery.keys_read)
    }),
    // Assertions run inside the engine, and are not counted.
    white_box(filter::CONTRACT, |_| None),
    black_box(filter::EXPECTATION, |run| if_any(run.sim.script.checked)),
    black_box(filter::FENCING_AUDIT, |run| {
        if_any(run.audits.fencing_audits)
    }),
    white_box(filter::FILE_LEAK, |run| {
        if_any(run.recovery.leak_inspections)
    }),
    black_box(filter::LAST_QUORUM_AUDIT, |run| {
        (run.sim.cluster.has_quorum_audits()).then_some(run.audits.quorum_audits)
    }),
    black_box(filter::RECOVERY_TIME, |run| {
        let writes = run.recovery.latencies.first.len() as u64;
        (!run.recovery.is_core_impaired(&run.sim.cluster)).then_some(writes)
    }),
    black_box(filter::UNEXPLAINED_HALT, |run| {
        if_any(run.sim.cluster.ctx.counters.milestones[Milestone::Halted as usize])
    }),
    black_box(filter::OPERATOR, |run| {
        if_any(run.sim.cluster.membership.results.checked())
    }),
    black_box(filter::MUTUAL_EXCLUSION, |run| {
        if_any(run.sim.cluster.locks.checker.checked)
    }),
    black_box(filter::REPLICA_AUDIT, |run| {
        if_any(run.audits.audited_replicas)
    }),
    white_box(filter::DISK_BUDGET, |run| {
        if_any(run.sim.cluster.storage_checks.budget.checked)
    }),
    black_box(filter::SECOND_FAULT_AUDIT, |run| {
        if_any(run.audits.second_faults)
    }),
];

/// Checks that compare replicas, and so do not apply to a cluster of one.
const CROSS_REPLICA_CHECKS: [&str; 3] = [
    SendAfterSyncChecker::NAME,
    ConvergenceChecker::NAME,
    ProposalChecker::NAME,
];

/// Returns the names of all checks: first the trace checkers, then the checks that the run performs itself.
pub fn checks() -> impl Iterator<Item = &'static str> {
    RunChecker::names().chain(DRIVER_CHECKS.iter().map(|check| check.name))
}

/// Whether `check` is a black-box check, and so runs under [`CheckScope::Client`].
pub fn is_client_visible(check: &str) -> bool {
    match DRIVER_CHECKS.iter().find(|it| it.name == check) {
        Some(check) => check.scope == CheckScope::Client,
        None => !Suite::NAMES.contains(&check) || Suite::is_black_box(check),
    }
}

/// Whether `check` is enabled by both `scope` and `filter`.
pub fn is_check_enabled(check: &str, scope: CheckScope, filter: &CheckFilter) -> bool {
    filter.is_enabled(check) && (scope == CheckScope::All || is_client_visible(check))
}

/// Returns the number of comparisons made by each enabled check that applies to `run`. A count of zero marks
/// a vacuous check.
pub(super) fn comparison_counts(run: &Run<impl TestOracle>) -> BTreeMap<String, u64> {
    let counted = Counted {
        sim: run.world.sim(),
        rules: &run.rules,
        recovery: &run.recovery,
        audits: &run.audit_log,
    };
    let driver_checks = (DRIVER_CHECKS.iter())
        .filter(|check| run.rules.check_filter.is_enabled(check.name))
        .filter_map(|check| Some((check.name, (check.count)(&counted)?)));
    // White-box checks do not apply to an engine that hides its internals, and a request is
    // rarely answered twice unless messages are duplicated.
    let has_duplicates =
        run.plan.network.duplicate > 0 || run.world.milestones(Milestone::ClientDuplicated) > 0;
    let is_single = run.plan.cluster.replicas == 1;
    let has_facts = run.world.subject().tells_facts() != FactLevel::Nothing;
    let applies = |(name, times): &(&str, u64)| {
        *times > 0
            || (run.rules.exposes_internals
                || !Suite::NAMES.contains(name)
                || (has_facts && *name == PrefixChecker::NAME))
                && (has_duplicates || *name != ReplyConsistencyChecker::NAME)
                && !(is_single && CROSS_REPLICA_CHECKS.contains(name))
    };
    let trace_checks = run.world.observer().0.checked().into_iter();
    trace_checks
        .filter(applies)
        .chain(driver_checks)
        .map(|(name, times)| (name.to_owned(), times))
        .collect()
}
