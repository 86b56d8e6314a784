//! The sections about runs that did not pass.

use super::Overview;
use super::markup::{Limits, block, collapsed, sentence, text};
use crate::aliases::{CHECKS, SCENARIOS, run_name};
use crate::fingerprint::SYMPTOM_CAVEAT;
use crate::summary::Failure;
use crate::table::{count, grouped, rounded};

/// The most scenarios that a failure lists.
const SCENARIOS_SHOWN: usize = 5;

/// The commands and files of one failure. Paths are relative to the page, and need no escaping in a URL.
#[derive(Clone, Debug, Default)]
pub struct FailureFiles {
    /// The command that replays the smallest run with this failure.
    pub replay: String,
    /// The text of the shrunk reproducer.
    pub shrunk: Option<String>,
    /// A sentence that lists the faults of the shrunk run.
    pub needs: Option<String>,
    /// The fingerprint of an earlier failure with the same cause, under which this one is shown.
    pub same_cause_as: Option<String>,
    /// The name of the violated `always` or `unreachable` assertion.
    pub assertion: Option<String>,
    /// The check that failed inside an audit.
    pub inner_check: Option<String>,
    /// The label and the path of each file.
    pub links: Vec<(&'static str, String)>,
}

pub(super) fn failures(overview: &Overview<'_>, limits: Limits) -> String {
    let summary = overview.summary;
    let is_known = |failure: &Failure| failure.is_known(&summary.known);
    let mut failures: Vec<_> = summary.failures.iter().chain(&summary.undecided).collect();
    failures.retain(|failure| same_cause_as(overview, failure).is_none());
    failures.sort_by_key(|failure| is_known(failure));
    let cards = failures
        .iter()
        .map(|failure| card(overview, failure, is_known(failure)));
    let (cards, note) = limits.join(cards, failures.len());
    let absent = summary.absent_failures().iter().map(|it| it.describe());
    let known = summary.known.iter().map(|it| it.describe());
    cards + &note + &limits.list(&Vec::from_iter(absent.chain(known)))
}

fn same_cause_as<'a>(overview: &'a Overview<'_>, failure: &Failure) -> Option<&'a String> {
    overview
        .files
        .get(&failure.fingerprint)?
        .same_cause_as
        .as_ref()
}

fn card(overview: &Overview<'_>, failure: &Failure, is_known: bool) -> String {
    let (summary, none) = (overview.summary, FailureFiles::default());
    let files = overview.files.get(&failure.fingerprint).unwrap_or(&none);
    let mut out = format!(
        "<article class=\"failure{}\" data-fingerprint=\"{fingerprint}\">\n\
         <h3><code>{}</code> <span class=\"tag\">{}{}{}</span> <span class=\"note\">{fingerprint}</span></h3>\n\
         <p class=\"rate\">{} of {} ({} %).{} The first is {}:</p>\n{}",
        if is_known { " known" } else { "" },
        text(CHECKS.shown(&failure.check)),
        text(&failure.class),
        if is_known { ", known" } else { "" },
        summary
            .status_of(failure)
            .map_or(String::new(), |it| format!(", {}", it.name())),
        grouped(failure.count),
        count(summary.runs, "run"),
        rounded(failure.count as f64 * 100.0 / summary.runs.max(1) as f64),
        text(&scenarios(overview, failure)),
        text(&run_name(&failure.scenario, failure.seed)),
        block("message", &failure.message),
        fingerprint = text(&failure.fingerprint),
    );
    out += &match &failure.identity.cause {
        Some(cause) => format!("<p>Cause: <strong>{}</strong></p>\n", text(cause)),
        None if summary.undecided.contains(failure) => String::new(),
        None => format!("<p class=\"note\">{}</p>\n", sentence(SYMPTOM_CAVEAT)),
    };
    if let Some(needs) = &files.needs {
        out += &format!(
            "<p><strong>{}</strong></p>\n",
            text(&needs.replace('`', ""))
        );
    }
    if let Some(file) = &files.shrunk {
        out += &shrunk_run(file);
    }
    if !files.replay.is_empty() {
        out += "<p>To replay it:</p>\n";
        out += &block("command", &files.replay);
    }
    let links = files
        .links
        .iter()
        .map(|(label, path)| format!("<a href=\"./{}\">{label}</a>", text(path)));
    out += &format!("<p class=\"links\">{}</p>", String::from_iter(links));
    for other in summary
        .failures
        .iter()
        .filter(|other| same_cause_as(overview, other) == Some(&failure.fingerprint))
    {
        out += &format!(
            "<details><summary>Probably the same cause: {} in {}</summary>\n{}</details>",
            text(&other.fingerprint),
            count(other.count, "run"),
            card(overview, other, is_known)
        );
    }
    out + "</article>\n"
}

/// Names the scenarios in which a failure is most frequent, unless the sweep has only one.
fn scenarios(overview: &Overview<'_>, failure: &Failure) -> String {
    let all = &overview.summary.scenarios;
    let rates = all.iter().filter_map(|(name, totals)| {
        Some((
            *totals.failures.get(&failure.fingerprint)?,
            totals.runs,
            SCENARIOS.shown(name),
        ))
    });
    let mut rates: Vec<_> = rates.collect();
    rates.sort_by_key(|(failed, ..)| std::cmp::Reverse(*failed));
    let rates = rates.iter().take(SCENARIOS_SHOWN);
    let rates: Vec<_> = rates
        .map(|(failed, runs, name)| format!("{failed} of {runs} in {name}"))
        .collect();
    match all.len() {
        ..=1 => String::new(),
        _ => format!(" Most often: {}.", rates.join(", ")),
    }
}

/// Shows a reproducer without the section that says where it came from. Its title has its own message.
fn shrunk_run(file: &str) -> String {
    let mut is_origin = false;
    let lines = file.lines().filter(|line| {
        is_origin = *line == "[repro]" || (is_origin && !line.starts_with('['));
        !is_origin && !line.is_empty() && !line.starts_with("format =")
    });
    let steps = block("steps", &Vec::from_iter(lines).join("\n"));
    collapsed("The shrunk run", &steps)
}

pub(super) fn excused(overview: &Overview<'_>, limits: Limits) -> String {
    let total = usize::try_from(overview.summary.verdicts.excused).unwrap_or(usize::MAX);
    let runs = overview.series.excused.iter().take(total);
    let rows: Vec<_> = runs
        .map(|run| vec![run_name(&run.scenario, run.seed), run.reason.clone()])
        .collect();
    match total {
        0 => String::new(),
        _ => {
            "<p>These runs halted or stalled, and injected data loss forces that. They are no evidence of progress.</p>\n"
                .to_owned()
                + &limits.table_of("excused-runs", &["run", "reason"], &rows, total)
        }
    }
}
