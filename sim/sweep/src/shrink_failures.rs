//! Shrinks the first failures of a finished sweep.
//!
//! Each failure is shrunk from its shortest run, with the same event budget. Merged shards therefore have
//! the same files as an unsharded sweep.

use crate::folder_error::FolderError;
use crate::shrink::search::ShrinkError;
use std::collections::BTreeMap;
use std::io;
use std::ops::ControlFlow;

use synod_reports::record::{RunRecord, Verdict};
use synod_reports::summary::Failure;
use synod_reports::tally::failure_of;

use crate::job::JobReport;
use crate::pool::{Executor, HarnessError, WorkerPool};
use crate::result_folder::{ResultFolder, RunInfo, SHRUNK_FILE, SHRUNK_REPORT_FILE, overview_name};
use crate::results::results;
use crate::run_index::RunIndex;
use crate::settings::{Artifacts, Job};
use crate::shrink_job::ShrinkResult;
use crate::{PARTLY_SHRUNK_FILE, failure_html};

/// The maximum number of failures that a sweep shrinks.
pub(crate) const SHRUNK_FAILURES_MAX: usize = 5;

/// The shrunk reproducer of a failure, or the reason why there is none.
pub type ShrinkOutcome = Result<ShrinkResult, ShrinkError>;

/// The run with the fewest events of each failure that is not known. Among equals, the first counts.
#[derive(Default)]
pub(crate) struct ShortestRuns(BTreeMap<String, (u64, Failure)>);

impl ShortestRuns {
    /// Returns whether `record` becomes the shortest run of its failure.
    pub fn add(&mut self, info: &RunInfo, record: &RunRecord) -> bool {
        let is_shorter = |run: &Failure| {
            !info.is_known(run)
                && self
                    .0
                    .get(&run.fingerprint)
                    .is_none_or(|(events, _)| record.events < *events)
        };
        let Some(run) = record
            .verdict
            .is_failure()
            .then(|| failure_of(record))
            .filter(is_shorter)
        else {
            return false;
        };
        self.0.insert(run.fingerprint.clone(), (record.events, run));
        true
    }

    fn of<'a>(&'a self, failure: &'a Failure) -> &'a Failure {
        self.0
            .get(&failure.fingerprint)
            .map_or(failure, |(_, run)| run)
    }
}

/// Returns whether the failure has a reproducer whose runs terminate and are deterministic.
fn is_shrinkable(failure: &Failure) -> bool {
    let unrepeatable = [Verdict::Lost, Verdict::Nondeterministic].map(Verdict::name);
    failure.repro.is_some() && !unrepeatable.contains(&&*failure.class)
}

/// The progress of [`shrink_failures`].
#[derive(Clone, Copy, Debug)]
pub enum ShrinkProgress<'a> {
    /// Shrinking starts, for this many failures. There is at least one.
    Started(usize),
    /// One failure is done.
    Finished(&'a Failure, &'a ShrinkOutcome),
}

