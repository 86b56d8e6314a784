//! The state of every check and assertion.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::Overview;
use super::markup::{Limits, sentence, table, text};
use crate::aliases::CHECKS;
use crate::markers::violated_assertion;
use crate::summary::Failure;
use crate::table::count;
use crate::text::missing_input;
use crate::{Family, ledger};

/// Whether a check could run in a sweep.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Availability {
    /// The check ran whenever it had input, and counted its comparisons.
    Counted,
    /// The check ran, and counts nothing.
    Uncounted,
    /// The check could not run, for this reason.
    Unavailable(String),
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum State {
    Failed,
    FailedAsExpected,
    Held,
    NeverExercised,
    Unavailable,
}

impl State {
    const fn name(self) -> &'static str {
        match self {
            Self::Failed => "failed",
            Self::FailedAsExpected => "failed as expected",
            Self::Held => "held",
            Self::NeverExercised => "never exercised",
            Self::Unavailable => "unavailable",
        }
    }
}

/// A state, a name and the evidence.
type Row = (State, String, String);

pub(super) fn section(overview: &Overview<'_>, limits: Limits) -> String {
    let (unavailable, available): (Vec<_>, _) = checks(overview)
        .into_iter()
        .partition(|row| row.0 == State::Unavailable);
    let mut checks = group("check-states", "check", available, limits);
    if !unavailable.is_empty() {
        let number = count(unavailable.len() as u64, "check");
        let table = group("unavailable-checks", "check", unavailable, limits);
        checks += &format!(
            "<details><summary>{number} did not apply to this engine or sweep</summary>\n{table}</details>\n"
        );
    }
    let assertions = group(
        "assertion-states",
        "assertion",
        assertions(overview),
        limits,
    );
    match assertions.is_empty() {
        true => checks,
        false => format!("{checks}<h3>The engine's own assertions</h3>\n{assertions}"),
    }
}

fn group(id: &str, kind: &str, mut rows: Vec<Row>, limits: Limits) -> String {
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
            let table = table(id, &[kind, "state", "evidence"], &rows);
            format!("<p>{}</p>\n{table}{note}", Vec::from_iter(counts).join(" "))
        }
    }
}

/// Returns the state and the evidence of each name that `names_of` gives a failure. An unexpected
/// failure replaces an expected one.
fn failed<'a, Names: IntoIterator<Item = &'a str>>(
    overview: &Overview<'a>,
    names_of: impl Fn(&'a Failure) -> Names,
) -> BTreeMap<&'a str, (State, String)> {
    let mut states = BTreeMap::new();
    for (state, failures) in [
        (State::FailedAsExpected, &overview.series.expected),
        (State::Failed, &overview.summary.failures),
    ] {
        let mut totals = BTreeMap::new();
        for (name, runs) in failures
            .iter()
            .flat_map(|it| names_of(it).into_iter().map(|name| (name, it.count)))
        {
            *totals.entry(name).or_insert(0) += runs;
        }
        for (name, runs) in totals {
            states.insert(name, (state, format!("in {}", count(runs, "run"))));
        }
    }
    states
}

fn checks(overview: &Overview<'_>) -> Vec<Row> {
    let mut failed = failed(overview, |failure| {
        let files = overview.files.get(&failure.fingerprint);
        let inner = files.and_then(|files| files.inner_check.as_deref());
        inner
            .filter(|it| *it != failure.check)
            .into_iter()
            .chain([&*failure.check])
    });
    // Several checks can notice one cause.
    let by_check = |it: &Failure| overview.series.runs_by_check.get(&it.fingerprint);
    for (check, runs) in overview
        .summary
        .failures
        .iter()
        .filter_map(by_check)
        .flatten()
    {
        let state = || (State::Failed, format!("in {}", count(*runs, "run")));
        failed.entry(check).or_insert_with(state);
    }
    let summary = overview.summary;
    let names = overview
        .checks
        .keys()
        .chain(summary.checks.keys())
        .chain(summary.unavailable_checks.keys());
    let names: BTreeSet<_> = names
        .map(String::as_str)
        .chain(failed.keys().copied())
        .collect();
    let row = |name: &str| {
        let activity = summary.checks.get(name).filter(|it| it.times > 0);
        let (state, evidence) = match (
            activity,
            summary.unavailable_checks.get(name),
            overview.checks.get(name),
        ) {
            _ if failed.contains_key(name) => failed[name].clone(),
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

fn assertions(overview: &Overview<'_>) -> Vec<Row> {
    let summary = overview.summary;
    let failed = failed(overview, |failure| {
        // A failure that its scenario expects has no folder, so only its message is left.
        let files = overview.files.get(&failure.fingerprint);
        let stored = files.and_then(|files| files.assertion.as_deref());
        stored.or_else(|| violated_assertion(&failure.check, &failure.message))
    });
    let mut rows = Vec::new();
    for (family, kind, gap) in [
        (Family::Always, "always", "no run reached it"),
        (
            Family::Sometimes,
            "sometimes",
            "its condition was true in no run",
        ),
    ] {
        for (name, runs) in ledger::assertions(summary, family) {
            let held = format!("its condition was true in {}", count(runs, "run"));
            let (state, evidence) = match runs {
                _ if family == Family::Always && failed.contains_key(name) => continue,
                0 => (State::NeverExercised, gap.to_owned()),
                _ => (State::Held, held),
            };
            rows.push((state, format!("{kind}: {name}"), evidence));
        }
    }
    for (name, (state, evidence)) in failed {
        rows.push((state, format!("always: {name}"), evidence));
    }
    rows
}
