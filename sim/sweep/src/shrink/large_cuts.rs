//! A pass on a long plan: removes whole kinds of fault, whole periods and replicas.
//!
//! In a dense schedule, any removal changes the timing of all that follows, so a small cut keeps the failure
//! hardly more often than a large one. This pass therefore spends its runs on large cuts, under many seeds.
//! Each hit makes the later runs cheaper, and tends to make the failure more likely.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use synod_adapter::time::Instant;
use synod_scenario::plan::Plan;

use crate::shrink::edits;
use crate::shrink::search::ShrinkSearch;

/// A plan with at most this many random faults is left to the other passes.
const FEW_FAULTS: usize = 8;
/// The pass ends after this many candidates without a hit for each fault that is left, which is about what
/// delta debugging would spend.
const CANDIDATES_PER_FAULT: usize = 6;

impl ShrinkSearch<'_> {
    pub(super) fn large_cuts(&mut self) {
        while self.best.nemesis.len() > FEW_FAULTS {
            self.heal_after_failure();
            let cuts = cuts_of(&self.best);
            let seeds =
                (CANDIDATES_PER_FAULT * self.best.nemesis.len()).div_ceil(cuts.len().max(1));
            let has_hit = (0..seeds as u64).any(|more| {
                let reseeded = |cut: &Plan| Plan {
                    seed: cut.seed.saturating_add(more),
                    ..cut.clone()
                };
                self.take(cuts.iter().map(reseeded)).is_some()
            });
            if !has_hit {
                return;
            }
            self.log_pass("large cut");
        }
    }
}

/// Returns plans with fewer replicas, or without at least an eighth of the faults. The smallest comes first.
fn cuts_of(plan: &Plan) -> Vec<Plan> {
    let times = [1, 2, 3].map(|quarters| Instant(plan.heal.at.0 / 4 * quarters));
    let periods = times
        .into_iter()
        .flat_map(|at| [edits::healed_at(plan, at), without_start(plan, at)]);
    let without_kinds = kind_groups(plan).into_iter().map(|kinds| {
        let mut left = plan.clone();
        left.nemesis.retain(|it| !kinds.contains(&it.fault.kind()));
        left
    });
    let mut cuts: Vec<_> = periods.chain(without_kinds).collect();
    cuts.retain(|it| 8 * it.nemesis.len() < 7 * plan.nemesis.len());
    cuts.sort_by_key(|it| it.nemesis.len());
    cuts.extend(
        edits::fewer_replicas(plan)
            .into_iter()
            .find(|it| it.cluster.replicas >= 3),
    );
    cuts
}

/// Returns disjoint groups of kinds of fault, each with more than an eighth of the faults.
fn kind_groups(plan: &Plan) -> Vec<Vec<&str>> {
    let mut counts = BTreeMap::<_, usize>::new();
    plan.nemesis
        .iter()
        .for_each(|it| *counts.entry(it.fault.kind()).or_default() += 1);
    let mut counts = Vec::from_iter(counts);
    counts.sort_by_key(|(_, count)| Reverse(*count));
    let (mut groups, mut group, mut faults) = (Vec::new(), Vec::new(), 0);
    for (kind, count) in counts {
        group.push(kind);
        faults += count;
        if 8 * faults > plan.nemesis.len() {
            groups.push(std::mem::take(&mut group));
            faults = 0;
        }
    }
    groups
}

/// Removes the faults that end before `start`, and moves the others to just after the first election.
fn without_start(plan: &Plan, start: Instant) -> Plan {
    let by = start
        .0
        .saturating_sub(2 * plan.cluster.knobs.election_timeout.1.0);
    let mut left = plan.clone();
    left.nemesis.retain(|it| it.at + it.hold >= start);
    left.nemesis
        .iter_mut()
        .for_each(|it| it.at.0 = it.at.0.saturating_sub(by));
    edits::healed_at(&left, Instant(plan.heal.at.0 - by))
}

#[cfg(test)]
mod tests {
    use synod_scenario::fault::{Fault, ReplicaTarget};
    use synod_scenario::plan::samples;

    use super::*;

    #[test]
    fn cuts_remove_a_kind_the_start_or_the_end() {
        let kinds = ["pause", "campaign"];
        let faults = (0..16).map(|it| {
            (
                500 + 1000 * it,
                50,
                Fault::on(kinds[it as usize % 2], ReplicaTarget::All),
            )
        });
        let plan = edits::healed_at(
            &samples::with(&Vec::from_iter(faults)),
            Instant(16_000_000_000),
        );
        let cuts = cuts_of(&plan);
        assert_eq!(
            Vec::from_iter(cuts.iter().map(|it| it.nemesis.len())),
            [4, 4, 8, 8, 8, 8, 12, 12]
        );
        assert_eq!(cuts[1].nemesis[0].number, plan.nemesis[12].number);
        assert!(cuts[1].heal.at < Instant(6_000_000_000));
        assert!(cuts[4].faults().all(|it| it.kind() == "pause"));
    }
}
