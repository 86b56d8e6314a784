//! The state machine of a run: its phase, its world, and the limits on events and memory.
//!
//! No state lives on the call stack, so a run can be copied between any two steps. The copy
//! continues identically unless it takes a [`Branch`]. Each step handles exactly one event,
//! including the audits that the event starts.

use std::collections::BTreeMap;
use std::sync::Arc;

use synod_adapter::contract::{majorities, short_of};
use synod_adapter::ids::Node;
use synod_adapter::time::Instant;
use synod_check::checkers::checker::Checker;
use synod_check::checkers::jury::{Jury, UNEXPLAINED_HALT};
use synod_check::checkers::progress::Progress;
use synod_check::panics::{Caught, caught};
use synod_check::trace::observer::Observer;
use synod_check::trace::recorder::Recorder;
use synod_check::trace::spacetime::Spacetime;
use synod_check::trace::tale::Teller;
use synod_check::verdict::undecided::Undecided;
use synod_check::verdict::{Closing, Failure, Judge, OUT_OF_MEMORY};
use synod_reports::fingerprint::with_note;
use synod_reports::record::{Operations, Service, Verdict};
use synod_scenario::choices::Branch;
use synod_scenario::choices::strike::{Blow, Strike};
use synod_scenario::fault::DamageBudget;
use synod_scenario::plan::{Plan, length};

use crate::world::world::{UnexplainedHalt, World};

/// The memory limit of the simulated world, about 100 times a typical run's use.
///
/// A run that exceeds the limit gets the verdict `lost`. [Longer](synod_scenario::plan::length)
/// runs have a higher limit. Observers are not counted, so the verdict does not depend on them.
pub const ACCOUNTED_BYTES_MAX: u64 = 256 << 20;
/// The number of events between two checks of the memory limit.
const WEIGH_EVERY: u64 = 1024;

/// The number of events at one simulated instant that counts as a livelock. A whole run with zero
/// latencies takes about a twentieth of this.
const AT_ONE_INSTANT_MAX: u64 = 500_000;

/// The latencies of the writes after the heal, in microseconds of simulated time.
#[derive(Clone, Default)]
pub(super) struct Waits {
    /// The latencies in the current round.
    pub round: Vec<u64>,
    /// The latencies in the first round, which starts at the heal.
    pub first: Vec<u64>,
    /// The latencies in all later rounds.
    pub later: Vec<u64>,
}

/// The phases of a run, in order.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Phase {
    /// The fault phase: the workload, the script and the nemesis are active.
    Chaos,
    /// The core is healed, and each client performs one write per round.
    Writes(Round),
    /// Clients are idle until the given time, so that followers can catch up.
    Quiet(Instant),
    /// A new client reads `asked` keys, and must have all results by `end`.
    ReadBack { asked: usize, end: Instant },
    /// The digest and counters are fixed. The core must have applied all committed slots by `end`.
    CatchUp { end: Instant },
    /// Waiting for elections to stop. `lulls` idle periods have ended with a new campaign, and the
    /// current period lasts until `until`.
    Unrest { lulls: u32, until: Instant },
    /// The run has ended and the final checks have run.
    Over,
}

/// A round of writes after the heal.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Round {
    /// The index of the round, starting at 0.
    pub number: usize,
    /// The number of writes started in this round.
    pub asked: usize,
    pub begin: Instant,
    /// The deadline for all rounds together.
    pub end: Instant,
}

/// The digest and the counters that the run's record reports.
#[derive(Clone)]
pub(super) struct Frozen {
    pub(super) digest: u64,
    pub(super) events: u64,
    pub(super) delivered: u64,
    pub(super) invoked: u64,
    pub(super) operations: BTreeMap<String, Operations>,
    pub(super) service: Service,
    pub(super) now: Instant,
    pub(super) faults: BTreeMap<String, u64>,
    pub(super) milestones: BTreeMap<String, u64>,
    /// How often the injected bug was reached, and how often it was triggered.
    pub(super) bug: (u64, u64),
}

/// A world observed by the checker `J` and, optionally, by recorders.
pub(super) type Observed<J> = World<(J, Option<Recorders>)>;

