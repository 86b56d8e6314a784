//! `synod scenario try`: measures the effect of a scenario's faults, and which injected bugs it
//! catches.

use std::time::{Duration, Instant};

use clap::Args;
use synod_reports::FaultEntry;
use synod_reports::aliases::{CHECKS, COUNTERS, SCENARIOS};
use synod_reports::table::{self, count, grouped};
use synod_sweep::evaluation::{Evaluation, EvaluationOptions, evaluate};
use synod_sweep::injectable_bugs::{bugs, find_bug};
use synod_sweep::seeds::SeedsArgument;
use synod_sweep::settings::{Settings, Target};
use synod_sweep::source::Selection;
use synod_sweep::{Invocation, fault_reach, scenario_source};

use crate::options::{Format, GlobalOptions, WorkerOptions, json_document, length_multiplier};
use crate::run_selector::{ambiguous_scenario_message, flags_for};
use crate::scenario_warnings::load_and_warn;
use crate::terminal::{self, CommandError, fail, own_command, print, shell_quote, warn};
use crate::{exit, units};

/// The value of `--bugs` that selects every bug.
const ALL: &str = "all";

/// The number of plans sampled to find faults that cannot affect the engine.
const SAMPLED_PLANS: usize = 20;

/// The value of `--bugs` that selects no bug.
const NONE: &str = "none";

/// Arguments of `scenario try`.
#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Examples:
  synod scenario try safety/stale-read
  synod scenario try scenarios/safety/my-idea.toml --seeds 0..200 --bugs none
  synod scenario try safety/mixed-faults-3 --bugs accept-below-promise --bug-seeds 20
  synod scenario try storage/torn-tail --format json

Each seed first runs with no injected bug. It then runs again once per kind of fault, with that \
kind removed; if the counts of messages, operations, checks and milestones are identical, the \
fault did not change the run. Finally each bug is injected \
into the first few seeds, until a check catches it. A missed bug may still be caught with more \
seeds, which `synod hunt --scenario` measures.

Exit status: 1 if a run with no injected bug failed; 3 if such a run was inconclusive; 4 if a kind \
of fault changed no run, a step, a nemesis fault or an `until` never took effect, or a required milestone was \
never reached.")]
pub struct TryArgs {
    /// A scenario file, or a name such as safety/mixed-faults-3
    scenario: String,
    /// The seeds to run with no injected bug
    #[arg(
        long,
        env = "SYNOD_SEEDS",
        value_name = "A..B",
        default_value = "0..20",
        allow_hyphen_values = true
    )]
    seeds: SeedsArgument,
    /// The bugs to inject: `all`, `none`, or comma-separated names
    #[arg(
        long,
        env = "SYNOD_BUGS",
        value_name = "BUG",
        value_delimiter = ',',
        default_value = ALL
    )]
    bugs: Vec<String>,
    /// The maximum number of seeds to try per bug
    #[arg(
        long,
        env = "SYNOD_BUG_SEEDS",
        value_name = "N",
        default_value_t = 3,
        value_parser = units::count::<u64>(1..=1_000_000),
    )]
    bug_seeds: u64,
    /// Try no further bugs after this time
    #[arg(
        long,
        env = "SYNOD_TIME",
        value_name = "TIME",
        value_parser = units::duration,
        default_value = "2m"
    )]
    time: Duration,
    /// The engine to test [default: as in the scenario]
    #[arg(long, env = "SYNOD_SUBJECT", value_name = "ENGINE")]
    subject: Option<String>,
    /// Override a scenario key, such as cluster.replicas=5 (repeatable)
    #[arg(
        long = "set",
        value_name = "KEY=VALUE",
        env = "SYNOD_SET",
        value_delimiter = ';'
    )]
    sets: Vec<String>,
    /// The output format
    #[arg(long, env = "SYNOD_FORMAT", value_enum, default_value_t)]
    format: Format,
    #[command(flatten)]
    work: WorkerOptions,
}

