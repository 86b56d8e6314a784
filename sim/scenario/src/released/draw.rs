//! The released functions that draw and print plans.

use synod_adapter::ids::FaultNumber;
use synod_adapter::internal::feed::Feed;
use synod_adapter::time::Instant;

use super::fault::Fault;
use super::model::{Nemesis, Scenario};
use super::plan_view::{Plan, RunLimits, TimedFault};
use super::step_form::FaultForm;
use super::targets::{ReplicaSelection, ReplicaTarget};
use crate::internal::fault::{FaultBudget, PartitionShape};
use crate::internal::form::Repro;
use crate::internal::plan::rng::{PlanRng, PlanStream};
use crate::internal::plan::{self as open, EntryDraw, budget::Budget, faults::Targets};
use crate::internal::{self, View, facade};

facade! {
    in open::draw {
        fn draw(scenario => &Scenario, seed: u64) => Plan;
        fn draw_without_random_faults(scenario => &Scenario, seed: u64) => Plan;
        fn entry_draws(scenario => &Scenario, seed: u64) -> Vec<EntryDraw>;
    }
    in open::reproducer {
        fn to_toml(plan => &Plan, repro: &Repro) -> String;
        fn to_toml_titled(plan => &Plan, repro: &Repro, title: &str, why: &str) -> String;
        fn fingerprint(plan => &Plan, repro: &Repro) -> String;
    }
    in open::run_length { fn length(end => &RunLimits) -> u32; }
    in open::samples {
        fn plan(replicas: u8) => Plan;
        fn cut(cut: PartitionShape) => Fault;
        fn storm(seed: u64) => Plan;
    }
}

pub fn with(faults: &[(u64, u64, Fault)]) -> Plan {
    let faults = faults
        .iter()
        .map(|(at, hold, it)| (*at, *hold, it.to_open()));
    Plan::from_open(&open::samples::with(&Vec::from_iter(faults)))
}

pub fn consumed_feeds(plan: &Plan) -> impl Iterator<Item = Feed> {
    Vec::from_iter(internal::consumed_feeds(&plan.to_open())).into_iter()
}

pub fn timeline(
    nemesis: &Nemesis,
    targets: &Targets<'_>,
    heal: Instant,
    above: FaultNumber,
    dice: &mut PlanRng,
) -> Vec<TimedFault> {
    let drawn = open::timeline::draw(&nemesis.to_open(), targets, heal, above, dice);
    View::from_open(&drawn)
}

impl Budget {
    pub fn draw(
        scenario: &Scenario,
        replicas: u8,
        allowed: FaultBudget,
        dice: &mut PlanRng,
    ) -> Self {
        Self::of(&scenario.to_open(), replicas, allowed, dice)
    }
}

impl Targets<'_> {
    pub fn draw(&self, form: &FaultForm, die: &mut PlanStream<'_>) -> Option<Fault> {
        View::from_open(&self.draw_fault(&form.to_open(), die))
    }

    pub fn resolve_without_draw(&self, select: &ReplicaSelection) -> ReplicaTarget {
        View::from_open(&self.resolve_fixed(&select.to_open()))
    }
}
