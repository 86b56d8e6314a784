//! What the options of a sweep lead to.

use std::fs::File;

use clap::Parser as _;
use synod_sweep::folder::{PAGE, SHRUNK};
use synod_sweep::settings::Judges;

use super::*;
use crate::{Cli, Command};

#[test]
fn what_is_resumed_is_as_it_was_left() {
    let place = tempfile::tempdir().expect("a folder");
    let file = place.path().join("x.toml");
    let text = "format = 1\ntitle = \"x\"\nwhy = \"y\"\n[network]\nloss = \"1%\"\n[workload]\n";
    let swept = place.path().join("swept").display().to_string();
    let words = |rest: &[&str]| {
        let begin = ["synod", "-q", "sweep", "--in-process", "--format", "jsonl"];
        begin
            .iter()
            .chain(rest)
            .map(|word| (*word).to_owned())
            .collect::<Vec<_>>()
    };
    let status = |rest: &[&str]| {
        let cli = Cli::try_parse_from(words(rest)).expect("they are right");
        match cli.command {
            Command::Sweep(arguments) => run(&arguments, &cli.global),
            other => panic!("{other:?}"),
        }
    };
    std::fs::write(&file, text).expect("writes");
    let scenario = file.display().to_string();
    let begun = status(&[&scenario, "--seeds", "0..2", "--out", &swept]);
    let results = place.path().join("swept/results.jsonl");
    let before = std::fs::read(&results).expect("reads");
    assert_eq!(status(&["--resume", &swept]), begun);
    std::fs::write(&file, text.replace("1%", "2%")).expect("writes");
    assert_eq!(status(&["--resume", &swept]), exit::USAGE);
    assert_eq!(std::fs::read(&results).expect("reads"), before);

    std::fs::write(&file, text).expect("writes");
    let whole = String::from_utf8(before).expect("it is text");
    let (first, rest) = whole.split_once('\n').expect("a line");
    let broken = format!("{}\n{rest}", &first[..first.len() / 2]);
    std::fs::write(&results, broken).expect("writes");
    let refused = resume(Path::new(&swept)).err().expect("a broken line");
    assert!(
        refused.contains("results.jsonl:1:") && refused.contains("delete that line"),
        "{refused}"
    );
    std::fs::write(&results, rest).expect("writes");
    assert_eq!(status(&["--resume", &swept]), begun);
    let again = std::fs::read_to_string(&results).expect("reads");
    assert_eq!(again, whole, "its run is made again");
}

#[test]
fn a_sweep_that_goes_on_has_the_time_that_was_left() {
    let place = tempfile::tempdir().expect("a folder");
    let out = place.path().display().to_string();
    let words = "synod -q sweep --in-process smoke/healthy-3 --seeds 0..1 --time 1h --out";
    let words = words.split(' ').chain([&out[..]]);
    let cli = Cli::try_parse_from(words).expect("they are right");
    let Command::Sweep(arguments) = cli.command else {
        panic!("{:?}", cli.command)
    };
    assert_eq!(run(&arguments, &cli.global), exit::PASSED);
    let left = || resume(place.path()).ok().and_then(|begun| begun.time);
    let hour = Duration::from_secs(3_600);
    let rest = left().expect("it has a time");
    assert!(rest < hour && rest > hour / 2, "{rest:?}");
    // After a sudden end there is no summary.
    let file = |name: &str| place.path().join(name);
    std::fs::remove_file(file("summary.json")).expect("it is there");
    let run = File::options().write(true).open(file("run.json"));
    let before = std::time::SystemTime::now() - hour / 2;
    let aged = run.and_then(|run| run.set_modified(before));
    aged.expect("it can be older");
    let rest = left().expect("it has a time");
    assert!(rest < hour / 3 * 2 && rest > hour / 3, "{rest:?}");
}

