//! Tests that a script's expectations can be enabled and disabled like any other check.

use synod_builtin::abd::Abd;
use synod_scenario::load::parse;
use synod_scenario::plan::draw::draw;

use super::*;
use synod_core::known_names::names;

const HEAD: &str = r#"
format = 1
title = "t"
why = "w"
[workload]
operations = 20
[[step]]
after = "1s"
"#;

fn plan(step: &str) -> Plan {
    let scenario = parse("x", &format!("{HEAD}{step}"), &[], &names());
    draw(&scenario.unwrap_or_else(|error| panic!("{error}")), 1)
}

/// Runs `step` four times: with all checks, black-box checks, only `expectation`, and only
/// `agreement`.
fn records(step: &str) -> [RunRecord; 4] {
    [
        (Checks::All, CheckFilter::default()),
        (Checks::Client, CheckFilter::default()),
        (Checks::All, CheckFilter::only([EXPECTATION])),
        (Checks::All, CheckFilter::only(["agreement"])),
    ]
    .map(|(checks, jury)| {
        run(&RunSpec {
            checks,
            jury,
            ..RunSpec::new(plan(step))
        })
        .record
    })
}

#[test]
fn unmet_expectation_fails_only_if_it_is_enabled_and_observable() {
    let (fails, passes) = (Verdict::Expectation, Verdict::Pass);
    for (step, by_clients) in [
        (r#"expect = { no-leader = "all", for = "1s" }"#, passes),
        (r#"expect = { halted = "r1", within = "1s" }"#, passes),
        (
            r#"expect = { value = { key = "x", is = "1" }, within = "1s" }"#,
            fails,
        ),
        (
            r#"invoke = { client = "c1", op = "get", key = "x", expect = "timeout" }"#,
            fails,
        ),
    ] {
        let verdicts = records(step).map(|record| record.verdict);
        assert_eq!(verdicts, [fails, by_clients, fails, passes], "{step}");
    }
}

#[test]
fn met_expectation_keeps_the_digest_and_is_counted_only_if_checked() {
    for time in ["within", "for"] {
        let records = records(&format!(r#"expect = {{ leader = "any", {time} = "9s" }}"#));
        assert!(records.iter().all(|one| one.digest == records[0].digest));
        let judged = records.map(|record| record.checks.get(EXPECTATION).copied());
        assert_eq!(judged, [Some(1), None, Some(1), None]);
    }
}

#[test]
fn expectation_on_state_that_the_engine_hides_is_not_checked() {
    let judged = |step| {
        let record = run_with_checker(&RunSpec::new(plan(step)), &Abd, ()).record;
        record.checks.get(EXPECTATION).copied()
    };
    let no_leader = judged(r#"expect = { no-leader = "all", for = "1s" }"#);
    let ready = judged(r#"expect = { ready = "all", within = "1s" }"#);
    assert_eq!((no_leader, ready), (None, Some(1)));
}
