//! Tests of the verdicts for halts, stalls and exhausted budgets.

use super::broken_engine::{Defect, broken};
use super::scripts::scripted;
use super::*;

#[test]
fn halt_on_corruption_is_excused_only_by_injected_corruption() {
    let reports_corruption = broken(Span::from_millis(1200), Defect::HaltOnCorruption);
    let kill = (1000, 500, Fault::on("kill", ReplicaTarget::All));
    let rot = (
        900,
        0,
        Fault::on("bit-rot", ReplicaTarget::All).with("sectors", 200),
    );
    let found = verdict(
        testing::with(std::slice::from_ref(&kill)),
        reports_corruption,
    );
    assert_eq!((found.0, &*found.1), ("safety", "unexplained-halt"));
    let found = verdict(testing::with(&[rot, kill]), reports_corruption);
    assert_eq!((found.0, &*found.1), ("excused", "progress"), "{}", found.2);
    assert!(found.2.contains("of 2 clients completed a write"));
}

#[test]
fn a_process_that_stops_the_clock_is_a_stall() {
    let spins = broken(Span::from_millis(0), Defect::Spin);
    let record = unchecked(testing::plan(3), spins);
    assert_eq!(record.verdict, Verdict::Liveness);
    assert_eq!(record.check.as_deref(), Some("progress"));
    assert!(record.events < 1_000_000, "{}", record.events);
    let message = record.message.unwrap_or_default();
    assert!(
        message.contains("for 500000 events: r1 keeps setting its deadline to 0"),
        "{message}"
    );
    // Having no corruption budget is no excuse. Without the progress check, the run is inconclusive.
    let mut plan = testing::plan(3);
    plan.budget = FaultBudget::None;
    assert_eq!(verdict(plan, spins).0, "liveness");
    let unavailable_checks = RunSpec {
        check_filter: CheckFilter::only(["agreement"]),
        ..spec(testing::plan(3))
    };
    let record = run_with_checker(&unavailable_checks.with_subject(spins), ()).record;
    assert_eq!(record.verdict, Verdict::Inconclusive);
    let message = record.message.unwrap_or_default();
    assert!(
        message.contains("r1 keeps setting its deadline"),
        "{message}"
    );
}

#[test]
fn unexplained_halt_fails_the_run_at_once() {
    let halts = broken(Span::from_millis(1200), Defect::Halt);
    // If the halt were ignored, the kill would restart the replica and the run would pass.
    let kill = (1500, 500, Fault::on("kill", ReplicaTarget::All));
    let record = unchecked(testing::with(&[kill]), halts);
    assert_eq!(record.verdict, Verdict::Safety);
    assert_eq!(record.check.as_deref(), Some("unexplained-halt"));
    assert!(record.virtual_seconds < 1.5, "{}", record.virtual_seconds);
    // A disk error explains a halt only until the next process start.
    let fails = (
        1,
        1400,
        Fault::on("sync-failure", ReplicaTarget::All).with("rate", 1_000_000),
    );
    let record = unchecked(testing::with(&[fails]), halts);
    assert_eq!(record.check.as_deref(), Some("unexplained-halt"));
    assert!(record.virtual_seconds > 1.4, "{}", record.virtual_seconds);
}

#[test]
fn silence_is_a_stall_and_an_exhausted_budget_is_inconclusive() {
    let found = verdict(testing::plan(3), &Ping);
    assert_eq!((found.0, &*found.1), ("liveness", "progress"));
    assert_eq!(
        found.2,
        "the cluster did not recover within 5s of the heal: 0 of 2 clients completed a write; \
         4 requests that were in flight at the heal got no reply; r1 has not recovered; \
         r2 has not recovered; r3 has not recovered"
    );
    let mut plan = testing::plan(3);
    plan.budget = FaultBudget::None;
    assert_eq!(verdict(plan, &Ping).1, "progress", "no disk is corrupted");
    let mut plan = testing::plan(3);
    plan.end.events = 500;
    assert_eq!(verdict(plan, &PrimaryCopy).0, "inconclusive");
    let mut plan = scripted(vec![Verb::Sleep(Span::from_secs(100))]);
    plan.end.time = plan.heal.at;
    assert_eq!(verdict(plan, &PrimaryCopy).0, "inconclusive");
}
