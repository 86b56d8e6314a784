//! Shrinks the first failures of a finished sweep.
//!
//! Each failure has the same event budget, so merged shards have the same files as an unsharded
//! sweep.

use std::ops::ControlFlow;
use std::{fs, io};

use synod_reports::record::Verdict;
use synod_reports::summary::Failure;

use crate::file::put;
use crate::folder::{Folder, RunInfo, SHRUNK, remove};
use crate::job::Report;
use crate::pool::{Broken, Place, Pool};
use crate::roster::Roster;
use crate::settings::{Item, Keep};
use crate::smaller::Smaller;

/// The maximum number of failures that a sweep shrinks.
pub const MOST: usize = 5;

/// The shrunk reproducer of a failure, or the reason why there is none.
pub type Became = Result<Smaller, String>;

/// Returns whether the failure has a reproducer whose runs terminate and are deterministic.
fn is_shrinkable(failure: &Failure) -> bool {
    let unrepeatable = [Verdict::Lost, Verdict::Nondeterministic].map(Verdict::name);
    failure.repro.is_some() && !unrepeatable.contains(&&*failure.class)
}

/// Shrinks the first [`MOST`] failures that are not known, and writes each result beside its
/// reproducer. Returns one entry per failure, which is `None` if it was skipped.
///
/// # Errors
/// Fails if no worker can be started or a file cannot be written.
pub fn shrink_failures(
    info: &RunInfo,
    failures: &[Failure],
    pool: &Pool<'_>,
    place: &mut Place<'_>,
    folder: &Folder,
) -> Result<Vec<Option<Became>>, String> {
    let failed = |error| format!("{}: {error}", folder.path().display());
    keep_first(info, failures, folder).map_err(failed)?;
    let roster = Roster::of(info);
    let mut items = failures
        .iter()
        .enumerate()
        .filter(|(_, failure)| !info.is_known(failure))
        .take(MOST)
        .filter(|(_, failure)| is_shrinkable(failure))
        .map(|(number, failure)| Item {
            number: number as u64,
            target: roster.repeat(&failure.scenario, failure.seed),
            keep: Keep::Shrunk(info.shrink),
        });
    let mut outcomes: Vec<Option<Became>> = failures.iter().map(|_| None).collect();
    let mut unwritten = None;
    let worked = pool.work(place, &mut || items.next(), &mut |report| {
        let number =
            usize::try_from(report.number).expect("the number is an index into the failures");
        let smaller = outcome_of(report);
        if let Ok(smaller) = &smaller {
            let file = folder
                .of_failure(&failures[number].fingerprint)
                .join(SHRUNK);
            if let Err(error) = put(&file, &smaller.file) {
                unwritten.get_or_insert(failed(error));
            }
        }
        outcomes[number] = Some(smaller);
        ControlFlow::Continue(())
    });
    match (worked, unwritten) {
        (Err(Broken(reason)), _) | (Ok(()), Some(reason)) => Err(reason),
        (Ok(()), None) => Ok(outcomes),
    }
}

/// Removes the shrunk files of failures that are no longer among the first [`MOST`]. Such files
/// remain after a sweep is resumed or shards are merged.
///
/// # Errors
/// Fails if a file cannot be removed.
pub fn keep_first(info: &RunInfo, failures: &[Failure], folder: &Folder) -> io::Result<()> {
    let counting = failures.iter().filter(|failure| !info.is_known(failure));
    for failure in counting.skip(MOST) {
        remove(fs::remove_file(
            folder.of_failure(&failure.fingerprint).join(SHRUNK),
        ))?;
    }
    Ok(())
}

/// Returns the job's result. If the job hung or crashed, its record gives the reason.
fn outcome_of(report: Report) -> Became {
    report.shrunk.unwrap_or_else(|| {
        let record = report.line.record;
        Err(record
            .message
            .unwrap_or_else(|| record.verdict.name().to_owned()))
    })
}
