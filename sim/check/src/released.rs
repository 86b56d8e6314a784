//! This crate's items under the paths that they had in `synod_sim` 0.1.0.
//!
//! Released programs use these paths, so an entry is never removed. A renamed item is listed with
//! `as`.

use synod_adapter::ids::Node;
use synod_adapter::process::{Promise, Subject};
use synod_forward::forward;

use crate::checkers::sent_promises::SentPromises;
use crate::checkers::signal::{Finding, PackedBallot, Signal};
use crate::checkers::tallies::Tally;
use crate::trace::event::Outcome;
use crate::trace::replica_summary::ReplicaSummaries;
use crate::trace::spacetime::Row;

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

forward! {
    impl crate::checkers::appends::AppendChecker {
        fn learned(&mut self, process: u32, outcome: &Outcome) -> Finding => returned_late;
    }
    impl<T: Clone + Default> crate::checkers::cow_vec::CowVec<T> {
        fn forget_below(&mut self, index: u64) => drop_below;
    }
    impl crate::checkers::reference_model::ReferenceModel {
        const fn grants(&self) -> &SentPromises => sent_promises;
        const fn reads_media(&self) -> bool => reads_disks;
        fn hear(&mut self, signal: &Signal<'_>) -> Finding => step;
    }
    impl SentPromises {
        fn heard(&mut self, candidate: Node, by: Node, promise: &Promise) => received;
    }
    impl crate::checkers::filter::CheckFilter {
        fn nobody() -> Self => none;
        const fn is_everybody(&self) -> bool => is_unrestricted;
        fn has(&self, name: &str) -> bool => is_enabled;
        fn named(&self) -> &[String] => selected;
    }
    impl crate::checkers::signal::SignalMask {
        fn of(subject: &dyn Subject) -> Self => available_for;
        const fn and(self, other: Self) -> Self => union;
        const fn within(self, other: Self) -> Self => intersection;
        const fn any(self, other: Self) -> bool => intersects;
    }
    impl crate::checkers::suite::Suite {
        fn unjudged(subject: &dyn Subject) -> impl Iterator<Item = (&'static str, &'static str)>
            => unsupported_checks;
        fn sees_as_clients(name: &str) -> bool => is_black_box;
        fn judge_clients(&mut self) => enable_black_box_checks;
        fn judges(&self, name: &str) -> bool => is_enabled;
    }
    impl Tally {
        const fn has_vote_of(&self, node: Node) -> bool => is_accepted_by;
    }
    impl crate::checkers::tallies::Tallies {
        fn voted(&self, node: Node, slot: u64, ballot: PackedBallot) -> bool => has_accepted;
        fn vote_below(&self, node: Node, slot: u64, ballot: PackedBallot) -> Option<&Tally>
            => accept_below;
        fn votes_below(&self, node: Node, (from, end): (u64, u64), ballot: PackedBallot)
            -> impl Iterator<Item = (u64, &Tally)> => accepts_below;
    }
    impl crate::trace::names::OperationNames {
        fn whose(&self, session: u64, sequence: u64) -> String => client_request;
    }
    impl ReplicaSummaries {
        fn aspects(&self, node: Node) -> [String; 7] => fields;
        fn were_inferred(&mut self) => mark_roles_inferred;
    }
    impl crate::trace::spacetime::SpacetimeRecorder {
        fn lasting(&self) -> &[Row] => span_rows;
        const fn forgotten(&self) -> u64 => discarded;
        const fn forgotten_calls(&self) -> u32 => discarded_calls;
        const fn before(&self) -> &ReplicaSummaries => initial_states;
    }
    impl crate::trace::spacetime::RowKind {
        const fn lasts(&self) -> bool => bounds_span;
    }
}
