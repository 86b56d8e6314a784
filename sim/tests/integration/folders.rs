//! The folders that sweeps write: which stay, what is in them, and how a sweep goes on from one.

#![cfg(target_os = "linux")]

use crate::command::{folder, refused, run, run_with};

/// Old sweeps go, and those that somebody named do not.
#[test]
fn folders_of_old_sweeps() {
    let place = folder();
    let at = place.path();
    let sweep = |rest: &str| {
        let made = run(
            at,
            &format!("sweep smoke/healthy-3 --seeds 0..1 --jobs 1 {rest}"),
        );
        assert_eq!(made.status, Some(0), "{}", made.said);
        made.said
    };
    let runs = at.join("target/synod");
    let left = || {
        let entries = std::fs::read_dir(&runs).expect("there are some");
        let names = entries.map(|entry| entry.expect("it can be read").file_name());
        let mut names: Vec<String> = names
            .map(|name| name.to_string_lossy().into_owned())
            .collect();
        names.sort_unstable();
        names
    };
    assert_eq!(sweep("--out target/synod/20200101-000000-1"), "");
    assert_eq!(
        sweep("--out target/synod/20200102-000000-1 --keep-runs 1"),
        ""
    );
    assert_eq!(sweep("--out target/synod/mine"), "");
    assert_eq!(left().len(), 3, "{:?}", left());
    assert_eq!(sweep("--keep-runs 0"), "");
    assert_eq!(left().len(), 5, "and the link: {:?}", left());
    let said = sweep("-v --keep-runs 3");
    assert!(
        said.contains("removed target/synod/20200101-000000-1"),
        "{said}"
    );
    assert_eq!(sweep("--keep-runs 2"), "", "it is told to who asks");
    let left = left();
    assert!(
        !left.iter().any(|name| name.starts_with("2020")),
        "{left:?}"
    );
    assert_eq!(
        left.len(),
        4,
        "two, the one that was named, the link: {left:?}"
    );
    let latest = std::fs::read_link(runs.join("latest")).expect("it is a link");
    assert!(runs.join(latest).join("results.jsonl").is_file());
}

/// Days since 1970 in UTC.
#[expect(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "the command reads the day as well"
)]
fn days() -> u64 {
    let since = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH);
    since.expect("it is later").as_secs() / 86_400
}

/// A night's seeds hang on the day alone, and are told and kept.
#[test]
fn seeds_of_a_night() {
    let place = folder();
    let at = place.path();
    let kept = || {
        let text = std::fs::read_to_string(at.join("out/run.json")).expect("it was written");
        let info: serde_json::Value = serde_json::from_str(&text).expect("it is JSON");
        info["seeds"].clone()
    };
    let nightly = "sweep smoke/healthy-3 --profile nightly --jobs 1 --out out";
    let today = days();
    let night = run(at, &format!("{nightly} --time 1ms"));
    if days() != today {
        return;
    }
    let (start, end) = (today * 100_000_000, (today + 1) * 100_000_000);
    let told = format!("smoke/healthy-3, seeds {start}..{end}; its base is the day in UTC");
    assert_eq!(night.said.lines().next(), Some(told.as_str()));
    assert_eq!(kept(), serde_json::json!({"start": start, "end": end}));
    let given = run(at, &format!("{nightly} --seeds 3..5"));
    assert_eq!((given.status, given.said.as_str()), (Some(0), ""));
    assert_eq!(kept(), serde_json::json!({"start": 3, "end": 5}));
}

/// A reproducer is there in whole or not at all, and what to paste is said all the same.
#[test]
fn reproducers_that_find_no_space() {
    let place = folder();
    let at = place.path();
    let sweep =
        "sweep smoke/healthy-3 --bug commit-bound-inclusive --seeds 0..1 --shrink 0 --jobs 1";
    let well = run(at, &format!("{sweep} --out well"));
    assert_eq!(well.status, Some(1), "{}", well.said);
    let mut failures = std::fs::read_dir(at.join("well/failures")).expect("it failed");
    let fingerprint = failures
        .next()
        .expect("one")
        .expect("it can be read")
        .file_name();
    let kept = at.join("full/failures").join(fingerprint);
    std::fs::create_dir_all(&kept).expect("it can be made");
    std::os::unix::fs::symlink("/dev/full", kept.join("repro.toml.part")).expect("a link");
    let full = run(at, &format!("{sweep} --out full"));
    assert_eq!(full.status, Some(70), "{}", full.said);
    assert!(full.said.contains("No space left"), "{}", full.said);
    let again = "replay smoke/healthy-3 --seed 0 --bug commit-bound-inclusive";
    assert!(full.said.contains(again), "{}", full.said);
    assert_eq!(std::fs::read_dir(kept).expect("it is there").count(), 0);
}

