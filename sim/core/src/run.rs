//! One run: the whole way from a plan to a verdict.
//!
//! Chaos (until the heal, and until the script is done), heal, progress, the closing audit, the
//! checkers' last word. At sampled acknowledgements of the chaos the last-quorum audit forks off.
//! A run is a value, `course::Run`: at every event it can be copied, or go another way.
//! The digest, and all counts, are taken before anything that depends on how closely the subject is
//! watched.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::world::bookmark::Expecting;
use crate::world::tally::Milestone;
use crate::world::world::World;
use synod_adapter::catalog::{self, default_subject};
use synod_adapter::contract::short_of;
use synod_adapter::declared::impossible;
use synod_adapter::ids::FaultNumber;
use synod_adapter::process::{CLUSTER, Facts, ProbeLevel, Setup, Subject};
use synod_adapter::time::Instant;
use synod_check::checkers::answers::Answers;
use synod_check::checkers::before_durable::BeforeDurable;
use synod_check::checkers::checker::Checker;
use synod_check::checkers::convergence::Convergence;
use synod_check::checkers::jury::{
    CLOSING_AUDIT, CONTRACT, EXPECTATION, FENCING_AUDIT, FILE_LEAK, Jury, LAST_QUORUM_AUDIT,
    OF_THE_RUN, RECOVERY_TIME, UNEXPLAINED_HALT,
};
use synod_check::checkers::prefix::Prefix;
use synod_check::checkers::proposals::Proposals;
pub use synod_check::checkers::suite::Checks;
use synod_check::checkers::suite::Suite;
use synod_check::panics::caught;
use synod_check::trace::logged;
use synod_check::trace::recorder::Recorder;
use synod_check::trace::spacetime::Spacetime;
use synod_check::trace::tale::{Line, Teller};
use synod_check::verdict::court::Court;
use synod_check::verdict::undecided::Undecided;
use synod_check::verdict::{DETERMINISM, Failure, Judge, PORT};
use synod_reports::fingerprint::BEYOND_CONTRACT;
use synod_reports::record::{RunRecord, Verdict};
use synod_scenario::choices::overrides::Override;
use synod_scenario::choices::priorities::Priorities;
use synod_scenario::choices::{Branch, Choices, Seeded, Strategy};
use synod_scenario::plan::Plan;

mod branches;
mod chaos;
mod closing;
mod course;
pub mod crash_points;
mod fencing;
mod recovery;

pub use course::ACCOUNTED_BYTES_MAX;
use course::{Frozen, Run};

/// The oracle of a plan's seed.
fn oracle(plan: &Plan) -> Box<dyn Choices> {
    match plan.strategy {
        Strategy::Random | Strategy::Branching => Box::new(Seeded::new(plan.seed)),
        Strategy::Priorities => Box::new(Priorities::new(plan.seed)),
    }
}

/// What is kept of what happens in a run.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Recording {
    /// Nothing.
    #[default]
    Nothing,
    /// The history and the tale.
    Story,
    /// The history, and what a page is drawn from.
    Page,
    /// All of it.
    Everything,
}

/// What a run is a function of, beside the build.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RunSpec {
    /// The explicit plan, with the seed of the choices in it.
    pub plan: Plan,
    /// The subject's name in the catalog.
    pub subject: String,
    /// The planted bug's name.
    pub bug: Option<String>,
    /// How much to look into the subject. Never changes the digest.
    pub probe: ProbeLevel,
    /// Which checkers judge.
    pub checks: Checks,
    /// Who of them judges.
    pub jury: Jury,
    /// What to keep of what happened. Never changes the digest.
    pub record: Recording,
    /// So many times the subject's own patience: 1, but for whoever asks whether it is merely slow.
    pub patience: u64,
}

impl RunSpec {
    /// A run of the engine under development, as it is, that everybody judges.
    #[must_use]
    pub fn new(plan: Plan) -> Self {
        Self {
            plan,
            subject: default_subject().to_owned(),
            bug: None,
            probe: ProbeLevel::Full,
            checks: Checks::All,
            jury: Jury::default(),
            record: Recording::Nothing,
            patience: 1,
        }
    }

    /// What its processes are started with.
    pub fn setup(&self) -> Setup {
        Setup {
            cluster: CLUSTER,
            replicas: self.plan.cluster.replicas,
            knobs: self.plan.cluster.knobs.clone(),
            bug: self.bug.clone(),
            probe: self.probe,
        }
    }

    /// How many times as long as usual this subject may take.
    fn patience_for(&self, subject: &dyn Subject) -> u64 {
        self.patience
            .saturating_mul(subject.patience().into())
            .max(1)
    }

