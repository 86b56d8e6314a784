//! The state of the simulated operator, who changes the cluster's members and versions.
//!
//! Faults only set the operator's goals. The operator compares them with the configuration that
//! the replicas report, and polls the leader until the two agree. It reaches every running replica
//! regardless of network faults, and stops at the heal. Its actions are in `simulation/operator/`.

pub(super) mod goal;
pub mod log;
pub(super) mod result_checker;

use synod_adapter::ids::{FaultNumber, Node};
use synod_adapter::membership::{MemberStatus, OperatorCommand};
use synod_adapter::time::Instant;

use self::goal::Goal;
use self::log::MembershipLog;
use self::result_checker::ResultChecker;
use super::config::RunConfig;

/// The operator's knowledge of one machine.
#[derive(Clone, Debug, Default)]
pub(super) struct ReplicaView {
    /// The status after the last step of the current process.
    pub status: Option<MemberStatus>,
    /// Whether the machine has ever had the newest software.
    pub was_upgraded: bool,
    /// Whether the next output fires the `change-proposed` trigger.
    pub has_proposed: bool,
    /// Whether the next output fires the `change-applied` trigger.
    pub has_applied: bool,
    /// The latest epoch when the current repair began. Only milestones may depend on this.
    pub repairs_since: Option<u64>,
    /// One bit for each peer from which the current process has received a message.
    pub heard: u16,
    /// The bits of `heard` at the times when the disk was idle, so that a record of them is durable.
    pub remembered: u16,
}

/// The goals of the operator, and its view of the cluster.
#[derive(Clone, Debug)]
pub(super) struct Operator {
    /// Whether the plan uses the operator. If not, no status is read.
    pub is_active: bool,
    pub log: MembershipLog,
    pub results: ResultChecker,
    pub replicas: Vec<ReplicaView>,
    pub goal: Option<Goal>,
    /// The machines that are to be wiped, each with the fault that asked for it.
    pub replacements: Vec<(Node, FaultNumber)>,
    /// The cluster version to reach, with the fault that asked for it.
    pub version_goal: Option<(u32, FaultNumber)>,
    /// Whether old software may no longer be safe to run.
    pub forbids_rollback: bool,
    /// Every distinct command so far. Queued commands refer to these by index.
    pub commands: Vec<OperatorCommand>,
    /// The last command that the event log shows, with its receiver.
    pub last_traced: Option<(usize, Node)>,
    pub next_poll: Option<Instant>,
    /// The leader that has proposed to end the latest epoch.
    pub proposer: Option<Node>,
    /// The receiver of the last leadership transfer, and the time until which it counts as such.
    pub transfer: Option<(Node, Instant)>,
}

impl Operator {
    pub fn new(config: &RunConfig) -> Self {
        let view = |node| ReplicaView {
            was_upgraded: config.initial_version(node) == config.newest_version(),
            ..ReplicaView::default()
        };
        Self {
            is_active: config.plan.uses_operator(),
            log: MembershipLog::new(config),
            results: ResultChecker::default(),
            replicas: config.replicas().map(view).collect(),
            goal: None,
            replacements: Vec::new(),
            version_goal: None,
            forbids_rollback: false,
            commands: Vec::new(),
            last_traced: None,
            next_poll: None,
            proposer: None,
            transfer: None,
        }
    }

    pub fn view(&self, node: Node) -> &ReplicaView {
        &self.replicas[usize::from(node.0)]
    }

    pub fn view_mut(&mut self, node: Node) -> &mut ReplicaView {
        &mut self.replicas[usize::from(node.0)]
    }

    /// Forgets the state of a process that has ended.
    pub fn on_process_end(&mut self, node: Node) {
        let view = self.view_mut(node);
        *view = ReplicaView {
            was_upgraded: view.was_upgraded,
            remembered: view.remembered,
            ..ReplicaView::default()
        };
    }

    /// Returns the current goal, or else that of keeping the latest members.
    pub fn goal_or_latest(&self, fault: FaultNumber) -> Goal {
        let keep = || Goal::keeping(self.log.latest(), fault);
        Goal {
            fault,
            ..self.goal.clone().unwrap_or_else(keep)
        }
    }

    pub fn awaits_replacement(&self, node: Node) -> bool {
        self.replacements.iter().any(|(other, _)| *other == node)
    }

    /// Returns the index of `command`, and records the command if it is new.
    pub fn index_of(&mut self, command: OperatorCommand) -> usize {
        if let Some(index) = self.commands.iter().rposition(|it| *it == command) {
            return index;
        }
        if let OperatorCommand::Reconfigure(change) = &command {
            self.log.record_request(change);
        }
        self.commands.push(command);
        self.commands.len() - 1
    }

    /// Returns the only voter, if there is just one. It may lead without sending any message.
    pub fn sole_voter(&self) -> Option<Node> {
        match self.log.latest().voters[..] {
            [voter] if self.is_active => Some(voter.node),
            _ => None,
        }
    }

    /// Returns one bit for each machine that clients need not try, because it is not a member and
    /// is not about to become one.
    pub fn unlisted(&self) -> u16 {
        let learners = self.log.latest().learners.iter();
        let listed = self.log.possible().flatten().chain(learners);
        let all = (1 << self.replicas.len()) - 1;
        listed.fold(all, |unlisted, member| unlisted & !(1 << member.node.0))
    }
}
