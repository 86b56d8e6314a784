//! `synod explain`: finds out why a run fails by running variations of its plan.

mod text;

use std::num::NonZero;
use std::sync::atomic::Ordering;

use clap::Args;
use serde_json::json;
use synod_check::checkers::filter::{FENCING_AUDIT, LAST_QUORUM_AUDIT};
use synod_check::trace::event_log::{Line, LogDepth};
use synod_check::trace::packed_log::EventLog;
use synod_core::run::{Recording, RunSpec};
use synod_reports::line::ResultLine;
use synod_reports::record::RunRecord;
use synod_sweep::Invocation;
use synod_sweep::explain::blame::{Blame, blame};
use synod_sweep::explain::causes::{EntryEffect, RerunCounts, failure_rate, test_entries};
use synod_sweep::explain::checkpoints::{RerunCheckpoint, failure_rate_by_checkpoint, jumps};
use synod_sweep::explain::divergence::{Divergence, closest_passing_run};
use synod_sweep::explain::provenance;
use synod_sweep::job::JobReport;
use synod_sweep::shrink::search::round_trip_and_run;
use synod_sweep::shrink::trial_runner::{TrialRunner, WorkDone};
use synod_sweep::shrink_job::{event_budget, trial_runner_for};

use crate::failure_summary::{cause_sections, filter_for};
use crate::options::{Format, GlobalOptions, RunOptions, jobs, json_document};
use crate::run_selector::{FailingRun, RunSelector};
use crate::shrink::USUAL_BUDGET;
use crate::terminal::{self, CommandError, own_command, print, print_stderr};
use crate::{exit, units};

/// The maximum number of jumps in the failure rate that are reported.
const JUMPS_MAX: usize = 3;
/// The maximum number of events that are shown for a jump.
const LINES_PER_JUMP: usize = 6;
/// The maximum number of slots that are traced for a key.
const SLOTS_PER_KEY: usize = 2;

/// Arguments of `explain`.
#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Examples:
  synod explain target/synod/latest/failures/agreement-1a2b3c4d/shrunk.toml
  synod explain safety/mixed-faults-3 --seed 8 --bug accept-below-promise
  synod explain safety/mixed-faults-3 --seed 8 --bug accept-below-promise --format json --budget 10

Reports what is likely to be at fault, which faults and steps the failure needs, and from which event \
on it was inevitable. Failure rates come from 20 re-runs each, with new random decisions. Shrink the \
run first: the explanation is then shorter and more precise. The same plan and budget give the same \
result.

Exit status: 0 if the run was explained, 4 if it does not fail.")]
pub struct ExplainArgs {
    #[command(flatten)]
    which: RunSelector,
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
    /// The number of threads [default: one per core]
    #[arg(long, short, env = "SYNOD_JOBS", value_name = "N", value_parser = units::workers)]
    jobs: Option<NonZero<usize>>,
    /// The format of standard output
    #[arg(long, env = "SYNOD_FORMAT", value_enum, default_value_t)]
    format: Format,
    #[command(flatten)]
    run: RunOptions,
}

/// The results of all experiments.
struct Explanation {
    record: RunRecord,
    log: EventLog,
    /// The sections of the failure summary that show the causes.
    events: String,
    blame: Blame,
    /// The re-runs of the unchanged plan, unless the budget ran out.
    baseline: Option<RerunCounts>,
    causes: Vec<EntryEffect>,
    checkpoints: Vec<RerunCheckpoint>,
    divergence: Option<Divergence>,
    /// The slots that the failure involves.
    slots: Vec<u64>,
    spent: WorkDone,
    /// Whether all experiments finished within the budget.
    is_done: bool,
}

/// Runs the command.
pub(crate) fn run(
    invocation: &Invocation,
    arguments: &ExplainArgs,
    global: &GlobalOptions,
) -> Result<u8, CommandError> {
    let FailingRun { spec, goal, origin } =
        arguments
            .which
            .failing_run(invocation, &arguments.run, "explain")?;
    let interrupted = terminal::interrupt_flag();
    let halt = || interrupted.load(Ordering::Relaxed);
    let budget = event_budget(arguments.budget, USUAL_BUDGET, spec.subject);
    let case = trial_runner_for(
        spec.clone(),
        &origin,
        goal,
        jobs(arguments.jobs),
        budget,
        &halt,
    );
    let bar = terminal::progress(global, None);
    let explanation = explain(spec, case, &mut |stage, runs| {
        bar.set_position(runs);
        bar.set_message(stage.to_owned());
    });
    bar.finish_and_clear();
    let explanation = explanation?;
    match arguments.format {
        Format::Human => print(&text::render(&explanation)),
        format @ (Format::Json | Format::Jsonl) => {
            print(&json_document(&to_json(&explanation), format))
        }
    }
    print_stderr(&format!(
        "Replay with: {} replay {}",
        own_command(),
        arguments.which.to_arguments(&arguments.run)
    ));
    Ok(if halt() {
        exit::INTERRUPTED
    } else {
        exit::PASSED
    })
}

