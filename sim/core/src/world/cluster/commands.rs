//! Operator commands (`campaign`, `snapshot`, and those of the simulated operator).
//!
//! A replica that is recovering or paused receives a command once it is ready and running. A
//! command is dropped if the replica is down, if its process dies first, or at the heal.

use synod_adapter::ids::{FaultNumber, Node};
use synod_adapter::membership::OperatorCommand;
use synod_adapter::process::Input;
use synod_adapter::time::Span;
use synod_scenario::fault::Fault;

use super::DynSimulation;
use crate::world::counters::Effect;
use crate::world::machine::{Command, QueuedInput};
use crate::world::scheduled_event::ScheduledEvent;

impl DynSimulation<'_> {
    pub(super) fn send_command(&mut self, node: Node, command: Command) {
        if self.machines[node].runs() {
            self.machines[node].commands.push_back(command);
            self.deliver_commands(node);
        }
    }

    /// Delivers the waiting commands in an event of their own, after the current step.
    pub(super) fn schedule_commands(&mut self, node: Node) {
        if !self.machines[node].commands.is_empty() {
            self.ctx
                .schedule_after(Span(0), ScheduledEvent::Commands(node));
        }
    }

    /// Delivers the waiting commands in order, for as long as the replica can take them.
    pub(super) fn deliver_commands(&mut self, node: Node) {
        while self.machines[node].is_serving()
            && let Some(command) = self.machines[node].commands.pop_front()
        {
            if self.machines[node].queues() {
                self.enqueue(node, QueuedInput::Command(command));
            } else {
                self.step_command(node, command);
            }
        }
    }

    /// Steps the process with `command`, and credits its fault if the process reacts. A `campaign`
    /// at the leader counts too, because a script may use it only to make sure that a replica leads.
    pub(super) fn step_command(&mut self, node: Node, command: Command) {
        let (input, effect, fault) = match command {
            Command::Campaign(fault) => (Input::Campaign, Effect::Campaign, fault),
            Command::Snapshot(fault) => (Input::Snapshot, Effect::Snapshot, fault),
            Command::Operator(index, fault) => {
                return self.step_tracked_request(node, index, fault);
            }
        };
        let is_met = match effect {
            Effect::Campaign => self.current_leader() == Some(node),
            // A snapshot may wait for a busy disk without any sign of it.
            _ => !self.machines[node].disk.is_idle(),
        };
        let reactions = self.ctx.counters.effects[effect as usize];
        self.step(node, input);
        if is_met || self.ctx.counters.effects[effect as usize] > reactions {
            self.trackers.requests.credit(fault);
        } else if effect == Effect::Campaign {
            self.await_leader(fault, node);
        }
    }

    /// Credits `fault` if `node` campaigns within the minimum election timeout.
    fn await_leader(&mut self, fault: FaultNumber, node: Node) {
        let deadline = self.ctx.now + self.config.min_election_timeout();
        self.trackers.requests.await_leader(fault, node, deadline);
    }

    /// Passes `fault` to the operator. If the engine can refuse it, tracks its outcome.
    pub(super) fn start_tracked_request(
        &mut self,
        number: FaultNumber,
        fault: &Fault,
        nodes: &[Node],
    ) {
        if !matches!(
            fault,
            Fault::Reconfigure(_) | Fault::RaiseVersion(_) | Fault::Transfer(_)
        ) {
            return self.start_operator_fault(number, fault, nodes);
        }
        self.trackers.requests.register(number);
        let old = self.operator.goal_or_latest(number);
        self.start_operator_fault(number, fault, nodes);
        let (requests, current) = (&mut self.trackers.requests, self.operator.log.latest());
        match fault {
            Fault::Reconfigure(_) => {
                requests.on_goal(number, &old, &self.operator.goal_or_latest(number), current)
            }
            Fault::RaiseVersion(version) => requests.on_raise(number, *version, current),
            _ => {}
        }
    }

    /// Steps the process with the operator's command at `index`. A transfer has an effect if the
    /// leader sends a message in response, or if the receiver takes over.
    fn step_tracked_request(&mut self, node: Node, index: usize, fault: FaultNumber) {
        let command = self.operator.commands[index].clone();
        let OperatorCommand::TransferLeadership(to) = command else {
            self.trackers.requests.on_command(node, command);
            return self.step_operator_command(node, index);
        };
        let sent = self.ctx.counters.costs.messages;
        self.step_operator_command(node, index);
        if self.ctx.counters.costs.messages > sent {
            self.trackers.requests.credit(fault);
        } else {
            self.await_leader(fault, to);
        }
    }
}
