//! Helpers that run the `synod` binary in a temporary folder.

use std::path::Path;
use std::process::{Command, Stdio};

/// The result of running the binary.
pub struct CommandOutput {
    /// The exit status.
    pub status: Option<i32>,
    /// Standard error.
    pub stderr: String,
    /// Standard output.
    pub stdout: String,
}

/// Runs `synod` in `folder` with extra environment variables. Stops it after 60 seconds.
pub fn run_with(folder: &Path, words: &[&str], variables: &[(&str, &str)]) -> CommandOutput {
    let done = Command::new("timeout")
        .arg("60")
        .arg(env!("CARGO_BIN_EXE_synod"))
        .args(words)
        .envs(variables.iter().copied())
        .current_dir(folder)
        .stdin(Stdio::null())
        .output()
        .expect("synod starts");
    CommandOutput {
        status: done.status.code(),
        stderr: String::from_utf8_lossy(&done.stderr).into_owned(),
        stdout: String::from_utf8_lossy(&done.stdout).into_owned(),
    }
}

/// Runs `synod` with whitespace-separated arguments.
pub fn run(folder: &Path, words: &str) -> CommandOutput {
    let words: Vec<&str> = words.split_whitespace().collect();
    run_with(folder, &words, &[])
}

/// Creates an empty temporary folder.
pub fn folder() -> tempfile::TempDir {
    tempfile::tempdir().expect("a folder can be created")
}

/// Asserts the exit status, that standard error contains all `parts`, and that standard output is
/// empty.
pub fn assert_rejected(result: &CommandOutput, status: i32, parts: &[&str]) {
    assert_eq!(result.status, Some(status), "{}", result.stderr);
    for part in parts {
        assert!(
            result.stderr.contains(part),
            "no `{part}` in:\n{}",
            result.stderr
        );
    }
    assert_eq!(result.stdout, "", "{}", result.stderr);
}
