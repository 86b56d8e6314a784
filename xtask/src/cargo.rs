//! Runs cargo and finds the programs that it builds.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result};
use serde_json::Value;

use crate::process;
use crate::workspace::path_context;

/// The arguments that build the programs from the same crates as `cargo test --workspace`.
///
/// The features of a dependency vary with the selected packages, and with whether dev-dependencies
/// are in use. `--examples` is the cheapest way to put them in use.
pub(crate) const DEV_BUILD: [&str; 4] = ["build", "--workspace", "--bins", "--examples"];

/// Returns a command for the cargo that started this program, or else the one on `PATH`.
pub fn command() -> Command {
    Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()))
}

/// Runs a cargo build command and returns the paths of the programs that it built.
pub fn build(cargo: &mut Command) -> Result<Vec<PathBuf>> {
    let messages = process::stdout(cargo.args(["--message-format", "json-render-diagnostics"]))?;
    let program = |line| {
        let message: Value = serde_json::from_str(line).ok()?;
        Some(PathBuf::from(message["executable"].as_str()?))
    };
    Ok(messages.lines().filter_map(program).collect())
}

/// Runs `cargo build` with the space-separated `options` and these compiler flags. Passes `--target`,
/// because without it cargo also applies the flags to build scripts and macros.
pub(crate) fn build_with_flags(options: &str, flags: &[&str], out: &Path) -> Result<Vec<PathBuf>> {
    let host = process::stdout(Command::new("rustc").args(["--print", "host-tuple"]))?;
    let mut cargo = command();
    cargo.arg("build").args(options.split(' '));
    cargo.args(["--target", &host, "--target-dir"]).arg(out);
    cargo.env("CARGO_INCREMENTAL", "0");
    build(cargo.env("CARGO_ENCODED_RUSTFLAGS", flags.join("\x1f")))
}

/// Returns the path of the program called `name` among the results of [`build`].
pub fn find_program(programs: &[PathBuf], name: &str) -> Result<PathBuf> {
    let is_named = |path: &&PathBuf| path.file_stem().is_some_and(|stem| stem == name);
    let program = programs.iter().find(is_named).cloned();
    program.with_context(|| format!("cargo built no program called {name}"))
}

/// The option that saves a task its build of `synod`.
#[derive(clap::Args, Default)]
pub(crate) struct SynodOption {
    /// The `synod` to run, relative to the repository [default: a build of this checkout]
    #[arg(long, value_name = "FILE")]
    synod: Option<PathBuf>,
}

impl SynodOption {
    pub fn or_dev_build(&self) -> Result<PathBuf> {
        self.given().unwrap_or_else(|| Ok(DevBuild::new()?.synod))
    }

    pub fn or_release_build(&self) -> Result<PathBuf> {
        let arguments = ["build", "--release", "--bin", "synod"];
        self.given()
            .unwrap_or_else(|| find_program(&build(command().args(arguments))?, "synod"))
    }

    fn given(&self) -> Option<Result<PathBuf>> {
        let path = self.synod.as_ref()?;
        Some(path.canonicalize().with_context(path_context(path)))
    }
}

/// The workspace's programs in the dev profile, which optimises the simulation crates.
pub(crate) struct DevBuild {
    pub synod: PathBuf,
    pub xtask: PathBuf,
    pub xtask_sim: PathBuf,
}

impl DevBuild {
    /// Builds the programs, sharing every crate with `cargo test --workspace`.
    pub fn new() -> Result<Self> {
        let programs = build(command().args(DEV_BUILD))?;
        Ok(Self {
            synod: find_program(&programs, "synod")?,
            xtask: find_program(&programs, "xtask")?,
            xtask_sim: find_program(&programs, "xtask-sim")?,
        })
    }
}
