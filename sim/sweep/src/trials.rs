//! Runs batches of seeds for statistics, without artifacts or a result folder.

use std::ops::ControlFlow;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use synod_reports::known::Known;
use synod_reports::line::ResultLine;
use synod_reports::record::Verdict;
use synod_reports::tally::failure_of;

use crate::order::Reorder;
use crate::pool::{Broken, Place, Pool};
use crate::settings::{Item, Keep, Settings, Target};

/// Executes batches of runs on a worker pool, and returns their results in order.
pub struct Trials<'t, 'a> {
    /// The number of workers.
    pub jobs: usize,
    /// The CPU time after which a run counts as hung.
    pub hang_after: Duration,
    /// Set to stop all work immediately.
    pub halt: &'t AtomicBool,
    /// The known failures. A run that matches one gets the verdict `excused`.
    pub known: &'t [Known],
    /// Provides the workers for given settings.
    pub place: &'t mut dyn FnMut(&Settings) -> Result<Place<'a>, String>,
}

impl Trials<'_, '_> {
    /// Runs `targets`. `sink` receives each result in order, with its CPU time in nanoseconds, and
    /// can stop the batch by returning `Break`.
    ///
    /// # Errors
    /// Fails if the harness itself fails.
    pub fn make(
        &mut self,
        settings: &Settings,
        targets: impl Iterator<Item = Target> + Clone + Send,
        sink: &mut dyn FnMut(Target, ResultLine, u64) -> ControlFlow<()>,
    ) -> Result<(), Broken> {
        let mut done = targets.clone();
        let mut items = (0..).zip(targets).map(|(number, target)| Item {
            number,
            target,
            keep: Keep::Line,
        });
        let mut order: Reorder<(ResultLine, u64)> = Reorder::default();
        let mut place = (self.place)(settings).map_err(Broken)?;
        let pool = Pool {
            settings,
            jobs: self.jobs,
            hang_after: self.hang_after,
            until: None,
            halt: self.halt,
        };
        pool.work(&mut place, &mut || items.next(), &mut |report| {
            order.push(report.number, (report.line, report.cpu_ns));
            while let Some((mut line, cpu_ns)) = order.pop() {
                let record = &mut line.record;
                if record.verdict.is_failure()
                    && failure_of(record).is_among(self.known, &record.scenario)
                {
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
    pub fn lines(
        &mut self,
        settings: &Settings,
        targets: &[Target],
    ) -> Result<Vec<ResultLine>, Broken> {
        let mut lines = Vec::with_capacity(targets.len());
        if targets.is_empty() {
            return Ok(lines);
        }
        self.make(settings, targets.iter().cloned(), &mut |_, line, _| {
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
pub fn is_without(line: &ResultLine, kind: &str) -> bool {
    !line.planned.iter().any(|planned| planned == kind)
}

/// Whether a check failed in this run. A lost run does not count, because no check detected it.
pub fn fails(line: &ResultLine) -> bool {
    let verdict = line.record.verdict;
    verdict.is_failure() && verdict != Verdict::Lost
}
