//! Trace events, the checkers that observe them, and the verdict of a run.

pub mod checkers;
pub mod panics;
#[doc(hidden)]
pub mod released;
pub mod trace;
pub mod verdict;

/// The path of this file as panic locations spell it. The simulator uses it to recognise its own panics.
#[doc(hidden)]
pub const ROOT_FILE: &str = file!();
