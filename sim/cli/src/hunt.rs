//! `synod hunt`: measures how quickly each injected bug is detected.

use std::io::IsTerminal as _;
use std::path::PathBuf;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use clap::Args;
use synod_adapter::catalog::default_subject;
use synod_check::checkers::filter::CheckFilter;
use synod_check::trace::log_capture::LOG_TARGET;
use synod_reports::aliases::run_name;
use synod_reports::hunt::{self, HuntCounters, HuntRow, HuntedBug};
use synod_reports::{ablation_tables, table};
use synod_scenario::choices::Strategy;
use synod_sweep::hunt::{HuntOptions, hunt};
use synod_sweep::injectable_bugs::{bugs, find_bug, unknown_bug_message};
use synod_sweep::known_failures;
use synod_sweep::seeds::Seeds;
use synod_sweep::settings::{CheckScope, Settings};

use crate::options::{Format, GlobalOptions, WorkerOptions, json_document};
use crate::scenario_warnings::load_and_warn;
use crate::terminal::{self, CommandError, fail, print, print_stderr, warn};
use crate::{exit, units};

/// Arguments of `hunt`.
#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Examples:
  synod hunt                                   measure every bug
  synod hunt accept-below-promise --runs 20000 --up-to 0
  synod hunt --cpu-limit 1m                    spend at most one CPU minute on each bug
  synod hunt --checks client --format json     use only the black-box checks
  synod hunt --only prefix --until-found       see which bugs one check detects alone
  synod hunt --until-found --runs 500          fastest: stop at each bug's first detection
  synod hunt --ablate --runs 500               find the checks and faults that each bug needs

Each bug runs on a fixed number of seeds, and the hunt continues after the first detection to \
measure the detection rate. Confidence intervals are exact (Clopper-Pearson, 95%).

A failing run is a detection only if the bug changed the engine's behaviour in it. Twenty \
detections are confirmed by re-running them: each must fail again with the bug, and pass without \
it. If any of them does not, all detections are re-run. A bug also shifts timing, which can expose \
unrelated failures, so sweep the engine first and list its failures in --known.

In JSON output, `reached` counts the runs that executed the bug's code, `triggered` those in which \
it changed behaviour, and `lost` those that hung, crashed or ran out of memory. --format jsonl \
prints each bug as soon as it is done.

Exit status: 1 if a bug was not detected, or if a run failed for a reason other than the bug.")]
pub struct HuntArgs {
    /// The bugs to measure [default: all]
    #[arg(value_name = "BUG")]
    bugs: Vec<String>,
    /// The number of seeds per bug
    #[arg(
        long,
        env = "SYNOD_RUNS",
        value_name = "N",
        default_value_t = 2_000,
        value_parser = units::count::<u64>(1..=1_000_000_000),
    )]
    runs: u64,
    /// While a bug is undetected, run further batches of seeds, up to this many seeds in total
    #[arg(
        long,
        env = "SYNOD_UP_TO",
        value_name = "N",
        default_value_t = 20_000,
        value_parser = units::count::<u64>(..),
    )]
    up_to: u64,
    /// Stop searching for a bug once its runs have used this much CPU time, summed over all
    /// workers. Confirming its detections and --ablate take extra time [default: no limit]
    #[arg(long, env = "SYNOD_CPU_LIMIT", value_name = "TIME", value_parser = units::duration)]
    cpu_limit: Option<Duration>,
    /// The seed range; overrides --runs
    #[arg(
        long,
        env = "SYNOD_SEEDS",
        value_name = "A..B",
        allow_hyphen_values = true
    )]
    seeds: Option<synod_sweep::seeds::SeedsArgument>,
    /// Run all checks, or only the black-box ones
    #[arg(
        long,
        env = "SYNOD_CHECKS",
        value_parser = crate::options::check_scope(),
        value_name = "SCOPE",
        default_value = "all"
    )]
    checks: CheckScope,
    /// Run only these checks (comma-separated); the engine's assertions are the check `assertion`
    #[arg(long, env = "SYNOD_ONLY", value_name = "CHECK", value_delimiter = ',')]
    only: Vec<String>,
    /// Stop at each bug's first detection; the detection rates are then unreliable
    #[arg(long, env = "SYNOD_UNTIL_FOUND", value_parser = clap::builder::FalseyValueParser::new())]
    until_found: bool,
    /// Add an ablation study: re-run ten detections of each bug with each check alone, and with
    /// each kind of fault removed
    #[arg(long, env = "SYNOD_ABLATE", value_parser = clap::builder::FalseyValueParser::new())]
    ablate: bool,
    /// How a run makes its random decisions [default: as in the scenario, or random]
    #[arg(long, env = "SYNOD_STRATEGY", value_enum, value_name = "NAME")]
    strategy: Option<Strategy>,
    /// Use this scenario or folder (repeatable) [default: the default suite]
    #[arg(
        long,
        env = "SYNOD_SCENARIO",
        value_name = "SCENARIO|DIR",
        value_delimiter = ';'
    )]
    scenario: Vec<String>,
    /// The engine to test [default: the engine that `sweep` tests]
    #[arg(long, env = "SYNOD_SUBJECT", value_name = "ENGINE")]
    subject: Option<String>,
    /// A file of failures that occur without an injected bug, as for `sweep`; they are ignored
    #[arg(long, env = "SYNOD_KNOWN", value_name = "FILE")]
    known: Option<PathBuf>,
    /// Print a Markdown table
    #[arg(long, env = "SYNOD_MARKDOWN", value_parser = clap::builder::FalseyValueParser::new())]
    markdown: bool,
    /// The output format
    #[arg(long, env = "SYNOD_FORMAT", value_enum, default_value_t)]
    format: Format,
    #[command(flatten)]
    work: WorkerOptions,
}

