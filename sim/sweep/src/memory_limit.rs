//! Limits a worker's address space, so that a run that allocates without bound fails at the same
//! point on every machine and does not affect other runs.
//!
//! The first limit on a run is its [accounted bytes](synod_core::run::ACCOUNTED_BYTES_MAX), which
//! is deterministic. This limit catches memory that is not accounted, or is allocated in one step.

/// A worker's address space limit in bytes, about 50 times its normal use. It includes the 1 GiB
/// that the allocator reserves at startup.
pub const ADDRESS_SPACE_BYTES: u64 = 2 << 30;

/// Limits the address space of this process to `bytes`, unless the limit is already lower.
/// This has no effect on macOS, which rejects or ignores the limit, or on systems other than Unix.
pub fn limit(bytes: u64) {
    #[cfg(unix)]
    {
        use nix::sys::resource::{Resource, getrlimit, setrlimit};
        if let Ok((soft, hard)) = getrlimit(Resource::RLIMIT_AS) {
            let _ = setrlimit(Resource::RLIMIT_AS, soft.min(bytes), hard);
        }
    }
    #[cfg(not(unix))]
    let _ = bytes;
}

/// Whether a line of standard error is the Rust runtime's message for a failed allocation.
pub(crate) fn is_allocation_failure(line: &str) -> bool {
    line.split_once("memory allocation of ")
        .is_some_and(|(_, rest)| rest.ends_with(" bytes failed"))
}

#[cfg(all(test, target_os = "linux"))]
mod tests;
