//! Operator commands (`campaign`, `snapshot`).
//!
//! A replica that is recovering or paused receives a command once it is ready and running. A
//! command is dropped if the replica is down, if its process dies first, or at the heal.

use synod_adapter::ids::{FaultNumber, Node};
use synod_adapter::process::Input;
use synod_adapter::time::Span;
use synod_check::trace::observer::Observer;

use crate::world::due::Due;
use crate::world::machine::{Command, State, Waiting};
use crate::world::world::World;

impl<O: Observer> World<O> {
    /// Sends `command` to `nodes` on behalf of `fault`.
    pub(in crate::world) fn send_command(
        &mut self,
        nodes: &[Node],
        command: Command,
        fault: FaultNumber,
    ) {
        for node in nodes.iter().map(|node| usize::from(node.0)) {
            if self.machines[node].runs() {
                self.machines[node].commands.push_back((command, fault));
                self.deliver_commands(node);
            }
        }
    }

    /// Delivers the waiting commands in an event of their own, after the current step.
    pub(in crate::world) fn schedule_commands(&mut self, node: Node) {
        if !self.machines[usize::from(node.0)].commands.is_empty() {
            self.stage.after(Span(0), Due::Commands(node));
        }
    }

    /// Delivers the waiting commands in order, for as long as the replica can take them.
    pub(in crate::world) fn deliver_commands(&mut self, node: usize) {
        while self.machines[node].state == State::Up
            && self.machines[node].ready
            && let Some((command, fault)) = self.machines[node].commands.pop_front()
        {
            let input = Waiting::Command(command, fault);
            if self.machines[node].queues() {
                self.wait_in_line(node, input);
            } else {
                self.take(node, input);
            }
        }
    }

    /// Steps the process with `command`. Delivery counts as the effect of `fault`, because a script
    /// may ask a replica to lead only to make sure that it does.
    pub(in crate::world) fn execute_command(
        &mut self,
        node: usize,
        command: Command,
        fault: FaultNumber,
    ) {
        self.stage.by_fault.credit(fault);
        match command {
            Command::Campaign => self.feed(node, Input::Campaign),
            Command::Snapshot => self.feed(node, Input::Snapshot),
        }
    }
}
