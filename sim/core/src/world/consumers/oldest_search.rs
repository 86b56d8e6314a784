//! Finds the oldest position of a stream whose server only says that a position is gone.
//!
//! Positions may be far apart, as byte offsets are, so the search doubles its step and then bisects.

/// The distance of the first probe, which is meant to be beyond the end of the stream.
const FAR: u64 = 1 << 30;

#[derive(Clone, Copy)]
pub(super) struct OldestSearch {
    /// The position at which the search began.
    origin: u64,
    /// The highest position that is known to be gone.
    gone: u64,
    phase: Phase,
}

#[derive(Clone, Copy)]
enum Phase {
    /// Tests how the server answers beyond the end.
    Far,
    /// The oldest position is at most this one.
    UpTo(u64),
    /// The server also calls the positions beyond the end gone, so any jump could miss all events.
    Linear,
}

impl OldestSearch {
    pub const fn new(gone: u64) -> Self {
        Self {
            origin: gone,
            gone,
            phase: Phase::Far,
        }
    }

    /// Returns the lowest position that may be left.
    pub const fn oldest(&self) -> u64 {
        self.gone.saturating_add(1)
    }

    /// Returns the position to test next, or `None` if the consumer should read from [`Self::oldest`].
    pub fn probe(&self) -> Option<u64> {
        match self.phase {
            Phase::Far => Some(self.gone.saturating_add(FAR)),
            Phase::UpTo(bound) if bound > self.oldest() => {
                Some(self.gone + (self.oldest() - self.origin).min((bound - self.gone) / 2))
            }
            Phase::UpTo(_) | Phase::Linear => None,
        }
    }

    /// Records that the requested position is gone.
    pub fn on_gone(&mut self) {
        (self.gone, self.phase) = match (self.phase, self.probe()) {
            (Phase::Far, _) => (self.origin, Phase::Linear),
            (Phase::UpTo(_), None) => (self.oldest(), Phase::Far),
            (phase, probe) => (probe.unwrap_or(self.oldest()), phase),
        };
    }

    /// Records that the probe got another reply, or none.
    pub fn on_not_gone(&mut self) {
        self.phase = self.probe().map_or(self.phase, Phase::UpTo);
    }
}
