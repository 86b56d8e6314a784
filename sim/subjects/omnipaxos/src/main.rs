//! The Synod command line for the `omnipaxos` crate. Start with `cargo run --release -- sweep`.

mod disk;
mod events;
mod log;
mod reconfiguration;
#[cfg(test)]
mod tests;
mod version;

use synod_sim::prelude::LogSubject;

synod_sim::main!(&LogSubject::<log::Log<true>>::SUBJECT);
