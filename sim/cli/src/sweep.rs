//! `synod sweep`: runs many seeds, writes a result folder and prints a summary.

use std::collections::BTreeSet;
use std::collections::hash_map::RandomState;
use std::hash::{BuildHasher, Hasher};
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;
use std::time::Duration;

use clap::parser::ValueSource;
use clap::{ArgMatches, Args};
use indicatif::ProgressBar;
use synod_adapter::internal::CpuCosts;
use synod_check::trace::log_capture::LOG_TARGET;
use synod_check::verdict::PANIC;
use synod_core::run;
use synod_reports::aliases::{CHECKS, KEYS, run_name};
use synod_reports::line::ResultLine;
use synod_reports::summary::{Failure, ResourceUsage, Summary};
use synod_reports::table::count;
use synod_reports::tally::failure_of;
use synod_reports::verdict::{ReasonKind, Status, SweepVerdict};
use synod_reports::{command, reach};
use synod_sweep::coordinator::{self, ExecutionOptions, ProgressListener, SweepResult};
use synod_sweep::host_files::{Mismatch, StoredManifest};
use synod_sweep::job::JobReport;
use synod_sweep::outputs::{OutputFile, OutputFolder, OutputGuard, resolve};
use synod_sweep::pool::WorkerPool;
use synod_sweep::printable::printable;
use synod_sweep::result_folder::{
    self, JUNIT_FILE, RUN_INFO_FILE, ResultFolder, RunInfo, overview_file,
};
use synod_sweep::results::results;
use synod_sweep::run_index::RunIndex;
use synod_sweep::scenario_source::{SelectedScenarios, find_subject};
use synod_sweep::seeds::{Seeds, SeedsArgument, Shard};
use synod_sweep::shrink_failures::{ShrinkProgress, shrink_failures};
use synod_sweep::shrink_job::event_budget;
use synod_sweep::track_file::Comparison;
use synod_sweep::{Invocation, build, known_failures, retention};

use crate::baseline::BaselineOption;
use crate::github_actions::check_step_summary;
use crate::host_comparison::check_bundle_option;
use crate::options::{Format, GlobalOptions, RunOptions, WorkerOptions};
use crate::profile::Profile;
use crate::scenario_warnings::load_and_warn;
use crate::summary::{
    describe_entries, print_excuses, print_reproduce_commands, print_verdict, replay_commands,
};
use crate::sweep_report::SweepReport;
use crate::terminal::{
    self, CommandError, fail, own_command, print, print_stderr, shell_quote, warn,
};
use crate::track::TrackOptions;
use crate::{exit, interrupt, provenance, slow_runs, units};

/// Arguments of `sweep`.
#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Examples:
  synod sweep                                          run 2,000 seeds of the default suite
  synod sweep --seeds 0..50000 --verify-determinism 10%
  synod sweep safety/ liveness/unresponsive-catch-up-source.toml --seeds 0..500
  synod sweep --bug accept-below-promise --max-fail 1  inject a bug; stop at the first failure
  synod sweep --bug promise-before-fsync --only reference-model,before-durable
  synod sweep --checks client                          use only the black-box checks
  synod sweep --profile nightly --time 30m --shard auto
  synod sweep safety/ --seeds 0..20 --set longer=10    make each run ten times as long
  synod sweep --resume target/synod/latest             continue after Ctrl-C

With scenario arguments, every seed runs in every scenario. Without them, each seed picks one \
scenario by weight from the default suite, which is the whole library except negative/ and \
regressions/. With --exec it is short/, and with --server servers/. The library is ./scenarios if that folder exists, and otherwise built in. Built-in names work in both cases.

