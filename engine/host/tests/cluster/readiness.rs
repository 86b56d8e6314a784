//! A node reports that it is ready only if a quorum can count on it.

use std::io;
use std::sync::Arc;

use synod_host::Address;
use synod_host::net::{BoxFuture, Listener, Stream, Target, Tcp, Transport};
use tokio::sync::watch;

use crate::harness::{LocalCluster, add, eventually, name};

#[test]
fn a_restarted_node_is_ready_only_after_it_has_caught_up() {
    simulate!();
    let (mut local, r3) = (LocalCluster::running(3), name("r3"));
    let client = local.client();
    eventually("r3 is ready", || local.status(r3).ready);
    local.hosts.remove(&r3);
    for _ in 0..200 {
        client.write(vec![0; 60_000]).wait().unwrap();
    }
    let missed = local.status(local.leader()).applied_index;
    // A ready node may trail by a second, and the first frames that it gets can carry a commit
    // index from before its start. Only older writes are certain to be applied.
    std::thread::sleep(std::time::Duration::from_secs(1));
    local.start(r3);
    let started = std::time::Instant::now();
    while !local.status(r3).ready {
        assert!(started.elapsed().as_secs() < 60, "{:?}", local.status(r3));
    }
    let status = local.status(r3);
    assert!(status.applied_index >= missed, "{missed}: {status:?}");
}

/// Loses all outgoing connections once the sender of its channel is dropped.
struct Cuttable(Tcp, watch::Receiver<()>);

impl Transport for Cuttable {
    fn listen<'a>(&'a self, address: &'a Address) -> BoxFuture<'a, io::Result<Box<dyn Listener>>> {
        self.0.listen(address)
    }

    fn connect<'a>(
        &'a self,
        address: &'a Address,
        target: Target,
    ) -> BoxFuture<'a, io::Result<Box<dyn Stream>>> {
        Box::pin(async move {
            let mut socket = self.0.connect(address, target).await?;
            let ((near, mut far), mut cut) = (tokio::io::duplex(1 << 16), self.1.clone());
            tokio::spawn(async move {
                tokio::select! {
                    biased;
                    _ = cut.changed() => {}
                    _ = tokio::io::copy_bidirectional(&mut socket, &mut far) => {}
                }
            });
            Ok(Box::new(near) as Box<dyn Stream>)
        })
    }
}

#[test]
fn a_node_whose_votes_cannot_reach_the_leader_is_not_ready() {
    simulate!();
    let (mut local, r3) = (LocalCluster::formatted(3), name("r3"));
    let (link, cut) = watch::channel(());
    local.start(name("r1"));
    local.start(name("r2"));
    local.start_with(r3, |it| {
        it.transport = Arc::new(Cuttable(Tcp::default(), cut));
        it.options.policy.may_lead = false;
    });
    // Without catching up, r3 could not follow a leader of a later cluster version.
    eventually("r3 has the last version", || {
        let status = local.status(r3);
        status.version == status.max_version
    });
    add(&local.client());
    eventually("r3 is ready", || local.status(r3).ready);
    drop(link);
    eventually("r3 notices", || {
        let status = local.status(r3);
        !status.ready && status.not_ready_reason.as_deref() == Some("no connection to the leader")
    });
}
