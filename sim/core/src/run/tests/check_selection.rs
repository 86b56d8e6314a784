//! Tests of the names of checks, and of disabling checks.

use super::broken_engine::{Broken, What};
use super::*;

#[test]
fn who_does_not_judge_ends_nothing() {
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
    let by = |names: &[&str], plan: Plan, subject: &'static dyn Subject| {
        let record = run_judged(
            &RunSpec {
                jury: Jury::only(names.iter().copied()),
                ..spec(plan)
            },
            subject,
            (),
        )
        .record;
        (record.verdict.name(), record.check.unwrap_or_default())
    };
    let stalls = |names: &[&str]| by(names, testing::plan(3), &Ping);
    assert_eq!(
        stalls(&["closing-audit"]),
        ("liveness", "closing-audit".to_owned())
    );
    assert_eq!(
        stalls(&["closing-audit", "progress"]),
        ("liveness", "progress".to_owned())
    );
    assert_eq!(stalls(&["agreement"]), ("pass", String::new()));
    let halts = |names: &[&str]| {
        by(
            names,
            testing::with(std::slice::from_ref(&kill)),
            &DISTRUSTS,
        )
    };
    assert_eq!(
        halts(&["unexplained-halt"]),
        ("safety", "unexplained-halt".to_owned())
    );
    assert_eq!(
        halts(&["progress"]),
        ("liveness", "progress".to_owned()),
        "a halt that nobody explains excuses no stall"
    );
    let quiet = run(&RunSpec {
        jury: Jury::only(["prefix"]),
        ..spec(testing::plan(3))
    })
    .record;
    assert_eq!((quiet.verdict.name(), quiet.audits), ("pass", 0));
}

#[test]
fn every_check_has_a_name_of_its_own() {
    let names: BTreeSet<&str> = checks().collect();
    assert_eq!(names.len(), checks().count());
    assert!(
        [
            "agreement",
            "contract",
            "last-quorum-audit",
            "linearizability",
            "progress"
        ]
        .iter()
        .all(|name| names.contains(name))
    );
    let visible: Vec<&str> = checks().filter(|name| is_client_visible(name)).collect();
    assert!(
        visible.contains(&"exactly-once")
            && !visible.contains(&"ghost")
            && !visible.contains(&"contract")
    );
}
