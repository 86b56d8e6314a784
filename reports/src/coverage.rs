//! The combined coverage of a sweep: pairs of faults, message deliveries by phase and receiver
//! role, and abstract cluster states.
//!
//! Coverage is computed from run records and is independent of their order, so merged shards give
//! the same result as one sweep.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::counts::{entry, increment_sorted};
use crate::fault_entry::FaultEntry;
use crate::markers::setting_name;
use crate::record::{Deliveries, RunRecord};

/// The maximum number of distinct states that are tracked exactly. Beyond it, states are sampled.
const STATES_MAX: usize = 1 << 20;

/// The combined coverage of a sweep's runs.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Coverage {
    /// For each pair of fault kinds, the number of runs in which both took effect. The outer key is
    /// the alphabetically first kind. A kind paired with itself counts its own runs. Every pair of
    /// kinds that took effect at all is listed, so 0 means that they never occurred together. A
    /// setting that an adaptive scenario has drawn, such as `cluster.replicas=5`, counts as a kind.
    pub fault_pairs: BTreeMap<String, BTreeMap<String, u64>>,
    /// By phase and message type, the number of runs in which a replica in each role received such
    /// a message. Every phase lists all message types that were delivered in any phase.
    pub cells: BTreeMap<String, BTreeMap<String, Deliveries>>,
    /// Statistics on the abstract cluster states that the runs visited.
    pub states: StateCoverage,
}

/// Statistics on the abstract cluster states that runs reported.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
#[cfg_attr(test, schemars(rename = "States"))]
pub struct StateCoverage {
    /// The number of runs that reported any state.
    pub runs: u64,
    /// The number of distinct states.
    pub distinct: u64,
    /// The number of distinct states per 1,000 runs.
    pub per_thousand_runs: u64,
    /// The number of states visited by exactly one run.
    pub singletons: u64,
    /// The number of states visited by exactly two runs.
    pub doubletons: u64,
    /// An estimated lower bound on the number of reachable states (Chao 1984, bias-corrected):
    /// `distinct + singletons * (singletons - 1) / (2 * (doubletons + 1))`. A value close to
    /// `distinct` means that more runs would find few new states.
    pub chao1: u64,
    /// The sampling factor: the counts are extrapolated from one in this many states. It is 1 for
    /// up to 2^20 distinct states.
    pub one_in: u64,
}

/// Accumulates the [`Coverage`] of runs.
#[derive(Default)]
pub struct CoverageTally {
    fault_pairs: BTreeMap<String, BTreeMap<String, u64>>,
    cells: BTreeMap<String, BTreeMap<String, Deliveries>>,
    states: StateSample<STATES_MAX>,
    /// The number of runs that reported any state.
    runs: u64,
}

impl Coverage {
    /// Iterates over the pairs of fault kinds that both took effect, but never in the same run.
    pub(crate) fn uncovered_fault_pairs(&self) -> impl Iterator<Item = (&str, &str)> {
        let pairs = self.fault_pairs.iter().flat_map(|(one, met)| {
            met.iter()
                .map(move |(other, runs)| (one.as_str(), other.as_str(), *runs))
        });
        pairs
            .filter(|(.., runs)| *runs == 0)
            .map(|(one, other, _)| (one, other))
    }

    /// Returns the number of pairs of distinct fault kinds that took effect.
    pub fn pairs(&self) -> usize {
        let others = |(one, met): (&String, &BTreeMap<String, u64>)| {
            met.keys().filter(|other| *other != one).count()
        };
        self.fault_pairs.iter().map(others).sum()
    }
}

impl CoverageTally {
    /// Adds a run.
    pub fn add(&mut self, record: &RunRecord) {
        let effective = record.faults.iter().filter(|(_, times)| **times > 0);
        let kinds = effective.map(|(kind, _)| kind);
        let mut kinds: Vec<&String> = kinds.filter(|kind| !FaultEntry::is_key(kind)).collect();
        kinds.extend(
            record
                .milestones
                .keys()
                .filter(|key| setting_name(key).is_some()),
        );
        kinds.sort_unstable();
        for (place, one) in kinds.iter().enumerate() {
            let met = entry(&mut self.fault_pairs, one);
            increment_sorted(met, &kinds[place..]);
        }
        for (phase, kinds) in &record.cells {
            let cells = entry(&mut self.cells, phase);
            for (kind, roles) in kinds {
                entry(cells, kind).add(&Deliveries::from_initials(roles));
            }
        }
        self.runs += u64::from(!record.states.is_empty());
        record.states.iter().for_each(|hash| self.states.add(*hash));
    }

    /// Returns the coverage of the runs added so far.
    pub fn coverage(&self) -> Coverage {
        let mut fault_pairs = self.fault_pairs.clone();
        for (one, met) in &mut fault_pairs {
            for (other, _) in self.fault_pairs.range(one.clone()..) {
                // Two values of one setting exclude each other.
                if setting_name(one).is_none() || setting_name(one) != setting_name(other) {
                    entry(met, other);
                }
            }
        }
        let mut cells = self.cells.clone();
        let kinds = self.cells.values().flat_map(BTreeMap::keys);
        for kind in kinds {
            cells.values_mut().for_each(|cells| _ = entry(cells, kind));
        }
        Coverage {
            fault_pairs,
            cells,
            states: self.states.states(self.runs),
        }
    }
}

/// Counts the runs that visited each state. Above `MOST` states, it keeps only the hashes with one
/// more trailing zero bit. The sample is independent of order (adaptive sampling, Flajolet 1990).
#[derive(Default)]
struct StateSample<const MOST: usize> {
    zeros: u32,
    runs: BTreeMap<u32, u32>,
}

