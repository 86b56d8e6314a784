//! `synod shrink`: reduces a failing run to a small reproducer that fails the same check.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use clap::Args;
use serde_json::json;
use synod_reports::aliases::{CHECKS, SCENARIOS};
use synod_reports::table::{count, grouped};
use synod_scenario::plan::Plan;
use synod_sweep::Invocation;
use synod_sweep::outputs::{OutputError, OutputFile, OutputGuard};
use synod_sweep::result_folder::SHRUNK_FILE;
use synod_sweep::shrink::edits::entry_count;
use synod_sweep::shrink::search::{Shrunk, is_shrunk_from, shrink};
use synod_sweep::shrink_job::{event_budget, trial_runner_for};

use crate::failure_summary::scenario_of;
use crate::failure_summary::{SCHEDULE_HEADING, section};
use crate::options::{Format, GlobalOptions, RunOptions, jobs, json_document};
use crate::run_selector::{FailingRun, RunSelector};
use crate::terminal::{self, CommandError, own_command, print, print_stderr, reproducer_arguments};
use crate::{exit, interrupt, units};

/// The default `--budget` of `shrink` and `explain`, in millions of events.
pub(crate) const USUAL_BUDGET: u64 = 60;

/// Arguments of `shrink`.
#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Examples:
  synod shrink target/synod/latest/failures/agreement-1a2b3c4d/repro.toml
  synod shrink safety/mixed-faults-5 --seed 8 --bug accept-below-promise
  synod shrink safety/mixed-faults-5 --seed 8 --bug accept-below-promise --out min.toml --budget 20
  synod shrink repro.toml --checks client --format json

Removes everything from the plan that the failure does not need: the time after the failure, faults, \
clients, operations, replicas, non-default settings and background network faults. Each remaining \
line is then tested, and a comment says whether the run depends on it. The same plan and budget give the same \
file for any number of threads. --time and Ctrl-C stop the search and keep the best result so far.

Exit status: 0 if a reproducer was written, 4 if the given run does not fail.")]
pub struct ShrinkArgs {
    #[command(flatten)]
    which: RunSelector,
    /// The output file [default: shrunk.toml beside the given reproducer, with a number if that exists; or else
    /// target/synod/shrunk/SCENARIO-SEED.toml]
    #[arg(long, short, env = "SYNOD_OUT", value_name = "FILE")]
    out: Option<PathBuf>,
    /// The maximum number of events in all trial runs together, in millions [default: 60, or 1 for a
    /// slow engine such as one under --exec,
    /// or 0.3 with --server]
    #[arg(
        long,
        env = "SYNOD_BUDGET",
        value_name = "MILLIONS",
        value_parser = units::millions(1),
    )]
    budget: Option<u64>,
    /// Stop after this much wall-clock time and keep the best result so far
    #[arg(long, env = "SYNOD_TIME", value_name = "TIME", value_parser = units::duration)]
    time: Option<Duration>,
    /// The number of threads [default: one per core]
    #[arg(long, short, env = "SYNOD_JOBS", value_name = "N", value_parser = units::workers)]
    jobs: Option<std::num::NonZero<usize>>,
    /// The format of standard output
    #[arg(long, env = "SYNOD_FORMAT", value_enum, default_value_t)]
    format: Format,
    #[command(flatten)]
    run: RunOptions,
}

/// The shortest time between two lines of progress in piped output.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(1);

