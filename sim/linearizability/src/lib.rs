//! Linearizability checkers and history readers.

pub mod checker;
pub mod history;
#[cfg(feature = "readers")]
#[doc(hidden)]
pub mod released;

/// The path of this file as panic locations spell it. The simulator uses it to recognise its own
/// panics.
#[doc(hidden)]
pub const ROOT_FILE: &str = file!();
