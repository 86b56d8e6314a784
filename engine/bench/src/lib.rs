//! Single-threaded benchmarks of a three-replica cluster: its throughput, and the messages, bytes
//! and fsyncs per command.
//!
//! [`typed`] runs replicas that exchange unencoded messages. [`bytes`] runs complete nodes, with
//! encoded frames and in-memory files. Both use the closed-loop [`clients`]. There are no faults,
//! and the network and the disks have no latency.
//!
//! [`transfer`] measures the memory of snapshots of a large state, on real files.

pub mod bytes;
pub mod clients;
mod directory;
pub mod transfer;
pub mod typed;

use synod_engine::config::Config;
use synod_engine::ids::{ClusterId, NodeId};

/// The load that a benchmark applies.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Workload {
    /// The number of uncommitted slots that the leader keeps in flight.
    pub window: u64,
    /// The number of clients. Each has its own session.
    pub clients: u64,
    /// The number of outstanding commands per client, at most 256.
    pub depth: u64,
    /// The total number of commands.
    pub commands: u64,
}

impl Workload {
    /// Returns a saturating load: 64 clients with 16 outstanding commands each.
    pub const fn saturating(commands: u64) -> Self {
        Self {
            window: 100,
            clients: 64,
            depth: 16,
            commands,
        }
    }

    /// Returns the load of one client that waits for each reply, so each command takes one slot.
    pub const fn sequential(commands: u64) -> Self {
        Self {
            window: 1,
            clients: 1,
            depth: 1,
            commands,
        }
    }

    fn config(&self, node: NodeId) -> Config {
        Config {
            window: self.window,
            queue: usize::try_from(self.clients * self.depth)
                .expect("the queue length fits in a usize"),
            ..Config::new(ClusterId(1), node, NODES)
        }
    }
}

/// The work that a benchmark run performed. The counts are the same on every machine.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Counts {
    /// The number of completed commands.
    pub commands: u64,
    /// The number of messages between replicas.
    pub messages: u64,
    /// The bytes of all replica and client frames. Always 0 in [`typed`].
    pub bytes: u64,
    /// The number of fsyncs on all replicas.
    pub syncs: u64,
}

const NODES: u8 = 3;
