//! The greedy search: applies passes to the best plan so far until none makes progress.
//!
//! The passes remove the time after the failure, then faults and steps, clients, operations and
//! replicas. They then restore default settings, simplify faults and round amounts. Each pass takes
//! its first candidate that still fails, and never enlarges the aspect of the plan that it reduces.

use serde::{Deserialize, Serialize};
use synod_adapter::time::Instant;
use synod_check::checkers::filter::RECOVERY_TIME;
use synod_check::trace::log_capture::LOG_TARGET;
use synod_reports::aliases::{CHECKS, SCENARIOS};
use synod_reports::fingerprint::without_note;
use synod_reports::record::{RunRecord, Verdict};
use synod_scenario::choices::Strategy;
use synod_scenario::plan::{Checks, Plan};

use crate::shrink::amounts::Amount;
use crate::shrink::repro_file::{ReproFile, SettingPath};
use crate::shrink::search_threads::SearchThreads;
use crate::shrink::trial::TargetFailure;
use crate::shrink::trial_runner::{Candidate, TrialRunner, WorkDone};
use crate::shrink::{edits, exposure};

/// The maximum number of characters of the failure message in a title.
const MESSAGE_MAX: usize = 160;
/// The quarters of the budget that the search may use. The rest is for labelling.
const SEARCH_QUARTERS: u64 = 3;

/// A shrunk reproducer.
#[derive(Clone, PartialEq, Debug)]
pub struct Shrunk {
    /// The reproducer's TOML.
    pub file: String,
    /// The number of lines of faults, steps and overrides.
    pub decisions: usize,
    /// The number of lines of settings, faults, steps and overrides.
    pub lines: usize,
    /// The shrunk plan.
    pub plan: Plan,
    /// The result of running the plan.
    pub record: RunRecord,
    /// The SQL of the script's transactions, in order.
    pub schedule: Vec<String>,
    /// The work that shrinking took.
    pub spent: WorkDone,
    /// Whether the search finished before its budget ran out.
    pub is_done: bool,
}

/// Why a failing run has no shrunk reproducer.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, thiserror::Error)]
pub enum ShrinkError {
    /// The run passed when it was repeated.
    #[error("the failure did not recur")]
    NoFailure,
    /// No scenario file describes the plan.
    #[error("the plan cannot be written as a reproducer")]
    Unwritable,
    /// The plan's file gives another run.
    #[error("the plan fails differently after it is written as a reproducer")]
    OtherFailure,
    /// The final file gives another plan.
    #[error("the shrunk file does not parse back to its plan")]
    Unreadable,
    /// The job hung or crashed, as this message says.
    #[error("{0}")]
    Lost(String),
}

