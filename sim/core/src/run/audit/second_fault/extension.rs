//! A copy of a run that gets further faults, and the plan that repeats it from the start.
//!
//! Invariant: an [`ExtendedRun`] handles the same events as a run of its [extended](Extension::apply_to_spec)
//! plan. An extension therefore removes no fault from the plan, and adds none from which a setting of the run is
//! derived, such as a burst, which enlarges the disk budget.

use std::collections::BTreeSet;
use std::sync::Arc;

use synod_adapter::ids::FaultNumber;
use synod_adapter::time::{Instant, Span};
use synod_check::verdict::{RunFailure, TestOracle};
use synod_scenario::fault::Fault;
use synod_scenario::plan::{Plan, TimedFault};

use crate::run::RunSpec;
use crate::run::state::{ObservedWorld, Run};

/// The time from the last event to an added fault. A fault in the plan starts before all other events of its
/// instant, so it needs an instant of its own.
const GAP: Span = Span(1);

/// The lowest number of an added fault. The steps of a script take the numbers from 1.
const FIRST_NUMBER: u16 = 30_000;
/// The duration of a fault that is instantaneous, or is ended at once.
pub(super) const BRIEFLY: Span = Span::from_millis(1);
const END_FAULTS: &str = "end-faults";

/// Returns the fault that ends all others, for [`ExtendedRun::inject`].
pub(super) fn end_faults() -> (Fault, Span) {
    (Fault::new(END_FAULTS), BRIEFLY)
}

/// The changes to a plan from some time on. All times are those of the plan, and so exclude the startup.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Extension {
    /// The plan's own timed faults do not start after this time.
    pub from: Instant,
    pub faults: Vec<TimedFault>,
    /// The end of the fault phase of a copy that runs to its end, at the planned time or earlier.
    pub heal_at: Option<Instant>,
}

impl Extension {
    pub fn apply_to_spec(&self, spec: &RunSpec) -> RunSpec {
        RunSpec {
            plan: self.apply(&spec.plan),
            ..spec.clone()
        }
    }

    /// Returns `plan` with these changes. Its own later faults move beyond the end of the run.
    fn apply(&self, plan: &Plan) -> Plan {
        let mut plan = plan.clone();
        for later in plan.nemesis.iter_mut().filter(|it| it.at > self.from) {
            later.at += Span(plan.end.time.0);
        }
        for (index, timed) in self.faults.iter().enumerate() {
            // The file should show how long the fault has lasted.
            let mut ends = self.faults[index..].iter();
            let end = ends.find(|it| it.fault.kind() == END_FAULTS && it.at > timed.at);
            let hold = end.map_or(timed.hold, |end| timed.hold.min(end.at - timed.at));
            plan.nemesis.push(TimedFault {
                hold,
                ..timed.clone()
            });
        }
        plan.nemesis.sort_by_key(|timed| timed.at);
        if let Some(heal_at) = self.heal_at {
            // The scenario's deadlines suit the state at its own heal, by which a backlog may have drained.
            // The added faults can keep a backlog even until then.
            let mut extra = plan.heal.progress_within + (plan.heal.at - heal_at);
            if plan.network.bandwidth > 0 {
                // After an outage, the replicas send the uncommitted entries again. On a saturated link,
                // that can take as long as the whole fault phase.
                extra = extra + (plan.heal.at - Instant(0));
            }
            plan.end.time += extra;
            plan.heal.progress_within = plan.heal.progress_within + extra;
            plan.heal.first_answer_within = plan.heal.first_answer_within + extra;
        }
        if let Some(heal_at) = self.heal_at.filter(|at| *at < plan.heal.at) {
            plan.heal.at = heal_at;
            // No fault of a reproducer outlasts the heal. These have all ended before it.
            for timed in plan.nemesis.iter_mut().filter(|it| it.at < heal_at) {
                timed.hold = timed.hold.min(heal_at - timed.at);
            }
        }
        plan
    }
}

/// The reason why an [`ExtendedRun`] takes no further fault.
pub(super) enum Stop {
    Failed(Box<RunFailure>),
    /// The fault phase has reached its planned end. The heal has not begun, so its deadlines can
    /// still change.
    HealIsDue,
}

