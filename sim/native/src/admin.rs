//! Runs the operator's commands as further processes on a replica's machine.

use synod_adapter::ids::FaultNumber;
use synod_adapter::internal::{MachineTask, Observation};
use synod_adapter::server::{AdminCommand, Task, TaskOutcome};
use synod_adapter::{Output, Span};

use crate::blame;
use crate::digest_output::DigestOutput;
use crate::error::RunnerError;
use crate::kernel::output::Stream;
use crate::kernel::tasks::{Exit, ProcessId};
use crate::kernel::{Kernel, fs};
use crate::server_file::placeholders::Placeholders;
use crate::server_log::ServerLog;

/// The time for a command that nothing waits for, in maximum election timeouts.
const TIMEOUT_ELECTIONS: u64 = 8;
/// Beyond this many running commands, such a command is dropped.
const RUNNING_MAX: usize = 4;

/// The reason why a command runs.
#[derive(Clone)]
enum Purpose {
    Operator(Task),
    Maintenance(FaultNumber),
    Recovery,
    Stop,
    Digest(DigestOutput),
}

#[derive(Clone)]
struct RunningCommand {
    key: &'static str,
    process: ProcessId,
    /// On the kernel's clock. A recovery has none, because half of one may do harm, and neither has a stop.
    deadline: Option<u64>,
    purpose: Purpose,
    log: ServerLog,
}

/// The commands that run in one boot of a machine.
#[derive(Clone, Default)]
pub(crate) struct AdminCommands {
    running: Vec<RunningCommand>,
    pub finished: Vec<(Task, TaskOutcome)>,
    pub observations: Vec<Observation>,
}

fn note(text: impl std::fmt::Display) -> Output {
    Output::Note(format!("(operator) {text}"))
}

fn skipped(key: &str) -> Output {
    note(format_args!(
        "skips `{key}`, because {RUNNING_MAX} commands are running"
    ))
}

const fn default_timeout(local: &Placeholders<'_>) -> Span {
    Span(local.setup.knobs.election_timeout.1.0 * TIMEOUT_ELECTIONS)
}

impl AdminCommands {
    /// Starts `command` on the machine of `local`. Without a `timeout`, nothing waits for it or
    /// repeats it.
    pub fn start(
        &mut self,
        kernel: &mut Kernel,
        local: Placeholders<'_>,
        (command, timeout): (AdminCommand, Option<Span>),
        out: &mut Vec<Output>,
    ) -> Result<(), RunnerError> {
        let default = default_timeout(&local);
        let task = Task::Admin(command, timeout.unwrap_or(default));
        let (key, Some(template)) = local.file.operator.of(command) else {
            // A server without `raise-version` raises its version by itself.
            self.finished.push((task, TaskOutcome::Done));
            return Ok(());
        };
        if timeout.is_none() && self.running.len() >= RUNNING_MAX {
            out.push(skipped(key));
            self.finished.push((task, TaskOutcome::Refused));
            return Ok(());
        }
        let target = Placeholders {
            node: command.target().unwrap_or(local.node),
            ..local
        };
        let process = kernel.start(&target.program(template)?, fs::TEMPORARY)?;
        out.push(match command.target() {
            Some(node) => note(format_args!("runs `{key}` for {node}")),
            None => note(format_args!("runs `{key}`")),
        });
        let deadline = kernel.now() + timeout.unwrap_or(default).0 * local.clock_speed();
        self.running.push(RunningCommand {
            key,
            process,
            deadline: Some(deadline),
            purpose: Purpose::Operator(task),
            log: ServerLog::default(),
        });
        Ok(())
    }

