//! Replica state that is derived from messages and disks.

pub(super) mod accepts;
pub(super) mod durability;
pub(super) mod leaders;
