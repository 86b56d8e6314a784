//! The settings that all runs of a sweep share, and the description of one job.
//!
//! The coordinator sends both to its workers, and stores the settings in `run.json`.

use std::collections::BTreeMap;
use std::path::Path;

use serde::{Deserialize, Serialize};
use synod_check::checkers::filter::CheckFilter;
pub use synod_check::checkers::scope::CheckScope;
use synod_reports::aliases::SCENARIOS;
use synod_reports::known::KnownFailure;
use synod_scenario::choices::Strategy;
use synod_scenario::library::split_cell;

/// The `--set` override that `--beyond-contract` stands for.
pub const BEYOND_CONTRACT: &str = "network.beyond-contract=true";

/// The settings that all runs of a sweep share.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Settings {
    /// The scenario and folder arguments as the user gave them. Empty for the default suite.
    #[serde(default)]
    pub scenarios: Vec<String>,
    /// The overrides of scenario keys (`--set`), each as `KEY=VALUE`.
    #[serde(default)]
    pub set: Vec<String>,
    /// The length of a run relative to a standard run, or 0 for the standard length. It comes from
    /// `set` or from a reproducer's plan, and scales the
    /// [time and memory limits](synod_scenario::plan::run_length).
    #[serde(default)]
    pub length: u32,
    /// The fault kinds and background network faults to remove from each plan.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub without: Vec<String>,
    /// The check filter (`--only`). If it is unrestricted, a reproducer's own filter applies.
    #[serde(default, skip_serializing_if = "CheckFilter::is_unrestricted")]
    pub only: CheckFilter,
    /// The system under test. If `None`, the scenario's choice or the default applies.
    #[serde(default)]
    pub subject: Option<String>,
    /// The bug to inject. If `None`, a reproducer's own bug applies.
    #[serde(default)]
    pub bug: Option<String>,
    /// The strategy for random decisions. If `None`, the scenario's strategy applies.
    #[serde(default)]
    pub strategy: Option<Strategy>,
    /// The check scope. If `None`, a reproducer's own scope applies, or else all checks.
    #[serde(default, rename = "judges")]
    pub checks: Option<CheckScope>,
    /// Each scenario's content hash at the start of the sweep, by name. Loading fails if a scenario
    /// no longer matches. An empty map disables the comparison.
    ///
    /// Hashes are comparable only within one build.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub hashes: BTreeMap<String, String>,
    /// The share of runs that get a determinism check, in parts per million.
    #[serde(default)]
    pub verify_ppm: u32,
    /// A seed whose runs always get a determinism check.
    #[serde(default)]
    pub verify_seed: Option<u64>,
    /// The settings that hold only for this command, and that `run.json` therefore omits.
    #[serde(skip)]
    pub local: LocalSettings,
}

/// The settings of one command's jobs.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct LocalSettings {
    /// Whether output that the system under test prints in a worker is forwarded to standard error.
    pub shows_printed: bool,
    /// Whether Ctrl-C cuts a run short and keeps its report, instead of killing its worker.
    pub keeps_interrupted_run: bool,
    /// The entries of `--known`, in order. Only those with a pattern affect a job.
    pub(crate) known: Vec<KnownFailure>,
    /// The result folder, in which shrinking saves its progress. With a path that is not UTF-8, which JSON
    /// requires, only the final result is saved.
    pub(crate) folder: Option<String>,
}

impl Settings {
    /// Returns these settings for jobs that apply the patterns of `known`.
    pub(crate) fn with_known(&self, known: &[KnownFailure]) -> Self {
        let mut settings = self.clone();
        settings.local.known = known.to_vec();
        settings
    }

