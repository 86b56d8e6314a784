//! The addresses of a node's peers.
//!
//! The sources, from the weakest to the strongest, are the founders in the manifest, the replicated
//! membership, a peer's own handshake, and a change that an operator is making.

use std::collections::BTreeMap;

use synod_engine::membership::Membership;
use synod_port::files::Bytes;

use crate::names::{Address, MemberName, NodeName};
use crate::net::frames;
use crate::net::handshake::Members;

pub(crate) type Addresses = BTreeMap<NodeName, Address>;

#[derive(Debug)]
pub(crate) struct AddressBook {
    /// The founders' addresses, overwritten by those of each membership.
    configured: Addresses,
    announced: BTreeMap<NodeName, (MemberName, Address)>,
    /// The announcements of the open connections from peers, oldest first.
    connected: Vec<(MemberName, Address)>,
    proposed: Addresses,
    epoch: u64,
}

impl AddressBook {
    pub(crate) const fn new(founders: Addresses) -> Self {
        Self {
            configured: founders,
            announced: BTreeMap::new(),
            connected: Vec::new(),
            proposed: BTreeMap::new(),
            epoch: 0,
        }
    }

    pub(crate) fn get(&self, node: NodeName) -> Option<&Address> {
        let announced = self.announced.get(&node).map(|(_, address)| address);
        self.proposed
            .get(&node)
            .or(announced)
            .or(self.configured.get(&node))
    }

    pub(crate) fn announce(&mut self, member: MemberName, address: Address) {
        self.announced.insert(member.node(), (member, address));
    }

    /// Returns the address of `node` in the membership, or else in the manifest.
    pub(crate) fn configured(&self, node: NodeName) -> Option<&Address> {
        self.configured.get(&node)
    }

    /// Notes a new connection from `member`, and the address that it announces.
    pub(crate) fn connect(&mut self, member: MemberName, address: Address) {
        self.connected.push((member, address.clone()));
        self.announce(member, address);
    }

    /// Notes the end of a connection. The address of the member's latest open connection then counts
    /// again, so a clone that was refused does not leave the original unreachable.
    pub(crate) fn disconnect(&mut self, member: MemberName, address: &Address) {
        let is_closed = |open: &(_, _)| open.0 == member && open.1 == *address;
        if let Some(at) = self.connected.iter().position(is_closed) {
            self.connected.remove(at);
        }
        let latest = self.connected.iter().rfind(|open| open.0 == member);
        if let Some((latest, announced)) = latest.zip(self.announced.get_mut(&member.node()))
            && announced.0 == member
        {
            announced.clone_from(latest);
        }
    }

    /// Sets the addresses of the members that a change would add.
    pub(crate) fn propose(&mut self, addresses: Addresses) {
        self.proposed = addresses;
    }

    /// Takes the addresses in `membership`, at the node `own`.
    pub(crate) fn adopt(&mut self, membership: &Membership, own: NodeName) {
        if std::mem::replace(&mut self.epoch, membership.epoch) != membership.epoch {
            self.proposed.clear();
        }
        let stored: Addresses = serde_json::from_slice(&membership.data).unwrap_or_default();
        for (node, address) in stored {
            let former = self.configured.insert(node, address.clone());
            // A peer that has moved may have no reason to connect, and announce its new address.
            let is_outdated =
                |(_, it): &(_, Address)| Some(it) == former.as_ref() && *it != address;
            if node != own && self.announced.get(&node).is_some_and(is_outdated) {
                self.announced.remove(&node);
            }
        }
        self.announced
            .retain(|_, (member, _)| !is_replaced(membership, *member));
    }

    pub(crate) fn members(&self, membership: &Membership) -> Members {
        let nodes = membership.members().map(|member| NodeName(member.node));
        let addresses = nodes.filter_map(|node| Some((node, self.get(node)?.clone())));
        Members {
            epoch: membership.epoch,
            addresses: addresses.collect(),
        }
    }
}

/// Encodes addresses as [`Membership::data`].
pub(crate) fn encode(addresses: &Addresses) -> Bytes {
    frames::json(addresses).into()
}

/// Whether `member` was removed, and another member now has its name.
pub(crate) fn is_replaced(membership: &Membership, member: MemberName) -> bool {
    membership.is_retired(member.0) && membership.nodes().contains(member.0.node)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_move_in_the_membership_overrides_a_peer_s_announcement_of_its_former_address() {
        let members = ["r1", "r2", "r3"].map(|it| it.parse::<MemberName>().unwrap());
        let at = |hosts: [&str; 3]| -> Addresses {
            let addresses = hosts.map(|host| format!("{host}:1").parse().unwrap());
            members.iter().map(|it| it.node()).zip(addresses).collect()
        };
        let mut book = AddressBook::new(at(["a", "b", "c"]));
        for (member, address) in members.iter().zip(at(["a", "b", "newest"]).into_values()) {
            book.announce(*member, address);
        }
        let mut membership = Membership::founding(3);
        membership.data = encode(&at(["x", "y", "z"]));
        book.adopt(&membership, members[0].node());
        assert_eq!(
            book.members(&membership).addresses,
            at(["a", "y", "newest"])
        );
    }
}
