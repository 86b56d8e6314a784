//! The scenario model: a validated file whose ranges and picks have not been drawn yet.

use std::collections::BTreeSet;

use synod_adapter::ids::{Client, FaultNumber, Node};

use crate::choices::Strategy;
use crate::choices::overrides::Override;
use crate::conditions::RandomCondition;
pub use crate::expectations::Condition;
use crate::fault::FaultBudget;
pub use crate::fault_template::FaultTemplate;
use crate::form::{
    ChecksForm, ClockForm, ClusterForm, DiskForm, EndForm, EngineForm, HealForm, Maybe,
    NetworkForm, Repro, WorkloadForm,
};
use crate::kinds::Trait;
use crate::knobs::KnobsForm;
use crate::layers::Layer;
use crate::plan::{ExpectedOutcome, HealScope};
use crate::select::ReplicaSelection;
use crate::subject_form::SubjectSettings;
use crate::units::{Count, Time};
use crate::value::{Choice, Ranged};

/// A validated scenario. [`draw`](crate::plan::draw::draw) turns it and a seed into a plan.
///
/// Invariant: every seed can be drawn without a panic, so each replica and client that a step names exists
/// in the smallest cluster and workload.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Scenario {
    /// The folder and file name without the extension, such as `safety/stale-read`.
    pub name: String,
    /// A one-line summary.
    pub title: String,
    /// The purpose of the scenario.
    pub why: String,
    /// The scenario's relative weight in the default suite.
    pub weight: u32,
    /// Whether each seed disables some nemesis faults and operation types, and favours the ends of
    /// ranges (swarm testing, Groce et al., ISSTA 2012).
    pub swarm: bool,
    /// Whether the scenario is fitted to the engine, and each seed draws a [variant](super::adaptive) of it.
    pub adaptive: bool,
    /// The strategy for random decisions.
    pub strategy: Maybe<Choice<Strategy>>,
    /// The multiplier of the operation count, the heal time and the limits on time and events. The
    /// script still runs once.
    pub longer: u32,
    /// The system under test, if the file names one.
    pub subject: Option<String>,
    /// The engine-specific settings.
    pub own: SubjectSettings,
    /// The cluster size and protocol timeouts.
    pub cluster: ClusterForm,
    /// The keys of `[cluster]` that prepare the run, such as `learners`, in the order in which they take effect.
    pub setup: Vec<FaultTemplate>,
    /// The values and the chances of the engine's knobs.
    pub knobs: KnobsForm,
    /// The settings that are passed to the system under test.
    pub engine: EngineForm,
    /// The latency and background network faults.
    pub network: NetworkForm,
    /// The disk latency and capacity.
    pub disk: DiskForm,
    /// The clock drift and offset.
    pub clock: ClockForm,
    /// The random operations of clients.
    pub workload: Option<WorkloadForm>,
    /// The script. In a reproducer it also holds the faults that the nemesis drew.
    pub steps: Vec<Step>,
    /// The random faults.
    pub nemesis: Option<Nemesis>,
    /// The further sources of faults that some seeds have.
    pub conditions: Vec<RandomCondition>,
    /// The sequences of faults that some seeds have.
    pub layers: Vec<Layer>,
    /// The forced outcomes of single messages and disk operations.
    pub overrides: Vec<Override>,
    /// The limit on corruption and disk loss, for both the nemesis and the script.
    pub budget: Maybe<Choice<FaultBudget>>,
    /// The end of the fault phase.
    pub heal: HealForm,
    /// The required milestones and the expected failure.
    pub checks: ChecksForm,
    /// The limits on simulated time and events.
    pub end: EndForm,
    /// The origin of the run, if the file is a reproducer.
    pub repro: Option<Repro>,
}

impl Scenario {
    /// Returns whether some seeds run without a limit on corruption and disk loss.
    pub(crate) fn is_unlimited(&self) -> bool {
        is_unlimited(&self.budget)
    }

    /// Returns whether the fault budget and the core depend on the configurations of each run. See
    /// [`Plan::follows_membership`](crate::plan::Plan::follows_membership).
    pub fn follows_membership(&self) -> bool {
        let is_change = |fault: &FaultTemplate| fault.has(Trait::Membership);
        self.cluster.voters.is_some() || self.faults().any(is_change)
    }

    /// Returns the possible cluster sizes.
    pub fn replicas(&self) -> Ranged<Count> {
        self.cluster.sizes()
    }

    /// Returns the fault number that separates steps (below) from nemesis faults (above). It is a
    /// multiple of 1,000, so that adding or removing a step does not renumber the nemesis faults.
    pub(crate) fn nemesis_number_base(&self) -> FaultNumber {
        let highest = self.steps.iter().map(|step| step.number.0).max();
        FaultNumber(highest.unwrap_or(0) / 1_000 * 1_000 + 1_000)
    }