#[test]
fn a_known_failure_counts_apart_until_its_day() {
    let place = tempfile::tempdir().expect("a folder");
    let out = place.path().join("out").display().to_string();
    let file = place.path().join("known.toml");
    let known = file.display().to_string();
    let status = |more: &[&str]| {
        let words = "synod -q --no-progress sweep --in-process smoke/healthy-3 --seeds 0..2 \
                     --shrink 0 --bug commit-bound-inclusive --max-fail 1";
        let words: Vec<&str> = words.split_whitespace().collect();
        let all = [&words[..], &["--out", &out], more].concat();
        let cli = Cli::try_parse_from(all).expect("they are right");
        match cli.command {
            Command::Sweep(arguments) => run(&arguments, &cli.global),
            other => panic!("{other:?}"),
        }
    };
    assert_eq!(status(&[]), exit::FAILED);
    let summary = || {
        let summary = folder::read_summary(Path::new(&out)).expect("reads");
        summary.expect("it is there")
    };
    assert_eq!(summary().runs, 1, "one failure is enough");
    let fingerprint = summary().failures[0].fingerprint.clone();
    let write = |until: &str| {
        let text = format!(
            "[[known]]\nfingerprint = {fingerprint:?}\nreason = \"#7\"\nuntil = {until:?}\n"
        );
        std::fs::write(&file, text).expect("writes");
    };
    write("2999-12-31");
    assert_eq!(status(&["--known", &known]), exit::PASSED);
    let told = summary();
    assert_eq!((told.runs, told.known[0].runs), (2, 2), "it ends no sweep");
    assert_eq!(told.verdicts.failed(), 2, "and is not silent");
    write("2020-01-01");
    assert_eq!(status(&["--known", &known]), exit::FAILED);
    std::fs::write(&file, "known = 3").expect("writes");
    assert_eq!(status(&["--known", &known]), exit::USAGE);
}

#[test]
fn what_is_kept_of_a_failure_is_of_the_first_run_that_counts() {
    let place = tempfile::tempdir().expect("a folder");
    let path = |name: &str| place.path().join(name).display().to_string();
    let text = "[[known]]\nfingerprint = \"ghost-93cc58d2\"\nscenarios = [\"smoke/healthy-3\"]\n\
                reason = \"#7\"\nuntil = \"2999-12-31\"\n";
    std::fs::write(path("known.toml"), text).expect("writes");
    let words = "synod -q --no-progress sweep --in-process smoke/healthy-3 smoke/healthy-5 \
                 --seeds 0..1 --shrink 0 --bug commit-bound-inclusive";
    let more = ["--out", &path("out"), "--known", &path("known.toml")];
    assert_eq!(
        crate::main(words.split_whitespace().chain(more).map(Into::into)),
        exit::FAILED
    );
    let summary = folder::read_summary(Path::new(&path("out"))).expect("reads");
    let summary = summary.expect("it is there");
    assert_eq!((summary.failures.len(), summary.known_runs()), (1, 1));
    let repro = summary.failures[0].repro.as_ref().expect("it has one");
    let repro = std::fs::read_to_string(path(&format!("out/{repro}"))).expect("reads");
    assert!(repro.contains("smoke/healthy-5"), "{repro}");
}

#[test]
fn a_failure_is_made_smaller_by_itself() {
    let place = tempfile::tempdir().expect("a folder");
    let out = place.path().join("out").display().to_string();
    let status = |words: &[&str]| {
        let all = ["synod", "-q", "--no-progress"].iter().chain(words);
        match Cli::try_parse_from(all).expect("they are right") {
            Cli {
                command: Command::Sweep(arguments),
                global,
            } => run(&arguments, &global),
            Cli {
                command: Command::Replay(arguments),
                global,
            } => crate::replay::run(&arguments, &global),
            other => panic!("{other:?}"),
        }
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
        let failures = std::fs::read_dir(Path::new(&out).join("failures")).expect("a failure");
        let mut failures = failures.map(|folder| folder.expect("reads").path().join(SHRUNK));
        failures.next().expect("a failure")
    };
    assert_eq!(status(&[&sweep[..], &["--shrink", "0"]].concat()), 1);
    assert!(!shrunk().exists(), "nobody asked for it");
    assert_eq!(status(&[&sweep[..], &["--shrink", "2"]].concat()), 1);
    let page = std::fs::read_to_string(shrunk().with_file_name(PAGE)).expect("it has a page");
    assert!(page.contains("synod replay repro.toml  # in the folder of this page"));
    let file = shrunk().display().to_string();
    let lines = std::fs::read_to_string(&file).expect("it was written");
    assert!(lines.lines().count() < 40, "{lines}");
    // Of the same build, so its digest is compared: not 5.
    assert_eq!(status(&["replay", "--in-process", &file]), 1);
}

#[test]
fn workers_hear_how_much_longer_runs_are() {
    let length = |set: &[&str]| {
        let set = set.iter().flat_map(|set| ["--set", set]);
        let words = ["synod", "sweep"].into_iter().chain(set);
        match Cli::try_parse_from(words).expect("they are right").command {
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
fn a_sweep_and_a_replay_may_be_judged_by_clients() {
    for command in ["sweep", "replay"] {
        let words = ["synod", command, "smoke/healthy-3", "--checks", "client"];
        let run = match Cli::try_parse_from(words).expect("they are right").command {
            Command::Sweep(arguments) => arguments.run.settings(Vec::new()),
            Command::Replay(arguments) => arguments.run.settings(Vec::new()),
            other => panic!("{other:?}"),
        };
        assert_eq!(run.judges, Some(Judges::Client));
    }
}
