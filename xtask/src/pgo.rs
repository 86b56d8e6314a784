//! `dist`: what is measured and handed out. It is built twice: first so that it counts what it does,
//! and, after it has done a little of everything that `bench` measures, once more so that what runs
//! often is laid out and inlined for that (profile-guided optimisation).

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::SystemTime;

use crate::cargo;

/// Where both builds are, within cargo's folder for builds.
const FOLDER: &str = "guided";

/// An event runs through more code than the processor's cache holds. So what follows each other lies side by side
/// (Newell and Pupyrev, "Improved basic block reordering", 2020), and what hardly ever runs lies elsewhere.
const LAYOUT: &[&str] = if cfg!(all(target_os = "linux", target_arch = "x86_64")) {
    &[
        "-Cllvm-args=-enable-ext-tsp-block-placement",
        "-Cllvm-args=-enable-split-machine-functions",
        "-Clink-arg=-Wl,-z,keep-text-section-prefix",
    ]
} else {
    &[]
};

/// Builds the `synod` command and these chores, and says where they are.
///
/// # Errors
/// When a build or what it is to learn from fails, or the toolchain has no `llvm-profdata`.
pub fn build() -> Result<PathBuf, String> {
    let merge = profdata()?;
    let folder = std::path::absolute("target")
        .map_err(|error| error.to_string())?
        .join(FOLDER);
    let (counts, profile) = (folder.join("counts"), folder.join("profile"));
    eprintln!("building what counts");
    let generate = format!("-Cprofile-generate={}", counts.display());
    let program = compile(&folder.join("counting"), &["xtask"], &[&generate])?.join("xtask");
    // What has not changed since has nothing new to tell, and the last build is as good as another.
    if modified(&profile) < modified(&program) {
        if counts.exists() {
            std::fs::remove_dir_all(&counts)
                .map_err(|error| format!("{}: {error}", counts.display()))?;
        }
        eprintln!("letting it do a little of everything");
        said(Command::new(program).args(["bench", "--rehearse"]))?;
        let merged = ["merge", "--output"];
        said(Command::new(merge).args(merged).args([&profile, &counts]))?;
    }
    eprintln!("building what is fast");
    let guided = format!("-Cprofile-use={}", profile.display());
    let flags = [&[guided.as_str()], LAYOUT].concat();
    compile(&folder, &["synod", "xtask"], &flags)
}

/// Whether this program was built here.
///
/// # Errors
/// When it does not know where it is.
pub fn built_this() -> Result<bool, String> {
    let program = std::env::current_exe().map_err(|error| error.to_string())?;
    Ok(program.components().any(|part| part.as_os_str() == FOLDER))
}

/// Builds these programs into this folder, with flags for the compiler. A target is named, since flags are
/// for build scripts and macros too where none is.
fn compile(into: &Path, programs: &[&str], flags: &[&str]) -> Result<PathBuf, String> {
    let host = said(Command::new("rustc").args(["--print", "host-tuple"]))?;
    said(
        cargo::command()
            .args(["build", "--quiet", "--release", "--target", &host])
            .args(["--package", "synod-sim", "--package", "xtask"])
            .args(programs.iter().flat_map(|program| ["--bin", program]))
            .arg("--target-dir")
            .arg(into)
            .env("CARGO_INCREMENTAL", "0")
            .env("CARGO_PROFILE_RELEASE_LTO", "fat")
            .env("CARGO_PROFILE_RELEASE_CODEGEN_UNITS", "1")
            .env("CARGO_ENCODED_RUSTFLAGS", flags.join("\x1f")),
    )?;
    Ok(into.join(host).join("release"))
}

/// The tool that makes a profile of counts: only the one of the compiler's own version reads them.
/// `LLVM_PROFDATA` names it where the toolchain has none.
fn profdata() -> Result<PathBuf, String> {
    if let Some(named) = std::env::var_os("LLVM_PROFDATA") {
        return Ok(named.into());
    }
    let library = said(Command::new("rustc").args(["--print", "target-libdir"]))?;
    let tool = Path::new(&library)
        .with_file_name("bin")
        .join("llvm-profdata");
    if tool.exists() {
        Ok(tool)
    } else {
        Err(format!(
            "there is no {}; `rustup component add llvm-tools` installs it, or LLVM_PROFDATA names \
             one of the LLVM that `rustc -vV` shows",
            tool.display()
        ))
    }
}

/// When a file was written; nothing where there is none, which is before all else.
fn modified(file: &Path) -> Option<SystemTime> {
    std::fs::metadata(file)
        .and_then(|file| file.modified())
        .ok()
}

/// What it said on standard output.
fn said(command: &mut Command) -> Result<String, String> {
    let program = command.get_program().to_string_lossy().into_owned();
    match command.stderr(Stdio::inherit()).output() {
        Ok(done) if done.status.success() => {
            Ok(String::from_utf8_lossy(&done.stdout).trim().to_owned())
        }
        Ok(done) => Err(format!("{program}: {}", done.status)),
        Err(error) => Err(format!("{program}: {error}")),
    }
}
