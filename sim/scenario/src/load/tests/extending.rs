//! Tests of the `extends` key.

use crate::test_names::names;

use super::{HEAD, assert_contains};
use crate::extends::DEPTH_MAX;
use crate::load::{load_all, load_file, parse};
use crate::model::Scenario;
use crate::plan::draw::draw;
use crate::problem::LoadError;

const BASE: &str = "[cluster]\nreplicas = 5\nheartbeat = \"20ms\"\n[network]\nlatency = { shape = \
                    \"exponential\", mean = \"3ms\", max = \"90ms\" }\nloss = \"1%\"\n[workload]\n\
                    clients = 2\n[[step]]\nkill = 1\n[[step]]\npause = 1\n";

/// Writes the files to a temporary folder and loads the first.
fn load(files: &[(&str, &str)], sets: &[&str]) -> Result<Scenario, LoadError> {
    let folder = tempfile::tempdir().expect("a folder");
    for (name, text) in files {
        let path = folder.path().join(name);
        std::fs::create_dir_all(path.parent().expect("the file has a parent"))
            .expect("the folder is writable");
        std::fs::write(path, HEAD.to_owned() + text).expect("written");
    }
    let sets: Vec<String> = sets.iter().map(|set| (*set).to_owned()).collect();
    load_file(&folder.path().join(files[0].0), &sets, &names())
}

fn load_valid(files: &[(&str, &str)], sets: &[&str]) -> Scenario {
    load(files, sets).unwrap_or_else(|error| panic!("{error}"))
}

fn load_errors(files: &[(&str, &str)]) -> String {
    load(files, &[])
        .expect_err("the scenario is invalid")
        .to_string()
}

#[test]
fn sections_merge_by_key_and_values_are_replaced() {
    let over = "extends = \"../base.toml\"\n[cluster]\nreplicas = 3\n[network]\nlatency = \"1ms\"\n\
                [[step]]\nsleep = \"1s\"\n[end]\ntime = \"9s\"\n";
    let written = "[cluster]\nreplicas = 3\nheartbeat = \"20ms\"\n[network]\nlatency = \"1ms\"\nloss = \
                   \"1%\"\n[workload]\nclients = 2\n[[step]]\nsleep = \"1s\"\n[end]\ntime = \"9s\"\n";
    let merged = load_valid(&[("in/over.toml", over), ("base.toml", BASE)], &[]);
    let plain = load_valid(&[("in/over.toml", written)], &[]);
    for seed in 0..3 {
        let [merged, plain] =
            [&merged, &plain].map(|scenario| draw(scenario, seed).without_lines());
        assert_eq!(merged, plain);
    }
    let none = "extends = \"base.toml\"\nstep = []\n";
    let none = load_valid(&[("over.toml", none), ("base.toml", BASE)], &[]);
    assert_eq!((none.steps.len(), none.replicas().min()), (0, 5));
}

#[test]
fn title_and_repro_are_not_inherited_and_set_applies_last() {
    let base = BASE.to_owned() + "[repro]\nseed = 7\n";
    let files = [
        ("over.toml", "extends = \"base.toml\"\n"),
        ("base.toml", &base),
    ];
    let over = load_valid(&files, &["cluster.replicas=7"]);
    assert_eq!((over.replicas().min(), over.repro), (7, None));
    let text = "format = 1\nwhy = \"w\"\nextends = \"safety/weather-3.toml\"\n";
    let error = parse("x", text, &[], &names()).expect_err("`title` is not inherited");
    assert_contains(
        &error.to_string(),
        &["the key `title` is missing", "scenarios/x.toml"],
    );
}

#[test]
fn extends_key_may_contain_escapes() {
    let files = [
        ("over.toml", "\"ext\\u0065nds\" = \"base.toml\"\n"),
        ("base.toml", BASE),
    ];
    assert_eq!(load_valid(&files, &[]).replicas().min(), 5);
}

#[test]
fn built_in_scenario_can_be_extended() {
    let text = HEAD.to_owned() + "extends = \"weather-3.toml\"\n[end]\ntime = \"99s\"\n";
    let over = parse("safety/x", &text, &[], &names()).unwrap_or_else(|error| panic!("{error}"));
    assert!(over.nemesis.is_some());
    let error = parse("x", &text, &[], &names()).expect_err("the base file is in another folder");
    assert_contains(
        &error.to_string(),
        &[
            "cannot extend `weather-3.toml`: the library has no such scenario",
            "scenarios/x.toml:4:11",
            "looked for `scenarios/weather-3.toml`",
        ],
    );
}

