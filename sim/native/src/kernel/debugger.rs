//! Serves one process to gdb, without changing the run.
//!
//! A stop blocks the whole simulator, so simulated time stands still. The scheduler keeps choosing the
//! threads, whichever gdb resumes. Breakpoints are in memory only while the process runs, so neither the kernel
//! nor a fork sees them.

mod libraries;
mod target;

use std::net::TcpStream;

use gdbstub::common::Signal;
use gdbstub::conn::ConnectionExt;
use gdbstub::stub::state_machine::GdbStubStateMachine;
use gdbstub::stub::{GdbStub, MultiThreadStopReason};

use self::target::{Debuggee, tid_of};
use super::Kernel;
use super::hardware::SpaceId;
use super::memory::Memory;
use super::platform::{Registers, Trap};
use super::tasks::{Exit, ProcessId, ThreadId};
use crate::error::RunnerError;

const INT3: u8 = 0xcc;

type Session = GdbStubStateMachine<'static, Debuggee, TcpStream>;
type StopReason = MultiThreadStopReason<u64>;

pub(crate) struct Debugger {
    /// `None` once gdb has left.
    session: Option<Session>,
    target: Debuggee,
    process: ProcessId,
    space: SpaceId,
    /// A stepping thread whose instruction has entered the kernel. The step ends when it runs again.
    in_kernel: Option<ThreadId>,
}

/// Serves `process` until gdb resumes it.
pub(crate) fn attach(kernel: &Kernel, process: ProcessId, connection: TcpStream) {
    let mut target = Debuggee::new(kernel.memory_of(process), kernel.fs.tree.host.clone());
    target.update(kernel, process);
    let session = GdbStub::new(connection).run_state_machine(&mut target).ok();
    let session = session.and_then(|session| serve(session, &mut target));
    let space = kernel.tasks[process].space;
    let debugger = Debugger {
        session,
        target,
        process,
        space,
        in_kernel: None,
    };
    kernel.hardware.debugger.replace(Some(Box::new(debugger)));
}

/// Runs `thread` until it needs the kernel, and stops wherever an attached gdb asks.
pub(super) fn run(
    kernel: &mut Kernel,
    memory: &Memory,
    thread: ThreadId,
) -> Result<Trap, RunnerError> {
    let Some(mut debugger) = kernel.hardware.debugger.take() else {
        return memory.run(thread, &mut kernel.tasks[thread].registers);
    };
    let trap = debugger.run(kernel, memory, thread);
    kernel
        .hardware
        .debugger
        .replace(debugger.session.is_some().then_some(debugger));
    trap.inspect_err(|_| stop_before_end(kernel, thread, libc::SIGXCPU))
}

/// Lets gdb look at `thread` before a fatal `signal`. `SIGXCPU` stands for a limit of the runner.
pub(super) fn stop_before_end(kernel: &Kernel, thread: ThreadId, signal: i32) {
    if let Some(debugger) = &mut *kernel.hardware.debugger.borrow_mut()
        && debugger.process == kernel.tasks[thread].process
    {
        debugger.stop(
            kernel,
            StopReason::SignalWithThread {
                tid: tid_of(thread),
                signal: gdb_signal(signal),
            },
        );
    }
}

const fn gdb_signal(signal: i32) -> Signal {
    match signal {
        libc::SIGBUS => Signal::SIGBUS,
        libc::SIGUSR1 => Signal::SIGUSR1,
        libc::SIGUSR2 => Signal::SIGUSR2,
        // gdb has Linux's numbers for the rest of these.
        1..=15 | 24..=27 => Signal(signal as u8),
        _ => Signal::UNKNOWN,
    }
}

/// Tells gdb if its process has ended, or has executed another program.
pub(super) fn check_exit(kernel: &Kernel) {
    if let Some(debugger) = &mut *kernel.hardware.debugger.borrow_mut() {
        match kernel
            .tasks
            .processes
            .get(&debugger.process)
            .map(|process| (process.exit, process.space))
        {
            Some((None, space)) if space == debugger.space => {}
            Some((Some(Exit::Status(status)), _)) => debugger.end(StopReason::Exited(status)),
            Some((Some(Exit::Signal(signal)), _)) => {
                debugger.end(StopReason::Terminated(gdb_signal(signal)))
            }
            _ => debugger.end(StopReason::Terminated(Signal::UNKNOWN)),
        }
    }
}