    /// Returns the command-line argument that selects `scenario`: its file if the user gave a path,
    /// and otherwise its name.
    pub fn argument_for(&self, scenario: &str) -> String {
        let (name, cell) = split_cell(scenario);
        let spellings = [SCENARIOS.shown(name), name];
        let is_name = |text: &str| self.hashes.keys().any(|name| split_cell(name).0 == text);
        let file = |given: &String| {
            let whole = || given.strip_suffix(".toml").map(str::len);
            let end = given.find(".toml@").or_else(whole)?;
            let bare = &given[..end];
            // If several files share a scenario name, all but the first are named by their path.
            let is_its_file = spellings.iter().any(|name| Path::new(bare).ends_with(name));
            let matches = bare == name || !is_name(bare) && is_its_file;
            matches.then(|| format!("{bare}.toml{cell}"))
        };
        let file = self.scenarios.iter().find_map(file);
        // A scenario in a given folder is named relative to that folder or to its parent.
        let inside = || {
            let given = self.scenarios.iter().map(Path::new);
            let folders = given.flat_map(|given| [Some(given), given.parent()]);
            let folders = [Path::new("")].into_iter().chain(folders.flatten());
            let files = |folder: &Path| spellings.map(|name| folder.join(format!("{name}.toml")));
            let file = folders.flat_map(files).find(|file| file.is_file());
            file.map(|file| format!("{}{cell}", file.display()))
        };
        file.or_else(inside)
            .unwrap_or_else(|| SCENARIOS.shown(scenario).to_owned())
    }
}

/// Identifies one run.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Target {
    /// The scenario that the default suite assigns to this seed.
    Mix(u64),
    /// A scenario, by name or path, and a seed.
    Scenario(String, u64),
    /// The reproducer at this path.
    Repro(String),
}

/// The artifacts that a job returns in addition to the result line.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Artifacts {
    /// No artifacts.
    #[default]
    Line,
    /// The history, the event log and the reproducer.
    EventLog,
    /// The history, the event log, the reproducer and the HTML report.
    Everything,
    /// The history, the reproducer, and an HTML report with at most this many messages and events.
    Page(usize),
    /// Only the reproducer. The run is not recorded.
    Reproducer,
    /// Only a reproducer that names this check. The plan is not run, because the run would hang or
    /// kill its worker.
    Plan(String),
    /// A shrunk reproducer and its HTML report. The value is the shrinker's budget in simulator events.
    Shrunk(u64),
}

/// One job for a worker.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Job {
    /// The job's index in the sweep, from 0.
    pub number: u64,
    /// The run to execute.
    pub target: Target,
    /// The artifacts to return.
    #[serde(default)]
    pub keep: Artifacts,
}

impl Job {
    /// Creates a job that returns only its result line.
    pub(crate) const fn line(number: u64, target: Target) -> Self {
        let keep = Artifacts::Line;
        Self {
            number,
            target,
            keep,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scenario_given_as_a_file_is_named_by_that_file() {
        let given = [
            "safety/weather-3",
            "my/one.toml",
            "two.toml",
            "three.toml@x=1",
        ];
        let mut settings = Settings {
            scenarios: given.map(str::to_owned).to_vec(),
            ..Settings::default()
        };
        for (name, command) in [
            ("safety/weather-3", "safety/mixed-faults-3"),
            ("one", "my/one.toml"),
            ("two@loss=0%", "two.toml@loss=0%"),
            ("three@x=1", "three.toml@x=1"),
            ("four@x=1", "four@x=1"),
        ] {
            assert_eq!(settings.argument_for(name), command);
        }
        settings.hashes = ["same/x", "b/same/x"]
            .map(|name| (name.to_owned(), String::new()))
            .into();
        settings.scenarios = ["a/same", "b/same/x.toml"].map(str::to_owned).to_vec();
        assert_eq!(settings.argument_for("same/x"), "same/x");
        assert_eq!(settings.argument_for("b/same/x"), "b/same/x.toml");
    }

    #[test]
    fn scenario_in_a_given_folder_is_named_by_its_file() {
        let place = tempfile::tempdir().expect("a temporary folder is available");
        let mine = place.path().join("mine");
        std::fs::create_dir_all(mine.join("deep")).expect("the write succeeds");
        for (name, file) in [("mine/x", "x.toml"), ("deep/y", "deep/y.toml")] {
            let file = mine.join(file);
            std::fs::write(&file, "").expect("the write succeeds");
            let settings = Settings {
                scenarios: vec![mine.display().to_string()],
                ..Settings::default()
            };
            assert_eq!(settings.argument_for(name), file.display().to_string());
        }
    }
}
