//! `synod diff`: compares what clients observe in the same runs of two engines or two builds.

use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;

use clap::Args;
use indicatif::ProgressBar;
use synod_check::trace::event_log::{Line, LogDepth};
use synod_reports::aliases::run_name;
use synod_reports::comparison::ComparisonTally;
use synod_reports::record::{RunRecord, Verdict};
use synod_sweep::injectable_bugs::find_bug;
use synod_sweep::result_folder::{RunInfo, read_info};
use synod_sweep::results::results;
use synod_sweep::scenario_source;
use synod_sweep::seeds::SeedsArgument;
use synod_sweep::settings::{Artifacts, CheckScope, Settings, Target};

use crate::options::{Format, GlobalOptions, RunOptions, WorkerOptions, json_document};
use crate::replay::{self, Purpose};
use crate::run_selector::{RunSelector, flags_for};
use crate::scenario_warnings::load_and_warn;
use crate::terminal::{
    self, CommandError, fail, own_command, print, print_stderr, program_of_sweep,
};
use crate::{exit, inspect};

/// Arguments of `diff`.
#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Examples:
  synod diff synod abd --seeds 0..200
  synod diff synod synod+dedup-in-leader-memory safety/mixed-faults-3 --seeds 0..100
  synod diff target/synod/before target/synod/after      compare the sweeps of two builds

A run differs if its verdict differs, or if any client's sequence of requests and replies differs. \
Timing is ignored. An engine runs with only the black-box checks, so sweep with --checks client to \
compare a result folder with an engine.

Exit status: 1 if any run differs, 4 if the two sides have no run in common.")]
pub struct DiffArgs {
    /// An engine, an engine with an injected bug as ENGINE+BUG, or the result folder of a sweep
    a: String,
    /// The other side, in the same forms
    b: String,
    /// Scenario files, folders, or names in the library [default: the default suite]
    scenarios: Vec<String>,
    /// A range of seeds: A..B [default: 0..500]
    #[arg(
        long,
        env = "SYNOD_SEEDS",
        value_name = "SEEDS",
        allow_hyphen_values = true
    )]
    seeds: Option<SeedsArgument>,
    /// Override a scenario key, such as network.loss=5% (repeatable)
    #[arg(
        long,
        env = "SYNOD_SET",
        value_name = "KEY=VALUE",
        value_delimiter = ';'
    )]
    set: Vec<String>,
    /// The output format
    #[arg(long, env = "SYNOD_FORMAT", value_enum, default_value_t)]
    format: Format,
    #[command(flatten)]
    work: WorkerOptions,
}

/// The number of seeds without `--seeds`.
const DEFAULT_SEED_COUNT: u64 = 500;

/// One side of the comparison.
enum Side {
    /// The result folder of an earlier sweep.
    Folder(PathBuf),
    /// An engine whose runs have yet to be executed.
    Subject(RunOptions),
}

impl Side {
    fn of(text: &str, set: &[String]) -> Result<Self, CommandError> {
        let path = Path::new(text);
        if path.is_dir() {
            return Ok(Self::Folder(path.to_owned()));
        }
        let (subject, bug) = match text.split_once('+') {
            Some((subject, bug)) => (subject, Some(bug)),
            None => (text, None),
        };
        scenario_source::find_subject(Some(subject))
            .map_err(|message| format!("{message}; `{text}` is not a folder either"))?;
        if let Some(bug) = bug {
            find_bug(subject, bug)?;
        }
        Ok(Self::Subject(RunOptions {
            subject: Some(subject.to_owned()),
            bug: bug.map(str::to_owned),
            // An internal check could end the run before any client observes the difference.
            checks: Some(CheckScope::Client),
            set: set.to_vec(),
            ..RunOptions::default()
        }))
    }
}

/// Runs `synod diff` and returns the exit status.
pub fn run(arguments: &DiffArgs, global: &GlobalOptions) -> Result<u8, CommandError> {
    let halt = terminal::interrupt_flag();
    let tally = compare(arguments, global)?;
    if halt.load(Ordering::Relaxed) {
        return Ok(exit::INTERRUPTED);
    }
    let names = [&arguments.a[..], &arguments.b[..]];
    let difference = tally.finish(names);
    if difference.runs == 0 {
        return Ok(fail(exit::VACUOUS, "the two sides have no run in common"));
    }
    let mut statuses = vec![match difference.parted {
        0 => exit::PASSED,
        _ => exit::FAILED,
    }];
    match arguments.format {
        Format::Human => {
            print(&difference.to_string());
            if let Some(worst) = difference.worst.first() {
                match divergence(arguments, &worst.scenario, worst.seed) {
                    Ok(text) => print(&text),
                    Err(failed) => statuses.push(failed.report()),
                }
            }
        }
        format @ (Format::Json | Format::Jsonl) => print(&json_document(&difference, format)),
    }
    Ok(exit::worst(&statuses))
}

