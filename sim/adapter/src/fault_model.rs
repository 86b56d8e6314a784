//! Collects and validates the fault model that an engine declares.

use crate::assumptions::{Clocks, Disks, Links};
use crate::process::{Setup, Subject};
use crate::settings::EngineSettings;

/// An engine's assumptions about its environment.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct FaultModel {
    /// The guarantees of the links between replicas.
    pub links: Links,
    /// The guarantees of the disks.
    pub disks: Disks,
    /// The error bounds of the clocks.
    pub clocks: Clocks,
}

impl FaultModel {
    /// Returns the assumptions that `subject` declares.
    #[must_use]
    pub fn of(subject: &dyn Subject) -> Self {
        Self {
            links: subject.links(),
            disks: subject.disks(),
            clocks: subject.clocks(),
        }
    }

    /// Returns the assumptions that `subject` declares for a run with these settings.
    #[must_use]
    pub fn of_run(subject: &dyn Subject, settings: &EngineSettings) -> Self {
        Self {
            clocks: subject.clocks_for(settings),
            ..Self::of(subject)
        }
    }
}

/// Returns an error message if [`Subject::workload`], [`Subject::disks`] or [`Subject::quorums`] is
/// invalid for `setup`.
#[must_use]
pub fn invalid_declaration(subject: &dyn Subject, setup: &Setup) -> Option<String> {
    if let Some(workload) = subject.workload() {
        if !subject.runs_workloads() {
            let rule = "the engine cannot run a workload: it is no `ReplicatedLog`, and does not \
                        declare `Capabilities::runs_workloads`";
            return Some(rule.to_owned());
        }
        if workload.audit_reads().is_empty() {
            return Some("the workload must have at least one read in `audit_reads`".to_owned());
        }
    }
    let (atomic, sector) = (subject.disks().atomic, Disks::ANY.atomic);
    if atomic == 0 || !atomic.is_multiple_of(sector) {
        return Some(format!(
            "`Subject::disks` declares atomic writes of {atomic} bytes, which is not a positive \
             multiple of the sector size {sector}"
        ));
    }
    let replicas = setup.replicas;
    let mut quorums = subject.quorums(setup).into_iter();
    let quorum =
        quorums.find(|quorum| quorum.is_empty() || quorum.iter().any(|node| node.0 >= replicas))?;
    Some(format!(
        "`Subject::quorums` returned {quorum:?}, but a quorum must be a non-empty subset of \
         Node(0) to Node({})",
        replicas - 1
    ))
}
