//! The default suite, which assigns a scenario to each seed when the user names none.
//!
//! Seeds go round a *schedule* in which each scenario has as many evenly spaced places as its weight. Any
//! range of seeds that is as long as the schedule therefore runs every scenario, and a bug that only one
//! scenario finds waits half as long for it as with independent draws.

use std::collections::BTreeMap;
use std::sync::OnceLock;

use xxhash_rust::xxh3::xxh3_64;

use synod_reports::aliases::SCENARIOS;

use crate::embedded;
use crate::library::Library;
use crate::load::Loaded;
use crate::model::Scenario;
use crate::problem::LoadError;

/// The folders that are excluded from the default suite.
pub const EXCLUDED_FOLDERS: [&str; 2] = ["negative/", "regressions/"];

/// The folder of the suite for slow engines.
pub(crate) const SHORT_FOLDER: &str = "short/";
const SERVER_FOLDER: &str = "servers/";

/// The scenario without faults that precedes the suite for unmodified servers, and is not part of it.
pub const SERVER_TRIAL: &str = "servers/no-faults";

/// The scenarios of the default suite.
#[derive(Clone, Debug)]
pub struct DefaultSuite {
    scenarios: Vec<Scenario>,
    /// The scenarios as their files define them, by name.
    loaded: BTreeMap<String, Loaded>,
    /// The errors of the scenarios that are left out because `--set` makes them invalid, by name.
    pub(crate) conflicts: Vec<(String, LoadError)>,
    /// Computed on first use.
    schedule: OnceLock<Schedule>,
}

impl DefaultSuite {
    /// Loads the default suite of a library, and applies the `--set` arguments in `sets`. A
    /// scenario that conflicts with them, for example by naming a replica that they remove, is left out.
    ///
    /// # Errors
    /// Fails if a scenario is invalid, or if `sets` makes all of them invalid.
    pub fn of(library: &Library, sets: &[String]) -> Result<Self, LoadError> {
        let mut suite = Self::of_files(library, sets, |name| {
            // The weights of these scenarios are for the suites of slow engines and of servers.
            let has_own_suite = (name.starts_with(SHORT_FOLDER) || name.starts_with(SERVER_FOLDER))
                && embedded::files().iter().any(|it| it.0 == name);
            !has_own_suite
                && !EXCLUDED_FOLDERS
                    .iter()
                    .any(|folder| name.starts_with(folder))
        })?;
        suite.retain(|scenario| scenario.weight > 0);
        Ok(suite)
    }

    /// Loads the suite for slow engines: the scenarios in `SHORT_FOLDER`, or the default suite if
    /// the library has none there. A weight of 0, which keeps a scenario out of the default suite,
    /// counts as 1 here, and as 100 for an adaptive scenario.
    ///
    /// # Errors
    /// Fails if a scenario is invalid, or if `sets` makes all of them invalid.
    pub fn short(library: &Library, sets: &[String]) -> Result<Self, LoadError> {
        Self::of_folder(library, sets, |name| name.starts_with(SHORT_FOLDER))
    }

    /// As [`short`](Self::short), with the scenarios in `servers/`, which are for unmodified servers.
    ///
    /// # Errors
    /// Fails if a scenario is invalid, or if `sets` makes all of them invalid.
    pub fn for_servers(library: &Library, sets: &[String]) -> Result<Self, LoadError> {
        Self::of_folder(library, sets, |name| {
            name.starts_with(SERVER_FOLDER) && ![SERVER_TRIAL, SERVER_CRASH_POINTS].contains(&name)
        })
    }

    fn of_folder(
        library: &Library,
        sets: &[String],
        is_member: fn(&str) -> bool,
    ) -> Result<Self, LoadError> {
        let mut short = Self::of_files(library, sets, is_member)?;
        if short.scenarios.is_empty() {
            return Self::of(library, sets);
        }
        for scenario in short.scenarios.iter_mut().filter(|it| it.weight == 0) {
            scenario.weight = if scenario.adaptive { 100 } else { 1 };
        }
        Ok(short)
    }

    fn of_files(
        library: &Library,
        sets: &[String],
        is_member: fn(&str) -> bool,
    ) -> Result<Self, LoadError> {
        let names = library.names().into_iter().filter(|name| is_member(name));
        let (mut scenarios, mut by_name) = (Vec::new(), BTreeMap::new());
        let mut conflicts = Vec::new();
        for name in names {
            let found = library.load(name, sets).or_else(|error| {
                library.load(name, &[])?;
                conflicts.push((name.to_owned(), error));
                Ok(Vec::new())
            });
            for loaded in found? {
                scenarios.push(loaded.scenario.clone());
                by_name.insert(loaded.scenario.name.clone(), loaded);
            }
        }
        if scenarios.is_empty() && !conflicts.is_empty() {
            return Err(conflicts.swap_remove(0).1);
        }
        Ok(Self {
            scenarios,
            conflicts,
            loaded: by_name,
            schedule: OnceLock::new(),
        })
    }

