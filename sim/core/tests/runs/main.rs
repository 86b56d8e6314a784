//! Tests that execute whole runs, and the helpers that they share.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;
use std::sync::Arc;

use synod_adapter::ids::{Client, FaultNumber, Node};
use synod_adapter::internal::test_methods;
use synod_adapter::process::{Input, Now, Output, Process};
use synod_adapter::time::{Instant, Span};
use synod_builtin::paxos::Synod;
use synod_builtin::primary_copy::PrimaryCopy;
use synod_check::reason::FailureReason;
use synod_check::trace::event::{Event, InFlightReply, Outcome, Stamp};
use synod_check::trace::observer::Observer;
use synod_check::verdict::RunFailure;
use synod_linearizability::history::operation::{Action, Call, Return, Text};
use synod_scenario::fault::{
    CrashTiming, Fault, FaultBudget, NonCoreFault, Partition, PartitionShape, ReplicaTarget, Side,
};
use synod_scenario::library::Library;
use synod_scenario::load::parse;
use synod_scenario::plan::draw::draw;
use synod_scenario::plan::{
    Expectation, ExpectedOutcome, HealScope, OperationMix, Step as PlanStep, Verb, When,
};

use synod_adapter::fault_model::invalid_declaration;
use synod_adapter::process::{FactLevel, ProbeLevel, Setup, Subject};
use synod_check::checkers::filter::*;
use synod_check::checkers::suite::Suite;
use synod_check::trace::event_log::Line;
use synod_check::verdict::TestOracle;
use synod_check::verdict::run_checker::RunChecker;
use synod_core::known_names::names;
use synod_core::ping::Ping;
use synod_core::run::*;
use synod_core::world::World;
use synod_core::world::clock::EPOCH;
use synod_reports::record::{RunRecord, Verdict};
use synod_scenario::choices::SeededSource;
use synod_scenario::plan::{Plan, samples as testing};

mod audits;
mod beyond_fault_budget;
mod broken_engine;
mod chained_catch_up;
mod check_coverage;
mod check_selection;
mod commands_and_effects;
mod crash_plan;
mod crash_search;
mod declared_assumptions;
mod determinism;
mod disk_budget;
mod expectations;
mod failure_precedence;
mod fencing;
mod halts_and_stalls;
mod healing;
mod injected_bug_counts;
mod leader_stalls;
mod leaderless;
mod membership_budget;
mod operator;
mod overrides;
mod panics;
mod recording_choices;
mod removed_replicas;
mod replica_lag;
mod script_order;
mod scripts;
mod second_faults;
mod state_size;
mod stream_independence;
mod stuck_replicas;
mod targeted_faults;

synod_scenario::embed_workspace_scenarios!();

fn spec(plan: Plan) -> RunSpec {
    RunSpec::new(&Synod, plan)
}

/// Returns the plan of a scenario with these keys.
fn plan_from(keys: &str) -> Plan {
    seeded_plan(keys, 1)
}

fn seeded_plan(keys: &str, seed: u64) -> Plan {
    let text = format!("format = 1\ntitle = 't'\nwhy = 'w'\n{keys}");
    let scenario = parse("x", &text, &[], &names());
    draw(&scenario.unwrap_or_else(|error| panic!("{error}")), seed)
}

/// Runs `plan` on the Paxos engine, and records its event log.
fn recorded(plan: Plan) -> RunOutcome {
    run(&RunSpec {
        record: Recording::EventLog,
        ..spec(plan)
    })
}

/// Runs `plan` without trace checkers.
fn unchecked(plan: Plan, subject: &'static dyn Subject) -> RunRecord {
    run_with_checker(&RunSpec::new(subject, plan), ()).record
}

#[track_caller]
fn assert_passes(record: &RunRecord) {
    assert_eq!((record.verdict, &record.message), (Verdict::Pass, &None));
}

/// Runs `plan` without trace checkers. Returns the verdict, the check and the message.
fn verdict(plan: Plan, subject: &'static dyn Subject) -> (&'static str, String, String) {
    let record = unchecked(plan, subject);
    (
        record.verdict.name(),
        record.check.unwrap_or_default(),
        record.message.unwrap_or_default(),
    )
}
