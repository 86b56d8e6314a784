//! Merges the result folders of a sweep's shards into the folder that the unsharded sweep would
//! have written.
//!
//! An incomplete set is merged too, so that one lost shard does not hide the failures of the others.

use crate::folder_error::FolderError;
use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};

use synod_reports::summary::{ResourceUsage, Summary};
use synod_reports::verdict::{ReasonKind, SweepVerdict};

use crate::host_files::{self, Mismatch, StoredManifest};
use crate::measured_cost::MeasuredCost;
use crate::outputs::OutputFolder;
use crate::result_folder::{
    self, REPRO_FILE, ResultFolder, RunInfo, SHRUNK_FILE, SHRUNK_REPORT_FILE, failure_folder,
    is_folder_conflict, read_info, read_summary, repro_path, stored_fingerprint,
};
use crate::results::{IndexedResult, MergedResults, results, results_without_descriptors};
use crate::run_index::RunIndex;
use crate::seeds::Shard;
use crate::shrink_failures::{ShortestRuns, remove_surplus_shrunk_files};

/// Why a merge failed.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum Error {
    /// The shards are unreadable, incomplete or from different sweeps.
    #[error("{0}")]
    Input(String),
    /// The result cannot be written.
    #[error("{0}")]
    Output(String),
}

/// The reason why a folder cannot be merged.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "the messages describe the variants")]
pub enum ShardError {
    #[error(transparent)]
    Unreadable(#[from] FolderError),
    /// Holds the reason for each folder.
    #[error("{}", .0.join("\n"))]
    AllUnreadable(Vec<String>),
    #[error(
        "{0}: results.jsonl has only {1} of the {2} runs; copy the folder again, or repeat its sweep"
    )]
    Truncated(PathBuf, u64, u64),
    #[error("there is nothing to merge")]
    NoShards,
    #[error(
        "{0} is from build {1}, but {2} is from build {3}: results of different builds cannot be merged"
    )]
    OtherBuild(PathBuf, String, PathBuf, String),
    #[error("{0} and {1} have tested different servers; these differ: {2}")]
    OtherServer(PathBuf, PathBuf, String),
    #[error("the scenario {0} differs between {1} and {2}: it was edited between the shards")]
    Edited(String, PathBuf, PathBuf),
    #[error(
        "{0} and {1} are not from the same sweep: their run.json files differ in more than the shard, such as the seeds, the options or the known failures"
    )]
    OtherSweep(PathBuf, PathBuf),
    #[error("{0} has tested the commit {1}, but {2} has tested {3}")]
    OtherCommit(PathBuf, String, PathBuf, String),
    #[error("{0} is one of {1} shards, but {2} is one of {3}")]
    OtherCount(PathBuf, u64, PathBuf, u64),
    #[error("shard {0} is given twice: {1} and {2}")]
    Repeated(Shard, PathBuf, PathBuf),
}

/// The maximum number of missing shards that are listed.
const MISSING_MAX: usize = 256;

/// The result folder of one shard.
struct ShardFolder {
    path: PathBuf,
    info: RunInfo,
    runs: u64,
    spent: MeasuredCost,
    interrupted: bool,
    host_files: Option<StoredManifest>,
}

impl ShardFolder {
    fn read(path: &Path) -> Result<Self, ShardError> {
        let info = read_info(path)?;
        let summary = read_summary(path)?;
        Ok(Self {
            path: path.to_owned(),
            runs: count_runs(path, &info)?,
            host_files: StoredManifest::read(path)?,
            spent: result_folder::read_spent(path)?,
            // A shard without a summary was killed.
            interrupted: summary.is_none_or(|summary| summary.interrupted),
            info,
        })
    }
}

