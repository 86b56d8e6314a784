//! `archive`: builds the archive of a release for this platform, and uses it outside the checkout.
//!
//! The archive also has the sources, because a harness in Rust compiles the simulator into itself.

use std::env::consts::{ARCH, OS};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};

use crate::workspace::{self, path_context};
use crate::{cargo, pgo, process};

/// The arguments of `archive`.
#[derive(clap::Args)]
pub struct Arguments {
    /// Fail unless this git tag names the workspace's version, as v1.2.3 does
    #[arg(long)]
    tag: Option<String>,
    /// Pack this program instead of building any; can be repeated, and must include `synod`
    #[arg(long, value_name = "FILE")]
    program: Vec<PathBuf>,
}

pub fn run(root: &Path, arguments: &Arguments) -> Result<()> {
    let expected = concat!("v", env!("CARGO_PKG_VERSION"));
    if let Some(tag) = &arguments.tag {
        ensure!(
            tag == expected,
            "the tag is {tag}, but the version in Cargo.toml needs {expected}"
        );
    }
    let programs = if arguments.program.is_empty() {
        build()?
    } else {
        arguments.program.clone()
    };
    let archive = pack(root, &programs, &root.join("target/archive"))?;
    check(&archive, 100)?;
    println!("{}", archive.display());
    Ok(())
}

fn build() -> Result<Vec<PathBuf>> {
    let mut programs = vec![pgo::build("synod")?.join("synod")];
    for (name, manifest) in [
        ("synod-kv", "engine/server/Cargo.toml"),
        ("synod-wasi", "sim/wasi/Cargo.toml"),
    ] {
        let arguments = [
            "build",
            "--locked",
            "--release",
            "--manifest-path",
            manifest,
        ];
        programs.push(cargo::find_program(
            &cargo::build(cargo::command().args(arguments))?,
            name,
        )?);
    }
    Ok(programs)
}

/// Writes an archive into `output`, and returns its path.
pub fn pack(root: &Path, programs: &[PathBuf], output: &Path) -> Result<PathBuf> {
    let name = format!("synod-{OS}-{ARCH}");
    let folder = output.join(&name);
    workspace::remove_folder(&folder)?;
    workspace::copy_tree(root, &folder.join("synod-sources"))?;
    let licences = ["LICENSE-APACHE", "LICENSE-MIT"].map(|it| root.join(it));
    for file in programs.iter().chain(&licences) {
        let copy = folder.join(file.file_name().unwrap_or_default());
        fs::copy(file, copy).with_context(path_context(file))?;
    }
    let archive = output.join(format!("{name}.tar.gz"));
    process::stdout(
        Command::new("tar")
            .arg("-czf")
            .arg(&archive)
            .arg(name)
            .current_dir(output),
    )?;
    workspace::remove_folder(&folder)?;
    Ok(archive)
}

/// Unpacks `archive` and uses its programs. Returns the digest of a default sweep of so many `runs`.
pub fn check(archive: &Path, runs: u64) -> Result<String> {
    let temporary = tempfile::tempdir()?;
    let folder = temporary.path().canonicalize()?;
    let command = |program: &str| {
        let mut command = Command::new(folder.join(program));
        command
            .current_dir(&folder)
            .env("XDG_CACHE_HOME", folder.join("cache"))
            .env_remove("SYNOD_SOURCES");
        command
    };
    process::stdout(
        Command::new("tar")
            .arg("-xzf")
            .arg(archive)
            .arg("--strip-components=1")
            .current_dir(&folder),
    )?;
    for program in ["synod-kv", "synod-wasi"]
        .into_iter()
        .filter(|it| folder.join(it).exists())
    {
        process::stdout(command(program).arg("--help"))?;
    }
    for harness in [
        "engine",
        "machine --state-machine",
        "python --lang python",
        "go --lang go",
        "javascript --lang javascript",
        "server --server-file",
        "broker --server-file --from mini-broker",
    ] {
        process::stdout(command("synod").arg("new-harness").args(harness.split(' ')))?;
    }
    for package in ["engine", "machine"] {
        let tree = process::stdout(
            cargo::command()
                .args(["tree", "--quiet"])
                .current_dir(folder.join(package)),
        )?;
        let sources = folder.join("synod-sources/sim");
        ensure!(
            tree.contains(&*sources.to_string_lossy()),
            "a harness does not use the archive's sources:\n{tree}"
        );
    }
    process::sweep(
        command("synod").args(["--exec", "python3 python/node.py"]),
        "--seeds 0..2",
    )?;
    if (OS, ARCH) == ("linux", "x86_64") {
        for server in ["mini-broker", "broker/server.toml"] {
            process::sweep(
                &mut command("synod"),
                &format!("--server {server} --seeds 0..2"),
            )?;
        }
    }
    Ok(process::sweep(&mut command("synod"), &format!("--seeds 0..{runs}"))?.digest)
}
