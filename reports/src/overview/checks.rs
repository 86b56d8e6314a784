//! The state of every check and assertion.

use std::collections::{BTreeMap, BTreeSet};

use super::Overview;
use super::markup::{Limits, sentence, table, text};
use crate::aliases::CHECKS;
use crate::markers::{ALWAYS, SOMETIMES};
use crate::summary::Summary;
use crate::table::count;
use crate::text::missing_input;

/// The check of the engine's own `always` and `unreachable` assertions.
const ALWAYS_CHECK: &str = "always";

/// Whether a check could run in a sweep.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Availability {
    /// The check ran whenever it had input, and counted its comparisons.
    Counted,
    /// The check ran, and counts nothing.
    Uncounted,
    /// The check could not run, for this reason.
    Unavailable(&'static str),
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum State {
    Failed,
    Held,
    NeverExercised,
    Unavailable,
}

impl State {
    const fn name(self) -> &'static str {
        match self {
            Self::Failed => "failed",
            Self::Held => "held",
            Self::NeverExercised => "never exercised",
            Self::Unavailable => "unavailable",
        }
    }
}

/// A state, a name and the evidence.
type Row = (State, String, String);

pub(super) fn section(overview: &Overview<'_>, limits: Limits) -> String {
    let checks = group("check", checks(overview), limits);
    let assertions = group("assertion", assertions(overview.summary), limits);
    match assertions.is_empty() {
        true => checks,
        false => format!(
            "{checks}<h3>The engine's own assertions</h3>\n{assertions}\
             <p class=\"note\">An <code>always</code> that no run reached is not listed.</p>\n"
        ),
    }
}

fn group(kind: &str, mut rows: Vec<Row>, limits: Limits) -> String {
    rows.sort();
    let mut counts = BTreeMap::new();
    rows.iter()
        .for_each(|(state, ..)| *counts.entry(*state).or_insert(0) += 1);
    let tag = |state: State, label: &str| {
        format!(
            "<span class=\"tag {}\">{label}</span>",
            state.name().replace(' ', "-")
        )
    };
    let counts = counts
        .iter()
        .map(|(state, count)| tag(*state, &format!("{count} {}", state.name())));
    let row = |(state, name, evidence): &Row| {
        let (name, state, evidence) = (text(name), tag(*state, state.name()), sentence(evidence));
        format!("<tr><td><code>{name}</code></td><td>{state}</td><td>{evidence}</td></tr>\n")
    };
    match limits.join(rows.iter().map(row), rows.len()) {
        _ if rows.is_empty() => String::new(),
        (rows, note) => {
            let table = table(
                &format!("{kind}-states"),
                &[kind, "state", "evidence"],
                &rows,
            );
            format!("<p>{}</p>\n{table}{note}", Vec::from_iter(counts).join(" "))
        }
    }
}

fn checks(overview: &Overview<'_>) -> Vec<Row> {
    let summary = overview.summary;
    let mut names: BTreeSet<_> = overview
        .checks
        .keys()
        .chain(summary.checks.keys())
        .collect();
    names.extend(
        summary
            .unjudged
            .keys()
            .chain(summary.failures.iter().map(|it| &it.check)),
    );
    let row = |name: &String| {
        let failures = summary.failures.iter().filter(|it| it.check == *name);
        let failed: u64 = failures.map(|it| it.count).sum();
        let activity = summary.checks.get(name).filter(|it| it.times > 0);
        let (state, evidence) = match (
            activity,
            summary.unjudged.get(name),
            overview.checks.get(name),
        ) {
            _ if failed > 0 => (State::Failed, format!("in {}", count(failed, "run"))),
            (Some(activity), ..) if activity.compared == 0 => (
                State::Held,
                format!("{}, in no passing run", count(activity.times, "comparison")),
            ),
            (Some(activity), ..) => {
                let (times, runs) = (
                    count(activity.times, "comparison"),
                    count(activity.compared, "passing run"),
                );
                (State::Held, format!("{times}; {runs}"))
            }
            (_, Some(input), _) => (
                State::Unavailable,
                format!("needs {}", missing_input(input)),
            ),
            (.., Some(Availability::Unavailable(reason))) => {
                (State::Unavailable, (*reason).to_owned())
            }
            (.., Some(Availability::Uncounted)) if summary.runs > 0 => {
                (State::Held, "evaluations are not counted".to_owned())
            }
            _ => (State::NeverExercised, "no input in any run".to_owned()),
        };
        (state, CHECKS.shown(name).to_owned(), evidence)
    };
    names.into_iter().map(row).collect()
}

fn assertions(summary: &Summary) -> Vec<Row> {
    // The message of a violation has the assertion's name between its first two quotes.
    let mut failed = BTreeMap::new();
    for failure in summary
        .failures
        .iter()
        .filter(|it| it.check == ALWAYS_CHECK)
    {
        let name = failure.message.split('"').nth(1).unwrap_or_default();
        *failed.entry(name).or_insert(0) += failure.count;
    }
    let keys: BTreeSet<_> = summary
        .scenarios
        .values()
        .flat_map(|it| it.milestones.keys())
        .collect();
    let row = |key: &String| {
        let name = match key.strip_prefix(ALWAYS) {
            Some(name) if failed.contains_key(name) => return None,
            Some(name) => format!("always: {name}"),
            None => format!("sometimes: {}", key.strip_prefix(SOMETIMES)?),
        };
        Some(match summary.milestones.get(key).copied().unwrap_or(0) {
            0 => (
                State::NeverExercised,
                name,
                "its condition was true in no run".to_owned(),
            ),
            runs => (
                State::Held,
                name,
                format!("its condition was true in {}", count(runs, "run")),
            ),
        })
    };
    let violation = |(name, runs): (&&str, &u64)| {
        (
            State::Failed,
            format!("always: {name}"),
            format!("in {}", count(*runs, "run")),
        )
    };
    keys.into_iter()
        .filter_map(row)
        .chain(failed.iter().map(violation))
        .collect()
}
