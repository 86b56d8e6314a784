//! Tests of the engine-specific settings in `[subject]`.

use std::collections::BTreeSet;

use crate::test_names::names;
use synod_adapter::settings::SubjectOption;

use super::{HEAD, assert_contains};
use crate::form::Repro;
use crate::load::{parse, parse_all};
use crate::model::Scenario;
use crate::names::{Names, SubjectNames};
use crate::plan::draw::draw;
use crate::plan::reproducer::to_toml;
use crate::problem::LoadError;

const SNAPSHOT: SubjectOption = SubjectOption {
    name: "snapshot",
    values: &["full", "delta"],
    doc: "the contents of a snapshot",
};

fn with_guest() -> Names {
    let mut names = names();
    names.subjects.push(SubjectNames {
        name: "guest",
        messages: &[],
        files: &[],
        bugs: Vec::new(),
        own: &[SNAPSHOT],
    });
    names
}

fn load(body: &str) -> Result<Scenario, LoadError> {
    parse(
        "x",
        &format!("{HEAD}{body}[workload]\n"),
        &[],
        &with_guest(),
    )
}

fn load_errors(body: &str) -> String {
    load(body).expect_err("the scenario is invalid").to_string()
}

#[test]
fn settings_are_drawn_per_seed_and_kept_in_reproducers() {
    let picks = "[subject]\nname = \"guest\"\nsnapshot = { pick = [\"full\", \"delta\"] }\n";
    let scenario = load(picks).unwrap_or_else(|error| panic!("{error}"));
    assert_eq!(scenario.subject.as_deref(), Some("guest"));
    let mut drawn = BTreeSet::new();
    for seed in 0..20 {
        let plan = draw(&scenario, seed);
        let repro = Repro {
            scenario: plan.scenario.clone(),
            seed,
            subject: Some("guest".into()),
            ..Repro::default()
        };
        let back = parse("y", &to_toml(&plan, &repro), &[], &with_guest());
        let back = back.unwrap_or_else(|error| panic!("{error}"));
        assert_eq!(draw(&back, seed).cluster, plan.cluster);
        drawn.extend(plan.cluster.knobs.own);
    }
    let both = ["delta", "full"].map(|value| ("snapshot".to_owned(), value.to_owned()));
    assert_eq!(drawn, BTreeSet::from(both));
}

#[test]
fn matrix_and_set_argument_can_assign_settings() {
    let text = format!("{HEAD}[matrix]\nsubject.snapshot = [\"full\", \"delta\"]\n[workload]\n");
    let cells = parse_all("x", &text, &[], &with_guest()).unwrap_or_else(|error| panic!("{error}"));
    let names: Vec<&str> = cells.iter().map(|cell| &cell.scenario.name[..]).collect();
    assert_eq!(
        names,
        ["x@subject.snapshot=full", "x@subject.snapshot=delta"]
    );
    let set = ["subject.snapshot=delta".to_owned()];
    let scenario = parse("x", &format!("{HEAD}[workload]\n"), &set, &with_guest());
    assert_eq!(
        scenario
            .map(|scenario| scenario.own["snapshot"].0.len())
            .ok(),
        Some(1)
    );
}

#[test]
fn subject_section_merges_with_an_inherited_name() {
    let text = format!("{HEAD}extends = \"../negative/primary-copy-paused.toml\"\n[subject]\n");
    let scenario = parse("safety/x", &text, &[], &with_guest());
    let scenario = scenario.unwrap_or_else(|error| panic!("{error}"));
    assert_eq!(scenario.subject.as_deref(), Some("primary_copy"));
}

#[test]
fn set_argument_is_accepted_by_files_of_other_engines() {
    let set = |text: &str, value: &str| {
        let sets = [format!("subject.snapshot={value}")];
        parse(
            "x",
            &format!("{HEAD}{text}[workload]\n"),
            &sets,
            &with_guest(),
        )
    };
    for (text, name) in [
        ("subject = \"guest\"\n", "guest"),
        ("subject = \"synod\"\n", "synod"),
        ("[subject]\nname = \"synod\"\n", "synod"),
    ] {
        let scenario = set(text, "delta").unwrap_or_else(|error| panic!("{error}"));
        assert_eq!(scenario.subject.as_deref(), Some(name));
        assert_eq!(scenario.own["snapshot"].0, ["delta"]);
    }
    let wrong = set("subject = \"synod\"\n", "dlta").expect_err("no engine has this value");
    assert_contains(&wrong.to_string(), &["did you mean `delta`?"]);
    for sets in [
        ["subject=guest", "subject.snapshot=full"],
        ["subject.snapshot=full", "subject=guest"],
    ] {
        let text = format!("{HEAD}subject = \"synod\"\n[workload]\n");
        let scenario = parse("x", &text, &sets.map(str::to_owned), &with_guest());
        let scenario = scenario.unwrap_or_else(|error| panic!("{error}"));
        assert_eq!(scenario.subject.as_deref(), Some("guest"));
        assert_eq!(scenario.own["snapshot"].0, ["full"]);
    }
}

#[test]
fn unknown_setting_is_reported_with_the_known_ones() {
    assert_contains(
        &load_errors("[subject]\nsnapshots = \"full\"\n"),
        &[
            "unknown key `snapshots`",
            "x.toml:5:1",
            "did you mean `snapshot`?",
        ],
    );
    assert_contains(
        &load_errors("[subject]\nsnapshot = \"dlta\"\n"),
        &[
            "`dlta` is not a valid value for `snapshot`",
            "x.toml:5:12",
            "did you mean `delta`?",
        ],
    );
    assert_contains(
        &load_errors("[subject]\nname = \"synod\"\nsnapshot = \"full\"\n"),
        &["unknown key `snapshot`", "x.toml:6:1", "in [engine]"],
    );
    assert_contains(
        &load_errors("[subject]\nname = \"gest\"\n"),
        &["did you mean `guest`?"],
    );
    assert_contains(&load_errors("subject = 3\n"), &["x.toml:4:11"]);
}
