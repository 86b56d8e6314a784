//! Other dice: where a run needs more faults than are read at a glance, fewer may do under another
//! seed.
//!
//! What hangs on chance, such as an answer that is just late enough, takes all the faults that made it
//! so under the seed that was given. It comes about with less under one seed of many.

use synod_scenario::plan::Plan;

use crate::shrink::edits;
use crate::shrink::search::Search;

/// So many lines of faults and decisions are read at a glance.
const GLANCE: usize = 12;
/// So many other seeds are tried.
const SEEDS: u64 = 32;

impl Search<'_> {
    /// Takes pieces out for which another seed makes up, while there are many.
    pub(super) fn other_dice(&mut self) {
        while self.case.scribe.brief(&self.best).decisions() > GLANCE {
            let candidates: Vec<_> = under_other_seeds(&self.best)
                .into_iter()
                .map(Into::into)
                .collect();
            if self.take(&candidates).is_none() {
                return;
            }
        }
    }
}

/// The plan without a half of its pieces, then without one, each in turn and seed after seed. Numbers
/// of faults that are written only because chance hangs on them are free to go, too.
fn under_other_seeds(plan: &Plan) -> Vec<Plan> {
    let pieces = edits::pieces(plan);
    let without = |size: usize| -> Vec<Plan> {
        let starts = (0..pieces).step_by(size);
        starts
            .map(|start| edits::without(plan, &(start..start + size)))
            .map(|fewer| edits::numbered_by_place(&fewer))
            .collect()
    };
    let halves = without(pieces.div_ceil(2));
    let mut singles = without(1);
    let numbered = edits::numbered_by_place(plan);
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
    use synod_scenario::fault::{Fault, Who};
    use synod_scenario::plan::samples;

    #[test]
    fn under_each_seed_halves_go_then_single_pieces_and_then_numbers_alone() {
        let pause = |at| (at, 50, Fault::Pause(Who::All));
        let mut plan = samples::with(&[pause(100), pause(200), pause(300)]);
        plan.nemesis[2].number = FaultNumber(7);
        let told = |other: &Plan| {
            let faults = other.nemesis.iter();
            let faults = faults.map(|timed| (timed.number.0, timed.at.0 / 1_000_000));
            (other.seed - plan.seed, faults.collect::<Vec<_>>())
        };
        let all: Vec<_> = under_other_seeds(&plan).iter().map(told).collect();
        let seeds = usize::try_from(SEEDS).expect("they are few");
        let (halves, singles) = all.split_at(2 * seeds);
        assert_eq!(halves[0], (1, vec![(1, 300)]));
        assert_eq!(halves[1], (1, vec![(1, 100), (2, 200)]));
        assert_eq!(halves[2], (2, vec![(1, 300)]));
        assert_eq!(singles[0], (1, vec![(1, 200), (2, 300)]));
        assert_eq!(singles[3], (1, vec![(1, 100), (2, 200), (3, 300)]));
        assert_eq!(singles.len(), 4 * seeds);
        // Where all are numbered by their places, there is nothing to gain without one less.
        let others = under_other_seeds(&edits::numbered_by_place(&plan));
        assert_eq!(others.len(), 5 * seeds);
    }
}
