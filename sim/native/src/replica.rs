//! The [`Process`] of a server. Its copies share one [`Machine`] until one of them makes a step.

use std::net::TcpStream;
use std::rc::Rc;

use synod_adapter::internal::{
    Activity, CostPart, DiskDetail, MachineTask, MemoryOp, Observation, OperatingSystem, Received,
    may_reuse_steps,
};
use synod_adapter::log_event::LogEvent;
use synod_adapter::membership::Deployment;
use synod_adapter::server::{Task, TaskOutcome};
use synod_adapter::time::{Instant, Span};
use synod_adapter::{Input, Node, Now, OpId, Output, Process, Setup};

use crate::error::RunnerError;
use crate::kernel::debugger;
use crate::kernel::fs::host;
use crate::kernel::platform::Program;
use crate::kernel::tasks::ProcessId;
use crate::machine::Machine;
use crate::server::Definition;
use crate::server_log::Role;
use crate::step::{MachineInput, Response, Stimulus};
use crate::step_cache::Cursor;
use crate::trace::TracingScope;
use crate::{cpu_costs, stacks, status};

/// All that determines a boot, apart from its stimuli.
pub(crate) struct Installation {
    server: &'static Definition,
    installed: (Setup, Deployment),
    node: Node,
}

impl PartialEq for Installation {
    fn eq(&self, other: &Self) -> bool {
        std::ptr::eq(self.server, other.server)
            && (self.node, &self.installed) == (other.node, &other.installed)
    }
}

impl Installation {
    /// Passes `stimulus` to `machine`. A boot creates it, a shared one is copied first, and an error removes it.
    pub fn apply(
        &self,
        machine: &mut Option<Rc<Machine>>,
        stimulus: &Stimulus,
    ) -> Result<Response, RunnerError> {
        let _scope = TracingScope::open();
        let replica = self.server.placeholders(&self.installed, self.node);
        let mut own = match (stimulus, machine.take()) {
            (Stimulus::Step(_, MachineInput::Boot(entropy)), _) => {
                Machine::new(self.server, replica, *entropy)?
            }
            (_, Some(machine)) => Rc::try_unwrap(machine).or_else(|shared| shared.copy())?,
            (_, None) => return Ok(Response::default()),
        };
        let response = own.handle(replica, stimulus)?;
        *machine = Some(Rc::new(own));
        Ok(response)
    }
}

#[derive(Clone)]
pub(crate) struct Replica {
    installation: Rc<Installation>,
    /// `None` before the boot, while the cache has the responses, and after an error of the runner.
    machine: Option<Rc<Machine>>,
    cache: Option<Cursor>,
    /// The last response, without the parts that the simulator has taken.
    last: Response,
}

impl Replica {
    pub fn new(server: &'static Definition, installed: (Setup, Deployment), node: Node) -> Self {
        let installation = Rc::new(Installation {
            server,
            installed,
            node,
        });
        Self {
            cache: may_reuse_steps().then(|| Cursor::before_boot(&installation)),
            installation,
            machine: None,
            last: Response::default(),
        }
    }

    fn respond(&mut self, stimulus: Stimulus) -> Result<Response, RunnerError> {
        if let (None, Some(cache)) = (&self.machine, &mut self.cache) {
            if let Some(response) = cache.follow(&stimulus) {
                return Ok(response);
            }
            self.machine = cache.restore(&self.installation)?;
        }
        let cache = self.cache.take();
        let response = self.installation.apply(&mut self.machine, &stimulus)?;
        self.cache = cache.and_then(|cache| cache.record(stimulus, &response));
        Ok(response)
    }

    fn handle(&mut self, stimulus: Stimulus) {
        // A stimulus can arrive while the outputs of the last one are performed.
        let (server, mut earlier) = (self.installation.server, std::mem::take(&mut self.last));
        self.last = self.respond(stimulus).unwrap_or_else(|error| Response {
            observations: vec![Observation::RunnerError(server.describe(&error))],
            outputs: match error {
                RunnerError::AfterNotes(_, notes) => notes,
                _ => Vec::new(),
            },
            ..Response::default()
        });
        server.recorder.record(&self.last);
        self.last.disk_details.append(&mut earlier.disk_details);
        self.last.observations.append(&mut earlier.observations);
    }
}

