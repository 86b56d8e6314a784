//! Every command fails if it cannot write to standard output, but ignores a closed pipe.

#![cfg(target_os = "linux")]

use std::fs::File;
use std::path::Path;
use std::process::{Command, Stdio};

/// Runs `synod`, and returns its exit status and standard error.
fn run(folder: &Path, words: &[&str], stdout: Stdio) -> (Option<i32>, String) {
    let done = Command::new(env!("CARGO_BIN_EXE_synod"))
        .args(words)
        .current_dir(folder)
        .stdout(stdout)
        .output()
        .expect("synod starts");
    (
        done.status.code(),
        String::from_utf8_lossy(&done.stderr).into_owned(),
    )
}

#[test]
#[ignore = "long"]
fn full_stdout_exits_with_70_and_a_closed_pipe_is_ignored() {
    let folder = tempfile::tempdir().expect("a folder can be created");
    let history = r#"{"process":0,"type":"invoke","f":"read","value":null}
{"process":0,"type":"ok","f":"read","value":null}"#;
    std::fs::write(folder.path().join("history.jsonl"), history).expect("the path is writable");
    let seeds = ["smoke/healthy-3", "--seeds", "0..3", "--jobs", "1"];
    let sweep = |format| [&["sweep", "--format", format], &seeds[..]].concat();
    let commands = [
        sweep("human"),
        sweep("json"),
        sweep("jsonl"),
        vec!["replay", "smoke/healthy-3", "--seed", "0"],
        vec![
            "hunt",
            "accept-below-promise",
            "--runs",
            "1",
            "--up-to",
            "0",
        ],
        vec!["check-history", "history.jsonl", "--model", "register"],
        vec!["bugs", "list"],
        vec!["scenario", "list"],
        vec!["completions", "bash"],
        vec!["--help"],
    ];
    for words in commands {
        let full = File::options()
            .write(true)
            .open("/dev/full")
            .expect("the device exists");
        let (status, stderr) = run(folder.path(), &words, full.into());
        assert_eq!(status, Some(70), "{words:?}: {stderr}");
        assert_eq!(
            stderr.matches("No space left").count(),
            1,
            "{words:?}: {stderr}"
        );
        let (reader, gone) = std::io::pipe().expect("a pipe");
        drop(reader);
        let (status, stderr) = run(folder.path(), &words, gone.into());
        // A hunt of one run may or may not find the bug.
        let usual = status == Some(0) || words[0] == "hunt" && status == Some(1);
        assert!(usual, "{words:?}: {status:?}, {stderr}");
        assert!(!stderr.contains("Broken pipe"), "{words:?}: {stderr}");
    }
}
