//! One traced process, which is stopped except while the kernel runs a thread on it.

use std::cell::{Cell, RefCell};
use std::fs::File;
use std::io::{self, IoSlice, IoSliceMut};
use std::ops::ControlFlow;
use std::os::unix::process::CommandExt;
use std::process::{Command, Stdio};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use nix::errno::Errno;
use nix::sys::ptrace::{self, Options};
use nix::sys::signal::{Signal, kill};
use nix::sys::uio::{RemoteIoVec, process_vm_readv, process_vm_writev};
use nix::sys::wait::{WaitPidFlag, WaitStatus, waitpid};
use nix::time::clock_getcpuclockid;
use nix::unistd::Pid;
use syscalls::Sysno;
use xxhash_rust::xxh3::xxh3_64;

use super::file_mappings::{self, MappedNames};
use super::spin::{self, Step};
use super::vdso::{CLOCK_PAGE, INJECTOR, SCRATCH_PAGE, VDSO_PAGE};
use super::vector_areas::{self, DISCARDED, VectorAreas};
use super::watched_code::{self, WatchedCode};
use super::{
    cpu, filter, first_stack, host_instructions, loader, memory_copy, memory_use, placement, sys,
    vdso,
};
use crate::cpu_costs::Account;
use crate::error::RunnerError;
use crate::kernel::elf_file::ElfFile;
use crate::kernel::memory::{PAGE, Record};
use crate::kernel::platform::{
    AddressSpace, CopiedMemory, Image, Program, Region, Registers, SharedRegion, Trap,
};
use crate::kernel::tasks::ThreadId;
use crate::kernel::text::to_host;
use crate::status;

/// The bit of `eflags` that a fault sets.
const RESUME_FLAG: u64 = 1 << 16;

/// The bit that a single step sets.
const TRAP_FLAG: u64 = 1 << 8;
const PUSH_FLAGS: u8 = 0x9c;
/// The CPU time between two looks at a running process.
const TICK: Duration = Duration::from_millis(10);
/// From this tick on, the runner looks for a loop that it does not know. That takes tens of milliseconds.
const PLAIN_WAIT_TICKS: u32 = 16;
const HIDDEN_TRAPS_MAX: usize = 1_000_000;
const DATA: u64 = (libc::PROT_READ | libc::PROT_WRITE) as u64;
const PRIVATE: u64 = (libc::MAP_PRIVATE | libc::MAP_ANONYMOUS | libc::MAP_FIXED) as u64;

/// One real thread, on which all simulated threads of an address space take turns.
///
/// Invariants:
/// - Between two methods, the process is in a ptrace stop or dead.
/// - Its general registers mean nothing then. The kernel keeps those of each thread, and every resume
///   sets them all, so an injected call need not restore them.
/// - Its vector registers are those of [`VectorAreas::loaded`].
/// - Once `is_reaped` is set, no signal is sent to `pid`.
pub(super) struct Tracee {
    pub pid: Pid,
    /// Whether the process was waited for, after which `pid` may name another one.
    is_reaped: Cell<bool>,
    /// The file name of its program.
    name: Rc<str>,
    image: Image,
    pub mapped_names: RefCell<MappedNames>,
    /// The path and the descriptor of the host's file that is still open in the process.
    pub last_opened: RefCell<Option<(Arc<str>, u64)>>,
    pub watched_code: RefCell<WatchedCode>,
    /// The registers with which calls are injected.
    injector: Registers,
    spin_limit: Duration,
    vectors: RefCell<VectorAreas>,
    /// The state from which `rdrand` draws.
    random: Cell<u64>,
    cpu_time: Account,
}

