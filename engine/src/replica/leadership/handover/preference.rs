//! Priorities: a leader hands over to a voter that the application prefers.
//!
//! Elections ignore priorities, so a preferred replica that is down, lagging or cut off never delays
//! one. The leader that wins decides later, and only for a voter that has been at least as fit to lead
//! as itself for a while. Each further attempt waits twice as long, which bounds the disruption from
//! a preferred replica that keeps failing.

use synod_assert::{Limit, limit};

use crate::replica::leadership::profiles::{Profiles, profile_lifetime};
use crate::replica::prelude::*;

/// A preferred voter must stay eligible for this many maximum election timeouts.
const SETTLE_TIMEOUTS: Limit<u64> = limit!("handover-settle-timeouts", 4, 1..=3);
/// The most times that this wait is doubled.
const MAX_DOUBLINGS: Limit<u32> = limit!("handover-doublings", 5, 1..=2);

/// The state of a replica's automatic handovers.
#[derive(Clone, Hash, Debug, Default)]
pub(crate) struct Preference {
    /// The voter that this leader would hand over to.
    candidate: Option<Candidate>,
    /// The number of recent handovers that this replica started, and the time of the last.
    attempts: (u32, Mono),
}

#[derive(Clone, Copy, Hash, Debug)]
struct Candidate {
    node: NodeId,
    /// Since when the voter has been the best choice at every check.
    since: Mono,
    checked_at: Mono,
}

impl Preference {
    /// Whether to hand over now to `node`, the voter that should lead instead of this replica.
    pub fn is_due(
        &mut self,
        now: Mono,
        node: Option<NodeId>,
        profiles: &Profiles,
        core: &Core<impl Probe>,
    ) -> bool {
        let earlier = self.candidate.take();
        let Some(node) = node else {
            return false;
        };
        let may_lead = core.options.policy.may_lead;
        let lifetime = profile_lifetime(&core.config);
        let is_same = |it: &Candidate| it.node == node && now - it.checked_at <= lifetime;
        let since = earlier.filter(is_same).map_or(now, |it| it.since);
        let settle = core.config.election_max.times(SETTLE_TIMEOUTS.apply());
        let (attempts, last) = self.attempts;
        let is_recent = now - last <= settle.times(2 << MAX_DOUBLINGS.get());
        let attempts = if is_recent { attempts } else { 0 };
        let wait = settle.times(1 << attempts);
        // A vetoed leader does not wait for its successor to settle, but still backs off.
        let is_due = if may_lead {
            now - since >= wait
        } else {
            attempts == 0 || now - last >= wait
        };
        if !is_due {
            self.candidate = Some(Candidate {
                node,
                since,
                checked_at: now,
            });
            return false;
        }
        let (own, theirs) = (core.options.policy.priority, profiles.priority(node));
        contract!(
            core.probe,
            HandoverRaisesPriority,
            !may_lead || theirs > own,
            "a leader with priority {own} hands over to {node}, whose priority is {theirs}"
        );
        self.attempts = (MAX_DOUBLINGS.cap(attempts + 1), now);
        true
    }
}
