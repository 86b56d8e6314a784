//! Distributes jobs to worker processes, and replaces workers that die.
//!
//! Each worker has a supervisor thread that sends it a few jobs at a time, reads its reports and
//! enforces the time limit. If a worker dies, its replacement retries the current job, so killing a
//! worker from outside does not change the results. A run that hangs, or kills two workers in a
//! row, is reported as lost (`hang`, `crash` or `out-of-memory`). Reports arrive in any order, and
//! do not depend on which worker produced them.

use crate::folder_error::FolderError;
use crate::scenario_source::SourceError;
use std::collections::VecDeque;
use std::ops::ControlFlow;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use synod_core::run::final_verdict::Cause;
use synod_scenario::plan::run_length;

use crate::job::{JobReport, execute};
use crate::lost_run;
use crate::settings::{Artifacts, Job, Settings, Target};
use crate::source::PlanSource;
use crate::worker::WorkerMessage;
use crate::worker_process::{LossReason, WorkerProcess};

/// The number of jobs that are sent to a worker at once.
const BATCH_SIZE: usize = 8;

/// A worker gets another batch when it has fewer jobs left than this.
const REFILL_BELOW: usize = 4;

/// The pool gives up after this many consecutive workers die without starting a run.
const MAX_FAILED_STARTS: u32 = 3;

/// The time limit of a recorded run, as a multiple of that of any other.
const RECORDING_TIME_FACTOR: u32 = 5;

/// The place where jobs are executed.
pub enum Executor<'a> {
    /// In child processes, started with this program and these arguments.
    Children(PathBuf, Vec<String>),
    /// In the calling thread, for debuggers and tests. Crashes and hangs are not handled.
    Here(&'a mut dyn PlanSource),
}

/// The configuration of a worker pool.
pub struct WorkerPool<'a> {
    /// The settings that all runs share.
    pub settings: &'a Settings,
    /// The number of workers.
    pub jobs: usize,
    /// The CPU time after which a run of standard length counts as hung.
    pub hang_after: Duration,
    /// The time after which no new jobs are sent out.
    pub until: Option<Instant>,
    /// Set to stop all work immediately.
    pub halt: &'a AtomicBool,
}

/// A failure of the harness itself, with a message for the user.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("{0}")]
pub struct HarnessError(pub String);

/// The scenarios were validated before any job began, so a job that cannot load one is not the user's mistake.
impl From<SourceError> for HarnessError {
    fn from(error: SourceError) -> Self {
        Self(error.to_string())
    }
}

impl From<FolderError> for HarnessError {
    fn from(error: FolderError) -> Self {
        Self(error.to_string())
    }
}

impl WorkerPool<'_> {
    /// Executes the jobs that `next` yields. `sink` receives their reports in any order, and can
    /// stop the pool by returning `Break`.
    ///
    /// # Errors
    /// Fails if workers cannot be started, or if a job names an unknown or invalid scenario.
    pub fn work(
        &self,
        place: &mut Executor<'_>,
        next: &mut (dyn FnMut() -> Option<Job> + Send),
        sink: &mut dyn FnMut(JobReport) -> ControlFlow<()>,
    ) -> Result<(), HarnessError> {
        match place {
            Executor::Here(source) => self.work_in_process(*source, next, sink),
            Executor::Children(program, arguments) => {
                self.work_in_children(program, arguments, next, sink)
            }
        }
    }

    fn hang_after(&self, keep: &Artifacts) -> Duration {
        let factor = match keep {
            Artifacts::EventLog | Artifacts::Page(_) | Artifacts::Everything => {
                RECORDING_TIME_FACTOR
            }
            _ => 1,
        };
        run_length::time_limit(self.hang_after, self.settings.length).saturating_mul(factor)
    }

    fn is_draining(&self) -> bool {
        self.halt.load(Ordering::Relaxed) || self.until.is_some_and(|until| Instant::now() >= until)
    }

    fn work_in_process(
        &self,
        source: &mut dyn PlanSource,
        next: &mut dyn FnMut() -> Option<Job>,
        sink: &mut dyn FnMut(JobReport) -> ControlFlow<()>,
    ) -> Result<(), HarnessError> {
        while !self.is_draining() {
            let Some(item) = next() else { break };
            let report = execute(source, self.settings, &item, &|_| ())?;
            if sink(report).is_break() {
                break;
            }
        }
        Ok(())
    }

    fn work_in_children(
        &self,
        program: &PathBuf,
        arguments: &[String],
        next: &mut (dyn FnMut() -> Option<Job> + Send),
        sink: &mut dyn FnMut(JobReport) -> ControlFlow<()>,
    ) -> Result<(), HarnessError> {
        let next = Mutex::new(next);
        let next = || (next.lock().unwrap_or_else(PoisonError::into_inner))();
        let stopping = AtomicBool::new(false);
        let (sender, reports) = mpsc::channel();
        let mut result = Ok(());
        std::thread::scope(|scope| {
            for _ in 0..self.jobs.max(1) {
                let supervisor = Supervisor {
                    pool: self,
                    program,
                    arguments,
                    next: &next,
                    stopping: &stopping,
                    sender: sender.clone(),
                };
                scope.spawn(move || supervisor.run());
            }
            drop(sender);
            for report in reports {
                let proceed = match report {
                    Ok(report) if result.is_ok() && !stopping.load(Ordering::Relaxed) => {
                        sink(report).is_continue()
                    }
                    Ok(_) => false,
                    Err(broken) => {
                        result = Err(broken);
                        false
                    }
                };
                if !proceed {
                    stopping.store(true, Ordering::Relaxed);
                }
            }
        });
        result
    }
}