impl Tracee {
    /// Starts `program`, and returns its first registers.
    pub fn spawn(
        program: &Program,
        (binary, dynamic_loader): (&ElfFile, Option<&ElfFile>),
        clock: &File,
        random: [u8; 16],
        spin_limit: Duration,
    ) -> Result<(Self, Registers), RunnerError> {
        // The path is on the new stack, so it must not depend on the runner's descriptors.
        let mut command = Command::new("/proc/self/fd/1");
        if let Some((name, arguments)) = program.arguments.split_first() {
            command
                .arg0(to_host(name))
                .args(arguments.iter().map(|word| to_host(word)));
        }
        let variables = program.environment.iter();
        let variables = variables.map(|(name, value)| (to_host(name), to_host(value)));
        command.env_clear().envs(variables).process_group(0);
        command
            .stdin(clock.try_clone()?)
            .stdout(loader::stub()?.try_clone()?)
            .stderr(Stdio::null());
        let mut tracee = Self::adopt(sys::spawn_traced(&mut command)?, spin_limit)?;
        let options = Options::PTRACE_O_EXITKILL
            | Options::PTRACE_O_TRACESECCOMP
            | Options::PTRACE_O_TRACEFORK;
        ptrace::setoptions(tracee.pid, options)?;
        let mut registers = sys::registers(tracee.pid)?;
        tracee.add_pages(&registers)?;
        tracee.remove_host_vdso()?;
        let layout = loader::load(&tracee, binary, dynamic_loader)?;
        let layout = layout.map_err(|it| RunnerError::Execute(program.path.clone(), it.into()))?;
        registers.rip = layout.start;
        let path = binary.host_path.as_deref().unwrap_or(&program.path);
        tracee.set_name(path.rsplit('/').next().unwrap_or_default())?;
        tracee.random.set(xxh3_64(&random));
        tracee.image = Image {
            auxiliary_vector: first_stack::rewrite(
                &tracee,
                &mut registers.rsp,
                (program, &layout),
                random,
            )?,
        };
        status::on_program_start(&tracee.name);
        if cpu::is_fixed() && cpu::has_cpuid_faults() {
            tracee.inject(Sysno::arch_prctl, [sys::ARCH_SET_CPUID, 0, 0, 0, 0, 0])??;
            sys::fault_on_cpuid();
        }
        tracee.install_filter()?;
        tracee.start_cpu_timer()?;
        Ok((tracee, registers))
    }

    pub fn fork_process(&self) -> Result<Self, RunnerError> {
        // The copy becomes a child of the runner, which can then reap it.
        let flags = (libc::CLONE_PARENT | libc::SIGCHLD) as u64;
        let pid = self.inject(Sysno::clone, [flags, 0, 0, 0, 0, 0])??;
        let mut child = Self::adopt(Pid::from_raw(pid as i32), self.spin_limit)?;
        (child.image, child.injector) = (self.image.clone(), self.injector);
        (child.name, child.random) = (self.name.clone(), self.random.clone());
        child.mapped_names = self.mapped_names.clone();
        child.last_opened = self.last_opened.clone();
        child.watched_code = self.watched_code.clone();
        child.start_cpu_timer()?;
        Ok(child)
    }

    /// Names the process, also for the host's `ps` and `perf`.
    fn set_name(&mut self, name: &str) -> Result<(), RunnerError> {
        self.name = name.into();
        self.write(
            SCRATCH_PAGE,
            &Record::new().bytes(name.as_bytes()).pad_to(16),
        )?;
        self.inject(
            Sysno::prctl,
            [libc::PR_SET_NAME as u64, SCRATCH_PAGE, 0, 0, 0, 0],
        )??;
        Ok(())
    }

    fn settle_cpu_time(&self) {
        self.cpu_time
            .settle(&self.name, clock_getcpuclockid(self.pid));
    }

    /// Takes over a new child, and waits for its first stop.
    fn adopt(pid: Pid, spin_limit: Duration) -> Result<Self, RunnerError> {
        let tracee = Self {
            pid,
            is_reaped: Cell::new(false),
            name: Rc::default(),
            image: Image::default(),
            mapped_names: RefCell::default(),
            last_opened: RefCell::default(),
            watched_code: RefCell::default(),
            injector: Registers::default(),
            spin_limit,
            vectors: RefCell::default(),
            random: Cell::new(0),
            cpu_time: Account::new(),
        };
        tracee.wait()?;
        Ok(tracee)
    }

    /// Maps the runner's pages. Until they exist, the stub is the injector.
    fn add_pages(&mut self, start: &Registers) -> Result<(), RunnerError> {
        self.injector = *start;
        let shared = (libc::MAP_SHARED | libc::MAP_FIXED) as u64;

        // The clock's file is the standard input.
        self.inject(Sysno::mmap, [CLOCK_PAGE, PAGE, DATA, shared, 0, 0])??;
        self.inject(Sysno::mmap, [VDSO_PAGE, 3 * PAGE, DATA, PRIVATE, 0, 0])??;
        self.write(VDSO_PAGE, &vdso::image())?;
        let code = (libc::PROT_READ | libc::PROT_EXEC) as u64;
        self.inject(Sysno::mprotect, [VDSO_PAGE, PAGE, code, 0, 0, 0])??;
        self.injector.rip = INJECTOR;
        Ok(())
    }

