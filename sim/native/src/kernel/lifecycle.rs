//! Frees the threads and processes that have ended.

use super::calls::futex;
use super::fs::disk::DiskUser;
use super::fs::mapping;
use super::hardware::SpaceId;
use super::signals::{self, IGNORE, SignalInfo};
use super::tasks::{ChildEvent, Exit, ProcessId, ThreadId, Zombie};
use super::{Kernel, aio};
use crate::error::RunnerError;

pub(super) fn free_space_if_unused(kernel: &mut Kernel, space: SpaceId) {
    if kernel
        .tasks
        .processes
        .values()
        .all(|process| process.space != space)
    {
        aio::forget_space(kernel, space);
        kernel.hardware.spaces.borrow_mut().remove(&space);
    }
}

pub(super) fn remove_thread(kernel: &mut Kernel, id: ThreadId) {
    if let Some(thread) = kernel.tasks.threads.remove(&id) {
        kernel.memory_of(thread.process).set_vector_state(id, None);
        kernel.fs.disk.forget(DiskUser::Thread(id));
        // Linux also ignores a list that it cannot follow.
        let _ = futex::abandon_robust_list(kernel, id, &thread);
        if let Some(file) = thread.blocked.and_then(|blocked| blocked.call.file) {
            kernel.release(file);
        }
    }
}

/// Frees the processes that have ended, and tells their parents and children.
///
/// A process stays while one of its threads has the disk's turn. If it is killed during a `rename`, the
/// disk still performs that, and the handler must run once more to make the same change to the tree.
/// It also stays until its AIO requests have completed.
pub(super) fn remove_exited(kernel: &mut Kernel) -> Result<(), RunnerError> {
    let at_disk = match kernel.fs.disk.turn() {
        Some(DiskUser::Thread(id)) => kernel.tasks.threads.get(&id).map(|thread| thread.process),
        _ => None,
    };
    let idle = kernel
        .tasks
        .processes
        .iter()
        .filter(|(id, _)| Some(**id) != at_disk && !kernel.aio.is_used_by(**id));
    for (id, exit) in Vec::from_iter(idle.filter_map(|(id, process)| Some((*id, process.exit?)))) {
        if mapping::try_write_back(kernel)? {
            remove_process(kernel, id, exit);
        }
    }
    Ok(())
}

fn remove_process(kernel: &mut Kernel, id: ProcessId, exit: Exit) {
    for thread in kernel.tasks.threads_of(id) {
        remove_thread(kernel, thread);
    }
    let Some(process) = kernel.tasks.processes.remove(&id) else {
        return;
    };
    for descriptor in process.descriptors.0.values() {
        kernel.close(id, descriptor.file);
    }
    kernel.fs.release(process.directory);
    free_space_if_unused(kernel, process.space);
    kernel
        .tasks
        .zombies
        .retain(|_, zombie| zombie.parent != Some(id));
    for child in kernel.tasks.select(|child| child.parent == Some(id)) {
        kernel.tasks[child].parent = None;
        let info = SignalInfo::sent_by(id, kernel.tasks[child].parent_death_signal, libc::SI_USER);
        signals::send(kernel, child, None, info);
    }
    let action = process
        .parent
        .map(|parent| kernel.tasks[parent].action(libc::SIGCHLD));
    // The runner waits for the processes that it has started, and `init` reaps orphans.
    if action.map_or(process.origin == id, |action| {
        action.handler != IGNORE && !action.has(libc::SA_NOCLDWAIT)
    }) {
        let cpu_time = process.cpu_time + process.children_cpu_time;
        kernel.tasks.zombies.insert(
            id,
            Zombie {
                parent: process.parent,
                group: process.group,
                exit,
                cpu_time,
            },
        );
    }
    if let Some(parent) = process.parent {
        let info = SignalInfo {
            signal: process.exit_signal,
            ..SignalInfo::of_child(id, ChildEvent::Ended(exit))
        };
        signals::send(kernel, parent, None, info);
    }
    kernel.scheduler.has_news = true;
}
