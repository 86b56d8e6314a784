//! Runs scenarios from `cargo test`. A test fails with the failure summary of its first failing
//! run.

use std::ops::Range;
use std::path::Path;

use synod_adapter::catalog::{self, default_subject};
use synod_adapter::process::Subject;
use synod_reports::aliases::{CHECKS, SCENARIOS, run_name};
use synod_reports::summary::ResourceUsage;
use synod_reports::verdict::SweepVerdict;
use synod_reports::{command, text};
use synod_sweep::job::{JobReport, execute_one};
use synod_sweep::outputs::OutputGuard;
use synod_sweep::printable::printable;
use synod_sweep::result_folder::RunInfo;
use synod_sweep::scenario_source::{SelectedScenarios, find_subject};
use synod_sweep::seeds::Seeds;
use synod_sweep::settings::{Artifacts, Settings, Target};
use synod_sweep::shrink_job::event_budget;
use synod_sweep::source::{PlanSource, Selection};

use crate::exit;
use crate::failure_summary::failure_summary;
use crate::run_selector::flags_for;
use crate::terminal::{CommandError, shell_quote};

/// The budget for shrinking the failure of a test, in millions of events.
const SHRINK_MILLIONS: u64 = 3;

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

/// Lets the checks start the test at `path` in a second process. Only `test!` calls this, because a test
/// with other code might not be safe to repeat.
pub fn allow_fresh_process(path: &str, subject: Option<&str>) {
    let (_crate, name) = path.split_once("::").unwrap_or_default();
    if let Some(subject) = subject.and_then(catalog::find) {
        synod_check::allow_fresh_process(subject, vec!["--exact".into(), name.into()]);
    }
}

/// Implements `synod_sim::testing::passes`.
#[track_caller]
pub fn passes(folder: &str, scenario: &str, seeds: Range<u64>, mut settings: Settings) {
    let name = if scenario.ends_with(".toml") {
        Path::new(folder).join(scenario).display().to_string()
    } else {
        scenario.to_owned()
    };
    settings.scenarios = vec![name.clone()];
    panic_on_error(run_scenario(&name, seeds, &settings), &settings);
}

/// Implements `synod_sim::testing::suite_passes`.
#[track_caller]
pub fn suite_passes(folder: &str, seeds: Range<u64>, mut settings: Settings) {
    settings.scenarios.clear();
    panic_on_error(run_suite(Path::new(folder), seeds, &settings), &settings);
}

#[track_caller]
fn panic_on_error(result: Result<(), CommandError>, settings: &Settings) {
    if let Err(CommandError {
        mut message,
        status,
    }) = result
    {
        let subject = settings.subject.as_deref().unwrap_or(default_subject());
        if status != exit::USAGE && catalog::built_in().all(|it| it.name() != subject) {
            message += &format!(
                "\n`synod` does not know `{subject}`. In its place, run your program with `main!`, \
                 such as `cargo run --` or `cargo run --example simulate --`.\n"
            );
        }
        panic!("{}", printable(&message));
    }
}

/// Executes the runs of a test in this process.
struct Runner<'a> {
    settings: &'a Settings,
    selection: Selection,
    source: Box<dyn PlanSource>,
}

impl<'a> Runner<'a> {
    fn load(settings: &'a Settings) -> Result<Self, CommandError> {
        let scenarios = SelectedScenarios::load(settings)?;
        for warning in scenarios.warnings() {
            eprintln!("warning: {}", printable(&warning));
        }
        Ok(Self {
            settings,
            selection: scenarios.selection(),
            source: scenarios.into_source(settings)?,
        })
    }

    fn run(&mut self, target: Target, keep: Artifacts) -> Result<JobReport, CommandError> {
        let source = self.source.as_mut();
        Ok(execute_one(source, self.settings, target, keep)?)
    }

