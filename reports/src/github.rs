//! Output for GitHub Actions: annotations on the files of failing scenarios, and step summaries.
//!
//! An annotation is a line that a step prints (see "Workflow commands for GitHub Actions").

use crate::aliases::{CHECKS, run_name};
use crate::summary::{Failure, Summary};
use crate::text::vacuity;
use crate::verdict::SweepVerdict;

/// The number of annotations of one type that GitHub shows per step. It drops the rest.
const ANNOTATIONS_MAX: usize = 10;

/// Returns one workflow command per annotation. `file_of` maps a scenario's name to its path from
/// the repository's root, if the scenario is in the repository.
pub fn annotations(
    summary: &Summary,
    verdict: &SweepVerdict,
    file_of: impl Fn(&str) -> Option<String>,
) -> Vec<String> {
    let reasons = verdict.reasons().iter().filter(|it| !it.kind.is_itemised());
    let reasons = reasons.map(|it| {
        format!(
            "::error title={}::{}",
            it.kind.status().name(),
            data(&it.message)
        )
    });
    let warnings = verdict.warnings().iter();
    let warnings = warnings.map(|it| format!("::warning title=known failure::{}", data(it)));
    let is_new = |failure: &&Failure| !failure.is_known(&summary.known);
    let failures = summary.failures.iter().filter(is_new).map(|failure| {
        let file = file_of(&failure.scenario).map_or_else(String::new, |file| {
            format!("file={},line=1,", property(&file))
        });
        format!("::error {file}{}", title_and_message(failure))
    });
    let undecided = summary.undecided.iter();
    let undecided = undecided.map(|it| format!("::warning {}", title_and_message(it)));
    let vacuous = summary
        .vacuous
        .iter()
        .map(|found| format!("::error title=vacuous::{}", data(&vacuity(found))));
    let untested = crate::ledger::notes(summary).into_iter();
    let untested = untested.map(|note| format!("::notice title=untested::{}", data(&note)));
    failures
        .chain(reasons)
        .chain(vacuous)
        .chain(undecided)
        .chain(warnings)
        .chain(untested)
        .take(ANNOTATIONS_MAX)
        .collect()
}

fn title_and_message(failure: &Failure) -> String {
    let title = property(&run_name(&failure.scenario, failure.seed));
    let check = CHECKS.shown(&failure.check);
    let message = data(&format!("{check}: {}", failure.message));
    format!("title={title}::{message}")
}

/// Rewrites text so that a GitHub Actions runner finds no workflow command in it.
///
/// The runner obeys `::` at the start of a line, after any white space, and `##[` anywhere. One
/// character of each becomes a `\u` escape, which keeps the value of a JSON string.
pub fn without_commands(text: &str) -> String {
    let defuse = |line: &str| {
        if line.trim_start().starts_with("::") {
            line.replacen(':', r"\u003a", 1)
        } else {
            line.to_owned()
        }
    };
    let lines: String = text.split_inclusive(['\n', '\r']).map(defuse).collect();
    lines.replace("##[", r"##\u005b")
}

/// Cuts a step summary at a line end so that it fits after `used` bytes of the same step. The
/// runner discards a summary above 1 MiB.
pub fn step_summary(markdown: &str, used: u64) -> String {
    const BYTES_MAX: u64 = 1 << 20;
    const NOTE: &str = "\nTruncated: the whole summary is `summary.md` in the results.\n";
    let room = usize::try_from(BYTES_MAX.saturating_sub(used)).unwrap_or_default();
    if markdown.len() <= room {
        return markdown.to_owned();
    }
    let Some(room) = room.checked_sub(NOTE.len()) else {
        return String::new();
    };
    let line_end = markdown.as_bytes()[..room]
        .iter()
        .rposition(|it| *it == b'\n');
    format!("{}{NOTE}", &markdown[..line_end.map_or(0, |end| end + 1)])
}

/// Escapes the message of a workflow command.
fn data(text: &str) -> String {
    text.replace('%', "%25")
        .replace('\r', "%0D")
        .replace('\n', "%0A")
}

/// Escapes a property of a workflow command, in which `:` and `,` are also delimiters.
fn property(text: &str) -> String {
    data(text).replace(':', "%3A").replace(',', "%2C")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failure_is_annotated_on_its_scenario_file() {
        let mut summary = crate::text::tests::example();
        summary.failures[0].message = "a: 50%\nof it".to_owned();
        summary.failures[0].scenario = "safety/a,b".to_owned();
        let file = |name: &str| Some(format!("scenarios/{name}.toml"));
        assert_eq!(
            annotations(&summary, &SweepVerdict::of(&summary), file),
            [
                "::error file=scenarios/safety/a%2Cb.toml,line=1,title=safety/a%2Cb seed 1::\
                 linearizability: a: 50%25%0Aof it"
            ]
        );
        let one = summary.failures[0].clone();
        summary.failures = vec![one; 30];
        let many = annotations(&summary, &SweepVerdict::of(&summary), |_| None);
        assert_eq!(many.len(), ANNOTATIONS_MAX);
        assert!(
            many[0].starts_with("::error title=safety/a%2Cb"),
            "{}",
            many[0]
        );
    }

    #[test]
    fn commands_are_defused_and_json_keeps_its_value() {
        assert_eq!(
            without_commands("a::b\n  ::error::x\r:::y ##[z]"),
            "a::b\n  \\u003a:error::x\r\\u003a::y ##\\u005bz]"
        );
        let value = serde_json::json!(["\n::error::x", "\\##[error]"]);
        let json = without_commands(&format!("{value:#}"));
        assert!(!json.contains("##["));
        assert_eq!(serde_json::from_str(&json).ok(), Some(value));
        let page = crate::page::html::html(&Default::default());
        assert_eq!(without_commands(&page), page);
    }

    #[test]
    fn a_step_summary_stays_within_its_limit() {
        let long = "é line\n".repeat(200_000);
        assert_eq!(step_summary("short\n", 9), "short\n");
        let cut = step_summary(&long, 1_001);
        assert!((1_000_000..=(1 << 20) - 1_001).contains(&cut.len()));
        assert!(cut.contains("é line\n\nTruncated"));
        assert_eq!(step_summary(&long, 1 << 20), "");
    }
}
