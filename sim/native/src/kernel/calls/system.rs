//! What a program can learn about its machine and itself.

use nix::errno::Errno::EINVAL;

use crate::kernel::arguments::Address;
use crate::kernel::call::{Call, Outcome, require};
use crate::kernel::fs::proc::RELEASE;
use crate::kernel::memory::{Record, SECOND};
use crate::kernel::platform::MEMORY_BYTES;
use crate::kernel::{Kernel, text};

/// `getrandom` returns at most this many bytes.
const RANDOM_MAX: u64 = 64 << 10;
const PR_GET_AUXV: i32 = 0x4155_5856;

/// The options of `prctl` that only store a value: the one that sets it, the one that reads it, and the default.
const SETTINGS: [(i32, i32, u64); 5] = [
    (libc::PR_SET_DUMPABLE, libc::PR_GET_DUMPABLE, 1),
    (libc::PR_SET_KEEPCAPS, libc::PR_GET_KEEPCAPS, 0),
    (libc::PR_SET_TIMERSLACK, libc::PR_GET_TIMERSLACK, 50_000),
    (libc::PR_SET_NO_NEW_PRIVS, libc::PR_GET_NO_NEW_PRIVS, 0),
    (libc::PR_SET_THP_DISABLE, libc::PR_GET_THP_DISABLE, 0),
];
const CAPABILITIES: u64 = 41;

pub(super) fn getrandom(
    kernel: &mut Kernel,
    call: &Call,
    buffer: Address,
    count: u64,
    flags: u32,
) -> Outcome {
    require(
        flags & !(libc::GRND_NONBLOCK | libc::GRND_RANDOM | libc::GRND_INSECURE) == 0,
        EINVAL,
    )?;
    let count = count.min(RANDOM_MAX);
    call.output(buffer, &kernel.random_bytes(count as usize))
        .map(|_| count)
}

pub(super) fn uname(kernel: &Kernel, call: &Call, buffer: Address) -> Outcome {
    let fields = [
        "Linux",
        &kernel.net.node.to_string(),
        RELEASE,
        "#1",
        "x86_64",
        "(none)",
    ];
    call.output(
        buffer,
        fields
            .map(|field| format!("{field:\0<65}"))
            .concat()
            .as_bytes(),
    )
}

pub(super) fn sysinfo(kernel: &Kernel, call: &Call, buffer: Address) -> Outcome {
    let start = Record::new().words(&[kernel.now() / SECOND, 0, 0, 0, MEMORY_BYTES, MEMORY_BYTES]);
    call.output(
        buffer,
        &start
            .pad_to(std::mem::offset_of!(libc::sysinfo, mem_unit) as u64)
            .words(&[1]),
    )
}

pub(super) fn prctl(
    kernel: &mut Kernel,
    call: &Call,
    option: i32,
    argument: Address,
    size: u64,
) -> Outcome {
    let process = &mut kernel.tasks[call.process];
    match option {
        PR_GET_AUXV => {
            let vector = &call.memory.image().auxiliary_vector;
            return call
                .output(argument, &vector[..vector.len().min(size as usize)])
                .map(|_| vector.len() as u64);
        }
        libc::PR_GET_NAME => {
            return call.output(
                argument,
                &Record::new()
                    .bytes(&text::encode(&kernel.tasks[call.thread].name))
                    .pad_to(15)
                    .pad_to(16),
            );
        }
        libc::PR_SET_NAME => {
            kernel.tasks[call.thread].name = format!("{:.15}", call.memory.string(argument)?)
        }
        libc::PR_GET_PDEATHSIG => {
            return call.output(argument, &process.parent_death_signal.to_le_bytes());
        }
        libc::PR_SET_PDEATHSIG => {
            process.parent_death_signal =
                require(argument.0 <= 64, EINVAL).map(|()| argument.0 as i32)?
        }
        libc::PR_CAPBSET_READ => return Ok(require(argument.0 < CAPABILITIES, EINVAL).map(|()| 1)?),
        libc::PR_SET_VMA | libc::PR_SET_PTRACER | libc::PR_GET_SECCOMP => {}
        _ => match SETTINGS
            .iter()
            .find(|(set, get, _)| [*set, *get].contains(&option))
        {
            Some((_, get, default)) if option == *get => {
                return Ok(*process.settings.get(get).unwrap_or(default));
            }
            Some((_, get, _)) => drop(process.settings.insert(*get, argument.0)),
            None => return kernel.refuse(call, format!("option {option} of `prctl`"), EINVAL),
        },
    }
    Ok(0)
}