/// Runs one worker process at a time, and restarts it when it dies.
struct Supervisor<'a> {
    pool: &'a WorkerPool<'a>,
    program: &'a PathBuf,
    arguments: &'a [String],
    next: &'a (dyn Fn() -> Option<Job> + Sync),
    stopping: &'a AtomicBool,
    sender: Sender<Result<JobReport, HarnessError>>,
}

/// The reason why a supervisor stopped serving a worker.
enum WorkerExit {
    /// No jobs are left, or the pool is stopping.
    Finished,
    /// The worker died. `began` is whether it had started any run.
    Died { began: bool },
}

impl Supervisor<'_> {
    fn run(&self) {
        let mut pending = VecDeque::new();
        let mut suspect = None;
        let mut failed_starts = 0;
        while !self.should_stop() {
            self.refill(&mut pending);
            if pending.is_empty() {
                return;
            }
            let next = pending.front().map(|item| item.number);
            let settings = self.pool.settings;
            let after_death = suspect.is_some() && suspect == next;
            let child =
                match WorkerProcess::start(self.program, self.arguments, settings, after_death) {
                    Ok(child) => child,
                    Err(error) => {
                        return self.send(Err(HarnessError(format!(
                            "cannot start a worker ({}): {error}",
                            self.program.display()
                        ))));
                    }
                };
            match self.serve(child, &mut pending, &mut suspect) {
                Ok(WorkerExit::Finished) => return,
                Ok(WorkerExit::Died { began: true }) => failed_starts = 0,
                Ok(WorkerExit::Died { began: false }) => failed_starts += 1,
                Err(broken) => return self.send(Err(broken)),
            }
            if failed_starts == MAX_FAILED_STARTS {
                return self.send(Err(HarnessError(format!(
                    "workers exit before they start a run ({MAX_FAILED_STARTS} in a row); try \
                     --in-process to see why"
                ))));
            }
        }
    }

    fn should_stop(&self) -> bool {
        self.pool.halt.load(Ordering::Relaxed) && !self.pool.settings.local.keeps_interrupted_run
            || self.stopping.load(Ordering::Relaxed)
    }

    fn send(&self, report: Result<JobReport, HarnessError>) {
        // The receiver is gone only if the pool is already shutting down.
        let _ = self.sender.send(report);
    }

    /// Adds a batch to `pending` if it is nearly empty.
    fn refill(&self, pending: &mut VecDeque<Job>) {
        let before = pending.len();
        if before < REFILL_BELOW && !self.pool.is_draining() {
            while pending.len() < before + BATCH_SIZE {
                let Some(item) = (self.next)() else { break };
                pending.push_back(item);
            }
        }
    }

    /// Feeds one worker until no jobs are left or it dies. `suspect` is the number of the job
    /// during which the previous worker died.
    fn serve(
        &self,
        mut child: WorkerProcess,
        pending: &mut VecDeque<Job>,
        suspect: &mut Option<u64>,
    ) -> Result<WorkerExit, HarnessError> {
        let mut sent = 0;
        let (mut began, mut is_cut_short) = (false, false);
        let mut started: Option<(u64, String)> = None;
        loop {
            if self.should_stop() {
                child.kill();
                return Ok(WorkerExit::Finished);
            }
            self.refill(pending);
            let Some(next) = pending.front().map(|item| item.number) else {
                child.shut_down();
                return Ok(WorkerExit::Finished);
            };
            child.send_jobs(pending.iter().skip(sent));
            sent = pending.len();
            if self.pool.halt.load(Ordering::Relaxed) && !std::mem::replace(&mut is_cut_short, true)
            {
                child.cut_short();
            }
            match child.receive() {
                Ok(WorkerMessage::Start { seed, scenario, .. }) => {
                    (began, started) = (true, Some((seed, scenario)));
                    child.restart_timers();
                }
                Ok(WorkerMessage::Done(report)) => {
                    if next == report.number {
                        pending.pop_front();
                        sent -= 1;
                        started = None;
                        child.restart_timers();
                        self.send(Ok(*report));
                    }
                }
                Ok(WorkerMessage::Fail(reason)) => {
                    child.kill();
                    return Err(HarnessError(reason));
                }
                Err(RecvTimeoutError::Disconnected) => {
                    let death = child.reap();
                    let is_certain = death.cause == Cause::Hang;
                    if started.is_some() && *suspect != Some(next) && !is_certain {
                        *suspect = Some(next);
                    } else {
                        self.report_lost(started, pending, death);
                    }
                    return Ok(WorkerExit::Died { began });
                }
                Err(RecvTimeoutError::Timeout) => {
                    if let Some(death) =
                        child.check_time_limit(self.pool.hang_after(&pending[0].keep))
                    {
                        child.kill();
                        self.report_lost(started, pending, death);
                        return Ok(WorkerExit::Died { began });
                    }
                }
            }
        }
    }

    /// Reports the run that the worker had started as lost, and removes its job from `pending`.
    fn report_lost(
        &self,
        started: Option<(u64, String)>,
        pending: &mut VecDeque<Job>,
        death: LossReason,
    ) {
        let Some((announced, scenario)) = started else {
            return;
        };
        let Some(item) = pending.pop_front() else {
            return;
        };
        let seed = match item.target {
            Target::Mix(seed) | Target::Scenario(_, seed) => seed,
            Target::Repro(_) => announced,
        };
        let line = lost_run::line(&scenario, seed, death.cause.check_name(), death.words);
        self.send(Ok(JobReport::new(item.number, line)));
    }
}

