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

const ENTRY: &str =
    "[[known]]\nfingerprint = 'progress-1a2b3c4d'\nreason = 'r'\nuntil = '2999-01-01'\n";

fn sweep_with_known(here: &Path, text: &str) -> CommandOutput {
    fs::write(here.join("k.toml"), text).expect("the folder is writable");
    run_script(here, &format!("{SWEEP} --known k.toml"))
}

#[test]
fn the_entry_of_a_stall_needs_a_limit() {
    let temp = folder();
    let here = temp.path();
    write_scenario(here, "s", "cluster.replicas = 1");
    write_replica(here, ":");
    assert!(sweep_with_known(here, ENTRY).stderr.contains("too general"));
    let summary: serde_json::Value = serde_json::from_str(&read(here, "o/summary.json")).unwrap();
    let entry = ENTRY.replace(
        "progress-1a2b3c4d",
        summary["failures"][0]["fingerprint"].as_str().unwrap(),
    );
    for (limit, fails) in [
        ("", false),
        ("scenarios = ['s']", false),
        ("message = 'did not'", false),
        ("message = 'disk is full'", true),
    ] {
        let result = sweep_with_known(here, &format!("{entry}{limit}"));
        assert_eq!(
            result.status,
            Some(fails.into()),
            "{limit}: {}",
            result.stdout
        );
        assert_eq!(result.stderr.contains("too general"), limit.is_empty());
    }
}

#[test]
fn each_shipped_entry_that_is_too_general_says_so() {
    let sim = Path::new(env!("CARGO_MANIFEST_DIR"));
    let subjects = fs::read_dir(sim.join("subjects"))
        .unwrap()
        .map(|it| it.unwrap().path().join("known.toml"));
    for file in subjects
        .filter(|it| it.exists())
        .chain([sim.join("builtin/known.toml")])
    {
        let (mut known, _) = synod_sweep::known_failures::read(&file).unwrap();
        known.retain(|it| !it.reason.ends_with("other stalls match too"));
        let warnings = synod_sweep::general_entries(&known, &[]);
        assert!(warnings.is_empty(), "{file:?}: {warnings:?}");
    }
}

#[test]
fn a_slip_in_a_known_file_is_explained() {
    let temp = folder();
    write_scenario(temp.path(), "s", "cluster.replicas = 1");
    write_replica(temp.path(), "exit 3");
    for (right, wrong, parts) in [
        ("reason", "reasno", ["k.toml:3:1", "did you mean `reason`?"]),
        ("known", "knwon", ["k.toml:1:3", "did you mean `known`?"]),
        ("'2999-01-01'", "2999-01-01", ["k.toml:4:9", "in quotes"]),
        (
            "'r'",
            "'r'\nscenarios = 's'",
            ["k.toml:4:13", "a list in brackets"],
        ),
        (
            "progress",
            "progres",
            ["warning", "did you mean `progress`?"],
        ),
        (
            "4d'",
            "4'\nscenarios = ['s']",
            ["warning", "8 hexadecimal digits"],
        ),
    ] {
        let shown = sweep_with_known(temp.path(), &ENTRY.replace(right, wrong)).stderr;
        assert!(parts.iter().all(|it| shown.contains(it)), "{shown}");
    }
}

#[test]
fn other_scenarios_or_another_release_start_a_new_baseline() {
    let temp = folder();
    let (here, command) = (temp.path(), format!("{SWEEP} --track t.jsonl"));
    write_scenario(here, "s", "");
    run(here, &command);
    let mut line: serde_json::Value = serde_json::from_str(&read(here, "t.jsonl")).unwrap();
    (line["commit"], line["costs"]["syncs"]) = ("cheaper".into(), 1.into());
    let mut released = line.clone();
    released
        .as_object_mut()
        .unwrap()
        .retain(|key, _| key != "version" && key != "scenarios");
    for (line, body, status, part) in [
        (&line, "", 1, "of cheaper"),
        (&released, "", 0, "another version of Synod"),
        (&line, "cluster.replicas = 5", 0, "other scenarios"),
    ] {
        write_scenario(here, "s", body);
        fs::write(here.join("t.jsonl"), line.to_string()).unwrap();
        let result = run(here, &command);
        assert_eq!(result.status, Some(status), "{}", result.stderr);
        assert!(result.stderr.contains(part), "{}", result.stderr);
        assert!(!result.stderr.contains("unknown key"), "{}", result.stderr);
    }
}

#[test]
fn a_slip_in_a_track_file_is_explained() {
    let temp = folder();
    let (here, command) = (temp.path(), format!("{SWEEP} --track t.jsonl"));
    write_scenario(here, "s", "");
    run(here, &command);
    let line = read(here, "t.jsonl");
    for (right, wrong, status, part) in [
        ("commit", "comit", 2, "did you mean `commit`?"),
        ("pace", "pase", 0, "did you mean `pace`?"),
        (":1,", ":\"1\",", 2, "write a whole number"),
        ("{", "<<<<<<<", 2, "not JSON"),
    ] {
        fs::write(
            here.join("t.jsonl"),
            line.clone() + &line.replacen(right, wrong, 1),
        )
        .unwrap();
        let CommandOutput {
            status: code,
            stderr,
            ..
        } = run(here, &command);
        assert_eq!(code, Some(status), "{stderr}");
        assert!(
            stderr.contains("t.jsonl:2") && stderr.contains(part),
            "{stderr}"
        );
    }
}

#[test]
fn shrinking_keeps_the_smallest_cluster_that_the_engine_declares() {
    let temp = folder();
    write_scenario(temp.path(), "s", "cluster.replicas = 3");
    write_replica(temp.path(), "exit 3");
    let node = temp.path().join("node.sh");
    let script = fs::read_to_string(&node).unwrap();
    fs::write(
        node,
        script.replace(r#""name""#, r#""replicas":[2,3],"name""#),
    )
    .unwrap();
    let words = "shrink s.toml --seed 0 --out small.toml --exec".split(' ');
    let result = run_with(
        temp.path(),
        &Vec::from_iter(words.chain(["sh node.sh"])),
        &[],
    );
    let shrunk = fs::read_to_string(temp.path().join("small.toml")).expect(&result.stderr);
    assert!(shrunk.contains("\nreplicas = 2"), "{shrunk}");
}

#[test]
fn a_local_file_outside_the_suite_is_named_and_a_message_is_not_ambiguous() {
    let temp = folder();
    fs::create_dir(temp.path().join("scenarios")).unwrap();
    write_scenario(temp.path(), "scenarios/idle", "weight = 0");
    write_scenario(
        temp.path(),
        "scenarios/s",
        "[[step]]\nexpect = { halted = 'r1', within = '1ms' }",
    );
    let sweep = |more: &str| {
        let command = format!("sweep --seeds 0..1 --jobs 1 --shrink 0 --out {more}");
        run_with(temp.path(), &Vec::from_iter(command.split(' ')), &[])
    };
    let first = sweep("a").stderr;
    assert!(first.contains("the suite leaves out idle: "), "{first}");
    let fingerprint = first
        .split(' ')
        .find(|word| word.starts_with("expectation-"))
        .unwrap();
    let entry = format!(
        "[[known]]\nfingerprint = '{fingerprint}'\nmessage = 'halted'\nreason = 'r'\nuntil = '2999-01-01'"
    );
    fs::write(temp.path().join("k.toml"), entry).unwrap();
    let known = sweep("b --known k.toml");
    assert_eq!(known.status, Some(0), "{}", known.stdout);
    assert!(!known.stderr.contains("ambiguous"), "{}", known.stderr);
}
