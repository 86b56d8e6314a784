//! The outcome of each mutant, stored as tab-separated lines, and the summary of all outcomes.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use clap::ValueEnum;
use synod_reports::table;

use super::OUT;
use super::list::{List, Mutant};
use super::survivors::Survivors;
use crate::workspace::write;

/// The kind of test that should detect the mutants.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, ValueEnum)]
pub enum Detector {
    /// A sweep of the default suite
    #[default]
    Sweep,
    /// The engine's own tests
    Tests,
}

/// The result of trying one mutant. With [`Detector::Tests`], the number of seeds is always 1.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Outcome {
    /// The name of the check or test that failed, and the number of seeds that it took.
    Killed(String, u64),
    /// The number of seeds that passed.
    Survived(u64),
    /// The mutant does not compile.
    Unbuildable,
}

impl Outcome {
    fn to_line(&self, id: &str) -> String {
        match self {
            Self::Killed(check, seeds) => format!("{id}\tkilled\t{seeds}\t{check}\n"),
            Self::Survived(seeds) => format!("{id}\tsurvived\t{seeds}\t-\n"),
            Self::Unbuildable => format!("{id}\tunbuildable\t0\t-\n"),
        }
    }

    fn from_line(line: &str) -> Option<(String, Self)> {
        let [id, kind, seeds, check] = line.split('\t').collect::<Vec<_>>()[..] else {
            return None;
        };
        let outcome = match kind {
            "killed" => Self::Killed(check.to_owned(), seeds.parse().ok()?),
            "survived" => Self::Survived(seeds.parse().ok()?),
            "unbuildable" => Self::Unbuildable,
            _ => return None,
        };
        Some((id.to_owned(), outcome))
    }
}

/// The outcomes for one detector. The default value is empty and is never stored.
#[derive(Default)]
pub struct Results {
    /// The outcomes by mutant id.
    pub outcomes: BTreeMap<String, Outcome>,
    file: Option<PathBuf>,
}

/// The totals of a summary.
pub struct Counts {
    /// The mutants that compiled and were killed or survived.
    pub tried: usize,
    /// The survivors that have no entry in `survivors.toml`.
    pub unexplained: usize,
}

impl Results {
    fn file(root: &Path, detector: Detector) -> PathBuf {
        root.join(OUT).join(match detector {
            Detector::Sweep => "sweep.tsv",
            Detector::Tests => "tests.tsv",
        })
    }

    /// Reads the stored outcomes. A missing file has none.
    pub fn read(root: &Path, detector: Detector) -> Result<Self> {
        let file = Self::file(root, detector);
        let text = fs::read_to_string(&file).unwrap_or_default();
        let parse = |line: &str| {
            Outcome::from_line(line)
                .with_context(|| format!("{}: invalid line: {line}", file.display()))
        };
        Ok(Self {
            outcomes: text.lines().map(parse).collect::<Result<_>>()?,
            file: Some(file),
        })
    }

    /// Discards the stored outcomes of all detectors.
    pub fn clear(root: &Path) -> Result<()> {
        let mut detectors = Detector::value_variants().iter();
        detectors.try_for_each(|detector| write(&Self::file(root, *detector), ""))
    }

    /// Prints and stores the outcome of `mutant`.
    pub fn record(&mut self, mutant: &Mutant, outcome: Outcome) -> Result<()> {
        println!("{} {}: {outcome:?}", mutant.id, mutant.name);
        self.outcomes.insert(mutant.id.clone(), outcome);
        let Some(file) = &self.file else {
            return Ok(());
        };
        let lines = self.outcomes.iter().map(|(id, it)| it.to_line(id));
        write(file, lines.collect::<String>())
    }

    /// Prints the kills by check, each survivor with its reason, and the totals.
    pub fn print_summary(&self, list: &List, survivors: &Survivors) -> Counts {
        let mut seeds_to_kill = Vec::new();
        let mut kills_by_check: BTreeMap<&str, usize> = BTreeMap::new();
        let (mut survived, mut unbuildable) = (Vec::new(), 0);
        for mutant in &list.mutants {
            match self.outcomes.get(&mutant.id) {
                Some(Outcome::Killed(check, seeds)) => {
                    seeds_to_kill.push(*seeds);
                    *kills_by_check.entry(check).or_default() += 1;
                }
                Some(Outcome::Survived(seeds)) => survived.push((mutant, *seeds)),
                Some(Outcome::Unbuildable) => unbuildable += 1,
                None => {}
            }
        }
        let mut checks: Vec<_> = kills_by_check.into_iter().collect();
        checks.sort_by_key(|(check, count)| (std::cmp::Reverse(*count), *check));
        let rows: Vec<_> = checks
            .iter()
            .map(|(check, count)| vec![(*check).to_owned(), count.to_string()])
            .collect();
        print!("{}", table::plain(&["killed by", "mutants"], &rows));

        let mut unexplained = 0;
        for (mutant, seeds) in &survived {
            let entry = survivors.find(mutant);
            unexplained += usize::from(entry.is_none());
            let reason = entry.map_or("NOT EXPLAINED".to_owned(), |entry| {
                format!("{:?}: {}", entry.class, entry.why)
            });
            let Mutant { id, name, file, .. } = mutant;
            println!("{id} {name} ({file}, {seeds} seeds): {reason}");
        }

        seeds_to_kill.sort_unstable();
        let (killed, survived) = (seeds_to_kill.len(), survived.len());
        let median = seeds_to_kill.get(killed / 2).copied().unwrap_or_default();
        let tried = killed + survived;
        println!(
            "{} of {} mutants have a result: {killed} killed (median {median} seeds), {survived} \
             survived ({unexplained} unexplained), {unbuildable} do not compile",
            tried + unbuildable,
            list.mutants.len(),
        );
        Counts { tried, unexplained }
    }
}