Results go to target/synod/<run-id>/, and target/synod/latest links to the newest folder. Failures \
with the same fingerprint (their cause, or else their symptom) are reported once, with a \
reproducer.")]
pub struct SweepArgs {
    /// Scenario files, folders, or names in the library [default: the default suite]
    #[arg(value_name = "SCENARIO|DIR")]
    scenarios: Vec<String>,
    /// The seeds: A..B (B excluded), or random:N for N consecutive seeds from a random start
    /// [default: set by --profile]
    #[arg(
        long,
        env = "SYNOD_SEEDS",
        value_name = "SEEDS",
        allow_hyphen_values = true
    )]
    seeds: Option<SeedsArgument>,
    /// Start no new runs after this time, such as 10m. Without --seeds, seeds count up from 0
    /// without limit, except in the nightly profile
    #[arg(long, env = "SYNOD_TIME", value_name = "TIME", value_parser = units::duration)]
    time: Option<Duration>,
    /// Run only shard K of N, counted from 1; `auto` reads K and N from the variables of CI, Kubernetes or Slurm
    #[arg(long, env = "SYNOD_SHARD", value_name = "K/N|auto", value_parser = ShardArgument::read)]
    shard: Option<ShardArgument>,
    /// Defaults for --seeds, --time, --max-fail, --verify-determinism and --shrink
    #[arg(long, env = "SYNOD_PROFILE", value_enum, default_value_t)]
    profile: Profile,
    /// Stop after this many failing runs
    #[arg(
        long,
        env = "SYNOD_MAX_FAIL",
        value_name = "N",
        value_parser = units::count::<u64>(1..),
    )]
    max_fail: Option<u64>,
    /// Execute this share of the runs twice, and check that the results are identical [default: 1%]
    #[arg(long, env = "SYNOD_VERIFY_DETERMINISM", value_name = "P%", value_parser = units::percent)]
    verify_determinism: Option<u32>,
    /// The folder for the results [default: target/synod/RUN_ID]
    #[arg(long, short, env = "SYNOD_OUT", value_name = "DIR")]
    out: Option<PathBuf>,
    /// Keep this many of the newest result folders in target/synod, and every folder with a failure
    /// or with a file of yours; 0 keeps all. With --out, no other folder is deleted
    #[arg(
        long,
        env = "SYNOD_KEEP_RUNS",
        value_name = "N",
        default_value_t = 20,
        value_parser = units::count::<usize>(..),
    )]
    keep_runs: usize,
    /// After the sweep, shrink each of the first five failures within this many million simulated
    /// events; 0 disables shrinking [default: 20, or 1 for a slow engine such as one under --exec,
    /// or 0.3 with --server]
    #[arg(
        long,
        env = "SYNOD_SHRINK",
        value_name = "MILLIONS",
        value_parser = units::millions(0),
    )]
    shrink: Option<u64>,
    /// A TOML file of known failures, which do not fail the sweep until they expire. Each
    /// `[[known]]` entry has `fingerprint` (one or a list), `reason`, `until` (a date) and optionally `scenarios`,
    /// and `log` or `message`
    #[arg(long, env = "SYNOD_KNOWN", value_name = "FILE")]
    known: Option<PathBuf>,
    /// With --server, save the programs and libraries of a failing sweep in its folder, for `replay --from-bundle`
    /// on another machine. Whoever gets the folder then has the server's binaries
    #[arg(long, env = "SYNOD_BUNDLE", value_parser = clap::builder::BoolishValueParser::new())]
    bundle: bool,
    #[command(flatten)]
    baseline: BaselineOption,
    /// The version of the tested program, for the issues of `triage` [default: the commit of the working directory,
    /// or the one that CI builds]
    #[arg(long, env = "SYNOD_TESTED_COMMIT", value_name = "TEXT")]
    tested_commit: Option<String>,
    #[command(flatten)]
    track: TrackOptions,
    /// Also write the JUnit XML report to this file
    #[arg(long, env = "SYNOD_JUNIT", value_name = "FILE")]
    junit: Option<PathBuf>,
    /// Also print how many runs reached each drawn knob, and each pair of situations
    #[arg(long, env = "SYNOD_COVERAGE", value_parser = clap::builder::FalseyValueParser::new())]
    coverage: bool,
    /// The output format
    #[arg(long, env = "SYNOD_FORMAT", value_enum, default_value_t)]
    format: Format,
    /// Continue the interrupted sweep in this folder, with its original scenarios, seeds and
    /// options. Environment variables do not override them
    #[arg(long, env = "SYNOD_RESUME", value_name = "DIR")]
    resume: Option<PathBuf>,
    #[command(flatten)]
    run: RunOptions,
    #[command(flatten)]
    work: WorkerOptions,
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

