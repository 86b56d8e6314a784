//! Process groups, sessions and the machine's one ordinary user, as in credentials(7).

use nix::errno::Errno::{EACCES, EINVAL, EPERM, ESRCH};

use crate::kernel::Kernel;
use crate::kernel::arguments::Address;
use crate::kernel::call::{Call, Outcome, require};
use crate::kernel::platform::USER;
use crate::kernel::tasks::{ProcessId, ThreadId};

/// Returns the thread `id`, or the caller for 0.
pub(super) fn thread(kernel: &Kernel, call: &Call, id: i32) -> nix::Result<ThreadId> {
    let id = if id == 0 {
        call.thread
    } else {
        ThreadId(id as u32)
    };
    require(kernel.tasks.threads.contains_key(&id), ESRCH).map(|()| id)
}

/// Returns the process `id`, or the caller for 0.
pub(super) fn process(kernel: &Kernel, call: &Call, id: i32) -> nix::Result<ProcessId> {
    let id = if id == 0 {
        call.process
    } else {
        ProcessId(id as u32)
    };
    require(kernel.tasks.processes.contains_key(&id), ESRCH).map(|()| id)
}

pub(super) fn getpgid(kernel: &Kernel, call: &Call, id: i32) -> Outcome {
    match kernel.tasks.zombies.get(&ProcessId(id as u32)) {
        Some(zombie) => Ok(zombie.group.0.into()),
        None => Ok(kernel.tasks[process(kernel, call, id)?].group.0.into()),
    }
}

pub(super) fn getsid(kernel: &Kernel, call: &Call, id: i32) -> Outcome {
    Ok(kernel.tasks[process(kernel, call, id)?].session.0.into())
}

pub(super) fn setpgid(kernel: &mut Kernel, call: &Call, id: i32, group: i32) -> Outcome {
    require(group >= 0, EINVAL)?;
    let (id, tasks) = (process(kernel, call, id)?, &mut kernel.tasks);
    let (group, session) = (
        if group == 0 {
            id
        } else {
            ProcessId(group as u32)
        },
        tasks[call.process].session,
    );
    require(
        id == call.process || tasks[id].parent == Some(call.process),
        ESRCH,
    )?;
    require(tasks[id].session == session && id != session, EPERM)?;
    require(id == call.process || !tasks[id].has_executed, EACCES)?;
    let exists = tasks
        .processes
        .values()
        .any(|other| (other.group, other.session) == (group, session))
        || tasks.zombies.values().any(|zombie| zombie.group == group);
    require(group == id || exists, EPERM)?;
    tasks[id].group = group;
    Ok(0)
}

pub(super) fn setsid(kernel: &mut Kernel, call: &Call) -> Outcome {
    require(
        kernel
            .tasks
            .processes
            .values()
            .all(|other| other.group != call.process),
        EPERM,
    )?;
    let process = &mut kernel.tasks[call.process];
    (process.group, process.session) = (call.process, call.process);
    Ok(call.process.0.into())
}

pub(super) fn getresuid(call: &Call, addresses: [Address; 3]) -> Outcome {
    addresses
        .into_iter()
        .try_fold(0, |_, address| call.output(address, &USER.to_le_bytes()))
}

/// Fails unless each of the user or group `ids` is the current one, or -1.
pub(super) fn keep_user(ids: &[u32]) -> Outcome {
    require(ids.iter().all(|id| [USER, u32::MAX].contains(id)), EPERM)?;
    Ok(0)
}

pub(super) fn capget(call: &Call, header: Address, data: Address) -> Outcome {
    const VERSION_1: u32 = 0x1998_0330;
    const VERSION_2: u32 = 0x2007_1026;
    const VERSION_3: u32 = 0x2008_0522;
    match call.memory.int(header)? {
        VERSION_1 => call.optional_output(data, &[0; 12]),
        VERSION_2 | VERSION_3 => call.optional_output(data, &[0; 24]),
        _ => {
            call.output(header, &VERSION_3.to_le_bytes())?;
            require(data.is_null(), EINVAL)?;
            Ok(0)
        }
    }
}

/// A process has no capabilities, and cannot gain any.
pub(super) fn capset(call: &Call, data: Address) -> Outcome {
    require(call.memory.array(data)? == [0; 12], EPERM)?;
    Ok(0)
}
