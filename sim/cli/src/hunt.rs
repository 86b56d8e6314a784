//! `synod hunt`: how soon each planted bug is found.

use std::path::PathBuf;
use std::sync::atomic::Ordering;
use std::time::Duration;

use clap::Args;
use serde::Serialize;
use synod_adapter::catalog::default_subject;
use synod_check::checkers::jury::Jury;
use synod_check::trace::logged::LOG_TARGET;
use synod_reports::hunt::{self, BugCard, HuntRow};
use synod_reports::{certificate, table};
use synod_scenario::choices::Strategy;
use synod_sweep::bug_card::{bugs, unknown};
use synod_sweep::hunt::{Hunted, Plan, hunt_within};
use synod_sweep::known;
use synod_sweep::pool::Place;
use synod_sweep::seeds::Seeds;
use synod_sweep::settings::{Judges, Settings};
use synod_sweep::shelf;

use crate::options::{Format, Global, WorkOptions, document};
use crate::scenario_warnings::warn_about_scenarios;
use crate::terminal::{self, fail, print, say, warn};
use crate::{exit, units};

/// Arguments of `hunt`.
#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Examples:
  synod hunt                                        every bug
  synod hunt accept-below-promise --runs 20000 --up-to 0
  synod hunt --cpu-limit 1m                         at most a CPU minute of search for each bug
  synod hunt --checks client --format json          by what clients see, contracts and facts off
  synod hunt --only ghost --until-found             what one checker finds alone
  synod hunt --until-found --runs 500               the quickest: stop each bug when it is found
  synod hunt --ablate --runs 500                    what the bugs need: checks, faults, scenarios

Each bug is planted in a fixed number of fresh seeds, and the hunt does not stop at the first \
detection. A failure counts when the bug had changed something in it. Twenty of those are made \
again, and all of them if one of the twenty does not count: they must fail so again, and pass \
without the bug. A bug shifts the timing, so what the engine fails by in other seeds would count \
too: sweep it first, and name that in `--known`. Intervals are exact \
(Clopper-Pearson, 95 %). `reached` and `triggered` count runs. Runs that hang, crash or pass their \
memory are counted apart, as `lost`. `--format jsonl` prints a line for each bug as soon as it is \
done. Exit 1 when a bug was not detected, or a failure was not the bug's.")]
pub struct HuntArgs {
    /// The bugs [default: all]
    #[arg(value_name = "BUG")]
    bugs: Vec<String>,
    /// Seeds for each bug
    #[arg(
        long,
        env = "SYNOD_RUNS",
        value_name = "N",
        default_value_t = 2_000,
        value_parser = units::count::<u64>(1..=1_000_000_000),
    )]
    runs: u64,
    /// A bug that was not found gets further batches of as many seeds, up to this many in all
    #[arg(long, env = "SYNOD_UP_TO", value_name = "N", default_value_t = 20_000, value_parser = units::count::<u64>(..))]
    up_to: u64,
    /// Stop searching for a bug once its runs have used this much CPU time, summed over all workers.
    /// Confirming its detections and --ablate take extra time [default: no limit]
    #[arg(long, env = "SYNOD_CPU_LIMIT", value_name = "TIME", value_parser = units::duration)]
    cpu_limit: Option<Duration>,
    /// The seeds; overrides --runs
    #[arg(
        long,
        env = "SYNOD_SEEDS",
        value_name = "A..B",
        allow_hyphen_values = true
    )]
    seeds: Option<synod_sweep::seeds::SeedsArgument>,
    /// Who judges
    #[arg(long, env = "SYNOD_CHECKS", value_enum, default_value_t)]
    checks: Judges,
    /// Only this check judges, or these; contracts are off unless `contract` is one of them
    #[arg(
        long,
        env = "SYNOD_ONLY",
        value_name = "CHECKER",
        value_delimiter = ','
    )]
    only: Vec<String>,
    /// Stop each bug at its first detection; the rates then say little
    #[arg(long, env = "SYNOD_UNTIL_FOUND", value_parser = clap::builder::FalseyValueParser::new())]
    until_found: bool,
    /// Ask as well which checks and which faults the bugs need: of each bug, ten detections are made
    /// again with one check alone, and with one kind of fault left out
    #[arg(long, env = "SYNOD_ABLATE", value_parser = clap::builder::FalseyValueParser::new())]
    ablate: bool,
    /// How choices are made [default: as the scenario says, or at random]
    #[arg(long, env = "SYNOD_STRATEGY", value_enum, value_name = "NAME")]
    strategy: Option<Strategy>,
    /// Hunt in this scenario, given once or more [default: the mix]
    #[arg(
        long,
        env = "SYNOD_SCENARIO",
        value_name = "SCENARIO|DIR",
        value_delimiter = ';'
    )]
    scenario: Vec<String>,
    /// The engine
    #[arg(long, env = "SYNOD_SUBJECT", value_name = "NAME", default_value_t = default_subject().to_owned())]
    subject: String,
    /// What the engine fails by without any bug, as for `sweep`: such a failure counts for nothing
    #[arg(long, env = "SYNOD_KNOWN", value_name = "FILE")]
    known: Option<PathBuf>,
    /// Print a Markdown table
    #[arg(long, env = "SYNOD_MARKDOWN", value_parser = clap::builder::FalseyValueParser::new())]
    markdown: bool,
    /// The form of what goes to standard output
    #[arg(long, env = "SYNOD_FORMAT", value_enum, default_value_t)]
    format: Format,
    #[command(flatten)]
    work: WorkOptions,
}