/// The arguments that a resumed sweep takes from its folder. With `--resume` they are an error on
/// the command line, and ignored in the environment.
const FIXED_ON_RESUME: [&str; 18] = [
    "scenarios",
    "seeds",
    "shard",
    "profile",
    "out",
    "max_fail",
    "known",
    "shrink",
    "bundle",
    "tested_commit",
    "subject",
    "bug",
    "set",
    "only",
    "checks",
    "strategy",
    "verify_determinism",
    "beyond_contract",
];

/// Returns an error message if the command line combines `--resume` with an argument that a resumed
/// sweep cannot change.
pub fn resume_conflict(arguments: &ArgMatches) -> Option<String> {
    arguments.value_source("resume")?;
    let is_typed = |id: &&&str| arguments.value_source(id) == Some(ValueSource::CommandLine);
    let typed = FIXED_ON_RESUME.iter().find(is_typed)?;
    let typed = match *typed {
        "scenarios" => "scenarios".to_owned(),
        option => format!("--{}", KEYS.shown(&option.replace('_', "-"))),
    };
    Some(format!(
        "--resume keeps the sweep's original settings: remove {typed}, or start a new sweep"
    ))
}

/// The default parent of result folders.
const RESULTS_ROOT: &str = "target/synod";

/// Runs `synod sweep` and returns the exit status.
pub(crate) fn run(
    invocation: &Invocation,
    arguments: &SweepArgs,
    global: &GlobalOptions,
) -> Result<u8, CommandError> {
    let prepared = match &arguments.resume {
        Some(path) => resume(invocation, path),
        None => begin(invocation, arguments),
    };
    sweep(invocation, arguments, global, prepared?)
}

/// A new or resumed sweep that is ready to run.
struct PreparedSweep {
    info: RunInfo,
    scenarios: SelectedScenarios,
    path: PathBuf,
    /// The indices of the runs that already have results.
    known: BTreeSet<u64>,
    cost: ResourceUsage,
    /// The time that remains for starting new runs.
    time: Option<Duration>,
}

fn begin(invocation: &Invocation, arguments: &SweepArgs) -> Result<PreparedSweep, CommandError> {
    check_bundle_option(invocation, arguments.bundle)?;
    let profile = arguments.profile;
    let resolve_latest = |given: &String| {
        retention::resolve_latest(Path::new(RESULTS_ROOT), given).unwrap_or_else(|| given.clone())
    };
    let scenarios = arguments.scenarios.iter().map(resolve_latest).collect();
    let mut settings = arguments.run.settings(scenarios);
    settings.verify_ppm = arguments.verify_determinism.unwrap_or(profile.verify_ppm());
    let scenarios = load_and_warn(&settings)?;
    let trial_warnings = crate::server_trial::check(invocation, &settings)?;
    let seeds = match arguments.seeds {
        Some(given) => given.resolve(entropy()),
        None if arguments.time.is_some() && profile != Profile::Nightly => Seeds {
            start: 0,
            end: u64::MAX,
        },
        None => profile.seeds(synod_sweep::seeds::days_since_epoch()),
    };
    // Always verify the first seed, so that even a small sweep checks determinism.
    settings.verify_seed = (settings.verify_ppm > 0).then_some(seeds.start);
    let shard = match arguments.shard {
        None => None,
        Some(ShardArgument::Given(shard)) => Some(shard),
        Some(ShardArgument::Auto) => {
            let found = Shard::detect(|name| std::env::var(name).ok())?;
            if found.is_none() {
                warn(
                    "--shard auto found no shard variables of CI, Kubernetes or Slurm, so all runs are \
                     executed",
                );
            }
            found
        }
    };
    let mut info = RunInfo::new(settings, seeds, scenarios.selection());
    info.shard = shard;
    info.bundle = arguments.bundle;
    let variable = |name: &str| std::env::var(name).ok().filter(|it| !it.is_empty());
    let detected = || command::installed().and_then(|_| provenance::tested_commit(variable));
    info.origin.tested_commit = arguments
        .tested_commit
        .clone()
        .filter(|it| !it.is_empty())
        .or_else(detected);
    info.origin.ci_run = provenance::ci_run(variable);
    info.max_fail = arguments.max_fail.or(profile.max_fail());
    info.time = arguments.time.or(profile.time());
    let subject = find_subject(info.settings.subject.as_deref())?;
    info.shrink = event_budget(arguments.shrink, profile.shrink(), subject);
    let known = arguments.known.as_deref().map(known_failures::read);
    let (known, expired) = known
        .transpose()
        .map_err(CommandError::usage)?
        .unwrap_or_default();
    info.warnings = [trial_warnings, expired].concat();
    let checks: Vec<_> = run::checks().chain([PANIC]).collect();
    let misspelt = [
        known_failures::misspelt_scenarios(&known, &info.scenarios),
        known_failures::misspelt_checks(&known, &checks),
    ];
    misspelt.iter().flatten().for_each(|warning| warn(warning));
    info.known = known;
    let path = arguments
        .out
        .clone()
        .unwrap_or_else(|| Path::new(RESULTS_ROOT).join(retention::run_id()));
    Ok(PreparedSweep {
        time: info.time,
        info,
        scenarios,
        path,
        known: BTreeSet::new(),
        cost: ResourceUsage::default(),
    })
}

