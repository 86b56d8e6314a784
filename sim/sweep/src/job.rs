//! One run with everything that a sweep wants of it: its panics caught, its expected failure
//! judged, its digest checked by a second run.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use synod_adapter::catalog::{self, default_subject};
use synod_adapter::process::ProbeLevel;
use synod_check::checkers::jury::{CONTRACT, Jury};
use synod_check::panics::caught;
use synod_check::trace::tale::Line;
use synod_check::verdict::HARNESS;
use synod_check::verdict::{DETERMINISM, PANIC};
use synod_core::blame::{is_in_crate, is_own};
use synod_core::run::{self, Recording, RunOutcome, RunSpec};
use synod_core::world::tally::Milestone;
use synod_reports::fingerprint::split_site;
use synod_reports::line::ResultLine;
use synod_reports::page::html::html;
use synod_reports::page::model::Page;
use synod_reports::record::{RunRecord, Verdict};
use synod_reports::tally::EXPECTED_FAILURE;
use synod_scenario::plan::Plan;
use synod_scenario::value::name;
use xxhash_rust::xxh3::xxh3_64;

use crate::build;
use crate::cost::cpu_of_this;
use crate::entry_counts;
use crate::lost;
use crate::page::run as page;
use crate::settings::{Item, Judges, Keep, Settings};
use crate::shrink::case::Goal;
use crate::smaller::{Smaller, smaller};
use crate::source::{Origin, Planned, Source, expected, leave_out, planned};

/// What a job gave.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Report {
    /// The item's place in the sweep.
    pub number: u64,
    /// The run's line.
    pub line: ResultLine,
    /// CPU time of the job in nanoseconds, second run included.
    pub cpu_ns: u64,
    /// The largest resident set of the process so far, if it was looked up.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rss: Option<u64>,
    /// The history, when it was to be kept.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub history: Option<String>,
    /// The tale, when it was to be kept.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub tale: Vec<Line>,
    /// A line about each replica as it was at the end, when it was to be kept.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub replicas: Vec<String>,
    /// What a person opens to see why it failed, when it was to be kept.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub page: Option<Page>,
    /// The reproducer's TOML, when it was to be kept.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub repro: Option<String>,
    /// A smaller reproducer, when one was to be made, or why there is none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shrunk: Option<Result<Smaller, String>>,
    /// What the reproducer that was run says about itself.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub origin: Option<Origin>,
}

impl Report {
    /// The report of a line alone.
    #[must_use]
    pub const fn new(number: u64, line: ResultLine) -> Self {
        Self {
            number,
            line,
            cpu_ns: 0,
            rss: None,
            history: None,
            tale: Vec::new(),
            replicas: Vec::new(),
            page: None,
            repro: None,
            shrunk: None,
            origin: None,
        }
    }
}

impl Report {
    /// The page of the run as one HTML file; none when it was not kept. `again` is the command that
    /// gives the run again.
    #[must_use]
    pub fn html(&self, again: &str) -> Option<String> {
        let page = Page {
            reproduce: Some(again.to_owned()),
            ..self.page.clone()?
        };
        Some(html(&page))
    }
}