/// Reads or executes the runs of both sides, and pairs them.
fn compare(arguments: &DiffArgs, global: &GlobalOptions) -> Result<ComparisonTally, CommandError> {
    let (a, b) = (
        Side::of(&arguments.a, &arguments.set)?,
        Side::of(&arguments.b, &arguments.set)?,
    );
    let is_given = !arguments.scenarios.is_empty() || arguments.seeds.is_some();
    let mut sides = Sides {
        arguments,
        bar: terminal::progress(global, None),
        tally: ComparisonTally::default(),
    };
    let compared = match (&a, &b) {
        (Side::Folder(a), Side::Folder(b)) if is_given => Err(CommandError::usage(format!(
            "{} and {} are both result folders: remove the scenarios and --seeds",
            a.display(),
            b.display()
        ))),
        (Side::Folder(a), Side::Folder(b)) => sides.read_both([a, b]),
        (Side::Folder(a), Side::Subject(b)) => sides.read_and_repeat(0, a, b),
        (Side::Subject(a), Side::Folder(b)) => sides.read_and_repeat(1, b, a),
        (Side::Subject(a), Side::Subject(b)) => sides.run_both(a, b),
    };
    sides.bar.finish_and_clear();
    compared.map(|()| sides.tally)
}

/// The number of runs of one side that wait for the other side to repeat them.
const BATCH_RUNS: usize = 5_000;

/// Passes the runs of both sides to a tally in turn, so that memory does not grow with their number.
struct Sides<'a> {
    arguments: &'a DiffArgs,
    bar: ProgressBar,
    tally: ComparisonTally,
}

impl Sides<'_> {
    fn read_both(&mut self, paths: [&Path; 2]) -> Result<(), CommandError> {
        let infos = [read_info(paths[0])?, read_info(paths[1])?];
        let mut runs = [
            read(paths[0], &infos[0])?.peekable(),
            read(paths[1], &infos[1])?.peekable(),
        ];
        loop {
            // A folder is ordered by seed. An error has no seed, and so comes first.
            let seeds = runs
                .each_mut()
                .map(|it| it.peek().map(|run| run.as_ref().ok().map(|run| run.seed)));
            let Some((_, side)) = (0..2).filter_map(|side| Some((seeds[side]?, side))).min() else {
                return Ok(());
            };
            self.tally
                .add(side, runs[side].next().expect("the side has a run")?);
        }
    }

    /// Adds the runs in the folder `path` as `side`, and repeats them with `options` as the other.
    fn read_and_repeat(
        &mut self,
        side: usize,
        path: &Path,
        options: &RunOptions,
    ) -> Result<(), CommandError> {
        let (info, mut batch) = (read_info(path)?, Vec::new());
        for record in read(path, &info)? {
            let record = record?;
            batch.push((record.scenario.clone(), record.seed));
            self.tally.add(side, record);
            if batch.len() == BATCH_RUNS {
                self.repeat(1 - side, options, std::mem::take(&mut batch))?;
            }
        }
        self.repeat(1 - side, options, batch)
    }

    /// Executes the scenarios and seeds that the arguments select.
    fn run_both(&mut self, a: &RunOptions, b: &RunOptions) -> Result<(), CommandError> {
        let arguments = self.arguments;
        let settings = a.settings(arguments.scenarios.clone());
        let seeds = arguments.seeds.map(|it| it.resolve(0));
        let seeds = seeds.map_or(0..DEFAULT_SEED_COUNT, |it| it.start..it.end);
        // Report scenario errors here, before they make a worker fail.
        let selection = load_and_warn(&settings)?.selection();
        let names = if arguments.scenarios.is_empty() {
            Vec::new()
        } else {
            selection.into_scenario_names()?
        };
        let mut targets = seeds.flat_map(|seed| {
            let named = names
                .iter()
                .map(move |name| Target::Scenario(name.clone(), seed));
            named.chain(names.is_empty().then_some(Target::Mix(seed)))
        });
        loop {
            let batch = Vec::from_iter(targets.by_ref().take(BATCH_RUNS));
            let finished = self.execute(0, &settings, batch)?;
            if finished.is_empty() {
                return Ok(());
            }
            self.repeat(1, b, finished)?;
        }
    }

    /// Repeats `runs` with `options`, skipping scenarios that do not apply to the engine.
    fn repeat(
        &mut self,
        side: usize,
        options: &RunOptions,
        mut runs: Vec<(String, u64)>,
    ) -> Result<(), CommandError> {
        let named = &self.arguments.scenarios;
        let applicable = scenario_source::select(&options.settings(named.clone()))?.names;
        let applicable = BTreeSet::from_iter(applicable);
        runs.retain(|(scenario, _)| applicable.contains(scenario));
        // A record has only the scenario's name, but a file outside the library must be loaded by path.
        let given = if named.is_empty() {
            Vec::from_iter(BTreeSet::from_iter(runs.iter().map(|run| run.0.clone())))
        } else {
            named.clone()
        };
        let targets = runs
            .into_iter()
            .map(|(scenario, seed)| Target::Scenario(scenario, seed));
        self.execute(side, &options.settings(given), targets.collect())
            .map(drop)
    }

    /// Adds the runs of `targets` as `side`. Returns the scenario and the seed of each, or of none after Ctrl-C.
    fn execute(
        &mut self,
        side: usize,
        settings: &Settings,
        targets: Vec<Target>,
    ) -> Result<Vec<(String, u64)>, CommandError> {
        let (halt, mut finished) = (terminal::interrupt_flag(), Vec::new());
        if targets.is_empty() || halt.load(Ordering::Relaxed) {
            return Ok(finished);
        }
        let trials = self.arguments.work.batch_runner(&halt);
        trials.for_each_result(settings, targets.into_iter(), &mut |_, line, _| {
            finished.push((line.record.scenario.clone(), line.record.seed));
            self.tally.add(side, line.record);
            self.bar.inc(1);
            ControlFlow::Continue(())
        })?;
        Ok(finished)
    }
}

