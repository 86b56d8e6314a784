//! Translates the simulated operator's commands for the engine, and the engine's membership for the
//! operator.

use synod_adapter::ids::Node;
use synod_adapter::membership::{
    CommandResult, Configuration, Member, MemberStatus, OperatorCommand, Standing,
};
use synod_engine::ids::NodeId;
use synod_engine::io::Sink;
use synod_engine::leadership::TransferError;
use synod_engine::membership::{self as engine, ChangeProgress, Generation, MemberId};
use synod_engine::node::Node as EngineNode;
use synod_engine::probe::Probe;
use synod_engine::streaming::StreamingStateMachine;
use synod_engine::time::Now;

use super::versions;

/// The engine's answer to a command.
pub(super) type Answer = Result<ChangeProgress, Refusal>;

/// The reason why the engine refused a command.
#[derive(Clone, Copy, Debug)]
pub(super) enum Refusal {
    Change(engine::ChangeError),
    Transfer(TransferError),
}

impl Refusal {
    pub(super) fn reason(self) -> String {
        match self {
            Self::Change(error) => error.to_string(),
            Self::Transfer(error) => error.to_string(),
        }
    }
}

/// Passes `command` to `node`. A transfer has an answer only if it is refused.
pub(super) fn execute<M: StreamingStateMachine, P: Probe>(
    node: &mut EngineNode<M, P>,
    now: Now,
    command: &OperatorCommand,
    out: &mut impl Sink,
) -> Option<Answer> {
    let progress = match command {
        OperatorCommand::Reconfigure(request) => {
            let mut change =
                engine::MembershipChange::new(request.epoch, request.voters.iter().map(member_id));
            change.learners = request.learners.iter().map(member_id).collect();
            change.force = request.force;
            node.reconfigure(now, &change, out)
        }
        OperatorCommand::RaiseVersion(version) => {
            let has_upgrade = *version >= versions::UPGRADED
                && node
                    .machine()
                    .machine_versions()
                    .contains(&versions::UPGRADED_MACHINE);
            let cluster =
                engine::ClusterVersion(u16::try_from(*version).ok()? - u16::from(has_upgrade));
            let is_raised =
                |it: &engine::Membership| it.machine_version >= versions::UPGRADED_MACHINE;
            if has_upgrade && !node.membership().is_some_and(is_raised) {
                node.raise_machine_version(now, versions::UPGRADED_MACHINE, out)
            } else {
                node.raise_version_to(now, cluster, out)
            }
        }
        OperatorCommand::TransferLeadership(to) => {
            let started = node.transfer_leadership(now, Some(NodeId(to.0)), out);
            return started.err().map(|error| Err(Refusal::Transfer(error)));
        }
        _ => return None,
    };
    Some(progress.map_err(Refusal::Change))
}

pub(super) const fn result(answer: Answer) -> CommandResult {
    match answer {
        Ok(ChangeProgress::Complete) => CommandResult::Complete,
        Ok(_) => CommandResult::InProgress,
        Err(_) => CommandResult::Refused,
    }
}

pub(super) fn status<M: StreamingStateMachine, P: Probe>(
    node: &EngineNode<M, P>,
) -> Option<MemberStatus> {
    let membership = node.membership()?;
    let members = |ids: &[MemberId]| ids.iter().copied().map(member).collect();
    let configuration = Configuration::new(
        membership.epoch,
        versions::of_membership(membership),
        members(&membership.voters),
        members(&membership.learners),
    );
    let standing = standing(node.standing()?);
    let progress = node.change_progress()?;
    let mut status = MemberStatus::new(member(node.member_id()?), standing, configuration);
    status.is_changing = progress == ChangeProgress::Proposed;
    status.is_complete = progress == ChangeProgress::Complete;
    Some(status)
}

/// Compares [`status`] with `known`, without an allocation.
pub(super) fn has_status<M: StreamingStateMachine, P: Probe>(
    node: &EngineNode<M, P>,
    known: &MemberStatus,
) -> bool {
    let (Some(membership), Some(progress)) = (node.membership(), node.change_progress()) else {
        return false;
    };
    let are_equal = |ids: &[MemberId], known: &[Member]| {
        ids.iter().copied().map(member).eq(known.iter().copied())
    };
    known.configuration.epoch == membership.epoch
        && known.configuration.version == versions::of_membership(membership)
        && are_equal(&membership.voters, &known.configuration.voters)
        && are_equal(&membership.learners, &known.configuration.learners)
        && Some(known.member) == node.member_id().map(member)
        && Some(known.standing) == node.standing().map(standing)
        && known.is_changing == (progress == ChangeProgress::Proposed)
        && known.is_complete == (progress == ChangeProgress::Complete)
}

const fn standing(standing: engine::Standing) -> Standing {
    match standing {
        engine::Standing::Voter => Standing::Voter,
        engine::Standing::Learner => Standing::Learner,
        engine::Standing::Leaving => Standing::Leaving,
        engine::Standing::Removed => Standing::Removed,
        _ => Standing::Joining,
    }
}

fn member(id: MemberId) -> Member {
    Member::new(Node(id.node.0), id.generation.0.into())
}

fn member_id(member: &Member) -> MemberId {
    let generation = u32::try_from(member.generation).expect("the engine chose the generation");
    MemberId {
        node: NodeId(member.node.0),
        generation: Generation(generation),
    }
}
