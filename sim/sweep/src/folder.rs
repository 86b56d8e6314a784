//! A sweep's folder: `run.json`, `results.jsonl` (a line a run, flushed as it goes),
//! `summary.json`, `summary.md`, `junit.xml` and `failures/`.

use std::collections::BTreeMap;
use std::fs::{self, File, TryLockError};
use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use synod_adapter::catalog::{self, default_subject};
use synod_check::checkers::suite::Suite;
use synod_check::trace::tale::{Depth, text_of};
use synod_core::run::judges;
use synod_reports::known::Known;
use synod_reports::line::ResultLine;
use synod_reports::summary::{Cost, Demand, Ending, FORMAT, Failure, Summary, Vacuity};
use synod_reports::table::count;
use synod_reports::tally::Tally;
use synod_scenario::library::cell_of;

use crate::build;
use crate::file::put;
use crate::job::Report;
use crate::outputs::OutputGuard;
use crate::seeds::{Seeds, Shard};
use crate::settings::{Judges, Settings};
use crate::source::Selection;
use crate::spent::{self, Spent};

/// `run.json`: everything that the results are a function of, and nothing else.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct RunInfo {
    /// The version of the folder's formats.
    pub format: u32,
    /// The version of synod.
    pub version: String,
    /// The commit it was built from.
    pub commit: String,
    /// The hash of its sources.
    pub build: String,
    /// The seeds of the whole sweep.
    pub seeds: Seeds,
    /// This part of it; null: all.
    pub shard: Option<Shard>,
    /// It ends after so many failing runs.
    pub max_fail: Option<u64>,
    /// It hands out no new runs after this.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time: Option<Duration>,
    /// What the runs share.
    pub settings: Settings,
    /// The scenarios, in the order in which each seed runs them (with the mix: those that it draws
    /// from).
    pub scenarios: Vec<String>,
    /// Reproducers, which run once each before all seeds, with their own seeds.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub once: Vec<(String, u64)>,
    /// What each scenario asks of all its runs together.
    pub demands: BTreeMap<String, Demand>,
    /// Events for making each of the first failures smaller.
    #[serde(default)]
    pub shrink: u64,
    /// Failures that were known when the sweep began.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub known: Vec<Known>,
}

impl RunInfo {
    /// The run of this build.
    #[must_use]
    pub fn new(
        settings: Settings,
        seeds: Seeds,
        shard: Option<Shard>,
        max_fail: Option<u64>,
        selection: Selection,
    ) -> Self {
        let settings = Settings {
            hashes: selection.hashes,
            ..settings
        };
        Self {
            format: FORMAT,
            version: build::VERSION.to_owned(),
            commit: build::info().commit.to_owned(),
            build: build::identity().to_owned(),
            seeds,
            shard,
            max_fail,
            time: None,
            settings,
            scenarios: selection.names,
            once: selection.once,
            demands: selection.demands,
            shrink: 0,
            known: Vec::new(),
        }
    }

    /// What was given to be swept and is in this folder, or holds it.
    #[must_use]
    pub fn given_in(&self, folder: &Path) -> Option<&str> {
        let folder = folder.canonicalize().ok()?;
        let is_there = |given: &&String| {
            let given = Path::new(cell_of(given).0).canonicalize();
            given.is_ok_and(|given| given.starts_with(&folder) || folder.starts_with(given))
        };
        let mut given = self.settings.scenarios.iter();
        given.find(is_there).map(String::as_str)
    }

    /// Whether this failure was known when the sweep began.
    #[must_use]
    pub fn is_known(&self, failure: &Failure) -> bool {
        failure.is_among(&self.known, &failure.scenario)
    }

    /// What these runs of it come to.
    #[must_use]
    pub fn summary(&self, tally: &Tally, cost: Cost, interrupted: bool) -> Summary {
        let mut summary = tally.finish(&self.demands, cost, interrupted);
        summary.unjudged = self.unjudged();
        // Floors are for whole sweeps.
        let is_green = [Ending::Passed, Ending::Inconclusive].contains(&summary.ending());
        if is_green && self.shard.is_none() {
            summary.vacuous = self.judged_in_vain(&summary);
        }
        summary
    }

