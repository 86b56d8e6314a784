//! Executes one plan and returns its verdict. The [crate documentation](crate) lists the phases.
//!
//! A run is a value (`state::Run`): it can be copied before any event and continued under other
//! random decisions. Its digest and counters are fixed before any phase whose length depends on
//! instrumentation, so they are the same at every [`ProbeLevel`].

use std::sync::Arc;

use crate::world::World;
use crate::world::drawn_limits::recovery_allowance;
use crate::world::script_cursor::ExpectationFilter;
use synod_adapter::assumptions::missing_for_quorum;
use synod_adapter::fault_model::invalid_declaration;
use synod_adapter::process::{CLUSTER_ID, FactLevel, ProbeLevel, Setup, Subject};
use synod_adapter::time::Span;
use synod_check::checkers::filter::{CheckFilter, EXPECTATION};
pub use synod_check::checkers::scope::CheckScope;
use synod_check::panics::catch_panic;
use synod_check::reason::FailureReason;
use synod_check::trace::event_log::EventLogRecorder;
use synod_check::trace::history_recorder::HistoryRecorder;
use synod_check::trace::log_capture;
use synod_check::trace::spacetime::SpacetimeRecorder;
use synod_check::verdict::run_checker::RunChecker;
use synod_check::verdict::{PORT, RunFailure, TestOracle};
use synod_reports::aliases::run_name;
use synod_reports::record::Verdict;
use synod_scenario::choices::overrides::Override;
use synod_scenario::choices::pct::PctScheduler;
use synod_scenario::choices::{DecisionSource, SeededSource, Strategy};
use synod_scenario::plan::Plan;

pub(crate) mod audit;
mod branch_search;
mod checks;
pub mod crash_points;
mod determinism_check;
pub mod disk_images;
mod fault_phase;
mod final_checks;
pub mod final_verdict;
mod idle_catch_up;
mod milestones;
mod outcome;
mod recovery;
mod recovery_progress;
mod rules;
mod server_notes;
mod state;
pub(crate) mod stepping;

use audit::second_fault::SecondFaultAudit;
pub use audit::second_fault::{Exposure, SecondFaults, TrialChoice};
pub use checks::{checks, is_check_enabled, is_client_visible};
use final_verdict::Cause;
pub use outcome::RunOutcome;
use outcome::record_with_verdict;
use rules::RunRules;
pub use state::ACCOUNTED_BYTES_MAX;
use state::Run;

/// A run gets its event budget once more for each such time by which drawn limits extend its deadlines.
const ALLOWANCE_PER_EVENT_BUDGET: Span = Span::from_millis(600_000);

/// Returns the source of random decisions for the plan's strategy and seed.
fn decision_source(plan: &Plan) -> Box<dyn DecisionSource> {
    match plan.strategy {
        Strategy::Random | Strategy::Branching => Box::new(SeededSource::new(plan.seed)),
        Strategy::Priorities => Box::new(PctScheduler::new(plan.seed)),
    }
}

/// The artifacts that a run records.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Recording {
    /// Only the result record.
    #[default]
    Nothing,
    /// The client history and the event log.
    EventLog,
    /// As [`Self::EventLog`], with [`RunOutcome::steps`].
    Steps,
    /// The client history, the event log and the data for the HTML report.
    Everything,
}

/// The inputs of a run. Together with the build, they determine its outcome.
#[derive(Clone)]
pub struct RunSpec {
    /// The plan, including the seed of all random decisions.
    pub plan: Plan,
    /// The system under test.
    pub subject: &'static dyn Subject,
    /// The name of the bug to inject, if any.
    pub bug: Option<String>,
    /// How much instrumentation the system under test runs with. Never changes the digest.
    pub probe: ProbeLevel,
    /// Whether all checks run, or only the black-box checks.
    pub checks: CheckScope,
    /// Restricts the checks further, by name.
    pub check_filter: CheckFilter,
    /// The artifacts to record. Never changes the digest.
    pub record: Recording,
    /// Multiplies the liveness timeouts, on top of the multiplier that the system under test
    /// declares. Normally 1; a larger value distinguishes a slow engine from a stuck engine.
    pub timeout_multiplier: u64,
    /// The copies of the second-fault audit, if `check_filter` enables it.
    pub second_faults: SecondFaults,
}

