//! A sweep that is watched while it runs, and is stopped once it has reported the expected failures.

use std::fs::File;
use std::path::Path;
use std::process::Command;
use std::sync::mpsc::RecvTimeoutError;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use synod_reports::line::ResultLine;
use synod_reports::record::{RunRecord, Verdict};

use super::Signature;
use super::process_tree::ProcessTree;
use crate::workspace::{self, path_context};

/// The longest time between two looks at the CPU time.
const POLL_INTERVAL: Duration = Duration::from_millis(25);

/// A run that failed.
#[derive(Clone, Debug)]
pub(crate) struct Failure {
    pub scenario: String,
    pub seed: u64,
    pub check: String,
    pub message: String,
    /// The CPU time from the start of the sweep to the end of this run.
    pub cpu_time: Duration,
}

/// The runs that a sweep has finished within its limit.
#[derive(Default, Debug)]
pub(crate) struct SweepResult {
    pub runs: u64,
    /// Always 0 on other systems than Linux.
    pub cpu_time: Duration,
    /// In the order of the seeds.
    pub failures: Vec<Failure>,
}

impl SweepResult {
    /// Adds a run that had ended when the sweep had used `self.cpu_time`.
    fn add(&mut self, run: RunRecord) {
        self.runs += 1;
        if run.verdict.is_failure() {
            self.failures.push(Failure {
                scenario: run.scenario,
                seed: run.seed,
                check: run.check.unwrap_or_default(),
                message: run.message.unwrap_or_default(),
                cpu_time: self.cpu_time,
            });
        }
    }

    pub fn first(&self, signature: &Signature) -> Option<&Failure> {
        self.failures.iter().find(|it| signature.matches(it))
    }
}

/// Runs `synod`, a `sweep` command, until each of `expected` has matched a failure. It also ends at
/// `cpu_limit`, or without one, after its last seed. Its results and its log go to `folder`.
pub(crate) fn sweep(
    mut synod: Command,
    folder: &Path,
    expected: &[Signature],
    cpu_limit: Option<Duration>,
) -> Result<SweepResult> {
    let (out, log) = (folder.join("sweep"), folder.join("sweep.log"));
    workspace::remove_folder(&out)?;
    workspace::write(&log, "")?;
    // Variables such as `SYNOD_SET` would change what is measured.
    for (name, _) in std::env::vars_os() {
        if name.to_string_lossy().starts_with("SYNOD_") {
            synod.env_remove(name);
        }
    }
    synod
        .args("--jobs 1 --shrink 0 --no-progress --format jsonl --out".split(' '))
        .arg(&out)
        .stderr(File::create(&log).with_context(path_context(&log))?);
    let mut process = ProcessTree::spawn(&mut synod)?;
    let (mut result, mut missing) = (SweepResult::default(), expected.to_vec());
    while !missing.is_empty() {
        let line = process.lines.recv_timeout(POLL_INTERVAL);
        if line == Err(RecvTimeoutError::Disconnected) {
            let status = process.wait()?;
            // The sweep passed, failed, was inconclusive or was vacuous.
            let is_complete = cpu_limit.is_none() && matches!(status.code(), Some(0 | 1 | 3 | 4));
            let log = workspace::read(&log)?;
            ensure!(is_complete, "{synod:?} ended early with {status}\n{log}");
            break;
        }
        // The clock is read after the result, so a time is never too short.
        result.cpu_time = result.cpu_time.max(process.cpu_time());
        if cpu_limit.is_some_and(|limit| result.cpu_time > limit) {
            break;
        }
        let Ok(line) = line else { continue };
        let run = ResultLine::from_json(&line).context(line)?.record;
        ensure!(
            run.verdict != Verdict::Nondeterministic,
            "seed {} of {synod:?} is nondeterministic",
            run.seed
        );
        result.add(run);
        if let Some(latest) = result.failures.last() {
            missing.retain(|signature| !signature.matches(latest));
        }
    }
    ensure!(result.runs > 0, "{synod:?} finished no run");
    Ok(result)
}

#[cfg(test)]
impl SweepResult {
    /// Returns a sweep of runs that take 1 s each, given as their verdict, check and message.
    pub fn of(runs: &[[&str; 3]]) -> Self {
        let mut result = Self::default();
        for (seed, [verdict, check, message]) in runs.iter().enumerate() {
            let record = serde_json::json!({
                "scenario": "s", "seed": seed, "verdict": verdict, "check": check, "message": message,
                "digest": "0", "events": 1, "messages_delivered": 1, "virtual_seconds": 1.0,
                "client_operations": 1, "faults": {}, "milestones": {},
            });
            result.cpu_time += Duration::from_secs(1);
            result.add(serde_json::from_value(record).unwrap());
        }
        result
    }
}
