//! What the kernel needs from real hardware: a CPU and memory.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

use syscalls::Sysno;

use super::elf_file::ElfFile;
use super::fs::mapping::for_each_page;
use super::tasks::ThreadId;
use crate::error::RunnerError;

/// The user and group of every process and file.
pub(crate) const USER: u32 = 1000;
/// The size limit of the first thread's stack.
pub(crate) const STACK_BYTES: u64 = 8 << 20;

/// The memory that a machine reports, and the most that one process may have resident.
pub(crate) const MEMORY_BYTES: u64 = 4 << 30;

/// The arguments of `execve`.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub(crate) struct Program {
    /// The path of the file. Once it is loaded, that of the binary, without links.
    pub path: String,
    /// The first is the program's name.
    pub arguments: Vec<String>,
    pub environment: BTreeMap<String, String>,
}

impl Program {
    /// Returns the name of a thread that has executed the program.
    pub fn name(&self) -> String {
        format!("{:.15}", self.path.rsplit('/').next().unwrap_or_default())
    }
}

/// A shared mapping in an address space.
pub(crate) struct SharedRegion {
    pub addresses: Range<u64>,
    /// Identifies the memory on the host: the number of its inode.
    pub object: u64,
    pub offset: u64,
    pub is_writable: bool,
}

/// A line of `/proc/PID/maps`, without what depends on the host.
pub(crate) struct Region {
    pub addresses: Range<u64>,
    /// As in `rw-p`.
    pub access: String,
    pub offset: u64,
    /// The path of a host's file, a name such as `[heap]`, or empty.
    pub name: String,
}

/// The shared memory of a machine that is being copied, by the [object](SharedRegion::object) of the original.
#[derive(Default)]
pub(crate) struct CopiedMemory {
    pub files: BTreeMap<u64, Rc<File>>,
    /// Memory that only its mappings refer to, with the offsets and lengths that are copied so far.
    pub unnamed: BTreeMap<u64, (File, BTreeSet<(u64, u64)>)>,
}

impl CopiedMemory {
    /// Fills the empty file `copy` with the content of `original`.
    pub fn copy_file(&mut self, original: &File, copy: File) -> io::Result<Rc<File>> {
        let (metadata, copy, mut result) = (original.metadata()?, Rc::new(copy), Ok(()));
        copy.set_len(metadata.len())?;
        for_each_page(original, |offset, page| {
            if result.is_ok() {
                result = copy.write_all_at(page, offset);
            }
        })?;
        self.files.insert(metadata.ino(), copy.clone());
        result.map(|()| copy)
    }
}

/// What a process can find out about its loaded program.
#[derive(Clone, Default)]
pub(crate) struct Image {
    pub auxiliary_vector: Vec<u8>,
}

/// The general registers of a thread, laid out as `user_regs_struct`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
#[repr(C)]
pub(crate) struct Registers {
    pub r15: u64,
    pub r14: u64,
    pub r13: u64,
    pub r12: u64,
    pub rbp: u64,
    pub rbx: u64,
    pub r11: u64,
    pub r10: u64,
    pub r9: u64,
    pub r8: u64,
    pub rax: u64,
    pub rcx: u64,
    pub rdx: u64,
    pub rsi: u64,
    pub rdi: u64,
    /// The number of the system call at which the thread has stopped.
    pub orig_rax: u64,
    pub rip: u64,
    pub cs: u64,
    pub eflags: u64,
    pub rsp: u64,
    pub ss: u64,
    pub fs_base: u64,
    pub gs_base: u64,
    pub segments: [u64; 4],
}

impl Registers {
    /// Returns the arguments of a system call.
    pub const fn arguments(&self) -> [u64; 6] {
        [self.rdi, self.rsi, self.rdx, self.r10, self.r8, self.r9]
    }
}

/// The reason why a thread has stopped.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Trap {
    Call,
    /// The thread waits in a loop without system calls.
    Preempted,
    Fault {
        signal: i32,
        code: i32,
        address: u64,
    },
}

/// The clocks of a machine, in nanoseconds. The vDSO depends on this layout.
#[derive(Default)]
#[repr(C)]
pub(crate) struct Clock {
    monotonic: AtomicU64,
    /// The wall clock minus the monotonic clock, wrapping.
    wall_offset: AtomicU64,
    /// The number of readings until the vDSO makes a system call.
    readings_left: AtomicU64,
}

