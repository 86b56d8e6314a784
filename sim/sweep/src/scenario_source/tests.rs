//! Tests of scenario selection, reproducer metadata and the detection of edited scenarios.

use synod_reports::record::Verdict;

use super::*;
use crate::job::{JobReport, execute_one};
use crate::settings::Artifacts;

#[test]
fn unknown_and_unavailable_checks_are_rejected() {
    let refused = |checks, name: &str| {
        validate_check_filter(&Settings {
            checks: Some(checks),
            only: CheckFilter::only([name]),
            ..Settings::default()
        })
        .map_err(|error| error.to_string())
    };
    let message = refused(CheckScope::All, "agrement").unwrap_err();
    assert!(
        message.contains("unknown check `agrement`")
            && message.contains("agreement, reply-consistency, ballots"),
        "{message}"
    );
    assert_eq!(refused(CheckScope::All, "contract"), Ok(()));
    assert!(
        refused(CheckScope::Client, "contract")
            .unwrap_err()
            .contains("not a black-box check")
    );
    assert_eq!(refused(CheckScope::Client, "exactly-once"), Ok(()));
}

#[test]
fn reproducer_records_its_check_scope() {
    let settings = Settings {
        scenarios: vec!["smoke/healthy-3".to_owned()],
        ..Settings::default()
    };
    let mut source = open(&settings).expect("the scenario loads");
    let target = Target::Scenario("smoke/healthy-3".to_owned(), 4);
    let plan = source
        .load_plan(&target)
        .expect("the scenario has a plan")
        .plan;
    let folder = tempfile::tempdir().expect("a temporary folder is available");
    let file = folder.path().join("repro.toml");
    for checks in [CheckScope::Client, CheckScope::All] {
        let own = ReproMetadata {
            subject: default_subject().to_owned(),
            checks,
            ..ReproMetadata::default()
        };
        std::fs::write(&file, source.write_reproducer(&plan, &own)).expect("the write succeeds");
        let target = Target::Repro(file.display().to_string());
        let mut source = open(&Settings::default()).expect("default settings are valid");
        let planned = source.load_plan(&target).expect("the file is valid");
        assert_eq!(
            planned.origin.expect("a reproducer has metadata").checks,
            checks
        );
    }
    let text = std::fs::read_to_string(&file).expect("the read succeeds");
    let text = text.replace("[repro]", "[repro]\nchecks = \"nobody\"");
    std::fs::write(&file, text).expect("the write succeeds");
    let target = Target::Repro(file.display().to_string());
    let refused = open(&Settings::default())
        .expect("default settings are valid")
        .load_plan(&target);
    assert!(
        refused
            .expect_err("the scope is invalid")
            .to_string()
            .contains("nobody")
    );
}

#[test]
fn reproducer_of_a_longer_run_replays_exactly() {
    let run = |set: &[&str], target: &Target| {
        let settings = Settings {
            scenarios: vec!["safety/weather-3".to_owned()],
            set: set.iter().map(|&set| set.to_owned()).collect(),
            ..Settings::default()
        };
        let (target, keep) = (target.clone(), Artifacts::Everything);
        let mut source = open(&settings).expect("the scenario loads");
        execute_one(source.as_mut(), &settings, target, keep).expect("the job runs")
    };
    let target = Target::Scenario("safety/weather-3".to_owned(), 4);
    let [once, thrice] = [&[][..], &["longer=3"]].map(|set| run(set, &target));
    let of = |report: &JobReport| {
        let record = &report.line.record;
        assert_eq!(record.verdict, Verdict::Pass);
        (record.client_operations, record.virtual_seconds)
    };
    let ((operations, seconds), (more, longer)) = (of(&once), of(&thrice));
    assert!(
        (25..=35).contains(&(more * 10 / operations)),
        "{operations}, {more}"
    );
    assert!(
        (2.0..=3.5).contains(&(longer / seconds)),
        "{seconds}, {longer}"
    );
    let folder = tempfile::tempdir().expect("a temporary folder is available");
    let file = folder.path().join("repro.toml");
    let repro = thrice.repro.as_ref().expect("the reproducer was requested");
    std::fs::write(&file, repro).expect("the write succeeds");
    let target = Target::Repro(file.display().to_string());
    let again = run(&[], &target);
    // A reproducer has no counts for the entries of the scenario that it was drawn from.
    let mut line = thrice.line.clone();
    line.planned.retain(|key| !FaultEntry::is_key(key));
    line.record.faults.retain(|key, _| !FaultEntry::is_key(key));
    line.undrawn.clear();
    assert_eq!(again.line, line);
    let origin = again.origin.expect("a reproducer has metadata");
    assert_eq!(origin.digest, thrice.line.record.digest);
    assert!(!origin.edited);
    for (part, edited) in [
        ("[workload]\n", "[workload]\nidle = [\"c2\"]\n"),
        ("[repro]\n", "[repro]\nbug = \"commit-on-nack\"\n"),
    ] {
        assert!(repro.contains(part));
        std::fs::write(&file, repro.replace(part, edited)).expect("the write succeeds");
        let mut source = open(&Settings::default()).expect("default settings are valid");
        let planned = source.load_plan(&target).expect("the file is valid");
        assert!(
            planned.origin.expect("a reproducer has metadata").edited,
            "{edited}"
        );
    }
}

