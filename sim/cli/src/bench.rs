//! `synod bench`: measures the simulator's speed on the current scenario library.
//!
//! `cargo xtask bench` is the regression test: it compares builds on a frozen workload.

use std::num::NonZero;

use clap::Args;
use synod_adapter::time::Span;
use synod_core::known_names::names;
use synod_reports::measurement::{self, Measurement};
use synod_scenario::library::Library;
use synod_sweep::Invocation;
use synod_sweep::bench::default_suite;
use synod_sweep::bench::single_thread::{self, BenchmarkSizes};
use synod_sweep::seeds::{Seeds, SeedsArgument};
use synod_sweep::settings::Settings;

use crate::exit;
use crate::options::{Format, GlobalOptions, WorkerOptions, json_document};
use crate::terminal::{self, CommandError, print, warn};

/// The scenario for the five-replica measurements.
const SCENARIO: &str = "safety/weather-5";

/// The seeds of the default suite without `--seeds`.
const SEEDS: Seeds = Seeds {
    start: 500_000,
    end: 500_200,
};

/// Arguments of `bench`.
#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Examples:
  synod bench
  synod bench --times 9 --format json
  synod bench --times 1 --seeds 0..50

All checks are enabled. Figures are based on CPU time, except the speed-up from one worker to two, \
which is based on wall time and needs an idle machine.")]
pub struct BenchArgs {
    /// The number of measurements per figure
    #[arg(long, env = "SYNOD_TIMES", value_name = "N", default_value = "5")]
    times: NonZero<u64>,
    /// The seeds for one measurement of the default suite: A..B or random:N [default:
    /// 500000..500200]
    #[arg(long, env = "SYNOD_SEEDS", value_name = "SEEDS")]
    seeds: Option<SeedsArgument>,
    /// The output format
    #[arg(long, env = "SYNOD_FORMAT", value_enum, default_value_t)]
    format: Format,
}

/// Runs `synod bench` and returns the exit status.
pub(crate) fn run(
    invocation: &Invocation,
    arguments: &BenchArgs,
    global: &GlobalOptions,
) -> Result<u8, CommandError> {
    if !crate::exec::arguments(invocation).is_empty() {
        let message = "`bench` copies runs, so it cannot measure child processes: remove --exec or \
                       --server, or unset SYNOD_EXEC or SYNOD_SERVER. `sweep` reports the speed of any engine";
        return Err(CommandError::usage(message));
    }
    if cfg!(debug_assertions) {
        warn("this is a debug build, so the figures are not representative; use --release");
    }
    let found = figures(arguments, global)?;
    match arguments.format {
        Format::Human => print(&measurement::text(&found)),
        Format::Json => print(&json_document(&found, Format::Json)),
        Format::Jsonl => found
            .iter()
            .for_each(|figure| print(&json_document(figure, Format::Jsonl))),
    }
    Ok(exit::PASSED)
}

fn figures(
    arguments: &BenchArgs,
    global: &GlobalOptions,
) -> Result<Vec<Measurement>, CommandError> {
    let times = arguments.times.get();
    let seeds = arguments.seeds.map_or(SEEDS, |seeds| {
        seeds.resolve(u64::from(std::process::id()) << 32)
    });
    let seeds = seeds.start..seeds.end;
    let scenario = Library::standard(&names())
        .and_then(|library| library.get(SCENARIO))
        .map_err(CommandError::harness)?;
    let few = seeds.start..seeds.end.min(seeds.start + 50);
    let work = BenchmarkSizes {
        pings: 3_000_000,
        scenario,
        seeds: few,
        idle: Span::from_secs(2_000),
        operations: 1_000,
        copies: 200,
    };

    let bar = terminal::progress(global, Some(times * (2 * (seeds.end - seeds.start) + 1)));
    let mut found = single_thread::measure_all(times, &work, &mut |_| bar.inc(1))
        .map_err(CommandError::harness)?;
    let options = WorkerOptions {
        jobs: None,
        hang_after: std::time::Duration::from_secs(600),
        in_process: false,
    };
    let mut open = || options.open_executor(&Settings::default());
    found.extend(default_suite::measure(
        times,
        &seeds,
        &mut open,
        &mut || bar.inc(1),
    )?);
    bar.finish_and_clear();
    Ok(found)
}
