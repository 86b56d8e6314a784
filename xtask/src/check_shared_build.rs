//! `check-shared-build`: verifies that `cargo run` and `cargo test --workspace` share every crate.
//!
//! Cargo gives a dependency only the features that the selected packages ask for. If the tests ask
//! for one more, they compile the simulator a second time.

use std::process::Command;

use anyhow::{Context, Result, ensure};
use serde_json::Value;

use crate::{cargo, process};

/// Builds both selections, and returns an error that names the crates which only `cargo run` uses.
pub fn run() -> Result<()> {
    let tested = artifacts(cargo::command().args(cargo::DEV_BUILD))?;
    let mut unshared = artifacts(cargo::command().args(["build", "--bin", "synod"]))?;
    unshared.retain(|artifact| !tested.iter().any(|other| other.files == artifact.files));
    let names = Vec::from_iter(unshared.iter().map(Artifact::description));
    ensure!(
        names.is_empty(),
        "the tests compile these crates again. Give the first of them the features of the tests, \
         in xtask/features/Cargo.toml:\n  {}",
        names.join("\n  ")
    );
    println!("`cargo run` and `cargo test --workspace` share every crate");
    Ok(())
}

/// The result of compiling one crate.
struct Artifact {
    name: Value,
    features: Value,
    /// The paths of the outputs. That of a library has a hash of its settings and dependencies.
    files: Value,
}

impl Artifact {
    fn description(&self) -> String {
        format!("{} with the features {}", self.name, self.features)
    }
}

/// Runs a cargo build command, and returns its artifacts with dependencies first.
fn artifacts(cargo: &mut Command) -> Result<Vec<Artifact>> {
    cargo.args(["--quiet", "--message-format", "json-render-diagnostics"]);
    let mut artifacts = Vec::new();
    for line in process::stdout(cargo)?.lines() {
        let mut message: Value = serde_json::from_str(line).context("cargo's messages")?;
        if message["reason"] == "compiler-artifact" {
            artifacts.push(Artifact {
                name: message["target"]["name"].take(),
                features: message["features"].take(),
                files: message["filenames"].take(),
            });
        }
    }
    Ok(artifacts)
}