/// The first seed of a hunt: far from those that sweeps begin with, so that what was tuned on these
/// is measured on others.
const FIRST_SEED: u64 = 1_000_000;

/// A row of the JSON output.
#[derive(Serialize)]
struct JsonRow {
    #[serde(flatten)]
    row: HuntRow,
    /// The CPU time of the search.
    cpu_seconds: f64,
    /// Whether `--cpu-limit` ended the search early.
    cpu_limit_reached: bool,
}

/// Runs the command.
#[must_use]
pub fn run(arguments: &HuntArgs, global: &Global) -> u8 {
    let cards = match select(arguments) {
        Ok(cards) => cards,
        Err(message) => return fail(exit::USAGE, &message),
    };
    let range = Seeds {
        start: FIRST_SEED,
        end: FIRST_SEED + arguments.runs,
    };
    let seeds = arguments
        .seeds
        .map_or(range, |seeds| seeds.resolve(FIRST_SEED << 16));
    let base = Settings {
        scenarios: arguments.scenario.clone(),
        subject: Some(arguments.subject.clone()),
        judges: Some(arguments.checks),
        only: Jury::only(&arguments.only),
        strategy: arguments.strategy,
        ..Settings::default()
    };
    warn_about_scenarios(&base);
    let scenarios = shelf::select(&base).and_then(|selection| {
        if arguments.scenario.is_empty() {
            Ok(Vec::new())
        } else {
            selection.of_any_seed()
        }
    });
    let scenarios = match scenarios {
        Ok(scenarios) => scenarios,
        Err(message) => return fail(exit::USAGE, &message),
    };
    let (known, past) = match arguments.known.as_deref().map(known::read).transpose() {
        Ok(read) => read.unwrap_or_default(),
        Err(message) => return fail(exit::USAGE, &message),
    };
    for sentence in past {
        warn(&sentence);
    }
    let halt = terminal::interrupts();
    let (mut rows, mut unsound, mut broken) = (Vec::new(), Vec::new(), None);
    let (mut json_rows, mut notes) = (Vec::new(), Vec::new());
    for card in &cards {
        let plan = Plan {
            settings: Settings {
                bug: Some(card.name.clone()),
                ..base.clone()
            },
            scenarios: scenarios.clone(),
            known: known.clone(),
            seeds,
            up_to: arguments.up_to,
            until_found: arguments.until_found,
            ablate: arguments.ablate,
            jobs: arguments.work.jobs(),
            hang_after: arguments.work.hang_after,
        };
        let bar = terminal::progress(global, Some(seeds.end - seeds.start));
        let mut open = |settings: &Settings| -> Result<Place<'static>, String> {
            // In this process the source lives as long as the command.
            let source = shelf::open(settings)?;
            arguments.work.place(Box::leak(source))
        };
        let counted = hunt_within(&plan, arguments.cpu_limit, &halt, &mut open, &mut |count| {
            bar.set_position(count.runs);
            if count.runs == 1 || count.runs.is_multiple_of(50) {
                bar.set_message(format!("{}: found {} times", card.name, count.detections));
            }
        });
        bar.finish_and_clear();
        match counted {
            Ok(hunted) => {
                notes.extend(note(&card.name, &hunted).filter(|_| !halt.load(Ordering::Relaxed)));
                let Hunted {
                    count,
                    cpu_limit_reached,
                } = hunted;
                tracing::info!(target: LOG_TARGET, "{}: {} of {} runs", card.name, count.detections, count.runs);
                if let Some((scenario, seed)) = &count.unsound_run {
                    unsound.push(format!("{} in {scenario} seed {seed}", card.name));
                }
                let json = JsonRow {
                    cpu_seconds: count.cpu_seconds,
                    cpu_limit_reached,
                    row: HuntRow::new(card, count),
                };
                if arguments.format == Format::Jsonl {
                    print(&document(&json, Format::Jsonl));
                }
                rows.push(json.row.clone());
                json_rows.push(json);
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
                print(&format!("\n{}", certificate::markdown(&rows)));
            }
        }
        Format::Human => {
            print(&hunt::text(&rows));
            if arguments.ablate {
                print(&format!("\n{}", certificate::text(&rows)));
            }
        }
        Format::Json => print(&document(&json_rows, Format::Json)),
        Format::Jsonl => {}
    }
    notes.iter().for_each(|note| say(note));
    if let Some(broken) = broken {
        return fail(exit::HARNESS, &broken.0);
    }
    let missed = rows.iter().filter(|row| row.detections == 0).count();
    if halt.load(Ordering::Relaxed) {
        exit::INTERRUPTED
    } else if !unsound.is_empty() {
        let message = format!(
            "runs failed that the bug had no part in (`unsound`), such as {}. What the engine fails by \
             without a bug belongs in --known; what a bug does, `Process::bug` has to count",
            unsound.join(", ")
        );
        fail(exit::FAILED, &message)
    } else if missed == 0 {
        exit::PASSED
    } else {
        say(&format!(
            "Missed {missed} of {}. To search further, raise --up-to or --cpu-limit, or name a \
             scenario with --scenario.",
            table::count(rows.len() as u64, "bug")
        ));
        exit::FAILED
    }
}

