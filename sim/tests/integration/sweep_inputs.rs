//! A sweep says which engine and suite it ran, and what is wrong with its other inputs.

use std::fs;
use std::path::Path;

use crate::run_binary::{
    CommandOutput, assert_rejected, folder, run, run_with, write_replica, write_scenario,
};

const SWEEP: &str = "sweep s.toml --seeds 0..1 --shrink 0 --out o";

fn read(here: &Path, name: &str) -> String {
    fs::read_to_string(here.join(name)).expect("the file exists")
}

fn run_script(here: &Path, words: &str) -> CommandOutput {
    run_with(
        here,
        &Vec::from_iter(words.split(' ').chain(["--exec", "sh node.sh"])),
        &[],
    )
}

/// Asserts that every report of the sweep in `o` has `title`, also after a merge in another folder.
fn assert_titled(here: &Path, sweep: &CommandOutput, title: &str) {
    let merged = run(&here.join("o"), "merge . -o ../m");
    let files = ["o/summary.md", "o/index.html", "m/index.html"].map(|name| read(here, name));
    for text in [&sweep.stdout, &merged.stdout].into_iter().chain(&files) {
        assert!(text.contains(title), "{text}");
    }
}

#[test]
fn a_local_suite_is_named_and_hides_no_built_in_name() {
    let temp = folder();
    let here = temp.path();
    fs::create_dir(here.join("scenarios")).unwrap();
    assert_eq!(run(here, "scenario check healthy-3").status, Some(0));
    write_scenario(here, "scenarios/healthy-3", "");
    assert_titled(
        here,
        &run(here, "sweep --seeds 0..1 --out o"),
        "of the suite in ./scenarios",
    );
    for name in ["smoke/healthy-3", "mixed-faults-3", "smoke/"] {
        let result = run(here, &format!("scenario check {name}"));
        assert_eq!(result.status, Some(0), "{}", result.stderr);
    }
    let own = run(here, "replay healthy-3 --seed 0").stdout;
    assert!(own.starts_with("healthy-3 seed 0"), "{own}");
    assert_rejected(
        &run(here, "sweep mixed-falts-3"),
        2,
        &["`safety/mixed-faults-3`?"],
    );
}

#[test]
fn the_engine_is_named() {
    let temp = folder();
    write_scenario(temp.path(), "s", "cluster.replicas = 1");
    write_replica(temp.path(), "exit 3");
    assert_titled(
        temp.path(),
        &run_script(temp.path(), SWEEP),
        "s.toml on script",
    );
}

#[test]
fn resuming_with_another_engine_does_not_blame_the_build() {
    let temp = folder();
    let (here, resume) = (temp.path(), "sweep --resume o");
    write_scenario(here, "s", "cluster.replicas = 1");
    write_replica(here, "exit 3");
    run_script(here, SWEEP);
    assert_rejected(
        &run(here, resume),
        2,
        &["does not select the engine", "--exec 'sh node.sh' sweep"],
    );
    write_replica(here, "exit 4");
    assert_rejected(
        &run_script(here, resume),
        2,
        &["the engine of --exec has changed"],
    );
}
