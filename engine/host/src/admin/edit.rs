//! Turns an operator's edit of the members into a complete change.

use super::AdminError;
use super::protocol::Change;
use crate::names::{Address, MemberName, NodeName};
use crate::status::NodeStatus;

/// One part of a membership change.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum MemberEdit {
    /// Makes the node at this address a voter. It may be a new member or a learner.
    AddVoter(Address),
    /// Makes the node at this address a learner. It may be a new member or a voter.
    AddLearner(Address),
    /// Removes a member. It changes nothing if the member is among the last 64 that were removed.
    Remove(NodeName),
    /// Puts the new member at this address in the place of a member. The two may have one name.
    Replace(NodeName, Address),
}

impl Change {
    /// Returns the change that keeps everything as `leader` reports it.
    pub(super) fn keeping(leader: &NodeStatus, force: bool) -> Self {
        let members = |voter| {
            leader
                .members
                .iter()
                .filter(move |it| it.voter == voter)
                .map(|it| it.member)
        };
        let addresses = leader
            .members
            .iter()
            .filter_map(|it| Some((it.member.node(), it.address.clone()?)));
        Self {
            epoch: leader.epoch,
            voters: members(true).collect(),
            learners: members(false).collect(),
            addresses: addresses.collect(),
            force,
        }
    }

    /// Applies an edit. `identify` returns the member that runs at an address.
    pub(super) fn edit(
        &mut self,
        leader: &NodeStatus,
        edit: &MemberEdit,
        mut identify: impl FnMut(&Address) -> Result<MemberName, AdminError>,
    ) -> Result<(), AdminError> {
        let refuse = |reason| Err(AdminError::Refused(reason));
        match edit {
            MemberEdit::AddVoter(address) | MemberEdit::AddLearner(address) => self.add(
                identify(address)?,
                address,
                matches!(edit, MemberEdit::AddVoter(_)),
            ),
            MemberEdit::Remove(node)
                if leader.member_at(*node).is_none() && leader.removed_at(*node).is_none() =>
            {
                refuse(format!("{node} is not a member"))
            }
            MemberEdit::Remove(node) => {
                self.remove(*node);
                Ok(())
            }
            MemberEdit::Replace(node, address) => {
                let (new, old) = (identify(address)?, leader.member_at(*node));
                let is_member = leader.members.iter().any(|it| it.member == new);
                let Some(old) = old else {
                    // The edit is a repetition.
                    if is_member && leader.removed_at(*node).is_some() {
                        return Ok(());
                    }
                    return refuse(format!("{node} is not a member"));
                };
                if new.0.generation == synod_engine::membership::Generation::FOUNDER {
                    return refuse(format!(
                        "{address} runs the founder {new}; a replacement must be formatted as a new member"
                    ));
                }
                if is_member && new != old.member {
                    return refuse(format!("{address} runs {new}, which is already a member"));
                }
                let mut runs = |address| identify(address).is_ok_and(|found| found == old.member);
                if new.node() == *node && !is_member && old.address.as_ref().is_some_and(&mut runs)
                {
                    return refuse(format!(
                        "{} still runs; stop it, or give its replacement another name",
                        old.member
                    ));
                }
                self.remove(*node);
                self.add(new, address, old.voter)
            }
        }
    }

    fn add(
        &mut self,
        member: MemberName,
        address: &Address,
        is_voter: bool,
    ) -> Result<(), AdminError> {
        let mut all = self.voters.iter().chain(&self.learners);
        if let Some(other) = all.find(|it| it.node() == member.node() && **it != member) {
            return Err(AdminError::Refused(format!(
                "the member {other} has the same name as {member}; replace it, or use another name"
            )));
        }
        self.remove(member.node());
        let members = if is_voter {
            &mut self.voters
        } else {
            &mut self.learners
        };
        members.push(member);
        members.sort_unstable();
        self.addresses.insert(member.node(), address.clone());
        Ok(())
    }

    fn remove(&mut self, node: NodeName) {
        self.voters.retain(|member| member.node() != node);
        self.learners.retain(|member| member.node() != node);
        self.addresses.remove(&node);
    }
}
