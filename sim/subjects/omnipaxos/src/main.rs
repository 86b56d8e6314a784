//! The Synod command line for the `omnipaxos` crate. Start with `cargo run --release -- sweep`.

mod disk;
mod log;
mod reconfiguration;
#[cfg(test)]
mod tests;

use synod_sim::prelude::LogSubject;

synod_sim::main!(&LogSubject::<log::Log<true>>::SUBJECT);
