//! The application's [`Policy`], and the [`Profile`] messages that tell the peers about it.
//!
//! A replica with the default policy sends no profile. Any other replica repeats its profile once
//! per minimum election timeout, which repairs losses and reaches restarted peers. The peers answer
//! the profile of a replica with a priority, so that it knows which of them it can reach.

use std::collections::BTreeMap;

use synod_port::files::Bytes;

use super::{Replica, SLOW_DISK_TIMEOUTS};
use crate::bugs::Bug;
use crate::control::{Control, Profile};
use crate::effects::Destination;
use crate::ids::{NodeId, NodeSet};
use crate::leadership::{Policy, PolicyError};
use crate::message::Message;
use crate::notification::Notification;
use crate::probe::Probe;
use crate::roles::elector::ElectionState;
use crate::streaming::StreamingStateMachine;
use crate::time::{Mono, Now, Span};

/// A peer counts as reachable if it has answered one of this many latest profiles. A peer's profile
/// counts as current for as many intervals.
const RECENT_PROFILES: u64 = 3;

/// The profiles that a replica has received, and the state of its own.
#[derive(Clone, Hash, Debug, Default)]
pub(super) struct Profiles {
    /// The latest profile from the current boot of each peer, and when it arrived.
    received: BTreeMap<NodeId, (Profile, Mono)>,
    /// The number of profiles that this replica has sent.
    sequence: u64,
    /// The latest of those that each peer has answered.
    answered: BTreeMap<NodeId, u64>,
    /// When to send the next profile. Once it is set, it stays set for the rest of the boot.
    due: Option<Mono>,
}

impl Profiles {
    pub(super) fn of(&self, peer: NodeId) -> Option<&Profile> {
        self.received.get(&peer).map(|(profile, _)| profile)
    }

    pub(super) fn priority(&self, peer: NodeId) -> u8 {
        self.of(peer).map_or(0, |profile| profile.priority)
    }

    pub(super) fn may_lead(&self, peer: NodeId) -> bool {
        self.of(peer).is_none_or(|profile| profile.may_lead)
    }

    /// The peers that have answered a recent profile.
    fn reachable(&self) -> NodeSet {
        let answers = self.answered.iter();
        let recent = answers.filter(|(_, answered)| **answered + RECENT_PROFILES > self.sequence);
        recent.map(|(peer, _)| *peer).collect()
    }
}

impl<M: StreamingStateMachine, P: Probe> Replica<M, P, M::Checkpoint> {
    /// Replaces the policy. See [`Node::set_policy`](crate::node::Node::set_policy).
    ///
    /// # Errors
    /// If the policy is invalid.
    pub fn set_policy(&mut self, now: Now, policy: Policy) -> Result<(), PolicyError> {
        policy.validate()?;
        let old = std::mem::replace(&mut self.options.policy, policy);
        let new = &self.options.policy;
        let is_urgent =
            (old.priority, old.may_lead, &old.data) != (new.priority, new.may_lead, &new.data);
        if is_urgent || (new.concerns_peers() && self.profiles.due.is_none()) {
            self.announce_profile_at(now.mono);
            self.announce_profile_if_due(now.mono);
        }
        Ok(())
    }

    /// Whether the policy makes this replica ignore `message`.
    #[inline]
    pub(super) fn refuses(&self, from: NodeId, message: &Message) -> bool {
        self.options.policy.refuses.contains(from)
            && matches!(
                message,
                Message::Canvass { .. }
                    | Message::Prepare { .. }
                    | Message::Accept { .. }
                    | Message::Heartbeat { .. }
            )
    }

    /// Whether the application forbids a campaign. The replica still runs pre-votes, because their
    /// replies let it catch up while it hears no leader.
    pub(super) fn is_vetoed(&mut self) -> bool {
        let is_vetoed = !self.options.policy.may_lead;
        let timed_out = matches!(self.elector.state(), ElectionState::Canvassing { .. });
        self.flip(Bug::VetoOnlyAtTimeout, is_vetoed, is_vetoed && timed_out)
    }

    /// Whether this replica's log, disk and state would let it serve as a leader.
    pub(super) fn is_fit_to_lead(&mut self, now: Mono) -> bool {
        self.repair.is_none()
            && !self.is_low_on_space()
            && !self.digests.is_disputed()
            && !self.disk_hangs(now, SLOW_DISK_TIMEOUTS)
    }

    pub(super) fn announce_profile_at(&mut self, at: Mono) {
        if self.options.has_controls() {
            self.profiles.due = Some(at);
            self.schedule_upkeep(at);
        }
    }

    pub(super) fn announce_profile_if_due(&mut self, now: Mono) {
        match self.profiles.due {
            Some(due) if due <= now => {}
            Some(due) => return self.schedule_upkeep(due),
            None => return,
        }
        self.announce_profile_at(now + self.config.election_min);
        if !self.members.is_member() {
            return;
        }
        let (is_healthy, reaches) = (self.is_fit_to_lead(now), self.profiles.reachable());
        self.profiles.sequence += 1;
        let policy = &self.options.policy;
        let profile = Profile {
            sequence: self.profiles.sequence,
            priority: policy.priority,
            may_lead: policy.may_lead,
            is_healthy,
            reaches,
            payload: policy.payload,
            data: policy.data.clone(),
        };
        self.send_control(Destination::Peers, Control::Profile(profile));
        self.consider_handover(now);
    }

    pub(super) fn on_profile(&mut self, now: Mono, from: NodeId, profile: Profile) {
        let current = self.current_profile(now, from);
        if current.is_some_and(|current| current.sequence >= profile.sequence) {
            return;
        }
        if profile.priority > 0 && !self.options.policy.refuses.contains(from) {
            let sequence = profile.sequence;
            self.send_control(Destination::One(from), Control::ProfileReply { sequence });
        }
        let data = profile.data.clone();
        let old = self.profiles.received.insert(from, (profile, now));
        if old.map(|(old, _)| old.data).unwrap_or_default() != data {
            self.notify(Notification::PeerData { peer: from, data });
        }
        self.consider_handover(now);
    }

    pub(super) fn on_profile_reply(&mut self, from: NodeId, sequence: u64) {
        // A higher number answers a profile of an earlier boot.
        if sequence <= self.profiles.sequence {
            let answered = self.profiles.answered.entry(from).or_default();
            *answered = sequence.max(*answered);
        }
    }

    /// Forgets the profile of a peer that has restarted, possibly with the default policy.
    pub(super) fn forget_profile(&mut self, peer: NodeId) {
        let old = self.profiles.received.remove(&peer);
        if old.is_some_and(|(old, _)| !old.data.is_empty()) {
            let data = Bytes::default();
            self.notify(Notification::PeerData { peer, data });
        }
    }

    /// The time for which a profile describes its sender's health and connectivity.
    pub(super) const fn profile_lifetime(&self) -> Span {
        Span(self.config.election_min.0.saturating_mul(RECENT_PROFILES))
    }

    /// The profile of `peer`, unless it is outdated.
    pub(super) fn current_profile(&self, now: Mono, peer: NodeId) -> Option<&Profile> {
        let (profile, at) = self.profiles.received.get(&peer)?;
        (now - *at <= self.profile_lifetime()).then_some(profile)
    }
}
