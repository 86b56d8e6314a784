//! The engine and the suite of a sweep, which its settings do not name.

use std::path::Path;

use serde::{Deserialize, Serialize};
use synod_adapter::catalog::default_subject;
use synod_core::known_names::names;
use synod_reports::command;
use synod_scenario::library::{FOLDER, Library};

use crate::result_folder::{REPRO_FILE, RUN_INFO_FILE, read_field};
use crate::settings::Settings;

/// The fields of `run.json` that come from the sweep's process and its working directory.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct SweepOrigin {
    /// The shell words that start Synod with the sweep's engine, unless that is built in.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub program: Option<String>,
    /// The name of the engine that `program` tests by default.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub engine: Option<String>,
    /// See [`local_suite`].
    #[serde(skip_serializing_if = "Option::is_none")]
    pub suite: Option<String>,
    /// The commit of the program under test, unless that is built in.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tested_commit: Option<String>,
    /// The URL of the CI run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ci_run: Option<String>,
}

impl SweepOrigin {
    pub(crate) fn of_this_process(settings: &Settings) -> Self {
        Self {
            program: command::installed().map(str::to_owned),
            engine: command::installed().map(|_| default_subject().to_owned()),
            suite: local_suite(settings),
            ..Self::default()
        }
    }
}

/// Returns the folder whose scenarios `settings` select in place of the default suite, if there is one.
pub fn local_suite(settings: &Settings) -> Option<String> {
    let is_local = settings.scenarios.is_empty()
        && Library::standard(&names()).is_ok_and(|it| !it.is_built_in());
    is_local.then(|| format!("./{FOLDER}"))
}

/// Returns the shell words that start Synod with the engine of the sweep in `folder`, unless that
/// engine is built in or the folder is from release 0.1.3 or older.
pub fn recorded_program(folder: &Path) -> Option<String> {
    read_field::<SweepOrigin>(&folder.join(RUN_INFO_FILE), "")?.program
}

/// Returns the option that selects the engine of a reproducer in `folder`, and its value.
pub fn engine_of_reproducers(folder: &Path) -> Option<(&'static str, String)> {
    let failures = std::fs::read_dir(folder.join("failures")).ok()?.flatten();
    let files = failures.map(|it| it.path().join(REPRO_FILE));
    let text = crate::bounded_read::document(&files.filter(|it| it.is_file()).min()?).ok()?;
    let file: toml::Table = text.parse().ok()?;
    let value = |key| Some((key, file.get("repro")?.get(key)?.as_str()?.to_owned()));
    value("server").or_else(|| value("exec"))
}
