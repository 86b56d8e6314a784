//! Options that several commands share.

use std::num::NonZero;
use std::path::PathBuf;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use clap::builder::{FalseyValueParser, PossibleValue, PossibleValuesParser, TypedValueParser};
use clap::{Args, ValueEnum};
use serde::Serialize;
use synod_check::checkers::filter::CheckFilter;
use synod_scenario::choices::Strategy;
use synod_sweep::batch::BatchRunner;
use synod_sweep::pool::{Executor, HarnessError};
use synod_sweep::settings::{BEYOND_CONTRACT, CheckScope, Settings};
use synod_sweep::source::PlanSource;
use synod_sweep::{Invocation, scenario_source};

use crate::units;

/// The options that every subcommand accepts.
#[derive(Args, Clone, Debug, Default)]
pub struct GlobalOptions {
    /// Print only results and errors
    #[arg(
        short,
        long,
        global = true,
        env = "SYNOD_QUIET",
        value_parser = FalseyValueParser::new(),
        conflicts_with = "verbose",
        help_heading = "Global options",
    )]
    pub quiet: bool,
    /// Print more detail (-vv for the most); `replay` prints the event log
    #[arg(
        short,
        long,
        global = true,
        action = clap::ArgAction::Count,
        env = "SYNOD_VERBOSE",
        help_heading = "Global options",
    )]
    pub verbose: u8,
    /// When to use colour; NO_COLOR and CLICOLOR are honoured
    #[arg(
        long,
        global = true,
        value_enum,
        default_value_t,
        env = "SYNOD_COLOR",
        value_name = "WHEN",
        help_heading = "Global options"
    )]
    pub color: Color,
    /// Hide the progress bar
    #[arg(
        long,
        global = true,
        env = "SYNOD_NO_PROGRESS",
        value_parser = FalseyValueParser::new(),
        help_heading = "Global options",
    )]
    pub no_progress: bool,
}

/// When to use colour.
#[derive(ValueEnum, Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Color {
    /// Only on a terminal
    #[default]
    Auto,
    /// Even if the output is redirected
    Always,
    /// Plain text only
    Never,
}

/// The format of standard output.
#[derive(ValueEnum, Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Format {
    /// Human-readable text
    #[default]
    Human,
    /// One JSON document
    Json,
    /// JSON Lines: one object per run, bug or other item
    Jsonl,
}

/// Serialises `value` as JSON with a final newline: on one line for [`Format::Jsonl`], and indented
/// otherwise.
pub fn json_document(value: &impl Serialize, format: Format) -> String {
    let text = match format {
        Format::Jsonl => serde_json::to_string(value),
        Format::Human | Format::Json => serde_json::to_string_pretty(value),
    };
    text.expect("output types serialise to JSON") + "\n"
}

/// Options that change a run: its engine, injected bug, checks and scenario overrides.
#[derive(Args, Clone, Debug, Default)]
pub struct RunOptions {
    /// The engine to test
    #[arg(long, env = "SYNOD_SUBJECT", value_name = "ENGINE")]
    pub subject: Option<String>,
    /// Inject a bug into the engine (see `synod bugs list`)
    #[arg(long, env = "SYNOD_BUG", value_name = "NAME")]
    pub bug: Option<String>,
    /// Run all checks, or only the black-box ones [default: as in the reproducer, or all]
    #[arg(long, env = "SYNOD_CHECKS", value_parser = check_scope(), value_name = "SCOPE")]
    pub checks: Option<CheckScope>,
    /// Run only these checks (comma-separated); the engine's assertions are the check `assertion`
    #[arg(long, env = "SYNOD_ONLY", value_name = "CHECK", value_delimiter = ',')]
    pub only: Vec<String>,
    /// Override a scenario key, such as network.loss=5% (repeatable)
    #[arg(
        long,
        env = "SYNOD_SET",
        value_name = "KEY=VALUE",
        value_delimiter = ';',
        value_parser = parse_assignment,
    )]
    pub set: Vec<String>,
    /// Also inject link, disk and clock faults that the engine's declared fault model excludes
    #[arg(
        long = "beyond-fault-model",
        alias = "beyond-contract",
        env = "SYNOD_BEYOND_CONTRACT",
        value_parser = FalseyValueParser::new(),
    )]
    pub beyond_contract: bool,
    /// How a run makes its random decisions [default: as in the scenario, or random]
    #[arg(long, env = "SYNOD_STRATEGY", value_enum, value_name = "NAME")]
    pub strategy: Option<Strategy>,
}

