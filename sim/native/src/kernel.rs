//! The emulated Linux kernel of one machine, from a boot to a crash.
//!
//! The kernel is plain data. It reaches CPUs and memory through its [`Hardware`], and the simulated
//! network and disk through [`Effect`]s. [`calls`] has the system calls, and the other modules the
//! objects on which they act.
//!
//! Each struct states its invariants, which hold between two handlers whatever a program does. Cheap
//! ones are asserted where the state changes. This crate's tests also recount every reference, in
//! `invariants.rs`.

mod aio;
mod arguments;
mod call;
pub mod calls;
pub mod crashes;
pub mod debugger;
mod descriptors;
pub mod elf_file;
mod epoll;
pub mod fs;
pub mod gaps;
pub mod hardware;
#[cfg(test)]
mod invariants;
mod lifecycle;
mod loading;
pub mod memory;
pub mod net;
pub mod output;
pub mod pipe;
pub mod platform;
mod readiness;
pub mod scheduler;
mod signal_frame;
mod signals;
pub mod table;
pub mod tasks;
#[cfg(test)]
pub mod tests;
pub mod text;
mod timer;

use std::rc::Rc;

use nix::errno::Errno;
use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{Rng, SeedableRng};
use synod_adapter::Node;
use synod_adapter::internal::MemoryOp;

use self::aio::Aio;
use self::arguments::Fd;
use self::call::{Call, Outcome, Stop};
use self::calls::shared_memory::SharedSegment;
use self::crashes::Crashes;
use self::descriptors::{Object, OpenFile, OpenFileId, OpenFiles};
use self::fs::disk::DiskRequest;
use self::fs::inode::{InodeId, Kind};
use self::fs::locks::LockOwner;
use self::fs::tree::Tree;
use self::fs::{FileSystem, layout};
use self::gaps::{Gap, Gaps};
use self::hardware::Hardware;
use self::loading::ProgramLoader;
use self::memory::Memory;
use self::net::local::LocalSockets;
use self::net::{Network, Segment};
use self::output::{OutputMeter, Stream};
use self::pipe::{Pipe, PipeId};
use self::platform::{Clock, Program};
use self::scheduler::SchedulerState;
use self::table::Table;
use self::tasks::{Process, ProcessId, Tasks, Thread};
use crate::error::RunnerError;

/// Something that a machine does to the outside.
#[derive(Clone, Debug)]
pub(crate) enum Effect {
    Disk(DiskRequest),
    /// A store to a mapped file, which reaches the page cache at once.
    Store(MemoryOp),
    Send(Node, Segment),
    /// The output of a [started](Kernel::start) process or a descendant.
    Log(ProcessId, Stream, Vec<u8>),
}

/// A clone shares only the [`Hardware`] with its original.
///
/// Objects keep each other alive along these arrows:
///
/// ```text
/// descriptor, call in progress, AIO request, SCM_RIGHTS message -> open file -> inode, pipe or socket
/// directory entry, working directory, pipe of a FIFO, shared memory segment -> inode
/// ```
///
/// Any other stored id, such as one in [`OpenFile::watchers`], may name an object that is gone. Ids are
/// never reused, so it cannot name another one.
#[derive(Clone)]
pub(crate) struct Kernel {
    pub tasks: Tasks,
    pub files: OpenFiles,
    pub fs: FileSystem,
    pub net: Network,
    pub local_sockets: LocalSockets,
    pub pipes: Table<Pipe>,
    pub segments: Table<SharedSegment>,
    pub aio: Aio,
    pub scheduler: SchedulerState,
    pub random: ChaCha8Rng,
    pub boot_id: u128,
    /// The wall time at which the first program was [started](Self::start).
    pub started_at: u64,
    /// Oldest first.
    pub effects: Vec<Effect>,
    /// `None` allows any amount of output.
    pub output_meter: Option<OutputMeter>,
    pub gaps: Gaps,
    pub crashes: Crashes,
    pub hardware: Rc<Hardware>,
}

impl Kernel {
    pub fn new(hardware: Hardware, mut tree: Tree, mut net: Network, entropy: [u8; 32]) -> Self {
        let (mut random, hardware) = (ChaCha8Rng::from_seed(entropy), Rc::new(hardware));
        layout::add_host_names(&mut tree, &net);
        net.skip_ports(random.next_u32());
        Self {
            // Programs seed their RNGs with their process id.
            tasks: Tasks::new(1000 + random.next_u32() % 8000),
            files: OpenFiles::default(),
            fs: FileSystem::new(tree, hardware.clone()),
            net,
            local_sockets: LocalSockets::default(),
            pipes: Table::default(),
            segments: Table::default(),
            aio: Aio::default(),
            scheduler: SchedulerState::default(),
            boot_id: xxhash_rust::xxh3::xxh3_128(&entropy),
            random,
            started_at: 0,
            effects: Vec::new(),
            output_meter: Some(OutputMeter::default()),
            gaps: Gaps::default(),
            crashes: Crashes::default(),
            hardware,
        }
    }

