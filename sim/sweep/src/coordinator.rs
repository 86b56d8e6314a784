//! Drives a sweep: hands runs to the worker pool, records the results in seed order, and saves the
//! artifacts of failing runs.
//!
//! Apart from timings, the output depends only on the [`RunInfo`]. It is byte-identical for any
//! number of workers, interruptions and resumptions.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::{Duration, Instant};

use synod_reports::line::ResultLine;
use synod_reports::summary::{Failure, ResourceUsage, Summary};
use synod_reports::tally::Tally;

use crate::invocation::Invocation;
use crate::job::JobReport;
use crate::measured_cost::{MeasuredCost, SAVE_INTERVAL};
use crate::pool::{Executor, HarnessError, WorkerPool};
use crate::reorder::ReorderBuffer;
use crate::reruns::{self, FailureReruns, RerunQueue};
use crate::resource_usage::own_peak_rss;
use crate::result_folder::{ResultFolder, RunInfo};
use crate::results::IndexedResult;
use crate::run_index::RunIndex;
use crate::settings::Job;

/// The time after Ctrl-C in which failures are still recorded. `--resume` records the others.
const RERUN_GRACE: Duration = Duration::from_secs(2);

/// The execution options of a sweep. They do not change the result of any run that finishes.
pub struct ExecutionOptions<'a> {
    /// The number of workers.
    pub jobs: usize,
    /// The wall time after which no new run starts.
    pub time: Option<Duration>,
    /// The CPU time after which a run counts as hung.
    pub hang_after: Duration,
    /// Set on Ctrl-C to stop the sweep.
    pub interrupted: &'a AtomicBool,
    /// When resuming, the indexes of the runs that have already finished.
    pub known: BTreeSet<u64>,
    /// The results of the finished runs, in order.
    pub results: Box<dyn Iterator<Item = IndexedResult> + 'a>,
    /// The cost of the finished runs. A CPU time of 0 means unknown, and is estimated from the new
    /// runs.
    pub known_cost: ResourceUsage,
}

/// Receives the results and the progress of a running sweep.
pub trait ProgressListener {
    /// Called with each result, in seed order.
    fn line(&mut self, line: &ResultLine);

    /// Called whenever a run finishes, with the numbers of finished and of failed runs.
    fn progress(&mut self, done: u64, failed: u64);

    /// Returns the failure summary of a recorded run, which its folder then keeps.
    fn summary_of(&self, _report: &JobReport) -> String {
        String::new()
    }
}

/// The result of a sweep.
#[derive(Debug)]
pub struct SweepResult {
    /// The aggregated results.
    pub summary: Summary,
    /// A message for each failure of the harness itself.
    pub broken: Vec<String>,
    /// The first error in writing the result folder. If set, the folder is incomplete.
    pub unwritten: Option<String>,
    /// The failures whose run gave a different result when it was re-run to record artifacts.
    pub repeated_otherwise: Vec<Failure>,
    /// A message for each failure whose artifacts could not be recorded.
    pub unrecorded: Vec<String>,
}

