//! The standard test oracle of a run: the checker suite, the `linearizability` check, and coverage.
//!
//! The `linearizability` check requires that the client history of every key is linearizable. It is
//! black-box and runs at the end. If its search exceeds the budget, the run is inconclusive.

use std::ops::ControlFlow;

use synod_adapter::ids::Node;
use synod_adapter::process::Reader;
use synod_linearizability::checker::check::{Report, Verdict, check};
use synod_linearizability::checker::final_reads::FinalReadChecker;
use synod_linearizability::checker::online::OnlineChecker;
use synod_linearizability::history::recorded::LogPosition;

use crate::checkers::filter::{CheckFilter, ISOLATION};
use crate::checkers::scope::CheckScope;
use crate::checkers::suite::Suite;
use crate::reason::FailureReason;
use crate::trace::event::{Event, InFlightReply, Outcome, Stamp};
use crate::trace::observer::Observer;
use crate::verdict::abstract_state::AbstractClusterState;
use crate::verdict::auditor::Auditor;
use crate::verdict::deliveries::DeliveryCounter;
use crate::verdict::linearizability::{BUDGET, LINEARIZABILITY, budget_exceeded, not_linearizable};
use crate::verdict::visited_states::VisitedStates;
use crate::verdict::{Phase, RunCoverage, RunFailure, TestOracle};
use crate::workload::own_history::OwnHistory;

/// Runs all enabled checkers and the linearizability check on a run, and measures its coverage.
#[derive(Clone)]
pub struct RunChecker {
    suite: Suite,
    /// The history of the key-value store. It stays empty in a run with a user's workload.
    history: OnlineChecker,
    has_workload: bool,
    /// The history of a user's workload, if that has a model or an isolation level.
    own_history: Option<OwnHistory>,
    /// Whether the checks of a history are enabled: `linearizability` and `isolation`.
    enabled: [bool; 2],
    /// The number of operations that the check of the history covered.
    checked_operations: u64,
    cluster_state: AbstractClusterState,
    deliveries: DeliveryCounter,
    states: VisitedStates,
}

impl RunChecker {
    /// Returns the names of the suite's checks, followed by those of a history.
    pub fn names() -> impl Iterator<Item = &'static str> {
        Suite::NAMES
            .iter()
            .copied()
            .chain([LINEARIZABILITY, ISOLATION])
    }

    /// Creates the oracle for a new run. The arguments are those of [`Suite::new`].
    pub fn new(
        replicas: u8,
        reader: Option<&'static dyn Reader>,
        checks: CheckScope,
        filter: CheckFilter,
    ) -> Self {
        Self {
            suite: Suite::new(replicas, reader, checks, &filter),
            history: OnlineChecker::new(),
            has_workload: false,
            own_history: None,
            enabled: [LINEARIZABILITY, ISOLATION].map(|it| filter.is_enabled(it)),
            checked_operations: 0,
            cluster_state: AbstractClusterState::new(replicas),
            deliveries: DeliveryCounter::new(reader),
            states: VisitedStates::default(),
        }
    }

    /// Returns the name of the check of the history, if one applies and is enabled.
    fn history_check(&self) -> Option<&'static str> {
        let name = match &self.own_history {
            Some(history) => history.name(),
            None if self.has_workload => return None,
            None => LINEARIZABILITY,
        };
        self.enabled[usize::from(name == ISOLATION)].then_some(name)
    }

    fn check_history(&mut self) -> Option<RunFailure> {
        self.history_check()?;
        if let Some(history) = &self.own_history {
            self.checked_operations = history.comparisons();
            return history.check();
        }
        self.checked_operations = self.history.operations() as u64;
        let history = self.history.unproved_history();
        let Report {
            verdict, nature, ..
        } = check(&history, BUDGET);
        let key = |key: u32| history.values.bytes(history.keys[key as usize]).to_vec();
        match verdict {
            Verdict::Linearizable => None,
            Verdict::NotLinearizable { key: number } => Some(not_linearizable(
                &key(number),
                nature.map(FailureReason::text),
            )),
            Verdict::Unknown {
                key: number,
                reason,
            } => Some(budget_exceeded(&key(number), reason)),
        }
    }
}

