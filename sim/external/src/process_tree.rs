//! Measures the CPU time that `getrusage` omits: that of running descendants, and of descendants
//! whose parent was killed before it had waited for them. It is zero on systems other than Linux.

use std::fs;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use procfs_core::FromRead;
use procfs_core::process::Stat;

use crate::Engine;

/// The unit of the times in `/proc/PID/stat`.
const TICK: Duration = Duration::from_millis(10);
/// The most processes that one measurement visits.
const PROCESSES_MAX: usize = 4096;

/// The sum of all calls of [`record_orphans`].
static ORPHANED: Mutex<Duration> = Mutex::new(Duration::ZERO);

/// Returns the CPU time of the descendants that this process has not waited for: the idle children
/// of the installed engine, and those from [`record_orphans`]. Call this between runs.
pub fn unreaped_cpu_time() -> Duration {
    let idle = Engine::installed().map(Engine::idle_children);
    cpu_time_of_trees(idle.unwrap_or_default())
        + *ORPHANED.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Adds the descendants of the process `parent` to [`unreaped_cpu_time`]. Call this just before
/// killing `parent`, because the system then credits their time to another process.
pub fn record_orphans(parent: u32) {
    let time = cpu_time_of_trees(children(parent));
    *ORPHANED.lock().unwrap_or_else(PoisonError::into_inner) += time;
}

fn cpu_time_of_trees(mut pending: Vec<u32>) -> Duration {
    let times = std::iter::from_fn(|| {
        let process = pending.pop()?;
        pending.extend(children(process));
        Some(own_time(process).unwrap_or_default() + reaped_time(process).unwrap_or_default())
    });
    times.take(PROCESSES_MAX).sum()
}

fn children(process: u32) -> Vec<u32> {
    let threads = fs::read_dir(format!("/proc/{process}/task"));
    let mut children = Vec::new();
    for thread in threads.into_iter().flatten().flatten() {
        let list = fs::read_to_string(thread.path().join("children")).unwrap_or_default();
        children.extend(list.split_whitespace().flat_map(str::parse::<u32>));
    }
    children
}

#[cfg(target_os = "linux")]
fn own_time(process: u32) -> Option<Duration> {
    let process = nix::unistd::Pid::from_raw(process.cast_signed());
    let clock = nix::time::clock_getcpuclockid(process).ok()?;
    clock.now().ok().map(Duration::from)
}

#[cfg(not(target_os = "linux"))]
fn own_time(_process: u32) -> Option<Duration> {
    None
}

/// Returns the CPU time of the children that `process` has waited for.
fn reaped_time(process: u32) -> Option<Duration> {
    let stat = Stat::from_file(format!("/proc/{process}/stat")).ok()?;
    Some(TICK * u32::try_from(stat.cutime + stat.cstime).ok()?)
}
