//! Checks a history of registers key by key, cheapest work first, and stops at the first violation.

use crate::checker::budget::{Budget, Exhausted};
use crate::checker::contradiction::Contradiction;
use crate::checker::partition::{Partition, TimedOperation, ValueRenumbering};
use crate::checker::pipeline::{
    Algorithms, Method, PartitionReport, PartitionVerdict, check_partition_with,
};
use crate::checker::program_order::program_order_constraints;
use crate::checker::witness::OrderViolation;
use crate::history::recorded::{NEVER, Outcome, RecordedHistory};

/// The verdict on a recorded history.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Verdict {
    /// Every key is linearizable.
    Linearizable,
    /// This key is not linearizable.
    NotLinearizable {
        /// An index into [`RecordedHistory::keys`].
        key: u32,
    },
    /// No violation was found, but the budget ran out on this key.
    Unknown {
        /// An index into [`RecordedHistory::keys`].
        key: u32,
        /// The limit that was exceeded.
        reason: Exhausted,
    },
}

/// The result of checking a recorded history.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Report {
    /// The verdict.
    pub verdict: Verdict,
    /// The number of keys that each algorithm decided, indexed by [`Method`].
    pub methods: [usize; 5],
    /// The first key whose log order violates real-time order or contradicts a reply. The history
    /// may still be linearizable.
    pub log: Option<LogOrderViolation>,
    /// Whether an independent search over the values involved confirmed a violation that the zone
    /// algorithm found.
    pub certified: bool,
    /// The kind of violation, if it is known. See [`Contradiction::description`].
    pub nature: Option<&'static str>,
}

impl Report {
    /// Returns the report of a check that examined only `key` and found a violation.
    pub(super) fn violation(key: u32, method: Method) -> Self {
        let mut report = Self {
            verdict: Verdict::NotLinearizable { key },
            ..Self::empty()
        };
        report.methods[method as usize] = 1;
        report
    }

    /// Returns the report of a check that has found the whole history linearizable.
    pub(super) fn linearizable(method: Method) -> Self {
        let mut report = Self::empty();
        report.methods[method as usize] = 1;
        report
    }

    /// Returns the report of a check that has examined no key.
    const fn empty() -> Self {
        Self {
            verdict: Verdict::Linearizable,
            methods: [0; 5],
            log: None,
            certified: false,
            nature: None,
        }
    }
}

/// A key whose log order is not a linearization.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LogOrderViolation {
    /// An index into [`RecordedHistory::keys`].
    pub key: u32,
    /// The reason. Its operations are indices into [`RecordedHistory::operations`].
    pub refuted: OrderViolation,
}

/// The step budget of each key in the first full search. Each further round multiplies it by 8.
const FIRST_SEARCH_STEPS: u64 = 4_000_000;

/// The most steps of each key in [`Round::Probe`].
const PROBE_STEPS: u64 = 1 << 16;

/// One pass over the undecided keys.
#[derive(Clone, Copy)]
enum Round {
    FastPaths,
    /// A short search, which decides the easy keys before a hard one can use up the budget.
    Probe,
    /// A search with this many steps per key.
    Search(u64),
}

impl Round {
    const fn next(self) -> Self {
        match self {
            Self::FastPaths => Self::Probe,
            Self::Probe => Self::Search(FIRST_SEARCH_STEPS),
            Self::Search(steps) => Self::Search(steps.saturating_mul(8)),
        }
    }
}

/// An index of a history's operations by key.
pub struct KeyIndex {
    /// Operation indices, grouped by key.
    operations: Vec<u32>,
    /// The end of each key's range in `operations`.
    ends: Vec<usize>,
}

impl KeyIndex {
    /// Groups the operations of a history.
    #[must_use]
    pub fn new(history: &RecordedHistory) -> Self {
        let keys = history.operations.iter().map(|operation| operation.key);
        Self::grouped(keys, history.keys.len())
    }

    /// Builds the index from the group of each operation. Groups are numbered below `count`.
    pub(crate) fn grouped(groups: impl Iterator<Item = u32> + Clone, count: usize) -> Self {
        let mut starts = vec![0usize; count + 1];
        for group in groups.clone() {
            starts[group as usize + 1] += 1;
        }
        for key in 1..starts.len() {
            starts[key] += starts[key - 1];
        }
        let ends = starts[1..].to_vec();
        let mut operations = vec![0; ends.last().copied().unwrap_or(0)];
        for (number, group) in (0u32..).zip(groups) {
            let at = &mut starts[group as usize];
            operations[*at] = number;
            *at += 1;
        }
        Self { operations, ends }
    }

    /// Returns the number of groups.
    pub(super) fn len(&self) -> u32 {
        u32::try_from(self.ends.len()).expect("keys have 32-bit numbers")
    }