impl RunSpec {
    /// Creates a run of `subject`, with all checks and no injected bug.
    pub fn new(subject: &'static dyn Subject, plan: Plan) -> Self {
        Self {
            plan,
            subject,
            bug: None,
            probe: ProbeLevel::Full,
            checks: CheckScope::All,
            check_filter: CheckFilter::default(),
            record: Recording::Nothing,
            timeout_multiplier: 1,
            second_faults: SecondFaults::Sampled,
        }
    }

    /// Returns the same run of another system under test.
    pub fn with_subject(&self, subject: &'static dyn Subject) -> Self {
        Self {
            subject,
            ..self.clone()
        }
    }

    /// Returns the configuration that each replica's process starts with.
    pub fn setup(&self) -> Setup {
        Setup {
            bug: self.bug.clone(),
            probe: self.probe,
            ..setup_of(&self.plan)
        }
    }

    /// Executes the run, and returns inputs that give its outcome without the second-fault audit.
    pub fn without_second_faults(&self) -> Self {
        let exposure = catch_panic(|| run(self).exposure).ok().flatten();
        Self {
            plan: exposure.map_or_else(|| self.plan.clone(), |it| it.plan),
            second_faults: SecondFaults::Off,
            ..self.clone()
        }
    }

    /// Returns the standard trace checkers for this run.
    pub fn checker(&self) -> RunChecker {
        let replicas = self.plan.cluster.replicas;
        RunChecker::new(
            replicas,
            self.subject.reader(),
            self.checks,
            self.check_filter.clone(),
        )
    }

    /// Returns the total multiplier of the liveness timeouts, at least 1.
    fn total_timeout_multiplier(&self) -> u64 {
        self.timeout_multiplier
            .saturating_mul(self.subject.patience().into())
            .max(1)
    }

    /// Returns the plan adapted to the engine: liveness timeouts are multiplied and follow the drawn limits, and the core is
    /// enlarged until it contains one of the quorums that the engine declares. If the membership can
    /// change, or if the engine is a server, the heal decides the core instead.
    pub fn effective_plan(&self) -> Plan {
        let subject = self.subject;
        let mut plan = self
            .plan
            .with_timeout_multiplier(self.total_timeout_multiplier());
        let allowance = recovery_allowance(&plan, subject, &self.setup());
        plan.heal.progress_within = plan.heal.progress_within + allowance;
        plan.heal.first_answer_within = plan.heal.first_answer_within + allowance;
        plan.end.time += allowance;
        let budgets = 1 + allowance.0 / ALLOWANCE_PER_EVENT_BUDGET.0;
        plan.end.events = plan.end.events.saturating_mul(budgets);
        if !plan.follows_membership() && !subject.declared_platform().lists_tolerated_faults {
            let quorums = subject.quorums(&self.setup());
            plan.extend_core(missing_for_quorum(&quorums, &plan.heal.core));
        }
        plan
    }
}

/// Returns the configuration of the replicas of `plan`, with full instrumentation and no injected bug.
pub fn setup_of(plan: &Plan) -> Setup {
    Setup {
        cluster: CLUSTER_ID,
        replicas: plan.cluster.replicas,
        knobs: plan.cluster.knobs.clone(),
        bug: None,
        probe: ProbeLevel::Full,
    }
}

/// Runs a plan to its end and checks it.
///
/// Returns the raw verdict, so a failure that the scenario expects is still a failure. For the
/// verdict that a sweep reports, use [`final_verdict::decide`].
pub fn run(spec: &RunSpec) -> RunOutcome {
    if let Some(message) = invalid_declaration(spec.subject, &spec.setup()) {
        let failure = RunFailure::new(Verdict::Panic, PORT, FailureReason::text(message));
        return RunOutcome::of(record_with_verdict(&spec.plan, Some(failure)));
    }
    let name = || run_name(&spec.plan.scenario, spec.plan.seed);
    let _watched = spec.subject.runner().and_then(|it| it.watch_run(name()));
    // A plan that lists its branches replays the result of an earlier search.
    if spec.plan.strategy == Strategy::Branching && spec.plan.branches.is_empty() {
        run_branching(spec)
    } else {
        run_linear(spec)
    }
}

/// Runs a plan step by step, with the second-fault audit after each step of the fault phase.
fn run_linear(spec: &RunSpec) -> RunOutcome {
    let mut trunk = Run::start(spec, spec.checker());
    let mut audit = SecondFaultAudit::new(spec, &mut trunk);
    trunk.guarded(|trunk| {
        while audit.is_active(trunk) {
            if let Err(failure) = trunk.step() {
                return trunk.end_with(Err(failure));
            }
            audit.after_step(trunk);
        }
        if !audit.is_repetition {
            trunk.run_to_completion();
        }
    });
    audit.outcome(trunk, |spec| Run::completed(spec, spec.checker()))
}