/// What the table does not say about a bug: why it was missed, or that its search was cut short.
fn note(bug: &str, hunted: &Hunted) -> Option<String> {
    let Hunted {
        count,
        cpu_limit_reached,
    } = hunted;
    let runs = table::count(count.runs, "run");
    match (count.detections, cpu_limit_reached) {
        (0, false) => Some(count.describe_miss(bug)),
        (0, true) => Some(format!(
            "{}; stopped by --cpu-limit",
            count.describe_miss(bug)
        )),
        (_, true) => Some(format!("{bug}: stopped by --cpu-limit after {runs}")),
        (_, false) => None,
    }
}

fn select(arguments: &HuntArgs) -> Result<Vec<BugCard>, String> {
    let all = bugs(&arguments.subject);
    if arguments.bugs.is_empty() {
        return if all.is_empty() {
            Err(unknown(&arguments.subject, ""))
        } else {
            Ok(all)
        };
    }
    let named = |name: &String| {
        all.iter()
            .find(|card| card.name == *name)
            .cloned()
            .ok_or_else(|| unknown(&arguments.subject, name))
    };
    arguments.bugs.iter().map(named).collect()
}

#[cfg(test)]
mod tests {
    use clap::Parser as _;

    use super::*;
    use crate::{Cli, Command};

    #[test]
    fn a_reproducer_is_no_place_to_hunt_in() {
        let repro = concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/../tests/reproducers/accept-below-promise.toml"
        );
        let words = "synod -q hunt accept-below-promise --in-process --runs 1 --up-to 0 --scenario";
        let cli = Cli::try_parse_from(words.split(' ').chain([repro])).expect("they are right");
        let Command::Hunt(arguments) = cli.command else {
            panic!("{:?}", cli.command)
        };
        assert_eq!(run(&arguments, &cli.global), exit::USAGE);
    }
}
