//! The checkers, one per file, and the [`Suite`](suite::Suite) that runs them.
//!
//! Each checker's module states its property, the input that it needs from the system under test,
//! and its exceptions. The inputs are:
//!
//! | input | source |
//! |---|---|
//! | client operations | the simulated clients; always available |
//! | instrumentation events | the [`Fact`](synod_adapter::fact::Fact)s that a replica reports |
//! | message reader | the adapter's `Reader::claim` and `Reader::acknowledged` |
//! | disk reader | the adapter's `Reader::media`, which decodes the sectors that became durable |
//!
//! A checker whose input is missing compares nothing, and
//! [`Suite::unsupported_checks`](suite::Suite::unsupported_checks) lists it. A *black-box* checker needs only client
//! operations.
//!
//! An *accept* is Paxos phase 2b, which some identifiers call a vote. A *log position* is a slot
//! and an index in that slot's batch, written `slot.index`.

pub mod agreement;
pub mod appends;
pub mod ballots;
pub mod before_durable;
pub mod checker;
pub mod convergence;
pub mod cow_vec;
pub mod durability;
pub mod exactly_once;
pub mod filter;
pub mod log_order;
pub mod prefix;
pub mod progress;
pub mod promises;
pub mod proposals;
pub mod reference_model;
pub mod registry;
pub mod reply_consistency;
pub mod sent_promises;
pub mod session_order;
pub mod signal;
pub mod stability;
pub mod suite;
pub mod tallies;

#[cfg(test)]
mod tests;