/// What a CI's page says can be pasted where the sweep ran.
#[test]
fn commands_of_a_junit_file() {
    let place = folder();
    let at = place.path();
    let sweep =
        "sweep smoke/healthy-3 --bug commit-bound-inclusive --seeds 0..1 --shrink 0 --jobs 1";
    let pasted = |file: &str| {
        let text = std::fs::read_to_string(at.join(file)).expect("it was written");
        let line = text.lines().find(|line| line.contains(" replay "));
        let line = line.expect("it says what to paste").to_owned();
        let words = line.split(" replay ").nth(1).expect("there is more");
        let again = run(at, &format!("replay {words}"));
        assert_eq!(again.status, Some(1), "{line}: {}", again.said);
    };
    let made = run(at, &format!("{sweep} --out some/where --junit beside.xml"));
    assert_eq!(made.status, Some(1), "{}", made.said);
    pasted("some/where/junit.xml");
    pasted("beside.xml");
    let gone_on = run(at, "sweep --resume some/where --junit beside.xml");
    assert_eq!(gone_on.status, Some(1), "{}", gone_on.said);
    pasted("some/where/junit.xml");
    pasted("beside.xml");
    assert!(
        gone_on.said.contains("replay some/where/failures/"),
        "{}",
        gone_on.said
    );
}

/// A sweep that goes on is as it was begun: what is typed beside is refused, and what a CI sets for
/// all sweeps is passed over.
#[test]
fn options_of_a_sweep_that_goes_on() {
    let place = folder();
    let at = place.path();
    std::fs::write(at.join("known.toml"), "").expect("it can be written");
    let begun = run(at, "sweep smoke/healthy-3 --seeds 0..2 --jobs 1 --out out");
    assert_eq!(begun.status, Some(0), "{}", begun.said);
    let results = || std::fs::read_to_string(at.join("out/results.jsonl")).expect("reads");
    let before = results();
    let variables = [
        ("SYNOD_KNOWN", "known.toml"),
        ("SYNOD_SEEDS", "7..9"),
        ("SYNOD_SHARD", "2/3"),
        ("SYNOD_BUG", "accept-below-promise"),
        ("SYNOD_OUT", "elsewhere"),
        ("SYNOD_PROFILE", "nightly"),
        ("SYNOD_SHRINK", "1"),
    ];
    let resume = ["sweep", "--resume", "out", "--jobs", "1"];
    let gone_on = run_with(at, &resume, &variables);
    assert_eq!((gone_on.status, gone_on.said.as_str()), (Some(0), ""));
    assert_eq!(results(), before);
    for typed in [
        "--seeds 0..3",
        "--known known.toml",
        "--bug x",
        "--strategy random",
        "--beyond-contract",
    ] {
        let option = typed.split(' ').next().expect("a word");
        let refusal = format!("leave {option} out");
        refused(
            &run(at, &format!("sweep --resume out {typed}")),
            2,
            &[&refusal],
        );
    }
    refused(
        &run(at, "sweep smoke/healthy-3 --resume out"),
        2,
        &["leave scenarios out"],
    );
}

/// A scenario that fails at once, with a message that tries to break out of Markdown and job logs.
const HOSTILE: &str = r#"format = 1
title = "fence"
why = "A value with a code fence, HTML and workflow commands."
[[step]]
invoke = { client = "c1", op = "put", key = "k", value = "a\n```\n# Heading @octocat\n::error::injected\r##[error]old\n", expect = "ok" }
[[step]]
expect = { value = { key = "k", is = "<script>x</script>" }, within = "1s" }
"#;

