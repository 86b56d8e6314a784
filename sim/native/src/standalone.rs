//! Runs one program on a machine without peers or faults.

use std::ffi::OsString;
use std::io::{self, Read, Write};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use synod_adapter::Node;
use synod_adapter::internal::ImmediateDisk;

use crate::error::RunnerError;
use crate::host::RealHost;
use crate::kernel::fs::host::Host;
use crate::kernel::fs::{layout, mount};
use crate::kernel::hardware::Hardware;
use crate::kernel::memory::MICROSECOND;
use crate::kernel::net::Network;
use crate::kernel::output::Stream;
use crate::kernel::platform::Program;
use crate::kernel::tasks::{Exit, ProcessId};
use crate::kernel::{Effect, Kernel, scheduler, text};
use crate::machine::{SERVER_EPOCH, UPTIME};
use crate::trace::{TracedPlatform, TracingScope};

/// The time of every disk operation.
const DISK_LATENCY: u64 = 50 * MICROSECOND;

/// A program, and the machine on which it runs.
pub struct Standalone {
    /// The program and its arguments. A name without a slash is found on `PATH`.
    pub command: Vec<OsString>,
    /// Its environment variables.
    pub environment: Vec<(OsString, OsString)>,
    /// Its working directory, as a path without links. New files there go to the simulated disk.
    pub folder: PathBuf,
    /// Decides the order of threads and all randomness.
    pub seed: u64,
    /// The most CPU time that a thread may use between two system calls.
    pub spin_limit: Duration,
    /// The most simulated time.
    pub time_limit: Option<Duration>,
}

/// The standard input, output and error of a program.
pub struct Streams<'a>(
    pub Box<dyn Read>,
    pub &'a mut dyn Write,
    pub &'a mut dyn Write,
);

/// How a program has ended.
#[derive(PartialEq, Eq, Debug)]
pub enum Ending {
    /// With this exit status.
    Exited(u8),
    /// By this signal, with a description.
    Killed(u8, String),
    /// It was still running at the time limit, and listened on these ports.
    OutOfTime(Vec<u16>),
    /// All its threads wait without a timeout. It listens on these ports.
    Blocked(Vec<u16>),
    /// It could not be started, for this reason.
    NotStarted(String),
    /// The runner could not continue, for this reason.
    Abandoned(String),
}

impl Standalone {
    /// Runs the program. Also returns a line for each gap of the emulated kernel that it has met.
    pub fn run(
        &self,
        disk: &mut dyn ImmediateDisk,
        Streams(input, output, errors): Streams<'_>,
    ) -> (Ending, Vec<String>) {
        let _scope = TracingScope::open();
        let mut gaps = Vec::new();
        let result = self.boot(disk, input).and_then(|(mut kernel, process)| {
            let result = self.drive(&mut kernel, process, disk, [output, errors]);
            gaps.extend(
                kernel
                    .gaps
                    .of(process)
                    .iter()
                    .map(|(_, gap)| gap.to_string()),
            );
            if kernel.tasks.exit_of(process).is_some() && !kernel.tasks.processes.is_empty() {
                let _ = writeln!(errors, "note: the program has exited, so the processes that it left in the background were ended");
            }
            result
        });
        let ending = result.unwrap_or_else(|error| match error {
            RunnerError::Execute(..) | RunnerError::Configuration(_) => {
                Ending::NotStarted(error.to_string())
            }
            _ => Ending::Abandoned(error.to_string()),
        });
        (ending, gaps)
    }

    fn program(&self) -> Result<Program, RunnerError> {
        let arguments = Vec::from_iter(self.command.iter().map(text::from_host));
        let name = arguments.first().map_or("", String::as_str);
        let path = RealHost::new(&self.folder)
            .find_program(name)
            .ok_or_else(|| {
                RunnerError::Configuration(format!("cannot find an executable file `{name}`"))
            })?;
        let environment = self
            .environment
            .iter()
            .map(|(name, value)| (text::from_host(name), text::from_host(value)));
        Ok(Program {
            path,
            arguments,
            environment: environment.collect(),
        })
    }

    fn boot(
        &self,
        disk: &mut dyn ImmediateDisk,
        input: Box<dyn Read>,
    ) -> Result<(Kernel, ProcessId), RunnerError> {
        let hardware = Hardware {
            input: input.into(),
            ..Hardware::new(TracedPlatform::new(self.spin_limit)?)
        };
        let entropy = std::array::from_fn(|at| self.seed.to_le_bytes()[at % 8]);
        let mut kernel = Kernel::new(
            hardware,
            layout::new_tree(Arc::new(RealHost::new(&self.folder))),
            Network::new(Node(0), 1),
            entropy,
        );
        kernel.output_meter = None;
        kernel.set_time(UPTIME, SERVER_EPOCH);
        let folder = text::from_host(&self.folder);
        while !mount::mount(&mut kernel.fs, &folder) {
            for request in std::mem::take(&mut kernel.fs.disk.outgoing) {
                kernel
                    .fs
                    .complete(request.id, disk.perform_now(request.op, request.detail));
            }
        }
        let process = kernel.start(&self.program()?, &folder)?;
        Ok((kernel, process))
    }

    fn drive(
        &self,
        kernel: &mut Kernel,
        process: ProcessId,
        disk: &mut dyn ImmediateDisk,
        streams: [&mut dyn Write; 2],
    ) -> Result<Ending, RunnerError> {
        loop {
            let mut deadline = scheduler::run(kernel, kernel.now());
            let mut exit = kernel.tasks.exit_of(process);
            for effect in std::mem::take(&mut kernel.effects) {
                match effect {
                    Effect::Log(_, stream, bytes) => {
                        let stream = &mut *streams[usize::from(stream == Stream::Error)];
                        match stream.write_all(&bytes).and_then(|()| stream.flush()) {
                            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => {
                                exit = Some(Exit::Signal(libc::SIGPIPE))
                            }
                            result => result?,
                        }
                    }
                    Effect::Disk(request) => {
                        kernel
                            .fs
                            .complete(request.id, disk.perform_now(request.op, request.detail));
                        deadline = deadline.and(Ok(Some(kernel.now() + DISK_LATENCY)));
                    }
                    Effect::Store(store) => disk.store_now(&store),
                    Effect::Send(..) => {}
                }
            }
            let is_late = |time: u64| {
                self.time_limit
                    .is_some_and(|limit| Duration::from_nanos(time - UPTIME) > limit)
            };
            // The output that precedes an error of the runner has been passed on.
            match (exit, deadline?) {
                (Some(Exit::Status(status)), _) => return Ok(Ending::Exited(status)),
                (Some(exit @ Exit::Signal(signal)), _) => {
                    return Ok(Ending::Killed(signal as u8, exit.to_string()));
                }
                (None, None) => return Ok(Ending::Blocked(kernel.net.ports())),
                (None, Some(time)) if is_late(time) => {
                    return Ok(Ending::OutOfTime(kernel.net.ports()));
                }
                (None, Some(time)) => kernel.set_time(time, SERVER_EPOCH + (time - UPTIME)),
            }
        }
    }
}

/// Says what differs if programs see the host's CPU, and not the fixed one.
pub fn cpu_caveat() -> Option<String> {
    crate::trace::cpu::caveat()
}
