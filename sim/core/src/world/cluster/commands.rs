//! Operator commands (`campaign`, `snapshot`, and those of the simulated operator).
//!
//! A replica that is recovering or paused receives a command once it is ready and running. A
//! command is dropped if the replica is down, if its process dies first, or at the heal.

use synod_adapter::ids::{FaultNumber, Node};
use synod_adapter::internal::MachineTask;
use synod_adapter::membership::{CommandResult, OperatorCommand};
use synod_adapter::process::Input;
use synod_adapter::server::{AdminCommand, Task, TaskOutcome};
use synod_scenario::choices::Topic;

use super::DynCluster;
use crate::world::counters::Effect;
use crate::world::machine::{Command, Machine, QueuedInput, State};
use crate::world::operator::transfer;

impl DynCluster<'_> {
    pub fn send_command(&mut self, node: Node, command: Command) {
        if self.machines[node].runs() {
            self.machines[node].commands.push_back(command);
            self.deliver_commands(node);
        }
    }

    /// Delivers the waiting commands in order, for as long as the replica can take them.
    pub fn deliver_commands(&mut self, node: Node) {
        let next = |machine: &mut Machine| {
            let (is_up, is_serving) = (machine.state == State::Up, machine.is_serving());
            let is_due = |it: &mut Command| is_serving || is_up && matches!(it, Command::Stop);
            machine.commands.pop_front_if(is_due)
        };
        while let Some(command) = next(&mut self.machines[node]) {
            if self.machines[node].queues() {
                self.machines[node].enqueue(&mut self.ctx, node, QueuedInput::Command(command));
            } else {
                self.step_command(node, command);
            }
        }
    }

    /// Steps the process with `command`, and credits its fault if the process reacts. A `campaign`
    /// at the leader counts too, because a script may use it only to make sure that a replica leads.
    pub fn step_command(&mut self, node: Node, command: Command) {
        let (input, effect, fault) = match command {
            Command::Campaign(fault) => (Input::Campaign, Effect::Campaign, fault),
            Command::Snapshot(fault) if self.config.platform.has_admin_tasks() => {
                self.machines[node]
                    .admin_programs
                    .push((AdminCommand::Snapshot, fault));
                return self.step(node, Input::Snapshot);
            }
            Command::Snapshot(fault) => (Input::Snapshot, Effect::Snapshot, fault),
            Command::Maintenance(name, fault) => {
                self.trackers.answers.on_disturbance();
                return self.start_task(node, MachineTask::Maintenance(name, fault));
            }
            Command::Stop => return self.step(node, Input::Stop),
            Command::Task(task) => return self.step(node, Input::Task(&task)),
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

    /// Sends `node` the maintenance command `name`, or a random one.
    pub fn request_maintenance(&mut self, node: Node, name: Option<&str>, fault: FaultNumber) {
        let mut names = self.config.platform.maintenance.to_vec();
        names.retain(|other| name.is_none_or(|name| name == *other));
        if !names.is_empty() {
            self.clients
                .producers
                .on_maintenance(self.ctx.next_trace_number);
            let index = self
                .ctx
                .draw_for(fault, node, Topic::Operator, names.len() as u64);
            self.send_command(
                node,
                Command::Maintenance(names[usize::try_from(index).unwrap_or(0)], fault),
            );
        }
    }

    pub fn start_task(&mut self, node: Node, task: MachineTask) {
        if let Some(system) = self.machines[node].operating_system() {
            system.submit(task);
            self.step(node, Input::Deadline);
        }
    }

    /// Collects the tasks that the server on `node` has finished. A `transfer` or `snapshot` is a
    /// program there, and has an effect only if that succeeds.
    pub(super) fn collect_tasks(&mut self, node: Node) {
        self.machines.collect_tasks(node);
        let runs_once = |(task, _): &mut (Task, TaskOutcome)| {
            matches!(
                task,
                Task::Admin(AdminCommand::Snapshot | AdminCommand::Transfer(_), _)
            )
        };
        for (task, outcome) in
            Vec::from_iter(self.machines.finished_tasks.extract_if(.., runs_once))
        {
            let running = &mut self.machines[node].admin_programs;
            let index = running
                .iter()
                .position(|it| matches!(task, Task::Admin(command, _) if command == it.0));
            let finished = index.map(|index| running.remove(index));
            match finished.filter(|_| outcome == TaskOutcome::Done) {
                Some((AdminCommand::Transfer(to), fault)) => {
                    self.ctx.count_effect(Effect::Transfer, node);
                    if self.current_leader() == Some(to) || !self.trackers.leaders.shows_leaders() {
                        self.trackers.requests.credit(fault);
                    } else {
                        self.await_leader(fault, to);
                    }
                }
                Some((_, fault)) => {
                    self.ctx.count_effect(Effect::Snapshot, node);
                    self.trackers.requests.credit(fault);
                }
                None => {}
            }
        }
    }

    /// Credits `fault` if `node` campaigns within the minimum election timeout.
    fn await_leader(&mut self, fault: FaultNumber, node: Node) {
        let deadline = self.ctx.now + self.config.min_election_timeout();
        self.trackers.requests.await_leader(fault, node, deadline);
    }

    /// Steps the process with the operator's command at `index`. A transfer has an effect if the
    /// leader sends a message in response, or if the receiver takes over.
    fn step_tracked_request(&mut self, node: Node, index: usize, fault: FaultNumber) {
        let command = self.membership.commands[index].clone();
        let OperatorCommand::TransferLeadership(to) = command else {
            self.trackers.requests.on_command(node, command);
            self.step_operator_command(node, index);
            return;
        };
        if self.config.platform.has_admin_tasks() {
            self.machines[node]
                .admin_programs
                .push((AdminCommand::Transfer(to), fault));
            self.step_operator_command(node, index);
            return;
        }
        let sent = self.ctx.counters.costs.messages;
        if self.step_operator_command(node, index) == Some(CommandResult::Refused) {
            transfer::schedule_retry(self, fault);
        } else if self.ctx.counters.costs.messages > sent {
            self.trackers.requests.credit(fault);
        } else {
            self.await_leader(fault, to);
        }
    }

    /// Steps the process of `node` with the operator's command at `index`, and returns its answer.
    fn step_operator_command(&mut self, node: Node, index: usize) -> Option<CommandResult> {
        let command = self.membership.commands[index].clone();
        let was_new = self
            .membership
            .on_command(&mut self.ctx, &self.config, node, index);
        self.step(node, Input::Operator(&command));
        let process = self.machines[node].process.as_ref()?;
        let result = process.command_result()?;
        if result == CommandResult::Refused {
            self.membership
                .on_refusal(&mut self.ctx, node, &command, process.refusal_reason());
        }
        if !matches!(command, OperatorCommand::TransferLeadership(_)) {
            let chosen = self.membership.log.configurations();
            self.membership
                .results
                .on_result((node, &command, was_new), result, chosen);
        }
        Some(result)
    }
}
