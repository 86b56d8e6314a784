//! The names that items had in release 0.1.0.
//!
//! Released programs use these names, so an entry is never removed. Each `in_*` module is re-exported by
//! the module that it is named after.

pub mod in_root {
    pub mod dice {
        pub use crate::rng::TimeoutRng as Dice;
    }
}

pub mod in_bugs {
    pub use crate::bugs::BugDescription as Card;
}

pub mod in_effects {
    pub use crate::effects::{Destination as To, LogRewrite as Rewritten};
}

pub mod in_ids {
    pub use crate::ids::CommandPosition as Place;
}

pub mod in_key_value {
    pub use crate::key_value::OperationResult as Returned;
}

pub mod in_node {
    pub use crate::node::DropCounts as Drops;
}

pub mod in_probe {
    pub use crate::probe::{BugInjector as BugsOnly, FullProbe as Full};
}

pub mod in_roles {
    pub mod librarian {
        pub use crate::roles::chosen_log::ChosenLog as Librarian;
    }
}

pub mod in_roles_acceptor {
    pub use crate::roles::acceptor::{AcceptDecision as Verdict, AcceptedValue as Cast};
}

pub mod in_roles_elector {
    pub use crate::roles::elector::{ElectionAction as Urge, ElectionState as Stand};
}

pub mod in_roles_executor {
    pub use crate::roles::executor::CommandOutcome as Ending;
    pub mod saved {
        pub use crate::roles::executor::snapshot_format::FrozenState as Frozen;
    }
}

pub mod in_roles_proposer {
    pub use crate::roles::proposer::{
        MAX_WINDOW_SPAN as REACH_MAX, Phase1State as Recovery, Phase2State as Lead,
        PromisePage as Page, PromiseProgress as Progress, QueuedCommand as Queued,
    };
}

pub mod in_slots {
    pub use crate::slots::SlotVec as Slots;
}

pub mod in_snapshot {
    pub use crate::snapshot::{SnapshotChunk as Part, SnapshotId as Name};
}

pub mod in_sorted {
    pub use crate::sorted::SortedDeque as Sorted;
}

impl<T: Clone> crate::slots::SlotVec<T> {
    #[doc(hidden)]
    #[inline]
    pub fn forget_below(&mut self, slot: crate::ids::Slot) {
        Self::remove_below(self, slot)
    }
}

impl crate::bugs::Bug {
    #[doc(hidden)]
    #[inline]
    pub const fn card(self) -> crate::bugs::BugDescription {
        Self::description(self)
    }
}

impl<B> crate::probe::FullProbe<B> {
    #[doc(hidden)]
    #[inline]
    pub const fn beside(bugs: B) -> Self {
        Self::with_bugs(bugs)
    }

    #[doc(hidden)]
    #[inline]
    pub const fn lenient(self) -> Self {
        Self::skip_assertions(self)
    }
}

impl crate::probe::FullProbe {
    #[doc(hidden)]
    #[inline]
    pub const fn without_contracts(bug: Option<crate::bugs::Bug>) -> Self {
        Self::without_assertions(bug)
    }
}

impl crate::outbox::Outbox {
    #[doc(hidden)]
    #[inline]
    pub fn holds(&self, backlog: usize) -> bool {
        Self::has_backlog_of(self, backlog)
    }

    #[doc(hidden)]
    #[inline]
    pub const fn owed(&self) -> u64 {
        Self::unsynced_records(self)
    }

    #[doc(hidden)]
    #[inline]
    pub fn owed_for(&mut self, now: crate::time::Mono, more: bool) -> crate::time::Span {
        Self::stall_duration(self, now, more)
    }

    #[doc(hidden)]
    #[inline]
    pub fn cast_meanwhile(&self) -> impl Iterator<Item = crate::ids::Slot> {
        Self::accepted_during_stall(self)
    }

    #[doc(hidden)]
    #[inline]
    pub fn has_promise(&self, ballot: crate::ids::Ballot) -> bool {
        Self::is_promise_durable(self, ballot)
    }

    #[doc(hidden)]
    #[inline]
    pub fn has_record(&self, lsn: crate::ids::Lsn) -> bool {
        Self::is_record_durable(self, lsn)
    }
}

impl crate::outbox::Outbox {
    #[doc(hidden)]
    #[inline]
    pub fn is_untouched(&self) -> bool {
        Self::has_appended_nothing(self)
    }
}

impl<M: crate::state_machine::StateMachine, P> crate::replica::Replica<M, P> {
    #[doc(hidden)]
    #[inline]
    pub fn is_credible(&self, from: crate::ids::NodeId, message: &crate::message::Message) -> bool {
        Self::is_valid_message(self, from, message)
    }
}

impl<M: crate::state_machine::StateMachine, P: crate::probe::Probe> crate::replica::Replica<M, P> {
    #[doc(hidden)]
    #[inline]
    pub fn holds_together(&self) {
        Self::assert_invariants(self)
    }

