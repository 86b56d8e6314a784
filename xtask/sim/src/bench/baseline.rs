//! `bench --baseline`: compares the speed of this checkout with that of another revision.
//!
//! Both are plain release builds, as users make them. They run `synod bench` in alternating pairs,
//! on the baseline's scenario files, so that a ratio depends neither on the machine's load nor on
//! scenarios that were added since.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result};
use serde_json::Value;
use synod_reports::measurement::Measurement;
use xtask::cargo;
use xtask::process::stdout;

use super::figure_names::{Better, SPEEDS, SPEEDUP};
use super::workload::Size;

/// The commit of release 0.1.0.
pub const RELEASE: &str = "1659d97";

/// Returns, for each of [`SPEEDS`], how many times as fast as `revision` this checkout is.
pub fn measure(root: &Path, revision: &str, pairs: u64, size: &Size) -> Result<Vec<Measurement>> {
    let folder = export(root, revision)?;
    // An exported commit never changes, so an earlier build of it is still valid.
    if !program(&folder).exists() {
        build(&folder)?;
    }
    build(root)?;
    let seeds = format!("{}..{}", size.suite.start, size.suite.end);
    let bench = |checkout: &Path| -> Result<Value> {
        let arguments = [
            "bench", "--times", "1", "--format", "json", "--seeds", &seeds,
        ];
        let json = stdout(
            Command::new(program(checkout))
                .args(arguments)
                .current_dir(&folder),
        )?;
        serde_json::from_str(&json).context("`synod bench`")
    };
    let mut results = Vec::new();
    for pair in 1..=pairs {
        eprintln!("pair {pair} of {pairs}");
        results.push((bench(&folder)?, bench(root)?));
    }
    speedups(&results)
}

/// Turns pairs of `synod bench` results, each with the baseline first, into speedups.
fn speedups(pairs: &[(Value, Value)]) -> Result<Vec<Measurement>> {
    let figure = |(name, better): &(&str, Better)| {
        let median = |figures: &Value| {
            let mut figures = figures.as_array().into_iter().flatten();
            let found = figures.find(|figure| figure["name"] == *name);
            found
                .and_then(|figure| figure["median"].as_f64())
                .with_context(|| format!("`synod bench` printed no figure `{name}`"))
        };
        let speedup = |(old, new): &(Value, Value)| {
            Ok(match better {
                Better::More => median(new)? / median(old)?,
                Better::Less => median(old)? / median(new)?,
            })
        };
        let ratios: Vec<f64> = pairs.iter().map(speedup).collect::<Result<_>>()?;
        Ok(Measurement::new(name, SPEEDUP, &ratios))
    };
    SPEEDS.iter().map(figure).collect()
}

/// Extracts the files of `revision` below `target/baseline`, and returns their folder.
fn export(root: &Path, revision: &str) -> Result<PathBuf> {
    let git = |arguments: &[&str]| stdout(Command::new("git").current_dir(root).args(arguments));
    let commit = git(&[
        "rev-parse",
        "--verify",
        "--end-of-options",
        &format!("{revision}^{{commit}}"),
    ])
    .ok()
    .with_context(|| format!("the baseline `{revision}` is not a commit of this repository"))?;
    let relative = format!("target/baseline/{commit}");
    let folder = root.join(&relative);
    fs::create_dir_all(&folder).with_context(|| relative.clone())?;
    git(&[
        "archive",
        "--output",
        &format!("{relative}/files.tar"),
        &commit,
    ])?;
    stdout(
        Command::new("tar")
            .current_dir(&folder)
            .args(["-xf", "files.tar"]),
    )?;
    Ok(folder)
}

fn build(checkout: &Path) -> Result<()> {
    eprintln!("building {}", checkout.display());
    let arguments = ["build", "--quiet", "--release", "--target-dir", "target"];
    stdout(cargo::command().current_dir(checkout).args(arguments)).map(drop)
}

fn program(checkout: &Path) -> PathBuf {
    checkout.join("target/release/synod")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_speedup_is_above_one_for_a_higher_rate_and_for_a_shorter_time() {
        let all = |median: f64| {
            let figure = |(name, _): &(&str, Better)| json!({ "name": name, "median": median });
            SPEEDS.iter().map(figure).collect::<Value>()
        };
        let found = speedups(&[(all(100.0), all(400.0))]).unwrap();
        let medians: Vec<f64> = found.iter().map(|figure| figure.median).collect();
        assert_eq!(medians, [4.0, 4.0, 4.0, 4.0, 0.25]);
        assert!(speedups(&[(json!([]), all(1.0))]).is_err());
    }
}