/// The readable shards of one sweep. Some shards may be missing.
pub struct ShardSet {
    /// Every path that was given, including those that were skipped.
    given: Vec<PathBuf>,
    shards: Vec<ShardFolder>,
    whole: RunInfo,
    host_files: Option<StoredManifest>,
    /// The reason for skipping each path that is damaged or is not a result folder.
    pub skipped: Vec<String>,
    /// The first `MISSING_MAX` shards without readable results, as `K/N`.
    pub missing: Vec<String>,
}

impl ShardSet {
    /// Reads the folders. Fails if none can be read, or if they belong to different sweeps.
    pub fn read(paths: &[PathBuf]) -> Result<Self, ShardError> {
        let (mut shards, mut skipped) = (Vec::new(), Vec::new());
        for path in paths {
            match ShardFolder::read(path) {
                Ok(shard) => shards.push(shard),
                Err(error) => skipped.push(error.to_string()),
            }
        }
        if shards.is_empty() && !skipped.is_empty() {
            return Err(ShardError::AllUnreadable(skipped));
        }
        let (host_files, warning) = common_host_files(&shards)?;
        let mut whole = common_info(&shards)?;
        whole.warnings.extend(warning);
        let unlisted = shards
            .iter()
            .filter(|it| host_files.is_some() && it.host_files.is_none() && it.runs > 0);
        let describe = |it: &ShardFolder| {
            format!(
                "{} has no {}, so the files of its server were not compared",
                it.path.display(),
                host_files::MANIFEST_FILE
            )
        };
        whole.warnings.extend(unlisted.map(describe));
        Ok(Self {
            given: paths.to_vec(),
            whole,
            host_files,
            missing: missing(&shards)?,
            shards,
            skipped,
        })
    }

    /// Returns a message that lists the missing shards, if there are any.
    pub(crate) fn missing_message(&self) -> Option<String> {
        let names = self.missing.join(", ");
        (!names.is_empty()).then(|| format!("shards are missing: {names}"))
    }

    /// Returns the description of the whole sweep.
    pub const fn info(&self) -> &RunInfo {
        &self.whole
    }

    /// Returns the sweep's title, with a note about missing shards.
    pub fn title(&self) -> String {
        let missing = self.missing_message().map(|it| format!(" ({it})"));
        self.whole.title() + &missing.unwrap_or_default()
    }

    /// Returns the verdict of the merged sweep. A shard that `--track` failed also fails the whole.
    pub fn verdict(&self, summary: &Summary) -> SweepVerdict {
        let mut verdict = SweepVerdict::of(summary);
        verdict.warn(self.whole.warnings.clone());
        if let Some(message) = self.missing_message() {
            verdict.add(
                ReasonKind::MissingShards,
                format!("{message}; the result is incomplete"),
            );
        }
        let reasons = self
            .shards
            .iter()
            .flat_map(|it| result_folder::read_reasons(&it.path));
        for drift in reasons.filter(|it| it.kind == ReasonKind::CostDrift) {
            verdict.add(drift.kind, drift.message);
        }
        verdict
    }

    /// Returns the files that the merge reads, in all given folders.
    pub fn input_files(&self) -> impl Iterator<Item = PathBuf> {
        self.given.iter().flat_map(|it| result_folder::files(it))
    }

    /// Writes the merged folder. Without all shards it is marked as interrupted.
    pub fn merge_into(&self, out: OutputFolder) -> Result<(RunInfo, Summary), Error> {
        let mut spent = MeasuredCost::default();
        self.shards.iter().for_each(|it| spent.add_shard(&it.spent));
        let cost = spent.extrapolated_to(self.shards.iter().map(|it| it.runs).sum());
        let interrupted = !self.missing.is_empty() || self.shards.iter().any(|it| it.interrupted);
        write(self, out, cost, interrupted)
    }
}

/// Counts the results in a folder. Fails if one cannot be read, or if the summary counted more.
pub fn count_runs(path: &Path, info: &RunInfo) -> Result<u64, ShardError> {
    let lines = results(path, info)
        .and_then(|mut all| all.try_fold(0, |lines, line| line.map(|_| lines + 1)))?;
    match read_summary(path)? {
        Some(Summary { runs, .. }) if lines < runs => {
            Err(ShardError::Truncated(path.to_owned(), lines, runs))
        }
        _ => Ok(lines),
    }
}