    /// Unmaps the host's vDSO and its data, whose sizes would move all later mappings.
    fn remove_host_vdso(&self) -> Result<(), RunnerError> {
        for area in memory_use::areas(self.pid, "maps")? {
            if area.name == "[vdso]" || area.name.starts_with("[vvar") {
                // A host that seals these pages refuses, and its runs then have addresses of their own.
                _ = self.inject(
                    Sysno::munmap,
                    [area.addresses.start, area.length(), 0, 0, 0, 0],
                )?;
            }
        }
        Ok(())
    }

    fn install_filter(&self) -> Result<(), RunnerError> {
        let program = filter::program(INJECTOR + 2, memory_use::address_space_limit().is_some());
        let header = [
            (program.len() / filter::INSTRUCTION_BYTES) as u64,
            SCRATCH_PAGE + 16,
        ];
        self.write(SCRATCH_PAGE, &Record::new().words(&header).bytes(&program))?;
        let mode = libc::SECCOMP_SET_MODE_FILTER.into();
        let flags = libc::SECCOMP_FILTER_FLAG_SPEC_ALLOW;
        let result = self.inject(Sysno::seccomp, [mode, flags, SCRATCH_PAGE, 0, 0, 0])?;
        result.map_err(|error| {
            io::Error::other(format!("cannot install a seccomp filter: {error}"))
        })?;
        Ok(())
    }

    /// Makes the process stop with `SIGPROF` after each [`TICK`], which reveals a spin or a growing heap.
    fn start_cpu_timer(&self) -> Result<(), RunnerError> {
        self.write(
            SCRATCH_PAGE,
            &Record::new().words(&[0, TICK.as_micros() as u64].repeat(2)),
        )?;
        self.inject(
            Sysno::setitimer,
            [libc::ITIMER_PROF as u64, SCRATCH_PAGE, 0, 0, 0, 0],
        )??;
        Ok(())
    }

    /// Makes a real system call in the process, and returns its result.
    pub fn inject(
        &self,
        number: Sysno,
        arguments: [u64; 6],
    ) -> Result<nix::Result<u64>, RunnerError> {
        let [rdi, rsi, rdx, r10, r8, r9] = arguments;
        let mut registers = Registers {
            rax: number as u64,
            rdi,
            rsi,
            rdx,
            r10,
            r8,
            r9,
            ..self.injector
        };
        let Trap::Fault {
            signal: libc::SIGTRAP,
            ..
        } = self.resume(&mut registers)?
        else {
            return Err(RunnerError::Unsupported(format!(
                "the runner's pages at {CLOCK_PAGE:#x}"
            )));
        };
        Ok(match registers.rax as i64 {
            error @ -4095..0 => Err(Errno::from_raw(-error as i32)),
            _ => Ok(registers.rax),
        })
    }

    /// Runs the process from `registers` to its next system call or fault. It never gets a real signal.
    fn resume(&self, registers: &mut Registers) -> Result<Trap, RunnerError> {
        // Linux then skips the call at which the process has stopped.
        registers.orig_rax = u64::MAX;
        sys::set_registers(self.pid, registers)?;
        super::tracing_scope::before_switch();
        let mut ticks = 0;
        let trap = loop {
            ptrace::cont(self.pid, None)?;
            let status = self.wait()?;
            let trap = if let WaitStatus::Stopped(_, Signal::SIGPROF) = status {
                ticks += 1;
                // A debugger shows where a limit was reached.
                self.on_tick(ticks)
                    .inspect_err(|_| *registers = self.registers().unwrap_or(*registers))?
            } else {
                self.trap_of(status)?
            };
            if let Some(trap) = trap {
                break trap;
            }
        };
        *registers = self.registers()?;
        if trap == Trap::Call {
            // `syscall` has copied the flags.
            registers.r11 &= !TRAP_FLAG;
        }
        if trap == Trap::Call && (registers.rip as i64) < 0 {
            return Err(RunnerError::Unsupported(
                "the legacy vsyscall page".to_owned(),
            ));
        }
        Ok(trap)
    }

    fn registers(&self) -> nix::Result<Registers> {
        sys::registers(self.pid).map(|registers| Registers {
            eflags: registers.eflags & !RESUME_FLAG,
            ..registers
        })
    }

