//! State machines that are slow, meet an I/O error, or have had a bug.

use std::time::Duration;

use synod_engine::time::Span;
use synod_host::{NodeName, offline};

use crate::harness::{LocalCluster, add, eventually, name, sum};
use crate::machine::Build;

fn correct() -> Build {
    Build::of(1..=1)
}

/// Starts a cluster whose election timeouts a busy test machine does not reach. Returns it with its
/// leader and that node's build.
fn settled() -> (LocalCluster, NodeName, Build) {
    let (mut local, builds) = (LocalCluster::formatted(3), [(); 3].map(|()| correct()));
    for (node, build) in local.cluster.founder_names().zip(builds.clone()) {
        let started = local.install_with(node, build, |builder| {
            builder.config.election_min = Span::from_millis(600);
            builder.config.election_max = Span::from_millis(800);
            builder.machine_timeout = Duration::from_millis(2700);
        });
        started.unwrap();
    }
    local.admin().raise_version().unwrap();
    let leader = local.leader();
    (local, leader, builds[usize::from(leader.0.0)].clone())
}

#[test]
fn a_leader_survives_slow_operations_but_not_an_endless_one() {
    simulate!();
    let (local, leader, build) = settled();
    let (client, ballot) = (local.client(), local.status(leader).ballot);
    // Together they exceed the timeout.
    for call in [client.write([0; 20]), client.write([0; 20])] {
        call.wait().unwrap();
    }
    // This one exceeds it alone, but reports its progress.
    client.write([1; 40]).wait().unwrap();
    assert_eq!(add(&client), 4);
    assert_eq!(local.status(local.leader()).ballot, ballot);

    let build = build.with("hang");
    assert_eq!(add(&client), 5);
    let mut others = local.hosts.keys().filter(|it| **it != leader);
    assert!(others.any(|it| local.status(*it).is_leader()));
    build.with("");
}

#[test]
fn an_io_error_halts_only_its_node_and_no_client_sees_its_result() {
    simulate!();
    for method in ["apply", "read", "save", "commit"] {
        let (mut local, leader, build) = settled();
        let client = local.client();
        build.with(method);
        for call in [client.write([]), client.write([])] {
            assert_ne!(call.wait().unwrap().result[0], 0);
        }
        assert_eq!(sum(&client), 2);
        local.snapshot(leader, 0);
        let reason = local.halt_of(leader);
        assert!(
            reason.contains(&format!("I/O error: {method} has failed")),
            "{reason}"
        );
        assert_eq!(add(&client), 3);

        local.install(leader, correct()).unwrap();
        eventually("the node leads again", || {
            local.admin().transfer_leadership(Some(leader)).is_ok()
        });
        assert_eq!(sum(&client), 3);
        assert!(local.snapshot(leader, 60));
        let error = local.install(leader, correct().with("load")).unwrap_err();
        assert!(error.to_string().contains("load has failed"), "{error}");
    }
}

#[test]
fn a_fixed_build_starts_after_a_wrong_digest() {
    simulate!();
    let (mut local, node) = (LocalCluster::of_builds(3, correct), name("r1"));
    local.install(node, correct().with("wrong digest")).unwrap();
    add(&local.client());
    eventually("the node halts", || !local.snapshot(node, 1));
    assert!(local.halt_of(node).contains("Recovering from a bug"));
    assert!(local.install(node, correct()).is_err());
    assert!(offline::clear_halt(&local.dir(node)).unwrap());
    local.install(node, correct()).unwrap();
    local.hosts.remove(&name("r2"));
    assert_eq!(add(&local.client()), 2);
}

#[test]
fn a_wrong_snapshot_is_discarded_only_if_the_log_can_replace_it() {
    simulate!();
    let (node, wrong) = (name("r1"), "wrong snapshot");
    for (faults, is_recoverable) in [
        (&[wrong][..], true),
        (&["", "", wrong], true),
        (&[wrong; 3], false),
    ] {
        let build = correct();
        let mut local = LocalCluster::of_builds(1, || build.clone());
        // Otherwise the automatic raise can add a slot during a snapshot.
        local.admin().raise_version().unwrap();
        let client = local.client();
        for fault in faults {
            // More than a segment, so that compaction removes one.
            (0..100).for_each(|_| _ = add(&client));
            build.clone().with(fault);
            assert!(local.snapshot(node, 60));
        }
        let count = add(&client);
        assert!(local.install(node, correct()).is_err());
        let discarded = offline::discard_snapshots(&local.dir(node), correct);
        assert_eq!(discarded.is_ok(), is_recoverable, "{discarded:?}");
        if is_recoverable {
            local.install(node, correct()).unwrap();
            assert_eq!(sum(&client), count);
        }
    }
}
