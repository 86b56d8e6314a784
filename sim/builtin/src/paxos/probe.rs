//! The probe that the simulator installs in the engine.

use synod_adapter::event::Event;
use synod_adapter::fact::Fact;
use synod_adapter::process::ProbeLevel;
use synod_engine::bugs::Bug;
use synod_engine::fact::Fact as EngineFact;
use synod_engine::probe::{BugCount, BugInjector, Probe};

/// A probe whose [`ProbeLevel`] is chosen at run time.
#[derive(Clone)]
pub(super) struct SimProbe {
    level: ProbeLevel,
    bugs: BugInjector,
    /// The instrumentation events that the simulator has not collected yet.
    pub facts: Vec<Fact>,
    /// The same for the events that are not [`Fact`]s.
    pub events: Vec<Event>,
}

impl SimProbe {
    pub const fn new(level: ProbeLevel, bug: Option<Bug>) -> Self {
        Self {
            level,
            bugs: BugInjector::new(bug),
            facts: Vec::new(),
            events: Vec::new(),
        }
    }
}

impl Probe for SimProbe {
    #[inline]
    fn contracts(&self) -> bool {
        self.level == ProbeLevel::Full
    }

    #[inline]
    fn fact(&mut self, fact: impl FnOnce() -> EngineFact) {
        if self.level.emits_facts() {
            super::events::convert(fact(), &mut self.facts, &mut self.events);
        }
    }

    #[inline]
    fn flip_with(&mut self, bug: Bug, correct: bool, buggy: impl FnOnce() -> bool) -> bool {
        self.bugs.flip_with(bug, correct, buggy)
    }

    fn count(&self) -> BugCount {
        self.bugs.count()
    }
}
