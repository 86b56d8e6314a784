//! Builds mutants in a copy of the working tree and tries them.
//!
//! All mutants that compile together share one build. Each other mutant gets a build of its own.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::channel;
use std::thread;

use anyhow::{Context, Result, bail};
use serde_json::Value;

use super::list::Mutant;
use super::results::{Outcome, Results};
use super::sample::MUTATED_PATHS;
use super::trial::Trial;
use super::{OUT, schemata};
use crate::{cargo, workspace};

const CRATE_ROOT: &str = "engine/src/lib.rs";

/// A mutant and the number, from 1, that selects it at run time.
type Numbered<'a> = (usize, &'a Mutant);

/// A copy of the working tree, and the mutants to try in it.
pub struct Runner<'a> {
    root: &'a Path,
    tree: PathBuf,
    out: PathBuf,
    /// The files that have mutants or could have them. All of them lose their `const` functions,
    /// because a `const` function cannot call one that has mutants.
    files: BTreeSet<String>,
    mutants: Vec<Numbered<'a>>,
}

impl<'a> Runner<'a> {
    /// Creates or updates the copy of the working tree at `root`.
    pub fn new(root: &'a Path, mutants: &[&'a Mutant]) -> Result<Self> {
        let out = root.join(OUT);
        let tree = out.join("tree");
        let mut files = workspace::copy_tree(root, &tree)?;
        files.retain(|file| {
            file.ends_with(".rs") && MUTATED_PATHS.iter().any(|path| file.starts_with(path))
        });
        files.extend(mutants.iter().map(|mutant| mutant.file.clone()));
        Ok(Self {
            root,
            tree,
            out,
            files: files.into_iter().collect(),
            mutants: (1..).zip(mutants.iter().copied()).collect(),
        })
    }

    /// Tries every mutant and records its outcome. Returns an error if the tree does not build or
    /// pass without a mutant.
    pub fn run(&self, trial: &Trial, results: &mut Results) -> Result<()> {
        let embedded = self.embed_mutants()?;
        let programs = self.build(trial)?;
        for file in self.files.iter().map(String::as_str).chain([CRATE_ROOT]) {
            self.write_copy(file, &self.read_original(file)?)?;
        }
        let baseline = trial.run(&self.tree, &programs, 0, &self.sweep_folder(0))?;
        if !matches!(baseline, Outcome::Survived(_)) {
            bail!("the tree fails without a mutant: {baseline:?}");
        }
        let mutants = self.mutants.iter().copied();
        let (shared, separate): (Vec<_>, Vec<_>) =
            mutants.partition(|(number, _)| embedded.contains(number));
        self.try_shared_build(&shared, &programs, trial, results)?;
        for (_, mutant) in separate {
            results.record(mutant, self.try_separate_build(mutant, trial)?)?;
        }
        Ok(())
    }

    /// Embeds all mutants that compile together in the copy, and returns their numbers.
    fn embed_mutants(&self) -> Result<BTreeSet<usize>> {
        let crate_root = schemata::with_selector(&self.read_original(CRATE_ROOT)?);
        self.write_copy(CRATE_ROOT, &crate_root)?;
        let mut remaining = self.mutants.clone();
        // Each round removes at least one mutant.
        loop {
            let mut copies = BTreeMap::new();
            for file in &self.files {
                let mut mutants = remaining.clone();
                mutants.retain(|(_, mutant)| mutant.file == *file);
                let schema = schemata::embed(&self.read_original(file)?, &mutants)
                    .with_context(|| file.to_string())?;
                self.write_copy(file, &schema.text)?;
                copies.insert(file.as_str(), schema.copies);
            }
            let errors = self.compile_errors()?;
            if errors.is_empty() {
                let copies = copies.into_values().flatten();
                return Ok(copies.map(|(_, number)| number).collect());
            }
            let mutant_at = |(file, offset): &(String, usize)| {
                let mut copies = copies.get(file.as_str())?.iter();
                Some(copies.find(|(range, _)| range.contains(offset))?.1)
            };
            let broken: BTreeSet<usize> = errors.iter().filter_map(mutant_at).collect();
            if broken.is_empty() {
                bail!("the engine has compile errors outside any mutant: {errors:?}");
            }
            println!("{} mutants do not compile with the others", broken.len());
            remaining.retain(|(number, _)| !broken.contains(number));
        }
    }

    /// Tries mutants that are embedded in `programs`, one per core at a time.
    fn try_shared_build(
        &self,
        mutants: &[Numbered<'_>],
        programs: &[PathBuf],
        trial: &Trial,
        results: &mut Results,
    ) -> Result<()> {
        let next = AtomicUsize::new(0);
        let (sender, receiver) = channel();
        thread::scope(|scope| {
            for worker in 0..thread::available_parallelism().map_or(1, usize::from) {
                let (next, sender, folder) = (&next, sender.clone(), self.sweep_folder(worker));
                scope.spawn(move || {
                    while let Some((number, mutant)) =
                        mutants.get(next.fetch_add(1, Ordering::Relaxed))
                    {
                        let outcome = trial.run(&self.tree, programs, *number, &folder);
                        if sender.send((*mutant, outcome)).is_err() {
                            return;
                        }
                    }
                });
            }
            drop(sender);
            for (mutant, outcome) in receiver {
                let outcome = outcome.with_context(|| mutant.id.clone())?;
                results.record(mutant, outcome)?;
            }
            Ok(())
        })
    }

    fn try_separate_build(&self, mutant: &Mutant, trial: &Trial) -> Result<Outcome> {
        let original = self.read_original(&mutant.file)?;
        let mutated = mutant.apply(&original);
        let mutated = mutated.with_context(|| format!("{} changed during the run", mutant.file))?;
        self.write_copy(&mutant.file, &mutated)?;
        let outcome = if self.compile_errors()?.is_empty() {
            trial.run(&self.tree, &self.build(trial)?, 0, &self.sweep_folder(0))?
        } else {
            Outcome::Unbuildable
        };
        self.write_copy(&mutant.file, &original)?;
        Ok(outcome)
    }

    fn read_original(&self, file: &str) -> Result<String> {
        workspace::read(&self.root.join(file))
    }

    fn write_copy(&self, file: &str, text: &str) -> Result<()> {
        workspace::write(&self.tree.join(file), text)
    }

    fn sweep_folder(&self, worker: usize) -> PathBuf {
        self.out.join("sweep").join(worker.to_string())
    }

    fn cargo(&self, arguments: &[&str]) -> Command {
        let mut cargo = cargo::command();
        cargo
            .args(arguments)
            .args(["--quiet", "--profile", "mutants"])
            .arg("--target-dir")
            .arg(self.out.join("build"))
            .current_dir(&self.tree)
            // Hides the enclosing checkout, whose commit does not describe this tree.
            .env("GIT_CEILING_DIRECTORIES", &self.out)
            // Mutants often leave code unused, and those warnings would bury the results.
            .env("CARGO_ENCODED_RUSTFLAGS", "--allow=warnings");
        cargo
    }

    /// Returns the relative path and the byte offset of each compile error in the engine. An error
    /// in a macro also gives the positions of the macro's calls.
    fn compile_errors(&self) -> Result<Vec<(String, usize)>> {
        let output = self
            .cargo(&["check", "--package", "synod-engine"])
            .args(["--message-format", "json"])
            .output()
            .context("cargo check")?;
        let mut positions = Vec::new();
        for line in String::from_utf8_lossy(&output.stdout).lines() {
            let line: Value = serde_json::from_str(line)?;
            if line["message"]["level"] != "error" {
                continue;
            }
            for mut span in line["message"]["spans"].as_array().into_iter().flatten() {
                while span.is_object() {
                    let file = span["file_name"].as_str().unwrap_or_default();
                    let offset = span["byte_start"].as_u64().unwrap_or_default();
                    positions.push((file.to_owned(), offset.try_into().unwrap_or_default()));
                    span = &span["expansion"]["span"];
                }
            }
        }
        if positions.is_empty() && !output.status.success() {
            bail!("cargo check failed without a source position");
        }
        Ok(positions)
    }

    /// Builds the programs that `trial` runs, and returns their paths.
    fn build(&self, trial: &Trial) -> Result<Vec<PathBuf>> {
        cargo::build(&mut self.cargo(trial.build_arguments()))
    }
}
