//! Drafts an issue for each distinct failure of a sweep. The text is deterministic, and contains a
//! marker for finding duplicates in an issue tracker.

use serde::Serialize;

use crate::FailureDetails;
use crate::aliases::{CHECKS, SCENARIOS};
use crate::correlation::FailureCorrelations;
use crate::markdown_escape::{
    code_span, fenced_block, indented_block, markdown_text, one_line, shortened,
};
use crate::summary::Failure;
use crate::table::count;

/// The most characters of the failure's message in a title.
const TITLE_MAX: usize = 90;
/// The most characters of a check's name in a title. GitHub allows 256 for the whole title.
const CHECK_MAX: usize = 60;
/// The most bytes of a body. GitHub rejects more than 65,536 characters; the rest is room for the
/// heading of [`Issue::to_markdown`] and a final newline.
const BODY_MAX: usize = 64_000;
/// The most characters of the failure's message in a body.
const MESSAGE_MAX: usize = 4_000;
/// The most characters of any other user text in a body's sentences.
const PHRASE_MAX: usize = 500;

/// The description of the sweep that found a failure.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SweepDescription<'a> {
    /// The scenarios and seeds, such as `the default suite, seeds 0..2000`.
    pub title: &'a str,
    /// The number of runs.
    pub runs: u64,
    /// The version, the commit and the hash of the sources.
    pub build: &'a str,
    /// The sweep's run options, with a leading space, to append to a replay command.
    pub options: &'a str,
}

/// A draft of an issue.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct Issue {
    /// The failure's fingerprint.
    pub fingerprint: String,
    /// The check and the start of the first failing run's message, as plain text. It may differ
    /// between sweeps: use [`Self::marker`] to find duplicates.
    pub title: String,
    /// A string that occurs in this issue's body and in no issue for another failure.
    pub marker: String,
    /// The body in Markdown, short enough for a GitHub issue.
    pub body: String,
    /// The number of runs with this failure.
    pub runs: u64,
}

impl Issue {
    /// Renders the issue as one Markdown document, with the title as its heading.
    pub fn to_markdown(&self) -> String {
        format!("# {}\n\n{}\n", markdown_text(&self.title), self.body)
    }
}

/// Drafts an issue whose commands start with `program`. `shrunk` is a reproducer, with the flags that it needs.
pub fn issue(
    program: &str,
    failure: &Failure,
    details: &FailureDetails,
    preceded: Option<&FailureCorrelations>,
    shrunk: Option<(&str, &str)>,
    sweep: &SweepDescription<'_>,
) -> Issue {
    let Failure {
        fingerprint,
        class,
        check,
        message,
        scenario,
        seed,
        ..
    } = failure;
    let phrase = |text: &str| markdown_text(&shortened(text, PHRASE_MAX));
    let marker = format!("synod-fingerprint: {fingerprint}");
    let scenario = SCENARIOS.shown(scenario);
    let mut body = format!(
        "<!-- {marker} -->\n{} fails ({}) in {} of {} of {}, first {} seed {seed}:\n\n{}",
        code_span(&shortened(CHECKS.shown(check), CHECK_MAX)),
        phrase(class),
        count(failure.count, "run"),
        sweep.runs,
        phrase(sweep.title),
        phrase(scenario),
        indented_block(&shortened(message, MESSAGE_MAX)),
    );
    if let Some(preceded) = preceded {
        body.push_str(&format!(
            "\nThe failure occurred with {} in {}.\n",
            count(preceded.seeds, "independent seed"),
            count(preceded.scenarios, "scenario")
        ));
        for sentence in preceded.sentences() {
            body.push_str(&format!("{}\n", phrase(&sentence)));
        }
    }
    // A truncated command or reproducer would describe a different run, so each is whole or absent.
    let mut add_whole = |section: String, what: &str, file: &str| {
        // Both notes must still fit.
        if body.len() + section.len() <= BODY_MAX - 1_000 {
            body.push_str(&section);
        } else {
            body.push_str(&format!(
                "\nThe {what} is too long for an issue: see `failures/{fingerprint}/{file}` in \
                 the sweep's results.\n"
            ));
        }
    };
    let command = format!("{program} replay {scenario} --seed {seed}{}", sweep.options);
    let (build, command) = (phrase(sweep.build), fenced_block("sh", &command));
    add_whole(
        format!("\nWith {build}:\n\n{command}"),
        "command",
        "repro.toml",
    );
    if let Some((shrunk, flags)) = shrunk {
        let section = format!(
            "\nThis is the smallest reproducer found. Save it as `shrunk.toml`, then run {} and \
             {}:\n\n{}",
            code_span(&format!("{program} replay shrunk.toml{flags}")),
            code_span(&format!("{program} explain shrunk.toml{flags}")),
            fenced_block("toml", shrunk)
        );
        add_whole(section, "smallest reproducer", "shrunk.toml");
    }
    Issue {
        fingerprint: fingerprint.clone(),
        title: title(check, details.in_fork.as_ref().unwrap_or(message)),
        marker,
        body,
        runs: failure.count,
    }
}