/// Runs `synod scenario try` and returns the exit status.
pub(crate) fn run(
    invocation: &Invocation,
    arguments: &TryArgs,
    global: &GlobalOptions,
) -> Result<u8, CommandError> {
    let plan = plan(invocation, arguments)?;
    let mut source = scenario_source::open(&plan.settings)?;
    let halt = terminal::interrupt_flag();
    let all = evaluate(&plan, &mut *source, &arguments.work.batch_runner(&halt))?;
    match arguments.format {
        Format::Human => print(&text(&all, &plan, global.verbose > 0)),
        format @ (Format::Json | Format::Jsonl) => print(&json_document(&all, format)),
    }
    if !all.untried.is_empty() {
        warn(&format!(
            "the time limit left {} untried: raise --time",
            count(all.untried.len() as u64, "bug")
        ));
    }
    let is_interrupted = halt.load(std::sync::atomic::Ordering::Relaxed);
    Ok(status(&all, is_interrupted, arguments, &plan.settings))
}

fn plan(invocation: &Invocation, arguments: &TryArgs) -> Result<EvaluationOptions, CommandError> {
    let settings = Settings {
        scenarios: vec![arguments.scenario.clone()],
        set: arguments.sets.clone(),
        length: length_multiplier(&arguments.sets),
        subject: arguments.subject.clone(),
        ..Settings::default()
    };
    let selection = load_and_warn(&settings)?.selection();
    crate::server_trial::check(invocation, &settings)?;
    let scenario = single_scenario(&arguments.scenario, &selection)?;
    let subject = scenario_source::subject_of_scenario(&settings, &scenario)?;
    let milestones = selection
        .demands
        .get(&scenario)
        .map_or_else(Vec::new, |demand| demand.milestones.clone());
    let bugs = selected_bugs(&arguments.bugs, subject.name())?;
    let seeds = arguments.seeds.resolve(0);
    let mut source = scenario_source::open(&settings)?;
    let plans = (seeds.start..seeds.end).take(SAMPLED_PLANS).map(|seed| {
        let target = Target::Scenario(scenario.clone(), seed);
        Ok(source.load_plan(&target)?.plan)
    });
    let plans = plans.collect::<Result<Vec<_>, CommandError>>()?;
    Ok(EvaluationOptions {
        bugs,
        settings,
        scenario,
        seeds,
        bug_seeds: arguments.bug_seeds,
        milestones,
        out_of_reach: fault_reach::ineffective_fault_kinds(&plans, subject),
        until: Instant::now().checked_add(arguments.time),
    })
}

fn single_scenario(argument: &str, selection: &Selection) -> Result<String, CommandError> {
    match (selection.names.as_slice(), selection.once.as_slice()) {
        ([name], []) => Ok(name.clone()),
        ([], [_]) => Err(CommandError::usage(format!(
            "`{argument}` is a reproducer, which is a single run: use `{} replay {}`",
            own_command(),
            shell_quote(argument)
        ))),
        _ => Err(ambiguous_scenario_message(argument, &selection.all()).into()),
    }
}

/// Resolves the values of `--bugs` to bug names.
fn selected_bugs(words: &[String], subject: &str) -> Result<Vec<String>, CommandError> {
    let all = bugs(subject);
    match words {
        [word] if word == NONE => return Ok(Vec::new()),
        [word] if word == ALL => return Ok(all.into_iter().map(|card| card.name).collect()),
        _ => {}
    }
    for word in words {
        find_bug(subject, word)?;
    }
    Ok(words.to_vec())
}

fn status(all: &Evaluation, halted: bool, arguments: &TryArgs, settings: &Settings) -> u8 {
    let (ineffective, unreached) = (all.ineffective_faults(), all.unreached_milestones());
    if let Some(failed) = all.failed.first() {
        let message = format!(
            "{} of {} failed: inspect the first with `{} replay {} --seed {}{} -v`",
            all.failed.len(),
            count(all.runs, "run"),
            own_command(),
            shell_quote(&arguments.scenario),
            failed.seed,
            flags_for(settings)
        );
        fail(exit::FAILED, &message)
    } else if halted {
        exit::INTERRUPTED
    } else if all.faults.is_empty() && !all.out_of_reach.is_empty() {
        let message = format!(
            "none of the scenario's faults can affect this engine: {}",
            all.out_of_reach.join(", ")
        );
        fail(exit::VACUOUS, &message)
    } else if !ineffective.is_empty() {
        let message = format!(
            "these faults and steps changed no run: {}; make them last longer, or target a \
             replica, link or file that is in use",
            ineffective.join(", ")
        );
        fail(exit::VACUOUS, &message)
    } else if !unreached.is_empty() {
        let message = format!(
            "these required milestones were never reached: {}; try more seeds or more faults",
            unreached.join(", ")
        );
        fail(exit::VACUOUS, &message)
    } else if all.runs == 0 {
        fail(exit::VACUOUS, "nothing ran")
    } else if !all.undecided.is_empty() {
        let message = format!(
            "inconclusive: {} of {}",
            all.undecided.len(),
            count(all.runs, "run")
        );
        fail(exit::INCONCLUSIVE, &message)
    } else {
        exit::PASSED
    }
}

