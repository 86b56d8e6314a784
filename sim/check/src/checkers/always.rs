//! The `always` check: the engine's own `always` and `unreachable` assertions hold.

use synod_adapter::assert::collector::Kind;
use synod_reports::fingerprint::{CauseKind, FailureCause};

use crate::checkers::checker::Checker;
use crate::checkers::reference_model::ReferenceModel;
use crate::checkers::signal::{CheckResult, SignalMask};
use crate::reason::FailureReason;
use crate::trace::event::Event;

crate::reasons! {
    always_violated(node: Replica, name: Cause, details: Detail) =
        "{node} violated the assertion \"{name}\"{details}";
    unreachable_reached(node: Replica, name: Cause, details: Detail) =
        "{node} reached the unreachable \"{name}\"{details}";
}

/// Counts the evaluations that held.
#[derive(Clone, Debug)]
pub struct AlwaysChecker(u64);

impl Checker for AlwaysChecker {
    const NAME: &'static str = "always";
    const SUBSCRIPTIONS: SignalMask = SignalMask::ASSERTIONS;

    fn new(_: u8) -> Self {
        Self(0)
    }

    fn check_event(&mut self, _: &ReferenceModel, event: &Event<'_>) -> CheckResult {
        let Event::Assertion {
            node, evaluation, ..
        } = *event
        else {
            return Ok(());
        };
        self.0 += evaluation.held * u64::from(evaluation.kind == Kind::Always);
        let details = match evaluation.violation.as_deref() {
            None => return Ok(()),
            Some("") => String::new(),
            Some(details) => format!(": {details}"),
        };
        // The name is part of the fingerprint, and the details are not.
        let name = FailureReason::text(evaluation.name)
            .with_detail(|details| &mut details.assertion, evaluation.name)
            .with_cause(FailureCause::new(CauseKind::Assertion, evaluation.name));
        Err(match evaluation.kind {
            Kind::Unreachable => unreachable_reached(node, name, details),
            _ => always_violated(node, name, details),
        })
    }

    fn applies(&self) -> bool {
        self.0 > 0
    }

    fn checked(&self) -> u64 {
        self.0
    }
}

/// The name of the check of an engine's own assertions.
pub const ALWAYS: &str = <AlwaysChecker as Checker>::NAME;

#[cfg(test)]
mod tests {
    use synod_adapter::assert::{always, collector, sometimes};
    use synod_adapter::ids::Node;

    use super::*;

    #[test]
    fn only_a_false_always_is_a_violation() {
        collector::begin_step();
        always!(true, "first");
        sometimes!(false, "second");
        always!(false, "third", "got {}", 3);
        let (model, mut checker) = (ReferenceModel::new(1, false), AlwaysChecker::new(1));
        let check = |evaluation| {
            let (node, is_news) = (Node(0), true);
            let event = Event::Assertion {
                node,
                evaluation,
                is_news,
            };
            checker.check_event(&model, &event).err()
        };
        let evaluations = collector::end_step();
        let violations: Vec<_> = evaluations.iter().filter_map(check).collect();
        let messages: Vec<_> = violations.iter().map(ToString::to_string).collect();
        assert_eq!(messages, ["r1 violated the assertion \"third\": got 3"]);
        assert_eq!(violations[0].involved().details.assertion.unwrap(), "third");
        assert_eq!(checker.checked(), 1);
    }
}
