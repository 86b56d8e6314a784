//! Drafts an issue for each distinct failure of a sweep. The text is deterministic, and contains a
//! marker for finding duplicates in an issue tracker.

mod tracker;

use serde::Serialize;

pub use self::tracker::{FiledIssue, TrackerAction, TrackerUpdate, update_for};
use crate::FailureDetails;
use crate::aliases::{CHECKS, SCENARIOS};
use crate::baseline::{AbsentFailure, FailureStatus};
use crate::correlation::FailureCorrelations;
use crate::fingerprint::SYMPTOM_CAVEAT;
use crate::fingerprint::without_note;
use crate::markdown_escape::{
    code_span, fenced_block, indented_block, markdown_text, one_line, shortened,
};
use crate::summary::Failure;
use crate::table::count;

/// The most characters of the failure's message in a title.
const TITLE_MAX: usize = 160;
/// The most characters of a check's name in a title. GitHub allows 256 for the whole title.
const CHECK_MAX: usize = 60;
/// The most bytes of a body. GitHub rejects more than 65,536 characters; the rest is room for the
/// heading of [`Issue::to_markdown`] and a final newline.
const BODY_MAX: usize = 64_000;
/// The most characters of the failure's message in a body.
const MESSAGE_MAX: usize = 4_000;
/// The most characters of any other user text in a body's sentences.
const PHRASE_MAX: usize = 500;
/// The most bytes of the failure summary in a body.
const SUMMARY_MAX: usize = 24_000;

/// The description of the sweep that found a failure.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct SweepDescription<'a> {
    /// The shell words that start Synod with the sweep's engine.
    pub program: &'a str,
    /// The scenarios and seeds, such as `the default suite, seeds 0..2000`.
    pub title: &'a str,
    /// The number of runs.
    pub runs: u64,
    /// Synod's version, its commit and the hash of its sources.
    pub build: &'a str,
    /// The sweep's run options, with a leading space, to append to a replay command.
    pub options: &'a str,
    /// The name of the tested engine, unless that is the built-in default.
    pub engine: Option<&'a str>,
    /// The commit of the tested program.
    pub tested_commit: Option<&'a str>,
    /// The URL of the CI run.
    pub ci_run: Option<&'a str>,
}

/// The material about one failure in a result folder.
#[derive(Clone, Debug, Default)]
pub struct FailureEvidence<'a> {
    /// The typed facts of the first run.
    pub details: FailureDetails,
    /// The failure summary of that run, with its decisive events and log lines.
    pub summary: Option<String>,
    /// The faults and milestones that set the failing runs apart.
    pub correlations: Option<&'a FailureCorrelations>,
    /// The smallest reproducer, and the flags that it needs.
    pub shrunk: Option<(String, String)>,
    /// The flags that the first run's reproducer needs, if the folder has a bundle for it.
    pub bundle_flags: Option<String>,
    /// The fingerprints of the runs in earlier releases.
    pub former_fingerprints: Vec<String>,
    /// The relation to the baseline.
    pub status: Option<FailureStatus>,
}

/// A draft of an issue.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct Issue {
    /// The failure's fingerprint.
    pub fingerprint: String,
    /// The cause or the symptom, and the check, as plain text. It may differ between sweeps: use
    /// [`Self::marker`] to find duplicates.
    pub title: String,
    /// A string that occurs in this issue's body and in no issue for another fingerprint.
    pub marker: String,
    /// The markers under which earlier releases have filed the failure.
    pub former_markers: Vec<String>,
    /// The body in Markdown, short enough for a GitHub issue.
    pub body: String,
    /// The number of runs with this failure.
    pub runs: u64,
    /// The relation to the baseline, if there is one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub status: Option<FailureStatus>,
    /// The change that the issue tracker needs, if its issues are given.
    #[serde(flatten)]
    pub update: Option<TrackerUpdate>,
}

fn marker_of(fingerprint: &str) -> String {
    format!("synod-fingerprint: {fingerprint}")
}

fn phrase(text: &str) -> String {
    markdown_text(&shortened(text, PHRASE_MAX))
}

impl Issue {
    /// Renders the issue as one Markdown document, with the title as its heading.
    pub fn to_markdown(&self) -> String {
        format!("# {}\n\n{}\n", markdown_text(&self.title), self.body)
    }