    /// Returns each scenario with its file and its warnings.
    pub fn loaded(&self) -> impl Iterator<Item = &Loaded> {
        self.scenarios.iter().map(|it| &self.loaded[&it.name])
    }

    /// Keeps only the scenarios that satisfy `wanted`.
    pub fn retain(&mut self, wanted: impl FnMut(&Scenario) -> bool) {
        self.scenarios.retain(wanted);
        self.schedule.take();
    }

    /// Lets `change` edit each scenario, apart from its name.
    pub fn edit(&mut self, change: impl FnMut(&mut Scenario)) {
        self.scenarios.iter_mut().for_each(change);
        self.schedule.take();
    }

    /// Returns the scenarios, sorted by file name.
    pub fn scenarios(&self) -> &[Scenario] {
        &self.scenarios
    }

    /// Returns the index of the scenario that `seed` runs, or `None` if the suite is empty.
    pub(crate) fn draw_scenario(&self, seed: u64) -> Option<usize> {
        let weights = self.scenarios.iter().map(|it| (&*it.name, it.weight));
        self.schedule
            .get_or_init(|| Schedule::new(weights))
            .index_of(seed)
    }

    /// Returns the scenario that `seed` runs.
    pub fn scenario(&self, seed: u64) -> Option<&Scenario> {
        self.draw_scenario(seed).map(|index| &self.scenarios[index])
    }
}

/// The index of the scenario at each place.
#[doc(hidden)]
#[derive(Clone, Debug)]
pub struct Schedule(Vec<usize>);

impl Schedule {
    /// Spreads each scenario's places over a circle, from an offset that its name decides.
    pub fn new<'a>(weights: impl Iterator<Item = (&'a str, u32)>) -> Self {
        let places = weights.enumerate().flat_map(|(index, (name, weight))| {
            let (weight, offset) = (u64::from(weight), xxh3_64(name.as_bytes()) >> 32);
            (0..weight).map(move |nth| ((nth << 32 | offset) / weight, name, index))
        });
        let mut places: Vec<_> = places.collect();
        places.sort_unstable();
        Self(places.into_iter().map(|(.., index)| index).collect())
    }

    /// Returns the index of the scenario that `seed` runs, or `None` if there is no scenario.
    pub fn index_of(&self, seed: u64) -> Option<usize> {
        let place = seed.checked_rem(self.0.len() as u64)?;
        self.0.get(usize::try_from(place).ok()?).copied()
    }
}

/// The default scenario of `crash-points` for a server. It is not in the default suite.
pub const SERVER_CRASH_POINTS: &str = "servers/crash-points";

/// Returns the warning that `--set` keeps scenarios out of `suite`, if it does.
pub fn conflict_warning(suite: &DefaultSuite) -> Option<String> {
    let (first, error) = suite.conflicts.first()?;
    let others = match suite.conflicts.len() - 1 {
        0 => String::new(),
        more => format!(" and {more} more"),
    };
    Some(format!(
        "the suite runs without {}{others}, which `--set` makes invalid: {}",
        SCENARIOS.shown(first),
        error.problems().first()?.wrong.title
    ))
}

#[cfg(test)]
mod tests {
    use std::sync::LazyLock;

    use super::*;
    use crate::test_names::names;

    static SUITE: LazyLock<DefaultSuite> = LazyLock::new(|| {
        let mut suite = DefaultSuite::of(&Library::open(None, &names()).unwrap(), &[]).unwrap();
        // A sweep drops this one, unless its workload has machine versions.
        suite.retain(|it| it.name != "upgrade/machine-version");
        suite
    });

    #[test]
    fn negative_and_regression_scenarios_are_excluded() {
        assert!(
            SUITE
                .scenarios()
                .iter()
                .all(|scenario| !scenario.name.starts_with("negative/")
                    && !scenario.name.starts_with("regressions/"))
        );
    }

    fn runs_per_scenario(seeds: std::ops::Range<u64>) -> Vec<u32> {
        let mut runs = vec![0; SUITE.scenarios().len()];
        seeds.for_each(|seed| runs[SUITE.draw_scenario(seed).unwrap()] += 1);
        runs
    }

    #[test]
    fn any_full_round_of_seeds_runs_each_scenario_by_its_weight() {
        let weights = Vec::from_iter(SUITE.scenarios().iter().map(|it| it.weight));
        let round = u64::from(weights.iter().sum::<u32>());
        assert_eq!(runs_per_scenario(12_345..12_345 + round), weights);
    }

    #[test]
    fn a_default_sweep_runs_every_scenario_and_mostly_adaptive_ones() {
        let runs = runs_per_scenario(0..2000);
        assert!(!runs.contains(&0));
        let adaptive = runs.iter().zip(SUITE.scenarios());
        let adaptive = adaptive.filter(|(_, scenario)| scenario.adaptive);
        assert!(adaptive.map(|(runs, _)| runs).sum::<u32>() > 1000);
    }
}
