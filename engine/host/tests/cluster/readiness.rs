//! A node reports that it is ready only if a quorum can count on it.

use std::io;
use std::sync::Arc;

use synod_host::Address;
use synod_host::net::{BoxFuture, Listener, Stream, Target, Tcp, Transport};

use crate::harness::{LocalCluster, add, eventually, name};

#[test]
fn a_restarted_node_is_ready_only_after_it_has_caught_up() {
    let (mut local, r3) = (LocalCluster::running(3), name("r3"));
    let client = local.client();
    eventually("r3 is ready", || local.status(r3).ready);
    local.hosts.remove(&r3);
    for _ in 0..200 {
        client.write(vec![0; 60_000]).wait().unwrap();
    }
    let missed = local.status(local.leader()).applied_index;
    local.start(r3);
    let started = std::time::Instant::now();
    while !local.status(r3).ready {
        assert!(started.elapsed().as_secs() < 60, "{:?}", local.status(r3));
    }
    assert!(local.status(r3).applied_index >= missed);
}

/// Accepts connections, but opens none.
struct InboundOnly(Tcp);

impl Transport for InboundOnly {
    fn listen<'a>(&'a self, address: &'a Address) -> BoxFuture<'a, io::Result<Box<dyn Listener>>> {
        self.0.listen(address)
    }

    fn connect<'a>(
        &'a self,
        _: &'a Address,
        _: Target,
    ) -> BoxFuture<'a, io::Result<Box<dyn Stream>>> {
        Box::pin(std::future::ready(Err(
            io::ErrorKind::ConnectionRefused.into()
        )))
    }
}

#[test]
fn a_node_whose_votes_cannot_reach_the_leader_is_not_ready() {
    let (mut local, r3) = (LocalCluster::running(3), name("r3"));
    // Without catching up, r3 could not follow a leader of a later cluster version.
    eventually("r3 has the last version", || {
        let status = local.status(r3);
        status.version == status.max_version
    });
    add(&local.client());
    local.admin().snapshot(&local.cluster.founders[2]).unwrap();
    local.hosts.remove(&r3);
    local.start_with(r3, |it| {
        it.transport = Arc::new(InboundOnly(Tcp::default()))
    });
    eventually("r3 hears a leader", || {
        let status = local.status(r3);
        assert!(!status.ready);
        status.not_ready_reason.as_deref() == Some("no connection to the leader")
    });
}
