//! This crate's items under the paths that they had in `synod_sim` 0.1.0.
//!
//! Released programs use these paths, so an entry is never removed. A renamed item is listed with
//! `as`.

use synod_adapter::ids::Node;
use synod_adapter::process::{Promise, Subject};
use synod_forward::{forward, modules};

use crate::checkers::sent_promises::SentPromises;
use crate::checkers::signal::{Finding, PackedBallot, Signal};
use crate::checkers::tallies::Tally;
use crate::trace::event::Outcome;
use crate::trace::replica_summary::ReplicaSummaries;
use crate::trace::spacetime::Row;

modules! {
    mod check {
        mod agreement => crate::checkers::agreement::{AgreementChecker as Agreement};
        mod answers => crate::checkers::reply_consistency::{ReplyConsistencyChecker as Answers};
        mod appends => crate::checkers::appends::{AppendChecker as Appends};
        mod ballots => crate::checkers::ballots::{BallotChecker as Ballots};
        mod before_durable => crate::checkers::before_durable::{
            SendAfterSyncChecker as BeforeDurable,
        };
        mod checker => crate::checkers::checker::{Checker};
        mod chunked => crate::checkers::cow_vec::{
            CowVec as Chunked, INDEX_BOUND as BOUND, SessionTable as BySession,
        };
        mod convergence => crate::checkers::convergence::{ConvergenceChecker as Convergence};
        mod durability => crate::checkers::durability::{DurabilityChecker as Durability};
        mod exactly_once => crate::checkers::exactly_once::{ExactlyOnceChecker as ExactlyOnce};
        mod ghost => crate::checkers::reference_model::{
            NAME, ReferenceModel as Ghost, SUBSCRIPTIONS as HEARS,
        };
        mod grants => crate::checkers::sent_promises::{
            PromiseChunk as Page, SentPromises as Grants,
        };
        mod jury => crate::checkers::filter::{
            CLOSING_AUDIT, CONTRACT, CheckFilter as Jury, EXPECTATION, FENCING_AUDIT, FILE_LEAK,
            LAST_QUORUM_AUDIT, RECOVERY_TIME, RUN_LEVEL_CHECKS as OF_THE_RUN, UNEXPLAINED_HALT,
        };
        mod log_order => crate::checkers::log_order::{LogOrderChecker as LogOrder};
        mod prefix => crate::checkers::prefix::{PrefixChecker as Prefix};
        mod progress => crate::checkers::progress::{ProgressChecker as Progress};
        mod promises => crate::checkers::promises::{PromiseChecker as Promises};
        mod proposals => crate::checkers::proposals::{ProposalChecker as Proposals};
        mod roster => crate::checkers::registry::{Violation};
        mod session_order => crate::checkers::session_order::{SessionOrderChecker as SessionOrder};
        mod signal => crate::checkers::signal::{
            Finding, PackedBallot as BallotWord, Signal, SignalMask as Hears,
        };
        mod stability => crate::checkers::stability::{StabilityChecker as Stability};
        mod suite => crate::checkers::suite::{Checks, Suite, SuiteConfig};
        mod tallies => crate::checkers::tallies::{Tallies, Tally, TallyError as Refused};
    }
    mod panics => crate::panics::{CaughtPanic as Caught, catch_panic as caught};
    mod sweep {
        mod endings => crate::verdict::{HARNESS};
        mod lost => crate::verdict::{CRASH, HANG, OUT_OF_MEMORY};
    }
    mod trace {
        mod about => crate::trace::tags::{LineTags as About, NOTE};
        mod event => crate::trace::event::{
            Event, InFlightReply as Sent, MessageFate as Fate, Outcome, Stamp,
        };
        mod logged => crate::trace::log_capture::{
            LogCapture as Logged, set_capture as keep, take_captured as take,
        };
        mod names => crate::trace::names::{OperationNames as Names};
        mod observer => crate::trace::observer::{Observer};
        mod portrait => crate::trace::replica_summary::{
            ReplicaSummaries as Portraits, STATE_FIELDS as ASPECTS,
        };
        mod recorder => crate::trace::history_recorder::{HistoryRecorder as Recorder};
        mod shown => crate::trace::pretty::{Pretty as Shown};
        mod spacetime => crate::trace::spacetime::{
            Row, RowKind as What, SpacetimeRecorder as Spacetime,
        };
        mod tale => crate::trace::event_log::{
            EventLogRecorder as Teller, Line, LogDepth as Depth, ReplicaState as State, text_of,
        };
    }
    mod verdict {
        use crate::verdict::{
            DETERMINISM, Failure, FinalCheck as Closing, OUT_OF_MEMORY, PANIC, PORT, Phase,
            RunCoverage as Reached, TestOracle as Judge,
        };
        mod auditor => crate::verdict::auditor::{Auditor};
        mod court => crate::verdict::run_checker::{RunChecker as Court};
        mod histories => crate::verdict::linearizability::{LINEARIZABILITY};
        mod undecided => crate::verdict::inconclusive::{InconclusiveReason as Undecided};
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
