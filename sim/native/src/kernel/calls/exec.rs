//! Replaces the program of a process, as execve(2) describes.

use std::rc::Rc;

use nix::errno::Errno::EACCES;

use crate::kernel::arguments::{Address, Fd};
use crate::kernel::call::{Call, Outcome, Stop, Wait};
use crate::kernel::fs::lookup::{FileArgument, PathAt};
use crate::kernel::loading::{LoadedProgram, ProgramLoader};
use crate::kernel::platform::Program;
use crate::kernel::signals::IGNORE;
use crate::kernel::timer::TimerKey;
use crate::kernel::{Kernel, lifecycle};

pub(super) fn execveat(
    kernel: &mut Kernel,
    call: &Call,
    path: PathAt,
    arguments: Address,
    environment: Address,
    flags: i32,
) -> Outcome {
    let inode = FileArgument::Path(path, flags)
        .find(kernel, call)?
        .inode()
        .ok_or(EACCES)?;
    // Another thread of the process may be in the middle of a change.
    kernel.fs.disk.wait_for_turn()?;
    if kernel.aio.is_used_by(call.process) {
        return Err(Wait::Uninterruptible.into());
    }
    let environment = call.memory.strings(environment)?;
    // `getenv` finds the first of two variables with one name.
    let variables = environment
        .iter()
        .rev()
        .filter_map(|variable| variable.split_once('='));
    let mut program = Program {
        path: match call.memory.string(path.1.0)? {
            given if path.0 == Fd::CWD || given.starts_with('/') => given,
            given => format!("/dev/fd/{}/{given}", path.0.0)
                .trim_end_matches('/')
                .to_owned(),
        },
        arguments: call.memory.strings(arguments)?,
        environment: variables
            .map(|(name, value)| (name.to_owned(), value.to_owned()))
            .collect(),
    };
    program
        .arguments
        .resize(program.arguments.len().max(1), String::new());
    let (name, directory) = (program.name(), kernel.tasks[call.process].directory);
    let mut loader = ProgramLoader {
        kernel,
        call: Some(call),
        directory,
    };
    let LoadedProgram {
        space,
        registers,
        program,
    } = loader.load(inode, program)?;

    // Nothing below fails or waits, so a failed `execve` leaves the old program as it was.
    let caller = &kernel.tasks[call.thread];
    let mut thread = caller.successor(call.process, registers);
    (thread.name, thread.pending) = (name, caller.pending.clone());
    for old in kernel.tasks.threads_of(call.process) {
        lifecycle::remove_thread(kernel, old);
    }
    kernel.tasks.add_thread(call.process.first_thread(), thread);
    let process = &mut kernel.tasks[call.process];
    let old_space = std::mem::replace(&mut process.space, space);
    (process.program, process.has_executed) = (Rc::new(program), true);
    process.actions.retain(|_, action| action.handler == IGNORE);
    process
        .timers
        .retain(|key, _| matches!(key, TimerKey::Interval(_)));
    for file in process
        .descriptors
        .remove_if(|_, descriptor| descriptor.closes_on_exec)
    {
        kernel.close(call.process, file);
    }
    lifecycle::free_space_if_unused(kernel, old_space);
    Err(Stop::NoReturn)
}
