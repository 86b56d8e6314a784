//! The addresses of a node's peers.
//!
//! The sources of a member's address, from the weakest to the strongest, are the founders in the
//! manifest, the replicated membership, and the member's own handshake. A change that an operator
//! is making gives addresses only to the nodes that it would add.
//!
//! The engine addresses frames by name, and a member shares its name with its *replacement*: a node
//! that waits to take its place, or that has taken it in a change which this node has not applied.
//! That change may never be chosen, so the member keeps its address and gets every frame. The
//! replacement gets copies until the member is heard from again.

use std::collections::BTreeMap;

use synod_engine::membership::Membership;
use synod_port::files::Bytes;

use crate::names::{Address, MemberName, NodeName};
use crate::net::frames;
use crate::net::handshake::Members;

pub(crate) type Addresses = BTreeMap<NodeName, Address>;

#[derive(Debug, Default)]
pub(crate) struct AddressBook {
    /// The founders' addresses, overwritten by those of each membership.
    configured: Addresses,
    announced: BTreeMap<NodeName, (MemberName, Address)>,
    /// The announcements of the open connections from peers, oldest first.
    connected: Vec<(MemberName, Address)>,
    /// The nodes that a change would add under unused names.
    proposed: Addresses,
    /// The replacements that were proposed or heard from since the last frame of their member.
    replacements: BTreeMap<NodeName, (MemberName, Address)>,
    members: Vec<MemberName>,
    epoch: u64,
}

impl AddressBook {
    pub(crate) fn new(founders: Addresses) -> Self {
        Self {
            configured: founders,
            ..Self::default()
        }
    }

    pub(crate) fn get(&self, node: NodeName) -> Option<&Address> {
        let announced = self.announced.get(&node).map(|(_, address)| address);
        self.proposed
            .get(&node)
            .or(announced)
            .or(self.configured.get(&node))
    }

    /// Returns the addresses that get the frames for `node`.
    pub(crate) fn routes(&self, node: NodeName) -> impl Iterator<Item = &Address> {
        let (own, replacement) = (self.get(node), self.replacements.get(&node).map(|it| &it.1));
        own.into_iter()
            .chain(replacement.filter(|_| replacement != own))
    }

    /// Notes that frames from `sender` have arrived.
    pub(crate) fn on_frames(&mut self, sender: MemberName) {
        if !has_taken_name(&self.members, sender) {
            self.replacements.remove(&sender.node());
        } else if let Some(open) = self.latest_connection(sender) {
            self.replacements.insert(sender.node(), open);
        }
    }

    fn latest_connection(&self, member: MemberName) -> Option<(MemberName, Address)> {
        self.connected.iter().rfind(|it| it.0 == member).cloned()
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
        if !has_taken_name(&self.members, member) {
            self.announce(member, address);
        }
    }

    /// Notes the end of a connection. The address of the member's latest open connection then counts
    /// again, so a clone that was refused does not leave the original unreachable.
    pub(crate) fn disconnect(&mut self, member: MemberName, address: &Address) {
        let is_closed = |open: &(_, _)| open.0 == member && open.1 == *address;
        if let Some(at) = self.connected.iter().position(is_closed) {
            self.connected.remove(at);
        }
        let latest = self.latest_connection(member);
        if let Some((latest, announced)) = latest.zip(self.announced.get_mut(&member.node()))
            && announced.0 == member
        {
            *announced = latest;
        }
    }

    /// Sets the addresses of the members that a change would add.
    pub(crate) fn propose(&mut self, added: Vec<(MemberName, Address)>) {
        self.proposed.clear();
        for (member, address) in added {
            if has_taken_name(&self.members, member) {
                self.replacements.insert(member.node(), (member, address));
            } else {
                self.proposed.insert(member.node(), address);
            }
        }
    }

