//! Runs child processes and checks their exit status. Their standard error is passed through.

use std::process::{Command, Stdio};

use anyhow::{Context, Result, bail};
use serde::de::DeserializeOwned;
use synod_reports::summary::Summary;

/// Runs `command`, which must succeed, and returns its trimmed standard output.
pub fn stdout(command: &mut Command) -> Result<String> {
    stdout_with_status(command, &[0])
}

/// Runs `command`, which must exit with one of `expected`, and returns its trimmed standard output.
pub fn stdout_with_status(command: &mut Command, expected: &[i32]) -> Result<String> {
    let output = command.stderr(Stdio::inherit()).output();
    let output = output.with_context(|| format!("cannot start {command:?}"))?;
    let stdout = String::from_utf8_lossy(&output.stdout).trim().to_owned();
    if expected
        .iter()
        .any(|code| output.status.code() == Some(*code))
    {
        Ok(stdout)
    } else {
        let status = output.status;
        bail!("{command:?} ended with {status}, expected {expected:?}\n{stdout}")
    }
}

/// Runs `sweep` with the space-separated `options` and returns its summary. The sweep must pass.
pub fn sweep(synod: &mut Command, options: &str) -> Result<Summary> {
    synod.args(["sweep", "--format", "json", "--no-progress"]);
    json(synod.args(options.split(' ')), &[0])
}

/// Runs `command`, which must exit with one of `expected`, and parses its standard output.
pub fn json<T: DeserializeOwned>(command: &mut Command, expected: &[i32]) -> Result<T> {
    let text = stdout_with_status(command, expected)?;
    serde_json::from_str(&text).with_context(|| format!("{command:?} printed no result"))
}
