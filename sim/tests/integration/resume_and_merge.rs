//! A sweep that is killed and resumed, or sharded and merged, writes the same results, totals and
//! failure folders as an uninterrupted sweep, apart from time and memory figures. Result folders of
//! other format versions are rejected with a one-line error.

#![cfg(target_os = "linux")]
#![expect(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "the tests poll a child process in real time"
)]

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use serde_json::Value;

/// The arguments of a sweep, and its number of runs.
type SweepCase = (&'static str, u64);

/// Two scenarios, one of which has several distinct failures.
const SEVERAL_FAILURES: SweepCase = (
    "safety/weather-3 smoke/healthy-3 --seeds 0..7 --bug accept-below-promise \
     --verify-determinism 20% --shrink 0",
    14,
);

/// One scenario with a single failure, which is shrunk.
const SHRUNK_FAILURE: SweepCase = (
    "smoke/healthy-3 --seeds 0..6 --bug commit-bound-inclusive --shrink 1",
    6,
);

/// The fields of `summary.json` that depend on the machine and its load.
const MACHINE_FIELDS: [&str; 4] = [
    "cpu_seconds",
    "wall_seconds",
    "cpu_seconds_by_scenario",
    "peak_rss_bytes",
];

fn synod(folder: &Path, words: &str) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_synod"));
    command
        .args(["-q", "--no-progress"])
        .args(words.split_whitespace())
        .current_dir(folder)
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null());
    command
}

/// Runs the command, and returns its exit status and standard error.
fn status_and_stderr(folder: &Path, words: &str) -> (Option<i32>, String) {
    let output = synod(folder, words)
        .stderr(Stdio::piped())
        .output()
        .expect("synod starts");
    let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
    (output.status.code(), stderr)
}

fn status(folder: &Path, words: &str) -> Option<i32> {
    status_and_stderr(folder, words).0
}

