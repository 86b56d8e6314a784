//! The simulated world, and one run through it.

pub mod blame;
pub mod glossary;
pub mod ping;
#[doc(hidden)]
pub mod released;
pub mod run;
pub mod vigil;
pub mod world;

#[cfg(test)]
use synod_builtin as _;
#[cfg(test)]
synod_scenario::embed_workspace_scenarios!();
