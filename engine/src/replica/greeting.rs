//! Greetings: replicas exchange [`Hello`] messages at boot and in each new era.
//!
//! A greeting advertises versions, makes new members fetch the state, and tells removed members
//! that they may stop. It is retransmitted until the peer answers from the same era and that era
//! has a leader, so a change that one running replica has applied reaches all the others.

use std::collections::BTreeMap;
use std::hash::{Hash, Hasher};

use super::Replica;
use super::invariants::MAX_DEADLINE_FACTOR;
use crate::bugs::Bug;
use crate::control::{Control, Hello};
use crate::effects::{Destination, Effects};
use crate::ids::{Era, NodeId};
use crate::membership::{ClusterVersion, MemberId, Standing};
use crate::probe::Probe;
use crate::streaming::StreamingStateMachine;
use crate::time::{Mono, Span};

/// The greetings that a replica has received in this boot, and the timer of its own.
#[derive(Clone, Debug, Default)]
pub(super) struct Greetings {
    latest: BTreeMap<NodeId, ReceivedHello>,
    /// When to greet the peers that have not answered.
    pub(super) due: Option<Mono>,
    /// The number of times that the timer has expired in this era.
    attempts: u32,
}

/// A peer's latest greeting.
#[derive(Clone, Hash, Debug)]
pub(super) struct ReceivedHello {
    pub(super) hello: Hello,
    pub(super) at: Mono,
}

/// Excludes the timer, which only retransmits greetings.
impl Hash for Greetings {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.latest.hash(hasher);
    }
}

impl Greetings {
    /// The latest greeting from the current boot of the replica at `node`.
    pub(super) fn of(&self, node: NodeId) -> Option<&ReceivedHello> {
        self.latest.get(&node)
    }
}

impl<M: StreamingStateMachine, P: Probe> Replica<M, P, M::Checkpoint> {
    /// Starts a round of greetings at the next deadline.
    pub(super) fn greet_soon(&mut self, now: Mono) {
        self.greetings.attempts = 0;
        let has_news = self.members.standing != Standing::Joining && !self.eras.is_dismissed;
        let has_news =
            has_news && (self.options.greets_at_boot || self.members.era() > Era::FOUNDING);
        let has_peers = !self.members.contacts().is_empty();
        self.greetings.due = (self.options.has_controls() && has_news && has_peers).then_some(now);
    }

    /// Forgets the greeting of a peer that has restarted, possibly with another version.
    pub(crate) fn on_peer_restart(&mut self, peer: NodeId) {
        self.greetings.latest.remove(&peer);
        self.forget_profile(peer);
    }

    /// Greets the current and previous members that have not answered, if the timer has expired.
    pub(super) fn greet_if_due(&mut self, now: Mono) {
        if self.greetings.due.take_if(|due| *due <= now).is_none() || self.eras.is_dismissed {
            return;
        }
        let attempts = self.greetings.attempts;
        self.greetings.attempts = attempts.saturating_add(1);
        let longest = self.config.longest_timeout().0;
        let doubled = self
            .config
            .retransmit
            .0
            .saturating_mul(1 << (attempts / 2).min(8));
        let timeout = Span(doubled.min(longest.saturating_mul(MAX_DEADLINE_FACTOR)));
        for peer in self.members.contacts().ascending() {
            if self.needs_answer_from(peer) {
                self.greet(peer);
                let repeats = self.flip(Bug::DecidedStopsignNotResent, true, false);
                self.greetings.due = repeats.then_some(now + timeout);
            }
        }
    }

    /// Whether `peer` may be in an earlier era, or can tell this replica that its era has a leader.
    ///
    /// An answer from this era is not final: a power loss or corruption can take the change from the
    /// peer, and a joining member then knows nobody to ask.
    fn needs_answer_from(&self, peer: NodeId) -> bool {
        let is_member = self.members.peer_set().contains(peer);
        self.greetings
            .of(peer)
            .is_none_or(|ReceivedHello { hello, .. }| {
                let is_behind = hello.era < self.members.era() && (is_member || !hello.is_removed);
                is_behind || (is_member && !self.is_established())
            })
    }

    /// Sends a greeting that `peer` should answer.
    pub(super) fn greet(&mut self, peer: NodeId) {
        let hello = self.hello_for(peer);
        self.send_control(Destination::One(peer), Control::Hello(hello));
    }

    fn hello_for(&self, peer: NodeId) -> Hello {
        let generation = self.greetings.of(peer).map(|last| last.hello.generation);
        let is_unneeded = |generation: &_| {
            let member = MemberId {
                node: peer,
                generation: *generation,
            };
            self.is_established() && self.members.current().is_retired(member)
        };
        Hello {
            generation: self.members.me().generation,
            versions: ClusterVersion::FIRST..=self.options.max_version,
            era: self.members.era(),
            established: self.eras.established,
            chosen_below: self.learner.chosen_below(),
            is_healthy: self.repair.is_none() && !self.is_low_on_space(),
            is_removed: self.eras.is_dismissed,
            dismisses: generation.filter(is_unneeded),
            wants_reply: true,
        }
    }

    pub(super) fn on_hello(&mut self, now: Mono, from: NodeId, hello: Hello, fx: &mut Effects) {
        let Hello {
            era,
            chosen_below,
            wants_reply,
            ..
        } = hello;
        if hello.dismisses == Some(self.members.me().generation) {
            self.dismiss(now, fx);
        }
        self.on_established(now, hello.established, fx);
        // A peer greets unasked when it has booted, or has disk space again.
        if wants_reply && hello.is_healthy && self.members.peer_set().contains(from) {
            self.proposer.end_backoff(now);
        }
        let received = ReceivedHello { hello, at: now };
        self.greetings.latest.insert(from, received);
        // Within its own era, a member learns the commit index from the leader.
        if era > self.members.era() || self.members.standing == Standing::Joining {
            self.catch_up_to_peer(now, from, era, chosen_below, fx);
        }
        if wants_reply {
            let reply = Hello {
                wants_reply: false,
                ..self.hello_for(from)
            };
            self.send_control(Destination::One(from), Control::Hello(reply));
        }
        self.advance_change(now, fx);
    }

    /// Tells a peer that has used a ballot of an earlier era that the era has ended.
    #[cold]
    pub(super) fn on_stale_peer(&mut self, peer: NodeId, fx: &mut Effects) {
        self.greet(peer);
        // Release 0.1.0 drops greetings. It catches up instead, and then halts with a clear reason.
        if self.greetings.of(peer).is_none() {
            self.send_chosen(peer, self.learner.chosen_below(), fx);
        }
    }
}
