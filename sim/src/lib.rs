//! A deterministic simulation testing harness for consensus.
//!
//! The `synod` command is the whole of it. A package with an engine of your own has the same command by
//! [`main!`] and its scenarios as tests by [`test!`]; what that takes is below.
//!
#![doc = include_str!("../docs/engines.md")]

#[cfg(test)]
mod built_from;
mod linked;
mod macros;
pub mod prelude;
mod released;
pub mod testing;

#[doc(hidden)]
pub use mimalloc::MiMalloc as Allocator;
#[doc(hidden)]
pub use released::*;
pub use synod_adapter as adapter;
pub use synod_builtin as builtin;
pub use synod_cli::main_with;
pub use synod_linearizability as linearizability;
