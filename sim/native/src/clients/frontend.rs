//! The way in which requests reach the server of one machine.

use synod_adapter::internal::Observation;
use synod_adapter::kit::client_codec::{self, Request};
use synod_adapter::{Client, ClientReply, Output, Refusal, Session};

use super::connections::Connections;
use super::limits::Unreadable;
use super::lines::LineChannel;
use super::observations::shown;
use super::rule_counts;
use super::sql::SqlSessions;
use crate::error::RunnerError;
use crate::kernel::platform::Program;
use crate::kernel::tasks::ProcessId;
use crate::kernel::{Kernel, fs};
use crate::server_file::ClientRules;
use crate::server_file::placeholders::Placeholders;
use crate::server_log::{Role, ServerLog};
use crate::{blame, frames};

#[derive(Clone)]
pub(crate) enum Frontend {
    Connections(Connections),
    Sql(SqlSessions),
    /// The server itself reads lines.
    Server(LineChannel),
    /// A client program does. It starts once the server listens on `port`.
    Program {
        channel: LineChannel,
        program: Program,
        port: Option<u16>,
        process: Option<ProcessId>,
    },
}

impl Frontend {
    pub fn new(
        rules: &'static ClientRules,
        replica: &Placeholders<'_>,
    ) -> Result<Self, RunnerError> {
        let mut channel = LineChannel::new(*rules.protocol, replica.node, replica.setup.replicas);
        channel.feeds = rules.feeds();
        Ok(match &rules.command {
            Some(command) => Self::Program {
                channel,
                program: replica.program(command)?,
                port: rules.port(),
                process: None,
            },
            None if rules.protocol.uses_lines() => Self::Server(channel),
            None => SqlSessions::new(rules)
                .map_or(Self::Connections(Connections::new(rules)), Self::Sql),
        })
    }

    pub fn start_server(
        &mut self,
        kernel: &mut Kernel,
        program: &Program,
    ) -> Result<ProcessId, RunnerError> {
        let process = kernel.start(program, fs::DATA)?;
        if let Self::Server(channel) = self {
            channel.attach(kernel, process);
        }
        Ok(process)
    }

    /// Returns whether a started server can take messages. It may need its peers before it serves clients.
    pub const fn is_ready(&self, kernel: &Kernel) -> bool {
        match self {
            Self::Server(channel) => !channel.awaits_init,
            _ => kernel.net.is_used,
        }
    }

    pub fn on_message(&mut self, kernel: &mut Kernel, frame: &[u8]) {
        match (frames::decode(frame), self) {
            (Some(segment), _) => kernel.net.receive(segment),
            (None, Self::Server(channel)) => frames::decode_line(frame)
                .into_iter()
                .for_each(|it| channel.write(kernel, it)),
            (None, _) => {}
        }
    }

    pub fn on_request(
        &mut self,
        kernel: &mut Kernel,
        client: Client,
        bytes: &[u8],
        out: &mut Vec<Output>,
    ) {
        match self {
            Self::Connections(connections) => {
                connections.on_request(&mut kernel.net, client, bytes, out)
            }
            Self::Sql(sessions) => sessions.on_request(&mut kernel.net, client, bytes, out),
            Self::Server(channel) | Self::Program { channel, .. } if channel.is_attached() => {
                channel.on_request(kernel, client, bytes)
            }
            Self::Server(_) | Self::Program { .. } => {
                out.extend(super::consumers::refusal(client, bytes));
                if let Some(Request::Call(_, sequence, ..)) = client_codec::request(bytes) {
                    out.push(client_codec::reply(
                        client,
                        &ClientReply::refused(Session(0), sequence, Refusal::Retry(None)),
                    ));
                }
            }
        }
    }

    /// Starts the client program if its time has come, and returns whether it did.
    pub fn start_program(&mut self, kernel: &mut Kernel) -> Result<bool, RunnerError> {
        if let Self::Program {
            channel,
            program,
            port,
            process: process @ None,
        } = self
            && kernel.net.serves(*port)
        {
            let started = kernel.start(program, fs::TEMPORARY)?;
            channel.attach(kernel, *process.insert(started));
            return Ok(true);
        }
        Ok(false)
    }

    /// Passes on what a replica with `role` has sent. Returns whether its processes have something to react to.
    pub fn collect(
        &mut self,
        kernel: &mut Kernel,
        role: Role,
        out: &mut Vec<Output>,
    ) -> Result<bool, Unreadable> {
        match self {
            Self::Connections(connections) => connections.collect_replies(&mut kernel.net, out),
            Self::Sql(sessions) => {
                let now = kernel.now();
                sessions.advance(&mut kernel.net, now, out)
            }
            Self::Server(channel) | Self::Program { channel, .. } => {
                let has_started = !channel.awaits_init;
                let has_output = channel.collect(kernel, role, out)?;
                if has_output && has_started {
                    rule_counts::with(|it| it.on_lines(self.unfinished_line()));
                }
                Ok(has_output)
            }
        }
    }

    /// Returns when a client sends its next statement, on the kernel's clock.
    pub fn deadline(&self) -> Option<u64> {
        match self {
            Self::Sql(sessions) => sessions.deadline(),
            _ => None,
        }
    }

    /// Returns the start of what the program has written since its last newline.
    pub fn unfinished_line(&self) -> Option<String> {
        let (Self::Server(channel) | Self::Program { channel, .. }) = self else {
            return None;
        };
        Some(shown(channel.unfinished.unfinished())).filter(|it| !it.is_empty())
    }

    pub const fn observations(&mut self) -> &mut Vec<Observation> {
        match self {
            Self::Connections(connections) => &mut connections.observations,
            Self::Sql(sessions) => &mut sessions.observations,
            Self::Server(channel) | Self::Program { channel, .. } => &mut channel.observations,
        }
    }

    pub fn is_program(&self, id: ProcessId) -> bool {
        matches!(self, Self::Program { process, .. } if *process == Some(id))
    }

    /// Fails if the client program has ended.
    pub fn check_program(&self, kernel: &Kernel, log: &ServerLog) -> Result<(), RunnerError> {
        if let Self::Program {
            program,
            process: Some(process),
            ..
        } = self
            && let Some(exit) = kernel.tasks.exit_of(*process)
        {
            let outcome = format!(
                "of `client.command` {exit}, but a client program must outlast every error"
            );
            return Err(RunnerError::Command {
                command: program.arguments.join(" "),
                outcome,
                log: blame::report(kernel, *process, log),
            });
        }
        Ok(())
    }
}