/// Shrinks `plan` and labels the remaining lines. Calls `on_improvement` with each better plan.
///
/// # Errors
/// Fails if a plan cannot be written as a file that fails in the same way.
pub fn shrink(
    case: TrialRunner<'_>,
    plan: &Plan,
    on_improvement: &mut dyn FnMut(&Plan, &TrialRunner<'_>),
) -> Result<Shrunk, ShrinkError> {
    let _threads = SearchThreads::keep_for(&case.spec);
    let (mut case, best, record) = exposure::without_audit(case, plan)?;
    case.mark_tried(&best);
    case.set_original(&best, &record);
    let all = case.budget;
    case.budget = all / 4 * SEARCH_QUARTERS;
    let mut search = ShrinkSearch {
        case,
        best,
        record,
        silent: false,
        told: on_improvement,
    };
    let (is_done, brief) = if search.fix_schedule() {
        // The other passes and the labels would move the times of its statements.
        search.descend(|plan, _| edits::fewer_replicas(plan));
        search.settings();
        (!search.case.should_stop(), search.best_file())
    } else {
        let is_done = search.run_passes();
        search.case.budget = all;
        (is_done, search.labelled())
    };
    let ShrinkSearch {
        case, best, record, ..
    } = search;
    let is_cut_short = case.should_stop();
    let mut why = why(
        plan,
        &best,
        &case.goal.check,
        case.unhealed_replicas(&best, &record)
            .filter(|_| !case.trial(&edits::fully_healed(&best)).meets(&case.goal)),
    );
    if is_cut_short {
        why += " The budget ran out, so the lines without a comment are untested.";
    }
    let sql = (case.spec.subject.workload()).and_then(|it| it.transactions()?.sql);
    let schedule = sql.map_or_else(Vec::new, |_| case.trial(&best).schedule);
    let repro_writer = case.repro_writer.with_outcome(&record);
    let file = repro_writer
        .titled(&brief, &best, &title(plan, &record), &why)
        .text();
    if repro_writer.read(&file).as_ref() != Some(&best) {
        return Err(ShrinkError::Unreadable);
    }
    Ok(Shrunk {
        file,
        decisions: brief.entry_line_count(),
        lines: brief.length(),
        plan: best,
        record,
        schedule,
        spent: case.spent,
        is_done,
    })
}

/// Writes `plan` as a reproducer, reads it back and runs it. Returns that plan and its result.
///
/// # Errors
/// Fails if the plan cannot be written, or then fails differently.
pub fn round_trip_and_run(
    case: &TrialRunner<'_>,
    plan: &Plan,
) -> Result<(Plan, RunRecord), ShrinkError> {
    let plan = case
        .repro_writer
        .round_trip(&for_single_run(plan).without_lines())
        .ok_or(ShrinkError::Unwritable)?;
    let trial = case.trial(&plan);
    if trial.meets(&case.goal) {
        Ok((plan, trial.record))
    } else {
        Err(ShrinkError::OtherFailure)
    }
}

/// Returns `plan` without its `[checks]` section and without the branching search. A reproducer
/// is a single run, and needs neither.
fn for_single_run(plan: &Plan) -> Plan {
    let mut plan = plan.clone();
    plan.checks = Checks::default();
    // The plan's branches already pin the run that the search found.
    if plan.strategy == Strategy::Branching {
        plan.strategy = Strategy::default();
    }
    plan
}

/// Returns the reproducer's `title`: its origin and its failure.
fn title(from: &Plan, record: &RunRecord) -> String {
    let check = CHECKS.shown(record.check.as_deref().unwrap_or_default());
    let message = record.message();
    let first = without_note(message).lines().next().unwrap_or_default();
    let first = first.trim_end_matches([':', ' ']);
    let mut short: String = first.chars().take(MESSAGE_MAX).collect();
    if short.len() < first.len() {
        short.push_str("...");
    }
    format!("{}`{check}`: {short}", start_of_title(from))
}

fn start_of_title(from: &Plan) -> String {
    let scenario = SCENARIOS.shown(&from.scenario);
    format!("Shrunk from {scenario}, seed {}: ", from.seed)
}

/// Returns whether `file` is a result of shrinking the run of `plan` that still has its generated title.
pub fn is_shrunk_from(file: &str, plan: &Plan) -> bool {
    let file = file.parse::<toml::Table>().unwrap_or_default();
    let title = file.get("title").and_then(toml::Value::as_str);
    title.is_some_and(|title| title.starts_with(&start_of_title(plan)))
}

/// Returns the reproducer's `why`, which lists the remaining faults.
fn why(from: &Plan, plan: &Plan, check: &str, left_out: Option<String>) -> String {
    let mut why = crate::shrunk_cause::describe(plan, check);
    if let Some(left_out) = left_out {
        why.push_str(&format!("; the heal leaves {left_out}"));
    }
    let original = from.faults().count();
    format!("{why}. Faults in the original run: {original}.")
}

/// The state of the search.
pub struct ShrinkSearch<'a> {
    /// Runs the candidates and tracks the budget.
    pub case: TrialRunner<'a>,
    /// The smallest failing plan so far.
    pub best: Plan,
    /// The result of running `best`.
    pub record: RunRecord,
    /// Whether improvements are tentative, so that `told` is not called for them.
    pub silent: bool,
    /// Called with each better plan.
    pub told: &'a mut dyn FnMut(&Plan, &TrialRunner<'_>),
}

/// Settings that have their own passes, because their defaults could make the run larger.
const OWN_PASS: [(&str, &str); 5] = [
    ("cluster", "replicas"),
    ("workload", "clients"),
    ("workload", "idle"),
    ("workload", "operations"),
    ("heal", "at"),
];

/// Returns whether a setting must not be reset to its default, because it has its own pass or is
/// the time limit that the run violates.
fn must_keep(goal: &TargetFailure, (section, key): &SettingPath) -> bool {
    match key.as_str() {
        "progress-within" => goal.class == Verdict::Liveness,
        "first-answer-within" => goal.check == RECOVERY_TIME,
        key => OWN_PASS.contains(&(section, key)),
    }
}