/// Runs a sweep. The results go to `folder`, to `audience` and into the returned summary.
pub fn sweep(
    info: &RunInfo,
    conduct: ExecutionOptions<'_>,
    place_of_work: &mut Executor<'_>,
    folder: &mut ResultFolder,
    audience: &mut dyn ProgressListener,
) -> SweepResult {
    let invocation = Invocation::of_catalog();
    let (began, cpu_before) = (Instant::now(), invocation.cpu_time());
    let mut broken = Vec::new();
    let read_error = RefCell::new(None);
    let read = |line: IndexedResult| line.map_err(|error| read_error.replace(Some(error))).ok();
    let mut order = ReorderBuffer::with_known(conduct.results.map_while(read));
    let (known, roster) = (conduct.known, RunIndex::of(info));
    let mut recorder = ResultRecorder {
        tally: info.tally(),
        folder,
        listener: audience,
        error: None,
        info,
    };
    let mut seen = (known.len() as u64, 0);
    let before = conduct.known_cost;
    let mut spent = MeasuredCost {
        runs: if before.cpu_seconds > 0.0 { seen.0 } else { 0 },
        cost: before.clone(),
    };
    spent.cost.peak_rss_bytes = own_peak_rss().max(before.peak_rss_bytes);
    let mut next_save = began;
    let waiting = RerunQueue::default();
    let mut repeats = FailureReruns::new(roster, &waiting);
    let mut has_stopped = recorder.drain(&mut order, &mut repeats).is_break();
    let mut places = (0..roster.size()).filter(|place| !known.contains(place));
    let mut next = || {
        reruns::next(&waiting).or_else(|| {
            places
                .next()
                .map(|place| Job::line(place, roster.target(place)))
        })
    };
    let pool = WorkerPool {
        settings: &info.settings.with_known(&info.known),
        jobs: conduct.jobs,
        hang_after: conduct.hang_after,
        until: conduct.time.and_then(|time| began.checked_add(time)),
        halt: conduct.interrupted,
    };
    if !has_stopped {
        let worked = pool.work(place_of_work, &mut next, &mut |report| {
            let cost = &mut spent.cost;
            let cpu = Duration::from_nanos(report.cpu_ns).as_secs_f64();
            cost.peak_rss_bytes = cost.peak_rss_bytes.max(report.rss);
            cost.cpu_seconds += cpu;
            cost.wall_seconds = before.wall_seconds + began.elapsed().as_secs_f64();
            *cost
                .by_scenario
                .entry(report.line.record.scenario.clone())
                .or_default() += cpu;
            if FailureReruns::is_rerun(&report) {
                recorder.save_rerun(&mut repeats, &report);
                return ControlFlow::Continue(());
            }
            spent.runs += 1;
            if Instant::now() >= next_save {
                recorder.write(|folder| spent.save(folder.output()));
                next_save = Instant::now() + SAVE_INTERVAL;
            }
            seen.0 += 1;
            seen.1 += u64::from(report.line.record.verdict.is_failure());
            recorder.listener.progress(seen.0, seen.1);
            order.push(report.number, report.line);
            let flow = recorder.drain(&mut order, &mut repeats);
            has_stopped = flow.is_break();
            flow
        });
        broken.extend(worked.err().map(|HarnessError(reason)| reason));
    }
    let interrupted = conduct.interrupted.load(Ordering::Relaxed);
    if !has_stopped {
        // If the sweep was cut short, also keep the results behind a gap. Resuming fills the gap.
        for line in order.into_remaining() {
            recorder.add(&line);
        }
    }
    if recorder.error.is_none() {
        let halt = AtomicBool::new(false);
        let again = WorkerPool {
            until: None,
            halt: &halt,
            ..pool
        };
        // Finish the recording re-runs that were still outstanding.
        with_delayed_halt(conduct.interrupted, &halt, || {
            while !halt.load(Ordering::Relaxed) && repeats.request_unfinished(&recorder.tally) {
                let mut next = || reruns::next(&waiting);
                let worked = again.work(place_of_work, &mut next, &mut |report| {
                    spent.cost.cpu_seconds += Duration::from_nanos(report.cpu_ns).as_secs_f64();
                    recorder.save_rerun(&mut repeats, &report);
                    ControlFlow::Continue(())
                });
                if let Err(HarnessError(reason)) = worked {
                    broken.push(reason);
                    break;
                }
            }
        });
        recorder.mark_nondeterministic(&repeats.otherwise);
    }

    // Unlike the sum over runs, this includes the coordinator and the start of each worker. It
    // omits the subprocesses of replicas that a worker has killed, so either may be the larger.
    if let (Some(start), Some(end)) = (cpu_before, invocation.cpu_time()) {
        let by_system = before.cpu_seconds + end.saturating_sub(start).as_secs_f64();
        spent.cost.cpu_seconds = spent.cost.cpu_seconds.max(by_system);
    }
    spent.cost.wall_seconds = before.wall_seconds + began.elapsed().as_secs_f64();
    let cost = spent.extrapolated_to(seen.0);
    let read_error = read_error.take();
    let read_all = read_error.is_none();
    broken.extend(read_error.map(|error| error.to_string()));
    // Mark incomplete results, so that later readers do not treat them as complete.
    let interrupted = interrupted || !broken.is_empty() || recorder.error.is_some();
    let mut summary = info.summary(&recorder.tally, cost, interrupted);
    for failure in &mut summary.failures {
        failure.repro = repeats.repros.get(&failure.fingerprint).cloned();
    }
    // Do not replace earlier results that could not be fully read or copied: some would be lost.
    if read_all {
        recorder.write(|folder| folder.finish(&summary, &info.title()));
    }
    SweepResult {
        summary,
        broken,
        unwritten: recorder.error,
        repeated_otherwise: repeats.otherwise,
        unrecorded: repeats.warnings.into_values().collect(),
    }
}

