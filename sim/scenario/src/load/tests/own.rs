//! `[subject]`: settings that one engine alone has.

use std::collections::BTreeSet;

use crate::test_names::names;
use synod_adapter::settings::OwnSetting;

use super::{HEAD, says};
use crate::form::Repro;
use crate::load::{parse, parse_all};
use crate::model::Scenario;
use crate::names::{Names, SubjectNames};
use crate::plan::draw::draw;
use crate::plan::pin::to_toml;
use crate::problem::LoadError;

const SNAPSHOT: OwnSetting = OwnSetting {
    name: "snapshot",
    values: &["full", "delta"],
    doc: "what a snapshot holds",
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

fn of(body: &str) -> Result<Scenario, LoadError> {
    parse(
        "x",
        &format!("{HEAD}{body}[workload]\n"),
        &[],
        &with_guest(),
    )
}

fn wrong(body: &str) -> String {
    of(body).expect_err("it is wrong").to_string()
}

#[test]
fn settings_are_drawn_by_the_seed_and_stand_in_reproducers() {
    let picks = "[subject]\nname = \"guest\"\nsnapshot = { pick = [\"full\", \"delta\"] }\n";
    let scenario = of(picks).unwrap_or_else(|error| panic!("{error}"));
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
fn a_matrix_and_an_override_set_them_too() {
    let text = format!("{HEAD}[matrix]\nsubject.snapshot = [\"full\", \"delta\"]\n[workload]\n");
    let cells = parse_all("x", &text, &[], &with_guest()).unwrap_or_else(|error| panic!("{error}"));
    let names: Vec<&str> = cells.iter().map(|cell| &cell.name[..]).collect();
    assert_eq!(
        names,
        ["x@subject.snapshot=full", "x@subject.snapshot=delta"]
    );
    let set = ["subject.snapshot=delta".to_owned()];
    let one = parse("x", &format!("{HEAD}[workload]\n"), &set, &with_guest());
    assert_eq!(one.map(|one| one.own["snapshot"].0.len()).ok(), Some(1));
}

#[test]
fn a_section_is_laid_over_a_name() {
    let text = format!("{HEAD}extends = \"../negative/primary-copy-paused.toml\"\n[subject]\n");
    let one = parse("safety/x", &text, &[], &with_guest());
    let one = one.unwrap_or_else(|error| panic!("{error}"));
    assert_eq!(one.subject.as_deref(), Some("primary_copy"));
}

#[test]
fn an_override_for_one_engine_comes_by_files_of_others() {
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
        let one = set(text, "delta").unwrap_or_else(|error| panic!("{error}"));
        assert_eq!(one.subject.as_deref(), Some(name));
        assert_eq!(one.own["snapshot"].0, ["delta"]);
    }
    let wrong = set("subject = \"synod\"\n", "dlta").expect_err("nobody knows it");
    says(&wrong.to_string(), &["did you mean `delta`?"]);
    for sets in [
        ["subject=guest", "subject.snapshot=full"],
        ["subject.snapshot=full", "subject=guest"],
    ] {
        let text = format!("{HEAD}subject = \"synod\"\n[workload]\n");
        let one = parse("x", &text, &sets.map(str::to_owned), &with_guest());
        let one = one.unwrap_or_else(|error| panic!("{error}"));
        assert_eq!(one.subject.as_deref(), Some("guest"));
        assert_eq!(one.own["snapshot"].0, ["full"]);
    }
}

#[test]
fn what_an_engine_does_not_know_is_told_with_what_it_does() {
    says(
        &wrong("[subject]\nsnapshots = \"full\"\n"),
        &[
            "unknown key `snapshots`",
            "x.toml:5:1",
            "did you mean `snapshot`?",
        ],
    );
    says(
        &wrong("[subject]\nsnapshot = \"dlta\"\n"),
        &[
            "`dlta` is no value of `snapshot`",
            "x.toml:5:12",
            "did you mean `delta`?",
        ],
    );
    says(
        &wrong("[subject]\nname = \"synod\"\nsnapshot = \"full\"\n"),
        &["unknown key `snapshot`", "x.toml:6:1", "in [engine]"],
    );
    says(
        &wrong("[subject]\nname = \"gest\"\n"),
        &["did you mean `guest`?"],
    );
    says(&wrong("subject = 3\n"), &["x.toml:4:11"]);
}
