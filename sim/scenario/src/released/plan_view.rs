//! The released [`Plan`].
//!
//! Its script starts with the faults of the setup, and the route of an `invoke` is the step before it.
//! [`Script`] groups them again. Each name of `checks.sometimes` is a milestone with the prefix `sometimes:`.
//! Each knob is an entry of `cluster.knobs.own` with the prefix `knobs.`.

use std::mem::{replace, take};
use std::sync::OnceLock;

use synod_adapter::ids::{Client, FaultNumber, Node};
use synod_adapter::settings::EngineSettings;
use synod_adapter::time::{Instant, Span};
use synod_linearizability::history::operation::{Call, Text};
use synod_reports::markers::SOMETIMES;
use toml::de::DeTable;

use super::fault::Fault;
use super::later_keys::{self, LATER_KEYS, later_keys};
use super::targets::ReplicaTarget;
use crate::choices::crash_point::CrashPoint;
use crate::choices::overrides::Override;
use crate::choices::{Branch, Strategy};
use crate::internal::fault::{FaultBudget, NonCoreFault};
use crate::internal::plan::{
    self as open, Clock, Distribution, ExpectedOutcome, HealScope, OperationMix, Route, When,
};
use crate::internal::{View, facade, frozen};
use crate::reads::ReadWorkload;

