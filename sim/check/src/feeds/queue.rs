//! Counts the messages of an at-least-once queue. A value may be sent several times.

/// The history of one value. A queue promises no order, so each value is checked on its own.
#[derive(Clone, Copy, Default, Debug)]
pub struct MessageCounts {
    /// The enqueues, with any outcome.
    pub sent: u32,
    /// The enqueues that succeeded.
    pub confirmed: u32,
    /// The deliveries that a consumer has accepted.
    pub delivered: u32,
}

impl MessageCounts {
    /// Returns the number of confirmed messages that were not delivered.
    pub const fn lost(&self) -> u32 {
        self.confirmed.saturating_sub(self.delivered)
    }

    /// Returns the number of deliveries of a value that was never sent.
    pub const fn unexpected(&self) -> u32 {
        if self.sent == 0 { self.delivered } else { 0 }
    }

    /// Returns the number of repeated deliveries.
    pub const fn duplicated(&self) -> u32 {
        self.delivered.saturating_sub(self.sent) - self.unexpected()
    }

    /// Returns the number of unconfirmed messages that were delivered.
    pub fn recovered(&self) -> u32 {
        self.delivered.min(self.sent).saturating_sub(self.confirmed)
    }
}
