//! `synod sweep`: many seeds, and what they add up to.

use std::collections::BTreeSet;
use std::collections::hash_map::RandomState;
use std::hash::{BuildHasher, Hasher};
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;
use std::time::Duration;

use clap::parser::ValueSource;
use clap::{ArgMatches, Args};
use indicatif::ProgressBar;
use synod_check::trace::logged::LOG_TARGET;
use synod_check::verdict::PANIC;
use synod_core::run;
use synod_reports::junit::Part;
use synod_reports::line::ResultLine;
use synod_reports::summary::{Cost, Failure, Summary};
use synod_sweep::build;
use synod_sweep::coordinator::{self, Audience, Conduct, Outcome};
use synod_sweep::folder::{self, Folder, JUNIT, RunInfo};
use synod_sweep::known;
use synod_sweep::old;
use synod_sweep::outputs::{OutputGuard, resolve};
use synod_sweep::pool::Pool;
use synod_sweep::results::results;
use synod_sweep::roster::Roster;
use synod_sweep::seeds::{Seeds, SeedsArgument, Shard};
use synod_sweep::shelf;
use synod_sweep::shrinking::shrink_failures;

use crate::options::{Format, Global, RunOptions, WorkOptions};
use crate::profile::Profile;
use crate::scenario_warnings::warn_about_scenarios;
use crate::summary::{
    again, check_step_summary, print_summary, say_how_to_repeat, tell_github, write_junit_of,
};
use crate::terminal::{self, fail, invocation, print, quoted, say, warn};
use crate::track::TrackOptions;
use crate::{exit, units};

/// Arguments of `sweep`.
#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Examples:
  synod sweep                                          2,000 seeds of the mix
  synod sweep --seeds 0..50000 --verify-determinism 10%
  synod sweep safety/ liveness/deaf-source.toml --seeds 0..500
  synod sweep --bug accept-below-promise --max-fail 1
  synod sweep --bug promise-before-fsync --only ghost,before-durable
  synod sweep --checks client                          judged by what a client can see
  synod sweep --profile nightly --time 30m --shard auto
  synod sweep safety/ --seeds 0..20 --set longer=10    runs ten times as long
  synod sweep --profile nightly --set longer=100       a night of runs a hundred times as long
  synod sweep --resume target/synod/latest             go on after Ctrl-C

Without scenarios, seed S runs the one scenario that the mix draws for it. With scenarios, every \
seed runs in each.

Results go to target/synod/<run-id>/, and to a link `latest` beside it.")]
pub struct SweepArgs {
    /// Scenario files, folders, or names in the library [default: the mix]
    #[arg(value_name = "SCENARIO|DIR")]
    scenarios: Vec<String>,
    /// A range of seeds, or so many from a random place: A..B or random:N
    #[arg(
        long,
        env = "SYNOD_SEEDS",
        value_name = "SEEDS",
        allow_hyphen_values = true
    )]
    seeds: Option<SeedsArgument>,
    /// Hand out no new runs after this time (all seeds from 0 on, unless --seeds says which)
    #[arg(long, env = "SYNOD_TIME", value_name = "TIME", value_parser = units::duration)]
    time: Option<Duration>,
    /// This part of the runs only: K/N, the first is 1, or auto from the CI's variables
    #[arg(long, env = "SYNOD_SHARD", value_name = "K/N|auto", value_parser = ShardArgument::read)]
    shard: Option<ShardArgument>,
    /// A set of defaults for the other options
    #[arg(long, env = "SYNOD_PROFILE", value_enum, default_value_t)]
    profile: Profile,
    /// End after so many failing runs
    #[arg(
        long,
        env = "SYNOD_MAX_FAIL",
        value_name = "N",
        value_parser = units::count::<u64>(1..),
    )]
    max_fail: Option<u64>,
    /// Make this share of the runs twice and compare all that comes out [default: 1%]
    #[arg(long, env = "SYNOD_VERIFY_DETERMINISM", value_name = "P%", value_parser = units::percent)]
    verify_determinism: Option<u32>,
    /// The folder for the results [default: target/synod/<run-id>]
    #[arg(long, short, env = "SYNOD_OUT", value_name = "DIR")]
    out: Option<PathBuf>,
    /// So many folders of sweeps stay in target/synod, the latest; 0: all. None goes when --out says
    /// where the results go
    #[arg(long, env = "SYNOD_KEEP_RUNS", value_name = "N", default_value_t = 20, value_parser = units::count::<usize>(..))]
    keep_runs: usize,
    /// Millions of events for making each of the first five failures smaller, once all runs are
    /// made; 0: none [default: 20]
    #[arg(
        long,
        env = "SYNOD_SHRINK",
        value_name = "MILLIONS",
        value_parser = units::count::<u64>(..1_000_000),
    )]
    shrink: Option<u64>,
    /// Failures that are known and do not count until their day: a TOML file with a [[known]] for each,
    /// of fingerprint, reason and until, and scenarios if it is known in these alone
    #[arg(long, env = "SYNOD_KNOWN", value_name = "FILE")]
    known: Option<PathBuf>,
    #[command(flatten)]
    track: TrackOptions,
    /// Write JUnit XML here as well
    #[arg(long, env = "SYNOD_JUNIT", value_name = "FILE")]
    junit: Option<PathBuf>,
    /// The form of what goes to standard output
    #[arg(long, env = "SYNOD_FORMAT", value_enum, default_value_t)]
    format: Format,
    /// Go on with an interrupted sweep; it keeps its own scenarios, seeds and options, whatever the
    /// environment says
    #[arg(long, env = "SYNOD_RESUME", value_name = "DIR")]
    resume: Option<PathBuf>,
    #[command(flatten)]
    run: RunOptions,
    #[command(flatten)]
    work: WorkOptions,
}