    /// Returns the indices of the operations on `key`.
    #[must_use]
    pub fn operations_of(&self, key: u32) -> &[u32] {
        let key = key as usize;
        let start = if key == 0 { 0 } else { self.ends[key - 1] };
        &self.operations[start..self.ends[key]]
    }

    /// Returns the partition of the operations on `key`.
    pub fn partition<'h>(
        &self,
        history: &'h RecordedHistory,
        key: u32,
        renumber: &mut ValueRenumbering,
    ) -> Partition<'h> {
        let line = Partition::new(
            self.timed(history, key),
            history.initial,
            &history.values,
            renumber,
        );
        Partition {
            turns: program_order_constraints(history, &line.steps),
            ..line
        }
    }

    /// Returns the operations on `key` that observe or change the register.
    pub fn timed(
        &self,
        history: &RecordedHistory,
        key: u32,
    ) -> impl Iterator<Item = TimedOperation> + Clone {
        self.operations_of(key).iter().filter_map(|number| {
            let operation = &history.operations[*number as usize];
            let ret = if operation.outcome == Outcome::Unknown {
                NEVER
            } else {
                operation.ret
            };
            operation.register_operation().map(|what| TimedOperation {
                call: operation.call,
                ret,
                what,
                id: *number,
            })
        })
    }
}

/// Checks a history of registers. The fast paths see every key before any search starts. All keys
/// share the budget: each gets a small slice first, and the undecided keys are retried with larger
/// slices.
#[must_use]
pub fn check(history: &RecordedHistory, budget: Budget) -> Report {
    let by_key = KeyIndex::new(history);
    let placed = history
        .operations
        .iter()
        .any(|operation| operation.place.is_some());
    let place = |number: u32| history.operations[number as usize].place;
    let mut renumber = ValueRenumbering::default();
    check_keys_in_rounds(&by_key, budget, &mut |key, algorithms, given| {
        let partition = by_key.partition(history, key, &mut renumber);
        let mut decided =
            check_partition_with(&partition, placed.then_some(&place), algorithms, given);
        decided.log = decided
            .log
            .map(|refuted| refuted.map(|at| partition.steps[at as usize].id));
        decided
    })
}

/// Calls `judge` on the keys in rounds under one budget, starting with the fewest operations.
///
/// A probe that decides nothing is not charged, so that it cannot cause an unknown verdict. Such
/// probes add at most an eighth to the budget.
pub(crate) fn check_keys_in_rounds(
    by_key: &KeyIndex,
    budget: Budget,
    decide: &mut dyn FnMut(u32, Algorithms, Budget) -> PartitionReport,
) -> Report {
    let mut keys: Vec<u32> = (0..by_key.len()).collect();
    keys.sort_by_cached_key(|key| (by_key.operations_of(*key).len() as u64, 0));
    let mut report = Report::empty();
    let (mut left, mut round) = (budget.steps, Round::FastPaths);
    while !keys.is_empty() {
        if keys.len() == 1 {
            round = Round::Search(left);
        }
        let (algorithms, slice) = match round {
            // Repairing a log order and confirming a contradiction take steps too.
            Round::FastPaths => (Algorithms::FastPaths, FIRST_SEARCH_STEPS),
            Round::Probe => (
                Algorithms::All,
                PROBE_STEPS.min(left / 8 / keys.len() as u64),
            ),
            Round::Search(steps) => (Algorithms::All, steps),
        };
        let mut undecided = Vec::new();
        for key in std::mem::take(&mut keys) {
            let given = budget.with_steps(slice.min(left));
            let decided = decide(key, algorithms, given);
            let ran_out = decided.answer == PartitionVerdict::Unknown(Exhausted::Steps);
            let (is_charged, can_get_further) = match round {
                Round::FastPaths => (true, true),
                Round::Probe => (!ran_out, true),
                Round::Search(_) => (true, decided.steps > 0 && given.steps < left),
            };
            if is_charged {
                left = left.saturating_sub(decided.steps);
            }
            if let Some(refuted) = decided.log {
                report.log.get_or_insert(LogOrderViolation { key, refuted });
            }
            if ran_out && can_get_further {
                undecided.push(key);
                continue;
            }
            let is_decided = !matches!(decided.answer, PartitionVerdict::Unknown(_));
            report.methods[decided.method as usize] += usize::from(is_decided);
            match decided.answer {
                PartitionVerdict::Linearizable => {}
                PartitionVerdict::NotLinearizable(contradiction) => {
                    report.verdict = Verdict::NotLinearizable { key };
                    report.certified = decided.certified;
                    report.nature = contradiction.as_ref().map(Contradiction::description);
                    return report;
                }
                PartitionVerdict::Unknown(reason) => {
                    report.verdict = Verdict::Unknown { key, reason }
                }
            }
        }
        keys = undecided;
        round = round.next();
    }
    report
}
