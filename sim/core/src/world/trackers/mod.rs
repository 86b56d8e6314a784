//! Replica state that the simulator derives from messages and disks.
//!
//! Faults and script steps use this state to pick their targets. It never depends on
//! instrumentation events, so a run is the same with and without them.

pub(super) mod accepts;
pub(super) mod durability;
pub(super) mod leaders;

use synod_adapter::ids::Node;
use synod_port::files::FileName;

use self::accepts::AcceptTracker;
use self::durability::DurabilityTracker;
use self::leaders::LeaderTracker;
use super::config::RunConfig;
use super::machine::Machines;

/// The trackers of a run. The costly ones exist only if something uses them.
#[derive(Clone)]
pub(super) struct Trackers {
    pub leaders: LeaderTracker,
    /// Present if a fault or the branching search depends on recent accepts.
    pub accepts: Option<AcceptTracker>,
    /// Present if a fault, a script step or a targeted audit depends on durable slots, and the
    /// engine's adapter can decode its files.
    pub durability: Option<Box<DurabilityTracker>>,
}

impl Trackers {
    pub fn new(config: &RunConfig) -> Self {
        let replicas = config.plan.cluster.replicas;
        let mut trackers = Self {
            leaders: LeaderTracker::new(replicas.into(), config.max_election_timeout()),
            accepts: None,
            durability: None,
        };
        if config.plan.depends_on_accepts() {
            trackers.enable_accepts(config);
        }
        if config.plan.depends_on_storage() {
            trackers.durability = durability_tracker(config);
        }
        trackers
    }

    /// Starts to track accepts, unless they are already tracked.
    pub fn enable_accepts(&mut self, config: &RunConfig) {
        let replicas = config.plan.cluster.replicas;
        self.accepts
            .get_or_insert_with(|| AcceptTracker::new(replicas, config.subject.reader()));
    }

    /// Starts to track durable slots, unless they are already tracked.
    pub fn enable_durability(&mut self, config: &RunConfig, machines: &Machines) {
        if self.durability.is_some() {
            return;
        }
        self.durability = durability_tracker(config);
        if let Some(durability) = &mut self.durability {
            for (node, machine) in machines.iter() {
                let names: Vec<FileName> = machine.disk.durable_names().collect();
                durability.named(node, &names);
            }
        }
    }

    /// Returns the number of committed slots that `node` lacks on disk, if that is tracked.
    pub fn lag(&self, node: Node) -> Option<u64> {
        Some(self.durability.as_ref()?.lag(node))
    }
}

fn durability_tracker(config: &RunConfig) -> Option<Box<DurabilityTracker>> {
    DurabilityTracker::new(config.plan.cluster.replicas, config.subject.reader()?).map(Box::new)
}
