//! The files of a failure's folder agree with each other, and with a replay.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value;

use crate::run_binary::{folder, run, run_with, write_replica, write_scenario};

fn read(folder: &Path, name: &str) -> String {
    fs::read_to_string(folder.join(name)).unwrap_or_else(|error| panic!("{name}: {error}"))
}

/// Returns the folder of the only failure in the results `o`.
fn failure_in(here: &Path) -> PathBuf {
    let mut all = fs::read_dir(here.join("o/failures")).expect("a run failed");
    all.next()
        .expect("a run failed")
        .expect("the folder is readable")
        .path()
}

/// Asserts that `page` shows the run of the reproducer `file`, and returns the record of that run.
fn assert_same_run(failure: &Path, file: &str, page: &str) -> Value {
    let replay = run(failure, &format!("replay {file} --format json --out again"));
    assert_eq!(replay.status, Some(1), "{}", replay.stderr);
    let record: Value = serde_json::from_str(&replay.stdout).expect("the output is JSON");
    let record = record.get("record").unwrap_or(&record).clone();
    let [verdict, digest] =
        ["verdict", "digest"].map(|key| record[key].as_str().expect("a string"));
    assert!(read(failure, file).contains(digest), "{file}");
    for part in [&format!("seed {}: {verdict}", record["seed"]), digest] {
        assert!(read(failure, page).contains(part), "no `{part}` in {page}");
    }
    record
}

#[test]
fn every_file_shows_its_run_after_shrinking_has_changed_the_seed() {
    let temp = folder();
    // Whether shrinking takes another seed depends on the run.
    let has_new_seed = |start: u64| {
        let sweep =
            "sweep safety/fault-at-first-reply --bug pages-skip-what-is-fetched --max-fail 1";
        run(
            temp.path(),
            &format!("{sweep} --seeds {start}..9999 --shrink 4 --jobs 1 --out o"),
        );
        let failure = failure_in(temp.path());
        let first = assert_same_run(&failure, "repro.toml", "report.html");
        for name in ["events.txt", "tale.txt", "history.jsonl"] {
            assert!(
                read(&failure, name) == read(&failure.join("again"), name),
                "{name}"
            );
        }
        let shrunk = assert_same_run(&failure, "shrunk.toml", "shrunk.html");
        for key in ["verdict", "check"] {
            assert_eq!(first[key], shrunk[key]);
        }
        first["seed"] != shrunk["seed"]
    };
    assert!((52..2000).step_by(200).any(has_new_seed));
}

#[test]
fn a_failure_that_does_not_recur_has_no_passing_page() {
    let temp = folder();
    write_scenario(temp.path(), "s", "cluster.replicas = 1");
    write_replica(temp.path(), "[ -e seen ] || { touch seen; exit 3; }");
    let sweep = "sweep s.toml --seeds 0..1 --only linearizability --out o --exec";
    run_with(
        temp.path(),
        &Vec::from_iter(sweep.split(' ').chain(["sh node.sh"])),
        &[],
    );
    assert!(read(&failure_in(temp.path()), "report.html").contains("seed 0: nondeterministic"));
}

#[test]
fn reproducers_keep_the_title_and_the_why() {
    let temp = folder();
    let text = "format = 1\ntitle = 'My title'\nwhy = 'My reason'\nworkload.operations = 0\n\
                step = [{ expect = { halted = 'r1', within = '10ms' } }]";
    // The built-in library has a `smoke/healthy-3`.
    fs::write(temp.path().join("healthy-3.toml"), text).unwrap();
    run(temp.path(), "sweep healthy-3.toml --seeds 0..1 --out o");
    let failure = failure_in(temp.path());
    run(&failure, "shrink repro.toml --out small.toml");
    for file in ["repro.toml", "shrunk.toml", "small.toml"] {
        let shown = run(&failure, &format!("replay {file}")).stdout;
        let shown = Vec::from_iter(shown.split_whitespace()).join(" ");
        assert!(
            shown.contains("My title") && shown.contains("My reason"),
            "{shown}"
        );
        assert!(!shown.contains("edited"), "{shown}");
    }
}
