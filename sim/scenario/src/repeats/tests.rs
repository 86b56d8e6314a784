//! Tests that repeated steps give the plans of their pasted copies.

use std::collections::BTreeSet;

use crate::load::parse;
use crate::plan::Plan;
use crate::plan::draw::draw;
use crate::test_names::names;

fn text(script: &str) -> String {
    format!("format = 1\ntitle = 't'\nwhy = 'w'\nheal.at = '9s'\nworkload.operations = 9\n{script}")
}

fn plan(script: &str, seed: u64) -> Plan {
    let scenario = parse("t", &text(script), &[], &names()).unwrap_or_else(|it| panic!("{it}"));
    draw(&scenario, seed).without_lines()
}

#[test]
fn a_repeated_step_equals_its_pasted_copies() {
    let step = |time| format!("[[step]]\n{time}\nhold = '3ms'\nkill = 'r1'\n");
    let pasted = ["at = '1s'", "after = '6ms'", "after = '6ms'"].map(step);
    let repeated = step("repeat = 3\nat = '1s'\nafter = '6ms'");
    assert_eq!(plan(&repeated, 0), plan(&pasted.concat(), 0));
}

#[test]
fn a_group_goes_through_the_replicas_in_the_written_order() {
    let turn = |it| {
        format!(
            "[[step]]\nafter = '1ms'\npartition = {{ groups = [['{it}'], ['r2']] }}\n\
             [[step]]\nrepeat = 2\nexpect.ready = '{it}'\n"
        )
    };
    let group = "[[step]]\nrepeat = 2\neach = ['r3', 'r1']\nafter = '1ms'\n\
        [[step.steps]]\npartition = { groups = [['each'], ['r2']] }\n\
        [[step.steps]]\nrepeat = 2\nexpect.ready = 'each'\n";
    let pasted = ["r3", "r1", "r3", "r1"].map(turn).concat();
    assert_eq!(plan(group, 0), plan(&pasted, 0));
}

#[test]
fn the_turns_follow_the_drawn_cluster_and_the_drawn_count() {
    let script =
        "cluster.replicas = '2..5'\n[[step]]\nrepeat = '1..3'\neach = 'all'\nkill = 'each'";
    let rounds = (0..60).map(|seed| {
        let plan = plan(script, seed);
        let replicas = usize::from(plan.cluster.replicas);
        assert_eq!(plan.script.len() % replicas, 0);
        (replicas, plan.script.len() / replicas)
    });
    let all = (2..=5).flat_map(|replicas| (1..=3).map(move |rounds| (replicas, rounds)));
    assert_eq!(BTreeSet::from_iter(rounds), BTreeSet::from_iter(all));
}

#[test]
fn each_mistake_is_reported_once() {
    for (step, expected) in [
        ("repeat = 0\nkill = 'r1'", "`repeat` is out of range"),
        ("repeat = 9\nkil = 'r1'", "`kil`"),
        ("repeat = 9\nkill = 'r4'", "there is no replica `r4`"),
        ("each = ['r4']\nkill = 'each'", "there is no replica `r4`"),
        ("each = 'leader'\nkill = 'each'", "`each` needs"),
        ("repeat = 2\nnumber = 4\nkill = 'r1'", "one `number`"),
        (
            "repeat = 2\nsteps = [{ at = '1s', kill = 'r1' }]",
            "one `at`",
        ),
        ("repeat = 2\nhold = '1s'\nkill = 'r1'", "start at once"),
        (
            "each = 'all'\nsteps = [{ hold = '1s', stop = 'each' }]",
            "start at once",
        ),
        ("steps = []", "at least one step"),
        (
            "hold = '1s'\nsteps = [{ kill = 'r1' }]",
            "cannot have `hold`",
        ),
        (
            "at = '1s'\nsteps = [{ after = '1s', kill = 'r1' }]",
            "both have a start",
        ),
        (
            "repeat = 999\nsteps = [{ repeat = 999, kill = 'r1' }]",
            "998001 steps",
        ),
    ] {
        let error = parse("t", &text(&format!("[[step]]\n{step}")), &[], &names());
        let error = error.expect_err(step).to_string();
        let titles = Vec::from_iter(error.lines().filter(|it| it.starts_with("error")));
        assert!(
            matches!(titles[..], [it] if it.contains(expected)),
            "{error}"
        );
    }
}
