//! The crate's only `unsafe` code: what a child does before `execve`, the register sets that `nix` does
//! not wrap, the tracer's own `cpuid` and `rdtsc`, and the mapping of the shared clock.

use std::cell::Cell;
use std::fs::File;
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::process::CommandExt;
use std::process::Command;
use std::ptr::null_mut;
use std::sync::OnceLock;

use nix::errno::Errno;
use nix::sys::resource::{Resource, getrlimit, setrlimit};
use nix::sys::signal::{SaFlags, SigAction, SigHandler, SigSet, Signal, sigaction};
use nix::sys::{prctl, ptrace};
use nix::unistd::{Pid, getpid, getppid};

use crate::error::RunnerError;
use crate::kernel::memory::PAGE;
use crate::kernel::platform::{Clock, Registers, STACK_BYTES};

const ARCH_GET_CPUID: u64 = 0x1011;
pub(super) const ARCH_SET_CPUID: u64 = 0x1012;
const NT_X86_XSTATE: usize = 0x202;
/// More than the `xsave` area of any current CPU, which takes 11 KiB with AMX.
const VECTOR_STATE_MAX: usize = 16 << 10;

// A child can report only an error number. `execve` returns neither of these.
const PTRACE_FORBIDDEN: Errno = Errno::EBADE;
const PERSONALITY_FORBIDDEN: Errno = Errno::EBADR;

const _: () = assert!(size_of::<Registers>() == size_of::<libc::user_regs_struct>());

/// Starts `command` as a tracee of this thread. It stops before its first instruction, and dies with
/// this thread. The caller must wait for it.
pub(super) fn spawn_traced(command: &mut Command) -> Result<Pid, RunnerError> {
    let parent = getpid();
    // SAFETY: `prepare_child` only makes system calls. It neither allocates nor takes a lock.
    unsafe { command.pre_exec(move || Ok(prepare_child(parent)?)) };
    match command.spawn() {
        Ok(child) => Ok(Pid::from_raw(child.id() as i32)),
        Err(error) => Err(match error.raw_os_error().map(Errno::from_raw) {
            Some(PTRACE_FORBIDDEN) => RunnerError::PtraceForbidden,
            Some(PERSONALITY_FORBIDDEN) => RunnerError::PersonalityForbidden,
            _ => RunnerError::Execute(command.get_program().display().to_string(), error),
        }),
    }
}

fn prepare_child(parent: Pid) -> nix::Result<()> {
    prctl::set_pdeathsig(Signal::SIGKILL)?;
    if getppid() != parent {
        return Err(Errno::ESRCH);
    }
    prctl::set_no_new_privs()?;
    SigSet::empty().thread_set_mask()?;
    // The stack limit determines the addresses of mappings. Runtimes reserve far more address space
    // than a worker allows itself.
    for (resource, wanted) in [
        (Resource::RLIMIT_STACK, STACK_BYTES),
        (Resource::RLIMIT_AS, u64::MAX),
        (Resource::RLIMIT_CORE, 0),
    ] {
        let (_, hard) = getrlimit(resource)?;
        setrlimit(resource, wanted.min(hard), hard)?;
    }
    // SAFETY: the call takes no pointer.
    let persona = unsafe { libc::personality(libc::ADDR_NO_RANDOMIZE as _) };
    Errno::result(persona).map_err(|_| PERSONALITY_FORBIDDEN)?;
    // SAFETY: the call takes no pointer, and nothing reads the time-stamp counter before `execve`.
    Errno::result(unsafe { libc::prctl(libc::PR_SET_TSC, libc::PR_TSC_SIGSEGV as u64) })?;
    ptrace::traceme().map_err(|_| PTRACE_FORBIDDEN)
}

pub(super) fn registers(pid: Pid) -> nix::Result<Registers> {
    let mut registers = Registers::default();
    // SAFETY: `Registers` has the size of the struct that Linux writes, and any bits are valid in it.
    let result = unsafe {
        libc::ptrace(
            libc::PTRACE_GETREGS,
            pid.as_raw(),
            0_usize,
            &raw mut registers,
        )
    };
    Errno::result(result).map(|_| registers)
}

pub(super) fn set_registers(pid: Pid, registers: &Registers) -> nix::Result<()> {
    // SAFETY: `Registers` has the size of the struct that Linux reads.
    let result = unsafe {
        libc::ptrace(
            libc::PTRACE_SETREGS,
            pid.as_raw(),
            0_usize,
            &raw const *registers,
        )
    };
    Errno::result(result).map(drop)
}

/// Reads the floating-point and vector registers into `state`, which is empty or holds an earlier result.
pub(super) fn read_vector_state(pid: Pid, state: &mut Vec<u8>) -> nix::Result<()> {
    if state.is_empty() {
        state.resize(VECTOR_STATE_MAX, 0);
    }
    let mut buffer = libc::iovec {
        iov_base: state.as_mut_ptr().cast(),
        iov_len: state.len(),
    };
    // SAFETY: Linux writes at most `iov_len` bytes to `state`, and their number to `buffer`.
    let result = unsafe {
        libc::ptrace(
            libc::PTRACE_GETREGSET,
            pid.as_raw(),
            NT_X86_XSTATE,
            &raw mut buffer,
        )
    };
    state.truncate(buffer.iov_len);
    Errno::result(result).map(drop)
}

