//! The emulated Linux kernel of one machine, from a boot to a crash.
//!
//! The kernel is plain data. It reaches a CPU and memory through a [`Platform`], and the simulated
//! network and disk through [`Effect`]s. [`calls`] has the system calls, and the other modules the
//! objects on which they act.

mod call;
mod calls;
mod descriptors;
mod epoll;
pub mod fs;
pub mod memory;
pub mod net;
pub mod pipe;
pub mod platform;
mod readiness;
pub mod scheduler;
mod signal_frame;
mod signals;
pub mod tasks;
#[cfg(test)]
mod tests;
mod timer;

use std::collections::BTreeMap;

use nix::errno::Errno;
use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{Rng, SeedableRng};
use synod_adapter::{DiskOp, Node, OpId};

use self::call::{Call, Outcome};
use self::descriptors::{Descriptors, Object, OpenFile, OpenFileId, OpenFiles};
use self::fs::FileSystem;
use self::fs::locks::LockOwner;
use self::memory::Memory;
use self::net::{Network, Segment};
use self::pipe::{PipeEnd, StandardPipes};
use self::platform::{Platform, Program, Registers};
use self::scheduler::SchedulerState;
use self::tasks::{Process, ProcessId, Tasks, Thread};
use crate::error::RunnerError;

/// Something that a machine does to the outside.
#[derive(Debug)]
pub(crate) enum Effect {
    Disk(OpId, DiskOp),
    Send(Node, Segment),
    /// A write to standard output or standard error, by a [started](Kernel::start) process or a descendant.
    Log(ProcessId, Vec<u8>),
}

pub(crate) struct Kernel {
    pub tasks: Tasks,
    pub files: OpenFiles,
    pub fs: FileSystem,
    pub net: Network,
    pub scheduler: SchedulerState,
    pub random: ChaCha8Rng,
    /// The wall time at which the first program was [started](Self::start).
    pub started_at: u64,
    /// Oldest first.
    pub effects: Vec<Effect>,
    /// The latest request, by error number, that was refused although Linux would have served it.
    pub refusals: BTreeMap<i32, String>,
    pub platform: Box<dyn Platform>,
}

impl Kernel {
    pub fn new(
        platform: Box<dyn Platform>,
        fs: FileSystem,
        net: Network,
        entropy: [u8; 32],
    ) -> Self {
        let mut random = ChaCha8Rng::from_seed(entropy);
        Self {
            // Programs seed their RNGs with their process id.
            tasks: Tasks::new(1000 + random.next_u32() % 8000),
            files: OpenFiles::default(),
            fs,
            net,
            scheduler: SchedulerState::default(),
            random,
            started_at: 0,
            effects: Vec::new(),
            refusals: BTreeMap::new(),
            platform,
        }
    }

    /// Starts a process without a parent, in the data folder.
    pub fn start(&mut self, program: &Program) -> Result<ProcessId, RunnerError> {
        let (memory, registers) = self.load(program)?;
        if self.started_at == 0 {
            self.started_at = self.platform.clock().wall();
        }
        let mut descriptors = Descriptors::default();
        for (number, object) in (0..).zip([Object::Null, Object::Log, Object::Log]) {
            descriptors.set(number, self.files.add(object, libc::O_RDWR), false);
        }
        let id = self
            .tasks
            .add_process(Process::new(memory, descriptors, fs::DATA.to_owned()));
        self.tasks
            .threads
            .insert(id.first_thread(), Thread::new(id, registers));
        Ok(id)
    }

    /// Connects the standard input and output of a new process to `pipes`.
    pub fn redirect(&mut self, process: ProcessId, pipes: &StandardPipes) {
        for (number, pipe, end, flags) in [
            (0, &pipes.input, PipeEnd::Read, libc::O_RDONLY),
            (1, &pipes.output, PipeEnd::Write, libc::O_WRONLY),
        ] {
            let file = self.files.add(Object::Pipe(pipe.clone(), end), flags);
            if let Some(old) = self.tasks[process].descriptors.set(number, file, false) {
                self.release(old);
            }
        }
    }

    fn load(&mut self, program: &Program) -> Result<(Memory, Registers), RunnerError> {
        let mut random = [0; 16];
        self.random.fill_bytes(&mut random);
        let (space, registers) = self.platform.spawn(program, random)?;
        Ok((Memory(space), registers))
    }

    /// Returns the monotonic time.
    pub fn now(&self) -> u64 {
        self.platform.clock().monotonic()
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

    /// Fails a request for which programs usually have a fallback.
    fn refuse<T>(&mut self, request: String, error: Errno) -> Outcome<T> {
        self.refusals.insert(error as i32, request);
        Err(error.into())
    }

    fn collect_effects(&mut self) {
        let segments = self.net.outgoing.drain(..);
        self.effects
            .extend(segments.map(|(to, segment)| Effect::Send(to, segment)));
        let operations = self.fs.disk.outgoing.drain(..);
        self.effects
            .extend(operations.map(|(id, op)| Effect::Disk(id, op)));
    }

    /// Opens `object` under the caller's lowest free descriptor.
    fn open(&mut self, call: &Call, object: Object, flags: i32) -> Outcome {
        if let Object::Inode(inode) = object {
            self.fs.tree[inode].opens += 1;
        }
        let file = self.files.add(object, flags);
        let descriptors = &mut self.tasks[call.process].descriptors;
        let added = descriptors.add(0, file, flags & libc::O_CLOEXEC != 0);
        Ok(added.inspect_err(|_| self.release(file))?)
    }

    /// Returns the file of `descriptor`, and keeps it open until the call ends.
    fn pin(&mut self, call: &mut Call, descriptor: u64) -> Outcome<OpenFileId> {
        if let Some(file) = call.file {
            return Ok(file);
        }
        let file = self.tasks[call.process].descriptors.get(descriptor)?;
        self.files[file].references += 1;
        Ok(*call.file.insert(file))
    }

    /// Drops the reference of a descriptor that `process` has closed.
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
        let Some(OpenFile { object, .. }) = self.files.release(file) else {
            return;
        };
        self.scheduler.has_news = true;
        match object {
            Object::Inode(id) => {
                let inode = &mut self.fs.tree[id];
                inode.locks.release(LockOwner::OpenFile(file));
                inode.locks.release(LockOwner::Flock(file));
                inode.opens -= 1;
                self.fs.tree.free_if_unused(id);
            }
            Object::Socket(socket) => self.net.close(socket),
            Object::Pipe(pipe, end) => pipe.borrow_mut().close(end),
            _ => {}
        }
    }
}