    #[doc(hidden)]
    #[inline]
    pub fn wakes_in_time(&self, now: crate::time::Mono) {
        Self::assert_deadlines_bounded(self, now)
    }
}

impl<M: crate::state_machine::StateMachine, P: crate::probe::Probe> crate::replica::Replica<M, P> {
    #[doc(hidden)]
    #[inline]
    pub const fn stand(&self) -> crate::roles::elector::ElectionState {
        Self::election_state(self)
    }
}

impl crate::roles::acceptor::Acceptor {
    #[doc(hidden)]
    #[inline]
    pub fn cast<P: crate::probe::Probe>(
        &mut self,
        ballot: crate::ids::Ballot,
        slot: crate::ids::Slot,
        value: crate::command::Value,
        lsn: crate::ids::Lsn,
        probe: &mut P,
    ) {
        Self::store_accept(self, ballot, slot, value, lsn, probe)
    }

    #[doc(hidden)]
    #[inline]
    pub fn vote(&self, slot: crate::ids::Slot) -> Option<&crate::roles::acceptor::AcceptedValue> {
        Self::accepted(self, slot)
    }

    #[doc(hidden)]
    #[inline]
    pub fn first_vote(&self) -> Option<crate::ids::Slot> {
        Self::first_accepted_slot(self)
    }

    #[doc(hidden)]
    #[inline]
    pub fn votes_from(
        &self,
        slot: crate::ids::Slot,
    ) -> impl Iterator<Item = (crate::ids::Slot, &crate::roles::acceptor::AcceptedValue)> {
        Self::accepts_from(self, slot)
    }

    #[doc(hidden)]
    #[inline]
    pub fn forget_below<P: crate::probe::Probe>(&mut self, slot: crate::ids::Slot, probe: &mut P) {
        Self::truncate_below(self, slot, probe)
    }
}

impl crate::roles::elector::Elector {
    #[doc(hidden)]
    #[inline]
    pub const fn stand(&self) -> crate::roles::elector::ElectionState {
        Self::state(self)
    }

    #[doc(hidden)]
    #[inline]
    pub const fn speak(&mut self, now: crate::time::Mono) {
        Self::on_reply_sent(self, now)
    }

    #[doc(hidden)]
    #[inline]
    pub fn grants<P: crate::probe::Probe>(
        &mut self,
        ballot: crate::ids::Ballot,
        promised: crate::ids::Ballot,
        now: crate::time::Mono,
        probe: &mut P,
    ) -> bool {
        Self::grants_pre_vote(self, ballot, promised, now, probe)
    }

    #[doc(hidden)]
    #[inline]
    pub fn on_grant(
        &mut self,
        from: crate::ids::NodeId,
        ballot: crate::ids::Ballot,
        quorum: &crate::quorum::Quorum,
    ) -> bool {
        Self::on_pre_vote_granted(self, from, ballot, quorum)
    }

    #[doc(hidden)]
    #[inline]
    pub fn on_answer(&mut self, from: crate::ids::NodeId, now: crate::time::Mono) {
        Self::on_peer_reply(self, from, now)
    }

    #[doc(hidden)]
    #[inline]
    pub fn campaigns_for(&self, now: crate::time::Mono) -> Option<crate::time::Span> {
        Self::time_since_progress(self, now)
    }
}

impl<M: crate::state_machine::StateMachine> crate::roles::executor::Executor<M> {
    #[doc(hidden)]
    #[inline]
    pub fn enter<P: crate::probe::Probe>(
        &mut self,
        slot: crate::ids::Slot,
        now: crate::time::Mono,
        probe: &mut P,
    ) {
        Self::begin_slot(self, slot, now, probe)
    }

    #[doc(hidden)]
    #[inline]
    pub fn answered<P: crate::probe::Probe>(
        &self,
        session: crate::ids::SessionId,
        sequence: crate::ids::Sequence,
        led_from: crate::ids::Slot,
        probe: &mut P,
    ) -> Option<crate::message::Outcome> {
        Self::cached_outcome(self, session, sequence, led_from, probe)
    }

    #[doc(hidden)]
    #[inline]
    pub fn knows(&self, session: crate::ids::SessionId) -> bool {
        Self::has_session(self, session)
    }

    #[doc(hidden)]
    #[inline]
    pub fn closes_unused(
        &mut self,
        asked: (crate::ids::Origin, u64),
        ahead: usize,
        busy: impl FnOnce() -> std::collections::BTreeSet<crate::ids::SessionId>,
    ) -> Option<crate::ids::Slot> {
        Self::would_evict_unused(self, asked, ahead, busy)
    }
}

impl<M: crate::state_machine::StateMachine>
    crate::roles::executor::snapshot_format::FrozenState<M>
{
    #[doc(hidden)]
    #[inline]
    pub fn is_where(&self, other: &crate::roles::executor::Executor<M>) -> bool {
        Self::matches(self, other)
    }
}

impl crate::roles::learner::Learner {
    #[doc(hidden)]
    #[inline]
    pub fn ahead(&self, slot: crate::ids::Slot) -> Option<&crate::command::Value> {
        Self::unreleased(self, slot)
    }

