//! Resource limits, usage and scheduling parameters. There is one CPU, on which runtimes do not spin.

use std::ops::RangeInclusive;

use nix::errno::Errno::{EACCES, EINVAL, EPERM};

use super::identity::{process, thread};
use crate::kernel::Kernel;
use crate::kernel::arguments::Address;
use crate::kernel::call::{Call, Outcome, require};
use crate::kernel::fs::proc::RESIDENT_BYTES;
use crate::kernel::gaps::Gap;
use crate::kernel::memory::{MICROSECOND, Record, TICK};

pub(super) fn prlimit64(
    kernel: &mut Kernel,
    call: &Call,
    id: i32,
    resource: u32,
    new: Address,
    old_at: Address,
) -> Outcome {
    let id = process(kernel, call, id)?;
    let limit = kernel.tasks[id]
        .limits
        .get_mut(resource as usize)
        .ok_or(EINVAL)?;
    let old = *limit;
    if !new.is_null() {
        let [soft, hard] = call.memory.words(new)?;
        require(soft <= hard, EINVAL)?;
        require(hard <= old[1], EPERM)?;
        *limit = [soft, hard];
        if soft != old[0]
            && !matches!(
                resource as _,
                libc::RLIMIT_NOFILE | libc::RLIMIT_FSIZE | libc::RLIMIT_NPROC | libc::RLIMIT_CORE
            )
        {
            kernel.note_gap(
                call,
                Gap::Ignored(format!("resource {resource} of `setrlimit`")),
            );
        }
    }
    call.optional_output(old_at, &Record::new().words(&old))
}

/// Returns an `rusage`.
pub(super) fn usage_of(cpu_time: u64) -> Record {
    Record::new()
        .time(cpu_time, MICROSECOND)
        .words(&[0, 0, RESIDENT_BYTES >> 10])
        .pad_to(size_of::<libc::rusage>() as u64)
}

pub(super) fn getrusage(kernel: &Kernel, call: &Call, who: i32, usage: Address) -> Outcome {
    let cpu_time = match who {
        libc::RUSAGE_SELF => kernel.tasks[call.process].cpu_time,
        libc::RUSAGE_CHILDREN => kernel.tasks[call.process].children_cpu_time,
        libc::RUSAGE_THREAD => kernel.tasks[call.thread].cpu_time,
        _ => return Err(EINVAL.into()),
    };
    call.output(usage, &usage_of(cpu_time))
}

pub(super) fn times(kernel: &Kernel, call: &Call, buffer: Address) -> Outcome {
    let process = &kernel.tasks[call.process];
    call.optional_output(
        buffer,
        &Record::new().words(&[
            process.cpu_time / TICK,
            0,
            process.children_cpu_time / TICK,
            0,
        ]),
    )?;
    Ok(kernel.now() / TICK)
}

pub(super) fn getpriority(kernel: &Kernel, call: &Call, id: i32) -> Outcome {
    let (nice, _) = kernel.tasks[thread(kernel, call, id)?].scheduling;
    Ok((20 - nice) as u64)
}

pub(super) fn setpriority(kernel: &mut Kernel, call: &Call, id: i32, wanted: i32) -> Outcome {
    let id = thread(kernel, call, id)?;
    let (nice, _) = &mut kernel.tasks[id].scheduling;
    require(wanted >= *nice, EACCES)?;
    *nice = wanted.min(19);
    Ok(0)
}

pub(super) const fn priorities(policy: i32) -> nix::Result<RangeInclusive<u64>> {
    match policy {
        libc::SCHED_OTHER | libc::SCHED_BATCH | libc::SCHED_IDLE => Ok(0..=0),
        libc::SCHED_FIFO | libc::SCHED_RR => Ok(1..=99),
        _ => Err(EINVAL),
    }
}

pub(super) fn sched_getscheduler(kernel: &Kernel, call: &Call, id: i32) -> Outcome {
    require(id >= 0, EINVAL)?;
    // `init` is the parent of every started program.
    let (_, policy) = if id == 1 {
        (0, libc::SCHED_OTHER)
    } else {
        kernel.tasks[thread(kernel, call, id)?].scheduling
    };
    Ok(policy as u64)
}

pub(super) fn sched_setscheduler(
    kernel: &mut Kernel,
    call: &Call,
    id: i32,
    wanted: Option<i32>,
    priority: Address,
) -> Outcome {
    require(id >= 0, EINVAL)?;
    let (id, priority) = (thread(kernel, call, id)?, call.memory.int(priority)?);
    let (_, policy) = &mut kernel.tasks[id].scheduling;
    let wanted = wanted.unwrap_or(*policy) & !libc::SCHED_RESET_ON_FORK;
    require(priorities(wanted)?.contains(&priority.into()), EINVAL)?;
    require(priority == 0, EPERM)?;
    *policy = wanted;
    Ok(0)
}

pub(super) fn sched_getaffinity(
    kernel: &Kernel,
    call: &Call,
    id: i32,
    size: u32,
    mask: Address,
) -> Outcome {
    require(size >= 8, EINVAL)?;
    thread(kernel, call, id)?;
    call.output(mask, &1_u64.to_le_bytes()).map(|_| 8)
}

pub(super) fn sched_setaffinity(kernel: &Kernel, call: &Call, id: i32, mask: Address) -> Outcome {
    thread(kernel, call, id)?;
    let [first_cpus] = call.memory.array(mask)?;
    require(first_cpus & 1 != 0, EINVAL)?;
    Ok(0)
}
