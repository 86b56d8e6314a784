//! Runs scenarios from `cargo test`. A test fails with the failure summary of its first failing
//! run.

use std::ops::Range;
use std::path::Path;

use synod_adapter::catalog;
use synod_adapter::process::Subject;
use synod_reports::aliases::{CHECKS, run_name};
use synod_sweep::job::{DetailedReport, execute_in_detail};
use synod_sweep::scenario_source;
use synod_sweep::settings::{Artifacts, Job, Settings, Target};

use crate::exit;
use crate::failure_summary::failure_summary;
use crate::run_selector::flags_for;
use crate::terminal::{CommandError, shell_quote};

/// The engine of a test: a reference to a [`Subject`], or the name of a built-in engine.
pub trait Tested {
    /// Registers the engine if necessary, and returns its name.
    fn name(self) -> String;
}

impl Tested for &str {
    fn name(self) -> String {
        self.to_owned()
    }
}

impl<S: Subject> Tested for &'static S {
    fn name(self) -> String {
        if let Err(message) = catalog::register(&[self]) {
            panic!("{message}");
        }
        Subject::name(self).to_owned()
    }
}

/// Asserts that `scenario` passes with each of `seeds`.
///
/// `scenario` is a name in the library, or a path that ends in `.toml` and is relative to `folder`.
///
/// # Panics
/// Panics with the failure summary of the first run that does not pass. Also panics if the scenario
/// cannot be loaded or `seeds` is empty.
#[track_caller]
pub fn passes(folder: &str, scenario: &str, seeds: Range<u64>, mut settings: Settings) {
    let name = if scenario.ends_with(".toml") {
        Path::new(folder).join(scenario).display().to_string()
    } else {
        scenario.to_owned()
    };
    settings.scenarios = vec![name.clone()];
    if let Err(CommandError { message, .. }) = run_seeds(&name, seeds, &settings) {
        panic!(
            "{}",
            synod_sweep::github_log::escape_workflow_commands(&message)
        );
    }
}

fn run_seeds(name: &str, seeds: Range<u64>, settings: &Settings) -> Result<(), CommandError> {
    if seeds.is_empty() {
        return Err(CommandError::usage(format!(
            "the seed range {seeds:?} is empty"
        )));
    }
    let scenarios = scenario_source::SelectedScenarios::load(settings)?;
    let selection = scenarios.selection();
    for warning in scenarios.warnings() {
        eprintln!("warning: {warning}");
    }
    let mut source = scenarios.into_source(settings)?;
    let reproducers = selection.once.into_iter().map(|(name, _)| name);
    let mut names = selection.names.into_iter().chain(reproducers);
    let (Some(scenario), None) = (names.next(), names.next()) else {
        return Err(CommandError::usage(format!(
            "`{name}` must match exactly one scenario"
        )));
    };
    let mut run = |seed, keep| {
        let item = Job {
            number: 0,
            target: Target::Scenario(scenario.clone(), seed),
            keep,
        };
        execute_in_detail(source.as_mut(), settings, &item, &mut |_| ())
    };
    for seed in seeds {
        let record = run(seed, Artifacts::Line)?.report.line.record;
        let status = exit::run_status(record.verdict, record.check.as_deref());
        if status != exit::PASSED {
            let message = failure_text(&run(seed, Artifacts::Story)?, name, settings);
            return Err(CommandError { status, message });
        }
    }
    Ok(())
}

fn failure_text(run: &DetailedReport, name: &str, settings: &Settings) -> String {
    let record = &run.report.line.record;
    let again = format!(
        "synod replay {} --seed {}{}",
        shell_quote(name),
        record.seed,
        flags_for(settings)
    );
    format!(
        "{}: {} `{}`\n  {}\n{}\nReproduce with: {again}\n",
        run_name(&record.scenario, record.seed),
        record.verdict.name(),
        CHECKS.shown(record.check.as_deref().unwrap_or_default()),
        record.message.as_deref().unwrap_or_default(),
        failure_summary(&run.report, &run.trace, None, &again)
    )
}
