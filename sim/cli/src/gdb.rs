//! `replay --gdb`: repeats a run, and serves one process of a server to gdb from an event on.

use std::net::{Ipv4Addr, TcpListener};

use clap::Args;
use synod_adapter::{Node, server};
use synod_check::trace::event_log::Line;
use synod_core::internal::SteppedRun;
use synod_core::run::RunSpec;
use synod_reports::record::RunRecord;

use crate::terminal::{CommandError, note, print_stderr, shell_quote};

#[derive(Args, Clone, Debug)]
pub(crate) struct GdbOptions {
    /// With --server, serve a replica to gdb from just before the event of --break or --state, or else of the
    /// failure. The replica is that of --node, or else of the event
    #[arg(long, env = "SYNOD_GDB", value_parser = clap::builder::FalseyValueParser::new())]
    pub gdb: bool,
    /// The port on 127.0.0.1 to which gdb connects [default: a free one]
    #[arg(long, env = "SYNOD_GDB_PORT", value_name = "PORT", requires = "gdb")]
    gdb_port: Option<u16>,
    /// The replica's process to debug [default: the one with the most threads]
    #[arg(long, env = "SYNOD_GDB_PROCESS", value_name = "PID", requires = "gdb")]
    gdb_process: Option<u32>,
}

impl GdbOptions {
    pub fn check(&self) -> Result<(), CommandError> {
        if self.gdb && server::installed().is_none() {
            return Err(CommandError::usage(
                "--gdb needs --server; for an engine in this program, run `replay --in-process` under gdb",
            ));
        }
        Ok(())
    }

    /// Runs `spec` with gdb attached from the last of `events`, and returns the run's record.
    pub fn debug(
        &self,
        spec: &RunSpec,
        events: &[Line],
        wanted: Option<&str>,
    ) -> Result<RunRecord, CommandError> {
        let replicas = || (0..spec.plan.cluster.replicas).map(Node);
        let named = |name: &str| replicas().find(|node| node.to_string() == name);
        let node = match wanted {
            Some(name) => named(name),
            None => events
                .iter()
                .rev()
                .find_map(|line| line.text.split([' ', ':']).find_map(named)),
        };
        let node = node.ok_or_else(|| {
            CommandError::usage("--gdb needs a replica of this run; use --node r1, for example")
        })?;
        let event = events.last().map_or(0, |line| line.number);
        if let Some(fork) = events
            .iter()
            .find(|line| line.text.starts_with("fork of the run"))
        {
            note(&format!(
                "gdb cannot follow the audit that begins at event #{}, and attaches before it",
                fork.number
            ));
        }
        let start = || {
            SteppedRun::start(spec).ok_or_else(|| CommandError::harness("the engine is unknown"))
        };
        let (steps, mut run) = (start()?.run_through(event), start()?);
        // Before a boot, there is no process, or that of the last boot.
        let is_boot = events
            .last()
            .is_some_and(|line| matches!(line.text.split(' ').nth(1), Some("starts" | "restarts")));
        (usize::from(!is_boot)..steps).for_each(|_| _ = run.step());
        loop {
            if let Some(system) = run.operating_system(node)
                && let processes @ [_, ..] = &system.processes()[..]
            {
                let (process, listener) = self.announce(node, event, processes)?;
                let (connection, _) = listener.accept().map_err(CommandError::harness)?;
                drop(listener);
                system.attach_debugger(process, connection);
                return Ok(run.finish());
            }
            if !run.step() {
                return Err(CommandError::usage(format!(
                    "{node} has no process at event #{event} or later"
                )));
            }
        }
    }

    /// Chooses one of `processes`, opens the port, and prints the command that connects to it.
    fn announce(
        &self,
        node: Node,
        event: u64,
        processes: &[(u32, String)],
    ) -> Result<(u32, TcpListener), CommandError> {
        let list = String::from_iter(
            processes
                .iter()
                .map(|(id, program)| format!("\n  {id} {program}")),
        );
        let (id, program) = processes
            .iter()
            .find(|(id, _)| self.gdb_process.is_none_or(|wanted| wanted == *id))
            .ok_or_else(|| {
                CommandError::usage(format!(
                    "--gdb-process names none of the processes of {node}:{list}"
                ))
            })?;
        let port = self.gdb_port.unwrap_or(0);
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).map_err(|error| {
            CommandError::usage(format!("cannot listen on port {port}: {error}"))
        })?;
        let address = listener.local_addr().map_err(CommandError::harness)?;
        if processes.len() > 1 {
            print_stderr(&format!("--gdb-process can choose among:{list}"));
        }
        print_stderr(&format!(
            "{node} waits before event #{event}. A crash of its machine, or the end of the run, shows as SIGKILL. Connect with:\n  gdb {} -ex 'set sysroot /' -ex 'set can-use-hw-watchpoints 0' -ex 'target remote {address}'",
            shell_quote(program)
        ));
        Ok((*id, listener))
    }
}