#[test]
fn no_command_overwrites_its_input() {
    let place = folder();
    let at = place.path();
    let history = r#"{"process":0,"type":"invoke","f":"read","value":null}"#;
    let top = "format = 1\ntitle = 't'\nwhy = 'w'\nextends = 'base.toml'\n";
    std::fs::create_dir_all(at.join("scenarios")).expect("writes");
    std::fs::create_dir_all(at.join("points/x")).expect("writes");
    for (name, text) in [
        ("scenarios/base.toml", HOSTILE),
        ("scenarios/top.toml", top),
        ("points/x/repro.toml", HOSTILE),
        ("h.jsonl", history),
        ("known.toml", ""),
    ] {
        std::fs::write(at.join(name), text).expect("writes");
    }
    std::os::unix::fs::symlink("h.jsonl", at.join("soft")).expect("links");
    std::fs::hard_link(at.join("h.jsonl"), at.join("hard")).expect("links");
    assert_eq!(run(at, "replay top --seed 0 --out run").status, Some(1));
    let swept = run(at, "sweep top --seeds 0..1 --shrink 0 --out swept");
    assert_eq!(swept.status, Some(1), "{}", swept.said);
    std::fs::create_dir(at.join("copy")).expect("writes");
    for name in ["run.json", "results.jsonl"] {
        std::fs::hard_link(at.join("swept").join(name), at.join("copy").join(name)).expect("links");
    }
    for (words, input) in [
        (
            "check-history h.jsonl --model register --picture ./h.jsonl",
            "h.jsonl",
        ),
        (
            "check-history h.jsonl --model register --picture soft",
            "h.jsonl",
        ),
        (
            "check-history soft --model register --picture hard",
            "h.jsonl",
        ),
        (
            "trace run/repro.toml --as html --out run/../run/repro.toml",
            "run/repro.toml",
        ),
        (
            "trace top --seed 0 --as text --out scenarios/top.toml",
            "scenarios/top.toml",
        ),
        (
            "trace top --seed 0 --as text --out scenarios/base.toml",
            "scenarios/base.toml",
        ),
        ("replay run/repro.toml --out run", "run/repro.toml"),
        (
            "replay top --seed 0 --diff run/repro.toml --out run",
            "run/repro.toml",
        ),
        (
            "shrink run/repro.toml --out run/repro.toml",
            "run/repro.toml",
        ),
        (
            "shrink top --seed 0 --out new/../scenarios/top.toml",
            "scenarios/top.toml",
        ),
        (
            "crash-points points/x/repro.toml --out points",
            "points/x/repro.toml",
        ),
        (
            "sweep --seeds 0..1 --junit scenarios/top.toml",
            "scenarios/top.toml",
        ),
        (
            "sweep top --seeds 0..1 --known known.toml --track known.toml",
            "known.toml",
        ),
        (
            "sweep --resume swept --junit scenarios/base.toml",
            "scenarios/base.toml",
        ),
        ("merge swept -o copy", "swept/results.jsonl"),
    ] {
        let before = std::fs::read(at.join(input)).expect("reads");
        refused(&run(at, words), 2, &["would overwrite the input"]);
        assert_eq!(
            std::fs::read(at.join(input)).expect("reads"),
            before,
            "{words}"
        );
    }
    for words in [
        "sweep --resume swept --junit swept/results.jsonl",
        "sweep top --seeds 0..1 --junit both --track ./both",
    ] {
        refused(&run(at, words), 2, &["would both write"]);
    }
    let own = run(at, "sweep --resume swept --junit swept/junit.xml");
    assert_eq!(own.status, Some(1), "{}", own.said);
}

#[test]
fn unusable_outputs_are_refused_before_any_work() {
    let place = folder();
    let at = place.path();
    std::fs::write(at.join("file"), "not a line of --track").expect("writes");
    std::fs::create_dir_all(at.join("taken/summary.md")).expect("writes");
    let swept = run(at, "sweep smoke/healthy-3 --seeds 0..1 --out swept");
    assert_eq!(swept.status, Some(0), "{}", swept.said);
    // These sweeps would outlast the timeout of `run`.
    for (words, named) in [
        ("sweep --time 1h --out file", "--out file"),
        ("sweep --time 1h --out file/below", "--out file/below"),
        ("sweep --time 1h --out taken", "taken/summary.md"),
        ("sweep --time 1h --junit taken", "--junit taken"),
        (
            "sweep --time 1h --junit new.xml --track file",
            "--track file",
        ),
        (
            "trace smoke/healthy-3 --seed 0 --as text --out no/x",
            "--out no/x",
        ),
        ("replay smoke/healthy-3 --seed 0 --out file", "--out file"),
        (
            "shrink smoke/healthy-3 --seed 0 --out file/x",
            "--out file/x",
        ),
        ("crash-points --out file", "--out file"),
        (
            "check-history file --model kv --picture taken",
            "--picture taken",
        ),
        ("triage swept --out file", "--out file"),
        ("merge swept --out file", "--out file"),
    ] {
        refused(&run(at, words), 2, &[named]);
    }
    let github = [("GITHUB_ACTIONS", "true"), ("GITHUB_STEP_SUMMARY", "no/x")];
    let sweep = run_with(at, &["sweep", "--time", "1h"], &github);
    refused(&sweep, 2, &["GITHUB_STEP_SUMMARY no/x"]);
    assert_eq!(
        std::fs::read_dir(at).expect("reads").count(),
        3,
        "nothing is left behind"
    );
}

