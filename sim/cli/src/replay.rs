//! `synod replay`: repeats one run with its event log recorded.

use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use clap::Args;
use serde::Serialize;
use synod_check::checkers::filter::CheckFilter;
use synod_check::trace::event_log::{Line, LogDepth, text_line, text_of};
use synod_check::trace::packed_log::EventLog;
use synod_core::run::RunSpec;
use synod_core::run::final_verdict::Cause;
use synod_reports::FaultEntry;
use synod_reports::aliases::{CHECKS, COUNTERS, run_name};
use synod_reports::reach::is_reach_key;
use synod_reports::record::{NO_DIGEST, RunRecord, Verdict};
use synod_reports::table::{duration, grouped};
use synod_scenario::plan::run_length;
use synod_sweep::host_files::{self, HostFileRecorder, MANIFEST_FILE};
use synod_sweep::job::{JobReport, runner_error};
use synod_sweep::outputs::{OutputFolder, OutputGuard};
use synod_sweep::pool::{HarnessError, WorkerPool};
use synod_sweep::result_folder::{
    EVENT_LOG_FILES, HISTORY_FILE, HTML_REPORT_FILE, REPRO_FILE, RUN_INFO_FILE, SHRUNK_FILE,
};
use synod_sweep::settings::{Artifacts, Job};
use synod_sweep::source::ReproMetadata;
use synod_sweep::{Invocation, build, report_html};

use crate::event_filter::EventFilter;
use crate::failure_summary::{failure_summary, scenario_of};
use crate::gdb::GdbOptions;
use crate::host_comparison::{HostComparison, check_bundle_option};
use crate::inspect::{self, InspectOptions};
use crate::options::{Format, GlobalOptions, RunOptions, WorkerOptions, json_document};
use crate::run_selector::RunSelector;
use crate::terminal::{self, CommandError, fail, own_command, print, print_stderr, warn};
use crate::{exit, export, interrupt};

/// Arguments of `replay`.
#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Examples:
  synod replay target/synod/latest/failures/agreement-1a2b3c4d/repro.toml
  synod replay safety/stale-read --seed 7 -v          print the event log
  synod replay safety/stale-read --seed 7 -vv         include every message and fsync
  synod replay safety/stale-read --seed 7 --slot 3 --node r2
  synod replay safety/stale-read --seed 7 --kind accepted --from 1s --until 1200ms
  synod replay safety/stale-read --seed 7 --break 'becomes leader'       stop there and show states
  synod replay safety/stale-read --seed 7 --state 1200ms --from 1s       show state changes
  synod replay safety/stale-read --seed 7 --diff 8 --kind leads          show where two runs diverge
  synod replay safety/stale-read --seed 7 --checks client
  synod replay safety/stale-read --seed 7 --bug accept-below-promise --out /tmp/run

A failing run is followed by its failure summary. A reproducer that this build wrote must replay to \
its recorded digest; otherwise the exit status is 5. For a reproducer from another build, only the \
verdict counts. With --server, the replay names the files that differ from those of the reproducer's run, \
and exits 3 if it passes although the server is unchanged.")]
pub struct ReplayArgs {
    #[command(flatten)]
    which: RunSelector,
    /// Write report.html, history.jsonl, events.txt and repro.toml into this folder
    #[arg(long, short, env = "SYNOD_OUT", value_name = "DIR")]
    out: Option<PathBuf>,
    /// With --server and --out, also save the run's programs and libraries, for --from-bundle on another machine
    #[arg(long, env = "SYNOD_BUNDLE", requires = "out", value_parser = clap::builder::BoolishValueParser::new())]
    bundle: bool,
    /// Write each replica's log and files into this new folder, as they are at --break, at --state or
    /// at the end of the run
    #[arg(long, env = "SYNOD_EXPORT", value_name = "DIR")]
    export: Option<PathBuf>,
    /// Copy the run at this many random events, and check that each copy ends with the run's digest
    #[arg(long, env = "SYNOD_VERIFY_COPIES", value_name = "N", value_parser = crate::units::count::<u64>(1..100_000))]
    verify_copies: Option<u64>,
    /// The format of standard output
    #[arg(long, env = "SYNOD_FORMAT", value_enum, default_value_t)]
    format: Format,
    #[command(flatten)]
    narrow: EventFilter,
    #[command(flatten)]
    look: InspectOptions,
    #[command(flatten)]
    debugger: GdbOptions,
    #[command(flatten)]
    pub(super) run: RunOptions,
    #[command(flatten)]
    work: WorkerOptions,
}

