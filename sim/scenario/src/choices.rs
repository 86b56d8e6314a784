//! The source of all nondeterminism in a run: every random decision goes through [`DecisionSource`].
//!
//! Each decision has a [`StreamKey`], and is a function of the seed, the label, and the number of
//! earlier decisions with that label. [`SeededSource`] keeps one ChaCha8 stream per label, so skipping or
//! delaying a decision changes no decision with another label. A decision consumes exactly one
//! 64-bit word, without rejection sampling. The bias is below `range / 2^64`.
//!
//! A label names something that can be removed from a run on its own: a fault, a client, a request,
//! a link or a disk. Removing it removes its decisions and leaves all others unchanged. Shrinking
//! depends on this.
//!
//! This crate is compiled with little optimisation, but a run makes decisions at every event. The
//! functions on that path are `#[inline]`, so that the calling crate compiles them at its own
//! optimisation level.

pub mod crash_point;
pub mod overrides;
pub mod pct;
pub mod unsynced;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use synod_adapter::ids::FaultNumber;
use synod_adapter::internal::RandomStream;
use synod_adapter::time::Span;

/// The kind of a random decision.
///
/// Each kind has its own topic, because two kinds that shared a stream would shift each other's
/// values. The discriminant selects the random stream, so reordering the variants changes every
/// digest. `a` and `b` are the fields of the [`StreamKey`].
///
/// The topics before `Target` are drawn often, and have few labels each.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
#[repr(u8)]
pub enum Topic {
    /// A value of the plan. `a` is the `PlanKey`.
    Plan,
    /// The delay of a message on the link from `a` to `b`.
    Latency,
    /// Whether a message is lost.
    Loss,
    /// Whether a message is duplicated, and the delay of the copy.
    Duplicate,
    /// Whether a message is corrupted, and where.
    Corrupt,
    /// The latency of a disk operation other than an fsync. `a` is the node.
    DiskAccess,
    /// The latency of an fsync. `a` is the node.
    DiskSync,
    /// The pause before a client's next request. `a` is the client.
    Think,
    /// The operation of a workload request. Each topic from here to `Audit` consumes one word per
    /// request, when the request starts.
    Operation,
    /// The key of a request.
    Key,
    /// Whether a request is sent to two replicas at once.
    Double,
    /// The second replica of such a request.
    Second,
    /// Whether the client abandons a request after sending it.
    Abandon,
    /// Whether the client gives up a request after a definite refusal, instead of retrying.
    Refusal,
    /// Whether the acknowledgement of a request is audited. `b` is 1 for the requests of a script
    /// or a check.
    Audit,

