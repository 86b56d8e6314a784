//! `replay --gdb`: repeats a run, and serves one process of a server to gdb from an event on.

use std::net::{Ipv4Addr, TcpListener};

use clap::Args;
use synod_adapter::Node;
use synod_check::FORK;
use synod_check::trace::event_record::EventKind;
use synod_check::trace::packed_log::EventLog;
use synod_core::SteppedRun;
use synod_core::run::RunSpec;
use synod_reports::record::RunRecord;
use synod_sweep::Invocation;

use crate::failure_summary::is_replica;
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

/// Where gdb attaches to a run.
#[derive(PartialEq, Eq, Debug, Default)]
pub(crate) struct AttachPoint {
    /// The number of the event.
    pub event: u64,
    /// The replica of that event, or else of the latest event that has one. For a message from r1 to r2, it is r1 at
    /// the send and r2 at the delivery.
    pub replica: Option<String>,
    pub is_boot: bool,
    /// The event at which an audit's fork has begun, which is at most `event`.
    pub fork: Option<u64>,
}

impl AttachPoint {
    /// Returns the point at the last of `lines`, which are a prefix of the event log.
    pub fn after(lines: &EventLog) -> Self {
        let mut point = Self::default();
        for (line, record) in lines.entries() {
            let mut replicas = line.about.nodes.iter().filter(|name| is_replica(name));
            let replica = match &record.kind {
                EventKind::Fault(_, fault) => {
                    point.fork = point.fork.or((fault.name() == FORK).then_some(line.number));
                    fault.replicas().next().map(|node| node.to_string())
                }
                EventKind::Delivery => replicas.next_back().cloned(),
                _ => replicas.next().cloned(),
            };
            point.replica = replica.or(point.replica);
            (point.event, point.is_boot) = (line.number, record.boot.is_some());
        }
        point
    }
}

impl GdbOptions {
    pub fn check(&self, invocation: &Invocation) -> Result<(), CommandError> {
        if self.gdb && !invocation.runner().is_some_and(|it| it.is_server()) {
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
        events: &EventLog,
        wanted: Option<&str>,
    ) -> Result<RunRecord, CommandError> {
        let point = AttachPoint::after(events);
        let name = wanted.or(point.replica.as_deref());
        let mut replicas = (0..spec.plan.cluster.replicas).map(Node);
        let node = replicas.find(|node| Some(&*node.to_string()) == name);
        let node = node.ok_or_else(|| {
            CommandError::usage("--gdb needs a replica of this run; use --node r1, for example")
        })?;
        let event = point.event;
        if let Some(fork) = point.fork {
            note(&format!(
                "gdb cannot follow the audit that begins at event #{fork}, and attaches before it"
            ));
        }
        let spec = &spec.without_second_faults();
        let start = || SteppedRun::start(spec);
        let (steps, mut run) = (start().run_through(event), start());
        // Before a boot, there is no process, or that of the last boot.
        (usize::from(!point.is_boot)..steps).for_each(|_| _ = run.step());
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
            "{node} waits before event #{event}. A crash of its machine, or the end of the run, shows as SIGKILL. Connect with:\n  gdb {} -ex 'set can-use-hw-watchpoints 0' -ex 'target remote {address}'",
            shell_quote(program)
        ));
        Ok((*id, listener))
    }
}
