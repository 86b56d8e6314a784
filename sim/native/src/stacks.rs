//! Makes a copy of a server log the stacks of its threads.

use crate::error::RunnerError;
use crate::kernel::memory::MILLISECOND;
use crate::kernel::{Effect, scheduler};
use crate::machine::Machine;
use crate::server_log::printable;

/// The time for which the copy runs, without its disk and its network.
const DUMP_TIME: u64 = 200 * MILLISECOND;
const LINES_MAX: usize = 20_000;

/// Returns what a copy of the server logs after `signal`, including the blank lines between stacks.
pub(crate) fn dump(machine: &Machine, signal: i32) -> Result<Vec<String>, RunnerError> {
    let Some(&process) = machine.server_processes().first() else {
        return Ok(Vec::new());
    };
    let mut kernel = machine.copy()?.kernel;
    let (server, start, wall) = (
        kernel.tasks[process].origin,
        kernel.now(),
        kernel.clock().wall(),
    );
    kernel.signal(process, signal);
    let mut next = Some(start);
    while let Some(now) = next.filter(|time| *time < start + DUMP_TIME) {
        kernel.set_time(now, wall + (now - start));
        next = scheduler::run(&mut kernel, now)?;
    }
    let output = Vec::from_iter(kernel.effects.drain(..).flat_map(|effect| match effect {
        Effect::Log(origin, _, bytes) if origin == server => bytes,
        _ => Vec::new(),
    }));
    if output.is_empty() {
        return Ok(vec![format!(
            "(synod) process {} logged nothing at `stack-signal`",
            process.0
        )]);
    }
    Ok(output
        .split_inclusive(|byte| *byte == b'\n')
        .take(LINES_MAX)
        .map(printable)
        .collect())
}
