//! The random number generator that expands a scenario into a plan.
//!
//! Each scenario key has its own stream, so editing one key does not change the values drawn for
//! the others.
//!
//! A scenario with `swarm = true` uses swarm testing. Each seed then omits a random subset of the
//! faults and operations, and draws many settings at the ends of their ranges.

use synod_adapter::time::Span;

use crate::choices::{Choices, Label, Seeded, Topic};
use crate::plan::Distribution;
use crate::units::Unit;
use crate::value::{Bounds, Choice, Ranged, Shape};

/// Identifies the random stream of a scenario key.
///
/// The numbers determine the plan of every seed, so never change them. Some streams are subdivided
/// by the `ordinal` of [`Dice::at`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[repr(u16)]
#[expect(
    missing_docs,
    reason = "most variants are named after their scenario key"
)]
pub enum Place {
    Replicas = 0,
    ElectionTimeout = 1,
    Heartbeat = 2,
    Retransmit = 3,
    Window = 4,
    Batch = 5,
    BatchDelay = 6,
    Queue = 7,
    Segment = 8,
    Message = 9,
    Sessions = 10,
    Latency = 11,
    Loss = 12,
    Duplicate = 13,
    DuplicateLater = 14,
    Corrupt = 15,
    Access = 16,
    Sync = 17,
    Capacity = 18,
    Drift = 19,
    Offset = 20,
    Clients = 21,
    Operations = 22,
    Keys = 23,
    Pipeline = 24,
    Think = 25,
    Rate = 26,
    Open = 27,
    AttemptTimeout = 28,
    Patience = 29,
    DuplicateRequest = 30,
    Abandon = 31,
    HealAt = 32,
    Core = 33,
    ProgressWithin = 34,
    AtLeast = 35,
    EndTime = 36,
    Victims = 37,
    /// The timing of a step. The ordinal is the step's number.
    StepTime = 38,
    /// The parameters of a step's action. The ordinal is the step's number.
    StepFault = 39,
    /// The interval between the faults of the nemesis.
    Every = 40,
    /// The kind, duration and targets of a nemesis fault. The ordinal is its position in time.
    NemesisFault = 41,
    ValueSize = 42,
    Others = 43,
    Budget = 44,
    FirstAnswerWithin = 60,
    Sticky = 61,
    Hot = 62,
    /// Whether swarm testing omits a fault. The ordinal is the fault's position in the file.
    Swarm = 63,
    /// Whether swarm testing omits a kind of operation. The ordinal is the kind.
    SwarmMix = 64,
    Strategy = 65,
    Snapshot = 66,
    /// An engine-specific option. The ordinal is its position among the scenario's options.
    Own = 67,
    Block = 68,
    Scrub = 69,
    Bandwidth = 70,
    Backlog = 71,
    SnapshotBytes = 72,
    SegmentAfterRestart = 73,
    Reserve = 74,
    /// The kinds of message that swarm testing keeps for a fault. The ordinal is the fault's
    /// position in the file.
    SwarmKinds = 75,
}

impl Place {
    /// Returns whether swarm testing draws this key at an end of its range half of the time.
    ///
    /// This applies to settings of the cluster, network, disks and clients, but not to the amount
    /// of work or the timing of the run.
    const fn is_of_swarm(self) -> bool {
        let number = self as u16;
        let setting = Self::Heartbeat as u16 <= number && number <= Self::Abandon as u16;
        let amount = matches!(self, Self::Operations | Self::Think | Self::Rate);
        setting && !amount
            || matches!(
                self,
                Self::ValueSize
                    | Self::Sticky
                    | Self::Hot
                    | Self::Snapshot
                    | Self::Scrub
                    | Self::Bandwidth
                    | Self::Backlog
                    | Self::SnapshotBytes
            )
    }
}

/// The random number generator for one plan.
pub struct Dice {
    choices: Seeded,
    swarm: bool,
}

impl Dice {
    /// Returns the generator for this seed, with swarm testing off.
    #[must_use]
    pub fn new(seed: u64) -> Self {
        Self {
            choices: Seeded::new(seed),
            swarm: false,
        }
    }

    /// Turns swarm testing on or off.
    #[must_use]
    pub const fn of_swarm(mut self, swarm: bool) -> Self {
        self.swarm = swarm;
        self
    }

    /// Returns whether to omit a part of the scenario: with probability `quarters` / 4 under swarm
    /// testing, and otherwise never.
    pub fn leaves_out(&mut self, place: Place, ordinal: usize, quarters: i64) -> bool {
        self.swarm && self.at(place, ordinal).between(0, 3) < quarters
    }

    /// Returns whether swarm testing is on.
    #[must_use]
    pub const fn is_of_swarm(&self) -> bool {
        self.swarm
    }

    /// Returns the stream of a scenario key. `ordinal` distinguishes repeated uses of the key.
    pub fn at(&mut self, place: Place, ordinal: usize) -> Die<'_> {
        let label = Label::link(
            Topic::Plan,
            place as u16,
            u16::try_from(ordinal).unwrap_or(u16::MAX),
        );
        Die {
            choices: &mut self.choices,
            label,
            ends: self.swarm && place.is_of_swarm(),
        }
    }
}

/// One random stream of a [`Dice`].
pub struct Die<'a> {
    choices: &'a mut dyn Choices,
    label: Label,
    /// Whether to draw an end of a range half of the time.
    ends: bool,
}

