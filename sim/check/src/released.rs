//! This crate's items under the paths that they had in `synod_sim` 0.1.0.
//!
//! Released programs use these paths, so an entry is never removed. A renamed item is listed with
//! `as`.

pub mod check {
    pub mod agreement {
        pub use crate::checkers::agreement::AgreementChecker as Agreement;
    }
    pub mod answers {
        pub use crate::checkers::reply_consistency::ReplyConsistencyChecker as Answers;
    }
    pub mod appends {
        pub use crate::checkers::appends::AppendChecker as Appends;
    }
    pub mod ballots {
        pub use crate::checkers::ballots::BallotChecker as Ballots;
    }
    pub mod before_durable {
        pub use crate::checkers::before_durable::SendAfterSyncChecker as BeforeDurable;
    }
    pub mod checker {
        pub use crate::checkers::checker::Checker;
    }
    pub mod chunked {
        pub use crate::checkers::cow_vec::{
            CowVec as Chunked, INDEX_BOUND as BOUND, SessionTable as BySession,
        };
    }
    pub mod convergence {
        pub use crate::checkers::convergence::ConvergenceChecker as Convergence;
    }
    pub mod durability {
        pub use crate::checkers::durability::DurabilityChecker as Durability;
    }
    pub mod exactly_once {
        pub use crate::checkers::exactly_once::ExactlyOnceChecker as ExactlyOnce;
    }
    pub mod ghost {
        pub use crate::checkers::reference_model::{
            NAME, ReferenceModel as Ghost, SUBSCRIPTIONS as HEARS,
        };
    }
    pub mod grants {
        pub use crate::checkers::sent_promises::{PromiseChunk as Page, SentPromises as Grants};
    }
    pub mod jury {
        pub use crate::checkers::filter::{
            CLOSING_AUDIT, CONTRACT, CheckFilter as Jury, EXPECTATION, FENCING_AUDIT, FILE_LEAK,
            LAST_QUORUM_AUDIT, RECOVERY_TIME, RUN_LEVEL_CHECKS as OF_THE_RUN, UNEXPLAINED_HALT,
        };
    }
    pub mod log_order {
        pub use crate::checkers::log_order::LogOrderChecker as LogOrder;
    }
    pub mod prefix {
        pub use crate::checkers::prefix::PrefixChecker as Prefix;
    }
    pub mod progress {
        pub use crate::checkers::progress::ProgressChecker as Progress;
    }
    pub mod promises {
        pub use crate::checkers::promises::PromiseChecker as Promises;
    }
    pub mod proposals {
        pub use crate::checkers::proposals::ProposalChecker as Proposals;
    }
    pub mod roster {
        pub use crate::checkers::registry::Violation;
    }
    pub mod session_order {
        pub use crate::checkers::session_order::SessionOrderChecker as SessionOrder;
    }
    pub mod signal {
        pub use crate::checkers::signal::{
            Finding, PackedBallot as BallotWord, Signal, SignalMask as Hears,
        };
    }
    pub mod stability {
        pub use crate::checkers::stability::StabilityChecker as Stability;
    }
    pub mod suite {
        pub use crate::checkers::suite::{Checks, Suite, SuiteConfig};
    }
    pub mod tallies {
        pub use crate::checkers::tallies::{Tallies, Tally, TallyError as Refused};
    }
}
pub mod panics {
    pub use crate::panics::{CaughtPanic as Caught, catch_panic as caught};
}
pub mod sweep {
    pub mod endings {
        pub use crate::verdict::HARNESS;
    }
    pub mod lost {
        pub use crate::verdict::{CRASH, HANG, OUT_OF_MEMORY};
    }
}
pub mod trace {
    pub mod about {
        pub use crate::trace::tags::{LineTags as About, NOTE};
    }
    pub mod event {
        pub use crate::trace::event::{
            Event, InFlightReply as Sent, MessageFate as Fate, Outcome, Stamp,
        };
    }
    pub mod logged {
        pub use crate::trace::log_capture::{
            LogCapture as Logged, set_capture as keep, take_captured as take,
        };
    }
    pub mod names {
        pub use crate::trace::names::OperationNames as Names;
    }
    pub mod observer {
        pub use crate::trace::observer::Observer;
    }
    pub mod portrait {
        pub use crate::trace::replica_summary::{
            ReplicaSummaries as Portraits, STATE_FIELDS as ASPECTS,
        };
    }
    pub mod recorder {
        pub use crate::trace::history_recorder::HistoryRecorder as Recorder;
    }
    pub mod shown {
        pub use crate::trace::pretty::Pretty as Shown;
    }
    pub mod spacetime {
        pub use crate::trace::spacetime::{Row, RowKind as What, SpacetimeRecorder as Spacetime};
    }
    pub mod tale {
        pub use crate::trace::event_log::{
            EventLogRecorder as Teller, Line, LogDepth as Depth, ReplicaState as State, text_of,
        };
    }
}
pub mod verdict {
    pub use crate::verdict::{
        DETERMINISM, Failure, FinalCheck as Closing, OUT_OF_MEMORY, PANIC, PORT, Phase,
        RunCoverage as Reached, TestOracle as Judge,
    };
    pub mod auditor {
        pub use crate::verdict::auditor::Auditor;
    }
    pub mod court {
        pub use crate::verdict::run_checker::RunChecker as Court;
    }
    pub mod histories {
        pub use crate::verdict::linearizability::LINEARIZABILITY;
    }
    pub mod undecided {
        pub use crate::verdict::inconclusive::InconclusiveReason as Undecided;
    }
}

