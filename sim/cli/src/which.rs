//! Which run a command is about: that of a reproducer's file, or a seed of a scenario.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use clap::{Args, ValueEnum};
use synod_check::verdict::DETERMINISM;
use synod_check::verdict::{CRASH, HANG, OUT_OF_MEMORY};
use synod_core::run::{RunSpec, run};
use synod_reports::record::{NO_DIGEST, RunRecord};
use synod_scenario::library::cell_of;
use synod_scenario::plan::length;
use synod_sweep::folder::REPRO;
use synod_sweep::job::{origin_of, spec_of};
use synod_sweep::memory;
use synod_sweep::settings::{Settings, Target};
use synod_sweep::shelf;
use synod_sweep::shrink::case::Goal;
use synod_sweep::source::{Origin, Selection, Source};

use crate::exit;
use crate::options::{RunOptions, jobs};
use crate::scenario_warnings::warn_about_scenarios;
use crate::terminal::{fail, quoted, say};
use crate::units;

/// A run.
#[derive(Args, Clone, Debug)]
pub struct Which {
    /// A reproducer's file, or with --seed a scenario: its file or its name in the library
    #[arg(value_name = "REPRO|SCENARIO")]
    pub target: String,
    /// The seed of the scenario to run
    #[arg(long, env = "SYNOD_SEED", value_name = "S", value_parser = units::count::<u64>(..))]
    pub seed: Option<u64>,
}

/// A run that fails.
pub struct Failing {
    /// How it is run.
    pub spec: RunSpec,
    /// What it gave.
    pub record: RunRecord,
    /// Its failure.
    pub goal: Goal,
    /// What a reproducer of it says about itself.
    pub origin: Origin,
}

impl Which {
    /// The run, to be pasted after a command: its target and its options.
    #[must_use]
    pub fn named(&self, options: &RunOptions) -> String {
        let seed = self.seed.map(|seed| format!(" --seed {seed}"));
        let options = options_of(&options.settings(Vec::new()));
        quoted(&self.target) + &seed.unwrap_or_default() + &options
    }

    /// The files that the run is read from.
    pub(super) fn input_files(&self, options: &RunOptions) -> Vec<PathBuf> {
        shelf::input_files(&options.settings(vec![self.target.clone()]))
    }

    /// What runs are made of, and the one that is meant.
    ///
    /// # Errors
    /// When there is none.
    pub fn found(
        &self,
        options: &RunOptions,
    ) -> Result<(Settings, Box<dyn Source>, Target), String> {
        let argument = &self.target;
        let Some(seed) = self.seed else {
            let path = Path::new(argument);
            if !path.exists() || path.is_dir() {
                return Err(if argument.ends_with(".toml") && !path.is_dir() {
                    format!("{argument}: no such file")
                } else if path.join(REPRO).exists() {
                    format!("{argument} is a folder: name the {REPRO} in it")
                } else {
                    format!(
                        "`{argument}` is no reproducer's file; to run a scenario, say which seed: \
                         --seed 0"
                    )
                });
            }
            let settings = options.settings(Vec::new());
            let source = shelf::open(&settings)?;
            warn_about_scenarios(&options.settings(vec![argument.clone()]));
            return Ok((settings, source, Target::Repro(argument.clone())));
        };
        let settings = options.settings(vec![argument.clone()]);
        let source = shelf::open(&settings)?;
        let name = only(argument, seed, &shelf::select(&settings)?)?;
        warn_about_scenarios(&settings);
        Ok((settings, source, Target::Scenario(name, seed)))
    }

