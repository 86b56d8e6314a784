//! `check-api`: compares the public Rust API of the working tree with that of a release.
//!
//! Most released paths are hidden re-exports from other crates, so the check reads the rustdoc JSON
//! of all libraries together, hidden items included and `internal` modules left out. One toolchain documents both trees, so that a
//! new version of Rust cannot cause a difference.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::Command;

use crate::process;
use crate::workspace::path_context;

mod exports;
mod rustdoc;
mod shape;
mod signature;
#[cfg(test)]
mod tests;

use anyhow::{Context, Result, bail};
use exports::public_paths;
use rustdoc::Libraries;
use shape::Shape;
use signature::Signatures;

/// The commit of the latest release, 0.1.4. It has the API of all earlier ones.
const LATEST_RELEASE: &str = "acf6c40a";

/// The arguments of `check-api`.
#[derive(clap::Args)]
pub struct Arguments {
    /// The git revision whose API must be kept
    #[arg(long, default_value = LATEST_RELEASE, value_name = "REVISION")]
    baseline: String,
    /// Check only this library; can be repeated
    #[arg(long, short, value_name = "NAME")]
    package: Vec<String>,
}

/// Prints every break, and returns an error if there was one.
pub fn run(root: &Path, arguments: &Arguments) -> Result<()> {
    let Arguments { baseline, package } = arguments;
    let folder = root.join("target/check-api");
    let revision = format!("{baseline}^{{commit}}");
    let commit = process::stdout(Command::new("git").args(["rev-parse", "--verify", &revision]))
        .ok()
        .with_context(|| {
            format!("no commit {baseline}; in a shallow clone, run `git fetch --unshallow`")
        })?;
    let source = folder.join(&commit);
    extract(&commit, &source)?;

    // In a shared target folder, cargo would take one tree's crates for the other's.
    let released = Libraries::document(&source, &source.join("target"), package)?;
    let current = Libraries::document(root, &folder.join("current"), package)?;
    let comparison = compare(&released, &current);
    for problem in &comparison.breaks {
        println!("{problem}");
    }
    println!("checked {} public paths of {baseline}", comparison.paths);
    if comparison.breaks.is_empty() {
        Ok(())
    } else {
        bail!("the released API is broken; see sim/docs/compatibility.md")
    }
}

/// Writes the files of `commit` to `folder`. They get the commit's time, so a repeated extraction
/// causes no rebuild.
fn extract(commit: &str, folder: &Path) -> Result<()> {
    fs::create_dir_all(folder).with_context(path_context(folder))?;
    let archive = folder.with_extension("tar");
    process::stdout(
        Command::new("git")
            .args(["archive", commit, "--output"])
            .arg(&archive),
    )?;
    process::stdout(
        Command::new("tar")
            .arg("-xf")
            .arg(&archive)
            .current_dir(folder),
    )?;
    fs::remove_file(&archive).with_context(path_context(&archive))
}

struct Comparison {
    /// The number of released paths.
    paths: usize,
    /// One line per break. A changed item appears under only one of its paths.
    breaks: Vec<String>,
}

fn compare(released: &Libraries, current: &Libraries) -> Comparison {
    let (old_paths, new_paths) = (public_paths(released), public_paths(current));
    let old_signatures = Signatures::new(&old_paths, &new_paths);
    let new_signatures = Signatures::new(&new_paths, &old_paths);
    let (mut compared, mut breaks) = (BTreeSet::new(), Vec::new());
    for (export, old) in &old_paths {
        let path = &export.path;
        let Some(new) = new_paths.get(export) else {
            breaks.push(format!("{path}: removed"));
            continue;
        };
        if compared.insert((old.id, new.id)) {
            let changes =
                Shape::of(*old, &old_signatures).breaks(&Shape::of(*new, &new_signatures));
            breaks.extend(changes.iter().map(|change| format!("{path}: {change}")));
        }
    }
    Comparison {
        paths: old_paths.len(),
        breaks,
    }
}
