//! The human-readable output of `synod explain`.
//!
//! An experiment that distinguishes nothing is reduced to one sentence or left out. The JSON output
//! has every result.

use synod_reports::aliases::{CHECKS, run_name};
use synod_reports::table::{count, grouped};
use synod_sweep::explain::causes::{EntryEffect, RerunCounts};
use synod_sweep::explain::checkpoints::{RERUNS, RerunCheckpoint, jumps};
use synod_sweep::explain::provenance;
use synod_sweep::fault_of_audit;

use super::{Explanation, JUMPS_MAX, events_between, is_audit_failure};
use crate::failure_summary::section;

/// The maximum number of events that are shown for a slot.
const LINES_PER_SLOT: usize = 24;
/// The maximum number of unneeded entries that are named. More are only counted.
const UNNEEDED_MAX: usize = 2;
/// The width of the bar for a failure rate of 100%, in characters.
const BAR_WIDTH: u64 = 25;

pub(super) fn render(explanation: &Explanation) -> String {
    let Explanation { record, blame, .. } = explanation;
    let message = record.message();
    let mut out = format!(
        "{}: `{}`\n  {}\n",
        run_name(&record.scenario, record.seed),
        CHECKS.shown(record.check.as_deref().unwrap_or_default()),
        message.replace('\n', "\n  "),
    );
    let source = format!("The likely source is {}", blame.who.description());
    out.push_str(&section(&source, &blame.why));
    let mut needed = Vec::from_iter(
        record
            .check
            .as_deref()
            .and_then(fault_of_audit)
            .map(str::to_owned),
    );
    if needed.is_empty() || !explanation.causes.is_empty() {
        needed.extend(needed_entries(&explanation.causes, explanation.baseline));
    }
    out.push_str(&section("The effect of each fault and step", needed));
    out.push_str(&section("Dependence on chance", chance(explanation)));
    out.push_str(&closest_passing_run(explanation));
    if explanation.slots.is_empty() {
        out.push_str(&explanation.events);
    }
    for slot in &explanation.slots {
        let lines = provenance::of_slot(&explanation.log, *slot);
        let heading = match lines.len() {
            ..=LINES_PER_SLOT => format!("History of slot {slot}"),
            all => format!("History of slot {slot} (the last {LINES_PER_SLOT} of {all} events)"),
        };
        let shown = &lines[lines.len().saturating_sub(LINES_PER_SLOT)..];
        out.push_str(&section(&heading, shown.iter().map(ToString::to_string)));
    }
    out.push_str(&format!(
        "\nBased on {} with {} events.{}\n",
        count(explanation.spent.runs, "run"),
        grouped(explanation.spent.events),
        if explanation.is_done {
            ""
        } else {
            " The budget ran out; raise --budget for complete results."
        }
    ));
    out
}

/// Lists each entry whose removal changes the outcome, and names or counts the others.
fn needed_entries(causes: &[EntryEffect], baseline: Option<RerunCounts>) -> Vec<String> {
    if causes.is_empty() {
        return vec!["none: the plan has no faults or steps".to_owned()];
    }
    let (mut rows, mut unneeded, mut untested) = (Vec::new(), Vec::new(), 0);
    for cause in causes {
        let effect = match (cause.fails_without, &cause.fails_instead, cause.futures) {
            (Some(false), _, without) => match baseline.zip(without) {
                Some((with, without)) => format!(
                    "{}{} of {} re-runs fail without it, and {} with it",
                    if cause.is_needed {
                        "needed: "
                    } else {
                        "this run passes without it, but the evidence is too thin: "
                    },
                    without.failed,
                    without.futures,
                    with.failed
                ),
                None => {
                    "this run passes without it, but the evidence is too thin: the budget ran out"
                        .to_owned()
                }
            },
            (Some(true), Some(check), _) => {
                format!(
                    "without it, the run has a different failure, of `{}`",
                    CHECKS.shown(check)
                )
            }
            (Some(true), ..) if cause.needs_its_time => {
                "this run depends only on its delay".to_owned()
            }
            (Some(true), ..) => {
                unneeded.push(format!("not needed: {}", cause.what));
                continue;
            }
            (None, ..) if cause.without.is_none() => "without it, the plan is invalid".to_owned(),
            (None, ..) => {
                untested += 1;
                continue;
            }
        };
        rows.extend([cause.what.clone(), format!("  {effect}")]);
    }
    let total = causes.len();
    if unneeded.len() <= UNNEEDED_MAX {
        rows.extend(unneeded);
    } else {
        rows.push(format!(
            "{} other entries can each be removed and the run still fails; `shrink` removes them",
            unneeded.len()
        ));
    }
    if untested > 0 {
        rows.push(format!(
            "not tested: {untested} of {total} entries, because the budget ran out"
        ));
    }
    rows
}

