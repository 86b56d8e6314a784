//! Reads and writes a sweep's result folder.
//!
//! The folder holds `run.json`, `results.jsonl` (one line per run, flushed continuously),
//! `summary.json`, `summary.md`, `index.html`, `junit.xml` and `failures/`.

use std::collections::BTreeMap;
use std::fs::{self, File, TryLockError};
use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use synod_adapter::catalog::{self, default_subject};
use synod_check::checkers::suite::Suite;
use synod_check::internal::details_of;
use synod_check::trace::event_log::{LogDepth, text_of};
use synod_check::trace::event_record::TypedTrace;
use synod_core::internal::run::is_check_enabled;
use synod_reports::aliases::CHECKS;
use synod_reports::fingerprint::fingerprint_of_run;
use synod_reports::known::KnownFailure;
use synod_reports::line::ResultLine;
use synod_reports::summary::{
    FORMAT, Failure, ResourceUsage, ScenarioRequirements, Summary, SweepOutcome, Vacuity,
};
use synod_reports::table::count;
use synod_reports::tally::Tally;
use synod_reports::verdict::Reason;
use synod_scenario::internal::library::split_cell;

use crate::atomic_file::write_atomically;
use crate::build;
use crate::internal::job::JobReport;
use crate::internal::source::Selection;
use crate::internal::{DETAILS_FILE, failure_html};
use crate::measured_cost::{self, MeasuredCost};
use crate::outputs::OutputGuard;
use crate::seeds::{Seeds, Shard};
use crate::settings::{CheckScope, Settings};
use crate::sweep_origin::SweepOrigin;

/// The content of `run.json`: exactly the inputs that determine a sweep's results.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct RunInfo {
    /// The format version of the folder.
    pub format: u32,
    /// The version of Synod.
    pub version: String,
    /// The commit that Synod was built from.
    pub commit: String,
    /// The [build identity](build::identity).
    pub build: String,
    /// The seeds of the whole sweep, across all shards.
    pub seeds: Seeds,
    /// The shard that this folder holds, or `None` for the whole sweep.
    pub shard: Option<Shard>,
    /// The number of failing runs after which the sweep stops.
    pub max_fail: Option<u64>,
    /// The wall time after which no new run starts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time: Option<Duration>,
    /// The settings that all runs share.
    pub settings: Settings,
    /// The scenarios, in the order in which each seed runs them. For the default suite, the
    /// scenarios that a seed can select.
    pub scenarios: Vec<String>,
    /// The name and seed of each reproducer. Reproducers run once, before all other runs.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub once: Vec<(String, u64)>,
    /// Each scenario's requirements on the aggregate of its runs.
    pub demands: BTreeMap<String, ScenarioRequirements>,
    /// The budget in simulator events for shrinking each of the first failures.
    #[serde(default)]
    pub shrink: u64,
    /// The known failures (`--known`) at the start of the sweep.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub known: Vec<KnownFailure>,
}

impl RunInfo {
    /// Describes a sweep by this build.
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

    /// Returns the first scenario argument whose path is inside `folder` or contains it.
    #[must_use]
    pub fn scenario_overlapping(&self, folder: &Path) -> Option<&str> {
        let folder = folder.canonicalize().ok()?;
        let overlaps = |given: &&String| {
            let given = Path::new(split_cell(given).0).canonicalize();
            given.is_ok_and(|given| given.starts_with(&folder) || folder.starts_with(given))
        };
        let mut given = self.settings.scenarios.iter();
        given.find(overlaps).map(String::as_str)
    }

    /// Whether `failure` matches one of the known failures.
    #[must_use]
    pub fn is_known(&self, failure: &Failure) -> bool {
        failure.is_known(&self.known, &failure.scenario)
    }

    /// Returns the summary of the runs in `tally`.
    #[must_use]
    pub fn summary(&self, tally: &Tally, cost: ResourceUsage, interrupted: bool) -> Summary {
        let mut summary = tally.finish(&self.demands, cost, interrupted);
        summary.unjudged = self.unavailable_checks();
        // A shard has too few runs to be checked for vacuity.
        let is_green =
            [SweepOutcome::Passed, SweepOutcome::Inconclusive].contains(&summary.ending());
        if is_green && self.shard.is_none() {
            summary.vacuous = self.vacuous_checks(&summary);
        }
        summary
    }

