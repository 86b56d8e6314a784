//! Choosing the receivers of the operator's commands.
//!
//! Besides the commands that it needs, the operator sends some that a correct engine ignores:
//! duplicates, commands to replicas that do not lead, and earlier commands. An earlier change of the
//! current epoch competes with the current one, and may win.

use synod_adapter::ids::{FaultNumber, Node};
use synod_adapter::membership::{
    Member, MemberStatus, MembershipChange, OperatorCommand, Standing,
};
use synod_scenario::choices::Topic;

use crate::world::cluster::DynCluster;
use crate::world::counters::Effect;
use crate::world::machine::Command;

/// One in this many polls sends each kind of needless command.
const NEEDLESS_ONE_IN: u64 = 8;

/// Sends the commands that one fault calls for.
pub(super) struct CommandSender<'a, 'o> {
    cluster: &'a mut DynCluster<'o>,
    /// Keys the random decisions, and is credited with the effects.
    fault: FaultNumber,
}

impl<'a, 'o> CommandSender<'a, 'o> {
    pub const fn new(cluster: &'a mut DynCluster<'o>, fault: FaultNumber) -> Self {
        Self { cluster, fault }
    }

    pub fn draw(&mut self, bound: u64) -> u64 {
        let ctx = &mut self.cluster.ctx;
        ctx.draw_for(self.fault, Node(0), Topic::Operator, bound)
    }

    pub fn draw_index(&mut self, length: usize) -> usize {
        let index = self.draw(length as u64);
        usize::try_from(index).expect("the index is below a `usize`")
    }

    /// Sends `command` to the leader, and sometimes sends needless commands too.
    pub fn poll_leader(&mut self, command: OperatorCommand) {
        let index = self.cluster.membership.index_of(command);
        self.cluster.clients.unlisted = self.cluster.membership.unlisted();
        let anyone = self.draw_index(self.cluster.machines.count());
        let anyone = Node(u8::try_from(anyone).expect("at most 9 replicas"));
        let leader = self.cluster.current_leader().unwrap_or(anyone);
        let earlier = self.draw_index(self.cluster.membership.commands.len());
        let previous = index.saturating_sub(1);
        self.send_polled_command(leader, index);
        for (node, index) in [
            (leader, index),
            (anyone, index),
            (leader, previous),
            (anyone, earlier),
        ] {
            let command = &self.cluster.membership.commands[index];
            let is_transfer = matches!(command, OperatorCommand::TransferLeadership(_));
            if self.draw(NEEDLESS_ONE_IN) == 0 && !is_transfer {
                self.send_polled_command(node, index);
            }
        }
    }

    /// Asks each replica that has missed a change to keep the members that it reports, as a second
    /// operator would who has read its status. Such a request must not complete.
    pub fn confirm_outdated_members(&mut self) {
        for node in self.cluster.config.replicas() {
            let Some(MemberStatus {
                configuration: old,
                standing: Standing::Voter,
                ..
            }) = &self.cluster.membership.view(node).status
            else {
                continue;
            };
            if old.epoch < self.cluster.membership.log.latest().epoch {
                let keep =
                    MembershipChange::new(old.epoch, old.voters.clone(), old.learners.clone());
                let command = OperatorCommand::Reconfigure(keep);
                let index = self.cluster.membership.index_of(command);
                self.send_polled_command(node, index);
            }
        }
    }

    /// Sends a command, unless the same command still waits at a paused or recovering replica.
    fn send_polled_command(&mut self, node: Node, index: usize) {
        let is_same =
            |waiting: &Command| matches!(waiting, Command::Operator(other, _) if *other == index);
        if !self.cluster.machines[node].commands.iter().any(is_same) {
            self.cluster
                .send_command(node, Command::Operator(index, self.fault));
        }
    }

    /// Asks the leader once for these voters, on behalf of an engine that only
    /// [changes its voters](synod_adapter::Subject::changes_voters).
    pub fn request_voters(&mut self, voters: &[Node]) {
        let Some(leader) = self.cluster.current_leader() else {
            return;
        };
        let all = self.cluster.config.replicas().map(Member::founder);
        let (voters, learners) = all.partition(|member| voters.contains(&member.node));
        let command = OperatorCommand::Reconfigure(MembershipChange::new(0, voters, learners));
        let index = self.cluster.membership.index_of(command);
        self.cluster.trackers.requests.credit(self.fault);
        self.cluster.ctx.count_effect(Effect::Reconfigure, leader);
        self.cluster
            .send_command(leader, Command::Operator(index, self.fault));
    }
}