/// The result of comparing a run's digest with the one that its reproducer records.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
enum DigestComparison {
    /// The digest and the failed check are the same.
    Same,
    /// The digest or the failed check differs, which shows nondeterminism.
    Other,
    /// The reproducer is from another build, or an edit or an option changed the run.
    Incomparable,
}

#[derive(Serialize)]
struct JsonOutput<'a> {
    #[serde(flatten)]
    record: &'a RunRecord,
    reproducer: Option<&'a ReproMetadata>,
    compared: Option<DigestComparison>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    changed_server_files: Vec<&'a str>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    changed_system_files: Vec<&'a str>,
}

/// Runs the command.
pub(crate) fn run(
    invocation: &Invocation,
    arguments: &ReplayArgs,
    global: &GlobalOptions,
) -> Result<u8, CommandError> {
    check_bundle_option(invocation, arguments.bundle)?;
    let out = check_output(invocation, arguments)?;
    arguments.debugger.check(invocation)?;
    arguments
        .export
        .as_deref()
        .map_or(Ok(()), export::check_folder)?;
    let keep = if arguments.out.is_some() {
        Artifacts::Everything
    } else {
        Artifacts::EventLog
    };
    let replayed = execute(
        &arguments.which,
        &arguments.run,
        &arguments.work,
        keep,
        if out.is_some() || arguments.export.is_some() {
            Purpose::Files
        } else {
            Purpose::Terminal
        },
    )?;
    let is_interrupted = replayed.is_interrupted;
    let ReplayedRun {
        report,
        named,
        again,
        ..
    } = &replayed;
    let record = &report.line.record;
    let compared = compared(invocation, &replayed, &arguments.run);
    // The events and the files up to such an error often explain it.
    let runner_error = runner_error(invocation.engine, record);
    if matches!(arguments.format, Format::Human) {
        print_event_log(arguments, report, global.verbose)?;
    }
    // A reproducer that repeats exactly has had its trial.
    let needs_trial = runner_error.is_none() && compared != Some(DigestComparison::Same);
    let mut settings = arguments.run.settings(vec![arguments.which.target.clone()]);
    // If it fails its check again, only a mistake that affects that check can be the cause.
    let recorded = report.origin.as_ref().and_then(|it| it.check.as_ref());
    if let Some(check) = recorded.filter(|it| record.check.as_ref() == Some(it)) {
        settings.only = CheckFilter::only([check]);
    }
    let mistake = needs_trial
        .then(|| crate::server_trial::check(invocation, &settings).err())
        .flatten();
    match arguments.format {
        _ if runner_error.is_some() || mistake.is_some() => {}
        Format::Human => {
            print(&header(
                record,
                compared,
                report.origin.as_ref(),
                &arguments.run,
                global,
            ));
            let idle = report.line.planned.iter();
            for entry in
                idle.filter(|it| FaultEntry::is_key(it) && !record.faults.contains_key(*it))
            {
                print(&format!("  without effect: {entry}\n"));
            }
            if record.verdict.is_failure() && !global.quiet {
                let scenario = scenario_of(&arguments.which.target, &record.scenario);
                print(&failure_summary(report, scenario, again));
            }
        }
        format @ (Format::Json | Format::Jsonl) => {
            let differences = replayed
                .host
                .iter()
                .flat_map(|it| it.differences.iter().flatten());
            let changed = |is_of_server| {
                let chosen = differences
                    .clone()
                    .filter(|it| it.is_of_server == is_of_server);
                chosen.map(|it| it.name.as_str()).collect()
            };
            let shown = JsonOutput {
                changed_server_files: changed(true),
                changed_system_files: changed(false),
                record,
                reproducer: report.origin.as_ref(),
                compared,
            };
            print(&json_document(&shown, format));
        }
    }
    if let Some(host) = replayed
        .host
        .as_ref()
        .filter(|_| compared != Some(DigestComparison::Same))
    {
        host.describe(again, global.verbose > 0)
            .lines()
            .for_each(print_stderr);
    }
    if let Some(out) = &out {
        write(out, report, again, arguments.bundle).map_err(CommandError::unwritten(out.path()))?;
    }
    let spec_for = |option: &str| {
        if record.verdict == Verdict::Lost {
            return Err(CommandError::usage(format!(
                "{option} cannot repeat a run that hangs or crashes"
            )));
        }
        spec_of(arguments)
    };
    if let Some(folder) = &arguments.export {
        let events = arguments.look.until_stop(&report.event_log)?;
        export::write(
            invocation.runner().as_deref(),
            folder,
            &spec_for("--export")?,
            &events,
            &report.trace,
        )
        .map_err(CommandError::unwritten(folder))?;
        print_stderr(&format!("Exported to: {}", folder.display()));
    }
    if is_interrupted {
        return Ok(fail(
            exit::INTERRUPTED,
            "interrupted; the files end where the run stopped",
        ));
    }
    if let Some(copies) = arguments.verify_copies.filter(|_| runner_error.is_none()) {
        crate::verify_copies::verify(&spec_for("--verify-copies")?, record, copies)?;
        print_stderr(&format!(
            "{copies} of {copies} copies ended with digest {}",
            record.digest
        ));
    }
    if arguments.debugger.gdb {
        let events = arguments.look.until_stop(&report.event_log)?;
        let debugged = arguments.debugger.debug(
            &spec_for("--gdb")?,
            &events,
            arguments.narrow.node.as_deref(),
        )?;
        if debugged.digest != record.digest && runner_error.is_none() {
            return Ok(fail(
                exit::NONDETERMINISTIC,
                "nondeterminism: the run under gdb has another digest",
            ));
        }
        print_stderr(&format!(
            "The run under gdb has ended: {}, digest {}",
            debugged.verdict.name(),
            debugged.digest
        ));
    }
    if let Some(error) = runner_error {
        // A repetition for `--export` or `--gdb` has met it again.
        invocation.runner().and_then(|runner| runner.take_error());
        return Err(HarnessError(error).into());
    }
    if let Some(mistake) = mistake {
        return Err(mistake);
    }
    if record.verdict.is_failure() && record.verdict != Verdict::Lost {
        if !is_shrunk(&arguments.which.target) {
            print_stderr(&format!("Shrink with: {} shrink {named}", own_command()));
        }
        print_stderr(&match &arguments.out {
            Some(out) => format!("View: {}", out.join(HTML_REPORT_FILE).display()),
            None => format!(
                "Write a report with: {} replay {named} --out run",
                own_command()
            ),
        });
    }
    Ok(exit_status(&replayed, &arguments.run))
}

