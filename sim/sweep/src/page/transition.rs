//! Describes the illegal transition of a non-linearizable history.
//!
//! The longest partial linearization leaves the model in some state, and the next operation's
//! result is impossible in that state. The state's value is computed for registers only.

use synod_linearizability::checker::explanation::{Explanation, text};
use synod_linearizability::history::recorded::{
    Invocation, Outcome, RecordedHistory, RecordedOperation,
};
use synod_linearizability::history::values::{ABSENT, ValueId};
use synod_reports::page::model::Page;

use crate::page::counterexample;

/// The maximum number of characters shown of one value.
const VALUE_CHARS_MAX: usize = 48;
/// The maximum number of trailing appends shown of a value.
const APPENDS_MAX: usize = 3;

/// Adds the illegal transition to `page`, unless the search ran out of budget before it found the
/// shortest failing prefix.
pub(super) fn add_to(page: &mut Page, history: &RecordedHistory, explanation: &Explanation) {
    if !explanation.shortest {
        return;
    }
    let operation = |index: &u32| &history.operations[*index as usize];
    let failing = operation(&explanation.operation);
    let order = explanation.linearized.iter().map(operation);
    let (state, allowed) = if history.operations.iter().all(is_register_operation) {
        let mut register = Register::new(history);
        order.for_each(|operation| register.apply(operation));
        (register.describe(failing), register.allowed(failing))
    } else {
        let state = order.clone().next_back().map_or_else(
            || "the initial state".to_owned(),
            |last| format!("the state after {}", describe(history, last)),
        );
        (state, None)
    };
    let allowed = allowed.unwrap_or_else(|| "only other results".to_owned());
    page.set_illegal_transition(state, describe(history, failing), allowed);
}

fn describe(history: &RecordedHistory, operation: &RecordedOperation) -> String {
    let process = history.process_name(operation.process);
    format!("process {process}: {}", text::action(history, operation))
}

const fn is_register_operation(operation: &RecordedOperation) -> bool {
    matches!(
        operation.asked,
        Invocation::Read
            | Invocation::Write(_)
            | Invocation::Append(_)
            | Invocation::Cas { .. }
            | Invocation::Delete
    )
}

/// A register that replays a linearization. Its value is `base` followed by `appended`.
struct Register<'a> {
    history: &'a RecordedHistory,
    base: ValueId,
    appended: Vec<ValueId>,
    last_update: Option<&'a RecordedOperation>,
}

impl<'a> Register<'a> {
    const fn new(history: &'a RecordedHistory) -> Self {
        Self {
            history,
            base: history.initial,
            appended: Vec::new(),
            last_update: None,
        }
    }

    fn apply(&mut self, operation: &'a RecordedOperation) {
        match (operation.asked, operation.outcome) {
            (_, Outcome::Fail | Outcome::Mismatch) => return,
            (_, Outcome::Saw(value)) | (Invocation::Read, Outcome::Ok(value)) => {
                return self.set(value);
            }
            (Invocation::Write(value), _) => self.set(value),
            (Invocation::Delete, _) => self.set(ABSENT),
            (Invocation::Append(value), _) => self.appended.push(value),
            (Invocation::Cas { new, .. }, Outcome::Ok(_)) => self.set(new),
            (Invocation::Cas { expected, new }, _) if self.holds(expected) => self.set(new),
            _ => return,
        }
        self.last_update = Some(operation);
    }

    fn set(&mut self, value: ValueId) {
        self.base = value;
        self.appended.clear();
    }

    fn holds(&self, value: ValueId) -> bool {
        if self.appended.is_empty() {
            return self.base == value;
        }
        let values = &self.history.values;
        let parts = std::iter::once(&self.base).chain(&self.appended);
        let bytes = parts.flat_map(|part| values.bytes(*part));
        value != ABSENT && bytes.eq(values.bytes(value))
    }

    /// Formats the value, such as `"a" + "b"` after an append.
    fn value(&self) -> String {
        let show = |value: &ValueId| text::value(self.history, *value, VALUE_CHARS_MAX);
        let skipped = self.appended.len().saturating_sub(APPENDS_MAX);
        let base = (self.base != ABSENT || self.appended.is_empty()).then(|| show(&self.base));
        let gap = (skipped > 0).then(|| "…".to_owned());
        let appended = self.appended[skipped..].iter().map(show);
        let parts: Vec<String> = base.into_iter().chain(gap).chain(appended).collect();
        parts.join(" + ")
    }

    /// Formats the state of the key that `operation` uses, and on a second line its origin.
    fn describe(&self, operation: &RecordedOperation) -> String {
        let key = counterexample::key(self.history, operation);
        let origin = self.last_update.map_or_else(
            || "the initial value".to_owned(),
            |update| format!("after {}", describe(self.history, update)),
        );
        let key = key.as_deref().unwrap_or("value").replace('\n', "\\n");
        format!("{key} = {}\n{origin}", self.value())
    }

    /// Formats the result that `operation` must have in this state, if it depends on the state.
    fn allowed(&self, operation: &RecordedOperation) -> Option<String> {
        match operation.asked {
            Invocation::Read => Some(format!("read → {}", self.value())),
            Invocation::Cas { expected, .. } if self.holds(expected) => Some("cas → ok".to_owned()),
            Invocation::Cas { .. } => Some(format!("cas → saw {}", self.value())),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use synod_linearizability::checker::budget::Budget;
    use synod_linearizability::checker::models::check_model;
    use synod_linearizability::history::input::{BuiltinModel, Format, read};

    use super::*;

    /// Returns the transition of a sequential history. Each operation is a function, its argument
    /// and its result.
    fn transition(model: BuiltinModel, operations: &[(&str, &str, &str)]) -> Vec<String> {
        let mut lines = String::new();
        for (f, argument, result) in operations {
            for (kind, value) in [("invoke", argument), ("ok", result)] {
                lines += &format!(r#"{{"process":1,"type":"{kind}","f":"{f}","value":{value}}}"#);
                lines.push('\n');
            }
        }
        let history = read(lines.as_bytes(), Format::Synod, model).expect("the history is valid");
        let (_, explanation) = check_model(&history, model, Budget::default());
        let mut page = Page::default();
        add_to(&mut page, &history, &explanation.expect("a violation"));
        page.figures.into_iter().map(|(_, text)| text).collect()
    }

    #[test]
    fn stale_read_shows_the_current_value() {
        let stale = [
            ("write", "1", "1"),
            ("write", "2", "2"),
            ("read", "null", "1"),
        ];
        assert_eq!(
            transition(BuiltinModel::Register, &stale),
            [
                "value = 2\nafter process 1: write 2",
                "process 1: read → 1",
                "read → 2"
            ]
        );
    }

    #[test]
    fn impossible_cas_shows_the_value_that_it_should_have_seen() {
        let cas = [("write", "1", "1"), ("cas", "[2,3]", "[2,3]")];
        assert_eq!(transition(BuiltinModel::Register, &cas)[2], "cas → saw 1");
    }

    #[test]
    fn queue_state_is_named_by_its_last_operation() {
        let queue = [
            ("enqueue", "1", "1"),
            ("enqueue", "2", "2"),
            ("dequeue", "null", "2"),
        ];
        assert_eq!(
            transition(BuiltinModel::Queue, &queue)[..2],
            [
                "the state after process 1: enqueue 2",
                "process 1: dequeue → 2"
            ]
        );
    }
}
