//! The fixed workload of the benchmark. Figures are comparable only while nothing here changes, so
//! state any change next to the published figures.
//!
//! All checks are on. The default suite is not fixed, because scenarios may be added. To keep it
//! from getting faster by injecting fewer faults, each fault kind has a minimum rate here.

use std::collections::BTreeMap;
use std::ops::Range;

use anyhow::Result;
use synod_adapter::time::Span;
use synod_core::known_names::names;
use synod_reports::measurement::Measurement;
use synod_scenario::load::parse;
use synod_sweep::bench::single_thread::BenchmarkSizes;

/// The scenario of the five-replica figure. The figure for copying a run also uses it.
const FIVE_REPLICAS: &str = include_str!("five-replicas.toml");

/// The third-party adapters and their sweep options. With snapshots, a known bug of omnipaxos ends
/// most of its runs early.
pub const SUBJECTS: [(&str, &[&str]); 4] = [
    ("omnipaxos", &["--set", "subject.snapshots=off"]),
    ("openraft", &[]),
    ("openraft-0-10", &[]),
    ("raft", &[]),
];

/// The amount of work for each figure.
pub struct Size {
    /// The number of messages between the pinging hosts.
    pings: u64,
    /// The seeds of the five-replica scenario.
    five: Range<u64>,
    /// The seeds of the default suite. No other sweep of this project uses them.
    pub suite: Range<u64>,
    /// The seeds that measure how often each fault kind takes effect. Estimating a rate of 15% to
    /// within a percentage point takes thousands of runs.
    pub rates: Option<Range<u64>>,
    idle_seconds: u64,
    copies: u32,
    /// The number of commands that the engine alone commits.
    pub commands: u64,
    /// The number of commands in the log that a node recovers. A million take about 60 MB.
    pub log_commands: u64,
}

/// The workload of the published figures.
pub const FULL: Size = Size {
    pings: 5_000_000,
    five: 500_000..500_060,
    suite: 500_000..500_200,
    rates: Some(502_000..504_000),
    idle_seconds: 4_000,
    copies: 400,
    commands: 500_000,
    log_commands: 16_000_000,
};

/// The workload of `--quick`.
pub const QUICK: Size = Size {
    pings: 2_000_000,
    five: 500_000..500_020,
    suite: 500_000..500_060,
    rates: None,
    idle_seconds: 1_000,
    copies: 100,
    commands: 50_000,
    log_commands: 500_000,
};

/// The training workload for profile-guided optimisation, with other seeds than are measured. Its
/// parts must be balanced, because the compiler optimises rarely run code for size.
pub const TRAINING: Size = Size {
    five: 700_000..700_020,
    suite: 700_000..700_300,
    idle_seconds: FULL.idle_seconds,
    commands: FULL.commands,
    ..QUICK
};

/// The minimum percentage of runs of the default suite in which each fault kind must take effect.
/// Wall-clock jumps are not listed, because the built-in engine does not read the wall clock.
const MIN_RATES: [(&str, f64); 48] = [
    ("bit-rot", 15.0),
    ("burst", 10.0),
    ("campaign", 0.3),
    ("clock-drift", 15.0),
    ("clog", 25.0),
    ("corrupt", 14.0),
    ("delay", 25.0),
    ("died-at-moment", 1.0),
    ("died-in-recovery", 35.0),
    ("died-in-step", 35.0),
    ("disk-full", 6.0),
    ("disk-loss", 0.3),
    ("disk-stall", 15.0),
    ("diverge", 0.2),
    ("duplicate", 14.0),
    ("hold-back", 2.5),
    ("kill", 50.0),
    ("late-writes", 0.2),
    ("lose", 17.0),
    ("lost-names", 12.0),
    ("lost-sectors", 25.0),
    ("lost-words", 1.0),
    ("misdirected-write", 0.3),
    ("network.corrupt", 14.0),
    ("network.duplicate", 17.0),
    ("network.loss", 17.0),
    ("network.queue", 0.2),
    ("partition", 50.0),
    ("pause", 35.0),
    ("power-loss", 50.0),
    ("raise-version", 1.0),
    ("read-failure", 0.5),
    ("reconfigure", 2.0),
    ("reformat", 0.1),
    ("reorder", 90.0),
    ("replace", 0.5),
    ("rollback", 0.2),
    ("sector-error", 0.3),
    ("slow-cpu", 14.0),
    ("slow-disk", 10.0),
    ("slow-link", 15.0),
    ("snapshot", 0.5),
    ("stale-sample", 30.0),
    ("sync-failure", 20.0),
    ("torn-write", 1.0),
    ("transfer", 0.1),
    ("upgrade", 0.3),
    ("write-failure", 10.0),
];