#[derive(Clone, Copy, Debug)]
enum ShardArgument {
    Given(Shard),
    Auto,
}

impl ShardArgument {
    fn read(text: &str) -> Result<Self, String> {
        if text == "auto" {
            Ok(Self::Auto)
        } else {
            text.parse().map(Self::Given)
        }
    }
}

/// What a sweep that goes on has from its beginning. In the environment it is passed over.
const BEGUN_WITH: [&str; 16] = [
    "scenarios",
    "seeds",
    "shard",
    "profile",
    "out",
    "max_fail",
    "known",
    "shrink",
    "subject",
    "bug",
    "set",
    "only",
    "checks",
    "strategy",
    "verify_determinism",
    "beyond_contract",
];

/// Why these arguments cannot go on with a sweep.
#[must_use]
pub fn not_with_resume(arguments: &ArgMatches) -> Option<String> {
    arguments.value_source("resume")?;
    let is_typed = |id: &&&str| arguments.value_source(id) == Some(ValueSource::CommandLine);
    let typed = BEGUN_WITH.iter().find(is_typed)?;
    let typed = match *typed {
        "scenarios" => "scenarios".to_owned(),
        option => format!("--{}", option.replace('_', "-")),
    };
    Some(format!(
        "--resume goes on with a sweep as it was begun: leave {typed} out, or sweep anew"
    ))
}

/// Where the folders of sweeps are, unless it is said.
const RUNS: &str = "target/synod";

/// Runs the command.
#[must_use]
pub fn run(arguments: &SweepArgs, global: &Global) -> u8 {
    let begun = match &arguments.resume {
        Some(path) => resume(path),
        None => begin(arguments),
    };
    let begun = match begun {
        Ok(begun) => begun,
        Err(message) => return fail(exit::USAGE, &message),
    };
    match sweep(arguments, global, begun) {
        Ok(status) => status,
        Err(message) => fail(exit::USAGE, &message),
    }
}

/// What is to be swept, and what of it is known.
struct Begun {
    info: RunInfo,
    path: PathBuf,
    /// The places of the runs whose results are there.
    known: BTreeSet<u64>,
    cost: Cost,
    /// How long it may still hand out runs.
    time: Option<Duration>,
}

fn begin(arguments: &SweepArgs) -> Result<Begun, String> {
    let profile = arguments.profile;
    let own =
        |given: &String| old::past_latest(Path::new(RUNS), given).unwrap_or_else(|| given.clone());
    let scenarios = arguments.scenarios.iter().map(own).collect();
    let mut settings = arguments.run.settings(scenarios);
    settings.verify_ppm = arguments.verify_determinism.unwrap_or(profile.verify_ppm());
    let selection = shelf::select(&settings)?;
    warn_about_scenarios(&settings);
    let seeds = match arguments.seeds {
        Some(given) => given.resolve(entropy()),
        None if arguments.time.is_some() && profile != Profile::Nightly => Seeds {
            start: 0,
            end: u64::MAX,
        },
        None => profile.seeds(synod_sweep::seeds::days_since_epoch()),
    };
    // A small sweep looks for nondeterminism as well.
    settings.verify_seed = (settings.verify_ppm > 0).then_some(seeds.start);
    let shard = match arguments.shard {
        None => None,
        Some(ShardArgument::Given(shard)) => Some(shard),
        Some(ShardArgument::Auto) => {
            let found = Shard::detect(|name| std::env::var(name).ok())?;
            if found.is_none() {
                warn(
                    "--shard auto: no variables of a CI system or of Kubernetes are set, so this \
                     runs everything",
                );
            }
            found
        }
    };
    let mut info = RunInfo::new(
        settings,
        seeds,
        shard,
        arguments.max_fail.or(profile.max_fail()),
        selection,
    );
    info.time = arguments.time.or(profile.time());
    info.shrink = arguments.shrink.unwrap_or(profile.shrink()) * 1_000_000;
    if let Some(file) = &arguments.known {
        let (known, past) = known::read(file)?;
        let checks: Vec<_> = run::checks().chain([PANIC]).collect();
        let scenarios = known::misspelt(&known, &info.scenarios);
        for sentence in [past, scenarios, known::misspelt_checks(&known, &checks)].concat() {
            warn(&sentence);
        }
        info.known = known;
    }
    let path = arguments
        .out
        .clone()
        .unwrap_or_else(|| Path::new(RUNS).join(old::run_id()));
    Ok(Begun {
        time: info.time,
        info,
        path,
        known: BTreeSet::new(),
        cost: Cost::default(),
    })
}

