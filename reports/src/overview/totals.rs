//! The gaps in a sweep, its scenarios and its totals.

use super::markup::{Limits, collapsed};
use crate::Family;
use crate::aliases::{COUNTERS, SCENARIOS};
use crate::fault_entry::FaultEntry;
use crate::summary::{FailureRateBound, Summary};
use crate::table::{bytes, count, duration, grouped, rounded};
use crate::text::{undelivered_notes, vacuity};

pub(super) fn gaps(summary: &Summary, limits: Limits) -> String {
    let vacuous = summary
        .vacuous
        .iter()
        .map(|it| format!("Vacuous: {}", vacuity(it)));
    let notes = crate::ledger::notes(summary);
    limits.list(&Vec::from_iter(vacuous.chain(notes))) + &logged_errors(summary, limits)
}

/// Lists the templates of the error lines that a server has logged. The rarest come first.
fn logged_errors(summary: &Summary, limits: Limits) -> String {
    let logged = Family::LoggedError.counts(&summary.milestones);
    let mut errors = Vec::from_iter(logged.map(|(template, runs)| (runs, template)));
    if errors.is_empty() {
        return String::new();
    }
    errors.sort_unstable();
    let rows = Vec::from_iter(
        errors
            .iter()
            .map(|(runs, line)| vec![grouped(*runs), (*line).to_owned()]),
    );
    let title = format!(
        "{} in the server's log",
        count(rows.len() as u64, "distinct error")
    );
    collapsed(
        &title,
        &limits.table(
            "logged-errors",
            &["runs", "line (N stands for a word with a digit)"],
            &rows,
        ),
    )
}

pub(super) fn section(summary: &Summary, limits: Limits) -> String {
    let bound =
        |bound: &FailureRateBound| format!("below {} %", rounded(bound.residual_risk * 100.0));
    let scenarios = summary.scenarios.iter().map(|(name, totals)| {
        let faults = totals
            .faults
            .iter()
            .filter(|(key, _)| !FaultEntry::is_key(key));
        vec![
            SCENARIOS.shown(name).to_owned(),
            grouped(totals.runs),
            grouped(totals.failed),
            grouped(faults.map(|(_, times)| times).sum()),
            summary
                .without_failure
                .scenarios
                .get(name)
                .map(bound)
                .unwrap_or_default(),
        ]
    });
    let heading = [
        "scenario",
        "runs",
        "failed",
        "effective faults",
        "failure rate (95 % confidence)",
    ];
    let scenarios = limits.table("scenarios", &heading, &Vec::from_iter(scenarios));
    let rate = |rate: Option<f64>| rate.map_or_else(|| "-".to_owned(), rounded);
    let mut rows = Vec::from(
        [
            ("client operations", grouped(summary.client_operations)),
            ("messages delivered", grouped(summary.messages_delivered)),
            ("simulated time", duration(summary.virtual_seconds)),
            ("CPU time", duration(summary.cpu_seconds)),
            ("wall time", duration(summary.wall_seconds)),
            ("seeds per CPU minute", rate(summary.seeds_per_cpu_minute())),
            (
                "largest accounted memory of a run",
                bytes(summary.accounted_bytes_max),
            ),
            (
                "runs that were repeated",
                grouped(summary.determinism.checked),
            ),
            (
                "repeated runs that differed",
                grouped(summary.determinism.mismatched),
            ),
            ("digest", summary.digest.clone()),
        ]
        .map(|(name, value)| vec![name.to_owned(), value]),
    );
    for (name, clean) in &summary.without_failure.strategies {
        let value = format!("{}, from {}", bound(clean), count(clean.runs, "seed"));
        rows.push(vec![format!("failure rate of the strategy {name}"), value]);
    }
    let mut out = collapsed(
        &count(summary.scenarios.len() as u64, "scenario"),
        &scenarios,
    );
    let faults = summary
        .faults
        .iter()
        .map(|(kind, times)| vec![COUNTERS.shown(kind).to_owned(), grouped(*times)]);
    if !summary.faults.is_empty() {
        let table = limits.table(
            "fault-effects",
            &["fault or effect", "times"],
            &Vec::from_iter(faults),
        );
        out += &collapsed("The faults that took effect", &table);
    }
    let undelivered = limits.list(&undelivered_notes(&summary.coverage));
    if !undelivered.is_empty() {
        out += &collapsed("Message coverage by role", &undelivered);
    }
    out + &limits.table("sums", &["total", "value"], &rows)
}
