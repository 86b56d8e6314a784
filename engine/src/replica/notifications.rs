//! The replica's [`Notification`]s. Most are found by comparing its state with that at the last
//! report, so the protocol needs no hooks, and a host that wants none pays nothing.

use std::hash::{Hash, Hasher};

use super::Replica;
use crate::ids::{Ballot, Era, NodeId, Slot};
use crate::membership::Standing;
use crate::notification::Notification;
use crate::probe::Probe;
use crate::streaming::StreamingStateMachine;

/// The notifications of the current step, and the state at the last report.
#[derive(Clone, Debug, Default)]
pub(super) struct Notifications {
    queued: Vec<Notification>,
    reported: ReportedState,
}

/// Excluded from the replica's hash, because notifications do not affect the protocol.
impl Hash for Notifications {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
struct ReportedState {
    leads: Option<Ballot>,
    /// `leads`, once the slots that were recovered in phase 1 are applied.
    recovered: Option<Ballot>,
    leader: Option<NodeId>,
    era: Era,
    standing: Option<Standing>,
    snapshot: Option<Slot>,
    is_low_on_space: bool,
    is_repairing: bool,
}

impl<M: StreamingStateMachine, P: Probe> Replica<M, P, M::Checkpoint> {
    pub(super) fn notify(&mut self, notification: Notification) {
        self.notifications.queued.push(notification);
    }

    /// Removes and returns the notifications since the last call. A caller that uses transfers,
    /// policies or digests does this after each step.
    pub fn drain_notifications(&mut self) -> impl Iterator<Item = Notification> {
        let (leads, applied) = (self.elector.leads(), self.executor.applied_below());
        let state = ReportedState {
            leads,
            recovered: leads.filter(|_| self.recovered_end() <= Some(applied)),
            leader: self.elector.leader(),
            era: self.members.era(),
            standing: Some(self.standing()),
            snapshot: self.snapshot_status().newest,
            is_low_on_space: self.is_low_on_space(),
            is_repairing: self.is_repairing(),
        };
        if state != self.notifications.reported {
            self.notify_changes(state);
        }
        self.notifications.queued.drain(..)
    }

    #[inline]
    pub(crate) fn discard_notifications(&mut self) {
        if !self.notifications.queued.is_empty() {
            self.notifications.queued.clear();
        }
    }

    #[cold]
    fn notify_changes(&mut self, new: ReportedState) {
        let old = std::mem::replace(&mut self.notifications.reported, new);
        let epoch = self.members.current().epoch;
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
        let queued = &mut self.notifications.queued;
        queued.extend(changes.into_iter().flatten());
    }
}
