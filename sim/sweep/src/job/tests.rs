//! Tests of job execution, the determinism check and the final verdict.

use synod_check::checkers::filter::CheckFilter;
use synod_check::verdict::DETERMINISM;
use synod_core::run::final_verdict::Cause;
use synod_reports::record::Verdict;
use synod_scenario::choices::Strategy;

use super::*;
use crate::scenario_source;
use crate::settings::Target;
use crate::test_support::{Behaviour, ScriptedSource};

fn line(behaviour: Behaviour, settings: &Settings, seed: u64) -> ResultLine {
    let target = Target::Scenario("smoke/fake".to_owned(), seed);
    let source = &mut ScriptedSource::new(behaviour);
    let report = execute_one(source, settings, target, Artifacts::Line);
    report.expect("the scenario has a plan").line
}

#[test]
fn result_line_names_the_strategy() {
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
fn determinism_check_samples_a_share_of_the_seeds() {
    let twice = |verify_ppm| {
        let settings = Settings {
            verify_ppm,
            ..Settings::default()
        };
        (0..10_000)
            .filter(|seed| is_verified(*seed, &settings))
            .count()
    };
    assert_eq!((twice(0), twice(1_000_000)), (0, 10_000));
    let settings = Settings {
        verify_seed: Some(7),
        ..Settings::default()
    };
    assert!(is_verified(7, &settings) && !is_verified(8, &settings));
    assert!((400..600).contains(&twice(50_000)), "{}", twice(50_000));
}

#[test]
fn different_digests_are_reported_as_nondeterminism() {
    let settings = Settings {
        verify_ppm: 1_000_000,
        ..Settings::default()
    };
    let fine = line(Behaviour::Pass, &settings, 3);
    assert!(fine.twice && fine.record.verdict == Verdict::Pass);
    let mismatch = line(Behaviour::DigestFollowsRecording, &settings, 3);
    assert_eq!(
        (mismatch.record.verdict, mismatch.record.check.as_deref()),
        (Verdict::Nondeterministic, Some(DETERMINISM))
    );
    assert_eq!(
        mismatch
            .record
            .message
            .expect("a failure has a message")
            .split_once("; two"),
        None,
        "two recorded runs do not diverge"
    );
    let chance = line(Behaviour::FollowsChance, &settings, 3).record;
    let message = chance.message.expect("a failure has a message");
    let divergence = "; two more runs diverge after the beginning: one logs `0.000000 #0 run 3 \
        begins`, and the other logs `0.000000 #0 run 4 begins`";
    assert!(message.ends_with(divergence), "{message}");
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
        "one of the three re-runs uses the level of the first run"
    );
}

/// In this seed, r2 loses power during a repair, and an accept that it had discarded reappears on
/// its disk.
#[test]
fn rerun_without_instrumentation_tolerates_a_repair() {
    let scenario = "storage/repair-disturbed".to_owned();
    let target = Target::Scenario(scenario.clone(), 71_277_987);
    for only in [CheckFilter::default(), CheckFilter::only(["promises"])] {
        let settings = Settings {
            scenarios: vec![scenario.clone()],
            only,
            verify_ppm: 1_000_000,
            ..Settings::default()
        };
        let mut source = scenario_source::open(&settings).expect("the scenario loads");
        let line = execute_one(source.as_mut(), &settings, target.clone(), Artifacts::Line);
        let line = line.expect("the scenario has a plan").line;
        assert_eq!((line.twice, line.record.message), (true, None));
    }
}

