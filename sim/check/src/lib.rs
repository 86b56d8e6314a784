//! Checks a simulated run and records it for people to read.
//!
//! The simulator reports each step of a run as an [`Event`](trace::event::Event) to an
//! [`Observer`](trace::observer::Observer). An observer can end a run but never influences it. This
//! crate defines the events and the standard observers:
//!
//! | module | contents |
//! |---|---|
//! | [`trace`] | the events, and recorders for the event log, client history and HTML report |
//! | [`checkers`] | one checker per property, a Multi-Paxos reference model, and their suite |
//! | [`reason`] | the typed reason for a failure, which gives its message and its fingerprint |
//! | [`verdict`] | the suite combined with the linearizability check, and the classes of failures |
//! | [`panics`] | catching a panic with its source location |
//!
//! Checkers do not trust the engine. They read its messages and disks through the adapter's own
//! decoders, and treat its instrumentation events as claims to verify. Every observer is `Clone`,
//! so a run can be forked at any event.
//!
//! # Example
//!
//! Two replicas commit different values in slot 4, and the `agreement` check ends the run:
//!
//! ```
//! use synod_adapter::fact::Fact;
//! use synod_adapter::ids::Node;
//! use synod_check::checkers::scope::CheckScope;
//! use synod_check::checkers::suite::Suite;
//! use synod_check::trace::event::{Event, Stamp};
//! use synod_check::trace::observer::Observer;
//!
//! let mut suite = Suite::new(3, None, CheckScope::All, &Default::default());
//! let mut commit = |replica, value| {
//!     let fact = &Fact::Chosen { slot: 4, value };
//!     suite.on(Stamp::default(), &Event::Fact { node: Node(replica), fact })
//! };
//! assert!(commit(0, 7).is_continue());
//! assert!(commit(1, 8).is_break());
//!
//! let failure = suite.failure().expect("the values differ");
//! assert_eq!(failure.check, "agreement");
//! assert_eq!(failure.reason.involved().slots, [4]);
//! assert_eq!(
//!     failure.message(),
//!     "r2 committed a different value in slot 4 than r1 did earlier"
//! );
//! ```

pub mod checkers;
mod cow_vec;
mod feeds;
pub mod panics;
pub mod reason;
#[cfg(test)]
mod testing;
pub mod trace;
pub mod verdict;
mod workload;

pub use checkers::always::ALWAYS;
pub use checkers::mutual_exclusion::LockChecker;
pub use feeds::history::{Change, Compaction, Cursor, DeliverySource, FeedHistory};
pub use feeds::queue::MessageCounts;
pub use trace::shown_ballot::shown_ballot;
pub use trace::tags::{CONSUMER_LINE, FORK};
pub use verdict::involved_in;

/// The path of this file as panic locations spell it. The simulator uses it to recognise its own
/// panics.
#[doc(hidden)]
pub const ROOT_FILE: &str = file!();

#[doc(hidden)]
pub use workload::fresh_process::allow_fresh_process;
