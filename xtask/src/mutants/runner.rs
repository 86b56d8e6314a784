//! Builds mutants in a copy of the tree, and puts them on trial.
//!
//! All that compile together are in one build. Those that do not are tried one by one.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::channel;
use std::thread;

use serde_json::Value;

use crate::cargo;

use super::list::{List, Mutant};
use super::results::{Outcome, Results};
use super::sample::PLACES;
use super::schemata::{blend, root as blended_root};
use super::trial::Trial;

/// The crate's root, where the choice is kept.
const ROOT: &str = "engine/src/lib.rs";

/// The copy of the tree, and what is built of it.
pub struct Workshop<'a> {
    root: PathBuf,
    tree: PathBuf,
    out: PathBuf,
    /// Where mutants are, or could be: what one of these files calls is as little `const` as it is itself.
    files: BTreeSet<String>,
    list: &'a List,
}

impl<'a> Workshop<'a> {
    /// Makes the copy, or brings it up to date.
    ///
    /// # Errors
    /// When a file cannot be read or written.
    pub fn open(root: &Path, list: &'a List) -> Result<Self, String> {
        let out = root.join("target/mutants");
        let mut shop = Self {
            root: root.to_owned(),
            tree: out.join("tree"),
            out,
            files: list.mutant.iter().map(|one| one.file.clone()).collect(),
            list,
        };
        let files = Command::new("git")
            .args(["ls-files", "-co", "--exclude-standard", "-z"])
            .current_dir(root)
            .output()
            .map_err(|error| format!("git ls-files: {error}"))?;
        let files = String::from_utf8_lossy(&files.stdout).into_owned();
        for file in files.split_terminator('\0') {
            if let Ok(place) = fs::read_link(shop.root.join(file)) {
                shop.link(file, &place)?;
            } else if let Ok(bytes) = fs::read(shop.root.join(file)) {
                shop.put(file, &bytes)?;
                if PLACES.iter().any(|place| file.starts_with(place)) {
                    shop.files.insert(file.to_owned());
                }
            }
        }
        Ok(shop)
    }

    /// Makes a file of the copy this; one that is that already keeps its time.
    fn put(&self, file: &str, bytes: &[u8]) -> Result<(), String> {
        let to = self.tree.join(file);
        if fs::read(&to).is_ok_and(|old| old == bytes) {
            return Ok(());
        }
        fs::create_dir_all(to.parent().unwrap_or(&to))
            .and_then(|()| fs::write(&to, bytes))
            .map_err(|error| format!("{file}: {error}"))
    }

    /// Makes a file of the copy a link to this place.
    fn link(&self, file: &str, place: &Path) -> Result<(), String> {
        let to = self.tree.join(file);
        if fs::read_link(&to).is_ok_and(|old| old == place) {
            return Ok(());
        }
        fs::create_dir_all(to.parent().unwrap_or(&to))
            .and_then(|()| symlink(place, &to))
            .map_err(|error| format!("{file}: {error}"))
    }

    fn original(&self, file: &str) -> Result<String, String> {
        fs::read_to_string(self.root.join(file)).map_err(|error| format!("{file}: {error}"))
    }

    /// Puts all of these on trial, and writes down each result.
    ///
    /// # Errors
    /// When the tree does not build or pass without a mutant, or something cannot be started or
    /// written.
    pub fn judge(
        &self,
        chosen: &[&Mutant],
        trial: &Trial,
        results: &mut Results,
    ) -> Result<(), String> {
        let number = |one: &Mutant| self.list.mutant.iter().position(|other| one.id == other.id);
        let numbered: Vec<_> = chosen
            .iter()
            .filter_map(|one| Some((number(one)? + 1, *one)))
            .collect();
        let (inside, made) = self.build_together(&numbered, trial)?;
        let honest = trial.run(&self.tree, &made, 0, &self.folder(0))?;
        if !matches!(honest, Outcome::Survived(_)) {
            return Err(format!(
                "the tree does not pass without a mutant: {honest:?}"
            ));
        }
        let (together, alone): (Vec<_>, Vec<_>) =
            numbered.iter().partition(|one| inside.contains(&one.0));
        self.try_together(&together, &made, trial, results)?;
        for (_, mutant) in alone {
            let text = self.original(&mutant.file)?;
            let Some(changed) = mutant.applied(&text) else {
                println!(
                    "{} is out of date: {} in {}",
                    mutant.id, mutant.name, mutant.file
                );
                continue;
            };
            self.put(&mutant.file, changed.as_bytes())?;
            let outcome = if self.errors()?.is_empty() {
                let made = self.build(trial)?;
                trial.run(&self.tree, &made, 0, &self.folder(0))?
            } else {
                Outcome::Unbuildable
            };
            self.put(&mutant.file, text.as_bytes())?;
            results.note(self.list, mutant, outcome)?;
        }
        Ok(())
    }