/// Streams the runs of a result folder.
fn read(
    path: &Path,
    info: &RunInfo,
) -> Result<impl Iterator<Item = Result<RunRecord, CommandError>>, CommandError> {
    Ok(results(path, info)?.map(move |line| {
        let record = line?.1.record;
        // A run that hung or crashed has no client observations in any build.
        if record.service.is_none() && record.verdict != Verdict::Lost {
            return Err(CommandError::usage(format!(
                "{}: these results are from a build that did not record client observations; run \
                 the sweep again",
                path.display()
            )));
        }
        Ok(record)
    }))
}

/// Replays one run on both sides, and describes where their client events first differ.
fn divergence(arguments: &DiffArgs, scenario: &str, seed: u64) -> Result<String, CommandError> {
    let given = Settings {
        scenarios: arguments.scenarios.clone(),
        ..Settings::default()
    };
    let which = RunSelector {
        target: given.argument_for(scenario),
        seed: Some(seed),
    };
    let mut sides = Vec::new();
    for name in [&arguments.a, &arguments.b] {
        match Side::of(name, &arguments.set)? {
            Side::Folder(path) => {
                print_stderr(&format!(
                    "To see where they diverge, run `{} replay {}{} -v` with each build",
                    program_of_sweep(&path).unwrap_or_else(own_command),
                    which.to_arguments(&RunOptions::default()),
                    flags_for(&read_info(&path)?.settings)
                ));
                return Ok(String::new());
            }
            Side::Subject(options) => {
                let run = replay::execute(
                    &which,
                    &options,
                    &arguments.work,
                    Artifacts::EventLog,
                    Purpose::Data,
                )?;
                sides.push((run.named, run.report.event_log));
            }
        }
    }
    let is_client_event = |line: &Line| {
        let first = line.about.nodes.first();
        line.depth == LogDepth::Story && first.is_some_and(|name| name.starts_with('c'))
    };
    let [(name_a, log_a), (name_b, log_b)] = &sides[..] else {
        return Ok(String::new());
    };
    // Ignore the times of the events.
    let same = |a: &Line, b: &Line| a.text == b.text;
    let [a, b] = [log_a, log_b].map(|log| log.iter().filter(is_client_event));
    let text = inspect::describe_divergence((name_a, a), (name_b, b), same);
    Ok(format!(
        "\nClient events in {}:{text}",
        run_name(scenario, seed)
    ))
}

#[cfg(test)]
mod tests {
    use clap::Parser as _;

    use super::*;
    use crate::{Cli, Command};
    use synod_scenario::load::name_of;

    #[test]
    fn divergence_is_shown_for_a_scenario_outside_the_library() {
        let temp = tempfile::tempdir().expect("a temporary folder can be created");
        let file = temp.path().join("x.toml");
        let text = "format = 1\ntitle = \"x\"\nwhy = \"y\"\n[workload]\noperations = 5\n";
        std::fs::write(&file, text).expect("the file is writable");
        let given = file.display().to_string();
        let words = ["synod", "diff", "synod", "abd", &given, "--in-process"];
        let command = Cli::try_parse_from(words)
            .expect("the arguments are valid")
            .command;
        let Command::Diff(arguments) = command else {
            panic!("{command:?}")
        };
        let name = name_of(&file);
        let text = divergence(&arguments, &name, 0).expect("both engines run the scenario");
        let heading = format!("Client events in {name} seed 0:");
        assert!(text.contains(&heading), "{text}");
    }

    #[test]
    fn reproducer_is_rejected_as_a_scenario() {
        let repro = concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/../tests/reproducers/accept-below-promise.toml"
        );
        let words = "synod -q diff synod synod --in-process --seeds 0..1";
        assert_eq!(crate::status(words.split(' ').chain([repro])), exit::USAGE);
    }
}
