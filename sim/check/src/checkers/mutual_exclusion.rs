//! The `mutual-exclusion` check.
//!
//! An owner holds a lock from the reply that grants it until it sends a release, or until the time to
//! live has passed since it *sent* its request. A renewal counts if its reply arrives within that time.

use std::collections::BTreeMap;

use synod_adapter::ids::FaultNumber;
use synod_adapter::server::{LockAction, LockRequest, TaskOutcome};
use synod_adapter::time::{Instant, Span};

use crate::reason::FailureReason;

crate::reasons! {
    two_holders(second: Detail, lock: Detail, first: Detail, left: Detail, request: Cause) =
        "{second} acquired {lock} while {first} held it, with {left} left of the time to live of its {request}";
    lock_acquisition() = "acquisition";
    lock_renewal() = "renewal";
}

/// Servers count in milliseconds, and may read their clock just before a request arrives.
const TOLERANCE: Span = Span::from_millis(2);
const MILLION: u64 = 1_000_000;

/// Follows the holder of each lock.
#[derive(Clone, Debug, Default)]
pub struct LockChecker {
    /// The request on which the holder of each lock relies.
    grants: BTreeMap<FaultNumber, LockRequest>,
    /// The rate of the fastest clock so far, in parts per million above the true one.
    drift: u64,
    /// The number of acquisitions that were answered while the lock was held.
    pub checked: u64,
    /// The first time that a lock had two holders.
    pub violation: Option<FailureReason>,
}

impl LockChecker {
    /// Shortens every time to live, because a clock runs fast by `ppm`.
    pub fn allow_for_drift(&mut self, ppm: i32) {
        self.drift = self.drift.max(u64::try_from(ppm).unwrap_or(0));
    }

    fn time_left(&self, grant: &LockRequest, now: Instant) -> Option<Span> {
        let end = grant.sent + Span(grant.ttl.0 / (MILLION + self.drift) * MILLION);
        (now + TOLERANCE < end).then(|| end - now)
    }

    /// Returns the owner that holds `lock`, with the time that it has left.
    pub fn holder(&self, lock: FaultNumber, now: Instant) -> Option<(u16, Span)> {
        let grant = self.grants.get(&lock)?;
        Some((grant.owner, self.time_left(grant, now)?))
    }

    /// Handles a request that a client sends.
    pub fn on_request(&mut self, request: &LockRequest) {
        // A release has a time to live of 0. Like a renewal, it may shorten the lock without a reply.
        let left = self
            .holder(request.lock, request.sent)
            .map(|(_, left)| left);
        if request.action != LockAction::Acquire && self.time_left(request, request.sent) < left {
            self.grants.insert(request.lock, *request);
        }
    }

    /// Handles the reply to `request`.
    pub fn on_outcome(&mut self, request: &LockRequest, outcome: TaskOutcome, now: Instant) {
        let holder = self.holder(request.lock, now);
        self.checked += u64::from(
            holder.is_some()
                && request.action == LockAction::Acquire
                && outcome != TaskOutcome::Unknown,
        );
        if outcome != TaskOutcome::Done || self.time_left(request, now).is_none() {
            return;
        }
        match (request.action, holder) {
            (LockAction::Acquire, None) => {}
            (LockAction::Renew, Some((owner, _))) if owner == request.owner => {}
            (LockAction::Acquire, Some((_, left))) => {
                let first = self.grants[&request.lock];
                let cause = if first.action == LockAction::Renew {
                    lock_renewal()
                } else {
                    lock_acquisition()
                };
                self.violation.get_or_insert(two_holders(
                    request.value(),
                    request.key(),
                    first.value(),
                    Span::from_millis(left.0 / MILLION).to_string(),
                    cause,
                ));
            }
            _ => return,
        }
        self.grants.insert(request.lock, *request);
    }
}

#[cfg(test)]
mod tests {
    use super::LockAction::{Acquire, Release, Renew};
    use super::*;

    /// Each request succeeds, has a time to live of 100 ms, and is (action, owner, sent, answered).
    fn passes(drift: i32, history: &[(LockAction, u16, u64, u64)]) -> bool {
        let mut checker = LockChecker::default();
        checker.allow_for_drift(drift);
        let at = |millis| Instant(Span::from_millis(millis).0);
        for (action, owner, sent, answered) in history.iter().copied() {
            let request = LockRequest {
                lock: FaultNumber(1),
                action,
                owner,
                ttl: Span::from_millis(if action == Release { 0 } else { 100 }),
                sent: at(sent),
            };
            checker.on_request(&request);
            checker.on_outcome(&request, TaskOutcome::Done, at(answered));
        }
        checker.violation.is_none()
    }

    #[test]
    fn a_lock_lasts_from_its_request_on_the_fastest_clock() {
        let early = [(Acquire, 1, 0, 50), (Acquire, 2, 90, 95)];
        assert!(!passes(0, &early));
        assert!(passes(100_000, &early));
        assert!(passes(0, &[(Acquire, 1, 0, 50), (Acquire, 2, 60, 100)]));
        assert!(passes(
            0,
            &[(Acquire, 1, 0, 5), (Release, 1, 6, 7), (Acquire, 2, 3, 9)]
        ));
    }

    #[test]
    fn late_replies_grant_nothing() {
        let renewed_at = |time| {
            [
                (Acquire, 1, 0, 5),
                (Renew, 1, 80, time),
                (Acquire, 2, 120, 125),
            ]
        };
        assert!(!passes(0, &renewed_at(90)));
        assert!(passes(0, &renewed_at(110)));
        assert!(passes(0, &[(Acquire, 2, 110, 115), (Acquire, 1, 0, 120)]));
    }
}
