//! Loads a TOML file into a [`Scenario`].
//!
//! Loading has three stages: parsing the file and the files that it extends, validating each key
//! and value, and validating the constraints between keys. Invalid entries are removed before the
//! third stage, so that one load reports as many errors as possible.

use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use synod_adapter::process::Subject;
use synod_reports::aliases::SCENARIOS;
use toml::Spanned;
use toml::de::DeTable;

use crate::aliases::{existing_file, respell};
use crate::assignment::{Assignment, SetArgument};
use crate::content_hash::content_hash;
use crate::extends::{self, FileSource, expand_subject, merge_documents, read_chain};
use crate::form::FileForm;
use crate::lint::subject::ClockDemand;
use crate::lint::{self};
use crate::matrix::{self, Cell};
use crate::model::Scenario;
use crate::names::Names;
use crate::problem::{LoadError, Problem, Source, Warning, sort_by_position};
use crate::{check, prune, repeats, validate_keys};

/// A scenario with its file and its warnings.
#[derive(Clone, Debug)]
pub struct Loaded {
    /// The file. For a built-in scenario, its path in the project.
    pub file: PathBuf,
    /// The scenario.
    pub scenario: Scenario,
    /// A hash of everything in the scenario's definition that can affect its results. It ignores
    /// `title`, `why` and comments, unless an edit moves a step to another line.
    pub content_hash: u64,
    /// The warnings, in source order.
    pub warnings: Vec<Warning>,
    source: Arc<Source>,
    clock_demands: Vec<(Range<usize>, ClockDemand)>,
}

impl Loaded {
    /// Returns the further warnings that apply if `subject` runs the scenario, in source order.
    pub fn warnings_for(&self, subject: &dyn Subject) -> Vec<Warning> {
        let mut problems = lint::subject::check(&self.scenario, &self.clock_demands, subject);
        sort_by_position(&mut problems);
        problems.into_iter().map(|it| self.warning(it)).collect()
    }

    /// Returns `problem` as a warning about the scenario's file.
    pub fn warning(&self, problem: Problem) -> Warning {
        Warning::new(self.source.clone(), problem)
    }
}

/// Loads the scenarios of a file: one, or one per cell of its `[matrix]`. `sets` are `--set`
/// arguments such as `network.loss=1%`.
///
/// # Errors
/// Fails if the file cannot be read, or if the file or an entry of `sets` is invalid.
pub fn load_all(path: &Path, sets: &[String], names: &Names) -> Result<Vec<Loaded>, LoadError> {
    let path = &existing_file(path);
    let shown = path.display().to_string();
    let text = extends::read_text(path)
        .map_err(|error| LoadError::unreadable(&shown, error.title, error.help))?;
    let mut found = read(
        (&shown, FileSource::Disk),
        &name_of(path),
        &text,
        sets,
        names,
    )?;
    // `shown` is lossy for a path that is not UTF-8.
    for loaded in &mut found {
        path.clone_into(&mut loaded.file);
    }
    Ok(found)
}

/// Loads the scenario of a file, or the first cell of its `[matrix]`.
///
/// # Errors
/// See [`load_all`].
pub fn load_file(path: &Path, sets: &[String], names: &Names) -> Result<Scenario, LoadError> {
    load_all(path, sets, names).map(first)
}

/// Parses the scenarios of `text`, under a name such as `safety/stale-read`. `extends` is resolved
/// in the built-in library.
///
/// # Errors
/// Fails if the text or an entry of `sets` is invalid.
pub fn parse_all(
    name: &str,
    text: &str,
    sets: &[String],
    names: &Names,
) -> Result<Vec<Loaded>, LoadError> {
    let path = format!("scenarios/{}.toml", SCENARIOS.shown(name));
    read((&path, FileSource::Binary), name, text, sets, names)
}

/// Parses the scenario of `text`, or the first cell of its `[matrix]`.
///
/// # Errors
/// See [`parse_all`].
pub fn parse(
    name: &str,
    text: &str,
    sets: &[String],
    names: &Names,
) -> Result<Scenario, LoadError> {
    parse_all(name, text, sets, names).map(first)
}

fn first(found: Vec<Loaded>) -> Scenario {
    let first = found.into_iter().next();
    first.expect("a file has at least one scenario").scenario
}

/// Returns the name of the scenario in a file: `FOLDER/STEM`, or `STEM` if the folder is
/// `scenarios`. The name has its [stored spelling](synod_reports::aliases).
pub fn name_of(path: &Path) -> String {
    let stem = path
        .file_stem()
        .map_or_else(String::new, |stem| stem.to_string_lossy().into_owned());
    let folder = path
        .parent()
        .and_then(Path::file_name)
        .map(|folder| folder.to_string_lossy().into_owned());
    match folder {
        Some(folder) if folder != "scenarios" => {
            SCENARIOS.stored(&format!("{folder}/{stem}")).to_owned()
        }
        _ => stem,
    }
}