/// Does the job. `announce` is told the scenario's name and the seed before anything can go wrong
/// with the run.
///
/// # Errors
/// When there is no plan for the item.
pub fn execute(
    source: &mut dyn Source,
    settings: &Settings,
    item: &Item,
    announce: &mut dyn FnMut(&str),
) -> Result<Report, String> {
    let started = cpu_of_this();
    let scenario = source.scenario(&item.target)?;
    announce(&scenario);
    let drawn = source.plan(&item.target)?;
    let origin = drawn.origin.clone();
    let record = match item.keep {
        Keep::Line | Keep::Plan(_) | Keep::Shrunk(_) => Recording::Nothing,
        Keep::Story => Recording::Story,
        Keep::Page(_) => Recording::Page,
        Keep::Everything => Recording::Everything,
    };
    let (mut spec, judges) = spec_of(settings, drawn);
    spec.record = record;
    for kind in &settings.without {
        leave_out(&mut spec.plan, kind);
    }
    let mut report = if let Keep::Plan(check) = &item.keep {
        Report::new(
            item.number,
            lost::line(&spec.plan.scenario, spec.plan.seed, check, String::new()),
        )
    } else {
        let mut effects = BTreeMap::new();
        let outcome = guard(&spec, || source.run_counting(&spec, &mut effects));
        spec.plan.branches.extend_from_slice(&outcome.branches);
        let mut line = ResultLine::new(outcome.record.clone());
        line.strategy = Some(name(spec.plan.strategy).to_owned());
        line.planned = planned(&spec.plan, catalog::find(&spec.subject), outcome.in_weather);
        own_up(&mut line.record);
        line.expected = judge_expected(&spec.plan, &spec.jury, spec.checks, &mut line.record);
        if record == Recording::Nothing && origin.is_none() && chosen(spec.plan.seed, settings) {
            line.twice = true;
            verify(source, &spec, &outcome, &mut line);
        }
        let rows = if let Keep::Page(rows) = item.keep {
            rows
        } else {
            page::ROWS
        };
        let page = outcome
            .spacetime
            .as_deref()
            .map(|seen| page::of_run(&line.record, outcome.history.as_deref(), seen, rows));
        let draws = source.entry_draws(&item.target, &spec.subject);
        entry_counts::add(&mut line, &spec, &draws, &effects);
        Report {
            page,
            history: outcome.history,
            tale: outcome.tale,
            replicas: outcome.replicas,
            ..Report::new(item.number, line)
        }
    };
    let own = || origin_of(&spec, judges, &report.line.record);
    match item.keep {
        Keep::Line => {}
        Keep::Story | Keep::Page(_) | Keep::Everything | Keep::Plan(_) => {
            report.repro = Some(source.pin(&spec.plan, &own()));
        }
        Keep::Shrunk(budget) => {
            let shrunk = Goal::of(&report.line.record)
                .ok_or_else(|| "it did not fail again".to_owned())
                .and_then(|goal| smaller(&spec, &own(), goal, budget));
            report.shrunk = Some(shrunk);
        }
    }
    report.origin = origin;
    report.cpu_ns = match (started, cpu_of_this()) {
        (Some(started), Some(ended)) => {
            u64::try_from(ended.saturating_sub(started).as_nanos()).unwrap_or(u64::MAX)
        }
        _ => 0,
    };
    Ok(report)
}

/// How a plan is run, and who judges: as these settings say, and else as its file does.
#[must_use]
pub fn spec_of(settings: &Settings, drawn: Planned) -> (RunSpec, Judges) {
    let mut plan = drawn.plan;
    plan.strategy = settings.strategy.unwrap_or(plan.strategy);
    let subject = settings.subject.clone().or(drawn.subject);
    let jury = if settings.only.is_everybody() {
        drawn.only
    } else {
        settings.only.clone()
    };
    let judges = settings.judges.or(drawn.judges).unwrap_or_default();
    let spec = RunSpec {
        subject: subject.unwrap_or_else(|| default_subject().to_owned()),
        bug: settings.bug.clone().or(drawn.bug),
        probe: judges.probe(&jury),
        checks: judges.checks(),
        jury,
        record: Recording::Nothing,
        patience: 1,
        plan,
    };
    (spec, judges)
}

/// What a reproducer of this run says about itself.
#[must_use]
pub fn origin_of(spec: &RunSpec, judges: Judges, record: &RunRecord) -> Origin {
    Origin {
        subject: spec.subject.clone(),
        bug: spec.bug.clone(),
        only: spec.jury.clone(),
        judges,
        check: record.check.clone(),
        digest: record.digest.clone(),
        build: build::identity().to_owned(),
        edited: false,
    }
}

/// Whether the run of this seed is made twice. Depends on the seed alone, so that every shard and
/// every number of jobs agree.
fn chosen(seed: u64, settings: &Settings) -> bool {
    settings.verify_seed == Some(seed)
        || xxh3_64(&seed.to_le_bytes()) % 1_000_000 < u64::from(settings.verify_ppm)
}

/// The checks that know of a repair only what the engine says. Where it tells no facts, they take what it gave up
/// with a damaged log for forgotten.
const HEAR_OF_REPAIRS: [&str; 2] = ["promises", "proposals"];

