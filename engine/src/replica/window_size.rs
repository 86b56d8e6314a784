//! The number of requests that a replica keeps in flight to the peer from which it catches up.
//!
//! Heartbeats queue behind the replies on a link, so the size follows the delay and not the losses. Only the
//! excess over the smallest round trip is queueing (Brakmo and Peterson, *TCP Vegas*, 1995). The size starts
//! at 1, grows by 1 with each reply, and is cut so that the excess stays within a limit.

use synod_assert::{Limit, limit};

use crate::bugs::Bug;
use crate::config::Config;
use crate::probe::Probe;
use crate::time::Span;

/// The most replies that are requested or buffered.
pub(crate) const MAX_REQUESTS: Limit<u64> = limit!("download-window-chunks", 256, 1..=4);
/// The most bytes in those replies, unless one is larger.
const MAX_BYTES: Limit<u64> = limit!("download-window-bytes", 16 << 20, 1..=4096);
/// Beyond 1 MiB, a window holds no more than a link of 400 MB/s carries in its round trip, which saves memory.
/// Fixed: `MAX_BYTES` varies.
const BYTES_PER_MICROSECOND: u64 = 400;
/// A single request shows no queueing, so a size that was cut to 1 tries 2 after at most this many replies.
/// Fixed: short runs reach it.
const MAX_PROBE_INTERVAL: u64 = 32;
/// A queue delays every reply and jitter only some, so the best of this many replies counts.
/// Fixed: short runs reach it.
const SAMPLES: usize = 4;

/// The size of a window of requests.
#[derive(Clone, Copy, Hash, Debug)]
pub(crate) struct WindowSize {
    /// At least 1.
    size: u64,
    min_round_trip: Span,
    /// The number of replies until a size of 1 may grow.
    replies_until_probe: u64,
    /// Doubles with each probe that fails.
    probe_interval: u64,
    /// The largest size that each of the latest replies allows.
    allowed: [u64; SAMPLES],
}

impl Default for WindowSize {
    fn default() -> Self {
        Self {
            size: 1,
            min_round_trip: Span(u64::MAX),
            replies_until_probe: 0,
            probe_interval: 1,
            allowed: [0; SAMPLES],
        }
    }
}

/// Returns the longest tolerable queueing delay. Replies must delay neither a heartbeat by much of an
/// election timeout, nor each other until they are requested again.
pub(crate) fn max_delay(config: &Config) -> Span {
    Span(config.election_min.0 / 3).min(config.retransmit)
}

impl WindowSize {
    pub const fn get(&self) -> u64 {
        self.size
    }

    /// Adapts the size to a reply of `bytes`, whose request made `position` requests in flight.
    pub fn on_reply(
        &mut self,
        (position, round_trip): (u64, Span),
        bytes: u64,
        max_delay: Span,
        probe: &mut impl Probe,
    ) {
        // A reply that waited behind no other shows the link's present delay, even if that has grown.
        if position == 1 || round_trip < self.min_round_trip {
            self.min_round_trip = round_trip;
        }
        self.replies_until_probe = self.replies_until_probe.saturating_sub(1);
        let most = match position - 1 {
            0 if self.replies_until_probe > 0 => self.size,
            0 => self.size.max(2),
            earlier => {
                let excess = (round_trip.0 - self.min_round_trip.0).max(1);
                self.allowed.rotate_left(1);
                self.allowed[0] = earlier.saturating_mul(max_delay.0) / excess;
                self.allowed.into_iter().fold(1, u64::max)
            }
        };
        if position > 1 && most > 1 {
            self.probe_interval = 1;
        } else if position > 1 {
            self.probe_interval = MAX_PROBE_INTERVAL.min(2 * self.probe_interval);
            self.replies_until_probe = self.probe_interval;
        }
        let is_slow = probe.flip(Bug::ChunkWindowIgnoresDelay, most <= self.size, false);
        let (size, bytes) = (if is_slow { most } else { self.size + 1 }, bytes.max(1));
        let in_link = (self.min_round_trip.0 / 1000).saturating_mul(BYTES_PER_MICROSECOND);
        let total = MAX_BYTES.cap(size.saturating_mul(bytes).min(in_link.max(1 << 20)));
        self.size = MAX_REQUESTS.cap(total / bytes).max(1);
    }

    /// Returns to one request, after a timeout.
    pub const fn restart(&mut self) {
        self.size = 1;
    }
}