impl ShrinkSearch<'_> {
    /// Applies all passes until none makes progress. Returns `false` if the budget ran out first.
    pub(crate) fn run_passes(&mut self) -> bool {
        self.take([edits::move_faults_to_nemesis(&self.best)]);
        self.keep_suspects();
        self.log_pass("suspects");
        self.large_cuts();
        self.log_pass("large cuts");
        let is_done = loop {
            let before = self.best.clone();
            self.structure();
            self.replace_all_faults();
            self.log_pass("replace all faults");
            self.merge_faults();
            self.log_pass("merge faults");
            if self.case.should_stop() {
                break false;
            }
            self.try_other_seeds();
            self.log_pass("other seeds");
            self.descend(|plan, _| edits::simpler_faults(plan));
            self.log_pass("faults");
            self.descend(|plan, _| edits::shorter_gaps(plan));
            self.log_pass("times");
            self.amounts();
            self.log_pass("amounts");
            if self.best == before {
                self.decisions();
                self.log_pass("decisions");
            }
            if self.case.should_stop() || self.best == before {
                break !self.case.should_stop();
            }
        };
        self.drop_holds();
        let numbered = edits::numbered_by_position(&self.best);
        self.take([numbered]);
        is_done
    }

    /// Drops each `hold` whose removal shortens the file. A fault without one moves to another place
    /// in the file, so the faults may then need lines for their numbers.
    fn drop_holds(&mut self) {
        self.descend(|plan, case| {
            let lines = |plan: &Plan| case.repro_writer.minimal_file(plan).entry_line_count();
            let before = lines(plan);
            let all = edits::without_hold(plan).into_iter();
            let all = all.flat_map(|other| [edits::numbered_by_position(&other), other]);
            Vec::from_iter(all.filter(|other| lines(other) < before))
        });
    }

    /// Returns the minimal file of the best plan.
    pub(super) fn best_file(&self) -> ReproFile {
        self.case.repro_writer.minimal_file(&self.best)
    }

    /// Removes faults, steps, clients, operations, replicas and non-default settings.
    pub(super) fn structure(&mut self) {
        loop {
            let before = self.best.clone();
            self.heal_early();
            self.log_pass("heal");
            self.pieces();
            self.log_pass("entries");
            self.descend(|plan, _| edits::shorter_scripts(plan));
            // Without the earlier steps' full time, an expectation could fail for a trivial reason.
            if self.case.ground.is_none() {
                self.descend(|plan, _| edits::shorter_waits(plan));
            }
            self.log_pass("script");
            self.take([edits::with_default_strategy(&self.best)]);
            self.descend(|plan, _| edits::fewer_clients(plan));
            self.log_pass("clients");
            self.descend(|plan, _| edits::fewer_operations(plan));
            self.log_pass("operations");
            self.descend(|plan, _| edits::fewer_replicas(plan));
            self.log_pass("replicas");
            self.settings();
            self.descend(|plan, case| {
                let brief = case.repro_writer.minimal_file(plan);
                let is_written = |section: &str, key: &str| {
                    let mut places = brief.settings.iter().map(|(place, _)| place);
                    places.any(|place| (place.0.as_str(), place.1.as_str()) == (section, key))
                };
                edits::simpler_settings(plan, is_written)
            });
            self.log_pass("settings");
            if self.case.should_stop() || self.best == before {
                return;
            }
        }
    }

    /// Logs the progress after a pass, for `-vv`.
    pub(super) fn log_pass(&self, pass: &str) {
        tracing::debug!(target: LOG_TARGET,
            "{pass}: {} runs, {} events so far, {} entries, {} operations",
            self.case.spent.runs,
            self.case.spent.events,
            edits::entry_count(&self.best),
            self.best.workload.operations
        );
    }

    /// Makes the first failing candidate the best plan, and returns its index.
    pub(super) fn take(
        &mut self,
        candidates: impl IntoIterator<Item: Into<Candidate>>,
    ) -> Option<usize> {
        let candidates = Vec::from_iter(candidates.into_iter().map(Into::into));
        let hit = self.case.first_failing(&candidates)?;
        (self.best, self.record) = (hit.plan, hit.record);
        if !self.silent {
            (self.told)(&self.best, &self.case);
        }
        Some(hit.place)
    }

    /// Repeatedly derives candidates from the best plan and takes the first that fails, until none
    /// does. Each round resumes at the index of the last hit.
    pub(super) fn descend<C: Into<Candidate>>(
        &mut self,
        make: impl Fn(&Plan, &TrialRunner<'_>) -> Vec<C>,
    ) {
        let mut from = 0;
        while !self.case.should_stop() {
            let mut all = make(&self.best, &self.case);
            if all.is_empty() {
                return;
            }
            let turned = from % all.len();
            all.rotate_left(turned);
            match self.take(all) {
                Some(place) => from = turned + place,
                None => return,
            }
        }
    }

    /// Moves the heal earlier, at the latest to just after the failure.
    fn heal_early(&mut self) {
        self.descend(|plan, _| {
            let at = plan.heal.at.0;
            let parts = [(1, 16), (1, 8), (1, 4), (1, 2), (3, 4), (7, 8)];
            let early = parts.map(|(part, of)| Instant(at / of * part));
            early.map(|at| edits::healed_at(plan, at)).into()
        });
        self.heal_after_failure();
    }

    pub(super) fn heal_after_failure(&mut self) {
        let failed = just_after(&self.record);
        if failed < self.best.heal.at {
            let healed = edits::healed_at(&self.best, failed);
            self.take([healed]);
        }
    }

    /// Removes entries by delta debugging: all, then halves, quarters and so on down to single ones.
    pub(super) fn pieces(&mut self) {
        let mut size = edits::entry_count(&self.best);
        while size > 0 {
            let mut from = 0;
            while from < edits::entry_count(&self.best) {
                let starts = (from..edits::entry_count(&self.best)).step_by(size);
                let without = |start| edits::without(&self.best, &(start..start + size));
                match self.take(Vec::from_iter(starts.map(without))) {
                    Some(place) => from += place * size,
                    None => break,
                }
            }
            size = if size == 1 { 0 } else { size.div_ceil(2) };
        }
    }

    /// Resets settings to their defaults: all at once, then by section, then one by one.
    pub(super) fn settings(&mut self) {
        self.descend(|plan, case| {
            let brief = case.repro_writer.minimal_file(plan);
            let stays = |place: &SettingPath| must_keep(&case.goal, place);
            let all = brief.without(|place| !stays(place));
            let mut candidates: Vec<ReproFile> = vec![all];
            let mut sections: Vec<&String> =
                brief.settings.iter().map(|((name, _), _)| name).collect();
            sections.dedup();
            candidates.extend(
                sections
                    .into_iter()
                    .map(|section| brief.without(|place| place.0 == *section && !stays(place))),
            );
            let places = brief.settings.iter().map(|(place, _)| place);
            // A run can have a hundred knobs.
            let knobs = Vec::from_iter(places.clone().filter(|place| place.0 == "knobs"));
            for size in [2, 4, 8, 16]
                .map(|parts| knobs.len() / parts)
                .into_iter()
                .filter(|size| *size > 1)
            {
                candidates.extend(
                    knobs
                        .chunks(size)
                        .map(|part| brief.without(|place| part.contains(&place))),
                );
            }
            candidates.extend(
                places
                    .filter(|place| !stays(place))
                    .map(|one| brief.without(|place| place == one)),
            );
            candidates.retain(|other| *other != brief);
            candidates
        });
    }

    /// Rounds each amount in turn.
    fn amounts(&mut self) {
        let mut next = 0;
        // Deriving the file parses it once per setting, so that is repeated only after a change.
        let mut brief = self.best_file();
        while !self.case.should_stop() {
            let amounts = Amount::all(&brief);
            let Some(amount) = amounts.get(next) else {
                return;
            };
            let rounder = amount.rounder_values().into_iter();
            let candidates = rounder.map(|value| amount.set(&brief, value));
            // After a hit, try to round the same amount further.
            if self.take(candidates).is_none() {
                next += 1;
            } else {
                brief = self.best_file();
            }
        }
    }
}

/// Returns a time just after the last event of a run, in whole milliseconds.
fn just_after(record: &RunRecord) -> Instant {
    Instant((record.virtual_seconds * 1000.0 + 1.0).ceil() as u64 * 1_000_000)
}
