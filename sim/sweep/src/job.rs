//! Executes one job of a sweep: builds the plan, runs it, and collects the requested artifacts.

use crate::pool::HarnessError;
use crate::scenario_source::{SourceError, find_subject};
use crate::shrink::search::ShrinkError;
use serde::{Deserialize, Serialize};
use synod_adapter::Subject;
use synod_adapter::internal::Runner;
use synod_check::trace::event_record::TypedTrace;
use synod_check::trace::packed_log::EventLog;
use synod_check::verdict::PORT;
use synod_core::run::final_verdict::{Cause, Rerun, decide};
use synod_core::run::{Recording, RunSpec, SecondFaults};
use synod_reports::line::ResultLine;
use synod_reports::page::model::Page;
use synod_reports::record::{RunRecord, Verdict};
use synod_scenario::value::name;
use xxhash_rust::xxh3::xxh3_64;

use crate::fault_reach::{planned_fault_kinds, remove_fault_kind};
use crate::invocation::Invocation;
use crate::outputs::OutputFolder;
use crate::page::run as page;
use crate::result_folder::failure_folder;
use crate::settings::{Artifacts, Job, Settings, Target};
use crate::shrink::trial::target_failure;
use crate::shrink_job::{ShrinkResult, shrink_and_save};
use crate::source::{LoadedPlan, PlanSource, ReproMetadata};
use crate::{build, entry_counts, known_logs, lost_run};

/// The result of a job. [`Job::keep`] selects which artifacts are present.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct JobReport {
    /// The job's [`Job::number`].
    pub number: u64,
    /// The run's line in `results.jsonl`.
    pub line: ResultLine,
    /// The job's CPU time in nanoseconds, including any determinism check.
    pub cpu_ns: u64,
    /// The worker's peak resident set size in bytes. Only some jobs sample it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rss: Option<u64>,
    /// The client history, as JSON lines.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub history: Option<String>,
    /// The event log. A worker sends it separately.
    #[serde(skip)]
    pub event_log: EventLog,
    /// The typed form of the failure. After shrinking, that is the shrunk run's failure.
    #[serde(default, skip_serializing_if = "TypedTrace::is_empty")]
    pub trace: TypedTrace,
    /// A one-line summary of each replica's final state.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub replicas: Vec<String>,
    /// The data of the HTML report.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub page: Option<Page>,
    /// The reproducer, as TOML.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub repro: Option<String>,
    /// The shrunk reproducer, or the reason why shrinking failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shrunk: Option<Result<ShrinkResult, ShrinkError>>,
    /// The metadata of the reproducer, if the job ran a reproducer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub origin: Option<ReproMetadata>,
}

impl JobReport {
    /// Creates a report without artifacts.
    pub fn new(number: u64, line: ResultLine) -> Self {
        Self {
            number,
            line,
            cpu_ns: 0,
            rss: None,
            history: None,
            event_log: EventLog::new(),
            trace: TypedTrace::default(),
            replicas: Vec::new(),
            page: None,
            repro: None,
            shrunk: None,
            origin: None,
        }
    }
}

