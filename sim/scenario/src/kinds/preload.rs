//! A state of a known size.

use super::*;

kinds! {
    /// Makes the workload's clients write each key once, 16 at a time. Instantaneous.
    ///
    /// The writes are in addition to `workload.operations`. In an `adaptive` scenario, a range or a pick
    /// in `workload.keys` gains the numbers around the engine's [thresholds](adapters.md#declarations).
    ///
    /// ```toml
    /// [[step]]
    /// preload = {}
    /// ```
    "preload": ValueKind::Table(&TABLE), action(&["populate"]) => {
        traits: &[Instantaneous],
        start: |_, host| host.apply(Operation::Preload),
    }
}

static TABLE: Table = Table::new("a key of `preload`", CLUSTER_TRIGGER);
