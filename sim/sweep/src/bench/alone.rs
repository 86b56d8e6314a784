//! Single-threaded benchmarks, measured in CPU time of this process.

use std::ops::Range;
use std::sync::Arc;
use std::time::Instant;

use synod_adapter::catalog;
use synod_adapter::catalog::default_subject;
use synod_adapter::process::{CLUSTER, ProbeLevel, Setup, Subject};
use synod_adapter::settings::Knobs;
use synod_adapter::time::{self, Span};
use synod_check::checkers::jury::Jury;
use synod_check::checkers::suite::Checks;
use synod_check::trace::observer::Observer;
use synod_check::trace::recorder::Recorder;
use synod_check::trace::tale::Teller;
use synod_check::verdict::court::Court;
use synod_core::run::{RunSpec, run};
use synod_core::world::pinging;
use synod_core::world::world::World;
use synod_reports::figure::Figure;
use synod_reports::record::Verdict;
use synod_scenario::choices::Seeded;
use synod_scenario::model::Scenario;
use synod_scenario::plan::draw::draw;
use synod_scenario::plan::{Clock, Cluster, Disk, Distribution, Network, Plan};

use crate::cost::cpu_of_this;

/// The size of each benchmark.
#[derive(Clone, Debug)]
pub struct Work {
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
pub fn figures(
    times: u64,
    work: &Work,
    progress: &mut dyn FnMut(&str),
) -> Result<Vec<Figure>, String> {
    let mut samples: [Vec<f64>; 5] = Default::default();
    for time in 0..times {
        progress(&format!("one thread, {} of {times}", time + 1));
        // Interleave the benchmarks, so that a slow period of the machine affects them all equally.
        samples[0].push(kernel(time, work.pings));
        samples[1].push(runs(&work.scenario, work.seeds.clone())?);
        samples[2].push(idle(time, work.idle, Watched::ByNobody));
        samples[3].push(idle(time, work.idle, Watched::ByAll));
        samples[4].push(
            1e6 * copying(
                &work.scenario,
                work.seeds.start + time,
                work.operations,
                work.copies,
            )?,
        );
    }
    let [kernel, five, bare, watched, copy] = samples;
    Ok(vec![
        Figure::new(
            "kernel alone, five hosts pinging",
            "delivered messages per CPU second",
            &kernel,
        ),
        Figure::new(
            "five replicas, faults, all checkers",
            "delivered messages per CPU second",
            &five,
        ),
        Figure::new(
            "idle, five replicas",
            "simulated seconds per CPU second",
            &bare,
        ),
        Figure::new(
            "idle, five replicas, all checkers",
            "simulated seconds per CPU second",
            &watched,
        ),
        Figure::new(
            &format!("copy of a run at {} operations", work.operations),
            "CPU microseconds",
            &copy,
        ),
    ])
}

/// Returns the result of `work` and the CPU seconds that it took, or wall seconds if the system
/// does not report CPU time.
pub fn seconds_of<T>(work: impl FnOnce() -> T) -> (T, f64) {
    let (wall, cpu) = (Instant::now(), cpu_of_this());
    let given = std::hint::black_box(work());
    let spent = cpu.zip(cpu_of_this()).map_or_else(
        || wall.elapsed(),
        |(before, after)| after.saturating_sub(before),
    );
    (given, spent.as_secs_f64().max(1e-9))
}

/// Returns the delivered messages per CPU second of the bare simulator, with five hosts that ping
/// each other until `messages` have been delivered.
#[must_use]
pub fn kernel(seed: u64, messages: u64) -> f64 {
    let (pinged, seconds) = seconds_of(|| pinging::ping(seed, messages));
    float(pinged.delivered) / seconds
}

/// Returns the delivered messages per CPU second of full runs, from plan generation to the final
/// checks.
///
/// # Errors
/// Fails if a run does not pass, because its speed would be meaningless.
pub fn runs(scenario: &Scenario, seeds: Range<u64>) -> Result<f64, String> {
    let (delivered, seconds) = seconds_of(|| {
        seeds
            .map(|seed| passed(scenario, seed))
            .sum::<Result<u64, String>>()
    });
    Ok(float(delivered?) / seconds)
}

fn passed(scenario: &Scenario, seed: u64) -> Result<u64, String> {
    let record = run(&RunSpec::new(draw(scenario, seed))).record;
    match record.verdict {
        Verdict::Pass => Ok(record.messages_delivered),
        verdict => Err(format!(
            "seed {seed} of {} ended as {}: {}",
            scenario.name,
            verdict.name(),
            record.message.unwrap_or_default()
        )),
    }
}

/// The checking that is enabled in the idle benchmark.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Watched {
    /// Engine assertions and all checkers, as in a normal run.
    ByAll,
    /// No instrumentation and no checkers, as in production.
    ByNobody,
}

