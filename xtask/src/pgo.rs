//! `dist`: builds `synod` with profile-guided optimisation, for distribution and for `bench`.
//!
//! An instrumented build first runs a short version of every benchmark. The second build uses the
//! resulting profile to inline and lay out the code that runs most often.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::SystemTime;

use anyhow::Result;

use crate::process::stdout;
use crate::{cargo, llvm, workspace};

/// The folder of both builds, inside `target/`.
const FOLDER: &str = "guided";

/// Compiler flags for code layout. One simulated event runs more code than the instruction cache
/// holds, so these flags place blocks that run in sequence side by side (Newell and Pupyrev,
/// "Improved basic block reordering", 2020) and move cold blocks elsewhere.
const LAYOUT_FLAGS: &[&str] = if cfg!(all(target_os = "linux", target_arch = "x86_64")) {
    &[
        "-Cllvm-args=-enable-ext-tsp-block-placement",
        "-Cllvm-args=-enable-split-machine-functions",
        "-Clink-arg=-Wl,-z,keep-text-section-prefix",
    ]
} else {
    &[]
};

/// Builds `synod` or `xtask-sim` with profile-guided optimisation, and returns its folder.
///
/// # Errors
/// A build or the training run failed, or the toolchain has no `llvm-profdata`.
pub fn build(program: &str) -> Result<PathBuf> {
    let profdata = llvm::tool("llvm-profdata")?;
    let folder = workspace::root().join("target").join(FOLDER);
    let (counts, profile) = (folder.join("counts"), folder.join("profile"));
    eprintln!("building the instrumented program");
    let generate = format!("-Cprofile-generate={}", counts.display());
    let instrumented = compile(&folder.join("instrumented"), "xtask-sim", &[&generate])?;
    let instrumented = instrumented.join("xtask-sim");
    // A profile that is newer than the instrumented program is still valid.
    if modified(&profile) < modified(&instrumented) {
        workspace::remove_folder(&counts)?;
        eprintln!("running the training workload");
        stdout(Command::new(instrumented).args(["bench", "--train"]))?;
        let merge = ["merge", "--output"];
        stdout(Command::new(profdata).args(merge).args([&profile, &counts]))?;
    }
    eprintln!("building the optimised program");
    let use_profile = format!("-Cprofile-use={}", profile.display());
    let flags = [&[use_profile.as_str()], LAYOUT_FLAGS].concat();
    compile(&folder, program, &flags)
}

/// Builds `program` with these compiler flags and returns its folder.
fn compile(target_dir: &Path, program: &str, flags: &[&str]) -> Result<PathBuf> {
    let options = format!("--quiet --locked --release -p synod-sim -p xtask-sim --bin {program}");
    let programs = cargo::build_with_flags(&options, flags, target_dir)?;
    let mut path = cargo::find_program(&programs, program)?;
    path.pop();
    Ok(path)
}

/// Returns the modification time of `file`. A missing file gives `None`, which sorts first.
fn modified(file: &Path) -> Option<SystemTime> {
    std::fs::metadata(file)
        .and_then(|file| file.modified())
        .ok()
}
