//! The first pass: keeps only the faults to which the failing run points.
//!
//! A blind search needs many runs, and the budget of a server has about thirty.

use synod_adapter::ids::Node;
use synod_scenario::plan::{EffectKey, Plan, TimedFault};

use crate::shrink::search::ShrinkSearch;
use crate::shrink::trial::Trial;

/// The numbers of last faults that are tried alone.
const LAST_FAULTS: [usize; 3] = [1, 2, 4];

impl ShrinkSearch<'_> {
    pub(super) fn keep_suspects(&mut self) {
        if self.best.nemesis.is_empty() {
            return;
        }
        let Some((plan, trial)) = self.case.uncached_trial(&self.best.clone().into()) else {
            return;
        };
        self.take(with_suspects(&plan, &trial));
    }
}

/// Returns plans with fewer faults, the smallest first. They keep faults that took effect before the failure: the
/// last ones, and those on a replica that the failure names.
fn with_suspects(plan: &Plan, trial: &Trial) -> Vec<Plan> {
    let has_effect = |it: &&TimedFault| trial.effects.contains_key(&EffectKey::Fault(it.number));
    let effective = Vec::from_iter(plan.nemesis.iter().filter(has_effect).cloned());
    let named = |nodes: &[Node]| {
        Vec::from_iter(
            nodes
                .iter()
                .copied()
                .filter(|it| trial.replicas.contains(it)),
        )
    };
    let mut near = effective.clone();
    near.retain(|it| it.fault.clone().restrict(&named));
    let mut sets = vec![&[][..], &near, &effective];
    for faults in [&near, &effective] {
        sets.extend(LAST_FAULTS.map(|count| &faults[faults.len().saturating_sub(count)..]));
    }
    sets.retain(|it| it.len() < plan.nemesis.len());
    sets.sort_by_key(|it| it.len());
    let with = |faults: &[TimedFault]| Plan {
        nemesis: faults.to_vec(),
        ..plan.clone()
    };
    sets.into_iter().map(with).collect()
}