    /// The plan as this subject is run by it: with its patience, and one of its quorums in the core.
    pub fn plan_for(&self, subject: &dyn Subject) -> Plan {
        let mut plan = self.plan.patient(self.patience_for(subject));
        plan.heal_too(short_of(&subject.quorums(&self.setup()), &plan.heal.core));
        plan
    }
}

/// What a run gave.
#[derive(Clone, Debug)]
pub struct RunOutcome {
    /// The line for `results.jsonl`.
    pub record: RunRecord,
    /// The history as `history.jsonl`, when it was recorded.
    pub history: Option<String>,
    /// Messages that were delivered while the network had its weather.
    pub in_weather: u64,
    /// The branches that a search took to what it found.
    pub branches: Vec<Branch>,
    /// A line about each replica as it was at the end, when it was recorded.
    pub replicas: Vec<String>,
    /// One line an event that a person would want to know, when it was recorded.
    pub tale: Vec<Line>,
    /// What a page is drawn from, when it was recorded.
    pub spacetime: Option<Box<Spacetime>>,
    /// Before each step of the run, when its story was recorded: the events that were handled so far,
    /// which is what a [`Branch`] goes by, and the number of the next line of its story.
    pub steps: Vec<(u64, u64)>,
}

impl RunOutcome {
    /// A run of which nothing is kept but its line.
    #[must_use]
    pub const fn of(record: RunRecord) -> Self {
        Self {
            record,
            history: None,
            in_weather: 0,
            branches: Vec::new(),
            replicas: Vec::new(),
            tale: Vec::new(),
            spacetime: None,
            steps: Vec::new(),
        }
    }
}

/// The checks that can be named: those of the court, and those of the run.
pub fn checks() -> impl Iterator<Item = &'static str> {
    Court::names().chain(OF_THE_RUN)
}

/// Whether this check judges when only what a client can see does.
#[must_use]
pub fn is_client_visible(check: &str) -> bool {
    ![CONTRACT, FILE_LEAK].contains(&check)
        && (!Suite::NAMES.contains(&check) || Suite::sees_as_clients(check))
}

/// Whether this check judges where these do, and of them this jury.
#[must_use]
pub fn judges(check: &str, checks: Checks, jury: &Jury) -> bool {
    jury.has(check) && (checks == Checks::All || is_client_visible(check))
}

/// Runs a plan to its end and judges it. A subject that is not in the catalog is inconclusive.
#[must_use]
pub fn run(spec: &RunSpec) -> RunOutcome {
    run_counting(spec, &mut BTreeMap::new())
}

/// As [`run`], and stores in `effects` how often each fault of the plan took effect.
pub fn run_counting(spec: &RunSpec, effects: &mut BTreeMap<FaultNumber, u64>) -> RunOutcome {
    let Some(subject) = catalog::find(&spec.subject) else {
        let message = format!("there is no subject {:?}", spec.subject);
        let failure = Failure::undecided(Undecided::Subject, message);
        return RunOutcome::of(blank(&spec.plan, Some(failure)));
    };
    if let Some(message) = impossible(subject, &spec.setup()) {
        let failure = Failure::new(Verdict::Panic, PORT, message);
        return RunOutcome::of(blank(&spec.plan, Some(failure)));
    }
    let court = || {
        let RunSpec {
            plan, checks, jury, ..
        } = spec;
        let replicas = plan.cluster.replicas;
        Court::new(replicas, subject.reader(), *checks, jury.clone())
    };
    // A plan with branches has found its way.
    if spec.plan.strategy == Strategy::Branching && spec.plan.branches.is_empty() {
        run_branching(spec, subject, &court, effects)
    } else {
        let run = Run::completed(spec, subject, court());
        *effects = run.world.effects_by_fault();
        run.outcome(spec)
    }
}

/// Runs a plan and what branches off it. The outcome is the straight run's if nothing failed, with a
/// digest and the coverage of all; otherwise that of the branch that failed or was inconclusive, in a
/// straight line.
fn run_branching(
    spec: &RunSpec,
    subject: &'static dyn Subject,
    court: &dyn Fn() -> Court,
    effects: &mut BTreeMap<FaultNumber, u64>,
) -> RunOutcome {
    let mut straight = Run::begin(spec, subject, court());
    let searched = branches::search(&mut straight);
    *effects = straight.world.effects_by_fault();
    if let Some(branches) = searched.failed {
        let mut named = spec.clone();
        named.plan.branches.clone_from(&branches);
        let mut outcome = run_judged(&named, subject, court());
        if matches!(outcome.record.verdict, Verdict::Pass | Verdict::Excused) {
            outcome.record.verdict = Verdict::Nondeterministic;
            outcome.record.check = Some(DETERMINISM.to_owned());
            let message =
                "a branch failed, and not the same run in a straight line: is `fork` a whole copy?";
            outcome.record.message = Some(message.to_owned());
        }
        return RunOutcome {
            branches,
            ..outcome
        };
    }
    let passed = straight.failure.is_none();
    let mut outcome = straight.outcome(spec);
    if passed {
        outcome.record.digest = format!("{:016x}", searched.digest);
        outcome.record.cells = searched.reached.cells;
        outcome.record.states = searched.reached.states;
    }
    outcome
}

