//! Tests of the whole store on a fake disk.

mod bugs;
mod damage;
mod durability;
mod host;
mod salvage;
mod scrubbing;
