//! Single-threaded benchmarks, measured in CPU time of this process.

use std::ops::Range;
use std::sync::Arc;
use std::time::Instant;

use crate::pool::HarnessError;
use synod_adapter::catalog;
use synod_adapter::catalog::default_subject;
use synod_adapter::process::{CLUSTER_ID, ProbeLevel, Setup, Subject};
use synod_adapter::settings::EngineSettings;
use synod_adapter::time::{self, Span};
use synod_check::checkers::filter::CheckFilter;
use synod_check::checkers::scope::CheckScope;
use synod_check::trace::event_log::EventLogRecorder;
use synod_check::trace::history_recorder::HistoryRecorder;
use synod_check::trace::observer::Observer;
use synod_check::verdict::run_checker::RunChecker;
use synod_core::run::{RunSpec, run};

use synod_core::world::{World, ping_benchmark};
use synod_reports::measurement::Measurement;
use synod_reports::record::Verdict;
use synod_scenario::choices::SeededSource;
use synod_scenario::model::Scenario;
use synod_scenario::plan::draw::draw;
use synod_scenario::plan::{Clock, Cluster, Disk, Distribution, Network, Plan, samples};

use crate::resource_usage::own_cpu_time;

/// The size of each benchmark.
#[derive(Clone, Debug)]
pub struct BenchmarkSizes {
    /// The number of messages in the ping benchmark.
    pub pings: u64,
    /// The five-replica scenario for the full-run and copy benchmarks.
    pub scenario: Scenario,
    /// The seeds of the full-run benchmark.
    pub seeds: Range<u64>,
    /// The simulated duration of the idle benchmarks.
    pub idle: Span,
    /// The number of client operations after which the copy benchmark copies its run.
    pub operations: u32,
    /// The number of copies to make.
    pub copies: u32,
}

/// Runs every benchmark `times` times. `progress` is called with a label before each round.
///
/// # Errors
/// Fails if a run does not pass or cannot be copied.
pub fn measure_all(
    times: u64,
    work: &BenchmarkSizes,
    progress: &mut dyn FnMut(&str),
) -> Result<Vec<Measurement>, HarnessError> {
    let mut samples: [Vec<f64>; 5] = Default::default();
    for time in 0..times {
        progress(&format!("one thread, {} of {times}", time + 1));
        // Interleave the benchmarks, so that a slow period of the machine affects them all equally.
        samples[0].push(kernel_message_rate(time, work.pings));
        samples[1].push(full_run_message_rate(&work.scenario, work.seeds.clone())?);
        samples[2].push(idle_speed(time, work.idle, IdleChecking::ByNobody));
        samples[3].push(idle_speed(time, work.idle, IdleChecking::ByAll));
        samples[4].push(
            1e6 * seconds_per_copy(
                &work.scenario,
                work.seeds.start + time,
                work.operations,
                work.copies,
            )?,
        );
    }
    let [kernel, five, bare, watched, copy] = samples;
    Ok(vec![
        Measurement::new(
            "kernel alone, five hosts pinging",
            "delivered messages per CPU second",
            &kernel,
        ),
        Measurement::new(
            "five replicas, faults, all checkers",
            "delivered messages per CPU second",
            &five,
        ),
        Measurement::new(
            "idle, five replicas",
            "simulated seconds per CPU second",
            &bare,
        ),
        Measurement::new(
            "idle, five replicas, all checkers",
            "simulated seconds per CPU second",
            &watched,
        ),
        Measurement::new(
            &format!("copy of a run at {} operations", work.operations),
            "CPU microseconds",
            &copy,
        ),
    ])
}

/// Returns the result of `work` and the CPU seconds that it took, or wall seconds if the system
/// does not report CPU time.
pub fn timed<T>(work: impl FnOnce() -> T) -> (T, f64) {
    let (wall, cpu) = (Instant::now(), own_cpu_time());
    let given = std::hint::black_box(work());
    let spent = cpu.zip(own_cpu_time()).map_or_else(
        || wall.elapsed(),
        |(before, after)| after.saturating_sub(before),
    );
    (given, spent.as_secs_f64().max(1e-9))
}

/// Returns the delivered messages per CPU second of the bare simulator, with five hosts that ping
/// each other until `messages` have been delivered.
pub(crate) fn kernel_message_rate(seed: u64, messages: u64) -> f64 {
    let (pinged, seconds) = timed(|| ping_benchmark::ping(seed, messages));
    pinged.delivered as f64 / seconds
}

/// Returns the delivered messages per CPU second of full runs, from plan generation to the final
/// checks.
///
/// # Errors
/// Fails if a run does not pass, because its speed would be meaningless.
pub(crate) fn full_run_message_rate(
    scenario: &Scenario,
    seeds: Range<u64>,
) -> Result<f64, HarnessError> {
    let delivered = |seed| {
        let record = run(&RunSpec::new(subject(), draw(scenario, seed))).record;
        match record.verdict {
            Verdict::Pass => Ok(record.messages_delivered),
            verdict => Err(HarnessError(format!(
                "seed {seed} of {} ended as {}: {}",
                scenario.name,
                verdict.name(),
                record.message.unwrap_or_default()
            ))),
        }
    };
    let (delivered, seconds) = timed(|| seeds.map(delivered).sum::<Result<u64, _>>());
    Ok(delivered? as f64 / seconds)
}