/// Runs again with other things that must not matter, and turns the verdict when anything of the
/// outcome is another.
///
/// A failing run may have been ended by a contract or by a checker of facts, so it is repeated
/// under the same probe. Where contracts do not judge, a run may pass that breaks one, so none is
/// evaluated then.
fn verify(source: &mut dyn Source, spec: &RunSpec, first: &RunOutcome, line: &mut ResultLine) {
    let most = if spec.jury.has(CONTRACT) && spec.checks == run::Checks::All {
        ProbeLevel::Full
    } else {
        ProbeLevel::Facts
    };
    let levels: &[ProbeLevel] = match (first.record.verdict, &spec.bug) {
        (Verdict::Pass, None) => &[ProbeLevel::Nothing, ProbeLevel::BugsOnly, most],
        (Verdict::Pass, Some(_)) => &[ProbeLevel::BugsOnly, most],
        _ => &[spec.probe],
    };
    let probe = levels[usize::try_from(spec.plan.seed % levels.len() as u64)
        .expect("below the number of levels")];
    let jury = if probe.tells_facts() {
        spec.jury.clone()
    } else {
        spec.jury.without(&HEAR_OF_REPAIRS, run::checks())
    };
    let again = guarded(
        source,
        &RunSpec {
            probe,
            jury,
            record: match spec.record {
                Recording::Nothing => Recording::Story,
                _ => Recording::Nothing,
            },
            ..spec.clone()
        },
    );
    if let Some(difference) = difference(first, &again, probe == spec.probe) {
        line.record.verdict = Verdict::Nondeterministic;
        line.record.check = Some(DETERMINISM.to_owned());
        line.record.message = Some(format!(
            "{difference} when run again, recording, with the probe {probe:?} instead of {:?}{}",
            spec.probe,
            parting(source, spec).unwrap_or_default()
        ));
    }
}

/// Where the stories of two more runs part, if they do.
fn parting(source: &mut dyn Source, spec: &RunSpec) -> Option<String> {
    let recorded = RunSpec {
        record: Recording::Story,
        ..spec.clone()
    };
    let [one, two] = [(); 2].map(|()| {
        let mut tale = guarded(source, &recorded).tale;
        tale.retain(|line| !line.is_note());
        tale
    });
    let same = one.iter().zip(&two).take_while(|(one, two)| one == two);
    let same = same.count();
    let shown = |tale: &[Line]| {
        tale.get(same)
            .map_or("nothing more".to_owned(), Line::to_string)
    };
    (one.len().max(two.len()) > same).then(|| {
        let after = same
            .checked_sub(1)
            .map_or("the beginning".to_owned(), |last| {
                format!("`{}`", one[last])
            });
        let (one, two) = (shown(&one), shown(&two));
        format!("; two more runs of it part after {after}: `{one}`, and `{two}`")
    })
}

/// The first thing in which two outcomes of one run differ, the digest before all. Under another
/// probe, memory and all that facts tell of may be others.
fn difference(one: &RunOutcome, two: &RunOutcome, same_probe: bool) -> Option<String> {
    let fields = |outcome: &RunOutcome| {
        let mut record = outcome.record.clone();
        if !same_probe {
            record.accounted_bytes = 0;
            record.checks.clear();
            record.deliveries.clear();
            record.cells.clear();
            record.states.clear();
            record
                .milestones
                .retain(|name, _| !Milestone::named(name).is_some_and(Milestone::is_seen_in_facts));
        }
        let mut fields = match serde_json::to_value(record).expect("plain data") {
            Value::Object(fields) => fields,
            other => panic!("a record is an object, and not {other}"),
        };
        fields.insert("in_weather".to_owned(), outcome.in_weather.into());
        fields
    };
    let (one, two) = (fields(one), fields(two));
    let names = ["digest".to_owned()];
    let mut names = names.iter().chain(one.keys()).chain(two.keys());
    let name = names.find(|name| one.get(*name) != two.get(*name))?;
    let shown = |fields: &Map<String, Value>| {
        fields.get(name).map_or_else(
            || "none".to_owned(),
            |value| value.as_str().map_or(value.to_string(), str::to_owned),
        )
    };
    Some(format!("{name} {}, and {}", shown(&one), shown(&two)))
}

