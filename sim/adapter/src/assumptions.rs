//! The fault model: the assumptions that an engine makes about links, disks, clocks and quorums.
//!
//! Injected faults respect these assumptions, unless a run uses `--beyond-fault-model`.

use crate::ids::Node;
use crate::time::Span;

/// The guarantees of the links between replicas. Client links always carry datagrams.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub enum Links {
    /// No guarantees: a message may be lost, delayed, duplicated, corrupted or reordered.
    #[default]
    Datagrams,
    /// A message may be lost. Otherwise it arrives intact, once and in the order of sending.
    Fifo,
    /// Connections like those of TCP. While a session is open, every message arrives intact, once
    /// and in order.
    ///
    /// A session ends when either end crashes, a partition outlasts its timeout, a targeted fault
    /// drops or corrupts one of its messages, or the receiver's buffer is full. A suffix of the
    /// messages in flight is then lost, so the receiver never sees a gap.
    ///
    /// Each end gets [`Input::Connected`](crate::Input::Connected) and
    /// [`Input::Disconnected`](crate::Input::Disconnected). The latter may come late. Until then,
    /// the messages that this end sends are dropped, and those that its peer sent before crashing
    /// still arrive.
    Sessions,
}

/// The guarantees of a replica's disk after a power loss, a process crash or a failed operation.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Disks {
    /// The size in bytes of an atomic write, a multiple of 512.
    ///
    /// An aligned block of this size is written completely or not at all, and neighbouring data is
    /// unaffected. A change of the file's length is separate, and may be lost on its own. SQLite's
    /// `SQLITE_IOCAP_ATOMIC4K` and PostgreSQL's `full_page_writes = off` make this assumption.
    pub atomic: u32,
    /// Whether directory operations are journaled, as in ext4 and XFS.
    ///
    /// If so, a power loss undoes only a suffix of the directory operations. An fsync of a file
    /// also makes its name and all earlier directory operations durable, which fsync(2) does not
    /// promise. LevelDB depends on this ordering (Pillai et al., OSDI '14).
    pub journaled: bool,
}

impl Disks {
    /// The weakest assumption: 512-byte sectors are atomic, and there is no journal.
    pub const ANY: Self = Self {
        atomic: 512,
        journaled: false,
    };
}

impl Default for Disks {
    fn default() -> Self {
        Self::ANY
    }
}

/// The error bounds of the replicas' clocks.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Clocks {
    /// The maximum rate error of a clock, in parts per million of true time. Two clocks may drift
    /// apart at twice this rate.
    ///
    /// A clock with such a bound keeps running while its machine is suspended, like
    /// `CLOCK_BOOTTIME`. Leases need the bound (Ongaro's dissertation, 6.4.1; Chubby's master
    /// lease). With `None`, a clock may run up to 50% fast or slow, and stops during a suspension.
    pub drift: Option<u32>,
    /// The maximum difference between a wall clock and true time, from any cause. This is half of
    /// CockroachDB's `--max-offset`, which bounds the difference between two clocks. With `None`, a
    /// wall clock may show any time.
    pub wall: Option<Span>,
}

impl Clocks {
    /// The weakest assumption: the monotonic clock never goes backwards.
    pub const ANY: Self = Self {
        drift: None,
        wall: None,
    };
}

/// Returns all minimal majorities of a cluster with this many replicas.
#[must_use]
pub fn majorities(replicas: u8) -> Vec<Vec<Node>> {
    let least = u32::from(replicas) / 2 + 1;
    let members = |set: u16| {
        (0..replicas)
            .filter(move |node| set & 1 << node != 0)
            .map(Node)
            .collect()
    };
    (0..1u16 << replicas)
        .filter(|set| set.count_ones() == least)
        .map(members)
        .collect()
}

/// Returns the fewest replicas that must be added to `nodes` so that they contain one of `quorums`.
/// The result is empty if there are no quorums.
pub fn missing_for_quorum(quorums: &[Vec<Node>], nodes: &[Node]) -> Vec<Node> {
    let lacking = |quorum: &Vec<Node>| {
        let others = quorum.iter().filter(|node| !nodes.contains(node));
        others.copied().collect::<Vec<_>>()
    };
    let fewest = quorums.iter().map(lacking).min_by_key(Vec::len);
    fewest.unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn minimal_majorities() {
        assert_eq!(majorities(1), [[Node(0)]]);
        assert_eq!(
            majorities(3),
            [[Node(0), Node(1)], [Node(0), Node(2)], [Node(1), Node(2)]]
        );
        assert_eq!(majorities(4).len(), 4);
        assert_eq!(majorities(5).len(), 10);
    }
}
