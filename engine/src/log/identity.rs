//! The identity in every file header: the node that owns the file, and the settings that determine
//! how the log is interpreted.

use crate::config::{Config, SEMANTICS_VERSION};
use crate::ids::{ClusterId, NodeId};
use crate::io::Halt;
use crate::log::sector::u64_at;

/// The properties of a node that must stay the same for the lifetime of its files.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct Identity {
    pub cluster: ClusterId,
    pub node: NodeId,
    /// The number of founders, which determines the quorums until the membership changes.
    pub nodes: u8,
    /// The session limit, which determines evictions and so which logged commands execute.
    pub sessions: u32,
    /// The version of the log's semantics. See [`SEMANTICS_VERSION`].
    pub semantics_version: u16,
}

impl Identity {
    /// An arbitrary identity for tests.
    #[cfg(test)]
    pub(crate) const EXAMPLE: Self = Self {
        cluster: ClusterId(1),
        node: NodeId(2),
        nodes: 3,
        sessions: 256,
        semantics_version: SEMANTICS_VERSION,
    };

    /// The identity in the placeholder for a lost header. It matches no node.
    pub(crate) const UNKNOWN: Self = Self {
        cluster: ClusterId(0),
        node: NodeId(0),
        nodes: 0,
        sessions: 0,
        semantics_version: SEMANTICS_VERSION,
    };

    /// The byte offset of the identity in the first sector of a file.
    const OFFSET: usize = 56;

    pub(crate) fn of(config: &Config) -> Self {
        Self {
            cluster: config.cluster,
            node: config.node,
            nodes: config.nodes,
            sessions: config.sessions,
            semantics_version: SEMANTICS_VERSION,
        }
    }

    pub(crate) fn put(&self, sector: &mut [u8]) {
        let place = &mut sector[Self::OFFSET..];
        place[..8].copy_from_slice(&self.cluster.0.to_le_bytes());
        place[8..12].copy_from_slice(&self.sessions.to_le_bytes());
        place[12..14].copy_from_slice(&[self.node.0, self.nodes]);
        place[14..16].copy_from_slice(&self.semantics_version.to_le_bytes());
    }

    pub(crate) fn read(sector: &[u8]) -> Self {
        let limits = u64_at(sector, Self::OFFSET + 8).to_le_bytes();
        let [a, b, c, d, node, nodes, meaning @ ..] = limits;
        Self {
            cluster: ClusterId(u64_at(sector, Self::OFFSET)),
            node: NodeId(node),
            nodes,
            sessions: u32::from_le_bytes([a, b, c, d]),
            semantics_version: u16::from_le_bytes(meaning),
        }
    }

    /// Checks that a file with the identity `found` belongs to this node and configuration.
    pub(crate) fn check_matches(&self, found: Self) -> Result<(), Halt> {
        let of = |it: &Self| (it.cluster, it.node, it.semantics_version);
        if of(&found) != of(self) {
            Err(Halt::Foreign)
        } else if found == *self {
            Ok(())
        } else {
            Err(Halt::Reconfigured {
                nodes: found.nodes,
                sessions: found.sessions,
            })
        }
    }
}
