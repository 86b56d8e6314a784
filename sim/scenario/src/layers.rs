//! Layers: [conditions](crate::internal::conditions) whose faults follow each other in order.
//!
//! The released forms have no field for a layer. It is therefore validated as a condition, and gets the
//! timing of its steps back afterwards.

use std::ops::Range;

use synod_adapter::ids::FaultNumber;
use synod_adapter::time::{Instant, Span};
use synod_adapter::{Node, Subject};
use toml::Spanned;
use toml::de::{DeTable, DeValue};

use crate::deserializer::deserialize;
use crate::internal::conditions::{RandomCondition, occurs};
use crate::internal::fault::{Fault, Partition, ReplicaTarget};
use crate::internal::model::Scenario;
use crate::internal::plan::TimedFault;
use crate::internal::plan::faults::Targets;
use crate::internal::plan::rng::{PlanKey, PlanRng};
use crate::problem::{Problem, Source};
use crate::qualifiers::tables;
use crate::units::{Rate, Time};
use crate::value::Ranged;

/// The keys of a step that a fault of a condition lacks.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct StepTiming {
    after: Option<Ranged<Time>>,
    chance: Option<Ranged<Rate>>,
    /// The span of the step's action, unless the step is inherited.
    place: Option<Range<usize>>,
}

/// The timing of each layer of a file.
pub(crate) struct Layers(Vec<Vec<StepTiming>>);

impl Layers {
    /// Turns the layers of `document` into its last conditions.
    pub fn lower(document: &mut DeTable<'_>) -> Result<Self, Problem> {
        let (mut timings, Some(mut layers)) = (Vec::new(), document.remove("layer")) else {
            return Ok(Self(Vec::new()));
        };
        let place = layers.span();
        if let DeValue::Array(list) = layers.get_mut() {
            for layer in list.iter_mut() {
                timings.push(lower_layer(layer)?);
            }
        }
        match (
            document.get_mut("condition").map(Spanned::get_mut),
            layers.get_ref(),
        ) {
            (Some(DeValue::Array(conditions)), DeValue::Array(list)) => {
                list.iter().for_each(|layer| conditions.push(layer.clone()))
            }
            _ => _ = document.insert(Spanned::new(place, "condition".into()), layers),
        }
        Ok(Self(timings))
    }

    pub fn attach(self, conditions: &mut [RandomCondition], source: &Source) {
        for (condition, steps) in conditions.iter_mut().rev().zip(self.0.into_iter().rev()) {
            condition.steps = steps;
            for step in &mut condition.steps {
                step.place.take_if(|place| source.is_inherited(place));
            }
        }
    }
}

fn lower_layer(layer: &mut Spanned<DeValue<'_>>) -> Result<Vec<StepTiming>, Problem> {
    let (place, mut timing) = (layer.span(), Vec::new());
    let DeValue::Table(layer) = layer.get_mut() else {
        return Ok(timing);
    };
    for step in tables(layer, "step") {
        timing.push(StepTiming {
            after: step.remove("after").as_ref().map(deserialize).transpose()?,
            chance: step
                .remove("chance")
                .as_ref()
                .map(deserialize)
                .transpose()?,
            place: step
                .keys()
                .find(|key| key.get_ref() != "hold")
                .map(Spanned::span),
        });
    }
    // A condition needs an interval, which a layer ignores.
    let every = Spanned::new(place.clone(), DeValue::String("1ms".into()));
    layer.insert(Spanned::new(place.clone(), "every".into()), every);
    if let Some(steps) = layer.remove("step") {
        layer.insert(Spanned::new(place, "fault".into()), steps);
    }
    Ok(timing)
}

