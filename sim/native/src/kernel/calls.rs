//! The system calls. [`table`] lists them, and the other modules have their handlers.

mod aio;
mod attributes;
mod descriptors;
mod exec;
mod files;
pub(super) mod futex;
mod identity;
mod local_sockets;
mod mappings;
mod messages;
mod metadata;
mod paths;
mod polling;
mod processes;
mod resources;
pub(super) mod shared_memory;
mod signals;
mod socket_options;
mod sockets;
mod system;
pub mod table;
mod time;
mod timers;
mod transfers;
mod waiting;

use xxhash_rust::xxh3::xxh3_64;

use super::Kernel;
use super::call::{Call, Outcome, Stop, Wait};
use super::fs::{mapping, sync};

/// Runs the handler of `call`.
pub(super) fn handle(kernel: &mut Kernel, call: &mut Call) -> Outcome {
    // A store to a mapped file, followed by `fsync`, must reach the page cache before the fsync does.
    if !call.has_written_back
        && table::has(call.number, table::FOLLOWS_STORES)
        && !mapping::try_write_back(kernel)?
    {
        return Err(Wait::Uninterruptible.into());
    }
    call.has_written_back = true;
    let value = match call.value {
        Some(value) => value,
        None => table::dispatch(kernel, call)?,
    };
    call.value = Some(value);
    sync::finish(kernel, call)?;
    // The child of `vfork` uses its parent's stack until it calls `execve` or ends.
    match call
        .vfork_child
        .and_then(|child| kernel.tasks.processes.get(&child))
    {
        Some(child) if !child.has_executed => Err(Wait::Uninterruptible.into()),
        _ => Ok(value),
    }
}

/// Describes a finished call, with the data that it has written.
pub(super) fn describe(call: &Call, outcome: &Outcome) -> String {
    const SHOWN_BYTES: usize = 60;
    let data = match call
        .written
        .as_ref()
        .and_then(|buffers| call.memory.gather(buffers, 0, buffers.length()).ok())
    {
        Some(data) if data.len() <= SHOWN_BYTES => format!(" \"{}\"", data.escape_ascii()),
        Some(data) => format!(
            " \"{}…\" (hash {:016x})",
            data[..SHOWN_BYTES].escape_ascii(),
            xxh3_64(&data)
        ),
        None => String::new(),
    };
    let result = match outcome {
        Ok(value) => value.to_string(),
        Err(Stop::Error(error)) => format!("{error:?}"),
        Err(_) => "?".to_owned(),
    };
    format!(
        "{}({}){data} = {result}",
        call.number,
        table::arguments(call).join(", ")
    )
}