pub(super) fn write_vector_state(pid: Pid, state: &[u8]) -> nix::Result<()> {
    let mut buffer = libc::iovec {
        iov_base: state.as_ptr().cast_mut().cast(),
        iov_len: state.len(),
    };
    // SAFETY: Linux reads at most `iov_len` bytes of `state`, and writes only to `buffer`.
    let result = unsafe {
        libc::ptrace(
            libc::PTRACE_SETREGSET,
            pid.as_raw(),
            NT_X86_XSTATE,
            &raw mut buffer,
        )
    };
    Errno::result(result).map(drop)
}

/// Returns the code and the address of the fault at which the tracee has stopped.
pub(super) fn fault(pid: Pid) -> nix::Result<(i32, u64)> {
    let info = ptrace::getsiginfo(pid)?;
    // SAFETY: Linux has initialised the whole union, and the pointer is used only as a number.
    Ok((info.si_code, unsafe { info.si_addr() } as u64))
}

/// The action that [`on_own_fault`] has replaced.
static PREVIOUS_ACTION: OnceLock<nix::Result<SigAction>> = OnceLock::new();

thread_local! {
    /// Whether this thread has made `rdtsc` fault.
    static RDTSC_FAULTS: Cell<bool> = const { Cell::new(false) };
}

fn control_cpuid(operation: u64, is_allowed: bool) -> i64 {
    // SAFETY: neither operation takes a pointer.
    unsafe { libc::syscall(libc::SYS_arch_prctl, operation, u64::from(is_allowed)) }
}

/// Installs [`on_own_fault`] once, and returns whether that has succeeded.
fn handles_own_faults() -> bool {
    let install = || {
        let handler = SigHandler::Handler(on_own_fault);
        let action = SigAction::new(handler, SaFlags::SA_ONSTACK, SigSet::empty());
        // SAFETY: the handler only uses statics that need no initialisation, and makes system calls.
        unsafe { sigaction(Signal::SIGSEGV, &action) }
    };
    PREVIOUS_ACTION.get_or_init(install).is_ok()
}

/// Makes `cpuid` fault in this thread as it does in its tracees, until the thread next executes it.
///
/// Linux otherwise writes an MSR at each switch between the two, which adds a quarter to the cost of a
/// traced call in a virtual machine.
pub(super) fn fault_on_cpuid() {
    if handles_own_faults() {
        control_cpuid(ARCH_SET_CPUID, false);
    }
}

/// Sets whether `rdtsc` faults in this thread, until the thread next executes it.
pub(super) fn set_rdtsc_faults(faults: bool) {
    if RDTSC_FAULTS.get() != faults && handles_own_faults() {
        control_rdtsc(faults);
    }
}

fn control_rdtsc(faults: bool) {
    let mode = if faults {
        libc::PR_TSC_SIGSEGV
    } else {
        libc::PR_TSC_ENABLE
    };
    RDTSC_FAULTS.set(faults);
    // SAFETY: the call takes no pointer.
    unsafe { libc::prctl(libc::PR_SET_TSC, mode as u64) };
}

/// Lets the faulting instruction run again: with `rdtsc` allowed, then with `cpuid`, and then under the
/// previous action.
extern "C" fn on_own_fault(_: libc::c_int) {
    // A new thread inherits the setting, so only Linux knows it.
    let mut mode: libc::c_int = 0;
    // SAFETY: Linux writes one `int`.
    unsafe { libc::prctl(libc::PR_GET_TSC, &raw mut mode) };
    if mode == libc::PR_TSC_SIGSEGV {
        control_rdtsc(false);
    } else if control_cpuid(ARCH_GET_CPUID, false) == 0 {
        control_cpuid(ARCH_SET_CPUID, true);
    } else if let Some(Ok(previous)) = PREVIOUS_ACTION.get() {
        // SAFETY: this action was installed before.
        let _ = unsafe { sigaction(Signal::SIGSEGV, previous) };
    }
}

/// A [`Clock`] in a page that tracees map too.
pub(super) struct SharedClock {
    page: *mut libc::c_void,
    file: File,
}

impl SharedClock {
    /// Maps `file`, which must be a new memory file.
    pub fn new(file: File) -> io::Result<Self> {
        file.set_len(PAGE)?;
        let access = libc::PROT_READ | libc::PROT_WRITE;
        // SAFETY: Linux chooses the address, so the mapping replaces nothing.
        let page = unsafe {
            libc::mmap(
                null_mut(),
                PAGE as usize,
                access,
                libc::MAP_SHARED,
                file.as_raw_fd(),
                0,
            )
        };
        if page == libc::MAP_FAILED {
            return Err(io::Error::last_os_error());
        }
        Ok(Self { page, file })
    }

    pub const fn file(&self) -> &File {
        &self.file
    }

    pub const fn get(&self) -> &Clock {
        // SAFETY: the page is aligned, and mapped as long as `self` lives. A `Clock` has only atomic
        // integers, so any bits are valid and another process may change them.
        unsafe { &*self.page.cast() }
    }
}

impl Drop for SharedClock {
    fn drop(&mut self) {
        // SAFETY: `new` has mapped this range, and no reference from `get` outlives `self`.
        unsafe { libc::munmap(self.page, PAGE as usize) };
    }
}