/// Checks that all shards belong to one sweep, and returns that sweep's description.
fn common_info(shards: &[ShardFolder]) -> Result<RunInfo, ShardError> {
    let first = shards.first().ok_or(ShardError::NoShards)?;
    let whole = RunInfo {
        shard: None,
        bundle: shards.iter().any(|it| it.info.bundle),
        ..first.info.clone()
    };
    let mut commits = shards
        .iter()
        .filter_map(|it| Some((it.path.clone(), it.info.origin.tested_commit.clone()?)));
    if let Some((first, commit)) = commits.next()
        && let Some((path, other)) = commits.find(|it| it.1 != commit)
    {
        return Err(ShardError::OtherCommit(path, other, first, commit));
    }
    for ShardFolder { path, info, .. } in shards {
        let (first, path) = (first.path.clone(), path.clone());
        if info.build != whole.build {
            let build = info.build.clone();
            return Err(ShardError::OtherBuild(path, build, first, whole.build));
        }
        let (first_hashes, hashes) = (&whole.settings.hashes, &info.settings.hashes);
        let edited = first_hashes
            .iter()
            .find(|(name, hash)| hashes.get(*name).is_some_and(|other| other != *hash));
        if let Some((name, _)) = edited {
            return Err(ShardError::Edited(name.clone(), first, path));
        }
        // Shards may have different time limits, and run on different days and machines.
        if (RunInfo {
            shard: None,
            time: whole.time,
            bundle: whole.bundle,
            warnings: whole.warnings.clone(),
            origin: whole.origin.clone(),
            ..info.clone()
        }) != whole
        {
            return Err(ShardError::OtherSweep(first, path));
        }
    }
    Ok(whole)
}

/// Checks that all shards have tested one server. Returns all their files, and a warning if system files differ.
fn common_host_files(
    shards: &[ShardFolder],
) -> Result<(Option<StoredManifest>, Option<String>), ShardError> {
    let listed = shards
        .iter()
        .filter_map(|it| Some((&it.path, it.host_files.as_ref()?)));
    let listed = Vec::from_iter(listed);
    let (mut all, mut warning) = (listed.first().map(|it| it.1.clone()), None);
    for (index, (path, own)) in listed.iter().enumerate() {
        let Some(all) = &mut all else { break };
        if all
            .manifest
            .differences(&own.manifest)
            .iter()
            .any(|it| !it.is_listing)
        {
            for (first, earlier) in &listed[..index] {
                let found = Mismatch::of(&earlier.manifest.differences(&own.manifest));
                if let Some(names) = found.of_server {
                    return Err(ShardError::OtherServer(first.into(), path.into(), names));
                }
                let (first, path) = (first.display(), path.display());
                let describe = |names| {
                    format!("{first} and {path} have run with different system files: {names}")
                };
                warning = warning.or(found.of_system.map(describe));
            }
        }
        all.manifest.absorb(own.manifest.clone());
    }
    Ok((all, warning))
}

/// Returns the missing shards as `K/N`. Fails if two folders would hold the same runs.
fn missing(shards: &[ShardFolder]) -> Result<Vec<String>, ShardError> {
    let part = |it: &ShardFolder| it.info.shard.map_or((1, 1), |it| (it.index, it.of));
    let of = shards.first().map_or(1, |first| part(first).1);
    let mut seen = BTreeMap::new();
    for shard in shards {
        let ((index, own), path) = (part(shard), shard.path.clone());
        if own != of {
            let first = shards[0].path.clone();
            return Err(ShardError::OtherCount(first, of, path, own));
        }
        if let Some(other) = seen.insert(index, path.clone()) {
            return Err(ShardError::Repeated(Shard { index, of }, other, path));
        }
    }
    let missing = (1..=of).filter(|index| !seen.contains_key(index));
    Ok(missing
        .take(MISSING_MAX)
        .map(|index| format!("{index}/{of}"))
        .collect())
}

