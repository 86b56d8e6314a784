//! Items that only Synod's own crates use. They can change in any release.

use std::fs;
use std::path::Path;

pub use crate::invocation::Invocation;
pub use crate::page::witnesses::witnesses;
use crate::result_folder::{REPRO_FILE, RUN_INFO_FILE, read_field};
pub use crate::shrink::search_threads::SearchThreads;
pub use crate::shrunk_cause::{duplicates, fault_of_audit};

/// The file beside a reproducer that has the best result so far, while a sweep shrinks it.
pub const PARTLY_SHRUNK_FILE: &str = "partly-shrunk.toml";

/// Returns the shell words that start Synod with the engine of the sweep in `folder`, unless that
/// engine is built in or the folder is from release 0.1.3 or older.
#[must_use]
pub fn recorded_program(folder: &Path) -> Option<String> {
    read_field(&folder.join(RUN_INFO_FILE), "/program")
}

/// Returns the option that selects the engine of a reproducer in `folder`, and its value.
#[must_use]
pub fn engine_of_reproducers(folder: &Path) -> Option<(&'static str, String)> {
    let failures = fs::read_dir(folder.join("failures")).ok()?.flatten();
    let files = failures.map(|it| it.path().join(REPRO_FILE));
    let text = fs::read_to_string(files.filter(|it| it.is_file()).min()?).ok()?;
    let file: toml::Table = text.parse().ok()?;
    let value = |key| Some((key, file.get("repro")?.get(key)?.as_str()?.to_owned()));
    value("server").or_else(|| value("exec"))
}
