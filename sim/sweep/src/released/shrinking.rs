//! The released types and functions that shrink and explain a plan. The open items of the same names have the
//! documentation.

use std::collections::BTreeSet;
use std::ops::Range;

use synod_adapter::time::Instant;
use synod_check::trace::event_log::Line;
use synod_core::run::RunSpec;
use synod_reports::record::RunRecord;
use synod_scenario::fault::{Fault, ReplicaTarget};
use synod_scenario::form::Repro;
use synod_scenario::internal::{View, facade, frozen};
use synod_scenario::plan::{Plan, Verb};

use crate::source::ReproMetadata;
use open::{
    Blame, Divergence, ExpectationContext, ReproFile, RerunCheckpoint, RerunCounts, ShrinkResult,
    TargetFailure, Trial, WorkDone,
};

mod open {
    pub use crate::internal::explain::{blame::*, causes::*, checkpoints::*, divergence::*};
    pub(crate) use crate::internal::shrink::trial::Trial;
    pub use crate::internal::shrink::{edits::*, repro_file::*, search::*, trial_runner::*};
    pub use crate::internal::shrink_job::*;
}

facade! {
    in open {
        fn entry_count(plan => &Plan) -> usize;
        fn without(plan => &Plan, gone: &Range<usize>) => Plan;
        fn move_faults_to_nemesis(plan => &Plan) => Plan;
        fn with_default_strategy(plan => &Plan) => Plan;
        fn numbered_by_position(plan => &Plan) => Plan;
        fn shorter_scripts(plan => &Plan) => Vec<Plan>;
        fn without_hold(plan => &Plan) => Vec<Plan>;
        fn shorter_gaps(plan => &Plan) => Vec<Plan>;
        fn fewer_clients(plan => &Plan) => Vec<Plan>;
        fn fewer_operations(plan => &Plan) => Vec<Plan>;
        fn fewer_replicas(plan => &Plan) => Vec<Plan>;
        fn simpler_faults(plan => &Plan) => Vec<Plan>;
        fn healed_at(plan => &Plan, at: Instant) => Plan;
        fn simpler_settings(plan => &Plan, is_written: impl Fn(&str, &str) -> bool) => Vec<Plan>;
        fn round_trip_and_run(case => &TrialRunner<'_>, plan => &Plan) => Result<(Plan, RunRecord), String>;
        fn shrink_run(spec => &RunSpec, origin: &ReproMetadata, goal: TargetFailure, budget: u64)
            -> Result<ShrinkResult, String>;
        fn branched(plan => &Plan, event: u64, salt: u64) => Plan;
        fn first_branch_point(plan => &Plan) -> u64;
        fn blame(spec => &RunSpec, record: &RunRecord) -> Blame;
    }
}

/// Returns the selector of a process, disk or clock fault.
#[must_use]
pub const fn target_mut(fault: &mut Fault) -> Option<&mut ReplicaTarget> {
    fault.target_mut()
}

/// Returns the fault at index `place`, counting the nemesis faults before the scripted ones.
#[must_use]
pub fn fault_mut(plan: &mut Plan, place: usize) -> Option<&mut Fault> {
    let scripted = plan
        .script
        .iter_mut()
        .filter_map(|step| match &mut step.verb {
            Verb::Inject { fault, .. } => Some(fault),
            _ => None,
        });
    plan.nemesis
        .iter_mut()
        .map(|timed| &mut timed.fault)
        .chain(scripted)
        .nth(place)
}

frozen! {
    #[derive(Clone, Debug)]
    enum Candidate { Plan(plan => Box<Plan>), File(file: Box<ReproFile>), }
}

impl From<Plan> for Candidate {
    fn from(plan: Plan) -> Self {
        Self::Plan(Box::new(plan))
    }
}

impl From<ReproFile> for Candidate {
    fn from(brief: ReproFile) -> Self {
        Self::File(Box::new(brief))
    }
}

frozen! {
    [#[derive(Clone, PartialEq, Debug)]]
    struct Hit { place: usize, plan => Plan, record: RunRecord }
    struct Shrunk {
        file: String, decisions: usize, lines: usize, plan => Plan, record: RunRecord, spent: WorkDone,
        is_done: bool,
    }
}

frozen! {
    [#[derive(Clone, PartialEq, Eq, Debug, serde::Serialize)]]
    struct EntryEffect {
        what: String, fails_without: Option<bool>,
        #[serde(skip_serializing_if = "Option::is_none")] fails_instead: Option<String>,
        needs_its_time: bool, futures: Option<RerunCounts>, #[serde(skip)] without => Option<Plan>,
    }
}

pub struct ReproWriter(open::ReproWriter);

impl ReproWriter {
    pub fn new(repro: Repro) -> Self {
        Self(open::ReproWriter::new(repro))
    }

    pub fn with_outcome(self, record: &RunRecord) -> Self {
        Self(self.0.with_outcome(record))
    }

    const fn to_open(&self) -> &open::ReproWriter {
        &self.0
    }
}

facade! {
    impl ReproWriter {
        fn titled(&self, brief: &ReproFile, plan => &Plan, title: &str, why: &str) -> ReproFile;
        fn message_kinds(&self) -> Vec<&'static str>;
        fn read(&self, text: &str) => Option<Plan>;
        fn round_trip(&self, plan => &Plan) => Option<Plan>;
        fn minimal_file(&self, plan => &Plan) -> ReproFile;
    }
}

pub struct TrialRunner<'a> {
    pub spec: RunSpec,
    pub goal: TargetFailure,
    pub scribe: ReproWriter,
    pub jobs: usize,
    pub budget: u64,
    pub halt: &'a (dyn Fn() -> bool + Sync),
    pub ground: Option<ExpectationContext>,
    pub is_by_the_bug: bool,
    pub spent: WorkDone,
    pub tried: BTreeSet<u64>,
}

impl<'a> View for TrialRunner<'a> {
    type Open = open::TrialRunner<'a>;

    fn from_open(open: &Self::Open) -> Self {
        Self {
            spec: View::from_open(&open.spec),
            scribe: ReproWriter(open.scribe.clone()),
            goal: open.goal.clone(),
            jobs: open.jobs,
            budget: open.budget,
            halt: open.halt,
            ground: open.ground.clone(),
            is_by_the_bug: open.is_by_the_bug,
            spent: open.spent,
            tried: open.tried.clone(),
        }
    }

    fn to_open(&self) -> Self::Open {
        open::TrialRunner {
            spec: self.spec.to_open(),
            scribe: self.scribe.0.clone(),
            goal: self.goal.clone(),
            jobs: self.jobs,
            budget: self.budget,
            halt: self.halt,
            ground: self.ground.clone(),
            is_by_the_bug: self.is_by_the_bug,
            spent: self.spent,
            tried: self.tried.clone(),
        }
    }
}

facade! {
    impl TrialRunner<'_> {
        fn should_stop(&self) -> bool;
        fn unhealed_replicas(&self, plan => &Plan, record: &RunRecord) -> Option<String>;
    }
}

impl TrialRunner<'_> {
    /// Returns whether a run reproduces the failure. A bare record has that only as a message.
    pub fn reproduces(&self, plan: &Plan, record: &RunRecord) -> bool {
        let (record, failure) = (record.clone(), TargetFailure::of(record));
        let trial = Trial {
            record,
            failure,
            exposure: None,
        };
        self.to_open().is_reproduced_by(&plan.to_open(), &trial)
    }

    pub fn set_original(&mut self, plan: &Plan, record: &RunRecord) {
        self.edit_open(|case| case.set_original(&plan.to_open(), record));
    }

    pub fn mark_tried(&mut self, plan: &Plan) {
        self.edit_open(|case| case.mark_tried(&plan.to_open()));
    }

    pub fn first_failing(&mut self, candidates: &[Candidate]) -> Option<Hit> {
        View::from_open(&self.edit_open(|case| case.first_failing(&candidates.to_vec().to_open())))
    }

    /// Runs a plan. A panic that escapes the run counts as a pass.
    pub fn run(&self, plan: &Plan) -> RunRecord {
        self.to_open().trial(&plan.to_open()).record
    }

    /// Runs all `plans`. A plan gives `None` if the budget ran out before it.
    pub fn run_all(&mut self, plans: &[Plan]) -> Vec<Option<RunRecord>> {
        let trials = self.edit_open(|case| case.trials(&plans.to_vec().to_open()));
        Vec::from_iter(trials.into_iter().map(|trial| Some(trial?.record)))
    }

    /// Runs a candidate even if it was tried before. Returns `None` if it is invalid.
    pub fn run_uncached(&mut self, candidate: &Candidate) -> Option<(Plan, RunRecord)> {
        let (plan, trial) = self.edit_open(|case| case.uncached_trial(&candidate.to_open()))?;
        Some((View::from_open(&plan), trial.record))
    }
}

