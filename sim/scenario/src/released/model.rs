//! The released [`Scenario`].
//!
//! Its script starts with the faults of the setup, and the route of an `invoke` is the step before it. Layers
//! are the last conditions, and each name of `checks.sometimes` is a milestone with the prefix `sometimes:`.

use std::mem::{replace, take};
use synod_adapter::ids::{Client, FaultNumber, Node};
use synod_linearizability::history::operation::Call;
use toml::Spanned;

use super::fault::Fault;
use super::form::*;
use super::later_keys::{self, LATER_KEYS};
use super::plan_view::{as_milestones, take_assertions};
use super::step_form::FaultForm;
use super::targets::ReplicaSelection;
use crate::choices::Strategy;
use crate::choices::overrides::Override;
use crate::internal::client_step_form::{AllowedOutcome, SlotRange};
use crate::internal::fault::FaultBudget;
use crate::internal::form::{Maybe, Repro};
use crate::internal::kinds::Trait;
use crate::internal::model::{self as open, When};
use crate::internal::{View, adaptive, conditions, facade, frozen};
use crate::layers::{Layer, LayerStep};
use crate::step_form::HealScopeForm;
use crate::subject_form::SubjectSettings;
use crate::units::{Count, Rate, Time};
use crate::value::{Choice, Ranged};

/// The key of [`Scenario::own`] that marks an adaptive scenario. No setting can have this name.
pub const MARK: &str = "name";
/// The key that lists the knobs which seeds may draw. They come from the engine, and not from the file.
const OFFERED_KNOBS: &str = "knobs.*";

frozen! {
    [#[derive(Clone, PartialEq, Eq, Debug)]]
    struct Scenario {
        name: String, title: String, why: String, weight: u32, swarm: bool,
        strategy: Maybe<Choice<Strategy>>, longer: u32, subject: Option<String>,
        own: SubjectSettings, cluster => ClusterForm, engine => EngineForm, network => NetworkForm,
        disk => DiskForm, clock => ClockForm, workload => Option<WorkloadForm>, steps => Vec<Step>,
        nemesis => Option<Nemesis>, conditions => Vec<RandomCondition>, overrides: Vec<Override>,
        budget: Maybe<Choice<FaultBudget>>, heal => HealForm, checks => ChecksForm, end => EndForm,
        repro: Option<Repro>,
    } via pack, unpack;
    struct Step {
        number: FaultNumber, when: When, hold: Option<Ranged<Time>>, verb => Verb, line: u32,
    } via pack_step, unpack_step;
    struct Invoke { client: Client, call: Call, expect: Vec<AllowedOutcome>, background: bool } + { route: None }
    struct Expect { what => Condition, within: Option<Ranged<Time>>, throughout: Option<Ranged<Time>> }
    struct Nemesis { every: Ranged<Time>, faults => Vec<NemesisFault> }
    struct NemesisFault { weight: u32, hold: Ranged<Time>, fault => FaultForm }
}

frozen! {
    #[derive(Clone, PartialEq, Eq, Debug)]
    enum Verb {
        Fault(fault => FaultForm), Heal(scope: HealScopeForm), Restart(replicas => ReplicaSelection),
        Resume(replicas => ReplicaSelection), Invoke(invoke => Invoke), Expect(expect => Expect),
        Sleep(time: Ranged<Time>),
    }
    else _ => Self::Sleep(Ranged::fixed(0));
}

frozen! {
    #[derive(Clone, PartialEq, Eq, Debug)]
    enum Condition {
        Leader(replicas => ReplicaSelection), NoLeader(replicas => ReplicaSelection),
        Value(key: String, is: Option<String>), CaughtUp(replicas => ReplicaSelection),
        Halted(replicas => ReplicaSelection), Ready(replicas => ReplicaSelection),
        Operations(count: Ranged<Count>), Lag(node: Node, slots: SlotRange),
        Configuration {
            voters => Option<ReplicaSelection>, learners => Option<ReplicaSelection>,
            version: Option<Ranged<Count>>
        },
    }
    else _ => Self::Operations(Ranged::fixed(0));
}

/// An action that [`Verb`] does not show exactly is carried as a fault is.
fn pack_step(open: &open::Step, view: fn(&open::Step) -> Step) -> Step {
    let carried = || Verb::Fault(FaultForm::carrying(open.verb.clone()));
    let verb = Verb::exactly(&open.verb).unwrap_or_else(carried);
    Step { verb, ..view(open) }
}

fn unpack_step(step: &Step) -> open::Step {
    let carried = match &step.verb {
        Verb::Fault(fault) => fault.carried().cloned(),
        _ => None,
    };
    open::Step {
        number: step.number,
        when: step.when.clone(),
        hold: step.hold.clone(),
        verb: carried.unwrap_or_else(|| step.verb.to_open()),
        line: step.line,
    }
}

/// A validated `[[condition]]` or `[[layer]]`.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct RandomCondition {
    pub chance: Ranged<Rate>,
    pub faults: Nemesis,
    /// For a layer, the step of each of `faults`. Otherwise empty.
    steps: Vec<LayerStep>,
}

impl View for RandomCondition {
    type Open = conditions::RandomCondition;

    fn from_open(open: &Self::Open) -> Self {
        Self {
            chance: open.chance.clone(),
            faults: View::from_open(&open.faults),
            steps: Vec::new(),
        }
    }

    fn to_open(&self) -> Self::Open {
        let (chance, faults) = (self.chance.clone(), self.faults.to_open());
        conditions::RandomCondition { chance, faults }
    }
}