/// Returns the simulated seconds per CPU second of five idle replicas with a 50 ms heartbeat.
#[must_use]
pub fn idle(seed: u64, span: Span, watched: Watched) -> f64 {
    let plan = idle_plan(seed);
    let end = time::Instant(0) + span;
    let ((), seconds) = match watched {
        Watched::ByAll => {
            let mut world = checked_world(plan);
            seconds_of(|| world.run_until(end))
        }
        Watched::ByNobody => {
            let mut world = world(plan, ProbeLevel::Nothing, ());
            seconds_of(|| world.run_until(end))
        }
    };
    float(span.0) / 1e9 / seconds
}

/// Returns a fault-free plan with the message latencies of the ping benchmark.
fn idle_plan(seed: u64) -> Plan {
    let pinging = pinging::plan(seed);
    let knobs = Knobs {
        heartbeat: Span::from_millis(50),
        ..Knobs::default()
    };
    let access = Distribution::Constant(Span::from_micros(50));
    let sync = Distribution::Constant(Span::from_millis(1));
    Plan {
        scenario: "idle".to_owned(),
        cluster: Cluster {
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
pub fn copying(
    scenario: &Scenario,
    seed: u64,
    operations: u32,
    copies: u32,
) -> Result<f64, String> {
    let mut plan = draw(scenario, seed);
    plan.workload.operations = plan.workload.operations.max(2 * operations);
    let mut world = checked_world(plan);
    while world.operations() < u64::from(operations) {
        if !world.advance() {
            return Err(format!(
                "seed {seed} of {} ends after only {} operations",
                scenario.name,
                world.operations()
            ));
        }
    }
    let (copied, seconds) =
        seconds_of(|| (0..copies).all(|_| std::hint::black_box(world.fork()).is_some()));
    if copied {
        Ok(seconds / f64::from(copies.max(1)))
    } else {
        Err(format!("seed {seed} of {} cannot be copied", scenario.name))
    }
}

/// Returns a world with the instrumentation and checkers of a normal run.
fn checked_world(plan: Plan) -> World<(Court, Option<(Recorder, Teller)>)> {
    let court = Court::new(
        plan.cluster.replicas,
        subject().reader(),
        Checks::All,
        Jury::default(),
    );
    world(plan, ProbeLevel::Full, (court, None))
}

fn world<O: Observer>(plan: Plan, probe: ProbeLevel, observer: O) -> World<O> {
    let plan = Arc::new(plan);
    let setup = Setup {
        cluster: CLUSTER,
        replicas: plan.cluster.replicas,
        knobs: plan.cluster.knobs.clone(),
        bug: None,
        probe,
    };
    World::new(
        plan.clone(),
        subject(),
        setup,
        Box::new(Seeded::new(plan.seed)),
        observer,
    )
}

fn subject() -> &'static dyn Subject {
    catalog::find(default_subject()).expect("the catalog has the default subject")
}

#[expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]
const fn float(count: u64) -> f64 {
    count as f64
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_scenario::library::Library;

    fn faulty_scenario() -> Scenario {
        Library::open(None, &synod_core::glossary::names())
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
            idle(1, Span::from_secs(1), Watched::ByAll) > 0.0
                && idle(1, Span::from_secs(1), Watched::ByNobody) > 0.0
        );
    }

    #[test]
    fn runs_and_copies_are_measured() {
        assert!(kernel(1, 1_000) > 0.0);
        assert!(runs(&faulty_scenario(), 500_000..500_001).expect("the run passes") > 0.0);
        assert!(copying(&faulty_scenario(), 500_000, 100, 2).expect("the run can be copied") > 0.0);
    }
}