fn spec_of(arguments: &ReplayArgs) -> Result<RunSpec, CommandError> {
    let (settings, mut source, target) = arguments.which.resolve(&arguments.run)?;
    Ok(synod_sweep::job::run_spec(
        &settings,
        source.load_plan(&target)?,
    )?)
}

/// Returns the exit status for a replayed run, and prints an error if it was nondeterministic.
pub fn exit_status(replayed: &ReplayedRun, options: &RunOptions) -> u8 {
    let record = &replayed.report.line.record;
    match (
        exit::run_status(record.verdict, record.check.as_deref()),
        compared(&Invocation::of_catalog(), replayed, options),
    ) {
        (exit::HARNESS, _) => exit::HARNESS,
        (_, Some(DigestComparison::Other)) => fail(
            exit::NONDETERMINISTIC,
            "nondeterminism: the digest or the failed check differs from the reproducer's",
        ),
        (exit::PASSED, _) => status_of_pass(replayed, options),
        (status, _) => status,
    }
}

/// Returns the status of a run that has passed. The host, and not a fix, may be why a server's reproducer does.
fn status_of_pass(replayed: &ReplayedRun, options: &RunOptions) -> u8 {
    let (Some(host), Some(origin)) = (&replayed.host, &replayed.report.origin) else {
        return exit::PASSED;
    };
    let has_failed = origin.check.is_some() && origin.check != replayed.report.line.record.check;
    if !has_failed || origin.edited || has_other_options(origin, options) {
        return exit::PASSED;
    }
    if host.may_hide_failure(origin.build == build::identity()) {
        let reason = match host.differences {
            Some(_) => "the server has not changed, so nothing was fixed",
            None => "the server's programs have not changed, so nothing is known to be fixed",
        };
        return fail(
            exit::INCONCLUSIVE,
            &format!("inconclusive: the reproducer passes here, but {reason}"),
        );
    }
    if host.has_other_system() {
        warn(
            "system files differ too, and may be why the reproducer passes; confirm the fix with a sweep",
        );
    }
    exit::PASSED
}

