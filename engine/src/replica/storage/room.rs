//! The *room* of a replica: the bytes of uncommitted values for which its store holds disk space.

use std::collections::BTreeMap;

use crate::log::store::SpaceLevel;
use crate::replica::prelude::*;

/// What a replica says about its room. See [`Control::Room`].
#[derive(Clone, Copy, Hash, Debug)]
pub(crate) struct RoomReport {
    pub held_bytes: u64,
    pub refused_bytes: u64,
}

impl RoomReport {
    /// Stands in for a report that has not arrived.
    pub const UNKNOWN: Self = Self {
        held_bytes: 0,
        refused_bytes: u64::MAX,
    };

    /// Stands in for the report of a build that knows no room, and accepts any value.
    const UNLIMITED: Self = Self {
        held_bytes: u64::MAX,
        ..Self::UNKNOWN
    };
}

/// This replica's room. It only grows, until disk space becomes low.
#[derive(Clone, Hash, Debug, Default)]
pub(crate) struct OwnRoom {
    /// The room that the store is to hold.
    pub asked_bytes: u64,
    pub held_bytes: u64,
    /// The last room that did not fit. The compaction that follows may make it fit.
    failed_bytes: Option<u64>,
    /// A room that did not fit twice, and the time until which it is not tried again.
    refusal: Option<(u64, Mono)>,
}

impl OwnRoom {
    pub fn report(&self, now: Mono) -> RoomReport {
        let refusal = self.refusal.filter(|(_, until)| now < *until);
        RoomReport {
            held_bytes: self.held_bytes,
            refused_bytes: refusal.map_or(u64::MAX, |(bytes, _)| bytes),
        }
    }

    pub fn ask(&mut self, now: Mono, bytes: u64) {
        if bytes < self.report(now).refused_bytes {
            self.asked_bytes = self.asked_bytes.max(bytes);
        }
    }

    pub fn on_held(&mut self, bytes: u64) {
        self.held_bytes = bytes;
        self.failed_bytes.take_if(|failed| *failed <= bytes);
    }

    /// Handles a change of the space level. A refusal lasts for `pause` from the end of a shortage.
    pub fn on_space(&mut self, now: Mono, level: SpaceLevel, pause: Span) {
        if level == SpaceLevel::Low {
            self.refusal.take_if(|(_, until)| *until <= now);
            let asked = std::mem::take(&mut self.asked_bytes);
            if asked > std::mem::take(&mut self.held_bytes)
                && self
                    .failed_bytes
                    .replace(asked)
                    .is_some_and(|it| it <= asked)
            {
                self.refusal = Some((asked, now));
            }
        }
        if let Some((_, until)) = &mut self.refusal {
            *until = now + pause;
        }
    }

    #[inline]
    pub const fn has_refused(&self) -> bool {
        self.refusal.is_some()
    }

    /// Forgets what did not fit, because a command has freed space.
    pub const fn on_deletion(&mut self) {
        (self.failed_bytes, self.refusal) = (None, None);
    }
}

#[derive(Clone, Copy, Hash, Debug, Default)]
struct PeerRoom {
    report: Option<RoomReport>,
    /// The time of the oldest request that the peer has not answered.
    asked_at: Option<Mono>,
    /// Whether the peer answers heartbeats but ignores requests, as an older build does.
    is_old_build: bool,
}

/// A leader's knowledge of the room of its followers.
#[derive(Clone, Hash, Debug, Default)]
pub(crate) struct PeerRooms(BTreeMap<NodeId, PeerRoom>);

impl PeerRooms {
    pub fn of(&self, peer: NodeId) -> RoomReport {
        match self.0.get(&peer) {
            Some(known) if known.is_old_build => RoomReport::UNLIMITED,
            known => known
                .and_then(|it| it.report)
                .unwrap_or(RoomReport::UNKNOWN),
        }
    }

    /// Handles a heartbeat reply. A peer that has ignored requests for `patience` has an older build.
    #[inline]
    pub fn on_heartbeat_reply(&mut self, now: Mono, peer: NodeId, patience: Span) {
        if let Some(known) = self.0.get_mut(&peer) {
            known.is_old_build |= known.asked_at.is_some_and(|at| now - at > patience);
        }
    }

    pub fn on_request(&mut self, now: Mono, peer: NodeId, answers_heartbeats: bool) {
        match answers_heartbeats {
            true => _ = self.0.entry(peer).or_default().asked_at.get_or_insert(now),
            false => _ = self.0.remove(&peer),
        }
    }

    pub fn on_report(&mut self, peer: NodeId, report: RoomReport) {
        let report = Some(report);
        self.0.insert(
            peer,
            PeerRoom {
                report,
                ..PeerRoom::default()
            },
        );
    }

    /// Forgets the reports, which no request keeps current any more. The older builds stay known.
    pub fn forget_reports(&mut self) {
        self.0.retain(|_, peer| peer.is_old_build);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_peer_that_answers_heartbeats_counts_as_an_older_build() {
        let (mut rooms, dead, old) = (PeerRooms::default(), NodeId(1), NodeId(2));
        for peer in [dead, old] {
            rooms.on_request(Mono(0), peer, true);
            rooms.on_heartbeat_reply(Mono(5), peer, Span(10));
        }
        rooms.on_heartbeat_reply(Mono(11), old, Span(10));
        assert_eq!([dead, old].map(|it| rooms.of(it).held_bytes), [0, u64::MAX]);
    }
}