#[test]
fn error_points_into_the_file_that_contains_it() {
    let message = load_errors(&[
        (
            "over.toml",
            "extends = \"base.toml\"\n[workload]\nkeys = 0\n",
        ),
        (
            "base.toml",
            "# a line more\n[cluster]\nreplicsa = 3\n[[step]]\nkill = \"r7\"\n",
        ),
    ]);
    assert_contains(
        &message,
        &[
            "over.toml:6:8",
            "0 is out of bounds",
            "base.toml:6:1",
            "did you mean `replicas`?",
        ],
    );
    let message = load_errors(&[
        ("over.toml", "extends = \"base.toml\"\n"),
        ("base.toml", "[workload]\n[[step]]\nkill = \"r7\"\n"),
    ]);
    assert_contains(&message, &["base.toml:6:8", "there is no replica `r7`"]);
    let message = load_errors(&[
        ("over.toml", "extends = \"base.toml\"\n"),
        ("base.toml", "a = \n"),
    ]);
    assert_contains(&message, &["base.toml:4:"]);
    let steps = load_valid(
        &[
            ("over.toml", "extends = \"base.toml\"\n"),
            ("base.toml", BASE),
        ],
        &[],
    );
    assert_eq!(steps.steps[1].line, 15, "an inherited step keeps its line");
}

#[test]
fn invalid_base_file_is_reported_at_the_extends_key() {
    let message = load_errors(&[("over.toml", "extends = \"base.toml\"\n")]);
    assert_contains(
        &message,
        &[
            "over.toml:4:11",
            "cannot extend `base.toml`: cannot read",
            "looked for",
        ],
    );
    let message = load_errors(&[("over.toml", "extends = \".\"\n")]);
    assert_contains(&message, &["over.toml:4:11", "this is a folder"]);
    let message = load_errors(&[("over.toml", "extends = 3\n")]);
    assert_contains(
        &message,
        &["over.toml:4:11", "the number `3` is not valid here"],
    );
    let message = load_errors(&[("over.toml", "extnds = \"base.toml\"\n")]);
    assert_contains(&message, &["did you mean `extends`?"]);
}

#[test]
fn cyclic_or_too_long_chain_is_an_error() {
    let message = load_errors(&[
        ("one.toml", "extends = \"in/two.toml\"\n"),
        ("in/two.toml", "extends = \"../one.toml\"\n"),
    ]);
    assert_contains(
        &message,
        &[
            "two.toml:4:11",
            "forms a cycle: ",
            "one.toml extends ",
            "remove `extends`",
        ],
    );
    let message = load_errors(&[("one.toml", "extends = \"./one.toml\"\n")]);
    assert_contains(&message, &["one.toml:4:11", "forms a cycle: "]);
    let name = |index: usize| format!("{index}.toml");
    let texts: Vec<(String, String)> = (0..=DEPTH_MAX)
        .map(|index| (name(index), format!("extends = \"{}\"\n", name(index + 1))))
        .chain([(name(DEPTH_MAX + 1), BASE.to_owned())])
        .collect();
    let chain = |from: usize| {
        let texts = texts[from..].iter();
        let files: Vec<(&str, &str)> = texts.map(|(name, text)| (&**name, &**text)).collect();
        load(&files, &[])
    };
    let message = chain(0).expect_err("the chain is too long").to_string();
    assert_contains(&message, &["more than 8 files", "7.toml:4:11"]);
    assert_eq!(chain(2).expect("8 files are allowed").steps.len(), 2);
}

#[test]
fn own_key_overrides_an_inherited_matrix_axis() {
    let base = "[workload]\n[matrix]\nengine.batch = [1, 16]\ncluster.replicas = [3, 5]\n";
    let folder = tempfile::tempdir().expect("a folder");
    std::fs::write(folder.path().join("base.toml"), HEAD.to_owned() + base).expect("written");
    let over = HEAD.to_owned() + "extends = \"base.toml\"\n[engine]\nbatch = 7\n";
    std::fs::write(folder.path().join("over.toml"), over).expect("written");
    let found =
        load_all(&folder.path().join("over.toml"), &[], &names()).expect("the scenario is valid");
    let batches: Vec<u32> = found
        .iter()
        .map(|loaded| draw(&loaded.scenario, 1).cluster.knobs.batch)
        .collect();
    assert_eq!(batches, [7, 7]);
    assert!(
        found[0].scenario.name.ends_with("over@cluster.replicas=3"),
        "{}",
        found[0].scenario.name
    );
}

#[test]
fn a_missing_file_falls_back_to_the_built_in_scenario_of_its_name() {
    let copy = ("mine/a.toml", "extends = \"../base/conditions.toml\"\n");
    assert!(!load_valid(&[copy], &[]).conditions.is_empty());
    let own = ("base/conditions.toml", "[workload]\n");
    assert_eq!(load_valid(&[copy, own], &[]).conditions, []);
}

#[test]
fn a_variant_of_a_built_in_scenario_without_weight_stays_in_the_suite() {
    let weight = |text| load_valid(&[("mine/a.toml", text)], &[]).weight;
    assert_eq!(weight("extends = \"../safety/split-brain.toml\"\n"), 1);
    assert_eq!(weight("extends = \"../base/conditions.toml\"\n"), 0);
}