/// What the weather decides in a run, of every message and every operation of a disk, as overrides
/// would tell it.
#[must_use]
pub fn decisions(spec: &RunSpec) -> Vec<Override> {
    let Some(subject) = catalog::find(&spec.subject) else {
        return Vec::new();
    };
    let court = Court::new(
        spec.plan.cluster.replicas,
        subject.reader(),
        spec.checks,
        spec.jury.clone(),
    );
    let mut run = Run::begin(spec, subject, court);
    run.world.keep_decisions();
    // A panic ends the run as any failure does.
    let _ = caught(|| run.whole());
    let decisions = run.world.take_decisions();
    let _ = caught(|| drop(run));
    decisions
}

/// Runs a plan of this subject under this judge.
#[must_use]
pub fn run_judged<J: Judge>(spec: &RunSpec, subject: &'static dyn Subject, judge: J) -> RunOutcome {
    Run::completed(spec, subject, judge).outcome(spec)
}

/// Checks of what replicas tell each other: there is nothing to compare where there is one.
const AMONG_REPLICAS: [&str; 3] = [BeforeDurable::NAME, Convergence::NAME, Proposals::NAME];

impl<J: Judge> Run<J> {
    fn completed(spec: &RunSpec, subject: &'static dyn Subject, judge: J) -> Self {
        let mut run = Self::begin(spec, subject, judge);
        if let Err(panic) = caught(|| run.whole()) {
            run.panicked(&panic);
        }
        run
    }

    fn begin(spec: &RunSpec, subject: &'static dyn Subject, judge: J) -> Self {
        let setup = spec.setup();
        let plan = Arc::new(spec.plan_for(subject));
        let (story, page) = match spec.record {
            Recording::Nothing => (false, false),
            Recording::Story => (true, false),
            Recording::Page => (false, true),
            Recording::Everything => (true, true),
        };
        logged::keep(story || page);
        let teller = story.then(|| Teller::new(Some(subject)));
        let spacetime = page.then(|| Spacetime::new(subject, plan.cluster.replicas));
        let recorder = (story || page).then(|| (Recorder::default(), (teller, spacetime)));
        let observer = (judge, recorder);
        let mut world = World::new(plan.clone(), subject, setup, oracle(&plan), observer);
        if spec.checks == Checks::Client {
            world.judge_without_facts();
            world.aim_audits();
        }
        world.judge_expectations(match spec.checks {
            _ if !spec.jury.has(EXPECTATION) => Expecting::Nothing,
            Checks::Client => Expecting::Answers,
            Checks::All => Expecting::All,
        });
        let shows = subject.tells_facts() == Facts::All && subject.shows_media();
        Self {
            patience: spec.patience_for(subject),
            budget: spec.plan.budget,
            ..Self::new(plan, shows, world, spec.jury.clone())
        }
    }

    fn freeze(&mut self) {
        let world = &self.world;
        let (effects, milestones) = world.counters();
        self.frozen = Some(Frozen {
            digest: world.digest(),
            events: world.events(),
            delivered: world.delivered(),
            invoked: world.operations(),
            operations: world.operations_by_kind(),
            service: world.service(),
            now: world.now(),
            faults: effects
                .map(|(effect, count)| (effect.name().to_owned(), count))
                .collect(),
            milestones: milestones
                .map(|(milestone, count)| (milestone.name().to_owned(), count))
                .collect(),
            bug: world.bug(),
        });
    }

