//! Expands the nemesis into a schedule of faults, each with a start time, a duration and targets.
//! Every fault starts before the heal, and ends at the heal at the latest.
//!
//! The start times come from one random stream. Each fault has its own stream, keyed by its
//! position in the schedule, so changing one fault does not affect the others. Faults are numbered
//! by position, above the faults of the script.

use synod_adapter::ids::FaultNumber;
use synod_adapter::time::{Instant, Span};

use crate::fault_spec::{Field, Value};
use crate::fault_template::Options;
use crate::model::{Nemesis, NemesisFault};
use crate::plan::TimedFault;
use crate::plan::faults::Targets;
use crate::plan::rng::{PlanKey, PlanRng};

/// Draws the faults up to the heal, numbered from `above + 1`. A fault that the corruption budget
/// or the cluster size rules out leaves a gap in the schedule.
///
/// Also returns the number of every draw with the index of its entry in `nemesis.faults`. That
/// includes the draws that were discarded.
pub fn draw(
    nemesis: &Nemesis,
    targets: &Targets<'_>,
    heal: Instant,
    above: FaultNumber,
    dice: &mut PlanRng,
) -> (Vec<TimedFault>, Vec<(FaultNumber, usize)>) {
    let fewer = dice.is_swarm().then(|| with_fewer_kinds(nemesis, dice));
    let nemesis = fewer.as_ref().unwrap_or(nemesis);
    let faults = enabled_entries(nemesis, dice);
    let total: u64 = faults
        .iter()
        .map(|(_, fault)| u64::from(fault.weight))
        .sum();
    let (mut timeline, mut entries) = (Vec::new(), Vec::new());
    let mut at = Instant(0);
    for number in 0..usize::from(above.numbers_above()) {
        at += dice
            .stream(PlanKey::Every, 0)
            .span(&nemesis.every)
            .max(Span(1));
        if at >= heal || total == 0 {
            break;
        }
        let mut die = dice.stream(PlanKey::NemesisFault, number);
        let mut ticket =
            u64::try_from(die.between(0, i64::try_from(total - 1).unwrap_or(i64::MAX)))
                .unwrap_or(0);
        let drawn = faults.iter().find(|(_, fault)| {
            let hit = ticket < u64::from(fault.weight);
            ticket = ticket.saturating_sub(u64::from(fault.weight));
            hit
        });
        let Some((index, drawn)) = drawn else {
            continue;
        };
        let position = u16::try_from(number).expect("the loop bound is a u16");
        let number = FaultNumber(above.0 + 1 + position);
        entries.push((number, *index));
        let hold = die.span(&drawn.hold).min(heal - at);
        if let Some(fault) = targets.draw_fault(&drawn.fault, &mut die) {
            timeline.push(TimedFault {
                number,
                at,
                hold: if drawn.fault.is_instant() {
                    Span(0)
                } else {
                    hold
                },
                fault,
            });
        }
    }
    (timeline, entries)
}

/// Applies swarm testing to message faults: a fault that picks among kinds of message keeps a
/// random half of them, rounded up. A `jitter` keeps all.
fn with_fewer_kinds(nemesis: &Nemesis, dice: &mut PlanRng) -> Nemesis {
    let mut fewer = nemesis.clone();
    for (position, NemesisFault { fault, .. }) in fewer.faults.iter_mut().enumerate() {
        if fault.name() != "jitter"
            && let Some((_, Options::Pick(picks))) = fault.keys.iter_mut().find(|it| it.0 == "kind")
        {
            let kinds = Vec::from_iter(picks.iter().map(Some).filter_map(Field::from_value));
            let die = &mut dice.stream(PlanKey::SwarmKinds, position);
            let half = die.sample(&kinds, kinds.len().div_ceil(2));
            *picks = half.into_iter().map(Value::Names).collect();
        }
    }
    fewer
}

/// Returns the nemesis entries that this seed uses, with their indexes. Swarm testing omits each
/// with probability 1/2. If that omits all of them, all are used.
fn enabled_entries<'a>(nemesis: &'a Nemesis, dice: &mut PlanRng) -> Vec<(usize, &'a NemesisFault)> {
    let mut left = Vec::new();
    for (position, fault) in nemesis.faults.iter().enumerate() {
        if fault.weight > 0 && !dice.omits(PlanKey::Swarm, position, 2) {
            left.push((position, fault));
        }
    }
    if left.is_empty() {
        left.extend(nemesis.faults.iter().enumerate());
    }
    left
}
