//! The branching search: continues a run from its rarest states under new random decisions.
//!
//! 1. The unbranched run, the *trunk*, runs first. Whenever it shows a new *feature* (a coarse
//!    property of one replica or a pair of replicas), the search keeps a copy as a checkpoint.
//! 2. While the event budget lasts, the checkpoint with the rarest feature is copied, reseeded and
//!    run to its end. This branch leaves checkpoints of its own.
//! 3. A checkpoint is dropped when its branches stop showing new features.
//!
//! A milestone that the scenario requires counts as a feature of the highest rarity. A failure is
//! identified by its list of branches, which replays it without a search. No state is shared
//! between seeds.
//!
//! This follows Go-Explore (Ecoffet et al., Nature 2021), with features as its cells and a copy of
//! the run as its way to return to a cell.

use std::collections::BTreeMap;

use synod_adapter::time::Span;
use synod_check::verdict::run_checker::RunChecker;
use synod_check::verdict::{RunCoverage, TestOracle};
use synod_reports::record::Verdict;
use synod_scenario::choices::Branch;
use synod_scenario::plan::Plan;

use super::state::{Phase, Run};
use crate::world::counters::Milestone;

/// The event budget of all branches together, as a multiple of the trunk's events.
const EVENT_BUDGET_FACTOR: u64 = 7;
/// The maximum number of checkpoints kept at a time.
const MAX_CHECKPOINTS: usize = 24;
/// A checkpoint is dropped after this many consecutive branches without a new feature.
const MAX_FRUITLESS_BRANCHES: u32 = 2;
/// The number of events between two samples of the features, and so between two checkpoints.
const SAMPLE_INTERVAL: u64 = 16;

/// A copy of a run from which branches start.
struct Checkpoint {
    run: Run<RunChecker>,
    /// The features first seen at this checkpoint.
    features: Vec<u64>,
    /// The number of branches started from this checkpoint.
    branches: u64,
    /// The number of most recent branches in a row that showed no new feature.
    fruitless_branches: u32,
}

impl Checkpoint {
    /// Returns a reseeded copy of the run, or `None` if the engine cannot be copied.
    fn branch(&mut self) -> Option<Run<RunChecker>> {
        self.branches += 1;
        let mut run = self.run.fork()?;
        run.branch(self.branches);
        Some(run)
    }
}

struct BranchSearch {
    /// The latency above which a message counts as late.
    late_threshold: Span,
    /// The number of samples that showed each feature.
    seen: BTreeMap<u64, u64>,
    /// The milestones that the scenario requires and no branch has reached.
    goals: Vec<Milestone>,
    checkpoints: Vec<Checkpoint>,
    /// The number of events that branches may still use.
    budget: u64,
    /// A reusable buffer for one sample of features.
    features: Vec<u64>,
}

/// The result of a search.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct SearchResult {
    /// A digest of the trunk and all branches.
    pub digest: u64,
    /// The path to the first failing branch, or else to the first inconclusive branch.
    pub failed: Option<Vec<Branch>>,
    /// The combined coverage of the trunk and all branches.
    pub coverage: RunCoverage,
}

/// Runs `trunk` to its end and, if it passes, searches its branches.
pub(super) fn search(trunk: &mut Run<RunChecker>) -> SearchResult {
    let mut search = BranchSearch::new(&trunk.plan);
    trunk.world.cluster_mut().track_accepts();
    search.explore(trunk);
    search.budget = trunk.events() * EVENT_BUDGET_FACTOR;
    let mut searched = SearchResult {
        digest: trunk.digest(),
        failed: None,
        coverage: trunk.world.observer().0.reached(),
    };
    while trunk.failure.is_none()
        && let Some(mut mark) = search.take_rarest()
        && let Some(mut run) = mark.branch()
    {
        let found = search.explore(&mut run);
        let class = run.failure.as_ref().map(|failure| failure.class);
        if class.is_some_and(Verdict::is_failure) {
            searched.failed = Some(run.plan.branches.clone());
            break;
        }
        if class == Some(Verdict::Inconclusive) && searched.failed.is_none() {
            searched.failed = Some(run.plan.branches.clone());
        }
        let digests = [searched.digest, run.digest()].map(u64::to_le_bytes);
        searched.digest = xxhash_rust::xxh3::xxh3_64(digests.as_flattened());
        let reached = run.world.observer().0.reached();
        searched.coverage.add_branch(reached);
        mark.fruitless_branches = if found {
            0
        } else {
            mark.fruitless_branches + 1
        };
        if mark.fruitless_branches < MAX_FRUITLESS_BRANCHES {
            search.add_checkpoint(mark);
        }
    }
    searched
}

