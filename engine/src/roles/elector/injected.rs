//! The hooks of the bugs that are injected into the elector. [`crate::bugs`] has the conventions.

use super::{ElectionState, Elector};
use crate::bugs::Bug;
use crate::ids::Ballot;
use crate::probe::Probe;
use crate::quorum::Quorum;
use crate::time::{Mono, Span};

/// How often the election timeout can double under [`Bug::BackoffNeverResets`].
const BUGGY_BACKOFF_MAX: u32 = 16;

impl Elector {
    /// Whether this replica is a follower without a leader and has not campaigned since startup.
    /// Only [`Bug::BallotReuseAfterRestart`] uses this.
    pub fn is_fresh(&self) -> bool {
        self.stand == ElectionState::Following
            && self.leader.is_none()
            && self.campaigned == Ballot::ZERO
    }

    /// Whether a quorum has replied to this leader within the minimum election timeout. Only
    /// [`Bug::ReadLeaseFromAckReceipt`] uses this, as a lease.
    pub fn hears_quorum(&self, now: Mono, quorum: &Quorum) -> bool {
        quorum.is_reached(self.recent_repliers(now, self.timeout.0))
    }

    /// Whether the bug keeps a campaign alive for ever.
    #[inline]
    pub(super) fn bug_phase1_reply_lost_no_retry(&self, probe: &mut impl Probe) -> bool {
        matches!(self.stand, ElectionState::Campaigning(_))
            && probe.flip(Bug::Phase1ReplyLostNoRetry, false, true)
    }

    #[inline]
    pub(super) fn bug_backoff_never_resets(&self, probe: &mut impl Probe) -> bool {
        probe.flip(Bug::BackoffNeverResets, false, self.failures > 0)
    }

    /// The second half of [`Bug::BackoffNeverResets`].
    #[inline]
    pub(super) fn bug_backoff_is_uncapped(&self, doublings: u32, probe: &mut impl Probe) -> u32 {
        if probe.flip(Bug::BackoffNeverResets, false, self.failures > doublings) {
            self.failures.min(BUGGY_BACKOFF_MAX)
        } else {
            doublings
        }
    }

    #[inline]
    pub(super) fn bug_dueling_fixed_timeout(&self, timeout: Span, probe: &mut impl Probe) -> Span {
        let (minimum, _) = self.timeout;
        if probe.flip(Bug::DuelingFixedTimeout, false, timeout > minimum) {
            minimum
        } else {
            timeout
        }
    }
}