/// Calls `work`, and meanwhile sets `halt` once `interrupted` has been set for [`RERUN_GRACE`].
fn with_delayed_halt(interrupted: &AtomicBool, halt: &AtomicBool, work: impl FnOnce()) {
    const POLL_INTERVAL: Duration = Duration::from_millis(50);
    std::thread::scope(|scope| {
        let (_working, ended) = mpsc::channel::<()>();
        scope.spawn(move || {
            let outlasts = |time| ended.recv_timeout(time) == Err(RecvTimeoutError::Timeout);
            while !interrupted.load(Ordering::Relaxed) && outlasts(POLL_INTERVAL) {}
            halt.store(outlasts(RERUN_GRACE), Ordering::Relaxed);
        });
        work();
    });
}

/// Passes results, in order, to the tally, the result folder and the progress listener.
struct ResultRecorder<'a> {
    info: &'a RunInfo,
    tally: Tally,
    folder: &'a mut ResultFolder,
    listener: &'a mut dyn ProgressListener,
    /// The first write error. Later ones are not reported.
    error: Option<String>,
}

impl ResultRecorder<'_> {
    /// Records the results that are next in order, and requests re-runs of new failures. Breaks
    /// once `max_fail` runs have failed, or the folder cannot be written; later results are discarded.
    fn drain(
        &mut self,
        order: &mut ReorderBuffer<'_, ResultLine>,
        repeats: &mut FailureReruns<'_>,
    ) -> ControlFlow<()> {
        let mut flow = ControlFlow::Continue(());
        while flow.is_continue()
            && let Some(line) = order.pop()
        {
            self.add(&line);
            if self
                .info
                .max_fail
                .is_some_and(|most| self.tally.failed() >= most)
            {
                flow = ControlFlow::Break(());
            }
        }
        let info = self.info;
        // A result that is on disk has its files in the manifest.
        self.write(|folder| folder.save_host_files(info, false));
        self.write(ResultFolder::flush);
        repeats.request_new(&self.tally);
        match self.error {
            Some(_) => ControlFlow::Break(()),
            None => flow,
        }
    }

    /// Saves the artifacts of a re-run.
    fn save_rerun(&mut self, repeats: &mut FailureReruns<'_>, report: &JobReport) {
        let saved = repeats.save_run(
            &self.tally,
            self.folder,
            report,
            &self.listener.summary_of(report),
        );
        if let Err(error) = saved.and_then(|()| self.folder.save_host_files(self.info, true)) {
            self.error
                .get_or_insert_with(|| format!("{}: {error}", self.folder.path().display()));
        }
    }

    /// Marks the results whose re-run differed, in the tally and in `results.jsonl`.
    fn mark_nondeterministic(&mut self, failures: &[Failure]) {
        let of = |failure: &Failure| self.tally.record_replay_mismatch(&failure.fingerprint);
        let lines: Vec<ResultLine> = failures.iter().filter_map(of).collect();
        if !lines.is_empty() {
            self.write(|folder| folder.mark_nondeterministic(&lines));
        }
    }

    fn add(&mut self, line: &ResultLine) {
        self.tally.add(line);
        self.listener.line(line);
        self.write(|folder| folder.add(line));
    }

    fn write(&mut self, action: impl FnOnce(&mut ResultFolder) -> std::io::Result<()>) {
        if self.error.is_none()
            && let Err(error) = action(self.folder)
        {
            self.error = Some(format!("{}: {error}", self.folder.path().display()));
        }
    }
}

#[cfg(test)]
mod tests {
    use synod_reports::verdict::Status;

