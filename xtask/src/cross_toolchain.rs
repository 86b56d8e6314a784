//! A Rust toolchain with the standard libraries of other platforms, from conda-forge.
//!
//! It has the workspace's `rust-version`, so its builds also check the oldest supported compiler.

use std::env::consts::{ARCH, OS};
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};

use crate::process;

/// The target triple of Linux on 64-bit ARM.
pub const LINUX_ARM: &str = "aarch64-unknown-linux-gnu";
/// The target triple of macOS on ARM.
pub const MACOS_ARM: &str = "aarch64-apple-darwin";
/// The target triple of Windows on x86-64.
pub const WINDOWS: &str = "x86_64-pc-windows-msvc";

const TARGETS: [&str; 3] = [LINUX_ARM, MACOS_ARM, WINDOWS];
const VERSION: &str = concat!(env!("CARGO_PKG_RUST_VERSION"), ".0");

/// An installed toolchain that has the standard library of each of [`TARGETS`].
pub struct CrossToolchain {
    prefix: PathBuf,
    target_dir: PathBuf,
}

impl CrossToolchain {
    /// Whether this machine can run the toolchain and the cross compiler for C.
    pub fn is_available() -> bool {
        (OS, ARCH) == ("linux", "x86_64")
    }

    /// Installs the toolchain below `target/cross`, unless it is already there.
    pub fn install(root: &Path) -> Result<Self> {
        ensure!(Self::is_available(), "this task needs Linux on x86-64");
        let folder = root.join("target/cross");
        let prefix = folder.join(format!("rust-{VERSION}"));
        let has_library = |target: &&str| prefix.join("lib/rustlib").join(target).is_dir();
        if !TARGETS.iter().all(has_library) {
            let mut install = Command::new("micromamba");
            install
                .args(["create", "--yes", "--quiet", "--channel", "conda-forge"])
                .arg("--prefix")
                .arg(&prefix)
                .arg(format!("rust={VERSION}"))
                .args(TARGETS.map(|target| format!("rust-std-{target}={VERSION}")));
            process::stdout(&mut install)
                .context("micromamba must install Rust from conda-forge")?;
        }
        Ok(Self {
            prefix,
            target_dir: folder.join("build"),
        })
    }

    /// Returns a cargo command that compiles for `target`, and fails at any warning.
    pub fn cargo(&self, subcommand: &str, target: &str) -> Command {
        let mut cargo = Command::new(self.prefix.join("bin/cargo"));
        cargo
            .args([subcommand, "--quiet", "--locked", "--target", target])
            .env("RUSTC", self.prefix.join("bin/rustc"))
            .env("RUSTFLAGS", "--deny warnings")
            .env("CARGO_TARGET_DIR", &self.target_dir)
            // By default, this toolchain links build scripts with conda's C compiler.
            .env("CARGO_TARGET_X86_64_UNKNOWN_LINUX_GNU_LINKER", "cc");
        cargo
    }
}
