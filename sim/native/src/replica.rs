//! One boot of a replica: passes the simulator's inputs to a kernel, and its effects back.

use std::collections::BTreeMap;

use synod_adapter::internal::{DiskDetail, MemoryOp, OperatingSystem, Received};
use synod_adapter::log_event::LogEvent;
use synod_adapter::membership::{Deployment, OperatorCommand};
use synod_adapter::server::{AdminCommand, Task, TaskOutcome};
use synod_adapter::{DiskOp, Input, Node, Now, OpId, Output, Process, Setup};

use crate::admin::AdminCommands;
use crate::clients::frontend::Frontend;
use crate::error::RunnerError;
use crate::frames;
use crate::kernel::fs::disk::DiskRequest;
use crate::kernel::fs::{DATA, mount};
use crate::kernel::memory::{MILLISECOND, SECOND};
use crate::kernel::net::sessions;
use crate::kernel::platform::Program;
use crate::kernel::tasks::{Exit, ProcessId};
use crate::kernel::{Effect, Kernel, scheduler};
use crate::server::Definition;
use crate::server_file::placeholders::Placeholders;
use crate::server_log::{Role, ServerLog};
use crate::startup::Startup;
use crate::{blame, setup, trial};

/// The monotonic clock when a server starts. Programs subtract timeouts from it.
pub(crate) const UPTIME: u64 = 3600 * SECOND;
/// The simulator's wall clock at the start of a run.
pub(crate) const EPOCH: u64 = 1_704_067_200 * SECOND;

/// The server's wall clock at that time. It is noon, so that a clock jump leaves the date in a log line,
/// and thereby a failure's fingerprint, unchanged.
pub(crate) const SERVER_EPOCH: u64 = EPOCH + 12 * 3600 * SECOND;

/// A server starts at a random time up to this long after its boot. Replicas that boot together would
/// otherwise seed their RNGs with equal times, and split every vote.
const START_DELAY_MAX: u64 = 20 * MILLISECOND;

pub(crate) struct Replica {
    server: &'static Definition,
    installed: (Setup, Deployment),
    node: Node,
    /// `None` before the boot, and after an error of the runner.
    machine: Option<Machine>,
}

impl Replica {
    pub fn new(server: &'static Definition, installed: (Setup, Deployment), node: Node) -> Self {
        Self {
            server,
            installed,
            node,
            machine: None,
        }
    }

    fn try_step(
        &mut self,
        now: Now,
        input: Input<'_>,
        out: &mut Vec<Output>,
    ) -> Result<(), RunnerError> {
        let replica = self.server.placeholders(&self.installed, self.node);
        if let Input::Boot { entropy } = input {
            self.machine = Some(Machine::new(self.server, replica, entropy)?);
        }
        self.machine
            .as_mut()
            .map_or(Ok(()), |machine| machine.step(replica, now, input, out))
    }
}

impl Process for Replica {
    fn step(&mut self, now: Now, input: Input<'_>, out: &mut Vec<Output>) {
        if let Err(error) = self.try_step(now, input, out) {
            self.machine = None;
            self.server.give_up(&error);
        }
    }

    fn deadline(&self) -> Option<u64> {
        let machine = self.machine.as_ref()?;
        let deadline = machine
            .deadline
            .into_iter()
            .chain(machine.commands.deadline())
            .chain(machine.startup.as_ref().and_then(Startup::deadline))
            .min()?;
        Some((deadline - UPTIME).div_ceil(machine.clock_speed))
    }

    fn log_events(&mut self, into: &mut Vec<LogEvent>) {
        let term = self.machine.as_mut().and_then(|it| it.new_term.take());
        into.extend(term.map(LogEvent::Leader));
    }

    fn finished_tasks(&mut self, into: &mut Vec<(Task, TaskOutcome)>) {
        if let Some(machine) = &mut self.machine {
            into.append(&mut machine.commands.finished);
            if let Frontend::Connections(connections) = &mut machine.clients {
                into.append(&mut connections.finished);
            }
        }
    }

    fn is_leader(&self) -> Option<bool> {
        let patterns = self.server.file.leader.as_ref()?;
        match self.machine.as_ref()?.role {
            // Without that pattern, the server may have stepped down since.
            Role::Leader(_) => patterns.follows.as_ref().map(|_| true),
            Role::Candidate(_) | Role::Follower => Some(false),
        }
    }

    fn fork(&self) -> Option<Box<dyn Process>> {
        None
    }

