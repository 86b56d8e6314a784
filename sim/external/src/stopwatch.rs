//! Measures wall time without the periods in which this process was suspended.

use std::time::{Duration, Instant};

/// The most that one interval between two readings counts. Callers read several times as often, so a
/// longer interval means that the process was stopped, as by Ctrl-Z or a closed laptop.
const INTERVAL_MAX: Duration = Duration::from_millis(500);

/// The time for which a process has been waiting for another, which a suspension of both must not use up.
#[derive(Clone, Copy, Debug)]
pub struct Stopwatch {
    read_at: Instant,
    elapsed: Duration,
}

impl Stopwatch {
    /// Starts at zero.
    pub fn start() -> Self {
        Self {
            read_at: Instant::now(),
            elapsed: Duration::ZERO,
        }
    }

    /// Returns the time since the start. Call this at least every 100 ms.
    pub fn read(&mut self) -> Duration {
        self.read_at(Instant::now())
    }

    fn read_at(&mut self, now: Instant) -> Duration {
        self.elapsed += (now - self.read_at).min(INTERVAL_MAX);
        self.read_at = now;
        self.elapsed
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_suspension_counts_as_one_short_interval() {
        let mut watch = Stopwatch::start();
        let (start, millis) = (watch.read_at, Duration::from_millis);
        let readings = [50, 100, 3_600_100].map(|at| watch.read_at(start + millis(at)));
        assert_eq!(readings, [millis(50), millis(100), millis(600)]);
    }
}
