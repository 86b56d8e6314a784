//! The `[clock]` section. Each value is drawn once per replica.

use std::fmt::Write;

use toml::Spanned;

use super::section_form;

use crate::form::Maybe;
use crate::key_types::{UnitInfo, ValueKind};
use crate::model::Scenario;
use crate::plan::Plan;
use crate::plan::reproducer_values::{join, unit};
use crate::plan::rng::{PlanKey, PlanRng};
use crate::units::{Drift, Offset, Unit};
use crate::value::PerReplica;

section_form! {
    ClockForm, CLOCK("clock");

    /// The rate error of a replica's clocks; a positive value makes them run fast. Each replica
    /// draws its own value from a range or pick.
    ///
    /// Default: `"0ppm"`
    "drift" drift: PerReplica<Drift> = ValueKind::PerReplica(&UnitInfo::of::<Drift>());

    /// The offset of a replica's wall clock from true time. Each replica draws its own value
    /// from a range or pick.
    ///
    /// Default: `"0s"`
    "offset" offset: PerReplica<Offset> = ValueKind::PerReplica(&UnitInfo::of::<Offset>());
}

/// The initial error of one replica's clocks.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Clock {
    /// The rate error in parts per million of true time.
    pub drift: i32,
    /// The wall clock's offset from true time in nanoseconds.
    pub offset: i64,
}

pub(crate) fn draw(scenario: &Scenario, replicas: u8, dice: &mut PlanRng) -> Vec<Clock> {
    let mut clock = |node: usize| Clock {
        drift: i32::try_from(draw_per_replica(
            &scenario.clock.drift,
            PlanKey::Drift,
            node,
            dice,
        ))
        .expect("a validated drift fits in an i32"),
        offset: draw_per_replica(&scenario.clock.offset, PlanKey::Offset, node, dice),
    };
    (0..usize::from(replicas)).map(&mut clock).collect()
}

fn draw_per_replica<U: Unit>(
    value: &Maybe<PerReplica<U>>,
    place: PlanKey,
    node: usize,
    dice: &mut PlanRng,
) -> i64 {
    let mut die = dice.stream(place, node);
    match value.as_ref().map(Spanned::get_ref) {
        None => 0,
        Some(PerReplica::Each(ranged)) => die.value(ranged),
        Some(PerReplica::List(list)) => list.get(node).map_or(0, |ranged| die.value(ranged)),
    }
}

/// Writes the section into a reproducer.
pub(crate) fn write(out: &mut String, plan: &Plan) -> std::fmt::Result {
    writeln!(
        out,
        "\n[clock]\ndrift = [{}]",
        join(
            plan.clocks
                .iter()
                .map(|clock| unit::<Drift>(clock.drift.into()))
        )
    )?;
    writeln!(
        out,
        "offset = [{}]",
        join(plan.clocks.iter().map(|clock| unit::<Offset>(clock.offset)))
    )
}
