//! Calls that wait for other processes, as in wait(2).

use nix::errno::Errno::{EBADF, ECHILD, EINVAL, ESRCH};

use super::resources::usage_of;
use crate::kernel::Kernel;
use crate::kernel::arguments::{Address, Fd};
use crate::kernel::call::{Call, Outcome, Wait, require};
use crate::kernel::descriptors::Object;
use crate::kernel::signals::SignalInfo;
use crate::kernel::tasks::{ChildEvent, Exit, ProcessId};

/// The processes that `wait4` or `kill` addresses.
#[derive(Clone, Copy)]
pub(super) enum Selection {
    All,
    Process(ProcessId),
    Group(ProcessId),
}

impl Selection {
    pub fn of(kernel: &Kernel, call: &Call, id: i32) -> Self {
        match id {
            1.. => Self::Process(ProcessId(id as u32)),
            0 => Self::Group(kernel.tasks[call.process].group),
            -1 => Self::All,
            _ => Self::Group(ProcessId(id.unsigned_abs())),
        }
    }

    pub fn has(self, id: ProcessId, group: ProcessId) -> bool {
        match self {
            Self::All => true,
            Self::Process(wanted) => id == wanted,
            Self::Group(wanted) => group == wanted,
        }
    }
}

/// Takes an event of a selected child, and writes its resource usage to `usage`.
fn take_event(
    kernel: &mut Kernel,
    call: &Call,
    selection: Selection,
    options: i32,
    usage: Address,
) -> Outcome<Option<(ProcessId, ChildEvent)>> {
    let (tasks, has) = (&mut kernel.tasks, |option: i32| options & option != 0);
    let selects = |id: ProcessId, parent: Option<ProcessId>, group: ProcessId| {
        parent == Some(call.process) && selection.has(id, group)
    };
    if has(libc::WEXITED)
        && let Some((&id, &zombie)) = tasks
            .zombies
            .iter()
            .find(|(id, zombie)| selects(**id, zombie.parent, zombie.group))
    {
        if !has(libc::WNOWAIT) {
            tasks.zombies.remove(&id);
            tasks[call.process].children_cpu_time += zombie.cpu_time;
        }
        call.optional_output(usage, &usage_of(zombie.cpu_time))?;
        return Ok(Some((id, ChildEvent::Ended(zombie.exit))));
    }
    let mut children = tasks
        .processes
        .iter_mut()
        .filter(|(id, child)| selects(**id, child.parent, child.group))
        .peekable();
    children.peek().ok_or(ECHILD)?;
    for (id, child) in children {
        if let Some(event) = child.unreported
            && has(if child.is_stopped {
                libc::WSTOPPED
            } else {
                libc::WCONTINUED
            })
        {
            child.unreported.take_if(|_| !has(libc::WNOWAIT));
            call.optional_output(usage, &usage_of(child.cpu_time))?;
            return Ok(Some((*id, event)));
        }
    }
    if has(libc::WNOHANG) {
        Ok(None)
    } else {
        Err(Wait::Event.into())
    }
}

pub(super) fn wait4(
    kernel: &mut Kernel,
    call: &Call,
    id: i32,
    status_at: Address,
    options: i32,
    usage: Address,
) -> Outcome {
    let Some((child, event)) = take_event(
        kernel,
        call,
        Selection::of(kernel, call, id),
        options | libc::WEXITED,
        usage,
    )?
    else {
        return Ok(0);
    };
    let status = match event {
        ChildEvent::Ended(Exit::Status(status)) => i32::from(status) << 8,
        ChildEvent::Ended(Exit::Signal(signal)) => signal,
        ChildEvent::Stopped(signal) => signal << 8 | 0x7f,
        ChildEvent::Continued => 0xffff,
    };
    call.optional_output(status_at, &status.to_le_bytes())
        .map(|_| child.0.into())
}

pub(super) fn waitid(
    kernel: &mut Kernel,
    call: &Call,
    (kind, id): (u32, i32),
    info: Address,
    options: i32,
    usage: Address,
) -> Outcome {
    require(
        options & (libc::WEXITED | libc::WSTOPPED | libc::WCONTINUED) != 0,
        EINVAL,
    )?;
    let selection = match (kind, id) {
        (libc::P_ALL, _) => Selection::All,
        (libc::P_PID, 1..) | (libc::P_PGID, 0) => Selection::of(kernel, call, id),
        (libc::P_PGID, 1..) => Selection::Group(ProcessId(id as u32)),
        (libc::P_PIDFD, 0..) => Selection::Process(process_of(kernel, call, Fd(id))?),
        _ => return Err(EINVAL.into()),
    };
    match take_event(kernel, call, selection, options, usage)? {
        Some((child, event)) => {
            call.optional_output(info, &SignalInfo::of_child(child, event).encode())
        }
        None => call.optional_output(info, &[0; size_of::<libc::siginfo_t>()]),
    }
}

pub(super) fn pidfd_open(kernel: &mut Kernel, call: &Call, id: i32, flags: i32) -> Outcome {
    require(id > 0 && flags & !libc::O_NONBLOCK == 0, EINVAL)?;
    let id = ProcessId(id as u32);
    require(
        kernel.tasks.processes.contains_key(&id) || kernel.tasks.zombies.contains_key(&id),
        ESRCH,
    )?;
    kernel.open(
        call,
        Object::Process(id),
        flags | libc::O_RDWR | libc::O_CLOEXEC,
    )
}

/// Returns the process of a pidfd, or of its directory in `/proc`.
pub(super) fn process_of(kernel: &Kernel, call: &Call, fd: Fd) -> nix::Result<ProcessId> {
    match kernel.files[kernel.file_of(call, fd)?].object {
        Object::Process(id) => Ok(id),
        Object::Inode(inode) => kernel
            .fs
            .tree
            .path_of(inode)
            .and_then(|path| path.strip_prefix("/proc/")?.parse().ok())
            .map(ProcessId)
            .ok_or(EBADF),
        _ => Err(EBADF),
    }
}