#[cfg(all(test, unix))]
mod tests {
    use super::*;
    use crate::worker::PROTOCOL_PREFIX;

    /// Returns a shell script that speaks the worker protocol. `case` holds extra `case` arms on
    /// the job number.
    fn shell(case: &str) -> Executor<'static> {
        let record = concat!(
            r#"{"scenario":"s","seed":'$n',"verdict":"pass","digest":"d","events":1,"#,
            r#""messages_delivered":1,"virtual_seconds":1.0,"client_operations":1,"#,
            r#""faults":{},"milestones":{}}"#,
        );
        let done = format!(r#"{{"number":'$n',"cpu_ns":0,"line":{record}}}"#);
        let script = format!(
            "read settings; while read item; do n=${{item#*:}}; n=${{n%%,*}}; \
             echo \"{PROTOCOL_PREFIX}start $n $n s\"; case $n in {case} esac; echo '{PROTOCOL_PREFIX}done {done}'; done"
        );
        Executor::Children("/bin/sh".into(), vec!["-c".to_owned(), script])
    }

    /// A job's number, and the check and message if its run was lost.
    type Ended = (u64, Option<String>, Option<String>);

    fn work(
        mut place: Executor<'_>,
        jobs: usize,
        count: u64,
        hang_after: Duration,
    ) -> Result<Vec<Ended>, HarnessError> {
        let settings = Settings::default();
        let halt = AtomicBool::new(false);
        let pool = WorkerPool {
            settings: &settings,
            jobs,
            hang_after,
            until: None,
            halt: &halt,
        };
        let mut items =
            (0..count).map(|number| Job::line(number, Target::Scenario("s".to_owned(), number)));
        let mut reports = Vec::new();
        pool.work(&mut place, &mut || items.next(), &mut |report| {
            reports.push((
                report.number,
                report.line.record.check,
                report.line.record.message,
            ));
            ControlFlow::Continue(())
        })?;
        reports.sort();
        Ok(reports)
    }

    #[test]
    fn every_job_runs_once_with_any_number_of_workers() {
        for jobs in [1, 3] {
            let reports = work(shell(""), jobs, 50, Duration::from_secs(10))
                .expect("the harness does not fail");
            assert_eq!(
                reports,
                (0..50)
                    .map(|number| (number, None, None))
                    .collect::<Vec<_>>()
            );
        }
    }

    #[test]
    fn killing_a_worker_from_outside_loses_no_run() {
        for jobs in [1, 2] {
            let folder = tempfile::tempdir().expect("a temporary folder is available");
            let dies_once = format!(
                "7|12) if mkdir {}/$n 2>/dev/null; then kill -9 $$; fi;;",
                folder.path().display()
            );
            let reports = work(shell(&dies_once), jobs, 20, Duration::from_secs(10))
                .expect("the harness does not fail");
            assert_eq!(
                reports,
                (0..20)
                    .map(|number| (number, None, None))
                    .collect::<Vec<_>>()
            );
            assert!(folder.path().join("7").exists() && folder.path().join("12").exists());
        }
    }

