//! The released functions that select, judge and measure scenarios and plans. The open items of the same names
//! have the documentation.

use std::collections::BTreeSet;
use std::ops::Range;

use synod_adapter::{Span, Subject};
use synod_check::checkers::filter::CheckFilter;
use synod_core::run::{Checks, RunSpec};
use synod_reports::{measurement::Measurement, record::RunRecord, summary::ScenarioRequirements};
use synod_scenario::internal::{View, facade, frozen};
use synod_scenario::{
    fault::Fault, form::Repro, load::Loaded, model::Scenario, plan::Plan, problem::Warning,
};

use crate::settings::{CheckScope, Settings};
use crate::source::{LoadedPlan, ReproMetadata};

mod open {
    pub use crate::internal::{
        applicability::*, bench::single_thread::*, job::*, scenario_source::*, source::*,
        test_support::plan,
    };
}

frozen! {
    [#[derive(Clone, Debug)]]
    struct BenchmarkSizes {
        pings: u64, scenario => Scenario, seeds: Range<u64>, idle: Span, operations: u32, copies: u32,
    }
}

facade! {
    in open {
        fn why_inapplicable(subject: &dyn Subject, bug: Option<&String>, scenario => &Scenario) -> Option<String>;
        fn full_run_message_rate(scenario => &Scenario, seeds: Range<u64>) -> Result<f64, String>;
        fn seconds_per_copy(scenario => &Scenario, seed: u64, operations: u32, copies: u32) -> Result<f64, String>;
        fn measure_all(times: u64, work => &BenchmarkSizes, progress: &mut dyn FnMut(&str))
            -> Result<Vec<Measurement>, String>;
        fn repro_metadata(spec => &RunSpec, judges: CheckScope, record: &RunRecord) -> ReproMetadata;
        fn warnings_of(settings: &Settings, loaded => &Loaded) -> Vec<Warning>;
        fn inapplicable_warning(loaded => &Loaded, reason: String) -> Warning;
        fn repro_section(plan => &Plan, origin: &ReproMetadata) -> Repro;
        fn sweep_requirements(plan => &Plan, subject: Option<&dyn Subject>, jury: &CheckFilter, judging: Checks)
            -> ScenarioRequirements;
        fn planned_fault_kinds(plan => &Plan, subject: Option<&dyn Subject>, messages: u64) -> Vec<String>;
        fn plan(scenario: &str, seed: u64) => Plan;
    }
}

pub fn scenarios_for_other_engines<'s>(
    asked: Option<&str>,
    default: &str,
    scenarios: impl IntoIterator<Item = &'s Scenario>,
) -> BTreeSet<String> {
    let scenarios = Vec::from_iter(scenarios.into_iter().map(View::to_open));
    open::scenarios_for_other_engines(asked, default, &scenarios)
}

pub fn fit(scenario: &mut Scenario, subject: &dyn Subject) {
    scenario.edit_open(|scenario| open::fit(scenario, subject));
}

pub fn run_spec(settings: &Settings, drawn: LoadedPlan) -> (RunSpec, CheckScope) {
    View::from_open(&open::run_spec(settings, drawn.to_open()))
}

pub fn ineffective_fault_kinds(plans: &[Plan], subject: &dyn Subject) -> Vec<String> {
    open::ineffective_fault_kinds(&plans.to_vec().to_open(), subject)
}

pub fn fault_has_target(subject: Option<&dyn Subject>) -> impl Fn(&Fault) -> bool {
    let has_target = open::fault_has_target(subject);
    move |fault| has_target(&fault.to_open())
}

pub fn remove_fault_kind(plan: &mut Plan, kind: &str) {
    plan.edit_open(|plan| open::remove_fault_kind(plan, kind));
}
