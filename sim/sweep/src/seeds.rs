//! Seed ranges and shards, and the parsing of `--seeds` and `--shard`.

use std::str::FromStr;
use std::time::UNIX_EPOCH;

use serde::{Deserialize, Serialize};

/// The half-open seed range `start..end`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Seeds {
    /// The first seed.
    pub start: u64,
    /// One past the last seed.
    pub end: u64,
}

/// The value of `--seeds`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum SeedsArgument {
    /// `A..B`: a fixed range.
    Range(Seeds),
    /// `random:N`: `N` consecutive seeds from a random start.
    Random(u64),
}

impl SeedsArgument {
    /// Returns the range. A random range starts at the top 48 bits of `entropy`, which leaves room
    /// for its length.
    pub const fn resolve(self, entropy: u64) -> Seeds {
        match self {
            Self::Range(seeds) => seeds,
            Self::Random(count) => {
                let start = entropy >> 16;
                Seeds {
                    start,
                    end: start.saturating_add(count),
                }
            }
        }
    }
}

impl FromStr for SeedsArgument {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let shape = "use a range such as 0..2000 (the end is excluded), or random:2000";
        if let Some(count) = text.strip_prefix("random:") {
            return number(count)
                .filter(|count| *count > 0)
                .map(Self::Random)
                .ok_or_else(|| format!("`{count}` is not a positive number of seeds: {shape}"));
        }
        let (start, end) = text.split_once("..").ok_or_else(|| {
            match number(text).and_then(|one| one.checked_add(1)) {
                Some(next) => {
                    let one = text.trim();
                    format!(
                        "this is a single seed: write {one}..{next} to run only that seed, or \
                        {shape}"
                    )
                }
                None => format!("this is not a seed range: {shape}"),
            }
        })?;
        let seed =
            |part: &str| number(part).ok_or_else(|| format!("`{part}` is not a seed: {shape}"));
        let seeds = Seeds {
            start: seed(start)?,
            end: seed(end)?,
        };
        if seeds.start >= seeds.end {
            Err(format!("the range is empty: {shape}"))
        } else {
            Ok(Self::Range(seeds))
        }
    }
}

/// Returns the number of days since 1970-01-01 in UTC, for seed ranges that advance daily.
pub fn days_since_epoch() -> u64 {
    UNIX_EPOCH
        .elapsed()
        .map_or(0, |elapsed| elapsed.as_secs() / 86_400)
}

fn number(text: &str) -> Option<u64> {
    text.trim().replace('_', "").parse().ok()
}

impl std::fmt::Display for Seeds {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        if self.end == u64::MAX {
            write!(f, "{}..", self.start)
        } else {
            write!(f, "{}..{}", self.start, self.end)
        }
    }
}

/// One part of a sweep: every `of`th run, starting with run number `index - 1`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Shard {
    /// The shard's number, from 1 to `of`.
    pub index: u64,
    /// The number of shards.
    pub of: u64,
}

impl Shard {
    /// Whether this shard executes run `number`, counted from 0 over the whole sweep.
    pub const fn contains(self, number: u64) -> bool {
        number % self.of == self.index - 1
    }

    /// Detects the shard from the environment variables of a CI system, Kubernetes or Slurm.
    /// `variable` looks up an environment variable.
    ///
    /// # Errors
    /// Fails if the variables are set but do not form a valid shard.
    pub fn detect(variable: impl Fn(&str) -> Option<String>) -> Result<Option<Self>, String> {
        // The index variable, the count variable, and the index of the first shard.
        const SYSTEMS: [(&str, &str, u64); 5] = [
            ("SYNOD_SHARD_INDEX", "SYNOD_SHARD_TOTAL", 1),
            ("CI_NODE_INDEX", "CI_NODE_TOTAL", 1),
            ("CIRCLE_NODE_INDEX", "CIRCLE_NODE_TOTAL", 0),
            ("BUILDKITE_PARALLEL_JOB", "BUILDKITE_PARALLEL_JOB_COUNT", 0),
            ("JOB_COMPLETION_INDEX", "JOB_COMPLETIONS", 0),
        ];
        let mut systems = SYSTEMS.into_iter();
        if let Some(system) = systems.find(|(index, ..)| variable(index).is_some()) {
            return Self::of_variables(&variable, system).map(Some);
        }
        // A batch script has SLURM_NTASKS too, but only `srun` starts that many processes.
        let tasks = ("SLURM_PROCID", "SLURM_STEP_NUM_TASKS", 0);
        let task = variable(tasks.1)
            .map(|_| Self::of_variables(&variable, tasks))
            .transpose()?;
        let job = variable("SLURM_ARRAY_TASK_ID")
            .map(|_| Self::of_slurm_array(&variable))
            .transpose()?;
        Ok(match (job, task) {
            (Some(job), Some(task)) => Some(Self {
                index: (job.index - 1)
                    .saturating_mul(task.of)
                    .saturating_add(task.index),
                of: job.of.saturating_mul(task.of),
            }),
            _ => job.or(task),
        })
    }

    fn of_variables(
        variable: &dyn Fn(&str) -> Option<String>,
        (index, total, first): (&str, &str, u64),
    ) -> Result<Self, String> {
        let place = variable(index).unwrap_or_default();
        let of = variable(total).ok_or_else(|| {
            format!("{index} is set, but {total} is not: set it, or pass --shard K/N")
        })?;
        let shard = number(&place).zip(number(&of)).and_then(|(place, of)| {
            let index = place.checked_sub(first)?.checked_add(1)?;
            (index <= of).then_some(Self { index, of })
        });
        shard.ok_or_else(|| {
            format!("{index}={place} and {total}={of} are not a valid shard: pass --shard K/N")
        })
    }