    /// How often each check that judges, and has something to judge, compared something. Contracts
    /// count nothing: they are where the engine is.
    fn checked(&self) -> BTreeMap<String, u64> {
        let expectations = self.world.expectations_judged();
        let of_the_run = [
            (CLOSING_AUDIT, self.read_back, !self.is_past_budget()),
            (EXPECTATION, expectations, expectations > 0),
            (FENCING_AUDIT, self.fences, self.fences > 0),
            (FILE_LEAK, self.looked, self.looked > 0),
            (
                LAST_QUORUM_AUDIT,
                self.audits,
                !self.world.quorums().is_empty(),
            ),
            (
                RECOVERY_TIME,
                self.waits.first.len() as u64,
                !self.is_impaired(),
            ),
            (UNEXPLAINED_HALT, self.world.halts(), self.world.halts() > 0),
        ];
        let judging = of_the_run
            .into_iter()
            .filter(|(name, _, had_to)| *had_to && self.jury.has(name))
            .map(|(name, times, _)| (name, times));
        // Who shows nothing of its inside leaves nothing to compare for those who look there.
        // Where nothing is copied, hardly anybody hears two answers.
        let copies = self.plan.network.duplicate > 0
            || self.world.milestones(Milestone::ClientDuplicated) > 0;
        let alone = self.plan.cluster.replicas == 1;
        let applies = self.world.subject().tells_facts() != Facts::Nothing;
        let can_look = |(name, times): &(&str, u64)| {
            *times > 0
                || (self.shows
                    || !Suite::NAMES.contains(name)
                    || (applies && *name == Prefix::NAME))
                    && (copies || *name != Answers::NAME)
                    && !(alone && AMONG_REPLICAS.contains(name))
        };
        let court = self.world.observer().0.checked().into_iter();
        court
            .filter(can_look)
            .chain(judging)
            .map(|(name, times)| (name.to_owned(), times))
            .collect()
    }

    fn outcome(mut self, spec: &RunSpec) -> RunOutcome {
        if self.frozen.is_none() {
            self.freeze();
        }
        let frozen = self.frozen.take().expect("it was taken just now");
        let mut record = blank(&spec.plan, self.failure.take());
        if self.world.goes_beyond_contract() {
            record.message = record
                .message
                .map(|message| format!("{BEYOND_CONTRACT}{message}"));
        }
        record.digest = format!("{:016x}", frozen.digest);
        record.events = frozen.events;
        record.messages_delivered = frozen.delivered;
        record.virtual_seconds = seconds(frozen.now);
        record.client_operations = frozen.invoked;
        record.operations = frozen.operations;
        record.service = Some(frozen.service);
        record.audits = self.audits;
        record.accounted_bytes =
            self.world.accounted_bytes() + self.world.observer().0.accounted_bytes();
        record.checks = self.checked();
        let reached = self.world.observer().0.reached();
        record.deliveries = reached.deliveries;
        record.cells = reached.cells;
        record.states = reached.states;
        record.first_answers = std::mem::take(&mut self.waits.first);
        record.later_answers = std::mem::take(&mut self.waits.later);
        record.unmatched = self.unmatched();
        record.faults = frozen.faults;
        record.milestones = frozen.milestones;
        // A failure may come after what counts was counted, and the bug's part in it as well.
        let bug = match record.verdict {
            Verdict::Pass => frozen.bug,
            _ => self.world.bug(),
        };
        record.bug = (spec.bug.is_some() && !self.uncounted).then_some(bug);
        let recorded = self.world.observer_mut().1.take();
        let (recorder, (teller, spacetime)) =
            recorded.map_or((None, (None, None)), |(one, two)| (Some(one), two));
        let spacetime = spacetime.map(|it| it.ended(self.world.messages_in_flight()));
        let history = recorder.map(Recorder::into_history);
        let (tale, mut replicas) = teller.map(Teller::into_lines).unwrap_or_default();
        if self.world.is_healed() {
            let ailment = self.plan.heal.others.ailment();
            for node in self.plan.outside() {
                if let Some(line) = replicas.get_mut(usize::from(node.0)) {
                    line.push_str(&format!(", {ailment} for good"));
                }
            }
        }
        let (in_weather, steps) = (self.in_weather, std::mem::take(&mut self.steps));
        // An engine may panic when it is dropped, too.
        if let Err(panic) = caught(|| drop(self))
            && record.verdict == Verdict::Pass
        {
            let Failure {
                class,
                check,
                message,
            } = Failure::of_panic(&panic);
            record.verdict = class;
            (record.check, record.message) = (Some(check), Some(message));
        }
        RunOutcome {
            record,
            history,
            in_weather,
            branches: Vec::new(),
            replicas,
            tale,
            spacetime: spacetime.map(Box::new),
            steps,
        }
    }
}

#[expect(
    clippy::cast_precision_loss,
    reason = "seconds are for people and for rates"
)]
const fn seconds(at: Instant) -> f64 {
    at.0 as f64 / 1e9
}

fn blank(plan: &Plan, failure: Option<Failure>) -> RunRecord {
    let passed = RunRecord::blank(&plan.scenario, plan.seed, Verdict::Pass);
    match failure {
        Some(Failure {
            class,
            check,
            message,
        }) => RunRecord {
            verdict: class,
            check: Some(check),
            message: Some(message),
            ..passed
        },
        None => passed,
    }
}

#[cfg(test)]
mod tests;
