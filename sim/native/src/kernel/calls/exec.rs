//! Replaces the program of a process, as execve(2) describes.

use std::rc::Rc;

use nix::errno::Errno::{self, EACCES, ELOOP, ENOENT, ENOEXEC};

use crate::error::RunnerError;
use crate::kernel::arguments::{Address, Fd};
use crate::kernel::call::{Call, Outcome, Stop, require};
use crate::kernel::fs::inode::InodeId;
use crate::kernel::fs::lookup::{self, FileArgument, Intent, PathAt};
use crate::kernel::fs::{content, mapping};
use crate::kernel::platform::Program;
use crate::kernel::signals::IGNORE;
use crate::kernel::timer::TimerKey;
use crate::kernel::{Kernel, lifecycle, text};

const INTERPRETERS_MAX: usize = 4;
const FIRST_LINE_MAX: u64 = 255;

/// Returns the binary that runs the file `inode`, and adds the interpreters of a script to the arguments.
fn find_binary(
    kernel: &mut Kernel,
    call: &Call,
    mut inode: InodeId,
    program: &mut Program,
) -> Outcome<InodeId> {
    let mut script = program.path.clone();
    for _ in 0..=INTERPRETERS_MAX {
        require(kernel.fs.tree[inode].is_file(), EACCES)?;
        kernel.fs.tree[inode].permits(libc::X_OK)?;
        let start = text::decode(&content::read(&mut kernel.fs, inode, 0, FIRST_LINE_MAX)?);
        if start.starts_with("\x7fELF") {
            return Ok(inode);
        }
        let line = start
            .strip_prefix("#!")
            .and_then(|rest| rest.split(['\n', '\0']).next())
            .ok_or(ENOEXEC)?;
        let blank = [' ', '\t'];
        let words = line
            .trim_matches(blank)
            .splitn(2, blank)
            .map(|word| word.trim_matches(blank).to_owned());
        program.arguments.splice(..1, words.chain([script]));
        script = program.arguments[0].clone();
        require(!script.is_empty(), ENOEXEC)?;
        inode = lookup::resolve(kernel, call, Fd::CWD, &script, Intent::Follow)?
            .inode
            .ok_or(ENOENT)?;
    }
    Err(ELOOP.into())
}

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
    let (name, binary) = (
        program.name(),
        find_binary(kernel, call, inode, &mut program)?,
    );
    program.path = kernel.fs.tree.path_of(binary).unwrap_or(program.path);
    let content = kernel.fs.tree[binary]
        .host_path
        .is_none()
        .then(|| mapping::copy_of(&mut kernel.fs, binary))
        .transpose()?;
    let (space, registers) =
        lifecycle::load(kernel, &program, content).map_err(|error| match error {
            RunnerError::Execute(_, error) => {
                Stop::Error(error.raw_os_error().map_or(ENOEXEC, Errno::from_raw))
            }
            other => other.into(),
        })?;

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
    (process.executable, process.program, process.has_executed) =
        (program.path.clone(), Rc::new(program), true);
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
