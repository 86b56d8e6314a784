//! The one list of everything that a sweep's command, scenarios and server file ask for, with the
//! number of real effects of each entry.
//!
//! The [verdict](crate::verdict) and every report take unmet requests from this list. A new kind of
//! request needs a [`RequestKind`] and a line in `account`, and no change in any report.

mod notes;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

pub(crate) use self::notes::{notes, unrun};
use crate::Family;
use crate::fault_entry::FaultEntry;
use crate::summary::{
    CHECK_ACTIVITY_ONE_IN, ScenarioRequirements, ScenarioTotals, Summary, VACUITY_RUNS_MIN, Vacuity,
};
use crate::verdict::Status;

/// In the default suite, a gap in fewer runs of a scenario is usually chance. It counts as unmet only
/// if these runs are a quarter of the sweep.
const SUITE_RUNS_MIN: u64 = 30;

const ISOLATION: &str = "isolation";

/// The thing that a request asks for, and so the meaning of its effects.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum RequestKind {
    /// The range of seeds. An effect is a run.
    Seeds,
    /// A scenario or reproducer that the command names. An effect is a run.
    Scenario,
    /// A class of faults under `tolerates` in the server file. An effect is one of such a fault.
    ToleratedFault,
    /// A kind of fault that a plan contains.
    Fault,
    /// A step, a nemesis fault or the event of its `until`. The effect of an `invoke` is that it is sent.
    Entry,
    /// A required milestone or `sometimes` assertion. An effect is a run that reached it.
    Milestone,
    /// A `sometimes` assertion of the engine. An effect is a run in which it held.
    Sometimes,
    /// An `always` assertion of the engine. An effect is a run that reached it.
    Always,
    /// An enabled check. An effect is a run in which it compared something.
    Check,
    /// A kind of operation that the workload invoked. An effect is an answer.
    Operation,
}

/// What the effects of a request show.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum RequestState {
    /// The request had its effect.
    Met,
    /// It had none, but it had no fair chance: its runs were few, or ended early at a failure.
    Undecided,
    /// It had none. Every report says so, but the sweep may pass.
    Unmet,
    /// It had none in so many runs that the sweep is vacuous.
    Vacuous,
    /// The time limit ended the sweep before this scenario's first run, so the sweep is inconclusive.
    Unrun,
}

/// One thing that was asked of a sweep.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Request {
    /// The kind of the request.
    pub kind: RequestKind,
    /// Its name, such as `kill` or `kill (step 2, line 14)`.
    pub name: String,
    /// The scenario that asks for it. Null if the counts are those of the whole sweep.
    pub scenario: Option<String>,
    /// The number of runs that could have had the effect.
    pub runs: u64,
    /// The number of effects.
    pub effects: u64,
    /// What these counts show.
    pub state: RequestState,
}

/// The requests of a sweep's command and server file. Those of a scenario are in its results, and in
/// its [`ScenarioRequirements`].
#[derive(Clone, Debug, Default)]
pub struct SweepRequests {
    /// The range of seeds and the number of its runs, unless it is endless.
    pub seeds: Option<(String, u64)>,
    /// The named scenarios and reproducers that must run. It is empty for the default suite.
    pub scenarios: Vec<String>,
    /// The named scenarios that do not apply to the engine.
    pub inapplicable: Vec<String>,
    /// The kinds of fault in each class that the server file tolerates.
    pub tolerated: BTreeMap<String, Vec<String>>,
    /// The checks of `--only`, if the sweep is vacuous unless one of them compares something.
    pub needed_checks: Vec<String>,
}

/// Fills in [`Summary::requests`], and [`Summary::vacuous`] as its view.
pub(crate) fn account(
    summary: &mut Summary,
    asked: &SweepRequests,
    demands: &BTreeMap<String, ScenarioRequirements>,
) {
    let is_complete = matches!(
        summary.ending(),
        Status::Passed | Status::Inconclusive | Status::Vacuous
    );
    let mut requests = of_command(summary, asked);
    requests.extend(of_scenarios(summary, asked, demands));
    requests.extend(of_assertions(summary));
    for request in &mut requests {
        // A failing run ends before its later faults, and `--max-fail` or Ctrl-C before later runs.
        let is_assertion = matches!(request.kind, RequestKind::Sometimes | RequestKind::Always);
        let is_open = matches!(request.state, RequestState::Unmet | RequestState::Unrun);
        if is_open && !is_complete && !is_assertion {
            request.state = RequestState::Undecided;
        }
    }
    if is_complete {
        require_one_check(summary, &asked.needed_checks, &mut requests);
        // Transactions that never overlap satisfy every level.
        if summary
            .checks
            .get(ISOLATION)
            .is_some_and(|it| it.decided > 0)
        {
            require_one_check(summary, &[ISOLATION.to_owned()], &mut requests);
        }
    }
    let vacuous = requests
        .iter()
        .filter(|it| it.state == RequestState::Vacuous);
    summary.vacuous = vacuous.map(Request::to_vacuity).collect();
    summary.requests = requests;
}

