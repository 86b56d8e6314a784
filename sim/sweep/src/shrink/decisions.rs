//! Replaces background network and disk randomness by explicit overrides.
//!
//! Every random decision of the failing run becomes an override in a plan with the default network
//! and disks, and the overrides that do not matter are then removed. The result is kept only if few
//! remain. A random decision depends on how many messages were sent before it, whereas an override
//! names its message, so it keeps its meaning when the engine changes.
//!
//! Under the `priorities` strategy, timer delays are not recorded as decisions, so a run that
//! depends on them keeps its background faults.

use synod_core::run::decisions;
use synod_scenario::choices::overrides::{DiskOpKind, MessageOverride, Override};
use synod_scenario::plan::{Distribution, Plan};

use crate::shrink::edits;
use crate::shrink::search::ShrinkSearch;

/// The pass is skipped for a run that needs more overrides than this.
const OVERRIDES_MAX: usize = 1_200;
/// The pass may use the budget divided by this number.
const BUDGET_DIVISOR: u64 = 12;
/// The result is discarded if it has more lines of faults and overrides than this.
const LINES_MAX: usize = 24;

impl ShrinkSearch<'_> {
    /// Replaces the network and disk settings by overrides, if a few of them suffice.
    pub(super) fn decisions(&mut self) {
        let quiet = self.best_file().without(|(section, key)| {
            section == "network"
                || (section == "disk"
                    && !["capacity", "reserve", "at-budget"].contains(&key.as_str()))
        });
        let Some(quiet) = self.case.repro_writer.read(&quiet.text()) else {
            return;
        };
        if quiet == self.best || !self.best.overrides.is_empty() {
            return;
        }
        let mut spec = self.case.spec.clone();
        spec.plan = self.best.clone();
        let overrides = deviations(decisions(&spec), &quiet);
        if overrides.len() > OVERRIDES_MAX {
            return;
        }
        let before = (self.best.clone(), self.record.clone());
        let budget = self.case.budget;
        self.case.budget = budget.min(self.case.spent.events + budget / BUDGET_DIVISOR);
        self.silent = true;
        if self.take([Plan { overrides, ..quiet }]).is_some() {
            let mut pieces = usize::MAX;
            while edits::entry_count(&self.best) < pieces && !self.case.should_stop() {
                pieces = edits::entry_count(&self.best);
                self.pieces();
            }
        }
        self.silent = false;
        self.case.budget = budget;
        if self.best_file().entry_line_count() > LINES_MAX {
            (self.best, self.record) = before;
        }
    }
}

/// Keeps the parts of the overrides that differ from what the plan `quiet` would do anyway.
pub(super) fn deviations(all: Vec<Override>, quiet: &Plan) -> Vec<Override> {
    let is_usual = |span, of| Distribution::Constant(span) == of;
    let deviates = |one: Override| match one {
        Override::Message(name, passage) => {
            let usual = quiet.network.latency;
            let delay = passage.delay.filter(|span| !is_usual(*span, usual));
            let passage = MessageOverride { delay, ..passage };
            (passage != MessageOverride::default()).then_some(Override::Message(name, passage))
        }
        Override::Disk(name, treatment) => {
            let usual = match name.operation {
                DiskOpKind::Read | DiskOpKind::Write => quiet.disk.access,
                DiskOpKind::Sync | DiskOpKind::SyncNames => quiet.disk.sync,
            };
            let is_usual = treatment.takes.is_some_and(|span| is_usual(span, usual));
            (!is_usual).then_some(Override::Disk(name, treatment))
        }
    };
    all.into_iter().filter_map(deviates).collect()
}