    /// Returns the checks that `--only` names, if none of them made any comparison.
    fn vacuous_checks(&self, summary: &Summary) -> Vec<Vacuity> {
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

    /// Returns the enabled checks that cannot run on the system under test, each with the
    /// instrumentation that it lacks.
    fn unavailable_checks(&self) -> BTreeMap<String, String> {
        let settings = &self.settings;
        let name = settings.subject.as_deref().unwrap_or(default_subject());
        let checks = settings.judges.unwrap_or_default().checks();
        let judges = |(check, _): &(&str, &str)| is_check_enabled(check, checks, &settings.only);
        catalog::find(name)
            .into_iter()
            .flat_map(Suite::unsupported_checks)
            .filter(judges)
            .map(|(check, lacks)| (check.to_owned(), lacks.to_owned()))
            .collect()
    }

    /// Returns a description of the sweep for the user, such as `the default suite, seeds 0..2000`.
    #[must_use]
    pub fn title(&self) -> String {
        self.title_with(&SweepOrigin::default())
    }

    pub(crate) fn title_with(&self, origin: &SweepOrigin) -> String {
        let suite = origin.suite.as_ref().map(|it| format!("the suite in {it}"));
        self.describe(&Wording {
            default_suite: suite.as_deref().unwrap_or("the default suite"),
            engine: self
                .settings
                .subject
                .as_deref()
                .or(origin.engine.as_deref()),
            bug: |bug| format!(" with the injected bug {bug}"),
            only: |checks| format!(", checking only {}", CHECKS.list(checks)),
            black_box: ", black-box checks only",
        })
    }

    /// Returns the text that identifies this sweep in a `--track` file.
    ///
    /// Existing files are matched by this text, so its wording must never change.
    #[must_use]
    pub fn tracking_key(&self) -> String {
        self.describe(&Wording {
            default_suite: "the mix",
            engine: None,
            bug: |bug| format!(" with {bug} planted"),
            only: |checks| format!(", judged by {} alone", checks.join(", ")),
            black_box: ", judged by what clients see",
        })
    }

    fn describe(&self, wording: &Wording<'_>) -> String {
        let scenarios = match self.settings.scenarios.as_slice() {
            [] => wording.default_suite.to_owned(),
            [one] => one.clone(),
            _ => count((self.scenarios.len() + self.once.len()) as u64, "scenario"),
        };
        let bug = self.settings.bug.as_deref();
        let bug = bug.map(wording.bug).unwrap_or_default();
        let only = &self.settings.only;
        let filter = if only.is_unrestricted() {
            String::new()
        } else {
            (wording.only)(only.selected())
        };
        let scope = match self.settings.judges {
            Some(CheckScope::Client) => wording.black_box,
            _ => "",
        };
        let shard = self
            .shard
            .map(|shard| format!(", shard {shard}"))
            .unwrap_or_default();
        // Reproducers ignore the seed range.
        let seeds = if self.scenarios.is_empty() && !self.once.is_empty() {
            String::new()
        } else {
            format!(", seeds {}", self.seeds)
        };
        let engine = wording
            .engine
            .map(|it| format!(" on {it}"))
            .unwrap_or_default();
        format!("{scenarios}{engine}{bug}{filter}{scope}{seeds}{shard}")
    }
}

/// The whole of `run.json`. [`RunInfo`] cannot gain a field.
#[derive(Serialize)]
struct RunInfoFile<'a> {
    #[serde(flatten)]
    info: &'a RunInfo,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    warnings: &'a [String],
    #[serde(flatten)]
    origin: &'a SweepOrigin,
}

/// The phrases from which a sweep's description is built.
struct Wording<'a> {
    default_suite: &'a str,
    engine: Option<&'a str>,
    bug: fn(&str) -> String,
    only: fn(&[String]) -> String,
    black_box: &'static str,
}

/// The file that holds the [`RunInfo`]. Its presence marks a result folder.
pub const RUN_INFO_FILE: &str = "run.json";

/// The file that holds one result line per run.
pub const RESULTS_FILE: &str = "results.jsonl";

/// The file name of a failure's reproducer.
pub const REPRO_FILE: &str = "repro.toml";

/// The file name of a failure's shrunk reproducer.
pub const SHRUNK_FILE: &str = "shrunk.toml";

/// The file name of a failure's HTML report.
pub const HTML_REPORT_FILE: &str = "report.html";
/// The file name of the HTML report of a failure's shrunk run.
pub const SHRUNK_REPORT_FILE: &str = "shrunk.html";
/// The event log of a failure, and a copy under the name that programs may rely on.
pub const EVENT_LOG_FILES: [&str; 2] = ["events.txt", "tale.txt"];

