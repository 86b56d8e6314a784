//! `synod crash-points`: injects a crash at every send and disk operation of a short run.

use std::path::{Path, PathBuf};

use clap::Args;
use serde_json::{Value, json};
use synod_core::run::RunSpec;
use synod_core::run::crash_points::{
    ALL_SUBSETS_UP_TO, CrashFailure, CrashSearchLimits, CrashSearchReport, WindowCoverage,
    crash_points,
};
use synod_core::run::final_verdict::required_failure;
use synod_core::world::io_windows::IoWindow;
use synod_reports::aliases::CHECKS;
use synod_reports::table::{self, count, grouped};
use synod_scenario::choices::crash_point::CrashKind;
use synod_sweep::host_files::{HostFileRecorder, MANIFEST_FILE};
use synod_sweep::job::{repro_metadata, run_spec};
use synod_sweep::outputs::{OutputFolder, OutputGuard};
use synod_sweep::result_folder::REPRO_FILE;
use synod_sweep::settings::{Settings, Target};
use synod_sweep::source::PlanSource;
use synod_sweep::{Invocation, scenario_source};

use crate::options::{Format, GlobalOptions, RunOptions, json_document};
use crate::scenario_warnings::load_and_warn;
use crate::terminal::{
    self, CommandError, fail, own_command, print, print_stderr, reproducer_arguments,
};
use crate::{exit, units};

/// The default scenario.
const DEFAULT_SCENARIO: &str = "storage/crash-points";

/// The default of `--out`.
const DEFAULT_OUT: &str = "target/synod/crash-points";

/// Arguments of `crash-points`.
#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Examples:
  synod crash-points
  synod crash-points --bug accepted-before-fsync --max-fail 1
  synod crash-points --bug fsync-retry-trusted --checks client --max-fail 1
  synod crash-points storage/crash-points --subject abd --limit 20000
  synod crash-points smoke/healthy-3 --seed 7 --limit 500 --format json

A crash point follows each send, each submitted disk operation and each completed disk change. At \
every point, the run is forked once for each kind of crash, and each fork runs to its end under \
the usual checks. With up to four unsynced changes, every subset survives in some fork. With more, \
the subsets are none, all, each alone, and all but each. Every distinct failure gets a reproducer \
for `synod replay`. The scenario must not be one that expects a failure.

The table has a row per window: a disk operation in progress, or the gap between two operations, \
on one class of files. Its columns count how often the window occurred, and the crashes injected \
into it:
  kill         the replica's process is killed
  power-loss   the replica loses power
  outage       all replicas lose power, and the others lose their unsynced data
  outage-kept  all replicas lose power, and the others keep their unsynced data
  io-error     the replica's next disk operation fails

Exit status: 1 if a fork failed, 3 if --limit was reached or a fork was inconclusive, 4 if no \
crash was injected or a check in --only had nothing to check.")]
pub struct CrashPointsArgs {
    /// A scenario file or name. With --server, the default stands for servers/crash-points
    #[arg(value_name = "SCENARIO", default_value = DEFAULT_SCENARIO)]
    scenario: String,
    /// The seed to run the scenario with
    #[arg(
        long,
        env = "SYNOD_SEED",
        value_name = "S",
        default_value_t = 0,
        value_parser = units::count::<u64>(..),
    )]
    seed: u64,
    /// The maximum number of forks
    // The default must cover the built-in scenarios, which `xtask ci --full` searches.
    #[arg(
        long,
        env = "SYNOD_LIMIT",
        value_name = "N",
        default_value_t = 250_000,
        value_parser = units::count::<u64>(1..),
    )]
    limit: u64,
    /// Stop after this many distinct failures
    #[arg(
        long,
        env = "SYNOD_MAX_FAIL",
        value_name = "N",
        default_value_t = 20,
        value_parser = units::count::<u64>(1..),
    )]
    max_fail: u64,
    /// The folder for reproducers
    #[arg(
        long,
        short,
        env = "SYNOD_OUT",
        value_name = "DIR",
        default_value = DEFAULT_OUT
    )]
    out: PathBuf,
    /// The output format
    #[arg(long, env = "SYNOD_FORMAT", value_enum, default_value_t)]
    format: Format,
    #[command(flatten)]
    run: RunOptions,
}