    /// Gives a clone its own copy of the hardware.
    pub fn unshare_hardware(&mut self) -> Result<(), RunnerError> {
        self.hardware = Rc::new(self.hardware.copy()?);
        self.fs.hardware = self.hardware.clone();
        Ok(())
    }

    /// Sends `signal` to `process`, as `kill` would from outside.
    pub fn signal(&mut self, process: ProcessId, signal: i32) {
        let info = signals::SignalInfo::sent_by(ProcessId(1), signal, libc::SI_USER);
        signals::send(self, process, None, info);
    }

    /// Starts a process without a parent, in `folder`.
    pub fn start(&mut self, program: &Program, folder: &str) -> Result<ProcessId, RunnerError> {
        let directory = self.fs.tree.find(folder).unwrap_or(InodeId::FIRST);
        let mut loader = ProgramLoader {
            kernel: self,
            call: None,
            directory,
        };
        let inode = loader.find(&program.path);
        let loaded = inode.and_then(|inode| loader.load(inode, program.clone()));
        let loaded = loaded.map_err(|stop| match stop {
            Stop::Runner(error) => error,
            Stop::Error(error) => RunnerError::Execute(program.path.clone(), error.into()),
            Stop::Wait(_) | Stop::NoReturn => {
                RunnerError::Unsupported("an interpreter on the simulated disk".to_owned())
            }
        })?;
        if self.started_at == 0 {
            self.started_at = self.clock().wall();
        }
        self.fs.tree[directory].opens += 1;
        // As under a service manager's wrapper, the program has a session to itself, but does not lead it.
        let [leader, id] = [(); 2].map(|()| ProcessId(self.tasks.new_thread_id().0));
        let mut process = Process {
            group: leader,
            session: leader,
            ..Process::new(id, loaded.space, directory, self.now())
        };
        process.program = Rc::new(loaded.program);
        for (number, object) in (0..).zip([
            Object::Input,
            Object::Log(Stream::Output),
            Object::Log(Stream::Error),
        ]) {
            process
                .descriptors
                .set(Fd(number), self.add_file(object, libc::O_RDWR), false);
        }
        self.tasks.add_process(id, process);
        let thread = Thread::new(id, loaded.registers, program.name());
        self.tasks.add_thread(id.first_thread(), thread);
        Ok(id)
    }

    /// Connects the standard input and output of a new process to pipes whose other ends the runner holds.
    pub fn redirect(&mut self, process: ProcessId) -> [PipeId; 2] {
        [
            (0, libc::O_RDONLY, libc::O_WRONLY),
            (1, libc::O_WRONLY, libc::O_RDONLY),
        ]
        .map(|(number, own, other)| {
            let pipe = self.pipes.add(Pipe::new(None));
            self.pipes[pipe].open(other);
            let file = self.add_file(Object::Pipe(pipe), own);
            if let Some(old) = self.tasks[process].descriptors.set(Fd(number), file, false) {
                self.release(old);
            }
            pipe
        })
    }

    pub fn clock(&self) -> &Clock {
        self.hardware.platform.clock()
    }

    /// Returns the monotonic time.
    pub fn now(&self) -> u64 {
        self.clock().monotonic()
    }

    /// Sets the clocks before the machine gets an input.
    pub fn set_time(&mut self, monotonic: u64, wall: u64) {
        let jump = self.clock().set(monotonic, wall);
        if jump != 0 {
            timer::follow_wall_clock(self, jump);
        }
        self.net.now = self.now();
        self.fs.disk.set_time(monotonic);
    }

    /// Returns a random number below `bound`.
    pub fn draw(&mut self, bound: usize) -> usize {
        ((u64::from(self.random.next_u32()) * bound as u64) >> 32) as usize
    }

    fn random_bytes(&mut self, count: usize) -> Vec<u8> {
        let mut bytes = vec![0; count];
        self.random.fill_bytes(&mut bytes);
        bytes
    }

    fn memory_of(&self, process: ProcessId) -> Memory {
        self.hardware.memory(self.tasks[process].space)
    }

    fn note_gap(&mut self, call: &Call, gap: Gap) {
        self.gaps
            .record(self.tasks[call.process].origin, gap, self.now());
    }

