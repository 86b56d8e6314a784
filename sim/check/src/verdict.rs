//! The test oracle of a run, and the classification of failures.

mod abstract_state;
pub(crate) mod auditor;
mod deliveries;
pub mod inconclusive;
pub mod linearizability;
pub mod run_checker;
mod run_failure;
mod visited_states;

use std::collections::BTreeMap;

use synod_adapter::ids::Node;
use synod_reports::record::{Cells, Deliveries, Verdict};

pub use self::run_failure::{RunFailure, involved_in};
use crate::trace::event::InFlightReply;
use crate::trace::observer::Observer;

/// The check name for a run that exceeded its memory limit.
pub const OUT_OF_MEMORY: &str = "out-of-memory";

/// The check name for a run that hung.
pub const HANG: &str = "hang";

/// The check name for a run that crashed its worker process.
pub const CRASH: &str = "crash";

/// The check name for a panic in the simulator itself.
pub const HARNESS: &str = "harness";

/// The check name for a panic in the system under test.
pub const PANIC: &str = "panic";

/// The check name for misuse of the adapter interface, such as sending to a replica that does not
/// exist.
pub const PORT: &str = "port";

/// The check name for a run that gave a different result when it was repeated.
pub const DETERMINISM: &str = "determinism";

/// A phase of a run, by which coverage is grouped.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Phase {
    /// The fault phase, until the heal.
    Chaos,
    /// After the heal: clients write, and lagging replicas catch up.
    Recovery,
    /// From the final read of every key to the end of the run.
    Closing,
}

impl Phase {
    /// All phases, in order.
    pub const ALL: [Self; 3] = [Self::Chaos, Self::Recovery, Self::Closing];

    /// Returns the phase's name in result files.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Chaos => "chaos",
            Self::Recovery => "recovery",
            Self::Closing => "closing",
        }
    }
}

/// The coverage of one run, for aggregation over a sweep.
///
/// It is empty if the system under test does not report replica roles. The message counts also need
/// a reader that lists its message types.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct RunCoverage {
    /// The number of deliveries of each message type, by the receiver's role.
    pub deliveries: BTreeMap<String, Deliveries>,
    /// The roles that received each message type, by phase.
    pub cells: Cells,
    /// The hashes of the abstract cluster states that the run visited.
    pub states: Vec<u32>,
}

impl RunCoverage {
    /// Merges the cells and states of a branch of this run. The branch's delivery counts include
    /// those of the shared prefix, so they are ignored.
    pub fn add_branch(&mut self, branch: Self) {
        for (phase, kinds) in branch.cells {
            let cells = self.cells.entry(phase).or_default();
            for (kind, roles) in kinds {
                let known = cells.entry(kind).or_default();
                *known = Deliveries::from_initials(&format!("{known}{roles}")).initials();
            }
        }
        for state in branch.states {
            if !self.states.contains(&state) {
                self.states.push(state);
            }
        }
    }
}

/// A test oracle: an observer that decides whether a run passes.
pub trait TestOracle: Observer {
    /// The oracle for an audit fork. It uses the client history so far and no internal state of the
    /// system under test.
    type Auditor: TestOracle;

    /// Returns the first violation. The run calls this after an observer has returned `Break`.
    fn failure(&self) -> Option<RunFailure>;

    /// Returns the oracle for a fork in which the replies in `sent` have arrived. All other pending
    /// operations have an unknown outcome.
    fn auditor(&self, sent: &[InFlightReply]) -> Self::Auditor;

    /// Enables the black-box checks from now on, regardless of the check filter. Called on a fork.
    fn enable_black_box_checks(&mut self) {}

    /// Runs the end-of-run checks, after every operation has ended. `ready_core` lists the replicas
    /// that were healed, are ready, and had time to catch up.
    ///
    /// Returns a safety violation, or an inconclusive result if a check exceeded its budget.
    fn check_end(&mut self, ready_core: &[Node]) -> Option<RunFailure>;

    /// Returns the number of comparisons that each enabled check has made.
    fn checked(&self) -> Vec<(&'static str, u64)> {
        Vec::new()
    }