/// Executes a job. `announce` is called with the scenario's name before the plan is built, so that
/// a later hang or crash can be attributed to the run. Shrinking calls it again before each of its runs.
///
/// # Errors
/// Fails if the item's scenario is unknown or invalid.
pub fn execute(
    source: &mut dyn PlanSource,
    settings: &Settings,
    item: &Job,
    announce: &(dyn Fn(&str) + Sync),
) -> Result<JobReport, HarnessError> {
    let invocation = Invocation::of_catalog();
    let started = invocation.cpu_time_of_runs();
    let scenario = source.scenario(&item.target)?;
    announce(&scenario);
    let drawn = source.load_plan(&item.target)?;
    let origin = drawn.origin.clone();
    let record = match item.keep {
        Artifacts::Line | Artifacts::Reproducer | Artifacts::Plan(_) | Artifacts::Shrunk(_) => {
            Recording::Nothing
        }
        Artifacts::EventLog => Recording::EventLog,
        Artifacts::Page(_) | Artifacts::Everything => Recording::Everything,
    };
    let mut spec = run_spec(settings, drawn)?;
    spec.record = record;
    let runner = spec.subject.runner();
    for kind in &settings.without {
        remove_fault_kind(&mut spec.plan, kind);
    }
    let mut report = if let Artifacts::Plan(check) = &item.keep {
        JobReport::new(
            item.number,
            lost_run::line(&spec.plan.scenario, spec.plan.seed, check, String::new()),
        )
    } else {
        let rerun = if record == Recording::Nothing
            && origin.is_none()
            && is_verified(spec.plan.seed, settings)
        {
            Rerun::Compare
        } else {
            Rerun::Skip
        };
        let decided = decide(&spec, rerun, &mut |spec| source.run_plan(spec));
        let mut outcome = decided.outcome;
        if let Some(runner) = runner.as_deref() {
            let reviewed = review_run(runner, &mut outcome.record, &mut || {
                drop(source.run_plan(&spec))
            });
            // A replay shows the events up to the error, and then reports it.
            let is_replayed = settings.local.shows_printed && record != Recording::Nothing;
            if !is_replayed || runner_error(Some(spec.subject), &outcome.record).is_none() {
                reviewed?;
            }
        }
        spec.plan.branches.extend_from_slice(&outcome.branches);
        if outcome.record.verdict.is_failure() {
            let logged = RunSpec {
                record: Recording::EventLog,
                ..spec.clone()
            };
            known_logs::refine(&mut outcome.record, &settings.local.known, || match outcome
                .event_log
                .is_empty()
            {
                true => source.run_plan(&logged).event_log,
                false => outcome.event_log.clone(),
            });
        }
        let page = match item.keep {
            Artifacts::Page(rows) => {
                let page = page::of_run(&outcome, rows);
                outcome.event_log = EventLog::new();
                page
            }
            _ => page::of_run(&outcome, page::REPORT_ROWS_MAX),
        };
        let mut line = ResultLine::new(outcome.record);
        line.strategy = Some(name(spec.plan.strategy).to_owned());
        line.planned =
            planned_fault_kinds(&spec.plan, spec.subject, outcome.fault_phase_deliveries);
        line.expected = decided.expected_failure.occurred();
        line.twice = rerun == Rerun::Compare;
        let subject = spec.subject;
        let violated = outcome
            .trace
            .failure
            .as_ref()
            .and_then(|failure| failure.details.assertion.clone());
        crate::markers::add_unreached_assertions(&mut line.record, subject, violated.as_deref());
        if source.is_adaptive(&item.target) {
            crate::markers::add_settings(&mut line.record, &spec.plan, subject);
        }
        let draws = source.entry_draws(&item.target, spec.subject.name());
        entry_counts::add(&mut line, &spec, &draws, &outcome.effects);
        JobReport {
            page,
            history: outcome.history,
            event_log: outcome.event_log,
            trace: outcome.trace,
            replicas: outcome.replicas,
            ..JobReport::new(item.number, line)
        }
    };
    let metadata = || repro_metadata(&spec, &report.line.record);
    match item.keep {
        Artifacts::Line => {}
        Artifacts::EventLog
        | Artifacts::Page(_)
        | Artifacts::Everything
        | Artifacts::Reproducer
        | Artifacts::Plan(_) => {
            report.repro = Some(source.write_reproducer(&spec.plan, &metadata()));
        }
        Artifacts::Shrunk(budget) => {
            let fingerprint = report.line.record.fingerprint().to_owned();
            let progress = settings
                .local
                .folder
                .as_ref()
                .map(|folder| OutputFolder::new(failure_folder(folder.as_ref(), &fingerprint)));
            let shrunk = target_failure(&report.line.record, &report.trace)
                .ok_or(ShrinkError::NoFailure)
                .and_then(|goal| {
                    shrink_and_save(
                        &spec,
                        &metadata(),
                        goal,
                        budget,
                        source.purpose(&spec.plan),
                        progress.as_ref(),
                        &|| announce(&scenario),
                    )
                });
            let file = shrunk.as_ref().ok().map(|it| &it.file);
            report.page = file.and_then(|file| {
                page_of_reproducer(source, file, &report.line.record, &mut report.trace)
            });
            report.shrunk = Some(shrunk);
        }
    }
    if let Some(runner) = runner {
        // The trials of shrinking must not count for the next job.
        runner.take_error();
    }
    report.origin = origin;
    report.cpu_ns = match (started, invocation.cpu_time_of_runs()) {
        (Some(started), Some(ended)) => {
            u64::try_from(ended.saturating_sub(started).as_nanos()).unwrap_or(u64::MAX)
        }
        _ => 0,
    };
    Ok(report)
}

