//! The faults that are in effect.
//!
//! Faults may overlap. Their combined effect on a link, a disk or a CPU is therefore recomputed
//! from all active faults whenever one of them starts or ends.

mod active;
mod description;

use synod_adapter::ids::{FaultNumber, Node};
use synod_adapter::internal::FileNames;
use synod_adapter::time::{Instant, Span};
use synod_scenario::fault::{Fault, LinkFault};
use synod_scenario::kinds::{DiskImpairment, Trait};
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
pub(crate) const FENCING_FAULT: FaultNumber = FaultNumber(u16::MAX - 2);
/// A crash at a crash point.
pub(super) const CRASH_POINT_FAULT: FaultNumber = FaultNumber(u16::MAX - 3);

/// The phase of a run.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) enum RunPhase {
    /// The replicas form their cluster, and the plan has not started.
    Startup,
    /// The faults of the plan start at their scheduled times.
    #[default]
    Faults,
    /// No further scheduled fault starts.
    Healed,
}

/// The phase of the run and the active faults.
#[derive(Clone, Default)]
pub(crate) struct Nemesis {
    pub phase: RunPhase,
    /// In order of their start. Includes the faults that wait for a trigger.
    pub active: Vec<ActiveFault>,
    /// The end of the last fault that [`disturbs`].
    disturbed_until: Instant,
}

/// Returns whether `active` affects the cluster now, instead of waiting for its trigger or its end.
fn disturbs(active: &ActiveFault) -> bool {
    active.fault.when.is_none() && !active.fault.has(Trait::ActsAtEnd)
}

impl Nemesis {
    pub const fn is_healed(&self) -> bool {
        matches!(self.phase, RunPhase::Healed)
    }

    /// Returns the last time at which a lasting fault has acted.
    pub fn last_disturbance(&self, now: Instant) -> Instant {
        if self.active.iter().any(disturbs) {
            now
        } else {
            self.disturbed_until
        }
    }

    pub fn on_end(&mut self, ended: &ActiveFault, now: Instant) {
        if disturbs(ended) {
            self.disturbed_until = now;
        }
    }

    /// Removes and returns the fault `number`, if it is active.
    pub fn remove(&mut self, number: FaultNumber) -> Option<ActiveFault> {
        let index = self.active.iter().position(|it| it.number == number)?;
        Some(self.active.remove(index))
    }

    /// Returns whether a fault other than a crash waits for a trigger.
    #[inline]
    pub fn has_armed_trigger(&self) -> bool {
        let is_armed = |active: &ActiveFault| active.fault.when.is_some();
        self.active.iter().any(is_armed)
    }

    /// Returns the active faults that a heal of `scope` ends.
    pub fn ended_by(&self, scope: HealScope) -> Vec<FaultNumber> {
        let ends = |fault: &Fault| match scope {
            HealScope::All => true,
            HealScope::Network => fault.has(Trait::Network),
            HealScope::Disk => fault.has(Trait::DiskIo),
        };
        let ended = self.active.iter().filter(|it| ends(&it.fault));
        ended.map(|active| active.number).collect()
    }

    /// Returns each active link fault, with its senders and its receivers.
    pub fn link_faults(&self) -> impl Iterator<Item = (&[Port], &[Port], &LinkFault)> {
        self.active.iter().filter_map(|active| {
            let (from, to) = active.ends.as_ref()?;
            Some((&from[..], &to[..], active.link_fault.as_ref()?))
        })
    }

    /// Returns the combined effect of the active faults on the disk of `node`.
    pub fn disk_faults(&self, node: Node, names: FileNames) -> DiskFaults {
        let mut combined = DiskFaults::default();
        let impairments = self
            .on(node)
            .flat_map(|it| it.disk.iter().map(|disk| (it.number, disk)));
        for (fault, (impairment, prefix)) in impairments {
            let files = || FileClass {
                selector: prefix.clone(),
                names,
            };
            let rate = |ppm| FailureRate {
                fault,
                ppm,
                files: files(),
            };
            match *impairment {
                DiskImpairment::FailSyncs(ppm) => combined.sync.push(rate(ppm)),
                DiskImpairment::FailWrites(ppm) => combined.write.push(rate(ppm)),
                DiskImpairment::FailReads(ppm) => combined.read.push(rate(ppm)),
                DiskImpairment::Full => combined.full = true,
                DiskImpairment::Occupy(bytes) => {
                    combined.occupied_bytes = combined.occupied_bytes.saturating_add(bytes)
                }
                DiskImpairment::Slow(by) => combined.slow.push((files(), by)),
                DiskImpairment::LateWrites(max_delay) => {
                    combined.late_writes = Some(LateWrites { fault, max_delay });
                }
                DiskImpairment::Stall => combined.stalled.push(files()),
            }
        }
        combined
    }

    /// Returns the duration of a step of `node`: the sum of its `slow-cpu` faults.
    pub fn step_time(&self, node: Node) -> Span {
        let times = self.on(node).filter_map(|active| active.step_time);
        times.fold(Span(0), |sum, time| sum + time)
    }

    /// Returns the rate of the newest `clock-drift` fault on `node`, in parts per million.
    pub fn clock_drift(&self, node: Node) -> Option<i32> {
        self.on(node).rev().find_map(|active| active.drift)
    }

    fn on(&self, node: Node) -> impl DoubleEndedIterator<Item = &ActiveFault> {
        let active = self.active.iter();
        active.filter(move |active| active.nodes.contains(&node))
    }
}
