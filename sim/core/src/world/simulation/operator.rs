//! The actions of the [operator](crate::world::operator): its poll loop and its commands.
//!
//! Besides the commands that it needs, the operator sends some that a correct engine ignores:
//! duplicates, commands to replicas that do not lead, and earlier commands. An earlier change of the
//! current epoch competes with the current one, and may win.

#[path = "../operator/membership.rs"]
mod membership;
#[path = "../operator/monitor.rs"]
mod status;
#[path = "../operator/versions.rs"]
mod versions;

use synod_adapter::ids::{FaultNumber, Node};
use synod_adapter::membership::{MemberStatus, MembershipChange, OperatorCommand, Standing};
use synod_adapter::process::Input;
use synod_adapter::time::Span;
use synod_check::trace::event::Event;
use synod_scenario::choices::{DecisionTarget, FaultSite, StreamKey, Topic};
use synod_scenario::fault::Fault;

use super::DynSimulation;
use crate::world::counters::{Effect, Milestone};
use crate::world::digest::DigestTag;
use crate::world::machine::{Command, State};
use crate::world::scheduled_event::ScheduledEvent;

/// One in this many polls sends each kind of needless command.
const NEEDLESS_ONE_IN: u64 = 8;

impl DynSimulation<'_> {
    /// Starts a fault that the operator carries out on `nodes`. Ignores other faults.
    pub(super) fn start_operator_fault(
        &mut self,
        number: FaultNumber,
        fault: &Fault,
        nodes: &[Node],
    ) {
        match fault {
            Fault::Reconfigure(change) => self.request_reconfiguration(change, number),
            Fault::Replace(_) => self.request_replacement(nodes, number),
            Fault::Upgrade(_) => self.upgrade(nodes, number),
            Fault::Rollback(_) => self.roll_back(nodes, number),
            Fault::RaiseVersion(version) => self.request_version(*version, number),
            Fault::Transfer(_) => self.transfer_leadership(nodes, number),
            _ => {}
        }
    }

    /// Schedules a poll after `delay`, unless one is due earlier.
    fn schedule_poll(&mut self, delay: Span) {
        let time = self.ctx.now + delay;
        if !self.nemesis.is_healed() && self.operator.next_poll.is_none_or(|next| time < next) {
            self.operator.next_poll = Some(time);
            self.ctx.queue.push(time, ScheduledEvent::Operator);
        }
    }

    /// Takes the next step towards each goal. While one is not reached, polls again after one to
    /// three heartbeat intervals.
    pub(super) fn on_operator_poll(&mut self) {
        let now = self.ctx.now;
        if self.operator.next_poll.take_if(|due| *due == now).is_none() || self.nemesis.is_healed()
        {
            return;
        }
        self.confirm_outdated_members();
        if let Some(fault) = self.pursue_version().or(self.pursue_goal()) {
            let heartbeat = self.config.plan.cluster.knobs.heartbeat;
            let extra = Span(self.draw_for_operator(fault, 2 * heartbeat.0 + 1));
            self.schedule_poll(heartbeat + extra);
        }
    }

    fn draw_for_operator(&mut self, fault: FaultNumber, bound: u64) -> u64 {
        let source = FaultSite::node(fault, 0);
        self.ctx.choices.about(DecisionTarget::Fault(source));
        self.ctx
            .choices
            .draw(StreamKey::fault(Topic::Operator, source), bound)
    }

    fn draw_index(&mut self, fault: FaultNumber, length: usize) -> usize {
        let index = self.draw_for_operator(fault, length as u64);
        usize::try_from(index).expect("the index is below a `usize`")
    }

    /// Sends `command` to the leader, and sometimes sends needless commands too.
    fn poll_leader(&mut self, command: OperatorCommand, fault: FaultNumber) {
        let index = self.operator.index_of(command);
        self.clients.unlisted = self.operator.unlisted();
        let anyone = self.draw_index(fault, self.machines.count());
        let anyone = Node(u8::try_from(anyone).expect("at most 9 replicas"));
        let leader = self.current_leader().unwrap_or(anyone);
        let earlier = self.draw_index(fault, self.operator.commands.len());
        let previous = index.saturating_sub(1);
        self.send_polled_command(leader, index, fault);
        for (node, index) in [
            (leader, index),
            (anyone, index),
            (leader, previous),
            (anyone, earlier),
        ] {
            let is_transfer = matches!(
                self.operator.commands[index],
                OperatorCommand::TransferLeadership(_)
            );
            if self.draw_for_operator(fault, NEEDLESS_ONE_IN) == 0 && !is_transfer {
                self.send_polled_command(node, index, fault);
            }
        }
    }

    /// Asks each replica that has missed a change to keep the members that it reports, as a second
    /// operator would who has read its status. Such a request must not complete.
    fn confirm_outdated_members(&mut self) {
        let goal = self
            .operator
            .goal
            .as_ref()
            .filter(|_| self.operator.results.checked() > 0);
        let Some(fault) = goal.map(|goal| goal.fault) else {
            return;
        };
        for node in self.config.replicas() {
            let Some(MemberStatus {
                configuration: old,
                standing: Standing::Voter,
                ..
            }) = &self.operator.view(node).status
            else {
                continue;
            };
            if old.epoch < self.operator.log.latest().epoch {
                let keep =
                    MembershipChange::new(old.epoch, old.voters.clone(), old.learners.clone());
                let index = self.operator.index_of(OperatorCommand::Reconfigure(keep));
                self.send_polled_command(node, index, fault);
            }
        }
    }

    /// Sends a command, unless the same command still waits at a paused or recovering replica.
    fn send_polled_command(&mut self, node: Node, index: usize, fault: FaultNumber) {
        let is_same =
            |waiting: &Command| matches!(waiting, Command::Operator(other, _) if *other == index);
        if !self.machines[node].commands.iter().any(is_same) {
            self.send_command(node, Command::Operator(index, fault));
        }
    }

    /// Steps the process of `node` with the operator's command at `index`.
    pub(super) fn step_operator_command(&mut self, node: Node, index: usize) {
        let command = self.operator.commands[index].clone();
        self.ctx
            .mix_digest(DigestTag::Operator, node.0.into(), index as u64);
        if self.operator.last_traced.replace((index, node)) != Some((index, node)) {
            self.trace_operator(node, format_args!("asks it to {command}"));
        }
        match &command {
            OperatorCommand::Reconfigure(change)
                if change.epoch < self.operator.log.latest().epoch =>
            {
                self.ctx.count_milestone(Milestone::StaleChangeSent);
            }
            OperatorCommand::TransferLeadership(to) => {
                let until = self.ctx.now + self.config.min_election_timeout();
                self.operator.transfer = Some((*to, until));
                self.ctx.count_effect(Effect::Transfer, node);
            }
            _ => {}
        }
        let epoch = self.operator.log.latest().epoch;
        let was_new = self.operator.results.on_command(&command, epoch);
        self.step(node, Input::Operator(&command));
        let process = self.machines[node].process.as_ref();
        if let Some(result) = process.and_then(|process| process.command_result()) {
            let chosen = self.operator.log.configurations();
            self.operator
                .results
                .on_result((node, &command, was_new), result, chosen);
        }
    }

    fn transfer_leadership(&mut self, candidates: &[Node], fault: FaultNumber) {
        if let Some(leader) = self.current_leader()
            && let Some(to) = candidates.iter().find(|node| **node != leader)
            && self.config.subject.transfers_leadership()
        {
            let index = self
                .operator
                .index_of(OperatorCommand::TransferLeadership(*to));
            self.operator.last_traced = None;
            self.send_command(leader, Command::Operator(index, fault));
        }
    }

    /// Writes an action of the operator on `node` to the event log.
    pub(super) fn trace_operator(&mut self, node: Node, action: std::fmt::Arguments<'_>) {
        self.ctx.emit(&Event::Effect {
            node,
            kind: "operator",
            harm: Some(action),
        });
    }

    /// Kills the process of `node`, if there is one. This does not count as a `kill` fault.
    fn stop_process(&mut self, node: Node, fault: FaultNumber) {
        if self.machines[node].runs() {
            self.end_process(node, State::Down);
            let source = FaultSite::node(fault, node.0.into());
            self.machines[node]
                .disk
                .kill(&mut *self.ctx.choices, source);
            self.ctx.mix_digest(DigestTag::Killed, node.0.into(), 0);
            self.ctx.emit(&Event::Killed(node));
        }
    }

    /// Starts `node`, unless a fault keeps it down.
    fn start_process(&mut self, node: Node, fault: FaultNumber) {
        if self.machines[node].downed_by.is_empty() {
            self.boot(node, fault);
        }
    }
}
