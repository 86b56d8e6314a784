//! Admission control: the leader refuses a registration that would evict an unused session.
//!
//! With more clients than sessions, each registration evicts a session, possibly before its client
//! has sent a command. All clients then register for ever and none makes progress: a metastable
//! failure (Bronson et al., HotOS '21). The leader therefore gives each new session a grace period
//! for its first command. The choice of the session to evict is still made by the log alone.

use std::hash::{Hash, Hasher};

use crate::ids::Slot;
use crate::time::{Mono, Span};

/// A coarse record, on the leader's clock, of the age of unused sessions.
#[derive(Clone, Debug, Default)]
pub(super) struct SessionAdmission {
    /// The grace period has ended for sessions that were opened below this slot.
    expired_below: Slot,
    /// A checkpoint: the sessions opened below this slot already existed at this time.
    checkpoint: (Slot, Mono),
}

/// Excluded from the replica's hash, because this state only delays registrations.
impl Hash for SessionAdmission {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

impl SessionAdmission {
    /// Whether an unused session that was opened in slot `opened` is still protected. The
    /// protection lasts at least `grace`, and ends only in a later call. `applied` is the applied
    /// index.
    pub(super) fn is_protected(
        &mut self,
        opened: Slot,
        applied: Slot,
        now: Mono,
        grace: Span,
    ) -> bool {
        let (below, since) = self.checkpoint;
        if now - since >= grace {
            self.expired_below = below;
            self.checkpoint = (applied, now);
        }
        opened >= self.expired_below
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn session_is_protected_until_its_grace_period_ends() {
        let (mut admission, grace) = (SessionAdmission::default(), Span(100));
        let mut keeps = |opened, applied, now| {
            admission.is_protected(Slot(opened), Slot(applied), Mono(now), grace)
        };
        assert!(keeps(5, 9, 1000), "the session's age is unknown");
        assert!(keeps(5, 20, 1099));
        assert!(!keeps(5, 20, 1100), "the session existed at time 1000");
        assert!(keeps(9, 20, 1100), "the session was opened after time 1000");
        assert!(keeps(9, 30, 1199));
        assert!(!keeps(9, 30, 1200));
    }
}