#[test]
fn bug_that_triggers_at_the_start_of_a_fork_is_counted() {
    let settings = Settings {
        scenarios: vec!["safety/weather-5".to_owned()],
        bug: Some("promise-reports-promised-as-accepted".to_owned()),
        ..Settings::default()
    };
    let mut source = open(&settings).expect("the scenario loads");
    let mut failed = 0;
    for seed in 1_000_010..1_000_022 {
        let target = Target::Scenario("safety/weather-5".to_owned(), seed);
        let report = execute_one(source.as_mut(), &settings, target, Artifacts::Line);
        let record = report.expect("the job runs").line.record;
        let (_, triggered) = record.bug.expect("a bug is injected");
        failed += u64::from(record.verdict.is_failure());
        assert!(
            triggered > 0 || record.verdict == Verdict::Pass,
            "{seed}: {record:?}"
        );
    }
    assert!(failed > 5, "{failed}");
}

#[test]
fn edited_scenario_is_detected() {
    let folder = tempfile::tempdir().expect("a temporary folder is available");
    let file = folder.path().join("x.toml");
    let text = "format = 1\ntitle = \"x\"\nwhy = \"y\"\n[network]\nloss = \"1%\"\n[workload]\n";
    std::fs::write(&file, text).expect("the write succeeds");
    let settings = Settings {
        scenarios: vec![file.display().to_string()],
        ..Settings::default()
    };
    let began = Settings {
        hashes: select(&settings).expect("the file is valid").hashes,
        ..settings.clone()
    };
    let check_unchanged = |it: &Settings| SelectedScenarios::load(it)?.check_unchanged(&it.hashes);
    check_unchanged(&began).unwrap();
    let overridden = Settings {
        set: vec!["network.loss=2%".to_owned()],
        ..began.clone()
    };
    assert!(check_unchanged(&overridden).is_err());
    std::fs::write(&file, text.replace("\"y\"", "\"reworded\" # comment"))
        .expect("the write succeeds");
    check_unchanged(&began).unwrap();
    std::fs::write(&file, text.replace("1%", "2%")).expect("the write succeeds");
    let refused = check_unchanged(&began)
        .expect_err("the scenario was edited")
        .to_string();
    assert!(
        refused.contains("was edited since the sweep began"),
        "{refused}"
    );
    assert!(
        open(&began).is_err(),
        "a worker that starts after the edit must refuse"
    );
    assert!(open(&settings).is_ok());
}

#[test]
fn files_with_the_same_scenario_name_are_all_selected() {
    let place = tempfile::tempdir().expect("a temporary folder is available");
    let text = "format = 1\ntitle = \"x\"\nwhy = \"y\"\n[workload]\n";
    let files = ["a/same/x.toml", "b/same/x.toml"].map(|file| place.path().join(file));
    for file in &files {
        std::fs::create_dir_all(file.parent().expect("the file has a parent"))
            .expect("the write succeeds");
        std::fs::write(file, text).expect("the write succeeds");
    }
    let selected = |given: &[&Path]| {
        let settings = Settings {
            scenarios: given
                .iter()
                .map(|path| path.display().to_string())
                .collect(),
            ..Settings::default()
        };
        let selection = select(&settings).expect("the files are valid");
        let mut source = open(&settings).expect("the files are valid");
        for name in &selection.names {
            let plan = source.load_plan(&Target::Scenario(name.clone(), 0));
            assert_eq!(plan.expect("the scenario loads").plan.scenario, *name);
        }
        selection.names
    };
    let other = files[1].with_extension("").display().to_string();
    let both = ["same/x", &other];
    assert_eq!(selected(&[&files[0], &files[1], &files[0]]), both);
    let folders = ["a/same", "b/same"].map(|folder| place.path().join(folder));
    assert_eq!(selected(&[&folders[0], &folders[1], &files[1]]), both);
}

fn of(subject: &str, scenarios: &[&str]) -> Result<Selection, SourceError> {
    let scenarios = scenarios.iter().map(|&name| name.to_owned()).collect();
    select(&Settings {
        subject: Some(subject.to_owned()),
        scenarios,
        ..Settings::default()
    })
}

