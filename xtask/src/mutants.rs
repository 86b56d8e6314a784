//! `mutants`: mutation testing of the engine. Each mutant is a small change to the engine's source,
//! which a short sweep or the engine's own tests should detect ("kill").
//!
//! The sample and its results depend on the exact source text, so they are kept in `target/mutants`
//! and are not committed. A run resumes where the last one stopped. The whole sample takes about
//! half an hour of CPU time and is not part of CI.

use std::path::{Path, PathBuf};

use clap::Args;

mod list;
mod results;
mod runner;
mod rust_source;
mod sample;
mod schemata;
mod survivors;
mod test_only_code;
mod trial;

use anyhow::{Result, bail, ensure};
use list::{List, Mutant};
use results::{Detector, Outcome, Results};
use runner::Runner;
use survivors::Survivors;
use trial::{SHORT_SEEDS, Trial};

/// The folder for the sample, the results and the builds.
const OUT: &str = "target/mutants";

/// The arguments of `mutants`.
#[derive(Args)]
#[command(after_help = "\
Examples:
  cargo xtask mutants --list           draw the sample (needs cargo-mutants)
  cargo xtask mutants                  sweep 600 seeds for each mutant that has no result yet
  cargo xtask mutants --long           sweep 3,000 more seeds for each survivor
  cargo xtask mutants --by tests       run the engine's own tests instead of a sweep
  cargo xtask mutants --id 0a1b2c3d    try one mutant again, after adding a check for it
  cargo xtask mutants --summary        print the results
  cargo xtask mutants --file xtask/mutants/blind.toml    try the model-written bugs

Exits with 1 if more than 5% of the sample survive without a reason in \
xtask/mutants/survivors.toml, or if a mutant does not apply to the current source.")]
pub struct Arguments {
    /// Draw the sample from the current source, and discard results of other sources
    #[arg(long, conflicts_with_all = ["summary", "long", "id", "limit"])]
    list: bool,
    /// Print the results without running anything
    #[arg(long, conflicts_with_all = ["long", "id", "limit"])]
    summary: bool,
    /// The kind of test that should detect the mutants
    #[arg(long, value_enum, value_name = "DETECTOR", default_value_t)]
    by: Detector,
    /// Run a longer sweep for the mutants that survived the short one
    #[arg(long)]
    long: bool,
    /// Try the mutants in this file instead of the sample, and store no results
    #[arg(long, value_name = "PATH", conflicts_with_all = ["list", "summary", "long", "id"])]
    file: Option<PathBuf>,
    /// Try this mutant even if it has a result or the engine has changed; can be repeated
    #[arg(long, value_name = "ID")]
    id: Vec<String>,
    /// Try at most this many mutants
    #[arg(long, alias = "most", value_name = "N")]
    limit: Option<usize>,
}

impl Arguments {
    fn selects(&self, mutant: &Mutant, results: &Results) -> bool {
        if !self.id.is_empty() {
            return self.id.contains(&mutant.id);
        }
        match results.outcomes.get(&mutant.id) {
            None => !self.long,
            Some(Outcome::Survived(seeds)) => self.long && *seeds <= SHORT_SEEDS,
            Some(_) => false,
        }
    }
}

/// Runs the command.
pub fn run(root: &Path, arguments: &Arguments) -> Result<()> {
    let survivors = Survivors::read(root)?;
    if arguments.list {
        return sample::draw(root, &survivors);
    }
    if arguments.long && arguments.by == Detector::Tests {
        bail!("--long applies only to sweeps, not to --by tests");
    }
    let (list, mut results) = match &arguments.file {
        Some(file) => (List::read(file)?, Results::default()),
        None => (sample::read(root)?, Results::read(root, arguments.by)?),
    };
    if arguments.file.is_none() && !sample::is_current(root, &list)? {
        let message = "the engine has changed since the sample was drawn; run `cargo xtask mutants \
                       --list`";
        ensure!(!arguments.id.is_empty(), message);
        eprintln!("warning: {message}");
    }
    let (current, stale): (Vec<_>, Vec<_>) =
        list.mutants.iter().partition(|mutant| mutant.applies(root));
    let selected: Vec<&Mutant> = current
        .into_iter()
        .filter(|mutant| arguments.selects(mutant, &results))
        .take(arguments.limit.unwrap_or(usize::MAX))
        .collect();
    if !arguments.summary && !selected.is_empty() {
        let trial = Trial::new(arguments.by, arguments.long);
        Runner::new(root, &selected)?.run(&trial, &mut results)?;
    }

    let counts = results.print_summary(&list, &survivors);
    if !stale.is_empty() {
        let ids: Vec<&str> = stale.iter().map(|mutant| mutant.id.as_str()).collect();
        let (count, total, ids) = (ids.len(), list.mutants.len(), ids.join(" "));
        bail!("{count} of {total} mutants do not apply to the current source: {ids}");
    }
    // Survivors of a user's list are the result that was asked for, not a failure.
    if arguments.file.is_none() && counts.unexplained * 20 > counts.tried {
        bail!("more than 5% of the mutants survived without a known reason");
    }
    Ok(())
}