fn text(all: &Evaluation, plan: &EvaluationOptions, verbose: bool) -> String {
    let verdicts: Vec<String> = all
        .verdicts
        .iter()
        .map(|(verdict, runs)| format!("{} {verdict}", grouped(*runs)))
        .collect();
    let mut out = format!(
        "{} of {}, seeds {}: {}; {}\n",
        count(all.runs, "run"),
        SCENARIOS.shown(&all.scenario),
        plan.seeds,
        verdicts.join(", "),
        count(all.distinct, "distinct execution")
    );
    for failed in all.failed.iter().chain(&all.undecided).take(5) {
        out.push_str(&format!(
            "  seed {}: `{}` {}\n",
            failed.seed,
            CHECKS.shown(failed.check.as_deref().unwrap_or("inconclusive")),
            first_line(failed.message.as_deref())
        ));
    }
    if all.faults.is_empty() {
        out.push_str("no faults\n");
    } else {
        let rows: Vec<Vec<String>> = all
            .faults
            .iter()
            .map(|(kind, effect)| {
                let is_entry = FaultEntry::is_key(kind);
                let changed = if is_entry {
                    String::new()
                } else if effect.compared > 0 {
                    grouped(effect.changed)
                } else {
                    "not removable".to_owned()
                };
                vec![
                    COUNTERS.shown(kind).to_owned(),
                    grouped(effect.runs),
                    grouped(effect.took_effect),
                    grouped(effect.times),
                    changed,
                ]
            })
            .collect();
        let heading = [
            "fault",
            "runs with fault",
            "runs with an effect",
            "total effects",
            "runs it changed",
        ];
        out.push_str(&table::plain(&heading, &rows));
    }
    if !all.out_of_reach.is_empty() {
        let kinds = all.out_of_reach.join(", ");
        out.push_str(&format!("faults that cannot affect this engine: {kinds}\n"));
    }
    let milestones: Vec<String> = all
        .milestones
        .iter()
        .map(|(name, runs)| format!("{} {}", COUNTERS.shown(name), grouped(*runs)))
        .collect();
    out.push_str(&format!(
        "milestones (runs that reached each): {}\n",
        or_none(&milestones)
    ));
    out.push_str(&bugs_text(all, plan, verbose));
    out
}

fn bugs_text(all: &Evaluation, plan: &EvaluationOptions, verbose: bool) -> String {
    let tried = all.caught.len() + all.missed.len();
    if tried == 0 {
        return "no bug was tried\n".to_owned();
    }
    let caught: Vec<String> = all
        .caught
        .iter()
        .map(|caught| {
            let check = CHECKS.shown(caught.check.as_deref().unwrap_or("a check"));
            format!("{} ({check}, seed {})", caught.bug, caught.seed)
        })
        .collect();
    let mut out = format!(
        "caught {} of {}, with up to {} each: {}\n",
        grouped(caught.len() as u64),
        count(tried as u64, "injected bug"),
        count(plan.bug_seeds.min(all.runs), "seed"),
        or_none(&caught)
    );
    let untriggered = all.missed.iter().filter(|bug| bug.triggered == 0).count();
    if !all.missed.is_empty() {
        out.push_str(&format!(
            "missed {}, of which {} never changed the engine's behaviour{}\n",
            grouped(all.missed.len() as u64),
            grouped(untriggered as u64),
            if verbose { ":" } else { "; -v lists them" }
        ));
    }
    for missed in all.missed.iter().filter(|_| verbose) {
        out.push_str(&format!(
            "  {}: {}, code reached in {}, behaviour changed in {}\n",
            missed.bug,
            count(missed.runs, "run"),
            grouped(missed.reached),
            grouped(missed.triggered)
        ));
    }
    out
}

fn or_none(list: &[String]) -> String {
    if list.is_empty() {
        "none".to_owned()
    } else {
        list.join(", ")
    }
}

fn first_line(message: Option<&str>) -> &str {
    message
        .and_then(|message| message.lines().next())
        .unwrap_or_default()
}
