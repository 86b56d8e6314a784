//! Tests of the whole store on a fake disk.

mod bugs;
mod corruption;
mod durability;
mod host;
mod salvage;
mod scrubbing;
