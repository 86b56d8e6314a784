//! Selects the single run that a command works on: a reproducer file, or a scenario and a seed.

use crate::terminal::CommandError;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use clap::{Args, ValueEnum};
use synod_check::verdict::{CRASH, DETERMINISM, HANG, OUT_OF_MEMORY};
use synod_core::run::{RunSpec, run};
use synod_reports::aliases::CHECKS;
use synod_reports::record::NO_DIGEST;
use synod_scenario::library::split_cell;
use synod_scenario::plan::run_length;
use synod_sweep::job::{repro_metadata, run_spec};
use synod_sweep::result_folder::REPRO_FILE;
use synod_sweep::settings::{Settings, Target};
use synod_sweep::shrink::trial::TargetFailure;
use synod_sweep::source::{PlanSource, ReproMetadata};
use synod_sweep::{Invocation, memory_limit, scenario_source, target_failure};

use crate::options::{RunOptions, jobs};
use crate::scenario_warnings::print_warnings;
use crate::terminal::{print_stderr, shell_quote};
use crate::{exit, units};

/// The arguments that select one run.
#[derive(Args, Clone, Debug)]
pub struct RunSelector {
    /// A reproducer file; or, with --seed, a scenario file or name
    #[arg(value_name = "REPRO|SCENARIO")]
    pub target: String,
    /// The seed to run the scenario with
    #[arg(long, env = "SYNOD_SEED", value_name = "S", value_parser = units::count::<u64>(..))]
    pub seed: Option<u64>,
}

/// A run that has been executed and has failed.
pub struct FailingRun {
    /// The inputs of the run.
    pub spec: RunSpec,
    /// The failure that a modified run must reproduce.
    pub goal: TargetFailure,
    /// The metadata for a reproducer of the run.
    pub origin: ReproMetadata,
}

impl RunSelector {
    /// Returns the shell-quoted arguments that select this run with `options`.
    pub fn to_arguments(&self, options: &RunOptions) -> String {
        let seed = self.seed.map(|seed| format!(" --seed {seed}"));
        let options = flags_for(&options.settings(Vec::new()));
        shell_quote(&self.target) + &seed.unwrap_or_default() + &options
    }

    /// Returns the files that the run is loaded from.
    pub(super) fn input_files(&self, options: &RunOptions) -> Vec<PathBuf> {
        scenario_source::input_files(&options.settings(vec![self.target.clone()]))
    }

    /// Resolves the arguments to the run's settings, the source of its plan, and the run itself.
    ///
    /// # Errors
    /// Fails if the arguments do not select exactly one run, or its scenario is invalid.
    pub fn resolve(
        &self,
        options: &RunOptions,
    ) -> Result<(Settings, Box<dyn PlanSource>, Target), CommandError> {
        let argument = &self.target;
        let Some(seed) = self.seed else {
            let path = Path::new(argument);
            if !path.exists() || path.is_dir() {
                return Err(CommandError::usage(
                    if argument.ends_with(".toml") && !path.is_dir() {
                        format!("{argument}: no such file")
                    } else if path.join(REPRO_FILE).exists() {
                        format!("{argument} is a folder: pass the {REPRO_FILE} in it")
                    } else {
                        format!(
                            "`{argument}` is not a reproducer file; to run a scenario, add a seed, \
                         such as --seed 0"
                        )
                    },
                ));
            }
            let settings = options.settings(Vec::new());
            let source = scenario_source::open(&settings)?;
            print_warnings(&scenario_source::warnings(
                &options.settings(vec![argument.clone()]),
            ));
            return Ok((settings, source, Target::Repro(argument.clone())));
        };
        let settings = options.settings(vec![argument.clone()]);
        let scenarios = scenario_source::SelectedScenarios::load(&settings)?;
        let selection = scenarios.selection();
        let name = match (selection.names.as_slice(), selection.once.as_slice()) {
            ([name], []) => name.clone(),
            ([], [(name, own)]) if *own == seed => name.clone(),
            ([], [(_, seed)]) => {
                return Err(CommandError::usage(format!(
                    "`{argument}` is a reproducer, which runs only with its own seed, {seed}; \
                     for another seed, name its scenario"
                )));
            }
            _ => return Err(ambiguous_scenario_message(argument, &selection.all()).into()),
        };
        print_warnings(&scenarios.warnings());
        let source = scenarios.into_source(&settings)?;
        Ok((settings, source, Target::Scenario(name, seed)))
    }

