//! The `synod-kv` program, as its users run it.
#![expect(clippy::unwrap_used, reason = "a failed step fails the test")]

#[macro_use]
mod platform;

mod copies;
mod dev;
mod directories;
mod discovery;
mod draining;
mod harness;
mod locks;
mod merging;
mod operations;
mod persistent_memory;
mod pipelines;
mod redundancy;
mod refusals;
mod released;
mod rotation;
mod valkey;
