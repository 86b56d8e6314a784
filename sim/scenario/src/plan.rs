//! A plan is a scenario in which a seed has resolved every range and random pick. It can be
//! printed, edited, replayed and shrunk.
//!
//! Fine-grained decisions are left to the run's [`DecisionSource`](crate::choices::DecisionSource): the delay and
//! loss of each message, which unsynced sectors survive, and each client's next operation. Roles
//! such as `leader` are also resolved during the run.
//!
//! A fault's decisions are keyed by its number, which is part of the plan. Removing a fault, a
//! client or the background network faults therefore changes no other random decision.

pub(crate) mod budget;
pub mod draw;
mod entries;
pub(crate) mod faults;
pub mod reproducer;
pub(crate) mod reproducer_steps;
pub(crate) mod reproducer_values;
pub(crate) mod rng;
pub mod run_length;
pub mod samples;
#[cfg(test)]
mod tests;
pub(crate) mod timeline;

use synod_adapter::ids::{Client, FaultNumber, Node};
use synod_adapter::time::{Instant, Span};
use synod_linearizability::history::operation::Call;

use crate::choices::crash_point::CrashPoint;
use crate::choices::overrides::Override;
use crate::choices::{Branch, Strategy};
use crate::fault::{Fault, FaultBudget, ProtocolStep, ReplicaTarget, TriggerEvent};
use crate::kinds::Trait;
use crate::knobs::KnobTable;

pub use crate::expectations::{Expectation, ExpectedConfiguration, ExpectedLag, ExpectedValue};
pub use crate::settings::checks::Checks;
pub use crate::settings::clock::Clock;
pub use crate::settings::cluster::Cluster;
pub use crate::settings::disk::Disk;
pub use crate::settings::network::Network;
pub use crate::settings::phases::{Heal, RunLimits};
pub use crate::settings::workload::{OperationMix, Workload};
pub use entries::{EffectKey, EntryDraw};

/// The settings, workload and fault schedule of one run.
///
/// Invariant: a drawn plan is equal to the plan of its own [`reproducer`]. The shrinker discards a candidate
/// that breaks this.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Plan {
    /// The scenario's name: its folder and file name without the extension, as in
    /// `safety/stale-read`.
    pub scenario: String,
    /// The seed that generated the plan. It also keys the run's random decisions.
    pub seed: u64,
    /// How the run makes its random decisions.
    pub strategy: Strategy,
    /// The cluster size and the engine settings.
    pub cluster: Cluster,
    /// The knobs of the engine that differ from their defaults.
    pub knobs: KnobTable,
    /// The latency and the background faults of the network.
    pub network: Network,
    /// The latency and capacity of the disks.
    pub disk: Disk,
    /// The clock error of each replica.
    pub clocks: Vec<Clock>,
    /// The random client workload, which may be empty.
    pub workload: Workload,
    /// The keys of `[cluster]` that prepare the run, in order. The workload, the script and the nemesis wait for them.
    pub setup: Vec<Fault>,
    /// The scripted steps, in order. A step without a time starts when the previous one completes.
    pub script: Vec<Step>,
    /// The faults that start at fixed times, sorted by time.
    pub nemesis: Vec<TimedFault>,
    /// The limit on corruption and disk loss.
    pub budget: FaultBudget,
    /// The end of the fault phase.
    pub heal: Heal,
    /// The scenario's requirements in addition to the standard checks.
    pub checks: Checks,
    /// The limits on the run's length.
    pub end: RunLimits,
    /// The individual decisions that are fixed instead of random.
    pub overrides: Vec<Override>,
    /// The points at which the run switches to new random streams, in event order. Only reproducers
    /// have them.
    pub branches: Vec<Branch>,
    /// The crash points, in event order. Only reproducers have them.
    pub crash_points: Vec<CrashPoint>,
}

impl Plan {
    /// Returns all planned faults: those of the nemesis, then those of the setup and the script.
    #[inline]
    pub fn faults(&self) -> impl Iterator<Item = &Fault> {
        let scripted = self
            .script
            .iter()
            .filter_map(|step| Some(step.verb.fault()?.1));
        let timed = self.nemesis.iter().map(|timed| &timed.fault);
        timed.chain(&self.setup).chain(scripted)
    }

    /// As [`faults`](Self::faults), mutably.
    pub fn faults_mut(&mut self) -> impl Iterator<Item = &mut Fault> {
        let verbs = self.script.iter_mut().map(|step| &mut step.verb);
        let scripted = verbs.filter_map(|verb| Some(verb.fault_mut()?.1));
        let timed = self.nemesis.iter_mut().map(|timed| &mut timed.fault);
        timed.chain(&mut self.setup).chain(scripted)
    }

    /// Clears the source line numbers of the steps, which do not affect the run.
    #[must_use]
    pub fn without_lines(mut self) -> Self {
        for step in &mut self.script {
            step.line = 0;
        }
        self
    }