/// Shrinks the first `SHRUNK_FAILURES_MAX` failures that are not known, and writes each result beside its
/// reproducer. Returns one entry per failure, which is `None` if it was skipped.
///
/// # Errors
/// Fails if no worker can be started or a file cannot be written.
pub fn shrink_failures(
    info: &RunInfo,
    failures: &[Failure],
    pool: &WorkerPool<'_>,
    place: &mut Executor<'_>,
    folder: &ResultFolder,
    on_progress: &mut dyn FnMut(ShrinkProgress<'_>),
) -> Result<Vec<Option<ShrinkOutcome>>, HarnessError> {
    let failed = |error| FolderError::Io(folder.path().to_owned(), error);
    remove_surplus_shrunk_files(info, failures, folder).map_err(failed)?;
    let roster = RunIndex::of(info);
    let mut shortest = ShortestRuns::default();
    if failures.iter().any(|it| it.count > 1 && !info.is_known(it)) {
        for line in results(folder.path(), info)? {
            shortest.add(info, &line?.1.record);
        }
    }
    let mut items = failures
        .iter()
        .enumerate()
        .filter(|(_, failure)| !info.is_known(failure))
        .take(SHRUNK_FAILURES_MAX)
        .filter(|(_, failure)| is_shrinkable(failure))
        .map(|(number, failure)| (number, shortest.of(failure)))
        .map(|(number, failure)| Job {
            number: number as u64,
            target: roster.rerun_target(&failure.scenario, failure.seed),
            keep: Artifacts::Shrunk(info.shrink),
        });
    if let count @ 1.. = items.clone().count() {
        on_progress(ShrinkProgress::Started(count));
    }
    let mut outcomes: Vec<Option<ShrinkOutcome>> = failures.iter().map(|_| None).collect();
    let mut unwritten = None;
    let mut settings = pool.settings.with_known(&info.known);
    settings.local.folder = folder.path().to_str().map(str::to_owned);
    let pool = WorkerPool {
        settings: &settings,
        ..*pool
    };
    let worked = pool.work(place, &mut || items.next(), &mut |report| {
        let number =
            usize::try_from(report.number).expect("the number is an index into the failures");
        let page = failure_html(&report, SHRUNK_FILE, overview_name(folder.path()));
        let (failure, smaller) = (&failures[number], outcome_of(report));
        let file = smaller.as_ref().ok().map(|it| &it.file);
        let place = folder.failure_folder(&failure.fingerprint);
        for (name, content) in [(SHRUNK_FILE, file), (SHRUNK_REPORT_FILE, page.as_ref())] {
            if let Some(Err(error)) = content.map(|content| place.write(name, content)) {
                unwritten.get_or_insert(failed(error));
            }
        }
        if file.is_some() && unwritten.is_none() {
            let _ = place.remove(PARTLY_SHRUNK_FILE);
        }
        on_progress(ShrinkProgress::Finished(failure, &smaller));
        outcomes[number] = Some(smaller);
        ControlFlow::Continue(())
    });
    worked?;
    unwritten.map_or(Ok(outcomes), |error| Err(error.into()))
}

/// Removes the shrunk files of failures that are no longer among the first [`SHRUNK_FAILURES_MAX`]. Such files
/// remain after a sweep is resumed or shards are merged.
///
/// # Errors
/// Fails if a file cannot be removed.
pub(crate) fn remove_surplus_shrunk_files(
    info: &RunInfo,
    failures: &[Failure],
    folder: &ResultFolder,
) -> io::Result<()> {
    let counting = failures.iter().filter(|failure| !info.is_known(failure));
    for failure in counting.skip(SHRUNK_FAILURES_MAX) {
        for name in [SHRUNK_FILE, SHRUNK_REPORT_FILE] {
            folder.failure_folder(&failure.fingerprint).remove(name)?;
        }
    }
    Ok(())
}

/// Returns the job's result. If the job hung or crashed, its record gives the reason.
fn outcome_of(report: JobReport) -> ShrinkOutcome {
    report.shrunk.unwrap_or_else(|| {
        let record = report.line.record;
        Err(ShrinkError::Lost(
            record
                .message
                .unwrap_or_else(|| record.verdict.name().to_owned()),
        ))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_support::info;

    #[test]
    fn the_first_of_the_shortest_runs_stands_for_its_failure() {
        let (info, mut shortest) = (info(&["a"], 0..5), ShortestRuns::default());
        let run = |seed, events, verdict| RunRecord {
            events,
            ..RunRecord::blank("a", seed, verdict)
        };
        let runs = [
            run(0, 90, Verdict::Safety),
            run(1, 40, Verdict::Safety),
            run(2, 40, Verdict::Safety),
            run(3, 5, Verdict::Pass),
            run(4, 5, Verdict::Liveness),
        ];
        assert_eq!(
            runs.each_ref().map(|it| shortest.add(&info, it)),
            [true, true, false, false, true]
        );
        assert_eq!(shortest.of(&failure_of(&runs[0])).seed, 1);
    }
}
