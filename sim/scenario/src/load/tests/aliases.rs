//! Tests that both spellings of a key, a name or a scenario load as the same scenario.

use synod_reports::aliases::SCENARIOS;

use super::*;
use crate::library::{Library, resolve};

const STORED: &str = "[workload]\npatience = '1s'\n[checks]\nfails = 'ghost'\n\
    milestones = ['fell-back']\n[[step]]\nlose.kind = { pick = ['canvass', ['canvass-reply']] }\n\
    [[step]]\nkill = { replicas = 1, boundary = 'in-recovery', deaths = 2 }\n";
const STANDARD: &str = "[workload]\nrequest-timeout = '1s'\n[checks]\nfails = 'reference-model'\n\
    milestones = ['snapshot-fallback']\n[[step]]\n\
    lose.kind = { pick = ['pre-vote', ['pre-vote-reply']] }\n\
    [[step]]\nkill = { replicas = 1, boundary = 'in-recovery', recovery-crashes = 2 }\n";

fn hashes(body: &str, set: &[&str]) -> Vec<u64> {
    let set = Vec::from_iter(set.iter().map(ToString::to_string));
    let found = parse_all("x", &format!("{HEAD}{body}"), &set, &names());
    let found = found.unwrap_or_else(|error| panic!("{error}"));
    found.iter().map(|loaded| loaded.content_hash).collect()
}

#[test]
fn both_spellings_have_the_same_content() {
    assert_eq!(hashes(STANDARD, &[]), hashes(STORED, &[]));
    assert_eq!(
        hashes(
            STORED,
            &["step.1.kill.recovery-crashes=3", "checks.fails=assertion"]
        ),
        hashes(STANDARD, &["step.1.kill.deaths=3", "checks.fails=contract"])
    );
}

#[test]
fn one_spelling_overrides_the_other() {
    let child = |key| format!("extends = 'safety/weather-3.toml'\nworkload.{key} = '7s'\n");
    assert_eq!(
        hashes(&child("patience"), &[]),
        hashes(&child("request-timeout"), &[])
    );
    let matrix = "[workload]\n[matrix]\nworkload.request-timeout = ['1s', '2s']\n";
    assert_eq!(hashes(matrix, &[]).len(), 2);
    assert_eq!(hashes(matrix, &["workload.patience=3s"]).len(), 1);
}

#[test]
fn key_in_both_spellings_is_an_error() {
    let both = "[workload]\npatience = '1s'\nrequest-timeout = '2s'\n";
    assert_reports(both, &["`request-timeout` and `patience` are the same key"]);
}

#[test]
fn every_spelling_of_a_scenario_resolves_to_its_stored_name() {
    let library = Library::open(None, &names()).unwrap();
    let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/../../scenarios");
    let glossary = include_str!("../../../../docs/reference/glossary.md");
    for stored in library.names() {
        let shown = SCENARIOS.shown(stored);
        assert!(Path::new(&format!("{folder}/{shown}.toml")).is_file());
        if shown == stored {
            continue;
        }
        for name in [stored, shown] {
            let (_, short) = name.split_once('/').unwrap();
            assert!(glossary.contains(&format!("`{short}`")), "{short}");
            for argument in [name, short, &format!("{folder}/{name}.toml")] {
                assert_eq!(
                    resolve(argument, &[], &names()).unwrap()[0].scenario.name,
                    stored
                );
            }
        }
    }
}

#[test]
fn folder_with_both_spellings_of_a_scenario_is_an_error() {
    let at = tempfile::tempdir().unwrap();
    std::fs::create_dir(at.path().join("safety")).unwrap();
    for name in ["safety/weather-3.toml", "safety/mixed-faults-3.toml"] {
        std::fs::write(at.path().join(name), HEAD).unwrap();
    }
    let error = Library::open(Some(at.path()), &names()).unwrap_err();
    assert_contains(&error.to_string(), &["are the same scenario"]);
}
