//! Items that only Synod's own crates use. They can change in any release.

use crate::membership::MachineVersion;
use crate::node::Node;
use crate::probe::Probe;
use crate::status::PeerStatus;
use crate::streaming::StreamingStateMachine;

/// Makes `node`, which has not booted, tell its peers the newest machine version of its first build.
pub const fn set_first_machine_version<M: StreamingStateMachine, P: Probe>(
    node: &mut Node<M, P>,
    version: MachineVersion,
) {
    node.options.first_machine_version = version;
}

/// Returns the newest machine version of the build with which `peer` first started.
#[must_use]
pub const fn first_machine_version(peer: &PeerStatus) -> MachineVersion {
    peer.first_machine_version
}
