//! Exponential backoff for retrying failed disk operations.

use crate::time::{Mono, Span};

/// Fixed: it sets the documented outage that a recovery outlasts.
const MIN_DELAY: Span = Span::from_millis(1);
/// The maximum delay between two attempts.
/// Fixed: it sets the documented outage that a recovery outlasts.
pub(crate) const MAX_DELAY: Span = Span::from_millis(250);

/// A retry timer whose delay doubles from 1 ms to 250 ms. The number of attempts is unlimited.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct Backoff {
    delay: Span,
    until: Option<Mono>,
}

impl Backoff {
    /// Starts the timer after a failed attempt, with twice the previous delay.
    pub(crate) fn start(&mut self, now: Mono) {
        self.delay = self.delay.twice().clamp(MIN_DELAY, MAX_DELAY);
        self.until = Some(now + self.delay);
    }

    /// Returns whether the timer has expired, and stops it if so.
    pub(crate) fn take_expired(&mut self, now: Mono) -> bool {
        let over = self.until.is_some_and(|until| until <= now);
        if over {
            self.until = None;
        }
        over
    }

    /// Stops the timer but keeps the current delay.
    pub(crate) const fn cancel(&mut self) {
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