/// Explains why the sweep in `path` has another [`build::identity`], which also covers the engine.
fn why_not_resumable(invocation: &Invocation, path: &Path, info: &RunInfo) -> String {
    let is_same_synod = info.version == build::VERSION && info.commit == build::info().commit;
    let program = info
        .origin
        .program
        .clone()
        .or_else(|| terminal::program_of_sweep(path));
    if is_same_synod && program.as_deref() != command::installed() {
        return format!(
            "this command does not select the engine that it tested; run `{} sweep --resume {}`",
            program.as_deref().unwrap_or(command::BUILT_IN),
            shell_quote(&path.to_string_lossy())
        );
    }
    match invocation.runner().filter(|_| is_same_synod) {
        Some(runner) => format!(
            "the engine of {} has changed since the sweep began (its files or its binary), or else the CPU or \
             Synod's sources have; restore them, or start a new sweep",
            runner.option()
        ),
        None => format!(
            "it was started by build {} (commit {}), and this is build {}; digests are not comparable \
             across builds, so start a new sweep",
            info.build,
            info.commit,
            build::identity()
        ),
    }
}

fn resume(invocation: &Invocation, path: &Path) -> Result<PreparedSweep, CommandError> {
    let mut info = result_folder::read_info(path)?;
    if let (Some(stored), Some(runner)) = (StoredManifest::read(path)?, invocation.runner()) {
        let found = Mismatch::of(&stored.differences(&*runner));
        if let Some(names) = found.of_server {
            return Err(CommandError::usage(format!(
                "cannot resume {}: the server has changed since the sweep began; restore these, or start a new sweep: {names}",
                path.display()
            )));
        }
        let describe =
            |names| format!("the sweep was resumed with different system files: {names}");
        info.warnings.extend(found.of_system.map(describe));
    }
    if info.build != build::identity() {
        let reason = why_not_resumable(invocation, path, &info);
        return Err(CommandError::usage(format!(
            "cannot resume {}: {reason}",
            path.display()
        )));
    }
    let scenarios = SelectedScenarios::load(&info.settings)
        .and_then(|it| it.check_unchanged(&info.settings.hashes).map(|()| it))
        .map_err(|message| format!("{}: {message}", path.display()))?;
    let known = results(path, &info)?.map(|line| line.map(|(index, _)| index));
    let known: BTreeSet<u64> = known.collect::<Result<_, _>>().map_err(|message| {
        format!("{message}; delete that line to repeat its run, or start a new sweep")
    })?;
    let cost = result_folder::read_spent(path)?.extrapolated_to(known.len() as u64);
    // Resolve the `latest` link now, because another sweep may redirect it meanwhile.
    let path = path
        .canonicalize()
        .map_err(|error| format!("{}: {error}", path.display()))?;
    let here = std::env::current_dir().unwrap_or_default();
    let relative = path.strip_prefix(here).ok();
    let relative = relative.filter(|relative| !relative.as_os_str().is_empty());
    let path = relative.map_or(path.clone(), Path::to_owned);
    let spent = Duration::try_from_secs_f64(cost.wall_seconds).unwrap_or_default();
    Ok(PreparedSweep {
        time: info.time.map(|time| time.saturating_sub(spent)),
        info,
        scenarios,
        path,
        known,
        cost,
    })
}