    use super::*;
    use crate::lost_run;
    use crate::test_support::{
        Behaviour, NullListener, ScriptedSource, create_folder, execution_options, info, merge,
        read_results, sweep_into,
    };

    fn run(
        info: &RunInfo,
        behaviour: Behaviour,
        known: Vec<ResultLine>,
    ) -> (SweepResult, tempfile::TempDir) {
        let path = tempfile::tempdir().expect("a temporary folder is available");
        (sweep_into(path.path(), info, behaviour, known), path)
    }

    fn results(folder: &tempfile::TempDir) -> String {
        std::fs::read_to_string(folder.path().join("results.jsonl")).expect("the read succeeds")
    }

    #[test]
    fn resumed_sweep_writes_the_same_bytes() {
        let info = info(&["a", "b"], 0..20);
        let (whole, whole_folder) = run(&info, Behaviour::FailEvery(7), Vec::new());
        let known: Vec<ResultLine> = results(&whole_folder)
            .lines()
            .enumerate()
            .filter(|(number, _)| number % 3 != 1)
            .map(|(_, line)| ResultLine::from_json(line).expect("the read succeeds"))
            .collect();
        let (resumed, resumed_folder) = run(&info, Behaviour::FailEvery(7), known);
        assert_eq!(results(&whole_folder), results(&resumed_folder));
        assert_eq!(
            (whole.summary.runs, &whole.summary.digest),
            (40, &resumed.summary.digest)
        );
    }

    #[test]
    fn sweep_stops_at_max_fail() {
        let mut info = info(&[], 1..1000);
        info.max_fail = Some(2);
        let (outcome, folder) = run(&info, Behaviour::FailEvery(10), Vec::new());
        assert_eq!(
            (outcome.summary.runs, outcome.summary.verdicts.safety),
            (20, 2)
        );
        assert_eq!(results(&folder).lines().count(), 20);
    }

    #[test]
    fn artifacts_are_saved_once_per_distinct_failure() {
        let (outcome, folder) = run(&info(&[], 0..30), Behaviour::FailEvery(10), Vec::new());
        let [failure] = outcome.summary.failures.as_slice() else {
            panic!("{:?}", outcome.summary.failures)
        };
        assert_eq!((failure.count, failure.seed), (3, 0));
        let repro = folder
            .path()
            .join(failure.repro.as_deref().expect("the reproducer was saved"));
        assert!(
            std::fs::read_to_string(&repro)
                .expect("the read succeeds")
                .starts_with("# smoke/mix-0 0 ")
        );
        assert_eq!(
            std::fs::read_to_string(repro.with_file_name("tale.txt")).expect("the read succeeds"),
            "0.000000 #0 start\n"
        );
        assert!(repro.with_file_name("history.jsonl").exists());
        assert!(outcome.repeated_otherwise.is_empty() && outcome.broken.is_empty());
    }

    #[test]
    fn rerun_with_equal_digest_but_different_record_is_reported() {
        let info = info(&[], 0..5);
        let (original, folder) = run(&info, Behaviour::FailEvery(10), Vec::new());
        assert!(original.repeated_otherwise.is_empty());
        let text = results(&folder);
        let mut first = ResultLine::from_json(text.lines().next().expect("the file has a line"))
            .expect("the read succeeds");
        first.record.audits += 1;
        let (outcome, folder) = run(&info, Behaviour::FailEvery(10), vec![first]);
        assert_eq!(outcome.repeated_otherwise.len(), 1);
        assert_eq!(outcome.summary.digest, original.summary.digest);
        // The mismatch is stored in the folder, so a merge reports it too.
        assert_eq!(outcome.summary.determinism.mismatched, 1);
        let (_, merged) = merge(&[folder.path().to_owned()], &folder.path().join("merged"))
            .expect("the folder merges");
        assert_eq!(merged.determinism, outcome.summary.determinism);
        assert_eq!(merged.ending(), Status::Nondeterministic);
    }

    /// Resumes a sweep with three finished runs, using a worker program that does not exist.
    fn broken(path: &std::path::Path) -> SweepResult {
        let info = info(&[], 0..9);
        let (_, before) = run(&info, Behaviour::Pass, Vec::new());
        let mut known = read_results(before.path()).expect("the read succeeds");
        known.truncate(3);
        sweep(
            &info,
            execution_options(&info, &AtomicBool::new(false), known),
            &mut Executor::Children("/nowhere/synod".into(), Vec::new()),
            &mut create_folder(path, &info),
            &mut NullListener,
        )
    }

