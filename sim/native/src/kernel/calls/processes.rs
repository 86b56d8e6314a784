//! Calls that start and end threads and processes.

use std::rc::Rc;

use nix::errno::Errno::{self, EAGAIN, ECHILD, EINVAL, ENOENT, ENOEXEC};
use syscalls::Sysno;

use super::futex;
use crate::error::RunnerError;
use crate::kernel::Kernel;
use crate::kernel::call::{Call, Outcome, Stop, Wait, unsupported};
use crate::kernel::fs::{Location, host};
use crate::kernel::memory::Memory;
use crate::kernel::platform::Program;
use crate::kernel::signals::{IGNORE, SignalInfo};
use crate::kernel::tasks::{Exit, Process, ProcessId, Thread, ThreadId, Zombie};

const THREADS_MAX: usize = 4096;
const PROCESSES_MAX: usize = 64;

const ARCH_SET_GS: u64 = 0x1001;
const ARCH_SET_FS: u64 = 0x1002;
const ARCH_GET_FS: u64 = 0x1003;

pub(super) fn clone(
    kernel: &mut Kernel,
    call: &Call,
    [flags, stack, parent_word, child_word, tls]: [u64; 5],
) -> Outcome {
    let has = |flag: i32| flags as i32 & flag != 0;
    if kernel.tasks.threads.len() >= THREADS_MAX || kernel.tasks.processes.len() >= PROCESSES_MAX {
        return kernel.refuse(
            format!("more than {THREADS_MAX} threads or {PROCESSES_MAX} processes"),
            EAGAIN,
        );
    }
    let (process, id) = if has(libc::CLONE_THREAD) {
        (call.process, kernel.tasks.new_thread_id())
    } else if has(libc::CLONE_FILES | libc::CLONE_PIDFD)
        || has(libc::CLONE_VM) && !has(libc::CLONE_VFORK)
    {
        return unsupported(format!("`clone` with the flags {flags:#x}"));
    } else {
        let memory = if has(libc::CLONE_VM) {
            call.memory.clone()
        } else {
            Memory(call.memory.fork()?)
        };
        let child = copy_process(kernel, call.process, memory);
        (child, child.first_thread())
    };
    let (caller, memory) = (&kernel.tasks[call.thread], &kernel.tasks[process].memory);
    let mut thread = Thread {
        signal_mask: caller.signal_mask,
        ..Thread::new(process, caller.registers)
    };
    thread.registers.rax = 0;
    if stack != 0 {
        thread.registers.rsp = stack;
    }
    if has(libc::CLONE_SETTLS) {
        thread.registers.fs_base = tls;
    }
    if has(libc::CLONE_CHILD_CLEARTID) {
        thread.clear_at_exit = child_word;
    }
    for (flag, memory, word) in [
        (libc::CLONE_PARENT_SETTID, &call.memory, parent_word),
        (libc::CLONE_CHILD_SETTID, memory, child_word),
    ] {
        // Linux also ignores an invalid address here.
        let _ = has(flag).then(|| memory.store(word, &id.0.to_le_bytes()));
    }
    memory.set_vector_state(id, Some(call.memory.vector_state(call.thread)?));
    kernel.tasks.threads.insert(id, thread);
    Ok(id.0.into())
}

fn copy_process(kernel: &mut Kernel, id: ProcessId, memory: Memory) -> ProcessId {
    let parent = &kernel.tasks[id];
    for descriptor in parent.descriptors.0.values() {
        kernel.files[descriptor.file].references += 1;
    }
    kernel.tasks.add_process(Process {
        parent: Some(id),
        origin: parent.origin.or(Some(id)),
        umask: parent.umask,
        actions: parent.actions.clone(),
        ..Process::new(
            memory,
            parent.descriptors.clone(),
            parent.working_directory.clone(),
        )
    })
}

/// Waits while a process that `call` has created uses the caller's memory.
pub(super) fn wait_for_vfork(kernel: &Kernel, call: &Call) -> Outcome<()> {
    let created = call
        .value
        .filter(|_| matches!(call.number, Sysno::clone | Sysno::vfork));
    match created.and_then(|id| kernel.tasks.processes.get(&ProcessId(id as u32))) {
        Some(child) if Rc::ptr_eq(&child.memory.0, &call.memory.0) => {
            Err(Wait::Uninterruptible.into())
        }
        _ => Ok(()),
    }
}

pub(super) fn execute(kernel: &mut Kernel, call: &Call, path: &str) -> Outcome {
    let [_, arguments, environment, ..] = call.arguments;
    match kernel.fs.locate(path, false)? {
        Location::Tree(place) if place.inode.is_none() => return Err(ENOENT.into()),
        Location::Tree(_) => {
            return unsupported(format!(
                "{path} as a program, although it is not a file of the host"
            ));
        }
        Location::Host(_) => host::resolve(path)?,
    };
    // Another thread of the process may be in the middle of a change.
    kernel.fs.disk.wait_for_turn()?;
    let environment = call.memory.strings(environment)?;
    let variables = environment.iter().filter_map(|it| it.split_once('='));
    let program = Program {
        path: path.to_owned(),
        arguments: call.memory.strings(arguments)?,
        environment: variables
            .map(|(name, value)| (name.to_owned(), value.to_owned()))
            .collect(),
    };
    let (memory, registers) = kernel.load(&program).map_err(|error| match error {
        RunnerError::Execute(_, error) => {
            Stop::Error(error.raw_os_error().map_or(ENOEXEC, Errno::from_raw))
        }
        other => other.into(),
    })?;
    let thread = Thread {
        signal_mask: kernel.tasks[call.thread].signal_mask,
        ..Thread::new(call.process, registers)
    };
    for old in kernel.tasks.threads_of(call.process) {
        remove_thread(kernel, old);
    }
    kernel
        .tasks
        .threads
        .insert(call.process.first_thread(), thread);
    let process = &mut kernel.tasks[call.process];
    process.memory = memory;
    process.actions.retain(|_, action| action.handler == IGNORE);
    for file in process.descriptors.remove_if(|_, it| it.closes_on_exec) {
        kernel.close(call.process, file);
    }
    Err(Stop::NoReturn)
}

