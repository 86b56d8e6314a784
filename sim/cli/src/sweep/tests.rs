//! Tests of the options of `synod sweep`.

use std::fs::File;

use clap::Parser as _;
use synod_sweep::result_folder::{HTML_REPORT_FILE, SHRUNK_FILE, SHRUNK_REPORT_FILE};
use synod_sweep::settings::CheckScope;

use super::*;
use crate::{Cli, Command};

#[test]
fn resume_rejects_a_changed_scenario_or_a_corrupt_result_line() {
    let temp = tempfile::tempdir().expect("a temporary folder can be created");
    let file = temp.path().join("x.toml");
    let text = "format = 1\ntitle = \"x\"\nwhy = \"y\"\n[network]\nloss = \"1%\"\n[workload]\n";
    let swept = temp.path().join("swept").display().to_string();
    let words = |rest: &[&str]| {
        let begin = ["synod", "-q", "sweep", "--in-process", "--format", "jsonl"];
        begin
            .iter()
            .chain(rest)
            .map(|word| (*word).to_owned())
            .collect::<Vec<_>>()
    };
    let status = |rest: &[&str]| crate::status(words(rest));
    std::fs::write(&file, text).expect("the file is writable");
    let scenario = file.display().to_string();
    let first_status = status(&[&scenario, "--seeds", "0..2", "--out", &swept]);
    let results = temp.path().join("swept/results.jsonl");
    let before = std::fs::read(&results).expect("the file is readable");
    assert_eq!(status(&["--resume", &swept]), first_status);
    std::fs::write(&file, text.replace("1%", "2%")).expect("the file is writable");
    assert_eq!(status(&["--resume", &swept]), exit::USAGE);
    assert_eq!(
        std::fs::read(&results).expect("the file is readable"),
        before
    );

    std::fs::write(&file, text).expect("the file is writable");
    let whole = String::from_utf8(before).expect("the results are UTF-8");
    let (first, rest) = whole.split_once('\n').expect("the file has a line");
    let broken = format!("{}\n{rest}", &first[..first.len() / 2]);
    std::fs::write(&results, broken).expect("the file is writable");
    let refused = resume(&Invocation::of_catalog(), Path::new(&swept))
        .err()
        .expect("a result line is corrupt")
        .message;
    assert!(
        refused.contains("results.jsonl:1:") && refused.contains("delete that line"),
        "{refused}"
    );
    std::fs::write(&results, rest).expect("the file is writable");
    assert_eq!(status(&["--resume", &swept]), first_status);
    let again = std::fs::read_to_string(&results).expect("the file is readable");
    assert_eq!(again, whole, "the deleted run is repeated");
}

#[test]
fn resumed_sweep_gets_the_remaining_time() {
    let temp = tempfile::tempdir().expect("a temporary folder can be created");
    let out = temp.path().display().to_string();
    let words = "synod -q sweep --in-process smoke/healthy-3 --seeds 0..1 --time 1h --out";
    let words = words.split(' ').chain([&out[..]]);
    assert_eq!(crate::status(words), exit::PASSED);
    let left = || {
        resume(&Invocation::of_catalog(), temp.path())
            .ok()
            .and_then(|sweep| sweep.time)
    };
    let hour = Duration::from_secs(3_600);
    let rest = left().expect("the sweep has a time limit");
    assert!(rest < hour && rest > hour / 2, "{rest:?}");
    // A killed sweep leaves no summary, so the time spent comes from the files' modification times.
    let file = |name: &str| temp.path().join(name);
    std::fs::remove_file(file("summary.json")).expect("the file exists");
    let run = File::options().write(true).open(file("run.json"));
    let before = std::time::SystemTime::now() - hour / 2;
    let aged = run.and_then(|run| run.set_modified(before));
    aged.expect("the modification time can be set");
    let rest = left().expect("the sweep has a time limit");
    assert!(rest < hour / 3 * 2 && rest > hour / 3, "{rest:?}");
}

#[test]
fn known_failure_does_not_fail_the_sweep_until_it_expires() {
    let temp = tempfile::tempdir().expect("a temporary folder can be created");
    let out = temp.path().join("out").display().to_string();
    let file = temp.path().join("known.toml");
    let known = file.display().to_string();
    let status = |more: &[&str]| {
        let words = "synod -q --no-progress sweep --in-process smoke/healthy-3 --seeds 0..2 \
                     --shrink 0 --bug commit-bound-inclusive --max-fail 1";
        let words: Vec<&str> = words.split_whitespace().collect();
        let all = [&words[..], &["--out", &out], more].concat();
        crate::status(all)
    };
    assert_eq!(status(&[]), exit::FAILED);
    let summary = || {
        let summary = result_folder::read_summary(Path::new(&out)).expect("the file is readable");
        summary.expect("the file exists")
    };
    assert_eq!(summary().runs, 1, "--max-fail 1 stops the sweep");
    let fingerprint = summary().failures[0].fingerprint.clone();
    let write = |until: &str| {
        let text = format!(
            "[[known]]\nfingerprint = {fingerprint:?}\nreason = \"#7\"\nuntil = {until:?}\n"
        );
        std::fs::write(&file, text).expect("the file is writable");
    };
    write("2999-12-31");
    assert_eq!(status(&["--known", &known]), exit::PASSED);
    let result = summary();
    assert_eq!(
        (result.runs, result.known[0].runs),
        (2, 2),
        "--max-fail ignores known failures"
    );
    assert_eq!(
        result.verdicts.failed(),
        2,
        "known failures are still counted"
    );
    write("2020-01-01");
    assert_eq!(status(&["--known", &known]), exit::FAILED);
    std::fs::write(&file, "known = 3").expect("the file is writable");
    assert_eq!(status(&["--known", &known]), exit::USAGE);
}