/// Prints the event log lines, the comparison and the replica states that the options request.
///
/// # Errors
/// Fails if no line matches `--break`, or the run of `--diff` cannot be replayed.
fn print_event_log(
    arguments: &ReplayArgs,
    report: &JobReport,
    verbose: u8,
) -> Result<(), CommandError> {
    let (look, narrow) = (&arguments.look, &arguments.narrow);
    let event_log = look.until_break(&report.event_log)?;
    // A filter searches all lines, including messages, even without `-vv`.
    let deepest = match verbose {
        0 if narrow.is_set() => LogDepth::Wire,
        0 | 1 => LogDepth::Story,
        _ => LogDepth::Wire,
    };
    if let Some(which) = look.diff_target(&arguments.which) {
        let (run, work) = (&arguments.run, &arguments.work);
        let other = execute(&which, run, work, Artifacts::EventLog, Purpose::Data)?;
        let [first, second] = [&event_log, &other.report.event_log].map(|log| {
            selected(log, narrow, deepest).filter(|line| narrow.is_set() || !line.is_note())
        });
        print(&inspect::describe_divergence(
            (&arguments.which.to_arguments(run), first),
            (&other.named, second),
            Line::eq,
        ));
    } else if verbose > 0 || narrow.is_set() && look.state.is_none() || look.stop.is_some() {
        let mut lines = selected(&event_log, narrow, deepest).peekable();
        if lines.peek().is_none() && narrow.is_set() {
            warn(&narrow.no_match_warning(&event_log));
        }
        print_lines(lines.map(|line| text_line(&line, deepest)));
    }
    print(&look.states(&event_log, narrow));
    Ok(())
}

/// Returns the lines of `log` up to verbosity `depth` that match `filter`.
fn selected(log: &EventLog, filter: &EventFilter, depth: LogDepth) -> impl Iterator<Item = Line> {
    let entries = log.entries();
    let wanted =
        entries.filter(move |(line, event)| line.depth <= depth && filter.matches(line, event));
    wanted.map(|(line, _)| line)
}

/// Prints `lines`, which have their line ends, without holding all of them in memory.
pub(crate) fn print_lines(lines: impl Iterator<Item = String>) {
    let mut lines = lines.peekable();
    while lines.peek().is_some() {
        print(&String::from_iter(lines.by_ref().take(1_000)));
    }
}

