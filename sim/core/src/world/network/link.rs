//! One link, one way: what was sent on it, what holds it up, and how long it takes to carry something.

use std::collections::BTreeMap;

use synod_adapter::time::{Instant, Span};

use crate::world::due::Flight;

#[derive(Clone, Debug, Default)]
pub(crate) struct Link {
    /// Messages sent.
    pub sent: u32,
    /// One more than the highest number that arrived.
    pub arrived: u32,
    /// How many partitions cut it.
    pub cut: u16,
    /// How many faults clog it.
    pub clogged: u16,
    /// So much faults add to every delay.
    pub slow: Span,
    /// When it has carried all that was sent, if its bandwidth is bounded.
    pub free_at: Instant,
    /// Messages below this number belong to a session that has ended, or were overtaken.
    pub floor: u32,
    /// Messages that came before others that were sent earlier, by number.
    pub early: BTreeMap<u32, Flight>,
}

impl Link {
    /// How long a message waits for those before it, and how long the link takes to carry it, at so many bytes
    /// a second; what is lost on the way takes as long.
    pub fn carry(&mut self, now: Instant, bytes: &[u8], bandwidth: u64) -> (Span, Span) {
        if bandwidth == 0 {
            return (Span(0), Span(0));
        }
        let start = self.free_at.max(now);
        let carried = Span((bytes.len() as u64).saturating_mul(1_000_000_000) / bandwidth);
        self.free_at = start + carried;
        (start - now, carried)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_link_carries_one_message_behind_the_other() {
        let mut link = Link::default();
        let mut carry = |at| link.carry(Instant(at), &[0; 10], 1_000_000_000);
        let waits = [5, 5, 18, 99].map(|at| carry(at).0);
        assert_eq!(waits, [0, 10, 7, 0].map(Span));
        assert_eq!(carry(99), (Span(10), Span(10)));
        assert_eq!(link.carry(Instant(0), &[0; 10], 0), (Span(0), Span(0)));
    }
}
