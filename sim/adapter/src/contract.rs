//! What a subject assumes of its surroundings, beyond the port: faults stay inside of it, unless a
//! run is asked to go beyond.

use crate::ids::Node;
use crate::time::Span;

/// What a link from one replica to another keeps. Links of clients are datagrams for everybody.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub enum Links {
    /// Nothing: a message may be lost, come late, twice, damaged, and after later ones.
    #[default]
    Datagrams,
    /// What comes is whole, comes once, and after what was sent before it. It may not come at all.
    Fifo,
    /// As a connection of TCP: while a session is open all that is sent comes, whole, once and in
    /// order. A session ends by a death of either end, by a partition that outlasts it, by a
    /// message that a fault loses or damages, or because the receiver's buffers are full; what was
    /// under way is lost then, the end of it without a gap. Each end is told of beginnings and
    /// ends, of an end perhaps late: until then what it sends goes nowhere, and what the other had
    /// sent before it died still comes.
    Sessions,
}

/// What the disk of a replica keeps when its power or its process is gone, or an operation fails.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Disks {
    /// Bytes that are written whole or not at all, where they begin at a multiple of as many; what is
    /// beside a write stays as it is. A multiple of 512, which every disk writes so. SQLite is told of it
    /// by `SQLITE_IOCAP_ATOMIC4K` and its like, and `full_page_writes = off` of PostgreSQL rests on it.
    /// A file's new length is another matter, and may be lost alone.
    pub atomic: u32,
    /// Names are changed through a journal, as ext4 and XFS do it: a power loss undoes the latest changes
    /// alone, and a sync of a file makes its name durable, with all that was done to names before.
    /// fsync(2) does not promise that. LevelDB needs the order (Pillai et al., OSDI '14).
    pub journaled: bool,
}

impl Disks {
    /// What every disk keeps.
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

/// What the clocks of replicas keep.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Clocks {
    /// The most by which a clock runs fast or slow, in parts per million of true time: of two, one gains
    /// twice as much on the other at most. Such clocks go on while the machine is suspended, as
    /// `CLOCK_BOOTTIME` does. Leases rest on it (Ongaro's dissertation, 6.4.1), as that of
    /// Chubby's master. None: a clock may run half as fast again, or stand still.
    pub drift: Option<u32>,
    /// The most by which a wall clock is wrong, whatever makes it so: half of CockroachDB's
    /// `--max-offset`, which is between two. None: it may show any time.
    pub wall: Option<Span>,
}

impl Clocks {
    /// What every clock keeps: the monotonic one never goes back.
    pub const ANY: Self = Self {
        drift: None,
        wall: None,
    };
}

/// All majorities of the least size among so many replicas.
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

/// The fewest replicas that these lack for one of the quorums to be among them; nobody where there are no quorums.
pub fn short_of(quorums: &[Vec<Node>], nodes: &[Node]) -> Vec<Node> {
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