fn remove_thread(kernel: &mut Kernel, id: ThreadId) {
    if let Some(thread) = kernel.tasks.threads.remove(&id) {
        kernel.tasks[thread.process]
            .memory
            .set_vector_state(id, None);
        if let Some(file) = thread.blocked.and_then(|it| it.call.file) {
            kernel.release(file);
        }
    }
}

pub(super) fn exit_thread(kernel: &mut Kernel, call: &Call) -> Outcome {
    if kernel.tasks.threads_of(call.process).len() == 1 {
        return exit(kernel, call);
    }
    let word = kernel.tasks[call.thread].clear_at_exit;
    if call.memory.store(word, &[0; 4]).is_ok() {
        futex::wake(kernel, call.process, word, futex::ANY_BITS, 1);
    }
    remove_thread(kernel, call.thread);
    Err(Stop::NoReturn)
}

pub(super) fn exit(kernel: &mut Kernel, call: &Call) -> Outcome {
    kernel.tasks[call.process]
        .exit
        .get_or_insert(Exit::Status(call.arguments[0] as u8));
    Err(Stop::NoReturn)
}

/// Frees the processes that have ended, and tells their parents.
pub(in crate::kernel) fn remove_exited(kernel: &mut Kernel) {
    let at_disk = kernel
        .fs
        .disk
        .turn()
        .and_then(|it| kernel.tasks.threads.get(&it))
        .map(|it| it.process);
    let idle = kernel
        .tasks
        .processes
        .iter()
        .filter(|(id, _)| Some(**id) != at_disk);
    for (id, parent, exit) in
        Vec::from_iter(idle.filter_map(|(id, it)| Some((*id, it.parent, it.exit?))))
    {
        for thread in kernel.tasks.threads_of(id) {
            remove_thread(kernel, thread);
        }
        for file in kernel.tasks[id].descriptors.remove_if(|_, _| true) {
            kernel.close(id, file);
        }
        kernel.tasks.processes.remove(&id);
        kernel.tasks.zombies.insert(id, Zombie { parent, exit });
        if let Some(parent) = parent.and_then(|it| kernel.tasks.processes.get_mut(&it)) {
            parent
                .pending
                .insert(libc::SIGCHLD, SignalInfo::of_child(id, exit));
        }
        kernel.scheduler.has_news = true;
    }
}

/// Takes the exit of the child `wanted`, or of any child if that is not positive.
fn reap(
    kernel: &mut Kernel,
    call: &Call,
    wanted: i32,
    options: i32,
) -> Outcome<Option<(ProcessId, Exit)>> {
    let selects = |id: &ProcessId, parent| {
        parent == Some(call.process) && (wanted <= 0 || id.0 == wanted as u32)
    };
    let tasks = &mut kernel.tasks;
    if let Some((&id, &Zombie { exit, .. })) =
        tasks.zombies.iter().find(|(id, it)| selects(id, it.parent))
    {
        if options & libc::WNOWAIT == 0 {
            tasks.zombies.remove(&id);
        }
        Ok(Some((id, exit)))
    } else if !tasks
        .processes
        .iter()
        .any(|(id, it)| selects(id, it.parent))
    {
        Err(ECHILD.into())
    } else if options & libc::WNOHANG == 0 {
        Err(Wait::Event.into())
    } else {
        Ok(None)
    }
}

/// `wait4`.
pub(super) fn wait(kernel: &mut Kernel, call: &Call) -> Outcome {
    let [wanted, status_at, options, usage, ..] = call.arguments;
    let Some((child, exit)) = reap(kernel, call, wanted as i32, options as i32)? else {
        return Ok(0);
    };
    let status = match exit {
        Exit::Status(status) => i32::from(status) << 8,
        Exit::Signal(signal) => signal,
    };
    call.output(usage, &[0; size_of::<libc::rusage>()])?;
    call.output(status_at, &status.to_le_bytes())
        .map(|_| child.0.into())
}

/// `waitid`.
pub(super) fn wait_by_id(kernel: &mut Kernel, call: &Call) -> Outcome {
    let [kind, id, info, options, ..] = call.arguments;
    let wanted = if kind as u32 == libc::P_PID {
        id as i32
    } else {
        -1
    };
    match reap(kernel, call, wanted, options as i32)? {
        Some((child, exit)) => call.output(info, &SignalInfo::of_child(child, exit).encode()),
        None => call.output(info, &[0; size_of::<libc::siginfo_t>()]),
    }
}

/// `arch_prctl`.
pub(super) fn thread_pointer(kernel: &mut Kernel, call: &Call) -> Outcome {
    let [operation, address, ..] = call.arguments;
    let registers = &mut kernel.tasks[call.thread].registers;
    match operation {
        ARCH_SET_FS => registers.fs_base = address,
        ARCH_SET_GS => registers.gs_base = address,
        ARCH_GET_FS => call
            .memory
            .write(address, &registers.fs_base.to_le_bytes())?,
        _ => return Err(EINVAL.into()),
    }
    Ok(0)
}