    /// As many at a time as there are processors.
    fn try_together(
        &self,
        numbered: &[&(usize, &Mutant)],
        made: &[PathBuf],
        trial: &Trial,
        results: &mut Results,
    ) -> Result<(), String> {
        let next = AtomicUsize::new(0);
        let (told, heard) = channel();
        thread::scope(|scope| {
            for worker in 0..thread::available_parallelism().map_or(1, usize::from) {
                let (next, told) = (&next, told.clone());
                scope.spawn(move || {
                    while let Some((number, mutant)) =
                        numbered.get(next.fetch_add(1, Ordering::Relaxed))
                    {
                        let outcome = trial.run(&self.tree, made, *number, &self.folder(worker));
                        if told.send((*mutant, outcome)).is_err() {
                            return;
                        }
                    }
                });
            }
            drop(told);
            for (mutant, outcome) in heard {
                let outcome = outcome.map_err(|error| format!("{}: {error}", mutant.id))?;
                results.note(self.list, mutant, outcome)?;
            }
            Ok(())
        })
    }

    /// Where one of those at work leaves its files.
    fn folder(&self, worker: usize) -> PathBuf {
        self.out.join("sweep").join(worker.to_string())
    }

    /// Builds all that compile together, and says which those are and what was made. The copy is as
    /// it was afterwards.
    fn build_together(
        &self,
        numbered: &[(usize, &Mutant)],
        trial: &Trial,
    ) -> Result<(BTreeSet<usize>, Vec<PathBuf>), String> {
        self.put(ROOT, blended_root(&self.original(ROOT)?).as_bytes())?;
        let mut left_out = BTreeSet::new();
        let inside = loop {
            let (mut copies, mut inside) = (BTreeMap::new(), BTreeSet::new());
            for file in &self.files {
                let those = numbered.iter().copied();
                let those = those.filter(|(n, one)| one.file == *file && !left_out.contains(n));
                let blend = blend(&self.original(file)?, &those.collect::<Vec<_>>());
                self.put(file, blend.text.as_bytes())?;
                inside.extend(blend.copies.iter().map(|(_, number)| *number));
                copies.insert(file.as_str(), blend.copies);
            }
            let errors = self.errors()?;
            if errors.is_empty() {
                break inside;
            }
            let in_copy = |(file, at): &(String, usize)| {
                let copies = copies.get(file.as_str())?;
                copies
                    .iter()
                    .find(|(place, _)| place.contains(at))
                    .map(|(_, number)| *number)
            };
            let blamed: BTreeSet<_> = errors.iter().filter_map(in_copy).collect();
            if blamed.is_empty() {
                return Err(format!(
                    "no mutant is to blame that this does not compile: {errors:?}"
                ));
            }
            println!("{} mutants do not compile with the others", blamed.len());
            left_out.extend(blamed);
        };
        let made = self.build(trial)?;
        for file in self.files.iter().map(String::as_str).chain([ROOT]) {
            self.put(file, self.original(file)?.as_bytes())?;
        }
        Ok((inside, made))
    }

    fn cargo(&self, arguments: &[&str]) -> Command {
        let mut cargo = cargo::command();
        cargo
            .args(arguments)
            .args(["--quiet", "--profile", "mutants"])
            .arg("--target-dir")
            .arg(self.out.join("build"))
            .current_dir(&self.tree)
            // The commit of the checkout is not this tree's.
            .env("GIT_CEILING_DIRECTORIES", &self.out);
        cargo
    }

    /// The places that the compiler complains of, in bytes: files from the workspace's folder.
    fn errors(&self) -> Result<Vec<(String, usize)>, String> {
        let output = self
            .cargo(&["check", "--package", "synod-engine"])
            .args(["--message-format", "json"])
            .stderr(Stdio::null())
            .output()
            .map_err(|error| format!("cargo check: {error}"))?;
        let mut places = Vec::new();
        for line in String::from_utf8_lossy(&output.stdout).lines() {
            let line: Value = serde_json::from_str(line).map_err(|error| error.to_string())?;
            if line["message"]["level"] == "error" {
                let spans = line["message"]["spans"].as_array();
                for span in spans.into_iter().flatten() {
                    let mut span = span;
                    while span.is_object() {
                        let file = span["file_name"].as_str().unwrap_or_default();
                        let at = span["byte_start"]
                            .as_u64()
                            .and_then(|at| at.try_into().ok());
                        places.push((file.to_owned(), at.unwrap_or_default()));
                        span = &span["expansion"]["span"];
                    }
                }
            }
        }
        if places.is_empty() && !output.status.success() {
            return Err("cargo check: it fails, and names no place".to_owned());
        }
        Ok(places)
    }

    /// The programs that the trial needs.
    fn build(&self, trial: &Trial) -> Result<Vec<PathBuf>, String> {
        let output = self
            .cargo(trial.made_by())
            .args(["--message-format", "json-render-diagnostics"])
            .output()
            .map_err(|error| format!("cargo: {error}"))?;
        if !output.status.success() {
            return Err(String::from_utf8_lossy(&output.stderr).into_owned());
        }
        let told = String::from_utf8_lossy(&output.stdout).into_owned();
        let program = |line| {
            let told: Value = serde_json::from_str(line).ok()?;
            Some(PathBuf::from(told["executable"].as_str()?))
        };
        Ok(told.lines().filter_map(program).collect())
    }
}