impl Die<'_> {
    /// Draws an index in `0..length`. `length` must be at least 1.
    pub fn index(&mut self, length: usize) -> usize {
        self.choices.pick(self.label, length)
    }

    /// Draws a number in `low..=high`.
    pub fn between(&mut self, low: i64, high: i64) -> i64 {
        let drawn = self
            .choices
            .draw(self.label, high.abs_diff(low).saturating_add(1));
        low.saturating_add_unsigned(drawn)
    }

    /// Picks an element, or returns `None` if there is none. Consumes no randomness unless there
    /// are at least two.
    pub fn one<'t, T>(&mut self, options: &'t [T]) -> Option<&'t T> {
        match options {
            [] => None,
            [only] => Some(only),
            several => several.get(self.index(several.len())),
        }
    }

    fn one_of(&mut self, options: &[(i64, i64)]) -> (i64, i64) {
        self.one(options).copied().unwrap_or_default()
    }

    /// Draws a value from a range. Quantities with a unit are round numbers, to keep plans
    /// readable.
    pub fn value<U: Unit>(&mut self, ranged: &Ranged<U>) -> i64 {
        let (low, high) = self.one_of(ranged.options());
        let grain = if U::BARE { 1 } else { grain(low, high) };
        self.within(low / grain, high / grain) * grain
    }

    fn within(&mut self, low: i64, high: i64) -> i64 {
        if low == high {
            return low;
        }
        match self.ends.then(|| self.index(4)) {
            Some(0) => low,
            Some(1) => high,
            _ => self.between(low, high),
        }
    }

    /// Draws a value from a range, and clamps a negative value to 0.
    pub fn natural<U: Unit>(&mut self, ranged: &Ranged<U>) -> u64 {
        u64::try_from(self.value(ranged)).unwrap_or(0)
    }

    /// Draws a duration from a range.
    pub fn span<U: Unit>(&mut self, ranged: &Ranged<U>) -> Span {
        Span(self.natural(ranged))
    }

    /// Draws a multiple of `unit` from a range whose ends are such multiples.
    pub fn multiple<U: Unit>(&mut self, ranged: &Ranged<U>, unit: i64) -> i64 {
        let (low, high) = self.one_of(ranged.options());
        self.within(low / unit, high / unit) * unit
    }

    /// Picks one of the alternative ranges, and returns its ends.
    pub fn bounds(&mut self, bounds: &Bounds) -> (Span, Span) {
        let (low, high) = self.one_of(&bounds.0);
        (Span(low.unsigned_abs()), Span(high.unsigned_abs()))
    }

    /// Picks one of the alternative values.
    pub fn word<T: Clone>(&mut self, choice: &Choice<T>) -> T {
        let word = self
            .one(&choice.0)
            .expect("a choice has at least one alternative");
        word.clone()
    }

    /// Draws the parameters of a distribution.
    pub fn distribution(&mut self, shape: &Shape) -> Distribution {
        match shape {
            Shape::Constant(value) => Distribution::Constant(self.span(value)),
            Shape::Uniform(min, max) => Distribution::Uniform(self.span(min), self.span(max)),
            Shape::Exponential { mean, max } => Distribution::Exponential {
                mean: self.span(mean),
                max: self.span(max),
            },
        }
    }

    /// Returns a random permutation of the elements.
    pub fn shuffled<T: Clone>(&mut self, from: &[T]) -> Vec<T> {
        let mut order = from.to_vec();
        for at in (1..order.len()).rev() {
            order.swap(at, self.index(at + 1));
        }
        order
    }

    /// Picks up to `count` distinct elements, and returns them sorted.
    pub fn some<T: Clone + Ord>(&mut self, from: &[T], count: usize) -> Vec<T> {
        let mut left = from.to_vec();
        let mut taken: Vec<T> = (0..count.min(from.len()))
            .map(|_| left.swap_remove(self.index(left.len())))
            .collect();
        taken.sort_unstable();
        taken
    }
}

/// Returns the largest power of ten that divides both ends and leaves at least 1,000 steps between
/// them, or 1 if there is none.
fn grain(low: i64, high: i64) -> i64 {
    let mut grain: i64 = 1;
    while high.abs_diff(low) / 1_000 >= 10 * grain.unsigned_abs()
        && low % (10 * grain) == 0
        && high % (10 * grain) == 0
    {
        grain *= 10;
    }
    grain
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::units::{Offset, Time};

    #[test]
    fn values_are_round_and_stay_in_their_range() {
        let (low, high) = (200_000_000, 3_000_000_000);
        assert_eq!(
            (
                grain(low, high),
                grain(1, 8),
                grain(0, 0),
                grain(-200_000_000, 200_000_000)
            ),
            (1_000_000, 1, 1, 100_000)
        );
        let mut dice = Dice::new(5);
        for place in 0..1_000 {
            let value = dice
                .at(Place::NemesisFault, place)
                .value(&Ranged::<Time>::between(low, high));
            assert!(
                (low..=high).contains(&value) && value % 1_000_000 == 0,
                "{value}"
            );
            let value = dice
                .at(Place::Offset, place)
                .value(&Ranged::<Offset>::between(-7, 7));
            assert!((-7..=7).contains(&value), "{value}");
        }
    }

    #[test]
    fn both_ends_of_a_range_can_be_drawn() {
        let mut dice = Dice::new(1);
        let drawn: Vec<i64> = (0..200)
            .map(|place| {
                dice.at(Place::Keys, place)
                    .value(&Ranged::<Time>::between(1, 4))
            })
            .collect();
        assert!((1..=4).all(|value| drawn.contains(&value)));
    }
}
