//! The faults that are in effect.

pub(super) mod active;
