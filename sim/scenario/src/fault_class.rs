//! The groups of faults by which an engine can state its fault model.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use synod_adapter::Subject;
use synod_adapter::fault_model::FaultModel;

use crate::kinds;

/// A group of faults.
#[derive(Deserialize, Serialize, Clone, Copy, PartialEq, Eq)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum FaultClass {
    /// Partitions, delays and broken connections.
    Network,
    /// Killed processes.
    Kill,
    /// Crashes that lose unsynced data.
    PowerLoss,
    /// Paused or slow processes, and slow or stalled disks.
    Pause,
    /// Clocks that jump or drift.
    Clock,
    /// Reads, writes and fsyncs that fail. The server may exit.
    DiskError,
    /// Full disks. The server may exit.
    DiskFull,
    /// Sectors that read back with wrong data, and without an error. The server may exit.
    BitRot,
    /// As `bit-rot`, and also unreadable and misplaced sectors.
    Corruption,
    /// A restart with an empty disk.
    DiskLoss,
    /// A restart with an older copy of the disk.
    StaleDisk,
    /// Writes of a killed process that land after its restart.
    LateWrites,
    /// A return to the old version during an upgrade.
    Rollback,
}

/// Returns the class of the kind of fault `name`.
pub fn class_of(name: &str) -> Option<FaultClass> {
    kinds::all().find(|kind| kind.key.name == name)?.class
}

/// Returns the name of each class that `engine` tolerates, with the kinds of fault in it.
pub fn tolerated_classes(engine: &dyn Subject) -> BTreeMap<String, Vec<String>> {
    let mut classes = BTreeMap::<_, Vec<_>>::new();
    for kind in kinds::all().filter(|kind| engine.tolerates(kind.key.name)) {
        if let Some(Ok(toml::Value::String(class))) = kind.class.map(toml::Value::try_from) {
            classes
                .entry(class)
                .or_default()
                .push(kind.key.name.to_owned());
        }
    }
    classes
}

/// Returns whether `name` is a kind of fault that has one of the `tolerated` classes, or needs none.
pub fn is_within(name: &str, tolerated: &[FaultClass]) -> bool {
    let is_tolerated = |class| {
        tolerated.contains(&class)
            || class == FaultClass::BitRot && tolerated.contains(&FaultClass::Corruption)
    };
    kinds::all().any(|kind| kind.key.name == name && kind.class.is_none_or(is_tolerated))
}

/// Names the assumptions of `subject` that `network.beyond-fault-model` turns off, if it has any.
pub fn lifted_assumptions(subject: &dyn Subject) -> Option<String> {
    let (own, weakest) = (FaultModel::of(subject), FaultModel::default());
    let assumptions = [
        (own.disks.journaled, "`journaled` file names"),
        (
            own.disks.atomic != weakest.disks.atomic,
            "atomic writes beyond one sector",
        ),
        (
            own.links != weakest.links,
            "the order of messages on a link",
        ),
        (own.clocks != weakest.clocks, "the bounds on clock errors"),
    ];
    let names = Vec::from_iter(assumptions.iter().filter(|it| it.0).map(|it| it.1));
    (!names.is_empty()).then(|| names.join(" and "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unknown_fault_is_within_no_model() {
        let within =
            ["kill", "burst", "reboot", "flood"].map(|name| is_within(name, &[FaultClass::Kill]));
        assert_eq!(within, [true, true, false, false]);
    }

    #[test]
    fn corruption_includes_bit_rot_which_has_no_read_errors() {
        let within = |class| ["bit-rot", "sector-error"].map(|name| is_within(name, &[class]));
        assert_eq!(within(FaultClass::BitRot), [true, false]);
        assert_eq!(within(FaultClass::Corruption), [true, true]);
    }
}
