//! `synod diff`: the same runs over two subjects or two builds, and where clients would see another
//! thing.

use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;

use clap::Args;
use synod_check::trace::tale::{Depth, Line};
use synod_reports::difference::Difference;
use synod_reports::record::{RunRecord, Verdict};
use synod_sweep::bug_card::{bugs, unknown};
use synod_sweep::folder;
use synod_sweep::pool::Place;
use synod_sweep::results::results;
use synod_sweep::seeds::SeedsArgument;
use synod_sweep::settings::{Judges, Keep, Settings, Target};
use synod_sweep::shelf;
use synod_sweep::trials::Trials;

use crate::exit;
use crate::look;
use crate::options::{Format, Global, RunOptions, WorkOptions, document};
use crate::replay::replayed;
use crate::scenario_warnings::warn_about_scenarios;
use crate::terminal::{self, Failed, fail, invocation, print, say};
use crate::which::{Which, options_of};

/// Arguments of `diff`.
#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Examples:
  synod diff synod abd --seeds 0..200
  synod diff synod synod+dedup-in-leader-memory safety/weather-3 --seeds 0..100
  synod diff target/synod/before target/synod/after      two builds: the folders of their sweeps

Clients see another thing when a run ends otherwise, or when any of them asks or hears another thing \
in its own order, whatever the time. Subjects are judged by what clients see alone, and folders as \
they were swept (--checks client). Exit status 1 when clients see another thing in some run.")]
pub struct DiffArgs {
    /// A subject, a subject with a planted bug as SUBJECT+BUG, or the folder of a sweep
    a: String,
    /// What it is compared with
    b: String,
    /// Scenarios, folders of them or files [default: the mix]
    scenarios: Vec<String>,
    /// A range of seeds: A..B [default: 0..500]
    #[arg(
        long,
        env = "SYNOD_SEEDS",
        value_name = "SEEDS",
        allow_hyphen_values = true
    )]
    seeds: Option<SeedsArgument>,
    /// Override a value of the scenarios, like network.loss=5%
    #[arg(
        long,
        env = "SYNOD_SET",
        value_name = "KEY=VALUE",
        value_delimiter = ';'
    )]
    set: Vec<String>,
    /// The form of what goes to standard output
    #[arg(long, env = "SYNOD_FORMAT", value_enum, default_value_t)]
    format: Format,
    #[command(flatten)]
    work: WorkOptions,
}

/// So many seeds, unless it is said.
const SEEDS: u64 = 500;

/// What is compared.
enum Side {
    /// Runs that were made before.
    Folder(PathBuf),
    /// Runs that are to be made.
    Subject(RunOptions),
}

impl Side {
    fn of(text: &str, set: &[String]) -> Result<Self, String> {
        let path = Path::new(text);
        if path.is_dir() {
            return Ok(Self::Folder(path.to_owned()));
        }
        let (subject, bug) = match text.split_once('+') {
            Some((subject, bug)) => (subject, Some(bug)),
            None => (text, None),
        };
        shelf::check_subject(subject)
            .map_err(|message| format!("{message}, and no folder `{text}`"))?;
        if let Some(bug) = bug
            && !bugs(subject).iter().any(|card| card.name == bug)
        {
            return Err(unknown(subject, bug));
        }
        Ok(Self::Subject(RunOptions {
            subject: Some(subject.to_owned()),
            bug: bug.map(str::to_owned),
            // A check of what is inside would end a run before its clients see anything.
            checks: Some(Judges::Client),
            set: set.to_vec(),
            ..RunOptions::default()
        }))
    }
}

