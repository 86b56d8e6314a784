//! Which step is being taken, for whoever waits for its end outside of the run: a step that never
//! ends can be named, and so can one in which the process dies, if each is told before it is taken. To make a process
//! and to ask for its deadline count as steps.
//!
//! There is one run at a time in a worker. Where there are several, as in tests, nobody asks.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use synod_adapter::ids::Node;

/// The number of the step that is being taken, and 0 between two; its replica in the lowest byte.
static STEP: AtomicU64 = AtomicU64::new(0);
/// Steps so far.
static STEPS: AtomicU64 = AtomicU64::new(0);
/// The event of the story that the step follows.
static EVENT: AtomicU64 = AtomicU64::new(0);

/// Whether each step is told on standard error.
static TELLS: AtomicBool = AtomicBool::new(false);

/// How a line begins that tells a step.
pub const STEP_OF: &str = "synod-worker step of ";

/// From now on each step is told on standard error before it is taken, or is not.
pub fn tell_steps(tells: bool) {
    TELLS.store(tells, Ordering::Relaxed);
}

/// A step.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Step {
    /// Which, among all of this process.
    pub number: u64,
    /// Whose.
    pub node: Node,
    /// The number of the next event in the story.
    pub event: u64,
}

/// Is there for as long as a step is taken; a panic ends it as well.
#[derive(Debug)]
pub struct Vigil;

impl Drop for Vigil {
    #[inline]
    fn drop(&mut self) {
        STEP.store(0, Ordering::Relaxed);
    }
}

/// A step begins.
#[inline]
#[must_use]
pub fn begins(node: u8, event: u64) -> Vigil {
    let number = STEPS.load(Ordering::Relaxed) + 1;
    STEPS.store(number, Ordering::Relaxed);
    EVENT.store(event, Ordering::Relaxed);
    STEP.store(number << 8 | u64::from(node), Ordering::Relaxed);
    if TELLS.load(Ordering::Relaxed) {
        eprintln!("\n{STEP_OF}{}, at #{event}", Node(node));
    }
    Vigil
}

/// The step that is being taken.
#[must_use]
pub fn now() -> Option<Step> {
    let step = STEP.load(Ordering::Relaxed);
    let [node, ..] = step.to_le_bytes();
    (step > 0).then(|| Step {
        number: step >> 8,
        node: Node(node),
        event: EVENT.load(Ordering::Relaxed),
    })
}
