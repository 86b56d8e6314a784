//! Benchmarks of the default suite, run by worker processes as in a sweep.

use std::ops::{ControlFlow, Range};
use std::sync::atomic::AtomicBool;
use std::time::{Duration, Instant};

use synod_core::world::counters::{Effect, Milestone};
use synod_reports::measurement::Measurement;
use synod_reports::record::RunRecord;

use crate::pool::{Executor, HarnessError, WorkerPool};
use crate::resource_usage::cpu_time_with_children;
use crate::settings::{Job, Settings, Target};

/// A run counts towards the seed rate only if it has at least this many client operations and a
/// fault that took effect.
const MIN_OPERATIONS: u64 = 300;

/// The timings and results of one pass over the seeds.
#[derive(Default)]
struct Sample {
    wall: Duration,
    cpu_seconds: f64,
    records: Vec<RunRecord>,
}

/// Runs `seeds` `times` times with one worker and with two. `place` provides the workers, and
/// `progress` is called after every run.
///
/// # Errors
/// Fails if the harness itself fails.
pub fn measure<'a>(
    times: u64,
    seeds: &Range<u64>,
    place: &mut dyn FnMut() -> Result<Executor<'a>, HarnessError>,
    progress: &mut dyn FnMut(),
) -> Result<Vec<Measurement>, HarnessError> {
    let mut alone = Vec::new();
    let mut speedups = Vec::new();
    for time in 0..times {
        // Alternate the order, so that a machine that slows down favours neither.
        let (one, two) = if time % 2 == 0 {
            let one = sample(1, seeds, place, progress)?;
            (one, sample(2, seeds, place, progress)?)
        } else {
            let two = sample(2, seeds, place, progress)?;
            (sample(1, seeds, place, progress)?, two)
        };
        speedups.push(one.wall.as_secs_f64() / two.wall.as_secs_f64().max(1e-9));
        alone.push(one);
    }
    let each = |name: &str, unit: &str, value: &dyn Fn(&Sample) -> f64| {
        Measurement::new(name, unit, &alone.iter().map(value).collect::<Vec<_>>())
    };
    let median = |name: &str, unit: &str, value: fn(&RunRecord) -> u64| {
        each(name, unit, &|sample| {
            let values = sample.records.iter().map(|record| value(record) as f64);
            Measurement::new("", "", &Vec::from_iter(values)).median
        })
    };
    let share = |name: &str, holds: fn(&RunRecord) -> bool| {
        each(name, "% of the runs", &|sample| sample.share(holds))
    };
    let sum = |sample: &Sample, value: fn(&RunRecord) -> u64| {
        sample.records.iter().map(value).sum::<u64>() as f64
    };
    Ok(vec![
        each("seeds of the mix", "seeds per CPU minute", &|sample| {
            60.0 * sum(sample, |record| u64::from(counts_as_seed(record))) / sample.cpu_seconds
        }),
        share("runs with 300 operations and a fault", counts_as_seed),
        median(
            "operations of a run",
            "client operations, median",
            |record| record.client_operations,
        ),
        median(
            "messages of a run",
            "delivered messages, median",
            |record| record.messages_delivered,
        ),
        median("faults of a run", "effects, median", effects),
        median("leader changes of a run", "changes, median", leader_changes),
        share("runs with a leader change", |record| {
            leader_changes(record) > 0
        }),
        each(
            "messages of the mix",
            "delivered messages per CPU second",
            &|sample| sum(sample, |record| record.messages_delivered) / sample.cpu_seconds,
        ),
        each(
            "simulated time of the mix",
            "simulated seconds per CPU second",
            &|sample| {
                sample
                    .records
                    .iter()
                    .map(|record| record.virtual_seconds)
                    .sum::<f64>()
                    / sample.cpu_seconds
            },
        ),
        median("accounted memory of a run", "bytes, median", |record| {
            record.accounted_bytes
        }),
        Measurement::new("two workers against one", "times as fast", &speedups),
    ])
}

impl Sample {
    fn share(&self, holds: impl Fn(&RunRecord) -> bool) -> f64 {
        100.0 * self.records.iter().filter(|record| holds(record)).count() as f64
            / self.records.len().max(1) as f64
    }
}

fn counts_as_seed(record: &RunRecord) -> bool {
    record.client_operations >= MIN_OPERATIONS && effects(record) > 0
}

/// Returns the number of fault effects. Reordering is excluded, because it needs no fault.
fn effects(record: &RunRecord) -> u64 {
    record
        .faults
        .iter()
        .filter(|(kind, _)| kind.as_str() != Effect::Reorder.name())
        .map(|(_, times)| times)
        .sum()
}

fn leader_changes(record: &RunRecord) -> u64 {
    record
        .milestones
        .get(Milestone::LeaderChanged.name())
        .copied()
        .unwrap_or(0)
}

fn sample<'a>(
    jobs: usize,
    seeds: &Range<u64>,
    place: &mut dyn FnMut() -> Result<Executor<'a>, HarnessError>,
    progress: &mut dyn FnMut(),
) -> Result<Sample, HarnessError> {
    let (settings, halt) = (Settings::default(), AtomicBool::new(false));
    let pool = WorkerPool {
        settings: &settings,
        jobs,
        hang_after: Duration::from_secs(600),
        until: None,
        halt: &halt,
    };
    let mut numbered = (0..).zip(seeds.clone());
    let mut next = || {
        numbered
            .next()
            .map(|(number, seed)| Job::line(number, Target::Mix(seed)))
    };
    let mut sample = Sample::default();
    let mut jobs_ns = 0;
    let mut place = place()?;
    let (began, cpu) = (Instant::now(), cpu_time_with_children());
    pool.work(&mut place, &mut next, &mut |report| {
        jobs_ns += report.cpu_ns;
        sample.records.push(report.line.record);
        progress();
        ControlFlow::Continue(())
    })?;
    sample.wall = began.elapsed();
    // Prefer the total that includes the coordinator and worker startup to the sum over jobs.
    let spent = cpu
        .zip(cpu_time_with_children())
        .map_or(Duration::from_nanos(jobs_ns), |(before, after)| {
            after.saturating_sub(before)
        });
    sample.cpu_seconds = spent.as_secs_f64().max(1e-9);
    Ok(sample)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_support::{Behaviour, executor};

    #[test]
    fn every_figure_has_one_sample_per_round() {
        let mut runs = 0;
        let mut open = || Ok(executor(Behaviour::Pass));
        let figures = measure(3, &(500_000..500_010), &mut open, &mut || runs += 1)
            .expect("the harness does not fail");
        assert!(
            figures.iter().all(|figure| figure.runs == 3
                && figure.min <= figure.median
                && figure.median <= figure.max),
            "{figures:?}"
        );
        assert_eq!(runs, 60);
        let messages = figures
            .iter()
            .find(|figure| figure.name == "messages of a run")
            .expect("the figure exists");
        assert_eq!(messages.median, 500_004.5);
    }

    #[test]
    fn run_counts_only_with_enough_operations_and_a_fault() {
        let record = |operations, faults: &[(&str, u64)]| RunRecord {
            client_operations: operations,
            faults: faults
                .iter()
                .map(|(kind, times)| ((*kind).to_owned(), *times))
                .collect(),
            ..RunRecord::blank("a", 1, synod_reports::record::Verdict::Pass)
        };
        assert!(counts_as_seed(&record(300, &[("kill", 1), ("reorder", 5)])));
        assert!(!counts_as_seed(&record(299, &[("kill", 1)])));
        assert!(
            !counts_as_seed(&record(300, &[("reorder", 5)])),
            "reordering is not a fault"
        );
    }
}