/// The recorders of the client history, the event log and the HTML report's data.
pub(super) type Recorders = (Recorder, (Option<Teller>, Option<Spacetime>));

/// A run in progress.
pub(super) struct Run<J: Judge> {
    pub(super) plan: Arc<Plan>,
    /// Whether the system under test emits all instrumentation events and can decode its files.
    pub(super) shows: bool,
    pub(super) world: Observed<J>,
    pub(super) jury: Jury,
    /// The multiplier of the last-quorum audit's timeout.
    pub(super) patience: u64,
    /// The corruption budget that the scenario declares. `plan.budget` differs when the core was
    /// enlarged, because the core may then include a replica with a corrupt disk.
    pub(super) budget: DamageBudget,
    pub(super) phase: Phase,
    /// See [`RunOutcome::steps`](super::RunOutcome::steps).
    pub(super) steps: Vec<(u64, u64)>,
    /// The number of the plan's branches taken so far.
    pub(super) taken: usize,
    /// The number of the plan's crash points injected so far.
    pub(super) struck: usize,
    /// The number of events in the fault phase.
    pub(super) healed_after: u64,
    /// The core replicas that had not halted on corruption when the current round or phase began.
    pub(super) core: Vec<Node>,
    /// The number of events since simulated time last advanced.
    pub(super) at_once: u64,
    /// The number of quorums tested by last-quorum audits.
    pub(super) audits: u64,
    /// The number of forks made by fencing audits.
    pub(super) fences: u64,
    /// The number of times that a disk was inspected for leaked files.
    pub(super) looked: u64,
    /// The number of keys read successfully by the final reads.
    pub(super) read_back: u64,
    /// The number of messages delivered in the fault phase.
    pub(super) in_weather: u64,
    pub(super) waits: Waits,
    /// The number of campaigns before the current idle period.
    pub(super) campaigns: u64,
    pub(super) failure: Option<Failure>,
    /// The first inconclusive audit. The run continues and may still fail, but cannot pass.
    pub(super) doubt: Option<Failure>,
    pub(super) frozen: Option<Frozen>,
    /// Whether a panic destroyed a process's counters of the injected bug.
    pub(super) uncounted: bool,
}

/// The result of advancing a run. An error ends the run.
pub(super) type Step = Result<(), Failure>;

/// Runs the final checks of a fork that ended with `result`.
///
/// The checks run even after a panic, because a lost write is more severe. They are skipped after
/// a failed assertion, which is equally severe and happened first.
pub(super) fn last_word<T>(judge: &mut impl Judge, result: &Result<T, Failure>) -> Closing {
    match (result, judge.violation()) {
        (Err(failure), _) if failure.class == Verdict::Safety => Closing::Passed,
        (_, Some(violation)) => Closing::Failed(violation),
        (_, None) => judge.close(&[]),
    }
}

impl<J: Judge> Run<J> {
    pub(super) fn new(plan: Arc<Plan>, shows: bool, world: Observed<J>, jury: Jury) -> Self {
        Self {
            budget: plan.budget,
            plan,
            shows,
            world,
            jury,
            patience: 1,
            phase: Phase::Chaos,
            steps: Vec::new(),
            taken: 0,
            struck: 0,
            healed_after: 0,
            core: Vec::new(),
            at_once: 0,
            audits: 0,
            fences: 0,
            looked: 0,
            read_back: 0,
            in_weather: 0,
            waits: Waits::default(),
            campaigns: 0,
            failure: None,
            doubt: None,
            frozen: None,
            uncounted: false,
        }
    }

    /// Returns a copy that continues identically, or `None` if the engine cannot be copied.
    pub(super) fn fork(&self) -> Option<Self> {
        Some(Self {
            plan: self.plan.clone(),
            world: self.world.fork()?,
            steps: self.steps.clone(),
            jury: self.jury.clone(),
            core: self.core.clone(),
            waits: self.waits.clone(),
            failure: self.failure.clone(),
            doubt: self.doubt.clone(),
            frozen: self.frozen.clone(),
            ..*self
        })
    }

