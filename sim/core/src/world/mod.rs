//! The simulated world: everything that is not the subject.

pub mod agenda;
pub mod audit;
pub mod bookmark;
mod clients;
pub mod clock;
mod context;
mod crash_point;
mod digest;
pub mod disk;
mod due;
mod fault_counts;
mod instrumentation;
pub mod ledger;
pub mod leftover;
mod machine;
mod nemesis;
mod network;
mod overrides;
pub mod pinging;
pub mod pledge;
mod simulation;
pub mod tally;
mod trackers;
pub mod watch;
#[expect(
    clippy::module_inception,
    reason = "the world itself is one file of the folder of its parts"
)]
pub mod world;

#[cfg(test)]
pub(crate) mod testing;
#[cfg(test)]
mod tests;
