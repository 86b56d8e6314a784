//! The random number generator that expands a scenario into a plan.
//!
//! Each scenario key has its own stream, so editing one key does not change the values drawn for
//! the others.
//!
//! A scenario with `swarm = true` uses swarm testing. Each seed then omits a random subset of the
//! faults and operations, and draws many settings at the ends of their ranges.

use synod_adapter::time::Span;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::choices::{DecisionSource, SeededSource, StreamKey, Topic};
use crate::plan::Distribution;
use crate::units::Unit;
use crate::value::{Choice, DistributionForm, Ranged, TimeBounds};

/// Identifies the random stream of a scenario key.
///
/// The numbers determine the plan of every seed, so never change them. Some streams are subdivided
/// by the `ordinal` of [`PlanRng::stream`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[repr(u16)]
pub enum PlanKey {
    Replicas = 0,
    /// `cluster.version`.
    Version = 45,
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
    /// The count of a `repeat`. The ordinal is its position among those keys.
    Rounds = 153,
    /// The interval between the faults of the nemesis.
    Every = 40,
    /// The kind, duration and targets of a nemesis fault. The ordinal is its position in time.
    NemesisFault = 41,
    ValueSize = 42,
    Statements = 154,
    StatementPause = 155,
    KeyLifetime = 156,
    Others = 43,
    Budget = 44,
    FirstAnswerWithin = 60,
    Sticky = 61,
    Hot = 62,
    Reads = 120,
    Lease = 121,
    LeaseAfterRestart = 122,
    MaxDrift = 123,
    Staleness = 124,
    Log = 140,
    Ring = 141,
    Boundaries = 150,
    Repeats = 151,
    /// Whether a seed has a condition, and the seed of its faults. The ordinal is its position.
    Condition = 152,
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

impl PlanKey {
    /// Returns whether swarm testing draws this key at an end of its range half of the time.
    ///
    /// This applies to settings of the cluster, network, disks and clients, but not to the amount
    /// of work or the timing of the run.
    const fn favours_range_ends(self) -> bool {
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
pub struct PlanRng {
    seed: u64,
    choices: SeededSource,
    swarm: bool,
}

impl PlanRng {
    /// Returns the generator for this seed, with swarm testing off.
    pub fn new(seed: u64) -> Self {
        Self {
            seed,
            choices: SeededSource::new(seed),
            swarm: false,
        }
    }

    /// Returns the generator of the setting `name`, which is independent of all others. A new
    /// setting takes any stream of such a generator, so that the other values of each seed stay the same.
    pub(crate) fn named(&self, name: &str) -> Self {
        Self::new(xxh3_64_with_seed(name.as_bytes(), self.seed))
    }

    /// Turns swarm testing on or off.
    #[must_use]
    pub const fn with_swarm(mut self, swarm: bool) -> Self {
        self.swarm = swarm;
        self
    }

    /// Returns whether to omit a part of the scenario: with probability `quarters` / 4 under swarm
    /// testing, and otherwise never.
    pub fn omits(&mut self, place: PlanKey, ordinal: usize, quarters: i64) -> bool {
        self.swarm && self.stream(place, ordinal).between(0, 3) < quarters
    }

    /// Returns whether swarm testing is on.
    pub const fn is_swarm(&self) -> bool {
        self.swarm
    }

    /// Returns the stream of a scenario key. `ordinal` distinguishes repeated uses of the key.
    pub fn stream(&mut self, place: PlanKey, ordinal: usize) -> PlanStream<'_> {
        let label = StreamKey::link(
            Topic::Plan,
            place as u16,
            u16::try_from(ordinal).unwrap_or(u16::MAX),
        );
        PlanStream {
            choices: &mut self.choices,
            label,
            favours_ends: self.swarm && place.favours_range_ends(),
        }
    }
}

/// One random stream of a [`PlanRng`].
pub struct PlanStream<'a> {
    choices: &'a mut dyn DecisionSource,
    label: StreamKey,
    /// Whether to draw an end of a range half of the time.
    favours_ends: bool,
}

impl PlanStream<'_> {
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
    pub fn pick<'t, T>(&mut self, options: &'t [T]) -> Option<&'t T> {
        match options {
            [] => None,
            [only] => Some(only),
            several => several.get(self.index(several.len())),
        }
    }

    fn pick_range(&mut self, options: &[(i64, i64)]) -> (i64, i64) {
        self.pick(options).copied().unwrap_or_default()
    }

    /// Draws a value from a range. Quantities with a unit are round numbers, to keep plans
    /// readable.
    pub fn value<U: Unit>(&mut self, ranged: &Ranged<U>) -> i64 {
        let (low, high) = self.pick_range(ranged.options());
        let grain = if U::BARE { 1 } else { rounding_unit(low, high) };
        self.within(low / grain, high / grain) * grain
    }

    fn within(&mut self, low: i64, high: i64) -> i64 {
        if low == high {
            return low;
        }
        match self.favours_ends.then(|| self.index(4)) {
            Some(0) => low,
            Some(1) => high,
            _ => self.between(low, high),
        }
    }

    /// Draws a value from a range, and clamps a negative value to 0.
    pub fn unsigned<U: Unit>(&mut self, ranged: &Ranged<U>) -> u64 {
        u64::try_from(self.value(ranged)).unwrap_or(0)
    }

    /// Draws a duration from a range.
    pub fn span<U: Unit>(&mut self, ranged: &Ranged<U>) -> Span {
        Span(self.unsigned(ranged))
    }

    /// Draws a multiple of `unit` from a range whose ends are such multiples.
    pub fn multiple<U: Unit>(&mut self, ranged: &Ranged<U>, unit: i64) -> i64 {
        let (low, high) = self.pick_range(ranged.options());
        self.within(low / unit, high / unit) * unit
    }

    /// Picks one of the alternative ranges, and returns its ends.
    pub fn bounds(&mut self, bounds: &TimeBounds) -> (Span, Span) {
        let (low, high) = self.pick_range(&bounds.0);
        (Span(low.unsigned_abs()), Span(high.unsigned_abs()))
    }

    /// Picks one of the alternative values.
    pub fn choice<T: Clone>(&mut self, choice: &Choice<T>) -> T {
        let word = self
            .pick(&choice.0)
            .expect("a choice has at least one alternative");
        word.clone()
    }

    /// Draws the parameters of a distribution.
    pub fn distribution(&mut self, shape: &DistributionForm) -> Distribution {
        match shape {
            DistributionForm::Constant(value) => Distribution::Constant(self.span(value)),
            DistributionForm::Uniform(min, max) => {
                Distribution::Uniform(self.span(min), self.span(max))
            }
            DistributionForm::Exponential { mean, max } => Distribution::Exponential {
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
    pub fn sample<T: Clone + Ord>(&mut self, from: &[T], count: usize) -> Vec<T> {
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
fn rounding_unit(low: i64, high: i64) -> i64 {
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
                rounding_unit(low, high),
                rounding_unit(1, 8),
                rounding_unit(0, 0),
                rounding_unit(-200_000_000, 200_000_000)
            ),
            (1_000_000, 1, 1, 100_000)
        );
        let mut dice = PlanRng::new(5);
        for place in 0..1_000 {
            let value = dice
                .stream(PlanKey::NemesisFault, place)
                .value(&Ranged::<Time>::between(low, high));
            assert!(
                (low..=high).contains(&value) && value % 1_000_000 == 0,
                "{value}"
            );
            let value = dice
                .stream(PlanKey::Offset, place)
                .value(&Ranged::<Offset>::between(-7, 7));
            assert!((-7..=7).contains(&value), "{value}");
        }
    }

    #[test]
    fn both_ends_of_a_range_can_be_drawn() {
        let mut dice = PlanRng::new(1);
        let drawn: Vec<i64> = (0..200)
            .map(|place| {
                dice.stream(PlanKey::Keys, place)
                    .value(&Ranged::<Time>::between(1, 4))
            })
            .collect();
        assert!((1..=4).all(|value| drawn.contains(&value)));
    }
}
