//! `synod diff`: compares what clients observe in the same runs of two engines or two builds.

use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;

use clap::Args;
use synod_check::trace::event_log::{Line, LogDepth};
use synod_reports::aliases::run_name;
use synod_reports::comparison::Comparison;
use synod_reports::record::{RunRecord, Verdict};
use synod_sweep::batch::BatchRunner;
use synod_sweep::injectable_bugs::{bugs, unknown_bug_message};
use synod_sweep::internal::scenario_source;
use synod_sweep::result_folder;
use synod_sweep::results::results;
use synod_sweep::seeds::SeedsArgument;
use synod_sweep::settings::{Artifacts, CheckScope, Settings, Target};

use crate::exit;
use crate::inspect;
use crate::options::{Format, GlobalOptions, RunOptions, WorkerOptions, json_document};
use crate::replay::replay_run;
use crate::run_selector::{RunSelector, flags_for};
use crate::scenario_warnings::load_and_warn;
use crate::terminal::{
    self, CommandError, fail, own_command, print, print_stderr, program_of_sweep,
};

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
        scenario_source::check_subject(subject)
            .map_err(|message| format!("{message}; `{text}` is not a folder either"))?;
        if let Some(bug) = bug
            && !bugs(subject).iter().any(|card| card.name == bug)
        {
            return Err(CommandError::usage(unknown_bug_message(subject, bug)));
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
#[must_use]
pub fn run(arguments: &DiffArgs, global: &GlobalOptions) -> u8 {
    let halt = terminal::interrupt_flag();
    let runs = match runs(arguments, global) {
        Ok(runs) => runs,
        Err(failed) => return failed.report(),
    };
    if halt.load(Ordering::Relaxed) {
        return exit::INTERRUPTED;
    }
    let names = [&arguments.a[..], &arguments.b[..]];
    let difference = Comparison::of(names, [&runs[0], &runs[1]]);
    if difference.runs == 0 {
        return fail(exit::VACUOUS, "the two sides have no run in common");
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
    exit::worst(&statuses)
}

/// Reads or executes the runs of both sides.
fn runs(arguments: &DiffArgs, global: &GlobalOptions) -> Result<[Vec<RunRecord>; 2], CommandError> {
    let (a, b) = (
        Side::of(&arguments.a, &arguments.set)?,
        Side::of(&arguments.b, &arguments.set)?,
    );
    let is_given = !arguments.scenarios.is_empty() || arguments.seeds.is_some();
    match (&a, &b) {
        (Side::Folder(a), Side::Folder(b)) if is_given => Err(CommandError::usage(format!(
            "{} and {} are both result folders: remove the scenarios and --seeds",
            a.display(),
            b.display()
        ))),
        (Side::Folder(a), Side::Folder(b)) => Ok([read(a)?, read(b)?]),
        (Side::Folder(a), Side::Subject(b)) => {
            let before = read(a)?;
            let after = repeat_runs(arguments, global, b, &before)?;
            Ok([before, after])
        }
        (Side::Subject(a), Side::Folder(b)) => {
            let before = read(b)?;
            let after = repeat_runs(arguments, global, a, &before)?;
            Ok([after, before])
        }
        (Side::Subject(a), Side::Subject(b)) => {
            let before = run_selected(arguments, global, a)?;
            let after = repeat_runs(arguments, global, b, &before)?;
            Ok([before, after])
        }
    }
}

fn read(path: &Path) -> Result<Vec<RunRecord>, CommandError> {
    let info = result_folder::read_info(path)?;
    let records = results(path, &info)?.map(|line| line.map(|(_, line)| line.record));
    let records: Vec<RunRecord> = records.collect::<Result<_, _>>()?;
    // A run that hung or crashed has no client observations in any build.
    let is_lost = |record: &&RunRecord| record.verdict == Verdict::Lost;
    if records
        .iter()
        .any(|record| record.service.is_none() && !is_lost(&record))
    {
        return Err(CommandError::usage(format!(
            "{}: these results are from a build that did not record client observations; run the \
             sweep again",
            path.display()
        )));
    }
    Ok(records)
}

/// Executes the scenarios and seeds that the arguments select.
fn run_selected(
    arguments: &DiffArgs,
    global: &GlobalOptions,
    options: &RunOptions,
) -> Result<Vec<RunRecord>, CommandError> {
    let settings = options.settings(arguments.scenarios.clone());
    let seeds = match arguments.seeds {
        Some(seeds) => seeds.resolve(0),
        None => synod_sweep::seeds::Seeds {
            start: 0,
            end: DEFAULT_SEED_COUNT,
        },
    };
    // Report scenario errors here, before they make a worker fail.
    let selection = load_and_warn(&settings)?.selection();
    let names = if arguments.scenarios.is_empty() {
        Vec::new()
    } else {
        selection.into_scenario_names()?
    };
    let targets: Vec<Target> = (seeds.start..seeds.end)
        .flat_map(|seed| {
            let named = names
                .iter()
                .map(move |name| Target::Scenario(name.clone(), seed));
            let mix = names.is_empty().then_some(Target::Mix(seed));
            named.chain(mix).collect::<Vec<_>>()
        })
        .collect();
    execute(arguments, global, &settings, &targets)
}

/// Repeats the runs in `others` with `options`, skipping scenarios that do not apply to the engine.
fn repeat_runs(
    arguments: &DiffArgs,
    global: &GlobalOptions,
    options: &RunOptions,
    others: &[RunRecord],
) -> Result<Vec<RunRecord>, CommandError> {
    let applicable = scenario_source::select(&options.settings(arguments.scenarios.clone()))?.names;
    let applicable: BTreeSet<&str> = applicable.iter().map(String::as_str).collect();
    let both = || {
        others
            .iter()
            .filter(|record| applicable.contains(&record.scenario[..]))
    };
    // A record has only the scenario's name, but a file outside the library must be loaded by path.
    let given = if arguments.scenarios.is_empty() {
        let names: BTreeSet<&str> = both().map(|record| &record.scenario[..]).collect();
        names.into_iter().map(str::to_owned).collect()
    } else {
        arguments.scenarios.clone()
    };
    let settings = options.settings(given);
    let targets: Vec<Target> = both()
        .map(|record| Target::Scenario(record.scenario.clone(), record.seed))
        .collect();
    execute(arguments, global, &settings, &targets)
}

fn execute(
    arguments: &DiffArgs,
    global: &GlobalOptions,
    settings: &Settings,
    targets: &[Target],
) -> Result<Vec<RunRecord>, CommandError> {
    let mut records = Vec::with_capacity(targets.len());
    if targets.is_empty() {
        return Ok(records);
    }
    let halt = terminal::interrupt_flag();
    let bar = terminal::progress(global, Some(targets.len() as u64));
    let mut place = |settings: &Settings| arguments.work.open_executor(settings);
    let mut trials = BatchRunner {
        jobs: arguments.work.jobs(),
        hang_after: arguments.work.hang_after,
        halt: &halt,
        known: &[],
        place: &mut place,
    };
    let done = trials.for_each_result(settings, targets.iter().cloned(), &mut |_, line, _| {
        records.push(line.record);
        bar.set_position(records.len() as u64);
        ControlFlow::Continue(())
    });
    bar.finish_and_clear();
    done?;
    Ok(records)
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
                    flags_for(&result_folder::read_info(&path)?.settings)
                ));
                return Ok(String::new());
            }
            Side::Subject(options) => {
                let run = replay_run(&which, &options, &arguments.work, Artifacts::Story)?;
                sides.push((run.named, run.report.tale));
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
    let text =
        inspect::describe_divergence((name_a, log_a), (name_b, log_b), is_client_event, same);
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
    use synod_scenario::internal::load::name_of;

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
        let cli =
            Cli::try_parse_from(words.split(' ').chain([repro])).expect("the arguments are valid");
        let Command::Diff(arguments) = cli.command else {
            panic!("{:?}", cli.command)
        };
        assert_eq!(run(&arguments, &cli.global), exit::USAGE);
    }
}