/// Returns the workload of the single-threaded figures.
pub fn single_thread(size: &Size) -> Result<BenchmarkSizes> {
    let scenario = parse("bench/five-replicas", FIVE_REPLICAS, &[], &names())?;
    let idle = Span::from_secs(size.idle_seconds);
    Ok(BenchmarkSizes {
        pings: size.pings,
        scenario,
        seeds: size.five.clone(),
        idle,
        operations: 1_000,
        copies: size.copies,
    })
}

/// The name of the figure that counts the fault kinds that reach their minimum rate.
pub const KINDS: &str = "fault kinds at their frozen rates";
/// The value of that figure when every fault kind reaches its minimum rate.
#[expect(clippy::cast_precision_loss, reason = "the count is small")]
pub const ALL_KINDS: f64 = MIN_RATES.len() as f64;

/// Returns the figure [`KINDS`], and a note for each fault kind below its minimum rate. `found` has
/// the percentage of runs in which each kind took effect.
pub fn rates(found: &BTreeMap<String, f64>) -> (Measurement, Vec<String>) {
    let of = |kind: &str| found.get(kind).copied().unwrap_or(0.0);
    let below = MIN_RATES
        .iter()
        .filter(|(kind, minimum)| of(kind) < *minimum);
    let notes: Vec<String> = below
        .map(|(kind, minimum)| {
            format!(
                "{kind} took effect in {:.1} % of the runs, below its minimum of {minimum} %",
                of(kind)
            )
        })
        .collect();
    #[expect(clippy::cast_precision_loss, reason = "the count is small")]
    let kept = (MIN_RATES.len() - notes.len()) as f64;
    (Measurement::new(KINDS, "kinds", &[kept]), notes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_five_replica_scenario_parses() {
        let work = single_thread(&FULL).unwrap();
        let plan = synod_scenario::plan::draw::draw(&work.scenario, 1);
        assert_eq!(plan.cluster.replicas, 5);
        assert!(plan.nemesis.len() > 5, "{} faults", plan.nemesis.len());
    }

    #[test]
    fn every_fault_kind_has_a_minimum_rate_and_a_lower_rate_is_reported() {
        use synod_adapter::assumptions::Links;
        use synod_adapter::catalog::{default_subject, find};
        use synod_core::world::counters::Effect;
        // Overrides are scripted and never drawn. The default engine does not read the wall clock,
        // and its links have no connections that could break.
        let subject = find(default_subject()).unwrap();
        assert!(!subject.reads_wall_clock() && subject.links() == Links::Datagrams);
        let excluded = [Effect::Override, Effect::ClockJump, Effect::Disconnect];
        let drawn = Effect::ALL
            .iter()
            .filter(|effect| !excluded.contains(effect));
        let kinds: Vec<&str> = drawn.map(|effect| effect.name()).collect();
        assert!(
            kinds
                .iter()
                .all(|kind| MIN_RATES.iter().any(|(name, _)| name == kind)),
            "a fault kind has no minimum rate"
        );
        let mut found: BTreeMap<String, f64> = MIN_RATES
            .iter()
            .map(|(kind, minimum)| ((*kind).to_owned(), *minimum))
            .collect();
        let (all, none) = rates(&found);
        assert_eq!((all.median, none), (ALL_KINDS, vec![]));
        found.insert("kill".to_owned(), 49.0);
        let (figure, notes) = rates(&found);
        assert_eq!((figure.median, notes.len()), (all.median - 1.0, 1));
    }
}