fn read(
    (path, shelf): (&str, FileSource),
    name: &str,
    text: &str,
    sets: &[String],
    names: &Names,
) -> Result<Vec<Loaded>, LoadError> {
    let mut source = Source::new(path, text);
    let mut problems = Vec::new();
    let texts = match read_chain(&mut source, path, text, shelf) {
        Ok(texts) => texts,
        Err(problem) => return Err(LoadError::new(source, vec![problem])),
    };
    let mut overrides = Vec::new();
    for set in sets {
        match SetArgument::parse(&mut source, set) {
            Ok(parsed) => overrides.push(parsed),
            Err(problem) => problems.push(problem),
        }
    }
    let overrides: Vec<Assignment<'_>> = overrides.iter().map(SetArgument::assignment).collect();
    let (mut documents, broken): (Vec<_>, Vec<_>) = texts
        .iter()
        .map(|text| DeTable::parse_recoverable(text))
        .unzip();
    let broken: Vec<_> = broken.into_iter().flatten().collect();
    let is_usable = broken
        .iter()
        .all(|error| error.message() == "duplicate key");
    problems.extend(broken.iter().map(Problem::from_toml));
    if !is_usable {
        // After a syntax error the document is a guess, so further errors would be misleading.
        return Err(LoadError::new(source, problems));
    }
    for document in &mut documents {
        expand_subject(document.get_mut());
        problems.extend(respell(document.get_mut(), names));
    }
    let mut document = documents.remove(0);
    let own_keys = std::mem::take(document.get_mut());
    *document.get_mut() = documents.into_iter().fold(own_keys, |over, under| {
        let mut under = under.into_inner();
        matrix::remove_overridden_axes(&mut under, &over);
        merge_documents(over, under)
    });
    let cells = match matrix::cells(document.get_mut(), &overrides) {
        Ok(cells) => cells,
        Err(errors) => {
            problems.extend(errors);
            vec![Cell::default()]
        }
    };
    let source = Arc::new(source);
    let read = |cell: &Cell<'_>| {
        let settings = [&cell.settings[..], &overrides].concat();
        let name = format!("{name}{}", cell.name);
        let mut warnings = Vec::new();
        let found = (problems.clone(), &mut warnings);
        let origin = (path, &source, shelf);
        read_cell(&name, document.clone(), &settings, names, origin, found).map_err(|errors| {
            sort_by_position(&mut warnings);
            let errors = [errors, cell.problem()].concat();
            LoadError::new(Source::clone(&source), errors).with_warnings(warnings)
        })
    };
    cells.iter().map(read).collect()
}

/// Applies `settings` to a document and returns its scenario. `problems` are the errors found so
/// far. On an error, `warnings` has the warnings.
fn read_cell<'i>(
    name: &str,
    mut document: Spanned<DeTable<'i>>,
    settings: &[Assignment<'i>],
    names: &Names,
    (path, source, shelf): (&str, &Arc<Source>, FileSource),
    (mut problems, warnings): (Vec<Problem>, &mut Vec<Problem>),
) -> Result<Loaded, Vec<Problem>> {
    for setting in settings {
        problems.extend(setting.apply(document.get_mut()).err());
        problems.extend(respell(document.get_mut(), names));
    }
    crate::subject_form::spell_scalars(document.get_mut());
    let whole = document.clone();
    let turns = match repeats::unroll(document.get_mut()) {
        Ok(turns) => turns,
        Err(problem) => return Err([problems, vec![problem]].concat()),
    };
    problems.extend(respell(document.get_mut(), names));
    // A reproducer stays readable after its engine has dropped a knob, or has narrowed its range.
    let is_reproducer = document.get_ref().contains_key("repro");
    let knobs = crate::knobs::take_values(
        document.get_mut(),
        if is_reproducer {
            warnings
        } else {
            &mut problems
        },
    );
    let (errors, unmatched) = validate_keys::check(document.get_ref(), names, (source, shelf));
    problems.extend(errors);
    warnings.extend(unmatched);
    if problems.is_empty() {
        let mut file = FileForm::read(document).map_err(|error| vec![error])?;
        file.knobs.values = knobs;
        for (step, turns) in file.step.iter_mut().zip(turns) {
            step.get_mut().turns = turns;
        }
        let clock_demands = lint::subject::clock_demands(&file, source);
        let scenario = check::check(name, file, source, warnings)?;
        let content_hash = content_hash(whole.get_ref(), &scenario);

        if !is_reproducer {
            let replicas = scenario.replicas().max();
            warnings.extend(crate::knobs::absent_replicas(whole.get_ref(), replicas));
            warnings.extend(crate::knobs::retired_knobs(whole.get_ref()));
        }
        sort_by_position(warnings);
        let warning = |problem| Warning::new(source.clone(), problem);
        return Ok(Loaded {
            file: path.into(),
            scenario,
            content_hash,
            warnings: warnings.drain(..).map(warning).collect(),
            source: source.clone(),
            clock_demands,
        });
    }
    // Pruning would separate the steps from their conditions.
    if turns.iter().all(Vec::is_empty)
        && prune::prune(document.get_mut(), &problems)
        && let Ok(file) = FileForm::read(document)
    {
        problems.extend(check::check_partly(name, file, source));
    }
    sort_by_position(&mut problems);
    Err(problems)
}

#[cfg(test)]
mod tests;