/// Runs `synod crash-points` and returns the exit status.
pub(crate) fn run(
    invocation: &Invocation,
    arguments: &CrashPointsArgs,
    global: &GlobalOptions,
) -> Result<u8, CommandError> {
    let scenario = match &*arguments.scenario {
        DEFAULT_SCENARIO if invocation.platform().uses_server_suite => {
            synod_scenario::SERVER_CRASH_POINTS
        }
        named => named,
    };
    let settings = arguments.run.settings(vec![scenario.to_owned()]);
    if settings.strategy.is_some() {
        let message = "--strategy has no effect here, because crash points are enumerated and not \
                       drawn at random: remove it, or unset SYNOD_STRATEGY";
        return Err(CommandError::usage(message));
    }
    let (source, spec) = planned(invocation, &settings, arguments)?;
    check_output(invocation, &settings, &arguments.out)?;

    let bounds = CrashSearchLimits {
        forks: arguments.limit,
        failures: arguments.max_fail,
    };
    let began = invocation.cpu_time_of_runs();
    let bar = terminal::progress(global, None);
    let survey = crash_points(&spec, bounds, &mut |survey| bar.set_position(survey.forks));
    bar.finish_and_clear();
    let spent = invocation
        .cpu_time_of_runs()
        .zip(began)
        .map(|(now, then)| now.saturating_sub(then).as_secs_f64());
    let seconds = spent.unwrap_or_default();
    match arguments.format {
        Format::Human => print(&text(&survey, seconds)),
        format @ (Format::Json | Format::Jsonl) => {
            print(&json_document(&to_json(&survey, seconds), format));
        }
    }
    for found in &survey.found {
        print_stderr(&write_reproducer(source.as_ref(), &spec, found, arguments)?);
    }
    if let Some(crash_point) = survey.nondeterministic.first() {
        let message = format!(
            "nondeterminism: the fork with a crash at {crash_point} ended differently when it was \
             replayed from the start"
        );
        return Ok(fail(exit::NONDETERMINISTIC, &message));
    }
    let vacuous = spec
        .check_filter
        .vacuous(|name| survey.compared.contains(name));
    Ok(if !survey.found.is_empty() {
        exit::FAILED
    } else if survey.forks == 0 {
        fail(exit::VACUOUS, "no crash was injected")
    } else if !vacuous.is_empty() {
        let names = CHECKS.list(vacuous).replace(", ", "`, `");
        let message = format!("`{names}` had nothing to check in any fork: choose another check");
        fail(exit::VACUOUS, &message)
    } else if survey.left_out > 0 {
        let message = format!(
            "at least {} crashes were skipped: raise --limit",
            grouped(survey.left_out)
        );
        fail(exit::INCONCLUSIVE, &message)
    } else if survey.undecided > 0 {
        fail(exit::INCONCLUSIVE, "some forks were inconclusive")
    } else {
        exit::PASSED
    })
}

/// Checks that `out` is writable, and that its existing reproducers may be overwritten.
fn check_output(
    invocation: &Invocation,
    settings: &Settings,
    out: &Path,
) -> Result<(), CommandError> {
    // A run that passes writes nothing, so it works in a read-only folder unless `--out` is given.
    if out == Path::new(DEFAULT_OUT) && !out.exists() {
        return Ok(());
    }
    let mut guard = OutputGuard::new(invocation, scenario_source::input_files(settings));
    guard.failure_folders("--out", out, &[REPRO_FILE, MANIFEST_FILE])?;
    Ok(())
}

type Planned = (Box<dyn PlanSource>, RunSpec);

fn planned(
    invocation: &Invocation,
    settings: &Settings,
    arguments: &CrashPointsArgs,
) -> Result<Planned, CommandError> {
    let scenarios = load_and_warn(settings)?;
    crate::server_trial::check(invocation, settings)?;
    let selection = scenarios.selection();
    let [name] = selection.names.as_slice() else {
        return Err(CommandError::usage(format!(
            "`{}` must match exactly one scenario",
            arguments.scenario
        )));
    };
    let mut source = scenarios.into_source(settings)?;
    let drawn = source.load_plan(&Target::Scenario(name.clone(), arguments.seed))?;
    let spec = run_spec(settings, drawn)?;
    if !spec.subject.has_storage() {
        return Err(CommandError::usage(format!(
            "`{}` has no storage, so it cannot recover from a crash",
            spec.subject.name()
        )));
    }
    if spec.subject.declared_platform().lists_tolerated_faults
        && !spec.subject.tolerates("kill")
        && !spec.subject.tolerates("power-loss")
    {
        let message = "crash points need `kill` or `power-loss` in the server file's `tolerates`";
        return Err(CommandError::usage(message));
    }
    if let Some(check) = required_failure(&spec.plan, &spec.check_filter, spec.checks) {
        let check = CHECKS.shown(check);
        return Err(CommandError::usage(format!(
            "`{name}` is expected to fail `{check}`, but crash points need a passing run: use a \
             scenario without `fails`, such as {DEFAULT_SCENARIO}"
        )));
    }
    Ok((source, spec))
}