/// A panic in the simulator's own sources, those of its subjects apart, is the harness's failure.
fn own_up(record: &mut RunRecord) {
    let site = record
        .message
        .as_deref()
        .and_then(|message| split_site(message).1);
    if record.check.as_deref() == Some(PANIC)
        && site.is_some_and(|site| is_own(site) || is_in_crate(site, file!()))
    {
        record.check = Some(HARNESS.to_owned());
    }
}

/// Turns the verdict of a scenario that expects a failure: with it, the run passes. Says whether
/// the failure came; none when none is expected.
fn judge_expected(
    plan: &Plan,
    jury: &Jury,
    judging: run::Checks,
    record: &mut RunRecord,
) -> Option<bool> {
    let named = plan.checks.expect_failure.as_deref()?;
    let settled = record.verdict.is_failure() || record.verdict == Verdict::Pass;
    // A check, or a whole class of them.
    let came = record.check.as_deref() == Some(named)
        || (record.verdict.is_failure() && record.verdict.name() == named);
    if settled && came {
        record.verdict = Verdict::Pass;
        return Some(true);
    }
    let expected = expected(plan, jury, judging)?;
    let stayed_away =
        record.verdict == Verdict::Pass || record.check.as_deref() == Some(EXPECTED_FAILURE);
    if stayed_away && plan.checks.at_least_ppm >= 1_000_000 {
        record.verdict = Verdict::Expectation;
        record.check = Some(EXPECTED_FAILURE.to_owned());
        record.message = Some(format!("`{expected}` was to fail, and did not"));
    } else if stayed_away {
        record.verdict = Verdict::Pass;
        (record.check, record.message) = (None, None);
    }
    Some(false)
}

/// Runs the plan. A panic that leaves the run becomes its verdict.
fn guarded(source: &mut dyn Source, spec: &RunSpec) -> RunOutcome {
    guard(spec, || source.run(spec))
}

