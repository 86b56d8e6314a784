//! Tries plans with fewer faults under other seeds.
//!
//! A failure that depends on chance, such as a reply that is just late enough, needs every fault
//! that shaped the timing under its own seed. Under another seed it may need fewer.

use synod_scenario::plan::Plan;

use crate::shrink::edits;
use crate::shrink::search::ShrinkSearch;

/// Other seeds are tried only while the file has more lines of faults and overrides than this.
const SHORT_ENOUGH_LINES: usize = 12;
/// The number of other seeds to try.
const SEEDS: u64 = 32;

impl ShrinkSearch<'_> {
    /// Removes entries and changes the seed, until the file is short or no candidate fails.
    pub(super) fn try_other_seeds(&mut self) {
        while self.best_file().entry_line_count() > SHORT_ENOUGH_LINES {
            if self.take(under_other_seeds(&self.best)).is_none() {
                return;
            }
        }
    }
}

/// Returns candidates under each other seed: first without half of the entries, then without one.
/// Explicit fault numbers only key random decisions, so they are dropped too.
fn under_other_seeds(plan: &Plan) -> Vec<Plan> {
    let pieces = edits::entry_count(plan);
    let without = |size: usize| -> Vec<Plan> {
        let starts = (0..pieces).step_by(size);
        starts
            .map(|start| edits::without(plan, &(start..start + size)))
            .map(|fewer| edits::numbered_by_position(&fewer))
            .collect()
    };
    let halves = without(pieces.div_ceil(2));
    let mut singles = without(1);
    let numbered = edits::numbered_by_position(plan);
    if numbered != *plan {
        singles.push(numbered);
    }
    let mut all = Vec::new();
    for fewer in [halves, singles] {
        for more in 1..=SEEDS {
            let seed = plan.seed.saturating_add(more);
            all.extend(fewer.iter().cloned().map(|plan| Plan { seed, ..plan }));
        }
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_adapter::ids::FaultNumber;
    use synod_scenario::fault::{Fault, ReplicaTarget};
    use synod_scenario::plan::samples;

    #[test]
    fn candidates_drop_halves_then_single_entries_then_fault_numbers() {
        let pause = |at| (at, 50, Fault::on("pause", ReplicaTarget::All));
        let mut plan = samples::with(&[pause(100), pause(200), pause(300)]);
        plan.nemesis[2].number = FaultNumber(7);
        let summary = |other: &Plan| {
            let faults = other.nemesis.iter();
            let faults = faults.map(|timed| (timed.number.0, timed.at.0 / 1_000_000));
            (other.seed - plan.seed, faults.collect::<Vec<_>>())
        };
        let all: Vec<_> = under_other_seeds(&plan).iter().map(summary).collect();
        let seeds = usize::try_from(SEEDS).expect("the count is small");
        let (halves, singles) = all.split_at(2 * seeds);
        assert_eq!(halves[0], (1, vec![(1, 300)]));
        assert_eq!(halves[1], (1, vec![(1, 100), (2, 200)]));
        assert_eq!(halves[2], (2, vec![(1, 300)]));
        assert_eq!(singles[0], (1, vec![(1, 200), (2, 300)]));
        assert_eq!(singles[3], (1, vec![(1, 100), (2, 200), (3, 300)]));
        assert_eq!(singles.len(), 4 * seeds);
        // With default fault numbers, every candidate must drop an entry.
        let others = under_other_seeds(&edits::numbered_by_position(&plan));
        assert_eq!(others.len(), 5 * seeds);
    }
}
