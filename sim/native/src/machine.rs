//! One boot of a replica's machine: passes the simulator's inputs to a kernel, and its effects back.

use synod_adapter::internal::{MachineTask, Observation};
use synod_adapter::server::Task;
use synod_adapter::{Node, Now, Output};

use crate::admin::AdminCommands;
use crate::antithesis::AssertionReader;
use crate::clients::frontend::Frontend;
use crate::error::RunnerError;
use crate::kernel::fs::disk::DiskRequest;
use crate::kernel::fs::{DATA, mount};
use crate::kernel::memory::{MILLISECOND, SECOND};
use crate::kernel::net::sessions;
use crate::kernel::output::Stream;
use crate::kernel::platform::Program;
use crate::kernel::tasks::{Exit, ProcessId};
use crate::kernel::{Effect, Kernel, debugger, scheduler};
use crate::server::Definition;
use crate::server_file::placeholders::Placeholders;
use crate::server_log::{self, Role, ServerLog};
use crate::startup::Startup;
use crate::step::{MachineInput, Response, Stimulus};
use crate::stop::StopRequest;
use crate::{blame, exit_report, frames, setup};

/// The monotonic clock when a server starts. Programs subtract timeouts from it.
pub(crate) const UPTIME: u64 = 3600 * SECOND;
/// The simulator's wall clock at the start of a run.
pub(crate) const EPOCH: u64 = 1_704_067_200 * SECOND;

/// The server's time of day at that time. It is noon, so that a clock jump leaves the date in a log line,
/// and thereby a failure's fingerprint, unchanged.
const NOON: u64 = 12 * 3600 * SECOND;
/// The wall clock at which a program without a server file starts.
pub(crate) const SERVER_EPOCH: u64 = EPOCH + NOON;

/// A server starts at a random time up to this long after its boot. Replicas that boot together would
/// otherwise seed their RNGs with equal times, and split every vote.
const START_DELAY_MAX: u64 = 20 * MILLISECOND;

#[derive(Clone)]
pub(crate) struct Machine {
    server: &'static Definition,
    pub kernel: Kernel,
    program: Program,
    starts_at: u64,
    /// `None` until the disk is mounted.
    process: Option<ProcessId>,
    clients: Frontend,
    commands: AdminCommands,
    /// The tasks that start with the next step.
    submitted: Vec<MachineTask>,
    assertions: AssertionReader,
    startup: Option<Startup>,
    /// What the current step has produced, apart from its outputs.
    response: Response,
    log: ServerLog,
    /// The indexes of the current step's outputs that are lines of `log`, in order.
    log_outputs: Vec<usize>,
    client_log: ServerLog,
    role: Role,
    clock_speed: u64,
    /// On the kernel's clock.
    deadline: Option<u64>,
    is_ready: bool,
    /// Whether the server was asked to stop.
    stop: Option<StopRequest>,
}

impl Machine {
    pub fn new(
        server: &'static Definition,
        placeholders: Placeholders<'_>,
        entropy: [u8; 32],
    ) -> Result<Self, RunnerError> {
        let files = setup::prepare(server, &placeholders)?;
        let tree = files.in_memory.clone();
        let mut kernel = setup::new_kernel(server, &placeholders, tree, entropy)?;

        Ok(Self {
            server,
            starts_at: UPTIME + kernel.draw(START_DELAY_MAX as usize) as u64,
            kernel,
            program: placeholders.program(&server.file.command)?,
            process: None,
            clients: Frontend::new(&server.file.client, &placeholders)?,
            commands: AdminCommands::default(),
            submitted: Vec::new(),
            assertions: AssertionReader::default(),
            startup: None,
            response: Response {
                observations: files.findings.clone(),
                ..Response::default()
            },
            log: ServerLog::default(),
            log_outputs: Vec::new(),
            client_log: ServerLog::default(),
            role: Role::Follower,
            clock_speed: placeholders.clock_speed(),
            deadline: None,
            is_ready: false,
            stop: None,
        })
    }

    /// Returns a machine with processes of its own, which continues as this one would.
    pub fn copy(&self) -> Result<Self, RunnerError> {
        let mut copy = self.clone();
        copy.kernel.unshare_hardware()?;
        Ok(copy)
    }

