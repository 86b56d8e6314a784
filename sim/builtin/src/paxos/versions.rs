//! Maps the engine's cluster version and machine version to the one version of a scenario.
//!
//! | version | a workload's software | its machine version after the raise |
//! |---|---|---|
//! | 1 and 2 | the previous release | the oldest |
//! | 3 | the previous release | the newest of that release |
//! | 4 | the current release | the newest |
//!
//! Only a workload with a previous release or several machine versions has version 4. For the engine,
//! that is machine version 2, whichever numbers the workload uses.

use synod_adapter::workload::Release;
use synod_engine::membership::{ClusterVersion, MachineVersion, Membership};

/// The version of a cluster whose application is upgraded.
pub(crate) const UPGRADED: u32 = ClusterVersion::LATEST.0 as u32 + 1;
/// The engine's machine version at [`UPGRADED`].
pub(super) const UPGRADED_MACHINE: MachineVersion = MachineVersion(2);

pub(super) fn of_membership(membership: &Membership) -> u32 {
    u32::from(membership.version.0)
        + u32::from(membership.machine_version.0 - MachineVersion::FIRST.0)
}

pub(super) const fn release_of(software: u32) -> Release {
    if software < UPGRADED {
        Release::Previous
    } else {
        Release::Current
    }
}