    /// Returns whether a fault or step depends on which replicas accepted a value.
    pub fn depends_on_accepts(&self) -> bool {
        let quorum = TriggerEvent::Protocol(ProtocolStep::CompletesQuorum);
        let awaits_quorum = |fault: &Fault| fault.awaited_event() == Some(&quorum);
        self.any_selector(ReplicaTarget::needs_accept_tracking) || self.faults().any(awaits_quorum)
    }

    /// Returns whether a fault or step depends on the durable contents of the replicas' disks.
    pub fn depends_on_storage(&self) -> bool {
        let lag = |step: &Step| {
            matches!(
                step.verb,
                Verb::Expect {
                    what: Expectation::Lag(_),
                    ..
                }
            )
        };
        self.any_selector(ReplicaTarget::needs_storage_inspection) || self.script.iter().any(lag)
    }

    /// Returns whether the voters are ever different from the set of all replicas, or a member can
    /// be replaced.
    pub fn changes_membership(&self) -> bool {
        let is_change = |fault: &Fault| fault.has(Trait::Membership);
        self.cluster.founders().len() < usize::from(self.cluster.replicas)
            || self.faults().any(is_change)
    }

    /// Returns whether the fault budget and the core are decided during the run, from the voters of
    /// the configurations that still matter. A fault may then name any replica as its victim, and
    /// [`Heal::core`] is only a preference.
    pub fn follows_membership(&self) -> bool {
        // Any raise but the first may be a stop, which the checkers must follow like a change.
        let is_later_raise = |fault: &Fault| {
            fault.kind() == "raise-version" && fault.spec.get::<u32>("version") >= 3
                || fault.has(Trait::RaisesVersion)
        };
        self.cluster.voters.is_some()
            || self.changes_membership()
            || self.faults().any(is_later_raise)
    }

    /// Returns whether the run depends on the membership and the versions that replicas report.
    pub fn uses_operator(&self) -> bool {
        let needs_status = |fault: &Fault| fault.has(Trait::Operator);
        let expects_status = |step: &Step| {
            matches!(
                step.verb,
                Verb::Expect {
                    what: Expectation::Configuration(_),
                    ..
                }
            )
        };
        self.changes_membership()
            || self.faults().any(needs_status)
            || self.script.iter().any(expects_status)
    }

    /// Returns whether any replica selector in a fault or step satisfies `predicate`.
    fn any_selector(&self, predicate: fn(&ReplicaTarget) -> bool) -> bool {
        let step = |step: &Step| match &step.verb {
            Verb::Restart(target) | Verb::Resume(target) => predicate(target),
            Verb::Expect {
                what: Expectation::Configuration(expected),
                ..
            } => expected
                .voters
                .iter()
                .chain(&expected.learners)
                .any(predicate),
            Verb::Expect { what, .. } => what.selector().is_some_and(predicate),
            _ => false,
        };
        self.faults().any(|fault| fault.any_target(predicate)) || self.script.iter().any(step)
    }
}

/// A probability distribution of durations.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Distribution {
    /// A fixed duration.
    Constant(Span),
    /// Uniform between a minimum and a maximum, both inclusive.
    Uniform(Span, Span),
    /// Exponential with a cap. It is sampled with integer arithmetic.
    Exponential {
        /// The mean before the cap is applied.
        mean: Span,
        /// The cap.
        max: Span,
    },
}

impl Distribution {
    /// Returns the mean, ignoring the cap of an exponential distribution.
    #[inline]
    pub const fn mean(&self) -> Span {
        match *self {
            Self::Constant(mean) | Self::Exponential { mean, .. } => mean,
            Self::Uniform(low, high) => Span(low.0.midpoint(high.0)),
        }
    }

    /// Returns the longest possible duration.
    #[inline]
    pub const fn longest(&self) -> Span {
        match *self {
            Self::Constant(span) | Self::Uniform(_, span) | Self::Exponential { max: span, .. } => {
                span
            }
        }
    }
}

/// A fault at a fixed time.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TimedFault {
    /// The fault's number, which is unique in the plan.
    pub number: FaultNumber,
    /// The start time.
    pub at: Instant,
    /// The duration. An instantaneous fault ignores it.
    pub hold: Span,
    /// The fault to inject.
    pub fault: Fault,
}

/// One step of a script.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Step {
    /// When the step starts.
    pub when: When,
    /// The step's action.
    pub verb: Verb,
    /// The step's line in the scenario file, for messages. 0 for a generated step.
    pub line: u32,
}

/// When a step runs.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum When {
    /// When the previous step completes.
    Next,
    /// This long after the previous step completes.
    After(Span),
    /// At this time, or when the previous step completes if that is later.
    At(Instant),
}

