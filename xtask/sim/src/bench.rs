//! `bench`: the table of speed, against floors and aims.
//!
//! `work` is what is measured, frozen: seeds, sizes, fault rates. `goals` are the floors and aims.
//! How it is measured is the simulator's `sweep/bench/`, and here `commands` for the engine alone, and
//! `histories` for recorded histories, each in a child process of its own, so that the memory of one
//! does not hide another's.

use std::path::Path;
use std::process::Command;

use synod_reports::figure::Figure;
use synod_sweep::bench::{alone, mix};
use synod_sweep::build;
use synod_sweep::child::KEEPS_MEMORY;
use synod_sweep::pool::Place;
use synod_sweep::settings::Settings;
use synod_sweep::shelf;

use crate::{pgo, subjects};

mod engine;
mod goals;
pub mod histories;
mod output;
pub mod searches;
mod workload;

/// What `cargo xtask bench` takes.
#[derive(clap::Args)]
pub struct Arguments {
    /// Measure each figure so many times [default: 5, and 1 with --quick]
    #[arg(long)]
    times: Option<u64>,
    /// Less of everything, in about half a minute: the table's shape, and rough figures
    #[arg(long)]
    quick: bool,
    /// The adapters of other engines instead, each in its own package's release build: the first time takes minutes
    #[arg(long)]
    subjects: bool,
    /// What goes to standard output
    #[arg(long, value_enum, default_value_t)]
    format: output::Format,
    /// What a build that counts is to count: less of everything, with other seeds, and no table
    #[arg(long, hide = true)]
    rehearse: bool,
    /// Only figures whose names hold this
    #[arg(long, value_name = "TEXT", default_value = "")]
    only: String,
    /// The folder of recorded histories that have known verdicts; they are no part of the project
    #[arg(long, env = "SYNOD_HISTORIES", value_name = "DIR")]
    histories: Option<std::path::PathBuf>,
}

/// Measures and prints the table.
///
/// # Errors
/// When a measurement fails, or none is asked for. A missed floor is no error: it is said in the table.
pub fn run(root: &Path, arguments: &Arguments) -> Result<(), String> {
    if arguments.rehearse {
        return measured(arguments, 1, &workload::REHEARSAL).map(drop);
    }
    if !arguments.subjects && !pgo::built_this()? {
        return in_guided();
    }
    let times = arguments
        .times
        .unwrap_or(if arguments.quick { 1 } else { 5 })
        .max(1);
    let size = if arguments.quick {
        workload::QUICK
    } else {
        workload::WHOLE
    };
    let (figures, notes) = if arguments.subjects {
        (
            of_subjects(root, times, &size, &arguments.only)?,
            Vec::new(),
        )
    } else {
        measured(arguments, times, &size)?
    };
    if figures.is_empty() {
        let only = &arguments.only;
        return Err(format!(
            "no figure has `{only}` in its name: `--quick` without `--only` shows them all"
        ));
    }
    output::print(
        &figures,
        &notes,
        arguments.format,
        &format!(
            "commit {}, {times} times{}",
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

/// Builds what is handed out, and measures with it in a process that is set up as a sweep's workers are.
fn in_guided() -> Result<(), String> {
    let program = pgo::build()?.join("xtask");
    let status = Command::new(&program)
        .args(std::env::args_os().skip(1))
        .envs([KEEPS_MEMORY])
        .status()
        .map_err(|error| format!("{}: {error}", program.display()))?;
    if status.success() {
        Ok(())
    } else {
        Err(format!("the measurement: {status}"))
    }
}

/// How many seeds of the mix each adapter makes in a CPU minute, with one worker.
fn of_subjects(
    root: &Path,
    times: u64,
    size: &workload::Size,
    only: &str,
) -> Result<Vec<Figure>, String> {
    let seeds = format!("{}..{}", size.mix.start, size.mix.end);
    let figure = |(name, options): &(&str, &[&str])| {
        let options = [options, &["--jobs", "1"][..]].concat();
        let speed = |_| {
            let summary = subjects::swept(root, name, &seeds, &options)?;
            Ok(summary.seeds_per_cpu_minute().unwrap_or(0.0))
        };
        let speeds = (0..times).map(speed).collect::<Result<Vec<_>, String>>()?;
        Ok(Figure::new(name, "seeds per CPU minute", &speeds))
    };
    let wanted = workload::SUBJECTS
        .iter()
        .filter(|(name, _)| name.contains(only));
    wanted.map(figure).collect()
}

fn measured(
    arguments: &Arguments,
    times: u64,
    size: &workload::Size,
) -> Result<(Vec<Figure>, Vec<String>), String> {
    let wanted = |figure: &Figure| figure.name.contains(&arguments.only);
    let any = |names: &[&str]| names.iter().any(|name| name.contains(&arguments.only));
    let (mut figures, mut notes) = (Vec::new(), Vec::new());
    if any(&goals::ALONE) {
        figures.extend(alone::figures(
            times,
            &workload::alone(size)?,
            &mut |what| eprintln!("{what}"),
        )?);
    }
    if any(&goals::COMMANDS) {
        figures.extend(engine::figures(times, size.commands));
    }
    if any(&[goals::BOOT]) {
        figures.push(engine::boot(times, size.logged));
    }
    if any(&goals::MIX) {
        let selection = shelf::select(&Settings::default())?;
        eprintln!(
            "{} seeds of the mix of {} scenarios, with one worker and with two",
            size.mix.end - size.mix.start,
            selection.names.len()
        );
        let program = std::env::current_exe().map_err(|error| error.to_string())?;
        let mut open = || Ok(Place::Children(program.clone(), vec!["worker".to_owned()]));
        figures.extend(
            mix::measure(times, &size.mix, &mut open, &mut || ()).map_err(|broken| broken.0)?,
        );
        if let Some(seeds) = &size.rates {
            let kinds = mix::kinds(seeds, &mut open).map_err(|broken| broken.0)?;
            let (figure, below) = workload::rates(&kinds);
            figures.push(figure);
            notes.extend(below);
        }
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
