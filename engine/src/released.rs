//! The names that items had in release 0.1.0.
//!
//! Released programs use these names, so an entry is never removed. Each `in_*` module is re-exported by
//! the module that it is named after.

use std::collections::BTreeSet;

use synod_forward::{forward, modules};

use crate::bugs::{Bug, BugDescription};
use crate::command::Value;
use crate::ids::{Ballot, Lsn, NodeId, NodeSet, Origin, Sequence, SessionId, Slot};
use crate::message::{Message, Outcome, Vote};
use crate::probe::Probe;
use crate::quorum::Quorum;
use crate::roles::acceptor::AcceptedValue;
use crate::roles::elector::ElectionState;
use crate::roles::executor::Executor;
use crate::state_machine::StateMachine;
use crate::time::{Mono, Span};

modules! {
    mod in_root {
        mod dice => crate::rng::{TimeoutRng as Dice};
    }
    mod in_bugs => crate::bugs::{BugDescription as Card};
    mod in_effects => crate::effects::{Destination as To, LogRewrite as Rewritten};
    mod in_ids => crate::ids::{CommandPosition as Place};
    mod in_key_value => crate::key_value::{OperationResult as Returned};
    mod in_node => crate::node::{DropCounts as Drops};
    mod in_probe => crate::probe::{BugInjector as BugsOnly, FullProbe as Full};
    mod in_roles {
        mod librarian => crate::roles::chosen_log::{ChosenLog as Librarian};
    }
    mod in_roles_acceptor => crate::roles::acceptor::{
        AcceptDecision as Verdict, AcceptedValue as Cast,
    };
    mod in_roles_elector => crate::roles::elector::{ElectionAction as Urge, ElectionState as Stand};
    mod in_roles_executor {
        use crate::roles::executor::{CommandOutcome as Ending};
        mod saved => crate::roles::executor::snapshot_format::{FrozenState as Frozen};
    }
    mod in_roles_proposer => crate::roles::proposer::{
        MAX_WINDOW_SPAN as REACH_MAX, Phase1State as Recovery, Phase2State as Lead,
        PromisePage as Page, PromiseProgress as Progress, QueuedCommand as Queued,
    };
    mod in_slots => crate::slots::{SlotVec as Slots};
    mod in_snapshot => crate::snapshot::{SnapshotChunk as Part, SnapshotId as Name};
    mod in_sorted => crate::sorted::{SortedDeque as Sorted};
}