#[test]
fn reproducer_comes_from_the_first_run_that_is_not_a_known_failure() {
    let temp = tempfile::tempdir().expect("a temporary folder can be created");
    let path = |name: &str| temp.path().join(name).display().to_string();
    let text = "[[known]]\nfingerprint = \"ghost-93cc58d2\"\nscenarios = [\"smoke/healthy-3\"]\n\
                reason = \"#7\"\nuntil = \"2999-12-31\"\n";
    std::fs::write(path("known.toml"), text).expect("the file is writable");
    let words = "synod -q --no-progress sweep --in-process smoke/healthy-3 smoke/healthy-5 \
                 --seeds 0..1 --shrink 0 --bug commit-bound-inclusive";
    let more = ["--out", &path("out"), "--known", &path("known.toml")];
    assert_eq!(
        crate::main(words.split_whitespace().chain(more).map(Into::into)),
        exit::FAILED
    );
    let summary =
        result_folder::read_summary(Path::new(&path("out"))).expect("the file is readable");
    let summary = summary.expect("the file exists");
    assert_eq!((summary.failures.len(), summary.known_runs()), (1, 1));
    let repro = summary.failures[0]
        .repro
        .as_ref()
        .expect("the failure has a reproducer");
    let repro =
        std::fs::read_to_string(path(&format!("out/{repro}"))).expect("the file is readable");
    assert!(repro.contains("smoke/healthy-5"), "{repro}");
}

#[test]
fn sweep_shrinks_failures_unless_disabled() {
    let temp = tempfile::tempdir().expect("a temporary folder can be created");
    let out = temp.path().join("out").display().to_string();
    let status = |words: &[&str]| {
        let all = ["synod", "-q", "--no-progress"].iter().chain(words);
        crate::status(all)
    };
    let sweep = [
        "sweep",
        "--in-process",
        "smoke/healthy-3",
        "--seeds",
        "0..1",
        "--bug",
        "commit-bound-inclusive",
        "--out",
        &out,
    ];
    let shrunk = || {
        let failures =
            std::fs::read_dir(Path::new(&out).join("failures")).expect("the sweep has a failure");
        let mut failures = failures.map(|folder| {
            folder
                .expect("the file is readable")
                .path()
                .join(SHRUNK_FILE)
        });
        failures.next().expect("the sweep has a failure")
    };
    assert_eq!(status(&[&sweep[..], &["--shrink", "0"]].concat()), 1);
    assert!(!shrunk().exists(), "--shrink 0 disables shrinking");
    assert_eq!(status(&[&sweep[..], &["--shrink", "2"]].concat()), 1);
    let page = std::fs::read_to_string(shrunk().with_file_name(HTML_REPORT_FILE))
        .expect("the HTML report exists");
    assert!(page.contains("synod replay repro.toml  # run in the folder of this report"));
    let small = std::fs::read_to_string(shrunk().with_file_name(SHRUNK_REPORT_FILE))
        .expect("the shrunk run has a report");
    assert!(small.contains("synod replay shrunk.toml") && small.len() < page.len());
    let file = shrunk().display().to_string();
    let lines = std::fs::read_to_string(&file).expect("the file exists");
    assert!(lines.lines().count() < 40, "{lines}");
    // The build is the same, so the replay compares digests. A mismatch would give status 5.
    assert_eq!(status(&["replay", "--in-process", &file]), 1);
}

#[test]
fn last_longer_override_sets_the_run_length() {
    let length = |set: &[&str]| {
        let set = set.iter().flat_map(|set| ["--set", set]);
        let words = ["synod", "sweep"].into_iter().chain(set);
        match Cli::try_parse_from(words)
            .expect("the arguments are valid")
            .command
        {
            Command::Sweep(arguments) => arguments.run.settings(Vec::new()).length,
            other => panic!("{other:?}"),
        }
    };
    assert_eq!(length(&["network.loss=5%"]), 0);
    assert_eq!(
        length(&["longer=10", "longer = 100", "engine.window=1"]),
        100
    );
}

#[test]
fn sweep_and_replay_accept_checks_client() {
    for command in ["sweep", "replay"] {
        let words = ["synod", command, "smoke/healthy-3", "--checks", "client"];
        let run = match Cli::try_parse_from(words)
            .expect("the arguments are valid")
            .command
        {
            Command::Sweep(arguments) => arguments.run.settings(Vec::new()),
            Command::Replay(arguments) => arguments.run.settings(Vec::new()),
            other => panic!("{other:?}"),
        };
        assert_eq!(run.checks, Some(CheckScope::Client));
    }
}
