//! The replica's [`Notification`]s. Most are found by comparing its state with that at the last
//! report, so the protocol needs no hooks, and a host that wants none pays nothing.

use std::hash::{Hash, Hasher};

use crate::replica::prelude::*;

/// The notifications of the current step, and the state at the last report.
#[derive(Clone, Debug, Default)]
pub(crate) struct Notifications {
    queued: Vec<Notification>,
    reported: ReportedState,
}

/// Excluded from the replica's hash, because notifications do not affect the protocol.
impl Hash for Notifications {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

/// The state whose changes are reported.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct ReportedState {
    pub leads: Option<Ballot>,
    /// `leads`, once the slots that were recovered in phase 1 are applied.
    pub recovered: Option<Ballot>,
    pub leader: Option<NodeId>,
    pub era: Era,
    pub standing: Option<Standing>,
    pub snapshot: Option<Slot>,
    pub is_low_on_space: bool,
    pub is_repairing: bool,
}

impl Notifications {
    pub fn push(&mut self, notification: Notification) {
        self.queued.push(notification);
    }

    /// Sets what the node has reported about its disk during its boot.
    pub const fn assume_low_space(&mut self, is_low: bool) {
        self.reported.is_low_on_space = is_low;
    }

    /// Removes and returns the queued notifications, and those for the changes that led to `state`.
    #[inline]
    pub fn drain(&mut self, state: ReportedState, epoch: u64) -> std::vec::Drain<'_, Notification> {
        if state != self.reported {
            self.push_changes(state, epoch);
        }
        self.queued.drain(..)
    }

    #[inline]
    pub fn discard(&mut self) {
        if !self.queued.is_empty() {
            self.queued.clear();
        }
    }

    #[cold]
    fn push_changes(&mut self, new: ReportedState, epoch: u64) {
        let old = std::mem::replace(&mut self.reported, new);
        let changed = |value: Option<Ballot>, other| value.filter(|_| value != other);
        let standing = new.standing.filter(|_| new.standing != old.standing);
        let snapshot = new.snapshot.filter(|_| new.snapshot != old.snapshot);
        let changes = [
            changed(old.leads, new.leads).map(Notification::SteppedDown),
            (new.era != old.era).then_some(Notification::MembershipChanged { epoch }),
            standing.map(Notification::StandingChanged),
            (new.leader != old.leader).then_some(Notification::LeaderChanged(new.leader)),
            changed(new.leads, old.leads).map(Notification::Leading),
            changed(new.recovered, old.recovered).map(Notification::LeaderRecovered),
            snapshot.map(|below| Notification::SnapshotSaved { below }),
            (new.is_low_on_space && !old.is_low_on_space).then_some(Notification::SpaceLow),
            (old.is_low_on_space && !new.is_low_on_space).then_some(Notification::SpaceRestored),
            (new.is_repairing && !old.is_repairing).then_some(Notification::RepairStarted),
            (old.is_repairing && !new.is_repairing).then_some(Notification::RepairEnded),
        ];
        self.queued.extend(changes.into_iter().flatten());
    }
}
