//! `compare-profiles` and `compare-arm`: verify that two builds of `synod` give the same runs.

use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};

use crate::cargo::{self, DevBuild, SynodOption};
use crate::cross_toolchain::{CrossToolchain, LINUX_ARM};
use crate::process;

const C_COMPILER: &str = "aarch64-linux-gnu-gcc";
const EMULATOR: &str = "qemu-aarch64";
/// The folder in which Debian and Ubuntu keep the C library for ARM.
const SYSROOT: &str = "/usr/aarch64-linux-gnu";

/// Compares the release profile. Debug builds have other optimisation levels and a few more
/// assertions, whose side effects would change runs.
pub fn profiles() -> Result<()> {
    let release = Command::new(SynodOption::default().or_release_build()?);
    compare_with_dev_build("release", release, "--seeds 0..300")
}

/// Compares a build for ARM Linux, which runs under `qemu-user`.
pub fn arm(root: &Path) -> Result<()> {
    let toolchain = CrossToolchain::install(root)?;
    for program in [C_COMPILER, EMULATOR] {
        process::stdout(Command::new(program).arg("--version"))
            .context("install gcc-aarch64-linux-gnu, libc6-dev-arm64-cross and qemu-user")?;
    }
    let mut build = toolchain.cargo("build", LINUX_ARM);
    build.env("CARGO_TARGET_AARCH64_UNKNOWN_LINUX_GNU_LINKER", C_COMPILER);
    let arm_synod = cargo::find_program(&cargo::build(&mut build)?, "synod")?;

    let mut emulator = Command::new(EMULATOR);
    emulator.args(["-L", SYSROOT]).arg(arm_synod);
    // Without `binfmt_misc`, an emulated program cannot start itself as a worker.
    compare_with_dev_build("arm", emulator, "--seeds 0..40 --in-process")
}

/// Sweeps with both programs, and returns an error if the digests differ.
fn compare_with_dev_build(name: &str, other: Command, options: &str) -> Result<()> {
    let out = format!("target/compare-{name}");
    let digest = |mut synod: Command, name: &str| {
        process::sweep(&mut synod, &format!("{options} --out {out}/{name}")).map(|it| it.digest)
    };
    let other = digest(other, name)?;
    let dev = digest(Command::new(DevBuild::new()?.synod), "dev")?;
    let report = format!("`{options}` has digest {dev} in the dev build and {other} in {name}");
    ensure!(dev == other, "{report}; the results are in {out}");
    println!("{report}");
    Ok(())
}