impl Request {
    /// Returns a request of the whole sweep, which is `otherwise` if it had no effect.
    fn new(
        kind: RequestKind,
        name: &str,
        runs: u64,
        effects: u64,
        otherwise: RequestState,
    ) -> Self {
        Self {
            kind,
            name: name.to_owned(),
            scenario: None,
            runs,
            effects,
            state: if effects > 0 {
                RequestState::Met
            } else {
                otherwise
            },
        }
    }

    /// Returns a request that makes the sweep vacuous if enough runs have not met it.
    fn required(
        kind: RequestKind,
        name: &str,
        runs: u64,
        effects: u64,
        otherwise: RequestState,
    ) -> Self {
        let mut request = Self::new(kind, name, runs, effects, otherwise);
        let floor = match kind {
            RequestKind::Check => runs / CHECK_ACTIVITY_ONE_IN,
            _ => 0,
        };
        if runs >= VACUITY_RUNS_MIN && effects <= floor {
            request.state = RequestState::Vacuous;
        }
        request
    }

    fn to_vacuity(&self) -> Vacuity {
        let what = match self.kind {
            RequestKind::Check => "check",
            RequestKind::Operation => "operation",
            RequestKind::Milestone => "milestone",
            _ => "fault",
        };
        Vacuity {
            what: what.to_owned(),
            name: self.name.clone(),
            scenario: self.scenario.clone(),
            runs: self.runs,
        }
    }
}

fn of_command(summary: &Summary, asked: &SweepRequests) -> Vec<Request> {
    use RequestKind::{Scenario, Seeds, ToleratedFault};
    use RequestState::{Met, Unmet, Unrun};
    let seeds = asked.seeds.iter().map(|(range, runs)| Request {
        state: if summary.runs < *runs { Unmet } else { Met },
        ..Request::new(Seeds, range, *runs, summary.runs, Unmet)
    });
    let named = asked.scenarios.iter().map(|name| {
        let runs = summary.scenarios.get(name).map_or(0, |it| it.runs);
        Request::new(Scenario, name, runs, runs, Unrun)
    });
    let inapplicable = asked.inapplicable.iter();
    let inapplicable = inapplicable.map(|name| Request::new(Scenario, name, 0, 0, Unmet));
    let tolerated = asked.tolerated.iter().map(|(class, kinds)| {
        let effects = kinds.iter().filter_map(|kind| summary.faults.get(kind));
        Request::new(ToleratedFault, class, summary.runs, effects.sum(), Unmet)
    });
    Vec::from_iter(seeds.chain(named).chain(inapplicable).chain(tolerated))
}

/// Returns the kind, the name, the runs and the effects of each request of one scenario.
fn counts_of<'a>(
    totals: &'a ScenarioTotals,
    demand: Option<&'a ScenarioRequirements>,
) -> impl Iterator<Item = (RequestKind, &'a str, u64, u64)> {
    let count = |counts: &BTreeMap<String, u64>, name: &str| counts.get(name).copied().unwrap_or(0);
    let faults = totals.planned.iter().map(move |(name, runs)| {
        let kind = match FaultEntry::is_key(name) {
            true => RequestKind::Entry,
            false => RequestKind::Fault,
        };
        (kind, &**name, *runs, count(&totals.faults, name))
    });
    let milestones = demand
        .into_iter()
        .flat_map(|it| &it.milestones)
        .map(move |name| {
            let reached = count(&totals.milestones, name);
            (RequestKind::Milestone, &**name, totals.runs, reached)
        });
    let checks = totals.checks.iter();
    let checks = checks.map(|(name, it)| (RequestKind::Check, &**name, it.decided, it.compared));
    let operations = totals.operated.iter().map(|(name, runs)| {
        let answered = totals.operations.get(name).map_or(0, |it| it.answered);
        (RequestKind::Operation, &**name, *runs, answered)
    });
    faults.chain(milestones).chain(checks).chain(operations)
}