forward! {
    impl<T: Clone> crate::slots::SlotVec<T> {
        fn forget_below(&mut self, slot: Slot) => remove_below;
    }
    impl Bug {
        const fn card(self) -> BugDescription => description;
    }
    impl<B> crate::probe::FullProbe<B> {
        const fn beside(bugs: B) -> Self => with_bugs;
        const fn lenient(self) -> Self => skip_assertions;
    }
    impl crate::probe::FullProbe {
        const fn without_contracts(bug: Option<Bug>) -> Self => without_assertions;
    }
    impl crate::outbox::Outbox {
        fn holds(&self, backlog: usize) -> bool => has_backlog_of;
        const fn owed(&self) -> u64 => unsynced_records;
        fn owed_for(&mut self, now: Mono, more: bool) -> Span => stall_duration;
        fn cast_meanwhile(&self) -> impl Iterator<Item = Slot> => accepted_during_stall;
        fn has_promise(&self, ballot: Ballot) -> bool => is_promise_durable;
        fn has_record(&self, lsn: Lsn) -> bool => is_record_durable;
        fn is_untouched(&self) -> bool => has_appended_nothing;
    }
    impl<M: StateMachine, P> crate::replica::Replica<M, P> {
        fn is_credible(&self, from: NodeId, message: &Message) -> bool => is_valid_message;
    }
    impl<M: StateMachine, P: Probe> crate::replica::Replica<M, P> {
        fn holds_together(&self) => assert_invariants;
        fn wakes_in_time(&self, now: Mono) => assert_deadlines_bounded;
        const fn stand(&self) -> ElectionState => election_state;
    }
    impl crate::roles::acceptor::Acceptor {
        fn cast<P: Probe>(
            &mut self, ballot: Ballot, slot: Slot, value: Value, lsn: Lsn, probe: &mut P
        ) => store_accept;
        fn vote(&self, slot: Slot) -> Option<&AcceptedValue> => accepted;
        fn first_vote(&self) -> Option<Slot> => first_accepted_slot;
        fn votes_from(&self, slot: Slot) -> impl Iterator<Item = (Slot, &AcceptedValue)>
            => accepts_from;
        fn forget_below<P: Probe>(&mut self, slot: Slot, probe: &mut P) => truncate_below;
    }
    impl crate::roles::elector::Elector {
        const fn stand(&self) -> ElectionState => state;
        const fn speak(&mut self, now: Mono) => on_reply_sent;
        fn grants<P: Probe>(&mut self, ballot: Ballot, promised: Ballot, now: Mono, probe: &mut P)
            -> bool => grants_pre_vote;
        fn on_grant(&mut self, from: NodeId, ballot: Ballot, quorum: &Quorum) -> bool
            => on_pre_vote_granted;
        fn on_answer(&mut self, from: NodeId, now: Mono) => on_peer_reply;
        fn campaigns_for(&self, now: Mono) -> Option<Span> => time_since_progress;
    }
    impl<M: StateMachine> Executor<M> {
        fn enter<P: Probe>(&mut self, slot: Slot, now: Mono, probe: &mut P) => begin_slot;
        fn answered<P: Probe>(
            &self, session: SessionId, sequence: Sequence, led_from: Slot, probe: &mut P
        ) -> Option<Outcome> => cached_outcome;
        fn knows(&self, session: SessionId) -> bool => has_session;
        fn closes_unused(
            &mut self,
            asked: (Origin, u64),
            ahead: usize,
            busy: impl FnOnce() -> BTreeSet<SessionId>,
        ) -> Option<Slot> => would_evict_unused;
    }
    impl<M: StateMachine> crate::roles::executor::snapshot_format::FrozenState<M> {
        fn is_where(&self, other: &Executor<M>) -> bool => matches;
    }
    impl crate::roles::learner::Learner {
        fn ahead(&self, slot: Slot) -> Option<&Value> => unreleased;
        fn all_ahead(&self) -> impl Iterator<Item = (Slot, &Value)> => all_unreleased;
        fn on_vote<P: Probe>(
            &mut self, voter: NodeId, ballot: Ballot, slot: Slot, quorum: &Quorum, probe: &mut P
        ) -> bool => on_ack;
        fn voters(&self, slot: Slot) -> NodeSet => acked_by;
    }
    impl crate::roles::chosen_log::ChosenLog {
        fn forget_below(&mut self, slot: Slot) => compact_below;
        fn measure(&mut self, now: Mono) => measure_round_trip;
        fn stay(&mut self, source: NodeId, now: Mono) => continue_with_source;
        const fn pass_on(&mut self, now: Mono) => skip_source;
        fn hear_of(&mut self, below: Slot, peer: NodeId) => on_peer_commit_index;
        fn ask(
            &mut self,
            now: Mono,
            peers: impl Iterator<Item = NodeId> + Clone,
            probe: &mut impl Probe,
        ) -> Option<NodeId> => start_request;
        const fn answered(&mut self, source: NodeId, has_more: bool) => on_reply;
    }
    impl crate::roles::proposer::Proposer {
        fn recover(&mut self, ballot: Ballot, from: Slot, now: Mono) => start_phase1;
        fn ask_again<P: Probe>(
            &mut self, now: Mono, peers: impl Iterator<Item = NodeId>, probe: &mut P
        ) -> Vec<(NodeId, Slot)> => overdue_prepares;
        fn lead<P: Probe>(&mut self, chosen_end: Slot, quorum: &Quorum, probe: &mut P) -> Vec<Vote>
            => finish_phase1;
        fn recovered(&mut self) -> Option<(Slot, Value)> => next_recovered;
        fn settle(&mut self, slot: Slot, now: Mono) => on_chosen;
        fn sends_again(&mut self, slot: Slot, peer: NodeId) -> bool => should_retransmit;
        fn usurp(&mut self, ballot: Ballot, next: Slot) => lead_without_phase1;
    }
    impl crate::roles::proposer::Phase2State {
        fn on_their_way(&self) -> impl Iterator<Item = (Slot, &Value)> => proposals;
        fn places(&self) -> usize => proposal_count;
        fn reach(&self) -> u64 => span;
    }
}
