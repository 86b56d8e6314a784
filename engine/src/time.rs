//! Time in integer nanoseconds. The engine reads no clock: the host passes a [`Now`] to each step.

use std::ops::{Add, Sub};

/// A duration in nanoseconds.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct Span(pub u64);

impl Span {
    /// Returns a duration of `ms` milliseconds.
    #[must_use]
    pub const fn from_millis(ms: u64) -> Self {
        Self(ms * 1_000_000)
    }

    /// Returns a duration of `us` microseconds.
    #[must_use]
    pub const fn from_micros(us: u64) -> Self {
        Self(us * 1_000)
    }

    /// Returns twice the duration, saturating at the maximum.
    #[must_use]
    pub const fn twice(self) -> Self {
        Self(self.0.saturating_mul(2))
    }

    /// This span multiplied by `factor`, saturating.
    pub(crate) const fn times(self, factor: u64) -> Self {
        Self(self.0.saturating_mul(factor))
    }

    /// Returns this timeout after `failures` failed attempts. It doubles after every second
    /// failure, up to 8 times the original, because frequent retries make a slow link slower.
    #[must_use]
    pub fn backed_off(self, failures: u32) -> Self {
        Self(self.0.saturating_mul(1 << (failures / 2).min(3)))
    }
}

/// A reading of the node's monotonic clock, in nanoseconds. Its origin is arbitrary and may differ
/// at every boot.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct Mono(pub u64);

/// A reading of the node's wall clock, in nanoseconds since the Unix epoch. It may jump in either
/// direction.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct Wall(pub u64);

/// Both clocks, as the host read them just before a step. The process may be paused between the
/// reading and the step.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Now {
    /// The monotonic clock.
    pub mono: Mono,
    /// The wall clock.
    pub wall: Wall,
}

impl Add<Span> for Mono {
    type Output = Self;
    fn add(self, span: Span) -> Self {
        Self(self.0.saturating_add(span.0))
    }
}

impl Sub for Mono {
    type Output = Span;
    /// Saturates at zero if `earlier` is the later reading.
    fn sub(self, earlier: Self) -> Span {
        Span(self.0.saturating_sub(earlier.0))
    }
}

/// Returns the earlier of two optional deadlines.
#[inline]
pub(crate) fn earlier(one: Option<Mono>, other: Option<Mono>) -> Option<Mono> {
    match (one, other) {
        (Some(one), Some(other)) => Some(one.min(other)),
        (one, other) => one.or(other),
    }
}
