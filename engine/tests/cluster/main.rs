//! Tests of whole clusters, through the public API alone.

mod directory;
mod far_accepts;
mod full_disks;
mod harness;
mod released;
mod repairs;
mod unknown_kinds;
mod voided_groups;
