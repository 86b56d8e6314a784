//! Hooks for tests and simulators: instrumentation events, assertions and injected bugs.
//!
//! The engine is generic over a [`Probe`]. Production uses `()`, which keeps only the cheap
//! assertions that guard safety. Its other hooks compile to nothing.
//! Only [`Probe::flip`] and [`Probe::flip_with`] can change the engine's behaviour.

use std::hash::{Hash, Hasher};

use crate::bugs::Bug;
use crate::fact::Fact;

/// The hooks that the engine calls. Each node owns a probe.
pub trait Probe {
    /// Whether to evaluate assertions, which costs time.
    fn contracts(&self) -> bool;

    /// Whether to evaluate the cheap assertions that guard safety
    /// ([`safety_contract!`](crate::safety_contract)). The production probe `()` does. By default, a
    /// probe treats them like all others, so that a test can measure its checks without assertions.
    #[inline(always)]
    fn safety_contracts(&self) -> bool {
        self.contracts()
    }

    /// Reports an instrumentation event. A probe that ignores events does not call `fact`.
    fn fact(&mut self, fact: impl FnOnce() -> Fact);

    /// Returns the outcome of a guard: `correct`, or `buggy` if `bug` is injected. For the injected
    /// bug, each call counts as reached, and as triggered if the two outcomes differ.
    #[inline(always)]
    fn flip(&mut self, bug: Bug, correct: bool, buggy: bool) -> bool {
        self.flip_with(bug, correct, || buggy)
    }

    /// Like [`flip`](Self::flip), but computes the buggy outcome only if `bug` is injected.
    fn flip_with(&mut self, bug: Bug, correct: bool, buggy: impl FnOnce() -> bool) -> bool;

    /// How often the injected bug has been reached and triggered.
    fn count(&self) -> BugCount {
        BugCount::default()
    }
}

impl Probe for () {
    #[inline(always)]
    fn safety_contracts(&self) -> bool {
        true
    }

    #[inline(always)]
    fn contracts(&self) -> bool {
        false
    }

    #[inline(always)]
    fn fact(&mut self, _: impl FnOnce() -> Fact) {}

    #[inline(always)]
    fn flip_with(&mut self, _: Bug, correct: bool, _: impl FnOnce() -> bool) -> bool {
        correct
    }
}

/// How often the guard of an injected bug was evaluated, and how often the bug changed its outcome.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct BugCount {
    /// The number of times that the guard was evaluated.
    pub reached: u64,
    /// The number of times that the bug changed the outcome.
    pub triggered: u64,
}

/// A probe that injects at most one bug, without assertions or instrumentation events.
#[derive(Clone, Debug, Default)]
pub struct BugInjector {
    bug: Option<Bug>,
    count: BugCount,
}

impl BugInjector {
    /// Creates a probe that injects `bug`, if given.
    #[must_use]
    pub const fn new(bug: Option<Bug>) -> Self {
        Self {
            bug,
            count: BugCount {
                reached: 0,
                triggered: 0,
            },
        }
    }
}

impl Probe for BugInjector {
    #[inline(always)]
    fn contracts(&self) -> bool {
        false
    }

    #[inline(always)]
    fn fact(&mut self, _: impl FnOnce() -> Fact) {}

    #[inline]
    fn flip_with(&mut self, bug: Bug, correct: bool, buggy: impl FnOnce() -> bool) -> bool {
        if self.bug != Some(bug) {
            return correct;
        }
        let buggy = buggy();
        self.count.reached += 1;
        self.count.triggered += u64::from(correct != buggy);
        buggy
    }

    fn count(&self) -> BugCount {
        self.count
    }
}

/// A probe that evaluates assertions and collects instrumentation events until they are drained.
/// The inner probe `B` injects bugs; with `()`, the bug hooks compile to nothing.
#[derive(Clone, Debug)]
pub struct FullProbe<B = BugInjector> {
    bugs: B,
    facts: Vec<Fact>,
    /// Whether assertions are skipped, so that a run continues past a violation.
    lenient: bool,
}

impl FullProbe {
    /// Creates a probe that injects `bug`, if given.
    #[must_use]
    pub const fn new(bug: Option<Bug>) -> Self {
        Self::with_bugs(BugInjector::new(bug))
    }

    /// Creates a probe that injects `bug`, if given, and skips assertions.
    #[must_use]
    pub const fn without_assertions(bug: Option<Bug>) -> Self {
        Self::new(bug).skip_assertions()
    }
}

impl Default for FullProbe {
    fn default() -> Self {
        Self::new(None)
    }
}

impl<B> FullProbe<B> {
    /// Creates a probe that leaves bug injection to `bugs`.
    #[must_use]
    pub const fn with_bugs(bugs: B) -> Self {
        Self {
            bugs,
            facts: Vec::new(),
            lenient: false,
        }
    }

    /// Turns assertions off.
    #[must_use]
    pub const fn skip_assertions(mut self) -> Self {
        self.lenient = true;
        self
    }

    /// Removes and returns the collected [`Fact`]s, oldest first.
    pub fn drain(&mut self) -> std::vec::Drain<'_, Fact> {
        self.facts.drain(..)
    }
}

/// Hashes nothing, because counters and events are not part of a replica's state.
impl<B> Hash for FullProbe<B> {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

impl<B: Probe> Probe for FullProbe<B> {
    #[inline]
    fn contracts(&self) -> bool {
        !self.lenient
    }

    #[inline]
    fn fact(&mut self, fact: impl FnOnce() -> Fact) {
        self.facts.push(fact());
    }

    #[inline]
    fn flip_with(&mut self, bug: Bug, correct: bool, buggy: impl FnOnce() -> bool) -> bool {
        self.bugs.flip_with(bug, correct, buggy)
    }

    fn count(&self) -> BugCount {
        self.bugs.count()
    }
}