impl Process for Replica {
    fn step(&mut self, now: Now, input: Input<'_>, out: &mut Vec<Output>) {
        self.handle(Stimulus::Step(now, input.into()));
        out.append(&mut self.last.outputs);
    }

    fn deadline(&self) -> Option<u64> {
        self.last.deadline
    }

    fn has_exited(&self) -> bool {
        self.last.has_exited
    }

    fn log_events(&mut self, into: &mut Vec<LogEvent>) {
        into.extend(self.last.new_term.take().map(LogEvent::Leader));
    }

    fn finished_tasks(&mut self, into: &mut Vec<(Task, TaskOutcome)>) {
        into.append(&mut self.last.finished);
    }

    fn is_leader(&self) -> Option<bool> {
        let patterns = self.installation.server.file.leader.as_ref()?;
        match self.last.role {
            // Without that pattern, the server may have stepped down since.
            Role::Leader(_) => patterns.follows.as_ref().map(|_| true),
            Role::Candidate(_) | Role::Follower => Some(false),
        }
    }

    fn fork(&self) -> Option<Box<dyn Process>> {
        Some(Box::new(self.clone()))
    }

    fn memory_ops(&mut self, into: &mut Vec<MemoryOp>) {
        into.append(&mut self.last.stores);
    }

    fn operating_system(&mut self) -> Option<&mut dyn OperatingSystem> {
        Some(self)
    }
}

impl OperatingSystem for Replica {
    fn announce_step(&self, activity: Activity, now: Instant) {
        status::on_step(self.installation.node, activity, Span(now.0));
        cpu_costs::enter(match activity {
            Activity::Audit => CostPart::Audits,
            Activity::Faults | Activity::Healed if self.last.is_ready => CostPart::Workload,
            _ => CostPart::Boot,
        });
    }

    fn take_observations(&mut self) -> Vec<Observation> {
        std::mem::take(&mut self.last.observations)
    }

    fn submit(&mut self, task: MachineTask) {
        self.handle(Stimulus::Submit(task));
    }

    fn take_disk_detail(&mut self, op: OpId) -> Option<DiskDetail> {
        self.last.disk_details.remove(&op)
    }

    fn received_from(&self, peer: Node) -> Option<Received> {
        *self.last.received.get(usize::from(peer.0))?
    }

    fn on_peer_power_loss(&mut self, peer: Node, received: Received) {
        self.handle(Stimulus::PeerPowerLoss(peer, received));
    }

    fn begin_startup(&mut self) {
        self.handle(Stimulus::BeginStartup);
    }

    fn is_starting(&self) -> bool {
        self.last.is_starting
    }

    fn is_in_maintenance(&self) -> bool {
        self.last.is_in_maintenance
    }

    fn thread_stacks(&self) -> Vec<String> {
        let (Some(machine), Some(signal)) =
            (&self.machine, &self.installation.server.file.stack_signal)
        else {
            return Vec::new();
        };
        stacks::dump(machine, signal.0)
            .unwrap_or_else(|error| vec![format!("(synod) no stacks: {error}")])
    }

    fn processes(&self) -> Vec<(u32, String)> {
        let Some(machine) = &self.machine else {
            return Vec::new();
        };
        let host = &*machine.kernel.fs.tree.host;
        let real = |program: &Program| {
            let found = host::find_file(host, &program.path);
            found.map_or_else(
                || program.path.clone(),
                |it| host.real_path(&it).display().to_string(),
            )
        };
        if let Some(program) = machine.waiting_program() {
            return vec![(0, real(program))];
        }
        let describe = |id: ProcessId| (id.0, real(&machine.kernel.tasks[id].program));
        machine
            .server_processes()
            .into_iter()
            .map(describe)
            .collect()
    }

    fn attach_debugger(&mut self, process: u32, connection: TcpStream) {
        if let Some(machine) = &self.machine {
            match process {
                0 => drop(
                    machine
                        .kernel
                        .hardware
                        .waiting_debugger
                        .replace(Some(connection)),
                ),
                id => debugger::attach(&machine.kernel, ProcessId(id), connection),
            }
        }
    }
}
