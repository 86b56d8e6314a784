//! Runs with `disk.at-budget`: each disk is exactly as large as the budget that its engine is given.
//!
//! The engine names the budget for the data that the plan can store. It must keep to that budget, so every
//! `NoSpace` error that no fault injects fails the run.

use std::collections::BTreeMap;

use synod_adapter::ids::Node;
use synod_adapter::internal::DiskBudget;
use synod_adapter::process::{Setup, Subject};
use synod_scenario::plan::Plan;

use super::drawn_limits::data_bound;

/// The results of the `disk-budget` check.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct BudgetCheck {
    /// The number of operations that have completed on a disk of exactly the budget.
    pub checked: u64,
    /// The first operation for which such a disk had no space: its replica and its kind.
    pub first: Option<(Node, &'static str)>,
    /// The boots that have failed to get the length of a file, and whether they were excused for it.
    unmeasured: BTreeMap<(Node, u32), bool>,
}

impl BudgetCheck {
    pub fn on_length_failed(&mut self, node: Node, boot: u32) {
        self.unmeasured.entry((node, boot)).or_default();
    }

    /// Notes a lack of space. A boot that must go on while its disk hides the length of a file cannot know what it takes.
    pub fn on_no_space(&mut self, boot: (Node, u32), operation: &'static str, reads_fail: bool) {
        match self.unmeasured.get_mut(&boot) {
            Some(is_excused) if *is_excused || reads_fail => *is_excused = true,
            _ => _ = self.first.get_or_insert((boot.0, operation)),
        }
    }
}

/// Returns the budget of each replica, if the plan asks for one and the engine has one. It is at most
/// `disk.capacity`.
pub(super) fn of(plan: &Plan, subject: &dyn Subject, setup: &Setup) -> Option<DiskBudget> {
    let formula = subject.declared_platform().disk_budget;
    let formula = formula.filter(|_| plan.disk.at_budget && subject.workload().is_none())?;
    Some(formula(setup, data_bound(plan), plan.disk.capacity))
}

/// Whether the engine's disks may fill up, which lets it evict cached replies.
pub(super) fn may_fill(plan: &Plan, subject: &dyn Subject, setup: &Setup) -> bool {
    let is_small = |formula: fn(&Setup, _, u64) -> DiskBudget| {
        // A step takes only a share of the free space, and none while a replica is down.
        formula(setup, data_bound(plan), u64::MAX).bytes * u64::from(setup.replicas + 1)
            > plan.disk.capacity
    };
    let takes_space = |kind: &str| matches!(kind, "disk-full" | "small-disk" | "tight-disk");
    (subject.declared_platform().disk_budget)
        .is_some_and(|it| is_small(it) || plan.faults().any(|it| takes_space(it.kind())))
}