/// The action of a script step.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Verb {
    /// Injects a fault.
    Inject {
        /// The fault's number, which is unique in the plan.
        number: FaultNumber,
        /// The fault to inject.
        fault: Fault,
        /// The duration. With `None`, the fault lasts until a `heal` or `restart` step.
        hold: Option<Span>,
    },
    /// Ends all faults, or all faults of one class.
    Heal(HealScope),
    /// Restarts processes that are down.
    Restart(ReplicaTarget),
    /// Resumes paused processes.
    Resume(ReplicaTarget),
    /// Makes a client invoke one operation.
    Invoke {
        /// The client.
        client: Client,
        /// The operation.
        call: Call,
        /// The allowed outcomes. An empty list allows any outcome.
        expect: Vec<ExpectedOutcome>,
        /// Whether the step completes at once, instead of when the operation does.
        background: bool,
        /// The replica that gets the operation. With `None`, the client looks for the leader.
        route: Option<Route>,
    },
    /// Waits for a condition, or requires it to keep holding.
    Expect {
        /// The condition.
        what: Expectation,
        /// The time limit for the condition to become true, from the start of the step.
        within: Option<Span>,
        /// If set, the condition must instead hold for this whole duration.
        throughout: Option<Span>,
    },
    /// Waits for this duration.
    Sleep(Span),
}

/// The keys with which an `invoke` addresses one replica. They act as a fault just before the operation.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Route {
    /// The number of the step.
    pub number: FaultNumber,
    /// The `invoke-at` fault.
    pub fault: Fault,
    /// The `hold` of the step. It has no effect on the operation, but a reproducer keeps it.
    pub hold: Option<Span>,
}

impl Verb {
    /// Returns the step's fault or the route of its operation, with its number.
    #[inline]
    pub fn fault(&self) -> Option<(FaultNumber, &Fault)> {
        match self {
            Self::Inject { number, fault, .. } => Some((*number, fault)),
            Self::Invoke { route, .. } => route.as_ref().map(|it| (it.number, &it.fault)),
            _ => None,
        }
    }

    /// As [`fault`](Self::fault), mutably.
    pub fn fault_mut(&mut self) -> Option<(&mut FaultNumber, &mut Fault)> {
        match self {
            Self::Inject { number, fault, .. } => Some((number, fault)),
            Self::Invoke { route, .. } => route.as_mut().map(|it| (&mut it.number, &mut it.fault)),
            _ => None,
        }
    }
}

/// The class of faults that a `heal` step ends.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum HealScope {
    /// Every fault. Processes that are down restart, and paused ones resume.
    All,
    /// Partitions, link faults and message faults.
    Network,
    /// Disk faults. Corruption that has already happened remains.
    Disk,
}

/// An allowed outcome of a scripted operation.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ExpectedOutcome {
    /// The operation took effect.
    Ok,
    /// A get returned this value. `None` means that the key was absent.
    Value(Option<synod_linearizability::history::operation::Text>),
    /// No reply arrived within [`Workload::patience`].
    Timeout,
    /// The operation was refused, and certainly did not take effect.
    Refused,
    /// A compare-and-set found another value.
    Mismatch,
}

impl Plan {
    /// Returns the replicas outside the core.
    pub(crate) fn outside_core(&self) -> impl Iterator<Item = Node> {
        let all = (0..self.cluster.replicas).map(Node);
        all.filter(|node| !self.heal.core.contains(node))
    }

    /// Describes the replicas outside the core and their permanent state, or returns `None` if the
    /// core is the whole cluster.
    pub fn describe_outside_core(&self) -> Option<String> {
        let nodes: Vec<String> = self.outside_core().map(|node| node.to_string()).collect();
        let state = self.heal.others.name();
        let who = if self.follows_membership() {
            "the replicas outside the core".to_owned()
        } else {
            nodes.join(", ")
        };
        (!nodes.is_empty()).then(|| format!("{who} permanently {state}"))
    }

    /// Returns a copy whose time limits after the heal are multiplied by `times`. The limits on the
    /// run's length grow to match.
    pub fn with_timeout_multiplier(&self, times: u64) -> Self {
        let mut plan = self.clone();
        let scale = |span: Span| Span(span.0.saturating_mul(times));
        let before = plan.heal.progress_within;
        plan.heal.progress_within = scale(before);
        plan.heal.first_answer_within = scale(plan.heal.first_answer_within);
        let longer = plan.heal.progress_within.0 - before.0;
        plan.end.time = Instant(plan.end.time.0.saturating_add(longer));
        plan.end.events = plan.end.events.saturating_mul(times);
        plan
    }

    /// Adds replicas to the core.
    ///
    /// They may be victims of corruption, so the plan switches to [`FaultBudget::None`], under
    /// which only detectable corruption is injected.
    pub fn extend_core(&mut self, more: Vec<Node>) {
        if !more.is_empty() {
            self.heal.core.extend(more);
            self.heal.core.sort_unstable();
            self.budget = FaultBudget::None;
        }
    }
}