    /// Executes the run in this process and returns its failure. `action` is the verb for error
    /// messages, such as "shrink".
    ///
    /// # Errors
    /// Prints an error and returns the exit status if the run cannot be loaded, does not fail, or
    /// is recorded as a hang, a process crash or out of memory.
    pub(crate) fn failing_run(
        &self,
        invocation: &Invocation,
        options: &RunOptions,
        action: &str,
    ) -> Result<FailingRun, CommandError> {
        crate::server_trial::check_seed(invocation, self, options)?;
        let (settings, mut source, target) = self.resolve(options)?;
        let drawn = source.load_plan(&target)?;
        let origin = drawn.origin.as_ref();
        let check = origin.and_then(|origin| origin.check.as_deref());
        let is_lost = origin.is_some_and(|origin| origin.digest == NO_DIGEST);
        if let Some(check) =
            check.filter(|check| is_lost && [HANG, CRASH, OUT_OF_MEMORY].contains(check))
        {
            let message = format!(
                "cannot {action} a `{check}` failure: the run hangs or kills its process, so it \
                 cannot be re-run repeatedly"
            );
            return Err(message.into());
        }
        // These runs execute in this process, one per core, without a worker's memory limit.
        let bytes_per_run = run_length::memory_limit(
            memory_limit::ADDRESS_SPACE_BYTES,
            run_length::length(&drawn.plan.end),
        );
        memory_limit::limit(bytes_per_run.saturating_mul(1 + jobs(None) as u64));
        let recorded_check = check.map(str::to_owned);
        let mut spec = run_spec(&settings, drawn)?;
        let outcome = run(&spec);
        spec.plan.branches.extend_from_slice(&outcome.branches);
        let record = outcome.record;
        let Some(goal) = target_failure(&record, &outcome.trace) else {
            let verdict = record.verdict.name();
            let mut message = format!("there is nothing to {action}: the run ended as `{verdict}`");
            if recorded_check.as_deref() == Some(DETERMINISM) {
                message += "; the reproducer records nondeterminism, so use `replay --diff` with \
                 the run's own seed to find where two runs diverge";
            }
            let status = exit::VACUOUS;
            return Err(CommandError { status, message });
        };
        if let Some(recorded) = recorded_check.filter(|recorded| *recorded != goal.check) {
            print_stderr(&format!(
                "note: the reproducer records a `{}` failure, but the run now fails `{}`; \
                 continuing with that failure",
                CHECKS.shown(&recorded),
                CHECKS.shown(&goal.check)
            ));
        }
        let origin = repro_metadata(&spec, &record);
        Ok(FailingRun { spec, goal, origin })
    }
}

/// Returns the error message for an `argument` that matches several scenarios where one is needed.
pub fn ambiguous_scenario_message(argument: &str, names: &[&str]) -> String {
    let files: BTreeSet<&str> = names.iter().map(|name| split_cell(name).0).collect();
    let example = match names {
        [first, ..] if files.len() == 1 => format!("{argument}{}", split_cell(first).1),
        [first, ..] => (*first).to_owned(),
        [] => String::new(),
    };
    let count = names.len();
    format!("`{argument}` matches {count} scenarios: choose one, such as {example}")
}

/// Returns the shell-quoted flags that recreate `settings`, each with a leading space.
pub fn flags_for(settings: &Settings) -> String {
    let checks = settings
        .checks
        .iter()
        .map(|checks| ("checks", checks.name()));
    let sets = settings.set.iter().map(|set| ("set", set.as_str()));
    let only = settings
        .only
        .selected()
        .iter()
        .map(|name| ("only", name.as_str()));
    let options = settings.bug.iter().map(|bug| ("bug", bug.as_str()));
    let subject = settings
        .subject
        .iter()
        .map(|name| ("subject", name.as_str()));
    let strategy = settings
        .strategy
        .and_then(|strategy| strategy.to_possible_value());
    let strategy = strategy.iter().map(|value| ("strategy", value.get_name()));
    options
        .chain(subject)
        .chain(strategy)
        .chain(sets)
        .chain(only)
        .chain(checks)
        .map(|(option, value)| format!(" --{option} {}", shell_quote(value)))
        .collect()
}