    /// The replica that gets a request's first attempt. `a` is the client and `b` the request.
    Target,
    /// The replica that gets a retry.
    Retry,
    /// How long a client waits after a refusal.
    Backoff,
    /// The entropy of a boot. `a` is the fault whose end restarted the process, and `b` the node.
    Boot,
    /// Whether a targeted fault drops a message. `b` is the link. In this and the following topics,
    /// `a` is the fault unless stated otherwise.
    FaultLoss,
    /// Whether a targeted fault duplicates a message.
    FaultDuplicate,
    /// Whether a targeted fault corrupts a message.
    FaultCorrupt,
    /// Whether an fsync fails. In this and the following topics, `b` is the node unless stated
    /// otherwise.
    SyncFailure,
    /// Whether a write fails.
    WriteFailure,
    /// How much of a failed write reaches the file.
    WritePart,
    /// Whether a read fails.
    ReadFailure,
    /// Which in-flight disk operations take effect after a process kill, and when.
    KillKeep,
    /// Which unsynced sectors survive a power loss.
    PowerKeep,
    /// Which unsynced directory operations survive a power loss.
    NamesKeep,
    /// Which sectors are corrupted, and how.
    BitRot,
    /// Which write is misdirected, and where to.
    Misdirect,
    /// The output of a step after which a process crashes.
    DeathInStep,
    /// The disk operation of its recovery at which a process crashes.
    DeathInRecovery,
    /// Whether the first step after a pause sees a clock reading from before the pause.
    StaleSample,
    /// Whether a process handles its timer before its queued messages after a pause.
    DeadlineFirst,
    /// Which data of a failed fsync becomes durable, and how the rest reads back.
    SyncPart,
    /// Whether the fencing audit samples a promise or an accept, and with which fault. `a` is the
    /// sender and `b` the receiver.
    Fence,
    /// The priorities of the [`PctScheduler`](pct::PctScheduler) scheduler, and the points at
    /// which they change.
    Priority,
    /// How long it takes to open a session between the replicas `a` and `b`.
    Connect,
    /// How long replica `a` takes to notice that its session with `b` has ended.
    Notice,
    /// The latency of the connection reset that tells `a` that the session has ended, if one is
    /// sent.
    Reset,
    /// How long a session survives a partition before it times out.
    Outlast,
    /// Whether a power loss destroys the other sectors of a block that is being written.
    TornBlock,
    /// Whether corruption hits sectors that have not been written yet.
    UnusedRot,
    /// How much of a write reaches the file when the disk is full. `a` is the node.
    FullPart,
    /// Names the timer of node `a` in the [`PctScheduler`](pct::PctScheduler) scheduler. Nothing
    /// is drawn from this stream.
    Timer,
    /// When the operator polls, and which needless commands it sends.
    Operator,
    /// The length of a written value, and whether it repeats an earlier one. `a` is the client.
    Value,
}

impl Topic {
    /// The first topic with many labels that are each used rarely. Such streams are kept in a map.
    const FIRST_RARE: Self = Self::Target;
}

/// Identifies a random stream: a kind of decision, and up to two entities that it concerns.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct StreamKey {
    /// The kind of decision.
    pub topic: Topic,
    /// The first entity. Its meaning depends on the topic.
    pub a: u16,
    /// The second entity, or 0 if there is none.
    pub b: u16,
}

impl StreamKey {
    /// Returns the label for one entity.
    #[inline]
    pub const fn of(topic: Topic, a: u16) -> Self {
        Self { topic, a, b: 0 }
    }

    /// Returns the label for two entities, such as the ends of a link.
    #[inline]
    pub const fn link(topic: Topic, a: u16, b: u16) -> Self {
        Self { topic, a, b }
    }

    /// Returns the label for a fault at a node or link.
    #[inline]
    pub const fn fault(topic: Topic, at: FaultSite) -> Self {
        Self {
            topic,
            a: at.fault.0,
            b: at.node,
        }
    }
}

/// A fault together with a node or link that it affects. Each such pair has its own random streams.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct FaultSite {
    /// The fault.
    pub fault: FaultNumber,
    /// The node, or a link between replicas encoded as `from << 8 | to`.
    pub node: u16,
}

impl FaultSite {
    /// Returns the pair of a fault and a node.
    #[inline]
    pub const fn node(fault: FaultNumber, node: u16) -> Self {
        Self { fault, node }
    }

    /// Returns the pair of a fault and a link between two replicas.
    #[inline]
    pub const fn link(fault: FaultNumber, from: u16, to: u16) -> Self {
        Self {
            fault,
            node: from << 8 | to,
        }
    }

    /// Returns the pair for an event at a node that no fault caused.
    #[inline]
    pub const fn no_fault(node: u16) -> Self {
        Self {
            fault: FaultNumber::NONE,
            node,
        }
    }
}

/// The entity that a decision concerns, named independently of its [`StreamKey`].
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum DecisionTarget {
    /// A message, as (sender, receiver, number on the link).
    Message(u16, u16, u32),
    /// A node's disk.
    Disk(u16),
    /// A fault, the final heal or a script step, at a node or link.
    Fault(FaultSite),
    /// A session, as (replica, replica, session number).
    Session(u16, u16, u64),
    /// A client.
    Client(u16),
    /// A request, as (client, request number).
    Request(u16, u16),
}

