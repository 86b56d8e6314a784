//! What all runs of a sweep share, and one run of it. This is what a coordinator tells its workers,
//! and what `run.json` keeps.

use std::collections::BTreeMap;
use std::path::Path;

use serde::{Deserialize, Serialize};
use synod_adapter::process::ProbeLevel;
use synod_check::checkers::jury::{CONTRACT, Jury};
use synod_core::run::Checks;
use synod_scenario::choices::Strategy;
use synod_scenario::library::cell_of;

/// What `--beyond-contract` sets.
pub const BEYOND_CONTRACT: &str = "network.beyond-contract=true";

/// Who judges.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize, clap::ValueEnum)]
#[serde(rename_all = "kebab-case")]
pub enum Judges {
    /// Every checker, with contracts and facts.
    #[default]
    All,
    /// Only what a client can see, with contracts and facts off.
    Client,
}

impl Judges {
    /// The judges of this name.
    ///
    /// # Errors
    /// When there are none.
    pub fn named(name: &str) -> Result<Self, String> {
        [Self::All, Self::Client]
            .into_iter()
            .find(|judges| judges.name() == name)
            .ok_or_else(|| format!("checks = {name:?} is neither \"all\" nor \"client\""))
    }

    /// Their name.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::All => "all",
            Self::Client => "client",
        }
    }

    /// The checkers.
    #[must_use]
    pub const fn checks(self) -> Checks {
        match self {
            Self::All => Checks::All,
            Self::Client => Checks::Client,
        }
    }

    /// How much to look into the subject. A contract ends a run, so none is evaluated when
    /// contracts do not judge.
    #[must_use]
    pub fn probe(self, jury: &Jury) -> ProbeLevel {
        match self {
            Self::All if jury.has(CONTRACT) => ProbeLevel::Full,
            Self::All => ProbeLevel::Facts,
            Self::Client => ProbeLevel::BugsOnly,
        }
    }
}

/// What all runs of a sweep share.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Settings {
    /// Scenarios and folders as they were given; empty: the mix.
    #[serde(default)]
    pub scenarios: Vec<String>,
    /// Overrides of scenario values, `KEY=VALUE`.
    #[serde(default)]
    pub set: Vec<String>,
    /// How many times as long as usual the runs are made by that, or, in a replay, are in a reproducer's plan; 0: as
    /// usual. They may [take more](synod_scenario::plan::length).
    #[serde(default)]
    pub length: u32,
    /// Kinds of faults and rates of the weather that are taken out of each plan.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub without: Vec<String>,
    /// Only these checks judge; everybody: the reproducer's, or all.
    #[serde(default, skip_serializing_if = "Jury::is_everybody")]
    pub only: Jury,
    /// The subject; none: the reproducer's, or the default.
    #[serde(default)]
    pub subject: Option<String>,
    /// The planted bug; none: the reproducer's, or none.
    #[serde(default)]
    pub bug: Option<String>,
    /// How choices are made; none: as the scenarios say.
    #[serde(default)]
    pub strategy: Option<Strategy>,
    /// Who judges; none: the reproducer's, or all.
    #[serde(default)]
    pub judges: Option<Judges>,
    /// The hash of each scenario as it was when the sweep began, overrides included, by name: a
    /// sweep is of these and of no others. Empty: whatever is read is right.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub hashes: BTreeMap<String, String>,
    /// The share of runs that is made twice, in parts per million.
    #[serde(default)]
    pub verify_ppm: u32,
    /// Runs of this seed are made twice, too.
    #[serde(default)]
    pub verify_seed: Option<u64>,
    /// What a subject prints in a worker is shown on standard error.
    #[serde(skip)]
    pub shows_printed: bool,
}

impl Settings {
    /// A scenario of these as a command takes it: its name, or the file that was given.
    #[must_use]
    pub fn named(&self, scenario: &str) -> String {
        let (name, cell) = cell_of(scenario);
        let names: Vec<&str> = self.hashes.keys().map(|name| cell_of(name).0).collect();
        let file = |given: &String| {
            let whole = || given.strip_suffix(".toml").map(str::len);
            let end = given.find(".toml@").or_else(whole)?;
            let bare = &given[..end];
            // Of files that share a name, all but the first go by their paths.
            let is_it = bare == name || !names.contains(&bare) && Path::new(bare).ends_with(name);
            is_it.then(|| format!("{bare}.toml{cell}"))
        };
        let file = self.scenarios.iter().find_map(file);
        // Those of a folder are named from there, or with its own name in front.
        let inside = || {
            let given = self.scenarios.iter().map(Path::new);
            let folders = given.flat_map(|given| [Some(given), given.parent()]);
            let mut folders = [Path::new("")].into_iter().chain(folders.flatten());
            let file = format!("{name}.toml");
            let file =
                folders.find_map(|folder| Some(folder.join(&file)).filter(|it| it.is_file()));
            file.map(|file| format!("{}{cell}", file.display()))
        };
        file.or_else(inside).unwrap_or_else(|| scenario.to_owned())
    }
}

/// Which run.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Target {
    /// The scenario that the mix draws for this seed.
    Mix(u64),
    /// This scenario, by its name in the library or its path, and this seed.
    Scenario(String, u64),
    /// A reproducer, by its path.
    Repro(String),
}

/// How much to keep of a run.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Keep {
    /// Its line.
    #[default]
    Line,
    /// Its line, history, tale and reproducer.
    Story,
    /// All of that, and its page.
    Everything,
    /// Its line, history, reproducer, and a page of so many messages and happenings at most.
    Page(usize),
    /// Its reproducer alone, for this check; it is not run, because it would not come to an end.
    Plan(String),
    /// Its line, and a smaller reproducer, for which so many events may be spent.
    Shrunk(u64),
}

/// One run to make.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Item {
    /// Its place in the sweep, from 0.
    pub number: u64,
    /// Which run.
    pub target: Target,
    /// How much to keep of it.
    #[serde(default)]
    pub keep: Keep,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_scenario_is_named_by_the_file_that_was_given() {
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
            ("safety/weather-3", "safety/weather-3"),
            ("one", "my/one.toml"),
            ("two@loss=0%", "two.toml@loss=0%"),
            ("three@x=1", "three.toml@x=1"),
            ("four@x=1", "four@x=1"),
        ] {
            assert_eq!(settings.named(name), command);
        }
        settings.hashes = ["same/x", "b/same/x"]
            .map(|name| (name.to_owned(), String::new()))
            .into();
        settings.scenarios = ["a/same", "b/same/x.toml"].map(str::to_owned).to_vec();
        assert_eq!(settings.named("same/x"), "same/x");
        assert_eq!(settings.named("b/same/x"), "b/same/x.toml");
    }

    #[test]
    fn a_scenario_of_a_folder_that_was_given_is_named_by_its_file() {
        let place = tempfile::tempdir().expect("a folder");
        let mine = place.path().join("mine");
        std::fs::create_dir_all(mine.join("deep")).expect("writes");
        for (name, file) in [("mine/x", "x.toml"), ("deep/y", "deep/y.toml")] {
            let file = mine.join(file);
            std::fs::write(&file, "").expect("writes");
            let settings = Settings {
                scenarios: vec![mine.display().to_string()],
                ..Settings::default()
            };
            assert_eq!(settings.named(name), file.display().to_string());
        }
    }
}
