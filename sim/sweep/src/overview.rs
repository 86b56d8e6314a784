//! Writes `index.html`, the page that describes a whole sweep.

use crate::folder_error::FolderError;
use std::collections::BTreeMap;
use std::path::Path;

use synod_adapter::catalog::{self, default_subject};
use synod_adapter::internal::feed::Feed;
use synod_adapter::process::{FactLevel, Subject};
use synod_check::checkers::filter::{CONTRACT, FENCING_AUDIT, MUTUAL_EXCLUSION, STATE_MACHINE};
use synod_check::checkers::suite::Suite;
use synod_core::run::{checks, is_check_enabled};
use synod_reports::junit::ReplayCommand;
use synod_reports::overview::{Availability, FailureFiles, Overview, RunSeries};
use synod_reports::summary::Failure;

use crate::outputs::OutputFolder;
use crate::result_folder::{
    EVENT_LOG_FILES, HTML_REPORT_FILE, REPRO_FILE, RunInfo, SHRUNK_FILE, SHRUNK_REPORT_FILE,
    failure_folder, overview_name,
};
use crate::results::results;
use crate::shrunk_cause::duplicates;
use crate::{bounded_read, stored_details};

/// Reads the runs in the result folder `path`.
///
/// # Errors
/// Fails if the results cannot be read.
pub fn read_series(path: &Path, info: &RunInfo) -> Result<RunSeries, FolderError> {
    let mut series = RunSeries::tolerating(&info.known);
    for line in results(path, info)? {
        series.add(&line?.1.record);
    }
    Ok(series)
}

/// Adds the files and the checks to `overview`, and writes it into the finished result folder.
///
/// # Errors
/// Fails if the page cannot be written.
pub fn write_page(
    folder: &OutputFolder,
    info: &RunInfo,
    mut overview: Overview<'_>,
    again: &ReplayCommand,
) -> Result<(), FolderError> {
    let (path, summary) = (folder.path(), overview.summary);
    let files = |failure: &Failure| (failure.fingerprint.clone(), files_of(path, failure, again));
    overview.files = summary
        .failures
        .iter()
        .chain(&summary.undecided)
        .map(files)
        .collect();
    for (fingerprint, first) in duplicates(
        path,
        summary.failures.iter().filter(|it| !info.is_known(it)),
    ) {
        overview.files.entry(fingerprint).or_default().same_cause_as = Some(first);
    }
    overview.checks = availability(info);
    let name = overview_name(path);
    let written = folder.write(name, overview.html());
    written.map_err(|error| FolderError::Io(path.join(name), error))
}

fn files_of(path: &Path, failure: &Failure, again: &ReplayCommand) -> FailureFiles {
    let folder = failure_folder(path, &failure.fingerprint);
    let relative = |name: &str| {
        let exists = folder.join(name).is_file();
        exists.then(|| format!("failures/{}/{name}", failure.fingerprint))
    };
    let mut files = FailureFiles::default();
    let details = stored_details(path, failure);
    (files.assertion, files.inner_check) = (details.assertion, details.inner_check);
    files.shrunk = bounded_read::document(&folder.join(SHRUNK_FILE)).ok();
    let table = files
        .shrunk
        .as_ref()
        .and_then(|text| text.parse::<toml::Table>().ok());
    files.needs =
        table.and_then(|table| Some(table.get("why")?.as_str()?.lines().next()?.to_owned()));
    let smallest = relative(SHRUNK_FILE).or_else(|| relative(REPRO_FILE));
    let run = smallest.map_or_else(
        || again.run(failure),
        |file| {
            let text = bounded_read::document(&path.join(&file)).unwrap_or_default();
            let flags = synod_scenario::reproducer_flags(&text);
            format!("{}/{file}{flags}", again.folder)
        },
    );
    files.replay = format!("{} replay {run}", again.program);
    let links = [
        ("Report of the shrunk run", SHRUNK_REPORT_FILE),
        ("Report of the first run", HTML_REPORT_FILE),
        ("Event log of the first run", EVENT_LOG_FILES[0]),
        ("Reproducer of the first run", REPRO_FILE),
    ];
    files.links = (links.into_iter())
        .filter_map(|(label, name)| Some((label, relative(name)?)))
        .collect();
    files
}

/// Returns every check, and whether the sweep's options and engine let it run. The summary lists the checks
/// that the engine's adapter could enable.
fn availability(info: &RunInfo) -> BTreeMap<String, Availability> {
    let settings = &info.settings;
    let subject = catalog::find(settings.subject.as_deref().unwrap_or(default_subject()));
    let is_instrumented = subject.is_some_and(|it| it.tells_facts() == FactLevel::All);
    let scope = settings.checks.unwrap_or_default();
    let of = |check| match check {
        CONTRACT if !is_instrumented => Availability::Unavailable("only for the built-in engine"),
        _ if subject.is_some_and(|it| Suite::lacks_instrumentation(it, check)) => {
            Availability::Unavailable("needs an instrumented adapter in Rust")
        }
        _ if subject.is_some_and(|it| Suite::lacks_log_events(it, check)) => {
            Availability::Unavailable("only for engines with log events")
        }
        _ if !settings.only.is_enabled(check) => {
            Availability::Unavailable("turned off by `--only`")
        }
        _ if !is_check_enabled(check, scope, &settings.only) => {
            Availability::Unavailable("turned off by `--checks client`")
        }
        CONTRACT => Availability::Uncounted,
        _ => subject
            .and_then(|it| missing_feature(it, check))
            .map_or(Availability::Counted, Availability::Unavailable),
    };
    checks()
        .map(|check| (check.to_owned(), of(check)))
        .collect()
}

/// Says what `subject` lacks, if no scenario can give `check` any input.
fn missing_feature(subject: &dyn Subject, check: &str) -> Option<&'static str> {
    let platform = subject.declared_platform();
    let mut feeds = platform.feeds.iter();
    let (applies, reason) = match check {
        "stream" => (feeds.any(|it| it != Feed::Queue), "needs a watch or a log"),
        "queue" => (feeds.any(|it| it == Feed::Queue), "needs a queue"),
        MUTUAL_EXCLUSION => (platform.has_locks, "needs a lock"),
        "disk-budget" => (
            platform.disk_budget.is_some(),
            "needs an engine with a disk budget",
        ),
        STATE_MACHINE | "log-replay" => {
            (subject.workload().is_some(), "needs a workload of your own")
        }
        FENCING_AUDIT | "file-leak" | "log-order" | "read-position" | "read-prefix"
        | "session-order" => (
            !platform.is_unmodifiable,
            "needs an adapter inside the engine",
        ),
        _ => return None,
    };
    (!applies).then_some(reason)
}