    #[test]
    fn sweep_without_workers_is_marked_interrupted() {
        let place = tempfile::tempdir().expect("a temporary folder is available");
        let shard = place.path().join("shard");
        let outcome = broken(&shard);
        assert_eq!((outcome.broken.len(), outcome.summary.runs), (1, 3));
        let (_, merged) = merge(&[shard], &place.path().join("merged")).expect("the folder merges");
        assert_eq!((merged.runs, merged.ending()), (3, Status::Interrupted));
    }

    #[cfg(target_os = "linux")]
    #[test]
    fn sweep_on_a_full_disk_is_marked_interrupted() {
        let place = tempfile::tempdir().expect("a temporary folder is available");
        let results = place.path().join("results.jsonl");
        std::os::unix::fs::symlink("/dev/full", results).expect("the link is created");
        let info = info(&[], 0..9);
        let outcome = sweep_into(place.path(), &info, Behaviour::Pass, Vec::new());
        assert!(outcome.unwritten.is_some() && outcome.summary.interrupted);
        assert_eq!(outcome.summary.runs, 1, "no later run could be saved");
    }

    #[test]
    fn reproducer_is_written_while_the_sweep_is_running() {
        /// Counts the reproducers in the folder at each result.
        struct ReproducerCounter<'a>(&'a std::path::Path, Vec<(u64, usize)>);
        impl ProgressListener for ReproducerCounter<'_> {
            fn line(&mut self, line: &ResultLine) {
                let kept = std::fs::read_dir(self.0.join("failures")).map_or(0, |folders| {
                    let repro = |folder: std::io::Result<std::fs::DirEntry>| {
                        folder
                            .expect("the read succeeds")
                            .path()
                            .join("repro.toml")
                            .exists()
                    };
                    folders.map(repro).filter(|there| *there).count()
                });
                self.1.push((line.record.seed, kept));
            }
            fn progress(&mut self, _: u64, _: u64) {}
        }
        let path = tempfile::tempdir().expect("a temporary folder is available");
        let info = info(&[], 1..6);
        let mut counter = ReproducerCounter(path.path(), Vec::new());
        sweep(
            &info,
            execution_options(&info, &AtomicBool::new(false), Vec::new()),
            &mut Executor::Here(&mut ScriptedSource::new(Behaviour::FailEvery(3))),
            &mut create_folder(path.path(), &info),
            &mut counter,
        );
        assert_eq!(counter.1, [(1, 0), (2, 0), (3, 0), (4, 1), (5, 1)]);
    }

    #[test]
    fn recording_is_halted_only_after_an_interruption_and_its_grace() {
        let (interrupted, halt) = (AtomicBool::new(false), AtomicBool::new(false));
        with_delayed_halt(&interrupted, &halt, || ());
        assert!(!halt.load(Ordering::Relaxed));
        let began = Instant::now();
        with_delayed_halt(&interrupted, &halt, || {
            interrupted.store(true, Ordering::Relaxed);
            while !halt.load(Ordering::Relaxed) {
                assert!(began.elapsed() < 30 * RERUN_GRACE, "never halted");
                std::thread::sleep(Duration::from_millis(20));
            }
        });
        assert!(began.elapsed() >= RERUN_GRACE);
    }

    #[test]
    fn interrupted_sweep_keeps_finished_results() {
        let info = info(&[], 0..30);
        let place = tempfile::tempdir().expect("a temporary folder is available");
        let interrupted = AtomicBool::new(true);
        let known = vec![lost_run::line(
            "x",
            7,
            synod_check::verdict::CRASH,
            String::new(),
        )];
        let outcome = sweep(
            &info,
            execution_options(&info, &interrupted, known),
            &mut Executor::Here(&mut ScriptedSource::new(Behaviour::Pass)),
            &mut create_folder(place.path(), &info),
            &mut NullListener,
        );
        assert!(outcome.summary.interrupted);
        assert_eq!(outcome.summary.runs, 1);
    }
}