/// The file that holds the summary in JUnit format.
pub const JUNIT_FILE: &str = "junit.xml";

/// The file that a resumed sweep writes its results to. It replaces [`RESULTS_FILE`] at the end.
pub const RESUMED_RESULTS_FILE: &str = "results.jsonl.new";

/// A result folder that is open for writing.
pub struct ResultFolder {
    path: PathBuf,
    results: BufWriter<File>,
    /// Whether results go to [`RESUMED_RESULTS_FILE`], because the sweep was resumed and has not finished.
    is_resuming: bool,
    /// The lock that keeps other processes from writing or pruning the folder. `None` if the system
    /// cannot lock folders.
    _lock: Option<FolderLock>,
}

/// A lock from [`lock_folder`], which ends when this is dropped.
struct FolderLock(File);

impl Drop for FolderLock {
    fn drop(&mut self) {
        // A child that another thread is starting has a copy of the descriptor, which keeps the lock.
        let _ = self.0.unlock();
    }
}

impl ResultFolder {
    /// Creates the folder, or clears the results of an earlier sweep from it.
    ///
    /// # Errors
    /// Fails if the folder cannot be written or is locked, or if an input scenario or an unrelated
    /// file would be deleted.
    pub fn create(path: &Path, info: &RunInfo) -> io::Result<Self> {
        Self::create_with_warnings(path, info, &[])
    }

    /// Like [`Self::create`], and stores `warnings` about the sweep's inputs for [`read_warnings`].
    ///
    /// # Errors
    /// Fails as [`Self::create`] does.
    pub fn create_with_warnings(
        path: &Path,
        info: &RunInfo,
        warnings: &[String],
    ) -> io::Result<Self> {
        Self::create_for(
            &SweepOrigin::of_this_process(&info.settings),
            path,
            info,
            warnings,
        )
    }

    /// Like [`Self::create_with_warnings`], for results from `origin`.
    pub(crate) fn create_for(
        origin: &SweepOrigin,
        path: &Path,
        info: &RunInfo,
        warnings: &[String],
    ) -> io::Result<Self> {
        fs::create_dir_all(path)?;
        let lock = lock_folder(path)?;
        if path.join(RUN_INFO_FILE).exists() {
            let failures = path.join("failures");
            if let Some(given) = info.scenario_overlapping(&failures) {
                let message = format!(
                    "{given} belongs to the sweep in this folder and would be deleted; choose \
                     another folder with --out"
                );
                return Err(io::Error::new(io::ErrorKind::InvalidInput, message));
            }
            remove_summaries(path)?;
            ignore_not_found(fs::remove_file(path.join(RESUMED_RESULTS_FILE)))?;
            ignore_not_found(fs::remove_file(path.join(measured_cost::FILE)))?;
            ignore_not_found(fs::remove_dir_all(failures))?;
        } else if let Some(file) = overwritten_files().find(|name| is_nonempty(&path.join(name))) {
            let message = format!(
                "{file} was not written by a sweep and would be overwritten; choose another folder \
                 with --out"
            );
            return Err(io::Error::new(io::ErrorKind::InvalidInput, message));
        }
        // Truncate the results before replacing `run.json`, so that a crash in between cannot
        // attribute the old results to the new sweep.
        let results = File::create(path.join(RESULTS_FILE))?;
        let file = RunInfoFile {
            info,
            warnings,
            origin,
        };
        let mut text = serde_json::to_string_pretty(&file).expect("the value serializes to JSON");
        text.push('\n');
        write_atomically(&path.join(RUN_INFO_FILE), text)?;
        Ok(Self {
            path: path.to_owned(),
            _lock: lock.map(FolderLock),
            results: BufWriter::new(results),
            is_resuming: false,
        })
    }

