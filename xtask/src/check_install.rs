//! `check-install`: verifies that `synod` runs a sweep when it is installed from a git URL, from the
//! output of `cargo package`, and from an archive. The builds fail if a package needs a file that it
//! does not ship.
//!
//! All start from a copy of the working tree, so they include uncommitted changes and work in a
//! shallow clone. The programs are installed into a temporary folder.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, bail};
use serde::Deserialize;

use crate::workspace::{self, path_context};
use crate::{archive, cargo, process};

/// The package that contains the `synod` program.
const PACKAGE: &str = "synod-sim";

/// The number of runs in each sweep. It is small because the packaged build is not optimised.
const RUNS: u64 = 4;

/// The part of the output of `cargo metadata` that is needed here.
#[derive(Deserialize)]
struct Metadata {
    packages: Vec<Package>,
}

#[derive(Deserialize)]
struct Package {
    name: String,
    version: String,
    /// The allowed registries: `None` for any, and empty for `publish = false`.
    publish: Option<Vec<String>>,
}

struct Folders {
    /// A git repository with one commit of the working tree.
    repository: PathBuf,
    /// Cargo's target folder for both installations.
    build: PathBuf,
    /// A folder outside the workspace, where neither cargo nor `synod` can find the checkout.
    temporary: PathBuf,
}

/// Installs `synod` in each way, and returns an error unless all give the same passing sweep.
pub fn run(root: &Path) -> Result<()> {
    let folders = Folders {
        repository: root.join("target/check-install/repository"),
        build: root.join("target/check-install/build"),
        temporary: std::env::temp_dir().join(format!("synod-install-{}", std::process::id())),
    };
    fs::create_dir(&folders.temporary).with_context(path_context(&folders.temporary))?;
    let result = check(root, &folders);
    result.and(workspace::remove_folder(&folders.temporary))
}

fn check(root: &Path, folders: &Folders) -> Result<()> {
    commit_working_tree(root, &folders.repository)?;
    let unpacked = unpack_packages(folders)?;
    let url = format!("file://{}", folders.repository.display());
    let from_git = install_and_sweep(folders, "git", &["--git", &url, PACKAGE])?;
    let path = unpacked.to_string_lossy();
    let from_package = install_and_sweep(folders, "package", &["--path", &path])?;
    if from_git != from_package {
        bail!(
            "the sweep has digest {from_git} when installed from git, and {from_package} when \
             installed from packages"
        );
    }
    let programs = [folders.temporary.join("git/bin/synod")];
    let from_archive = archive::check(&archive::pack(root, &programs, &folders.temporary)?, RUNS)?;
    if from_archive != from_git {
        bail!(
            "the sweep has digest {from_git} when installed from git, and {from_archive} from an archive"
        );
    }
    println!("all three installations ran {RUNS} seeds with digest {from_git}");
    Ok(())
}

fn commit_working_tree(root: &Path, repository: &Path) -> Result<()> {
    workspace::remove_folder(repository)?;
    workspace::copy_tree(root, repository)?;
    add_release_profile(repository)?;
    let commit = "-c user.name=xtask -c user.email=xtask@example.invalid -c commit.gpgsign=false \
                  commit --quiet --message snapshot";
    for arguments in ["init --quiet", "add --all", commit] {
        let mut git = Command::new("git");
        process::stdout(git.args(arguments.split(' ')).current_dir(repository))?;
    }
    Ok(())
}

/// Copies the workspace's release profile into the manifests of the programs, because `cargo package`
/// drops it. In the checkout, these copies would make every cargo command print a warning.
fn add_release_profile(repository: &Path) -> Result<()> {
    let workspace: toml::Table = workspace::read(&repository.join("Cargo.toml"))?.parse()?;
    let mut release = workspace["profile"]["release"].clone();
    // These overrides only shorten the build, and cargo warns of each that a program does not use.
    release
        .as_table_mut()
        .context("no release profile")?
        .remove("package");
    let profile = format!("\n[profile.release]\n{}", toml::to_string(&release)?);
    for manifest in ["sim/Cargo.toml", "engine/server/Cargo.toml"].map(|it| repository.join(it)) {
        workspace::write(&manifest, workspace::read(&manifest)? + &profile)?;
    }
    Ok(())
}

/// Packages every publishable crate, unpacks the archives, and returns the folder of [`PACKAGE`].
/// Its dependencies are patched to the other unpacked folders, in place of a registry.
fn unpack_packages(folders: &Folders) -> Result<PathBuf> {
    let cargo_in = |folder: &Path| {
        let mut cargo = cargo::command();
        cargo
            .current_dir(folder)
            .env("CARGO_TARGET_DIR", &folders.build);
        cargo
    };
    let metadata = ["metadata", "--no-deps", "--format-version", "1"];
    let metadata = process::stdout(cargo_in(&folders.repository).args(metadata))?;
    let Metadata { mut packages } = serde_json::from_str(&metadata).context("cargo metadata")?;
    packages.retain(|package| !package.publish.as_ref().is_some_and(Vec::is_empty));
    let selection = packages.iter().flat_map(|package| ["-p", &package.name]);
    let package = ["package", "--quiet", "--no-verify"];
    process::stdout(cargo_in(&folders.repository).args(package).args(selection))?;

    let unpacked = folders.temporary.join("unpacked");
    fs::create_dir(&unpacked).with_context(path_context(&unpacked))?;
    let (mut patches, mut main) = ("[patch.crates-io]\n".to_owned(), None);
    for Package { name, version, .. } in &packages {
        let folder = format!("{name}-{version}");
        let archive = folders.build.join(format!("package/{folder}.crate"));
        let mut tar = Command::new("tar");
        // `-m` sets fresh modification times, so that cargo never reuses an older build.
        process::stdout(tar.arg("-xmzf").arg(archive).current_dir(&unpacked))?;
        for file in ["LICENSE-APACHE", "LICENSE-MIT", "README.md"] {
            workspace::read(&unpacked.join(&folder).join(file))?;
        }
        if name == PACKAGE {
            main = Some(unpacked.join(folder));
        } else {
            patches += &format!("{name} = {{ path = \"{folder}\" }}\n");
        }
    }
    let main = main.with_context(|| format!("{PACKAGE} is not publishable"))?;
    if !workspace::read(&main.join("Cargo.toml"))?.contains("overflow-checks = true") {
        bail!("the package {PACKAGE} has no overflow checks");
    }
    workspace::write(&unpacked.join(".cargo/config.toml"), patches)?;
    // Records the patches in the lock file, and keeps the versions of all other dependencies.
    process::stdout(cargo_in(&main).args(["fetch", "--quiet"]))?;
    Ok(main)
}

/// Runs `cargo install` with the arguments `source`, and returns the digest of a short sweep.
fn install_and_sweep(folders: &Folders, name: &str, source: &[&str]) -> Result<String> {
    let prefix = folders.temporary.join(name);
    process::stdout(
        cargo::command()
            .args(["install", "--quiet", "--locked", "--debug"])
            .args(source)
            .arg("--root")
            .arg(&prefix)
            .arg("--target-dir")
            .arg(&folders.build)
            .env("CARGO_PROFILE_DEV_DEBUG", "false"),
    )?;
    let mut synod = Command::new(prefix.join("bin/synod"));
    let summary = process::sweep(synod.current_dir(&prefix), &format!("--seeds 0..{RUNS}"))?;
    if summary.runs != RUNS {
        let runs = summary.runs;
        bail!("{name}: the sweep had {runs} runs, not {RUNS}");
    }
    Ok(summary.digest)
}
