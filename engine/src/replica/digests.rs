//! Divergence detection: replicas compare their state digests whenever a snapshot is due.
//!
//! A replica that takes a digest sends it to all peers. A peer that has yet to reach that applied
//! index takes its own digest there. Snapshots can be due at different indexes, so the leader may
//! have passed the index. It then names one that no replica has passed: its next free slot.
//!
//! A replica halts if a quorum has another digest, or if no digest can reach a quorum. While the
//! silent voters could decide either way, it refuses clients, and keeps asking those voters. If it
//! leads, it resigns after a while, because its peers may reach the voters that it cannot.

mod verdict;

use std::collections::BTreeMap;

use super::prelude::*;
use synod_assert::{Limit, limit};
use verdict::{Round, Verdict, verdict};

/// How often a replica asks silent voters for their digest, unless its state is disputed.
const MAX_RETRIES: Limit<u32> = limit!("digest-retries", 3, 1..=2);

/// The number of maximum election timeouts for which a leader with a disputed state stays in office.
/// Fixed: short runs reach it.
const DISPUTE_TIMEOUTS: u64 = 3;

/// The number of rounds that are kept at or below the applied index, and separately above it.
const KEPT_ROUNDS: Limit<usize> = limit!("digest-rounds", 8, 1..=4);

/// The recent comparisons of a replica.
#[derive(Clone, Hash, Debug)]
pub(crate) struct Digests {
    rounds: BTreeMap<Slot, Round>,
    /// The lowest index of a round that this replica has yet to reach, or [`Slot::MAX`].
    next: Slot,
    /// The latest index at which a quorum had this replica's digest.
    verified: Option<Slot>,
    /// An index above `verified` at which a voter had another digest.
    disputed: Option<Slot>,
    /// When the dispute began, or this replica last resigned because of it.
    disputed_since: Mono,
    /// When to ask the silent voters again, and how often that has been done for the latest round.
    retry: Option<(Mono, u32)>,
}

impl Default for Digests {
    fn default() -> Self {
        Self {
            rounds: BTreeMap::new(),
            next: Slot::MAX,
            verified: None,
            disputed: None,
            disputed_since: Mono::default(),
            retry: None,
        }
    }
}

impl Digests {
    pub const fn verified(&self) -> Option<Slot> {
        self.verified
    }

    pub const fn disputed(&self) -> Option<Slot> {
        self.disputed
    }

    #[inline]
    pub const fn is_disputed(&self) -> bool {
        self.disputed.is_some()
    }

    /// The digest of `node` at the applied index `below`.
    fn get(&self, below: Slot, node: NodeId) -> Option<u64> {
        self.rounds.get(&below)?.get(&node).copied()
    }

    /// Drops the rounds that replica `me` has passed without a digest, and all but those nearest to
    /// its applied index.
    fn trim(&mut self, me: NodeId, applied: Slot) {
        self.rounds
            .retain(|below, round| *below >= applied || round.contains_key(&me));
        while KEPT_ROUNDS.is_exceeded_by(self.rounds.range(..=applied).count()) {
            self.rounds.pop_first();
        }
        while KEPT_ROUNDS.is_exceeded_by(self.rounds.range(applied.next()..).count()) {
            self.rounds.pop_last();
        }
        let ahead = self.rounds.range(applied.next()..).next();
        self.next = ahead.map_or(Slot::MAX, |(below, _)| *below);
    }

    /// Takes a digest after the slot that was just applied, if a snapshot is due or a peer has asked.
    #[inline]
    pub fn on_applied(
        &mut self,
        now: Mono,
        is_due: bool,
        executor: &Executor<impl StreamingStateMachine>,
        core: &mut Core<impl Probe>,
        fx: &mut Effects,
    ) {
        if is_due || executor.applied_below() >= self.next {
            let applied = executor.applied_below();
            // An installed snapshot may have skipped the index that a peer asked for.
            if is_due || self.rounds.contains_key(&applied) {
                self.take(now, executor, core, fx);
            }
            self.trim(core.config.node, applied);
        }
    }

    /// Records the digest of the applied state and sends it to all peers, unless that has been done.
    #[cold]
    pub fn take(
        &mut self,
        now: Mono,
        executor: &Executor<impl StreamingStateMachine>,
        core: &mut Core<impl Probe>,
        fx: &mut Effects,
    ) {
        let (me, below) = (core.config.node, executor.applied_below());
        let is_new = below > Slot(0) && self.get(below, me).is_none();
        // A halting replica may have skipped commands.
        if is_new && takes_digests(core) && fx.halt.is_none() {
            self.record_own(now, below, executor, core, fx);
        }
    }

