//! Runs child processes and checks their exit status. Their standard error is passed through.

use std::process::{Command, Stdio};

use anyhow::{Context, Result, bail};
use synod_reports::summary::Summary;

/// Runs `command`, which must succeed, and returns its trimmed standard output.
pub fn stdout(command: &mut Command) -> Result<String> {
    stdout_with_status(command, 0)
}

/// Runs `command`, which must exit with `expected`, and returns its trimmed standard output.
pub fn stdout_with_status(command: &mut Command, expected: i32) -> Result<String> {
    let output = command.stderr(Stdio::inherit()).output();
    let output = output.with_context(|| format!("cannot start {command:?}"))?;
    let stdout = String::from_utf8_lossy(&output.stdout).trim().to_owned();
    if output.status.code() == Some(expected) {
        Ok(stdout)
    } else {
        let status = output.status;
        bail!("{command:?} ended with {status}, expected {expected}\n{stdout}")
    }
}

/// Runs `sweep` with the space-separated `options` and returns its summary. The sweep must pass.
pub fn sweep(synod: &mut Command, options: &str) -> Result<Summary> {
    synod.args(["sweep", "--format", "json", "--no-progress"]);
    let json = stdout(synod.args(options.split(' ')))?;
    serde_json::from_str(&json).with_context(|| format!("{synod:?} printed no summary"))
}