/// Returns the results of all shards, in the order of the unsharded sweep.
fn lines(shards: &[ShardFolder]) -> Result<impl Iterator<Item = IndexedResult>, Error> {
    let all = shards.iter().map(|ShardFolder { path, info, .. }| {
        let (roster, lines) = (
            RunIndex::of(info),
            results_without_descriptors(path, info)
                .map_err(|error| Error::Input(error.to_string()))?,
        );
        let numbered = move |(place, line)| (roster.global_index(place), line);
        Ok(lines.map(move |line| line.map(numbered)))
    });
    all.collect::<Result<_, _>>().map(MergedResults::of)
}

fn write(
    set: &ShardSet,
    out: OutputFolder,
    cost: ResourceUsage,
    interrupted: bool,
) -> Result<(RunInfo, Summary), Error> {
    let (shards, whole) = (&set.shards, set.whole.clone());
    let failed = |error: io::Error| {
        let message = format!("{}: {error}", out.path().display());
        if is_folder_conflict(&error) {
            Error::Input(message)
        } else {
            Error::Output(message)
        }
    };
    let lines = lines(shards)?;
    let folder = ResultFolder::create(out.clone(), &whole);
    let mut folder = folder.map_err(failed)?;
    let mut tally = whole.tally();
    let mut first_shards = BTreeMap::new();
    let (mut shortest, mut shortest_shards) = (ShortestRuns::default(), BTreeMap::new());
    for line in lines {
        let (number, line) = line.map_err(|error| Error::Input(error.to_string()))?;
        let takes = |it: &ShardFolder| it.info.shard.is_none_or(|shard| shard.contains(number));
        let origin = || {
            Some((
                line.record.fingerprint().to_owned(),
                shards.iter().position(takes)?,
            ))
        };
        if tally.add(&line) {
            first_shards.extend(origin());
        }
        if shortest.add(&whole, &line.record) {
            shortest_shards.extend(origin());
        }
        folder.add(&line).map_err(failed)?;
        if whole.max_fail.is_some_and(|most| tally.failed() >= most) {
            break;
        }
    }
    let mut summary = whole.summary(&tally, cost, interrupted);
    for failure in &mut summary.failures {
        let Some(&shard) = first_shards.get(&failure.fingerprint) else {
            continue;
        };
        let path = &shards[shard].path;
        let kept = failure_folder(path, &stored_fingerprint(path, failure));
        if kept.join(REPRO_FILE).is_file() {
            let merged = folder.failure_folder(&failure.fingerprint);
            for name in OutputFolder::new(&kept).names().map_err(failed)? {
                copy(&kept, &name, &merged).map_err(failed)?;
            }
            host_files::copy_bundle(path, &out).map_err(failed)?;
            let shrunk_by = *shortest_shards.get(&failure.fingerprint).unwrap_or(&shard);
            let shrunk = failure_folder(&shards[shrunk_by].path, &failure.fingerprint);
            for name in [SHRUNK_FILE, SHRUNK_REPORT_FILE] {
                copy(&shrunk, name, &merged).map_err(failed)?;
            }
            failure.repro = Some(repro_path(&failure.fingerprint));
        }
    }
    let mut host_files = set.host_files.iter();
    host_files
        .try_for_each(|it| it.write(&out))
        .map_err(failed)?;
    remove_surplus_shrunk_files(&whole, &summary.failures, &folder).map_err(failed)?;
    folder.finish(&summary, &set.title()).map_err(failed)?;
    Ok((whole, summary))
}

