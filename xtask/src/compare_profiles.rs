//! `compare-profiles`: verifies that a run does not depend on the build profile. Debug builds have
//! other optimisation levels and a few more assertions, whose side effects would change runs.

use std::path::Path;
use std::process::Command;

use anyhow::{Result, bail};

use crate::cargo::{self, DevBuild};
use crate::process;

const SEEDS: &str = "0..300";

/// Builds `synod` in both profiles, and returns an error if their sweeps have different digests.
pub fn run() -> Result<()> {
    let programs = cargo::build(cargo::command().args(["build", "--release"]))?;
    let release = digest(&cargo::find_program(&programs, "synod")?, "release")?;
    let debug = digest(&DevBuild::new()?.synod, "debug")?;
    if debug != release {
        bail!(
            "seeds {SEEDS} have digest {debug} in debug and {release} in release; the results are \
             in target/compare-profiles"
        );
    }
    println!("seeds {SEEDS} have digest {debug} in debug and in release");
    Ok(())
}

fn digest(synod: &Path, profile: &str) -> Result<String> {
    let options = format!("--seeds {SEEDS} --out target/compare-profiles/{profile}");
    let summary = process::sweep(&mut Command::new(synod), &options)?;
    Ok(summary.digest)
}
