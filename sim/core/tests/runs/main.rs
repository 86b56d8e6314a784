//! Tests that execute whole runs, and the helpers that they share.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;
use std::sync::Arc;

use synod_adapter::fact::Fact;
use synod_adapter::ids::{Client, FaultNumber, Node};
use synod_adapter::process::{ClientCodec, Input, Now, Output, Process};
use synod_adapter::time::{Instant, Span};
use synod_builtin::paxos::Synod;
use synod_builtin::primary_copy::PrimaryCopy;
use synod_check::checkers::registry::Violation;
use synod_check::trace::event::{Event, InFlightReply, Outcome, Stamp};
use synod_check::trace::observer::Observer;
use synod_check::verdict::FinalCheck;
use synod_linearizability::history::operation::{Action, Call, Return, Text};
use synod_port::files::FileName;
use synod_scenario::fault::{
    CrashTiming, Fault, FaultBudget, NonCoreFault, Partition, PartitionShape, ReplicaTarget,
    SectorSelection, Side,
};
use synod_scenario::library::Library;
use synod_scenario::plan::draw::draw;
use synod_scenario::plan::{
    Expectation, ExpectedOutcome, HealScope, OperationMix, Step as PlanStep, Verb, When,
};

use super::*;
use crate::known_names::names;
use crate::ping::Ping;
use crate::world::clock::EPOCH;
use crate::world::quorum_audit::describe_survivors;
use crate::world::testing;

mod audits;
mod background_faults;
mod beyond_fault_budget;
mod broken_engine;
mod chained_catch_up;
mod check_coverage;
mod check_selection;
mod commands_and_effects;
mod declared_assumptions;
mod determinism;
mod expectations;
mod failure_precedence;
mod forks_and_branches;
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
mod replica_lag;
mod script_order;
mod scripts;
mod state_size;
mod stream_independence;
mod stuck_replicas;
mod targeted_faults;

fn spec(plan: Plan) -> RunSpec {
    RunSpec::new(plan)
}

/// Returns the plan of a scenario with these keys.
fn plan_from(keys: &str) -> Plan {
    let text = format!("format = 1\ntitle = 't'\nwhy = 'w'\n{keys}");
    draw(
        &synod_scenario::load::parse("x", &text, &[], &names()).unwrap(),
        1,
    )
}

/// Runs `plan` without trace checkers. Returns the verdict, the check and the message.
fn verdict(plan: Plan, subject: &'static dyn Subject) -> (&'static str, String, String) {
    let record = run_with_checker(&spec(plan), subject, ()).record;
    (
        record.verdict.name(),
        record.check.unwrap_or_default(),
        synod_reports::fingerprint::untagged(&record.message.unwrap_or_default()),
    )
}