/// The first seed of a hunt. It is far from the default seeds of a sweep, so that scenarios are not
/// measured on the seeds that they were tuned on.
const FIRST_SEED: u64 = 1_000_000;

/// The time between two lines of progress on one bug, in piped output.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);

/// Runs `synod hunt` and returns the exit status.
pub fn run(arguments: &HuntArgs, global: &GlobalOptions) -> Result<u8, CommandError> {
    let subject = arguments.subject.as_deref().unwrap_or(default_subject());
    let cards = select(arguments, subject)?;
    let range = Seeds {
        start: FIRST_SEED,
        end: FIRST_SEED + arguments.runs,
    };
    let seeds = arguments
        .seeds
        .map_or(range, |seeds| seeds.resolve(FIRST_SEED << 16));
    let base = Settings {
        scenarios: arguments.scenario.clone(),
        subject: Some(subject.to_owned()),
        checks: Some(arguments.checks),
        only: CheckFilter::only(&arguments.only),
        strategy: arguments.strategy,
        ..Settings::default()
    };
    let selection = load_and_warn(&base)?.selection();
    let scenarios = if arguments.scenario.is_empty() {
        Vec::new()
    } else {
        selection.into_scenario_names()?
    };
    let known = arguments.known.as_deref().map(known_failures::read);
    let (known, expired) = known
        .transpose()
        .map_err(CommandError::usage)?
        .unwrap_or_default();
    for warning in expired {
        warn(&warning);
    }
    let halt = terminal::interrupt_flag();
    let mut trials = arguments.work.batch_runner(&halt);
    trials.known = &known;
    let (mut rows, mut unsound, mut broken) = (Vec::new(), Vec::new(), None);
    let mut notes = Vec::new();
    for (number, card) in (1..).zip(&cards) {
        let progress = |detections, runs| {
            format!(
                "[{number}/{}] {}: {} in {}",
                cards.len(),
                card.name,
                table::count(detections, "detection"),
                table::count(runs, "run")
            )
        };
        let mut printed_at = Instant::now();
        let plan = HuntOptions {
            settings: Settings {
                bug: Some(card.name.clone()),
                ..base.clone()
            },
            scenarios: scenarios.clone(),
            seeds,
            up_to: arguments.up_to,
            until_found: arguments.until_found,
            ablate: arguments.ablate,
            cpu_limit: arguments.cpu_limit,
        };
        let bar = terminal::progress(global, Some(seeds.end - seeds.start));
        let counted = hunt(&plan, &trials, &mut |count| {
            bar.set_position(count.runs);
            if printed_at.elapsed() >= PROGRESS_INTERVAL {
                printed_at = Instant::now();
                terminal::progress_line(
                    global,
                    &(progress(count.detections, count.runs) + " so far"),
                );
            }
            if count.runs == 1 || count.runs.is_multiple_of(50) {
                bar.set_message(format!("{}: {} detections", card.name, count.detections));
            }
        });
        bar.finish_and_clear();
        match counted {
            Ok(count) => {
                notes.extend(note(&card.name, &count).filter(|_| !halt.load(Ordering::Relaxed)));
                tracing::info!(target: LOG_TARGET, "{}: {} of {} runs", card.name, count.detections, count.runs);
                print_finished(arguments, global, &progress(count.detections, count.runs));
                if let Some((scenario, seed)) = &count.unsound_run {
                    unsound.push(format!("{} in {}", card.name, run_name(scenario, *seed)));
                }
                let row = HuntRow::new(card, count);
                if arguments.format == Format::Jsonl {
                    print(&json_document(&row, Format::Jsonl));
                }
                rows.push(row);
            }
            Err(reason) => {
                broken = Some(reason);
                break;
            }
        }
        if halt.load(Ordering::Relaxed) {
            break;
        }
    }
    match arguments.format {
        Format::Human if arguments.markdown => {
            print(&hunt::markdown(&rows));
            if arguments.ablate {
                print(&format!("\n{}", ablation_tables::markdown(&rows)));
            }
        }
        Format::Human => {
            print(&hunt::text(&rows));
            if arguments.ablate {
                print(&format!("\n{}", ablation_tables::text(&rows)));
            }
        }
        Format::Json => print(&json_document(&rows, Format::Json)),
        Format::Jsonl => {}
    }
    notes.iter().for_each(|note| print_stderr(note));
    if let Some(broken) = broken {
        return Err(broken.into());
    }
    let missed = rows.iter().filter(|row| row.detections == 0).count();
    Ok(if halt.load(Ordering::Relaxed) {
        exit::INTERRUPTED
    } else if !unsound.is_empty() {
        let message = format!(
            "some runs failed for a reason other than the injected bug (`unsound`), such as {}. If \
             the engine also fails without the bug, list that failure in --known. Otherwise make \
             `Process::bug` count every effect of the bug",
            unsound.join(", ")
        );
        fail(exit::FAILED, &message)
    } else if missed == 0 {
        exit::PASSED
    } else {
        print_stderr(&format!(
            "Missed {missed} of {}. To search further, raise --up-to or --cpu-limit, or name a \
             scenario with --scenario.",
            table::count(rows.len() as u64, "bug")
        ));
        exit::FAILED
    })
}

