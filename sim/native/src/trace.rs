//! The [`Platform`] that runs programs as traced Linux processes.
//!
//! Each address space is one process with one kernel thread. The program's threads are register sets,
//! which take turns on it.

mod affinity;
pub mod cpu;
mod file_mappings;
mod filter;
mod first_stack;
pub mod functions;
mod host_instructions;
mod loader;
mod memory_copy;
mod memory_use;
mod placement;
mod spin;
#[expect(unsafe_code, reason = "tracing a process needs it")]
mod sys;
mod tracee;
mod tracing_scope;
mod vdso;
mod vector_areas;
mod watched_code;

use std::fs::File;
use std::rc::Rc;
use std::time::Duration;

use nix::sys::memfd::{MFdFlags, memfd_create};

use self::affinity::CpuPin;
use self::sys::SharedClock;
use self::tracee::Tracee;
pub(crate) use self::tracing_scope::TracingScope;
pub(crate) use self::watched_code::has_unwatched_code;
use crate::error::RunnerError;
use crate::kernel::elf_file::ElfFile;
use crate::kernel::platform::{AddressSpace, Clock, CopiedMemory, Platform, Program, Registers};

/// Starts the processes of one machine, which share a clock.
pub(crate) struct TracedPlatform {
    clock: SharedClock,
    spin_limit: Duration,
    _pin: Rc<CpuPin>,
}

impl TracedPlatform {
    /// `spin_limit` is the most CPU time that a thread may use between two system calls.
    pub fn new(spin_limit: Duration) -> Result<Self, RunnerError> {
        Ok(Self {
            clock: SharedClock::new(memory_file()?)?,
            spin_limit,
            _pin: CpuPin::of_this_thread(),
        })
    }
}

impl Platform for TracedPlatform {
    fn spawn(
        &self,
        program: &Program,
        binary: &ElfFile,
        loader: Option<&ElfFile>,
        random: [u8; 16],
    ) -> Result<(Rc<dyn AddressSpace>, Registers), RunnerError> {
        let (tracee, registers) = Tracee::spawn(
            program,
            (binary, loader),
            self.clock.file(),
            random,
            self.spin_limit,
        )?;
        Ok((Rc::new(tracee), registers))
    }

    fn copy(&self, shared: &mut CopiedMemory) -> Result<Box<dyn Platform>, RunnerError> {
        let copy = Self::new(self.spin_limit)?;
        shared.copy_file(self.clock.file(), copy.clock.file().try_clone()?)?;
        Ok(Box::new(copy))
    }

    fn cpu_info(&self) -> String {
        cpu::info()
    }

    fn clock(&self) -> &Clock {
        self.clock.get()
    }

    fn memory_file(&self) -> Result<File, RunnerError> {
        memory_file()
    }
}

fn memory_file() -> Result<File, RunnerError> {
    Ok(memfd_create("synod", MFdFlags::MFD_CLOEXEC)?.into())
}