    /// Returns the server's running processes. The first has the most threads, and so is no wrapper script.
    pub fn server_processes(&self) -> Vec<ProcessId> {
        let tasks = &self.kernel.tasks;
        let running = tasks
            .processes
            .iter()
            .filter(|(_, process)| Some(process.origin) == self.process && process.exit.is_none());
        let mut ids = Vec::from_iter(running.map(|(id, _)| *id));
        let threads = |id| {
            tasks
                .threads
                .values()
                .filter(|thread| thread.process == id)
                .count()
        };
        ids.sort_by_key(|id| std::cmp::Reverse((threads(*id), tasks[*id].cpu_time)));
        ids
    }

    /// Returns the server's program, if it has yet to start.
    pub fn waiting_program(&self) -> Option<&Program> {
        self.process.is_none().then_some(&self.program)
    }

    pub fn handle(
        &mut self,
        replica: Placeholders<'_>,
        stimulus: &Stimulus,
    ) -> Result<Response, RunnerError> {
        let mut outputs = Vec::new();
        match stimulus {
            Stimulus::Step(now, input) => {
                let result = self.step(replica, *now, input, &mut outputs);
                if let Err(error) = result {
                    outputs.retain(|output| matches!(output, Output::Note(_)));
                    return Err(RunnerError::AfterNotes(Box::new(error), outputs));
                }
            }
            Stimulus::PeerPowerLoss(peer, received) => {
                sessions::on_power_loss(&mut self.kernel.net, *peer, *received)
            }
            Stimulus::Submit(task) => self.submitted.push(task.clone()),
            Stimulus::BeginStartup => {
                self.startup = Startup::new(self.server.file, &replica, self.kernel.now())
            }
        }
        let (seen, logged) = (
            &mut self.response.observations,
            std::mem::take(&mut self.log_outputs),
        );
        let is_runner_note = |index: &usize| {
            matches!(outputs[*index], Output::Note(_)) && logged.binary_search(index).is_err()
        };
        seen.extend(
            (0..outputs.len())
                .filter(is_runner_note)
                .map(Observation::RunnerNote),
        );
        self.assertions.read_stalled(self.kernel.now(), seen);
        let mut finished = std::mem::take(&mut self.commands.finished);
        if let Frontend::Connections(connections) = &mut self.clients {
            finished.append(&mut connections.finished);
        }
        self.response
            .observations
            .append(self.clients.observations());
        self.response
            .observations
            .append(&mut self.commands.observations);
        let deadlines = [
            self.deadline,
            self.clients.deadline(),
            self.commands.deadline(),
            self.startup.as_ref().and_then(Startup::deadline),
        ];
        let received = |peer| sessions::received_from(&self.kernel.net, Node(peer));
        Ok(Response {
            outputs,
            finished,
            deadline: deadlines
                .into_iter()
                .flatten()
                .min()
                .map(|time| (time - UPTIME).div_ceil(self.clock_speed)),
            role: self.role,
            received: (0..replica.setup.replicas).map(received).collect(),
            is_ready: self.is_ready,
            is_starting: self.startup.iter().any(|startup| !startup.is_done()),
            is_in_maintenance: self.commands.has_maintenance(),
            ..std::mem::take(&mut self.response)
        })
    }

