//! Named assertions of the engine's invariants, called *contracts* in failure messages.
//!
//! A [`contract!`](crate::contract!) is evaluated only if the probe enables it. A
//! [`safety_contract!`](crate::safety_contract) is evaluated in production too. A condition that
//! depends on a correct peer or a healthy disk needs neither, but a check that drops the input or
//! halts the node.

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

/// Like [`contract!`], but also evaluated in production, where a panic is better than a wrong
/// promise, acknowledgement or reply.
///
/// The condition must take constant time, and no peer, disk or client may be able to break it.
#[macro_export]
macro_rules! safety_contract {
    ($probe:expr, $name:ident, $holds:expr, $($message:tt)+) => {
        if $probe.safety_contracts() && !$holds {
            panic!("contract {}: {}", stringify!($name), format_args!($($message)+));
        }
    };
}

#[cfg(test)]
mod tests {
    use crate::probe::{BugInjector, FullProbe, Probe};

    fn violate(probe: &impl Probe) {
        safety_contract!(probe, NeverHolds, false, "by design");
    }

    #[test]
    #[should_panic(expected = "contract NeverHolds: by design")]
    fn production_evaluates_safety_assertions() {
        violate(&());
    }

    #[test]
    fn probes_without_assertions_skip_safety_assertions() {
        violate(&BugInjector::default());
        violate(&FullProbe::without_assertions(None));
    }
}
