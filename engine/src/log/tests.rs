//! Tests of the whole store on a fake disk.

mod both_logs;
mod bugs;
mod corruption;
mod durability;
mod host;
mod ring;
mod salvage;
mod scrubbing;