    /// Reseeds all further random decisions with `salt`, and adds the branch to the plan so that a
    /// replay takes it too.
    pub(super) fn branch(&mut self, salt: u64) {
        let event = self.world.events();
        self.world.branch(salt);
        let plan = Arc::make_mut(&mut self.plan);
        plan.branches.insert(self.taken, Branch { event, salt });
        self.taken += 1;
    }

    /// Returns the final digest if it is fixed, and otherwise the current digest.
    pub(super) fn digest(&self) -> u64 {
        let frozen = self.frozen.as_ref().map(|frozen| frozen.digest);
        frozen.unwrap_or_else(|| self.world.digest())
    }

    /// Returns the number of events, excluding those after the digest was fixed. The number of
    /// those later events depends on instrumentation.
    pub(super) fn events(&self) -> u64 {
        let frozen = self.frozen.as_ref().map(|frozen| frozen.events);
        frozen.unwrap_or_else(|| self.world.events())
    }

    /// Injects `strike`, adds it to the plan for replays, and runs to the end.
    pub(super) fn goes_on(&mut self, strike: &Strike) {
        let plan = Arc::make_mut(&mut self.plan);
        plan.strikes.insert(self.struck, strike.clone());
        self.struck += 1;
        match self.strike(strike) {
            Ok(()) => self.whole(),
            Err(failure) => self.failure = Some(self.weighed(failure)),
        }
    }

    /// Runs to the end and stores the result in `self.failure`. An inconclusive audit takes
    /// precedence over a pass and over an excused stall.
    pub(super) fn whole(&mut self) {
        let ended = loop {
            if self.phase == Phase::Over {
                break self.all_is_matched();
            }
            if let Err(failure) = self.step() {
                break Err(self.weighed(failure));
            }
        };
        let (failure, inconclusive) = (ended.err(), self.doubt.take());
        let fails = |failure: &Failure| failure.class != Verdict::Excused;
        self.failure = failure.clone().filter(fails).or(inconclusive).or(failure);
    }

    /// Ends the run after a panic. If the final checks also panic, reports the first panic.
    pub(super) fn panicked(&mut self, panic: &Caught) {
        self.uncounted |= self.world.forget_the_torn();
        let failure = Failure::of_panic(panic);
        let most_severe = caught(|| self.weighed(failure.clone()));
        self.failure = Some(most_severe.unwrap_or(failure));
    }

    /// Checks the history of a run that `failure` ended early, and returns the more severe result.
    ///
    /// Without this, a known stall would hide a lost write in the same run.
    pub(super) fn weighed(&mut self, mut failure: Failure) -> Failure {
        if matches!(failure.class, Verdict::Liveness | Verdict::Expectation) {
            failure.message = with_note(failure.message, self.world.full_disks());
        }
        if self.phase == Phase::Over || failure.class == Verdict::Safety {
            return failure;
        }
        match self.world.observer_mut().0.close(&[]) {
            Closing::Failed(violation) => violation.into(),
            Closing::Unknown { check, message } if failure.class == Verdict::Excused => {
                Failure::new(Verdict::Inconclusive, check, message)
            }
            Closing::Passed | Closing::Unknown { .. } => failure,
        }
    }

    /// Handles the next event and the audits that it starts, or ends the run.
    pub(super) fn step(&mut self) -> Step {
        let events = self.world.events();
        if self.world.observer().1.is_some() {
            self.steps.push((events, self.world.number()));
        }
        while let Some(branch) = self.plan.branches.get(self.taken)
            && branch.event == events
        {
            self.world.branch(branch.salt);
            self.taken += 1;
        }
        let strike = self.plan.strikes.get(self.struck);
        let strike = strike.filter(|strike| strike.event == events).cloned();
        if let Some(strike) = &strike {
            self.world.cut_short(strike);
        }
        while self.world.events() == events && self.phase != Phase::Over {
            self.turn()?;
        }
        if let Some(strike) = strike
            && self.world.take_cut()
        {
            self.struck += 1;
            self.strike(&strike)?;
        }
        Ok(())
    }