    fn trap_of(&self, status: WaitStatus) -> nix::Result<Option<Trap>> {
        use Signal::{SIGBUS, SIGFPE, SIGILL, SIGSEGV, SIGTRAP};
        Ok(match status {
            WaitStatus::PtraceEvent(_, _, libc::PTRACE_EVENT_SECCOMP) => Some(Trap::Call),
            WaitStatus::Stopped(_, signal @ (SIGSEGV | SIGBUS | SIGILL | SIGFPE | SIGTRAP)) => {
                let (code, address) = sys::fault(self.pid)?;
                Some(Trap::Fault {
                    signal: signal as i32,
                    code,
                    address,
                })
            }
            _ => None,
        })
    }

    /// Examines a process that has had this many `ticks` since its last trap.
    fn on_tick(&self, ticks: u32) -> Result<Option<Trap>, RunnerError> {
        memory_use::check_resident_size(self.pid)?;
        let is_overdue = TICK * ticks > self.spin_limit;
        // Single steps are slow, so look for a spin only at ticks 2, 4, 8 and so on. The timer runs
        // across traps, so the first tick can come at once, and means nothing.
        if !is_overdue && !ticks.is_power_of_two() || ticks == 1 {
            return Ok(None);
        }
        let registers = self.registers()?;
        match spin::try_preempt(registers, is_overdue, || self.step())? {
            None if is_overdue => Err(RunnerError::Spin {
                seconds: self.spin_limit.as_secs_f64(),
                address: registers.rip,
            }),
            None if ticks >= PLAIN_WAIT_TICKS => self.preempt_plain_wait(),
            trap => {
                if is_overdue {
                    status::on_slow_spin(TICK * ticks);
                }
                Ok(trap)
            }
        }
    }

    fn preempt_plain_wait(&self) -> Result<Option<Trap>, RunnerError> {
        let vectors = || {
            let mut state = Vec::new();
            sys::read_vector_state(self.pid, &mut state).map(|()| state)
        };
        let before = vectors()?;
        match spin::is_plain_wait(self.registers()?, || self.step())? {
            ControlFlow::Break(trap) => Ok(Some(trap)),
            ControlFlow::Continue(true) if vectors()? == before => {
                spin::try_preempt(self.registers()?, true, || self.step())
            }
            ControlFlow::Continue(_) => Ok(None),
        }
    }

    fn step(&self) -> Result<Step, RunnerError> {
        loop {
            ptrace::step(self.pid, None)?;
            match self.trap_of(self.wait()?)? {
                Some(Trap::Fault {
                    signal: libc::SIGTRAP,
                    code,
                    ..
                }) if code != libc::SI_KERNEL => {
                    return Ok(Step::Done(Box::new(self.registers()?)));
                }
                Some(trap) => return Ok(Step::Trapped(trap)),
                None => {}
            }
        }
    }

    /// Runs one instruction from `registers`. The process must not have stopped at a system call.
    pub fn step_from(&self, registers: &mut Registers) -> Result<Step, RunnerError> {
        registers.orig_rax = u64::MAX;
        sys::set_registers(self.pid, registers)?;
        let (step, before) = (self.step()?, *registers);
        *registers = self.registers()?;
        // After `popf`, Linux takes the flag of a step for the program's own.
        registers.eflags &= !TRAP_FLAG | before.eflags;
        // `pushf` has stored the flag that the step has set.
        let (mut opcode, mut flags) = ([0], [0; 8]);
        if registers.rsp == before.rsp.wrapping_sub(8)
            && self.read(before.rip, &mut opcode).is_ok()
            && opcode == [PUSH_FLAGS]
        {
            self.read(registers.rsp, &mut flags)?;
            self.write(
                registers.rsp,
                &(u64::from_le_bytes(flags) & !TRAP_FLAG).to_le_bytes(),
            )?;
        }
        if matches!(step, Step::Trapped(Trap::Call)) {
            registers.r11 &= !TRAP_FLAG;
        }
        Ok(step)
    }

    /// Performs the next instruction if it is one of the [`host_instructions`].
    pub fn emulate(&self, registers: &mut Registers) -> bool {
        // The instruction may end where the mapping does, so a short read is enough.
        let (mut code, mut random) = ([0; host_instructions::LENGTH_MAX], self.random.get());
        _ = self.read(registers.rip, &mut code);
        let is_emulated =
            cpu::is_fixed() && host_instructions::emulate(code, registers, &mut random);
        self.random.set(random);
        is_emulated
    }

