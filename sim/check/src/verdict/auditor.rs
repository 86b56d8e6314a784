//! The test oracle for an audit's forks. It checks a fork's final read of every key against the
//! client history before the fork.
//!
//! All forks of one audit share an [`FinalReadChecker`], which caches results per key. The verdicts do not
//! depend on the order in which the forks are checked.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;
use std::rc::Rc;

use synod_adapter::ids::Node;
use synod_adapter::workload::OpaqueCall;
use synod_linearizability::checker::final_reads::FinalReadChecker;
use synod_linearizability::checker::pipeline::PartitionVerdict;
use synod_linearizability::history::operation::{Action, Return, Text};
use synod_linearizability::history::recorded::LogPosition;

use crate::checkers::suite::Suite;
use crate::reason::FailureReason;
use crate::trace::event::{Event, InFlightReply, Outcome, Stamp};
use crate::trace::observer::Observer;
use crate::verdict::linearizability::{
    BUDGET, budget_exceeded, not_linearizable, read_got_write_reply,
};
use crate::verdict::{RunFailure, TestOracle};
use crate::workload::own_history::OwnHistory;

/// Checks one fork of an audit. Clone it for each further fork.
#[derive(Clone)]
pub struct Auditor {
    suite: Suite,
    /// The history before the fork.
    before: Rc<RefCell<FinalReadChecker>>,
    /// The process of each pending operation, with its key if it is a read. A fork writes only after
    /// its reads.
    pending: BTreeMap<u32, Option<Text>>,
    reads: Vec<Read>,
    read_keys: BTreeSet<Text>,
    /// The history of a user's workload, if only its model can check the reads.
    own_history: Option<OwnHistory>,
}

/// A completed read.
#[derive(Clone)]
struct Read {
    key: Text,
    result: Return,
    place: Option<LogPosition>,
}

impl Auditor {
    pub(super) fn new(
        suite: Suite,
        before: FinalReadChecker,
        own_history: Option<OwnHistory>,
    ) -> Self {
        Self {
            suite,
            before: Rc::new(RefCell::new(before)),
            pending: BTreeMap::new(),
            reads: Vec::new(),
            read_keys: BTreeSet::new(),
            own_history,
        }
    }

    fn returned(&mut self, process: u32, outcome: &Outcome) {
        let key = self.pending.remove(&process);
        let key = key.expect("a completed operation was invoked");
        let (Some(key), Outcome::Ok { result, place }) = (key, outcome) else {
            return;
        };
        assert!(
            self.read_keys.insert(key.clone()),
            "an audit reads each key once"
        );
        self.reads.push(Read {
            key,
            result: result.clone(),
            place: place.map(|(slot, index)| LogPosition::new(slot, index)),
        });
    }

    fn check_reads(&self) -> Option<RunFailure> {
        let mut closing = None;
        for Read { key, result, place } in &self.reads {
            let Return::Value(value) = result else {
                return Some(not_linearizable(key, Some(read_got_write_reply())));
            };
            match self
                .before
                .borrow_mut()
                .check_read(key, value.as_ref(), *place, BUDGET)
            {
                PartitionVerdict::Linearizable => {}
                PartitionVerdict::NotLinearizable(found) => {
                    let anomaly = found.map(|it| FailureReason::text(it.description()));
                    return Some(not_linearizable(key, anomaly));
                }
                PartitionVerdict::Unknown(reason) => closing = Some(budget_exceeded(key, reason)),
            }
        }
        closing
    }
}

impl Observer for Auditor {
    fn on(&mut self, stamp: Stamp, event: &Event<'_>) -> ControlFlow<()> {
        match event {
            Event::Invoked { process, call, .. } => {
                let is_get = call.action == Action::Get && OpaqueCall::of(call).is_none();
                let key = is_get.then(|| call.key.clone());
                self.pending.insert(*process, key);
            }
            Event::Returned {
                process, outcome, ..
            } => self.returned(*process, outcome),
            _ => {}
        }
        self.own_history
            .iter_mut()
            .for_each(|it| it.on(stamp, event));
        self.suite.on(stamp, event)
    }
}

impl TestOracle for Auditor {
    type Auditor = Self;

    fn auditor(&self, _: &[InFlightReply]) -> Self {
        self.clone()
    }

    fn failure(&self) -> Option<RunFailure> {
        self.suite.failure().cloned()
    }

    fn check_end(&mut self, ready_core: &[Node]) -> Option<RunFailure> {
        self.suite.close(ready_core);
        let of_model = || self.own_history.as_ref()?.check();
        self.failure()
            .or_else(|| self.check_reads())
            .or_else(of_model)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checkers::filter::CheckFilter;
    use crate::checkers::scope::CheckScope;
    use crate::testing::success;
    use synod_linearizability::checker::online::OnlineChecker;

    #[test]
    fn write_reply_does_not_pass_as_a_read_of_an_absent_key() {
        let passes = |result| {
            let suite = Suite::new(3, None, CheckScope::All, &CheckFilter::default());
            let mut auditor =
                Auditor::new(suite, FinalReadChecker::new(&OnlineChecker::new()), None);
            auditor.pending.insert(1, Some(Text::from(&b"k"[..])));
            auditor.returned(1, &success(result, None));
            auditor.check_reads().is_none()
        };
        let answers = [Return::Value(None), Return::Done, Return::Mismatch(None)];
        assert_eq!(answers.map(passes), [true, false, false]);
    }
}
