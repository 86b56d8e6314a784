//! Restarts, failovers and the cost of a write.

use synod_engine::ids::Slot;
use synod_engine::read::Freshness;
use synod_engine::time::Span;
use synod_host::{Call, CallError, Cause, Client, Exit};

use crate::harness::{LocalCluster, add, eventually, name, sum, under_load};

#[test]
fn writes_execute_exactly_once_while_leaders_and_the_whole_cluster_stop() {
    simulate!();
    let mut local = LocalCluster::running(3);
    let client = local.client();
    under_load(&client, || {
        for _ in 0..4 {
            let leader = local.leader();
            local.hosts.remove(&leader);
            sum(&client);
            local.start(leader);
        }
        local.hosts.clear();
        local.start_founders();
    });
}

#[test]
fn every_node_forwards_writes_and_serves_reads_at_a_position() {
    simulate!();
    let local = LocalCluster::running(3);
    for (count, host) in (1..).zip(local.hosts.values()) {
        let written = host.client().write([]).wait().unwrap();
        for reader in local.hosts.values() {
            let call = Call::ReplicaRead {
                operation: [].into(),
                freshness: Freshness::Any,
                min_applied: written.position,
            };
            assert_eq!(
                *reader.client().call(call).wait().unwrap().result,
                u64::to_le_bytes(count)
            );
        }
        assert!(written.position > Slot(0));
    }
}

#[test]
fn a_leader_that_shuts_down_hands_over_first() {
    simulate!();
    let mut local = LocalCluster::formatted(3);
    for node in local.cluster.founder_names() {
        // No election timeout expires during this test.
        local.start_with(node, |it| {
            (it.config.election_min, it.config.election_max) = (Span(1 << 40), Span(1 << 40))
        });
    }
    eventually("r1 leads at version 4", || {
        let status = local.admin().campaign(&local.cluster.founders[0]).unwrap();
        status.is_leader()
            && status.version == 4
            && status.members.iter().all(|it| it.lag == Some(0))
    });
    let leader = local.hosts.remove(&name("r1")).unwrap();
    assert_eq!(leader.shut_down().unwrap(), Exit::Stopped);
    assert_eq!(add(&local.client()), 1);
}

#[test]
fn without_a_quorum_an_unsent_write_fails_and_an_oversized_one_always_does() {
    simulate!();
    let mut local = LocalCluster::running(3);
    let too_large = local.client().write(vec![0; 1 << 17]).wait();
    assert_eq!(too_large, Err(CallError::Failed(Cause::TooLarge)));
    local.hosts.retain(|node, _| *node == name("r1"));
    let mut settings = local.client_settings();
    (settings.options.timeout, settings.max_pending) = (Span::from_millis(1000), 1);
    let client = Client::connect_blocking(settings).unwrap();
    let (first, second) = (client.write([]), client.write([]));
    assert_eq!(second.wait(), Err(CallError::Failed(Cause::Overloaded)));
    assert_eq!(first.wait(), Err(CallError::Failed(Cause::TimedOut)));
}

#[test]
fn a_lone_write_is_synced_on_a_quorum_and_concurrent_writes_share_their_syncs() {
    simulate!();
    let local = LocalCluster::running(3);
    let client = local.client();
    let syncs = || {
        local
            .hosts
            .keys()
            .map(|node| local.status(*node).counters.syncs)
            .sum::<u64>()
    };
    add(&client);
    let before = syncs();
    (0..50).for_each(|_| _ = add(&client));
    let sequential = syncs() - before;
    assert!(sequential >= 100, "{sequential}");

    let calls: Vec<_> = (0..10_000).map(|_| client.write([])).collect();
    calls.into_iter().for_each(|call| _ = call.wait().unwrap());
    let concurrent = syncs() - before - sequential;
    assert!(concurrent < 2000, "{concurrent}");
}