pub fn trial_runner_for<'a>(
    spec: RunSpec,
    origin: &ReproMetadata,
    goal: TargetFailure,
    jobs: usize,
    budget: u64,
    halt: &'a (dyn Fn() -> bool + Sync),
) -> TrialRunner<'a> {
    let case = open::trial_runner_for(spec.to_open(), origin, goal, jobs, budget, halt);
    View::from_open(&case)
}

pub fn shrink(
    case: TrialRunner<'_>,
    plan: &Plan,
    on_improvement: &mut dyn FnMut(&Plan, &TrialRunner<'_>),
) -> Result<Shrunk, String> {
    let shrunk = open::shrink(case.to_open(), &plan.to_open(), &mut |plan, case| {
        on_improvement(&View::from_open(plan), &View::from_open(case));
    });
    View::from_open(&shrunk)
}

pub struct ShrinkSearch<'a> {
    pub case: TrialRunner<'a>,
    pub best: Plan,
    pub record: RunRecord,
    pub silent: bool,
    pub told: &'a mut dyn FnMut(&Plan, &TrialRunner<'_>),
}

impl ShrinkSearch<'_> {
    pub fn run_passes(&mut self) -> bool {
        self.edit_open(|search| search.run_passes())
    }

    pub fn labelled(&mut self) -> ReproFile {
        self.edit_open(|search| search.labelled())
    }

    fn edit_open<R>(&mut self, change: fn(&mut open::ShrinkSearch<'_>) -> R) -> R {
        let mut search = open::ShrinkSearch {
            case: self.case.to_open(),
            best: self.best.to_open(),
            record: self.record.clone(),
            silent: self.silent,
            told: &mut |plan, case| (self.told)(&View::from_open(plan), &View::from_open(case)),
        };
        let result = change(&mut search);
        (self.best, self.record) = (View::from_open(&search.best), search.record);
        (self.case.spent, self.case.tried) = (search.case.spent, search.case.tried);
        self.silent = search.silent;
        result
    }
}

pub fn test_entries(
    case: &mut TrialRunner<'_>,
    plan: &Plan,
    record: &RunRecord,
) -> Vec<EntryEffect> {
    View::from_open(&case.edit_open(|case| open::test_entries(case, &plan.to_open(), record)))
}

pub fn failure_rate(case: &mut TrialRunner<'_>, plan: &Plan) -> Option<RerunCounts> {
    case.edit_open(|case| open::failure_rate(case, &plan.to_open()))
}

pub fn failure_rate_by_checkpoint(
    case: &mut TrialRunner<'_>,
    plan: &Plan,
    steps: &[(u64, u64)],
) -> Vec<RerunCheckpoint> {
    case.edit_open(|case| open::failure_rate_by_checkpoint(case, &plan.to_open(), steps))
}

pub fn closest_passing_run(
    spec: &RunSpec,
    tale: &[Line],
    moments: &[RerunCheckpoint],
    causes: &[EntryEffect],
) -> Option<Divergence> {
    open::closest_passing_run(&spec.to_open(), tale, moments, &causes.to_vec().to_open())
}