    /// Starts the command of `task`, if the server file has one.
    pub fn start_task(
        &mut self,
        kernel: &mut Kernel,
        local: Placeholders<'_>,
        task: &MachineTask,
        out: &mut Vec<Output>,
    ) -> Result<(), RunnerError> {
        let (key, template, purpose) = match *task {
            MachineTask::Maintenance(name, fault) => (
                name,
                local.file.maintenance.get(name),
                Purpose::Maintenance(fault),
            ),
            MachineTask::Recover if self.running.iter().any(|it| it.deadline.is_none()) => {
                return Ok(());
            }
            MachineTask::Recover => (
                "recover",
                local.file.operator.recover.as_ref(),
                Purpose::Recovery,
            ),
            MachineTask::ReadLocalState(_) => (
                "digest",
                local.file.digest.as_ref(),
                Purpose::Digest(DigestOutput::default()),
            ),
        };
        if template.is_some() && self.running.len() >= RUNNING_MAX {
            out.push(skipped(key));
        } else if let Some(template) = template {
            out.push(note(format_args!("runs `{key}`")));
            let timeout = default_timeout(&local).0
                * local.clock_speed()
                * u64::from(local.file.timeout_multiplier());
            self.running.push(RunningCommand {
                key,
                process: kernel.start(&local.program(template)?, fs::TEMPORARY)?,
                deadline: (*task != MachineTask::Recover).then(|| kernel.now() + timeout),
                purpose,
                log: ServerLog::default(),
            });
        }
        Ok(())
    }

    /// Starts the command that stops the server, if the server file has one. The grace period limits it.
    pub fn start_stop(
        &mut self,
        kernel: &mut Kernel,
        local: Placeholders<'_>,
        out: &mut Vec<Output>,
    ) -> Result<(), RunnerError> {
        if let Some(template) = &local.file.stop.command {
            out.push(note("runs `stop.command`"));
            self.running.push(RunningCommand {
                key: "stop.command",
                process: kernel.start(&local.program(template)?, fs::TEMPORARY)?,
                deadline: None,
                purpose: Purpose::Stop,
                log: ServerLog::default(),
            });
        }
        Ok(())
    }

    /// Logs the output of `process`. Returns `false` if that is no command.
    pub fn on_output(
        &mut self,
        process: ProcessId,
        stream: Stream,
        bytes: &[u8],
        out: &mut Vec<Output>,
    ) -> bool {
        let Some(command) = self.running.iter_mut().find(|it| it.process == process) else {
            return false;
        };
        match &mut command.purpose {
            Purpose::Digest(output) if stream == Stream::Output => output.push(bytes),
            _ => out.extend(command.log.push(bytes).iter().map(note)),
        }
        true
    }

    /// Ends the commands that have exited or are overdue. Returns whether there was one.
    pub fn collect(&mut self, kernel: &mut Kernel, out: &mut Vec<Output>) -> bool {
        let is_over = |it: &mut RunningCommand| {
            kernel.tasks.exit_of(it.process).is_some()
                || it.deadline.is_some_and(|time| kernel.now() >= time)
        };
        let over = Vec::from_iter(self.running.extract_if(.., is_over));
        let has_news = !over.is_empty();
        for RunningCommand {
            key,
            process,
            purpose,
            mut log,
            ..
        } in over
        {
            let exit = kernel.tasks.exit_of(process);
            kernel.tasks.kill_family(process);
            out.extend(log.push(b"\n").iter().map(note));
            let end = exit.map_or("was interrupted".to_owned(), |it| it.to_string());
            out.push(note(format_args!("`{key}` {end}")));
            let (outcome, result) = if exit == Some(Exit::Status(0)) {
                (TaskOutcome::Done, Ok(()))
            } else {
                (
                    TaskOutcome::Unknown,
                    Err(format!("{end}:\n{}", blame::report(kernel, process, &log))),
                )
            };
            let (table, success) = match purpose {
                Purpose::Operator(task) => {
                    self.finished.push((task, outcome));
                    ("operator.", None)
                }
                Purpose::Maintenance(fault) => {
                    ("maintenance.", Some(Observation::Maintained(fault)))
                }
                Purpose::Recovery => ("operator.", None),
                // A server may exit before it has answered, so a failure matters only after a missed grace period.
                Purpose::Stop => ("", None),
                Purpose::Digest(output) => (
                    "",
                    Some(Observation::LocalState(
                        "the digest".to_owned(),
                        output.text(),
                    )),
                ),
            };
            self.observations.extend(success.filter(|_| result.is_ok()));
            self.observations
                .push(Observation::CommandEnded(format!("{table}{key}"), result));
        }
        has_news
    }

    pub fn has_maintenance(&self) -> bool {
        self.running.iter().any(|command| {
            matches!(
                command.purpose,
                Purpose::Maintenance(_) | Purpose::Operator(Task::Admin(AdminCommand::Snapshot, _))
            )
        })
    }

    pub fn deadline(&self) -> Option<u64> {
        self.running.iter().filter_map(|it| it.deadline).min()
    }
}