    fn step(
        &mut self,
        replica: Placeholders<'_>,
        now: Now,
        input: &MachineInput,
        out: &mut Vec<Output>,
    ) -> Result<(), RunnerError> {
        let kernel = &mut self.kernel;
        let monotonic = UPTIME + now.mono * self.clock_speed;
        let since_epoch =
            (now.wall.wrapping_sub(EPOCH) as i64).saturating_mul(self.clock_speed as i64);
        let start = self.server.file.midnight() + NOON;
        kernel.set_time(monotonic, start.saturating_add_signed(since_epoch));
        match input {
            MachineInput::Message(from, bytes) => {
                sessions::on_message(&mut kernel.net, *from);
                self.clients.on_message(kernel, bytes);
            }
            MachineInput::Request(from, bytes) => {
                self.clients.on_request(kernel, *from, bytes, out)
            }
            MachineInput::Connected(peer, session) => {
                sessions::on_opened(&mut kernel.net, *peer, *session)
            }
            MachineInput::Disconnected(peer) => sessions::on_closed(&mut kernel.net, *peer),
            MachineInput::Disk(op, result) => kernel.fs.complete(*op, result.clone()),
            MachineInput::Command(command) => {
                self.commands
                    .start(kernel, replica, (*command, None), out)?
            }
            MachineInput::Task(Task::Admin(command, timeout)) => {
                self.commands
                    .start(kernel, replica, (*command, Some(*timeout)), out)?
            }
            MachineInput::Task(Task::Lock(request)) => {
                if let Frontend::Connections(connections) = &mut self.clients {
                    connections.on_lock_request(&mut kernel.net, request, self.clock_speed, out);
                }
            }
            MachineInput::Stop => {
                let Some(process) = self.process else {
                    self.response.has_exited = true;
                    return Ok(());
                };
                self.stop = Some(StopRequest::new(kernel, process));
                self.server.file.stop.send_signal(kernel, process);
                self.commands.start_stop(kernel, replica, out)?;
            }
            MachineInput::Boot(_) | MachineInput::Time => {}
        }
        for task in self.submitted.drain(..) {
            self.commands.start_task(kernel, replica, &task, out)?;
            if let (MachineTask::ReadLocalState(keys), Frontend::Connections(connections)) =
                (task, &mut self.clients)
            {
                connections.read_locally(&mut kernel.net, keys);
            }
        }
        if self.process.is_none() && monotonic < self.starts_at {
            self.deadline = Some(self.starts_at);
            return Ok(());
        }
        if self.process.is_none() && mount::mount(&mut kernel.fs, DATA) {
            let process = *self
                .process
                .insert(self.clients.start_server(kernel, &self.program)?);
            if let Some(connection) = kernel.hardware.waiting_debugger.take() {
                debugger::attach(kernel, process, connection);
            }
        }
        loop {
            let deadline = scheduler::run(&mut self.kernel, monotonic);
            self.pass_on_effects(now, out);
            self.deadline = deadline?;
            let kernel = &mut self.kernel;
            let has_news = self.commands.collect(kernel, out)
                | self.clients.collect(kernel, self.role, out)?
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
            self.on_server_output(b"\n", now, out);
            self.assertions.finish(&mut self.response.observations);
            let exit = (self.stop).map_or(exit, |it| it.outcome(&self.kernel, process, exit));
            if self.stop.is_some() && self.server.file.stop.is_clean(exit, &self.log) {
                out.push(Output::Note(format!("(synod) the server {exit}")));
                self.response.has_exited = true;
                return Ok(());
            }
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
        let report = exit_report::of(kernel, process, exit, log);
        out.push(Output::Halt {
            reason: report.reason.clone(),
            damaged: false,
        });
        let observations = &mut self.response.observations;
        observations.push(Observation::Exit(Box::new(report)));
        Ok(())
    }

    fn pass_on_effects(&mut self, now: Now, out: &mut Vec<Output>) {
        for effect in std::mem::take(&mut self.kernel.effects) {
            match effect {
                Effect::Store(store) => {
                    self.response.stores.push(store);
                }
                Effect::Disk(DiskRequest {
                    id: op,
                    op: what,
                    detail,
                }) => {
                    self.response
                        .disk_details
                        .extend(detail.map(|detail| (op, detail)));
                    out.push(Output::Disk { op, what });
                }
                Effect::Send(to, segment) => out.push(Output::Send {
                    to,
                    bytes: frames::encode(&segment, self.role),
                }),
                Effect::Log(process, Stream::Assertions, bytes) => self.assertions.push(
                    process,
                    &bytes,
                    self.kernel.now(),
                    &mut self.response.observations,
                ),
                Effect::Log(process, _, bytes) if self.clients.is_program(process) => {
                    let lines = self.client_log.push(&bytes);
                    out.extend(
                        lines
                            .iter()
                            .map(|it| Output::Note(format!("(client) {it}"))),
                    );
                }
                Effect::Log(process, stream, bytes)
                    if self.commands.on_output(process, stream, &bytes, out) => {}
                Effect::Log(process, _, bytes)
                    if self
                        .startup
                        .as_mut()
                        .is_some_and(|it| it.on_output(process, &bytes, out)) => {}
                Effect::Log(_, _, bytes) => self.on_server_output(&bytes, now, out),
            }
        }
    }

    fn on_server_output(&mut self, bytes: &[u8], now: Now, out: &mut Vec<Output>) {
        for line in self.log.push(bytes) {
            let (patterns, time) = (
                self.server.file.leader.as_ref(),
                now.wall.saturating_sub(EPOCH) / MILLISECOND,
            );
            let announced = patterns.and_then(|it| Role::announced_by(&line, it, time));
            self.role = announced.unwrap_or(self.role);
            if let Some(Role::Leader(term)) = announced {
                self.response.new_term = Some(term);
            }
            self.response
                .observations
                .extend(server_log::observations(self.server.file, &line));
            self.log_outputs.push(out.len());
            out.push(Output::Note(line));
        }
        self.response.observations.extend(self.log.take_warning());
    }
}
