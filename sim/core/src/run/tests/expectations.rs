//! A script's expectations are a check like the others: they judge when they are asked to.

use synod_builtin::abd::Abd;
use synod_scenario::load::parse;
use synod_scenario::plan::draw::draw;

use crate::glossary::names;
use crate::run::*;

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

/// A run of this one step: by all checks, by what clients see, by expectations alone, and by another
/// check alone.
fn records(step: &str) -> [RunRecord; 4] {
    [
        (Checks::All, Jury::default()),
        (Checks::Client, Jury::default()),
        (Checks::All, Jury::only([EXPECTATION])),
        (Checks::All, Jury::only(["agreement"])),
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
fn an_unmet_expectation_fails_only_by_those_who_can_see_it() {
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
fn one_that_is_met_takes_as_long_whoever_judges_and_counts_where_it_is_judged() {
    for time in ["within", "for"] {
        let records = records(&format!(r#"expect = {{ leader = "any", {time} = "9s" }}"#));
        assert!(records.iter().all(|one| one.digest == records[0].digest));
        let judged = records.map(|record| record.checks.get(EXPECTATION).copied());
        assert_eq!(judged, [Some(1), None, Some(1), None]);
    }
}

#[test]
fn what_a_subject_does_not_show_is_not_judged() {
    let judged = |step| {
        let record = run_judged(&RunSpec::new(plan(step)), &Abd, ()).record;
        record.checks.get(EXPECTATION).copied()
    };
    let no_leader = judged(r#"expect = { no-leader = "all", for = "1s" }"#);
    let ready = judged(r#"expect = { ready = "all", within = "1s" }"#);
    assert_eq!((no_leader, ready), (None, Some(1)));
}
