//! Re-runs the first run of each distinct failure to record its reproducer, history and event log.
//!
//! A re-run is queued as soon as the failure is seen, ahead of the sweep's remaining runs, so that
//! a sweep that is killed keeps the artifacts of the failures found so far.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::{Mutex, PoisonError};

use synod_core::run::final_verdict::Cause;
use synod_reports::record::Verdict;
use synod_reports::summary::Failure;
use synod_reports::tally::Tally;

use crate::job::JobReport;
use crate::result_folder::{ResultFolder, repro_path};
use crate::run_index::RunIndex;
use crate::settings::{Artifacts, Job};

/// The queue of pending re-runs, shared with the pool's threads.
pub type RerunQueue = Mutex<VecDeque<Job>>;

/// The job number of the first re-run, which is above the number of any ordinary run.
const FIRST_JOB_NUMBER: u64 = 1 << 63;

/// Takes the next pending re-run from the queue.
pub fn next(waiting: &RerunQueue) -> Option<Job> {
    let mut waiting = waiting.lock().unwrap_or_else(PoisonError::into_inner);
    waiting.pop_front()
}

/// Tracks the requested re-runs and their results.
pub struct FailureReruns<'a> {
    roster: RunIndex<'a>,
    waiting: &'a RerunQueue,
    /// The failure of each requested re-run, indexed by re-run number.
    requested: Vec<Failure>,
    /// The latest re-run number for each of the tally's failures. A failure is re-run again if an
    /// unexcused run replaces a run that `--known` excuses as its representative.
    latest: Vec<usize>,
    /// The re-runs that have finished.
    finished: BTreeSet<usize>,
    /// How each attempt of a re-run hung or crashed. The second attempt records nothing, and the third only
    /// writes the plan.
    losses: BTreeMap<usize, Vec<String>>,
    /// For each failure whose folder lacks artifacts, a message that says why, by fingerprint.
    pub warnings: BTreeMap<String, String>,
    /// The path of each saved reproducer, by fingerprint.
    pub repros: BTreeMap<String, String>,
    /// The failures whose re-run gave a different record.
    pub otherwise: Vec<Failure>,
}

impl<'a> FailureReruns<'a> {
    /// Creates a tracker that queues its re-runs in `waiting`.
    pub const fn new(roster: RunIndex<'a>, waiting: &'a RerunQueue) -> Self {
        Self {
            roster,
            waiting,
            requested: Vec::new(),
            latest: Vec::new(),
            finished: BTreeSet::new(),
            losses: BTreeMap::new(),
            warnings: BTreeMap::new(),
            repros: BTreeMap::new(),
            otherwise: Vec::new(),
        }
    }

    /// Queues a re-run for each failure that is new or has a new representative run.
    pub fn request_new(&mut self, tally: &Tally) {
        let mut waiting = self.waiting.lock().unwrap_or_else(PoisonError::into_inner);
        for (place, failure) in tally.failures().iter().enumerate() {
            let before = self
                .latest
                .get(place)
                .map(|number| &self.requested[*number]);
            if before.is_some_and(|it| it.seed == failure.seed && it.scenario == failure.scenario) {
                continue;
            }
            let number = self.requested.len();
            self.requested.push(failure.clone());
            self.latest.resize(self.latest.len().max(place + 1), 0);
            self.latest[place] = number;
            self.repros.remove(&failure.fingerprint);
            self.warnings.remove(&failure.fingerprint);
            waiting.extend(self.item(number));
        }
    }

    /// Refills the queue with all unfinished re-runs, and returns whether there are any.
    pub fn request_unfinished(&mut self, tally: &Tally) -> bool {
        self.request_new(tally);
        let mut waiting = self.waiting.lock().unwrap_or_else(PoisonError::into_inner);
        let missing = self.latest.iter().filter(|it| !self.finished.contains(it));
        *waiting = missing.filter_map(|number| self.item(*number)).collect();
        !waiting.is_empty()
    }

    /// Returns the job for a re-run, or `None` if there is no failing run to record.
    fn item(&self, number: usize) -> Option<Job> {
        let failure = &self.requested[number];
        let cause = Cause::from_check_name(&failure.check);
        (cause != Some(Cause::MissingFailure)).then(|| Job {
            number: FIRST_JOB_NUMBER + number as u64,
            target: self.roster.rerun_target(&failure.scenario, failure.seed),
            keep: match self.losses.get(&number).map_or(0, Vec::len) {
                // A run that hung or killed its worker would do so again.
                0 if failure.class != Verdict::Lost.name() => Artifacts::Everything,
                1 if failure.class != Verdict::Lost.name() => Artifacts::Reproducer,
                _ => Artifacts::Plan(failure.check.clone()),
            },
        })
    }

    /// Whether `report` belongs to a re-run.
    pub const fn is_rerun(report: &JobReport) -> bool {
        report.number >= FIRST_JOB_NUMBER
    }