/// Runs the experiments. Calls `on_stage` with the name of each and the number of runs so far.
fn explain(
    mut spec: RunSpec,
    mut case: TrialRunner<'_>,
    on_stage: &mut dyn FnMut(&str, u64),
) -> Result<Explanation, CommandError> {
    let _threads = synod_sweep::SearchThreads::keep_for(&spec);
    spec = spec.without_second_faults();
    case.spec.second_faults = spec.second_faults;
    let (plan, record) = round_trip_and_run(&case, &spec.plan).map_err(CommandError::harness)?;
    spec.plan = plan.clone();
    let recorded = RunSpec {
        record: Recording::Steps,
        ..spec.clone()
    };
    let logged = synod_core::run::run(&recorded);
    let report = JobReport {
        event_log: logged.event_log,
        trace: logged.trace,
        history: logged.history,
        ..JobReport::new(0, ResultLine::new(logged.record))
    };
    let events = cause_sections(&report);
    let (log, steps) = (report.event_log, logged.steps);
    on_stage("finding the likely source", case.spent.runs);
    let blame = blame(&spec, &record);
    on_stage("removing faults and steps", case.spent.runs);
    let baseline = failure_rate(&mut case, &plan);
    let causes = test_entries(&mut case, &plan, &record, baseline);
    on_stage("re-running from checkpoints", case.spent.runs);
    // Each re-run audits different moments, so its verdict says nothing about a checkpoint.
    let checkpoints = if is_audit_failure(&record) {
        Vec::new()
    } else {
        failure_rate_by_checkpoint(&mut case, &plan, &steps)
    };
    on_stage("finding the closest passing run", case.spent.runs);
    let divergence = closest_passing_run(&spec, &log, &checkpoints, &causes);
    let focus = filter_for(&report.trace.involved(&record));
    let slots = match (focus.slot, &focus.key) {
        (Some(slot), _) => vec![slot],
        (None, Some(key)) => provenance::slots_of_key(&log, key, SLOTS_PER_KEY),
        (None, None) => Vec::new(),
    };
    Ok(Explanation {
        is_done: !case.should_stop(),
        spent: case.spent,
        record,
        log,
        events,
        blame,
        baseline,
        causes,
        checkpoints,
        divergence,
        slots,
    })
}

fn is_audit_failure(record: &RunRecord) -> bool {
    let check = record.check.as_deref().unwrap_or_default();
    [FENCING_AUDIT, LAST_QUORUM_AUDIT].contains(&check)
}

/// Returns the last events with numbers in `from..to`. Messages and fsyncs are included only if
/// nothing else happened.
fn events_between(log: &EventLog, from: u64, to: u64) -> Vec<Line> {
    let log = log.prefix(log.partition_point(&|line| line.number < to));
    let up_to = |depth| {
        let lines = log.iter().rev().take_while(|line| line.number >= from);
        Vec::from_iter(
            lines
                .filter(|line| line.depth <= depth)
                .take(LINES_PER_JUMP),
        )
    };
    let mut lines = up_to(LogDepth::Story);
    if lines.is_empty() {
        lines = up_to(LogDepth::Wire);
    }
    lines.reverse();
    lines
}

fn to_json(explanation: &Explanation) -> serde_json::Value {
    let Explanation { record, log, .. } = explanation;
    let texts = |lines: &[Line]| lines.iter().map(ToString::to_string).collect::<Vec<_>>();
    let jumps: Vec<_> = jumps(&explanation.checkpoints, JUMPS_MAX)
        .into_iter()
        .map(|(before, after)| {
            json!({
                "from": before,
                "to": after,
                "events": texts(&events_between(log, before.number, after.number)),
            })
        })
        .collect();
    let slots: serde_json::Map<String, serde_json::Value> = explanation
        .slots
        .iter()
        .map(|slot| {
            let lines = provenance::of_slot(log, *slot);
            (slot.to_string(), json!(texts(&lines)))
        })
        .collect();
    json!({
        "scenario": record.scenario,
        "seed": record.seed,
        "class": record.verdict.name(),
        "check": record.check,
        "message": record.message,
        "digest": record.digest,
        "blame": explanation.blame,
        "futures": explanation.baseline,
        "causes": explanation.causes,
        "bake_in": explanation.checkpoints,
        "leaps": jumps,
        "nearest": explanation.divergence,
        "slots": slots,
        "runs": explanation.spent.runs,
        "events": explanation.spent.events,
        "done": explanation.is_done,
    })
}

#[cfg(test)]
mod tests {

    use super::*;

    use crate::status;

    #[test]
    fn passing_or_missing_run_is_not_explained() {
        let words = ["synod", "-q", "explain", "smoke/healthy-3", "--seed", "0"];
        assert_eq!(status(&words), exit::VACUOUS);
        assert_eq!(
            status(&["synod", "-q", "explain", "nothing.toml"]),
            exit::USAGE
        );
    }

    #[test]
    fn failing_run_is_explained() {
        let words = "synod -q --no-progress explain smoke/healthy-3 --seed 0 --budget 1 --bug \
                     commit-bound-inclusive";
        let words: Vec<&str> = words.split_whitespace().collect();
        assert_eq!(status(&words), exit::PASSED);
        let json = [&words[..], &["--format", "json"]].concat();
        assert_eq!(status(&json), exit::PASSED);
    }
}