fn title(check: &str, message: &str) -> String {
    let first = message.lines().next().unwrap_or_default();
    // Some messages begin with the check's name.
    let rest = first
        .strip_prefix(check)
        .and_then(|it| it.strip_prefix([' ', ':']));
    let short = shortened(rest.unwrap_or(first).trim(), TITLE_MAX);
    one_line(&format!(
        "{}: {short}",
        shortened(CHECKS.shown(check), CHECK_MAX)
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn draft(failure: &Failure, shrunk: Option<&str>, sweep: &SweepDescription<'_>) -> Issue {
        let details = FailureDetails::of_message(&failure.check, &failure.message);
        let shrunk = shrunk.map(|text| (text, ""));
        issue(
            crate::command::BUILT_IN,
            failure,
            &details,
            None,
            shrunk,
            sweep,
        )
    }

    #[test]
    fn issue_has_its_marker_command_and_reproducer() {
        let summary = crate::text::tests::example();
        let mut failure = summary.failures[0].clone();
        let sweep = SweepDescription {
            title: "the default suite, seeds 0..3",
            runs: 3,
            build: "synod 1, commit abc",
            options: " --checks client",
        };
        let one = draft(&failure, Some("format = 1\n"), &sweep);
        assert!(one.body.starts_with(&format!("<!-- {} -->\n", one.marker)));
        let has = |part: &str| assert!(one.body.contains(part), "{part}: {}", one.body);
        has(
            "in 1 run of 3 of the default suite, seeds 0..3, first safety/stale-read seed 1:\n\n    key",
        );
        has("synod replay safety/stale-read --seed 1 --checks client\n```\n");
        has("```toml\nformat = 1\n```\n");
        failure.message = "key \"other\": read <77> & found 8".to_owned();
        let other = draft(&failure, None, &sweep);
        assert_eq!(one.marker, other.marker);
        assert_eq!(other.title, format!("linearizability: {}", failure.message));
        assert!(
            other
                .to_markdown()
                .contains("read &lt;77&gt; &amp; found 8\n")
        );
    }

    #[test]
    fn a_title_keeps_its_numbers_and_is_one_short_line() {
        assert_eq!(
            title("ghost", "r1 lost slot 4\nmore"),
            "reference-model: r1 lost slot 4"
        );
        assert_eq!(title("contract", "contract x: 1\r2"), "assertion: x: 1 2");
        assert_eq!(
            title("port", "ports differ"),
            "adapter-misuse: ports differ"
        );
        let long = "é".repeat(999);
        assert!(title(&long, &long).chars().count() <= 256);
    }

    /// An issue in which all user text is `text`.
    fn issue_of(text: &str, shrunk: &str) -> Issue {
        let failure = Failure {
            check: text.to_owned(),
            message: text.to_owned(),
            scenario: text.to_owned(),
            ..crate::text::tests::example().failures.remove(0)
        };
        let sweep = SweepDescription {
            title: text,
            runs: 3,
            build: text,
            options: text,
        };
        draft(&failure, Some(shrunk), &sweep)
    }

    #[test]
    fn user_text_stays_inside_its_code_block() {
        let evil = "a\n```\n# Heading\r<b>";
        let body = issue_of(evil, evil).body;
        // The first sentence starts with the check's name as inline code.
        let (_, body) = body.split_once(" fails (").expect("the first sentence");
        let outside: String = body.split("\n````").step_by(2).collect();
        assert_eq!(body.matches("\n````").count(), 4, "{body}");
        let starts_block = |line: &str| line.starts_with(['#', '`']);
        assert!(!outside.split(['\n', '\r']).any(starts_block), "{body}");
    }

    #[test]
    fn a_body_fits_into_a_github_issue() {
        for text in ["x", "\n", "&", "@", "`", "𝄞", "𝄞\n"] {
            for (times, shrunk) in [(1, 62_000), (1, 70_000), (3_000, 1), (99_999, 30_000)] {
                let shrunk = "s".repeat(shrunk);
                let issue = issue_of(&text.repeat(times), &shrunk);
                let bytes = issue.to_markdown().len();
                assert!(bytes < 65_536, "{text:?} {times}: {bytes}");
                assert!(issue.body.contains(&issue.marker));
                let is_named = issue.body.contains("/shrunk.toml` in the sweep's results");
                assert_ne!(issue.body.contains(&format!("\n{shrunk}\n")), is_named);
            }
        }
    }
}
