//! A benchmark of the simulator alone: five hosts that ping each other. Every message takes the
//! normal path through the network, with its random faults and the digest.

use std::sync::Arc;

use synod_adapter::process::{ProbeLevel, Setup};
use synod_adapter::settings::EngineSettings;
use synod_adapter::time::{Instant, Span};
use synod_scenario::choices::SeededSource;
use synod_scenario::fault::{FaultBudget, NonCoreFault};
use synod_scenario::plan::{
    Checks, Clock, Cluster, Disk, Distribution, Heal, Network, OperationMix, Plan, RunLimits,
    Workload,
};

use super::world::World;
use crate::ping::Ping;

/// The result of the benchmark.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct PingResult {
    /// The number of messages that arrived.
    pub delivered: u64,
    /// The number of events that were handled.
    pub events: u64,
    /// The run's digest.
    pub digest: u64,
}

/// Returns the benchmark's fixed plan: five hosts, exponential latency with a mean of 1 ms, 0.1%
/// loss, 0.1% duplication and 0.01% corruption.
pub fn plan(seed: u64) -> Plan {
    let none = Distribution::Constant(Span(0));
    Plan {
        scenario: "ping".to_owned(),
        seed,
        cluster: Cluster {
            voters: None,
            version: None,
            replicas: 5,
            knobs: EngineSettings::default(),
        },
        network: Network {
            latency: Distribution::Exponential {
                mean: Span::from_millis(1),
                max: Span::from_millis(50),
            },
            bandwidth: 0,
            loss: 1000,
            duplicate: 1000,
            duplicate_later: Span::from_millis(100),
            corrupt: 100,
            beyond_contract: false,
        },
        disk: Disk {
            access: none,
            sync: none,
            capacity: 1 << 20,
            reserve: false,
        },
        clocks: (0..5)
            .map(|node| Clock {
                drift: 50 * node - 100,
                offset: 0,
            })
            .collect(),
        workload: Workload {
            clients: 0,
            idle: Vec::new(),
            operations: 0,
            sticky: 0,
            keys: 0,
            hot: 0,
            mix: OperationMix::default(),
            pipeline: 1,
            think: none,
            open: false,
            attempt_timeout: Span::from_secs(1),
            patience: Span::from_secs(1),
            duplicate: 0,
            abandon: 0,
            reads: Default::default(),
            value_size: 0,
            boundaries: 0,
            repeats: 0,
        },
        script: Vec::new(),
        nemesis: Vec::new(),
        budget: FaultBudget::Survivable,
        heal: Heal {
            at: Instant(u64::MAX),
            core: Vec::new(),
            others: NonCoreFault::Gone,
            progress_within: Span(0),
            first_answer_within: Span(0),
        },
        checks: Checks::default(),
        end: RunLimits {
            time: Instant(u64::MAX),
            events: u64::MAX,
        },
        strategy: synod_scenario::choices::Strategy::default(),
        overrides: Vec::new(),
        branches: Vec::new(),
        strikes: Vec::new(),
    }
}

/// Runs the benchmark until `messages` messages have arrived.
#[must_use]
pub fn ping(seed: u64, messages: u64) -> PingResult {
    let plan = Arc::new(plan(seed));
    let setup = Setup {
        cluster: 1,
        replicas: 5,
        knobs: plan.cluster.knobs.clone(),
        bug: None,
        probe: ProbeLevel::Nothing,
    };
    let mut world = World::new(plan, &Ping, setup, Box::new(SeededSource::new(seed)), ());
    while world.delivered() < messages && world.advance() {}
    PingResult {
        delivered: world.delivered(),
        events: world.events(),
        digest: world.digest(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn benchmark_is_deterministic_and_takes_about_one_event_per_message() {
        let pinged = ping(1, 20_000);
        assert_eq!(pinged.delivered, 20_000);
        assert!(pinged.events < 21_000, "{pinged:?}");
        assert_eq!(pinged, ping(1, 20_000));
        assert_ne!(pinged.digest, ping(2, 20_000).digest);
    }
}