/// A replayed run.
pub struct ReplayedRun {
    /// The result, with the event log.
    pub report: JobReport,
    /// The command-line arguments that select the run: its target and options.
    pub named: String,
    /// The command that replays the run.
    pub again: String,
    /// Whether Ctrl-C has cut the run short.
    pub is_interrupted: bool,
    /// For the reproducer of a server.
    pub(crate) host: Option<HostComparison>,
}

/// What a command does with a replayed run.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// It only reads the report.
    Data,
    /// It shows the run, and so also the engine's own output.
    Terminal,
    /// It also writes files, which are worth having after Ctrl-C.
    Files,
}

/// Replays the run that `which` selects, and records what `keep` specifies.
///
/// # Errors
/// Fails if there is no such run, the user interrupts it, or no worker can be started.
pub(crate) fn execute(
    which: &RunSelector,
    options: &RunOptions,
    work: &WorkerOptions,
    keep: Artifacts,
    purpose: Purpose,
) -> Result<ReplayedRun, CommandError> {
    let (mut settings, mut source, target) = which.resolve(options)?;
    settings.local.shows_printed = purpose != Purpose::Data;
    settings.local.keeps_interrupted_run = purpose == Purpose::Files;
    settings.length = run_length::length(&source.load_plan(&target)?.plan.end);
    let mut place = work.executor(source.as_mut())?;
    // An in-process run never polls for interrupts, so keep the default Ctrl-C handler.
    let halt = if work.in_process {
        Arc::default()
    } else {
        terminal::interrupt_flag()
    };
    let pool = WorkerPool {
        settings: &settings,
        jobs: 1,
        hang_after: work.hang_after,
        until: None,
        halt: &halt,
    };
    if settings.local.keeps_interrupted_run {
        interrupt::finish_first("Writing the run so far. Press Ctrl-C again to exit at once.");
    }
    let mut run_keeping = |keep| {
        let (number, target, mut report) = (0, target.clone(), None);
        let mut item = Some(Job {
            number,
            target,
            keep,
        });
        let worked = pool.work(&mut place, &mut || item.take(), &mut |done| {
            report = Some(done);
            ControlFlow::Break(())
        });
        report_or_failure(worked, report)
    };
    let mut run = run_keeping(keep)?;
    // The recording, and not the run, may have used up the memory or the time.
    let lost = &run.line.record;
    let cause = lost.check.as_deref().and_then(Cause::from_check_name);
    if run.repro.is_none() && matches!(cause, Some(Cause::OutOfMemory | Cause::Hang)) {
        let unlogged = run_keeping(Artifacts::Reproducer)?;
        if unlogged.line.record.verdict != Verdict::Lost {
            warn(&format!(
                "the run could not be recorded: {}; `--in-process` has no limits",
                lost.message()
            ));
            run = unlogged;
        }
    }
    let is_interrupted =
        halt.load(Ordering::Relaxed) && run.line.record.verdict == Verdict::Inconclusive;
    if is_interrupted {
        // No replay ends where this one did, so its digest must be neither stored nor compared.
        (run.repro, run.origin) = (None, None);
    }
    let named = which.to_arguments(options);
    let (report, again) = (run, format!("{} replay {named}", own_command()));
    let compare = |origin| HostComparison::new(&Invocation::of_catalog(), &which.target, origin);
    Ok(ReplayedRun {
        host: report.origin.as_ref().and_then(compare),
        report,
        named,
        again,
        is_interrupted,
    })
}

fn report_or_failure(
    worked: Result<(), HarnessError>,
    report: Option<JobReport>,
) -> Result<JobReport, CommandError> {
    worked?;
    report.ok_or_else(|| CommandError {
        status: exit::INTERRUPTED,
        message: "interrupted".to_owned(),
    })
}