    fn record_own(
        &mut self,
        now: Mono,
        below: Slot,
        executor: &Executor<impl StreamingStateMachine>,
        core: &mut Core<impl Probe>,
        fx: &mut Effects,
    ) {
        let (me, applied) = (core.config.node, executor.applied_below());
        contract!(
            core.probe,
            DigestMatchesItsIndex,
            below == applied,
            "the digest for applied index {below} is taken at applied index {applied}"
        );
        let own = executor.digest();
        if let Some(error) = executor.machine().io_error() {
            return core.halt_for_machine(error, fx);
        }
        let round = self.rounds.entry(below).or_default();
        round.insert(me, own);
        let differing = round.iter().filter(|(_, digest)| **digest != own);
        for peer in differing.map(|(peer, _)| *peer).collect::<Vec<_>>() {
            core.notify(Notification::DigestMismatch { peer, below });
        }
        self.trim(me, applied);
        self.send(Destination::Peers, below, false, core);
        self.retry_later(now, 0, core);
        self.judge(now, below, core, fx);
    }

    fn send(&self, to: Destination, below: Slot, wants_reply: bool, core: &mut Core<impl Probe>) {
        let digest = Control::Digest {
            below,
            digest: self.get(below, core.config.node),
            wants_reply,
        };
        core.send_control(to, digest);
    }

    /// Handles a peer's digest at the applied index `below`, or its request to take one there.
    pub fn on_digest(
        &mut self,
        now: Mono,
        (from, below, digest, wants_reply): (NodeId, Slot, Option<u64>, bool),
        executor: &Executor<impl StreamingStateMachine>,
        core: &mut Core<impl Probe>,
        fx: &mut Effects,
    ) {
        if !takes_digests(core) || !core.members.peer_set().contains(from) {
            return;
        }
        let (me, applied) = (core.config.node, executor.applied_below());
        let own = self.get(below, me);
        let is_missed = own.is_none() && below < applied;
        if core.flip(Bug::DigestOfLaterState, false, is_missed) {
            self.record_own(now, below, executor, core, fx);
        } else if is_missed && wants_reply && core.leads().is_none() {
            // The sender has waited in vain. A later digest starts another round.
            return self.take(now, executor, core, fx);
        } else if is_missed {
            // Ask for a digest at this leader's next free slot, unless a round is pending.
            let Some(next) = core.proposer.next().filter(|next| *next < self.next) else {
                return;
            };
            return_if!(!core.flip(Bug::DigestsNeedEqualSnapshots, true, false));
            if next == applied {
                return self.take(now, executor, core, fx);
            }
            self.rounds.entry(next).or_default();
            self.trim(me, applied);
            return self.send(Destination::Peers, next, false, core);
        }
        let round = self.rounds.entry(below).or_default();
        let is_new = digest.is_some_and(|digest| round.insert(from, digest) != Some(digest));
        self.trim(me, applied);
        if own.is_some() && wants_reply {
            self.send(Destination::One(from), below, false, core);
        }
        if own.is_some() && is_new && own != digest {
            core.notify(Notification::DigestMismatch { peer: from, below });
        }
        if own.is_none() && below == applied {
            self.take(now, executor, core, fx);
        } else {
            self.judge(now, below, core, fx);
        }
    }

    /// Acts on the digests at `below`, if they include this replica's and no later round has
    /// verified its state.
    fn judge(&mut self, now: Mono, below: Slot, core: &mut Core<impl Probe>, fx: &mut Effects) {
        let own = self.get(below, core.config.node);
        let Some(own) = own.filter(|_| self.verified < Some(below)) else {
            return;
        };
        let voters = core.members.current().voter_nodes();
        let round = &self.rounds[&below];
        let cause = match verdict(round, own, voters, core.members.quorum()) {
            Verdict::Open => return,
            Verdict::Verified => return self.on_verified(below, core),
            Verdict::Disputed if !core.flip(Bug::FirstMismatchHalts, false, true) => {
                if !self.is_disputed() {
                    core.probe.fact(|| Fact::StateDisputed(below));
                    self.disputed_since = now;
                }
                self.disputed = self.disputed.max(Some(below));
                return self.retry_later(now, 0, core);
            }
            Verdict::Disputed => HaltCause::NoAgreedState {
                below,
                own,
                others: voters.without(core.config.node),
            },
            Verdict::Split(others) => HaltCause::NoAgreedState { below, own, others },
            Verdict::Outvoted(quorum, agreed) => HaltCause::Diverged {
                below,
                own,
                agreed,
                quorum,
            },
        };
        let last = Slot(below.0.saturating_sub(1));
        core.halt(Halt::TwoValuesChosen(last), cause, fx);
    }