/// Returns a random number from the operating system. `RandomState` provides one without a new
/// dependency.
fn entropy() -> u64 {
    RandomState::new().build_hasher().finish()
}

/// The outputs of a sweep.
struct Outputs {
    folder: OutputFolder,
    junit: Option<OutputFile>,
    track: Option<OutputFile>,
    step_summary: Option<OutputFile>,
}

/// Checks every path that the sweep will write, so that none fails after an hour of work.
fn check_outputs(
    invocation: &Invocation,
    arguments: &SweepArgs,
    scenarios: &SelectedScenarios,
    path: &Path,
) -> Result<Outputs, CommandError> {
    let resumed = arguments.resume.as_ref().map(|it| it.join(RUN_INFO_FILE));
    let inputs = scenarios.input_files().into_iter().chain(resumed);
    let mut guard = OutputGuard::new(
        invocation,
        inputs
            .chain(arguments.known.clone())
            .chain(arguments.baseline.input_files()),
    );
    // The folder's own JUnit file gets the same content.
    let is_extra = |file: &&PathBuf| resolve(file) != resolve(&path.join(JUNIT_FILE));
    let junit = arguments.junit.as_ref().filter(is_extra);
    Ok(Outputs {
        folder: match arguments.resume {
            Some(_) => result_folder::check_resumed(&mut guard, path)?,
            None => result_folder::check_output(&mut guard, "--out", path)?,
        },
        junit: junit.map(|it| guard.file("--junit", it)).transpose()?,
        track: arguments.track.check_output(&mut guard)?,
        step_summary: check_step_summary(&mut guard)?,
    })
}