    fn memory_ops(&mut self, into: &mut Vec<MemoryOp>) {
        if let Some(machine) = &mut self.machine {
            into.append(&mut machine.stores);
        }
    }

    fn operating_system(&mut self) -> Option<&mut dyn OperatingSystem> {
        Some(self)
    }
}

impl OperatingSystem for Replica {
    fn take_disk_detail(&mut self, op: OpId) -> Option<DiskDetail> {
        self.machine.as_mut()?.disk_details.remove(&op)
    }

    fn received_from(&self, peer: Node) -> Option<Received> {
        sessions::received_from(&self.machine.as_ref()?.kernel.net, peer)
    }

    fn on_peer_power_loss(&mut self, peer: Node, received: Received) {
        if let Some(machine) = &mut self.machine {
            sessions::on_power_loss(&mut machine.kernel.net, peer, received);
        }
    }

    fn begin_startup(&mut self) {
        if let Some(machine) = &mut self.machine {
            let replica = self.server.placeholders(&self.installed, self.node);
            machine.startup = Startup::new(self.server.file, &replica, machine.kernel.now());
        }
    }

    fn is_starting(&self) -> bool {
        self.machine
            .iter()
            .flat_map(|machine| &machine.startup)
            .any(|startup| !startup.is_done())
    }
}

struct Machine {
    server: &'static Definition,
    kernel: Kernel,
    program: Program,
    starts_at: u64,
    /// `None` until the disk is mounted.
    process: Option<ProcessId>,
    clients: Frontend,
    commands: AdminCommands,
    startup: Option<Startup>,
    /// The stores and the details that accompany the outputs of the last step.
    stores: Vec<MemoryOp>,
    disk_details: BTreeMap<OpId, DiskDetail>,
    log: ServerLog,
    client_log: ServerLog,
    role: Role,
    /// The term in which the replica has started to lead, until that is reported.
    new_term: Option<u64>,
    clock_speed: u64,
    /// On the kernel's clock.
    deadline: Option<u64>,
    is_ready: bool,
}

impl Machine {
    fn new(
        server: &'static Definition,
        placeholders: Placeholders<'_>,
        entropy: [u8; 32],
    ) -> Result<Self, RunnerError> {
        let tree = setup::prepare(server, &placeholders)?.in_memory.clone();
        let mut kernel = setup::new_kernel(server, &placeholders, tree, entropy)?;
        Ok(Self {
            server,
            starts_at: UPTIME + kernel.draw(START_DELAY_MAX as usize) as u64,
            kernel,
            program: placeholders.program(&server.file.command)?,
            process: None,
            clients: Frontend::new(&server.file.client, &placeholders)?,
            commands: AdminCommands::default(),
            startup: None,
            stores: Vec::new(),
            disk_details: BTreeMap::new(),
            log: ServerLog::default(),
            client_log: ServerLog::default(),
            role: Role::Follower,
            new_term: None,
            clock_speed: placeholders.clock_speed(),
            deadline: None,
            is_ready: false,
        })
    }