    /// The checks that were named, if none of them has compared anything.
    fn judged_in_vain(&self, summary: &Summary) -> Vec<Vacuity> {
        let has_compared = |name: &str| summary.checks.get(name).is_some_and(|it| it.times > 0);
        let named = self.settings.only.vacuous(has_compared);
        let vacuity = |name: &String| Vacuity {
            what: "check".to_owned(),
            name: name.clone(),
            scenario: None,
            runs: summary.runs,
        };
        named.iter().map(vacuity).collect()
    }

    /// The checks that were to judge and find nothing for that in the engine that is swept, each with what
    /// it does not show.
    fn unjudged(&self) -> BTreeMap<String, String> {
        let settings = &self.settings;
        let name = settings.subject.as_deref().unwrap_or(default_subject());
        let checks = settings.judges.unwrap_or_default().checks();
        let judges = |(check, _): &(&str, &str)| judges(check, checks, &settings.only);
        catalog::find(name)
            .into_iter()
            .flat_map(Suite::unjudged)
            .filter(judges)
            .map(|(check, lacks)| (check.to_owned(), lacks.to_owned()))
            .collect()
    }

    /// What was swept, for people: `the mix, seeds 0..2000`.
    #[must_use]
    pub fn title(&self) -> String {
        let scenarios = match self.settings.scenarios.as_slice() {
            [] => "the mix".to_owned(),
            [one] => one.clone(),
            _ => count((self.scenarios.len() + self.once.len()) as u64, "scenario"),
        };
        let bug = self
            .settings
            .bug
            .as_deref()
            .map(|bug| format!(" with {bug} planted"))
            .unwrap_or_default();
        let only = &self.settings.only;
        let jury = if only.is_everybody() {
            String::new()
        } else {
            format!(", judged by {} alone", only.named().join(", "))
        };
        let clients = match self.settings.judges {
            Some(Judges::Client) => ", judged by what clients see",
            _ => "",
        };
        let shard = self
            .shard
            .map(|shard| format!(", shard {shard}"))
            .unwrap_or_default();
        // Reproducers have seeds of their own.
        let seeds = if self.scenarios.is_empty() && !self.once.is_empty() {
            String::new()
        } else {
            format!(", seeds {}", self.seeds)
        };
        format!("{scenarios}{bug}{jury}{clients}{seeds}{shard}")
    }
}

/// What tells that a folder is a sweep's, and which.
pub const RUN: &str = "run.json";

/// The results of all runs.
pub const RESULTS: &str = "results.jsonl";

/// A failure's reproducer.
pub const REPRO: &str = "repro.toml";

/// A failure's smaller reproducer, beside the one that was found.
pub const SHRUNK: &str = "shrunk.toml";

/// A failure's page.
pub const PAGE: &str = "report.html";

/// The summary for a CI's test view.
pub const JUNIT: &str = "junit.xml";

/// The results of a sweep that is resumed, until they hold all that the old ones do.
pub const BESIDE: &str = "results.jsonl.new";

/// Writes a folder. Once something cannot be written, nothing more is, and the first error is kept.
pub struct Folder {
    path: PathBuf,
    results: BufWriter<File>,
    /// The old results of a sweep that is resumed are still in their place.
    beside: bool,
    /// Held for as long as this lives, against another process that would write here or remove it.
    /// None where the system has no such locks.
    _held: Option<File>,
}