/// Digests are compared only for the same build and the same run. A difference proves nothing for
/// an external engine, whose code may have changed unnoticed, unless a manifest shows that it has not.
fn compared(
    invocation: &Invocation,
    ReplayedRun { report, host, .. }: &ReplayedRun,
    options: &RunOptions,
) -> Option<DigestComparison> {
    let (origin, record) = (report.origin.as_ref()?, &report.line.record);
    Some(match obstacle(origin, options) {
        Some(_) => DigestComparison::Incomparable,
        // A reproducer that names no check accepts any.
        None if origin.digest == record.digest
            && (origin.check.is_none() || origin.check == record.check) =>
        {
            DigestComparison::Same
        }
        None if host.as_ref().is_some_and(HostComparison::is_equal) => DigestComparison::Other,
        None if !crate::exec::arguments(invocation).is_empty() => DigestComparison::Incomparable,
        None => DigestComparison::Other,
    })
}

/// Returns whether `options` make the run another one than the reproducer's.
fn has_other_options(origin: &ReproMetadata, options: &RunOptions) -> bool {
    let is_other =
        |given: &Option<String>, had: Option<&String>| given.is_some() && given.as_ref() != had;
    options.strategy.is_some()
        || is_other(&options.subject, Some(&origin.subject))
        || is_other(&options.bug, origin.bug.as_ref())
        || !options.only.is_empty() && CheckFilter::only(&options.only) != origin.only
        || options.checks.is_some_and(|checks| checks != origin.checks)
        || options.beyond_contract
        // An option of the engine is part of the plan, so another value counts as an edit.
        || options.set.iter().any(|it| !it.starts_with("subject."))
}

/// Returns the reason why the digests cannot be compared, if there is one.
fn obstacle(origin: &ReproMetadata, options: &RunOptions) -> Option<&'static str> {
    if origin.digest == NO_DIGEST {
        Some("the reproducer has no digest")
    } else if origin.edited {
        Some("the reproducer was edited")
    } else if origin.build != build::identity() {
        Some(match Invocation::of_catalog().runner() {
            Some(_) => "the reproducer is from another build of Synod or of the engine",
            None => "the reproducer is from another build",
        })
    } else if has_other_options(origin, options) {
        Some("the options differ from the reproducer's")
    } else {
        None
    }
}

/// Formats the verdict, the violation and the digest, and with `-v` or for a pass the counters.
fn header(
    record: &RunRecord,
    compared: Option<DigestComparison>,
    origin: Option<&ReproMetadata>,
    options: &RunOptions,
    global: &GlobalOptions,
) -> String {
    let mut out = format!(
        "{}: {}\n",
        run_name(&record.scenario, record.seed),
        record.verdict.name()
    );
    if let Some(check) = &record.check {
        out.push_str(&format!("  check    {}\n", CHECKS.shown(check)));
    }
    let message = record.message();
    for (number, line) in message.lines().enumerate() {
        out.push_str(&format!(
            "  {}{line}\n",
            if number == 0 {
                "message  "
            } else {
                "         "
            }
        ));
    }
    for unmatched in &record.unmatched {
        out.push_str(&format!("  never reached: {unmatched}\n"));
    }
    for warning in synod_reports::warnings::lines(&record.milestones, "case") {
        out.push_str(&format!("  {warning}\n"));
    }
    let digest = match compared {
        None => "",
        Some(DigestComparison::Same) => " (the reproducer's)",
        Some(DigestComparison::Other)
            if origin.is_some_and(|origin| origin.digest == record.digest) =>
        {
            " (the reproducer's, but a different check failed)"
        }
        Some(DigestComparison::Other) => " (NOT the reproducer's)",
        Some(DigestComparison::Incomparable) => {
            let why = origin.and_then(|origin| obstacle(origin, options));
            &why.map_or(
                " (not the reproducer's: the engine or its host has changed, or it is not deterministic)"
                    .to_owned(),
                |why| format!(" (not compared: {why})"),
            )
        }
    };
    out.push_str(&format!("  digest   {}{digest}\n", record.digest));
    if let Some(check) = origin.and_then(|origin| origin.check.as_ref())
        && record.check.as_ref() != Some(check)
    {
        let check = CHECKS.shown(check);
        out.push_str(&format!("  the reproducer originally failed `{check}`\n"));
    }
    // Leave room on the screen for the failure summary, which follows.
    let brief = record.verdict.is_failure() && global.verbose == 0;
    if !global.quiet && !brief {
        out.push_str(&format!(
            "  {} messages delivered, {} events, {} client operations, {} simulated\n",
            grouped(record.messages_delivered),
            grouped(record.events),
            grouped(record.client_operations),
            duration(record.virtual_seconds)
        ));
        for (title, counts, aliases) in [
            ("faults", &record.faults, COUNTERS),
            ("milestones", &record.milestones, COUNTERS),
            ("comparisons per check", &record.checks, CHECKS),
        ] {
            let counts = counts.iter().filter(|(key, _)| !is_reach_key(key));
            let list = Vec::from_iter(
                counts.map(|(name, times)| format!("{} {times}", aliases.shown(name))),
            );
            if !list.is_empty() {
                out.push_str(&format!("  {title}: {}\n", list.join(", ")));
            }
        }
        if let Some((reached, triggered)) = record.bug {
            out.push_str(&format!(
                "  the injected bug was reached {reached} times and changed the outcome \
                 {triggered} times\n"
            ));
        }
    }
    out
}

