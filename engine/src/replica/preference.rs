//! Priorities: a leader hands over to a voter that the application prefers.
//!
//! Elections ignore priorities, so a preferred replica that is down, lagging or cut off never delays
//! one. The leader that wins decides later, and only for a voter that has been at least as fit to lead
//! as itself for a while. Each further attempt waits twice as long, which bounds the disruption from
//! a preferred replica that keeps failing.

use super::Replica;
use crate::bugs::Bug;
use crate::contract;
use crate::ids::{NodeId, NodeSet};
use crate::probe::Probe;
use crate::status::PeerHealth;
use crate::streaming::StreamingStateMachine;
use crate::time::{Mono, Span};

/// A preferred voter must stay eligible for this many maximum election timeouts.
const SETTLE_TIMEOUTS: u64 = 4;
/// The most times that this wait is doubled.
const MAX_DOUBLINGS: u32 = 5;

/// The state of a replica's automatic handovers.
#[derive(Clone, Hash, Debug, Default)]
pub(super) struct Preference {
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

impl<M: StreamingStateMachine, P: Probe> Replica<M, P, M::Checkpoint> {
    /// Starts a transfer if another voter should lead. Called for each profile sent or received.
    pub(super) fn consider_handover(&mut self, now: Mono) {
        let earlier = self.preference.candidate.take();
        if self.elector.leads().is_none() || self.transfer.is_some() {
            return;
        }
        let may_lead = self.options.policy.may_lead;
        let node = match self.preferred_voter(now) {
            None if !may_lead => self.best_successor(now),
            preferred => preferred,
        };
        let Some(node) = node.filter(|node| self.check_successor(now, *node).is_ok()) else {
            return;
        };
        let lifetime = self.profile_lifetime();
        let is_same = |it: &Candidate| it.node == node && now - it.checked_at <= lifetime;
        let since = earlier.filter(is_same).map_or(now, |it| it.since);
        let settle = self.config.election_max.0.saturating_mul(SETTLE_TIMEOUTS);
        let (attempts, last) = self.preference.attempts;
        let is_recent = (now - last).0 <= settle.saturating_mul(2 << MAX_DOUBLINGS);
        let attempts = if is_recent { attempts } else { 0 };
        let wait = Span(settle.saturating_mul(1 << attempts));
        // A vetoed leader does not wait for its successor to settle, but still backs off.
        let is_due = if may_lead {
            now - since >= wait
        } else {
            attempts == 0 || now - last >= wait
        };
        if !is_due {
            let checked_at = now;
            self.preference.candidate = Some(Candidate {
                node,
                since,
                checked_at,
            });
            return;
        }
        let (own, theirs) = (self.options.policy.priority, self.profiles.priority(node));
        contract!(
            self.probe,
            HandoverRaisesPriority,
            !may_lead || theirs > own,
            "a leader with priority {own} hands over to {node}, whose priority is {theirs}"
        );
        self.preference.attempts = ((attempts + 1).min(MAX_DOUBLINGS), now);
        self.start_transfer(now, Some(node));
    }

    /// The voter with the highest priority above this leader's, among those that are healthy and
    /// reach every voter that this leader reaches.
    fn preferred_voter(&mut self, now: Mono) -> Option<NodeId> {
        let (me, own) = (self.config.node, self.options.policy.priority);
        let voters = self.members.current().voter_nodes().ascending();
        let reached: NodeSet = voters
            .filter(|voter| *voter == me || self.peer_answers(now, *voter))
            .collect();
        let mut best = None;
        for peer in reached.without(me).ascending() {
            let Some(profile) = self.current_profile(now, peer) else {
                continue;
            };
            let priority = profile.priority;
            let is_fit = profile.may_lead
                && profile.is_healthy
                && self.peer_health(now, peer) == PeerHealth::Healthy;
            let is_connected = profile.reaches.union(reached.without(peer)) == profile.reaches;
            if is_fit
                && self.flip(Bug::EqualPrioritiesSwap, priority > own, priority >= own)
                && self.flip(Bug::PriorityIgnoresConnectivity, is_connected, true)
            {
                best = best.max(Some((priority, peer)));
            }
        }
        best.map(|(_, peer)| peer)
    }
}