/// Answers gdb until it resumes the process. Returns `None` if it leaves.
fn serve(mut session: Session, target: &mut Debuggee) -> Option<Session> {
    loop {
        session = match session {
            Session::Idle(mut idle) => {
                let byte = idle.borrow_conn().read().ok()?;
                idle.incoming_data(target, byte).ok()?
            }
            Session::CtrlCInterrupt(interrupt) => interrupt
                .interrupt_handled(target, Some(StopReason::Signal(Signal::SIGINT)))
                .ok()?,
            Session::Running(_) => return Some(session),
            Session::Disconnected(_) => return None,
        };
    }
}

impl Debugger {
    fn run(
        &mut self,
        kernel: &mut Kernel,
        memory: &Memory,
        thread: ThreadId,
    ) -> Result<Trap, RunnerError> {
        self.session = self.poll_interrupt(kernel);
        let stepped = StopReason::SignalWithThread {
            tid: tid_of(thread),
            signal: Signal::SIGTRAP,
        };
        if self.in_kernel == Some(thread) && self.target.stepping == Some(thread) {
            self.stop(kernel, stepped);
        }
        while self.session.is_some() && kernel.tasks[thread].process == self.process {
            let registers = &mut kernel.tasks[thread].registers;
            let (trap, reason) = if self.target.stepping == Some(thread) {
                self.in_kernel = Some(thread);
                (memory.run_instruction(thread, registers)?, stepped)
            } else if self.target.may_report(thread) {
                (
                    self.run_to_breakpoint(memory, thread, registers)?,
                    StopReason::SwBreak(tid_of(thread)),
                )
            } else {
                break;
            };
            match trap {
                Some(trap) => return Ok(trap),
                None => self.stop(kernel, reason),
            }
        }
        memory.run(thread, &mut kernel.tasks[thread].registers)
    }

    /// Returns `None` at a breakpoint.
    fn run_to_breakpoint(
        &self,
        memory: &Memory,
        thread: ThreadId,
        registers: &mut Registers,
    ) -> Result<Option<Trap>, RunnerError> {
        let breakpoints = &self.target.breakpoints;
        let insert = |address: &u64| Some((*address, memory.patch(*address, INT3).ok()?));
        let replaced = Vec::from_iter(breakpoints.iter().filter_map(insert));
        let trap = memory.run(thread, registers)?;
        for (address, byte) in replaced {
            // The process may have unmapped the code.
            let _ = memory.patch(address, byte);
        }
        let is_hit = matches!(
            trap,
            Trap::Fault {
                signal: libc::SIGTRAP,
                ..
            }
        ) && breakpoints.contains(&(registers.rip - 1));
        registers.rip -= u64::from(is_hit);
        Ok((!is_hit).then_some(trap))
    }

    /// Handles a Ctrl-C in gdb, and returns the session.
    fn poll_interrupt(&mut self, kernel: &Kernel) -> Option<Session> {
        let Session::Running(mut running) = self.session.take()? else {
            return None;
        };
        if ConnectionExt::peek(running.borrow_conn()).ok()?.is_none() {
            return Some(running.into());
        }
        let byte = running.borrow_conn().read().ok()?;
        self.target.update(kernel, self.process);
        serve(
            running.incoming_data(&mut self.target, byte).ok()?,
            &mut self.target,
        )
    }

    fn stop(&mut self, kernel: &Kernel, reason: StopReason) {
        self.in_kernel = None;
        self.target.update(kernel, self.process);
        self.session = self
            .report(reason)
            .and_then(|session| serve(session, &mut self.target));
    }

    fn end(&mut self, reason: StopReason) {
        self.report(reason);
    }

    fn report(&mut self, reason: StopReason) -> Option<Session> {
        match self.session.take()? {
            Session::Running(running) => running.report_stop(&mut self.target, reason).ok(),
            _ => None,
        }
    }
}

/// A crash of the machine, or the end of the run, kills the process.
impl Drop for Debugger {
    fn drop(&mut self) {
        self.end(StopReason::Terminated(Signal::SIGKILL));
    }
}