    /// Saves the artifacts of a finished re-run.
    ///
    /// Recording needs more time and memory, so a re-run may be lost although the first run was
    /// not. [`Self::request_unfinished`] then requests only its reproducer.
    ///
    /// # Errors
    /// Fails if the artifacts cannot be written.
    pub(crate) fn save_run(
        &mut self,
        tally: &Tally,
        folder: &ResultFolder,
        report: &JobReport,
        summary: &str,
    ) -> std::io::Result<()> {
        let number =
            usize::try_from(report.number - FIRST_JOB_NUMBER).expect("a re-run number is an index");
        let Some(place) = self.latest.iter().position(|latest| *latest == number) else {
            return Ok(());
        };
        let failure = &tally.failures()[place];
        let fingerprint = &failure.fingerprint;
        let first = tally.first_runs().get(fingerprint);
        let differs = first.is_some_and(|first| first.record != report.line.record);
        if folder.keeps(fingerprint) {
            self.finished.insert(number);
            self.repros
                .insert(fingerprint.clone(), repro_path(fingerprint));
            return Ok(());
        }
        if folder.has_other_host()
            && differs
            && report.repro.is_some()
            && report.line.record.verdict != Verdict::Lost
        {
            self.finished.insert(number);
            let warning = format!(
                "{fingerprint} has no reproducer, because its run differs with this machine's system files"
            );
            self.warnings.insert(fingerprint.clone(), warning);
            return Ok(());
        }
        let losses = self.losses.entry(number).or_default();
        if report.repro.is_none() && losses.len() < 2 {
            losses.push(report.line.record.message().to_owned());
            return Ok(());
        }
        if report.event_log.is_empty() {
            let cause = match losses.first() {
                Some(loss) => format!("its run could not be recorded: {loss}"),
                None => "its run does not finish".to_owned(),
            };
            let warning =
                format!("{fingerprint} has no event log, history or HTML report, because {cause}");
            self.warnings.insert(fingerprint.clone(), warning);
        }
        self.finished.insert(number);
        // Lost runs and plan-only jobs have no record to compare.
        let comparable = report.line.record.verdict != Verdict::Lost
            && ![Verdict::Nondeterministic, Verdict::Lost]
                .map(Verdict::name)
                .contains(&&*failure.class);
        if comparable && differs {
            self.otherwise.push(failure.clone());
        }
        folder.save_run(&failure.fingerprint, report, summary)?;
        if report.repro.is_some() {
            let path = repro_path(&failure.fingerprint);
            self.repros.insert(failure.fingerprint.clone(), path);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use synod_reports::line::ResultLine;
    use synod_reports::record::RunRecord;

    use super::*;
    use crate::lost_run;
    use crate::test_support::{create_folder, info};

    #[test]
    fn plan_is_saved_if_recording_kills_the_worker() {
        let place = tempfile::tempdir().expect("a temporary folder is available");
        let info = info(&["a"], 0..1);
        let folder = create_folder(place.path(), &info);
        let mut tally = Tally::new();
        let mut record = RunRecord::blank("a", 0, Verdict::Pass);
        record.fail(Verdict::Safety, "agreement", "");
        tally.add(&ResultLine::new(record));
        let waiting = RerunQueue::default();
        let mut repeats = FailureReruns::new(RunIndex::of(&info), &waiting);
        let asked = || next(&waiting).expect("a re-run is queued").keep;
        repeats.request_new(&tally);
        assert_eq!(asked(), Artifacts::Everything);
        let died = lost_run::line(
            "a",
            0,
            synod_check::verdict::OUT_OF_MEMORY,
            "too large".to_owned(),
        );
        let mut report = JobReport::new(FIRST_JOB_NUMBER, died);
        repeats
            .save_run(&tally, &folder, &report, "")
            .expect("the write succeeds");
        assert!(repeats.repros.is_empty() && repeats.request_unfinished(&tally));
        assert_eq!(asked(), Artifacts::Reproducer);
        repeats
            .save_run(&tally, &folder, &report, "")
            .expect("the write succeeds");
        assert!(repeats.warnings.is_empty() && repeats.request_unfinished(&tally));
        assert_eq!(asked(), Artifacts::Plan("agreement".to_owned()));
        report.repro = Some("format = 1\n".to_owned());
        repeats
            .save_run(&tally, &folder, &report, "")
            .expect("the write succeeds");
        let repro = repeats
            .repros
            .values()
            .next()
            .expect("the reproducer was saved");
        assert!(place.path().join(repro).is_file());
        assert!(!repeats.request_unfinished(&tally));
        let warnings = Vec::from_iter(repeats.warnings.values());
        assert!(
            matches!(warnings[..], [it] if it.ends_with("could not be recorded: too large")),
            "{warnings:?}"
        );
    }
}