/// Runs the command.
pub(crate) fn run(
    invocation: &Invocation,
    arguments: &ShrinkArgs,
    global: &GlobalOptions,
) -> Result<u8, CommandError> {
    let began = invocation.cpu_time_of_runs();
    let mut guard = OutputGuard::new(invocation, arguments.which.input_files(&arguments.run));
    if let Some(out) = &arguments.out {
        // Which scenario it may replace is known only after the run.
        guard.reproducer("--out", out, |_| true)?;
    }
    let FailingRun { spec, goal, origin } =
        arguments
            .which
            .failing_run(invocation, &arguments.run, "shrink")?;
    let plan = spec.plan.clone();
    let file = output(&mut guard, arguments, &plan)?;
    let out = file.path();
    let until = arguments.time.map(|time| Instant::now() + time);
    let interrupted = terminal::interrupt_flag();
    let halt = || {
        interrupted.load(std::sync::atomic::Ordering::Relaxed)
            || until.is_some_and(|until| Instant::now() >= until)
    };
    let bar = terminal::progress(global, None);
    let budget = event_budget(arguments.budget, USUAL_BUDGET, spec.subject);
    let mut case = trial_runner_for(spec, &origin, goal, jobs(arguments.jobs), budget, &halt);
    let scenario = scenario_of(&arguments.which.target, &plan.scenario);
    case.repro_writer
        .keep_purpose(scenario.as_ref().map(Into::into));
    file.write(signed(&case.repro_writer.minimal_file(&plan).text()))
        .map_err(CommandError::unwritten(out))?;
    interrupt::allow_exit(&format!("The best result so far is in {}", out.display()));
    let mut printed_at = Instant::now();
    terminal::progress_line(global, &format!("shrinking {}", size_of_plan(&plan)));
    let shrunk = shrink(case, &plan, &mut |best, case| {
        if printed_at.elapsed() >= PROGRESS_INTERVAL {
            printed_at = Instant::now();
            terminal::progress_line(
                global,
                &format!(
                    "down to {} after {}",
                    size_of_plan(best),
                    count(case.spent.runs, "run")
                ),
            );
        }
        bar.set_position(case.spent.runs);
        bar.set_message(size_of_plan(best));
        // Save every improvement, so that it survives a crash or a kill.
        let _ = file.write(signed(&case.repro_writer.minimal_file(best).text()));
    });
    bar.finish_and_clear();
    let shrunk = shrunk.map_err(CommandError::harness)?;
    file.write(signed(&shrunk.file))
        .map_err(CommandError::unwritten(out))?;
    let spent = invocation.cpu_time_of_runs().zip(began);
    let seconds = spent.map_or(0.0, |(now, then)| now.saturating_sub(then).as_secs_f64());
    match arguments.format {
        Format::Human => print(&text(&plan, &shrunk, seconds)),
        Format::Json | Format::Jsonl => {
            let value = value(&plan, &shrunk, seconds, out);
            print(&json_document(&value, Format::Json));
        }
    }
    print_stderr(&format!(
        "Replay with: {} replay {}",
        own_command(),
        reproducer_arguments(out)
    ));
    if interrupted.load(std::sync::atomic::Ordering::Relaxed) {
        Ok(exit::INTERRUPTED)
    } else {
        Ok(exit::PASSED)
    }
}

/// Starts the last line of a result, which has the hash of the lines before it.
const SIGNATURE: &str = "# `shrink --out` replaces this file only while it is unedited: ";

fn signed(text: &str) -> String {
    format!(
        "{text}{SIGNATURE}{:016x}\n",
        xxhash_rust::xxh3::xxh3_64(text.as_bytes())
    )
}

fn is_unedited(file: &str) -> bool {
    file.rsplit_once(SIGNATURE)
        .is_some_and(|(text, _)| signed(text) == file)
}

/// Returns the file for the result of shrinking `plan`.
fn output(
    guard: &mut OutputGuard,
    arguments: &ShrinkArgs,
    plan: &Plan,
) -> Result<OutputFile, OutputError> {
    if let Some(out) = &arguments.out {
        return guard.reproducer("--out", out, |old| {
            is_unedited(old) && is_shrunk_from(old, plan)
        });
    }
    if arguments.which.seed.is_none() {
        let beside = Path::new(&arguments.which.target).with_file_name(SHRUNK_FILE);
        return guard.unused_file("--out", &beside);
    }
    let name = SCENARIOS.shown(&plan.scenario).replace('/', "-");
    let path = format!("target/synod/shrunk/{name}-{}.toml", plan.seed);
    guard.own_file("--out", path.as_ref())
}

