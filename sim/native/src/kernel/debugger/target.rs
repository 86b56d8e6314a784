//! A stopped process as gdb sees it. gdb cannot write its memory or registers, which would change the run.

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::fs::File;
use std::sync::Arc;

use gdbstub::common::{Signal, Tid};
use gdbstub::target::ext::auxv::{Auxv, AuxvOps};
use gdbstub::target::ext::base::BaseOps;
use gdbstub::target::ext::base::multithread::{
    MultiThreadBase, MultiThreadResume, MultiThreadResumeOps, MultiThreadSchedulerLocking,
    MultiThreadSchedulerLockingOps, MultiThreadSingleStep, MultiThreadSingleStepOps,
};
use gdbstub::target::ext::breakpoints::{
    Breakpoints, BreakpointsOps, SwBreakpoint, SwBreakpointOps,
};
use gdbstub::target::ext::host_io::HostIoOps;
use gdbstub::target::ext::thread_extra_info::{ThreadExtraInfo, ThreadExtraInfoOps};
use gdbstub::target::{Target, TargetError, TargetResult};
use gdbstub_arch::x86::X86_64_SSE;
use gdbstub_arch::x86::reg::X86_64CoreRegs;

use crate::kernel::Kernel;
use crate::kernel::arguments::Address;
use crate::kernel::fs::host::Host;
use crate::kernel::memory::Memory;
use crate::kernel::tasks::{ProcessId, Thread, ThreadId};

// Offsets in an `xsave` area.
const MXCSR_OFFSET: usize = 24;
const ST_OFFSET: usize = 32;
const XMM_OFFSET: usize = 160;

pub(super) struct Debuggee {
    memory: Memory,
    pub host: Arc<dyn Host>,
    /// The files that gdb has opened, by descriptor.
    pub libraries: BTreeMap<u32, File>,
    /// As of the last stop.
    threads: BTreeMap<Tid, Thread>,
    pub breakpoints: BTreeSet<u64>,
    pub stepping: Option<ThreadId>,
    /// The threads that gdb has continued by name, and whether it believes that the others are stopped.
    continued: Vec<Tid>,
    is_locked: bool,
}

pub(super) fn tid_of(thread: ThreadId) -> Tid {
    Tid::new(thread.0 as usize).expect("thread ids are positive")
}

/// Copies what fits of `bytes` from `offset` on, and returns its length.
fn fill(buffer: &mut [u8], bytes: &[u8], offset: u64, length: usize) -> usize {
    let rest = bytes.get(offset as usize..).unwrap_or_default();
    let count = rest.len().min(length).min(buffer.len());
    buffer[..count].copy_from_slice(&rest[..count]);
    count
}

impl Debuggee {
    pub const fn new(memory: Memory, host: Arc<dyn Host>) -> Self {
        Self {
            memory,
            host,
            libraries: BTreeMap::new(),
            threads: BTreeMap::new(),
            breakpoints: BTreeSet::new(),
            stepping: None,
            continued: Vec::new(),
            is_locked: false,
        }
    }

    pub fn update(&mut self, kernel: &Kernel, process: ProcessId) {
        let own = kernel
            .tasks
            .threads
            .iter()
            .filter(|(_, thread)| thread.process == process);
        self.threads = own
            .map(|(id, thread)| (tid_of(*id), thread.clone()))
            .collect();
    }

    /// Returns whether gdb expects a stop of `thread`.
    pub fn may_report(&self, thread: ThreadId) -> bool {
        !self.is_locked || self.continued.contains(&tid_of(thread))
    }
}

impl Target for Debuggee {
    type Arch = X86_64_SSE;
    type Error = Infallible;

    fn base_ops(&mut self) -> BaseOps<'_, X86_64_SSE, Infallible> {
        BaseOps::MultiThread(self)
    }

    fn support_breakpoints(&mut self) -> Option<BreakpointsOps<'_, Self>> {
        Some(self)
    }

    fn support_auxv(&mut self) -> Option<AuxvOps<'_, Self>> {
        Some(self)
    }

    fn support_host_io(&mut self) -> Option<HostIoOps<'_, Self>> {
        Some(self)
    }

    /// With a description that lacks Linux's own registers, gdb loads no shared libraries.
    fn use_target_description_xml(&self) -> bool {
        false
    }
}