/// A point at which a run switches to new random streams.
///
/// A plan and its branches, in event order, determine the whole run.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Branch {
    /// The number of events that are handled before the switch.
    pub event: u64,
    /// An arbitrary number that selects the new streams.
    pub salt: u64,
}

/// How a run makes its random decisions.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize, clap::ValueEnum)]
#[serde(rename_all = "kebab-case")]
pub enum Strategy {
    /// Draw every decision at random from the seed.
    #[default]
    Random,
    /// Run at random, then spend about seven times as many events on re-runs from rare states of
    /// that run.
    Branching,
    /// Delay links and disks by a random priority order (PCT). The lowest priority gets the maximum
    /// latency.
    Priorities,
}

/// The source of a run's random decisions. The simulated world owns one, and calls it for every
/// decision.
pub trait DecisionSource {
    /// Returns a number in `0..range`. `range` must be at least 1.
    fn draw(&mut self, label: StreamKey, range: u64) -> u64;

    /// Returns an index in `0..candidates`. `candidates` must be at least 1.
    #[inline]
    fn pick(&mut self, label: StreamKey, candidates: usize) -> usize {
        usize::try_from(self.draw(label, candidates as u64))
            .expect("the index is below `candidates`")
    }

    /// Announces the entity that the next decisions concern.
    ///
    /// Tests use this to record decisions independently of their labels. A source that decides by
    /// label ignores it.
    #[inline]
    fn about(&mut self, _: DecisionTarget) {}

    /// Returns how late a node's timer fires, up to the given maximum. Called when a timer is set.
    ///
    /// By default timers are on time, and only injected faults delay a process.
    #[inline]
    fn oversleeps(&mut self, _: u16, _: Span) -> Span {
        Span(0)
    }

    /// Called when the fault phase ends, and in the forks of audits. Later decisions must not be
    /// adversarial.
    #[inline]
    fn calm(&mut self) {}

    /// Returns a copy that makes the same decisions from here on.
    fn fork(&self) -> Box<dyn DecisionSource>;

    /// Returns a source whose decisions are independent of this one's. The same salt gives the same
    /// source.
    fn branch(&self, salt: u64) -> Box<dyn DecisionSource>;
}

/// A probability of 1, in parts per million.
pub const PPM_CERTAIN: u32 = 1_000_000;

impl dyn DecisionSource + '_ {
    /// Returns true with a probability of `ppm` parts per million.
    ///
    /// It consumes a word even if the probability is 0 or 1, so that changing a probability does
    /// not shift later decisions.
    #[inline]
    pub fn chance(&mut self, label: StreamKey, ppm: u32) -> bool {
        self.draw(label, u64::from(PPM_CERTAIN)) < u64::from(ppm)
    }

    /// Returns a number in `low..=high`.
    #[inline]
    pub fn between(&mut self, label: StreamKey, low: u64, high: u64) -> u64 {
        low + self.draw(label, (high - low).saturating_add(1))
    }

    /// Returns an exponentially distributed duration with this mean, capped at `max`. Uses integer
    /// arithmetic only.
    ///
    /// A draw of 0 gives `max` for any mean, so that a scheduler can force the longest delay.
    #[inline]
    pub fn exponential(&mut self, label: StreamKey, mean: Span, max: Span) -> Span {
        let word = self.draw(label, EXPONENTIAL_RANGE);
        if word == 0 {
            return max;
        }
        let nats_q20 = (u128::from(minus_log2_q20(word + 1)) * LN_2_Q32) >> 32;
        let span = (nats_q20 * u128::from(mean.0)) >> 20;
        Span(u64::try_from(span).unwrap_or(u64::MAX)).min(max)
    }
}

/// The range that `exponential` draws from. It is the only latency draw with this range, and the
/// only one in which a lower number means a longer delay.
const EXPONENTIAL_RANGE: u64 = u64::MAX;

/// ln 2 with 32 fractional bits.
const LN_2_Q32: u128 = 2_977_044_472;