impl crate::checkers::appends::AppendChecker {
    #[doc(hidden)]
    #[inline]
    pub fn learned(
        &mut self,
        process: u32,
        outcome: &crate::trace::event::Outcome,
    ) -> crate::checkers::signal::Finding {
        Self::returned_late(self, process, outcome)
    }
}

impl<T: Clone + Default> crate::checkers::cow_vec::CowVec<T> {
    #[doc(hidden)]
    #[inline]
    pub fn forget_below(&mut self, index: u64) {
        Self::drop_below(self, index)
    }
}

impl crate::checkers::reference_model::ReferenceModel {
    #[doc(hidden)]
    #[inline]
    pub const fn grants(&self) -> &crate::checkers::sent_promises::SentPromises {
        Self::sent_promises(self)
    }

    #[doc(hidden)]
    #[inline]
    pub const fn reads_media(&self) -> bool {
        Self::reads_disks(self)
    }

    #[doc(hidden)]
    #[inline]
    pub fn hear(
        &mut self,
        signal: &crate::checkers::signal::Signal<'_>,
    ) -> crate::checkers::signal::Finding {
        Self::step(self, signal)
    }
}

impl crate::checkers::sent_promises::SentPromises {
    #[doc(hidden)]
    #[inline]
    pub fn heard(
        &mut self,
        candidate: synod_adapter::ids::Node,
        by: synod_adapter::ids::Node,
        promise: &synod_adapter::process::Promise,
    ) {
        Self::received(self, candidate, by, promise)
    }
}

impl crate::checkers::filter::CheckFilter {
    #[doc(hidden)]
    #[inline]
    pub fn nobody() -> Self {
        Self::none()
    }

    #[doc(hidden)]
    #[inline]
    pub const fn is_everybody(&self) -> bool {
        Self::is_unrestricted(self)
    }

    #[doc(hidden)]
    #[inline]
    pub fn has(&self, name: &str) -> bool {
        Self::is_enabled(self, name)
    }

    #[doc(hidden)]
    #[inline]
    pub fn named(&self) -> &[String] {
        Self::selected(self)
    }
}

impl crate::checkers::signal::SignalMask {
    #[doc(hidden)]
    #[inline]
    pub fn of(subject: &dyn synod_adapter::process::Subject) -> Self {
        Self::available_for(subject)
    }

