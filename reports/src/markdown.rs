//! Renders a summary as one screen of Markdown, for a pull request or a CI job's page. The
//! [`overview`](crate::overview) has the details.

use crate::aliases::{CHECKS, run_name};
use crate::markdown_escape::{markdown_text, shortened};
use crate::summary::{Failure, Summary};
use crate::table::{self, count, duration, grouped, rounded};
use crate::text::{unavailable_notes, vacuity, verdicts};
use crate::verdict::{Status, SweepVerdict};

/// The most failures, and the most reasons.
const SHOWN_MAX: usize = 5;

/// The most notes.
const NOTES_MAX: usize = 8;
/// The most characters of a failure's message.
const MESSAGE_MAX: usize = 200;
/// The most characters of a reason or a note.
const NOTE_MAX: usize = 300;

/// Renders the summary. `title` describes the sweep and is plain text.
pub fn render(summary: &Summary, verdict: &SweepVerdict, title: &str) -> String {
    let mut parts = vec![
        format!("# Synod: {}\n", verdict.status().name()),
        format!(
            "{} of {}: {}.\n",
            count(summary.runs, "run"),
            markdown_text(title),
            verdicts(summary)
        ),
    ];
    let is_new = |failure: &&Failure| !failure.is_known(&summary.known);
    let failures: Vec<_> = summary
        .failures
        .iter()
        .filter(is_new)
        .chain(&summary.undecided)
        .collect();
    if !failures.is_empty() {
        let rows: Vec<_> = failures
            .iter()
            .take(SHOWN_MAX)
            .map(|it| row(summary, it))
            .collect();
        parts.push(table::markdown(
            &[
                "class",
                "check",
                "runs",
                "first run",
                "message",
                "fingerprint",
            ],
            &rows,
        ));
    }
    let notes = notes(summary);
    let sentences = verdict.sentences();
    if !sentences.is_empty() || !notes.is_empty() {
        // A note puts names between backticks. Escaping all of it also covers a scenario's name.
        let item = |note: &String| {
            let note = shortened(&note.replace('`', "'"), NOTE_MAX);
            format!("- {}\n", markdown_text(&note))
        };
        let shown = sentences
            .iter()
            .take(SHOWN_MAX)
            .chain(notes.iter().take(NOTES_MAX));
        parts.push(shown.map(item).collect());
    }
    parts.push(totals(summary, verdict));
    let omitted = [
        (failures.len().saturating_sub(SHOWN_MAX), "more failure"),
        (sentences.len().saturating_sub(SHOWN_MAX), "more reason"),
        (notes.len().saturating_sub(NOTES_MAX), "more note"),
    ];
    let omitted = omitted.into_iter().filter(|(more, _)| *more > 0);
    let omitted = omitted.map(|(more, noun)| count(more as u64, noun) + ", ");
    parts.push(format!(
        "`index.html` in the results has {}each check, the coverage, and any replay commands and excused runs.\n",
        String::from_iter(omitted)
    ));
    parts.join("\n")
}

fn row(summary: &Summary, failure: &Failure) -> Vec<String> {
    let status = summary
        .status_of(failure)
        .map(|it| format!(", {}", it.name()));
    vec![
        clipped(&failure.class) + &status.unwrap_or_default(),
        clipped(CHECKS.shown(&failure.check)),
        grouped(failure.count),
        clipped(&run_name(&failure.scenario, failure.seed)),
        clipped(&failure.message),
        clipped(&failure.fingerprint),
    ]
}

/// Returns what the sweep did not show, most serious first.
fn notes(summary: &Summary) -> Vec<String> {
    let vacuous = summary
        .vacuous
        .iter()
        .map(|it| format!("vacuous: {}", vacuity(it)));
    vacuous
        .chain(unavailable_notes(summary))
        .chain(summary.absent_failures().iter().map(|it| it.describe()))
        .chain(summary.known.iter().map(|known| known.describe()))
        .chain(crate::ledger::notes(summary))
        .collect()
}

fn totals(summary: &Summary, verdict: &SweepVerdict) -> String {
    let has_bound = verdict.status() == Status::Passed && summary.residual_risk < 1.0;
    let percent = rounded(summary.residual_risk * 100.0);
    let bound = has_bound
        .then(|| format!("The failure rate per run is below {percent} % (95 % confidence). "));
    format!(
        "{}{} made comparisons. The sweep simulated {} in {} of CPU time.\n",
        bound.unwrap_or_default(),
        count(
            summary.checks.values().filter(|it| it.times > 0).count() as u64,
            "check"
        ),
        duration(summary.virtual_seconds),
        duration(summary.cpu_seconds),
    )
}

fn clipped(text: &str) -> String {
    markdown_text(&shortened(text, MESSAGE_MAX))
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::text::tests::{assert_contains, vacuity_of};

    pub fn rendered(summary: &Summary, title: &str) -> String {
        render(summary, &SweepVerdict::of(summary), title)
    }

    #[test]
    fn summary_lists_failures() {
        let summary = crate::text::tests::example();
        let text = rendered(&summary, "the default suite, seeds 0..3");
        assert!(
            text.starts_with(
                "# Synod: failed\n\n3 runs of the default suite, seeds 0..3: 2 pass, 1 safety.\n\n| class |"
            ),
            "{text}"
        );
        assert_contains(
            &text,
            "| safety | linearizability | 1 | safety/stale-read seed 1 | key \"x\": read &lt;2&gt; \
                 &amp; found 1 |",
        );
    }

    #[test]
    fn summary_fits_on_one_screen() {
        let mut summary = crate::text::tests::example();
        summary.failures = vec![summary.failures[0].clone(); 40];
        let missing = (0..40).map(|number| (format!("check {number}"), format!("input {number}")));
        summary.unavailable_checks = missing.collect();
        let text = rendered(&summary, "x");
        assert!(text.lines().count() <= 25, "{text}");
        assert_contains(&text, "35 more failures");
        assert_contains(&text, "32 more notes");
    }

    #[test]
    fn user_text_is_never_markup() {
        use crate::known::KnownFailure;
        use crate::summary::FailureRateBound;

        let evil = || "x\r# <b>[link](y)</b> | `".to_owned();
        let mut summary = crate::text::tests::example();
        let failure = &mut summary.failures[0];
        (failure.check, failure.scenario, failure.message) = (evil(), evil(), evil().repeat(9_999));
        summary.known = vec![KnownFailure {
            fingerprint: evil(),
            scenarios: vec![evil()],
            reason: evil(),
            until: evil(),
            ..KnownFailure::default()
        }];
        summary.vacuous = vec![vacuity_of("fault", "kill", Some(&evil()), 200)];
        summary.scenarios.insert(evil(), Default::default());
        let clean = FailureRateBound {
            runs: 200,
            residual_risk: 0.01,
        };
        summary.without_failure.scenarios.insert(evil(), clean);
        let pairs = &mut summary.coverage.fault_pairs;
        pairs.insert(evil(), [(evil(), 0)].into());
        let text = rendered(&summary, &evil());
        for markup in ["<b>", "[link]", "\r", " | `x", "</b>"] {
            assert!(!text.contains(markup), "{markup}: {text}");
        }
        assert!(text.len() < 10_000, "{}", text.len());
    }
}
