//! The standard libraries of other platforms, which rustup adds to the active toolchain.

use std::env::consts::{ARCH, OS};
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};

use crate::{cargo, process};

/// The target triple of Linux on 64-bit ARM.
pub const LINUX_ARM: &str = "aarch64-unknown-linux-gnu";
/// The target triple of macOS on ARM.
pub const MACOS_ARM: &str = "aarch64-apple-darwin";
/// The target triple of Windows on x86-64.
pub const WINDOWS: &str = "x86_64-pc-windows-msvc";

const TARGETS: [&str; 3] = [LINUX_ARM, MACOS_ARM, WINDOWS];

/// The active toolchain, with the standard library of each of [`TARGETS`].
pub struct CrossToolchain {
    target_dir: PathBuf,
}

impl CrossToolchain {
    /// Whether this machine can run the toolchain and the cross compiler for C.
    pub fn is_available() -> bool {
        (OS, ARCH) == ("linux", "x86_64")
    }

    /// Installs the libraries that are missing. Builds go to `target/cross`.
    pub fn install(root: &Path) -> Result<Self> {
        ensure!(Self::is_available(), "this task needs Linux on x86-64");
        process::stdout(Command::new("rustup").args(["target", "add"]).args(TARGETS))
            .context("rustup must install the standard libraries of the other platforms")?;
        let target_dir = root.join("target/cross");
        Ok(Self { target_dir })
    }

    /// Returns a cargo command that compiles for `target`, and fails at any warning.
    pub fn cargo(&self, subcommand: &str, target: &str) -> Command {
        let mut cargo = cargo::command();
        cargo
            .args([subcommand, "--quiet", "--locked", "--target", target])
            .env("RUSTFLAGS", "--deny warnings")
            .env("CARGO_TARGET_DIR", &self.target_dir);
        cargo
    }
}
