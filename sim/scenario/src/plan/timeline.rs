//! The nemesis written out: a fault every now and then from the start to the heal, each with its
//! time, its length and its victims. A hold ends at the heal at the latest.
//!
//! The times come from one stream, and each fault from a stream of its own place: a change of one
//! fault's kind does not move the others. A fault is numbered by its place, above those of the script.

use synod_adapter::ids::FaultNumber;
use synod_adapter::time::{Instant, Span};

use crate::kinds::Kinds;
use crate::model::{Nemesis, NemesisFault};
use crate::plan::Timed;
use crate::plan::dice::{Dice, Place};
use crate::plan::faults::Targets;

/// Draws the faults up to the heal, numbered from `above`. What the budget does not allow is left
/// out; its time passes.
#[must_use]
pub fn draw(
    nemesis: &Nemesis,
    targets: &Targets<'_>,
    heal: Instant,
    above: FaultNumber,
    dice: &mut Dice,
) -> Vec<Timed> {
    draw_with_entries(nemesis, targets, heal, above, dice).0
}

/// As [`draw`], and also returns the number of every draw with the index of its entry in
/// `nemesis.faults`. That includes the draws that were left out.
pub(super) fn draw_with_entries(
    nemesis: &Nemesis,
    targets: &Targets<'_>,
    heal: Instant,
    above: FaultNumber,
    dice: &mut Dice,
) -> (Vec<Timed>, Vec<(FaultNumber, usize)>) {
    let fewer = dice.is_of_swarm().then(|| with_fewer_kinds(nemesis, dice));
    let nemesis = fewer.as_ref().unwrap_or(nemesis);
    let faults = some(nemesis, dice);
    let total: u64 = faults
        .iter()
        .map(|(_, fault)| u64::from(fault.weight))
        .sum();
    let (mut timeline, mut entries) = (Vec::new(), Vec::new());
    let mut at = Instant(0);
    for number in 0..usize::from(above.room_above()) {
        at += dice.at(Place::Every, 0).span(&nemesis.every).max(Span(1));
        if at >= heal || total == 0 {
            break;
        }
        let mut die = dice.at(Place::NemesisFault, number);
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
        let place = u16::try_from(number).expect("it is below the most");
        let number = FaultNumber(above.0 + 1 + place);
        entries.push((number, *index));
        let hold = die.span(&drawn.hold).min(heal - at);
        if let Some(fault) = targets.draw(&drawn.fault, &mut die) {
            timeline.push(Timed {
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

/// The nemesis of a swarm: where a fault picks among kinds of messages, this seed has a half of them.
fn with_fewer_kinds(nemesis: &Nemesis, dice: &mut Dice) -> Nemesis {
    let mut fewer = nemesis.clone();
    for (place, fault) in fewer.faults.iter_mut().enumerate() {
        if let Some(Kinds(kinds)) = fault.fault.kinds_mut() {
            let half = kinds.len().div_ceil(2);
            *kinds = dice.at(Place::SwarmKinds, place).some(kinds, half);
        }
    }
    fewer
}

/// The faults that this seed has: all of them, but a swarm leaves each out with even odds. One is
/// left in any case.
fn some<'a>(nemesis: &'a Nemesis, dice: &mut Dice) -> Vec<(usize, &'a NemesisFault)> {
    let mut left = Vec::new();
    for (place, fault) in nemesis.faults.iter().enumerate() {
        if fault.weight > 0 && !dice.leaves_out(Place::Swarm, place, 2) {
            left.push((place, fault));
        }
    }
    if left.is_empty() {
        left.extend(nemesis.faults.iter().enumerate());
    }
    left
}
