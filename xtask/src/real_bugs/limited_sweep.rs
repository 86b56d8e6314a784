//! A sweep of the default suite that is watched while it runs, and is stopped at a CPU limit.

use std::collections::BTreeMap;
use std::fmt::{self, Display, Formatter};
use std::fs::File;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::thread::sleep;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use synod_reports::fingerprint::{normalise, split_site, untagged};
use synod_reports::line::ResultLine;
use synod_reports::record::{RunRecord, Verdict};
use synod_reports::table;

use super::bug_table::{Search, Signature};
use super::install::Installed;
use super::process_tree::ProcessTree;
use crate::workspace::{self, path_context};

/// The interval between two looks at a sweep, and so the resolution of its times.
const POLL_INTERVAL: Duration = Duration::from_millis(25);

/// More seeds per CPU second than any engine runs.
const SEEDS_PER_SECOND_MAX: u64 = 1_000_000;

#[derive(Clone, Copy)]
pub(super) struct Limits {
    pub first_seed: u64,
    pub cpu_time: Duration,
}

/// The first run that matches a signature.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Sighting {
    pub seed: u64,
    /// The CPU time from the start of the sweep to the end of this run.
    pub cpu_time: Duration,
}

/// The runs that a sweep has finished within its limit.
#[derive(Default, Debug)]
pub(super) struct SweepResult {
    pub runs: u64,
    pub failing_runs: u64,
    pub cpu_time: Duration,
    pub sightings: BTreeMap<Signature, Sighting>,
    /// The failures that match no signature, without their numbers and source positions, which differ
    /// between releases.
    pub others: BTreeMap<Signature, Sighting>,
}

impl SweepResult {
    /// Adds a run that had ended when the sweep had used `self.cpu_time`.
    pub fn add(&mut self, run: &RunRecord, search: &Search) {
        self.runs += 1;
        self.failing_runs += u64::from(run.verdict.is_failure());
        let (seed, cpu_time) = (run.seed, self.cpu_time);
        if run.verdict.is_failure() && !search.signatures().any(|it| it.matches(run)) {
            let message = untagged(run.message.as_deref().unwrap_or_default());
            let signature = Signature {
                check: run.check.clone().unwrap_or_default(),
                message: normalise(split_site(&message).0.lines().next().unwrap_or_default()),
            };
            self.others
                .entry(signature)
                .or_insert(Sighting { seed, cpu_time });
        }
        for signature in search.signatures().filter(|it| it.matches(run)) {
            let first = self.sightings.entry(signature.clone());
            first.or_insert(Sighting { seed, cpu_time });
        }
    }
}

impl Display for SweepResult {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let (runs, failing) = (table::count(self.runs, "run"), self.failing_runs);
        let seconds = self.cpu_time.as_secs_f64();
        write!(f, "{runs} in {seconds:.1} CPU s, of which {failing} failed")
    }
}

/// Sweeps until the CPU limit, or until `search` is complete.
pub(super) fn run(installed: Installed, search: &Search, limits: Limits) -> Result<SweepResult> {
    let Installed { mut synod, folder } = installed;
    let (out, log) = (folder.join("sweep"), folder.join("sweep.log"));
    workspace::remove_folder(&out)?;
    workspace::write(&log, "")?;
    let output = File::create(&log).with_context(path_context(&log))?;
    // Variables such as `SYNOD_SET` would change what is measured.
    for (name, _) in std::env::vars_os() {
        if name.to_string_lossy().starts_with("SYNOD_") {
            synod.env_remove(name);
        }
    }
    let seeds = SEEDS_PER_SECOND_MAX.saturating_mul(limits.cpu_time.as_secs());
    let (first, end) = (limits.first_seed, limits.first_seed.saturating_add(seeds));
    synod
        .args(["sweep", "--jobs", "1", "--shrink", "0", "--no-progress"])
        .args(["--seeds", &format!("{first}..{end}"), "--out"])
        .arg(&out)
        .stdout(output.try_clone()?)
        .stderr(output);
    let mut sweep = ProcessTree::spawn(&mut synod)?;
    let mut results = GrowingResults::new(&out);
    let mut result = SweepResult::default();
    while !search.is_complete(|signature| result.sightings.contains_key(signature)) {
        sleep(POLL_INTERVAL);
        if let Some(status) = sweep.exit_status()? {
            bail!("it ended early with {status}\n{}", workspace::read(&log)?);
        }
        // The clock is read after the results, so a time is never too short.
        let runs = results.read_new()?;
        result.cpu_time = result.cpu_time.max(sweep.cpu_time());
        if result.cpu_time > limits.cpu_time {
            break;
        }
        for run in &runs {
            ensure!(
                run.verdict != Verdict::Nondeterministic,
                "seed {} is nondeterministic; see {}",
                run.seed,
                out.display()
            );
            result.add(run, search);
        }
    }
    ensure!(result.runs > 0, "no run ended within the CPU limit");
    Ok(result)
}

/// Reads a `results.jsonl` while a sweep writes it.
struct GrowingResults {
    path: PathBuf,
    /// The file, once it exists.
    reader: Option<BufReader<File>>,
    /// The start of a line whose end is not written yet.
    line: Vec<u8>,
}

impl GrowingResults {
    fn new(folder: &Path) -> Self {
        Self {
            path: folder.join("results.jsonl"),
            reader: None,
            line: Vec::new(),
        }
    }

    fn read_new(&mut self) -> Result<Vec<RunRecord>> {
        let context = path_context(&self.path);
        if self.reader.is_none() && self.path.exists() {
            let file = File::open(&self.path).with_context(&context)?;
            self.reader = Some(BufReader::new(file));
        }
        let mut runs = Vec::new();
        while let Some(reader) = &mut self.reader {
            let read = reader.read_until(b'\n', &mut self.line);
            if read.with_context(&context)? == 0 || !self.line.ends_with(b"\n") {
                break;
            }
            let line: ResultLine = serde_json::from_slice(&self.line).with_context(&context)?;
            runs.push(line.record);
            self.line.clear();
        }
        Ok(runs)
    }
}

#[cfg(test)]
pub(super) mod tests {
    use std::io::Write;

    use serde_json::json;

    use super::*;

    pub fn record(seed: u64, verdict: &str, check: &str, message: &str) -> RunRecord {
        let record = json!({
            "scenario": "s", "seed": seed, "verdict": verdict, "check": check, "message": message,
            "digest": "0", "events": 1, "messages_delivered": 1, "virtual_seconds": 1.0,
            "client_operations": 1, "faults": {}, "milestones": {},
        });
        serde_json::from_value(record).unwrap()
    }

    #[test]
    fn a_line_is_read_only_once_it_is_complete() {
        let folder = tempfile::tempdir().unwrap();
        let mut results = GrowingResults::new(folder.path());
        assert_eq!(results.read_new().unwrap(), []);
        let run = record(7, "safety", "terms", "went back");
        let line = ResultLine::new(run.clone()).to_json();
        let mut file = File::create(&results.path).unwrap();
        write!(file, "{}", &line[..20]).unwrap();
        assert_eq!(results.read_new().unwrap(), []);
        writeln!(file, "{}", &line[20..]).unwrap();
        assert_eq!(results.read_new().unwrap(), [run]);
        assert_eq!(results.read_new().unwrap(), []);
    }
}
