//! Tests of the names of checks, and of disabling checks.

use super::broken_engine::{Defect, broken};
use super::*;

#[test]
fn disabled_check_does_not_end_the_run() {
    let reports_corruption = broken(Span::from_millis(1200), Defect::HaltOnCorruption);
    let kill = (1000, 500, Fault::on("kill", ReplicaTarget::All));
    let by = |names: &[&str], plan: Plan, subject: &'static dyn Subject| {
        let spec = RunSpec {
            check_filter: CheckFilter::only(names.iter().copied()),
            ..RunSpec::new(subject, plan)
        };
        let record = run_with_checker(&spec, ()).record;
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
            reports_corruption,
        )
    };
    assert_eq!(
        halts(&["unexplained-halt"]),
        ("safety", "unexplained-halt".to_owned())
    );
    assert_eq!(
        halts(&["progress"]),
        ("liveness", "progress".to_owned()),
        "an unexplained halt must not excuse a stall"
    );
    let quiet = run(&RunSpec {
        check_filter: CheckFilter::only(["prefix"]),
        ..spec(testing::plan(3))
    })
    .record;
    assert_eq!((quiet.verdict.name(), quiet.audits), ("pass", 0));
}

#[test]
fn check_names_are_unique_and_classified() {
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
