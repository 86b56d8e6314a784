//! The sentences about unmet requests that all reports share.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use super::{Request, RequestKind, RequestState};
use crate::aliases::{CHECKS, COUNTERS, SCENARIOS};
use crate::summary::Summary;
use crate::table::{count, grouped};

/// The most names in a sentence.
const NAMED_MAX: usize = 20;

/// The same for requests of single scenarios, each of which takes several words.
const OF_SCENARIOS_MAX: usize = 3;

/// Returns one line for each kind of unmet request, and then the engine's warnings.
pub(crate) fn notes(summary: &Summary) -> Vec<String> {
    let mut by_kind = BTreeMap::<_, Vec<_>>::new();
    for request in with_state(summary, RequestState::Unmet) {
        by_kind.entry(request.kind).or_default().push(request);
    }
    let unmet = by_kind.into_iter().map(|(kind, all)| note(kind, all));
    let warnings = crate::warnings::lines(&summary.milestones, "run");
    unmet.chain(warnings).collect()
}

/// Names the scenarios that the time limit has left without a run, if there are any.
pub(crate) fn unrun(summary: &Summary) -> Option<String> {
    let unrun = Vec::from_iter(with_state(summary, RequestState::Unrun));
    let number = count(unrun.len() as u64, "named scenario");
    (!unrun.is_empty()).then(|| {
        format!(
            "the time limit left {number} without a run: {}",
            list(unrun)
        )
    })
}

fn with_state(summary: &Summary, state: RequestState) -> impl Iterator<Item = &Request> {
    summary.requests.iter().filter(move |it| it.state == state)
}

fn note(kind: RequestKind, requests: Vec<&Request>) -> String {
    let title = match kind {
        RequestKind::Seeds => {
            let (done, all) = (grouped(requests[0].effects), count(requests[0].runs, "run"));
            return format!("the time limit ended the sweep after {done} of {all}");
        }
        RequestKind::Scenario => "named scenarios that do not apply to the engine, and did not run",
        RequestKind::ToleratedFault => "faults under `tolerates` that no run injected",
        RequestKind::Fault => "planned faults that took effect in no run",
        RequestKind::Entry => "steps and nemesis faults without effect so far",
        RequestKind::Milestone => "milestones not reached so far",
        RequestKind::Sometimes => "`sometimes` assertions that never held",
        RequestKind::Always => "`always` assertions that no run reached",
        RequestKind::Check => "checks that had nothing to compare",
        RequestKind::Operation => "operations that always failed or timed out",
    };
    format!("{title}: {}", list(requests))
}

/// Lists requests of one kind. Those of single scenarios are ordered by the strength of their evidence.
fn list(mut requests: Vec<&Request>) -> String {
    let (separator, most) = match requests[0].scenario {
        Some(_) => {
            requests.sort_by_key(|it| Reverse(it.runs));
            ("; ", OF_SCENARIOS_MAX)
        }
        None => (", ", NAMED_MAX),
    };
    let mut names = Vec::from_iter(requests.iter().take(most).map(|it| describe(it)));
    if requests.len() > most {
        names.push(format!(
            "and {} more in summary.json",
            requests.len() - most
        ));
    }
    names.join(separator)
}

fn describe(request: &Request) -> String {
    let name = match request.kind {
        RequestKind::Scenario => SCENARIOS.shown(&request.name),
        RequestKind::Check => CHECKS.shown(&request.name),
        RequestKind::Fault | RequestKind::Milestone => COUNTERS.shown(&request.name),
        _ => &request.name,
    };
    match &request.scenario {
        Some(scenario) => {
            let (runs, scenario) = (count(request.runs, "run"), SCENARIOS.shown(scenario));
            format!("`{name}` in {runs} of {scenario}")
        }
        None => format!("`{name}`"),
    }
}