fn sweep(
    invocation: &Invocation,
    arguments: &SweepArgs,
    global: &GlobalOptions,
    prepared: PreparedSweep,
) -> Result<u8, CommandError> {
    let PreparedSweep {
        info,
        scenarios,
        path,
        known,
        cost,
        time,
    } = prepared;
    let time = arguments.time.or(time);
    if time == Some(Duration::ZERO) {
        return Err(CommandError::usage(
            "this sweep has used up its time limit: extend it, such as with --time 10m",
        ));
    }
    let baseline = arguments.baseline.read(&info)?;
    let outputs = check_outputs(invocation, arguments, &scenarios, &path)?;
    let mut source = scenarios.into_source(&info.settings)?;
    let mut place = arguments.work.executor(source.as_mut())?;
    let before = || results(&path, &info);
    let (before, opened) = match arguments.resume {
        Some(_) => (
            Some(before()?),
            ResultFolder::resume(outputs.folder, before()?),
        ),
        None => (None, ResultFolder::create(outputs.folder, &info)),
    };
    let mut folder = opened.map_err(CommandError::unwritten(&path))?;
    if arguments.out.is_none() && arguments.resume.is_none() {
        retention::register(folder.output()).map_err(CommandError::unwritten(&path))?;
        for removed in retention::prune(Path::new(RESULTS_ROOT), arguments.keep_runs) {
            let removed = removed.display();
            tracing::info!(target: LOG_TARGET, "removed {removed}, the results of an old sweep");
        }
    }
    let again = replay_commands(&info, &path);
    let interrupted = terminal::interrupt_flag();
    // Workers can be killed, and then the reports are worth waiting for.
    let allow_exit = || match arguments.work.in_process {
        true => interrupt::allow_exit(&format!("The results so far are in {}", path.display())),
        false => interrupt::forbid_exit(),
    };
    allow_exit();
    let size = RunIndex::of(&info).size();
    let endless = time.is_some() && info.seeds.end == u64::MAX;
    let mut audience = TerminalProgress {
        bar: terminal::progress(global, (!endless).then_some(size)),
        lines: arguments.format == Format::Jsonl,
        global,
        info: &info,
        reported: BTreeSet::new(),
    };
    let has_dated_seeds = arguments.profile == Profile::Nightly && arguments.seeds.is_none();
    if has_dated_seeds && arguments.resume.is_none() && !global.quiet {
        print_stderr(&format!(
            "{}; the seed range is derived from today's date in UTC",
            info.title()
        ));
    }
    tracing::info!(target: LOG_TARGET,
            "{}: {size} runs on {} workers, results in {}",
    info.title(),
            arguments.work.jobs(),
            path.display()
        );
    let conduct = ExecutionOptions {
        jobs: arguments.work.jobs(),
        time,
        hang_after: arguments.work.hang_after,
        interrupted: &interrupted,
        known,
        results: Box::new(before.into_iter().flatten()),
        known_cost: cost,
    };
    // The trial is no part of the sweep.
    slow_runs::take_cpu_costs(invocation);
    let SweepResult {
        mut summary,
        broken,
        unwritten,
        repeated_otherwise,
        unrecorded,
    } = coordinator::sweep(&info, conduct, &mut place, &mut folder, &mut audience);
    interrupt::forbid_exit();
    summary.baseline = baseline.map(|it| it.compare(&summary));
    let costs = slow_runs::take_cpu_costs(invocation);
    let written = unwritten.is_none();
    let mut verdict = SweepVerdict::of(&summary);
    verdict.warn(info.warnings.clone());
    verdict.warn(unrecorded);
    let unwritten = unwritten.map(|message| format!("the result folder is incomplete: {message}"));
    for error in broken.into_iter().chain(unwritten) {
        verdict.add(ReasonKind::HarnessError, error);
    }
    match arguments
        .track
        .compare(outputs.track.as_ref(), &summary, &info)
    {
        Ok(Comparison::NewBaseline(why)) => verdict.warn([why]),
        Ok(Comparison::Changes(changes)) => changes
            .iter()
            .for_each(|it| verdict.add(ReasonKind::CostDrift, it)),
        Err(error) => verdict.add(ReasonKind::HarnessError, error.message),
    }
    let mut report = SweepReport::new(folder.output(), &info, &summary, verdict);
    (report.junit, report.step_summary) = (outputs.junit, outputs.step_summary);
    let shrunk = if written && info.shrink > 0 && !interrupted.load(Ordering::Relaxed) {
        // Shrinking can take minutes, during which a CI job may be killed.
        report.write_files();
        allow_exit();
        let mut on_progress = |progress: ShrinkProgress<'_>| {
            let line = match progress {
                ShrinkProgress::Started(failures) => {
                    format!("shrinking {}", count(failures as u64, "failure"))
                }
                ShrinkProgress::Finished(failure, Ok(shrunk)) => {
                    format!(
                        "shrank {} to {}",
                        failure.fingerprint,
                        describe_entries(&shrunk.file)
                    )
                }
                _ => return,
            };
            terminal::progress_line(global, &line);
            audience.bar.set_message(format!("({line})"));
        };
        let pool = WorkerPool {
            settings: &info.settings,
            jobs: arguments.work.jobs(),
            hang_after: arguments.work.hang_after,
            until: None,
            halt: &interrupted,
        };
        shrink_failures(
            &info,
            &summary.failures,
            &pool,
            &mut place,
            &folder,
            &mut on_progress,
        )
        .inspect(|_| {
            if let Err(error) = folder.save_host_files(&info, false) {
                report.verdict.add(
                    ReasonKind::HarnessError,
                    format!("{}: {error}", path.display()),
                );
            }
        })
    } else {
        Ok(Vec::new())
    };
    interrupt::forbid_exit();
    audience.bar.finish_and_clear();
    let shrunk = shrunk.unwrap_or_else(|reason| {
        report
            .verdict
            .add(ReasonKind::HarnessError, reason.to_string());
        Vec::new()
    });
    let had_to_shrink = info.shrink > 0 && summary.failures.iter().any(|it| !info.is_known(it));
    if had_to_shrink && !summary.interrupted && interrupted.load(Ordering::Relaxed) {
        report.verdict.add(
            ReasonKind::InterruptedShrinking,
            "shrinking was interrupted",
        );
    }

    let written = written.then_some(path.as_path());
    let status = report.publish(|verdict| {
        match (
            arguments.coverage.then(|| reach::tables(&summary)),
            arguments.format == Format::default(),
        ) {
            (Some(tables), true) => print(&format!("{tables}\n")),
            (Some(tables), false) => terminal::progress_line(global, &tables),
            (None, _) => {}
        }
        show(
            (&summary, &costs),
            verdict,
            &info,
            written,
            arguments.format,
            global,
        );
        print_reproduce_commands(&summary, &shrunk, &info, &path);
    });
    for failure @ Failure { scenario, seed, .. } in &repeated_otherwise {
        let _ = fail(
            exit::NONDETERMINISTIC,
            &format!(
                "nondeterminism: {} gave a different result when it was \
                 re-run. To find where two runs diverge: {} replay {} --diff {seed} -vv",
                run_name(scenario, *seed),
                own_command(),
                again.run(failure)
            ),
        );
    }
    Ok(status)
}

