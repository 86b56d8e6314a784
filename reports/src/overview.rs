//! Renders a sweep as one HTML page, `index.html`.
//!
//! The page has no script, and its content security policy forbids scripts and network access. All text from
//! a scenario or an engine passes through one function that clips and escapes it.

mod checks;
mod coverage;
mod failures;
mod latency;
mod markup;
mod plot;
mod series;
#[cfg(test)]
mod tests;
mod totals;

use std::collections::BTreeMap;

pub use checks::Availability;
pub use failures::FailureFiles;
use markup::{Limits, text};
pub use series::RunSeries;

use crate::reach;
use crate::summary::Summary;
use crate::table::{count, rounded};
use crate::text::verdicts;
use crate::verdict::{ReasonKind, SweepVerdict};

/// The exclusive upper bound on the size of the page, in bytes.
pub const BYTES_MAX: usize = 2_000_000;

/// The content of the page.
#[derive(Clone)]
pub struct Overview<'a> {
    /// The totals of the sweep.
    pub summary: &'a Summary,
    /// The facts about its runs that the totals lack.
    pub series: &'a RunSeries,
    /// A description of the sweep.
    pub title: &'a str,
    /// The commands and files of each failure and inconclusive run, by fingerprint.
    pub files: BTreeMap<String, FailureFiles>,
    /// Every check that the simulator has, by its stored name.
    pub checks: BTreeMap<String, Availability>,
    /// The verdict. The default is the verdict on the runs alone.
    pub verdict: Option<&'a SweepVerdict>,
}

impl<'a> Overview<'a> {
    /// Creates an overview without files, which lists only the checks that the summary names.
    pub const fn new(summary: &'a Summary, series: &'a RunSeries, title: &'a str) -> Self {
        Self {
            summary,
            series,
            title,
            files: BTreeMap::new(),
            checks: BTreeMap::new(),
            verdict: None,
        }
    }

    /// Renders the page. Long lists are cut, with a note, until it is below [`BYTES_MAX`].
    pub fn html(&self) -> String {
        let mut limits = Limits { rows: 1024 };
        loop {
            let page = self.render(limits);
            if page.len() < BYTES_MAX || limits.rows == 0 {
                return page;
            }
            limits.rows /= 2;
        }
    }

    fn render(&self, limits: Limits) -> String {
        let sections = [
            ("failures", "Failures", failures::failures(self, limits)),
            (
                "gaps",
                "Untested cases and warnings",
                totals::gaps(self.summary, limits),
            ),
            (
                "checks",
                "Checks and assertions",
                checks::section(self, limits),
            ),
            ("growth", "Would more seeds help?", coverage::growth(self)),
            ("latency", "Latency and recovery", latency::section(self)),
            (
                "pairs",
                "Coverage of fault and feature pairs",
                coverage::heat_map(&self.summary.coverage, limits),
            ),
            (
                "reach",
                "Situations and knobs",
                markup::block("overlaps", &reach::overlap_table(self.summary))
                    + &limits.table(
                        "knobs",
                        &reach::KNOB_HEADING,
                        &reach::knob_rows(self.summary),
                    ),
            ),
            ("excused", "Excused runs", failures::excused(self, limits)),
            (
                "totals",
                "Scenarios and totals",
                totals::section(self.summary, limits),
            ),
        ];
        let (mut links, mut body) = (String::new(), String::new());
        for (id, heading, content) in sections.iter().filter(|(.., content)| !content.is_empty()) {
            links += &format!("<a href=\"#{id}\">{heading}</a>");
            body += &format!("<section id=\"{id}\"><h2>{heading}</h2>\n{content}</section>\n");
        }
        let of_runs = SweepVerdict::of(self.summary);
        let verdict = self.verdict.unwrap_or(&of_runs);
        let (outcome, title) = (verdict.status().name(), text(self.title));
        format!(
            "<!doctype html>\n<html lang=\"en\"><head><meta charset=\"utf-8\">\n\
             <meta http-equiv=\"Content-Security-Policy\" content=\"default-src 'none'; style-src 'unsafe-inline'\">\n\
             <meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n\
             <title>Synod: {outcome}, {title}</title>\n<style>\n{}</style></head>\n<body>\n\
             <header class=\"{outcome}\"><h1>Sweep <span id=\"verdict\">{outcome}</span></h1>\n\
             <p id=\"runs\">{} of {title}: {}.</p>{}<p id=\"meaning\">{}</p></header>\n\
             <nav>{links}</nav>\n{body}</body></html>\n",
            include_str!("overview/overview.css"),
            count(self.summary.runs, "run"),
            verdicts(self.summary),
            limits.list(&verdict.sentences()),
            meaning(self.summary, verdict),
        )
    }
}

/// Says what the verdict does and does not show.
fn meaning(summary: &Summary, verdict: &SweepVerdict) -> String {
    let sentence = match verdict.reasons().first().map(|it| it.kind) {
        None if summary.known_runs() > 0 => {
            "Every failure is a known one, which does not fail the sweep."
        }
        None if summary.residual_risk < 1.0 => {
            return format!(
                "With 95 % confidence, fewer than {} % of such runs fail the checks that ran.",
                rounded(summary.residual_risk * 100.0)
            );
        }
        None => {
            "No run was checked to its end without a failure, so the sweep bounds no failure rate."
        }
        Some(ReasonKind::UnrunScenarios) => {
            "The time limit ended the sweep before every named scenario had run."
        }
        Some(ReasonKind::HarnessError) => "Synod itself failed, so the results may be incomplete.",
        Some(ReasonKind::AmbiguousKnownFailure) => {
            "One known failure covers several causes, so it may hide a new one."
        }
        Some(ReasonKind::CostDrift) => "No run had a new failure, but a tracked cost changed.",
        Some(ReasonKind::FailedRuns | ReasonKind::InterruptedShrinking) => {
            "A failing run ends at its first violation, so one failure can hide others."
        }
        Some(ReasonKind::Nondeterminism) => {
            "Two executions of one seed differed, so failures may not replay."
        }
        Some(ReasonKind::Interruption | ReasonKind::MissingShards) => {
            "Some runs are missing. Those that ran had no new failure."
        }
        Some(ReasonKind::NothingTested | ReasonKind::Unexercised) => {
            "No run failed, but the sweep did not exercise all that it must."
        }
        Some(ReasonKind::InconclusiveRuns) => {
            "No run failed, but some reached a limit before their verdict."
        }
    };
    sentence.to_owned()
}
