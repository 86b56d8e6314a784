//! Which build this is.

use std::sync::OnceLock;

use synod_adapter::catalog;
use xxhash_rust::xxh3::xxh3_64;

/// Facts about the build that only the top crate's build script knows.
///
/// They are collected at link time, so that a new commit rebuilds only that crate.
pub struct BuildInfo {
    /// The commit, or `unknown`.
    pub commit: &'static str,
    /// A hash of the sources and locked dependencies. The profile does not matter.
    pub source_hash: &'static str,
    /// Where cargo got the sources: `package`, `checkout`, or `git REVISION URL`.
    pub built_from: &'static str,
    /// The folder of the `synod-sim` package at build time.
    pub package_folder: &'static str,
}

inventory::collect!(BuildInfo);

/// The facts about this build. They are unknown in a program that does not link `synod-sim`.
#[must_use]
pub fn info() -> &'static BuildInfo {
    inventory::iter::<BuildInfo>().next().unwrap_or(&BuildInfo {
        commit: "unknown",
        source_hash: "unknown",
        built_from: "package",
        package_folder: "",
    })
}

/// The version of the package.
pub const VERSION: &str = env!("CARGO_PKG_VERSION");

/// What tells builds apart: digests are comparable only where it is equal. The source hash, and with guests,
/// whose sources nobody here knows, a hash of the whole program: each build of a guest is another.
#[must_use]
pub fn identity() -> &'static str {
    static WITH_GUESTS: OnceLock<String> = OnceLock::new();
    if catalog::guests().is_empty() {
        return info().source_hash;
    }
    WITH_GUESTS.get_or_init(|| {
        let program = std::env::current_exe().and_then(std::fs::read);
        // A program that cannot be read is like no other.
        program.map_or_else(
            |_| "unknown".to_owned(),
            |bytes| format!("{:016x}", xxh3_64(&bytes)),
        )
    })
}