    #[test]
    fn repeated_crash_loses_only_its_own_run() {
        let reports = work(
            shell(
                "5) test -z $SYNOD_WORKER_AFTER_A_DEATH || echo 'synod-worker step of r2, at #7' >&2; \
                 echo 'boom (17) here' >&2; kill -9 $$;; 11) exit 3;;",
            ),
            2,
            20,
            Duration::from_secs(10),
        )
        .expect("the harness does not fail");
        assert_eq!(reports.len(), 20);
        let broken: Vec<_> = reports
            .into_iter()
            .filter(|report| report.1.is_some())
            .collect();
        let check = |number: usize| {
            (
                broken[number].0,
                broken[number].1.as_deref(),
                broken[number].2.clone().unwrap_or_default(),
            )
        };
        let (number, name, message) = check(0);
        assert!(
            (number, name) == (5, Some("crash"))
                && message.starts_with("the worker died in a step of r2, at #7: signal: 9")
                && message.ends_with(": boom here"),
            "{message}"
        );
        let (number, name, message) = check(1);
        assert!(
            (number, name) == (11, Some("crash")) && message.contains("exit status: 3"),
            "{message}"
        );
        assert_eq!(broken.len(), 2);
    }

    #[test]
    fn hung_run_is_killed_and_reported() {
        for endless in ["while :; do :; done", "exec sleep 60"] {
            let reports = work(
                shell(&format!("3) {endless};;")),
                1,
                6,
                Duration::from_millis(200),
            )
            .expect("the harness does not fail");
            let broken: Vec<_> = reports.iter().filter(|report| report.1.is_some()).collect();
            assert_eq!((reports.len(), broken.len()), (6, 1));
            assert_eq!((broken[0].0, broken[0].1.as_deref()), (3, Some("hang")));
        }
    }

    #[cfg(target_os = "linux")]
    #[test]
    fn waiting_without_using_cpu_is_not_a_hang() {
        let slow = shell("3) sleep 0.6;;");
        let reports =
            work(slow, 1, 6, Duration::from_millis(200)).expect("the harness does not fail");
        assert!(
            reports.iter().all(|report| report.1.is_none()),
            "{reports:?}"
        );
    }

    #[test]
    fn pool_fails_if_workers_cannot_start() {
        let exits_at_once = work(
            Executor::Children("/bin/sh".into(), vec!["-c".to_owned(), "exit 1".to_owned()]),
            2,
            6,
            Duration::from_secs(10),
        );
        assert!(
            exits_at_once
                .expect_err("no worker starts")
                .0
                .contains("3 in a row")
        );
        let absent = work(
            Executor::Children("/nowhere/synod".into(), Vec::new()),
            1,
            6,
            Duration::from_secs(10),
        );
        assert!(
            absent
                .expect_err("no worker starts")
                .0
                .contains("/nowhere/synod")
        );
    }

    #[test]
    fn time_limit_scales_with_run_length_and_recording() {
        let halt = AtomicBool::new(false);
        let hang_after = |length, keep| {
            let pool = WorkerPool {
                settings: &Settings {
                    length,
                    ..Settings::default()
                },
                jobs: 1,
                hang_after: Duration::from_secs(120),
                until: None,
                halt: &halt,
            };
            pool.hang_after(&keep).as_secs()
        };
        let unrecorded = [0, 1, 100].map(|length| hang_after(length, Artifacts::Line));
        assert_eq!(unrecorded, [120, 120, 12_000]);
        assert_eq!(hang_after(1, Artifacts::Everything), 600);
    }

    #[test]
    fn sink_can_stop_the_pool() {
        let settings = Settings::default();
        let halt = AtomicBool::new(false);
        let pool = WorkerPool {
            settings: &settings,
            jobs: 2,
            hang_after: Duration::from_secs(10),
            until: None,
            halt: &halt,
        };
        let mut numbers = 0..;
        let mut seen = 0;
        let mut next = || {
            numbers
                .next()
                .map(|number| Job::line(number, Target::Mix(number)))
        };
        let ended = pool.work(&mut shell(""), &mut next, &mut |_| {
            seen += 1;
            if seen < 30 {
                ControlFlow::Continue(())
            } else {
                ControlFlow::Break(())
            }
        });
        assert_eq!((ended, seen), (Ok(()), 30));
    }
}
