//! Benchmarks [`Replica`]s that exchange unencoded messages. The log is only a counter.

use std::collections::VecDeque;

use synod_engine::effects::{Destination, Effects};
use synod_engine::ids::{ClientAddr, Lsn, NodeId};
use synod_engine::key_value::KeyValue;
use synod_engine::message::{Message, Request};
use synod_engine::recovered::Recovered;
use synod_engine::replica::Replica;
use synod_engine::time::{Mono, Now, Wall};

use crate::clients::Clients;
use crate::{Counts, NODES, Workload};

struct Host {
    replica: Replica<KeyValue, ()>,
    fx: Effects,
    appended: u64,
    synced: u64,
}

struct Cluster {
    hosts: Vec<Host>,
    now: Now,
    wire: VecDeque<(NodeId, NodeId, Message)>,
    requests: VecDeque<(ClientAddr, Request)>,
    clients: Clients,
    counts: Counts,
}

/// Elects the first replica and runs the workload to completion.
///
/// # Panics
/// If the cluster becomes idle before every command has a reply.
pub fn run(workload: &Workload) -> Counts {
    let clients = Clients::new(workload);
    let now = Now {
        mono: Mono(1),
        wall: Wall(0),
    };
    let host = |node| {
        let mut fx = Effects::default();
        let replica = Replica::new(
            workload.config(NodeId(node)),
            [node; 32],
            Recovered::default(),
            KeyValue::new(),
            (),
            now,
            &mut fx,
        );
        Host {
            replica,
            fx,
            appended: 0,
            synced: 0,
        }
    };
    let mut cluster = Cluster {
        hosts: (0..NODES).map(host).collect(),
        now,
        wire: VecDeque::new(),
        requests: VecDeque::new(),
        clients,
        counts: Counts::default(),
    };
    cluster.step(0, |replica, now, fx| replica.on_campaign(now, fx));
    cluster.run_until_idle();
    cluster.requests.extend(cluster.clients.register());
    cluster.run_until_idle();
    cluster.counts.commands = cluster.clients.answered();
    assert_eq!(
        cluster.counts.commands, workload.commands,
        "every command must get a reply"
    );
    cluster.counts
}

impl Cluster {
    /// Runs rounds until the cluster is idle. A round handles client requests, then messages, then
    /// one fsync per replica.
    fn run_until_idle(&mut self) {
        while !self.wire.is_empty() || !self.requests.is_empty() || self.has_pending_io() {
            for _ in 0..self.requests.len() {
                if let Some((from, request)) = self.requests.pop_front() {
                    self.step(0, |replica, now, fx| {
                        replica.on_request(now, from, request, fx)
                    });
                }
            }
            for _ in 0..self.wire.len() {
                if let Some((from, to, message)) = self.wire.pop_front() {
                    self.counts.messages += 1;
                    self.step(usize::from(to.0), |replica, now, fx| {
                        replica.on_message(now, from, message, fx)
                    });
                }
            }
            for node in 0..self.hosts.len() {
                let host = &mut self.hosts[node];
                if host.synced < host.appended {
                    host.synced = host.appended;
                    let lsn = Lsn(host.appended);
                    self.counts.syncs += 1;
                    self.step(node, |replica, now, fx| replica.on_durable(now, lsn, fx));
                }
            }
        }
    }

    fn has_pending_io(&self) -> bool {
        self.hosts.iter().any(|host| host.synced < host.appended)
    }

    fn step(
        &mut self,
        node: usize,
        act: impl FnOnce(&mut Replica<KeyValue, ()>, Now, &mut Effects),
    ) {
        let Host {
            replica,
            fx,
            appended,
            ..
        } = &mut self.hosts[node];
        act(replica, self.now, fx);
        // Promises are rare, so they become durable at once.
        while let Some(ballot) = fx.promise.take() {
            self.counts.syncs += 1;
            replica.on_promise_durable(self.now, ballot, fx);
        }
        if let Some(snapshot) = fx.snapshot.take() {
            self.counts.syncs += 1;
            replica.on_saved(self.now.mono, snapshot.below, fx);
        }
        assert_eq!(fx.halt, None, "a replica halted without a fault");
        *appended += fx.records.len() as u64;
        fx.records.clear();
        let from = NodeId(u8::try_from(node).expect("a node index fits in a u8"));
        for (to, message) in fx.sends.drain(..) {
            match to {
                Destination::One(to) => self.wire.push_back((from, to, message)),
                Destination::Peers => {
                    let peers = (0..NODES).map(NodeId).filter(|to| *to != from);
                    self.wire
                        .extend(peers.map(|to| (from, to, message.clone())));
                }
            }
        }
        for (to, reply) in fx.replies.drain(..) {
            self.clients.on_reply(to, &reply, |from, request| {
                self.requests.push_back((from, request))
            });
        }
    }
}
