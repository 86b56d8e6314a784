//! The application's [`Policy`], and the [`Profile`] messages that tell the peers about it.
//!
//! A replica with the default policy sends no profile. Any other replica repeats its profile once
//! per minimum election timeout, which repairs losses and reaches restarted peers. The peers answer
//! the profile of a replica with a priority, so that it knows which of them it can reach.

use std::collections::BTreeMap;

use crate::control::Profile;
use crate::leadership::Policy;
use crate::replica::prelude::*;
use crate::replica::replication::followers::Followers;
use crate::status::PeerHealth;

/// A peer counts as reachable if it has answered one of this many latest profiles. A peer's profile
/// counts as current for as many intervals.
/// Fixed: short runs reach it.
const RECENT_PROFILES: u64 = 3;

/// The profiles that a replica has received, and the state of its own.
#[derive(Clone, Hash, Debug, Default)]
pub(crate) struct Profiles {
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
    pub fn of(&self, peer: NodeId) -> Option<&Profile> {
        self.received.get(&peer).map(|(profile, _)| profile)
    }

    pub fn priority(&self, peer: NodeId) -> u8 {
        self.of(peer).map_or(0, |profile| profile.priority)
    }

    pub fn may_lead(&self, peer: NodeId) -> bool {
        self.of(peer).is_none_or(|profile| profile.may_lead)
    }

    /// The peers that have answered a recent profile.
    fn reachable(&self) -> NodeSet {
        let answers = self.answered.iter();
        let recent = answers.filter(|(_, answered)| **answered + RECENT_PROFILES > self.sequence);
        recent.map(|(peer, _)| *peer).collect()
    }

    /// Replaces the policy. Returns whether that makes a profile due now.
    pub fn set_policy(&mut self, now: Mono, policy: Policy, core: &mut Core<impl Probe>) -> bool {
        let old = std::mem::replace(&mut core.options.policy, policy);
        let new = &core.options.policy;
        let is_urgent =
            (old.priority, old.may_lead, &old.data) != (new.priority, new.may_lead, &new.data);
        let is_due = is_urgent || (new.concerns_peers() && self.due.is_none());
        if is_due {
            self.announce_at(now, core);
        }
        is_due
    }

    pub fn announce_at(&mut self, at: Mono, core: &mut Core<impl Probe>) {
        if core.options.has_controls() {
            self.due = Some(at);
            core.schedule_upkeep(at);
        }
    }

    /// Restarts the timer if it has expired, and returns whether to send a profile.
    pub fn take_due(&mut self, now: Mono, core: &mut Core<impl Probe>) -> bool {
        match self.due {
            Some(due) if due <= now => {
                self.announce_at(now + core.config.election_min, core);
                return core.members.is_member();
            }
            Some(due) => core.schedule_upkeep(due),
            None => {}
        }
        false
    }

    pub fn announce(&mut self, is_healthy: bool, core: &mut Core<impl Probe>) {
        let reaches = self.reachable();
        self.sequence += 1;
        let policy = &core.options.policy;
        let profile = Profile {
            sequence: self.sequence,
            priority: policy.priority,
            may_lead: policy.may_lead,
            is_healthy,
            reaches,
            payload: policy.payload,
            data: policy.data.clone(),
        };
        core.send_control(Destination::Peers, Control::Profile(profile));
    }

    /// Records a peer's profile, and returns whether it is new.
    pub fn on_profile(
        &mut self,
        now: Mono,
        from: NodeId,
        profile: Profile,
        core: &mut Core<impl Probe>,
    ) -> bool {
        let current = self.current(now, from, core);
        if current.is_some_and(|current| current.sequence >= profile.sequence) {
            return false;
        }
        if profile.priority > 0 && !core.options.policy.refuses.contains(from) {
            let sequence = profile.sequence;
            core.send_control(Destination::One(from), Control::ProfileReply { sequence });
        }
        let data = profile.data.clone();
        let old = self.received.insert(from, (profile, now));
        if old.map(|(old, _)| old.data).unwrap_or_default() != data {
            core.notify(Notification::PeerData { peer: from, data });
        }
        true
    }

    pub fn on_reply(&mut self, from: NodeId, sequence: u64) {
        // A higher number answers a profile of an earlier boot.
        if sequence <= self.sequence {
            let answered = self.answered.entry(from).or_default();
            *answered = sequence.max(*answered);
        }
    }

    /// Forgets the profile of a peer that has restarted, possibly with the default policy.
    pub fn forget(&mut self, peer: NodeId, core: &mut Core<impl Probe>) {
        let old = self.received.remove(&peer);
        if old.is_some_and(|(old, _)| !old.data.is_empty()) {
            let data = Bytes::default();
            core.notify(Notification::PeerData { peer, data });
        }
    }

    /// The profile of `peer`, unless it is outdated.
    fn current(&self, now: Mono, peer: NodeId, core: &Core<impl Probe>) -> Option<&Profile> {
        let (profile, at) = self.received.get(&peer)?;
        (now - *at <= profile_lifetime(&core.config)).then_some(profile)
    }

    /// The best voter to hand over to: by health, then by priority, then by commit index.
    pub fn best(
        &self,
        now: Mono,
        voters: NodeSet,
        peers: &Followers,
        core: &Core<impl Probe>,
    ) -> Option<NodeId> {
        let rank = |peer: &NodeId| {
            let keeps_up = peers.health(now, *peer, core) == PeerHealth::Healthy;
            let is_healthy = keeps_up && self.of(*peer).is_none_or(|it| it.is_healthy);
            let commit_index = peers.of(now, *peer, core).map(|it| it.commit_index);
            (is_healthy, self.priority(*peer), commit_index)
        };
        voters
            .ascending()
            .filter(|peer| peers.answers(now, *peer, core) && self.may_lead(*peer))
            .max_by_key(rank)
    }

    /// The voter with the highest priority above this leader's, among those that are healthy and
    /// reach every voter that this leader reaches.
    pub fn preferred(
        &self,
        now: Mono,
        followers: &Followers,
        core: &mut Core<impl Probe>,
    ) -> Option<NodeId> {
        let (me, own) = (core.config.node, core.options.policy.priority);
        let voters = core.members.current().voter_nodes().ascending();
        let reached: NodeSet = voters
            .filter(|voter| *voter == me || followers.answers(now, *voter, core))
            .collect();
        let mut best = None;
        for peer in reached.without(me).ascending() {
            let Some(profile) = self.current(now, peer, core) else {
                continue;
            };
            let priority = profile.priority;
            let is_fit = profile.may_lead
                && profile.is_healthy
                && followers.health(now, peer, core) == PeerHealth::Healthy;
            let is_connected = profile.reaches.union(reached.without(peer)) == profile.reaches;
            if is_fit
                && core.flip(Bug::EqualPrioritiesSwap, priority > own, priority >= own)
                && core.flip(Bug::PriorityIgnoresConnectivity, is_connected, true)
            {
                best = best.max(Some((priority, peer)));
            }
        }
        best.map(|(_, peer)| peer)
    }
}

/// The time for which a profile describes its sender's health and connectivity.
pub(crate) const fn profile_lifetime(config: &Config) -> Span {
    config.election_min.times(RECENT_PROFILES)
}