    /// Fails a request that Linux would serve, and for which programs usually have a fallback.
    fn refuse<T>(&mut self, call: &Call, request: impl Into<String>, error: Errno) -> Outcome<T> {
        self.note_gap(call, Gap::Refused(request.into(), error as i32));
        Err(error.into())
    }

    fn collect_effects(&mut self) {
        let segments = self.net.outgoing.drain(..);
        self.effects
            .extend(segments.map(|(to, segment)| Effect::Send(to, segment)));
        self.effects
            .extend(self.fs.disk.outgoing.drain(..).map(Effect::Disk));
    }

    /// Opens `object`. The caller gets the file's only reference.
    fn add_file(&mut self, object: Object, flags: i32) -> OpenFileId {
        let mut file = OpenFile::new(object, flags);
        match file.object {
            Object::Inode(inode) => {
                self.fs.tree[inode].opens += 1;
                file.seen_errors = self.fs.tree[inode].write_errors.reported;
            }
            Object::Pipe(pipe) => self.pipes[pipe].open(flags),
            _ => {}
        }
        self.files.table.add(file)
    }

    /// Opens `object` under the caller's lowest free descriptor.
    fn open(&mut self, call: &Call, object: Object, flags: i32) -> Outcome {
        let file = self.add_file(object, flags);
        let descriptor = self.install(call, file, Fd(0), flags);
        // After `EMFILE`, this is the last reference, and closes the object again.
        self.release(file);
        descriptor
    }

    /// Gives `file` the caller's first free descriptor from `lowest` on. Of `flags`, only `O_CLOEXEC` counts.
    fn install(&mut self, call: &Call, file: OpenFileId, lowest: Fd, flags: i32) -> Outcome {
        let process = &mut self.tasks[call.process];
        let number = process.free_descriptor(lowest)?;
        let closes_on_exec = flags & libc::O_CLOEXEC != 0;
        let replaced = process.descriptors.set(number, file, closes_on_exec);
        assert_eq!(replaced, None, "descriptor {} was not free", number.0);
        self.files[file].references += 1;
        Ok(number.0 as u64)
    }

    fn file_of(&self, call: &Call, descriptor: Fd) -> nix::Result<OpenFileId> {
        self.tasks[call.process].descriptors.get(descriptor)
    }

    /// Returns the file of `descriptor` for I/O, and keeps it open until the call ends.
    ///
    /// For example, thread A blocks in `read(3)`, and thread B closes 3 and opens another file as 3. A's
    /// retry still reads the first file. A call pins one file only, so a second `pin` ignores `descriptor`.
    fn pin(&mut self, call: &mut Call, descriptor: Fd) -> Outcome<OpenFileId> {
        if let Some(file) = call.file {
            return Ok(file);
        }
        let file = self.file_of(call, descriptor)?;
        if self.files[file].has(libc::O_PATH) {
            return Err(Errno::EBADF.into());
        }
        self.files[file].references += 1;
        Ok(*call.file.insert(file))
    }

    /// Drops the reference of a descriptor that `process` has closed.
    ///
    /// As in fcntl(2), any close ends the process's record locks on the inode: after `F_SETLK` on 3,
    /// `close(dup(3))` unlocks the file. The locks of `flock` last until the last reference is dropped.
    fn close(&mut self, process: ProcessId, file: OpenFileId) {
        if let Object::Inode(inode) = self.files[file].object {
            self.fs.tree[inode]
                .locks
                .release(LockOwner::Process(process));
        }
        self.release(file);
    }

    /// Drops a reference to `file`. The last one closes its object.
    fn release(&mut self, file: OpenFileId) {
        let Some(OpenFile { object, flags, .. }) = self.files.release(file) else {
            return;
        };
        self.scheduler.has_news = true;
        match object {
            Object::Inode(inode) => {
                self.fs.tree[inode].locks.release(LockOwner::OpenFile(file));
                self.fs.tree[inode].locks.release(LockOwner::Flock(file));
                self.fs.release(inode);
            }
            Object::Socket(socket) => self.net.close(socket),
            Object::LocalSocket(socket) => {
                for in_flight in self.local_sockets.close(socket) {
                    self.release(in_flight);
                }
            }
            Object::Pipe(pipe) => {
                self.pipes[pipe].close(flags);
                if self.pipes[pipe].ends == [0; 2]
                    && let Some(inode) = self.pipes.remove(&pipe).and_then(|pipe| pipe.inode)
                {
                    self.fs.tree[inode].kind = Kind::Fifo(None);
                    self.fs.release(inode);
                }
            }
            _ => {}
        }
    }
}
