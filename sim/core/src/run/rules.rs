//! The rules by which a run is judged, and the safety checks whose state is in the cluster itself.

use synod_check::checkers::filter::{
    CheckFilter, DISK_BUDGET, MUTUAL_EXCLUSION, OPERATOR, UNEXPLAINED_HALT,
};
use synod_check::reason::FailureReason;
use synod_check::verdict::{PORT, RunFailure};
use synod_reports::record::Verdict;
use synod_scenario::fault::FaultBudget;

use crate::world::cluster::DynCluster;

synod_check::reasons! {
    budget_exceeded(node: Replica, operation: Detail) =
        "{node} exceeded its disk budget: `{operation}` found no space, and no fault had taken any";
    halt_despite_copy(node: Replica, reason: Cause) =
        "{node} halted, but it can recover from the corruption on its disk: {reason}";
    false_corruption(node: Replica, reason: Cause) =
        "{node} reported corruption, but its disk has no injected corruption: {reason}";
    halt_in_stop(node: Replica, reason: Cause) = "{node} was asked to stop, but did not exit cleanly: {reason}";
    halt_without_fault(node: Replica, reason: Cause) =
        "{node} halted, but no injected fault explains the halt: {reason}";
}

/// The result of advancing a run. An error ends the run.
pub(super) type StepResult = Result<(), RunFailure>;

/// The rules of a run. They never change, and its copies and forks have the same.
#[derive(Clone)]
pub(super) struct RunRules {
    pub check_filter: CheckFilter,
    /// Whether the system under test emits all instrumentation events and can decode its files.
    pub exposes_internals: bool,
    /// The multiplier of the audits' timeouts. It is at least 1.
    pub timeout_multiplier: u64,
    /// The corruption budget that the scenario declares. `plan.budget` differs when the core was
    /// enlarged, because the core may then include a replica with a corrupt disk.
    pub corruption_budget: FaultBudget,
}

/// Fails if the engine's runner has given up `cluster`.
pub(super) fn check_runner(cluster: &DynCluster<'_>) -> StepResult {
    match &cluster.trackers.observations.runner_error {
        Some(error) => Err(RunFailure::new(
            Verdict::Panic,
            PORT,
            FailureReason::text(error),
        )),
        None => Ok(()),
    }
}

impl RunRules {
    /// Runs the safety checks whose state is in `cluster` itself, and not in its observer.
    pub fn check_cluster(&self, cluster: &DynCluster<'_>) -> StepResult {
        self.check_disk_budget(cluster)?;
        self.check_halts(cluster)?;
        self.check_locks(cluster)?;
        self.check_command_results(cluster)
    }

    /// Fails if a disk of exactly the engine's budget had no space for an operation.
    pub fn check_disk_budget(&self, cluster: &DynCluster<'_>) -> StepResult {
        match cluster.storage_checks.budget.first {
            Some((node, operation)) if self.check_filter.is_enabled(DISK_BUDGET) => Err(
                RunFailure::safety(DISK_BUDGET, budget_exceeded(node, operation.to_owned())),
            ),
            _ => Ok(()),
        }
    }

    /// Fails if a replica halted or reported corruption, and no injected fault explains it.
    pub fn check_halts(&self, cluster: &DynCluster<'_>) -> StepResult {
        let Some(halt) = cluster.storage_checks.unexplained_halt.as_ref() else {
            return Ok(());
        };
        if !self.check_filter.is_enabled(UNEXPLAINED_HALT) {
            return Ok(());
        }
        let (node, text) = (&halt.node, halt.to_reason(""));
        let reason = if cluster.storage_checks.injected.copy_lost(*node) {
            halt_despite_copy(*node, text)
        } else if halt.damaged {
            false_corruption(*node, text)
        } else if halt.was_stopping {
            halt_in_stop(*node, text)
        } else {
            halt_without_fault(*node, text)
        };
        Err(RunFailure::safety(UNEXPLAINED_HALT, reason))
    }

    pub fn check_locks(&self, cluster: &DynCluster<'_>) -> StepResult {
        match &cluster.locks.checker.violation {
            Some(reason) if self.check_filter.is_enabled(MUTUAL_EXCLUSION) => {
                Err(RunFailure::safety(MUTUAL_EXCLUSION, reason.clone()))
            }
            _ => Ok(()),
        }
    }

    pub fn check_command_results(&self, cluster: &DynCluster<'_>) -> StepResult {
        match cluster.membership.results.violation() {
            Some(wrong) if self.check_filter.is_enabled(OPERATOR) => {
                Err(RunFailure::safety(OPERATOR, FailureReason::text(wrong)))
            }
            _ => Ok(()),
        }
    }

    /// Whether a disk was corrupted or lost in a scenario with no corruption budget, or a
    /// divergence has spread. Lost data is then expected to stall the cluster.
    pub fn is_past_corruption_budget(&self, cluster: &DynCluster<'_>) -> bool {
        (self.corruption_budget == FaultBudget::None
            && cluster.storage_checks.injected.was_damaged())
            || cluster.storage_checks.injected.has_spread_divergence()
    }
}
