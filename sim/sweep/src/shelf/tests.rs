//! What a sweep gets of the scenarios that it names, and what it is refused.

use synod_reports::record::Verdict;

use super::*;
use crate::job::{Report, execute};
use crate::settings::{Item, Keep};

#[test]
fn checks_that_cannot_judge_are_refused() {
    let refused = |judges, name: &str| {
        check_jury(&Settings {
            judges: Some(judges),
            only: Jury::only([name]),
            ..Settings::default()
        })
    };
    let message = refused(Judges::All, "agrement").unwrap_err();
    assert!(
        message.contains("no check is called `agrement`")
            && message.contains("agreement, answers, ballots"),
        "{message}"
    );
    assert_eq!(refused(Judges::All, "contract"), Ok(()));
    assert!(
        refused(Judges::Client, "contract")
            .unwrap_err()
            .contains("what no client sees")
    );
    assert_eq!(refused(Judges::Client, "exactly-once"), Ok(()));
}

#[test]
fn a_reproducer_carries_its_judges() {
    let settings = Settings {
        scenarios: vec!["smoke/healthy-3".to_owned()],
        ..Settings::default()
    };
    let mut source = open(&settings).expect("it is there");
    let target = Target::Scenario("smoke/healthy-3".to_owned(), 4);
    let plan = source.plan(&target).expect("it can be drawn").plan;
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("repro.toml");
    for judges in [Judges::Client, Judges::All] {
        let own = Origin {
            subject: default_subject().to_owned(),
            judges,
            ..Origin::default()
        };
        std::fs::write(&file, source.pin(&plan, &own)).expect("writes");
        let target = Target::Repro(file.display().to_string());
        let mut source = open(&Settings::default()).expect("nothing is named");
        let planned = source.plan(&target).expect("it can be read");
        assert_eq!(planned.judges.unwrap_or_default(), judges);
        assert_eq!(planned.origin.expect("it has one").judges, judges);
    }
    let text = std::fs::read_to_string(&file).expect("reads");
    let text = text.replace("[repro]", "[repro]\nchecks = \"nobody\"");
    std::fs::write(&file, text).expect("writes");
    let target = Target::Repro(file.display().to_string());
    let refused = open(&Settings::default()).expect("as before").plan(&target);
    assert!(refused.expect_err("nobody judges").contains("nobody"));
}