    #[doc(hidden)]
    #[inline]
    pub const fn and(self, other: Self) -> Self {
        Self::union(self, other)
    }

    #[doc(hidden)]
    #[inline]
    pub const fn within(self, other: Self) -> Self {
        Self::intersection(self, other)
    }

    #[doc(hidden)]
    #[inline]
    pub const fn any(self, other: Self) -> bool {
        Self::intersects(self, other)
    }
}

impl crate::checkers::suite::Suite {
    #[doc(hidden)]
    #[inline]
    pub fn unjudged(
        subject: &dyn synod_adapter::process::Subject,
    ) -> impl Iterator<Item = (&'static str, &'static str)> {
        Self::unsupported_checks(subject)
    }

    #[doc(hidden)]
    #[inline]
    pub fn sees_as_clients(name: &str) -> bool {
        Self::is_black_box(name)
    }

    #[doc(hidden)]
    #[inline]
    pub fn judge_clients(&mut self) {
        Self::enable_black_box_checks(self)
    }

    #[doc(hidden)]
    #[inline]
    pub fn judges(&self, name: &str) -> bool {
        Self::is_enabled(self, name)
    }
}

impl crate::checkers::tallies::Tally {
    #[doc(hidden)]
    #[inline]
    pub const fn has_vote_of(&self, node: synod_adapter::ids::Node) -> bool {
        Self::is_accepted_by(self, node)
    }
}

impl crate::checkers::tallies::Tallies {
    #[doc(hidden)]
    #[inline]
    pub fn voted(
        &self,
        node: synod_adapter::ids::Node,
        slot: u64,
        ballot: crate::checkers::signal::PackedBallot,
    ) -> bool {
        Self::has_accepted(self, node, slot, ballot)
    }

    #[doc(hidden)]
    #[inline]
    pub fn vote_below(
        &self,
        node: synod_adapter::ids::Node,
        slot: u64,
        ballot: crate::checkers::signal::PackedBallot,
    ) -> Option<&crate::checkers::tallies::Tally> {
        Self::accept_below(self, node, slot, ballot)
    }

    #[doc(hidden)]
    #[inline]
    pub fn votes_below(
        &self,
        node: synod_adapter::ids::Node,
        (from, end): (u64, u64),
        ballot: crate::checkers::signal::PackedBallot,
    ) -> impl Iterator<Item = (u64, &crate::checkers::tallies::Tally)> {
        Self::accepts_below(self, node, (from, end), ballot)
    }
}

impl crate::trace::names::OperationNames {
    #[doc(hidden)]
    #[inline]
    pub fn whose(&self, session: u64, sequence: u64) -> String {
        Self::client_request(self, session, sequence)
    }
}

impl crate::trace::replica_summary::ReplicaSummaries {
    #[doc(hidden)]
    #[inline]
    pub fn aspects(&self, node: synod_adapter::ids::Node) -> [String; 7] {
        Self::fields(self, node)
    }

    #[doc(hidden)]
    #[inline]
    pub fn were_inferred(&mut self) {
        Self::mark_roles_inferred(self)
    }
}

impl crate::trace::spacetime::SpacetimeRecorder {
    #[doc(hidden)]
    #[inline]
    pub fn lasting(&self) -> &[crate::trace::spacetime::Row] {
        Self::span_rows(self)
    }

    #[doc(hidden)]
    #[inline]
    pub const fn forgotten(&self) -> u64 {
        Self::discarded(self)
    }

    #[doc(hidden)]
    #[inline]
    pub const fn forgotten_calls(&self) -> u32 {
        Self::discarded_calls(self)
    }

    #[doc(hidden)]
    #[inline]
    pub const fn before(&self) -> &crate::trace::replica_summary::ReplicaSummaries {
        Self::initial_states(self)
    }
}

impl crate::trace::spacetime::RowKind {
    #[doc(hidden)]
    #[inline]
    pub const fn lasts(&self) -> bool {
        Self::bounds_span(self)
    }
}
