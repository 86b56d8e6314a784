//! Draws a random sample from the mutants that cargo-mutants lists.
//!
//! The sample is the mutants with the lowest hashes of their file name and change. Drawing again
//! after an edit therefore keeps most mutants of the unchanged code.

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, anyhow};
use serde::Deserialize;
use xxhash_rust::xxh3::{Xxh3, xxh3_64_with_seed};

use super::list::{List, Mutant};
use super::results::Results;
use super::rust_source::covers;
use super::survivors::{self, Survivors};
use super::{OUT, test_only_code};
use crate::{cargo, process, workspace};

const SAMPLE_SIZE: usize = 300;
const SEED: u64 = 20_250_101;

/// The path prefixes of the files that are mutated.
pub const MUTATED_PATHS: [&str; 4] = [
    "engine/src/roles/",
    "engine/src/replica/",
    "engine/src/outbox.rs",
    "engine/src/log/",
];

/// The names of the modules that hold only injected bugs or assertions.
const TEST_ONLY_MODULES: [&str; 2] = ["injected", "invariants"];

/// Parts of the names of functions that other files call only for instrumentation events, digests,
/// memory accounting, assertions, tests or injected bugs. [`test_only_code`] cannot find these,
/// because it looks at one file at a time.
const TEST_ONLY_FUNCTIONS: [&str; 16] = [
    "::accounted_bytes",
    "::assert_",
    "::check_deadlines",
    "::check_invariants",
    "Executor<M>::digest",
    "Executor<M>::has_session",
    "Outbox::is_empty",
    "Outbox::len",
    "PendingCommands::drain",
    "PromiseWriter::all_files",
    "Replica<M, P, M::Checkpoint>::election_state",
    "Session::digest",
    "SnapshotFiles::files",
    "SnapshotFiles::is_retained",
    "Store::known_files",
    "Store::needs_snapshot",
];

/// A mutant in the output of `cargo mutants --list --json`.
#[derive(Deserialize)]
struct Candidate {
    file: String,
    /// `FILE:LINE:COLUMN: DESCRIPTION`.
    name: String,
    genre: String,
    replacement: String,
    function: Option<Function>,
    span: Span,
}

#[derive(Deserialize)]
struct Function {
    function_name: String,
}

#[derive(Deserialize)]
struct Span {
    start: Position,
    end: Position,
}

/// A line and a column in characters, both counted from 1.
#[derive(Deserialize)]
struct Position {
    line: usize,
    column: usize,
}

fn list_file(root: &Path) -> PathBuf {
    root.join(OUT).join("list.toml")
}

/// Reads the sample that [`draw`] wrote.
pub fn read(root: &Path) -> Result<List> {
    List::read(&list_file(root))
        .map_err(|error| anyhow!("{error:#}; draw a sample with `cargo xtask mutants --list`"))
}

/// Returns whether `sample` was drawn from the engine's current source.
pub fn is_current(root: &Path, sample: &List) -> Result<bool> {
    Ok(sample.engine_hash == engine_hash(root)?)
}

fn engine_hash(root: &Path) -> Result<String> {
    let mut hash = Xxh3::new();
    for file in workspace::files_below(&root.join("engine/src"), "rs")? {
        hash.update(workspace::read(&file)?.as_bytes());
    }
    Ok(format!("{:016x}", hash.digest()))
}

/// Draws and writes the sample. Discards the stored results if the engine has changed, and warns of
/// names in `survivors` and [`TEST_ONLY_FUNCTIONS`] that no longer exist.
pub fn draw(root: &Path, survivors: &Survivors) -> Result<()> {
    let candidates = list_candidates()?;
    let mut mutants = production_mutants(root, &candidates)?;
    for name in TEST_ONLY_FUNCTIONS {
        if !candidates.iter().any(|it| it.function().contains(name)) {
            eprintln!("warning: {}: no function matches `{name}`", file!());
        }
    }
    for name in survivors.stale_names(&mutants) {
        eprintln!("warning: {}: no mutant matches `{name}`", survivors::FILE);
    }

    let drawn = format!(
        "{} of the {} mutants of production code in {}, seed {SEED}",
        SAMPLE_SIZE.min(mutants.len()),
        mutants.len(),
        MUTATED_PATHS.join(", ")
    );
    println!("{drawn}");
    mutants.sort_by(|left, right| left.id.cmp(&right.id));
    mutants.truncate(SAMPLE_SIZE);
    let list = List {
        drawn,
        engine_hash: engine_hash(root)?,
        mutants,
    };
    if !read(root).is_ok_and(|old| old.engine_hash == list.engine_hash) {
        Results::clear(root)?;
    }
    let text = toml::to_string_pretty(&list)?;
    workspace::write(&list_file(root), text)
}