impl Folder {
    /// Makes the folder and begins its results anew; what an earlier sweep left in it goes.
    ///
    /// # Errors
    /// When the folder or its files cannot be written, another process writes in it, or what is to be
    /// swept would go.
    pub fn create(path: &Path, info: &RunInfo) -> io::Result<Self> {
        fs::create_dir_all(path)?;
        let held = hold(path)?;
        if path.join(RUN).exists() {
            let failures = path.join("failures");
            if let Some(given) = info.given_in(&failures) {
                let message = format!(
                    "{given} is of the sweep there, which would go; name another folder with --out"
                );
                return Err(io::Error::new(io::ErrorKind::InvalidInput, message));
            }
            remove_summaries(path)?;
            remove(fs::remove_file(path.join(BESIDE)))?;
            remove(fs::remove_file(path.join(spent::FILE)))?;
            remove(fs::remove_dir_all(failures))?;
        } else if let Some(file) = ours().find(|name| is_something(&path.join(name))) {
            let message = format!(
                "the {file} there is of no sweep, and would go; name another folder with --out"
            );
            return Err(io::Error::new(io::ErrorKind::InvalidInput, message));
        }
        // Empty before `run.json` is another: after a sudden end, no line counts for a sweep that did
        // not write it.
        let results = File::create(path.join(RESULTS))?;
        let mut text = serde_json::to_string_pretty(info).expect("plain data");
        text.push('\n');
        put(&path.join(RUN), text)?;
        Ok(Self {
            path: path.to_owned(),
            _held: held,
            results: BufWriter::new(results),
            beside: false,
        })
    }

    /// Goes on with a folder, of which these are all results in their order. They stay where they are
    /// until new ones hold all of them, so that a sudden end at any moment loses none, and whoever has
    /// begun to read them can go on.
    ///
    /// # Errors
    /// When the folder's files cannot be read or written, or another process writes in it.
    pub fn resume(
        path: &Path,
        known: impl Iterator<Item = Result<(u64, ResultLine), String>>,
    ) -> io::Result<Self> {
        let held = hold(path)?;
        let spent = read_spent(path).map_err(io::Error::other)?;
        // The summary is about to be removed, and this part may be killed too.
        spent.save(path)?;
        let spent = Duration::try_from_secs_f64(spent.cost.wall_seconds).unwrap_or_default();
        let beside = path.join(BESIDE);
        if beside.exists() {
            let both = path.join("results.jsonl.both");
            let mut joined = BufWriter::new(File::create(&both)?);
            for line in known {
                let (_, line) = line.map_err(io::Error::other)?;
                writeln!(joined, "{}", line.to_json())?;
            }
            joined.flush()?;
            fs::rename(both, path.join(RESULTS))?;
            fs::remove_file(&beside)?;
        }
        let run = File::options().write(true).open(path.join(RUN));
        if let (Ok(run), Some(began)) = (run, SystemTime::now().checked_sub(spent)) {
            let _ = run.set_modified(began);
        }
        remove_summaries(path)?;
        Ok(Self {
            path: path.to_owned(),
            results: BufWriter::new(File::create(beside)?),
            beside: true,
            _held: held,
        })
    }

    /// Where it is.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Where what is kept of this failure goes.
    #[must_use]
    pub fn of_failure(&self, fingerprint: &str) -> PathBuf {
        of_failure(&self.path, fingerprint)
    }

    /// Adds a line to `results.jsonl`.
    ///
    /// # Errors
    /// When it cannot be written.
    pub fn add(&mut self, line: &ResultLine) -> io::Result<()> {
        writeln!(self.results, "{}", line.to_json())
    }

    /// Hands the lines so far to the system.
    ///
    /// # Errors
    /// When they cannot be written.
    pub fn flush(&mut self) -> io::Result<()> {
        self.results.flush()
    }

    /// Says of these lines, once all are there, that their runs came out otherwise when they were made
    /// again.
    ///
    /// # Errors
    /// When the results cannot be written anew.
    pub fn came_otherwise(&mut self, lines: &[ResultLine]) -> io::Result<()> {
        self.settle()?;
        let file = self.path.join(RESULTS);
        let mut text = fs::read_to_string(&file)?;
        for line in lines {
            let marked = ResultLine {
                otherwise: true,
                ..line.clone()
            };
            text = text.replacen(&line.to_json(), &marked.to_json(), 1);
        }
        put(&file, text)
    }

