//! A randomised search that resumes from rarely visited states.
//!
//! The search archives one state for each rarely seen [feature](crate::features). An *episode*
//! picks a random feature class, picks one of the least visited states of that class, and takes 8
//! to 67 steps from it with freshly drawn [weights](crate::weights). This is Go-Explore (Ecoffet et
//! al., Nature 2021), with local features as its cells.

use std::collections::BTreeMap;
use std::sync::Arc;

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::SeedableRng;
use synod_engine::ids::NodeId;

use crate::cluster::{Action, Cluster, ClusterConfig};
use crate::features::{FEATURE_BUCKETS, Feature, features};
use crate::violation::{Violation, catch_violation};
use crate::weights::{ActionWeights, SearchRng};

/// How a search chooses the states from which it resumes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Strategy {
    /// Random walks from the initial state, with no archive. The weights change every 40 steps.
    Walk,
    /// An archive keyed by one hash of all features of a state, with [`FEATURE_BUCKETS`] buckets.
    Whole,
    /// An archive keyed by the features of single replicas and of pairs.
    Local,
}

/// A violation and the schedule that leads to it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Counterexample {
    /// The description of the violation.
    pub violation: Violation,
    /// The schedule, from the initial state.
    pub actions: Vec<Action>,
}

/// A schedule as a linked list from its last action backwards, so that states share prefixes.
#[derive(Debug)]
struct ScheduleNode {
    action: Action,
    before: Option<Arc<Self>>,
}

/// An archived state.
#[derive(Debug)]
struct ArchivedState {
    cluster: Cluster,
    way: Option<Arc<ScheduleNode>>,
    feature: Feature,
    picked: u32,
}

/// The maximum number of client requests in an archived state. Bugs tend to need only a few.
const MAX_REQUESTS: u64 = 4;
/// The highest ballot round in an archived state, counted within its era.
const MAX_ROUND: u64 = 4;
/// The capacity of the archive. Local features fill a few thousand entries.
const MAX_ARCHIVED: usize = 10_000;
/// The number of steps in one random walk.
const WALK_STEPS: u32 = 400;

/// A search in progress. Its result depends only on its arguments and the number of steps.
#[derive(Debug)]
pub struct Search {
    rng: SearchRng,
    setup: Arc<ClusterConfig>,
    strategy: Strategy,
    /// One more than the number of times each feature has been seen.
    feature_counts: Vec<u32>,
    archive: Vec<ArchivedState>,
    archive_index: BTreeMap<u32, usize>,
    classes: Vec<Vec<usize>>,
    class_of: BTreeMap<u32, usize>,
    steps: u64,
}

impl Search {
    /// Creates a search whose archive holds only the initial state.
    pub fn new(setup: ClusterConfig, strategy: Strategy, seed: u64) -> Self {
        let setup = Arc::new(setup);
        let beginning = Feature { class: 0, index: 0 };
        let mut search = Self {
            rng: SearchRng(ChaCha8Rng::seed_from_u64(seed)),
            strategy,
            feature_counts: vec![1; FEATURE_BUCKETS],
            archive: Vec::new(),
            archive_index: BTreeMap::new(),
            classes: Vec::new(),
            class_of: BTreeMap::new(),
            steps: 0,
            setup: setup.clone(),
        };
        search.archive_state(&Cluster::new(setup), None, beginning);
        search
    }

    /// Returns the number of steps taken so far.
    pub const fn steps(&self) -> u64 {
        self.steps
    }

    /// Searches for `steps` more steps, rounded up to a whole episode. Returns the first violation.
    pub fn run(&mut self, steps: u64) -> Option<Counterexample> {
        let until = self.steps.saturating_add(steps);
        while self.steps < until {
            if let Some(found) = self.run_episode() {
                return Some(found);
            }
        }
        None
    }

