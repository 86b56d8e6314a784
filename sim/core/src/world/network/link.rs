//! One direction of a network link.

use std::collections::BTreeMap;

use synod_adapter::time::{Instant, Span};

use crate::world::scheduled_event::Packet;

/// The state of one direction of a link. Its size counts against the run's memory limit.
#[derive(Clone, Debug, Default)]
pub(crate) struct Link {
    /// The number of messages sent, which is also the next sequence number.
    pub sent: u32,
    /// One more than the highest sequence number that was delivered.
    pub arrived: u32,
    /// The number of partitions that cut the link.
    pub cut: u16,
    /// The number of faults that clog the link.
    pub clogged: u16,
    /// The delay that `slow-link` faults add to every message.
    pub slow: Span,
    /// With limited bandwidth, the time at which all queued messages have been transmitted.
    pub free_at: Instant,
    /// On an ordered link, the next sequence number to deliver. Messages below it were delivered,
    /// were overtaken, or belong to a closed session.
    pub floor: u32,
    /// On an ordered link, the messages that wait for earlier ones, by sequence number.
    pub early: BTreeMap<u32, Packet>,
}

impl Link {
    /// Queues a message for transmission at `bandwidth` bytes per second, where 0 means unlimited.
    /// Returns its queueing time and its transmission time. A lost message uses bandwidth too.
    pub fn carry(&mut self, now: Instant, bytes: &[u8], bandwidth: u64) -> (Span, Span) {
        if bandwidth == 0 {
            return (Span(0), Span(0));
        }
        let start = self.free_at.max(now);
        let transmission = Span((bytes.len() as u64).saturating_mul(1_000_000_000) / bandwidth);
        self.free_at = start + transmission;
        (start - now, transmission)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn limited_bandwidth_transmits_messages_one_after_another() {
        let mut link = Link::default();
        let mut carry = |at| link.carry(Instant(at), &[0; 10], 1_000_000_000);
        let waits = [5, 5, 18, 99].map(|at| carry(at).0);
        assert_eq!(waits, [0, 10, 7, 0].map(Span));
        assert_eq!(carry(99), (Span(10), Span(10)));
        assert_eq!(link.carry(Instant(0), &[0; 10], 0), (Span(0), Span(0)));
    }
}
