//! The faults that are in effect.
//!
//! Faults may overlap. Their combined effect on a link, a disk or a CPU is therefore recomputed
//! from all active faults whenever one of them starts or ends.

mod active;
mod description;

use synod_adapter::ids::{FaultNumber, Node};
use synod_adapter::time::Span;
use synod_scenario::fault::{Fault, LinkFault};
use synod_scenario::plan::HealScope;

pub(super) use self::active::ActiveFault;
use super::machine::{DiskFaults, FailureRate, FileClass, LateWrites};
use super::scheduled_event::Port;

// Reserved fault numbers. Random streams are keyed by fault number, so each cause of a crash or a
// restart that is not a fault of the plan needs a number too.

/// A restart by a heal.
pub(super) const HEAL_RESTART: FaultNumber = FaultNumber(u16::MAX);
/// A restart by a `restart` step of the script.
pub(super) const SCRIPT_RESTART: FaultNumber = FaultNumber(u16::MAX - 1);
/// A fault that the fencing audit injects.
pub(super) const FENCING_FAULT: FaultNumber = FaultNumber(u16::MAX - 2);
/// A crash at a crash point.
pub(super) const CRASH_POINT_FAULT: FaultNumber = FaultNumber(u16::MAX - 3);

/// The phase of a run.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) enum RunPhase {
    /// The faults of the plan start at their scheduled times.
    #[default]
    Faults,
    /// No further scheduled fault starts.
    Healed,
}

/// The phase of the run and the active faults.
#[derive(Clone, Debug, Default)]
pub(super) struct Nemesis {
    pub phase: RunPhase,
    /// In order of their start. Includes the faults that wait for a trigger.
    pub active: Vec<ActiveFault>,
}

impl Nemesis {
    pub const fn is_healed(&self) -> bool {
        matches!(self.phase, RunPhase::Healed)
    }

    /// Removes and returns the fault `number`, if it is active.
    pub fn remove(&mut self, number: FaultNumber) -> Option<ActiveFault> {
        let index = self.active.iter().position(|it| it.number == number)?;
        Some(self.active.remove(index))
    }

    /// Returns whether a fault other than a crash waits for a trigger.
    #[inline]
    pub fn has_armed_trigger(&self) -> bool {
        let is_armed = |active: &ActiveFault| matches!(active.fault, Fault::Before(..));
        self.active.iter().any(is_armed)
    }

    /// Returns the active faults that a heal of `scope` ends.
    pub fn ended_by(&self, scope: HealScope) -> Vec<FaultNumber> {
        let ends = |fault: &Fault| match scope {
            HealScope::All => true,
            HealScope::Network => matches!(
                fault,
                Fault::Partition(_) | Fault::Links { .. } | Fault::Messages { .. }
            ),
            HealScope::Disk => affects_disk_operations(fault),
        };
        let ended = self
            .active
            .iter()
            .filter(|it| ends(it.fault.without_trigger()));
        ended.map(|active| active.number).collect()
    }

    /// Returns each active link fault, with its senders and its receivers.
    pub fn link_faults(&self) -> impl Iterator<Item = (&[Port], &[Port], &LinkFault)> {
        self.active.iter().filter_map(|active| match &active.fault {
            Fault::Links { fault, .. } => Some((&active.from[..], &active.to[..], fault)),
            _ => None,
        })
    }

    /// Returns the combined effect of the active faults on the disk of `node`.
    pub fn disk_faults(&self, node: Node) -> DiskFaults {
        let mut combined = DiskFaults::default();
        for active in self.on(node) {
            let fault = active.number;
            let (effect, prefix) = active.fault.split_files();
            let files = || FileClass(prefix.to_owned());
            let rate = |ppm| FailureRate {
                fault,
                ppm,
                files: files(),
            };
            match *effect {
                Fault::SyncFailure { ppm, .. } => combined.sync.push(rate(ppm)),
                Fault::WriteFailure { ppm, .. } => combined.write.push(rate(ppm)),
                Fault::ReadFailure { ppm, .. } => combined.read.push(rate(ppm)),
                Fault::DiskFull(_) => combined.full = true,
                Fault::SlowDisk { by, .. } => combined.slow.push((files(), by)),
                Fault::LateWrites { by: max_delay, .. } => {
                    combined.late_writes = Some(LateWrites { fault, max_delay });
                }
                Fault::DiskStall(_) => combined.stalled.push(files()),
                _ => {}
            }
        }
        combined
    }

    /// Returns the duration of a step of `node`: the sum of its `slow-cpu` faults.
    pub fn step_time(&self, node: Node) -> Span {
        self.on(node)
            .fold(Span(0), |sum, active| match active.fault {
                Fault::SlowCpu { by, .. } => sum + by,
                _ => sum,
            })
    }

    /// Returns the rate of the newest `clock-drift` fault on `node`, in parts per million.
    pub fn clock_drift(&self, node: Node) -> Option<i32> {
        self.on(node).rev().find_map(|active| match active.fault {
            Fault::ClockDrift { ppm, .. } => Some(ppm),
            _ => None,
        })
    }

    fn on(&self, node: Node) -> impl DoubleEndedIterator<Item = &ActiveFault> {
        let active = self.active.iter();
        active.filter(move |active| active.nodes.contains(&node))
    }
}

/// Returns whether `fault` has no duration, and so never becomes active.
pub(super) const fn is_instantaneous(fault: &Fault) -> bool {
    matches!(
        fault,
        Fault::Burst(_)
            | Fault::Campaign(_)
            | Fault::Snapshot(_)
            | Fault::Reconfigure(_)
            | Fault::Replace(_)
            | Fault::Upgrade(_)
            | Fault::Rollback(_)
            | Fault::RaiseVersion(_)
            | Fault::Transfer(_)
            | Fault::BitRot { .. }
            | Fault::SectorError { .. }
            | Fault::MisdirectedWrite(_)
            | Fault::Diverge(_)
            | Fault::ClockJump { .. }
    )
}

/// Returns whether `fault` contributes to [`DiskFaults`] while it is active.
pub(super) const fn affects_disk_operations(fault: &Fault) -> bool {
    matches!(
        fault.split_files().0,
        Fault::SyncFailure { .. }
            | Fault::WriteFailure { .. }
            | Fault::ReadFailure { .. }
            | Fault::DiskFull(_)
            | Fault::SlowDisk { .. }
            | Fault::LateWrites { .. }
            | Fault::DiskStall(_)
    )
}