fn pack(open: &open::Scenario, view: fn(&open::Scenario) -> Scenario) -> Scenario {
    let mut flat = open.clone();
    let setup = open.setup.iter().map(|fault| open::Step {
        number: FaultNumber::NONE,
        when: When::Next,
        hold: None,
        verb: open::Verb::Fault(fault.clone()),
        line: 0,
    });
    for mut step in replace(&mut flat.steps, setup.collect()) {
        if let open::Verb::Invoke(invoke) = &mut step.verb
            && let Some(verb) = invoke.route.take().map(open::Verb::Fault)
        {
            let (when, hold) = (replace(&mut step.when, When::Next), step.hold.take());
            flat.steps.push(open::Step {
                when,
                hold,
                verb,
                ..step
            });
        }
        flat.steps.push(step);
    }
    let mut scenario = view(&flat);
    for Layer { chance, steps } in flat.layers {
        let faults = Nemesis {
            every: Ranged::fixed(1_000_000),
            faults: steps.iter().map(|it| View::from_open(&it.entry)).collect(),
        };
        scenario.conditions.push(RandomCondition {
            chance,
            faults,
            steps,
        });
    }
    if let Some(names) = &open.checks.sometimes {
        let others = flat
            .checks
            .milestones
            .into_iter()
            .flat_map(Spanned::into_inner);
        let all = as_milestones(names.get_ref()).chain(others).collect();
        scenario.checks.milestones = Some(Spanned::new(names.span(), all));
    }
    let offered = Vec::from_iter(open.knobs.offered.iter().map(usize::to_string));
    for (key, is_set, words) in [
        (MARK, open.adaptive, Vec::new()),
        (OFFERED_KNOBS, !offered.is_empty(), offered),
        (
            LATER_KEYS,
            !open.later_keys.is_empty(),
            vec![flat.later_keys],
        ),
    ] {
        scenario
            .own
            .extend(is_set.then(|| (key.to_owned(), Choice(words))));
    }
    scenario
}

fn unpack(scenario: &Scenario) -> open::Scenario {
    let words = |key| scenario.own.get(key).map_or(&[][..], |words| &words.0);
    let mut open = later_keys::load(&words(LATER_KEYS).concat());
    scenario.write_to(&mut open);
    open.adaptive = scenario.is_adaptive();
    open.knobs.offered = Vec::from_iter(words(OFFERED_KNOBS).iter().flat_map(|it| it.parse()));
    open.own.retain(|key, words| {
        let knob = later_keys::knob_entry(key, &words.0.concat());
        let is_option = knob.is_none() && ![MARK, OFFERED_KNOBS, LATER_KEYS].contains(&&**key);
        open.knobs.values.extend(knob);
        is_option
    });
    if let Some(all) = &mut open.checks.milestones
        && let names = take_assertions(all.get_mut())
        && !names.is_empty()
    {
        open.checks.sometimes = Some(Spanned::new(all.span(), names));
        open.checks.milestones.take_if(|it| it.get_ref().is_empty());
    }
    for (condition, view) in take(&mut open.conditions)
        .into_iter()
        .zip(&scenario.conditions)
    {
        if view.steps.is_empty() {
            open.conditions.push(condition);
            continue;
        }
        let steps = view.steps.iter().cloned().zip(condition.faults.faults);
        let steps = Vec::from_iter(steps.map(|(step, entry)| LayerStep { entry, ..step }));
        let chance = condition.chance;
        open.layers.push(Layer { chance, steps });
    }
    for mut step in take(&mut open.steps) {
        match (
            open.steps.last_mut().map(|last| &mut last.verb),
            &mut step.verb,
        ) {
            (_, open::Verb::Fault(fault)) if fault.kind.prepares_run() => {
                open.setup.push(fault.clone())
            }
            (Some(last @ open::Verb::Fault(_)), open::Verb::Invoke(invoke))
                if last
                    .fault()
                    .is_some_and(|it| it.kind.written_in == "invoke") =>
            {
                invoke.route = last.fault().cloned();
                *last = step.verb;
            }
            _ => open.steps.push(step),
        }
    }
    open
}

facade! {
    impl Scenario {
        fn is_unlimited(&self) -> bool;
        fn follows_membership(&self) -> bool;
        fn replicas(&self) -> Ranged<Count>;
        fn nemesis_number_base(&self) -> FaultNumber;
        fn kind(&self) -> &'static str;
    }
}

impl Scenario {
    pub fn is_adaptive(&self) -> bool {
        self.own.contains_key(MARK)
    }

    /// Returns the faults of the script, those of the nemesis and the membership changes of conditions, without their qualifiers. The
    /// entries that an adaptive scenario leaves out are omitted.
    pub fn faults(&self) -> impl Iterator<Item = &FaultForm> {
        let steps = self.steps.iter().filter_map(|step| {
            if let Verb::Fault(fault) = &step.verb {
                Some(fault)
            } else {
                None
            }
        });
        let random = self.nemesis.iter().flat_map(|nemesis| &nemesis.faults);
        let of_conditions = self.conditions.iter().flat_map(|it| &it.faults.faults);
        let changes = of_conditions.filter(|entry| entry.fault.definition().has(Trait::Membership));
        let random = random
            .chain(changes)
            .filter(|entry| entry.weight > 0 || !self.is_adaptive());
        steps
            .chain(random.map(|entry| &entry.fault))
            .map(FaultForm::unqualified)
    }
}

pub fn retain_random_faults(
    scenario: &mut Scenario,
    is_useful: impl Fn(&FaultForm, &Fault) -> bool,
) {
    let is_useful =
        |form: &_, fault: &_| is_useful(&View::from_open(form), &View::from_open(fault));
    scenario.edit_open(|open| adaptive::retain_random_faults(open, is_useful));
}

pub fn add_thresholds(scenario: &mut Scenario, thresholds: &[u32]) {
    scenario.edit_open(|open| adaptive::add_thresholds(open, thresholds));
}