/// Runs the command.
#[must_use]
pub fn run(arguments: &DiffArgs, global: &Global) -> u8 {
    let halt = terminal::interrupts();
    let runs = match runs(arguments, global) {
        Ok(runs) => runs,
        Err(failed) => return failed.told(),
    };
    if halt.load(Ordering::Relaxed) {
        return exit::INTERRUPTED;
    }
    let names = [&arguments.a[..], &arguments.b[..]];
    let difference = Difference::of(names, [&runs[0], &runs[1]]);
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
                match parting(arguments, &worst.scenario, worst.seed) {
                    Ok(text) => print(&text),
                    Err(failed) => statuses.push(failed.told()),
                }
            }
        }
        format @ (Format::Json | Format::Jsonl) => print(&document(&difference, format)),
    }
    exit::worst(&statuses)
}

/// The runs of both sides.
fn runs(arguments: &DiffArgs, global: &Global) -> Result<[Vec<RunRecord>; 2], Failed> {
    let (a, b) = (
        Side::of(&arguments.a, &arguments.set)?,
        Side::of(&arguments.b, &arguments.set)?,
    );
    let is_given = !arguments.scenarios.is_empty() || arguments.seeds.is_some();
    match (&a, &b) {
        (Side::Folder(a), Side::Folder(b)) if is_given => Err(format!(
            "{} and {} are runs that were made: leave scenarios and --seeds out",
            a.display(),
            b.display()
        )
        .into()),
        (Side::Folder(a), Side::Folder(b)) => Ok([read(a)?, read(b)?]),
        (Side::Folder(a), Side::Subject(b)) => {
            let before = read(a)?;
            let after = made_again(arguments, global, b, &before)?;
            Ok([before, after])
        }
        (Side::Subject(a), Side::Folder(b)) => {
            let before = read(b)?;
            let after = made_again(arguments, global, a, &before)?;
            Ok([after, before])
        }
        (Side::Subject(a), Side::Subject(b)) => {
            let before = made(arguments, global, a)?;
            let after = made_again(arguments, global, b, &before)?;
            Ok([before, after])
        }
    }
}

fn read(path: &Path) -> Result<Vec<RunRecord>, String> {
    let info = folder::read_info(path)?;
    let records = results(path, &info)?.map(|line| line.map(|(_, line)| line.record));
    let records: Vec<RunRecord> = records.collect::<Result<_, _>>()?;
    // Of a run that was lost nothing is known but that.
    let is_lost = |record: &&RunRecord| record.verdict == Verdict::Lost;
    if records
        .iter()
        .any(|record| record.service.is_none() && !is_lost(&record))
    {
        return Err(format!(
            "{}: the build that made it did not keep what clients saw; sweep anew",
            path.display()
        ));
    }
    Ok(records)
}

/// The runs that were asked for.
fn made(
    arguments: &DiffArgs,
    global: &Global,
    options: &RunOptions,
) -> Result<Vec<RunRecord>, Failed> {
    let settings = options.settings(arguments.scenarios.clone());
    let seeds = match arguments.seeds {
        Some(seeds) => seeds.resolve(0),
        None => synod_sweep::seeds::Seeds {
            start: 0,
            end: SEEDS,
        },
    };
    // Whatever is wrong with a scenario is told before a worker fails of it.
    let selection = shelf::select(&settings)?;
    warn_about_scenarios(&settings);
    let names = if arguments.scenarios.is_empty() {
        Vec::new()
    } else {
        selection.of_any_seed()?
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
    make(arguments, global, &settings, &targets)
}

/// The same runs as those, as far as the subject can make them.
fn made_again(
    arguments: &DiffArgs,
    global: &Global,
    options: &RunOptions,
    others: &[RunRecord],
) -> Result<Vec<RunRecord>, Failed> {
    let able = shelf::select(&options.settings(arguments.scenarios.clone()))?.names;
    let able: BTreeSet<&str> = able.iter().map(String::as_str).collect();
    let both = || {
        others
            .iter()
            .filter(|record| able.contains(&record.scenario[..]))
    };
    // A file is found by its path, and named in its runs.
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
    make(arguments, global, &settings, &targets)
}

fn make(
    arguments: &DiffArgs,
    global: &Global,
    settings: &Settings,
    targets: &[Target],
) -> Result<Vec<RunRecord>, Failed> {
    let mut records = Vec::with_capacity(targets.len());
    if targets.is_empty() {
        return Ok(records);
    }
    let halt = terminal::interrupts();
    let bar = terminal::progress(global, Some(targets.len() as u64));
    let mut place = |settings: &Settings| -> Result<Place<'static>, String> {
        // In this process the source lives as long as the command.
        let source = shelf::open(settings)?;
        arguments.work.place(Box::leak(source))
    };
    let mut trials = Trials {
        jobs: arguments.work.jobs(),
        hang_after: arguments.work.hang_after,
        halt: &halt,
        known: &[],
        place: &mut place,
    };
    let done = trials.make(settings, targets.iter().cloned(), &mut |_, line, _| {
        records.push(line.record);
        bar.set_position(records.len() as u64);
        ControlFlow::Continue(())
    });
    bar.finish_and_clear();
    done?;
    Ok(records)
}

