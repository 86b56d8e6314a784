//! Tests of the keys for membership changes and versions.

use synod_adapter::ids::Node;

use super::{assert_reports, load_valid, reproduced};
use crate::plan::draw::draw;

#[test]
fn invalid_members_and_versions_are_errors() {
    for (line, error) in [
        ("[cluster]\nvoters = []", "the list of replicas is empty"),
        ("[cluster]\nvoters = ['r4']", "there is no replica `r4`"),
        ("[cluster]\nversion = 0", "a version is 1 to 65,535"),
        (
            "[[step]]\nreconfigure = { force = true }",
            "needs one of `voters`",
        ),
        (
            "[[step]]\nreconfigure.voters = []",
            "the list of replicas is empty",
        ),
        (
            "[[step]]\nreconfigure.add = 'r4'",
            "there is no replica `r4`",
        ),
        (
            "[[step]]\nreconfigure = { voters = ['r1', 'r2'], learners = 'r2' }",
            "`r2` has two roles",
        ),
        (
            "[[step]]\nraise-version = 0",
            "the cluster version is out of range",
        ),
        (
            "[[step]]\nreformat = 'voters'",
            "could exceed the fault budget",
        ),
        (
            "[[step]]\nexpect.voters = 2",
            "`voters` needs specific replicas",
        ),
        (
            "[[step]]\nexpect = { version = 2, ready = 'all' }",
            "exactly one condition",
        ),
    ] {
        assert_reports(&format!("[workload]\n{line}\n"), &[error]);
    }
}

#[test]
fn every_key_survives_a_reproducer() {
    let scenario = load_valid(
        "[workload]
        [cluster]
        replicas = 5
        voters = ['r2', 'r1', 'r3']
        version = '1..2'
        [[step]]
        reconfigure = { voters = '1..all', learners = 2, force.pick = [false, true] }
        [[step]]
        reconfigure = { add = 'spares', remove = 'leader', learners = [], shut-down = true }
        [[step]]
        expect = { voters = ['r1'], learners = [], version = 2 }
        [[step]]
        partition = { groups = [['voters'], ['learners']], when.moment = 'change-applied' }
        [nemesis]
        every = '2s'
        fault = [
            { replace = 1 }, { reformat = 'r3' }, { upgrade = 'all' }, { rollback = 'leader' },
            { raise-version = 2 }, { transfer = 'follower' },
        ]
        ",
    );
    for seed in 0..20 {
        let plan = draw(&scenario, seed);
        assert_eq!(plan.cluster.founders(), [Node(0), Node(1), Node(2)]);
        assert_eq!(reproduced(&plan), plan);
    }
}
