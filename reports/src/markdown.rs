//! Renders a summary as Markdown, for a pull request or a CI job's page.

use crate::aliases::{CHECKS, SCENARIOS, run_name};
use crate::fault_entry::FaultEntry;
use crate::markdown_escape::{code_span, markdown_text, one_line, shortened};
use crate::summary::{Summary, Vacuity, WithoutFailure};
use crate::table::{self, bytes, count, duration, grouped, rounded};
use crate::text::{coverage, vacuity, verdicts};

/// The most characters of a failure's message that the table shows.
const MESSAGE_MAX: usize = 1_000;

/// Renders the summary. `title` describes the sweep and is plain text.
#[must_use]
pub fn summary(summary: &Summary, title: &str) -> String {
    let mut out = format!(
        "# Synod: {}\n\n{} of {}: {}.\n",
        summary.ending().word(),
        count(summary.runs, "run"),
        markdown_text(title),
        verdicts(summary)
    );
    for (title, failures) in [
        ("Failures", &summary.failures),
        ("Inconclusive", &summary.undecided),
    ] {
        if failures.is_empty() {
            continue;
        }
        out.push_str(&format!("\n## {title}\n\n"));
        let rows: Vec<_> = failures
            .iter()
            .map(|failure| {
                let repro = failure.repro.as_deref().map(code_span).unwrap_or_default();
                vec![
                    markdown_text(&failure.class),
                    markdown_text(CHECKS.shown(&failure.check)),
                    grouped(failure.count),
                    markdown_text(&run_name(&failure.scenario, failure.seed)),
                    markdown_text(&shortened(&failure.message, MESSAGE_MAX)),
                    repro,
                ]
            })
            .collect();
        out.push_str(&table::markdown(
            &[
                "class",
                "check",
                "runs",
                "first run",
                "message",
                "reproducer",
            ],
            &rows,
        ));
    }
    if !summary.known.is_empty() {
        out.push_str("\n## Known failures\n\n");
        for known in &summary.known {
            out.push_str(&format!("- {}\n", markdown_text(&known.describe())));
        }
    }
    let gaps = crate::gaps::notes(summary);
    if !summary.vacuous.is_empty() || !gaps.is_empty() {
        out.push_str("\n## Coverage gaps\n\n");
        for found in &summary.vacuous {
            // The sentence puts the name between single backticks.
            let escaped = Vacuity {
                what: markdown_text(&found.what),
                name: one_line(&found.name).replace('`', "'"),
                scenario: found.scenario.as_deref().map(markdown_text),
                runs: found.runs,
            };
            out.push_str(&format!("- {}\n", vacuity(&escaped)));
        }
        // A note puts names between backticks. Escaping all of it also covers the scenario's name.
        let escaped = gaps
            .iter()
            .map(|note| markdown_text(&note.replace('`', "'")));
        out.extend(escaped.map(|note| format!("- {note}\n")));
    }
    out.push_str("\n## Scenarios\n\n");
    let rows: Vec<_> = summary
        .scenarios
        .iter()
        .map(|(name, totals)| {
            let kinds = totals
                .faults
                .iter()
                .filter(|(key, _)| !FaultEntry::is_key(key));
            vec![
                markdown_text(SCENARIOS.shown(name)),
                grouped(totals.runs),
                grouped(totals.failed),
                grouped(kinds.map(|(_, times)| times).sum()),
            ]
        })
        .collect();
    out.push_str(&table::markdown(
        &["scenario", "runs", "failed", "effective faults"],
        &rows,
    ));
    out.push_str(&without_failure(&summary.without_failure));
    let coverage = coverage(&summary.coverage, usize::MAX);
    if !coverage.is_empty() {
        out.push_str("\n## Coverage\n\n");
        for line in coverage {
            out.push_str(&format!("- {}\n", markdown_text(&line)));
        }
    }
    out.push_str("\n## Totals\n\n");
    let row = |name: &str, value: String| vec![name.to_owned(), value];
    let rate = |rate: Option<f64>| rate.map_or_else(|| "-".to_owned(), rounded);
    let rows = [
        row("messages delivered", grouped(summary.messages_delivered)),
        row(
            "messages per CPU second",
            rate(summary.messages_per_cpu_second()),
        ),
        row("seeds per CPU minute", rate(summary.seeds_per_cpu_minute())),
        row("client operations", grouped(summary.client_operations)),
        row("simulated", duration(summary.virtual_seconds)),
        row("CPU", duration(summary.cpu_seconds)),
        row("wall", duration(summary.wall_seconds)),
        row(
            "largest accounted memory of a run",
            bytes(summary.accounted_bytes_max),
        ),
        row(
            "determinism re-runs, mismatches",
            format!(
                "{}, {}",
                grouped(summary.determinism.checked),
                grouped(summary.determinism.mismatched)
            ),
        ),
        row(
            "failure rate per seed, upper 95 % bound",
            format!("{} %", rounded(summary.residual_risk * 100.0)),
        ),
        row("digest", format!("`{}`", summary.digest)),
    ];
    out.push_str(&table::markdown(&["", ""], &rows));
    out
}

