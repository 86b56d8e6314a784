//! Tries one mutant, with a sweep of the default suite or with the engine's own tests.

use std::io::{BufRead, BufReader, Read};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::thread;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use serde_json::Value;

use super::results::{Detector, Outcome};
use super::schemata::ACTIVE_MUTANT;

/// The seeds of the short sweep. No other sweep of this project uses them.
const SHORT: Range<u64> = 70_000_000..70_000_600;
/// The further seeds for mutants that survive the short sweep.
const LONG: Range<u64> = SHORT.end..SHORT.end + 3_000;
/// The number of seeds in the short sweep.
pub const SHORT_SEEDS: u64 = SHORT.end - SHORT.start;
/// The CPU time after which a run counts as hung. Correct runs take less than a tenth of this.
const RUN_TIMEOUT: &str = "10s";
/// The time after which a test counts as hung. Correct tests take less than a fifth of this.
const TEST_TIMEOUT: Duration = Duration::from_secs(60);
/// The address space of a test process, so that a mutant cannot exhaust the machine's memory.
const TEST_MEMORY_KIB: &str = "4194304";

/// The procedure that should detect a mutant.
#[derive(Clone, PartialEq, Eq)]
pub enum Trial {
    /// A sweep of these seeds of the default suite.
    Sweep(Range<u64>),
    /// The engine's own tests.
    Tests,
}

impl Trial {
    /// Returns the trial for `detector`. `long` selects the further seeds for survivors.
    pub fn new(detector: Detector, long: bool) -> Self {
        match (detector, long) {
            (Detector::Sweep, false) => Self::Sweep(SHORT),
            (Detector::Sweep, true) => Self::Sweep(LONG),
            (Detector::Tests, _) => Self::Tests,
        }
    }

    /// Returns the cargo arguments that build the programs for this trial.
    pub fn build_arguments(&self) -> &'static [&'static str] {
        match self {
            Self::Sweep(_) => &["build", "--package", "synod-sim", "--bin", "synod"],
            Self::Tests => &["test", "--no-run", "--package", "synod-engine"],
        }
    }

    /// Runs `programs`, which were built from `tree`, with mutant `number` active, or with no
    /// embedded mutant if it is 0. A sweep writes its results to `folder`.
    pub fn run(
        &self,
        tree: &Path,
        programs: &[PathBuf],
        number: usize,
        folder: &Path,
    ) -> Result<Outcome> {
        let start = |program: &Path| {
            let mut command = Command::new(program);
            command
                .env(ACTIVE_MUTANT, number.to_string())
                .stderr(Stdio::null());
            command
        };
        match self {
            Self::Sweep(seeds) => {
                let program = programs.first().context("cargo built no program")?;
                sweep(start(program).current_dir(tree), seeds, folder)
            }
            Self::Tests => {
                for program in programs {
                    let mut shell = start(Path::new("sh"));
                    shell.args(["-c", "ulimit -v \"$1\"; exec \"$0\" --test-threads 1"]);
                    shell.arg(program).arg(TEST_MEMORY_KIB);
                    if let Some(test) = first_failing_test(shell.current_dir(tree.join("engine")))?
                    {
                        return Ok(Outcome::Killed(test, 1));
                    }
                }
                Ok(Outcome::Survived(1))
            }
        }
    }
}

fn sweep(synod: &mut Command, seeds: &Range<u64>, folder: &Path) -> Result<Outcome> {
    let output = synod
        .args(["sweep", "--seeds"])
        .arg(format!("{}..{}", seeds.start, seeds.end))
        .args([
            "--max-fail",
            "1",
            "--jobs",
            "1",
            "--hang-after",
            RUN_TIMEOUT,
        ])
        .args(["--format", "json", "--no-progress", "--quiet", "--out"])
        .arg(folder)
        .output()
        .context("synod")?;
    let summary: Value = serde_json::from_slice(&output.stdout).context("the sweep's summary")?;
    // A mutant in the long sweep has already passed the seeds of the short one.
    let runs = seeds.start - SHORT.start + summary["runs"].as_u64().unwrap_or_default();
    let check = summary["failures"][0]["check"].as_str();
    Ok(match (output.status.code(), check) {
        (Some(0), _) => Outcome::Survived(runs),
        (_, Some(check)) => Outcome::Killed(check.to_owned(), runs),
        (Some(4), None) => Outcome::Killed("vacuous".to_owned(), runs),
        (Some(5), None) => Outcome::Killed("determinism".to_owned(), runs),
        (status, None) => bail!("the sweep ended with {status:?}"),
    })
}

/// Returns the name of the first test that fails, without waiting for the remaining tests. Returns
/// `hang` if the tests time out, and `abort` if their process dies.
fn first_failing_test(tests: &mut Command) -> Result<Option<String>> {
    let mut child = tests
        // Gives every mutant the same cases, and no failing case of an earlier mutant.
        .env("PROPTEST_RNG_SEED", "1")
        .env("PROPTEST_DISABLE_FAILURE_PERSISTENCE", "1")
        .env("PROPTEST_MAX_SHRINK_ITERS", "0")
        .stdout(Stdio::piped())
        .spawn()
        .context("cannot start the tests")?;
    let lines = child.stdout.take().map(read_lines_in_background);
    let lines = lines.context("the tests have no standard output")?;
    let failing = loop {
        match lines.recv_timeout(TEST_TIMEOUT) {
            Ok(line) => {
                if let Some(test) = line.strip_suffix(" ... FAILED") {
                    break Some(test.trim_start_matches("test ").to_owned());
                }
            }
            Err(RecvTimeoutError::Timeout) => break Some("hang".to_owned()),
            Err(RecvTimeoutError::Disconnected) => break None,
        }
    };
    if failing.is_some() {
        // The process may have exited already.
        let _ = child.kill();
    }
    let status = child.wait()?;
    Ok(failing.or_else(|| (!status.success()).then(|| "abort".to_owned())))
}

/// Reads lines on another thread, so that the caller can wait for each with a timeout.
fn read_lines_in_background(input: impl Read + Send + 'static) -> Receiver<String> {
    let (sender, receiver) = channel();
    thread::spawn(move || {
        for line in BufReader::new(input).lines().map_while(Result::ok) {
            if sender.send(line).is_err() {
                return;
            }
        }
    });
    receiver
}

#[cfg(test)]
mod tests {
    use super::*;

    fn failure_of(script: &str) -> Option<String> {
        first_failing_test(Command::new("sh").args(["-c", script])).unwrap()
    }

    #[test]
    fn the_first_failing_test_is_reported_without_waiting_for_the_rest() {
        assert_eq!(failure_of("echo 'test a::b ... ok'"), None);
        let script = "echo 'test a ... ok'; echo 'test b::c ... FAILED'; exec sleep 1000";
        assert_eq!(failure_of(script).as_deref(), Some("b::c"));
        assert_eq!(failure_of("kill -ABRT $$").as_deref(), Some("abort"));
    }
}
