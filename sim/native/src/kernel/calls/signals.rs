//! Calls that configure, send and wait for signals.

use nix::errno::Errno::{EAGAIN, EINVAL, ENOMEM, EPERM, ESRCH};

use super::descriptors::OPEN_FLAGS;
use super::waiting::Selection;
use crate::kernel::arguments::{Address, Fd, Timespec};
use crate::kernel::call::{Call, Outcome, Stop, require};
use crate::kernel::descriptors::Object;
use crate::kernel::memory::Record;
use crate::kernel::signals::{
    self, Action, AlternateStack, SignalInfo, UNBLOCKABLE, bit, take_pending,
};
use crate::kernel::tasks::ThreadId;
use crate::kernel::{Kernel, signal_frame};

pub(super) fn rt_sigaction(
    kernel: &mut Kernel,
    call: &Call,
    signal: i32,
    new: Address,
    old_at: Address,
) -> Outcome {
    require((1..=64).contains(&signal), EINVAL)?;
    let old = kernel.tasks[call.process].action(signal);
    if !new.is_null() {
        require(bit(signal) & UNBLOCKABLE == 0, EINVAL)?;
        let [handler, flags, restorer, mask] = call.memory.words(new)?;
        let action = Action {
            handler,
            flags,
            restorer,
            mask: mask & !UNBLOCKABLE,
        };
        kernel.tasks[call.process].actions.insert(signal, action);
        if action.ignores(signal) {
            for thread in kernel.tasks.threads_of(call.process) {
                while take_pending(kernel, thread, bit(signal)).is_some() {}
            }
        }
    }
    call.optional_output(
        old_at,
        &Record::new().words(&[old.handler, old.flags, old.restorer, old.mask]),
    )
}

fn mask_at(call: &Call, address: Address) -> nix::Result<u64> {
    call.memory.words(address).map(|[mask]| mask & !UNBLOCKABLE)
}

pub(super) fn rt_sigprocmask(
    kernel: &mut Kernel,
    call: &Call,
    how: i32,
    new: Address,
    old_at: Address,
) -> Outcome {
    let old = kernel.tasks[call.thread].signal_mask;
    kernel.tasks[call.thread].signal_mask = match how {
        _ if new.is_null() => old,
        libc::SIG_BLOCK => old | mask_at(call, new)?,
        libc::SIG_UNBLOCK => old & !mask_at(call, new)?,
        libc::SIG_SETMASK => mask_at(call, new)?,
        _ => return Err(EINVAL.into()),
    };
    call.optional_output(old_at, &old.to_le_bytes())
}

/// Applies the optional mask at `address` until the call ends.
pub(super) fn wait_under_mask(kernel: &mut Kernel, call: &Call, address: Address) -> Outcome<()> {
    let thread = &mut kernel.tasks[call.thread];
    if !address.is_null() && thread.saved_mask.is_none() {
        thread.saved_mask = Some(std::mem::replace(
            &mut thread.signal_mask,
            mask_at(call, address)?,
        ));
    }
    Ok(())
}

pub(super) fn rt_sigpending(kernel: &Kernel, call: &Call, set: Address) -> Outcome {
    call.output(
        set,
        &signals::pending_mask(kernel, call.thread).to_le_bytes(),
    )
}

pub(super) fn rt_sigreturn(kernel: &mut Kernel, call: &Call) -> Outcome {
    signal_frame::pop(&call.memory, call.thread, &mut kernel.tasks[call.thread])?;
    kernel.crashes.on_return(call.thread);
    Err(Stop::NoReturn)
}

pub(super) fn rt_sigtimedwait(
    kernel: &mut Kernel,
    call: &mut Call,
    set: Address,
    info_at: Address,
    timeout: Timespec,
) -> Outcome {
    let timeout = timeout.nanoseconds(&call.memory)?;
    let Some(info) = take_pending(kernel, call.thread, mask_at(call, set)?) else {
        return call.wait(kernel.now(), timeout).and(Err(EAGAIN.into()));
    };
    call.optional_output(info_at, &info.encode())
        .map(|_| info.signal as u64)
}

