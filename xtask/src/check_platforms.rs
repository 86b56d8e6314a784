//! `check-platforms`: type-checks the code for each platform that the README names.
//!
//! Nothing is linked or run, so the check needs neither Apple's nor Microsoft's SDK.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use serde::Deserialize;

use crate::cross_toolchain::{CrossToolchain, LINUX_ARM, MACOS_ARM, WINDOWS};
use crate::{cargo, process};

/// Each target, and the cargo arguments that select what must compile for it.
const PLATFORMS: [(&str, &str); 3] = [
    (MACOS_ARM, "--workspace --all-targets"),
    (LINUX_ARM, "--workspace --all-targets"),
    (WINDOWS, "--package synod-sim"),
];

/// The part of the output of `cargo metadata` that is needed here.
#[derive(Deserialize)]
struct Metadata {
    packages: Vec<Package>,
}

#[derive(Deserialize)]
struct Package {
    /// The name of the native library that the package's build script compiles.
    links: Option<String>,
}

/// Checks every platform, even after a failure, and returns an error that names those that failed.
pub fn run(root: &Path) -> Result<()> {
    let toolchain = CrossToolchain::install(root)?;
    let libraries = native_libraries()?;
    let mut failed = Vec::new();
    for (target, selection) in PLATFORMS {
        let mut check = toolchain.cargo("check", target);
        check.args(selection.split(' '));
        // Cargo skips the build script of a library that is configured here, so no C is compiled.
        for library in &libraries {
            check.args([
                "--config",
                &format!("target.{target}.{library}.rustc-link-lib=[]"),
            ]);
        }
        if check.status().context("cannot start cargo")?.success() {
            println!("{target}: `cargo check {selection}` passes");
        } else {
            failed.push(target);
        }
    }
    ensure!(
        failed.is_empty(),
        "the code does not compile for {}",
        failed.join(", ")
    );
    Ok(())
}

fn native_libraries() -> Result<Vec<String>> {
    let arguments = ["metadata", "--locked", "--format-version", "1"];
    let json = process::stdout(cargo::command().args(arguments))?;
    let Metadata { packages } = serde_json::from_str(&json).context("cargo metadata")?;
    Ok(packages
        .into_iter()
        .filter_map(|package| package.links)
        .collect())
}