    /// Makes the run, which is to fail. `to_do` is what is asked for: "shrink".
    ///
    /// # Errors
    /// The exit status, when it is said why there is no such failure.
    pub fn failing(&self, options: &RunOptions, to_do: &str) -> Result<Failing, u8> {
        let found = self
            .found(options)
            .and_then(|(settings, mut source, target)| {
                let drawn = source.plan(&target)?;
                Ok((settings, drawn))
            });
        let (settings, drawn) = found.map_err(|message| fail(exit::USAGE, &message))?;
        let origin = drawn.origin.as_ref();
        let check = origin.and_then(|origin| origin.check.as_deref());
        let is_lost = origin.is_some_and(|origin| origin.digest == NO_DIGEST);
        if let Some(check) =
            check.filter(|check| is_lost && [HANG, CRASH, OUT_OF_MEMORY].contains(check))
        {
            let message = format!(
                "`{check}`: a run that has no end, or ends its process, cannot be tried again and again"
            );
            return Err(fail(exit::USAGE, &message));
        }
        // Here no worker stands between runs, one for each core, and the machine.
        let each = length::memory(memory::ADDRESS_SPACE, length::length(&drawn.plan.end));
        memory::limit(each.saturating_mul(1 + jobs(None) as u64));
        let named = check.map(str::to_owned);
        let (mut spec, judges) = spec_of(&settings, drawn);
        let outcome = run(&spec);
        spec.plan.branches.extend_from_slice(&outcome.branches);
        let record = outcome.record;
        let Some(goal) = Goal::of(&record) else {
            let verdict = record.verdict.name();
            let mut message = format!("there is nothing to {to_do}: the run ended as `{verdict}`");
            if named.as_deref() == Some(DETERMINISM) {
                message += "; it came out in two ways once, and `replay` with `--diff` and its own seed shows where";
            }
            return Err(fail(exit::VACUOUS, &message));
        };
        if let Some(named) = named.filter(|named| *named != goal.check) {
            say(&format!(
                "note: the file names `{named}`, and the run fails `{}`: that is what this is about",
                goal.check
            ));
        }
        let origin = origin_of(&spec, judges, &record);
        Ok(Failing {
            spec,
            record,
            goal,
            origin,
        })
    }
}

/// The one scenario that was named, or the reproducer of this seed.
fn only(argument: &str, seed: u64, selection: &Selection) -> Result<String, String> {
    match (selection.names.as_slice(), selection.once.as_slice()) {
        ([name], []) => Ok(name.clone()),
        ([], [(name, own)]) if *own == seed => Ok(name.clone()),
        ([], [(_, seed)]) => Err(format!(
            "`{argument}` is a reproducer and has a seed of its own: write --seed {seed}"
        )),
        _ => Err(several(argument, &selection.all())),
    }
}

/// Asks for one of the scenarios that an argument holds, by a name that can be pasted.
pub fn several(argument: &str, names: &[&str]) -> String {
    let files: BTreeSet<&str> = names.iter().map(|name| cell_of(name).0).collect();
    let like = match names {
        [first, ..] if files.len() == 1 => format!("{argument}{}", cell_of(first).1),
        [first, ..] => (*first).to_owned(),
        [] => String::new(),
    };
    let count = names.len();
    format!("`{argument}` holds {count} scenarios: name one of them, like {like}")
}

/// The words that say what these settings say of a run, to be pasted after its name.
#[must_use]
pub fn options_of(settings: &Settings) -> String {
    let judges = settings
        .judges
        .iter()
        .map(|judges| ("checks", judges.name()));
    let sets = settings.set.iter().map(|set| ("set", set.as_str()));
    let only = settings
        .only
        .named()
        .iter()
        .map(|name| ("only", name.as_str()));
    let options = settings.bug.iter().map(|bug| ("bug", bug.as_str()));
    let subject = settings
        .subject
        .iter()
        .map(|name| ("subject", name.as_str()));
    let strategy = settings.strategy.and_then(|one| one.to_possible_value());
    let strategy = strategy.iter().map(|one| ("strategy", one.get_name()));
    options
        .chain(subject)
        .chain(strategy)
        .chain(sets)
        .chain(only)
        .chain(judges)
        .map(|(option, value)| format!(" --{option} {}", quoted(value)))
        .collect()
}
