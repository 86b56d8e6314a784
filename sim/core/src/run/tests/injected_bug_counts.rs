//! Tests of the counters that show whether an injected bug was triggered.

use super::*;

#[test]
fn what_a_bug_does_after_the_last_read_counts_if_the_run_fails_by_it() {
    let library = Library::open(None, &names()).expect("it is built in");
    let scenario = library.get("liveness/many-elections").expect("it is there");
    // In this seed the second snapshot is durable while the core catches up.
    let spec = RunSpec {
        bug: Some("log-cut-behind-newest".to_owned()),
        ..spec(draw(&scenario, 97_200_077))
    };
    let record = run(&spec).record;
    let (_, triggered) = record.bug.expect("one is planted");
    assert_eq!(record.verdict, Verdict::Safety);
    assert!(triggered > 0);
}

#[test]
fn what_a_bug_did_in_whoever_an_audit_leaves_out_counts() {
    for bug in ["promise-pair-unnamed", "torn-tail-not-truncated"] {
        let spec = RunSpec {
            bug: Some(bug.to_owned()),
            checks: Checks::Client,
            probe: ProbeLevel::BugsOnly,
            ..spec(testing::plan(3))
        };
        let record = run(&spec).record;
        assert_eq!(record.verdict, Verdict::Pass, "{bug}: {record:?}");
        assert!(record.audits > 0, "{bug}");
    }
}