    /// The indices of an array may start anywhere, and have any step.
    fn of_slurm_array(variable: &dyn Fn(&str) -> Option<String>) -> Result<Self, String> {
        let value = |name| number(&variable(&format!("SLURM_ARRAY_TASK_{name}"))?);
        let shard = || {
            let (first, of) = (value("MIN")?, value("COUNT")?);
            let (place, last) = (
                value("ID")?.checked_sub(first)?,
                value("MAX")?.checked_sub(first)?,
            );
            let step = last.checked_div(of.checked_sub(1)?).unwrap_or(1).max(1);
            let is_regular = step * (of - 1) == last && place % step == 0 && place <= last;
            is_regular.then_some(Self {
                index: place / step + 1,
                of,
            })
        };
        shard().ok_or_else(|| {
            "SLURM_ARRAY_TASK_ID, _MIN, _MAX and _COUNT do not describe evenly spaced tasks: submit a range such as \
             --array=1-32, or pass --shard K/N"
                .to_owned()
        })
    }
}

impl FromStr for Shard {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let parts = text
            .split_once('/')
            .and_then(|(index, of)| Some((number(index)?, number(of)?)));
        match parts {
            Some((index, of)) if (1..=of).contains(&index) => Ok(Self { index, of }),
            _ => Err("expected K/N with K from 1 to N, such as 1/4, or auto".to_owned()),
        }
    }
}

impl std::fmt::Display for Shard {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}/{}", self.index, self.of)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn seed_ranges_are_parsed_and_validated() {
        assert_eq!(
            "5..10".parse(),
            Ok(SeedsArgument::Range(Seeds { start: 5, end: 10 }))
        );
        assert_eq!(
            "0..50_000".parse(),
            Ok(SeedsArgument::Range(Seeds {
                start: 0,
                end: 50_000
            }))
        );
        assert_eq!("random:7".parse(), Ok(SeedsArgument::Random(7)));
        for wrong in [
            "",
            "x",
            "5",
            "5..",
            "..5",
            "5..5",
            "6..5",
            "-1..5",
            "1..2..3",
            "random:",
            "random:x",
            "random:0",
            "0..99999999999999999999",
        ] {
            let message = wrong.parse::<SeedsArgument>().expect_err(wrong);
            assert!(message.contains("0..2000"), "{message}");
        }
        let one = "7"
            .parse::<SeedsArgument>()
            .expect_err("a single seed is not a range");
        assert!(one.contains("write 7..8"), "{one}");
    }

    #[test]
    fn random_range_does_not_overflow() {
        let seeds = SeedsArgument::Random(100).resolve(u64::MAX);
        assert_eq!(seeds.end - seeds.start, 100);
    }

    #[test]
    fn shards_partition_the_runs() {
        let shards: Vec<Shard> = (1..=3).map(|index| Shard { index, of: 3 }).collect();
        for number in 0..20 {
            assert_eq!(
                shards.iter().filter(|shard| shard.contains(number)).count(),
                1
            );
        }
        assert_eq!("2/4".parse(), Ok(Shard { index: 2, of: 4 }));
        for wrong in ["", "0/4", "5/4", "1", "a/b", "1/0"] {
            assert!(wrong.parse::<Shard>().is_err(), "{wrong}");
        }
    }

    #[test]
    fn ci_systems_count_from_0_or_from_1() {
        let with = |pairs: &'static [(&str, &str)]| {
            Shard::detect(|name| {
                pairs
                    .iter()
                    .find(|pair| pair.0 == name)
                    .map(|pair| pair.1.to_owned())
            })
        };
        assert_eq!(
            with(&[("CI_NODE_INDEX", "2"), ("CI_NODE_TOTAL", "4")]),
            Ok(Some(Shard { index: 2, of: 4 }))
        );
        assert_eq!(
            with(&[("JOB_COMPLETION_INDEX", "0"), ("JOB_COMPLETIONS", "4")]),
            Ok(Some(Shard { index: 1, of: 4 }))
        );
        assert!(with(&[("CI_NODE_INDEX", "0"), ("CI_NODE_TOTAL", "4")]).is_err());
    }

    #[test]
    fn each_task_of_a_slurm_array_has_its_own_shard() {
        let detect = |array: &str, more: &[(&str, &str)]| {
            let names = ["ID", "MIN", "MAX", "COUNT"].map(|it| format!("SLURM_ARRAY_TASK_{it}"));
            let all = names
                .iter()
                .map(String::as_str)
                .zip(array.split_whitespace());
            let all = Vec::from_iter(all.chain(more.iter().copied()));
            let found =
                Shard::detect(|name| Some(all.iter().find(|it| it.0 == name)?.1.to_owned()));
            found
                .map(|it| it.map(|it| it.to_string()).unwrap_or_default())
                .ok()
        };
        let script = [("SLURM_PROCID", "0"), ("SLURM_NTASKS", "4")];
        let step = [("SLURM_PROCID", "2"), ("SLURM_STEP_NUM_TASKS", "4")];
        for (array, more, shard) in [
            ("1 0 1 2", &script[..], Some("2/2")),
            ("1 1 32 32", &[], Some("1/32")),
            ("5 1 7 4", &[], Some("3/4")),
            ("1 0 1 2", &step, Some("7/8")),
            ("", &step, Some("3/4")),
            ("", &script, Some("")),
            ("3 1 8 3", &[], None),
            ("1", &script, None),
            ("", &[("JOB_COMPLETION_INDEX", "0")], None),
        ] {
            assert_eq!(detect(array, more).as_deref(), shard, "{array} {more:?}");
        }
    }
}