/// Gives the failure rate of the plan under new random decisions, and the events at which it jumps.
fn chance(explanation: &Explanation) -> Vec<String> {
    let mut rows = Vec::new();
    if let Some(RerunCounts { failed, futures }) = explanation.baseline {
        let caveat = if is_audit_failure(&explanation.record) {
            " (each re-run audits different moments)"
        } else {
            ""
        };
        rows.push(format!(
            "{failed} of {futures} re-runs of the plan with new random decisions fail{caveat}"
        ));
    }
    let jumps = jumps(&explanation.checkpoints, JUMPS_MAX);
    if jumps.is_empty() {
        return rows;
    }
    rows.push(format!(
        "failure rate of {RERUNS} re-runs from each checkpoint:"
    ));
    rows.extend(chart(explanation));
    for (before, after) in jumps {
        let events = events_between(&explanation.log, before.number, after.number);
        // A fall only shows that the run came close to avoiding the failure.
        if after.failed < before.failed || events.is_empty() {
            continue;
        }
        let (from, to) = (before.percent(), after.percent());
        rows.push(format!(
            "the rate rises from {from}% to {to}% once the random decisions (such as timeouts and \
             delays) made at these events are fixed:"
        ));
        rows.extend(events.iter().map(|line| format!("  {line}")));
    }
    rows
}

/// Draws a bar per checkpoint. Of a series with the same rate, only the two ends are drawn.
fn chart(
    Explanation {
        checkpoints, log, ..
    }: &Explanation,
) -> Vec<String> {
    let bar = |checkpoint: &RerunCheckpoint| {
        let line = log.get(log.partition_point(&|line| line.number < checkpoint.number));
        let time = line.map_or_else(String::new, |line| format!("{} s", line.time));
        let width = checkpoint.failed * BAR_WIDTH / checkpoint.futures.max(1);
        let bar = "#".repeat(usize::try_from(width).unwrap_or_default());
        let event = format!("#{}", checkpoint.number);
        let row = format!("{event:>8} {time:>12} {:>3}% {bar}", checkpoint.percent());
        row.trim_end().to_owned()
    };
    let plateaus = checkpoints.chunk_by(|a, b| a.failed == b.failed);
    let ends = plateaus.flat_map(|plateau| plateau.first().into_iter().chain(plateau[1..].last()));
    ends.map(bar).collect()
}

/// Shows where the closest passing run diverges, if an experiment found something decisive.
/// Otherwise that run passed by luck, and the point of divergence is arbitrary.
fn closest_passing_run(explanation: &Explanation) -> String {
    let has_jump = !jumps(&explanation.checkpoints, 1).is_empty();
    let has_needed_entry = (explanation.causes.iter()).any(|c| c.is_needed);
    let divergence = explanation.divergence.as_ref();
    let Some(divergence) = divergence.filter(|_| has_jump || has_needed_entry) else {
        return String::new();
    };
    let heading = format!("The closest passing run ({}) diverges here", divergence.how);
    let runs = [("fails", &divergence.fails), ("passes", &divergence.passes)];
    let rows = runs
        .into_iter()
        .flat_map(|(name, lines)| lines.iter().map(move |line| format!("{name:<7} {line}")));
    section(&heading, rows)
}

#[cfg(test)]
mod tests {
    use synod_scenario::plan::samples;

    use super::*;

    fn cause(what: &str, fails_without: Option<bool>) -> EntryEffect {
        EntryEffect {
            what: what.to_owned(),
            fails_without,
            fails_instead: None,
            needs_its_time: false,
            futures: None,
            is_needed: false,
            without: Some(samples::plan(3)),
        }
    }

    #[test]
    fn entries_that_do_not_matter_are_named_or_counted() {
        let causes = [
            cause("step: kill", Some(false)),
            cause("step: pause", Some(true)),
            cause("step: clog", Some(true)),
            cause("step: lose", None),
        ];
        let rows = needed_entries(&causes, None);
        assert_eq!(rows[0], "step: kill");
        assert!(
            rows[1].ends_with("too thin: the budget ran out"),
            "{rows:?}"
        );
        assert_eq!(
            rows[2..4],
            ["not needed: step: pause", "not needed: step: clog"]
        );
        assert!(rows[4].starts_with("not tested: 1 of 4"), "{rows:?}");
        assert_eq!(rows.len(), 5);
        let rows = needed_entries(&vec![cause("step: clog", Some(true)); 3], None);
        assert!(
            matches!(&rows[..], [row] if row.starts_with("3 other entries")),
            "{rows:?}"
        );
    }
}
