//! Tests that the peak memory of `check-history` is close to its `--memory` limit.
//!
//! This is a separate binary because `getrusage` reports the peak over all child processes.

#![cfg(target_os = "linux")]

use std::fmt::Write;
use std::path::Path;
use std::process::{Command, Stdio};

use nix::sys::resource::{UsageWho, getrusage};

/// The value of `--memory`, in bytes.
const LIMIT_BYTES: u64 = 64_000_000;

/// Returns a queue history that needs an exponential search. Each of `values` values is enqueued
/// twice, all concurrently, and then dequeued sequentially. The last dequeue returns a value that
/// was enqueued before all the others.
fn hard_history(values: u32) -> String {
    let (mut history, mut time) = (String::new(), 0);
    let mut event = |process: u32, kind: &str, f: &str, value: Option<u32>| {
        time += 1;
        let value = value.map_or("null".to_owned(), |value| value.to_string());
        _ = writeln!(
            history,
            r#"{{"process":{process},"type":"{kind}","f":"{f}","value":{value},"time":{time}}}"#
        );
    };
    event(2 * values, "invoke", "enqueue", Some(values));
    event(2 * values, "ok", "enqueue", Some(values));
    for kind in ["invoke", "ok"] {
        for process in 0..2 * values {
            event(process, kind, "enqueue", Some(process / 2));
        }
    }
    for value in (0..2 * values).map(|at| at * 7 % values).chain([values]) {
        event(2 * values, "invoke", "dequeue", None);
        event(2 * values, "ok", "dequeue", Some(value));
    }
    history
}

/// Checks `file` until the search exhausts `limit_bytes`, and returns the peak of all children so far.
fn peak_bytes(file: &Path, limit_bytes: u64) -> u64 {
    let status = Command::new(env!("CARGO_BIN_EXE_synod"))
        .args(["check-history", "--model", "queue", "--memory"])
        .arg((limit_bytes / 1_000_000).to_string())
        .arg(file)
        .stdout(Stdio::null())
        .status()
        .expect("the command starts");
    assert_eq!(
        status.code(),
        Some(3),
        "the search should exhaust its memory"
    );
    let usage = getrusage(UsageWho::RUSAGE_CHILDREN).expect("getrusage succeeds");
    u64::try_from(usage.max_rss()).expect("the peak is not negative") * 1024
}

#[test]
fn peak_memory_is_close_to_the_limit() {
    let folder = tempfile::tempdir().expect("a temporary folder can be created");
    let file = folder.path().join("hard.jsonl");
    std::fs::write(&file, hard_history(11)).expect("the file is writable");
    // The resident part of the program itself depends on the build and on the page cache.
    let overhead = peak_bytes(&file, 1_000_000);
    let growth = peak_bytes(&file, LIMIT_BYTES) - overhead;
    assert!(
        (LIMIT_BYTES * 2 / 3..LIMIT_BYTES).contains(&growth),
        "the limit is {LIMIT_BYTES} bytes, and the search took {growth}"
    );
}