impl BranchSearch {
    fn new(plan: &Plan) -> Self {
        let required = plan.checks.milestones.iter();
        let required = required.filter_map(|name| Milestone::named(name));
        Self {
            late_threshold: Span(8 * plan.network.latency.mean().0),
            seen: BTreeMap::new(),
            // The search must not depend on the instrumentation level.
            goals: required.filter(|goal| !goal.is_seen_in_facts()).collect(),
            checkpoints: Vec::new(),
            budget: u64::MAX,
            features: Vec::new(),
        }
    }

    /// Removes and returns the checkpoint with the lowest rank, unless the budget is used up.
    fn take_rarest(&mut self) -> Option<Checkpoint> {
        let marks = self.checkpoints.iter().enumerate();
        let (rarest, _) = marks.min_by_key(|(_, mark)| self.rank(mark))?;
        (self.budget > 0).then(|| self.checkpoints.remove(rarest))
    }

    /// Returns the count of the checkpoint's rarest feature, times one plus its number of branches.
    fn rank(&self, mark: &Checkpoint) -> u64 {
        let rarest = mark.features.iter().map(|feature| self.seen[feature]);
        rarest.min().unwrap_or(u64::MAX / 64) * (1 + mark.branches)
    }

    /// Runs to the end, keeping checkpoints during the fault phase. Returns whether any feature
    /// was new.
    fn explore(&mut self, run: &mut Run<RunChecker>) -> bool {
        let mut found = false;
        let first = run.world.events();
        let mut next_sample = first + SAMPLE_INTERVAL;
        run.guarded(|run| {
            while run.phase == Phase::Chaos && run.failure.is_none() {
                if let Err(failure) = run.step() {
                    run.failure = Some(run.most_severe_failure(failure));
                    break;
                }
                if run.world.events() >= next_sample {
                    found |= self.sample_features(run);
                    next_sample = run.world.events() + SAMPLE_INTERVAL;
                }
            }
            if run.failure.is_none() {
                run.run_to_completion();
            }
        });
        self.budget = self.budget.saturating_sub(run.events() - first);
        found
    }

    /// Counts the current features. If any is new, keeps a checkpoint and returns true.
    fn sample_features(&mut self, run: &Run<RunChecker>) -> bool {
        let mut features = std::mem::take(&mut self.features);
        run.world.features(self.late_threshold, &mut features);
        let mut new = Vec::new();
        for feature in &features {
            let seen = self.seen.entry(*feature).or_default();
            *seen += 1;
            if *seen == 1 {
                new.push(*feature);
            }
        }
        self.features = features;
        self.goals.retain(|goal| {
            let is_reached = run.world.milestones(*goal) > 0;
            if is_reached {
                // A milestone is counted only once, so it stays as rare as a feature can be.
                self.seen.insert(*goal as u64, 1);
                new.push(*goal as u64);
            }
            !is_reached
        });
        let found = !new.is_empty();
        if found && let Some(copy) = run.fork() {
            self.add_checkpoint(Checkpoint {
                run: copy,
                features: new,
                branches: 0,
                fruitless_branches: 0,
            });
        }
        found
    }