    /// Reopens a folder to resume its sweep. `known` yields all of its results, in order.
    ///
    /// The old results stay in place until the new file contains them all. A crash at any point
    /// therefore loses no result, and an open reader stays valid.
    ///
    /// # Errors
    /// Fails if the folder cannot be read or written, or is locked.
    pub fn resume(
        path: &Path,
        known: impl Iterator<Item = Result<(u64, ResultLine), String>>,
    ) -> io::Result<Self> {
        let lock = lock_folder(path)?;
        let spent = read_spent(path).map_err(io::Error::other)?;
        // Save the cost before the summary is removed, because this process may be killed too.
        spent.save(path)?;
        let spent = Duration::try_from_secs_f64(spent.cost.wall_seconds).unwrap_or_default();
        let beside = path.join(RESUMED_RESULTS_FILE);
        if beside.exists() {
            let both = path.join("results.jsonl.both");
            let mut joined = BufWriter::new(File::create(&both)?);
            for line in known {
                let (_, line) = line.map_err(io::Error::other)?;
                writeln!(joined, "{}", line.to_json())?;
            }
            joined.flush()?;
            fs::rename(both, path.join(RESULTS_FILE))?;
            fs::remove_file(&beside)?;
        }
        let run = File::options().write(true).open(path.join(RUN_INFO_FILE));
        if let (Ok(run), Some(began)) = (run, SystemTime::now().checked_sub(spent)) {
            let _ = run.set_modified(began);
        }
        remove_summaries(path)?;
        Ok(Self {
            path: path.to_owned(),
            results: BufWriter::new(File::create(beside)?),
            is_resuming: true,
            _lock: lock.map(FolderLock),
        })
    }

    /// Returns the folder's path.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Returns the folder for the artifacts of a failure.
    #[must_use]
    pub fn failure_folder(&self, fingerprint: &str) -> PathBuf {
        failure_folder(&self.path, fingerprint)
    }

    /// Appends a line to the results.
    ///
    /// # Errors
    /// Fails if the file cannot be written.
    pub fn add(&mut self, line: &ResultLine) -> io::Result<()> {
        writeln!(self.results, "{}", line.to_json())
    }

    /// Flushes buffered results to the operating system.
    ///
    /// # Errors
    /// Fails if the file cannot be written.
    pub fn flush(&mut self) -> io::Result<()> {
        self.results.flush()
    }

    /// Marks `lines` as runs whose re-run gave a different result. Call this only after all results
    /// have been added.
    ///
    /// # Errors
    /// Fails if the results cannot be rewritten.
    pub fn mark_nondeterministic(&mut self, lines: &[ResultLine]) -> io::Result<()> {
        self.commit_results()?;
        let file = self.path.join(RESULTS_FILE);
        let mut text = fs::read_to_string(&file)?;
        for line in lines {
            let marked = ResultLine {
                otherwise: true,
                ..line.clone()
            };
            text = text.replacen(&line.to_json(), &marked.to_json(), 1);
        }
        write_atomically(&file, text)
    }

    /// Flushes the results and, in a resumed sweep, replaces the old file with them. Old results
    /// that were not copied are dropped.
    fn commit_results(&mut self) -> io::Result<()> {
        self.flush()?;
        if self.is_resuming {
            fs::rename(
                self.path.join(RESUMED_RESULTS_FILE),
                self.path.join(RESULTS_FILE),
            )?;
            self.is_resuming = false;
        }
        Ok(())
    }

    /// Writes the artifacts of a failing run.
    ///
    /// # Errors
    /// Fails if a file cannot be written.
    pub(crate) fn save_run(
        &self,
        fingerprint: &str,
        report: &JobReport,
        trace: &TypedTrace,
    ) -> io::Result<()> {
        let place = self.failure_folder(fingerprint);
        fs::create_dir_all(&place)?;
        if let Some(repro) = &report.repro {
            write_atomically(&place.join(REPRO_FILE), repro)?;
        }
        // The re-run of a nondeterministic engine may have another failure.
        if let Some(failure) = &trace.failure
            && fingerprint_of_run(&report.line.record) == fingerprint
        {
            let json = serde_json::to_string_pretty(&details_of(failure))?;
            write_atomically(&place.join(DETAILS_FILE), json + "\n")?;
        }
        if let Some(history) = &report.history {
            write_atomically(&place.join("history.jsonl"), history)?;
        }
        if let Some(page) = failure_html(report, trace, REPRO_FILE) {
            write_atomically(&place.join(HTML_REPORT_FILE), page)?;
        }
        if !report.tale.is_empty() {
            let log = text_of(&report.tale, LogDepth::Story);
            for name in EVENT_LOG_FILES {
                write_atomically(&place.join(name), &log)?;
            }
        }
        Ok(())
    }