pub(super) fn sigaltstack(
    kernel: &mut Kernel,
    call: &Call,
    new: Address,
    old_at: Address,
) -> Outcome {
    let thread = &mut kernel.tasks[call.thread];
    let old = thread.alternate_stack.describe(thread.registers.rsp);
    if !new.is_null() {
        let [base, flags, size] = call.memory.words(new)?;
        let is_enabled = flags as i32 & libc::SS_DISABLE == 0;
        require(old[1] != libc::SS_ONSTACK as u64, EPERM)?;
        require(!is_enabled || size >= libc::MINSIGSTKSZ as u64, ENOMEM)?;
        thread.alternate_stack = if is_enabled {
            AlternateStack { base, size }
        } else {
            AlternateStack::default()
        };
    }
    call.optional_output(old_at, &Record::new().words(&old))
}

pub(super) fn signalfd4(
    kernel: &mut Kernel,
    call: &Call,
    fd: Fd,
    mask: Address,
    flags: i32,
) -> Outcome {
    require(flags & !OPEN_FLAGS == 0, EINVAL)?;
    let object = Object::Signals(mask_at(call, mask)?);
    if fd == Fd(-1) {
        return kernel.open(call, object, flags | libc::O_RDWR);
    }
    let file = kernel.file_of(call, fd)?;
    require(
        matches!(kernel.files[file].object, Object::Signals(_)),
        EINVAL,
    )?;
    kernel.files[file].object = object;
    Ok(fd.0 as u64)
}

/// Takes pending signals as up to `limit` bytes of `signalfd_siginfo`.
pub(super) fn read_signalfd(
    kernel: &mut Kernel,
    call: &Call,
    mask: u64,
    limit: usize,
) -> nix::Result<Vec<u8>> {
    const RECORD_BYTES: usize = 128;
    require(limit >= RECORD_BYTES, EINVAL)?;
    let mut bytes = Vec::new();
    while bytes.len() + RECORD_BYTES <= limit
        && let Some(SignalInfo {
            signal,
            code,
            fields: [source, value],
        }) = take_pending(kernel, call.thread, mask)
    {
        let (sender, timer) = if code == libc::SI_TIMER {
            (0, source as u32)
        } else {
            (source, 0)
        };
        let (status, value) = if code > 0 {
            (value as u32, 0)
        } else {
            (0, value)
        };
        let record = Record::new()
            .ints(&[signal as u32, 0, code as u32])
            .words(&[sender])
            .ints(&[0, timer, 0, 0, 0, status, value as u32])
            .words(&[value]);
        bytes.extend_from_slice(&record.pad_to(RECORD_BYTES as u64));
    }
    require(!bytes.is_empty(), EAGAIN).map(|()| bytes)
}

/// Returns the `siginfo_t` at `given`, or else one with `code`.
fn info_of(call: &Call, signal: i32, code: i32, given: Address) -> nix::Result<SignalInfo> {
    require((0..=64).contains(&signal), EINVAL)?;
    if given.is_null() {
        return Ok(SignalInfo::sent_by(call.process, signal, code));
    }
    let [_, code, fields @ ..] = call.memory.words::<4>(given)?;
    Ok(SignalInfo {
        signal,
        code: code as i32,
        fields,
    })
}

pub(super) fn kill(
    kernel: &mut Kernel,
    call: &Call,
    id: i32,
    signal: i32,
    info: Address,
) -> Outcome {
    let (info, selection) = (
        info_of(call, signal, libc::SI_USER, info)?,
        Selection::of(kernel, call, id),
    );
    require(id != 1, EPERM)?;
    let selected = kernel
        .tasks
        .processes
        .iter()
        .filter(|(other, process)| selection.has(**other, process.group));
    let receivers = Vec::from_iter(
        selected
            .map(|(other, _)| *other)
            .filter(|other| id != -1 || *other != call.process),
    );
    require(
        !receivers.is_empty()
            || kernel
                .tasks
                .zombies
                .iter()
                .any(|(other, zombie)| selection.has(*other, zombie.group)),
        ESRCH,
    )?;
    for receiver in receivers {
        signals::send(kernel, receiver, None, info);
    }
    Ok(0)
}

pub(super) fn tgkill(
    kernel: &mut Kernel,
    call: &Call,
    process: Option<u32>,
    thread: u32,
    signal: i32,
    info: Address,
) -> Outcome {
    let info = info_of(call, signal, libc::SI_TKILL, info)?;
    let owner = kernel
        .tasks
        .threads
        .get(&ThreadId(thread))
        .ok_or(ESRCH)?
        .process;
    require(process.is_none_or(|id| id == owner.0), ESRCH)?;
    signals::send(kernel, owner, Some(ThreadId(thread)), info);
    Ok(0)
}