    #[doc(hidden)]
    #[inline]
    pub fn all_ahead(&self) -> impl Iterator<Item = (crate::ids::Slot, &crate::command::Value)> {
        Self::all_unreleased(self)
    }

    #[doc(hidden)]
    #[inline]
    pub fn on_vote<P: crate::probe::Probe>(
        &mut self,
        voter: crate::ids::NodeId,
        ballot: crate::ids::Ballot,
        slot: crate::ids::Slot,
        quorum: &crate::quorum::Quorum,
        probe: &mut P,
    ) -> bool {
        Self::on_ack(self, voter, ballot, slot, quorum, probe)
    }

    #[doc(hidden)]
    #[inline]
    pub fn voters(&self, slot: crate::ids::Slot) -> crate::ids::NodeSet {
        Self::acked_by(self, slot)
    }
}

impl crate::roles::chosen_log::ChosenLog {
    #[doc(hidden)]
    #[inline]
    pub fn forget_below(&mut self, slot: crate::ids::Slot) {
        Self::compact_below(self, slot)
    }

    #[doc(hidden)]
    #[inline]
    pub fn measure(&mut self, now: crate::time::Mono) {
        Self::measure_round_trip(self, now)
    }

    #[doc(hidden)]
    #[inline]
    pub fn stay(&mut self, source: crate::ids::NodeId, now: crate::time::Mono) {
        Self::continue_with_source(self, source, now)
    }

    #[doc(hidden)]
    #[inline]
    pub const fn pass_on(&mut self, now: crate::time::Mono) {
        Self::skip_source(self, now)
    }

    #[doc(hidden)]
    #[inline]
    pub fn hear_of(&mut self, below: crate::ids::Slot, peer: crate::ids::NodeId) {
        Self::on_peer_commit_index(self, below, peer)
    }

    #[doc(hidden)]
    #[inline]
    pub fn ask(
        &mut self,
        now: crate::time::Mono,
        peers: impl Iterator<Item = crate::ids::NodeId> + Clone,
        probe: &mut impl crate::probe::Probe,
    ) -> Option<crate::ids::NodeId> {
        Self::start_request(self, now, peers, probe)
    }

    #[doc(hidden)]
    #[inline]
    pub const fn answered(&mut self, source: crate::ids::NodeId, has_more: bool) {
        Self::on_reply(self, source, has_more)
    }
}

impl crate::roles::proposer::Proposer {
    #[doc(hidden)]
    #[inline]
    pub fn recover(
        &mut self,
        ballot: crate::ids::Ballot,
        from: crate::ids::Slot,
        now: crate::time::Mono,
    ) {
        Self::start_phase1(self, ballot, from, now)
    }

    #[doc(hidden)]
    #[inline]
    pub fn ask_again<P: crate::probe::Probe>(
        &mut self,
        now: crate::time::Mono,
        peers: impl Iterator<Item = crate::ids::NodeId>,
        probe: &mut P,
    ) -> Vec<(crate::ids::NodeId, crate::ids::Slot)> {
        Self::overdue_prepares(self, now, peers, probe)
    }

    #[doc(hidden)]
    #[inline]
    pub fn lead<P: crate::probe::Probe>(
        &mut self,
        chosen_end: crate::ids::Slot,
        quorum: &crate::quorum::Quorum,
        probe: &mut P,
    ) -> Vec<crate::message::Vote> {
        Self::finish_phase1(self, chosen_end, quorum, probe)
    }
}

impl crate::roles::proposer::Proposer {
    #[doc(hidden)]
    #[inline]
    pub fn recovered(&mut self) -> Option<(crate::ids::Slot, crate::command::Value)> {
        Self::next_recovered(self)
    }

    #[doc(hidden)]
    #[inline]
    pub fn settle(&mut self, slot: crate::ids::Slot, now: crate::time::Mono) {
        Self::on_chosen(self, slot, now)
    }

    #[doc(hidden)]
    #[inline]
    pub fn sends_again(&mut self, slot: crate::ids::Slot, peer: crate::ids::NodeId) -> bool {
        Self::should_retransmit(self, slot, peer)
    }
}

impl crate::roles::proposer::Proposer {
    #[doc(hidden)]
    #[inline]
    pub fn usurp(&mut self, ballot: crate::ids::Ballot, next: crate::ids::Slot) {
        Self::lead_without_phase1(self, ballot, next)
    }
}

impl crate::roles::proposer::Phase2State {
    #[doc(hidden)]
    #[inline]
    pub fn on_their_way(&self) -> impl Iterator<Item = (crate::ids::Slot, &crate::command::Value)> {
        Self::proposals(self)
    }

    #[doc(hidden)]
    #[inline]
    pub fn places(&self) -> usize {
        Self::proposal_count(self)
    }

    #[doc(hidden)]
    #[inline]
    pub fn reach(&self) -> u64 {
        Self::span(self)
    }
}
