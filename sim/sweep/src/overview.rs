//! Writes `index.html`, the page that describes a whole sweep.

use crate::folder_error::FolderError;
use std::path::Path;

use synod_reports::command::replay_beside_page;
use synod_reports::junit::ReplayCommand;
use synod_reports::overview::{FailureFiles, Overview, RunSeries};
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
    overview.checks = info.checks().availability;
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
    files.replay = smallest.map_or_else(
        || format!("{} replay {}", again.program, again.run(failure)),
        |file| {
            let text = bounded_read::document(&path.join(&file)).unwrap_or_default();
            let flags = synod_scenario::reproducer_flags(&text);
            replay_beside_page(&again.program, &file, &flags)
        },
    );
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
