//! Crash points: a crash or an I/O error that is injected between two outputs of one step.
//!
//! A crash point is identified by the event, the replica and the number of outputs performed. A
//! failure that `crash-points` finds in a fork can therefore be replayed from the start of the run.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::choices::unsynced::UnsyncedItem;

/// A fault that is injected at an exact point in a step, with its outcome on the disk.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct CrashPoint {
    /// The number of events that are handled before the affected step.
    pub event: u64,
    /// The replica that handles the next event, numbered from 1.
    pub replica: u8,
    /// The number of the step's outputs that are performed before the fault.
    pub after: u32,
    /// The kind of fault.
    pub by: CrashKind,
    /// The replica's unsynced state that survives the crash. For an I/O error, the parts of the
    /// failed operation that take effect.
    #[serde(default)]
    pub keep: Vec<UnsyncedItem>,
}

/// The kind of fault at a crash point.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum CrashKind {
    /// The replica's process is killed.
    Kill,
    /// The replica loses power.
    PowerLoss,
    /// All replicas lose power, and the other replicas lose all their unsynced state.
    Outage,
    /// All replicas lose power, and the other replicas keep all their unsynced state.
    OutageKeptElsewhere,
    /// No crash. The replica's next output is a disk operation, and it fails.
    Failure,
}

impl CrashKind {
    /// All kinds, the crashes first.
    pub const ALL: [Self; 5] = [
        Self::Kill,
        Self::PowerLoss,
        Self::Outage,
        Self::OutageKeptElsewhere,
        Self::Failure,
    ];

    /// Returns the name used in reproducers and reports.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Kill => "kill",
            Self::PowerLoss => "power-loss",
            Self::Outage => "outage",
            Self::OutageKeptElsewhere => "outage-kept-elsewhere",
            Self::Failure => "failure",
        }
    }
}

impl fmt::Display for CrashPoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            event,
            replica,
            after,
            by,
            keep,
        } = self;
        let by = by.name();
        write!(f, "event {event}, r{replica} after {after} outputs: {by}")?;
        if keep.is_empty() {
            return Ok(());
        }
        let names: Vec<String> = keep.iter().map(ToString::to_string).collect();
        write!(f, ", surviving unsynced data: {}", names.join(", "))
    }
}