    /// Takes the addresses in `membership`, at the node `own`.
    pub(crate) fn adopt(&mut self, membership: &Membership, own: NodeName) {
        if std::mem::replace(&mut self.epoch, membership.epoch) != membership.epoch {
            self.proposed.clear();
        }
        let members = membership.members().map(MemberName).collect();
        let former = std::mem::replace(&mut self.members, members);
        for new in &self.members {
            // An earlier announcement under this name may be from a change that was abandoned.
            if new.node() != own && !former.contains(new) {
                match self.latest_connection(*new) {
                    Some(open) => self.announced.insert(new.node(), open),
                    None => self.announced.remove(&new.node()),
                };
            }
        }
        self.replacements
            .retain(|_, (it, _)| has_taken_name(&self.members, *it));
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

/// Whether another of `members` has the name of `node`.
fn has_taken_name(members: &[MemberName], node: MemberName) -> bool {
    members
        .iter()
        .any(|it| it.node() == node.node() && *it != node)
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

    fn member(name: &str) -> MemberName {
        name.parse().unwrap()
    }

    fn address(host: &str) -> Address {
        format!("{host}:1").parse().unwrap()
    }

    /// Returns the book of r1, whose peer r2 is at `old`.
    fn founding_book() -> AddressBook {
        let mut book = AddressBook::new([(member("r2").node(), address("old"))].into());
        book.adopt(&Membership::founding(2), member("r1").node());
        book
    }

    /// Applies a change after which the only peer is `peer`, at `stored`.
    fn change_peer(book: &mut AddressBook, peer: MemberName) {
        let mut membership = Membership::founding(2);
        (membership.epoch, membership.voters[1]) = (1, peer.0);
        membership.data = encode(&[(peer.node(), address("stored"))].into());
        book.adopt(&membership, member("r1").node());
    }

    fn routes(book: &AddressBook, name: &str) -> Vec<Address> {
        book.routes(member(name).node()).cloned().collect()
    }

    #[test]
    fn a_replacement_gets_only_copies_until_its_change_is_applied() {
        let (mut book, spare) = (founding_book(), member("r2/2c0ffee1"));
        book.propose(vec![(spare, address("new"))]);
        assert_eq!(routes(&book, "r2"), ["old", "new"].map(address));
        book.connect(spare, address("new"));
        book.on_frames(member("r2"));
        assert_eq!(routes(&book, "r2"), [address("old")]);
        book.on_frames(spare);
        assert_eq!(routes(&book, "r2"), ["old", "new"].map(address));
        change_peer(&mut book, spare);
        assert_eq!(routes(&book, "r2"), [address("new")]);
    }

    #[test]
    fn a_replacement_at_the_member_s_address_gets_each_frame_once() {
        let mut book = founding_book();
        book.propose(vec![(member("r2/2c0ffee1"), address("old"))]);
        assert_eq!(routes(&book, "r2"), [address("old")]);
    }

    #[test]
    fn an_abandoned_addition_leaves_no_address_to_a_later_member_of_its_name() {
        for later in ["r3/2c0ffee1", "r3/2c0ffee2"] {
            let (mut book, abandoned) = (founding_book(), member("r3/2c0ffee1"));
            book.propose(vec![(abandoned, address("dead"))]);
            book.connect(abandoned, address("dead"));
            book.disconnect(abandoned, &address("dead"));
            change_peer(&mut book, member(later));
            assert_eq!(routes(&book, "r3"), [address("stored")]);
        }
    }

    #[test]
    fn a_move_in_the_membership_overrides_a_peer_s_announcement_of_its_former_address() {
        let members = ["r1", "r2", "r3"].map(|it| it.parse::<MemberName>().unwrap());
        let at = |hosts: [&str; 3]| -> Addresses {
            let addresses = hosts.map(|host| format!("{host}:1").parse().unwrap());
            members.iter().map(|it| it.node()).zip(addresses).collect()
        };
        let mut book = AddressBook::new(at(["a", "b", "c"]));
        book.adopt(&Membership::founding(3), members[0].node());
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