/// Where clients begin to see another thing in this run.
fn parting(arguments: &DiffArgs, scenario: &str, seed: u64) -> Result<String, Failed> {
    let given = Settings {
        scenarios: arguments.scenarios.clone(),
        ..Settings::default()
    };
    let which = Which {
        target: given.named(scenario),
        seed: Some(seed),
    };
    let mut sides = Vec::new();
    for name in [&arguments.a, &arguments.b] {
        match Side::of(name, &arguments.set)? {
            Side::Folder(path) => {
                say(&format!(
                    "To see where they part, run `{} replay {}{} -v` with each build",
                    invocation(),
                    which.named(&RunOptions::default()),
                    options_of(&folder::read_info(&path)?.settings)
                ));
                return Ok(String::new());
            }
            Side::Subject(options) => {
                let run = replayed(&which, &options, &arguments.work, Keep::Story)?;
                sides.push((run.named, run.report.tale));
            }
        }
    }
    let is_of_client = |line: &Line| {
        let first = line.about.nodes.first();
        line.depth == Depth::Story && first.is_some_and(|name| name.starts_with('c'))
    };
    let [(one, tale), (two, other)] = &sides[..] else {
        return Ok(String::new());
    };
    // When it happens counts for nothing.
    let same = |one: &Line, other: &Line| one.text == other.text;
    let parting = look::parting((one, tale), (two, other), is_of_client, same);
    Ok(format!(
        "\nWhat clients see in {scenario} seed {seed}:{parting}"
    ))
}

#[cfg(test)]
mod tests {
    use clap::Parser as _;

    use super::*;
    use crate::{Cli, Command};
    use synod_scenario::load::name_of;

    #[test]
    fn where_sides_part_is_shown_of_a_file_too() {
        let place = tempfile::tempdir().expect("a folder");
        let file = place.path().join("x.toml");
        let text = "format = 1\ntitle = \"x\"\nwhy = \"y\"\n[workload]\noperations = 5\n";
        std::fs::write(&file, text).expect("writes");
        let given = file.display().to_string();
        let words = ["synod", "diff", "synod", "abd", &given, "--in-process"];
        let command = Cli::try_parse_from(words).expect("they are right").command;
        let Command::Diff(arguments) = command else {
            panic!("{command:?}")
        };
        let name = name_of(&file);
        let text = parting(&arguments, &name, 0).expect("both run it");
        let heading = format!("What clients see in {name} seed 0:");
        assert!(text.contains(&heading), "{text}");
    }

    #[test]
    fn a_reproducer_has_a_seed_of_its_own() {
        let repro = concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/../tests/reproducers/accept-below-promise.toml"
        );
        let words = "synod -q diff synod synod --in-process --seeds 0..1";
        let cli = Cli::try_parse_from(words.split(' ').chain([repro])).expect("they are right");
        let Command::Diff(arguments) = cli.command else {
            panic!("{:?}", cli.command)
        };
        assert_eq!(run(&arguments, &cli.global), exit::USAGE);
    }
}
