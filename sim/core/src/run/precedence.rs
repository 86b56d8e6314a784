//! Keeps an audit from taking the blame for a violation of the ordinary run.
//!
//! Linearizability is checked at the end of a run, but a fork inherits the history so far. An audit
//! is therefore often the first to notice a violation that needs none of its faults.

use synod_check::checkers::registry::Violation;
use synod_check::trace::event::InFlightReply;
use synod_check::trace::observer::Observer;
use synod_check::verdict::{Failure, FinalCheck, TestOracle};
use synod_reports::record::Verdict;

use super::state::{Run, StepResult};

impl<J: TestOracle> Run<J> {
    /// Fails if the history was already wrong when the failed `audit` forked. Call this before the
    /// fork's events are recorded.
    ///
    /// The replies in flight count as received, as they do in the audit, unless the history is wrong
    /// without them.
    pub(super) fn check_history_before(&mut self, audit: &str) -> StepResult {
        let sent = self.world.sent();
        self.check_history_with(&[], audit)?;
        self.check_history_with(&sent, audit)
    }

    fn check_history_with(&mut self, replies: &[InFlightReply], audit: &str) -> StepResult {
        let mut judge = self.world.observer().0.clone();
        judge.judge_clients();
        receive(&mut judge, replies);
        let FinalCheck::Failed(violation) = judge.close(&[]) else {
            return Ok(());
        };
        receive(&mut self.world.observer_mut().1, replies);
        if self.check_filter.is_enabled(violation.check) {
            return Err(violation.into());
        }
        // A disabled check must not fail a run, so the failure stays the audit's.
        let Violation { check, message } = violation;
        let message = format!("the history was wrong before the audit began ({check}): {message}");
        Err(Failure::new(Verdict::Safety, audit, message))
    }
}

fn receive(observer: &mut impl Observer, replies: &[InFlightReply]) {
    for reply in replies {
        // An oracle keeps its first violation.
        let _ = observer.on(reply.stamp, &reply.as_event());
    }
}