#[test]
fn different_outcomes_with_equal_digests_are_reported() {
    let settings = Settings {
        verify_ppm: 1_000_000,
        ..Settings::default()
    };
    let found = |behaviour| {
        let record = line(behaviour, &settings, 2).record;
        assert_eq!(record.check.as_deref(), Some(DETERMINISM), "{behaviour:?}");
        record.message.unwrap_or_default()
    };
    let expected = |field, first, second| {
        format!(
            "the run is not deterministic: {field} was {first} in the first run and {second} in a \
             re-run with recording toggled and instrumentation level Full instead of Full"
        )
    };
    assert_eq!(
        found(Behaviour::VerdictFollowsRecording),
        expected("verdict", "pass", "safety")
    );
    assert_eq!(
        found(Behaviour::FaultsFollowRecording),
        expected("faults", "{}", "{\"kill\":1}")
    );
    assert_eq!(
        found(Behaviour::AuditsFollowRecording),
        expected("audits", "0", "1")
    );
    for seed in 0..3 {
        let watched = line(Behaviour::FactsFollowProbe, &settings, seed).record;
        assert_eq!(
            watched.verdict,
            Verdict::Pass,
            "instrumented counters may differ"
        );
    }
}

#[test]
fn escaped_panic_becomes_a_verdict_with_its_location() {
    let record = line(Behaviour::Panic, &Settings::default(), 1).record;
    assert_eq!(
        (record.verdict, Cause::of(&record)),
        (Verdict::Panic, Some(Cause::SubjectPanic))
    );
    let message = record.message.expect("a failure has a message");
    assert!(
        message.starts_with("seed 1 is unlucky (sim/sweep/src/"),
        "{message}"
    );
}

#[test]
fn nondeterminism_keeps_its_released_fingerprint() {
    use synod_reports::fingerprint::fingerprint;

    let settings = Settings {
        verify_ppm: 1_000_000,
        ..Settings::default()
    };
    let record = line(Behaviour::FollowsChance, &settings, 2).record;
    let released = "digest 00000000000000a1, and 00000000000000b2 when run again, recording, with \
                    the probe Full instead of Full; two more runs of it part after the beginning: \
                    `0.000000 #0 run 3 begins`, and `0.000000 #0 run 4 begins`";
    assert_eq!(record.fingerprint(), fingerprint(DETERMINISM, released));
}

#[test]
fn library_and_sweep_report_the_same_final_verdict() {
    use Verdict::{Expectation, Pass, Safety};

    let (healthy, broken) = ("smoke/healthy-3", "negative/primary-copy-partition");
    let must_fail = Some("checks.fails=linearizability");
    for (scenario, set, raw, verdict, expected) in [
        (healthy, None, Pass, Pass, None),
        (healthy, must_fail, Pass, Expectation, Some(false)),
        (broken, None, Safety, Pass, Some(true)),
    ] {
        let settings = Settings {
            scenarios: vec![scenario.to_owned()],
            set: set.iter().map(|&set| set.to_owned()).collect(),
            ..Settings::default()
        };
        let target = Target::Scenario(scenario.to_owned(), 0);
        let mut source = scenario_source::open(&settings).expect("the scenario loads");
        let drawn = source.load_plan(&target).expect("the scenario has a plan");
        let spec = run_spec(&settings, drawn).unwrap();
        assert_eq!(
            synod_core::run::run(&spec).record.verdict,
            raw,
            "{scenario}"
        );

        let library = decide(&spec, Rerun::Skip, &mut synod_core::run::run);
        let report = execute_one(source.as_mut(), &settings, target, Artifacts::Line);
        let mut swept = report.expect("the scenario has a plan").line;
        assert_eq!((swept.record.verdict, swept.expected), (verdict, expected));
        // Only a sweep counts effects per step of the scenario.
        let faults = &mut swept.record.faults;
        faults.retain(|key, _| !synod_reports::FaultEntry::is_key(key));
        assert_eq!(library.outcome.record, swept.record);
        assert_eq!(library.expected_failure.occurred(), swept.expected);
    }
}

#[test]
fn the_page_of_a_shrunk_run_has_the_seed_of_its_file() {
    let file = "format = 1\ntitle = 't'\nwhy = 'w'\nworkload.operations = 1\n[repro]\nscenario = 's'\nseed = 97";
    let mut source = scenario_source::open(&Settings::default()).unwrap();
    let original = RunRecord::blank("s", 52, Verdict::Safety);
    let page = page_of_reproducer(source.as_mut(), file, &original, &mut TypedTrace::default());
    assert_eq!(page.unwrap().title, "s seed 97");
}