    fn on_verified(&mut self, below: Slot, core: &mut Core<impl Probe>) {
        core.statistics.0.digests_verified += 1;
        core.probe.fact(|| Fact::StateVerified(below));
        self.verified = Some(below);
        self.disputed.take_if(|disputed| *disputed <= below);
    }

    /// Starts the retransmission timer, unless it is running.
    fn retry_later(&mut self, now: Mono, retries: u32, core: &mut Core<impl Probe>) {
        let running = self.retry.map(|(at, _)| at);
        let at = running.unwrap_or(now + core.config.election_max);
        self.retry = Some((at, retries));
        core.schedule_upkeep(at);
    }

    /// Asks the silent voters for their digests of the latest round, unless a quorum has verified it.
    pub fn retransmit_if_due(
        &mut self,
        now: Mono,
        executor: &Executor<impl StreamingStateMachine>,
        core: &mut Core<impl Probe>,
        fx: &mut Effects,
    ) {
        let retries = match self.retry {
            Some((at, retries)) if at <= now => retries,
            Some((at, _)) => return core.schedule_upkeep(at),
            None => return,
        };
        self.retry = None;
        // The silent voters may have restarted or installed a snapshot since the disputed index.
        if self.is_disputed() {
            self.take(now, executor, core, fx);
        }
        let me = core.config.node;
        let mut rounds = self.rounds.iter().rev();
        let latest = rounds.find(|(_, round)| round.contains_key(&me));
        let is_open = |(below, _): &(&Slot, _)| self.verified < Some(**below);
        let Some((&below, round)) = latest.filter(is_open) else {
            return;
        };
        let voters = core.members.current().voter_nodes().ascending();
        let silent: Vec<NodeId> = voters.filter(|it| !round.contains_key(it)).collect();
        for voter in silent {
            self.send(Destination::One(voter), below, true, core);
        }
        if !MAX_RETRIES.is_reached_by(retries + 1) || self.is_disputed() {
            self.retry_later(now, retries.saturating_add(1), core);
        }
        // A membership change may have made the reported digests decisive.
        self.judge(now, below, core, fx);
    }

    /// Returns whether this replica must resign now, because it has led for too long without serving.
    pub fn forces_resignation(&mut self, now: Mono, core: &Core<impl Probe>) -> bool {
        let limit = core.config.election_max.times(DISPUTE_TIMEOUTS);
        let is_due =
            self.is_disputed() && core.leads().is_some() && now - self.disputed_since >= limit;
        if is_due {
            self.disputed_since = now;
        }
        is_due
    }

    /// Asserts that a replica that refuses clients because of a dispute works on settling it.
    pub fn assert_invariants(&self, core: &Core<impl Probe>) {
        let Some(disputed) = self.disputed else {
            return;
        };
        contract!(
            core.probe,
            DisputedDigestIsRetried,
            self.retry.is_some() && core.upkeep_at.is_some(),
            "the state at applied index {disputed} is disputed, but no timer asks the voters again"
        );
    }
}

fn takes_digests(core: &Core<impl Probe>) -> bool {
    core.options.compares_digests && core.options.has_controls() && core.members.is_member()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_rounds_near_the_applied_index_are_kept() {
        let mut digests = Digests::default();
        for below in 1..100 {
            let node = NodeId(u8::from(below == 49));
            digests.rounds.insert(Slot(below), [(node, 7)].into());
        }
        digests.trim(NodeId(0), Slot(50));
        let kept: Vec<u64> = digests.rounds.keys().map(|below| below.0).collect();
        let expected: Vec<u64> = (42..=58).filter(|below| *below != 49).collect();
        assert_eq!((kept, digests.next), (expected, Slot(51)));
    }
}
