//! The failure summary: the text that explains a failed run without any further command.
//!
//! The caller prints the violation. The summary adds, in this order, where the run failed, the
//! purpose of the scenario, the events that led to the failure, the state of each replica, and the
//! commands that show more.
//!
//! The events are found by a backward slice of the event log. [`suspects`] works out which
//! replica, slots, ballots and operations the failure involves, [`causes`] collects the events that
//! bear on them, and [`rows`] condenses those into a bounded list. The inputs are the typed
//! failure, the event log and the client history, and never the identity of an injected bug, so a
//! summary of a real bug is just as good.

mod causes;
mod counterexample;
mod evidence;
mod faults;
mod features;
mod io_faults;
mod lines;
mod log_events;
mod lost_write;
mod named_replicas;
mod notes;
mod operation;
mod rows;
mod scenario;
mod server_logs;
mod stacks;
mod stall;
mod steps;
mod suspects;
#[cfg(test)]
mod tests;

use synod_check::checkers::fails_without_cluster;
use synod_check::checkers::filter::EXPECTATION;
use synod_check::reason::Involved;
use synod_check::trace::excerpt::RECENT_LINES;
use synod_reports::record::Verdict;
use synod_reports::table::grouped;
use synod_scenario::model::Scenario;
use synod_sweep::Invocation;
use synod_sweep::job::JobReport;

pub(crate) use self::rows::shortened;
use crate::event_filter::EventFilter;
use evidence::Evidence;
pub(crate) use lines::is_replica;
use lines::{Entry, final_states};
pub(crate) use scenario::scenario_of;
use suspects::Mentions;

pub(crate) const SCHEDULE_HEADING: &str =
    "To repeat it on an empty table, run each line in the session that it names";

/// The number of events before the failure that a suggested command shows in full.
const RECENT_EVENTS: u64 = 200;

/// Returns the failure summary of a run, or an empty string if the report has no
/// event log. Without a `scenario`, it is looked up in the standard library.
pub(crate) fn failure_summary(
    report: &JobReport,
    scenario: Option<Scenario>,
    replay_command: &str,
) -> String {
    summary_parts(report, scenario, replay_command, RECENT_LINES).concat()
}

/// Returns the summary for a file, which has no commands.
pub(crate) fn stored_summary(report: &JobReport) -> String {
    summary_parts(report, None, "", RECENT_LINES).concat()
}

/// Returns only the sections of the summary that show the causes.
pub(crate) fn cause_sections(report: &JobReport) -> String {
    let [_, causes, _] = summary_parts(report, None, "", RECENT_LINES);
    causes
}

