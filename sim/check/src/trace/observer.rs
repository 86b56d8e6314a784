//! Who watches a run: checkers and recorders, told of every event as it happens.

use std::ops::ControlFlow;

use crate::trace::event::{Event, Stamp};

/// Watches a run. It never influences it, except by ending it.
pub trait Observer: Clone {
    /// Something happened. `Break` ends the run: a violation was found.
    fn on(&mut self, stamp: Stamp, event: &Event<'_>) -> ControlFlow<()>;

    /// Called right before each [`Event::Delivered`] with the event number of that message's
    /// [`Event::Sent`]. Content cannot identify a message: retries have the same bytes, and
    /// corruption changes them. An observer that wraps another one must forward this call.
    #[inline]
    fn before_delivery(&mut self, _sent: u64) {}
}

/// Watches nothing.
impl Observer for () {
    fn on(&mut self, _: Stamp, _: &Event<'_>) -> ControlFlow<()> {
        ControlFlow::Continue(())
    }
}

/// Both watch; either ends the run.
impl<One: Observer, Two: Observer> Observer for (One, Two) {
    #[inline]
    fn on(&mut self, stamp: Stamp, event: &Event<'_>) -> ControlFlow<()> {
        let one = self.0.on(stamp, event);
        if self.1.on(stamp, event).is_break() {
            ControlFlow::Break(())
        } else {
            one
        }
    }

    #[inline]
    fn before_delivery(&mut self, sent: u64) {
        self.0.before_delivery(sent);
        self.1.before_delivery(sent);
    }
}

/// Watches, if there is somebody.
impl<Some: Observer> Observer for Option<Some> {
    #[inline]
    fn on(&mut self, stamp: Stamp, event: &Event<'_>) -> ControlFlow<()> {
        self.as_mut().map_or(ControlFlow::Continue(()), |observer| {
            observer.on(stamp, event)
        })
    }

    #[inline]
    fn before_delivery(&mut self, sent: u64) {
        if let Some(observer) = self {
            observer.before_delivery(sent);
        }
    }
}
