//! Benchmarks of the engine alone: three replicas in one thread, without the simulator.

use synod_bench::{Counts, Workload, bytes, typed};
use synod_reports::measurement::Measurement;
use synod_sweep::bench::single_thread::timed;

use super::figure_names::{BOOT, COMMANDS};

/// Measures commands per CPU second for each workload. Repeats the sequence `times` times.
pub fn figures(times: u64, commands: u64) -> Vec<Measurement> {
    let (many, one) = (
        Workload::saturating(commands),
        Workload::sequential(commands / 10),
    );
    let runs = [
        (typed::run as fn(&Workload) -> Counts, many),
        (typed::run, one),
        (bytes::run, many),
        (bytes::run, one),
    ];
    let mut samples: [Vec<f64>; 4] = Default::default();
    for time in 0..times {
        eprintln!("the engine alone, {} of {times}", time + 1);
        for ((run, workload), samples) in runs.iter().zip(&mut samples) {
            let (counts, seconds) = timed(|| run(workload));
            samples.push(counts.commands as f64 / seconds);
        }
    }
    COMMANDS
        .iter()
        .zip(&samples)
        .map(|(name, samples)| Measurement::new(name, "commands per CPU second", samples))
        .collect()
}

/// Measures the CPU seconds of recovery per gigabyte, for a log of `commands` commands.
pub fn boot(times: u64, commands: u64) -> Measurement {
    eprintln!("recovery from a log of {commands} commands");
    let mut log = bytes::Log::of(commands);
    let gigabytes = log.bytes() as f64 / 1e9;
    let samples = (0..times).map(|_| timed(|| log.boot()).1 / gigabytes);
    Measurement::new(BOOT, "CPU seconds per GB", &samples.collect::<Vec<_>>())
}