    /// Finalizes the results and writes the summary. The caller writes [`JUNIT_FILE`], which needs the
    /// program's name.
    ///
    /// # Errors
    /// Fails if a file cannot be written.
    pub fn finish(&mut self, summary: &Summary, title: &str) -> io::Result<()> {
        self.commit_results()?;
        write_atomically(&self.path.join("summary.json"), summary.to_json())?;
        ignore_not_found(fs::remove_file(self.path.join(measured_cost::FILE)))?;
        write_atomically(
            &self.path.join("summary.md"),
            synod_reports::markdown::summary(summary, title),
        )
    }
}

/// Locks a folder exclusively until the returned file is dropped or the process ends. Returns
/// `None` if the system cannot lock it.
///
/// The lock is on the folder itself, because the files in it get replaced.
///
/// # Errors
/// Fails if another process holds the lock.
pub fn lock_folder(path: &Path) -> io::Result<Option<File>> {
    let Ok(folder) = File::open(path) else {
        return Ok(None);
    };
    match folder.try_lock() {
        Ok(()) => Ok(Some(folder)),
        Err(TryLockError::WouldBlock) => Err(io::Error::new(
            io::ErrorKind::WouldBlock,
            "another sweep is writing to this folder; wait for it, or choose another folder with \
             --out",
        )),
        Err(TryLockError::Error(_)) => Ok(None),
    }
}

/// Whether `error` means that the user must choose another folder, rather than an I/O failure.
#[must_use]
pub fn is_folder_conflict(error: &io::Error) -> bool {
    [io::ErrorKind::WouldBlock, io::ErrorKind::InvalidInput].contains(&error.kind())
}

/// Returns the folder for the artifacts of a failure, within the result folder `path`.
#[must_use]
pub fn failure_folder(path: &Path, fingerprint: &str) -> PathBuf {
    path.join("failures").join(fingerprint)
}

/// Returns the fingerprint under which the result folder `path` keeps the first run of `failure`.
/// Releases up to 0.1.2 gave an unmet expectation another one.
#[must_use]
pub fn stored_fingerprint(path: &Path, failure: &Failure) -> String {
    if failure_folder(path, &failure.fingerprint).exists() {
        return failure.fingerprint.clone();
    }
    let summary = read_summary(path).ok().flatten();
    let mut stored = summary.iter().flat_map(|it| &it.failures);
    let same_run = stored.find(|it| it.scenario == failure.scenario && it.seed == failure.seed);
    same_run.unwrap_or(failure).fingerprint.clone()
}

/// Returns the path of a failure's reproducer, relative to the result folder.
#[must_use]
pub fn repro_path(fingerprint: &str) -> String {
    format!("failures/{fingerprint}/{REPRO_FILE}")
}

const SUMMARIES: [&str; 3] = ["summary.json", "summary.md", JUNIT_FILE];

/// Returns the names of the files that a new sweep overwrites.
fn overwritten_files() -> impl Iterator<Item = &'static str> {
    SUMMARIES
        .into_iter()
        .chain([RESULTS_FILE, measured_cost::FILE])
}

/// Returns the paths of the files that a result folder may hold, apart from `failures/`.
pub fn files(path: &Path) -> impl Iterator<Item = PathBuf> {
    overwritten_files()
        .chain([RUN_INFO_FILE, RESUMED_RESULTS_FILE])
        .map(|name| path.join(name))
}

/// Checks that results can be written to `path` without overwriting an input. `option` is the flag
/// that named the path.
pub fn check_output(
    guard: &mut OutputGuard,
    option: &'static str,
    path: &Path,
) -> Result<(), String> {
    guard.folder(option, path, files(Path::new("")))?;
    guard.replaced_folder(option, &path.join("failures"))
}

/// Returns the file for the page that describes the sweep in the folder `path`. That is `index.html`,
/// unless the folder has an `index.html` that no sweep wrote.
#[must_use]
pub fn overview_file(path: &Path) -> PathBuf {
    let index = path.join("index.html");
    let is_own = fs::read_to_string(&index).is_ok_and(|text| text.contains("<title>Synod: "));
    if is_own || !index.exists() {
        return index;
    }
    path.join("synod-index.html")
}

fn remove_summaries(path: &Path) -> io::Result<()> {
    ignore_not_found(fs::remove_file(overview_file(path)))?;
    SUMMARIES
        .into_iter()
        .try_for_each(|stale| ignore_not_found(fs::remove_file(path.join(stale))))
}

/// Whether `path` exists and is not empty.
fn is_nonempty(path: &Path) -> bool {
    fs::metadata(path).is_ok_and(|file| file.len() > 0)
}

