//! `synod trace`: replays one run and exports it as text, JSON lines, an HTML report or a Perfetto
//! trace.

use std::path::PathBuf;

use clap::{Args, ValueEnum};
use synod_check::trace::event_log::{FILE_BYTES_MAX, Line, LogDepth, end_of, json_line, text_line};
use synod_reports::page::perfetto::{omission, perfetto};
use synod_sweep::job::JobReport;
use synod_sweep::outputs::OutputGuard;
use synod_sweep::page::run::REPORT_ROWS_MAX;
use synod_sweep::settings::Artifacts;
use synod_sweep::{Invocation, report_html};

use crate::exit;
use crate::options::{GlobalOptions, RunOptions, WorkerOptions};
use crate::replay::{Purpose, ReplayedRun, execute, exit_status, print_lines};
use crate::run_selector::RunSelector;
use crate::terminal::{CommandError, fail, print, print_stderr, warn};

/// The maximum number of messages and other events in a Perfetto trace.
const PERFETTO_ROWS: usize = 200_000;

/// Arguments of `trace`.
#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Examples:
  synod trace safety/mixed-faults-3 --seed 8 --bug accept-below-promise --as html --out report.html
  synod trace safety/stale-read --seed 7 --as text
  synod trace safety/stale-read --seed 7 --as jsonl --out events.jsonl
  synod trace safety/stale-read --seed 7 --as perfetto --out trace.json   for ui.perfetto.dev
  synod trace target/synod/latest/failures/agreement-1a2b3c4d/repro.toml --as html --out report.html

The HTML report is a single file of less than 3 MB that works offline. It has an overview of the \
whole run, and every message around the violation, or around the end if the run passes. The exit \
status is that of the run, as with `replay`, or 70 if there is no output.")]
pub struct TraceArgs {
    #[command(flatten)]
    which: RunSelector,
    /// The output format
    #[arg(long = "as", env = "SYNOD_AS", value_enum, value_name = "FORM")]
    form: Form,
    /// Write to this file instead of standard output
    #[arg(long, short, env = "SYNOD_OUT", value_name = "FILE")]
    out: Option<PathBuf>,
    #[command(flatten)]
    run: RunOptions,
    #[command(flatten)]
    work: WorkerOptions,
}

/// The output format of `trace`.
#[derive(ValueEnum, Clone, Copy, PartialEq, Eq, Debug)]
enum Form {
    /// The event log, including every message
    Text,
    /// The event log as JSON lines
    Jsonl,
    /// An HTML report with an interactive space-time diagram
    Html,
    /// Chrome's JSON trace format, for ui.perfetto.dev
    Perfetto,
}

impl Form {
    /// Returns the function that formats a line, if this is a form of the event log.
    fn line_format(self) -> Option<fn(&Line) -> String> {
        match self {
            Self::Text => Some(|line| text_line(line, LogDepth::Wire)),
            Self::Jsonl => Some(json_line),
            Self::Html | Self::Perfetto => None,
        }
    }
}