#[test]
fn a_longer_run_comes_back_from_its_reproducer() {
    let run = |set: &[&str], target: &Target| {
        let settings = Settings {
            scenarios: vec!["safety/weather-3".to_owned()],
            set: set.iter().map(|&set| set.to_owned()).collect(),
            ..Settings::default()
        };
        let item = Item {
            number: 0,
            target: target.clone(),
            keep: Keep::Everything,
        };
        let mut source = open(&settings).expect("it is there");
        execute(source.as_mut(), &settings, &item, &mut |_| {}).expect("it can be run")
    };
    let target = Target::Scenario("safety/weather-3".to_owned(), 4);
    let [once, thrice] = [&[][..], &["longer=3"]].map(|set| run(set, &target));
    let of = |report: &Report| {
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
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("repro.toml");
    let repro = thrice.repro.as_ref().expect("was kept");
    std::fs::write(&file, repro).expect("writes");
    let target = Target::Repro(file.display().to_string());
    let again = run(&[], &target);
    // A reproducer has no counts for the entries of the scenario that it was drawn from.
    let mut line = thrice.line.clone();
    line.planned
        .retain(|key| !synod_reports::FaultEntry::is_key(key));
    line.record
        .faults
        .retain(|key, _| !synod_reports::FaultEntry::is_key(key));
    assert_eq!(again.line, line);
    let had = again.origin.expect("it has one");
    assert_eq!(had.digest, thrice.line.record.digest);
    assert!(!had.edited);
    for (part, edited) in [
        ("[workload]\n", "[workload]\nidle = [\"c2\"]\n"),
        ("[repro]\n", "[repro]\nbug = \"commit-on-nack\"\n"),
    ] {
        assert!(repro.contains(part));
        std::fs::write(&file, repro.replace(part, edited)).expect("writes");
        let mut source = open(&Settings::default()).expect("nothing is named");
        let planned = source.plan(&target).expect("it can be read");
        assert!(planned.origin.expect("it has one").edited, "{edited}");
    }
}

#[test]
fn what_a_bug_does_at_the_start_of_a_fork_counts() {
    let settings = Settings {
        scenarios: vec!["safety/weather-5".to_owned()],
        bug: Some("promise-reports-promised-as-accepted".to_owned()),
        ..Settings::default()
    };
    let mut source = open(&settings).expect("it is there");
    let mut failed = 0;
    for seed in 1_000_010..1_000_022 {
        let item = Item {
            number: 0,
            target: Target::Scenario("safety/weather-5".to_owned(), seed),
            keep: Keep::Line,
        };
        let report = execute(source.as_mut(), &settings, &item, &mut |_| {});
        let record = report.expect("it can be run").line.record;
        let (_, triggered) = record.bug.expect("it is planted");
        failed += u64::from(record.verdict.is_failure());
        assert!(
            triggered > 0 || record.verdict == Verdict::Pass,
            "{seed}: {record:?}"
        );
    }
    assert!(failed > 5, "{failed}");
}

#[test]
fn an_edited_scenario_is_another() {
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("x.toml");
    let text = "format = 1\ntitle = \"x\"\nwhy = \"y\"\n[network]\nloss = \"1%\"\n[workload]\n";
    std::fs::write(&file, text).expect("writes");
    let settings = Settings {
        scenarios: vec![file.display().to_string()],
        ..Settings::default()
    };
    let began = Settings {
        hashes: select(&settings).expect("it can be read").hashes,
        ..settings.clone()
    };
    assert_eq!(check_unchanged(&began), Ok(()));
    let overridden = Settings {
        set: vec!["network.loss=2%".to_owned()],
        ..began.clone()
    };
    assert!(check_unchanged(&overridden).is_err());
    std::fs::write(&file, text.replace("1%", "2%")).expect("writes");
    let refused = check_unchanged(&began).expect_err("it was edited");
    assert!(
        refused.contains("was edited since the sweep began"),
        "{refused}"
    );
    assert!(open(&began).is_err(), "a worker that comes later");
    assert!(open(&settings).is_ok());
}

#[test]
fn every_file_that_is_named_is_run_whatever_it_is_called() {
    let place = tempfile::tempdir().expect("a folder");
    let text = "format = 1\ntitle = \"x\"\nwhy = \"y\"\n[workload]\n";
    let files = ["a/same/x.toml", "b/same/x.toml"].map(|file| place.path().join(file));
    for file in &files {
        std::fs::create_dir_all(file.parent().expect("a folder")).expect("writes");
        std::fs::write(file, text).expect("writes");
    }
    let selected = |given: &[&Path]| {
        let settings = Settings {
            scenarios: given
                .iter()
                .map(|path| path.display().to_string())
                .collect(),
            ..Settings::default()
        };
        let selection = select(&settings).expect("they can be read");
        let mut source = open(&settings).expect("they can be read");
        for name in &selection.names {
            let plan = source.plan(&Target::Scenario(name.clone(), 0));
            assert_eq!(plan.expect("it is there").plan.scenario, *name);
        }
        selection.names
    };
    let other = files[1].with_extension("").display().to_string();
    let both = ["same/x", &other];
    assert_eq!(selected(&[&files[0], &files[1], &files[0]]), both);
    let folders = ["a/same", "b/same"].map(|folder| place.path().join(folder));
    assert_eq!(selected(&[&folders[0], &folders[1], &files[1]]), both);
}

fn of(subject: &str, scenarios: &[&str]) -> Result<Selection, String> {
    let scenarios = scenarios.iter().map(|&name| name.to_owned()).collect();
    select(&Settings {
        subject: Some(subject.to_owned()),
        scenarios,
        ..Settings::default()
    })
}

#[test]
fn a_script_that_rests_on_what_a_subject_lacks_is_left_out() {
    let [ours, abd] =
        ["synod", "abd"].map(|subject| of(subject, &[]).expect("the library is right").names);
    let missing: Vec<&String> = ours.iter().filter(|name| !abd.contains(name)).collect();
    let unread = [
        "liveness/chosen-by-the-dead",
        "liveness/deaf-source",
        "liveness/far-behind",
        "liveness/hung-disk-hands-over",
        "liveness/hung-witness",
        "liveness/lagging-hub",
        "liveness/narrow-elections",
        "liveness/overload",
        "liveness/overload-slow-syncs",
        "liveness/slow-disks",
        "liveness/slow-pages",
        "liveness/slowest-disks",
        "liveness/snapshots-under-load",
        "safety/stalled-leader-cut-off",
        "smoke/healthy-3",
        "storage/crashes-during-repairs",
        "storage/fetched-snapshot-rots",
        "storage/last-copy",
        "storage/late-writes",
        "storage/reads-fail-at-boot",
        "storage/rot-behind-overruled-votes",
        "storage/tight-disks",
    ];
    assert_eq!(missing, unread);
    let refused = of("abd", &["smoke/healthy-3"]).expect_err("its script swaps and deletes");
    assert!(refused.contains("`abd` does not have"), "{refused}");
}

#[test]
fn a_bug_is_planted_in_the_subject_that_it_is_of() {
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
    let refused = with(naive, None).expect_err("it is of another subject");
    assert!(
        refused.contains("is of `primary_copy`, in which there is no `accept-below-promise`"),
        "{refused}"
    );
    assert!(with(naive, Some(default_subject())).is_ok());
    let folder = with("negative", None).expect_err("all of them are");
    assert!(folder.contains("is of `primary_copy`"), "{folder}");
}

#[test]
fn milestones_that_a_subject_cannot_show_are_not_asked_for() {
    let asked = |subject| {
        of(subject, &["safety/weather-3"])
            .expect("it is there")
            .demands["safety/weather-3"]
            .milestones
            .clone()
    };
    assert!(asked("synod").contains(&"leader-changed".to_owned()));
    assert_eq!(asked("abd"), Vec::<String>::new());
}