fn list_candidates() -> Result<Vec<Candidate>> {
    let arguments = ["mutants", "--list", "--json", "--package", "synod-engine"];
    let json = process::stdout(cargo::command().args(arguments))
        .map_err(|error| anyhow!("{error:#}\nThis needs `cargo install cargo-mutants`."))?;
    serde_json::from_str(&json).context("the output of cargo-mutants")
}

/// Returns the candidates that change the behaviour of a production build.
fn production_mutants(root: &Path, candidates: &[Candidate]) -> Result<Vec<Mutant>> {
    let mut by_file: BTreeMap<&str, Vec<&Candidate>> = BTreeMap::new();
    for candidate in candidates.iter().filter(|it| it.may_be_production_code()) {
        by_file.entry(&candidate.file).or_default().push(candidate);
    }
    let mut mutants = Vec::new();
    for (file, candidates) in by_file {
        let text = workspace::read(&root.join(file))?;
        let test_only = test_only_code::find(&text).with_context(|| file.to_string())?;
        for candidate in candidates {
            let span = candidate.span.start.offset(&text)..candidate.span.end.offset(&text);
            if !covers(&test_only, &span) {
                mutants.extend(candidate.to_mutant(&text, span));
            }
        }
    }
    Ok(mutants)
}

impl Candidate {
    fn function(&self) -> &str {
        self.function.as_ref().map_or("", |it| &it.function_name)
    }

    fn may_be_production_code(&self) -> bool {
        let mut modules = self.file.trim_end_matches(".rs").split('/');
        let function = self.function();
        MUTATED_PATHS.iter().any(|path| self.file.starts_with(path))
            && !modules.any(|module| TEST_ONLY_MODULES.contains(&module))
            && !TEST_ONLY_FUNCTIONS
                .iter()
                .any(|name| function.contains(name))
    }

    /// Converts the candidate, which replaces `span` of `text`. Extends `before` upwards line by
    /// line until it is unique, and returns `None` if it never is.
    fn to_mutant(&self, text: &str, span: Range<usize>) -> Option<Mutant> {
        let body = self.genre == "FnValue";
        let (mut start, end) = if body {
            let brace = text[..span.start].rfind('{')?;
            (line_start(text, brace), brace + 1)
        } else {
            let line_end = span.end + text[span.end..].find('\n').unwrap_or(0);
            (line_start(text, span.start), line_end)
        };
        let is_specific =
            |before: &str| text.matches(before).count() == 1 && (!body || before.contains("fn "));
        while !is_specific(&text[start..end]) {
            start = line_start(text, start.checked_sub(1)?);
        }
        let before = text[start..end].to_owned();
        let after = if body {
            format!(" {} ", self.replacement)
        } else {
            let (prefix, suffix) = (&text[start..span.start], &text[span.end..end]);
            format!("{prefix}{}{suffix}", self.replacement)
        };
        let key = format!("{}\n{before}\n{after}", self.file);
        Some(Mutant {
            id: format!("{:08x}", xxh3_64_with_seed(key.as_bytes(), SEED) >> 32),
            file: self.file.clone(),
            name: self.name.splitn(4, ':').last()?.trim().to_owned(),
            before,
            after,
            body,
        })
    }
}

impl Position {
    /// Returns the byte offset of this position in `text`.
    fn offset(&self, text: &str) -> usize {
        let earlier_lines = text.split_inclusive('\n').take(self.line - 1);
        let start: usize = earlier_lines.map(str::len).sum();
        let character = text[start..].char_indices().nth(self.column - 1);
        character.map_or(text.len(), |(offset, _)| start + offset)
    }
}

/// Returns the offset of the start of the line that contains `offset`.
fn line_start(text: &str, offset: usize) -> usize {
    text[..offset].rfind('\n').map_or(0, |newline| newline + 1)
}
