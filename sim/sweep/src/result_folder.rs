//! Reads and writes a sweep's result folder.
//!
//! The folder holds `run.json`, `results.jsonl` (one line per run, flushed continuously),
//! `summary.json`, `summary.md`, `index.html`, `junit.xml`, `failures/`, and a server's [`host_files`].

use crate::results::IndexedResult;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File, TryLockError};
use std::io::{self, BufRead, BufReader, BufWriter, Write};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use synod_check::trace::event_log::{LogDepth, text_of};
use synod_reports::aliases::CHECKS;
use synod_reports::command;
use synod_reports::known::KnownFailure;
use synod_reports::line::ResultLine;
use synod_reports::summary::{FORMAT, Failure, ResourceUsage, ScenarioRequirements, Summary};
use synod_reports::table::count;
use synod_reports::tally::Tally;
use synod_reports::verdict::{Reason, SweepVerdict};

use crate::engine_checks::EngineChecks;
use crate::folder_error::{FolderError, FormatError};
use crate::host_files::{self, HostFileRecorder};
use crate::job::JobReport;
use crate::measured_cost::{self, MeasuredCost};
use crate::outputs::{OutputError, OutputFolder, OutputGuard};
use crate::seeds::{Seeds, Shard};
use crate::settings::{CheckScope, Settings};
use crate::source::Selection;
use crate::sweep_origin::SweepOrigin;
use crate::sweep_requests::{requests_of, tolerated_by};
use crate::{DETAILS_FILE, bounded_read, build, failure_folders, failure_html, retention};

/// The content of `run.json`: the inputs that determine a sweep's results, and its origin.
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
    /// The scenarios of the named folders that do not apply to the engine, and so never run.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub inapplicable: Vec<String>,
    /// The kinds of fault in each class that the server file tolerates.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub tolerated: BTreeMap<String, Vec<String>>,
    /// The checks that apply to the engine, unless that is built in.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub checks: Option<EngineChecks>,
    /// Each scenario's requirements on the aggregate of its runs.
    pub demands: BTreeMap<String, ScenarioRequirements>,
    /// The budget in simulator events for shrinking each of the first failures.
    #[serde(default)]
    pub shrink: u64,
    /// Whether the folder of a server gets a bundle once a run has failed.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub bundle: bool,
    /// The known failures (`--known`) at the start of the sweep.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[serde(deserialize_with = "synod_reports::message_reader::known_failures")]
    pub known: Vec<KnownFailure>,
    /// The warnings about the sweep's inputs, such as an expired known failure.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
    /// Where the sweep was started. The shards of a sweep may differ in it.
    #[serde(flatten)]
    pub origin: SweepOrigin,
}

impl RunInfo {
    /// Returns the name of the tested engine, unless that is the built-in default.
    pub fn engine(&self) -> Option<&str> {
        let named = self.settings.subject.as_deref();
        named.or(self.origin.engine.as_deref())
    }

