//! Numbers the runs of a sweep.
//!
//! The reproducers come first. Then each seed runs in every named scenario, or in the one scenario
//! that the default suite assigns to it. Shard `K/N` takes every `N`th run.

use synod_reports::line::ResultLine;

use crate::result_folder::RunInfo;
use crate::settings::Target;

/// Maps between the runs of a sweep or shard and their indexes, which count from 0 without gaps.
#[derive(Clone, Copy, Debug)]
pub struct RunIndex<'a> {
    info: &'a RunInfo,
}

impl<'a> RunIndex<'a> {
    /// Returns the index of the sweep that `info` describes.
    pub const fn of(info: &'a RunInfo) -> Self {
        Self { info }
    }

    /// Returns the number of runs.
    pub fn size(self) -> u64 {
        let seeds = self.info.seeds.end - self.info.seeds.start;
        let all = seeds
            .saturating_mul(self.runs_per_seed())
            .saturating_add(self.info.once.len() as u64);
        self.info.shard.map_or(all, |shard| {
            all.saturating_sub(shard.index - 1).div_ceil(shard.of)
        })
    }

    /// Converts an index within the shard to an index within the whole sweep.
    pub(crate) fn global_index(self, place: u64) -> u64 {
        let shard = self.info.shard;
        shard.map_or(place, |shard| place * shard.of + shard.index - 1)
    }

    /// Returns the run at index `place`, which must be below [`Self::size`].
    pub fn target(self, place: u64) -> Target {
        let number = self.global_index(place);
        let Some(number) = number.checked_sub(self.info.once.len() as u64) else {
            let (name, seed) = &self.info.once
                [usize::try_from(number).expect("the index is below the number of reproducers")];
            return Target::Scenario(name.clone(), *seed);
        };
        let seed = self.info.seeds.start + number / self.runs_per_seed();
        if self.is_default_suite() {
            return Target::Mix(seed);
        }
        let scenario = usize::try_from(number % self.runs_per_seed())
            .expect("the index is below the number of scenarios");
        Target::Scenario(self.info.scenarios[scenario].clone(), seed)
    }

    /// Returns the index of the run that produced `line`, or `None` if the run is not in this sweep
    /// or shard.
    pub fn index_of(self, line: &ResultLine) -> Option<u64> {
        let (scenario, seed) = (&line.record.scenario, line.record.seed);
        let number = match self
            .info
            .once
            .iter()
            .position(|(name, own)| name == scenario && *own == seed)
        {
            Some(once) => once as u64,
            None => {
                let seed = seed
                    .checked_sub(self.info.seeds.start)
                    .filter(|_| seed < self.info.seeds.end)?;
                let scenario = if self.is_default_suite() {
                    0
                } else {
                    self.info
                        .scenarios
                        .iter()
                        .position(|name| name == scenario)? as u64
                };
                seed.checked_mul(self.runs_per_seed())?
                    .checked_add(scenario)?
                    .checked_add(self.info.once.len() as u64)?
            }
        };
        match self.info.shard {
            None => Some(number),
            Some(shard) => shard.contains(number).then(|| number / shard.of),
        }
    }

    /// Returns the target that repeats a finished run.
    pub(crate) fn rerun_target(self, scenario: &str, seed: u64) -> Target {
        if self.is_default_suite() {
            Target::Mix(seed)
        } else {
            Target::Scenario(scenario.to_owned(), seed)
        }
    }

    const fn is_default_suite(self) -> bool {
        self.info.settings.scenarios.is_empty()
    }

    const fn runs_per_seed(self) -> u64 {
        if self.is_default_suite() {
            1
        } else {
            self.info.scenarios.len() as u64
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lost_run;
    use crate::seeds::Shard;

    fn info(names: &[&str], once: &[(&str, u64)], shard: Option<Shard>) -> RunInfo {
        let mut info = crate::test_support::info(names, 5..12);
        info.shard = shard;
        for &(name, seed) in once {
            info.settings.scenarios.push(name.to_owned());
            info.once.push((name.to_owned(), seed));
        }
        info
    }

    #[test]
    fn indexes_and_runs_round_trip() {
        let reproducers = [("r", 900), ("s", 6)];
        for (names, once, size) in [
            (&[][..], 0, 7),
            (&["a", "b"], 0, 14),
            (&["a"], 2, 9),
            (&[], 1, 1),
        ] {
            let once = &reproducers[..once];
            assert_eq!(RunIndex::of(&info(names, once, None)).size(), size);
            for shard in [None, Some(Shard { index: 2, of: 3 })] {
                let info = info(names, once, shard);
                for place in 0..RunIndex::of(&info).size() {
                    let (scenario, seed) = match RunIndex::of(&info).target(place) {
                        Target::Mix(seed) => ("drawn".to_owned(), seed),
                        Target::Scenario(scenario, seed) => (scenario, seed),
                        Target::Repro(path) => panic!("{path}"),
                    };
                    assert_eq!(
                        RunIndex::of(&info).index_of(&lost_run::line(
                            &scenario,
                            seed,
                            "",
                            String::new()
                        )),
                        Some(place)
                    );
                }
            }
        }
    }

    #[test]
    fn run_outside_the_sweep_has_no_index() {
        let info = info(&["a"], &[("r", 900)], None);
        for (scenario, seed) in [("a", 4), ("a", 12), ("b", 5), ("r", 901)] {
            assert_eq!(
                RunIndex::of(&info).index_of(&lost_run::line(scenario, seed, "", String::new())),
                None,
                "{scenario} {seed}"
            );
        }
    }
}
