//! Exponential backoff for retrying failed disk operations.

use crate::time::{Mono, Span};

const FIRST: Span = Span::from_millis(1);
/// The maximum delay between two attempts.
pub(crate) const LONGEST: Span = Span::from_millis(250);

/// A retry timer whose delay doubles from 1 ms to 250 ms. The number of attempts is unlimited.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct Backoff {
    last: Span,
    until: Option<Mono>,
}

impl Backoff {
    /// Starts the timer after a failed attempt, with twice the previous delay.
    pub(crate) fn wait(&mut self, now: Mono) {
        self.last = self.last.twice().clamp(FIRST, LONGEST);
        self.until = Some(now + self.last);
    }

    /// Returns whether the timer has expired, and stops it if so.
    pub(crate) fn over(&mut self, now: Mono) -> bool {
        let over = self.until.is_some_and(|until| until <= now);
        if over {
            self.until = None;
        }
        over
    }

    /// Stops the timer but keeps the current delay.
    pub(crate) const fn interrupt(&mut self) {
        self.until = None;
    }

    /// Stops the timer and resets the delay, after a successful attempt.
    pub(crate) fn reset(&mut self) {
        *self = Self::default();
    }

    /// Returns the time of expiry, if the timer is running.
    pub(crate) const fn until(&self) -> Option<Mono> {
        self.until
    }
}