impl Clock {
    const READINGS_PER_CALL: u64 = 1000;

    pub fn monotonic(&self) -> u64 {
        self.monotonic.load(Relaxed)
    }

    pub fn wall(&self) -> u64 {
        self.monotonic()
            .wrapping_add(self.wall_offset.load(Relaxed))
    }

    /// Sets the clocks. They stay ahead if computation has already advanced them further. Returns how far the
    /// wall clock has jumped forward.
    pub fn set(&self, monotonic: u64, wall: u64) -> i64 {
        self.monotonic.fetch_max(monotonic, Relaxed);
        let offset = wall.wrapping_sub(monotonic);
        offset.wrapping_sub(self.wall_offset.swap(offset, Relaxed)) as i64
    }

    /// Returns whether the last thread has done nothing but read the clock, until the vDSO made a call.
    pub fn was_polled(&self) -> bool {
        self.readings_left.load(Relaxed) == 0
    }

    /// Accounts for the time of a system call.
    pub fn advance(&self, nanoseconds: u64) {
        self.monotonic.fetch_add(nanoseconds, Relaxed);
        self.readings_left.store(Self::READINGS_PER_CALL, Relaxed);
    }
}

/// Creates the address spaces of one machine.
pub(crate) trait Platform {
    /// Loads `program`, with `random` as its `AT_RANDOM`. `loader` is the dynamic loader of `binary`.
    fn spawn(
        &self,
        program: &Program,
        binary: &ElfFile,
        loader: Option<&ElfFile>,
        random: [u8; 16],
    ) -> Result<(Rc<dyn AddressSpace>, Registers), RunnerError>;

    fn clock(&self) -> &Clock;

    /// Returns a platform with a copy of the clock, which it adds to `shared`.
    fn copy(&self, shared: &mut CopiedMemory) -> Result<Box<dyn Platform>, RunnerError>;

    /// Returns the content of `/proc/cpuinfo`.
    fn cpu_info(&self) -> String;

    /// Returns an empty file in memory, for [`AddressSpace::map`].
    fn memory_file(&self) -> Result<File, RunnerError>;
}

/// The memory of a process, and the CPU on which its threads take turns.
pub(crate) trait AddressSpace {
    fn read(&self, address: u64, buffer: &mut [u8]) -> nix::Result<()>;

    fn write(&self, address: u64, bytes: &[u8]) -> nix::Result<()>;

    /// Runs `thread` until it needs the kernel.
    fn run(&self, thread: ThreadId, registers: &mut Registers) -> Result<Trap, RunnerError>;

    /// Returns the floating-point and vector registers of `thread`, as `xsave` stores them.
    fn vector_state(&self, thread: ThreadId) -> Result<Vec<u8>, RunnerError>;

    /// Sets those registers, or forgets them if the thread has ended.
    fn set_vector_state(&self, thread: ThreadId, state: Option<Vec<u8>>);

    /// Calls `mmap` with `arguments`, but on `file`. Stores can reach the file only if `may_write`.
    /// `host_path` names it in [`Self::regions`].
    fn map(
        &self,
        file: &File,
        host_path: Option<Arc<str>>,
        may_write: bool,
        arguments: [u64; 6],
    ) -> Result<nix::Result<u64>, RunnerError>;

    /// Has Linux perform a call that concerns only this memory.
    fn perform(&self, number: Sysno, arguments: [u64; 6]) -> Result<nix::Result<u64>, RunnerError>;

    fn regions(&self) -> Result<Vec<Region>, RunnerError>;

    fn shared_regions(&self) -> Result<Vec<SharedRegion>, RunnerError>;

    /// Returns a copy of the memory, without any thread.
    fn fork(&self) -> Result<Rc<dyn AddressSpace>, RunnerError>;

    /// Returns a copy for another machine, with the threads' vector registers and its shared memory from `shared`.
    fn copy(&self, shared: &mut CopiedMemory) -> Result<Rc<dyn AddressSpace>, RunnerError>;

    /// Runs one instruction of `thread`, and returns its trap if it needs the kernel.
    fn run_instruction(
        &self,
        thread: ThreadId,
        registers: &mut Registers,
    ) -> Result<Option<Trap>, RunnerError>;

    /// Replaces a byte of code, and returns the old one.
    fn patch(&self, address: u64, byte: u8) -> nix::Result<u8>;

    fn resident_bytes(&self) -> u64;

    fn image(&self) -> &Image;
}