/// The checking that is enabled in the idle benchmark.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum IdleChecking {
    /// Engine assertions and all checkers, as in a normal run.
    ByAll,
    /// No instrumentation and no checkers, as in production.
    ByNobody,
}

/// Returns the simulated seconds per CPU second of five idle replicas with a 50 ms heartbeat.
pub(crate) fn idle_speed(seed: u64, span: Span, watched: IdleChecking) -> f64 {
    let plan = idle_plan(seed);
    let end = time::Instant(0) + span;
    let ((), seconds) = match watched {
        IdleChecking::ByAll => {
            let mut world = checked_world(plan);
            timed(|| world.run_until(end))
        }
        IdleChecking::ByNobody => {
            let mut world = world(plan, ProbeLevel::Nothing, ());
            timed(|| world.run_until(end))
        }
    };
    span.0 as f64 / 1e9 / seconds
}

/// Returns a fault-free plan with the message latencies of the ping benchmark.
fn idle_plan(seed: u64) -> Plan {
    let pinging = samples::ping(seed);
    let knobs = EngineSettings {
        heartbeat: Span::from_millis(50),
        ..EngineSettings::default()
    };
    let access = Distribution::Constant(Span::from_micros(50));
    let sync = Distribution::Constant(Span::from_millis(1));
    Plan {
        scenario: "idle".to_owned(),
        cluster: Cluster {
            voters: None,
            version: None,
            knobs,
            ..pinging.cluster
        },
        network: Network {
            loss: 0,
            duplicate: 0,
            corrupt: 0,
            beyond_contract: false,
            ..pinging.network
        },
        disk: Disk {
            access,
            sync,
            ..pinging.disk
        },
        clocks: vec![Clock::default(); 5],
        ..pinging
    }
}

/// Returns the CPU seconds to copy and drop a run after `operations` client operations.
///
/// The copy includes the replicas, the disks, every checker and the history. The scenario's
/// workload is extended so that it does not end first.
///
/// # Errors
/// Fails if the run ends too early or cannot be copied.
pub(crate) fn seconds_per_copy(
    scenario: &Scenario,
    seed: u64,
    operations: u32,
    copies: u32,
) -> Result<f64, HarnessError> {
    let mut plan = draw(scenario, seed);
    plan.workload.operations = plan.workload.operations.max(2 * operations);
    let mut world = checked_world(plan);
    while world.operations() < u64::from(operations) {
        if !world.advance() {
            return Err(HarnessError(format!(
                "seed {seed} of {} ends after only {} operations",
                scenario.name,
                world.operations()
            )));
        }
    }
    let (copied, seconds) =
        timed(|| (0..copies).all(|_| std::hint::black_box(world.fork()).is_some()));
    if copied {
        Ok(seconds / f64::from(copies.max(1)))
    } else {
        Err(HarnessError(format!(
            "seed {seed} of {} cannot be copied",
            scenario.name
        )))
    }
}

/// Returns a world with the instrumentation and checkers of a normal run.
fn checked_world(plan: Plan) -> World<(RunChecker, Option<(HistoryRecorder, EventLogRecorder)>)> {
    let checker = RunChecker::new(
        plan.cluster.replicas,
        subject().reader(),
        CheckScope::All,
        CheckFilter::default(),
    );
    world(plan, ProbeLevel::Full, (checker, None))
}

fn world<O: Observer>(plan: Plan, probe: ProbeLevel, observer: O) -> World<O> {
    let plan = Arc::new(plan);
    let setup = Setup {
        cluster: CLUSTER_ID,
        replicas: plan.cluster.replicas,
        knobs: plan.cluster.knobs.clone(),
        bug: None,
        probe,
    };
    World::start(
        plan.clone(),
        subject(),
        setup,
        Box::new(SeededSource::new(plan.seed)),
        observer,
    )
}

fn subject() -> &'static dyn Subject {
    catalog::find(default_subject()).expect("the catalog has the default subject")
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_scenario::library::Library;

    fn faulty_scenario() -> Scenario {
        Library::open(None, &synod_core::known_names::names())
            .expect("the built-in library opens")
            .get("safety/weather-5")
            .expect("the scenario loads")
    }

    #[test]
    fn idle_cluster_sends_only_heartbeats() {
        let mut world = checked_world(idle_plan(1));
        world.run_until(time::Instant(0) + Span::from_secs(2));
        let elected = (world.delivered(), world.accounted_bytes());
        world.run_until(time::Instant(0) + Span::from_secs(12));
        // Expect four heartbeats and four replies, 20 times per second.
        let beats = (world.delivered() - elected.0) / 10;
        assert!((120..=200).contains(&beats), "{beats} messages a second");
        assert!(
            world.accounted_bytes() < 2 * elected.1,
            "the memory of an idle cluster must not grow"
        );
        assert!(
            idle_speed(1, Span::from_secs(1), IdleChecking::ByAll) > 0.0
                && idle_speed(1, Span::from_secs(1), IdleChecking::ByNobody) > 0.0
        );
    }

    #[test]
    fn runs_and_copies_are_measured() {
        assert!(kernel_message_rate(1, 1_000) > 0.0);
        assert!(
            full_run_message_rate(&faulty_scenario(), 500_000..500_001).expect("the run passes")
                > 0.0
        );
        assert!(
            seconds_per_copy(&faulty_scenario(), 500_000, 100, 2).expect("the run can be copied")
                > 0.0
        );
    }
}