impl RunOptions {
    /// Returns the settings for running `scenarios` with these options.
    pub fn settings(&self, scenarios: Vec<String>) -> Settings {
        Settings {
            scenarios,
            set: self
                .set
                .iter()
                .cloned()
                .chain(self.beyond_contract.then(|| BEYOND_CONTRACT.to_owned()))
                .collect(),
            length: length_multiplier(&self.set),
            only: CheckFilter::only(&self.only),
            checks: self.checks,
            subject: self.subject.clone(),
            bug: self.bug.clone(),
            strategy: self.strategy,
            ..Settings::default()
        }
    }
}

/// Returns the run length multiplier from the last `longer=N` in the `--set` values, or 0 if there
/// is none. An invalid value also gives 0; the scenario loader reports it.
pub fn length_multiplier(set: &[String]) -> u32 {
    let given = set.iter().rev().filter_map(|set| set.split_once('='));
    let mut given = given.filter(|(key, _)| key.trim() == "longer");
    let length = given
        .next()
        .and_then(|(_, value)| value.trim().parse().ok());
    length.unwrap_or_default()
}

/// Options for the processes that execute runs.
#[derive(Args, Clone, Debug)]
pub struct WorkerOptions {
    /// Number of worker processes, each limited to 2 GiB of address space except on macOS [default:
    /// one per core]
    #[arg(long, short, env = "SYNOD_JOBS", value_name = "N", value_parser = units::workers)]
    pub jobs: Option<NonZero<usize>>,
    /// Report a hang if a run uses this much CPU time, or is blocked for ten times as long. `--set
    /// longer=N` multiplies the limit by N. With --server, the default is 20m
    #[arg(
        long,
        env = "SYNOD_HANG_AFTER",
        value_name = "TIME",
        value_parser = units::duration,
        default_value = "2m",
    )]
    pub hang_after: Duration,
    /// Run without worker processes, for use in a debugger; a crash then ends the whole command
    #[arg(long, env = "SYNOD_IN_PROCESS", value_parser = FalseyValueParser::new())]
    pub in_process: bool,
}

impl WorkerOptions {
    /// Returns the number of workers.
    pub fn jobs(&self) -> usize {
        jobs(self.jobs)
    }

    /// Returns where to execute runs: in worker processes, or with `--in-process` here, from
    /// `source`.
    ///
    /// # Errors
    /// Fails if the path of the current executable is unknown.
    pub fn executor<'a>(
        &self,
        source: &'a mut dyn PlanSource,
    ) -> Result<Executor<'a>, HarnessError> {
        if self.in_process {
            return Ok(Executor::Here(source));
        }
        let program: PathBuf = std::env::current_exe().map_err(|error| {
            HarnessError(format!(
                "cannot find this executable to start workers ({error}); use --in-process"
            ))
        })?;
        let weights = source.suite_weights().iter().map(u32::to_string).collect();
        let engine = crate::exec::arguments(&Invocation::of_catalog());
        let arguments = [engine, vec!["worker".to_owned()], weights];
        Ok(Executor::Children(program, arguments.concat()))
    }

    /// As [`Self::executor`], with a source that lives until the command ends. This has the type of
    /// the callback that `synod-sweep` takes.
    pub(crate) fn open_executor(
        &self,
        settings: &Settings,
    ) -> Result<Executor<'static>, HarnessError> {
        self.executor(Box::leak(scenario_source::open(settings)?))
    }

    /// Returns a runner without known failures, which stops once `halt` is set.
    pub(crate) fn batch_runner<'a>(&'a self, halt: &'a AtomicBool) -> BatchRunner<'a> {
        BatchRunner {
            jobs: self.jobs(),
            hang_after: self.hang_after,
            halt,
            known: &[],
            place: Box::new(|settings| self.open_executor(settings)),
        }
    }
}

/// Returns the `requested` number of workers, or else the number of cores.
pub fn jobs(requested: Option<NonZero<usize>>) -> usize {
    requested
        .or_else(|| std::thread::available_parallelism().ok())
        .map_or(1, NonZero::get)
}

#[derive(Debug, thiserror::Error)]
#[error("expected KEY=VALUE with a scenario key, such as network.loss=5%")]
struct NotAnAssignment;

fn parse_assignment(text: &str) -> Result<String, NotAnAssignment> {
    match text.split_once('=') {
        Some((key, _)) if !key.trim().is_empty() => Ok(text.to_owned()),
        _ => Err(NotAnAssignment),
    }
}

/// Returns the parser of `--checks`.
pub(crate) fn check_scope() -> impl TypedValueParser<Value = CheckScope> {
    let value = |scope: CheckScope, help| PossibleValue::new(scope.name()).help(help);
    PossibleValuesParser::new([
        value(
            CheckScope::All,
            "All checks, with engine assertions and instrumentation enabled",
        ),
        value(
            CheckScope::Client,
            "Only black-box checks, with engine assertions and instrumentation disabled",
        ),
    ])
    .try_map(|name| CheckScope::from_name(&name))
}
