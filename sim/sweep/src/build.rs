//! The version and identity of the running build.

use std::sync::OnceLock;

use synod_adapter::catalog;
use xxhash_rust::xxh3::xxh3_64;

use crate::invocation::Invocation;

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

/// Returns the facts about this build. They are unknown if the program does not link `synod-sim`.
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

/// Returns the build's identity. Digests are comparable only between builds of equal identity.
///
/// This is the hash of Synod's sources. If third-party engines are linked in, their sources are
/// unknown, so it is the hash of the executable instead. An engine in other processes adds
/// the [identity of its runner](synod_adapter::internal::Runner::identity).
pub fn identity() -> &'static str {
    static EXECUTABLE_HASH: OnceLock<String> = OnceLock::new();
    static COMMAND_HASH: OnceLock<String> = OnceLock::new();
    if let Some(runner) = Invocation::of_catalog().runner() {
        return COMMAND_HASH.get_or_init(|| {
            format!(
                "{:016x}",
                runner.identity() ^ xxh3_64(info().source_hash.as_bytes())
            )
        });
    }
    if catalog::external().is_empty() {
        return info().source_hash;
    }
    EXECUTABLE_HASH.get_or_init(|| {
        let program = std::env::current_exe().and_then(std::fs::read);
        program.map_or_else(
            |_| "unknown".to_owned(),
            |bytes| format!("{:016x}", xxh3_64(&bytes)),
        )
    })
}
