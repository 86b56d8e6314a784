//! Maps the engine's cluster version and machine version to the one version of a scenario, which counts the raises.
//!
//! Without an upgrade of the application, it is the cluster version. A workload with a previous release or several
//! machine versions has one more:
//!
//! | version | the workload's software | its machine version after the raise | cluster version |
//! |---|---|---|---|
//! | 1 and 2 | the previous release | the oldest | 1 and 2 |
//! | 3 | the previous release | the newest of that release | 3 |
//! | 4 | the current release | the newest | 3 |
//! | 5 | the current release | the newest | 4 |
//!
//! For the engine, the newest is machine version 2, whichever numbers the workload uses.

use synod_adapter::workload::Release;
use synod_engine::membership::{ClusterVersion, MachineVersion, Membership};

/// The first version with the current release of an application.
pub(super) const UPGRADED: u32 = ClusterVersion::THIRD.0 as u32 + 1;
/// The newest version of a workload with an upgrade.
pub(crate) const NEWEST_UPGRADED: u32 = ClusterVersion::LATEST.0 as u32 + 1;
/// The engine's machine version from [`UPGRADED`] on.
pub(super) const UPGRADED_MACHINE: MachineVersion = MachineVersion(2);
/// The bit of a deployment's version that selects the current release. The other bits are the cluster version.
const CURRENT_RELEASE: u32 = 1 << 16;

/// Returns the deployment's version for the `version` of a workload with an upgrade.
pub(crate) const fn with_upgrade(version: u32) -> u32 {
    if version < UPGRADED {
        version
    } else {
        CURRENT_RELEASE | (version - 1)
    }
}

pub(super) fn of_membership(membership: &Membership) -> u32 {
    u32::from(membership.version.0)
        + u32::from(membership.machine_version.0 - MachineVersion::FIRST.0)
}

pub(super) fn max_cluster_version(deployed: u32) -> ClusterVersion {
    ClusterVersion(deployed as u16).min(ClusterVersion::LATEST)
}

pub(super) const fn release_of(deployed: u32) -> Release {
    if deployed & CURRENT_RELEASE == 0 {
        Release::Previous
    } else {
        Release::Current
    }
}
