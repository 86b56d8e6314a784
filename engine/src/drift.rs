//! The bound on a clock's rate error, and conversions between that clock and true time.

use crate::time::Span;

const MILLION: u128 = 1_000_000;

/// The most by which a node's monotonic clock runs fast or slow, relative to true time.
///
/// The clock must also keep running while the process is paused or the machine is suspended, like
/// Linux's `CLOCK_BOOTTIME`.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct DriftBound {
    ppm: u32,
}

impl DriftBound {
    /// The largest bound, 50%, in parts per million.
    /// Fixed: it is a documented bound on arguments.
    pub const MAX_PPM: u32 = 500_000;

    /// Returns a bound of `ppm` parts per million, or `None` if that exceeds
    /// [`MAX_PPM`](Self::MAX_PPM).
    #[must_use]
    pub const fn from_ppm(ppm: u32) -> Option<Self> {
        if ppm <= Self::MAX_PPM {
            Some(Self { ppm })
        } else {
            None
        }
    }

    /// The true time that passes at least while the clock advances by `local`.
    pub(crate) fn least_true_time(self, local: Span) -> Span {
        scale_down(local, MILLION, MILLION + u128::from(self.ppm))
    }

    /// The least by which the clock advances in `true_time`.
    pub(crate) fn least_local_time(self, true_time: Span) -> Span {
        scale_down(true_time, MILLION - u128::from(self.ppm), MILLION)
    }
}

/// Multiplies `span` by a fraction of at most 1 and rounds down. Also subtracts 1 ns, by which the
/// difference of two truncated clock readings can be off.
fn scale_down(span: Span, numerator: u128, denominator: u128) -> Span {
    let scaled = u128::from(span.0.saturating_sub(1)) * numerator / denominator;
    Span(u64::try_from(scaled).unwrap_or(span.0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn conversions_assume_the_worst_rate() {
        let tenth = DriftBound::from_ppm(100_000).unwrap();
        assert_eq!(tenth.least_true_time(Span(1_101)), Span(1_000));
        assert_eq!(tenth.least_local_time(Span(1_001)), Span(900));
        assert_eq!(tenth.least_local_time(Span(0)), Span(0));
        assert!(tenth.least_true_time(Span(u64::MAX)) > Span(u64::MAX / 2));
    }

    #[test]
    fn bound_above_half_is_refused() {
        assert!(DriftBound::from_ppm(DriftBound::MAX_PPM).is_some());
        assert_eq!(DriftBound::from_ppm(DriftBound::MAX_PPM + 1), None);
    }
}
