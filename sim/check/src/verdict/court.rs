//! The standard test oracle of a run: the checker suite, the `linearizability` check, and coverage.
//!
//! The `linearizability` check requires that the client history of every key is linearizable. It is
//! black-box and runs at the end. If its search exceeds the budget, the run is inconclusive.

use std::ops::ControlFlow;

use synod_adapter::ids::Node;
use synod_adapter::process::Reader;
use synod_linearizability::checker::aftermath::Aftermath;
use synod_linearizability::checker::check::{Report, Verdict};
use synod_linearizability::checker::online::Online;
use synod_linearizability::history::recorded::Place;

use crate::checkers::jury::Jury;
use crate::checkers::roster::Violation;
use crate::checkers::suite::{Checks, Suite, SuiteConfig};
use crate::trace::event::{Event, Outcome, Sent, Stamp};
use crate::trace::observer::Observer;
use crate::verdict::auditor::Auditor;
use crate::verdict::deliveries::Counter;
use crate::verdict::histories::{BUDGET, LINEARIZABILITY, broken, given_up};
use crate::verdict::standings::Standings;
use crate::verdict::states::States;
use crate::verdict::{Closing, Judge, Phase, Reached};

/// Runs all enabled checkers and the linearizability check on a run, and measures its coverage.
#[derive(Clone)]
pub struct Court {
    suite: Suite,
    history: Online,
    /// Whether the linearizability check is enabled.
    judges_histories: bool,
    /// The number of operations that the linearizability check covered.
    judged: u64,
    standings: Standings,
    deliveries: Counter,
    states: States,
}

impl Court {
    /// Returns the names of the suite's checks, followed by `linearizability`.
    pub fn names() -> impl Iterator<Item = &'static str> {
        Suite::NAMES.iter().copied().chain([LINEARIZABILITY])
    }

    /// Creates the oracle for a new run. The arguments are those of a [`SuiteConfig`].
    #[must_use]
    pub fn new(
        replicas: u8,
        reader: Option<&'static dyn Reader>,
        checks: Checks,
        filter: Jury,
    ) -> Self {
        let judges_histories = filter.has(LINEARIZABILITY);
        Self {
            suite: Suite::new(SuiteConfig {
                replicas,
                reader,
                checks,
                jury: filter,
            }),
            history: Online::new(),
            judges_histories,
            judged: 0,
            standings: Standings::new(replicas),
            deliveries: Counter::new(reader),
            states: States::default(),
        }
    }

    fn judge_history(&mut self) -> Closing {
        if !self.judges_histories {
            return Closing::Passed;
        }
        self.judged = self.history.operations() as u64;
        let Report {
            verdict, nature, ..
        } = self.history.verdict(BUDGET);
        let key = |key: u32| {
            let history = self.history.history();
            history.values.bytes(history.keys[key as usize]).to_vec()
        };
        match verdict {
            Verdict::Linearizable => Closing::Passed,
            Verdict::NotLinearizable { key: number } => broken(&key(number), nature),
            Verdict::Unknown {
                key: number,
                reason,
            } => given_up(&key(number), reason),
        }
    }
}

fn returned(history: &mut Online, stamp: Stamp, process: u32, outcome: &Outcome) {
    let process = u64::from(process);
    match outcome {
        Outcome::Ok { result, place } => {
            let place = place.map(|(slot, index)| Place::new(slot, index));
            history.ok(process, result.clone(), place, stamp.number);
        }
        Outcome::Fail => history.fail(process, stamp.number),
        Outcome::Unknown => history.unknown(process),
    }
}

impl Observer for Court {
    #[inline]
    fn on(&mut self, stamp: Stamp, event: &Event<'_>) -> ControlFlow<()> {
        match event {
            Event::Invoked { process, call, .. } => {
                self.history.invoke(u64::from(*process), call, stamp.number)
            }
            Event::Returned {
                process, outcome, ..
            } => returned(&mut self.history, stamp, *process, outcome),
            Event::Learned {
                process,
                outcome: Outcome::Ok { result, place },
                ..
            } => {
                let place = place.map(|(slot, index)| Place::new(slot, index));
                self.history
                    .late(u64::from(*process), result.clone(), place, stamp.number);
            }
            Event::Reread {
                process,
                call,
                since,
                outcome,
                ..
            } => {
                self.history.invoke(u64::from(*process), call, since.number);
                returned(&mut self.history, stamp, *process, outcome);
            }
            _ => {}
        }
        self.deliveries.on(event, &self.standings);
        if self.standings.on(event) {
            self.states.see(&self.standings);
        }
        self.suite.on(stamp, event)
    }
}

impl Judge for Court {
    type Auditor = Auditor;

    fn violation(&self) -> Option<Violation> {
        self.suite.violation().cloned()
    }

    fn auditor(&self, sent: &[Sent]) -> Auditor {
        let (mut suite, mut history) = (self.suite.auditor(), self.history.clone());
        for sent in sent {
            returned(&mut history, sent.stamp, sent.process, &sent.outcome);
            // The suite keeps any violation, and the auditor reports it later.
            let _ = suite.on(sent.stamp, &sent.as_event());
        }
        Auditor::new(suite, Aftermath::of(&history))
    }

    fn judge_clients(&mut self) {
        self.suite.judge_clients();
        self.judges_histories = true;
    }

    fn close(&mut self, ready_core: &[Node]) -> Closing {
        self.suite.close(ready_core);
        match self.suite.violation() {
            Some(violation) => Closing::Failed(violation.clone()),
            None => self.judge_history(),
        }
    }

    fn checked(&self) -> Vec<(&'static str, u64)> {
        let history = self
            .judges_histories
            .then_some((LINEARIZABILITY, self.judged));
        self.suite.counts().chain(history).collect()
    }

    fn enter(&mut self, phase: Phase) {
        self.deliveries.enter(phase);
    }

    fn reached(&self) -> Reached {
        if !self.standings.told {
            return Reached::default();
        }
        Reached {
            deliveries: self.deliveries.by_kind(),
            cells: self.deliveries.cells(),
            states: self.states.hashes().to_vec(),
        }
    }

    fn accounted_bytes(&self) -> u64 {
        self.suite.accounted_bytes() + self.history.operations() as u64 * 160
    }
}