fn size_of_plan(plan: &Plan) -> String {
    format!(
        "{}, {} and {}",
        count(entry_count(plan) as u64, "step"),
        count(plan.cluster.replicas.into(), "replica"),
        count(plan.workload.operations.into(), "operation")
    )
}

fn text(from: &Plan, shrunk: &Shrunk, seconds: f64) -> String {
    format!(
        "{}\n{}: {}\n{}Shrunk from {} to {}.\nThe file has {} for faults, steps and \
         overrides, {} including settings. Tried {} runs with {} events in {seconds:.1} CPU seconds{}.\n",
        shrunk.file,
        CHECKS.shown(shrunk.record.check.as_deref().unwrap_or_default()),
        shrunk.record.message(),
        section(SCHEDULE_HEADING, &shrunk.schedule),
        size_of_plan(from),
        size_of_plan(&shrunk.plan),
        count(shrunk.decisions as u64, "line"),
        shrunk.lines,
        grouped(shrunk.spent.runs),
        grouped(shrunk.spent.events),
        if shrunk.is_done {
            ""
        } else {
            "; a larger --budget or --time may shrink it further"
        }
    )
}

fn value(from: &Plan, shrunk: &Shrunk, seconds: f64, out: &Path) -> serde_json::Value {
    json!({
        "scenario": from.scenario,
        "seed": from.seed,
        "class": shrunk.record.verdict.name(),
        "check": shrunk.record.check,
        "message": shrunk.record.message,
        "schedule": shrunk.schedule,
        "digest": shrunk.record.digest,
        "repro": out.to_string_lossy(),
        "faults_before": entry_count(from),
        "faults": entry_count(&shrunk.plan),
        "lines_of_decisions": shrunk.decisions,
        "lines": shrunk.lines,
        "runs": shrunk.spent.runs,
        "events": shrunk.spent.events,
        "cpu_seconds": seconds,
        "done": shrunk.is_done,
    })
}

#[cfg(test)]
mod tests {

    use super::*;

    use crate::status;

    #[test]
    fn passing_or_missing_run_is_not_shrunk() {
        let place = tempfile::tempdir().expect("a temporary folder can be created");
        let out = place.path().join("out.toml").display().to_string();
        let words = [
            "synod",
            "-q",
            "shrink",
            "smoke/healthy-3",
            "--seed",
            "0",
            "--out",
            &out,
        ];
        assert_eq!(status(&words), exit::VACUOUS);
        assert!(!Path::new(&out).exists());
        let unknown = ["synod", "-q", "shrink", "nothing.toml", "--out", &out];
        assert_eq!(status(&unknown), exit::USAGE);
    }

    #[test]
    fn shrunk_file_can_be_replayed_and_shrunk_again() {
        let place = tempfile::tempdir().expect("a temporary folder can be created");
        let out = place.path().join("new/out.toml").display().to_string();
        let mut words = vec!["synod", "-q", "--no-progress", "shrink", "smoke/healthy-3"];
        words.extend([
            "--seed",
            "0",
            "--bug",
            "commit-bound-inclusive",
            "--out",
            &out,
        ]);
        assert_eq!(status(&words), exit::PASSED);
        let text = std::fs::read_to_string(&out).expect("the reproducer was written");
        assert!(text.lines().count() < 25, "{text}");
        // The build is the same, so the digest is compared. A mismatch would give status 5.
        assert_eq!(
            status(&["synod", "-q", "replay", "--in-process", &out]),
            exit::FAILED
        );
        assert_eq!(
            status(&["synod", "-q", "--no-progress", "shrink", &out]),
            exit::PASSED
        );
        let again = place.path().join("new/shrunk.toml");
        let again = std::fs::read_to_string(again).expect("the output is beside the input");
        let lines = |text: &str| text.lines().count();
        assert!(lines(&again) <= lines(&text), "{again}");
    }
}
