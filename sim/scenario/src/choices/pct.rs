//! A scheduler that assigns delays by priority instead of drawing them independently.
//!
//! A *chain* is a sequence of delays: the messages of one link, the fsyncs of one disk, or the
//! timer of one replica. The chains are put in a random order. The first gets the minimum of its
//! latency distribution, the last gets the maximum, and the others get the quantile of their rank.
//! If the distribution allows it, the last chain is therefore delayed for longer than an election
//! takes. A timer is on time unless it is last. It is then late by the maximum message latency, as
//! on an overloaded machine.
//!
//! A run is divided into *episodes* of a random number of delay decisions, each with a new order.
//! At a few random *change points* in an episode, the chain that is being decided moves to the end
//! of the order. After the fault phase, delays are drawn from the seed as usual.
//!
//! Each delay thus depends on all earlier decisions. Removing a fault from the plan changes every
//! later delay, so a different outcome does not show that the fault was necessary.
//!
//! This follows PCT (Burckhardt et al., ASPLOS 2010) and its variant for messages (Ozkan et al.,
//! OOPSLA 2018). There, a schedule of depth d has d - 1 change points, and finds any bug with d
//! ordering constraints with a known probability. That bound does not carry over: in PCT an event
//! waits for all events of higher priority, and here it waits only for a bounded time.

use std::collections::BTreeMap;

use synod_adapter::time::Span;

use super::{DecisionSource, EXPONENTIAL_RANGE, SeededSource, StreamKey, Topic};

/// The range of an episode's length, in delay decisions.
const EPISODE_DECISIONS: (u64, u64) = (200, 6_000);
/// The maximum depth of a schedule: the number of ordering constraints that it can force. The
/// minimum is 2.
const DEPTH_MAX: u64 = 5;

/// A source of decisions that assigns message, fsync and timer delays by priority. All other
/// decisions come from the seed.
#[derive(Clone)]
pub struct PctScheduler {
    seeded: SeededSource,
    /// The chains that have had a decision in this episode.
    chains: BTreeMap<StreamKey, Chain>,
    /// The number of decisions left in this episode.
    decisions_left: u64,
    /// The remaining change points, as values of `left` in ascending order. The next one is last.
    change_points: Vec<u64>,
    /// Whether the fault phase is over, so that delays come from the seed.
    calm: bool,
}

#[derive(Clone, Copy, Debug)]
struct Chain {
    /// The sort key. A higher key means a longer delay.
    sort_key: u64,
    /// The fraction of the other chains that have a lower key, scaled to `u64::MAX`.
    quantile: u64,
}

/// Random sort keys are below this value. Chains that a change point demotes get keys from here up.
const FIRST_DEMOTED_KEY: u64 = 1 << 32;

impl PctScheduler {
    /// Returns the scheduler for this seed.
    #[inline]
    pub fn new(seed: u64) -> Self {
        Self::from_source(SeededSource::new(seed))
    }

    #[inline]
    const fn from_source(seeded: SeededSource) -> Self {
        Self {
            seeded,
            chains: BTreeMap::new(),
            decisions_left: 0,
            change_points: Vec::new(),
            calm: false,
        }
    }

    /// Counts one decision, and returns the chain's delay quantile, scaled to `u64::MAX`.
    #[inline]
    fn delay_quantile(&mut self, label: StreamKey) -> u64 {
        if self.decisions_left == 0 {
            self.start_episode();
        }
        self.decisions_left -= 1;
        if self.change_points.last() == Some(&self.decisions_left) {
            self.change_points.pop();
            let last = self.chains.values().map(|chain| chain.sort_key).max();
            self.set_sort_key(
                label,
                last.map_or(FIRST_DEMOTED_KEY, |last| last.max(FIRST_DEMOTED_KEY) + 1),
            );
        } else if !self.chains.contains_key(&label) {
            let key = self
                .seeded
                .draw(StreamKey::of(Topic::Priority, 0), FIRST_DEMOTED_KEY);
            self.set_sort_key(label, key);
        }
        self.chains[&label].quantile
    }

    #[inline]
    fn start_episode(&mut self) {
        let label = StreamKey::of(Topic::Priority, 1);
        let mut draw = |range| self.seeded.draw(label, range);
        self.decisions_left = EPISODE_DECISIONS.0 + draw(EPISODE_DECISIONS.1 - EPISODE_DECISIONS.0);
        let change_points = 1 + draw(DEPTH_MAX - 1);
        self.change_points = (0..change_points)
            .map(|_| draw(self.decisions_left))
            .collect();
        self.change_points.sort_unstable();
        self.change_points.dedup();
        self.chains.clear();
    }

    /// Sets a chain's sort key, and recomputes the quantiles of all chains.
    #[inline]
    fn set_sort_key(&mut self, label: StreamKey, key: u64) {
        self.chains.insert(
            label,
            Chain {
                sort_key: key,
                quantile: 0,
            },
        );
        let mut order: Vec<u64> = self.chains.values().map(|chain| chain.sort_key).collect();
        order.sort_unstable();
        let others = (order.len() as u128 - 1).max(1);
        for chain in self.chains.values_mut() {
            let sooner = order.partition_point(|key| *key < chain.sort_key) as u128;
            chain.quantile = u64::try_from(u128::from(u64::MAX) * sooner / others)
                .expect("the fraction is at most 1");
        }
    }
}

