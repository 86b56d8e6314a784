//! Tests of replica selections and of the targets that a plan draws from them.

use synod_adapter::ids::Node;

use super::{assert_contains, assert_reports, load_valid, reproduced, warnings};
use crate::fault::ReplicaTarget;
use crate::plan::draw::draw;
use crate::plan::{Expectation, Verb};

fn body(steps: &str) -> String {
    format!("[cluster]\nreplicas = 5\n[workload]\n{steps}")
}

/// Returns the target of each `pause` step in the plan of `seed`.
fn paused(text: &str, seed: u64) -> Vec<ReplicaTarget> {
    let plan = draw(&load_valid(text), seed);
    let pauses = plan.faults().filter(|fault| fault.kind() == "pause");
    pauses.map(|fault| fault.spec.get("replicas")).collect()
}

#[test]
fn plan_draws_random_selections_and_keeps_roles() {
    let text = body(
        "[[step]]\npause = \"minority\"\n[[step]]\npause = \"majority\"\n\
                   [[step]]\npause = \"core\"\n[[step]]\npause = \"follower\"\n",
    );
    let mut minorities = std::collections::BTreeSet::new();
    for seed in 0..20 {
        let targets = paused(&text, seed);
        let [
            ReplicaTarget::Nodes(few),
            ReplicaTarget::Nodes(most),
            ReplicaTarget::Nodes(core),
            ReplicaTarget::Follower,
        ] = targets.as_slice()
        else {
            panic!("{targets:?}");
        };
        assert_eq!((few.len(), most.len()), (2, 3));
        assert_eq!(*core, draw(&load_valid(&text), seed).heal.core);
        minorities.insert(few.clone());
    }
    assert!(
        minorities.len() > 3,
        "the minority must vary by seed: {minorities:?}"
    );
}

#[test]
fn selections_round_trip_through_a_reproducer() {
    let text = body(
        "[[step]]\nexpect = { operations = \"5..9\", within = \"2s\" }\n\
                   [[step]]\npause = \"follower\"\n[[step]]\n\
                   partition = { groups = [[\"follower\", \"c1\"], [\"leader\"]] }\n\
                   [[step]]\nexpect = { ready = \"core\" }\n\
                   [[step]]\nexpect = { lag = { replica = \"r3\", slots = \"20..all\" } }\n\
                   [[step]]\nexpect = { lag = { replica = \"r3\", slots = \"0..3\" }, for = \"1s\" }\n",
    );
    let plan = draw(&load_valid(&text), 3);
    let Verb::Expect {
        what: Expectation::Operations(count),
        ..
    } = plan.script[0].verb
    else {
        panic!("{:?}", plan.script[0]);
    };
    assert!((5..=9).contains(&count));
    assert_eq!(reproduced(&plan).script, plan.script);
    assert!(matches!(
        &plan.script[3].verb,
        Verb::Expect { what: Expectation::Ready(ReplicaTarget::Nodes(nodes)), .. } if nodes.len() == 3
    ));
    assert_eq!(Node(0).to_string(), "r1");
    assert!(plan.depends_on_storage());
}

#[test]
fn invalid_selections_and_conditions_are_reported() {
    for (step, parts) in [
        (
            "restart = \"minority\"",
            ["needs specific replicas", "\"core\""],
        ),
        (
            "bit-rot = \"minority\"",
            ["could exceed the fault budget", "or names"],
        ),
        (
            "disk-loss = \"core\"",
            ["could exceed the fault budget", "or names"],
        ),
        (
            "bit-rot = \"last-holder\"",
            [
                "warning: the fault budget protects `last-holder`",
                "budget = \"none\"",
            ],
        ),
        (
            "pause = \"last-holdr\"",
            [
                "did you mean `last-holder`?",
                "is not a selection of replicas",
            ],
        ),
        (
            "pause = \"folower\"",
            ["did you mean `follower`?", "\"minority\""],
        ),
        (
            "partition = { groups = [[\"minority\"], [\"r1\"]] }",
            ["`minority` cannot be a member", "follower"],
        ),
        (
            "expect = { operations = 401 }",
            ["waits for 401 operations", "invokes at most 400"],
        ),
        (
            "expect = { operations = 0 }",
            ["0 is out of bounds", "a step waits for 1 to"],
        ),
        (
            "expect = { lag = { replica = \"r6\", slots = \"20..all\" } }",
            ["there is no replica `r6`", "has r1 to r5"],
        ),
        (
            "expect = { lag = { replica = \"follower\", slots = \"20..all\" } }",
            ["`follower` is not the name of a replica", "r1 to r9"],
        ),
        (
            "expect = { lag = { replica = \"r3\", slots = 20 } }",
            [
                "`20` is not a range of slot counts",
                "write \"20..all\" for 20 or more",
            ],
        ),
        (
            "expect = { lag = { replica = \"r3\", slots = \"3..1\" } }",
            ["`3..1` is not a range of slot counts", "\"0..3\""],
        ),
        (
            "expect = { lag = { replica = \"r3\", slots = \"0..all\" } }",
            ["`0..all` slots is always true", "write \"20..all\""],
        ),
        (
            "expect = { lag = \"r3\" }",
            ["`lag` must be a table", "write lag = {"],
        ),
        (
            "expect = { lag = { replica = \"r3\" } }",
            ["the key `slots` is missing", "add `slots = ..`"],
        ),
        (
            "expect = { lagg = { replica = \"r3\", slots = \"0..3\" } }",
            ["unknown key `lagg`", "did you mean `lag`?"],
        ),
    ] {
        assert_reports(&body(&format!("[[step]]\n{step}\n")), &parts);
    }
    assert_contains(
        &warnings("[cluster]\nreplicas = 2\n[workload]\n[[step]]\npause = \"minority\"\n"),
        &["a cluster of 2 has no minority"],
    );
}
