//! The subfolders `failures/<fingerprint>` of a result folder, and those that `crash-points` writes.

use std::io;
use std::path::Path;

use crate::outputs::OutputFolder;
use crate::result_folder::{
    EVENT_LOG_FILES, FAILURE_SUMMARY_FILE, HISTORY_FILE, HTML_REPORT_FILE, REPRO_FILE, SHRUNK_FILE,
    SHRUNK_REPORT_FILE, failure_folder, read_field,
};
use synod_reports::FailureDetails;
use synod_reports::summary::Failure;

/// The name of their parent in a result folder.
pub(crate) const PARENT: &str = "failures";

/// The files that a sweep may write for a failure.
pub(crate) const FILES: [&str; 11] = [
    crate::host_files::MANIFEST_FILE,
    REPRO_FILE,
    DETAILS_FILE,
    FAILURE_SUMMARY_FILE,
    HISTORY_FILE,
    HTML_REPORT_FILE,
    EVENT_LOG_FILES[0],
    EVENT_LOG_FILES[1],
    SHRUNK_FILE,
    SHRUNK_REPORT_FILE,
    PARTLY_SHRUNK_FILE,
];

/// Returns the subfolders of `parent` whose name has the form of a fingerprint. One that the user has
/// renamed is theirs.
pub(crate) fn failures_in(parent: &OutputFolder) -> io::Result<Vec<OutputFolder>> {
    let is_hash = |it: &str| it.len() == 8 && it.bytes().all(|byte| byte.is_ascii_hexdigit());
    let names = parent.names()?.into_iter();
    let names = names.filter(|name| name.rsplit_once('-').is_some_and(|it| is_hash(it.1)));
    let folders = names.map(|name| parent.folder(&name));
    Ok(folders.filter(|it| it.path().is_dir()).collect())
}

/// Removes Synod's files from the failures in `parent`, and then the folders that this has emptied.
pub(crate) fn clear(parent: &OutputFolder) -> io::Result<()> {
    let mut is_emptied = false;
    for failure in failures_in(parent)? {
        if failure.has_manifest() {
            failure.clear(FILES)?;
            is_emptied |= failure.remove_if_empty();
        }
    }
    if is_emptied {
        parent.remove_if_empty();
    }
    Ok(())
}

/// The file beside a reproducer that has the best result so far, while a sweep shrinks it.
pub const PARTLY_SHRUNK_FILE: &str = "partly-shrunk.toml";

/// The file beside a reproducer that has its [`FailureDetails`].
pub const DETAILS_FILE: &str = "failure.json";

/// Returns the details of a failure in the result `folder`. The folder of an earlier release has only its message.
pub fn stored_details(folder: &Path, failure: &Failure) -> FailureDetails {
    let file = failure_folder(folder, &failure.fingerprint).join(DETAILS_FILE);
    let of_message = || FailureDetails::of_message(&failure.check, &failure.message);
    read_field(&file, "").unwrap_or_else(of_message)
}
