//! The time limit of a script. It counts CPU time, so that a script that fits on an idle machine also
//! fits on a busy one.

use std::time::{Duration, Instant};

use rustix::time::{ClockId, clock_gettime};

/// The CPU clock needs a system call, so it is first read after this time. Until then, wall time counts.
const GRACE: Duration = Duration::from_millis(5);
/// The longest wall time between two reports to the host that the script still runs.
const REPORT_INTERVAL: Duration = Duration::from_millis(250);

/// An amount of CPU time of the current thread.
#[derive(Clone, Copy, Debug)]
pub(in crate::store) struct Deadline {
    limit: Duration,
    /// The deadline cannot pass before this time.
    check_at: Instant,
    /// The thread's CPU time at the deadline, once that clock has been read.
    cpu_end: Option<Duration>,
}

impl Deadline {
    pub(in crate::store) fn after(limit: Duration) -> Self {
        Self {
            limit,
            check_at: Instant::now() + GRACE,
            cpu_end: None,
        }
    }

    pub(super) fn has_passed(&mut self) -> bool {
        let now = Instant::now();
        if now < self.check_at {
            return false;
        }
        let used = cpu_time();
        let left = self
            .cpu_end
            .get_or_insert(used + self.limit.saturating_sub(now - self.check_at))
            .saturating_sub(used);
        self.check_at = now + left.min(REPORT_INTERVAL);
        synod_host::internal::report_progress();
        left.is_zero()
    }
}

fn cpu_time() -> Duration {
    Duration::try_from(clock_gettime(ClockId::ThreadCPUTime)).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_time_on_a_cpu_counts() {
        let mut deadline = Deadline::after(Duration::from_millis(20));
        deadline.cpu_end = Some(cpu_time() + deadline.limit);
        for _ in 0..10 {
            std::thread::sleep(Duration::from_millis(10));
            assert!(!deadline.has_passed());
        }
        while !deadline.has_passed() {}
    }

    #[test]
    fn the_time_before_the_first_check_counts() {
        let mut deadline = Deadline::after(GRACE);
        std::thread::sleep(GRACE * 2);
        assert!(deadline.has_passed());
    }
}
