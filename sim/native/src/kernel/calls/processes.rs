//! Calls that start and end threads and processes.

use nix::errno::Errno::{EAGAIN, EINVAL, EPERM};

use super::futex;
use crate::kernel::arguments::{Address, Fd};
use crate::kernel::call::{Call, Outcome, Stop, require, unsupported};
use crate::kernel::descriptors::Object;
use crate::kernel::hardware::SpaceId;
use crate::kernel::memory::Memory;
use crate::kernel::tasks::{Exit, Process, ProcessId};
use crate::kernel::{Kernel, lifecycle};

const THREADS_MAX: usize = 4096;
const PROCESSES_MAX: usize = 512;

const NAMESPACES: i32 = libc::CLONE_NEWNS
    | libc::CLONE_NEWCGROUP
    | libc::CLONE_NEWUTS
    | libc::CLONE_NEWIPC
    | libc::CLONE_NEWUSER
    | libc::CLONE_NEWPID
    | libc::CLONE_NEWNET;

const ARCH_SET_GS: i32 = 0x1001;
const ARCH_SET_FS: i32 = 0x1002;
const ARCH_GET_FS: i32 = 0x1003;
const ARCH_GET_GS: i32 = 0x1004;

pub(super) fn clone(
    kernel: &mut Kernel,
    call: &mut Call,
    flags: i32,
    [stack, parent_word, child_word, tls]: [Address; 4],
) -> Outcome {
    let has = |flag: i32| flags & flag != 0;
    if kernel.tasks.threads.len() >= THREADS_MAX || kernel.tasks.processes.len() >= PROCESSES_MAX {
        return kernel.refuse(
            call,
            format!("more than {THREADS_MAX} threads or {PROCESSES_MAX} processes"),
            EAGAIN,
        );
    }
    let [limit, _] = kernel.tasks[call.process].limits[libc::RLIMIT_NPROC as usize];
    require((kernel.tasks.threads.len() as u64) < limit, EAGAIN)?;
    if has(NAMESPACES) {
        return kernel.refuse(call, "a new namespace", EPERM);
    }
    if has(libc::CLONE_FILES | libc::CLONE_FS | libc::CLONE_SIGHAND | libc::CLONE_PARENT)
        && !has(libc::CLONE_THREAD)
    {
        return unsupported(format!("`clone` with the flags {flags:#x}"));
    }
    if has(libc::CLONE_PIDFD) {
        let descriptor = kernel.tasks[call.process].free_descriptor(Fd(0))?;
        call.output(parent_word, &descriptor.0.to_le_bytes())?;
    }
    let id = kernel.tasks.new_thread_id();
    let process = if has(libc::CLONE_THREAD) {
        call.process
    } else {
        ProcessId(id.0)
    };
    if process != call.process {
        let space = if has(libc::CLONE_VM) {
            kernel.tasks[call.process].space
        } else {
            kernel
                .hardware
                .spaces
                .borrow_mut()
                .add(Memory(call.memory.fork()?))
        };
        copy_process(kernel, call.process, process, space);
        kernel.tasks[process].exit_signal = Some(flags & 0xff)
            .filter(|signal| *signal <= 64)
            .unwrap_or(0);
        call.vfork_child = has(libc::CLONE_VFORK).then_some(process);
    }
    let (caller, memory) = (&kernel.tasks[call.thread], kernel.memory_of(process));
    let mut thread = caller.successor(process, caller.registers);
    thread.registers.rax = 0;
    if !stack.is_null() {
        thread.registers.rsp = stack.0;
    }
    if !has(libc::CLONE_VM) || has(libc::CLONE_VFORK) {
        thread.alternate_stack = caller.alternate_stack;
    }
    if has(libc::CLONE_SETTLS) {
        thread.registers.fs_base = tls.0;
    }
    if has(libc::CLONE_CHILD_CLEARTID) {
        thread.clear_at_exit = child_word;
    }
    for (flag, memory, word) in [
        (libc::CLONE_PARENT_SETTID, &call.memory, parent_word),
        (libc::CLONE_CHILD_SETTID, &memory, child_word),
    ] {
        // Linux also ignores an invalid address here.
        let _ = has(flag).then(|| memory.store(word, &id.0.to_le_bytes()));
    }
    memory.set_vector_state(id, Some(call.memory.vector_state(call.thread)?));
    kernel.tasks.add_thread(id, thread);
    if has(libc::CLONE_PIDFD) {
        kernel.open(
            call,
            Object::Process(process),
            libc::O_RDWR | libc::O_CLOEXEC,
        )?;
    }
    Ok(id.0.into())
}

fn copy_process(kernel: &mut Kernel, parent_id: ProcessId, id: ProcessId, space: SpaceId) {
    let parent = &kernel.tasks[parent_id];
    for descriptor in parent.descriptors.0.values() {
        kernel.files[descriptor.file].references += 1;
    }
    kernel.fs.tree[parent.directory].opens += 1;
    let child = Process {
        parent: Some(parent_id),
        origin: parent.origin,
        group: parent.group,
        session: parent.session,
        program: parent.program.clone(),
        descriptors: parent.descriptors.clone(),
        umask: parent.umask,
        limits: parent.limits,
        settings: parent.settings.clone(),
        actions: parent.actions.clone(),
        ..Process::new(id, space, parent.directory, kernel.now())
    };
    kernel.tasks.add_process(id, child);
}

pub(super) fn exit(kernel: &mut Kernel, call: &Call, status: i32) -> Outcome {
    if kernel.tasks.threads_of(call.process).len() == 1 {
        return exit_group(kernel, call, status);
    }
    let word = kernel.tasks[call.thread].clear_at_exit;
    lifecycle::remove_thread(kernel, call.thread);
    match (!word.is_null())
        .then(|| futex::release(kernel, kernel.tasks[call.process].space, word, 0))
    {
        Some(Err(error @ Stop::Runner(_))) => Err(error),
        _ => Err(Stop::NoReturn),
    }
}

pub(super) fn exit_group(kernel: &mut Kernel, call: &Call, status: i32) -> Outcome {
    kernel.tasks[call.process]
        .exit
        .get_or_insert(Exit::Status(status as u8));
    Err(Stop::NoReturn)
}

pub(super) fn set_tid_address(kernel: &mut Kernel, call: &Call, word: Address) -> Outcome {
    kernel.tasks[call.thread].clear_at_exit = word;
    Ok(call.thread.0.into())
}

pub(super) fn arch_prctl(
    kernel: &mut Kernel,
    call: &Call,
    operation: i32,
    address: Address,
) -> Outcome {
    let registers = &mut kernel.tasks[call.thread].registers;
    match operation {
        ARCH_SET_FS => registers.fs_base = address.0,
        ARCH_SET_GS => registers.gs_base = address.0,
        ARCH_GET_FS => return call.output(address, &registers.fs_base.to_le_bytes()),
        ARCH_GET_GS => return call.output(address, &registers.gs_base.to_le_bytes()),
        _ => return Err(EINVAL.into()),
    }
    Ok(0)
}
