//! Runs the `bootstrap` and `ready` commands of a new cluster, each until it succeeds.

use std::collections::VecDeque;

use synod_adapter::{Node, Output};

use crate::blame;
use crate::error::RunnerError;
use crate::kernel::memory::SECOND;
use crate::kernel::net::sessions;
use crate::kernel::tasks::{Exit, ProcessId};
use crate::kernel::{Kernel, fs};
use crate::server_file::placeholders::Placeholders;
use crate::server_file::{ServerFile, Template};
use crate::server_log::ServerLog;

/// The time for the whole startup in maximum election timeouts, before `timeout-multiplier`.
const TIMEOUT_ELECTIONS: u64 = 200;

/// The startup of one founder.
#[derive(Clone)]
pub(crate) struct Startup {
    /// The keys and the commands that have yet to succeed, in order.
    remaining: VecDeque<(&'static str, &'static Template)>,
    running: Option<ProcessId>,
    log: ServerLog,
    /// The end and the output of the last attempt, if it has failed.
    failure: Option<(Exit, String)>,
    retry_at: Option<u64>,
    retry_delay: u64,
    began_at: u64,
    timeout: u64,
}

impl Startup {
    /// Returns `None` if `replica` has no command to run.
    pub fn new(file: &'static ServerFile, replica: &Placeholders<'_>, now: u64) -> Option<Self> {
        let is_first = replica.is_first_founder();
        let commands = [
            ("bootstrap", file.bootstrap.as_ref().filter(|_| is_first)),
            ("ready", file.ready.as_ref()),
        ];
        let remaining = VecDeque::from_iter(
            commands
                .into_iter()
                .filter_map(|(key, command)| Some((key, command?))),
        );
        let election = replica.setup.knobs.election_timeout.1.0 * replica.clock_speed();
        let timeout =
            election.saturating_mul(TIMEOUT_ELECTIONS * u64::from(file.timeout_multiplier()));
        (!remaining.is_empty()).then(|| Self {
            remaining,
            running: None,
            log: ServerLog::default(),
            failure: None,
            retry_at: None,
            retry_delay: election,
            began_at: now,
            timeout,
        })
    }

    pub fn is_done(&self) -> bool {
        self.remaining.is_empty()
    }

    pub fn deadline(&self) -> Option<u64> {
        (!self.is_done()).then(|| {
            self.retry_at
                .unwrap_or(self.began_at.saturating_add(self.timeout))
        })
    }

    /// Logs the output of `process`. Returns `false` if that is not the running command.
    pub fn on_output(&mut self, process: ProcessId, bytes: &[u8], out: &mut Vec<Output>) -> bool {
        let is_own = self.running == Some(process);
        if is_own {
            out.extend(self.log.push(bytes).iter().map(|line| note(line)));
        }
        is_own
    }

    /// Ends or starts an attempt. Returns whether the machine's processes have something to react to.
    pub fn advance(
        &mut self,
        kernel: &mut Kernel,
        replica: &Placeholders<'_>,
        out: &mut Vec<Output>,
    ) -> Result<bool, RunnerError> {
        let Some(&(key, command)) = self.remaining.front() else {
            return Ok(false);
        };
        if let Some(process) = self.running
            && let Some(exit) = kernel.tasks.exit_of(process)
        {
            self.on_output(process, b"\n", out);
            out.push(note(&format!("`{key}` {exit}")));
            let log = std::mem::take(&mut self.log);
            (self.running, self.failure) = (None, None);
            kernel.tasks.kill_family(process);
            if exit == Exit::Status(0) {
                self.remaining.pop_front();
            } else {
                self.failure = Some((exit, blame::report(kernel, process, &log)));
                self.retry_at = Some(kernel.now() + self.retry_delay);
                // Attempts cost CPU time, so a command that never succeeds gets few.
                self.retry_delay += self.retry_delay / 4;
            }
            return Ok(true);
        }
        if kernel.now() - self.began_at >= self.timeout {
            return Err(self.timeout_error(kernel, key, replica.node));
        }
        self.retry_at.take_if(|time| *time <= kernel.now());
        let is_due = self.running.is_none() && self.retry_at.is_none() && is_up(kernel, replica);
        if is_due {
            self.running = Some(kernel.start(&replica.program(command)?, fs::TEMPORARY)?);
        }
        Ok(is_due)
    }

    fn timeout_error(&self, kernel: &Kernel, key: &str, node: Node) -> RunnerError {
        let (state, log) = match (&self.failure, self.running) {
            (Some((exit, log)), _) => (format!("its last attempt {exit}"), log.clone()),
            (None, Some(process)) => (
                "it is still running".to_owned(),
                blame::report(kernel, process, &self.log),
            ),
            (None, None) => (
                "it has not started".to_owned(),
                "    a replica does not listen".to_owned(),
            ),
        };
        let outcome = format!(
            "did not succeed on {node} within {} simulated seconds, which `timeout-multiplier` scales; {state}",
            self.timeout / SECOND
        );
        RunnerError::Command {
            command: key.to_owned(),
            outcome,
            log,
        }
    }
}

/// Returns whether this replica listens for clients, and every other founder has opened a socket.
fn is_up(kernel: &Kernel, replica: &Placeholders<'_>) -> bool {
    let is_connected = |peer: &Node| {
        *peer == replica.node || sessions::received_from(&kernel.net, *peer).is_some()
    };
    kernel.net.serves(replica.file.client.port())
        && replica.deployment.founders.iter().all(is_connected)
}

fn note(text: &str) -> Output {
    Output::Note(format!("(startup) {text}"))
}