impl DecisionSource for PctScheduler {
    #[inline]
    fn draw(&mut self, label: StreamKey, range: u64) -> u64 {
        match label.topic {
            Topic::Latency | Topic::DiskSync if !self.calm => {
                let late = self.delay_quantile(label);
                let word = if range == EXPONENTIAL_RANGE {
                    !late
                } else {
                    late
                };
                u64::try_from((u128::from(word) * u128::from(range)) >> 64)
                    .expect("the result is below `range`")
            }
            _ => self.seeded.draw(label, range),
        }
    }

    #[inline]
    fn oversleeps(&mut self, node: u16, max: Span) -> Span {
        if !self.calm && self.delay_quantile(StreamKey::of(Topic::Timer, node)) == u64::MAX {
            max
        } else {
            Span(0)
        }
    }

    #[inline]
    fn calm(&mut self) {
        self.calm = true;
    }

    #[inline]
    fn fork(&self) -> Box<dyn DecisionSource> {
        Box::new(self.clone())
    }

    #[inline]
    fn branch(&self, salt: u64) -> Box<dyn DecisionSource> {
        Box::new(Self {
            calm: self.calm,
            ..Self::from_source(self.seeded.salted(salt))
        })
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    const LINKS: u16 = 6;

    fn link(at: u16) -> StreamKey {
        StreamKey::link(Topic::Latency, at, 0)
    }

    #[test]
    fn a_chain_changes_its_rank_only_at_change_points() {
        for seed in 0..50 {
            let mut scheduler = PctScheduler::new(seed);
            let mut late = vec![0; usize::from(LINKS)];
            let (mut changes, mut last) = (0, BTreeSet::new());
            // Register every chain before counting change points.
            for at in 0..LINKS {
                scheduler.delay_quantile(link(at));
            }
            for decision in 0.. {
                if scheduler.decisions_left == 0 {
                    break;
                }
                let at = decision % LINKS;
                let before = scheduler.change_points.len();
                late[usize::from(at)] = scheduler.delay_quantile(link(at));
                if scheduler.change_points.len() < before {
                    assert_eq!(late[usize::from(at)], u64::MAX, "a demoted chain is last");
                    changes += 1;
                }
                last.extend((late[usize::from(at)] == u64::MAX).then_some(at));
            }
            assert!(changes < DEPTH_MAX, "{changes}");
            assert!(
                !last.is_empty() && last.len() as u64 <= changes + 1,
                "{last:?}"
            );
        }
    }

    #[test]
    fn the_first_chain_gets_the_minimum_delay_and_the_last_the_maximum() {
        let (mean, max) = (Span::from_millis(2), Span::from_millis(400));
        let (mut exponential, mut uniform) = (Vec::new(), Vec::new());
        for seed in 0..20 {
            let scheduler: &mut dyn DecisionSource = &mut PctScheduler::new(seed);
            for at in (0..LINKS).chain(0..LINKS) {
                exponential.push(scheduler.exponential(link(at), mean, max));
            }
            for at in 0..LINKS {
                uniform.push(scheduler.between(link(at), 10, 20));
            }
        }
        exponential.sort_unstable();
        uniform.sort_unstable();
        assert_eq!((exponential[0], exponential.last()), (Span(0), Some(&max)));
        assert_eq!((uniform[0], uniform.last()), (10, Some(&20)));
    }

    #[test]
    fn a_timer_is_late_only_while_it_has_the_lowest_priority() {
        let max = Span::from_millis(400);
        let mut late = 0;
        for seed in 0..50 {
            let mut scheduler = PctScheduler::new(seed);
            for at in 0..LINKS {
                scheduler.delay_quantile(link(at));
            }
            scheduler.oversleeps(1, max);
            let timer = StreamKey::of(Topic::Timer, 1);
            while scheduler.decisions_left > 0 {
                let overslept = scheduler.oversleeps(1, max);
                let is_last = scheduler.chains[&timer].quantile == u64::MAX;
                assert_eq!(overslept, if is_last { max } else { Span(0) });
                late += u64::from(is_last);
            }
            scheduler.calm();
            assert_eq!(scheduler.oversleeps(1, max), Span(0));
        }
        assert!(late > 1000, "{late}");
        assert_eq!(SeededSource::new(1).oversleeps(1, max), Span(0));
    }

    #[test]
    fn other_decisions_come_from_the_seed() {
        let (mut one, mut other) = (PctScheduler::new(7), SeededSource::new(7));
        for at in 0..100 {
            one.draw(link(at % LINKS), 1000);
            let label = StreamKey::of(Topic::Think, at % 3);
            assert_eq!(one.draw(label, 1000), other.draw(label, 1000));
        }
        let (mut copy, mut branch) = (one.fork(), one.branch(1));
        let draws = |scheduler: &mut dyn DecisionSource| {
            let drawn = (0..1000).map(|at| scheduler.draw(link(at % LINKS), u64::MAX));
            drawn.collect::<Vec<_>>()
        };
        let original = draws(&mut one);
        assert_eq!(draws(&mut *copy), original);
        assert_ne!(draws(&mut *branch), original);
        one.calm();
        assert_eq!(draws(&mut *one.branch(1)), draws(&mut *other.branch(1)));
        let (mut one, mut other) = (PctScheduler::new(7), SeededSource::new(7));
        one.calm();
        assert_eq!(draws(&mut one), draws(&mut other));
    }
}
