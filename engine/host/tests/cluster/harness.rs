//! A local cluster that replicates a counter.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;

use synod_engine::ids::CommandPosition;
use synod_engine::state_machine::StateMachine;
use synod_engine::time::Span;
use synod_host::{
    Address, Admin, AdminSettings, Client, ClientSettings, Cluster, Host, HostBuilder, NodeName,
    NodeStatus,
};

pub use crate::platform::eventually;
use crate::platform::reserve_ports;

/// Each write adds 1 and returns the sum. A read returns the sum, padded to as many KiB as the read
/// has bytes.
#[derive(Clone, Default, Debug)]
pub struct Counter(pub u64);

impl StateMachine for Counter {
    fn apply(&mut self, _: CommandPosition, _: &[u8], result: &mut Vec<u8>) {
        self.0 += 1;
        result.extend(self.0.to_le_bytes());
    }

    fn read(&self, operation: &[u8], result: &mut Vec<u8>) {
        result.extend(self.0.to_le_bytes());
        result.extend(vec![0; operation.len() << 10]);
    }

    fn digest(&self) -> u64 {
        self.0
    }

    fn save(&self, _: u64, out: &mut Vec<u8>) -> bool {
        out.extend(self.0.to_le_bytes());
        false
    }

    fn load(bytes: &[u8]) -> Option<Self> {
        Some(Self(u64::from_le_bytes(bytes.try_into().ok()?)))
    }
}

pub fn name(text: &str) -> NodeName {
    text.parse().unwrap()
}

/// Returns a free port below the ephemeral range, so that no outgoing connection takes it while its
/// node restarts.
pub fn free_address() -> Address {
    SocketAddr::from(([127, 0, 0, 1], reserve_ports(20_000..30_000, 1))).into()
}

#[track_caller]
pub fn assert_refused<T>(result: Result<T, impl ToString>, words: &str) {
    let error = result.err().expect("the call fails").to_string();
    assert!(error.contains(words), "{error}");
}

pub fn add(client: &Client) -> u64 {
    number(&client.write([]).wait().unwrap().result)
}

pub fn sum(client: &Client) -> u64 {
    number(&client.read([]).wait().unwrap().result)
}

fn number(result: &[u8]) -> u64 {
    u64::from_le_bytes(*result.first_chunk().unwrap())
}

/// Runs `disturb` while `client` keeps 600 writes in flight. Every write must succeed, exactly once.
pub fn under_load(client: &Client, disturb: impl FnOnce()) {
    struct Finish<'a>(&'a AtomicBool);
    impl Drop for Finish<'_> {
        fn drop(&mut self) {
            self.0.store(true, Relaxed);
        }
    }
    let (before, is_done) = (sum(client), AtomicBool::new(false));
    let mut sums = std::thread::scope(|scope| {
        let load = scope.spawn(|| {
            let (mut sums, mut is_last) = (Vec::new(), false);
            while !is_last {
                is_last = is_done.load(Relaxed);
                let calls: Vec<_> = (0..600).map(|_| client.write([])).collect();
                sums.extend(
                    calls
                        .into_iter()
                        .map(|call| number(&call.wait().unwrap().result)),
                );
            }
            sums
        });
        let finish = Finish(&is_done);
        disturb();
        drop(finish);
        load.join().unwrap()
    });
    sums.sort_unstable();
    assert!(sums.into_iter().eq(before + 1..=sum(client)));
}

pub struct LocalCluster {
    pub hosts: BTreeMap<NodeName, Host>,
    pub cluster: Cluster,
    pub root: tempfile::TempDir,
}

impl LocalCluster {
    pub fn formatted(founders: usize) -> Self {
        let cluster = Cluster::generate((0..founders).map(|_| free_address())).unwrap();
        let local = Self {
            hosts: BTreeMap::new(),
            cluster,
            root: tempfile::tempdir().unwrap(),
        };
        for node in local.cluster.founder_names() {
            Host::format(local.dir(node), &local.cluster, node).unwrap();
        }
        local
    }

    pub fn running(founders: usize) -> Self {
        let mut local = Self::formatted(founders);
        local.start_founders();
        local
    }

    pub fn dir(&self, node: NodeName) -> PathBuf {
        self.root.path().join(node.to_string())
    }

    pub fn start_founders(&mut self) {
        for node in self.cluster.founder_names() {
            self.start(node);
        }
    }

    pub fn start(&mut self, node: NodeName) {
        self.start_with(node, |_| {});
    }

    /// Starts a node with small segments and frequent snapshots.
    pub fn start_with(&mut self, node: NodeName, change: impl FnOnce(&mut HostBuilder)) {
        let mut builder = HostBuilder::open(self.dir(node)).unwrap();
        let config = &mut builder.config;
        (
            config.segment_bytes,
            config.batch_bytes,
            config.snapshot_slots,
        ) = (1 << 18, 1 << 16, 64);
        change(&mut builder);
        self.hosts
            .insert(node, builder.start(Counter::default()).unwrap());
    }

    /// Formats and starts a new member.
    pub fn join(&mut self, node: NodeName, address: Address) -> Address {
        Host::format_new_member(self.dir(node), &self.cluster, node, address.clone()).unwrap();
        self.start(node);
        address
    }

    pub fn client_settings(&self) -> ClientSettings {
        let mut settings = ClientSettings::of(&self.cluster);
        settings.options.timeout = Span::from_millis(60_000);
        settings
    }

    pub fn client(&self) -> Client {
        Client::connect_blocking(self.client_settings()).unwrap()
    }

    pub fn admin(&self) -> Admin {
        Admin::new(AdminSettings::of(&self.cluster)).unwrap()
    }

    pub fn status(&self, node: NodeName) -> NodeStatus {
        let handle = self.hosts[&node].handle();
        handle.runtime().block_on(handle.status()).unwrap()
    }

    pub fn leader(&self) -> NodeName {
        let mut leader = None;
        eventually("a leader", || {
            leader = self
                .hosts
                .keys()
                .copied()
                .find(|node| self.status(*node).is_leader());
            leader.is_some()
        });
        leader.unwrap()
    }
}
