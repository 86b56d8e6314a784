//! `compare-arm`: verifies that a run does not depend on the processor. It builds `synod` for ARM
//! Linux, and runs it under `qemu-user`.

use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};

use crate::cargo::{self, DevBuild};
use crate::cross_toolchain::{CrossToolchain, LINUX_ARM};
use crate::process;

const SEEDS: &str = "0..40";

const C_COMPILER: &str = "aarch64-linux-gnu-gcc";
const EMULATOR: &str = "qemu-aarch64";
/// The folder in which Debian and Ubuntu keep the C library for ARM.
const SYSROOT: &str = "/usr/aarch64-linux-gnu";

/// Sweeps with both programs, and returns an error if the digests differ.
pub fn run(root: &Path) -> Result<()> {
    let toolchain = CrossToolchain::install(root)?;
    for program in [C_COMPILER, EMULATOR] {
        process::stdout(Command::new(program).arg("--version"))
            .context("install gcc-aarch64-linux-gnu, libc6-dev-arm64-cross and qemu-user")?;
    }
    let mut build = toolchain.cargo("build", LINUX_ARM);
    build.env("CARGO_TARGET_AARCH64_UNKNOWN_LINUX_GNU_LINKER", C_COMPILER);
    let arm_synod = cargo::find_program(&cargo::build(&mut build)?, "synod")?;

    let mut emulator = Command::new(EMULATOR);
    let arm = digest(emulator.args(["-L", SYSROOT]).arg(arm_synod), "arm")?;
    let native = digest(&mut Command::new(DevBuild::new()?.synod), "x86-64")?;
    ensure!(
        arm == native,
        "seeds {SEEDS} have digest {arm} on ARM and {native} on x86-64; the results are in \
         target/compare-arm"
    );
    println!("seeds {SEEDS} have digest {arm} on ARM and on x86-64");
    Ok(())
}

fn digest(synod: &mut Command, name: &str) -> Result<String> {
    // Without `binfmt_misc`, an emulated program cannot start itself as a worker.
    let options = format!("--seeds {SEEDS} --in-process --out target/compare-arm/{name}");
    Ok(process::sweep(synod, &options)?.digest)
}