/// Ignores a "not found" error in the result of a removal.
///
/// # Errors
/// Returns any other error unchanged.
pub fn ignore_not_found(result: io::Result<()>) -> io::Result<()> {
    match result {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}

/// Reads a folder's `run.json`.
///
/// # Errors
/// Fails if the file is missing or invalid, or has another format version.
pub fn read_info(path: &Path) -> Result<RunInfo, String> {
    let file = path.join(RUN_INFO_FILE);
    let text = fs::read_to_string(&file).map_err(|error| {
        format!(
            "{}: {error}; expected the result folder of a sweep",
            file.display()
        )
    })?;
    parse_versioned(&text).map_err(|error| format!("{}: {error}", file.display()))
}

/// Reads the warnings with which the sweep in a folder started, such as an expired known failure.
#[must_use]
pub fn read_warnings(path: &Path) -> Vec<String> {
    read_field(&path.join(RUN_INFO_FILE), "/warnings").unwrap_or_default()
}

/// Reads the reasons for the verdict in a folder's `summary.json`.
pub(crate) fn read_reasons(path: &Path) -> Vec<Reason> {
    read_field(&path.join("summary.json"), "/verdict/reasons").unwrap_or_default()
}

/// Reads an optional field of a JSON file. [`read_info`] and [`read_summary`] report a damaged file.
pub(crate) fn read_field<T: DeserializeOwned>(file: &Path, pointer: &str) -> Option<T> {
    let document: serde_json::Value = serde_json::from_slice(&fs::read(file).ok()?).ok()?;
    T::deserialize(document.pointer(pointer)?).ok()
}

#[derive(Debug, thiserror::Error)]
enum FormatError {
    #[error("{0}: the file is damaged; start a new sweep")]
    Damaged(#[from] serde_json::Error),
    #[error("the file has format {0}, but this build reads format {FORMAT}; start a new sweep")]
    Version(u32),
}

/// Parses a JSON document of the current format. The version is checked first, because other
/// versions have other fields.
fn parse_versioned<T: DeserializeOwned>(text: &str) -> Result<T, FormatError> {
    #[derive(Deserialize)]
    struct Version {
        format: u32,
    }
    let Version { format } = serde_json::from_str(text)?;
    if format != FORMAT {
        return Err(FormatError::Version(format));
    }
    Ok(serde_json::from_str(text)?)
}

/// Reads a folder's `summary.json`. Returns `None` if the sweep did not write one.
///
/// # Errors
/// Fails if the file is unreadable or invalid, or has another format version.
pub fn read_summary(path: &Path) -> Result<Option<Summary>, String> {
    let file = path.join("summary.json");
    match fs::read_to_string(&file) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(format!("{}: {error}", file.display())),
        Ok(text) => parse_versioned(&text)
            .map(Some)
            .map_err(|error| format!("{}: {error}", file.display())),
    }
}

/// Reads the cost so far of the sweep in a folder.
///
/// # Errors
/// See [`read_summary`].
pub fn read_cost(path: &Path) -> Result<ResourceUsage, String> {
    read_spent(path).map(|spent| spent.cost)
}

/// Reads the cost from the summary or, for a sweep that was killed, from its last saved cost.
pub fn read_spent(path: &Path) -> Result<MeasuredCost, String> {
    if let Some(summary) = read_summary(path)? {
        let cost = summary.cost();
        let runs = if cost.cpu_seconds > 0.0 {
            summary.runs
        } else {
            0
        };
        return Ok(MeasuredCost { runs, cost });
    }
    // Resuming backdates `run.json`, so its age is the sweep's wall time without pauses.
    let written = |name: &str| fs::metadata(path.join(name)).and_then(|file| file.modified());
    let last = written(RESUMED_RESULTS_FILE).or_else(|_| written(RESULTS_FILE));
    let elapsed = last.ok().zip(written(RUN_INFO_FILE).ok());
    let elapsed = elapsed.and_then(|(last, began)| last.duration_since(began).ok());
    let mut spent = MeasuredCost::load(path);
    let wall_seconds = &mut spent.cost.wall_seconds;
    *wall_seconds = wall_seconds.max(elapsed.unwrap_or_default().as_secs_f64());
    Ok(spent)
}

/// Points the symbolic link `latest`, next to the folder, at the folder. Errors are ignored, and
/// only Unix is supported.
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