    fn step(
        &mut self,
        replica: Placeholders<'_>,
        now: Now,
        input: Input<'_>,
        out: &mut Vec<Output>,
    ) -> Result<(), RunnerError> {
        let kernel = &mut self.kernel;
        let monotonic = UPTIME + now.mono * self.clock_speed;
        let since_epoch =
            (now.wall.wrapping_sub(EPOCH) as i64).saturating_mul(self.clock_speed as i64);
        kernel.set_time(monotonic, SERVER_EPOCH.saturating_add_signed(since_epoch));
        match input {
            Input::Message { from, bytes } => {
                sessions::on_message(&mut kernel.net, from);
                self.clients.on_message(kernel, bytes);
            }
            Input::Request { from, bytes } => self.clients.on_request(kernel, from, bytes, out),
            Input::Connected { peer, session } => {
                sessions::on_opened(&mut kernel.net, peer, session)
            }
            Input::Disconnected { peer, .. } => sessions::on_closed(&mut kernel.net, peer),
            Input::Disk { op, result } => kernel.fs.complete(op, result),
            Input::Snapshot => {
                self.commands
                    .start(kernel, replica, (AdminCommand::Snapshot, None), out)?
            }
            Input::Operator(OperatorCommand::TransferLeadership(to)) => {
                self.commands
                    .start(kernel, replica, (AdminCommand::Transfer(*to), None), out)?
            }
            Input::Task(Task::Admin(command, timeout)) => {
                self.commands
                    .start(kernel, replica, (*command, Some(*timeout)), out)?
            }
            Input::Task(Task::Lock(request)) => {
                if let Frontend::Connections(connections) = &mut self.clients {
                    connections.on_lock_request(&mut kernel.net, request, self.clock_speed, out);
                }
            }
            _ => {}
        }
        if self.process.is_none() && monotonic < self.starts_at {
            self.deadline = Some(self.starts_at);
            return Ok(());
        }
        if self.process.is_none() && mount::mount(&mut kernel.fs, DATA) {
            self.process = Some(self.clients.start_server(kernel, &self.program)?);
        }
        loop {
            self.deadline = scheduler::run(&mut self.kernel, monotonic)?;
            self.pass_on_effects(now, out);
            let kernel = &mut self.kernel;
            let has_news = self.commands.collect(kernel, out)
                | self.clients.collect(kernel, self.role, out)
                | self.clients.start_program(kernel)?
                | self
                    .startup
                    .as_mut()
                    .map_or(Ok(false), |startup| startup.advance(kernel, &replica, out))?;
            if !has_news {
                break;
            }
        }
        if self.process.is_some()
            && self.clients.is_ready(&self.kernel)
            && !std::mem::replace(&mut self.is_ready, true)
        {
            out.push(Output::Ready);
        }
        if let Some(process) = self.process
            && let Some(exit) = self.kernel.tasks.exit_of(process)
        {
            return self.report_exit(process, exit, out);
        }
        self.clients.check_program(&self.kernel, &self.client_log)
    }

    /// Halts the replica, unless the emulated kernel may have caused the server's exit.
    fn report_exit(
        &mut self,
        process: ProcessId,
        exit: Exit,
        out: &mut Vec<Output>,
    ) -> Result<(), RunnerError> {
        out.extend(self.log.push(b"\n").into_iter().map(Output::Note));
        let (kernel, log) = (&self.kernel, &self.log);
        if let Some(gap) =
            blame::suspects(kernel, process).find(|gap| !self.server.harmless_gaps().contains(gap))
        {
            return Err(RunnerError::Refused {
                gap: gap.clone(),
                log: blame::report(kernel, process, log),
            });
        }
        out.extend(
            blame::evidence(kernel, process, log)
                .iter()
                .map(|line| Output::Note(format!("(synod) {line}"))),
        );
        out.push(Output::Halt {
            reason: format!("the server {exit}: {}", log.cause()),
            damaged: false,
        });
        Ok(())
    }

    fn pass_on_effects(&mut self, now: Now, out: &mut Vec<Output>) {
        for effect in self.kernel.effects.drain(..) {
            match effect {
                Effect::Store(store) => {
                    trial::note(|it| it.has_written = true);
                    self.stores.push(store);
                }
                Effect::Disk(DiskRequest {
                    id: op,
                    op: what,
                    detail,
                }) => {
                    self.disk_details.extend(detail.map(|detail| (op, detail)));
                    trial::note(|it| it.has_written |= matches!(what, DiskOp::Write { .. }));
                    out.push(Output::Disk { op, what });
                }
                Effect::Send(to, segment) => out.push(Output::Send {
                    to,
                    bytes: frames::encode(&segment, self.role),
                }),
                Effect::Log(process, _, bytes) if self.clients.is_program(process) => {
                    let lines = self.client_log.push(&bytes);
                    out.extend(
                        lines
                            .iter()
                            .map(|it| Output::Note(format!("(client) {it}"))),
                    );
                }
                Effect::Log(process, _, bytes) if self.commands.on_output(process, &bytes, out) => {
                }
                Effect::Log(process, _, bytes)
                    if self
                        .startup
                        .as_mut()
                        .is_some_and(|it| it.on_output(process, &bytes, out)) => {}
                Effect::Log(_, _, bytes) => {
                    for line in self.log.push(&bytes) {
                        let (patterns, time) = (
                            self.server.file.leader.as_ref(),
                            now.wall.saturating_sub(EPOCH) / MILLISECOND,
                        );
                        let announced = patterns.and_then(|it| Role::announced_by(&line, it, time));
                        self.role = announced.unwrap_or(self.role);
                        if let Some(Role::Leader(term)) = announced {
                            self.new_term = Some(term);
                        }
                        trial::note(|it| it.has_led |= matches!(self.role, Role::Leader(_)));
                        out.push(Output::Note(line));
                    }
                }
            }
        }
    }
}
