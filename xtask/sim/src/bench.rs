//! `bench`: measures speed, alone or as a ratio to a [`baseline`].
//!
//! [`workload`] fixes the seeds and sizes. The simulator's figures are measured by
//! `synod_sweep::bench`, those of the engine alone by [`engine`], and those of the linearizability
//! checker by [`histories`].

use std::path::{Path, PathBuf};
use std::process::Command;

use synod_reports::measurement::Measurement;
use synod_sweep::bench::{default_suite, single_thread};
use synod_sweep::pool::Executor;
use synod_sweep::settings::Settings;
use synod_sweep::worker_process::RETAIN_MEMORY_ENV;
use synod_sweep::{build, scenario_source};

use anyhow::{Context, Error, Result, bail, ensure};
use xtask::{cargo, pgo, subjects};

mod baseline;
mod engine;
mod figure_names;
pub mod histories;
mod output;
mod workload;

/// The arguments of `bench`.
#[derive(clap::Args)]
pub struct Arguments {
    /// The number of measurements of each figure [default: 5, or 1 with --quick]
    #[arg(long)]
    times: Option<u64>,
    /// Use a smaller workload, which takes about half a minute and gives rough figures
    #[arg(long)]
    quick: bool,
    /// Measure the third-party adapters instead, each in the release build of its own package
    #[arg(long)]
    subjects: bool,
    /// Compare the speed of a plain release build with that of this git revision instead [default
    /// revision: release 0.1.0]
    #[arg(long, value_name = "REVISION", num_args = 0..=1, default_missing_value = baseline::RELEASE, conflicts_with = "subjects")]
    baseline: Option<String>,
    /// Measure a plain release build, as `cargo install` makes it, instead of the profile-guided one
    #[arg(long)]
    no_pgo: bool,
    /// Measure the running program, instead of building one
    #[arg(long, hide = true)]
    in_place: bool,
    /// The output format
    #[arg(long, value_enum, default_value_t)]
    format: output::Format,
    /// Run the training workload for profile-guided optimisation, and print no table
    #[arg(long, hide = true)]
    train: bool,
    /// Measure only the figures whose name contains this text
    #[arg(long, value_name = "TEXT", default_value = "")]
    only: String,
    /// A folder of recorded histories with known verdicts, which are not part of this repository
    #[arg(long, env = "SYNOD_HISTORIES", value_name = "DIR")]
    histories: Option<PathBuf>,
}

/// Measures and prints the figures.
pub fn run(root: &Path, arguments: &Arguments) -> Result<()> {
    if arguments.train {
        return measure(arguments, 1, &workload::TRAINING).map(drop);
    }
    if !arguments.subjects && arguments.baseline.is_none() && !arguments.in_place {
        let program = if arguments.no_pgo {
            build_release()?
        } else {
            pgo::build("xtask-sim")?.join("xtask-sim")
        };
        return rerun_in(&program);
    }
    let times = arguments
        .times
        .unwrap_or(if arguments.quick { 1 } else { 5 })
        .max(1);
    let size = if arguments.quick {
        workload::QUICK
    } else {
        workload::FULL
    };
    let (figures, notes) = if let Some(revision) = &arguments.baseline {
        let mut figures = baseline::measure(root, revision, times, &size)?;
        figures.retain(|figure| figure.name.contains(&arguments.only));
        (figures, vec![format!("the baseline is {revision}")])
    } else if arguments.subjects {
        (
            measure_subjects(root, times, &size, &arguments.only)?,
            Vec::new(),
        )
    } else {
        measure(arguments, times, &size)?
    };
    if figures.is_empty() {
        let only = &arguments.only;
        bail!("no figure's name contains `{only}`; `--quick` without `--only` lists the figures");
    }
    output::print(
        &figures,
        &notes,
        arguments.format,
        &format!(
            "commit {}, {times} measurements per figure{}",
            build::info().commit,
            if arguments.quick {
                ", quick: rough figures"
            } else {
                ""
            }
        ),
    );
    Ok(())
}

/// Builds this program in the release profile, and returns its path.
fn build_release() -> Result<PathBuf> {
    eprintln!("making a release build");
    let build = ["build", "--quiet", "--release", "--package", "xtask-sim"];
    cargo::find_program(&cargo::build(cargo::command().args(build))?, "xtask-sim")
}

/// Runs this command again in `program`, with the environment of a sweep worker.
fn rerun_in(program: &Path) -> Result<()> {
    let status = Command::new(program)
        .args(std::env::args_os().skip(1))
        .arg("--in-place")
        .envs([RETAIN_MEMORY_ENV])
        .status()
        .with_context(|| program.display().to_string())?;
    ensure!(status.success(), "the measurement failed with {status}");
    Ok(())
}

/// Measures the seeds of the default suite per CPU minute for each adapter, with one worker.
fn measure_subjects(
    root: &Path,
    times: u64,
    size: &workload::Size,
    only: &str,
) -> Result<Vec<Measurement>> {
    let seeds = format!("{}..{}", size.suite.start, size.suite.end);
    let figure = |(name, options): &(&str, &[&str])| {
        let options = [options, &["--jobs", "1"][..]].concat();
        let speed = |_| {
            let summary = subjects::sweep(root, name, &seeds, &options)?;
            Ok(summary.seeds_per_cpu_minute().unwrap_or(0.0))
        };
        let speeds = (0..times).map(speed).collect::<Result<Vec<_>>>()?;
        Ok(Measurement::new(name, "seeds per CPU minute", &speeds))
    };
    let wanted = workload::SUBJECTS
        .iter()
        .filter(|(name, _)| name.contains(only));
    wanted.map(figure).collect()
}

fn measure(
    arguments: &Arguments,
    times: u64,
    size: &workload::Size,
) -> Result<(Vec<Measurement>, Vec<String>)> {
    let wanted = |figure: &Measurement| figure.name.contains(&arguments.only);
    let any = |names: &[&str]| names.iter().any(|name| name.contains(&arguments.only));
    let (mut figures, mut notes) = (Vec::new(), Vec::new());
    if any(&figure_names::SINGLE_THREAD) {
        figures.extend(
            single_thread::measure_all(times, &workload::single_thread(size)?, &mut |what| {
                eprintln!("{what}")
            })
            .map_err(Error::msg)?,
        );
    }
    if any(&figure_names::COMMANDS) {
        figures.extend(engine::figures(times, size.commands));
    }
    if any(&[figure_names::BOOT]) {
        figures.push(engine::boot(times, size.log_commands));
    }
    if any(&figure_names::SUITE) {
        let selection = scenario_source::select(&Settings::default()).map_err(Error::msg)?;
        eprintln!(
            "{} seeds of the default suite ({} scenarios), with one worker and with two",
            size.suite.end - size.suite.start,
            selection.names.len()
        );
        let program = std::env::current_exe()?;
        let mut open = || {
            Ok(Executor::Children(
                program.clone(),
                vec!["worker".to_owned()],
            ))
        };
        figures.extend(default_suite::measure(
            times,
            &size.suite,
            &mut open,
            &mut || (),
        )?);
    }
    for history in histories::all(arguments.histories.as_deref(), &mut notes) {
        if any(&history.figures()) {
            eprintln!("{}", history.name());
            figures.extend(history.measure(times)?);
        }
    }
    figures.retain(wanted);
    Ok((figures, notes))
}