    /// Handles a trap that the kernel must not see, because the runner or the host has caused it. Returns any other.
    fn handle_hidden(
        &self,
        trap: Trap,
        registers: &mut Registers,
    ) -> Result<Option<Trap>, RunnerError> {
        let Some(trap) = watched_code::step_through_watched(self, trap, registers)? else {
            return Ok(None);
        };
        match (trap, filter::allocation(registers)) {
            (Trap::Call, Some(number)) => {
                let result = self.perform(number, registers.arguments())?;
                registers.rax = result.unwrap_or_else(|error| -(error as i64) as u64);
                Ok(None)
            }
            (
                Trap::Fault {
                    signal: libc::SIGILL,
                    ..
                }
                | Trap::Fault {
                    signal: libc::SIGSEGV,
                    code: libc::SI_KERNEL,
                    ..
                },
                _,
            ) if self.emulate(registers) => Ok(None),
            _ => Ok(Some(trap)),
        }
    }

    fn wait(&self) -> Result<WaitStatus, RunnerError> {
        loop {
            match waitpid(self.pid, Some(WaitPidFlag::__WALL)) {
                Err(Errno::EINTR) => {}
                Ok(WaitStatus::Exited(..) | WaitStatus::Signaled(..)) | Err(Errno::ECHILD) => {
                    self.is_reaped.set(true);
                    return Err(RunnerError::Killed);
                }
                status => return Ok(status?),
            }
        }
    }

    /// Puts the vector registers of `thread` into the CPU, or makes the thread do so when it continues from `next`.
    fn load(&self, thread: ThreadId, next: Option<&mut Registers>) -> Result<(), RunnerError> {
        let mut vectors = self.vectors.borrow_mut();
        let (from, is_new) = match vectors.loaded.replace(thread) {
            Some(previous) if previous == thread => return Ok(()),
            Some(previous) => vectors.allocate(previous),
            None => (DISCARDED, false),
        };
        if is_new {
            placement::allocate(
                self,
                Sysno::mmap,
                [vector_areas::address(from), PAGE, DATA, PRIVATE, 0, 0],
            )??;
        }
        // The switch stores before it loads, so this area is released only after `from` was taken.
        let to = vectors.release(thread);
        assert_ne!(to, Some(from), "{thread:?} would lose its registers");
        let areas = (from, to.unwrap_or(from));
        let assigned = vectors.assigned.remove(&thread);
        if let Some(next) = next.filter(|next| assigned.is_none() && next.eflags & TRAP_FLAG == 0)
            && let Some(detour) = vector_areas::detour(next, areas)
        {
            *next = detour;
        } else if areas != (DISCARDED, DISCARDED) {
            let breakpoint = INJECTOR + 2;
            let stop = Registers {
                rip: breakpoint,
                rcx: breakpoint,
                r11: 0,
                ..self.injector
            };
            self.resume(&mut vector_areas::detour(&stop, areas).expect("`rcx` equals `rip`"))?;
        }
        Ok(assigned.map_or(Ok(()), |state| sys::write_vector_state(self.pid, &state))?)
    }
}

impl AddressSpace for Tracee {
    fn read(&self, address: u64, buffer: &mut [u8]) -> nix::Result<()> {
        let remote = RemoteIoVec {
            base: address as usize,
            len: buffer.len(),
        };
        let count = process_vm_readv(self.pid, &mut [IoSliceMut::new(buffer)], &[remote])?;
        (count == remote.len).then_some(()).ok_or(Errno::EFAULT)
    }

    fn write(&self, address: u64, bytes: &[u8]) -> nix::Result<()> {
        let remote = RemoteIoVec {
            base: address as usize,
            len: bytes.len(),
        };
        let write =
            || process_vm_writev(self.pid, &[IoSlice::new(bytes)], &[remote]) == Ok(bytes.len());
        // Only the process's own accesses grow its stack, so let it store one byte there.
        let touch = || {
            self.inject(Sysno::getrandom, [address, 1, 0, 0, 0, 0])
                .is_ok()
        };
        (write() || touch() && write())
            .then_some(())
            .ok_or(Errno::EFAULT)
    }

