//! A benchmark of the simulator alone: five hosts that ping each other. Every message takes the
//! normal path through the network, with its random faults and the digest.

use std::sync::Arc;

use synod_adapter::process::{ProbeLevel, Setup};
use synod_scenario::choices::SeededSource;
use synod_scenario::plan::samples;

use super::World;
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

/// Runs the benchmark until `messages` messages have arrived.
pub fn ping(seed: u64, messages: u64) -> PingResult {
    let plan = Arc::new(samples::ping(seed));
    let setup = Setup {
        cluster: 1,
        replicas: 5,
        knobs: plan.cluster.knobs.clone(),
        bug: None,
        probe: ProbeLevel::Nothing,
    };
    let mut world = World::start(plan, &Ping, setup, Box::new(SeededSource::new(seed)), ());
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
