//! Tests of the verdicts for halts, stalls and exhausted budgets.

use super::broken_engine::{Broken, What};
use super::scripts::scripted;
use super::*;

#[test]
fn a_halt_is_excused_by_damage_alone() {
    static DISTRUSTS: Broken = Broken {
        after: Span::from_millis(1200),
        what: What::Distrust,
    };
    let kill = (
        1000,
        500,
        Fault::Kill {
            who: Who::All,
            boundary: Boundary::Now,
        },
    );
    let rot = (
        900,
        0,
        Fault::BitRot {
            who: Who::All,
            spots: Spots::anywhere(200),
        },
    );
    let found = verdict(testing::with(std::slice::from_ref(&kill)), &DISTRUSTS);
    assert_eq!((found.0, &*found.1), ("safety", "unexplained-halt"));
    let found = verdict(testing::with(&[rot, kill]), &DISTRUSTS);
    assert_eq!((found.0, &*found.1), ("excused", "progress"), "{}", found.2);
    assert!(found.2.contains("of 2 clients had a write answered"));
}

#[test]
fn a_process_that_stops_the_clock_is_a_stall() {
    static SPINS: Broken = Broken {
        after: Span::from_millis(0),
        what: What::Spin,
    };
    let record = run_judged(&spec(testing::plan(3)), &SPINS, ()).record;
    assert_eq!(record.verdict, Verdict::Liveness);
    assert_eq!(record.check.as_deref(), Some("progress"));
    assert!(record.events < 1_000_000, "{}", record.events);
    let said = record.message.unwrap_or_default();
    assert!(
        said.contains("for 500000 events: r1 asks to be woken at 0"),
        "{said}"
    );
    // No damage explains it, and where progress is no matter it is no long run either.
    let mut plan = testing::plan(3);
    plan.budget = DamageBudget::None;
    assert_eq!(verdict(plan, &SPINS).0, "liveness");
    let unjudged = RunSpec {
        jury: Jury::only(["agreement"]),
        ..spec(testing::plan(3))
    };
    let record = run_judged(&unjudged, &SPINS, ()).record;
    assert_eq!(record.verdict, Verdict::Inconclusive);
    let said = record.message.unwrap_or_default();
    assert!(said.contains("r1 asks to be woken"), "{said}");
}

#[test]
fn a_replica_that_halts_without_a_reason_fails_at_that_moment() {
    static QUITS: Broken = Broken {
        after: Span::from_millis(1200),
        what: What::Quit,
    };
    // The kill would start it again, and the run would end well, if nobody minded the halt.
    let kill = (
        1500,
        500,
        Fault::Kill {
            who: Who::All,
            boundary: Boundary::Now,
        },
    );
    let record = run_judged(&spec(testing::with(&[kill])), &QUITS, ()).record;
    assert_eq!(record.verdict, Verdict::Safety);
    assert_eq!(record.check.as_deref(), Some("unexplained-halt"));
    assert!(record.virtual_seconds < 1.5, "{}", record.virtual_seconds);
    // A disk that failed in the same boot is a reason, until the next boot.
    let fails = (
        1,
        1400,
        Fault::SyncFailure {
            who: Who::All,
            ppm: 1_000_000,
        },
    );
    let record = run_judged(&spec(testing::with(&[fails])), &QUITS, ()).record;
    assert_eq!(record.check.as_deref(), Some("unexplained-halt"));
    assert!(record.virtual_seconds > 1.4, "{}", record.virtual_seconds);
}

#[test]
fn silence_is_a_stall_and_a_budget_that_runs_out_is_neither() {
    let found = verdict(testing::plan(3), &Ping);
    assert_eq!((found.0, &*found.1), ("liveness", "progress"));
    assert_eq!(
        found.2,
        "0 of 2 clients had a write answered within 5s; 4 requests that were under way at the heal \
         have no answer; r1 has not recovered; r2 has not recovered; r3 has not recovered"
    );
    let mut plan = testing::plan(3);
    plan.budget = DamageBudget::None;
    assert_eq!(verdict(plan, &Ping).1, "progress", "nothing is damaged");
    let mut plan = testing::plan(3);
    plan.end.events = 500;
    assert_eq!(verdict(plan, &PrimaryCopy).0, "inconclusive");
    let mut plan = scripted(vec![Verb::Sleep(Span::from_secs(100))]);
    plan.end.time = plan.heal.at;
    assert_eq!(verdict(plan, &PrimaryCopy).0, "inconclusive");
}