    /// Adds a checkpoint. At capacity, evicts the checkpoint with the highest rank.
    fn add_checkpoint(&mut self, mark: Checkpoint) {
        self.checkpoints.push(mark);
        if self.checkpoints.len() > MAX_CHECKPOINTS {
            let worst = self.checkpoints.iter().enumerate();
            let worst = worst.max_by_key(|(at, mark)| (self.rank(mark), usize::MAX - at));
            let (worst, _) = worst.expect("a checkpoint was just added");
            self.checkpoints.remove(worst);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::run::{CheckScope, RunSpec, SecondFaults, run};
    use crate::world::testing;
    use synod_builtin::paxos::Synod;
    use synod_check::checkers::filter::CheckFilter;
    use synod_scenario::choices::Strategy;

    fn spec(seed: u64, strategy: Strategy, bug: Option<&str>) -> RunSpec {
        let mut plan = testing::storm(seed);
        plan.strategy = strategy;
        RunSpec {
            bug: bug.map(str::to_owned),
            ..RunSpec::new(&Synod, plan)
        }
    }

    #[test]
    fn failure_in_a_branch_replays_from_its_branch_list() {
        let bug = Some("truncated-prefix-read-as-empty");
        let found = (0..12).find_map(|seed| {
            // The search takes the place of the second-fault audit.
            let trunk = run(&RunSpec {
                second_faults: SecondFaults::Off,
                ..spec(seed, Strategy::Random, bug)
            });
            let outcome = run(&spec(seed, Strategy::Branching, bug));
            if trunk.record.verdict.is_failure() {
                assert_eq!(outcome.record, trunk.record);
                assert!(outcome.branches.is_empty());
                return None;
            }
            outcome
                .record
                .verdict
                .is_failure()
                .then_some((seed, outcome))
        });
        let (seed, outcome) = found.expect("one of 12 seeds fails only in a branch");
        let mut named = spec(seed, Strategy::Branching, bug);
        named.plan.branches.clone_from(&outcome.branches);
        assert!(!named.plan.branches.is_empty());
        assert_eq!(run(&named).record, outcome.record);
    }

    #[test]
    fn inconclusive_branch_makes_the_run_inconclusive() {
        let outcome = |seed| {
            let mut spec = spec(seed, Strategy::Random, None);
            spec.probe = synod_adapter::process::ProbeLevel::Nothing;
            spec.plan.end.events = run(&spec).record.events + 1;
            assert_eq!(run(&spec).record.verdict, Verdict::Pass);
            spec.plan.strategy = Strategy::Branching;
            run(&spec)
        };
        let mut outcomes = (0..4).map(outcome);
        let longer = outcomes.find(|outcome| outcome.record.verdict != Verdict::Pass);
        let longer = longer.expect("some branch takes more events than its trunk");
        assert_eq!(longer.record.verdict, Verdict::Inconclusive);
        assert!(!longer.branches.is_empty());
    }

    #[test]
    fn digest_of_a_passing_search_includes_its_branches() {
        let digest = |strategy| run(&spec(3, strategy, None)).record.digest;
        let branching = digest(Strategy::Branching);
        assert_eq!(branching, digest(Strategy::Branching));
        assert_ne!(branching, digest(Strategy::Random));
    }

    #[test]
    fn coverage_includes_all_branches() {
        let [trunk, all] = [Strategy::Random, Strategy::Branching]
            .map(|strategy| run(&spec(3, strategy, None)).record);
        assert!(all.states.starts_with(&trunk.states));
        assert!(all.states.len() > trunk.states.len());
        for (phase, kinds) in &trunk.cells {
            for (kind, roles) in kinds {
                let of_all = &all.cells[phase][kind];
                assert!(roles.chars().all(|role| of_all.contains(role)));
            }
        }
        assert_ne!(all.cells, trunk.cells);
        assert_eq!(all.deliveries, trunk.deliveries);
    }

    #[test]
    fn required_milestone_creates_one_checkpoint() {
        let mut spec = spec(1, Strategy::Branching, None);
        spec.plan.checks.milestones = ["elected", "torn-tail-cut"].map(str::to_owned).into();
        let checker = RunChecker::new(3, None, CheckScope::All, CheckFilter::default());
        let mut run = Run::start(&spec, checker);
        run.world.cluster_mut().track_accepts();
        let mut search = BranchSearch::new(&spec.plan);
        assert_eq!(
            search.goals,
            [Milestone::Elected],
            "`torn-tail-cut` depends on instrumentation"
        );
        assert!(search.sample_features(&run) && !search.sample_features(&run));
        while run.world.milestones(Milestone::Elected) == 0 {
            run.step().expect("the run passes");
        }
        // Consume the ordinary features, so that only the milestone is new.
        let goals = std::mem::take(&mut search.goals);
        search.sample_features(&run);
        assert!(!search.sample_features(&run));
        search.goals = goals;
        assert!(search.sample_features(&run) && !search.sample_features(&run));
        let mark = search
            .take_rarest()
            .expect("the milestone left a checkpoint");
        assert_eq!(mark.features, [Milestone::Elected as u64]);
    }

    #[test]
    fn rarest_checkpoint_is_taken_first_and_most_common_is_evicted() {
        let spec = spec(1, Strategy::Branching, None);
        let checker = || RunChecker::new(3, None, CheckScope::All, CheckFilter::default());
        let mark = |feature: u64, branches| Checkpoint {
            run: Run::start(&spec, checker()),
            features: vec![feature, 9],
            branches,
            fruitless_branches: 0,
        };
        let mut search = BranchSearch::new(&spec.plan);
        search.seen = (0..=9)
            .map(|feature| (feature, 10 * (feature + 1)))
            .collect();
        for (feature, branches) in [(3, 0), (1, 0), (0, 4), (2, 0)] {
            search.add_checkpoint(mark(feature, branches));
        }
        let order = std::iter::from_fn(|| search.take_rarest()).map(|mark| mark.features[0]);
        assert_eq!(
            order.collect::<Vec<_>>(),
            [1, 2, 3, 0],
            "the four earlier branches from feature 0 put it last"
        );
        for feature in [5; MAX_CHECKPOINTS].into_iter().chain([8, 4]) {
            search.add_checkpoint(mark(feature, 0));
        }
        let kept: Vec<u64> = search
            .checkpoints
            .iter()
            .map(|mark| mark.features[0])
            .collect();
        assert!(
            kept.len() == MAX_CHECKPOINTS && !kept.contains(&8) && kept.contains(&4),
            "{kept:?}"
        );
        search.budget = 0;
        assert!(search.take_rarest().is_none());
    }
}
