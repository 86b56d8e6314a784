//! Divergence detection: replicas compare their state digests whenever a snapshot is due.
//!
//! A replica that takes a digest sends it to all peers. A peer that has yet to reach that applied
//! index takes its own digest there. Snapshots can be due at different indexes, so the leader may
//! have passed the index. It then names one that no replica has passed: its next free slot.
//!
//! A replica halts if a quorum has another digest, or if no digest can reach a quorum. While the
//! silent voters could decide either way, it refuses clients, and keeps asking those voters.

use super::Replica;
use super::digest_rounds::{Verdict, verdict};
use crate::bugs::Bug;
use crate::contract;
use crate::control::Control;
use crate::effects::{Destination, Effects};
use crate::event::Event;
use crate::ids::{NodeId, Slot};
use crate::io::Halt;
use crate::notification::Notification;
use crate::probe::Probe;
use crate::status::HaltCause;
use crate::streaming::StreamingStateMachine;
use crate::time::{Mono, Now};

/// How often a replica asks silent voters for their digest, unless its state is disputed.
const MAX_RETRIES: u32 = 3;

impl<M: StreamingStateMachine, P: Probe> Replica<M, P, M::Checkpoint> {
    /// Starts a comparison of the state digests at this replica's applied index.
    pub fn compare_digests(&mut self, now: Now, fx: &mut Effects) {
        self.take_digest(now.mono, fx);
    }

    /// Injects a fault. See [`Node::corrupt_state`](crate::node::Node::corrupt_state).
    pub fn corrupt_state(&mut self, corrupt: impl FnOnce(&mut M)) {
        corrupt(self.executor.machine_mut());
    }

    /// Takes a digest after the slot that was just applied, if a snapshot is due or a peer has asked.
    #[inline]
    pub(super) fn take_digest_if_due(&mut self, now: Mono, is_due: bool, fx: &mut Effects) {
        if is_due || self.executor.applied_below() >= self.digests.next {
            self.take_due_digest(now, is_due, fx);
        }
    }

    #[cold]
    fn take_due_digest(&mut self, now: Mono, is_due: bool, fx: &mut Effects) {
        let applied = self.executor.applied_below();
        // An installed snapshot may have skipped the index that a peer asked for.
        if is_due || self.digests.rounds.contains_key(&applied) {
            self.take_digest(now, fx);
        }
        self.digests.trim(self.config.node, applied);
    }

    fn takes_digests(&self) -> bool {
        self.options.compares_digests && self.options.has_controls() && self.members.is_member()
    }

    /// Records the digest of the applied state and sends it to all peers, unless that has been done.
    fn take_digest(&mut self, now: Mono, fx: &mut Effects) {
        let (me, below) = (self.config.node, self.executor.applied_below());
        let is_new = below > Slot(0) && self.digests.get(below, me).is_none();
        // A halting replica may have skipped commands.
        if is_new && self.takes_digests() && fx.halt.is_none() {
            self.record_own_digest(now, below, fx);
        }
    }

    fn record_own_digest(&mut self, now: Mono, below: Slot, fx: &mut Effects) {
        let (me, applied) = (self.config.node, self.executor.applied_below());
        contract!(
            self.probe,
            DigestMatchesItsIndex,
            below == applied,
            "the digest for applied index {below} is taken at applied index {applied}"
        );
        let own = self.executor.digest();
        let round = self.digests.rounds.entry(below).or_default();
        round.insert(me, own);
        let differing = round.iter().filter(|(_, digest)| **digest != own);
        for peer in differing.map(|(peer, _)| *peer).collect::<Vec<_>>() {
            self.notify(Notification::DigestMismatch { peer, below });
        }
        self.digests.trim(me, applied);
        self.send_digest(Destination::Peers, below, false);
        self.retry_digest_later(now, 0);
        self.judge_digests(now, below, fx);
    }

    fn send_digest(&mut self, to: Destination, below: Slot, wants_reply: bool) {
        let digest = Control::Digest {
            below,
            digest: self.digests.get(below, self.config.node),
            wants_reply,
        };
        self.send_control(to, digest);
    }

    /// Handles a peer's digest at the applied index `below`, or its request to take one there.
    pub(super) fn on_digest(
        &mut self,
        now: Mono,
        from: NodeId,
        (below, digest): (Slot, Option<u64>),
        wants_reply: bool,
        fx: &mut Effects,
    ) {
        if !self.takes_digests() || !self.members.peer_set().contains(from) {
            return;
        }
        let (me, applied) = (self.config.node, self.executor.applied_below());
        let own = self.digests.get(below, me);
        let is_missed = own.is_none() && below < applied;
        if self.flip(Bug::DigestOfLaterState, false, is_missed) {
            self.record_own_digest(now, below, fx);
        } else if is_missed && wants_reply && self.elector.leads().is_none() {
            // The sender has waited in vain. A later digest starts another round.
            return self.take_digest(now, fx);
        } else if is_missed {
            return self.schedule_common_digest(now, fx);
        }
        let round = self.digests.rounds.entry(below).or_default();
        let is_new = digest.is_some_and(|digest| round.insert(from, digest) != Some(digest));
        self.digests.trim(me, applied);
        if own.is_some() && wants_reply {
            self.send_digest(Destination::One(from), below, false);
        }
        if own.is_some() && is_new && own != digest {
            self.notify(Notification::DigestMismatch { peer: from, below });
        }
        if own.is_none() && below == applied {
            self.take_digest(now, fx);
        } else {
            self.judge_digests(now, below, fx);
        }
    }

