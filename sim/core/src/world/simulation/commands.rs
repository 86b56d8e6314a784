//! Operator commands (`campaign`, `snapshot`, and those of the simulated operator).
//!
//! A replica that is recovering or paused receives a command once it is ready and running. A
//! command is dropped if the replica is down, if its process dies first, or at the heal.

use synod_adapter::ids::Node;
use synod_adapter::process::Input;
use synod_adapter::time::Span;

use super::DynSimulation;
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

    /// Steps the process with `command`. The delivery itself counts as the effect of the fault,
    /// because a script may ask a replica to campaign only to make sure that it leads.
    pub(super) fn step_command(&mut self, node: Node, command: Command) {
        let (input, fault) = match command {
            Command::Campaign(fault) => (Input::Campaign, fault),
            Command::Snapshot(fault) => (Input::Snapshot, fault),
            Command::Operator(index, fault) => {
                return self.step_operator_command(node, index, fault);
            }
        };
        self.ctx.fault_counts.credit(fault);
        self.step(node, input);
    }
}
