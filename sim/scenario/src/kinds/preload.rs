//! A state of a known size.

use super::*;

kinds! {
    /// Makes the workload's clients write each key once, with 16 writes in flight. Instantaneous.
    ///
    /// The writes are in addition to `workload.operations`. In an `adaptive` scenario, a range or a pick
    /// in `workload.keys` gains the sizes from 2 below to 1 above each [threshold](adapters.md#declarations) of the
    /// engine, and around its double and triple if they are in range. Every audit reads all keys, so many keys make a run slow.
    ///
    /// ```toml
    /// [[step]]
    /// preload = {}
    /// ```
    "preload": ValueKind::Table(&TABLE), action(&["populate"]) => {
        class: None,
        traits: &[Instantaneous],
        start: |_, host| host.apply(Operation::Preload),
    }
}

static TABLE: Table = Table::new("a key of `preload`", CLUSTER_TRIGGER);
