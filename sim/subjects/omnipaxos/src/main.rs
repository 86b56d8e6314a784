//! The simulator's whole command, for the `omnipaxos` crate: `cargo run --release -- sweep`.

mod disk;
mod log;
mod succession;
#[cfg(test)]
mod tests;

use synod_sim::prelude::Served;

synod_sim::main!(&Served::<log::Log<true>>::SUBJECT);