impl MultiThreadBase for Debuggee {
    fn read_registers(&mut self, into: &mut X86_64CoreRegs, tid: Tid) -> TargetResult<(), Self> {
        let r = self.threads.get(&tid).ok_or(())?.registers;
        into.regs = [
            r.rax, r.rbx, r.rcx, r.rdx, r.rsi, r.rdi, r.rbp, r.rsp, r.r8, r.r9, r.r10, r.r11,
            r.r12, r.r13, r.r14, r.r15,
        ];
        (into.rip, into.eflags) = (r.rip, r.eflags as u32);
        (into.segments.cs, into.segments.ss) = (r.cs as u32, r.ss as u32);
        let state = self
            .memory
            .vector_state(ThreadId(tid.get() as u32))
            .map_err(drop)?;
        let bytes =
            |offset: usize| -> [u8; 16] { std::array::from_fn(|index| state[offset + index]) };
        into.mxcsr = u128::from_le_bytes(bytes(MXCSR_OFFSET)) as u32;
        into.xmm = std::array::from_fn(|index| u128::from_le_bytes(bytes(XMM_OFFSET + 16 * index)));
        into.st = std::array::from_fn(|index| {
            std::array::from_fn(|byte| state[ST_OFFSET + 16 * index + byte])
        });
        Ok(())
    }

    fn write_registers(&mut self, _: &X86_64CoreRegs, _: Tid) -> TargetResult<(), Self> {
        Err(TargetError::NonFatal)
    }

    fn read_addrs(&mut self, address: u64, into: &mut [u8], _: Tid) -> TargetResult<usize, Self> {
        self.memory.read(Address(address), into).map_err(drop)?;
        Ok(into.len())
    }

    fn write_addrs(&mut self, _: u64, _: &[u8], _: Tid) -> TargetResult<(), Self> {
        Err(TargetError::NonFatal)
    }

    fn list_active_threads(&mut self, add: &mut dyn FnMut(Tid)) -> Result<(), Infallible> {
        self.threads.keys().copied().for_each(add);
        Ok(())
    }

    fn support_resume(&mut self) -> Option<MultiThreadResumeOps<'_, Self>> {
        Some(self)
    }

    fn support_thread_extra_info(&mut self) -> Option<ThreadExtraInfoOps<'_, Self>> {
        Some(self)
    }
}

impl MultiThreadResume for Debuggee {
    fn resume(&mut self) -> Result<(), Infallible> {
        Ok(())
    }

    fn clear_resume_actions(&mut self) -> Result<(), Infallible> {
        (self.stepping, self.is_locked) = (None, false);
        self.continued.clear();
        Ok(())
    }

    fn set_resume_action_continue(
        &mut self,
        tid: Tid,
        _: Option<Signal>,
    ) -> Result<(), Infallible> {
        self.continued.push(tid);
        Ok(())
    }

    fn support_single_step(&mut self) -> Option<MultiThreadSingleStepOps<'_, Self>> {
        Some(self)
    }

    fn support_scheduler_locking(&mut self) -> Option<MultiThreadSchedulerLockingOps<'_, Self>> {
        Some(self)
    }
}

impl MultiThreadSingleStep for Debuggee {
    fn set_resume_action_step(&mut self, tid: Tid, _: Option<Signal>) -> Result<(), Infallible> {
        self.stepping = Some(ThreadId(tid.get() as u32));
        Ok(())
    }
}

impl MultiThreadSchedulerLocking for Debuggee {
    fn set_resume_action_scheduler_lock(&mut self) -> Result<(), Infallible> {
        self.is_locked = true;
        Ok(())
    }
}

impl Breakpoints for Debuggee {
    fn support_sw_breakpoint(&mut self) -> Option<SwBreakpointOps<'_, Self>> {
        Some(self)
    }
}

impl SwBreakpoint for Debuggee {
    fn add_sw_breakpoint(&mut self, address: u64, _: usize) -> TargetResult<bool, Self> {
        self.memory.read(Address(address), &mut [0]).map_err(drop)?;
        self.breakpoints.insert(address);
        Ok(true)
    }

    fn remove_sw_breakpoint(&mut self, address: u64, _: usize) -> TargetResult<bool, Self> {
        Ok(self.breakpoints.remove(&address))
    }
}

impl Auxv for Debuggee {
    fn get_auxv(&self, offset: u64, length: usize, buffer: &mut [u8]) -> TargetResult<usize, Self> {
        Ok(fill(
            buffer,
            &self.memory.image().auxiliary_vector,
            offset,
            length,
        ))
    }
}

impl ThreadExtraInfo for Debuggee {
    fn thread_extra_info(&self, tid: Tid, buffer: &mut [u8]) -> Result<usize, Infallible> {
        let text = self.threads.get(&tid).map(|thread| match &thread.blocked {
            Some(blocked) => format!("{} in {}", thread.name, blocked.call.number),
            None => thread.name.clone(),
        });
        Ok(fill(
            buffer,
            text.unwrap_or_default().as_bytes(),
            0,
            usize::MAX,
        ))
    }
}