    /// Drafts the issue of `failure`, whose scenario must be an argument for `replay`.
    pub fn of(
        failure: &Failure,
        evidence: &FailureEvidence<'_>,
        sweep: &SweepDescription<'_>,
    ) -> Self {
        let Failure {
            fingerprint,
            scenario,
            seed,
            ..
        } = failure;
        let (marker, program) = (marker_of(fingerprint), sweep.program);
        let mut body = format!("<!-- {marker} -->\n");
        body.extend(sweep.engine.map(tracker::engine_marker));
        body += &introduction(failure, evidence, sweep);
        // A truncated command or reproducer would describe a different run, so each is whole or absent.
        let mut add_whole = |section: String, what: &str, file: &str| {
            // All notes must still fit.
            if body.len() + section.len() <= BODY_MAX - 1_000 {
                body.push_str(&section);
            } else {
                body.push_str(&format!(
                    "\nThe {what} is too long for an issue: see `failures/{fingerprint}/{file}` in \
                     the sweep's results.\n"
                ));
            }
        };
        let command = format!(
            "{program} replay {} --seed {seed}{}",
            SCENARIOS.shown(scenario),
            sweep.options
        );
        let (build, command) = (phrase(sweep.build), fenced_block("sh", &command));
        let mut section = format!("\nTo replay the first run, with {build}:\n\n{command}");
        if let Some(flags) = &evidence.bundle_flags {
            let command = format!(
                "{program} replay RESULTS/failures/{fingerprint}/repro.toml{flags} --from-bundle"
            );
            section += "\nOn another machine, download the sweep's results as `RESULTS`, and use their bundle:\n\n";
            section += &fenced_block("sh", &command);
        }
        add_whole(section, "command", "repro.toml");
        if let Some(summary) = &evidence.summary {
            let end = summary
                .char_indices()
                .map(|it| it.0)
                .find(|at| *at >= SUMMARY_MAX);
            let summary = fenced_block("text", &summary[..end.unwrap_or(summary.len())]);
            add_whole(
                format!("\nThe failure summary of that run:\n\n{summary}"),
                "summary",
                "events.txt",
            );
        }
        if let Some((shrunk, flags)) = &evidence.shrunk {
            let section = format!(
                "\nThis is the smallest reproducer found. Save it as `shrunk.toml`, then run {} and \
                 {}:\n\n{}",
                code_span(&format!("{program} replay shrunk.toml{flags}")),
                code_span(&format!("{program} explain shrunk.toml{flags}")),
                fenced_block("toml", shrunk)
            );
            add_whole(section, "smallest reproducer", "shrunk.toml");
        }
        Self {
            fingerprint: fingerprint.clone(),
            title: title(failure, &evidence.details),
            marker,
            former_markers: evidence
                .former_fingerprints
                .iter()
                .map(|it| marker_of(it))
                .collect(),
            body,
            runs: failure.count,
            status: evidence.status,
            update: None,
        }
    }

    /// Drafts a note on a failure that only the baseline has.
    pub fn of_absent(absent: &AbsentFailure) -> Self {
        let (failure, status) = (&absent.failure, absent.status);
        Self {
            fingerprint: failure.fingerprint.clone(),
            title: format!(
                "{}: {}",
                status.name(),
                title(failure, &FailureDetails::default())
            ),
            marker: marker_of(&failure.fingerprint),
            former_markers: Vec::new(),
            body: format!(
                "{} is {}: {}.\n",
                code_span(&failure.fingerprint),
                status.name(),
                absent.evidence()
            ),
            runs: 0,
            status: Some(status),
            update: None,
        }
    }
}

/// Returns the message, the frequency and the origin of a failure.
fn introduction(
    failure: &Failure,
    evidence: &FailureEvidence<'_>,
    sweep: &SweepDescription<'_>,
) -> String {
    let mut text = format!(
        "{} fails ({}) in {} of {} of {}, first {} seed {}:\n\n{}\n",
        code_span(&shortened(CHECKS.shown(&failure.check), CHECK_MAX)),
        phrase(&failure.class),
        count(failure.count, "run"),
        sweep.runs,
        phrase(sweep.title),
        phrase(SCENARIOS.shown(&failure.scenario)),
        failure.seed,
        indented_block(&shortened(&failure.message, MESSAGE_MAX)),
    );
    let code = |text: &str| code_span(&shortened(text, PHRASE_MAX));
    let cause = failure.identity.cause.as_deref();
    let facts = [
        ("Cause", Some(cause.map_or(SYMPTOM_CAVEAT.to_owned(), code))),
        (
            "Compared with the baseline",
            evidence.status.map(|it| it.name().to_owned()),
        ),
        ("Tested commit", sweep.tested_commit.map(phrase)),
        ("CI run", sweep.ci_run.map(link)),
    ];
    for (name, value) in facts {
        text.extend(value.map(|value| format!("- {name}: {value}\n")));
    }
    if let Some(found) = evidence.correlations {
        let (seeds, scenarios) = (
            count(found.seeds, "independent seed"),
            count(found.scenarios, "scenario"),
        );
        text += &format!("\nThe failure occurred with {seeds} in {scenarios}.\n");
        text.extend(found.sentences().iter().map(|it| phrase(it) + "\n"));
    }
    text
}

/// Formats `url` as an autolink, or as text if it cannot be one.
fn link(url: &str) -> String {
    let is_plain = url.len() <= PHRASE_MAX
        && url
            .bytes()
            .all(|it| it.is_ascii_graphic() && !b"<>".contains(&it));
    match is_plain && (url.starts_with("https://") || url.starts_with("http://")) {
        true => format!("<{url}>"),
        false => phrase(url),
    }
}

fn title(failure: &Failure, details: &FailureDetails) -> String {
    let leads = [&failure.identity.cause, &details.anomaly, &details.in_fork];
    let lead = leads
        .into_iter()
        .flatten()
        .next()
        .unwrap_or(&failure.message);
    let first = without_note(lead).lines().next().unwrap_or_default();
    let check = shortened(CHECKS.shown(&failure.check), CHECK_MAX);
    one_line(&format!("{} ({check})", shortened(first.trim(), TITLE_MAX)))
}

#[cfg(test)]
mod tests;