    /// Takes the results for whole, and puts them in the place of old ones. What was not taken over of
    /// those does not count.
    fn settle(&mut self) -> io::Result<()> {
        self.flush()?;
        if self.beside {
            fs::rename(self.path.join(BESIDE), self.path.join(RESULTS))?;
            self.beside = false;
        }
        Ok(())
    }

    /// Writes what is kept of a failing run.
    ///
    /// # Errors
    /// When it cannot be written.
    pub fn keep_failure(&self, fingerprint: &str, report: &Report) -> io::Result<()> {
        let place = self.of_failure(fingerprint);
        fs::create_dir_all(&place)?;
        if let Some(repro) = &report.repro {
            put(&place.join(REPRO), repro)?;
        }
        if let Some(history) = &report.history {
            put(&place.join("history.jsonl"), history)?;
        }
        // The folder may be elsewhere by the time at which somebody reads this.
        let again = format!("synod replay {REPRO}  # in the folder of this page");
        if let Some(page) = report.html(&again) {
            put(&place.join(PAGE), page)?;
        }
        if !report.tale.is_empty() {
            put(&place.join("tale.txt"), text_of(&report.tale, Depth::Story))?;
        }
        Ok(())
    }

    /// Writes the summary. [`JUNIT`] is for who knows how this program is called.
    ///
    /// # Errors
    /// When it cannot be written.
    pub fn finish(&mut self, summary: &Summary, title: &str) -> io::Result<()> {
        self.settle()?;
        put(&self.path.join("summary.json"), summary.to_json())?;
        remove(fs::remove_file(self.path.join(spent::FILE)))?;
        put(
            &self.path.join("summary.md"),
            synod_reports::markdown::summary(summary, title),
        )
    }
}

/// Takes a folder for this process alone; the system gives it back when the process ends, however
/// that comes about. It is the folder that is locked, because its files are replaced. None where the
/// system has no such locks.
///
/// # Errors
/// When another process has it.
pub fn hold(path: &Path) -> io::Result<Option<File>> {
    let Ok(folder) = File::open(path) else {
        return Ok(None);
    };
    match folder.try_lock() {
        Ok(()) => Ok(Some(folder)),
        Err(TryLockError::WouldBlock) => Err(io::Error::new(
            io::ErrorKind::WouldBlock,
            "another sweep writes there; wait for its end, or name another folder with --out",
        )),
        Err(TryLockError::Error(_)) => Ok(None),
    }
}

/// Whether a folder is refused, so that another one has to be named, and nothing is broken.
#[must_use]
pub fn is_refused(error: &io::Error) -> bool {
    [io::ErrorKind::WouldBlock, io::ErrorKind::InvalidInput].contains(&error.kind())
}

/// Where what is kept of a failure is, in a sweep's folder.
#[must_use]
pub fn of_failure(path: &Path, fingerprint: &str) -> PathBuf {
    path.join("failures").join(fingerprint)
}

/// A failure's reproducer, from the sweep's folder.
#[must_use]
pub fn repro_path(fingerprint: &str) -> String {
    format!("failures/{fingerprint}/{REPRO}")
}

const SUMMARIES: [&str; 3] = ["summary.json", "summary.md", JUNIT];

/// What a sweep writes over.
fn ours() -> impl Iterator<Item = &'static str> {
    SUMMARIES.into_iter().chain([RESULTS, spent::FILE])
}

/// The paths of the files that a result folder may hold, apart from `failures/`.
pub fn files(path: &Path) -> impl Iterator<Item = PathBuf> {
    ours().chain([RUN, BESIDE]).map(|name| path.join(name))
}

/// Checks that results can be written to `path`, which `option` names, without harm to an input.
pub fn check_output(
    guard: &mut OutputGuard,
    option: &'static str,
    path: &Path,
) -> Result<(), String> {
    guard.folder(option, path, files(Path::new("")))?;
    guard.replaced_folder(option, &path.join("failures"))
}

