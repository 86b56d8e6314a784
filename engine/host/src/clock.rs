//! The clocks that a node and a client read.

use std::time::{Duration, SystemTime};

use rustix::time::{ClockId, clock_gettime};
use synod_engine::time::{Mono, Now, Wall};

/// A clock that keeps running while the machine is suspended, as leases require. On Linux
/// `CLOCK_MONOTONIC` stops, and on macOS it does not.
#[cfg(target_os = "linux")]
const CLOCK: ClockId = ClockId::Boottime;
#[cfg(not(target_os = "linux"))]
const CLOCK: ClockId = ClockId::Monotonic;

/// A bound on the rate error of the host's clock, in parts per million, for
/// [`DriftBound::from_ppm`](synod_engine::drift::DriftBound::from_ppm).
///
/// A time daemon corrects an offset by slewing this clock. chrony slews by up to 83,333 ppm by
/// default, and by at most 100,000 ppm on Linux. The rest is a margin for the oscillator.
pub const MAX_CLOCK_DRIFT_PPM: u32 = 110_000;

pub(crate) fn mono() -> Mono {
    Mono(nanos(
        Duration::try_from(clock_gettime(CLOCK)).unwrap_or_default(),
    ))
}

pub(crate) fn now() -> Now {
    let wall = Wall(nanos(SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default()));
    Now { mono: mono(), wall }
}

pub(crate) fn nanos(duration: Duration) -> u64 {
    u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX)
}

/// Wakes a task at the deadline of a sans-IO state machine.
pub(crate) struct Alarm {
    sleep: std::pin::Pin<Box<tokio::time::Sleep>>,
    armed: Option<Mono>,
}

impl Alarm {
    pub(crate) fn new() -> Self {
        Self {
            sleep: Box::pin(tokio::time::sleep(Duration::ZERO)),
            armed: None,
        }
    }

    /// Completes at `deadline`, or at an earlier deadline of a previous call. Deadlines move with
    /// almost every step, and waking early is cheaper than moving the timer each time.
    pub(crate) async fn ring(&mut self, deadline: Option<Mono>) {
        let Some(deadline) = deadline else {
            return std::future::pending().await;
        };
        let left = Duration::from_nanos((deadline - mono()).0);
        if left.is_zero() {
            return tokio::task::yield_now().await;
        }
        if self.armed.is_none_or(|armed| deadline < armed) {
            self.armed = Some(deadline);
            self.sleep
                .as_mut()
                .reset(tokio::time::Instant::now() + left);
        }
        self.sleep.as_mut().await;
        self.armed = None;
    }
}