/// log2(1 + index / 256) with 20 fractional bits.
static LOG2_Q20: [u32; 257] = {
    let mut table = [0; 257];
    let mut index = 0;
    while index < 256 {
        table[index] = log2_q20(256 + index as u64);
        index += 1;
    }
    table[256] = 1 << 20;
    table
};

/// Returns log2(scaled / 256) with 20 fractional bits, by repeated squaring. `scaled` must be in
/// `256..512`.
const fn log2_q20(scaled: u64) -> u32 {
    let mut mantissa = scaled << 23;
    let mut fraction = 0;
    let mut bit = 20;
    while bit > 0 {
        bit -= 1;
        mantissa = (mantissa * mantissa) >> 31;
        if mantissa >= 1 << 32 {
            mantissa >>= 1;
            fraction |= 1 << bit;
        }
    }
    fraction
}

/// Returns -log2(word / 2^64) with 20 fractional bits, by linear interpolation in a table. About 17
/// of the bits are exact.
#[inline]
fn minus_log2_q20(word: u64) -> u64 {
    let zeros = word.leading_zeros();
    let mantissa = (word << zeros) >> 31;
    let (index, rest) = (
        usize::try_from((mantissa >> 24) & 0xff).expect("the index has 8 bits"),
        mantissa & 0xff_ffff,
    );
    let (low, high) = (u64::from(LOG2_Q20[index]), u64::from(LOG2_Q20[index + 1]));
    let fraction = low + (((high - low) * rest) >> 24);
    ((u64::from(zeros) + 1) << 20) - fraction
}

/// The default source of decisions: one ChaCha8 stream per label, keyed by the seed.
#[derive(Clone)]
pub struct SeededSource {
    key: [u8; 32],
    /// The streams of the frequent topics, indexed by topic, `a` and `b`. Created on first use.
    streams: Vec<Vec<Vec<Option<RandomStream>>>>,
    /// The streams of the rare topics.
    rare: BTreeMap<StreamKey, RandomStream>,
}

impl SeededSource {
    /// Returns the source for this seed.
    #[inline]
    pub fn new(seed: u64) -> Self {
        Self::keyed(seed, 0)
    }

    #[inline]
    fn keyed(seed: u64, salt: u64) -> Self {
        let mut key = [0; 32];
        key[..8].copy_from_slice(&seed.to_le_bytes());
        key[8..16].copy_from_slice(&salt.to_le_bytes());
        key[16..21].copy_from_slice(b"synod");
        Self {
            key,
            streams: Vec::new(),
            rare: BTreeMap::new(),
        }
    }

    /// Returns a source with the same seed whose streams are independent of this one's.
    #[inline]
    fn salted(&self, salt: u64) -> Self {
        let (seed, old) = self.key.split_at(8);
        let mut words = [0; 16];
        words[..8].copy_from_slice(&old[..8]);
        words[8..].copy_from_slice(&salt.to_le_bytes());
        let seed = u64::from_le_bytes(seed.try_into().expect("the seed has 8 bytes"));
        Self::keyed(seed, xxhash_rust::xxh3::xxh3_64(&words) | 1)
    }

    /// Returns the next word of a label's stream.
    #[inline]
    #[doc(hidden)]
    pub fn next_word(&mut self, label: StreamKey) -> u64 {
        if label.topic >= Topic::FIRST_RARE {
            return self.rare_word(label);
        }
        let [topic, a, b] = [
            label.topic as usize,
            usize::from(label.a),
            usize::from(label.b),
        ];
        let existing = self
            .streams
            .get_mut(topic)
            .and_then(|by_a| by_a.get_mut(a))
            .and_then(|by_b| by_b.get_mut(b));
        match existing {
            Some(Some(stream)) => stream.next_word(),
            _ => self.create_stream(label).next_word(),
        }
    }

    #[cold]
    #[inline]
    fn create_stream(&mut self, label: StreamKey) -> &mut RandomStream {
        let stream = new_stream(self.key, label);
        let by_a = get_or_grow(&mut self.streams, label.topic as usize);
        let by_b = get_or_grow(by_a, usize::from(label.a));
        get_or_grow(by_b, usize::from(label.b)).insert(stream)
    }

