//! Measures the CPU time and peak memory of processes. Each function returns `None` on a system
//! that does not provide the value.

use std::time::Duration;

use procfs_core::FromRead;
use procfs_core::process::Status;

/// Returns the user and system time of this process and of all children that it has waited for.
pub(crate) fn cpu_time_with_children() -> Option<Duration> {
    #[cfg(unix)]
    {
        use nix::sys::resource::{UsageWho, getrusage};
        let of = |who| {
            let usage = getrusage(who).ok()?;
            let seconds = |time: nix::sys::time::TimeVal| {
                Some(Duration::new(
                    u64::try_from(time.tv_sec()).ok()?,
                    u32::try_from(time.tv_usec()).ok()?.saturating_mul(1_000),
                ))
            };
            Some(seconds(usage.user_time())? + seconds(usage.system_time())?)
        };
        Some(of(UsageWho::RUSAGE_SELF)? + of(UsageWho::RUSAGE_CHILDREN)?)
    }
    #[cfg(not(unix))]
    None
}

/// Returns the CPU time of this process, at a finer resolution than `cpu_time_with_children`.
pub fn own_cpu_time() -> Option<Duration> {
    #[cfg(unix)]
    {
        nix::time::ClockId::CLOCK_PROCESS_CPUTIME_ID
            .now()
            .ok()
            .map(Duration::from)
    }
    #[cfg(not(unix))]
    None
}

/// Returns the CPU time so far of the process with this id. Linux only.
pub(crate) fn process_cpu_time(process: u32) -> Option<Duration> {
    #[cfg(target_os = "linux")]
    {
        let process = nix::unistd::Pid::from_raw(i32::try_from(process).ok()?);
        let clock = nix::time::clock_getcpuclockid(process).ok()?;
        clock.now().ok().map(Duration::from)
    }
    #[cfg(not(target_os = "linux"))]
    {
        let _ = process;
        None
    }
}

/// Returns the peak resident set size of this process in bytes. Linux only.
pub fn own_peak_rss() -> Option<u64> {
    Some(Status::from_file("/proc/self/status").ok()?.vmhwm? * 1024)
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    #[test]
    fn cpu_time_and_memory_are_measured_on_linux() {
        let before = own_cpu_time().expect("Linux has the clock");
        let mut word = 1_u64;
        for step in 0..20_000_000_u64 {
            word = std::hint::black_box(word.wrapping_mul(3) ^ step);
        }
        assert!(own_cpu_time().expect("Linux has the clock") > before);
        assert!(cpu_time_with_children().expect("Linux has getrusage") > Duration::ZERO);
        assert!(own_peak_rss().expect("Linux has /proc") > 100_000);
    }
}