    /// Runs one episode from a rarely visited state.
    fn run_episode(&mut self) -> Option<Counterexample> {
        let from = self.pick();
        self.archive[from].picked += 1;
        let mut cluster = self.archive[from].cluster.clone();
        let mut way = self.archive[from].way.clone();
        let mut mood = ActionWeights::draw(self.setup.nodes, &mut self.rng);
        let length = if self.strategy == Strategy::Walk {
            WALK_STEPS
        } else {
            8 + u32::try_from(self.rng.below(60)).unwrap_or(0)
        };
        let mut fresh = Vec::new();
        for step in 1..=length {
            let action = mood.choose(&cluster, &mut self.rng);
            self.steps += 1;
            way = Some(Arc::new(ScheduleNode {
                action,
                before: way,
            }));
            let node = match checked_step(&mut cluster, action) {
                Err(what) => {
                    return Some(Counterexample {
                        violation: what,
                        actions: actions(way.as_ref()),
                    });
                }
                Ok(node) => node,
            };
            if self.strategy == Strategy::Walk {
                if step % 40 == 0 {
                    mood = ActionWeights::draw(self.setup.nodes, &mut self.rng);
                }
                continue;
            }
            let Some(node) = node else {
                continue;
            };
            fresh.clear();
            features(&cluster, node, &mut fresh);
            if self.strategy == Strategy::Whole {
                for other in cluster.nodes().filter(|other| *other != node) {
                    features(&cluster, other, &mut fresh);
                }
                merge(&mut fresh);
            }
            if let Some(feature) = self.rarest(&fresh) {
                self.archive_state(&cluster, way.clone(), feature);
            }
        }
        None
    }

    /// Counts the features, and returns the rarest of those whose count was a power of two up to
    /// 64.
    fn rarest(&mut self, fresh: &[Feature]) -> Option<Feature> {
        let mut rarest: Option<(u32, Feature)> = None;
        for feature in fresh {
            let times = &mut self.feature_counts[feature.index as usize];
            let seen = *times;
            *times = times.saturating_add(1);
            if seen.is_power_of_two() && seen <= 64 && rarest.is_none_or(|(least, _)| seen < least)
            {
                rarest = Some((seen, *feature));
            }
        }
        rarest.map(|(_, feature)| feature)
    }

    /// Returns the archive index of the least visited of nine samples from a random class.
    fn pick(&mut self) -> usize {
        let class = self.rng.below(self.classes.len());
        let class = &self.classes[class];
        let mut best = self.rng.pick(class);
        for _ in 0..8 {
            let other = self.rng.pick(class);
            let cost = |at: usize| {
                let kept: &ArchivedState = &self.archive[at];
                4 * kept.picked + self.feature_counts[kept.feature.index as usize]
            };
            if cost(other) < cost(best) {
                best = other;
            }
        }
        best
    }

    fn archive_state(
        &mut self,
        cluster: &Cluster,
        way: Option<Arc<ScheduleNode>>,
        feature: Feature,
    ) {
        let (asked, round) = cluster.size();
        if asked > MAX_REQUESTS || round > MAX_ROUND {
            return;
        }
        let place = self.archive_index.get(&feature.index).copied();
        let kept = ArchivedState {
            cluster: cluster.clone(),
            way,
            feature,
            picked: place.map_or(0, |at| self.archive[at].picked),
        };
        if let Some(at) = place {
            self.archive[at] = ArchivedState {
                feature: self.archive[at].feature,
                ..kept
            };
            return;
        }
        let at = self.archive.len();
        if at == MAX_ARCHIVED {
            return;
        }
        self.archive_index.insert(feature.index, at);
        self.archive.push(kept);
        let next = self.classes.len();
        let class = *self.class_of.entry(feature.class).or_insert(next);
        if class == next {
            self.classes.push(Vec::new());
        }
        self.classes[class].push(at);
    }
}

/// Replaces the features by a single feature that hashes them all.
fn merge(features: &mut Vec<Feature>) {
    let index = features.iter().fold(0_u32, |all, feature| {
        (all ^ feature.index).wrapping_mul(0x9E37_79B1)
    });
    features.clear();
    features.push(Feature {
        class: 0,
        index: index >> 16,
    });
}

/// Performs one action, catching panics.
///
/// # Errors
/// The violation or the failed assertion.
pub(crate) fn checked_step(
    cluster: &mut Cluster,
    action: Action,
) -> Result<Option<NodeId>, Violation> {
    catch_violation(|| cluster.step(action))
}

/// Returns the actions of a schedule in execution order.
fn actions(mut way: Option<&Arc<ScheduleNode>>) -> Vec<Action> {
    let mut actions = Vec::new();
    while let Some(here) = way {
        actions.push(here.action);
        way = here.before.as_ref();
    }
    actions.reverse();
    actions
}
