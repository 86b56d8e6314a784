//! Expands a scenario and a seed into a plan: resolves every range and pick, and fills in the
//! defaults of omitted keys.

use std::collections::BTreeMap;

use synod_adapter::ids::{FaultNumber, Node};
use synod_adapter::time::{Instant, Span};

use crate::adaptive;
use crate::form::{Maybe, Repro};
use crate::model::{Expect, Scenario, Verb as ScenarioVerb, When as ScenarioWhen};
use crate::plan::budget::Budget;
use crate::plan::entries::{self, EntryDraw};
use crate::plan::faults::Targets;
use crate::plan::rng::{PlanKey, PlanRng};
use crate::plan::{Heal, Plan, Route, Step, TimedFault, Verb, When, timeline};
use crate::repeats::Turn;
use crate::settings::engine::engine_settings;
use crate::settings::{checks, clock, cluster, draw_or, phases, workload};
use crate::value::Choice;

/// Returns the plan of a scenario for this seed. The result is the same on every machine.
pub fn draw(scenario: &Scenario, seed: u64) -> Plan {
    draw_with_nemesis_entries(scenario, seed, RandomFaults::Drawn).0
}

/// As [`draw`], without the faults of the nemesis and of conditions, which take most of the time.
pub fn draw_without_random_faults(scenario: &Scenario, seed: u64) -> Plan {
    draw_with_nemesis_entries(scenario, seed, RandomFaults::Omitted).0
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum RandomFaults {
    Drawn,
    Omitted,
}

/// Returns the scenario entry from which each fault of this seed's plan is drawn.
pub fn entry_draws(scenario: &Scenario, seed: u64) -> Vec<EntryDraw> {
    entries::draws(
        scenario,
        &draw_with_nemesis_entries(scenario, seed, RandomFaults::Drawn).1,
    )
}

fn draw_with_nemesis_entries(
    scenario: &Scenario,
    seed: u64,
    faults: RandomFaults,
) -> (Plan, Vec<(FaultNumber, usize)>) {
    let variant = scenario.adaptive.then(|| adaptive::variant(scenario, seed));
    let scenario = variant.as_ref().unwrap_or(scenario);
    let dice = &mut PlanRng::new(seed).with_swarm(scenario.swarm);
    let replicas = u8::try_from(
        dice.stream(PlanKey::Replicas, 0)
            .unsigned(&scenario.replicas()),
    )
    .expect("a checked scenario has at most 9 replicas");
    let allowed = draw_choice(&scenario.budget, PlanKey::Budget, dice);
    let budget = Budget::of(scenario, replicas, allowed, dice);
    let nodes: Vec<Node> = (0..replicas).map(Node).collect();
    let (mut heal, mut end) = phases::draw(scenario, budget.core.clone(), dice);
    let workload = workload::draw(scenario, heal.at, dice);
    let targets = Targets {
        all: &nodes,
        victims: &budget.victims,
        core: &budget.core,
        clients: workload.clients,
    };
    let mut script = Vec::new();
    let nemesis = scenario.nemesis.as_ref();
    let random = nemesis
        .filter(|_| faults == RandomFaults::Drawn)
        .map(|nemesis| {
            timeline::draw(
                nemesis,
                &targets,
                heal.at,
                scenario.nemesis_number_base(),
                &mut PlanRng::new(seed).with_swarm(scenario.swarm && variant.is_none()),
            )
        });
    let (mut nemesis, entries) = random.unwrap_or_default();
    let die = &mut dice.stream(PlanKey::StepFault, FaultNumber::NONE.0.into());
    let setup = scenario
        .setup
        .iter()
        .filter_map(|fault| targets.draw_fault(fault, die));
    let setup = setup
        .filter(|fault| !fault.spec.is_switched_off())
        .collect();
    steps(scenario, &targets, heal.at, dice, &mut script, &mut nemesis);
    if faults == RandomFaults::Drawn {
        let delay = crate::conditions::draw(scenario, &targets, heal.at, dice, &mut nemesis);
        heal.at += delay;
        end.time += delay;
    }
    nemesis.sort_by_key(|timed| timed.at);
    let (knobs, network, disk) = (
        engine_settings(scenario, dice),
        scenario.network.draw(dice),
        scenario.disk.draw(dice),
    );

    heal.first_answer_within = draw_or(
        &scenario.heal.first_answer_within,
        PlanKey::FirstAnswerWithin,
        Heal::default_first_answer_limit(&knobs, &network, &disk, &workload),
        dice,
    )
    .min(heal.progress_within);
    let repro = scenario.repro.as_ref();
    let plan = Plan {
        scenario: repro
            .map(|repro| &repro.scenario)
            .filter(|name| !name.is_empty())
            .unwrap_or(&scenario.name)
            .clone(),
        seed,
        strategy: draw_choice(&scenario.strategy, PlanKey::Strategy, dice),
        cluster: cluster::draw(scenario, replicas, knobs, dice),
        knobs: crate::knobs::draw(&scenario.knobs, dice, replicas),
        network,
        disk,
        clocks: clock::draw(scenario, replicas, dice),
        workload,
        setup,
        script,
        nemesis,
        budget: allowed,
        heal,
        checks: checks::draw(scenario, dice),
        end,
        overrides: scenario.overrides.clone(),
        branches: repro.map_or_else(Vec::new, Repro::branches),
        crash_points: repro.map_or_else(Vec::new, Repro::crash_points),
    };
    (plan, entries)
}

fn draw_choice<T: Clone + Default>(
    value: &Maybe<Choice<T>>,
    place: PlanKey,
    dice: &mut PlanRng,
) -> T {
    value.as_ref().map_or_else(T::default, |value| {
        dice.stream(place, 0).choice(value.get_ref())
    })
}

/// Draws the scenario's steps into `script`. Faults that do not wait for the previous step, such as
/// the nemesis faults of a reproducer, go into `timed` instead.
fn steps(
    scenario: &Scenario,
    targets: &Targets<'_>,
    heal: Instant,
    dice: &mut PlanRng,
    script: &mut Vec<Step>,
    timed: &mut Vec<TimedFault>,
) {
    let mut counts = BTreeMap::new();
    for step in &scenario.steps {
        let is_taken = |turn: &Turn| match turn {
            Turn::Replica(node) => targets.all.contains(node),
            Turn::Round { key, count, round } => {
                let draw = || dice.stream(PlanKey::Rounds, *key).unsigned(count);
                round.unsigned_abs() < *counts.entry(*key).or_insert_with(draw)
            }
        };
        if !step.turns.iter().all(is_taken) {
            continue;
        }
        let (number, ordinal) = (step.number, usize::from(step.number.0));
        let mut die = dice.stream(PlanKey::StepTime, ordinal);
        let when = match &step.when {
            ScenarioWhen::Next => When::Next,
            ScenarioWhen::After(span) => When::After(die.span(span)),
            ScenarioWhen::At(at) | ScenarioWhen::Apart(at) => When::At(Instant(die.unsigned(at))),
        };
        let hold = step.hold.as_ref().map(|hold| die.span(hold));
        let mut die = dice.stream(PlanKey::StepFault, ordinal);
        let verb = match &step.verb {
            ScenarioVerb::Fault(fault) => {
                let Some(fault) = targets.draw_fault(fault, &mut die) else {
                    continue;
                };

                if let (ScenarioWhen::Apart(_), When::At(at), Some(hold)) = (&step.when, when, hold)
                {
                    timed.push(TimedFault {
                        number,
                        at,
                        hold: if heal > at { hold.min(heal - at) } else { hold },
                        fault,
                    });
                    continue;
                }
                Verb::Inject {
                    number,
                    fault,
                    hold,
                }
            }
            ScenarioVerb::Heal(scope) => Verb::Heal(*scope),
            ScenarioVerb::Restart(select) => Verb::Restart(targets.resolve_fixed(select)),
            ScenarioVerb::Resume(select) => Verb::Resume(targets.resolve_fixed(select)),
            ScenarioVerb::Invoke(invoke) => {
                let route = invoke.route.as_ref();
                let route = route.and_then(|route| targets.draw_fault(route, &mut die));
                Verb::Invoke {
                    client: invoke.client,
                    call: invoke.call.clone(),
                    expect: invoke.expect.clone(),
                    background: invoke.background,
                    route: route.map(|fault| Route {
                        number,
                        fault,
                        hold,
                    }),
                }
            }
            ScenarioVerb::Expect(Expect {
                what,
                within,
                throughout,
            }) => {
                let throughout = throughout.as_ref().map(|span| die.span(span));
                let within = within
                    .as_ref()
                    .map(|span| die.span(span))
                    .or_else(|| throughout.is_none().then_some(Span::from_secs(5)));
                Verb::Expect {
                    what: what.draw(targets, &mut die),
                    within,
                    throughout,
                }
            }
            ScenarioVerb::Sleep(span) => Verb::Sleep(die.span(span)),
        };
        script.push(Step {
            when,
            verb,
            line: step.line,
        });
    }
}
