//! How a mutant is tried: by a sweep of the mix, or by the engine's own tests.

use std::io::{BufRead, BufReader, Read};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::thread;
use std::time::Duration;

use serde_json::Value;

use super::results::{Judge, Outcome};
use super::schemata::CHOSEN;

/// Seeds of the short sweep, which nobody else uses.
const SHORT: Range<u64> = 70_000_000..70_000_600;
/// Seeds of the sweep of those that survive it.
const LONG: Range<u64> = SHORT.end..SHORT.end + 3_000;
/// How many the short one has.
pub const SHORT_SEEDS: u64 = SHORT.end - SHORT.start;
/// No honest run takes a tenth of it.
const HANG: &str = "10s";
/// No honest test takes a fifth of it.
const SILENCE: Duration = Duration::from_secs(60);
/// What a test may take of memory, in KiB: a mutant that fills it shall not fill the machine's.
const MEMORY: &str = "4194304";

/// What a mutant has to pass.
#[derive(Clone, PartialEq, Eq)]
pub enum Trial {
    /// These seeds of the mix.
    Sweep(Range<u64>),
    /// The engine's own tests.
    Tests,
}

impl Trial {
    /// What this judge does at first, or in a longer trial of those that survived that.
    pub fn of(judge: Judge, long: bool) -> Self {
        match (judge, long) {
            (Judge::Sweep, false) => Self::Sweep(SHORT),
            (Judge::Sweep, true) => Self::Sweep(LONG),
            (Judge::Tests, _) => Self::Tests,
        }
    }

    /// What cargo has to make for it.
    pub fn made_by(&self) -> &'static [&'static str] {
        match self {
            Self::Sweep(_) => &["build", "--package", "synod-sim", "--bin", "synod"],
            Self::Tests => &["test", "--no-run", "--package", "synod-engine"],
        }
    }

    /// Tries one: a number chooses it in what was made of this tree, and 0 none. The folder is for
    /// what is left behind.
    ///
    /// # Errors
    /// When something cannot be started, or ends as nothing should.
    pub fn run(
        &self,
        tree: &Path,
        made: &[PathBuf],
        number: usize,
        folder: &Path,
    ) -> Result<Outcome, String> {
        let start = |program: &Path| {
            let mut command = Command::new(program);
            command
                .env(CHOSEN, number.to_string())
                .stderr(Stdio::null());
            command
        };
        match self {
            Self::Sweep(seeds) => {
                let program = made.first().ok_or("cargo made no program")?;
                sweep(start(program).current_dir(tree), seeds, folder)
            }
            Self::Tests => {
                for program in made {
                    let mut shell = start(Path::new("sh"));
                    shell.args(["-c", "ulimit -v \"$1\"; exec \"$0\" --test-threads 1"]);
                    shell.arg(program).arg(MEMORY);
                    if let Some(test) = failing(shell.current_dir(tree.join("engine")))? {
                        return Ok(Outcome::Killed(test, 1));
                    }
                }
                Ok(Outcome::Survived(1))
            }
        }
    }
}

fn sweep(synod: &mut Command, seeds: &Range<u64>, folder: &Path) -> Result<Outcome, String> {
    let output = synod
        .args(["sweep", "--seeds"])
        .arg(format!("{}..{}", seeds.start, seeds.end))
        .args(["--max-fail", "1", "--jobs", "1", "--hang-after", HANG])
        .args(["--format", "json", "--no-progress", "--quiet", "--out"])
        .arg(folder)
        .output()
        .map_err(|error| format!("synod: {error}"))?;
    let summary: Value = serde_json::from_slice(&output.stdout)
        .map_err(|error| format!("the sweep's summary: {error}"))?;
    // Who is tried by later seeds has passed all before.
    let runs = seeds.start - SHORT.start + summary["runs"].as_u64().unwrap_or_default();
    let check = summary["failures"][0]["check"].as_str();
    Ok(match (output.status.code(), check) {
        (Some(0), _) => Outcome::Survived(runs),
        (_, Some(check)) => Outcome::Killed(check.to_owned(), runs),
        (Some(4), None) => Outcome::Killed("vacuous".to_owned(), runs),
        (Some(5), None) => Outcome::Killed("determinism".to_owned(), runs),
        (status, None) => return Err(format!("the sweep ended with {status:?}")),
    })
}

/// The first test that fails; the others are not waited for.
fn failing(tests: &mut Command) -> Result<Option<String>, String> {
    let mut child = tests
        // The same cases for each mutant, and none that another one left.
        .env("PROPTEST_RNG_SEED", "1")
        .env("PROPTEST_DISABLE_FAILURE_PERSISTENCE", "1")
        .env("PROPTEST_MAX_SHRINK_ITERS", "0")
        .stdout(Stdio::piped())
        .spawn()
        .map_err(|error| format!("the tests: {error}"))?;
    let lines = child.stdout.take().map(lines_of);
    let lines = lines.ok_or("the tests say nothing")?;
    let failing = loop {
        match lines.recv_timeout(SILENCE) {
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
        // It may have ended by itself.
        let _ = child.kill();
    }
    let status = child.wait().map_err(|error| error.to_string())?;
    Ok(failing.or_else(|| (!status.success()).then(|| "abort".to_owned())))
}

/// What somebody says, without waiting for it.
fn lines_of(from: impl Read + Send + 'static) -> Receiver<String> {
    let (told, heard) = channel();
    thread::spawn(move || {
        for line in BufReader::new(from).lines().map_while(Result::ok) {
            if told.send(line).is_err() {
                return;
            }
        }
    });
    heard
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(script: &str) -> Option<String> {
        failing(Command::new("sh").args(["-c", script])).expect("there is a shell")
    }

    #[test]
    fn the_first_test_that_fails_is_named_and_the_others_are_not_waited_for() {
        assert_eq!(of("echo 'test a::b ... ok'"), None);
        assert_eq!(
            of("echo 'test a ... ok'; echo 'test b::c ... FAILED'; exec sleep 1000").as_deref(),
            Some("b::c")
        );
        assert_eq!(of("kill -ABRT $$").as_deref(), Some("abort"));
    }
}