    /// Describes a sweep by this build.
    pub fn new(settings: Settings, seeds: Seeds, selection: Selection) -> Self {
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
            shard: None,
            max_fail: None,
            time: None,
            inapplicable: selection.inapplicable,
            tolerated: tolerated_by(&settings),
            checks: command::installed().map(|_| EngineChecks::of(&settings)),
            origin: SweepOrigin::of_this_process(&settings),
            warnings: Vec::new(),
            settings,
            scenarios: selection.names,
            once: selection.once,
            demands: selection.demands,
            shrink: 0,
            bundle: false,
            known: Vec::new(),
        }
    }

    /// Whether `failure` matches one of the known failures.
    pub fn is_known(&self, failure: &Failure) -> bool {
        failure.is_known(&self.known)
    }

    /// Returns an empty tally for the runs of this sweep.
    pub fn tally(&self) -> Tally {
        Tally::of_sweep(&self.known, requests_of(self))
    }

    /// Returns the summary of the runs in `tally`.
    pub fn summary(&self, tally: &Tally, cost: ResourceUsage, interrupted: bool) -> Summary {
        let mut summary = tally.finish(&self.demands, cost, interrupted);
        summary.unavailable_checks = self.checks().missing_inputs;
        summary
    }

    /// Returns the checks that apply to the sweep's engine.
    pub(crate) fn checks(&self) -> EngineChecks {
        self.checks
            .clone()
            .unwrap_or_else(|| EngineChecks::of(&self.settings))
    }

    /// Returns a description of the sweep for the user, such as `the default suite, seeds 0..2000`.
    pub fn title(&self) -> String {
        let origin = &self.origin;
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
        let scope = match self.settings.checks {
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
pub(crate) const RESULTS_FILE: &str = "results.jsonl";

/// The file name of a failure's reproducer.
pub const REPRO_FILE: &str = "repro.toml";

/// The file name of a failure's shrunk reproducer.
pub const SHRUNK_FILE: &str = "shrunk.toml";

/// The file name of the failure summary, as `replay` prints it.
pub const FAILURE_SUMMARY_FILE: &str = "failure.txt";

/// The file name of a failure's client history.
pub const HISTORY_FILE: &str = "history.jsonl";

/// The file name of a failure's HTML report.
pub const HTML_REPORT_FILE: &str = "report.html";
/// The file name of the HTML report of a failure's shrunk run.
pub const SHRUNK_REPORT_FILE: &str = "shrunk.html";
/// The event log of a failure, and a copy under the name that programs may rely on.
pub const EVENT_LOG_FILES: [&str; 2] = ["events.txt", "tale.txt"];

/// The file that holds the summary in JUnit format.
pub const JUNIT_FILE: &str = "junit.xml";

/// The file that a resumed sweep writes its results to. It replaces [`RESULTS_FILE`] at the end.
pub(crate) const RESUMED_RESULTS_FILE: &str = "results.jsonl.new";

/// The file in which the results are rewritten. It then replaces [`RESULTS_FILE`].
const REWRITTEN_RESULTS_FILE: &str = "results.jsonl.both";

/// The file that holds the totals and the verdict.
pub const SUMMARY_FILE: &str = "summary.json";

/// The file that holds the summary for a CI page.
pub const MARKDOWN_FILE: &str = "summary.md";

/// The names of the page that describes a sweep. The second is used if the user has the first.
const OVERVIEW_FILES: [&str; 2] = ["index.html", "synod-index.html"];

/// A result folder that is open for writing.
pub struct ResultFolder {
    folder: OutputFolder,
    results: BufWriter<File>,
    /// Whether results go to [`RESUMED_RESULTS_FILE`], because the sweep was resumed and has not finished.
    is_resuming: bool,
    /// Of this folder and its failures, those that a server's runs with other system files have written.
    from_other_host: Vec<PathBuf>,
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
    /// Fails if the folder cannot be written or is locked, or if a file of the user is in the way.
    pub fn create(folder: OutputFolder, info: &RunInfo) -> io::Result<Self> {
        folder.create()?;
        let lock = lock_folder(folder.path())?.map(FolderLock);
        folder.clear(sweep_files())?;
        host_files::clear(&folder)?;
        failure_folders::clear(&folder.folder(failure_folders::PARENT))?;
        let results = folder.create_log(RESULTS_FILE)?;
        let mut text = serde_json::to_string_pretty(info).expect("the value serializes to JSON");
        text.push('\n');
        folder.write(RUN_INFO_FILE, text)?;
        Ok(Self {
            folder,
            _lock: lock,
            results: BufWriter::new(results),
            is_resuming: false,
            from_other_host: Vec::new(),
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
        folder: OutputFolder,
        known: impl Iterator<Item = IndexedResult>,
    ) -> io::Result<Self> {
        let lock = lock_folder(folder.path())?.map(FolderLock);
        let spent = read_spent(folder.path()).map_err(io::Error::other)?;
        // Save the cost before the summary is removed, because this process may be killed too.
        spent.save(&folder)?;
        let spent = Duration::try_from_secs_f64(spent.cost.wall_seconds).unwrap_or_default();
        if folder.path().join(RESUMED_RESULTS_FILE).exists() {
            let mut joined = BufWriter::new(folder.create_log(REWRITTEN_RESULTS_FILE)?);
            for line in known {
                let (_, line) = line.map_err(io::Error::other)?;
                writeln!(joined, "{}", line.to_json())?;
            }
            joined.flush()?;
            folder.rename_log(REWRITTEN_RESULTS_FILE, RESULTS_FILE)?;
            folder.remove(RESUMED_RESULTS_FILE)?;
        }
        if let Some(began) = SystemTime::now().checked_sub(spent) {
            let _ = folder.set_modified(RUN_INFO_FILE, began);
        }
        let mut stale = SUMMARIES.into_iter().chain(OVERVIEW_FILES);
        stale.try_for_each(|name| folder.remove(name))?;
        let failures = failure_folders::failures_in(&folder.folder(failure_folders::PARENT))?;
        for place in failures.iter().chain([&folder]) {
            place.remove_temporary_files()?;
        }
        let places = failures
            .iter()
            .chain([&folder])
            .map(|it| it.path().to_owned());
        Ok(Self {
            from_other_host: places
                .filter(|it| host_files::is_from_other_host(it))
                .collect(),
            results: BufWriter::new(folder.create_log(RESUMED_RESULTS_FILE)?),
            folder,
            is_resuming: true,
            _lock: lock,
        })
    }

    /// Returns the folder's path.
    pub fn path(&self) -> &Path {
        self.folder.path()
    }

    /// Returns the folder itself, for the files that others write.
    pub const fn output(&self) -> &OutputFolder {
        &self.folder
    }

    /// Returns the folder for the artifacts of a failure.
    pub fn failure_folder(&self, fingerprint: &str) -> OutputFolder {
        OutputFolder::new(failure_folder(self.path(), fingerprint))
    }

    /// Returns whether some results are from a server's runs with other system files.
    pub(crate) const fn has_other_host(&self) -> bool {
        !self.from_other_host.is_empty()
    }

    /// Returns whether such a run has written the artifacts of this failure, which must then stay.
    pub(crate) fn keeps(&self, fingerprint: &str) -> bool {
        self.from_other_host
            .contains(&failure_folder(self.path(), fingerprint))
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
    pub(crate) fn mark_nondeterministic(&mut self, lines: &[ResultLine]) -> io::Result<()> {
        self.commit_results()?;
        let marked = |line: &ResultLine| ResultLine {
            otherwise: true,
            ..line.clone()
        };
        let marked = lines.iter().map(|it| (it.to_json(), marked(it).to_json()));
        let marked = BTreeMap::from_iter(marked);
        let old = BufReader::new(File::open(self.path().join(RESULTS_FILE))?);
        let mut new = BufWriter::new(self.folder.create_log(REWRITTEN_RESULTS_FILE)?);
        for line in old.lines() {
            let line = line?;
            writeln!(new, "{}", marked.get(&line).unwrap_or(&line))?;
        }
        new.flush()?;
        self.folder.rename_log(REWRITTEN_RESULTS_FILE, RESULTS_FILE)
    }

    /// Flushes the results and, in a resumed sweep, replaces the old file with them. Old results
    /// that were not copied are dropped.
    fn commit_results(&mut self) -> io::Result<()> {
        self.flush()?;
        if self.is_resuming {
            self.folder.rename_log(RESUMED_RESULTS_FILE, RESULTS_FILE)?;
            self.is_resuming = false;
        }
        Ok(())
    }

    /// Writes the artifacts of a failing run, and its failure `summary`.
    ///
    /// # Errors
    /// Fails if a file cannot be written.
    pub(crate) fn save_run(
        &self,
        fingerprint: &str,
        report: &JobReport,
        summary: &str,
    ) -> io::Result<()> {
        let place = self.failure_folder(fingerprint);
        if let Some(repro) = &report.repro {
            place.write(REPRO_FILE, repro)?;
        }
        // The re-run of a nondeterministic engine may have another failure.
        if let Some(failure) = &report.trace.failure
            && report.line.record.fingerprint() == fingerprint
        {
            let json = serde_json::to_string_pretty(&failure.details)?;
            place.write(DETAILS_FILE, json + "\n")?;
        }
        if !summary.is_empty() {
            place.write(FAILURE_SUMMARY_FILE, summary)?;
        }
        if let Some(history) = &report.history {
            place.write(HISTORY_FILE, history)?;
        }
        if let Some(page) = failure_html(report, REPRO_FILE, overview_name(self.path())) {
            place.write(HTML_REPORT_FILE, page)?;
        }
        if !report.event_log.is_empty() {
            let log = text_of(&report.event_log, LogDepth::Story);
            for name in EVENT_LOG_FILES {
                place.write(name, &log)?;
            }
        }
        Ok(())
    }

    /// Records the host's files that a server's runs have looked up. `is_failure_new` says that a failure was just saved.
    ///
    /// # Errors
    /// Fails as [`HostFileRecorder::record`] does.
    pub fn save_host_files(&self, info: &RunInfo, is_failure_new: bool) -> io::Result<()> {
        let recorder = HostFileRecorder {
            folder: self.folder.clone(),
            has_bundle: info.bundle,
        };
        recorder.record(is_failure_new, || {
            let mut failures =
                failure_folders::failures_in(&self.folder.folder(failure_folders::PARENT))?;
            failures.retain(|it| {
                it.has_manifest() && !self.from_other_host.iter().any(|other| other == it.path())
            });
            Ok(failures)
        })
    }

    /// Finalizes the results and writes the summary. The caller writes [`JUNIT_FILE`], which needs the
    /// program's name.
    ///
    /// # Errors
    /// Fails if a file cannot be written.
    pub fn finish(&mut self, summary: &Summary, title: &str) -> io::Result<()> {
        self.commit_results()?;
        let verdict = SweepVerdict::of(summary);
        self.folder.write(SUMMARY_FILE, summary.to_json(&verdict))?;
        self.folder.remove(measured_cost::FILE)?;
        let markdown = synod_reports::markdown::render(summary, &verdict, title);
        self.folder.write(MARKDOWN_FILE, markdown)
    }
}

/// Locks a folder exclusively until the returned file is dropped or the process ends. Returns
/// `None` if the system cannot lock it.
///
/// The lock is on the folder itself, because the files in it get replaced.
///
/// # Errors
/// Fails if another process holds the lock.
pub(crate) fn lock_folder(path: &Path) -> io::Result<Option<File>> {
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
pub fn is_folder_conflict(error: &io::Error) -> bool {
    [io::ErrorKind::WouldBlock, io::ErrorKind::AlreadyExists].contains(&error.kind())
}

/// Returns the folder for the artifacts of a failure, within the result folder `path`.
pub fn failure_folder(path: &Path, fingerprint: &str) -> PathBuf {
    path.join(failure_folders::PARENT).join(fingerprint)
}

/// Returns the fingerprint under which the result folder `path` keeps the first run of `failure`.
/// Releases up to 0.1.2 gave an unmet expectation another one.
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
pub(crate) fn repro_path(fingerprint: &str) -> String {
    format!("failures/{fingerprint}/{REPRO_FILE}")
}

const SUMMARIES: [&str; 3] = [SUMMARY_FILE, MARKDOWN_FILE, JUNIT_FILE];

/// Returns the names of the files that a sweep may write, apart from its page and its failures.
fn file_names() -> impl Iterator<Item = &'static str> {
    let results = [RESULTS_FILE, RESUMED_RESULTS_FILE, REWRITTEN_RESULTS_FILE];
    let others = [
        RUN_INFO_FILE,
        measured_cost::FILE,
        host_files::MANIFEST_FILE,
    ];
    others.into_iter().chain(results).chain(SUMMARIES)
}

/// Returns the names of all files that a sweep may leave, apart from its failures. `run.json` is first,
/// so that an interrupted removal cannot leave a part of the results as a sweep.
pub(crate) fn sweep_files() -> impl Iterator<Item = &'static str> {
    file_names()
        .chain(OVERVIEW_FILES)
        .chain([retention::MARKER_FILE])
}

/// Returns the paths of the files that a result folder may hold, apart from its page and its failures.
pub fn files(path: &Path) -> impl Iterator<Item = PathBuf> {
    file_names().map(|name| path.join(name))
}

/// Checks that results can be written to `path`, and returns that folder. `option` is the flag that
/// named the path.
///
/// # Errors
/// Fails if a file cannot be written, or would replace an input or a file of the user.
pub fn check_output(
    guard: &mut OutputGuard,
    option: &'static str,
    path: &Path,
) -> Result<OutputFolder, OutputError> {
    check_files(guard, option, path, file_names())
}

/// As [`check_output`], for a sweep that continues in `path`, and so only reads its `run.json`.
///
/// # Errors
/// Fails as [`check_output`] does.
pub fn check_resumed(guard: &mut OutputGuard, path: &Path) -> Result<OutputFolder, OutputError> {
    check_files(
        guard,
        "--resume",
        path,
        file_names().filter(|it| *it != RUN_INFO_FILE),
    )
}

fn check_files(
    guard: &mut OutputGuard,
    option: &'static str,
    path: &Path,
    names: impl Iterator<Item = &'static str>,
) -> Result<OutputFolder, OutputError> {
    adopt(&OutputFolder::new(path)).map_err(|it| OutputError::Folder(option, path.into(), it))?;
    let folder = guard.folder(option, path, names.chain([overview_name(path)]))?;
    let failures = path.join(failure_folders::PARENT);
    guard.failure_folders(option, &failures, &failure_folders::FILES)?;
    Ok(folder)
}

/// Lists the files of a result folder that has no manifest. Releases before 0.2.0 wrote none, and a CI
/// artifact may lack hidden files.
fn adopt(folder: &OutputFolder) -> io::Result<()> {
    if folder.has_manifest() {
        return Ok(());
    }
    let Ok(info) = read_info(folder.path()) else {
        return Ok(());
    };
    // Only the sweep's own records tell its failures from those that the user has copied here.
    let summary = read_summary(folder.path()).ok().flatten();
    let listed = summary.into_iter().flat_map(|it| it.failures);
    let lines = crate::results::results(folder.path(), &info)
        .into_iter()
        .flatten();
    let failed = lines
        .flatten()
        .filter(|(_, line)| line.record.check.is_some());
    let recorded = failed.map(|(_, line)| line.record.fingerprint().to_owned());
    for fingerprint in BTreeSet::from_iter(recorded.chain(listed.map(|it| it.fingerprint))) {
        let failure = OutputFolder::new(failure_folder(folder.path(), &fingerprint));
        if !failure.has_manifest() {
            failure_folders::FILES
                .iter()
                .try_for_each(|it| failure.adopt(it))?;
        }
    }
    host_files::adopt_bundle(folder)?;
    let is_page = |name: &&str| {
        let text = bounded_read::document(&folder.path().join(name));
        text.is_ok_and(|text| text.contains("<title>Synod: "))
    };
    let mut names = file_names().chain(OVERVIEW_FILES.into_iter().filter(is_page));
    names.try_for_each(|name| folder.adopt(name))
}

/// Returns the name of the page that describes the sweep in the folder `path`. That is `index.html`,
/// unless the folder has an `index.html` that no sweep wrote.
pub(crate) fn overview_name(path: &Path) -> &'static str {
    let [usual, other] = OVERVIEW_FILES;
    match OutputFolder::new(path).check_replaceable(usual) {
        Ok(()) => usual,
        Err(_) => other,
    }
}

/// Returns the path of the page that `overview_name` names.
pub fn overview_file(path: &Path) -> PathBuf {
    path.join(overview_name(path))
}

/// Reads a folder's `run.json`.
///
/// # Errors
/// Fails if the file is missing or invalid, or has another format version.
pub fn read_info(path: &Path) -> Result<RunInfo, FolderError> {
    let file = path.join(RUN_INFO_FILE);
    let text = bounded_read::document(&file)
        .map_err(|error| FolderError::NotAResultFolder(file.clone(), error))?;
    parse_versioned(&text).map_err(|error| FolderError::Format(file, error))
}

/// Reads the reasons for the verdict in a folder's `summary.json`.
pub(crate) fn read_reasons(path: &Path) -> Vec<Reason> {
    read_field(&path.join(SUMMARY_FILE), "/verdict/reasons").unwrap_or_default()
}

/// Reads an optional field of a JSON file. [`read_info`] and [`read_summary`] report a damaged file.
pub(crate) fn read_field<T: DeserializeOwned>(file: &Path, pointer: &str) -> Option<T> {
    let document: serde_json::Value =
        serde_json::from_str(&bounded_read::document(file).ok()?).ok()?;
    T::deserialize(document.pointer(pointer)?).ok()
}

/// Parses a JSON document of the current format. The version is checked first, because other
/// versions have other fields.
pub(crate) fn parse_versioned<T: DeserializeOwned>(text: &str) -> Result<T, FormatError> {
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
pub fn read_summary(path: &Path) -> Result<Option<Summary>, FolderError> {
    let file = path.join(SUMMARY_FILE);
    match bounded_read::document(&file) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(FolderError::Io(file, error)),
        Ok(text) => parse_versioned(&text)
            .map(Some)
            .map_err(|error| FolderError::Format(file, error)),
    }
}

/// Reads the cost from the summary or, for a sweep that was killed, from its last saved cost.
pub fn read_spent(path: &Path) -> Result<MeasuredCost, FolderError> {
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

#[cfg(test)]
mod tests;