    #[inline]
    fn rare_word(&mut self, label: StreamKey) -> u64 {
        self.rare
            .entry(label)
            .or_insert_with(|| new_stream(self.key, label))
            .next_word()
    }
}

#[inline]
fn new_stream(key: [u8; 32], label: StreamKey) -> RandomStream {
    let number = (label.topic as u64) << 32 | u64::from(label.a) << 16 | u64::from(label.b);
    RandomStream::new(key, number)
}

#[inline]
fn get_or_grow<T: Default>(rows: &mut Vec<T>, index: usize) -> &mut T {
    if rows.len() <= index {
        rows.resize_with(index + 1, T::default);
    }
    &mut rows[index]
}

impl DecisionSource for SeededSource {
    #[inline]
    fn draw(&mut self, label: StreamKey, range: u64) -> u64 {
        assert!(
            !cfg!(debug_assertions) || range > 0,
            "{label:?} draws from an empty range"
        );
        let word = self.next_word(label);
        u64::try_from((u128::from(word) * u128::from(range)) >> 64)
            .expect("the result is below `range`")
    }

    #[inline]
    fn fork(&self) -> Box<dyn DecisionSource> {
        Box::new(self.clone())
    }

    #[inline]
    fn branch(&self, salt: u64) -> Box<dyn DecisionSource> {
        Box::new(self.salted(salt))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn draws_with_one_label_do_not_affect_another_label() {
        let (mut one, mut two) = (SeededSource::new(7), SeededSource::new(7));
        let [here, there] = [
            StreamKey::link(Topic::Loss, 1, 2),
            StreamKey::link(Topic::Loss, 2, 1),
        ];
        let alone: Vec<u64> = (0..100).map(|_| one.draw(here, 1000)).collect();
        let mixed: Vec<u64> = (0..100)
            .map(|_| {
                two.draw(there, 5);
                two.draw(here, 1000)
            })
            .collect();
        assert_eq!(alone, mixed);
    }

    #[test]
    fn a_fork_makes_the_same_decisions_and_a_branch_does_not() {
        let label = StreamKey::of(Topic::Think, 3);
        let mut seeded = SeededSource::new(1);
        seeded.draw(label, 10);
        let (mut fork, mut branch) = (seeded.fork(), seeded.branch(9));
        let next = [seeded.draw(label, u64::MAX), seeded.draw(label, u64::MAX)];
        assert_eq!(
            next,
            [fork.draw(label, u64::MAX), fork.draw(label, u64::MAX)]
        );
        assert_ne!(
            next,
            [branch.draw(label, u64::MAX), branch.draw(label, u64::MAX)]
        );
    }

    #[test]
    fn the_logarithm_is_exact_for_powers_of_two_and_close_elsewhere() {
        for bit in 0..64 {
            assert_eq!(minus_log2_q20(1 << bit), (64 - bit) << 20);
        }
        // log2(3) = 1.5849625 and log2(1 / 0.9) = 0.1520031.
        assert!(minus_log2_q20(u64::MAX / 3).abs_diff(1_661_953) < 8);
        assert!(minus_log2_q20(u64::MAX / 10 * 9).abs_diff(159_386) < 8);
    }

    #[test]
    fn exponential_draws_have_the_requested_mean_and_respect_the_cap() {
        let choices: &mut dyn DecisionSource = &mut SeededSource::new(3);
        let (mean, max) = (Span::from_millis(1), Span::from_millis(50));
        let spans: Vec<u64> = (0..100_000)
            .map(|_| {
                choices
                    .exponential(StreamKey::of(Topic::Latency, 0), mean, max)
                    .0
            })
            .collect();
        let average = spans.iter().sum::<u64>() / 100_000;
        assert!((980_000..1_020_000).contains(&average), "mean {average}");
        assert!(spans.iter().all(|span| *span <= max.0));
    }
}