#[test]
fn scenarios_that_need_unsupported_features_are_skipped() {
    let [ours, abd] = ["synod", "abd"].map(|subject| {
        let every_scenario = Settings {
            subject: Some(subject.to_owned()),
            set: vec!["weight=1".to_owned()],
            ..Settings::default()
        };
        select(&every_scenario)
            .expect("the default suite loads")
            .names
    });
    let is_engine_feature = |name: &&String| {
        let folders = ["membership/", "operations/", "pmem/", "reads/", "upgrade/"];
        folders.iter().any(|folder| name.starts_with(folder))
    };
    // A nemesis leaves out the faults that an engine does not support.
    let general: Vec<&String> = abd.iter().filter(is_engine_feature).collect();
    assert_eq!(
        general,
        ["operations/divergence-under-faults", "operations/transfers"]
    );
    let general = ours.iter().filter(|name| !is_engine_feature(name));
    let missing: Vec<&String> = general.filter(|name| !abd.contains(name)).collect();
    let skipped = [
        "base/situations",
        "liveness/chosen-by-the-dead",
        "liveness/deaf-source",
        "liveness/far-behind",
        "liveness/hung-disk-hands-over",
        "liveness/hung-witness",
        "liveness/lagging-hub",
        "liveness/leader-stops-cleanly",
        "liveness/long-link",
        "liveness/narrow-elections",
        "liveness/overload",
        "liveness/overload-slow-syncs",
        "liveness/slow-disks",
        "liveness/slow-pages",
        "liveness/slowest-disks",
        "liveness/snapshots-under-load",
        "liveness/transfer-on-a-narrow-link",
        "safety/stalled-leader-cut-off",
        "smoke/healthy-3",
        "storage/crashes-during-repairs",
        "storage/fetched-snapshot-rots",
        "storage/full-quorum-with-a-laggard",
        "storage/last-copy",
        "storage/late-writes",
        "storage/neighbour-takes-the-disk",
        "storage/persistent-state",
        "storage/persistent-state-rots",
        "storage/reads-fail-at-boot",
        "storage/rot-behind-overruled-votes",
        "storage/state-outgrows-the-disk",
        "storage/tight-disks",
        "storage/undersized-disks",
        "swarm/abandoned-change",
        "swarm/new-members",
    ];
    assert_eq!(missing, skipped);
    let refused = of("abd", &["smoke/healthy-3"])
        .expect_err("the script uses operations that ABD lacks")
        .to_string();
    assert!(refused.contains("`abd` does not support"), "{refused}");
}

#[test]
fn bug_must_belong_to_the_scenarios_subject() {
    let with = |scenario: &str, subject: Option<&str>| {
        let settings = Settings {
            bug: Some("accept-below-promise".to_owned()),
            subject: subject.map(str::to_owned),
            scenarios: vec![scenario.to_owned()],
            ..Settings::default()
        };
        open(&settings)?;
        select(&settings)
    };
    let (own, naive) = ("smoke/healthy-3", "negative/primary-copy-partition");
    assert!(with(own, None).is_ok());
    let refused = with(naive, None)
        .expect_err("the bug belongs to another subject")
        .to_string();
    assert!(
        refused.contains("runs on `primary_copy`, which has no bug `accept-below-promise`"),
        "{refused}"
    );
    assert!(with(naive, Some(default_subject())).is_ok());
    let folder = with("negative", None).expect("two scenarios of the folder apply");
    assert_eq!(
        folder.names,
        ["negative/lease-beyond-drift-bound", "negative/stale-disk"]
    );
}

#[test]
fn unobservable_milestones_are_not_required() {
    let asked = |subject| {
        of(subject, &["safety/weather-3"])
            .expect("the scenario loads")
            .demands["safety/weather-3"]
            .milestones
            .clone()
    };
    assert!(asked("synod").contains(&"leader-changed".to_owned()));
    assert_eq!(asked("abd"), Vec::<String>::new());
}

#[test]
fn selected_scenarios_are_not_read_again() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("once.toml");
    let text = "format = 1\ntitle = \"x\"\nwhy = \"y\"\n[workload]\n";
    std::fs::write(&file, text).unwrap();
    let settings = Settings {
        scenarios: vec![file.display().to_string()],
        ..Settings::default()
    };
    let scenarios = SelectedScenarios::load(&settings).unwrap();
    std::fs::remove_file(&file).unwrap();
    assert!(select(&settings).is_err());
    assert!(scenarios.input_files().contains(&file));
    let name = scenarios.selection().names.remove(0);
    let mut source = scenarios.into_source(&settings).unwrap();
    assert!(source.load_plan(&Target::Scenario(name, 0)).is_ok());
}

#[test]
fn loading_on_demand_gives_the_plans_of_the_whole_suite() {
    let mut settings = Settings::default();
    let scenarios = SelectedScenarios::load(&settings).unwrap();
    settings.hashes = scenarios.selection().hashes;
    let mut whole = scenarios.into_source(&settings).unwrap();
    let mut worker = open_with_weights(&settings, &whole.suite_weights()).unwrap();
    for target in (500..532).map(Target::Mix) {
        assert_eq!(
            worker.load_plan(&target).unwrap().plan,
            whole.load_plan(&target).unwrap().plan
        );
    }
    assert!(
        worker.suite_weights().is_empty(),
        "the whole suite was loaded"
    );

    settings.hashes.values_mut().for_each(String::clear);
    let mut worker = open_with_weights(&settings, &whole.suite_weights()).unwrap();
    assert!(
        worker
            .scenario(&Target::Mix(0))
            .unwrap_err()
            .to_string()
            .contains("edited")
    );
}