/// Prints the result of one bug ahead of the table, whose layout depends on all rows. JSON and
/// Markdown keep standard output to themselves.
fn print_finished(arguments: &HuntArgs, global: &GlobalOptions, line: &str) {
    if arguments.format != Format::Human || arguments.markdown || std::io::stdout().is_terminal() {
        terminal::progress_line(global, line);
    } else if !global.quiet && !global.no_progress {
        print(&format!("{line}\n"));
    }
}

/// Returns a note on why `bug` was missed or its search was cut short, if either happened.
fn note(bug: &str, count: &HuntCounters) -> Option<String> {
    let runs = table::count(count.runs, "run");
    match (count.detections, count.cpu_limit_reached) {
        (0, false) => Some(count.describe_miss(bug)),
        (0, true) => Some(format!(
            "{}; stopped by --cpu-limit",
            count.describe_miss(bug)
        )),
        (_, true) => Some(format!("{bug}: stopped by --cpu-limit after {runs}")),
        (_, false) => None,
    }
}

fn select(arguments: &HuntArgs, subject: &str) -> Result<Vec<HuntedBug>, CommandError> {
    let all = bugs(subject);
    if arguments.bugs.is_empty() {
        return if all.is_empty() {
            Err(CommandError::usage(unknown_bug_message(subject, "")))
        } else {
            Ok(all)
        };
    }
    let named = |name: &String| Ok(find_bug(subject, name)?);
    arguments.bugs.iter().map(named).collect()
}

#[cfg(test)]
mod tests {

    use super::*;

    #[test]
    fn reproducer_is_rejected_as_a_scenario() {
        let repro = concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/../tests/reproducers/accept-below-promise.toml"
        );
        let words = "synod -q hunt accept-below-promise --in-process --runs 1 --up-to 0 --scenario";
        assert_eq!(crate::status(words.split(' ').chain([repro])), exit::USAGE);
    }
}