/// Copies the file `name`, if the folder `from` has it as a regular file.
fn copy(from: &Path, name: &str, to: &OutputFolder) -> io::Result<()> {
    let file = from.join(name);
    if !file.symlink_metadata().is_ok_and(|it| it.is_file()) {
        return Ok(());
    }
    to.write_with(name, &mut |copy| {
        io::copy(&mut File::open(&file)?, copy).map(drop)
    })
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use std::fs;

    use super::*;
    use crate::lost_run;
    use crate::result_folder::lock_folder;
    use crate::seeds::Shard;
    use crate::shrink_failures::SHRUNK_FAILURES_MAX;
    use crate::test_support::{Behaviour, info, merge, sweep_into};

    fn run(path: &Path, shard: Option<Shard>) {
        let mut info = info(&["a", "b"], 3..40);
        info.shard = shard;
        sweep_into(path, &info, Behaviour::FailEvery(9), Vec::new());
    }

    fn summary_without_timings(path: &Path) -> Summary {
        let summary = read_summary(path)
            .expect("the read succeeds")
            .expect("the summary exists");
        Summary {
            cpu_seconds: 0.0,
            wall_seconds: 0.0,
            peak_rss_bytes: None,
            cpu_seconds_by_scenario: BTreeMap::new(),
            ..summary
        }
    }

    #[test]
    fn shard_with_truncated_results_is_rejected() {
        let place = tempfile::tempdir().expect("a temporary folder is available");
        let (shard, out) = (place.path().join("shard"), place.path().join("merged"));
        run(&shard, None);
        let results = fs::read_to_string(shard.join("results.jsonl")).expect("the read succeeds");
        let first = results
            .split_inclusive('\n')
            .next()
            .expect("the file has a line");
        fs::write(shard.join("results.jsonl"), first).expect("the write succeeds");
        let Err(Error::Input(message)) = merge(&[shard], &out) else {
            panic!("merging would drop failures");
        };
        assert!(message.contains("only 1 of the 74 runs"), "{message}");
        assert!(!out.exists());
    }

    #[test]
    fn merged_shards_equal_the_unsharded_sweep() {
        let place = tempfile::tempdir().expect("a temporary folder is available");
        let at = |name: &str| place.path().join(name);
        run(&at("whole"), None);
        let shards: Vec<PathBuf> = (1..=3).map(|index| at(&format!("shard{index}"))).collect();
        for (index, path) in (1..).zip(&shards) {
            run(path, Some(Shard { index, of: 3 }));
        }
        merge(
            &[shards[2].clone(), shards[0].clone(), shards[1].clone()],
            &at("merged"),
        )
        .expect("the shards merge");
        let summary = summary_without_timings(&at("whole"));
        assert_eq!(summary, summary_without_timings(&at("merged")));
        let repro = summary.failures[0]
            .repro
            .clone()
            .expect("the reproducer was saved");
        for file in ["run.json", "results.jsonl", &repro] {
            assert_eq!(
                fs::read(at("whole").join(file)).expect(file),
                fs::read(at("merged").join(file)).expect(file),
                "{file}"
            );
        }
    }

    #[test]
    fn killed_shard_keeps_its_reproducers() {
        let place = tempfile::tempdir().expect("a temporary folder is available");
        let [killed, out] = ["killed", "out"].map(|name| place.path().join(name));
        run(&killed, None);
        fs::remove_file(killed.join("summary.json")).expect("the file exists");
        let (_, summary) = merge(&[killed], &out).expect("the results are complete");
        let repro = summary.failures[0]
            .repro
            .as_ref()
            .expect("the reproducer was saved");
        assert!(summary.interrupted && out.join(repro).is_file());
    }

    #[test]
    fn only_the_first_failures_keep_their_shrunk_reproducers() {
        let place = tempfile::tempdir().expect("a temporary folder is available");
        let lost = |seed: u64| {
            let word = "x".repeat(1 + usize::try_from(seed).expect("the number is small"));
            lost_run::line(
                "a",
                seed,
                synod_check::verdict::CRASH,
                format!("it died of {word}"),
            )
        };
        let most = SHRUNK_FAILURES_MAX as u64;
        let shards: Vec<PathBuf> = (1..=2)
            .map(|index| {
                let path = place.path().join(index.to_string());
                let shard = Shard { index, of: 2 };

                let known = (0..=most).filter(|seed| shard.contains(*seed)).map(lost);
                let mut info = info(&["a"], 0..most + 1);
                info.shard = Some(shard);
                let made = sweep_into(&path, &info, Behaviour::Pass, known.collect());
                for failure in &made.summary.failures {
                    let folder = path.join("failures").join(&failure.fingerprint);
                    fs::write(folder.join(SHRUNK_FILE), "smaller").expect("the write succeeds");
                }
                path
            })
            .collect();
        let out = place.path().join("out");
        let (_, summary) = merge(&shards, &out).expect("the shards merge");
        let kept: Vec<bool> = summary
            .failures
            .iter()
            .map(|failure| {
                let folder = failure_folder(&out, &failure.fingerprint);
                folder.join(SHRUNK_FILE).exists()
            })
            .collect();
        assert_eq!(
            kept.len(),
            SHRUNK_FAILURES_MAX + 1,
            "each message has its own fingerprint"
        );
        assert_eq!(
            kept.iter().filter(|kept| **kept).count(),
            SHRUNK_FAILURES_MAX
        );
        assert!(!kept[SHRUNK_FAILURES_MAX]);
    }

    #[test]
    fn shards_of_an_edited_scenario_are_refused() {
        let place = tempfile::tempdir().expect("a temporary folder is available");
        let shards: Vec<PathBuf> = ["one", "two"].map(|name| place.path().join(name)).into();
        for (path, (index, hash)) in shards.iter().zip([(1, "before"), (2, "after")]) {
            let mut info = info(&["a"], 0..9);
            info.shard = Some(Shard { index, of: 2 });
            info.settings.hashes = BTreeMap::from([("a".to_owned(), hash.to_owned())]);
            sweep_into(path, &info, Behaviour::Pass, Vec::new());
        }
        let refused = merge(&shards, &place.path().join("out")).expect_err("the hashes differ");
        assert!(
            matches!(&refused, Error::Input(message) if message.contains("the scenario a differs")),
            "{refused}"
        );
    }

    #[test]
    fn incomplete_or_mismatched_shards_are_rejected() {
        let place = tempfile::tempdir().expect("a temporary folder is available");
        let at = |name: &str| place.path().join(name);
        let refused = |shards: &[&str]| match merge(
            &shards.iter().map(|name| at(name)).collect::<Vec<_>>(),
            &at("out"),
        ) {
            Err(Error::Input(message)) => message,
            other => panic!("{other:?}"),
        };
        run(&at("one"), Some(Shard { index: 1, of: 3 }));
        run(&at("two"), Some(Shard { index: 2, of: 3 }));
        let two_of_three = ShardSet::read(&[at("one"), at("two")]).unwrap();
        assert_eq!(two_of_three.missing, ["3/3"]);
        assert!(refused(&["one", "one", "two"]).contains("1/3 is given twice"));
        assert!(refused(&["nowhere"]).contains("run.json"));
        run(&at("three"), Some(Shard { index: 3, of: 3 }));
        fs::create_dir(at("out")).expect("the write succeeds");
        let held = lock_folder(&at("out")).expect("the folder is unlocked");
        let all = refused(&["one", "two", "three"]);
        assert!(all.contains("another sweep is writing"), "{all}");
        drop(held);
        let text = fs::read_to_string(at("two").join("run.json"))
            .expect("the read succeeds")
            .replace("\"end\": 40", "\"end\": 41");
        fs::write(at("two").join("run.json"), text).expect("the write succeeds");
        assert!(refused(&["one", "two"]).contains("not from the same sweep"));
    }
}
