//! Retaining the log for peers that have fetched a snapshot, while they catch up with the slots after it.
//!
//! A long download leaves a long backlog. If the log were compacted before the peer has worked through that, the
//! peer would fetch snapshot after snapshot. A hold lasts only while the peer's lag shrinks, which bounds its memory.

use crate::ids::{NodeId, Slot};

/// The parts of the log that peers still need.
#[derive(Clone, Hash, Debug, Default)]
pub(super) struct LogHolds(Vec<LogHold>);

#[derive(Clone, Hash, Debug)]
struct LogHold {
    peer: NodeId,
    /// The first slot that stays.
    from: Slot,
    /// The lowest slot that the peer has requested since the last snapshot. Its requests are pipelined, so it may
    /// repeat any but the lowest.
    requested: Option<Slot>,
    /// The smallest distance that the peer has had to a new snapshot.
    least_lag: u64,
    /// The number of further snapshots that the hold survives without a smaller lag.
    remaining_lifetime: u32,
}

impl LogHolds {
    /// Holds the slots from `from` on for `peer`, which is fetching the snapshot of those below.
    pub(super) fn start(&mut self, peer: NodeId, from: Slot, lifetime: u32) {
        self.0.retain(|hold| hold.peer != peer);
        self.0.push(LogHold {
            peer,
            from,
            requested: None,
            least_lag: u64::MAX,
            remaining_lifetime: lifetime,
        });
    }

    /// Notes that `peer` has requested the values from `slot` on.
    pub(super) fn on_request(&mut self, peer: NodeId, slot: Slot) {
        if let Some(hold) = self.0.iter_mut().find(|hold| hold.peer == peer) {
            hold.requested = Some(hold.requested.map_or(slot, |earlier| earlier.min(slot)));
        }
    }

    /// Ages the holds at a new snapshot of the slots below `below`. That of a peer which has gained gets `lifetime` again.
    pub(super) fn on_snapshot(&mut self, below: Slot, lifetime: u32) {
        self.0.retain_mut(|hold| {
            if let Some(slot) = hold.requested.take() {
                hold.from = hold.from.max(slot);
                let lag = below.0.saturating_sub(slot.0);
                if lag < hold.least_lag {
                    (hold.least_lag, hold.remaining_lifetime) = (lag, lifetime);
                }
            }
            let stays = hold.remaining_lifetime > 0;
            hold.remaining_lifetime = hold.remaining_lifetime.saturating_sub(1);
            stays
        });
    }

    /// The first slot that any peer needs.
    pub(super) fn first(&self) -> Option<Slot> {
        self.0.iter().map(|hold| hold.from).min()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the first held slot after each of six snapshots, 100 slots apart, for a peer that starts 1,000 behind.
    fn held(slots_per_snapshot: u64) -> Vec<Option<u64>> {
        let (mut holds, peer) = (LogHolds::default(), NodeId(1));
        holds.start(peer, Slot(0), 2);
        let snapshot = |number| {
            let slot = number * slots_per_snapshot;
            holds.on_request(peer, Slot(slot + 10));
            holds.on_request(peer, Slot(slot));
            holds.on_request(NodeId(2), Slot(0));
            holds.on_snapshot(Slot(1000 + number * 100), 2);
            holds.first().map(|slot| slot.0)
        };
        (0..6).map(snapshot).collect()
    }

    #[test]
    fn a_hold_follows_a_peer_that_gains() {
        assert_eq!(held(150), [0, 150, 300, 450, 600, 750].map(Some));
    }

    #[test]
    fn the_hold_of_a_peer_that_does_not_gain_expires() {
        assert_eq!(held(100), [Some(0), Some(100), None, None, None, None]);
    }
}