/// A copy of a run in its fault phase. It has no recorders, and starts no audits.
pub(super) struct ExtendedRun<J: TestOracle> {
    pub run: Run<J>,
    pub extension: Extension,
    startup: Span,
}

impl<J: TestOracle> ExtendedRun<J> {
    /// Returns `None` if the plan has not started, or the engine cannot be copied.
    pub fn of(trunk: &mut Run<J>) -> Option<Self> {
        let startup = trunk.world.cluster().startup()?;
        let mut run = trunk.fork_without_recorders()?;
        run.audit_log.is_suspended = true;
        run.world.cluster_mut().ctx.is_audit = true;
        let from = Instant(run.world.now().0 - startup.0);
        run.world.cluster_mut().cancel_faults_after(from);
        Some(Self {
            run,
            startup,
            extension: Extension {
                from,
                faults: Vec::new(),
                heal_at: None,
            },
        })
    }

    /// Starts `faults` in this order at the next free instant, each with its duration.
    pub fn inject(&mut self, faults: impl IntoIterator<Item = (Fault, Span)>) -> Result<(), Stop> {
        let at = self.next_free_instant()?;
        for (fault, hold) in faults {
            let number = self.unused_number();
            let heal_at = self.run.plan.heal.at;
            let timed = TimedFault {
                number,
                at,
                hold: if at < heal_at {
                    hold.min(heal_at - at)
                } else {
                    hold
                },
                fault,
            };
            self.extension.faults.push(timed.clone());
            self.run.world.cluster_mut().add_fault(timed);
        }
        self.run_until(GAP, &mut |_| false).map(drop)
    }

    /// Handles events until one makes `condition` true, or none is due `within` this time. Returns whether
    /// the condition has held.
    pub fn run_until(
        &mut self,
        within: Span,
        condition: &mut dyn FnMut(&mut ObservedWorld<J>) -> bool,
    ) -> Result<bool, Stop> {
        let end = self.run.world.now() + within;
        while self.run.world.next_at().is_some_and(|at| at <= end) {
            self.step()?;
            if condition(&mut self.run.world) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Ends the fault phase, and runs to the end. The script must be done.
    /// `spec` is that of the original run.
    pub fn heal_and_finish(&mut self, spec: &RunSpec) {
        let ended = self.inject([end_faults()]);
        self.extension.heal_at = match ended.and_then(|()| self.next_free_instant()) {
            Err(Stop::Failed(failure)) => return self.run.end_with(Err(*failure)),
            Err(Stop::HealIsDue) => Some(self.run.plan.heal.at),
            Ok(at) => Some(at),
        };
        let extended = self.extension.apply_to_spec(spec);
        self.run.plan = Arc::new(extended.effective_plan());
        self.run.world.cluster_mut().set_deadlines(&self.run.plan);
        self.run.run_to_completion();
    }

    fn unused_number(&self) -> FaultNumber {
        let plan = &self.run.plan;
        let timed = plan.nemesis.iter().chain(&self.extension.faults);
        let scripted = plan.script.iter().filter_map(|it| it.verb.fault());
        let used = timed.map(|it| it.number).chain(scripted.map(|it| it.0));
        let used = BTreeSet::from_iter(used.map(|it| it.0));
        let unused = (FIRST_NUMBER..u16::MAX).find(|it| !used.contains(it));
        FaultNumber(unused.expect("a plan has far fewer faults than numbers"))
    }

    /// Advances until no event is due within the [`GAP`], and returns the plan's time at its end.
    fn next_free_instant(&mut self) -> Result<Instant, Stop> {
        loop {
            let world = &self.run.world;
            let at = Instant(world.now().0 - self.startup.0) + GAP;
            let is_over = at >= self.run.plan.heal.at && world.script_is_done();
            if !is_over && world.next_at().is_none_or(|next| next > at + self.startup) {
                return Ok(at);
            }
            self.step()?;
        }
    }

    /// Handles the next event, unless the heal comes first.
    fn step(&mut self) -> Result<(), Stop> {
        let (world, heal_at) = (&self.run.world, self.run.plan.heal.at + self.startup);
        let is_due = world.now() >= heal_at || world.next_at().is_none_or(|at| at > heal_at);
        if is_due && world.script_is_done() {
            return Err(Stop::HealIsDue);
        }
        self.run.step().map_err(|it| Stop::Failed(Box::new(it)))
    }
}