/// Runs a plan and a branching search from it.
///
/// If a branch fails or is inconclusive, returns the outcome of replaying that branch from the
/// start. Otherwise returns the trunk's outcome; if the trunk passed, its digest and coverage
/// include all branches.
fn run_branching(spec: &RunSpec) -> RunOutcome {
    let mut trunk = Run::start(spec, spec.checker());
    let searched = branch_search::search(&mut trunk);
    if let Some(branches) = searched.failed {
        let mut replay = spec.clone();
        replay.plan.branches.clone_from(&branches);
        let run = Run::completed(&replay, spec.checker());
        let mut outcome = run.into_outcome(&replay);
        if matches!(outcome.record.verdict, Verdict::Pass | Verdict::Excused) {
            let message = "a branch failed, but passed when it was replayed from the start; \
                           check that `Process::fork` copies all state";
            Cause::Nondeterminism.fail(&mut outcome.record, message.to_owned());
        }
        return RunOutcome {
            branches,
            effects: trunk.world.cluster().effects_by_fault(),
            ..outcome
        };
    }
    let passed = trunk.failure.is_none();
    let mut outcome = trunk.into_outcome(spec);
    if passed {
        outcome.record.digest = format!("{:016x}", searched.digest);
        outcome.record.cells = searched.coverage.cells;
        outcome.record.states = searched.coverage.states;
    }
    outcome
}

/// Runs a plan and returns the random decisions for each message and disk operation, as overrides
/// that reproduce them.
pub fn decisions(spec: &RunSpec) -> Vec<Override> {
    let mut run = Run::start(spec, spec.checker());
    run.world.cluster_mut().ctx.overrides.start_recording();
    // The decisions made before a panic are still valid.
    let _ = catch_panic(|| run.run_to_completion());
    let decisions = run.world.cluster_mut().ctx.overrides.take_recorded();
    let _ = catch_panic(|| drop(run));
    decisions
}

/// Runs a plan with `oracle` in place of the standard trace checkers.
pub fn run_with_checker<J: TestOracle>(spec: &RunSpec, oracle: J) -> RunOutcome {
    Run::completed(spec, oracle).into_outcome(spec)
}

impl<J: TestOracle> Run<J> {
    fn completed(spec: &RunSpec, oracle: J) -> Self {
        let mut run = Self::start(spec, oracle);
        run.guarded(Self::run_to_completion);
        run
    }

    fn start(spec: &RunSpec, oracle: J) -> Self {
        let (subject, setup) = (spec.subject, spec.setup());
        let plan = Arc::new(spec.effective_plan());
        let (event_log, html) = match spec.record {
            Recording::Nothing => (false, false),
            Recording::EventLog | Recording::Steps => (true, false),
            Recording::Everything => (true, true),
        };
        log_capture::set_capture(event_log || html);
        let log_recorder = event_log.then(|| EventLogRecorder::new(Some(subject)));
        let spacetime = html.then(|| SpacetimeRecorder::new(subject, plan.cluster.replicas));
        let recorder =
            (event_log || html).then(|| (HistoryRecorder::default(), (log_recorder, spacetime)));
        let observer = (oracle, recorder);
        let mut world = World::start(
            plan.clone(),
            subject,
            setup,
            decision_source(&plan),
            observer,
        );
        if spec.checks == CheckScope::Client {
            world.cluster_mut().instrumentation.exclude_from_checks();
            world.cluster_mut().enable_targeted_audits();
        }
        world.sim_mut().script.expecting = match spec.checks {
            _ if !spec.check_filter.is_enabled(EXPECTATION) => ExpectationFilter::Nothing,
            CheckScope::Client => ExpectationFilter::Answers,
            CheckScope::All => ExpectationFilter::All,
        };
        let exposes_internals = subject.tells_facts() == FactLevel::All && subject.shows_media();
        let rules = RunRules {
            check_filter: spec.check_filter.clone(),
            exposes_internals,
            timeout_multiplier: spec.total_timeout_multiplier(),
            corruption_budget: spec.plan.budget,
        };
        let mut run = Self::new(plan, rules, world);
        run.steps = (spec.record == Recording::Steps).then(Vec::new);
        run
    }
}

#[cfg(test)]
mod tests;