fn record_completion(history: &mut OnlineChecker, stamp: Stamp, process: u32, outcome: &Outcome) {
    let process = u64::from(process);
    match outcome {
        Outcome::Ok { result, place } => {
            let place = place.map(|(slot, index)| LogPosition::new(slot, index));
            history.ok(process, result.clone(), place, stamp.number);
        }
        Outcome::Fail => history.fail(process, stamp.number),
        Outcome::Unknown => history.unknown(process),
    }
}

impl Observer for RunChecker {
    #[inline]
    fn on(&mut self, stamp: Stamp, event: &Event<'_>) -> ControlFlow<()> {
        match event {
            Event::Workload {
                workload,
                has_machine,
            } => {
                self.has_workload = true;
                self.own_history = OwnHistory::new(*workload, *has_machine);
            }
            _ if self.has_workload => {
                self.own_history
                    .iter_mut()
                    .for_each(|it| it.on(stamp, event));
            }
            Event::Invoked { process, call, .. } => {
                self.history.invoke(u64::from(*process), call, stamp.number)
            }
            Event::Returned {
                process, outcome, ..
            } => record_completion(&mut self.history, stamp, *process, outcome),
            Event::Learned {
                process,
                outcome: Outcome::Ok { result, place },
                ..
            } => {
                let place = place.map(|(slot, index)| LogPosition::new(slot, index));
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
                record_completion(&mut self.history, stamp, *process, outcome);
            }
            _ => {}
        }
        self.deliveries.on(event, &self.cluster_state);
        if self.cluster_state.on(event) {
            self.states.record(&self.cluster_state);
        }
        self.suite.on(stamp, event)
    }
}

impl TestOracle for RunChecker {
    type Auditor = Auditor;

    fn auditor(&self, sent: &[InFlightReply]) -> Auditor {
        let (mut suite, mut history) = (self.suite.auditor(), self.history.clone());
        let mut own_history = self.own_history.as_ref().and_then(OwnHistory::for_audit);
        for sent in sent {
            match &mut own_history {
                Some(history) => history.on(sent.stamp, &sent.as_event()),
                None if self.has_workload => {}
                None => record_completion(&mut history, sent.stamp, sent.process, &sent.outcome),
            }
            // The suite keeps any violation, and the auditor reports it later.
            let _ = suite.on(sent.stamp, &sent.as_event());
        }
        Auditor::new(suite, FinalReadChecker::new(&history), own_history)
    }

    fn enable_black_box_checks(&mut self) {
        self.suite.enable_black_box_checks();
        self.enabled = [true; 2];
    }

    fn failure(&self) -> Option<RunFailure> {
        self.suite.failure().cloned()
    }

    fn check_end(&mut self, ready_core: &[Node]) -> Option<RunFailure> {
        self.suite.close(ready_core);
        self.failure().or_else(|| self.check_history())
    }

    fn checked(&self) -> Vec<(&'static str, u64)> {
        let history = self.history_check().map(|it| (it, self.checked_operations));
        self.suite.counts().chain(history).collect()
    }

    fn enter(&mut self, phase: Phase) {
        self.deliveries.enter(phase);
    }

    fn reached(&self) -> RunCoverage {
        if !self.cluster_state.knows_roles {
            return RunCoverage::default();
        }
        RunCoverage {
            deliveries: self.deliveries.by_kind(),
            cells: self.deliveries.cells(),
            states: self.states.hashes().to_vec(),
        }
    }

    fn accounted_bytes(&self) -> u64 {
        self.suite.accounted_bytes() + self.history.operations() as u64 * 160
    }
}
