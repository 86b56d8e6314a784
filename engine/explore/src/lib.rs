//! State-space search over a few in-memory [`Replica`](synod_engine::replica::Replica)s. The search
//! decides which message is delivered or lost, which timer fires, and when each write is durable.
//!
//! The simulator models encoding, disks, clocks and clients, and draws its faults at random. Rare
//! schedules, such as overlapping elections with particular messages delayed, then need an
//! impractical number of seeds. This crate runs only the protocol roles, on unencoded messages. A
//! step takes microseconds and a state is cheap to copy, so a search can resume from rare states.
//!
//! There are two searches:
//!
//! - [`search`] is randomised and coverage-guided. It steps a [`cluster`], measures novelty with
//!   [`features`], and weights its actions with [`weights`]. [`shrink`] minimises a failing schedule.
//! - [`worlds`] is a bounded model checker that visits every reachable state.
//!
//! Both check agreement, proposals and message contents against the reference model in [`reference_model`].
//! Both are deterministic, and every schedule that they report can be replayed.

pub mod cluster;
pub mod features;
mod machines;
pub mod message_kind;
pub mod reference_model;
pub mod search;
pub mod shrink;
pub mod violation;
pub mod weights;
pub mod worlds;
