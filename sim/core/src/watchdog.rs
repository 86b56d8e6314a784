//! Publishes the engine step that is running, so that a watchdog thread can name a step that hangs.
//!
//! Steps can also be logged to standard error before they start, so that a parent process can name
//! the step in which a worker died. Creating a replica's process and asking for its deadline count
//! as steps.
//!
//! The state is global because a worker executes one run at a time. Tests execute runs
//! concurrently, but do not read the state.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use synod_adapter::ids::Node;

/// The running step's number, shifted left by 8 bits, plus its replica. Zero between steps.
static CURRENT_STEP: AtomicU64 = AtomicU64::new(0);
/// The number of steps that this OS process has started.
static STEPS_STARTED: AtomicU64 = AtomicU64::new(0);
/// The number that the next trace event had when the running step started.
static EVENT: AtomicU64 = AtomicU64::new(0);

/// Whether each step is logged to standard error.
static LOGS_STEPS: AtomicBool = AtomicBool::new(false);

/// Whether every run of this OS process ends at its next event.
static IS_INTERRUPTED: AtomicBool = AtomicBool::new(false);

/// Ends every run of this OS process at its next event, as inconclusive.
pub fn interrupt_runs() {
    IS_INTERRUPTED.store(true, Ordering::Relaxed);
}

#[inline]
pub(crate) fn is_interrupted() -> bool {
    IS_INTERRUPTED.load(Ordering::Relaxed)
}

/// The prefix of a line that logs a step.
pub const STEP_LOG_PREFIX: &str = "synod-worker step of ";

/// Sets whether each step is logged to standard error before it starts.
pub fn set_step_logging(enabled: bool) {
    LOGS_STEPS.store(enabled, Ordering::Relaxed);
}

/// One call into the system under test.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Step {
    /// The step's sequence number within this OS process, starting at 1.
    pub number: u64,
    /// The replica that takes the step.
    pub node: Node,
    /// The number of the next event in the event log.
    pub event: u64,
}

/// Marks a step as running until the guard is dropped, which also happens during a panic.
#[derive(Debug)]
pub struct StepGuard;

impl Drop for StepGuard {
    #[inline]
    fn drop(&mut self) {
        CURRENT_STEP.store(0, Ordering::Relaxed);
    }
}

/// Publishes a step of replica `node`. `event` is the number of the next event in the event log.
#[inline]
pub(crate) fn begin_step(node: u8, event: u64) -> StepGuard {
    let number = STEPS_STARTED.load(Ordering::Relaxed) + 1;
    STEPS_STARTED.store(number, Ordering::Relaxed);
    EVENT.store(event, Ordering::Relaxed);
    CURRENT_STEP.store(number << 8 | u64::from(node), Ordering::Relaxed);
    if LOGS_STEPS.load(Ordering::Relaxed) {
        eprintln!("\n{STEP_LOG_PREFIX}{}, at #{event}", Node(node));
    }
    StepGuard
}

/// Returns the running step, or `None` between steps.
pub fn current_step() -> Option<Step> {
    let step = CURRENT_STEP.load(Ordering::Relaxed);
    let [node, ..] = step.to_le_bytes();
    (step > 0).then(|| Step {
        number: step >> 8,
        node: Node(node),
        event: EVENT.load(Ordering::Relaxed),
    })
}