/// Shows the progress of a sweep on the terminal.
struct TerminalProgress<'a> {
    global: &'a GlobalOptions,
    info: &'a RunInfo,
    /// The fingerprints that were printed.
    reported: BTreeSet<String>,
    bar: ProgressBar,
    /// Whether to print each result as a line of JSON.
    lines: bool,
}

impl ProgressListener for TerminalProgress<'_> {
    fn line(&mut self, line: &ResultLine) {
        if self.lines {
            self.bar.suspend(|| print(&(line.to_json() + "\n")));
        }
        let record = &line.record;
        if record.verdict.is_failure() {
            let failure = failure_of(record);
            if !self.info.is_known(&failure) && self.reported.insert(failure.fingerprint.clone()) {
                let (run, message) = (run_name(&record.scenario, record.seed), &failure.message);
                let line = format!(
                    "found {} in {run}: {}",
                    failure.fingerprint,
                    crate::failure_summary::shortened(message.lines().next().unwrap_or_default())
                );
                terminal::progress_line(self.global, &line);
                self.bar.println(printable(&line));
            }
            self.bar.suspend(|| {
                tracing::info!(target: LOG_TARGET,
                    "{}: {} `{}`",
                    run_name(&record.scenario, record.seed),
                    record.verdict.name(),
                    CHECKS.shown(record.check.as_deref().unwrap_or_default())
                );
            });
        }
    }

    fn summary_of(&self, report: &JobReport) -> String {
        crate::failure_summary::stored_summary(report)
    }

    fn progress(&mut self, done: u64, failed: u64) {
        self.bar.set_position(done);
        if failed > 0 {
            self.bar.set_message(format!("({failed} failed)"));
        }
    }
}

fn show(
    (summary, costs): (&Summary, &CpuCosts),
    verdict: &SweepVerdict,
    info: &RunInfo,
    path: Option<&Path>,
    format: Format,
    global: &GlobalOptions,
) {
    match format {
        Format::Json => print(&summary.to_json(verdict)),
        Format::Jsonl => {}
        Format::Human => {
            let title = info.title();
            print_verdict(summary, verdict, &title, global);
            print(&slow_runs::describe(costs));
            if let Some(path) = path {
                print_excuses(summary, info, path, global);
                print(&format!("  results in {}\n", path.display()));
                print(&format!("  overview: {}\n", overview_file(path).display()));
                if verdict.reasons().iter().any(|it| {
                    it.kind.status() == Status::Interrupted || it.kind == ReasonKind::UnrunScenarios
                }) {
                    let (program, folder) = (own_command(), shell_quote(&path.to_string_lossy()));
                    let time = if summary.interrupted || verdict.status() == Status::Failed {
                        ""
                    } else {
                        " --time 10m"
                    };
                    print(&format!(
                        "Resume with: {program} sweep --resume {folder}{time}\n"
                    ));
                }
            }
        }
    }
}

#[cfg(test)]
mod tests;