    /// Injects `strike` at the point where the last step was cut short.
    ///
    /// After a crash, audits that each quorum still holds all acknowledged writes, and that a
    /// promise sent just before the crash still holds.
    pub(super) fn strike(&mut self, strike: &Strike) -> Step {
        self.world.blow_falls(strike);
        self.check()?;
        if self.world.acknowledged() > 0 && strike.by != Blow::Failure {
            self.last_quorum_audit()?;
        }
        match self.world.take_last_word() {
            Some(pledge) => self.fencing_audit(&pledge),
            None => Ok(()),
        }
    }

    /// Handles at most one event, or moves to the next phase.
    fn turn(&mut self) -> Step {
        match self.phase {
            Phase::Chaos => self.chaos(),
            Phase::Writes(round) => self.writes(round),
            Phase::Quiet(until) => self.quiet(until),
            Phase::ReadBack { asked, end } => self.reads(asked, end),
            Phase::CatchUp { end } => self.catch_up(end),
            Phase::Unrest { lulls, until } => self.unrest(lulls, until),
            Phase::Over => Ok(()),
        }
    }

    /// Describes the plan's branches, crash points and overrides that the run never reached.
    pub(super) fn unmatched(&self) -> Vec<String> {
        let left = self.plan.branches[self.taken..].iter();
        let branches = left.map(|branch| format!("the branch after event {}", branch.event));
        let strikes = self.plan.strikes[self.struck..].iter();
        let strikes = strikes.map(|strike| format!("the crash point at {strike}"));
        branches
            .chain(strikes)
            .chain(self.world.unmatched())
            .collect()
    }

    /// Makes the run inconclusive if it missed a part of its plan, since the run then differs from
    /// the run that the plan describes.
    fn all_is_matched(&self) -> Step {
        let unmatched = self.unmatched();
        if unmatched.is_empty() {
            return Ok(());
        }
        let message = format!(
            "the run never reached these parts of its plan: {}",
            unmatched.join("; ")
        );
        Err(Failure::undecided(Undecided::Unmatched, message))
    }

    /// Handles one event, and enforces the limits on events, memory and stopped time.
    pub(super) fn event(&mut self) -> Step {
        let budget = self.plan.end.events;
        if self.world.events() >= budget {
            let message = format!(
                "the run used up its budget of {budget} events; if it is only long, raise \
                 `[end] events`"
            );
            return Err(Failure::undecided(Undecided::Events, message));
        }
        let before = self.world.now();
        self.world.advance();
        self.time_goes_on(before)?;
        if self.world.events().is_multiple_of(WEIGH_EVERY) {
            self.weigh()?;
        }
        self.check()
    }

    /// Detects a process that stops simulated time by always setting a deadline that is already
    /// due. Corruption never excuses this. With the progress check disabled, the run is
    /// inconclusive.
    fn time_goes_on(&mut self, before: Instant) -> Step {
        self.at_once += 1;
        if self.world.now() != before {
            self.at_once = 0;
        }
        if self.at_once != AT_ONE_INSTANT_MAX {
            return Ok(());
        }
        let mut message = format!("simulated time did not advance for {AT_ONE_INSTANT_MAX} events");
        if let Some(node) = self.world.restless() {
            let now = self.world.now();
            message += &format!(": {node} keeps setting its deadline to {now} or earlier");
        }
        Err(if self.jury.has(Progress::NAME) {
            Failure::new(Verdict::Liveness, Progress::NAME, message)
        } else {
            Failure::undecided(Undecided::Events, message)
        })
    }

    /// Fails if the world exceeds its memory limit.
    pub(super) fn weigh(&self) -> Step {
        let limit = length::memory(ACCOUNTED_BYTES_MAX, length::length(&self.plan.end));
        if self.world.accounted_bytes() <= limit {
            return Ok(());
        }
        let mut message = format!(
            "the run exceeded its memory limit of {} MiB before event #{}",
            limit >> 20,
            self.world.number()
        );
        if let Some((node, bytes)) = self.world.heaviest() {
            message += &format!("; {node} uses the most, {} MiB", bytes >> 20);
        }
        Err(Failure::new(Verdict::Lost, OUT_OF_MEMORY, message))
    }

