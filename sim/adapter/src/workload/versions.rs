//! The releases of a user's machine, and the raises between their versions.

use std::fmt::{self, Display, Formatter};

use super::{DynWorkload, Machine};

/// The build of a user's machine that a replica runs.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub enum Release {
    /// The machine under test.
    #[default]
    Current,
    /// [`DynWorkload::previous_machine`], or else the current machine.
    Previous,
}

/// A log entry that raises a version.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Raise {
    /// The engine's cluster version.
    Cluster(u16),
    /// The application's machine version.
    Machine(u16),
}

impl Display for Raise {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::Cluster(version) => write!(f, "raise to cluster version {version}"),
            Self::Machine(version) => write!(f, "raise to machine version {version}"),
        }
    }
}

/// The machine versions through which a simulation takes a workload.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct MachineVersions {
    /// The version of an empty machine: the oldest of the current release.
    pub first: u16,
    /// The version at which the upgrade takes place: the newest of the previous release. Without such
    /// a release, it is the last but one.
    pub shared: u16,
    /// The newest version of the current release.
    pub newest: u16,
}

impl MachineVersions {
    /// Returns the versions of a workload that has a machine.
    #[must_use]
    pub fn of(workload: &'static dyn DynWorkload) -> Self {
        let (first, newest) = Machine::new(workload).versions().into_inner();
        let previous = Machine::previous(workload).map(|it| *it.versions().end());
        let shared = previous.unwrap_or(newest.saturating_sub(1).max(first));
        Self {
            first,
            shared,
            newest,
        }
    }
}