#[test]
fn user_text_issues_no_workflow_command() {
    let place = folder();
    let at = place.path();
    std::fs::write(at.join("hostile.toml"), HOSTILE).expect("writes");
    std::fs::write(
        at.join("broken.toml"),
        "format = 1\n##[error]x\ny = ##[error]x",
    )
    .expect("writes");
    let github = [
        ("GITHUB_ACTIONS", "true"),
        ("GITHUB_STEP_SUMMARY", "step.md"),
    ];
    for (words, annotations) in [
        ("sweep hostile.toml --seeds 0..1 --shrink 1 -v --out out", 1),
        ("replay hostile.toml --seed 0 -vv", 0),
        ("scenario show hostile.toml --seed 0", 0),
        ("scenario check broken.toml", 0),
        ("triage out", 0),
        ("triage out --format jsonl", 0),
    ] {
        let answer = run_with(at, &words.split(' ').collect::<Vec<_>>(), &github);
        let log = answer.data + &answer.said;
        assert!(log.contains(r"##\u005berror]"), "{words}: {log}");
        let is_command = |line: &&str| line.trim_start().starts_with("::") || line.contains("##[");
        let commands: Vec<&str> = log.split(['\n', '\r']).filter(is_command).collect();
        assert_eq!(commands.len(), annotations, "{words}: {commands:?}");
        assert!(
            commands
                .iter()
                .all(|it| it.starts_with("::error title=hostile seed 0::"))
        );
    }
    for file in ["step.md", "out/summary.md"] {
        let text = std::fs::read_to_string(at.join(file)).expect("reads");
        assert!(
            text.contains("&lt;script&gt;") && !text.contains('<'),
            "{text}"
        );
    }
}

#[test]
fn merge_reports_what_the_readable_shards_found() {
    let place = folder();
    let at = place.path();
    let read = |file: &str| std::fs::read_to_string(at.join(file)).expect("it was written");
    std::fs::write(at.join("bad.toml"), HOSTILE).expect("writes");
    std::fs::create_dir(at.join("lost+found")).expect("writes");
    for (name, scenario) in [("bad", "bad.toml"), ("good", "smoke/healthy-3")] {
        for shard in 1..=2 {
            let options = format!("--seeds 0..4 --shrink 0 --shard {shard}/2 --out {name}{shard}");
            run(at, &format!("sweep {scenario} {options}"));
            let junit = read(&format!("{name}{shard}/junit.xml"));
            assert!(
                junit.contains(&format!(" (shard {shard}/2)\" time=")),
                "{junit}"
            );
        }
    }
    let merge = |paths: &str, status, parts: &[&str]| {
        std::fs::write(at.join("step.md"), "").expect("writes");
        let words = format!("merge {paths} -o whole");
        let github = [
            ("GITHUB_ACTIONS", "true"),
            ("GITHUB_STEP_SUMMARY", "step.md"),
        ];
        let merged = run_with(at, &words.split(' ').collect::<Vec<_>>(), &github);
        assert_eq!(merged.status, Some(status), "{paths}: {}", merged.said);
        for part in parts {
            assert!(merged.said.contains(part), "{paths}: {}", merged.said);
        }
        assert_eq!(read("step.md"), read("whole/summary.md"));
    };
    merge(
        "good1 lost+found good2 bad.toml",
        0,
        &["skipped lost+found", "skipped bad.toml"],
    );
    assert!(!read("whole/junit.xml").contains("shard"));
    merge("good2", 2, &["shards are missing: 1/2"]);
    assert!(read("whole/junit.xml").contains("errors=\"1\""));
    assert!(read("step.md").contains("shards are missing: 1/2"));
    let completed = run(at, "sweep --resume whole");
    assert!(completed.data.contains("4 pass"), "{}", completed.data);
    std::fs::write(at.join("bad2/results.jsonl"), "").expect("writes");
    merge(
        "bad1 bad2",
        1,
        &["skipped bad2", "shards are missing: 2/2", "Reproduce with"],
    );
    assert!(run(at, "triage whole").data.contains("synod-fingerprint: "));
    refused(&run(at, "merge lost+found -o whole"), 2, &["run.json"]);
    refused(
        &run(at, "merge bad1 good2 -o whole"),
        2,
        &["not of the same sweep"],
    );
}