/// Executes `target` as a job of its own, outside a pool.
///
/// # Errors
/// Fails as [`execute`] does.
pub fn execute_one(
    source: &mut dyn PlanSource,
    settings: &Settings,
    target: Target,
    keep: Artifacts,
) -> Result<JobReport, HarnessError> {
    let job = Job {
        number: 0,
        target,
        keep,
    };
    execute(source, settings, &job, &|_| ())
}

/// Returns the error with which the runner of the server `engine` has given up the run `record`.
pub fn runner_error(engine: Option<&dyn Subject>, record: &RunRecord) -> Option<String> {
    engine.filter(|it| it.declared_platform().is_unmodifiable)?;
    let error = (record.message.as_deref()).filter(|_| record.check.as_deref() == Some(PORT))?;
    Some(format!(
        "{} seed {}: {}",
        record.scenario, record.seed, error
    ))
}

/// Adds to `record` what `runner` knows about the run, which `rerun` repeats.
///
/// # Errors
/// Fails if the runner has given up the run.
fn review_run(
    runner: &dyn Runner,
    record: &mut RunRecord,
    rerun: &mut dyn FnMut(),
) -> Result<(), HarnessError> {
    if let Some(error) = runner.take_error() {
        return Err(HarnessError(format!(
            "{} seed {}: {error}",
            record.scenario, record.seed
        )));
    }
    if record.verdict == Verdict::Nondeterministic
        && let Some(difference) = runner.first_difference(rerun)
    {
        let message = format!("the run is not deterministic: {difference}");
        record.fail(
            Verdict::Nondeterministic,
            Cause::Nondeterminism.check_name(),
            &message,
        );
    }
    Ok(())
}

/// Runs a reproducer of the run `original`, stores its failure in `trace`, and returns the data of its HTML report.
fn page_of_reproducer(
    source: &mut dyn PlanSource,
    text: &str,
    original: &RunRecord,
    trace: &mut TypedTrace,
) -> Option<Page> {
    let mut spec = crate::rerecord::spec_of_reproducer(text, original)?;
    spec.record = Recording::Everything;
    let outcome = decide(&spec, Rerun::Skip, &mut |spec| source.run_plan(spec)).outcome;
    let page = page::of_run(&outcome, page::REPORT_ROWS_MAX)?;
    trace.failure = outcome.trace.failure;
    Some(page)
}

/// Returns the inputs of a run. `settings` override the scenario file.
///
/// # Errors
/// Fails if the program has no engine with the selected name.
pub fn run_spec(settings: &Settings, drawn: LoadedPlan) -> Result<RunSpec, SourceError> {
    let mut plan = drawn.plan;
    plan.strategy = settings.strategy.unwrap_or(plan.strategy);
    let subject = settings.subject.clone().or(drawn.subject);
    let origin = drawn.origin.unwrap_or_default();
    let check_filter = if settings.only.is_unrestricted() {
        origin.only
    } else {
        settings.only.clone()
    };
    let checks = settings.checks.unwrap_or(origin.checks);
    Ok(RunSpec {
        subject: find_subject(subject.as_deref())?,
        bug: settings.bug.clone().or(origin.bug),
        probe: checks.probe(&check_filter),
        checks,
        check_filter,
        record: Recording::Nothing,
        timeout_multiplier: 1,
        second_faults: SecondFaults::Sampled,
        plan,
    })
}

/// Returns the metadata for a reproducer of the run that produced `record`.
pub fn repro_metadata(spec: &RunSpec, record: &RunRecord) -> ReproMetadata {
    ReproMetadata {
        subject: spec.subject.name().to_owned(),
        bug: spec.bug.clone(),
        only: spec.check_filter.clone(),
        checks: spec.checks,
        check: record.check.clone(),
        digest: record.digest.clone(),
        build: build::identity().to_owned(),
        edited: false,
    }
}

/// Whether runs of `seed` get a determinism check. The choice depends only on the seed, so it is
/// the same in every shard and with any number of workers.
fn is_verified(seed: u64, settings: &Settings) -> bool {
    settings.verify_seed == Some(seed)
        || xxh3_64(&seed.to_le_bytes()) % 1_000_000 < u64::from(settings.verify_ppm)
}

#[cfg(test)]
mod tests;