    /// Called when the run enters a phase. A run starts in [`Phase::Chaos`].
    fn enter(&mut self, _: Phase) {}

    /// Returns the coverage so far.
    fn reached(&self) -> RunCoverage {
        RunCoverage::default()
    }

    /// Returns the approximate memory usage in bytes, for the run's memory limit.
    fn accounted_bytes(&self) -> u64 {
        0
    }
}

/// Passes every run.
impl TestOracle for () {
    type Auditor = ();

    fn failure(&self) -> Option<RunFailure> {
        None
    }

    fn auditor(&self, _: &[InFlightReply]) -> Self::Auditor {}

    fn check_end(&mut self, _: &[Node]) -> Option<RunFailure> {
        None
    }
}

/// Runs both oracles. A failure outranks an unknown result, and the first oracle wins a tie.
impl<One: TestOracle, Two: TestOracle> TestOracle for (One, Two) {
    type Auditor = (One::Auditor, Two::Auditor);

    fn auditor(&self, sent: &[InFlightReply]) -> Self::Auditor {
        (self.0.auditor(sent), self.1.auditor(sent))
    }

    fn checked(&self) -> Vec<(&'static str, u64)> {
        let mut checked = self.0.checked();
        checked.extend(self.1.checked());
        checked
    }

    fn enter(&mut self, phase: Phase) {
        self.0.enter(phase);
        self.1.enter(phase);
    }

    /// Returns the first oracle's coverage only.
    fn reached(&self) -> RunCoverage {
        self.0.reached()
    }

    fn failure(&self) -> Option<RunFailure> {
        self.0.failure().or_else(|| self.1.failure())
    }

    fn check_end(&mut self, ready_core: &[Node]) -> Option<RunFailure> {
        let results = [self.0.check_end(ready_core), self.1.check_end(ready_core)];
        let failures = results.into_iter().flatten();
        failures.min_by_key(|failure| failure.class == Verdict::Inconclusive)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::panics::CaughtPanic;
    use crate::reason::FailureReason;
    use crate::trace::event::{Event, Stamp};
    use std::ops::ControlFlow;

    #[test]
    fn panics_are_classified_by_their_prefix() {
        let of = |message: &str, place: Option<&str>| {
            let failure = RunFailure::of_panic(&CaughtPanic {
                message: message.to_owned(),
                place: place.map(str::to_owned),
                exit: None,
            });
            format!(
                "{} {}: {}",
                failure.class.name(),
                failure.check,
                failure.reason
            )
        };
        assert_eq!(
            of("contract X: y", Some("a.rs:1")),
            "safety contract: contract X: y (a.rs:1)"
        );
        assert_eq!(of("no contract", None), "panic panic: no contract");
        assert_eq!(
            of("port: r1 sends to r9", Some("a.rs:1")),
            "panic port: r1 sends to r9"
        );
    }

    #[test]
    fn failure_outranks_unknown_and_passed() {
        #[derive(Clone)]
        struct FixedResult(Option<Verdict>);
        impl Observer for FixedResult {
            fn on(&mut self, _: Stamp, _: &Event<'_>) -> ControlFlow<()> {
                ControlFlow::Continue(())
            }
        }
        impl TestOracle for FixedResult {
            type Auditor = ();
            fn failure(&self) -> Option<RunFailure> {
                None
            }
            fn auditor(&self, _: &[InFlightReply]) {}
            fn check_end(&mut self, _: &[Node]) -> Option<RunFailure> {
                Some(RunFailure::new(
                    self.0?,
                    "check",
                    FailureReason::text("why"),
                ))
            }
        }
        let (passed, failed, unknown) = (None, Some(Verdict::Safety), Some(Verdict::Inconclusive));
        let both = |one, two| Some((FixedResult(one), FixedResult(two)).check_end(&[])?.class);
        assert_eq!(both(unknown, failed), failed);
        assert_eq!(both(failed, unknown), failed);
        assert_eq!(both(passed, unknown), unknown);
        assert_eq!(both(unknown, passed), unknown);
        assert_eq!(both(passed, passed), passed);
    }
}