/// Renders the bounds on the failure rate of the scenarios and strategies that had no failure.
fn without_failure(clean: &WithoutFailure) -> String {
    let strategies = clean.strategies.iter();
    let strategies =
        strategies.map(|(name, clean)| (format!("strategy {}", code_span(name)), clean));
    let scenarios = clean.scenarios.iter();
    let scenarios = scenarios.map(|(name, clean)| (markdown_text(SCENARIOS.shown(name)), clean));
    let rows: Vec<_> = strategies
        .chain(scenarios)
        .map(|(name, clean)| {
            let seeds = format!("0 in {}", count(clean.runs, "seed"));
            let rate = format!("below {} %", rounded(clean.residual_risk * 100.0));
            vec![name, seeds, rate]
        })
        .collect();
    if rows.is_empty() {
        return String::new();
    }
    let heading = ["", "failures", "failure rate per seed (95 % confidence)"];
    format!(
        "\n## Scenarios and strategies without failures\n\n{}",
        table::markdown(&heading, &rows)
    )
}

#[cfg(test)]
mod tests {

    #[test]
    fn summary_lists_failures_scenarios_and_coverage() {
        let summary = crate::text::tests::example();
        let text = super::summary(&summary, "the default suite, seeds 0..3");
        assert!(
            text.starts_with(
                "# Synod: failed\n\n3 runs of the default suite, seeds 0..3: 2 pass, 1 safety.\n\n## \
                 Failures\n"
            ),
            "{text}"
        );
        assert!(
            text.contains(
                "| safety | linearizability | 1 | safety/stale-read seed 1 | key \"x\": read &lt;2&gt; \
                 &amp; found 1 | `failures/x/repro.toml` |"
            ),
            "{text}"
        );
        assert!(
            text.contains("| safety/stale-read | 2 | 1 | 4 |\n| smoke/one | 1 | 0 | 2 |\n"),
            "{text}"
        );
        assert!(
            text.contains("## Coverage\n\n- never delivered in the fault phase"),
            "{text}"
        );
    }

    #[test]
    fn user_text_is_never_markup() {
        use crate::known::KnownFailure;
        use crate::summary::{FailureRateBound, Vacuity};

        let evil = || "x\r# <b>[link](y)</b> | `".to_owned();
        let mut summary = crate::text::tests::example();
        let failure = &mut summary.failures[0];
        (failure.check, failure.scenario, failure.message) = (evil(), evil(), evil().repeat(9_999));
        summary.known = vec![KnownFailure {
            fingerprint: evil(),
            scenarios: vec![evil()],
            reason: evil(),
            until: evil(),
            runs: 0,
        }];
        summary.vacuous = vec![Vacuity {
            what: "fault".to_owned(),
            name: "kill".to_owned(),
            scenario: Some(evil()),
            runs: 200,
        }];
        summary.scenarios.insert(evil(), Default::default());
        let clean = FailureRateBound {
            runs: 200,
            residual_risk: 0.01,
        };
        summary.without_failure.scenarios.insert(evil(), clean);
        let pairs = &mut summary.coverage.fault_pairs;
        pairs.insert(evil(), [(evil(), 0)].into());
        let text = super::summary(&summary, &evil());
        for markup in ["<b>", "[link]", "\r", " | `x", "</b>"] {
            assert!(!text.contains(markup), "{markup}: {text}");
        }
        assert!(text.len() < 10_000, "{}", text.len());
    }
}