/// Returns the head of the summary, its sections on the causes, and the rest.
fn summary_parts(
    report: &JobReport,
    scenario: Option<Scenario>,
    replay_command: &str,
    recent: usize,
) -> [String; 3] {
    let (record, trace) = (&report.line.record, &report.trace);
    let involved = trace.involved(record);
    let Some(Evidence {
        log,
        complete_from,
        omitted,
        is_at_end,
        counterexample,
        suspects,
    }) = Evidence::of(report, &involved, recent)
    else {
        return Default::default();
    };
    let (log, last) = (&log[..], &log[log.len() - 1]);
    // The message lists the writes that matter, and no event of the cluster adds to that.
    if record.check.as_deref().is_some_and(fails_without_cluster) {
        let commands = next_commands(replay_command, &EventFilter::default(), last, true);
        return [String::new(), String::new(), section("Next", commands)];
    }
    let anomaly = counterexample.as_ref().map(|found| &found.description[..]);
    let is_stall = record.verdict == Verdict::Liveness;
    let causes = causes::select(log, &suspects);

    let mut out = format!("  at       event #{}, {} s", last.number, last.time);
    match anomaly {
        Some(anomaly) => out.push_str(&format!(": {anomaly}\n")),
        None if !suspects.has_trigger || !causes.contains(&(log.len() - 1)) => out.push('\n'),
        None => out.push_str(&format!(": {}\n", shortened(&last.text))),
    }
    let scenario = scenario.or_else(|| scenario::in_library(&record.scenario));
    out.extend(scenario.as_ref().map(scenario::describe));
    let head = std::mem::take(&mut out);
    out.push_str(&section(SCHEDULE_HEADING, &trace.schedule));
    out.push_str(&section(
        &format!("Events that led to the failure{}", suspects.caption()),
        rows::render(log, &causes, suspects.replica.as_deref()),
    ));
    let mut notes = notes::on_events(log, &causes, &suspects);
    if omitted > 0 {
        notes.extend([
            format!(
                "This summary and its counts leave out {} lines of the event log. Before #{}, it",
                grouped(omitted as u64),
                log[complete_from].number
            ),
            "considers only faults, restarts, elections and the events that the failure involves."
                .to_owned(),
        ]);
    }
    out.push_str(&section("Note", notes));
    // The fate of a write follows from the fsyncs after it, so none may be missing.
    let mut operations = suspects.operations.iter();
    let is_complete = operations.all(|it| it.events().all(|at| at >= complete_from));
    out.extend(match involved.details.missing_write.clone() {
        Some(write) => lost_write::of_feed(&log[complete_from..], &write),
        None if is_complete => lost_write::of_result(log, &suspects, counterexample.as_ref()),
        None => None,
    });
    let causes = std::mem::take(&mut out);
    if record.check.as_deref() == Some(EXPECTATION) {
        out.push_str(&section(
            "Faults that did not happen, because their trigger never fired",
            notes::unfired_triggers(log),
        ));
    }
    if is_stall {
        out.push_str(&stall::activity_section(&log[complete_from..], &suspects));
    }
    out.push_str(&io_faults::sections(log, &suspects));
    if Invocation::of_catalog().platform().is_unmodifiable {
        out.push_str(&server_logs::section_of(log, suspects.replica.as_deref()));
    }
    out.push_str(&stacks::sections(&trace.stacks));
    out.push_str(&replicas_section(report, log, is_at_end));
    out.push_str(&section(
        "Next",
        next_commands(replay_command, &suspects.filter(), last, is_at_end),
    ));
    [head, causes, out]
}

/// Formats the state of each replica at the end of `log`.
fn replicas_section(report: &JobReport, log: &[Entry], is_at_end: bool) -> String {
    const HEADING: &str = "Replicas at the failure";
    if is_at_end {
        return section(HEADING, &report.replicas);
    }
    let states = final_states(log);
    if states.is_empty() {
        return section("Replicas at the end of the run", &report.replicas);
    }
    let rows = states.iter().map(|(node, state)| format!("{node} {state}"));
    section(HEADING, rows)
}

/// Formats a heading with indented rows. Returns an empty string if there are no rows.
pub(crate) fn section(heading: &str, rows: impl IntoIterator<Item = impl AsRef<str>>) -> String {
    let indented = |row: &str| format!("  {row}\n");
    let body: String = rows.into_iter().map(|row| indented(row.as_ref())).collect();
    if body.is_empty() {
        return body;
    }
    format!("\n{heading}:\n{body}")
}

/// Returns commands to paste into a shell, each with a comment on its output. Without `replay`, there are none.
fn next_commands(
    replay: &str,
    filter: &EventFilter,
    last: &Entry,
    is_whole_log: bool,
) -> Vec<String> {
    let mut recent = format!(" --from '#{}'", last.number.saturating_sub(RECENT_EVENTS));
    if !is_whole_log {
        recent.push_str(&format!(" --until '#{}'", last.number));
    }
    let recent_purpose = format!("the last {RECENT_EVENTS} events");
    let commands = [
        (&filter.options()[..], "all events that match this filter"),
        (&recent, &recent_purpose),
        (" -v", "the event log; -vv adds messages and fsyncs"),
        (" --out DIR", "write the HTML report and other files"),
    ];
    let width = commands.iter().map(|(options, _)| options.len()).max();
    let width = width.unwrap_or_default();
    commands
        .iter()
        .filter(|(options, _)| !options.is_empty() && !replay.is_empty())
        .map(|(options, purpose)| format!("{replay}{options:width$}  # {purpose}"))
        .collect()
}

/// Returns the event log filter for a failure: the first slot that it names, or else its
/// key, or else its replica.
pub(crate) fn filter_for(failure: &Involved) -> EventFilter {
    Mentions::of(failure).filter()
}