    /// Returns `repro` for a reproducer, `random` if there is a nemesis, and otherwise `scripted`.
    pub fn kind(&self) -> &'static str {
        match (&self.repro, &self.nemesis) {
            (Some(_), _) => "repro",
            (None, Some(_)) => "random",
            (None, None) => "scripted",
        }
    }

    /// Returns the faults of the setup, the script and the nemesis, and the membership changes of conditions and
    /// layers. The entries that an adaptive scenario leaves out are omitted.
    pub fn faults(&self) -> impl Iterator<Item = &FaultTemplate> {
        let scripted = self.steps.iter().filter_map(|step| step.verb.fault());
        let nemesis = self.nemesis.iter().flat_map(|nemesis| &nemesis.faults);
        let conditions = self.conditions.iter().flat_map(|it| &it.faults.faults);
        let layers = self.layers.iter().flat_map(|layer| &layer.steps);
        let changes = conditions
            .chain(layers.map(|step| &step.entry))
            .filter(|entry| entry.fault.has(Trait::Membership));
        let random = nemesis
            .chain(changes)
            .filter(|entry| entry.weight > 0 || !self.adaptive)
            .map(|entry| &entry.fault);
        self.setup.iter().chain(scripted).chain(random)
    }

    /// Returns the replicas that the corruption and disk loss faults name explicitly.
    pub(crate) fn named_victims(&self) -> BTreeSet<Node> {
        let mut named = BTreeSet::new();
        let destructive = self.faults().filter(|fault| fault.has(Trait::DestroysData));
        for selection in destructive.flat_map(FaultTemplate::selections) {
            if let ReplicaSelection::Nodes(nodes) = selection {
                named.extend(nodes);
            }
        }
        named
    }
}

/// Returns whether `budget` lets some seeds run without a limit on corruption and disk loss.
pub(crate) fn is_unlimited(budget: &Maybe<Choice<FaultBudget>>) -> bool {
    budget
        .as_ref()
        .is_some_and(|budget| budget.get_ref().0.contains(&FaultBudget::None))
}

/// A step of the script.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Step {
    /// The step's unique number, which keys its random streams in the plan and in the run.
    pub number: FaultNumber,
    /// The start time.
    pub when: When,
    /// The duration of the step's fault.
    pub hold: Option<Ranged<Time>>,
    /// The action.
    pub verb: Verb,
    /// The step's line in its file. In a reproducer, the line in the original scenario.
    pub line: u32,
    /// The conditions under which a seed has this round of a repeated step.
    pub turns: Vec<crate::repeats::Turn>,
}

/// The start time of a step.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum When {
    /// As soon as the previous step completes.
    Next,
    /// This long after the previous step completes.
    After(Ranged<Time>),
    /// At this time, or when the previous step completes if that is later.
    At(Ranged<Time>),
    /// At this time, independently of the script. A reproducer stores nemesis faults this way.
    Apart(Ranged<Time>),
}

/// The action of a step.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Verb {
    /// Injects a fault.
    Fault(FaultTemplate),
    /// Ends faults.
    Heal(HealScope),
    /// Starts replicas that are down or halted.
    Restart(ReplicaSelection),
    /// Resumes paused replicas.
    Resume(ReplicaSelection),
    /// Invokes a client operation.
    Invoke(Invoke),
    /// Waits for a condition.
    Expect(Expect),
    /// Waits for a fixed time.
    Sleep(Ranged<Time>),
}

impl Verb {
    /// Returns the step's fault, or the route of its operation.
    pub const fn fault(&self) -> Option<&FaultTemplate> {
        match self {
            Self::Fault(fault) => Some(fault),
            Self::Invoke(invoke) => invoke.route.as_ref(),
            _ => None,
        }
    }
}

/// A client operation in the script.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Invoke {
    /// The client.
    pub client: Client,
    /// The operation.
    pub call: synod_linearizability::history::operation::Call,
    /// The allowed outcomes; empty for any outcome.
    pub expect: Vec<ExpectedOutcome>,
    /// Whether the script continues without waiting for the outcome.
    pub background: bool,
    /// The keys that address one replica. With `None`, the client looks for the leader.
    pub route: Option<FaultTemplate>,
}

/// An `expect` step.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Expect {
    /// The condition.
    pub what: Condition,
    /// The time within which the condition must become true.
    pub within: Option<Ranged<Time>>,
    /// The time for which the condition must stay true.
    pub throughout: Option<Ranged<Time>>,
}

/// The source of random faults during the fault phase.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Nemesis {
    /// The interval between faults.
    pub every: Ranged<Time>,
    /// The faults to draw from.
    pub faults: Vec<NemesisFault>,
}

/// A fault that the nemesis can draw.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NemesisFault {
    /// The fault's weight relative to the other entries.
    pub weight: u32,
    /// The fault's duration.
    pub hold: Ranged<Time>,
    /// The fault.
    pub fault: FaultTemplate,
}