fn remove_summaries(path: &Path) -> io::Result<()> {
    SUMMARIES
        .into_iter()
        .try_for_each(|stale| remove(fs::remove_file(path.join(stale))))
}

/// Whether there is a file with something in it.
fn is_something(path: &Path) -> bool {
    fs::metadata(path).is_ok_and(|file| file.len() > 0)
}

/// What is not there need not be removed.
///
/// # Errors
/// All others of a removal.
pub fn remove(result: io::Result<()>) -> io::Result<()> {
    match result {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}

/// Reads a folder's `run.json`.
///
/// # Errors
/// When there is none, or it is of another version, in words for people.
pub fn read_info(path: &Path) -> Result<RunInfo, String> {
    let file = path.join(RUN);
    let text = fs::read_to_string(&file)
        .map_err(|error| format!("{}: {error}; give the folder of a sweep", file.display()))?;
    versioned(&text).map_err(|error| format!("{}: {error}", file.display()))
}

/// Reads a document of this version. That of another has other fields, so its version is looked at
/// first.
fn versioned<T: DeserializeOwned>(text: &str) -> Result<T, String> {
    #[derive(Deserialize)]
    struct Version {
        format: u32,
    }
    let broken = |error: serde_json::Error| format!("{error}: it is not whole; sweep anew");
    let Version { format } = serde_json::from_str(text).map_err(broken)?;
    if format == FORMAT {
        serde_json::from_str(text).map_err(broken)
    } else {
        Err(format!(
            "format {format} is not {FORMAT}, the one that this synod reads; sweep anew"
        ))
    }
}

/// Reads a folder's `summary.json`, if the sweep came that far.
///
/// # Errors
/// When it is there and cannot be read, or is of another version.
pub fn read_summary(path: &Path) -> Result<Option<Summary>, String> {
    let file = path.join("summary.json");
    match fs::read_to_string(&file) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(format!("{}: {error}", file.display())),
        Ok(text) => versioned(&text)
            .map(Some)
            .map_err(|error| format!("{}: {error}", file.display())),
    }
}

/// What the sweep in a folder has cost so far.
///
/// # Errors
/// As of [`read_summary`].
pub fn read_cost(path: &Path) -> Result<Cost, String> {
    read_spent(path).map(|spent| spent.cost)
}

/// Reads the cost from the summary or, for a sweep that was killed, from its last saved cost.
pub fn read_spent(path: &Path) -> Result<Spent, String> {
    if let Some(summary) = read_summary(path)? {
        let cost = summary.cost();
        let runs = if cost.cpu_seconds > 0.0 {
            summary.runs
        } else {
            0
        };
        return Ok(Spent { runs, cost });
    }
    // The age of `run.json` is the sweep's wall time without its pauses.
    let written = |name: &str| fs::metadata(path.join(name)).and_then(|file| file.modified());
    let last = written(BESIDE).or_else(|_| written(RESULTS));
    let lasted = last.ok().zip(written(RUN).ok());
    let lasted = lasted.and_then(|(last, began)| last.duration_since(began).ok());
    let mut spent = Spent::load(path);
    let wall_seconds = &mut spent.cost.wall_seconds;
    *wall_seconds = wall_seconds.max(lasted.unwrap_or_default().as_secs_f64());
    Ok(spent)
}

/// Points `latest` beside the folder to it, where the system has links. Failing to is not worth a
/// word.
pub fn link_latest(path: &Path) {
    #[cfg(unix)]
    if let (Some(parent), Some(name)) = (path.parent(), path.file_name()) {
        let link = parent.join("latest");
        let _ = fs::remove_file(&link);
        let _ = std::os::unix::fs::symlink(name, link);
    }
    #[cfg(not(unix))]
    let _ = path;
}

#[cfg(test)]
mod tests;