/// Warns about the steps that `subject` does not take. Inherited and built-in layers are written for any engine.
pub(crate) fn unsupported_steps(scenario: &Scenario, subject: &dyn Subject) -> Vec<Problem> {
    if crate::embedded::files()
        .iter()
        .any(|(name, _)| *name == scenario.name)
    {
        return Vec::new();
    }
    let is_beyond = scenario
        .network
        .beyond_contract
        .as_ref()
        .is_some_and(|flag| *flag.get_ref());
    let steps = scenario
        .conditions
        .iter()
        .flat_map(|layer| layer.faults.faults.iter().zip(&layer.steps));
    steps
        .filter_map(|(step, timing)| {
            let (fault, name) = (step.fault.unqualified(), subject.name());
            let title = match fault.missing_capability(subject) {
                Some(missing) => format!("`{name}` lacks {missing}"),
                None if !is_beyond && fault.exceeds_model_of(subject) => format!(
                    "`{name}` does not declare that it tolerates `{}`",
                    fault.verb()
                ),
                None if !(fault.definition().is_supported)(subject) => {
                    format!("`{name}` does not support `{}`", fault.verb())
                }
                None => return None,
            };
            let label = if step.weight == 0 && timing.chance.is_none() {
                "no seed has this layer"
            } else {
                "no effect"
            };
            Some(Problem::at(
                timing.place.clone()?,
                title,
                label,
                "correct the step, or remove it",
            ))
        })
        .collect()
}

/// Draws the faults of `layer`, numbered from `above + 1`. Each step has its own random stream.
pub(crate) fn draw(
    layer: &RandomCondition,
    targets: &Targets<'_>,
    above: FaultNumber,
    dice: &mut PlanRng,
) -> Vec<TimedFault> {
    let mut replicas = targets.all.to_vec();
    replicas.rotate_left(dice.stream(PlanKey::Replicas, 0).index(targets.all.len()));
    let (mut at, mut faults) = (Instant(0), Vec::new());
    for (position, (step, timing)) in
        (1..=above.numbers_above()).zip(layer.faults.faults.iter().zip(&layer.steps))
    {
        let die = &mut dice.stream(PlanKey::NemesisFault, position.into());
        at += timing
            .after
            .as_ref()
            .map_or(Span(0), |after| die.span(after));
        if step.weight > 0
            && timing
                .chance
                .as_ref()
                .is_none_or(|chance| occurs(chance, die))
            && let Some(mut fault) = targets.draw(&step.fault, die)
            && aim(&mut fault, &replicas)
        {
            let hold = if step.fault.is_instant() {
                Span(0)
            } else {
                die.span(&step.hold)
            };
            faults.push(TimedFault {
                number: FaultNumber(above.0 + position),
                at,
                hold,
                fault,
            });
        } else if timing.chance.is_none() {
            return Vec::new();
        }
    }
    faults
}

/// Puts the first of `replicas` in the place of r1, and the rest in the place of `others`. Returns whether the
/// fault still has a target.
fn aim(fault: &mut Fault, replicas: &[Node]) -> bool {
    let others = (1..).take(replicas.len() - 1).map(Node);
    if let Fault::Partition(Partition::Groups(sides)) = fault.without_trigger_mut() {
        // A reproducer has one member of a side for each name.
        for side in sides {
            if let Some(index) = side
                .replicas
                .iter()
                .position(|target| *target == ReplicaTarget::Others)
            {
                side.replicas.splice(
                    index..=index,
                    others.clone().map(|node| ReplicaTarget::Nodes(vec![node])),
                );
            }
        }
    } else if let Some(target @ ReplicaTarget::Others) = fault.without_trigger_mut().target_mut() {
        *target = ReplicaTarget::Nodes(others.collect());
    }
    let is_ordered = matches!(
        fault.without_trigger(),
        Fault::Partition(Partition::Cut { .. })
    );
    fault.restrict(&|nodes| {
        let mut nodes = Vec::from_iter(
            nodes
                .iter()
                .filter_map(|node| replicas.get(usize::from(node.0)).copied()),
        );
        // A reproducer reads a set of replicas back in this order.
        if !is_ordered {
            nodes.sort_unstable();
        }
        nodes
    })
}