/// Runs the command.
pub(crate) fn run(
    invocation: &Invocation,
    arguments: &TraceArgs,
    global: &GlobalOptions,
) -> Result<u8, CommandError> {
    let mut guard = OutputGuard::new(invocation, arguments.which.input_files(&arguments.run));
    let out = arguments.out.as_ref().map(|out| guard.file("--out", out));
    let out = out.transpose()?;
    let keep = match arguments.form {
        Form::Text | Form::Jsonl => Artifacts::EventLog,
        Form::Html => Artifacts::Page(REPORT_ROWS_MAX),
        Form::Perfetto => Artifacts::Page(PERFETTO_ROWS),
    };
    crate::server_trial::check_seed(invocation, &arguments.which, &arguments.run)?;
    let replayed = execute(
        &arguments.which,
        &arguments.run,
        &arguments.work,
        keep,
        Purpose::Data,
    )?;
    let ReplayedRun { report, again, .. } = &replayed;
    if let (Some(format), None) = (arguments.form.line_format(), &arguments.out)
        && !report.event_log.is_empty()
    {
        print_lines(report.event_log.iter().map(|line| format(&line)));
        return Ok(exit_status(&replayed, &arguments.run));
    }
    let Some(output) = export(arguments.form, report, again) else {
        let record = &report.line.record;
        let message = record.message();
        let ended = format!("{}: {message}", record.verdict.name());
        let missing = match &arguments.out {
            Some(file) => format!("{} was not written", file.display()),
            None => "there is no output".to_owned(),
        };
        let ended = ended.trim_end_matches(": ");
        return Ok(fail(
            exit::HARNESS,
            &format!("{missing}, because nothing was recorded; the run ended as {ended}"),
        ));
    };
    match out {
        None => print(&output),
        Some(file) => {
            file.write(&output)
                .map_err(CommandError::unwritten(file.path()))?;
            if !global.quiet {
                print_stderr(&format!(
                    "wrote {} ({} bytes)",
                    file.path().display(),
                    output.len()
                ));
            }
        }
    }
    Ok(exit_status(&replayed, &arguments.run))
}

/// Returns the run in the given format, or `None` if nothing was recorded, as after a hang.
fn export(form: Form, report: &JobReport, again: &str) -> Option<String> {
    match form {
        Form::Html => report_html(report, again),
        Form::Perfetto => {
            let mut page = report.page.clone()?;
            page.reproduce = Some(again.to_owned());
            omission(&page).inspect(|it| warn(it));
            Some(perfetto(&page))
        }
        _ if report.event_log.is_empty() => None,
        Form::Text | Form::Jsonl => {
            let (text, omission) = end_of(&report.event_log, FILE_BYTES_MAX, &form.line_format()?);
            omission.inspect(|it| warn(it));
            Some(text)
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::exit;
    use serde_json::Value;
    use std::ffi::OsString;

    /// Traces a short run, and returns the exit status and the output.
    fn traced(form: &str, options: &[&str]) -> (u8, String) {
        let folder = tempfile::tempdir().expect("a temporary folder can be created");
        let out = folder.path().join("out");
        let fixed = [
            "synod",
            "trace",
            "smoke/healthy-3",
            "--seed",
            "1",
            "--in-process",
            "--as",
        ];
        let arguments = fixed
            .into_iter()
            .chain([form])
            .chain(options.iter().copied());
        let out_option = [OsString::from("--out"), out.clone().into_os_string()];
        let status = crate::main(arguments.map(OsString::from).chain(out_option));
        (status, std::fs::read_to_string(out).unwrap_or_default())
    }

    #[test]
    fn run_is_exported_in_each_format() {
        let (status, text) = traced("text", &[]);
        assert_eq!(status, exit::PASSED);
        let (_, lines) = traced("jsonl", &[]);
        assert_eq!(text.lines().count(), lines.lines().count());
        let parsed = |line: &str| serde_json::from_str::<Value>(line).is_ok();
        assert!(lines.lines().count() > 1_000 && lines.lines().all(parsed));
        let (_, page) = traced("html", &[]);
        assert!(page.contains("replay smoke/healthy-3 --seed 1") && page.ends_with("</html>\n"));
        let (_, trace) = traced("perfetto", &[]);
        let trace: Value = serde_json::from_str(&trace).expect("the trace is JSON");
        let events = trace["traceEvents"]
            .as_array()
            .expect("the events are an array");
        let arrows = |phase: &str| events.iter().filter(|one| one["ph"] == phase).count();
        assert!(arrows("s") > 300 && arrows("s") == arrows("f"));
    }

    #[test]
    fn failed_run_sets_the_status_and_its_replay_command_keeps_the_options() {
        let options = [
            "--set",
            "heal.at=100ms",
            "--set",
            "heal.progress-within=1ms",
        ];
        let (status, page) = traced("html", &options);
        assert_eq!(status, exit::FAILED);
        assert!(
            page.contains("--set heal.at=100ms"),
            "the options are missing"
        );
    }
}
