//! `coverage`: lists the code of the engine that the default sweep never reaches, by LLVM's source coverage.

mod exemptions;
mod regions;

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use clap::Args;

use self::regions::FileRegions;
use crate::process::{self, stdout};
use crate::workspace::{self, path_context};
use crate::{cargo, llvm};

/// The modules in `engine/src` that hold the protocol, the log and the client.
const MODULES: [&str; 9] = [
    "boots",
    "client",
    "log",
    "membership",
    "node",
    "outbox",
    "quorum",
    "replica",
    "roles",
];

/// The arguments of `coverage`.
#[derive(Args)]
pub(crate) struct Arguments {
    /// The seeds of the default suite
    #[arg(long, default_value = "0..2000")]
    seeds: String,
    /// A `synod` that was built from these sources with -Cinstrument-coverage [default: a new build]
    #[arg(long, value_name = "FILE")]
    synod: Option<PathBuf>,
}

pub(crate) fn run(root: &Path, arguments: &Arguments) -> Result<()> {
    let (profdata, cov) = (llvm::tool("llvm-profdata")?, llvm::tool("llvm-cov")?);
    let folder = root.join("target/coverage");
    let synod = arguments.synod.clone().map_or_else(|| build(&folder), Ok)?;
    let (counts, profile) = (folder.join("counts"), folder.join("profile"));
    workspace::remove_folder(&counts)?;
    eprintln!("sweeping seeds {}", arguments.seeds);
    // The counters are not atomic, and a worker process that is killed would not write them.
    let options = format!(
        "--seeds {} --in-process --jobs 1 --shrink 0 --out target/coverage/sweep",
        arguments.seeds
    );
    process::sweep(
        Command::new(&synod).env("LLVM_PROFILE_FILE", counts.join("%p.profraw")),
        &options,
    )?;
    stdout(
        Command::new(profdata)
            .args(["merge", "--sparse", "--output"])
            .args([&profile, &counts]),
    )?;
    let export = ["export", "--skip-expansions", "--instr-profile"];
    let files = regions::parse(&stdout(
        Command::new(cov).args(export).args([&profile, &synod]),
    )?)?;

    let (mut all, mut unreached) = (0, 0);
    for (path, mut regions) in files {
        let path = path.strip_prefix(root).unwrap_or(&path);
        if is_measured(path) {
            let source = workspace::read(&root.join(path))?;
            let exempt = exemptions::of(&source).with_context(path_context(path))?;
            regions.retain(|(start, _), _| !exempt.iter().any(|it| it.contains(start)));
            all += regions.len();
            unreached += regions.values().filter(|is_reached| !**is_reached).count();
            print_gaps(path, &source, &regions);
        }
    }
    ensure!(
        all > unreached,
        "the profile has no counts for the engine's sources"
    );
    println!("{unreached} of {all} regions were never reached");
    Ok(())
}

/// Builds in the dev profile, which optimises the code of a run.
fn build(folder: &Path) -> Result<PathBuf> {
    let options = "--package synod-sim --bin synod";
    let programs = cargo::build_with_flags(options, &["-Cinstrument-coverage"], folder)?;
    cargo::find_program(&programs, "synod")
}

fn is_measured(path: &Path) -> bool {
    let module = path.with_extension("");
    !module.iter().any(|part| part == "injected")
        && MODULES
            .iter()
            .any(|it| module.starts_with(Path::new("engine/src").join(it)))
}

/// Prints one line for each series of regions that were not reached.
fn print_gaps(path: &Path, source: &str, regions: &FileRegions) {
    for series in Vec::from_iter(regions).chunk_by(|one, next| one.1 == next.1) {
        if let (((line, column), _), false) = series[0] {
            let text = source.lines().nth(line - 1).unwrap_or_default().trim();
            println!(
                "{}:{line}:{column}: {} from `{text}`",
                path.display(),
                series.len()
            );
        }
    }
}