/// Returns whether `target` is a file that the shrinker wrote, judging by its name or its labels.
fn is_shrunk(target: &str) -> bool {
    let has_labels = |text: String| {
        ["  # needed", "  # this run", "  # free"]
            .iter()
            .any(|it| text.contains(it))
    };
    Path::new(target).ends_with(SHRUNK_FILE)
        || std::fs::read_to_string(target).is_ok_and(has_labels)
}

/// The files that `--out` writes.
const FILES: [&str; 5] = {
    let [log, copy] = EVENT_LOG_FILES;
    [REPRO_FILE, HISTORY_FILE, log, copy, HTML_REPORT_FILE]
};

fn check_output(
    invocation: &Invocation,
    arguments: &ReplayArgs,
) -> Result<Option<OutputFolder>, CommandError> {
    let Some(out) = &arguments.out else {
        return Ok(None);
    };
    let other = arguments.look.diff_target(&arguments.which);
    let runs = other.iter().chain([&arguments.which]);
    let inputs = runs.flat_map(|which| which.input_files(&arguments.run));
    let mut guard = OutputGuard::new(invocation, inputs);
    Ok(Some(guard.folder(
        "--out",
        out,
        FILES.into_iter().chain([MANIFEST_FILE]),
    )?))
}

fn write(
    out: &OutputFolder,
    report: &JobReport,
    again: &str,
    has_bundle: bool,
) -> std::io::Result<()> {
    // No file of an earlier replay may pass for one of this run.
    out.clear(FILES)?;
    let event_log =
        (!report.event_log.is_empty()).then(|| text_of(&report.event_log, LogDepth::Wire));
    let contents = [
        &report.repro,
        &report.history,
        &event_log,
        &event_log,
        &report_html(report, again),
    ];
    for (name, content) in FILES.into_iter().zip(contents) {
        match content {
            Some(content) => out.write(name, content)?,
            None => warn(&format!(
                "{name} was not written: the run recorded no data for it"
            )),
        }
    }
    // The folder of a sweep keeps its own manifest and bundle.
    if out.path().join(RUN_INFO_FILE).exists() {
        return Ok(());
    }
    host_files::clear(out)?;
    let folder = out.clone();
    HostFileRecorder { folder, has_bundle }.record(true, || Ok(vec![out.clone()]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_report_is_an_interrupt_or_a_harness_error() {
        let status = |worked| {
            report_or_failure(worked, None)
                .expect_err("there is no report")
                .status
        };
        assert_eq!(status(Ok(())), exit::INTERRUPTED);
        assert_eq!(status(Err(HarnessError(String::new()))), exit::HARNESS);
    }
}
