//! Clusters of several nodes in this process, on real files and loopback sockets.
#![expect(clippy::unwrap_used, reason = "a failed step fails the test")]

#[macro_use]
mod platform;

mod backups;
mod failover;
mod harness;
mod machine;
mod machine_faults;
mod machine_versions;
mod membership;
mod readiness;
mod refusals;
mod rotation;
mod tls;
mod versions;