    /// Fails if a replica halted without cause, an expectation failed or a checker stopped the run.
    pub(super) fn check(&self) -> Step {
        self.unexplained_halts()?;
        if !self.world.has_ended() {
            return Ok(());
        }
        if let Some(failure) = self.world.failure() {
            return Err(failure.clone());
        }
        match self.world.observer().0.violation() {
            Some(violation) => Err(violation.into()),
            None => Err(Failure::undecided(
                Undecided::Observer,
                "an observer stopped the run without reporting a violation",
            )),
        }
    }

    /// Handles the next event if it is due by `end`. Otherwise advances the time to `end` and
    /// returns true.
    pub(super) fn event_until(&mut self, end: Instant) -> Result<bool, Failure> {
        if self.world.next_at().is_some_and(|at| at <= end) {
            self.event()?;
            return Ok(false);
        }
        self.world.run_until(end);
        Ok(true)
    }

    /// Calls `act` on an audit's fork, and turns a panic into a failure that cites `description`.
    ///
    /// The injected bug's counts in the fork, minus `bug_before`, are added to this run.
    pub(super) fn in_fork<A: Observer, T>(
        &mut self,
        fork: &mut World<A>,
        bug_before: (u64, u64),
        description: &str,
        act: impl FnOnce(&mut World<A>) -> T,
    ) -> Result<T, Failure> {
        let result = caught(|| act(fork));
        self.uncounted |= result.is_err() && fork.forget_the_torn();
        self.world.count_audit(fork, bug_before);
        result.map_err(|panic| {
            let failure = Failure::of_panic(&panic);
            let message = format!("in a fork where {description}: {}", failure.message);
            Failure { message, ..failure }
        })
    }

    /// Returns those of `nodes` that have not halted permanently because of corruption.
    pub(super) fn trusting(&self, nodes: &[Node]) -> Vec<Node> {
        nodes
            .iter()
            .copied()
            .filter(|node| !self.world.distrustful().any(|halted| halted == *node))
            .collect()
    }

    /// Fails if a replica halted or reported corruption, and no injected fault explains it.
    pub(super) fn unexplained_halts(&self) -> Step {
        let Some(halt) = self.world.unexplained_halt() else {
            return Ok(());
        };
        if !self.jury.has(UNEXPLAINED_HALT) {
            return Ok(());
        }
        let UnexplainedHalt { node, reason, .. } = halt;
        let message = if halt.damaged {
            format!("{node} reported corruption, but its disk has no injected corruption: {reason}")
        } else {
            format!("{node} halted, but no injected fault explains the halt: {reason}")
        };
        Err(Failure::new(Verdict::Safety, UNEXPLAINED_HALT, message))
    }

    /// Whether a disk was corrupted or lost in a scenario with no corruption budget. The cluster
    /// may then stop answering, but must not answer wrongly.
    pub(super) fn is_past_budget(&self) -> bool {
        self.budget == DamageBudget::None && self.world.was_damaged()
    }

    /// Whether corruption may explain a slow core: the run is past its budget, or the core was
    /// enlarged and includes a replica whose disk was corrupted or lost.
    pub(super) fn is_impaired(&self) -> bool {
        let is_victim = |node: &Node| self.world.has_suffered(*node);
        self.is_past_budget()
            || self.plan.budget == DamageBudget::None && self.plan.heal.core.iter().any(is_victim)
    }

    /// Reports a missed liveness deadline, with `symptoms` as the message.
    ///
    /// The stall is excused if corruption impairs the core or leaves it without a quorum. The run
    /// continues if `check` is disabled or the run is past its corruption budget.
    pub(super) fn stall(&self, check: &str, symptoms: &[String]) -> Step {
        if self.is_past_budget() || !self.jury.has(check) {
            return Ok(());
        }
        let mut healthy = self.trusting(&self.plan.heal.core);
        healthy.retain(|node| !self.world.repairs(*node));
        let mut quorums = self.world.quorums();
        if quorums.is_empty() {
            quorums = majorities(self.plan.cluster.replicas);
        }
        let excused = (self.is_impaired() || !short_of(&quorums, &healthy).is_empty())
            && self.world.unexplained_halt().is_none();
        Err(Failure::new(
            if excused {
                Verdict::Excused
            } else {
                Verdict::Liveness
            },
            check,
            symptoms.join("; "),
        ))
    }
}
