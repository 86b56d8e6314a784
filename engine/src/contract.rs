//! Named assertions of the engine's invariants, called *contracts* in failure messages.
//!
//! They are evaluated only if the probe enables them. A condition that depends on a correct peer or
//! a healthy disk therefore needs a check that is always on, and that drops the input or halts the
//! node.

use std::fmt::{self, Display, Formatter};

/// Displays an optional value in an assertion message, with `nothing` for `None`.
pub(crate) struct OrNothing<T>(pub Option<T>);

impl<T: Display> Display for OrNothing<T> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match &self.0 {
            Some(value) => value.fmt(f),
            None => f.write_str("nothing"),
        }
    }
}

/// Asserts a named invariant: panics with `contract NAME: MESSAGE` if the condition is false.
/// Evaluates neither the condition nor the message unless the probe enables assertions.
///
/// For example:
/// `contract!(probe, VotePrecedesMaxBal, ballot <= promised, "{ballot} > {promised}")`.
#[macro_export]
macro_rules! contract {
    ($probe:expr, $name:ident, $holds:expr, $($message:tt)+) => {
        if $probe.contracts() && !$holds {
            panic!("contract {}: {}", stringify!($name), format_args!($($message)+));
        }
    };
}
