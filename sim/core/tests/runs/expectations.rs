//! Tests that a script's expectations can be enabled and disabled like any other check.

use synod_builtin::abd::Abd;

use super::*;

const HEAD: &str = r#"
[workload]
operations = 20
[[step]]
after = "1s"
"#;

fn plan(step: &str) -> Plan {
    plan_from(&format!("{HEAD}{step}"))
}

/// Runs `step` four times: with all checks, black-box checks, only `expectation`, and only
/// `agreement`.
fn records(step: &str) -> [RunRecord; 4] {
    [
        (CheckScope::All, CheckFilter::default()),
        (CheckScope::Client, CheckFilter::default()),
        (CheckScope::All, CheckFilter::only([EXPECTATION])),
        (CheckScope::All, CheckFilter::only(["agreement"])),
    ]
    .map(|(checks, check_filter)| {
        run(&RunSpec {
            checks,
            check_filter,
            ..RunSpec::new(&Synod, plan(step))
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
        let checked = records.map(|record| record.checks.get(EXPECTATION).copied());
        assert_eq!(checked, [Some(1), None, Some(1), None]);
    }
}

#[test]
fn expectation_on_state_that_the_engine_hides_is_not_checked() {
    let checked = |step| {
        let record = unchecked(plan(step), &Abd);
        record.checks.get(EXPECTATION).copied()
    };
    let no_leader = checked(r#"expect = { no-leader = "all", for = "1s" }"#);
    let ready = checked(r#"expect = { ready = "all", within = "1s" }"#);
    assert_eq!((no_leader, ready), (None, Some(1)));
}

/// Returns the failure of a run whose `steps` follow an election.
fn failure_of(steps: &str) -> Option<String> {
    let steps = steps
        .lines()
        .map(|step| format!("[[step]]\n{}\n", step.replace(" & ", "\n")));
    let script = format!(
        "expect.leader = 'any'\n{}[heal]\nat = '9s'",
        String::from_iter(steps)
    );
    run(&RunSpec::new(&Synod, plan(&script))).record.message
}

#[test]
fn condition_with_for_fails_on_any_lapse() {
    let apart = "partition.groups = [['r1'], ['r2'], ['r3']] & hold = '600ms'";
    let put = "invoke = { client = 'c1', op = 'put', key = 'x', value = '1' }";
    let value = "value = { key = 'x', is = '1' }";
    for (before, condition, why) in [
        ("transfer = 'follower'", "leader = 'leader'", "as leader"),
        ("transfer = 'follower'", "leader = 'any'", "as leader"),
        (
            "partition = 'isolate-leader'",
            "leader = 'any'",
            "as leader",
        ),
        (apart, "leader = 'any'", "no longer acts as leader"),
        (
            "pause = 'leader' & hold = '5ms'",
            "leader = 'any'",
            "is paused",
        ),
        (
            "transfer = 'follower'",
            "no-leader = 'follower'",
            "acted as leader",
        ),
        (
            "reconfigure.voters = ['r1', 'r2']",
            "voters = 'voters'",
            "the voters differ",
        ),
    ] {
        let expect = format!("expect = {{ {condition}, for = '3s' }}");
        assert_eq!(failure_of(&expect), None, "{condition}");
        let failure = failure_of(&format!("{before}\n{expect}"));
        assert!(
            failure.as_ref().is_some_and(|it| it.contains(why)),
            "{before}, {condition}: {failure:?}"
        );
    }
    let expect = format!("expect = {{ {value}, for = '3s' }}");
    assert_eq!(failure_of(&format!("{put}\n{expect}")), None);
    let brief = format!("{put}\nexpect = {{ {value}, for = '1us' }}");
    assert_eq!(failure_of(&brief), None);
    let lost = "kill = { replicas = 'leader', when = { sends = 'heartbeat', nth = 20 } }\n\
                kill = 'follower'";
    let failure = failure_of(&format!("{put}\n{lost}\n{expect}")).unwrap();
    assert!(
        failure.contains("the last read was not answered"),
        "{failure}"
    );
}