fn resume(path: &Path) -> Result<Begun, String> {
    let info = folder::read_info(path)?;
    if info.build != build::identity() {
        return Err(format!(
            "{} was begun by another build ({} at {}, this is {}): its digests cannot be \
             joined with new ones; sweep anew",
            path.display(),
            info.build,
            info.commit,
            build::identity(),
        ));
    }
    shelf::check_unchanged(&info.settings)
        .map_err(|message| format!("{}: {message}", path.display()))?;
    let known = results(path, &info)?.map(|line| line.map(|(place, _)| place));
    let known: BTreeSet<u64> = known.collect::<Result<_, _>>().map_err(|message| {
        format!("{message}; delete that line, and its run is made again, or sweep anew")
    })?;
    let cost = folder::read_spent(path)?.extended_to(known.len() as u64);
    // Through the link, the results of another sweep could take this one's place meanwhile.
    let path = path
        .canonicalize()
        .map_err(|error| format!("{}: {error}", path.display()))?;
    let here = std::env::current_dir().unwrap_or_default();
    let near = path.strip_prefix(here).ok();
    let near = near.filter(|near| !near.as_os_str().is_empty());
    let path = near.map_or(path.clone(), Path::to_owned);
    let spent = Duration::try_from_secs_f64(cost.wall_seconds).unwrap_or_default();
    Ok(Begun {
        time: info.time.map(|time| time.saturating_sub(spent)),
        info,
        path,
        known,
        cost,
    })
}

/// Randomness from the system, without a dependency: the keys of a standard hasher.
fn entropy() -> u64 {
    RandomState::new().build_hasher().finish()
}

/// Checks every path that the sweep will write, so that none fails after an hour of work.
fn check_outputs(arguments: &SweepArgs, info: &RunInfo, path: &Path) -> Result<(), String> {
    let scenarios = shelf::input_files(&info.settings);
    let mut guard = OutputGuard::new(scenarios.into_iter().chain(arguments.known.clone()));
    let option = arguments.resume.as_ref().map_or("--out", |_| "--resume");
    folder::check_output(&mut guard, option, path)?;
    // The folder's own JUnit file gets the same content.
    let is_extra = |file: &&PathBuf| resolve(file) != resolve(&path.join(JUNIT));
    if let Some(file) = arguments.junit.as_ref().filter(is_extra) {
        guard.file("--junit", file)?;
    }
    arguments.track.check_output(&mut guard)?;
    check_step_summary(&mut guard)
}