fn read(path: &Path) -> Vec<u8> {
    std::fs::read(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

/// Returns the deterministic content of a result folder, by relative path.
fn deterministic_files(folder: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut all = BTreeMap::from([("results.jsonl".into(), read(&folder.join("results.jsonl")))]);
    for (name, ignored) in [
        ("run.json", &["shard"][..]),
        ("summary.json", &MACHINE_FIELDS[..]),
    ] {
        let mut document: Value =
            serde_json::from_slice(&read(&folder.join(name))).expect("valid JSON");
        let fields = document.as_object_mut().expect("a JSON object");
        for field in ignored {
            assert!(fields.remove(*field).is_some(), "{name} has no {field}");
        }
        all.insert(name.into(), document.to_string().into_bytes());
    }
    files(folder, Path::new("failures"), &mut all);
    all
}

/// Adds the files under `folder` to `all`, recursively.
fn files(root: &Path, folder: &Path, all: &mut BTreeMap<PathBuf, Vec<u8>>) {
    let entries = std::fs::read_dir(root.join(folder)).expect("the path exists");
    for entry in entries {
        let entry = entry.expect("the path is readable");
        let path = folder.join(entry.file_name());
        if entry.path().is_dir() {
            files(root, &path, all);
        } else {
            let mut bytes = read(&entry.path());
            // The manifest is a set, whose lines are in the order of the writes.
            if entry.file_name() == ".synod-written" {
                let mut lines = Vec::from_iter(bytes.split_inclusive(|byte| *byte == b'\n'));
                lines.sort_unstable();
                bytes = lines.concat();
            }
            all.insert(path, bytes);
        }
    }
}

/// Asserts that `other` has the expected files. Reports only paths, since the files can be large.
fn assert_same_files(baseline: &BTreeMap<PathBuf, Vec<u8>>, other: &Path, what: &str) {
    let other = deterministic_files(other);
    let names = |all: &BTreeMap<PathBuf, Vec<u8>>| all.keys().cloned().collect::<Vec<_>>();
    assert_eq!(names(baseline), names(&other), "{what}");
    for (path, bytes) in baseline {
        let is_same = *bytes == other[path];
        assert!(is_same, "{what}: {} differs", path.display());
    }
}

/// Runs the sweep without interruption, and returns its files.
fn baseline(root: &Path, swept: &str) -> BTreeMap<PathBuf, Vec<u8>> {
    let words = format!("sweep {swept} --jobs 2 --out whole");
    assert_eq!(status(root, &words), Some(1));
    deterministic_files(&root.join("whole"))
}

fn count_files(baseline: &BTreeMap<PathBuf, Vec<u8>>, file: &str) -> usize {
    baseline.keys().filter(|path| path.ends_with(file)).count()
}

/// Returns the next number of a SplitMix64 sequence.
fn next(state: &mut u64) -> u64 {
    *state = state.wrapping_add(0x9e37_79b9_7f4a_7c15);
    let mixed = (*state ^ (*state >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    mixed ^ (mixed >> 31)
}

/// Waits until the sweep has written `results` results, waits for `later`, and sends `SIGKILL`.
/// Returns whether the sweep was still running.
fn kill(mut child: Child, folder: &Path, results: u64, later: Duration) -> bool {
    let began = Instant::now();
    let written = |name: &str| {
        let text = std::fs::read(folder.join(name)).unwrap_or_default();
        text.iter().filter(|byte| **byte == b'\n').count() as u64
    };
    while !folder.join("run.json").exists()
        || written("results.jsonl").max(written("results.jsonl.new")) < results
    {
        assert!(
            began.elapsed() < Duration::from_secs(300),
            "the sweep hangs"
        );
        if child.try_wait().expect("the child can be polled").is_some() {
            return false;
        }
        std::thread::sleep(Duration::from_millis(1));
    }
    std::thread::sleep(later);
    child.kill().expect("the child can be killed");
    child.wait().expect("synod exits").code().is_none()
}

/// For each seed, kills the sweep at random points, resumes it, and compares its files with those
/// of an uninterrupted sweep.
fn assert_resume_matches(swept: SweepCase, seeds: std::ops::Range<u64>) {
    let root = tempfile::tempdir().expect("a folder can be created");
    let root = root.path();
    let (words, runs) = swept;
    let baseline = baseline(root, words);
    let mut killed = 0;
    for seed in seeds.clone() {
        let mut rng = seed;
        let out = root.join(format!("killed-{seed}"));
        let mut words = format!("sweep {words} --jobs 2 --out {}", out.display());
        // Kill up to three times. A third of the kills come after the last result, while failures
        // are being re-run or shrunk.
        for _ in 0..=next(&mut rng) % 3 {
            let results = (next(&mut rng) % (runs * 3 / 2)).min(runs);
            let later = Duration::from_micros(next(&mut rng) % 60_000);
            let child = synod(root, &words).spawn().expect("synod starts");
            killed += u64::from(kill(child, &out, results, later));
            words = format!("sweep --jobs 2 --resume {}", out.display());
        }
        assert_eq!(status(root, &words), Some(1), "seed {seed}");
        assert_same_files(&baseline, &out, &format!("seed {seed}"));
    }
    assert!(
        killed * 2 >= seeds.end - seeds.start,
        "only {killed} kills hit a running sweep"
    );
}

#[test]
#[ignore = "long"]
fn killed_and_resumed_sweep_matches_an_uninterrupted_sweep() {
    assert_resume_matches(SEVERAL_FAILURES, 0..4);
}

#[test]
fn sweep_killed_while_shrinking_matches_an_uninterrupted_sweep() {
    assert_resume_matches(SHRUNK_FAILURE, 10..16);
}

#[test]
#[ignore = "long"]
fn merged_shards_match_an_unsharded_sweep() {
    for (words, _) in [SEVERAL_FAILURES, SHRUNK_FAILURE] {
        let root = tempfile::tempdir().expect("a folder can be created");
        let root = root.path();
        let baseline = baseline(root, words);
        assert!(
            count_files(&baseline, "repro.toml") > 0,
            "the sweep must have a failure"
        );
        let is_shrunk = count_files(&baseline, "shrunk.toml") > 0;
        assert_eq!(is_shrunk, words == SHRUNK_FAILURE.0);
        for shard in 1..=4 {
            let words = format!("sweep {words} --jobs 1 --shard {shard}/4 --out shard-{shard}");
            assert!(status(root, &words).is_some_and(|status| status <= 1));
        }
        let merge = "merge shard-3 shard-1 shard-4 shard-2 -o joined";
        assert_eq!(status(root, merge), Some(1));
        assert_same_files(&baseline, &root.join("joined"), "four shards");
    }
}

/// Edits `file` with `change`, and asserts that every command that reads it exits with status 2 and
/// a one-line error that names the file and contains all `parts`. Then restores the file.
fn assert_rejected(root: &Path, file: &str, change: impl Fn(&str) -> String, parts: &[&str]) {
    let path = root.join("swept").join(file);
    let text = String::from_utf8(read(&path)).expect("valid UTF-8");
    let changed = change(&text);
    assert_ne!(changed, text, "the edit had no effect");
    std::fs::write(&path, changed).expect("the file is writable");
    let readers = ["sweep --resume swept", "merge swept -o out", "triage swept"];
    // `triage` does not read the summary.
    let readers = readers
        .iter()
        .filter(|words| file != "summary.json" || !words.starts_with("triage"));
    for words in readers {
        let (status, stderr) = status_and_stderr(root, words);
        assert_eq!(status, Some(2), "{words}: {stderr}");
        assert_eq!(stderr.trim_end().lines().count(), 1, "{words}: {stderr}");
        for part in parts.iter().chain([&file]) {
            assert!(stderr.contains(part), "{words}: no `{part}` in {stderr}");
        }
    }
    std::fs::write(&path, text).expect("the file is writable");
}

#[test]
fn result_folder_of_another_version_is_read_or_rejected_in_one_line() {
    let root = tempfile::tempdir().expect("a folder can be created");
    let root = root.path();
    let sweep = "sweep smoke/healthy-3 --seeds 0..2 --jobs 1 --out swept";
    assert_eq!(status(root, sweep), Some(0));
    let version = |other: &'static str| {
        move |text: &str| text.replacen("\"format\": 1", &format!("\"format\": {other}"), 1)
    };
    assert_rejected(
        root,
        "run.json",
        version("0"),
        &["format 0", "start a new sweep"],
    );
    assert_rejected(
        root,
        "run.json",
        version("2"),
        &["format 2", "start a new sweep"],
    );
    // An older format has other fields. The error must name the version, not a missing field.
    let bare = |_: &str| "{\"format\": 0, \"seeds\": \"0..2\"}".to_owned();
    assert_rejected(root, "run.json", bare, &["format 0"]);
    let none = |_: &str| "{\"seeds\": [0, 2]}".to_owned();
    assert_rejected(root, "run.json", none, &["format"]);
    let cut = |text: &str| text[..text.len() / 2].to_owned();
    assert_rejected(root, "run.json", cut, &["EOF"]);
    assert_rejected(root, "run.json", |_| String::new(), &["EOF"]);
    assert_rejected(root, "summary.json", version("0"), &["format 0"]);
    assert_rejected(root, "summary.json", |_| "{}".to_owned(), &["format"]);
    let verdict = |text: &str| text.replacen("\"pass\"", "\"well\"", 1);
    assert_rejected(root, "results.jsonl", verdict, &[":1:", "well"]);
    // A field that was added later is optional.
    let path = root.join("swept/run.json");
    let mut info: Value = serde_json::from_slice(&read(&path)).expect("valid JSON");
    let fields = info.as_object_mut().expect("a JSON object");
    fields.remove("shrink").expect("the field exists");
    std::fs::write(&path, info.to_string()).expect("the file is writable");
    assert_eq!(status(root, "sweep --resume swept"), Some(0));
    assert_eq!(status(root, "merge swept -o out"), Some(0));
}

#[test]
fn killed_sweep_keeps_its_cpu_time() {
    let root = tempfile::tempdir().expect("a folder can be created");
    let root = root.path();
    let json = |file: &str| -> Option<Value> {
        serde_json::from_slice(&std::fs::read(root.join(file)).ok()?).ok()
    };
    let number = |value: &Value| value.as_f64().expect("a number");
    let mut saved = (0.0, 0.0);
    for words in [
        "sweep smoke/healthy-3 --time 1h --jobs 1 --out out",
        "sweep --resume out --jobs 1",
    ] {
        let mut child = synod(root, words).spawn().expect("synod starts");
        let deadline = Instant::now() + Duration::from_secs(60);
        let read = || {
            json("out/cost.json")
                .map(|it| (number(&it["runs"]), number(&it["cost"]["cpu_seconds"])))
        };
        while read().is_none_or(|(runs, _)| runs < saved.0 + 30.0) && Instant::now() < deadline {
            std::thread::sleep(Duration::from_millis(20));
        }
        child
            .kill()
            .and_then(|()| child.wait())
            .expect("synod exits");
        let now = read().expect("the cost was saved");
        assert!(
            now.0 >= saved.0 + 30.0 && now.1 > saved.1,
            "{saved:?}, then {now:?}"
        );
        saved = now;
    }
    assert_eq!(status(root, "merge out -o merged"), Some(130));
    assert_eq!(
        status(root, "sweep --resume out --jobs 1 --time 1ms"),
        Some(0)
    );
    for file in ["merged/summary.json", "out/summary.json"] {
        let cpu = number(&json(file).expect("a summary")["cpu_seconds"]);
        assert!(cpu >= saved.1 * 0.999, "{file}: {cpu} s, saved {saved:?}");
    }
    assert_eq!(json("out/cost.json"), None);
}