impl<const MOST: usize> StateSample<MOST> {
    fn add(&mut self, hash: u32) {
        if hash.trailing_zeros() < self.zeros {
            return;
        }
        *self.runs.entry(hash).or_default() += 1;
        while self.runs.len() > MOST {
            self.zeros += 1;
            self.runs
                .retain(|hash, _| hash.trailing_zeros() >= self.zeros);
        }
    }

    fn states(&self, runs: u64) -> StateCoverage {
        let one_in = 1 << self.zeros;
        let seen = |times| self.runs.values().filter(|seen| **seen == times).count() as u64;
        let (distinct, once, twice) = (self.runs.len() as u64, seen(1), seen(2));
        let unseen = once * once.saturating_sub(1) / (2 * (twice + 1));
        StateCoverage {
            runs,
            distinct: distinct * one_in,
            per_thousand_runs: (distinct * one_in * 1000).checked_div(runs).unwrap_or(0),
            singletons: once * one_in,
            doubletons: twice * one_in,
            chao1: (distinct + unseen) * one_in,
            one_in,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::line::tests::line;

    fn record(faults: &[&str], states: &[u32]) -> RunRecord {
        RunRecord {
            faults: faults.iter().map(|kind| ((*kind).to_owned(), 2)).collect(),
            states: states.to_vec(),
            ..line("a", 1).record
        }
    }

    fn coverage(records: &[RunRecord]) -> Coverage {
        let mut reached = CoverageTally::default();
        records.iter().for_each(|record| reached.add(record));
        reached.coverage()
    }

    #[test]
    fn a_setting_pairs_with_faults_but_not_with_its_other_values() {
        let with = |setting: &str, faults| RunRecord {
            milestones: [(setting.to_owned(), 1)].into(),
            ..record(faults, &[])
        };
        let coverage = coverage(&[with("size=3", &["kill"]), with("size=5", &[])]);
        let apart: Vec<_> = coverage.uncovered_fault_pairs().collect();
        assert_eq!((apart, coverage.pairs()), (vec![("kill", "size=5")], 2));
    }

    #[test]
    fn pairs_of_faults_that_never_coincide_are_listed() {
        let mut without = record(&["kill", "pause"], &[]);
        without.faults.insert("clog".to_owned(), 0);
        let pairs = coverage(&[
            record(&["bit-rot", "kill"], &[]),
            record(&["bit-rot", "kill"], &[]),
            without,
        ])
        .fault_pairs;
        let pairs: Vec<(&str, &str, u64)> = pairs
            .iter()
            .flat_map(|(one, met)| met.iter().map(|(other, runs)| (&**one, &**other, *runs)))
            .collect();
        assert_eq!(
            pairs,
            [
                ("bit-rot", "bit-rot", 2),
                ("bit-rot", "kill", 2),
                ("bit-rot", "pause", 0),
                ("kill", "kill", 3),
                ("kill", "pause", 1),
                ("pause", "pause", 1),
            ]
        );
    }

    #[test]
    fn cells_count_runs_and_have_every_kind_in_every_phase() {
        let cells = |chaos: &str, closing: Option<&str>| {
            let cells =
                |kind: &str, roles: &str| BTreeMap::from([(kind.to_owned(), roles.to_owned())]);
            let closing = closing.map_or_else(BTreeMap::new, |roles| cells("accept", roles));
            RunRecord {
                cells: BTreeMap::from([
                    ("chaos".to_owned(), cells("promise", chaos)),
                    ("closing".to_owned(), closing),
                ]),
                ..record(&[], &[])
            }
        };
        let cells = coverage(&[cells("lf", None), cells("cf", Some("f"))]).cells;
        let of = |phase: &str, kind: &str| cells[phase][kind].by_role().map(|(_, runs)| runs);
        assert_eq!(
            [
                of("chaos", "promise"),
                of("chaos", "accept"),
                of("closing", "promise"),
                of("closing", "accept"),
            ],
            [[1, 1, 2], [0, 0, 0], [0, 0, 0], [0, 0, 1]]
        );
    }

    #[test]
    fn rare_states_give_an_estimate_of_unseen_states() {
        let total = coverage(&[
            record(&[], &[1, 2, 3, 4]),
            record(&[], &[2, 3, 5]),
            record(&[], &[3, 6, 7]),
            record(&[], &[]),
        ]);
        // Five states occur in one run, one state in two runs, and one state in three runs.
        assert_eq!(
            total.states,
            StateCoverage {
                runs: 3,
                distinct: 7,
                per_thousand_runs: 2333,
                singletons: 5,
                doubletons: 1,
                chao1: 7 + 5 * 4 / (2 * 2),
                one_in: 1,
            }
        );
        assert_eq!(coverage(&[]).states.chao1, 0);
    }

    #[test]
    fn state_sample_is_independent_of_order() {
        let hashes = (0..10_000_u32).map(|number| number.wrapping_mul(0x9e37_79b9));
        let sampled = |hashes: &mut dyn Iterator<Item = u32>| {
            let mut sample = StateSample::<1000>::default();
            hashes.for_each(|hash| sample.add(hash));
            sample.states(10)
        };
        let twice = hashes.clone().chain(hashes.clone().rev());
        let (one, two) = (
            sampled(&mut twice.clone()),
            sampled(&mut twice.clone().rev()),
        );
        assert_eq!(one, two);
        assert_eq!(one.one_in, 16);
        assert!((9_000..11_000).contains(&one.distinct), "{}", one.distinct);
        assert_eq!((one.singletons, one.doubletons), (0, one.distinct));
    }
}