fn guard(spec: &RunSpec, run: impl FnOnce() -> RunOutcome) -> RunOutcome {
    caught(run).unwrap_or_else(|panic| {
        let blank = RunRecord::blank(&spec.plan.scenario, spec.plan.seed, Verdict::Panic);
        RunOutcome::of(RunRecord {
            check: Some("panic".to_owned()),
            message: Some(panic.to_string()),
            ..blank
        })
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fake::{Behaviour, Fake};
    use crate::settings::Target;
    use crate::shelf;
    use synod_scenario::choices::Strategy;

    fn line(behaviour: Behaviour, settings: &Settings, seed: u64) -> ResultLine {
        let item = Item {
            number: 0,
            target: Target::Scenario("smoke/fake".to_owned(), seed),
            keep: Keep::Line,
        };
        execute(&mut Fake::new(behaviour), settings, &item, &mut |_| ())
            .expect("a plan")
            .line
    }

    #[test]
    fn a_line_says_how_choices_were_made() {
        let of = |strategy| {
            let settings = Settings {
                strategy,
                ..Settings::default()
            };
            line(Behaviour::Pass, &settings, 1).strategy
        };
        assert_eq!(of(None).as_deref(), Some("random"));
        assert_eq!(
            of(Some(Strategy::Priorities)).as_deref(),
            Some("priorities")
        );
    }

    #[test]
    fn a_share_of_runs_is_made_twice_and_depends_on_the_seed_alone() {
        let twice = |verify_ppm| {
            let settings = Settings {
                verify_ppm,
                ..Settings::default()
            };
            (0..10_000).filter(|seed| chosen(*seed, &settings)).count()
        };
        assert_eq!((twice(0), twice(1_000_000)), (0, 10_000));
        let settings = Settings {
            verify_seed: Some(7),
            ..Settings::default()
        };
        assert!(chosen(7, &settings) && !chosen(8, &settings));
        assert!((400..600).contains(&twice(50_000)), "{}", twice(50_000));
    }

    #[test]
    fn unequal_digests_are_found() {
        let settings = Settings {
            verify_ppm: 1_000_000,
            ..Settings::default()
        };
        let fine = line(Behaviour::Pass, &settings, 3);
        assert!(fine.twice && fine.record.verdict == Verdict::Pass);
        let torn = line(Behaviour::DigestFollowsRecording, &settings, 3);
        assert_eq!(
            (torn.record.verdict, torn.record.check.as_deref()),
            (Verdict::Nondeterministic, Some(DETERMINISM))
        );
        assert_eq!(
            torn.record.message.expect("a reason").split_once("; two"),
            None,
            "both of the two are recorded"
        );
        let chance = line(Behaviour::FollowsChance, &settings, 3).record;
        let message = chance.message.expect("a reason");
        let parting = "; two more runs of it part after the beginning: `0.000000 #0 run 3 begins`, \
                       and `0.000000 #0 run 4 begins`";
        assert!(message.ends_with(parting), "{message}");
        let leaky = (0..3)
            .map(|seed| {
                line(Behaviour::DigestFollowsProbe, &settings, seed)
                    .record
                    .verdict
            })
            .filter(|verdict| *verdict == Verdict::Nondeterministic);
        assert_eq!(
            leaky.count(),
            2,
            "of the three levels one is the first run's own"
        );
    }

    /// The power goes as r2 is repaired, and a vote that it gave up is on its disk again.
    #[test]
    fn a_repair_that_nobody_tells_of_is_no_lie() {
        let scenario = "storage/repair-disturbed".to_owned();
        let item = Item {
            number: 0,
            target: Target::Scenario(scenario.clone(), 71_277_987),
            keep: Keep::Line,
        };
        for only in [Jury::default(), Jury::only(["promises"])] {
            let settings = Settings {
                scenarios: vec![scenario.clone()],
                only,
                verify_ppm: 1_000_000,
                ..Settings::default()
            };
            let mut source = shelf::open(&settings).expect("the library");
            let line = execute(source.as_mut(), &settings, &item, &mut |_| ());
            let line = line.expect("a plan").line;
            assert_eq!((line.twice, line.record.message), (true, None));
        }
        assert!(
            HEAR_OF_REPAIRS
                .iter()
                .all(|one| run::checks().any(|check| check == *one))
        );
    }

    #[test]
    fn unequal_outcomes_are_found_behind_equal_digests() {
        let settings = Settings {
            verify_ppm: 1_000_000,
            ..Settings::default()
        };
        let found = |behaviour| {
            let record = line(behaviour, &settings, 2).record;
            assert_eq!(record.check.as_deref(), Some(DETERMINISM), "{behaviour:?}");
            record.message.unwrap_or_default()
        };
        let again = "when run again, recording, with the probe Full instead of Full";
        assert_eq!(
            found(Behaviour::VerdictFollowsRecording),
            format!("verdict pass, and safety {again}")
        );
        assert_eq!(
            found(Behaviour::FaultsFollowRecording),
            format!("faults {{}}, and {{\"kill\":1}} {again}")
        );
        assert_eq!(
            found(Behaviour::AuditsFollowRecording),
            format!("audits 0, and 1 {again}")
        );
        for seed in 0..3 {
            let watched = line(Behaviour::FactsFollowProbe, &settings, seed).record;
            assert_eq!(watched.verdict, Verdict::Pass, "facts are seen in facts");
        }
    }

    #[test]
    fn a_panic_is_a_verdict_and_has_a_place() {
        let record = line(Behaviour::Panic, &Settings::default(), 1).record;
        assert_eq!(
            (record.verdict, record.check.as_deref()),
            (Verdict::Panic, Some(HARNESS))
        );
        let message = record.message.expect("has one");
        assert!(
            message.starts_with("seed 1 is unlucky (sim/sweep/src/fake.rs:"),
            "{message}"
        );
    }

    #[test]
    fn a_subjects_panic_is_not_the_harness_own() {
        let check = |message: &str| {
            let mut record = RunRecord {
                check: Some("panic".to_owned()),
                message: Some(message.to_owned()),
                ..RunRecord::blank("a", 1, Verdict::Panic)
            };
            own_up(&mut record);
            record.check.unwrap_or_default()
        };
        assert_eq!(check("boom (engine/src/roles/acceptor.rs:7)"), "panic");
        assert_eq!(check("boom (sim/builtin/src/primary_copy.rs:7)"), "panic");
        assert_eq!(check("boom (sim/core/src/world/network.rs:7)"), HARNESS);
    }

    #[test]
    fn a_reproducer_may_have_ended_by_what_no_checker_looks_for() {
        let known = synod_core::glossary::names().endings;
        for ending in [
            HARNESS,
            DETERMINISM,
            EXPECTED_FAILURE,
            synod_check::verdict::HANG,
            synod_check::verdict::CRASH,
            synod_check::verdict::OUT_OF_MEMORY,
        ] {
            assert!(known.contains(&ending), "{ending}");
        }
    }

    fn to_fail(expected: &str, at_least_ppm: u32) -> Plan {
        let mut plan = synod_scenario::plan::samples::plan(3);
        (plan.checks.expect_failure, plan.checks.at_least_ppm) =
            (Some(expected.to_owned()), at_least_ppm);
        plan
    }

    #[test]
    fn an_expectation_that_clients_cannot_see_need_not_fail_by_them() {
        use synod_scenario::plan::{Expectation, Step, Verb, When};
        let judge = |what, judging, verdict: Verdict| {
            let mut plan = to_fail("expectation", 1_000_000);
            let (within, throughout) = (None, None);
            plan.script.push(Step {
                line: 0,
                when: When::Next,
                verb: Verb::Expect {
                    what,
                    within,
                    throughout,
                },
            });
            let mut record = RunRecord::blank("a", 1, verdict);
            judge_expected(&plan, &Jury::default(), judging, &mut record)
        };
        let hidden = || Expectation::NoLeader(synod_scenario::fault::Who::All);
        let (all, client) = (run::Checks::All, run::Checks::Client);
        assert_eq!(
            [
                judge(hidden(), client, Verdict::Pass),
                judge(hidden(), client, Verdict::Expectation),
                judge(hidden(), all, Verdict::Pass),
                judge(Expectation::Operations(1), client, Verdict::Pass),
            ],
            [None, Some(true), Some(false), Some(false)]
        );
    }

    #[test]
    fn an_expected_failure_passes_and_its_absence_fails() {
        let record = |verdict, check: Option<&str>| RunRecord {
            check: check.map(str::to_owned),
            ..RunRecord::blank("a", 1, verdict)
        };
        let judge = |at_least, mut record: RunRecord| {
            let came = judge_expected(
                &to_fail("linearizability", at_least),
                &Jury::default(),
                run::Checks::All,
                &mut record,
            );
            (came, record.verdict)
        };
        assert_eq!(
            judge(1_000_000, record(Verdict::Safety, Some("linearizability"))),
            (Some(true), Verdict::Pass)
        );
        assert_eq!(
            judge(1_000_000, record(Verdict::Pass, Some("linearizability"))),
            (Some(true), Verdict::Pass)
        );
        assert_eq!(
            judge(1_000_000, record(Verdict::Pass, None)),
            (Some(false), Verdict::Expectation)
        );
        assert_eq!(
            judge(100, record(Verdict::Pass, None)),
            (Some(false), Verdict::Pass)
        );
        assert_eq!(
            judge(100, record(Verdict::Expectation, Some(EXPECTED_FAILURE))),
            (Some(false), Verdict::Pass)
        );
        assert_eq!(
            judge(100, record(Verdict::Safety, Some("agreement"))),
            (Some(false), Verdict::Safety)
        );
        let unjudged = |expected: &str, jury: &Jury, judging| {
            let plan = to_fail(expected, 1_000_000);
            judge_expected(&plan, jury, judging, &mut record(Verdict::Pass, None))
        };
        let (prefix, everybody) = (Jury::only(["prefix"]), Jury::default());
        assert_eq!(
            [
                unjudged("linearizability", &prefix, run::Checks::All),
                unjudged("safety", &prefix, run::Checks::All),
                unjudged("agreement", &everybody, run::Checks::Client),
                unjudged("linearizability", &everybody, run::Checks::Client),
            ],
            [None, Some(false), None, Some(false)],
            "a check that does not judge cannot come"
        );
    }
}
