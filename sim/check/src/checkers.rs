//! The checkers, one per file, and the [`Suite`](suite::Suite) that runs them.
//!
//! Each checker's module states its property, the input that it needs from the system under test,
//! and its exceptions. The inputs are:
//!
//! | input | source |
//! |---|---|
//! | client operations | the simulated clients; always available |
//! | instrumentation events | the [`Fact`](synod_adapter::fact::Fact)s that a replica reports |
//! | log events | the [`LogEvent`](synod_adapter::LogEvent)s that a replica reports |
//! | message reader | the adapter's `Reader::claim` and `Reader::acknowledged` |
//! | disk reader | the adapter's `Reader::media`, which decodes the sectors that became durable |
//!
//! A checker whose input is missing compares nothing, and
//! [`Suite::unsupported_checks`](suite::Suite::unsupported_checks) lists it. A *black-box* checker needs only client
//! operations.
//!
//! An *accept* is Paxos phase 2b, which some identifiers call a vote. A *log position* is a slot
//! and an index in that slot's batch, written `slot.index`.

pub(crate) mod agreement;
pub(crate) mod always;
pub(crate) mod appends;
mod applied_entries;
pub(crate) mod ballots;
pub mod before_durable;
pub mod checker;
mod commit_index;
mod committed_entries;
pub mod convergence;
pub(crate) mod durability;
mod durable_prefix;
pub(crate) mod exactly_once;
pub mod filter;
mod final_configuration;
mod leader_completeness;
pub(crate) mod lease;
mod log_checker;
mod log_matching;
pub(crate) mod log_order;
mod match_index;
pub(crate) mod mutual_exclusion;
mod one_leader;
pub mod prefix;
pub mod progress;
pub(crate) mod promises;
pub mod proposals;
pub(crate) mod read_position;
pub(crate) mod read_prefix;
pub(crate) mod read_staleness;
pub(crate) mod reference_model;
pub mod registry;
pub mod reply_consistency;
mod reported_logs;
pub mod scope;
pub(crate) mod sent_promises;
pub(crate) mod session_order;
pub(crate) mod signal;
pub(crate) mod stability;
pub mod suite;
pub(crate) mod tallies;
mod terms;
mod votes;

use crate::workload::{log_replay, state_machine};
use crate::{feeds as queue, feeds as stream};

// Checkers receive a signal in this order, which decides which of two violations is reported.
registry::checkers! {
    agreement::AgreementChecker,
    reply_consistency::ReplyConsistencyChecker,
    ballots::BallotChecker,
    before_durable::SendAfterSyncChecker,
    convergence::ConvergenceChecker,
    durability::DurabilityChecker,
    exactly_once::ExactlyOnceChecker,
    lease::LeaseChecker,
    log_order::LogOrderChecker,
    prefix::PrefixChecker,
    progress::ProgressChecker,
    promises::PromiseChecker,
    proposals::ProposalChecker,
    read_position::ReadPositionChecker,
    read_prefix::ReadPrefixChecker,
    read_staleness::ReadStalenessChecker,
    session_order::SessionOrderChecker,
    stability::StabilityChecker,
    always::AlwaysChecker,
    terms::TermChecker,
    final_configuration::FinalConfigurationChecker,
    votes::VoteChecker,
    one_leader::OneLeaderChecker,
    log_matching::LogMatchingChecker,
    committed_entries::CommittedEntriesChecker,
    commit_index::CommitIndexChecker,
    leader_completeness::LeaderCompletenessChecker,
    applied_entries::AppliedEntriesChecker,
    match_index::MatchIndexChecker,
    state_machine::StateMachineChecker,
    log_replay::LogReplayChecker,
    stream::StreamChecker,
    queue::QueueChecker,
}

#[cfg(test)]
mod membership_tests;
#[cfg(test)]
mod tests;