    fn run(&self, thread: ThreadId, registers: &mut Registers) -> Result<Trap, RunnerError> {
        if self.cpu_time.is_outdated() {
            self.settle_cpu_time();
        }
        self.load(thread, Some(registers))?;
        // A loop around `cpuid` must not escape the limit on spins.
        for _ in 0..HIDDEN_TRAPS_MAX {
            let trap = self.resume(registers)?;
            if let Some(trap) = self.handle_hidden(trap, registers)? {
                return Ok(trap);
            }
        }
        Err(RunnerError::Spin {
            seconds: self.spin_limit.as_secs_f64(),
            address: registers.rip,
        })
    }

    fn vector_state(&self, thread: ThreadId) -> Result<Vec<u8>, RunnerError> {
        let mut state = Vec::new();
        self.load(thread, None)?;
        sys::read_vector_state(self.pid, &mut state)?;
        Ok(state)
    }

    fn set_vector_state(&self, thread: ThreadId, state: Option<Vec<u8>>) {
        let mut vectors = self.vectors.borrow_mut();
        vectors.loaded.take_if(|loaded| *loaded == thread);
        vectors.release(thread);
        vectors.assigned.remove(&thread);
        vectors.assigned.extend(state.map(|state| (thread, state)));
    }

    fn map(
        &self,
        file: &File,
        host_path: Option<Arc<str>>,
        may_write: bool,
        arguments: [u64; 6],
    ) -> Result<nix::Result<u64>, RunnerError> {
        file_mappings::open(self, file, host_path, may_write)?.map(arguments)
    }

    fn perform(&self, number: Sysno, arguments: [u64; 6]) -> Result<nix::Result<u64>, RunnerError> {
        let result = match number {
            Sysno::mmap | Sysno::mremap => placement::allocate(self, number, arguments)?,
            _ => self.inject(number, arguments)?,
        };
        let [address, length, access, ..] = arguments;
        let pages = |start: u64| start..start + length.next_multiple_of(PAGE);
        match (number, result) {
            (Sysno::mmap, Ok(start)) => {
                watched_code::on_protection(self, pages(start), access, false)?
            }
            (Sysno::mprotect, Ok(_)) => watched_code::on_mprotect(self, pages(address), access)?,
            _ => {}
        }
        Ok(result)
    }

    fn regions(&self) -> Result<Vec<Region>, RunnerError> {
        Ok(memory_use::regions(self.pid, &self.mapped_names.borrow())?)
    }

    fn shared_regions(&self) -> Result<Vec<SharedRegion>, RunnerError> {
        Ok(memory_use::shared_regions(self.pid)?)
    }

    fn fork(&self) -> Result<Rc<dyn AddressSpace>, RunnerError> {
        let child = self.fork_process()?;
        // Each child draws other numbers than its parent and its siblings.
        child
            .random
            .set(!self.random.replace(self.random.get().wrapping_add(1)));
        Ok(Rc::new(child))
    }

    fn copy(&self, shared: &mut CopiedMemory) -> Result<Rc<dyn AddressSpace>, RunnerError> {
        let mut copy = memory_copy::copy(self, shared)?;
        copy.vectors = self.vectors.clone();
        Ok(Rc::new(copy))
    }

    fn run_instruction(
        &self,
        thread: ThreadId,
        registers: &mut Registers,
    ) -> Result<Option<Trap>, RunnerError> {
        self.load(thread, None)?;
        // A step out of a skipped system call would end before any instruction.
        self.inject(Sysno::getpid, [0; 6])??;
        match self.step_from(registers)? {
            Step::Trapped(trap) => self.handle_hidden(trap, registers),
            Step::Done(_) => Ok(None),
        }
    }

    fn patch(&self, address: u64, byte: u8) -> nix::Result<u8> {
        let aligned = (address & !7) as ptrace::AddressType;
        let mut word = ptrace::read(self.pid, aligned)?.to_le_bytes();
        let old = std::mem::replace(&mut word[address as usize & 7], byte);
        ptrace::write(self.pid, aligned, i64::from_le_bytes(word))?;
        Ok(old)
    }

    fn resident_bytes(&self) -> u64 {
        memory_use::resident_bytes(self.pid).unwrap_or(0)
    }

    fn image(&self) -> &Image {
        &self.image
    }
}

impl Drop for Tracee {
    fn drop(&mut self) {
        if self.is_reaped.get() {
            return;
        }
        self.settle_cpu_time();
        if kill(self.pid, Signal::SIGKILL).is_ok() {
            while self.wait().is_ok() {}
        }
    }
}