frozen! {
    [#[derive(Clone, PartialEq, Eq, Debug)]]
    struct Plan {
        scenario: String, seed: u64, strategy: Strategy, cluster => Cluster, network => Network,
        disk => Disk, clocks: Vec<Clock>, workload => Workload, script => Vec<Step>,
        nemesis => Vec<TimedFault>, budget: FaultBudget, heal => Heal, checks => Checks,
        end => RunLimits, overrides: Vec<Override>, branches: Vec<Branch>, strikes: Vec<CrashPoint>,
    } via pack, unpack;
    struct Cluster {
        replicas: u8, knobs: EngineSettings, voters: Option<Vec<Node>>, version: Option<u32>,
    } ..base("").cluster;
    struct Network {
        latency: Distribution, bandwidth: u64, loss: u32, duplicate: u32, duplicate_later: Span,
        corrupt: u32, beyond_contract: bool,
    } ..base("").network;
    struct Disk {
        access: Distribution, sync: Distribution, capacity: u64, reserve: bool,
    } ..base("").disk;
    struct Workload {
        clients: u16, idle: Vec<Client>, operations: u32, sticky: u16, keys: u16, hot: u32,
        mix: OperationMix, reads: ReadWorkload, pipeline: u8, think: Distribution, open: bool,
        attempt_timeout: Span, patience: Span, duplicate: u32, abandon: u32, value_size: u32,
        boundaries: u32, repeats: u32,
    } ..base("").workload;
    struct Heal {
        at: Instant, core: Vec<Node>, others: NonCoreFault, progress_within: Span,
        first_answer_within: Span,
    } ..base("").heal;
    struct RunLimits {
        time: Instant, events: u64,
    } ..base("").end;
    struct TimedFault { number: FaultNumber, at: Instant, hold: Span, fault => Fault }
    struct Step { when: When, verb => Verb, line: u32 } via pack_step, unpack_step;
}

frozen! {
    [#[derive(Clone, PartialEq, Eq, Debug, Default)]]
    struct Checks {
        milestones: Vec<String>, expect_failure: Option<String>, at_least_ppm: u32,
    } ..Default::default();
}

frozen! {
    #[derive(Clone, PartialEq, Eq, Debug)]
    enum Verb {
        Inject { number: FaultNumber, fault => Fault, hold: Option<Span> },
        Heal(scope: HealScope), Restart(target => ReplicaTarget), Resume(target => ReplicaTarget),
        Invoke { client: Client, call: Call, expect: Vec<ExpectedOutcome>, background: bool } + { route: None },
        Expect { what => Expectation, within: Option<Span>, throughout: Option<Span> },
        Sleep(time: Span),
    }
    else _ => Self::Sleep(Span(0));
    unless Self::Expect {
        what: Expectation::Configuration(ExpectedConfiguration { carried: Some(verb), .. }), ..
    } => open::Verb::clone(verb),
}

frozen! {
    #[derive(Clone, PartialEq, Eq, Debug)]
    enum Expectation {
        Leader(target => ReplicaTarget), NoLeader(target => ReplicaTarget), Value { key: Text, is: Option<Text> },
        CaughtUp(target => ReplicaTarget), Halted(target => ReplicaTarget), Ready(target => ReplicaTarget),
        Operations(count: u64), Lag { node: Node, slots: (u64, Option<u64>) },
        Configuration(expected => ExpectedConfiguration),
    }
    else _ => Self::Operations(0);
}

/// The parts of a configuration that a script waits for. A part that is `None` may have any value.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct ExpectedConfiguration {
    /// The voters.
    pub voters: Option<ReplicaTarget>,
    /// The learners.
    pub learners: Option<ReplicaTarget>,
    /// The cluster version.
    pub version: Option<u32>,
    /// An action that [`Verb`] does not show exactly. The other fields then expect nothing.
    carried: Option<Box<open::Verb>>,
}

impl View for ExpectedConfiguration {
    type Open = open::ExpectedConfiguration;

    fn from_open(open: &Self::Open) -> Self {
        Self {
            voters: View::from_open(&open.voters),
            learners: View::from_open(&open.learners),
            version: open.version,
            carried: None,
        }
    }

    fn to_open(&self) -> Self::Open {
        open::ExpectedConfiguration {
            voters: self.voters.to_open(),
            learners: self.learners.to_open(),
            version: self.version,
        }
    }
}

fn pack_step(open: &open::Step, view: fn(&open::Step) -> Step) -> Step {
    let verb = Verb::exactly(&open.verb).unwrap_or_else(|| Verb::Expect {
        what: Expectation::Configuration(ExpectedConfiguration {
            carried: Some(Box::new(open.verb.clone())),
            ..Default::default()
        }),
        within: None,
        throughout: None,
    });
    Step { verb, ..view(open) }
}

fn unpack_step(step: &Step) -> open::Step {
    let (when, verb, line) = (step.when, step.verb.to_open(), step.line);
    open::Step { when, verb, line }
}

/// Returns the plan of a reproducer that has only the settings in `later_keys`.
fn base(later_keys: &str) -> open::Plan {
    static PLAIN: OnceLock<open::Plan> = OnceLock::new();
    let text = format!("repro.seed = 0\n{later_keys}");
    let draw = || open::draw::draw(&later_keys::load(&text), 0);
    match later_keys {
        "" => PLAIN.get_or_init(draw).clone(),
        _ => draw(),
    }
}

fn pack(open: &open::Plan, view: fn(&open::Plan) -> Plan) -> Plan {
    let inject = |when, number, fault, hold, line| open::Step {
        when,
        verb: open::Verb::Inject {
            number,
            fault,
            hold,
        },
        line,
    };
    let mut flat = open.clone();
    let setup = take(&mut flat.setup).into_iter();
    let setup = setup.map(|fault| inject(When::Next, FaultNumber::NONE, fault, None, 0));
    for mut step in replace(&mut flat.script, setup.collect()) {
        if let open::Verb::Invoke { route, .. } = &mut step.verb
            && let Some(route) = route.take()
        {
            let when = replace(&mut step.when, When::Next);
            let first = inject(when, route.number, route.fault, route.hold, step.line);
            flat.script.push(first);
        }
        flat.script.push(step);
    }
    let mut plan = view(&flat);
    let assertions = as_milestones(&open.checks.sometimes);
    plan.checks.milestones.splice(..0, assertions);
    for (key, values) in crate::knobs::by_name(&take(&mut flat.knobs)) {
        let text = open::reproducer_values::join(values.iter().map(u64::to_string));
        plan.cluster.knobs.own.insert(format!("knobs.{key}"), text);
    }
    // Only the settings are printed.
    (flat.script, flat.nemesis, flat.overrides) = Default::default();
    flat.cluster.knobs.own.clear();
    let text = open::reproducer::to_toml(&flat, &Default::default());
    let later = later_keys(DeTable::parse(&text).expect("a plan is TOML").get_ref());
    if !later.is_empty() {
        plan.cluster.knobs.own.insert(LATER_KEYS.to_owned(), later);
    }
    plan
}

fn unpack(plan: &Plan) -> open::Plan {
    let mut open = base(plan.cluster.knobs.own.get(LATER_KEYS).map_or("", |it| it));
    plan.write_to(&mut open);
    open.cluster.knobs.own.retain(|key, text| {
        open.knobs.extend(later_keys::knob_entry(key, text));
        key != LATER_KEYS && !key.starts_with("knobs.")
    });
    open.checks.sometimes = take_assertions(&mut open.checks.milestones);
    // A program may have put its own steps before those of the setup.
    let mut script = plan.script.clone();
    script.sort_by_key(|step| keys_of("cluster", step).is_none());
    let Script { setup, steps } = Script::of(&script);
    open.setup = setup.into_iter().map(Fault::to_open).collect();
    open.script = Vec::from_iter(steps.iter().map(|written| {
        let mut step = written.first.to_open();
        if let open::Verb::Inject {
            number,
            fault,
            hold,
        } = replace(&mut step.verb, written.verb.to_open())
            && let open::Verb::Invoke { route, .. } = &mut step.verb
        {
            *route = Some(Route {
                number,
                fault,
                hold,
            });
        }
        step
    }));
    open
}

pub(super) fn as_milestones(assertions: &[String]) -> impl Iterator<Item = String> {
    assertions.iter().map(|name| format!("{SOMETIMES}{name}"))
}

/// Removes the results of [`as_milestones`] from `milestones`, and returns their names.
pub(super) fn take_assertions(milestones: &mut Vec<String>) -> Vec<String> {
    let marked = milestones.extract_if(.., |name| name.starts_with(SOMETIMES));
    Vec::from_iter(marked.map(|name| name[SOMETIMES.len()..].to_owned()))
}

facade! {
    impl Plan {
        fn depends_on_accepts(&self) -> bool;
        fn depends_on_storage(&self) -> bool;
        fn changes_membership(&self) -> bool;
        fn follows_membership(&self) -> bool;
        fn uses_operator(&self) -> bool;
        fn describe_outside_core(&self) -> Option<String>;
        fn with_timeout_multiplier(&self, times: u64) => Self;
    }
}

facade! { impl Cluster { fn founders(&self) -> Vec<Node>; } }

impl Plan {
    /// Returns all planned faults: those of the nemesis, then those of the script.
    pub fn faults(&self) -> impl Iterator<Item = &Fault> {
        let scripted = self.script.iter().filter_map(|step| match &step.verb {
            Verb::Inject { fault, .. } => Some(fault),
            _ => None,
        });
        self.nemesis
            .iter()
            .map(|timed| &timed.fault)
            .chain(scripted)
    }

    pub fn without_lines(self) -> Self {
        Self::from_open(&self.to_open().without_lines())
    }

    pub fn outside_core(&self) -> impl Iterator<Item = Node> {
        Vec::from_iter(self.to_open().outside_core()).into_iter()
    }

    pub fn extend_core(&mut self, more: Vec<Node>) {
        self.edit_open(|open| open.extend_core(more));
    }
}

impl Heal {
    facade! {
        in open::Heal {
            fn default_first_answer_limit(
                knobs: &EngineSettings, network => &Network, disk => &Disk, workload => &Workload,
            ) -> Span;
        }
    }
}

impl Expectation {
    /// Returns whether a client could observe the condition.
    pub const fn is_client_visible(&self) -> bool {
        matches!(self, Self::Value { .. } | Self::Operations(_))
    }

    /// Returns the condition's replica selector, if it has one.
    pub const fn selector(&self) -> Option<&ReplicaTarget> {
        match self {
            Self::Leader(target)
            | Self::NoLeader(target)
            | Self::CaughtUp(target)
            | Self::Halted(target)
            | Self::Ready(target) => Some(target),
            Self::Value { .. }
            | Self::Operations(_)
            | Self::Lag { .. }
            | Self::Configuration(_) => None,
        }
    }
}

/// The script of a plan, in the shape of its scenario file.
#[derive(Debug)]
#[non_exhaustive]
pub struct Script<'a> {
    /// The keys of `[cluster]` that prepare the run.
    pub setup: Vec<&'a Fault>,
    /// The `[[step]]` tables.
    pub steps: Vec<WrittenStep<'a>>,
}

