//! Greetings: replicas exchange [`Hello`] messages at boot and in each new era.
//!
//! A greeting advertises versions, makes new members fetch the state, and tells removed members
//! that they may stop. It is retransmitted until the peer answers from the same era and that era
//! has a leader, so a change that one running replica has applied reaches all the others.

use std::collections::BTreeMap;
use std::hash::{Hash, Hasher};

use super::eras::Eras;
use crate::control::Hello;
use crate::membership::{ClusterVersion, MachineVersion};
use crate::replica::invariants::MAX_DEADLINE_FACTOR;
use crate::replica::prelude::*;

/// The greetings that a replica has received in this boot, and the timer of its own.
#[derive(Clone, Debug, Default)]
pub(crate) struct Greetings {
    latest: BTreeMap<NodeId, ReceivedHello>,
    /// The highest machine version of each peer that has advertised one in its current boot.
    machine_versions: BTreeMap<NodeId, MachineVersion>,
    /// See [`Control::FirstMachineVersion`].
    first_versions: BTreeMap<NodeId, MachineVersion>,
    /// When to greet the peers that have not answered.
    due: Option<Mono>,
    /// The number of times that the timer has expired in this era.
    attempts: u32,
}

/// A peer's latest greeting.
#[derive(Clone, Hash, Debug)]
pub(crate) struct ReceivedHello {
    pub hello: Hello,
    pub at: Mono,
}

/// Excludes the timer, which only retransmits greetings.
impl Hash for Greetings {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.latest.hash(hasher);
        self.machine_versions.iter().for_each(|it| it.hash(hasher));
        self.first_versions.iter().for_each(|it| it.hash(hasher));
    }
}

impl Greetings {
    /// The latest greeting from the current boot of the replica at `node`.
    pub fn of(&self, node: NodeId) -> Option<&ReceivedHello> {
        self.latest.get(&node)
    }

    pub fn record(&mut self, peer: NodeId, hello: Hello, at: Mono) {
        self.latest.insert(peer, ReceivedHello { hello, at });
    }

    pub fn forget(&mut self, peer: NodeId) {
        self.latest.remove(&peer);
        self.machine_versions.remove(&peer);
        self.first_versions.remove(&peer);
    }

    pub fn record_first(&mut self, peer: NodeId, first: MachineVersion) {
        self.first_versions.insert(peer, first);
    }

    pub fn first_machine_version(&self, peer: NodeId) -> MachineVersion {
        *self
            .first_versions
            .get(&peer)
            .unwrap_or(&MachineVersion::FIRST)
    }

    pub fn record_machine(&mut self, peer: NodeId, newest: MachineVersion) {
        self.machine_versions.insert(peer, newest);
    }

    pub fn max_machine_version(&self, peer: NodeId) -> MachineVersion {
        *self
            .machine_versions
            .get(&peer)
            .unwrap_or(&MachineVersion::FIRST)
    }

    pub const fn due(&self) -> Option<Mono> {
        self.due
    }

    /// Starts a round of greetings at the next deadline.
    pub fn greet_soon(&mut self, now: Mono, eras: &Eras, core: &Core<impl Probe>) {
        self.attempts = 0;
        let has_news = core.members.standing() != Standing::Joining && !eras.is_dismissed();
        let has_news =
            has_news && (core.options.greets_at_boot || core.members.era() > Era::FOUNDING);
        let has_peers = !core.members.contacts().is_empty();
        self.due = (core.options.has_controls() && has_news && has_peers).then_some(now);
    }

    /// Returns the current and previous members that have not answered, if the timer has expired.
    pub fn take_due(&mut self, now: Mono, eras: &Eras, core: &mut Core<impl Probe>) -> NodeSet {
        let mut peers = NodeSet::default();
        if self.due.take_if(|due| *due <= now).is_none() || eras.is_dismissed() {
            return peers;
        }
        let attempts = self.attempts;
        self.attempts = attempts.saturating_add(1);
        let longest = core.config.longest_timeout().times(MAX_DEADLINE_FACTOR);
        let doubled = core.config.retransmit.times(1 << (attempts / 2).min(8));
        for peer in core.members.contacts().ascending() {
            if self.needs_answer_from(peer, eras, core) {
                peers.insert(peer);
                let repeats = core.flip(Bug::DecidedStopsignNotResent, true, false);
                self.due = repeats.then_some(now + doubled.min(longest));
            }
        }
        peers
    }

    /// Whether `peer` may be in an earlier era, or can tell this replica that its era has a leader.
    ///
    /// An answer from this era is not final: a power loss or corruption can take the change from the
    /// peer, and a joining member then knows nobody to ask.
    fn needs_answer_from(&self, peer: NodeId, eras: &Eras, core: &Core<impl Probe>) -> bool {
        let is_member = core.members.peer_set().contains(peer);
        self.of(peer).is_none_or(|ReceivedHello { hello, .. }| {
            let is_behind = hello.era < core.members.era() && (is_member || !hello.is_removed);
            is_behind || (is_member && !eras.is_established(core))
        })
    }

    pub fn hello_for(
        &self,
        node: NodeId,
        is_healthy: bool,
        wants_reply: bool,
        eras: &Eras,
        core: &Core<impl Probe>,
    ) -> Hello {
        let generation = self.of(node).map(|last| last.hello.generation);
        let is_unneeded = |&generation: &_| {
            let member = MemberId { node, generation };
            eras.is_established(core) && core.members.current().is_retired(member)
        };
        Hello {
            generation: core.members.me().generation,
            versions: ClusterVersion::FIRST..=core.options.max_version,
            era: core.members.era(),
            established: eras.established(),
            chosen_below: core.chosen_below(),
            is_healthy,
            is_removed: eras.is_dismissed(),
            dismisses: generation.filter(is_unneeded),
            wants_reply,
        }
    }
}