fn sweep(arguments: &SweepArgs, global: &Global, begun: Begun) -> Result<u8, String> {
    let Begun {
        info,
        path,
        known,
        cost,
        time,
    } = begun;
    let time = arguments.time.or(time);
    if time == Some(Duration::ZERO) {
        return Err("the time of this sweep is over: give it more with --time 10m".to_owned());
    }
    check_outputs(arguments, &info, &path)?;
    let mut source = shelf::open(&info.settings)?;
    let mut place = arguments.work.place(source.as_mut())?;
    let before = || results(&path, &info);
    let (before, opened) = match arguments.resume {
        Some(_) => (Some(before()?), Folder::resume(&path, before()?)),
        None => (None, Folder::create(&path, &info)),
    };
    let mut folder = opened.map_err(|error| format!("{}: {error}", path.display()))?;
    if arguments.out.is_none() && arguments.resume.is_none() {
        folder::link_latest(&path);
        let runs = Path::new(RUNS);
        // What is swept may be of an old sweep.
        let keep = info.given_in(runs).map_or(arguments.keep_runs, |_| 0);
        for gone in old::prune(runs, keep) {
            tracing::info!(target: LOG_TARGET, "removed {}, an old sweep", gone.display());
        }
    }
    let again = again(&info, &path);
    let interrupted = terminal::interrupts();
    let size = Roster::of(&info).size();
    let endless = time.is_some() && info.seeds.end == u64::MAX;
    let mut audience = Watching {
        bar: terminal::progress(global, (!endless).then_some(size)),
        lines: arguments.format == Format::Jsonl,
    };
    let is_tonight = arguments.profile == Profile::Nightly && arguments.seeds.is_none();
    if is_tonight && arguments.resume.is_none() && !global.quiet {
        say(&format!("{}; its base is the day in UTC", info.title()));
    }
    tracing::info!(target: LOG_TARGET,
        "{}: {size} runs by {} workers, results in {}",
        info.title(),
        arguments.work.jobs(),
        path.display()
    );
    let conduct = Conduct {
        jobs: arguments.work.jobs(),
        time,
        hang_after: arguments.work.hang_after,
        interrupted: &interrupted,
        known,
        results: Box::new(before.into_iter().flatten()),
        known_cost: cost,
    };
    let Outcome {
        summary,
        mut broken,
        unwritten,
        repeated_otherwise,
    } = coordinator::sweep(&info, conduct, &mut place, Some(&mut folder), &mut audience);
    let written = unwritten.is_none();
    let own = written.then(|| path.join(JUNIT));
    let part = info
        .shard
        .map_or(Part::Whole, |it| Part::Shard(it.index, it.of));
    for file in own.iter().chain(&arguments.junit) {
        broken.extend(write_junit_of(file, &summary, &again, part).err());
    }
    let shrunk = if written && info.shrink > 0 && !interrupted.load(Ordering::Relaxed) {
        let failures = &summary.failures;
        if !failures.is_empty() {
            audience.bar.set_message("(making failures smaller)");
        }
        let pool = Pool {
            settings: &info.settings,
            jobs: arguments.work.jobs(),
            hang_after: arguments.work.hang_after,
            until: None,
            halt: &interrupted,
        };
        shrink_failures(&info, failures, &pool, &mut place, &folder)
    } else {
        Ok(Vec::new())
    };
    audience.bar.finish_and_clear();
    let shrunk = shrunk.unwrap_or_else(|reason| {
        broken.push(reason);
        Vec::new()
    });

    broken
        .extend(unwritten.map(|message| format!("the results there are not complete: {message}")));
    let written = written.then_some(path.as_path());
    show(&summary, &info, written, arguments.format, global);
    say_how_to_repeat(&summary.failures, &shrunk, &info, &path);
    if let Err(message) = tell_github(&summary, &info, |name| std::env::var(name).ok()) {
        broken.push(message);
    }
    for failure @ Failure { scenario, seed, .. } in &repeated_otherwise {
        let _ = fail(
            exit::NONDETERMINISTIC,
            &format!(
                "{scenario} seed {seed} came out otherwise when it was run again: nondeterminism. \
                 Where two runs part: {} replay {} --diff {seed} -vv",
                invocation(),
                again.run(failure)
            ),
        );
    }
    let drift = arguments
        .track
        .drift(&summary, &info)
        .unwrap_or_else(|message| {
            broken.push(message);
            Vec::new()
        });
    let mut statuses = vec![exit::of_summary(&summary)];
    statuses.extend(drift.iter().map(|change| fail(exit::FAILED, change)));
    statuses.extend(broken.iter().map(|reason| fail(exit::HARNESS, reason)));
    Ok(exit::worst(&statuses))
}

/// Follows a sweep at a terminal.
struct Watching {
    bar: ProgressBar,
    lines: bool,
}

impl Audience for Watching {
    fn line(&mut self, line: &ResultLine) {
        if self.lines {
            self.bar.suspend(|| print(&(line.to_json() + "\n")));
        }
        let record = &line.record;
        if record.verdict.is_failure() {
            self.bar.suspend(|| {
                tracing::info!(target: LOG_TARGET,
                    "{} seed {}: {} `{}`",
                    record.scenario,
                    record.seed,
                    record.verdict.name(),
                    record.check.as_deref().unwrap_or_default()
                );
            });
        }
    }

    fn progress(&mut self, done: u64, failed: u64) {
        self.bar.set_position(done);
        if failed > 0 {
            self.bar.set_message(format!("({failed} failed)"));
        }
    }
}

fn show(summary: &Summary, info: &RunInfo, path: Option<&Path>, format: Format, global: &Global) {
    match format {
        Format::Json => print(&summary.to_json()),
        Format::Jsonl => {}
        Format::Human => {
            print_summary(summary, &info.title(), global);
            if let Some(path) = path {
                print(&format!("  results in {}\n", path.display()));
                if summary.interrupted {
                    let (program, folder) = (invocation(), quoted(&path.to_string_lossy()));
                    print(&format!("Go on with: {program} sweep --resume {folder}\n"));
                }
            }
        }
    }
}

#[cfg(test)]
mod tests;
