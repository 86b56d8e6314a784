//! The identities of the replicas in a search that changes the membership. The first nodes are the
//! founders, and the others are spare machines that were formatted as new members.

use synod_engine::ids::{Incarnation, NodeId, NodeSet};
use synod_engine::membership::{MemberId, MembershipChange};
use synod_engine::options::Options;

/// Returns the incarnation with which `node` boots.
pub(crate) const fn incarnation(node: NodeId, founders: u8) -> Incarnation {
    if node.0 < founders {
        Incarnation(0)
    } else {
        Incarnation::NEW_MEMBER
    }
}

/// Returns the options of every replica.
pub(crate) fn options(has_changes: bool) -> Options {
    let mut options = if has_changes {
        Options::default()
    } else {
        Options::first_version()
    };
    options.greets_at_boot = false;
    options.compares_digests = false;
    options
}

/// Returns a change to these voters and learners. It is forced, so that the leader proposes it at
/// any time, without waiting for the new members.
pub(crate) fn forced_change(
    epoch: u64,
    founders: u8,
    voters: NodeSet,
    learners: NodeSet,
) -> MembershipChange {
    let member = |node| MemberId {
        node,
        generation: incarnation(node, founders).generation(),
    };
    let mut change = MembershipChange::new(epoch, voters.iter().map(member));
    change.learners = learners.iter().map(member).collect();
    change.force = true;
    change
}