/// Writes the reproducer of a failure. Returns a description that ends with the replay command.
fn write_reproducer(
    source: &dyn PlanSource,
    spec: &RunSpec,
    found: &CrashFailure,
    arguments: &CrashPointsArgs,
) -> Result<String, CommandError> {
    let mut plan = spec.plan.clone();
    plan.crash_points.clone_from(&found.crash_points);
    let origin = repro_metadata(spec, &found.record);
    let folder = arguments.out.join(found.record.fingerprint());
    let path = folder.join(REPRO_FILE);
    let folder = OutputFolder::new(folder);
    let host_files = HostFileRecorder {
        folder: OutputFolder::new(&arguments.out),
        has_bundle: false,
    };
    let written = folder.write(REPRO_FILE, source.write_reproducer(&plan, &origin));
    let written = written.and_then(|()| host_files.record(true, || Ok(vec![folder])));
    written.map_err(CommandError::unwritten(&path))?;
    let mut out = format!(
        "{}: {}\n",
        CHECKS.shown(found.record.check.as_deref().unwrap_or("failed")),
        found.record.message()
    );
    for crash_point in &found.crash_points {
        out.push_str(&format!("  crash injected at {crash_point}\n"));
    }
    if found.crash_points.is_empty() {
        out.push_str("  the run fails without any injected crash\n");
    } else {
        let (first, forks) = (grouped(found.forks), count(found.count, "fork"));
        out.push_str(&format!(
            "  first seen in fork {first}; {forks} failed this way\n"
        ));
    }
    out.push_str(&format!(
        "Reproduce with: {} replay {}",
        own_command(),
        reproducer_arguments(&path)
    ));
    Ok(out)
}

fn text(survey: &CrashSearchReport, seconds: f64) -> String {
    let heading = [
        "window",
        "seen",
        "kill",
        "power-loss",
        "outage",
        "outage-kept",
        "io-error",
        "not covered because",
    ];
    let row = |(window, crossed): (&IoWindow, &WindowCoverage)| {
        let counts = [crossed.seen]
            .into_iter()
            .chain(crossed.crashes)
            .map(grouped);
        let name = [window.to_string()].into_iter();
        name.chain(counts)
            .chain([uncovered_reason(crossed).unwrap_or_default()])
            .collect()
    };
    let rows: Vec<Vec<String>> = survey.windows.iter().map(row).collect();
    let mut out = table::plain(&heading, &rows);
    out.push_str(&format!(
        "crash points: {} found, {} more skipped as equivalent; passes over the run: {}\n",
        grouped(survey.points),
        grouped(survey.same),
        grouped(survey.walked)
    ));
    out.push_str(&format!(
        "crashes with unsynced changes: {} (at most {} at once); {} had more than {}, so only some \
         subsets were tried\n",
        grouped(survey.loose),
        survey.loosest,
        grouped(survey.sampled),
        ALL_SUBSETS_UP_TO
    ));
    let crashes = CrashKind::ALL.iter().zip(survey.crashes);
    let crashes: Vec<String> = crashes
        .map(|(crash, times)| format!("{} {}", crash.name(), grouped(times)))
        .collect();
    out.push_str(&format!(
        "{} ({}) in {seconds:.1} CPU seconds; {} skipped, {} inconclusive; {}\n",
        count(survey.forks, "fork"),
        crashes.join(", "),
        grouped(survey.left_out),
        grouped(survey.undecided),
        count(survey.found.len() as u64, "distinct failure")
    ));
    out
}

/// Returns why no crash was injected into a window, or `None` if one was.
fn uncovered_reason(crossed: &WindowCoverage) -> Option<String> {
    if crossed.crashes.iter().any(|times| *times > 0) {
        return None;
    }
    Some(match crossed.after.last() {
        None => "no crash point in it was tried".to_owned(),
        Some(last) => {
            format!("it occurs only after a crash at {last}; no pass continued from there")
        }
    })
}

/// Like [`uncovered_reason`], in the fixed wording of the JSON field `dark`.
fn uncovered_reason_json(crossed: &WindowCoverage) -> Option<String> {
    if crossed.crashes.iter().any(|times| *times > 0) {
        return None;
    }
    Some(match crossed.after.as_slice() {
        [] => "no boundary in it was struck".to_owned(),
        [.., last] => format!(
            "came only after {} strikes, the last at {last}, and nothing was walked from there",
            crossed.after.len()
        ),
    })
}

fn to_json(survey: &CrashSearchReport, seconds: f64) -> Value {
    let crashes = |crashes: &[u64]| -> Value {
        let named = CrashKind::ALL.iter().zip(crashes);
        named
            .map(|(crash, times)| (crash.name().to_owned(), json!(times)))
            .collect::<serde_json::Map<_, _>>()
            .into()
    };
    let window = |(window, crossed): (&IoWindow, &WindowCoverage)| {
        json!({
            "window": window.to_string(),
            "class": window.class.to_string(),
            "seen": crossed.seen,
            "blows": crashes(&crossed.crashes),
            "only_after": crossed.after,
            "dark": uncovered_reason_json(crossed),
        })
    };
    let found = |found: &CrashFailure| {
        json!({
            "fingerprint": found.record.fingerprint(),
            "check": found.record.check,
            "message": found.record.message,
            "strikes": found.crash_points,
            "forks": found.forks,
            "count": found.count,
        })
    };
    json!({
        "walked": survey.walked,
        "points": survey.points,
        "same": survey.same,
        "forks": survey.forks,
        "blows": crashes(&survey.crashes),
        "sampled": survey.sampled,
        "left_out": survey.left_out,
        "undecided": survey.undecided,
        "cpu_seconds": seconds,
        "windows": survey.windows.iter().map(window).collect::<Vec<_>>(),
        "failures": survey.found.iter().map(found).collect::<Vec<_>>(),
    })
}
