//! `bench-server`: builds `synod-kv` and its benchmarks in release mode, and runs the latter.

use std::process::Command;

use anyhow::{Context, Result};

use crate::cargo;

/// Runs `xtask-servers` with `arguments`, and exits with its status.
pub fn run(arguments: &[String]) -> Result<()> {
    // Separate builds give the server the features that it has for its users.
    let build = |package| {
        let programs =
            cargo::build(cargo::command().args(["build", "--release", "--package", package]))?;
        cargo::find_program(&programs, package)
    };
    let status = Command::new(build("xtask-servers")?)
        .args(arguments)
        .env("SYNOD_KV", build("synod-kv")?)
        .status();
    let status = status.context("cannot start xtask-servers")?;
    std::process::exit(status.code().unwrap_or(1))
}
