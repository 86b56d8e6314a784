//! Runs batches of seeds for statistics, without artifacts or a result folder.

use std::ops::ControlFlow;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use synod_reports::known::KnownFailure;
use synod_reports::line::ResultLine;
use synod_reports::record::Verdict;
use synod_reports::tally::failure_of;

use crate::pool::{Executor, HarnessError, WorkerPool};
use crate::reorder::ReorderBuffer;
use crate::settings::{Job, Settings, Target};

type OpenExecutor<'a> = dyn Fn(&Settings) -> Result<Executor<'static>, HarnessError> + 'a;

/// Executes batches of runs on a worker pool, and returns their results in order.
pub struct BatchRunner<'a> {
    /// The number of workers.
    pub jobs: usize,
    /// The CPU time after which a run counts as hung.
    pub hang_after: Duration,
    /// Set to stop all work immediately.
    pub halt: &'a AtomicBool,
    /// The known failures. A run that matches one gets the verdict `excused`.
    pub known: &'a [KnownFailure],
    /// Provides the workers for given settings.
    pub place: Box<OpenExecutor<'a>>,
}

impl BatchRunner<'_> {
    /// Runs `targets`. `sink` receives each result in order, with its CPU time in nanoseconds, and
    /// can stop the batch by returning `Break`.
    ///
    /// # Errors
    /// Fails if the harness itself fails.
    pub fn for_each_result(
        &self,
        settings: &Settings,
        targets: impl Iterator<Item = Target> + Clone + Send,
        sink: &mut dyn FnMut(Target, ResultLine, u64) -> ControlFlow<()>,
    ) -> Result<(), HarnessError> {
        let mut done = targets.clone();
        let mut items = (0..)
            .zip(targets)
            .map(|(number, target)| Job::line(number, target));
        let mut order: ReorderBuffer<(ResultLine, u64)> = ReorderBuffer::default();
        let mut place = (self.place)(settings)?;
        let pool = WorkerPool {
            settings: &settings.with_known(self.known),
            jobs: self.jobs,
            hang_after: self.hang_after,
            until: None,
            halt: self.halt,
        };
        pool.work(&mut place, &mut || items.next(), &mut |report| {
            order.push(report.number, (report.line, report.cpu_ns));
            while let Some((mut line, cpu_ns)) = order.pop() {
                let record = &mut line.record;
                if record.verdict.is_failure() && failure_of(record).is_known(self.known) {
                    record.verdict = Verdict::Excused;
                }
                let target = done.next().expect("every result has a target");
                if sink(target, line, cpu_ns).is_break() {
                    return ControlFlow::Break(());
                }
            }
            ControlFlow::Continue(())
        })
    }

    /// Runs `targets` and returns their results in order. The list is shorter after a halt.
    ///
    /// # Errors
    /// Fails if the harness itself fails.
    pub(crate) fn collect_results(
        &self,
        settings: &Settings,
        targets: &[Target],
    ) -> Result<Vec<ResultLine>, HarnessError> {
        let mut lines = Vec::with_capacity(targets.len());
        if targets.is_empty() {
            return Ok(lines);
        }
        self.for_each_result(settings, targets.iter().cloned(), &mut |_, line, _| {
            lines.push(line);
            ControlFlow::Continue(())
        })?;
        Ok(lines)
    }
}

/// A run that detected an injected bug.
pub struct Detection {
    /// The scenario and seed.
    pub target: Target,
    /// The run's result.
    pub line: ResultLine,
}

/// Whether a run had no fault of `kind` planned. A kind that could not be removed is still planned,
/// and the run then says nothing about that kind.
pub(crate) fn lacks_fault_kind(line: &ResultLine, kind: &str) -> bool {
    !line.planned.iter().any(|planned| planned == kind)
}

/// Whether a check failed in this run. A lost run does not count, because no check detected it.
pub(crate) fn failed_a_check(line: &ResultLine) -> bool {
    let verdict = line.record.verdict;
    verdict.is_failure() && verdict != Verdict::Lost
}