/// Returns each scenario's entries and milestones, and the sums of all other requests. The counts of one
/// scenario for those others are listed only if they make the sweep vacuous.
fn of_scenarios(
    summary: &Summary,
    asked: &SweepRequests,
    demands: &BTreeMap<String, ScenarioRequirements>,
) -> Vec<Request> {
    use RequestState::{Undecided, Unmet, Vacuous};
    let runs_min = match asked.scenarios.is_empty() {
        true => SUITE_RUNS_MIN.min(summary.runs / 4),
        false => 0,
    };
    let (mut requests, mut sums) = (Vec::new(), BTreeMap::<_, (u64, u64)>::new());
    for (scenario, totals) in &summary.scenarios {
        requests.extend(of_undrawn(totals, runs_min).map(|request| Request {
            scenario: Some(scenario.clone()),
            ..request
        }));
        for (kind, name, runs, effects) in counts_of(totals, demands.get(scenario)) {
            let is_own = matches!(kind, RequestKind::Entry | RequestKind::Milestone);
            let had_a_chance = runs >= runs_min && FaultEntry::had_a_fair_chance(runs, totals.runs);
            let otherwise = if had_a_chance { Unmet } else { Undecided };
            let request = Request::required(kind, name, runs, effects, otherwise);
            if is_own || request.state == Vacuous {
                let scenario = Some(scenario.clone());
                requests.push(Request {
                    scenario,
                    ..request
                });
            }
            // The key of an entry has a meaning only within its scenario.
            if kind != RequestKind::Entry {
                let sum = sums.entry((kind, name)).or_default();
                *sum = (sum.0 + runs, sum.1 + effects);
            }
        }
    }
    let vacuous = requests.iter().filter(|it| it.state == Vacuous);
    let vacuous = Vec::from_iter(vacuous.map(|it| (it.kind, it.name.clone())));
    for ((kind, name), (runs, effects)) in sums {
        let is_noted = runs > 0 && kind != RequestKind::Milestone;
        let otherwise = if is_noted { Unmet } else { Undecided };
        let sum = Request::required(kind, name, runs, effects, otherwise);
        if sum.state != Vacuous || !vacuous.contains(&(kind, name.to_owned())) {
            requests.push(sum);
        }
    }
    requests
}

/// Returns the nemesis faults that no run has drawn. A fault of low weight may be missed by chance, so only a
/// nemesis that never draws anything makes a sweep vacuous.
fn of_undrawn(totals: &ScenarioTotals, runs_min: u64) -> impl Iterator<Item = Request> {
    let (nemesis, runs) = (FaultEntry::NEMESIS.to_string(), totals.runs);
    let is_idle = totals.undrawn.contains(&nemesis);
    let state = move |enough| {
        if runs >= enough {
            RequestState::Unmet
        } else {
            RequestState::Undecided
        }
    };
    totals.undrawn.iter().filter_map(move |name| match is_idle {
        true => (*name == nemesis)
            .then(|| Request::required(RequestKind::Entry, name, runs, 0, state(runs_min))),
        false => Some(Request::new(
            RequestKind::Entry,
            name,
            runs,
            0,
            state(SUITE_RUNS_MIN),
        )),
    })
}

fn of_assertions(summary: &Summary) -> Vec<Request> {
    let families = [
        (RequestKind::Sometimes, Family::Sometimes),
        (RequestKind::Always, Family::Always),
    ];
    let of_family = |(kind, family)| {
        let request =
            move |(name, held)| Request::new(kind, name, summary.runs, held, RequestState::Unmet);
        assertions(summary, family).into_iter().map(request)
    };
    families.into_iter().flat_map(of_family).collect()
}

/// Returns each assertion of `family` that a scenario knows, with the number of runs in which it held.
pub(crate) fn assertions(summary: &Summary, family: Family) -> BTreeMap<&str, u64> {
    let scenarios = summary.scenarios.values();
    let known = scenarios.flat_map(|totals| family.counts(&totals.milestones));
    let mut runs = BTreeMap::new();
    runs.extend(known.map(|(name, _)| (name, 0)));
    runs.extend(family.counts(&summary.milestones));
    runs
}

/// Makes the checks `needed` vacuous, in a sweep of any size, if none of them has compared anything.
fn require_one_check(summary: &Summary, needed: &[String], requests: &mut Vec<Request>) {
    let has_compared = |name: &String| summary.checks.get(name).is_some_and(|it| it.times > 0);
    if summary.runs == 0 || needed.iter().any(has_compared) {
        return;
    }
    requests.retain(|it| it.kind != RequestKind::Check || !needed.contains(&it.name));
    let vacuous = |name: &String| {
        Request::new(
            RequestKind::Check,
            name,
            summary.runs,
            0,
            RequestState::Vacuous,
        )
    };
    requests.extend(needed.iter().map(vacuous));
}

#[cfg(test)]
mod tests;
