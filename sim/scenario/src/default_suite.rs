//! The default suite, which assigns a scenario to each seed when the user names none.
//!
//! It uses weighted rendezvous hashing over the scenario names: a new file takes over some seeds,
//! and every other seed keeps its scenario.
//!
//! Adaptive scenarios take most seeds, so that the others would run only by luck. A suite that has one
//! therefore reserves evenly spaced seeds for a rotation through all its scenarios.

use std::collections::BTreeMap;

use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::library::Library;
use crate::load::Loaded;
use crate::model::Scenario;
use crate::problem::LoadError;

/// The folders that are excluded from the default suite.
pub const EXCLUDED_FOLDERS: [&str; 2] = ["negative/", "regressions/"];

/// The folder of the suite for slow engines.
pub const SHORT_FOLDER: &str = "short/";

/// The number of consecutive seeds within which the rotation runs every scenario, if there are at most
/// half as many scenarios. It is the length of a default sweep.
pub const ROTATION_SEEDS: u64 = 2000;

/// A prime by which the rotation steps through the scenarios, so that it alternates between folders.
const ROTATION_STEP: u64 = 1_000_003;

/// The scenarios of the default suite.
#[derive(Clone, Debug)]
pub struct DefaultSuite {
    scenarios: Vec<Scenario>,
    /// The scenarios as their files define them, by name.
    loaded: BTreeMap<String, Loaded>,
}

impl DefaultSuite {
    /// Loads the default suite of a library, and applies the `--set` arguments in `sets`.
    ///
    /// # Errors
    /// Fails if a scenario or an entry of `sets` is invalid.
    pub fn of(library: &Library, sets: &[String]) -> Result<Self, LoadError> {
        let mut suite = Self::of_files(library, sets, |name| {
            !EXCLUDED_FOLDERS
                .iter()
                .any(|folder| name.starts_with(folder))
        })?;
        suite.retain(|scenario| scenario.weight > 0);
        Ok(suite)
    }

    /// Loads the suite for slow engines: the scenarios in [`SHORT_FOLDER`], or the default suite if
    /// the library has none there. A weight of 0, which keeps a scenario out of the default suite,
    /// counts as 1 here, and as 100 for an adaptive scenario.
    ///
    /// # Errors
    /// Fails if a scenario or an entry of `sets` is invalid.
    pub fn short(library: &Library, sets: &[String]) -> Result<Self, LoadError> {
        let mut short = Self::of_files(library, sets, |name| name.starts_with(SHORT_FOLDER))?;
        if short.scenarios.is_empty() {
            return Self::of(library, sets);
        }
        for scenario in short.scenarios.iter_mut().filter(|it| it.weight == 0) {
            scenario.weight = if scenario.is_adaptive() { 100 } else { 1 };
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
        for name in names {
            for loaded in library.load(name, sets)? {
                scenarios.push(loaded.scenario.clone());
                by_name.insert(loaded.scenario.name.clone(), loaded);
            }
        }
        Ok(Self {
            scenarios,
            loaded: by_name,
        })
    }

    /// Returns each scenario with its [content hash](crate::load::Loaded::content_hash).
    pub fn with_hashes(&self) -> impl Iterator<Item = (&Scenario, u64)> {
        let scenarios = self.scenarios.iter();
        scenarios.map(|scenario| (scenario, self.loaded[&scenario.name].content_hash))
    }

    /// Returns each scenario with its file and its warnings.
    pub fn loaded(&self) -> impl Iterator<Item = &Loaded> {
        self.scenarios.iter().map(|it| &self.loaded[&it.name])
    }

    /// Keeps only the scenarios that satisfy `wanted`. Only the seeds of removed scenarios are
    /// reassigned.
    pub fn retain(&mut self, wanted: impl FnMut(&Scenario) -> bool) {
        self.scenarios.retain(wanted);
    }

    /// Lets `change` edit each scenario, apart from its name.
    pub fn edit(&mut self, change: impl FnMut(&mut Scenario)) {
        self.scenarios.iter_mut().for_each(change);
    }

    /// Returns the scenarios, sorted by file name.
    #[must_use]
    pub fn scenarios(&self) -> &[Scenario] {
        &self.scenarios
    }

    /// Returns the index of the scenario that `seed` runs, or `None` if the suite is empty.
    #[must_use]
    pub fn draw_scenario(&self, seed: u64) -> Option<usize> {
        if self.scenarios.iter().any(Scenario::is_adaptive) {
            let count = self.scenarios.len() as u64;
            let spacing = (ROTATION_SEEDS / count).max(2);
            if seed % spacing == spacing - 1 {
                return usize::try_from(seed / spacing % count * ROTATION_STEP % count).ok();
            }
        }
        let score = |scenario: &Scenario| best_ticket(&scenario.name, scenario.weight, seed);
        (0..self.scenarios.len())
            .max_by_key(|index| (score(&self.scenarios[*index]), &self.scenarios[*index].name))
    }

    /// Returns the scenario that `seed` runs.
    #[must_use]
    pub fn scenario(&self, seed: u64) -> Option<&Scenario> {
        self.draw_scenario(seed).map(|index| &self.scenarios[index])
    }
}

/// Returns the highest of `weight` hashes, so that a scenario wins in proportion to its weight.
fn best_ticket(name: &str, weight: u32, seed: u64) -> u64 {
    let base = xxh3_64_with_seed(name.as_bytes(), seed);
    (0..u64::from(weight))
        .map(|ticket| scramble(base.wrapping_add(ticket.wrapping_mul(0x9E37_79B9_7F4A_7C15))))
        .max()
        .unwrap_or(0)
}

/// The finalizer of SplitMix64, in which every input bit affects every output bit.
const fn scramble(mut word: u64) -> u64 {
    word = (word ^ (word >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
    word = (word ^ (word >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
    word ^ (word >> 31)
}

#[cfg(test)]
mod tests {
    use std::sync::LazyLock;

    use super::*;
    use crate::test_names::names;

    static SUITE: LazyLock<DefaultSuite> =
        LazyLock::new(|| DefaultSuite::of(&Library::open(None, &names()).unwrap(), &[]).unwrap());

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

    #[test]
    fn adding_a_scenario_reassigns_only_its_own_seeds() {
        let all = &*SUITE;
        let mut fewer = all.clone();
        let gone = fewer.scenarios.remove(3).name;
        let mut taken = 0;
        for seed in 0..5_000 {
            let (with, without) = (all.scenario(seed).unwrap(), fewer.scenario(seed).unwrap());
            if with.name == gone {
                taken += 1;
            } else {
                assert_eq!(with.name, without.name, "seed {seed}");
            }
        }
        assert!(taken > 0);
    }

    #[test]
    fn seeds_are_distributed_by_weight() {
        let mix = &*SUITE;
        let total: u64 = mix
            .scenarios()
            .iter()
            .map(|scenario| u64::from(scenario.weight))
            .sum();
        let mut hits = vec![0u64; mix.scenarios().len()];
        let runs = 40_000;
        for seed in 0..runs {
            hits[mix.draw_scenario(seed).unwrap()] += 1;
        }
        for (scenario, hits) in mix.scenarios().iter().zip(hits) {
            let expected = runs * u64::from(scenario.weight) / total;
            assert!(
                hits.abs_diff(expected) < expected / 4 + 60,
                "{}: {hits} of {expected}",
                scenario.name
            );
        }
    }
}