    /// Returns the first of `seeds` whose run does not pass, with its exit status. Fails if all pass, but
    /// a sweep of these runs would not.
    fn first_failure(
        &mut self,
        seeds: Range<u64>,
        target: impl Fn(u64) -> Target,
    ) -> Result<Option<(Target, u8)>, CommandError> {
        if seeds.is_empty() {
            let message = format!("the seed range {seeds:?} is empty");
            return Err(CommandError::usage(message));
        }
        let range = Seeds {
            start: seeds.start,
            end: seeds.end,
        };
        let info = RunInfo::new(self.settings.clone(), range, self.selection.clone());
        let mut tally = info.tally();
        for seed in seeds {
            let line = self.run(target(seed), Artifacts::Line)?.line;
            let status = exit::run_status(line.record.verdict, line.record.check.as_deref());
            if status != exit::PASSED {
                return Ok(Some((target(seed), status)));
            }
            tally.add(&line);
        }
        let summary = info.summary(&tally, ResourceUsage::default(), false);
        let verdict = SweepVerdict::of(&summary);
        let message = text::render(&summary, &verdict, &info.title());
        match verdict.exit_code() {
            exit::PASSED => eprint!("{}", printable(&message)),
            status => return Err(CommandError { status, message }),
        }
        Ok(None)
    }
}

fn run_scenario(name: &str, seeds: Range<u64>, settings: &Settings) -> Result<(), CommandError> {
    let mut runner = Runner::load(settings)?;
    let [scenario] = runner.selection.all()[..] else {
        return Err(CommandError::usage(format!(
            "`{name}` must match exactly one scenario"
        )));
    };
    let scenario = scenario.to_owned();
    let target = |seed| Target::Scenario(scenario.clone(), seed);
    let Some((target, status)) = runner.first_failure(seeds, target)? else {
        return Ok(());
    };
    let run = runner.run(target, Artifacts::EventLog)?;
    let message = failure_text(&run, &replay_of_seed(name, &run, settings));
    Err(CommandError { status, message })
}

fn run_suite(folder: &Path, seeds: Range<u64>, settings: &Settings) -> Result<(), CommandError> {
    let mut runner = Runner::load(settings)?;
    let Some((target, status)) = runner.first_failure(seeds, Target::Mix)? else {
        return Ok(());
    };
    let run = runner.run(target.clone(), Artifacts::EventLog)?;
    let record = &run.line.record;
    let subject = find_subject(settings.subject.as_deref())?;
    let budget = event_budget(None, SHRINK_MILLIONS, subject);
    let subject = subject.name();
    let shrunk = runner.run(target, Artifacts::Shrunk(budget))?.shrunk;
    let path = folder.join(format!(
        "target/synod/shrunk/{subject}-{}.toml",
        record.seed
    ));
    let message = match shrunk
        .and_then(Result::ok)
        .map(|it| replay_shrunk(&path, &it.file))
    {
        Some(Ok(text)) => text,
        // The original failure matters more than the reason why it was not shrunk.
        _ => {
            let scenario = SCENARIOS.shown(&record.scenario);
            failure_text(&run, &replay_of_seed(scenario, &run, settings))
        }
    };
    Err(CommandError { status, message })
}

/// Writes the shrunk `reproducer` to `path`, and returns it after the failure summary of its run.
fn replay_shrunk(path: &Path, reproducer: &str) -> Result<String, CommandError> {
    let file = OutputGuard::without_engine([]).own_file("the test", path)?;
    file.write(reproducer)
        .map_err(CommandError::unwritten(file.path()))?;
    let name = file.path().display().to_string();
    let settings = Settings {
        scenarios: vec![name.clone()],
        ..Settings::default()
    };
    let mut runner = Runner::load(&settings)?;
    let first = runner.selection.once.first().cloned();
    let (scenario, seed) = first.ok_or_else(|| CommandError::usage("no reproducer".to_owned()))?;
    let run = runner.run(Target::Scenario(scenario, seed), Artifacts::EventLog)?;
    let text = failure_text(
        &run,
        &command::with(&format!("replay {}", shell_quote(&name))),
    );
    Ok(format!("{text}\nThe shrunk reproducer:\n{reproducer}"))
}

fn replay_of_seed(scenario: &str, run: &JobReport, settings: &Settings) -> String {
    let (seed, flags) = (run.line.record.seed, flags_for(settings));
    command::with(&format!(
        "replay {} --seed {seed}{flags}",
        shell_quote(scenario)
    ))
}

/// Returns the verdict and the failure summary of `run`, which the command `again` repeats.
fn failure_text(run: &JobReport, again: &str) -> String {
    let record = &run.line.record;
    format!(
        "{}: {} `{}`\n  {}\n{}\nReproduce with: {again}\n",
        run_name(&record.scenario, record.seed),
        record.verdict.name(),
        CHECKS.shown(record.check.as_deref().unwrap_or_default()),
        record.message(),
        failure_summary(run, None, again)
    )
}
