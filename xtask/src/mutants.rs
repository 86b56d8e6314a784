//! `mutants`: small changes of the engine that nobody planted, each judged by a short sweep alone, or
//! by the engine's own tests alone.
//!
//! A sample is drawn once and committed (`xtask/mutants/list.toml`), and so is what became of each
//! mutant (`sweep.tsv`, `tests.tsv`) and why those that survived did (`survivors.toml`). A run goes on where the
//! last one ended. It is a chore for a night, and no part of `cargo xtask ci`; that the list still
//! fits the code is a test.

use std::path::{Path, PathBuf};

use clap::Args;

mod list;
mod results;
mod runner;
mod sample;
mod schemata;
mod test_only_code;
mod trial;

use list::{LIST, List, Mutant};
use results::{Judge, Outcome, Results};
use runner::Workshop;
use trial::{SHORT_SEEDS, Trial};

/// What to do with the mutants.
#[derive(Args)]
#[command(after_help = "\
Examples:
  cargo xtask mutants                  judge those that were not yet, by 600 seeds each
  cargo xtask mutants --long           those that survived, by 3,000 seeds more
  cargo xtask mutants --by tests       by the engine's own tests
  cargo xtask mutants --file xtask/mutants/blind.toml    model-written bugs
  cargo xtask mutants --id 0a1b2c3d    this one again, after a change that should see it
  cargo xtask mutants --summary        what became of all; exit 1 when one of 20 is unexplained
  cargo xtask mutants --list           draw the sample anew (needs cargo-mutants)")]
pub struct Arguments {
    /// Draw the sample
    #[arg(long, conflicts_with_all = ["summary", "long", "id", "most"])]
    list: bool,
    /// Print what became of all
    #[arg(long, conflicts_with_all = ["long", "id", "most"])]
    summary: bool,
    /// Who judges
    #[arg(long, value_enum, value_name = "JUDGE", default_value_t)]
    by: Judge,
    /// A longer sweep of those that survived the short one
    #[arg(long)]
    long: bool,
    /// Judge all of this list, and keep no results
    #[arg(long, value_name = "PATH", conflicts_with_all = ["list", "summary", "long", "id"])]
    file: Option<PathBuf>,
    /// Judge these, whether or not they were judged before
    #[arg(long, value_name = "ID")]
    id: Vec<String>,
    /// Judge so many at most
    #[arg(long, value_name = "N", default_value_t = usize::MAX, hide_default_value = true)]
    most: usize,
}

/// Runs the chore.
///
/// # Errors
/// When something cannot be read, built or written, or too many survive unexplained.
pub fn run(root: &Path, arguments: &Arguments) -> Result<(), String> {
    if arguments.list {
        return sample::draw(root);
    }
    let (by, long) = (arguments.by, arguments.long);
    if long && by == Judge::Tests {
        return Err("the engine's own tests have no longer form".to_owned());
    }
    let file = arguments.file.clone().unwrap_or(root.join(LIST));
    let list = List::read(&file)?;
    let mut results = match arguments.file {
        Some(_) => Results::unkept(),
        None => Results::read(root, by)?,
    };
    if !arguments.summary {
        let wanted = |one: &&Mutant| {
            if !arguments.id.is_empty() {
                return arguments.id.contains(&one.id);
            }
            match results.outcomes.get(&one.id) {
                None => !long,
                Some(Outcome::Survived(seeds)) => long && *seeds <= SHORT_SEEDS,
                Some(_) => false,
            }
        };
        let chosen: Vec<_> = list
            .mutant
            .iter()
            .filter(wanted)
            .take(arguments.most)
            .collect();
        let trial = Trial::of(by, long);
        Workshop::open(root, &list)?.judge(&chosen, &trial, &mut results)?;
    }
    let told = results::summary(&list, &results, &results::survivors(root)?);
    // Of a list of one's own it is the answer, and no failure, that some survive.
    if arguments.file.is_some() {
        return Ok(());
    }
    told
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    #[test]
    fn most_of_each_list_still_fits_the_code() {
        let root = crate::root();
        for file in [LIST, "xtask/mutants/blind.toml"] {
            let list = List::read(&root.join(file)).expect("it is committed");
            let stale = |one: &&Mutant| {
                let text = fs::read_to_string(root.join(&one.file)).unwrap_or_default();
                one.applied(&text).is_none_or(|changed| changed == text)
            };
            let stale: Vec<_> = list
                .mutant
                .iter()
                .filter(stale)
                .map(|one| &one.id)
                .collect();
            println!("out of date in {file}: {stale:?}");
            assert!(
                stale.len() * 10 <= list.mutant.len(),
                "{file} is to be made anew: {} of {} are out of date",
                stale.len(),
                list.mutant.len()
            );
        }
    }

    #[test]
    fn each_survivor_is_explained_and_nothing_else_is() {
        let root = crate::root();
        let survivors = results::survivors(&root).expect("they are committed");
        let judges = [Judge::Sweep, Judge::Tests]
            .map(|judge| Results::read(&root, judge).expect("they are committed"));
        for results in &judges {
            let open = results::unexplained(results, &survivors);
            assert!(
                open.len() * 20 <= results.outcomes.len(),
                "not explained: {open:?}"
            );
        }
        for one in &survivors {
            let survived =
                |by: &Results| matches!(by.outcomes.get(&one.id), Some(Outcome::Survived(_)));
            assert!(
                judges.iter().any(survived),
                "{} is explained ({:?}), and did not survive",
                one.id,
                one.class
            );
            assert!(!one.why.trim().is_empty(), "{}", one.id);
        }
    }
}
