//! A randomised search that resumes from rarely visited states.
//!
//! The search archives one state for each rarely seen [feature](crate::features). An *episode*
//! picks a random feature class, picks one of the least visited states of that class, and takes 8
//! to 67 steps from it with freshly drawn [weights](crate::mood). This is Go-Explore (Ecoffet et
//! al., Nature 2021), with local features as its cells.

use std::collections::BTreeMap;
use std::sync::Arc;

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::SeedableRng;
use synod_engine::ids::NodeId;

use crate::broken::judged;
use crate::cluster::{Action, Cluster, Setup};
use crate::features::{FEATURES, Feature, features};
use crate::mood::{Dice, Mood};

/// How a search chooses the states from which it resumes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Strategy {
    /// Random walks from the initial state, with no archive. The weights change every 40 steps.
    Walk,
    /// An archive keyed by one hash of all features of a state, with [`FEATURES`] buckets.
    Whole,
    /// An archive keyed by the features of single replicas and of pairs.
    Local,
}

/// A violation and the schedule that leads to it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Found {
    /// The description of the violation.
    pub what: String,
    /// The schedule, from the initial state.
    pub actions: Vec<Action>,
}

/// A schedule as a linked list from its last action backwards, so that states share prefixes.
#[derive(Debug)]
struct Way {
    action: Action,
    before: Option<Arc<Self>>,
}

/// An archived state.
#[derive(Debug)]
struct Kept {
    cluster: Cluster,
    way: Option<Arc<Way>>,
    feature: Feature,
    picked: u32,
}

/// The maximum number of client requests in an archived state. Bugs tend to need only a few.
const ASKED_MAX: u64 = 4;
/// The highest ballot round in an archived state.
const ROUND_MAX: u64 = 4;
/// The capacity of the archive. Local features fill a few thousand entries.
const KEPT_MAX: usize = 10_000;
/// The number of steps in one random walk.
const WALK: u32 = 400;

/// A search in progress. Its result depends only on its arguments and the number of steps.
#[derive(Debug)]
pub struct Search {
    rng: Dice,
    setup: Arc<Setup>,
    strategy: Strategy,
    /// One more than the number of times each feature has been seen.
    times: Vec<u32>,
    kept: Vec<Kept>,
    places: BTreeMap<u32, usize>,
    classes: Vec<Vec<usize>>,
    class_of: BTreeMap<u32, usize>,
    steps: u64,
}

impl Search {
    /// Creates a search whose archive holds only the initial state.
    #[must_use]
    pub fn new(setup: Setup, strategy: Strategy, seed: u64) -> Self {
        let setup = Arc::new(setup);
        let beginning = Feature { class: 0, index: 0 };
        let mut search = Self {
            rng: Dice(ChaCha8Rng::seed_from_u64(seed)),
            strategy,
            times: vec![1; FEATURES],
            kept: Vec::new(),
            places: BTreeMap::new(),
            classes: Vec::new(),
            class_of: BTreeMap::new(),
            steps: 0,
            setup: setup.clone(),
        };
        search.keep(&Cluster::new(setup), None, beginning);
        search
    }

    /// Returns the number of steps taken so far.
    #[must_use]
    pub const fn steps(&self) -> u64 {
        self.steps
    }

    /// Searches for `steps` more steps, rounded up to a whole episode. Returns the first violation.
    pub fn run(&mut self, steps: u64) -> Option<Found> {
        let until = self.steps.saturating_add(steps);
        while self.steps < until {
            if let Some(found) = self.excursion() {
                return Some(found);
            }
        }
        None
    }

    /// Runs one episode from a rarely visited state.
    fn excursion(&mut self) -> Option<Found> {
        let from = self.pick();
        self.kept[from].picked += 1;
        let mut cluster = self.kept[from].cluster.clone();
        let mut way = self.kept[from].way.clone();
        let mut mood = Mood::draw(self.setup.nodes, &mut self.rng);
        let length = if self.strategy == Strategy::Walk {
            WALK
        } else {
            8 + u32::try_from(self.rng.below(60)).unwrap_or(0)
        };
        let mut fresh = Vec::new();
        for step in 1..=length {
            let action = mood.choose(&cluster, &mut self.rng);
            self.steps += 1;
            way = Some(Arc::new(Way {
                action,
                before: way,
            }));
            let node = match step_of(&mut cluster, action) {
                Err(what) => {
                    return Some(Found {
                        what,
                        actions: actions(way.as_ref()),
                    });
                }
                Ok(node) => node,
            };
            if self.strategy == Strategy::Walk {
                if step % 40 == 0 {
                    mood = Mood::draw(self.setup.nodes, &mut self.rng);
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
                self.keep(&cluster, way.clone(), feature);
            }
        }
        None
    }

    /// Counts the features, and returns the rarest of those whose count was a power of two up to
    /// 64.
    fn rarest(&mut self, fresh: &[Feature]) -> Option<Feature> {
        let mut rarest: Option<(u32, Feature)> = None;
        for feature in fresh {
            let times = &mut self.times[feature.index as usize];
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
                let kept: &Kept = &self.kept[at];
                4 * kept.picked + self.times[kept.feature.index as usize]
            };
            if cost(other) < cost(best) {
                best = other;
            }
        }
        best
    }

    fn keep(&mut self, cluster: &Cluster, way: Option<Arc<Way>>, feature: Feature) {
        let (asked, round) = cluster.size();
        if asked > ASKED_MAX || round > ROUND_MAX {
            return;
        }
        let place = self.places.get(&feature.index).copied();
        let kept = Kept {
            cluster: cluster.clone(),
            way,
            feature,
            picked: place.map_or(0, |at| self.kept[at].picked),
        };
        if let Some(at) = place {
            self.kept[at] = Kept {
                feature: self.kept[at].feature,
                ..kept
            };
            return;
        }
        let at = self.kept.len();
        if at == KEPT_MAX {
            return;
        }
        self.places.insert(feature.index, at);
        self.kept.push(kept);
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
pub(crate) fn step_of(cluster: &mut Cluster, action: Action) -> Result<Option<NodeId>, String> {
    judged(|| cluster.step(action))
}

/// Returns the actions of a schedule in execution order.
fn actions(mut way: Option<&Arc<Way>>) -> Vec<Action> {
    let mut actions = Vec::new();
    while let Some(here) = way {
        actions.push(here.action);
        way = here.before.as_ref();
    }
    actions.reverse();
    actions
}