    /// Asks all replicas for a digest at this leader's next free slot, unless a round is pending.
    fn schedule_common_digest(&mut self, now: Mono, fx: &mut Effects) {
        let applied = self.executor.applied_below();
        let Some(next) = self.proposer.next() else {
            return;
        };
        if self.digests.next <= next || !self.flip(Bug::DigestsNeedEqualSnapshots, true, false) {
            return;
        }
        if next == applied {
            return self.take_digest(now, fx);
        }
        self.digests.rounds.entry(next).or_default();
        self.digests.trim(self.config.node, applied);
        self.send_digest(Destination::Peers, next, false);
    }

    /// Acts on the digests at `below`, if they include this replica's and no later round has
    /// verified its state.
    fn judge_digests(&mut self, now: Mono, below: Slot, fx: &mut Effects) {
        let own = self.digests.get(below, self.config.node);
        let Some(own) = own.filter(|_| self.digests.verified < Some(below)) else {
            return;
        };
        let voters = self.members.current().voter_nodes();
        let round = &self.digests.rounds[&below];
        let cause = match verdict(round, own, voters, self.members.quorum()) {
            Verdict::Open => return,
            Verdict::Verified => return self.on_digest_verified(below),
            Verdict::Disputed if !self.flip(Bug::FirstMismatchHalts, false, true) => {
                if !self.digests.is_disputed() {
                    self.probe.event(|| Event::StateDisputed(below));
                }
                self.digests.disputed = self.digests.disputed.max(Some(below));
                return self.retry_digest_later(now, 0);
            }
            Verdict::Disputed => HaltCause::NoAgreedState {
                below,
                own,
                others: voters.without(self.config.node),
            },
            Verdict::Split(others) => HaltCause::NoAgreedState { below, own, others },
            Verdict::Outvoted(quorum, agreed) => HaltCause::Diverged {
                below,
                own,
                agreed,
                quorum,
            },
        };
        self.halt_cause = Some(cause);
        fx.halt = Some(Halt::TwoValuesChosen(Slot(below.0.saturating_sub(1))));
    }

    fn on_digest_verified(&mut self, below: Slot) {
        self.statistics.0.digests_verified += 1;
        self.probe.event(|| Event::StateVerified(below));
        self.digests.verified = Some(below);
        self.digests.disputed.take_if(|disputed| *disputed <= below);
    }

    /// Starts the retransmission timer, unless it is running.
    fn retry_digest_later(&mut self, now: Mono, retries: u32) {
        let running = self.digests.retry.map(|(at, _)| at);
        let at = running.unwrap_or(now + self.config.election_max);
        self.digests.retry = Some((at, retries));
        self.schedule_upkeep(at);
    }

    /// Asks the silent voters for their digests of the latest round, unless a quorum has verified it.
    pub(super) fn retransmit_digest_if_due(&mut self, now: Mono, fx: &mut Effects) {
        let retries = match self.digests.retry {
            Some((at, retries)) if at <= now => retries,
            Some((at, _)) => return self.schedule_upkeep(at),
            None => return,
        };
        self.digests.retry = None;
        // The silent voters may have restarted or installed a snapshot since the disputed index.
        if self.digests.is_disputed() {
            self.take_digest(now, fx);
        }
        let me = self.config.node;
        let mut rounds = self.digests.rounds.iter().rev();
        let latest = rounds.find(|(_, round)| round.contains_key(&me));
        let is_open = |(below, _): &(&Slot, _)| self.digests.verified < Some(**below);
        let Some((&below, round)) = latest.filter(is_open) else {
            return;
        };
        let voters = self.members.current().voter_nodes().ascending();
        let silent: Vec<NodeId> = voters.filter(|it| !round.contains_key(it)).collect();
        for voter in silent {
            self.send_digest(Destination::One(voter), below, true);
        }
        if retries + 1 < MAX_RETRIES || self.digests.is_disputed() {
            self.retry_digest_later(now, retries.saturating_add(1));
        }
        // A membership change may have made the reported digests decisive.
        self.judge_digests(now, below, fx);
    }

    /// Asserts that a replica that refuses clients because of a dispute works on settling it.
    pub(super) fn assert_digest_invariants(&self) {
        let Some(disputed) = self.digests.disputed else {
            return;
        };
        contract!(
            self.probe,
            DisputedDigestIsRetried,
            self.digests.retry.is_some() && self.upkeep_at.is_some(),
            "the state at applied index {disputed} is disputed, but no timer asks the voters again"
        );
    }
}
