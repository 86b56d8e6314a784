//! Threads that outlive the runs of a search, so that later runs can [reuse](allow_step_reuse) their steps.

use std::sync::mpsc::{self, Receiver, Sender};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::thread::{self, JoinHandle};

use synod_adapter::internal::allow_step_reuse;
use synod_check::panics::catch_panic;
use synod_core::SteppedRun;
use synod_core::run::RunSpec;

use super::trial::{Trial, target_failure};

/// The stack size of a thread in bytes, which equals that of a main thread.
pub(super) const STACK: usize = 8 << 20;

/// The idle threads, while a [`SearchThreads`] exists.
static IDLE: Mutex<Option<Vec<Worker>>> = Mutex::new(None);

fn idle() -> MutexGuard<'static, Option<Vec<Worker>>> {
    IDLE.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The part of a run in which the caller expects its failure.
#[derive(Clone, Copy)]
pub(super) enum Extent {
    Whole,
    FaultPhase,
}

struct Worker {
    specs: Sender<(RunSpec, Extent)>,
    trials: Receiver<Option<Trial>>,
    thread: JoinHandle<()>,
}

impl Worker {
    fn start() -> Self {
        let ((specs, inbox), (outbox, trials)) = (mpsc::channel(), mpsc::channel());
        let thread = thread::Builder::new().stack_size(STACK).spawn(move || {
            allow_step_reuse();
            let _ = inbox
                .iter()
                .all(|(spec, extent)| outbox.send(run_here(&spec, extent)).is_ok());
        });
        Self {
            specs,
            trials,
            thread: thread.expect("a thread can be started"),
        }
    }
}

/// Keeps the threads of a search, and the processes that they hold, until it is dropped.
pub struct SearchThreads(());

impl SearchThreads {
    /// Returns `None` if the engine of `spec` is so fast that reuse gains nothing.
    pub fn keep_for(spec: &RunSpec) -> Option<Self> {
        spec.subject.declared_platform().is_boot_costly.then(|| {
            idle().get_or_insert_default();
            Self(())
        })
    }
}

impl Drop for SearchThreads {
    fn drop(&mut self) {
        for Worker { specs, thread, .. } in idle().take().unwrap_or_default() {
            drop(specs);
            let _ = thread.join();
        }
    }
}

fn run_here(spec: &RunSpec, extent: Extent) -> Option<Trial> {
    let outcome = catch_panic(|| match extent {
        Extent::Whole => Some(synod_core::run::run(spec)),
        Extent::FaultPhase => Some(SteppedRun::start(spec).finish_fault_phase()),
    });
    let outcome = outcome.ok()??;
    let involved = outcome.trace.involved(&outcome.record);
    Some(Trial {
        failure: target_failure(&outcome.record, &outcome.trace),
        replicas: involved.replicas().collect(),
        cited_events: involved.details.cited_events,
        transactions: outcome.transactions,
        schedule: outcome.trace.schedule,
        effects: outcome.effects,
        record: outcome.record,
        exposure: outcome.exposure,
    })
}

/// Runs `extent` of `spec` on a kept thread, or else all of it here. Returns `None` if a panic escapes the run.
pub(super) fn run(spec: RunSpec, extent: Extent) -> Option<Trial> {
    let Some(worker) = idle().as_mut().map(Vec::pop) else {
        return run_here(&spec, Extent::Whole);
    };
    let worker = worker.unwrap_or_else(Worker::start);
    worker.specs.send((spec, extent)).ok()?;
    let trial = worker.trials.recv().ok()?;
    if let Some(idle) = &mut *idle() {
        idle.push(worker);
    }
    trial
}