/// One `[[step]]` table.
#[derive(Debug)]
#[non_exhaustive]
pub struct WrittenStep<'a> {
    /// The stored step that has the table's time, line and number.
    pub first: &'a Step,
    /// The action.
    pub verb: &'a Verb,
    /// The keys with which an `invoke` addresses one replica.
    pub route: Option<&'a Fault>,
}

impl<'a> Script<'a> {
    /// Groups the `stored` steps of a plan.
    pub fn of(stored: &'a [Step]) -> Self {
        let setup = Vec::from_iter(stored.iter().map_while(|it| keys_of("cluster", it)));
        let (mut rest, mut steps) = (stored[setup.len()..].iter().peekable(), Vec::new());
        while let Some(first) = rest.next() {
            let route = keys_of("invoke", first);
            let invoke =
                rest.next_if(|it| route.is_some() && matches!(it.verb, Verb::Invoke { .. }));
            steps.push(WrittenStep {
                first,
                verb: &invoke.unwrap_or(first).verb,
                route: invoke.and(route),
            });
        }
        Self { setup, steps }
    }
}

fn keys_of<'a>(table: &str, step: &'a Step) -> Option<&'a Fault> {
    match &step.verb {
        Verb::Inject { fault, .. } if fault.definition().written_in == table => Some(fault),
        _ => None,
    }
}
