//! Renders operations and counterexamples as text.

use std::cell::{Cell, RefCell};
use std::fmt::Write;

use crate::checker::contradiction::Contradiction;
use crate::checker::explanation::Explanation;
use crate::checker::explanation::failed_writes::failed_writes;
use crate::checker::witness::OrderViolation;
use crate::history::recorded::{Invocation, Outcome, RecordedHistory, RecordedOperation};
use crate::history::values::{ABSENT, ValueId, ValueKind};

/// The maximum number of operations shown from one list.
const MAX_SHOWN_OPERATIONS: usize = 12;

/// The length to which a value in an operation is shortened.
const VALUE_CHARS: usize = 48;
/// That length in the operation that cannot be placed.
const CULPRIT_VALUE_CHARS: usize = 2_000;

/// Formats a value, eliding the middle if it exceeds `max_chars` characters. An absent value is `nil`.
#[must_use]
pub fn value(history: &RecordedHistory, value: ValueId, max_chars: usize) -> String {
    let whole = match history.values.get(value) {
        None => return "nil".into(),
        Some((ValueKind::Text, bytes)) => {
            format!("\"{}\"", String::from_utf8_lossy(bytes).escape_debug())
        }
        Some((ValueKind::Other, bytes)) => String::from_utf8_lossy(bytes).into_owned(),
    };
    let count = whole.chars().count();
    if count <= max_chars {
        return whole;
    }
    let (head, tail) = (max_chars / 3, max_chars - max_chars / 3);
    let start: String = whole.chars().take(head).collect();
    let end: String = whole.chars().skip(count - tail).collect();
    format!("{start}…{end}")
}

/// Formats an operation and its result, such as `cas [1 2] → saw 3`.
#[must_use]
pub fn action(history: &RecordedHistory, operation: &RecordedOperation) -> String {
    action_within(history, operation, VALUE_CHARS)
}

/// Formats every step of a transaction, because any of them may be the one that matters.
fn transaction(history: &RecordedHistory, steps: ValueId, max_chars: usize) -> String {
    let list = |list, show: &dyn Fn(ValueId) -> String| match history.values.members(list) {
        Some(members) => format!(
            "[{}]",
            Vec::from_iter(members.iter().map(|it| show(*it))).join(",")
        ),
        None => value(history, list, max_chars),
    };
    let steps = list(steps, &|step| {
        list(step, &|part| value(history, part, max_chars))
    });
    format!("txn {steps}")
}

fn action_within(
    history: &RecordedHistory,
    operation: &RecordedOperation,
    max_chars: usize,
) -> String {
    let show = |shown| value(history, shown, max_chars);
    let asked = match operation.asked {
        Invocation::Read => "read".into(),
        Invocation::Write(value) => format!("write {}", show(value)),
        Invocation::Append(value) => format!("append {}", show(value)),
        Invocation::Cas { expected, new } => format!("cas [{} {}]", show(expected), show(new)),
        Invocation::Delete => "delete".into(),
        Invocation::Enqueue(value) => format!("enqueue {}", show(value)),
        Invocation::Dequeue => "dequeue".into(),
        Invocation::Add(value) => format!("add {}", show(value)),
        Invocation::Remove(value) => format!("remove {}", show(value)),
        Invocation::Contains(value) => format!("contains {}", show(value)),
        Invocation::Txn(steps) => transaction(history, steps, max_chars),
    };
    match (operation.asked, operation.outcome) {
        (Invocation::Txn(_), Outcome::Ok(value)) if value != ABSENT => {
            transaction(history, value, max_chars)
        }
        (Invocation::Read | Invocation::Dequeue, Outcome::Ok(value)) => {
            format!("{asked} → {}", show(value))
        }
        (
            Invocation::Add(_) | Invocation::Remove(_) | Invocation::Contains(_),
            Outcome::Ok(value),
        ) if value != ABSENT => {
            format!("{asked} → {}", show(value))
        }
        (_, Outcome::Ok(_)) => asked,
        (_, Outcome::Saw(value)) => format!("{asked} → saw {}", show(value)),
        (_, Outcome::Mismatch) => format!("{asked} → mismatch"),
        (_, Outcome::Fail) => format!("{asked} → failed"),
        (_, Outcome::Unknown) => format!("{asked} → unknown"),
    }
}

/// Formats the operation with index `number`, with its process, its times and any line numbers.
#[must_use]
pub fn operation_line(history: &RecordedHistory, number: u32) -> String {
    operation_line_within(history, number, VALUE_CHARS)
}

fn operation_line_within(history: &RecordedHistory, number: u32, max_chars: usize) -> String {
    let operation = &history.operations[number as usize];
    let process = history.process_name(operation.process);
    let end = if operation.outcome == Outcome::Unknown {
        "…".to_string()
    } else {
        operation.ret.to_string()
    };
    let mut line = format!(
        "process {process}: {} at {}..{end}",
        action_within(history, operation, max_chars),
        operation.call
    );
    match operation.lines {
        [0, _] => {}
        [call, 0] => _ = write!(line, " (line {call})"),
        [call, ret] => _ = write!(line, " (lines {call} and {ret})"),
    }
    line
}

/// Describes a contradiction in one sentence, followed by its operations on separate lines.
#[must_use]
pub fn contradiction(history: &RecordedHistory, contradiction: &Contradiction) -> String {
    let line = |number: u32| operation_line(history, number);
    match *contradiction {
        Contradiction::Unwritten { operation } => format!(
            "no sequence of writes can have produced the value that this operation observed:\n    {}",
            line(operation)
        ),
        Contradiction::Unmade {
            operation,
            place,
            value: unmade,
        } => {
            let (made, found) = match history.operations[operation as usize].asked {
                Invocation::Dequeue => ("enqueued", "dequeued"),
                Invocation::Txn(_) => ("written", "read"),
                _ => ("added", "observed"),
            };
            let to = if place == ABSENT {
                String::new()
            } else {
                format!(" to {}", value(history, place, 48))
            };
            format!(
                "no operation can have {made} {}{to} before this operation {found} it:\n    {}",
                value(history, unmade, 48),
                line(operation)
            )
        }
        Contradiction::Backwards { first, second } => {
            format!(
                "the values require the first operation to precede the second, but the second \
                 returned before the first was called:\n    {}\n    {}",
                line(first),
                line(second)
            )
        }
        Contradiction::Forked { one, other } => format!(
            "two updates were applied to the same version of the value:\n    {}\n    {}",
            line(one),
            line(other)
        ),
        Contradiction::Torn {
            from,
            to,
            other_from,
            other_to,
        } => {
            let start = |from: Option<u32>| from.map_or_else(|| "the initial value".into(), line);
            format!(
                "the operations on one value must be contiguous, but each of these two groups must \
                 precede the other:\n    from {}\n      to {}\n    from {}\n      to {}",
                start(from),
                line(to),
                start(other_from),
                line(other_to)
            )
        }
        Contradiction::Differs { operation, witness } => {
            format!(
                "the first operation reported a mismatch, but the second shows that the expected \
                 value was current throughout:\n    {}\n    {}",
                line(operation),
                line(witness)
            )
        }
    }
}

/// A violation in one line, such as `c2 saw 1, after 2 was acknowledged at #7`, and what it refers to.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Summary {
    /// The sentence.
    pub text: String,
    /// The values in the sentence, in order.
    pub values: Vec<ValueId>,
    /// The time at which the earlier operation in the sentence completed, if there is one.
    pub earlier_completion: Option<u64>,
}

impl Summary {
    /// Summarises a violation. `client_name` names the client of an operation.
    #[must_use]
    pub fn of(
        history: &RecordedHistory,
        explanation: &Explanation,
        client_name: &dyn Fn(&RecordedOperation) -> String,
    ) -> Self {
        let (values, earlier_completion) = (RefCell::new(Vec::new()), Cell::new(None));
        let of = |number: u32| &history.operations[number as usize];
        let show = |shown| {
            values.borrow_mut().push(shown);
            value(history, shown, 48).trim_matches('"').to_owned()
        };
        let made = |number: u32| match of(number).asked {
            Invocation::Write(new) | Invocation::Append(new) | Invocation::Cas { new, .. } => {
                show(new)
            }
            other => format!("a {}", other.name()),
        };
        let describe = |number: u32| match (of(number).asked, of(number).outcome) {
            (_, Outcome::Saw(found)) | (Invocation::Read, Outcome::Ok(found)) => {
                format!("{} saw {}", client_name(of(number)), show(found))
            }
            _ => format!("{} was acknowledged", made(number)),
        };
        let after = |late: u32, before: u32| {
            let ended = of(before).ret;
            earlier_completion.set(Some(ended));
            format!("{}, after {} at #{ended}", describe(late), describe(before))
        };
        let found = || describe(explanation.operation);
        let text = match explanation.contradiction {
            Some(Contradiction::Backwards { first, second }) => after(first, second),
            Some(Contradiction::Torn {
                to,
                other_from: Some(before),
                other_to,
                ..
            }) if other_to != explanation.operation => after(to, before),
            Some(Contradiction::Torn {
                from: Some(before),
                other_to,
                ..
            }) => after(other_to, before),
            Some(Contradiction::Forked { one, other }) => {
                let (found, one, other) = (found(), made(one), made(other));
                format!("{found}, but {one} and {other} were both applied to the same version")
            }
            Some(Contradiction::Unwritten { .. } | Contradiction::Unmade { .. }) => {
                format!("{}, which no operation can have written by then", found())
            }
            Some(Contradiction::Torn { .. } | Contradiction::Differs { .. }) | None => {
                format!("{}, which no linearization allows", found())
            }
        };
        Self {
            text,
            values: values.take(),
            earlier_completion: earlier_completion.get(),
        }
    }
}

/// Describes why the log order is not a linearization.
#[must_use]
pub fn order_violation(history: &RecordedHistory, refuted: OrderViolation) -> String {
    let line = |number: u32| operation_line(history, number);
    match refuted {
        OrderViolation::Missing { operation } => {
            format!("the log has no position for {}", line(operation))
        }
        OrderViolation::RealTime { earlier, later } => {
            format!(
                "the log order violates real-time order: the first operation is earlier in the \
                 log, but was called after the second returned\n    {}\n    {}",
                line(earlier),
                line(later)
            )
        }
        OrderViolation::Reply { operation } => {
            format!(
                "the log order contradicts the result of {}",
                line(operation)
            )
        }
    }
}

/// Formats a whole counterexample as indented lines.
#[must_use]
pub fn explanation(history: &RecordedHistory, explanation: &Explanation) -> String {
    let mut out = String::new();
    let line = |number: u32| operation_line(history, number);
    let key = history.keys[explanation.key as usize];
    if key != ABSENT {
        _ = writeln!(out, "  on key {}", value(history, key, 80));
    }
    let culprit = operation_line_within(history, explanation.operation, CULPRIT_VALUE_CHARS);
    _ = writeln!(out, "  cannot be placed: {culprit}");
    let (calls, returned) = (
        explanation.prefix.len(),
        explanation.prefix.len() - explanation.open.len(),
    );
    let prefix = if explanation.shortest {
        "the shortest"
    } else {
        "a"
    };
    _ = writeln!(
        out,
        "  its return ends {prefix} non-linearizable prefix: {calls} calls, {returned} returns \
         (pending operations count with their final outcomes)"
    );
    if let Some(found) = &explanation.contradiction {
        _ = writeln!(out, "  contradiction: {}", contradiction(history, found));
    }
    let failed = failed_writes(history, explanation.operation);
    if !failed.is_empty() {
        _ = writeln!(
            out,
            "  these could explain its result, but a `fail` has no effect (an unknown outcome is an `info`):"
        );
        failed
            .iter()
            .for_each(|it| _ = writeln!(out, "    {}", line(*it)));
    }
    let skipped = explanation
        .linearized
        .len()
        .saturating_sub(MAX_SHOWN_OPERATIONS);
    let shown = if skipped > 0 {
        format!("; the last {MAX_SHOWN_OPERATIONS} are")
    } else {
        String::new()
    };
    if explanation.shortest || !explanation.linearized.is_empty() {
        _ = writeln!(
            out,
            "  the longest order found without it has {} operations{shown}:",
            explanation.linearized.len()
        );
    }
    for (at, number) in explanation.linearized.iter().enumerate().skip(skipped) {
        _ = writeln!(out, "    {:>4}. {}", at + 1, line(*number));
    }
    if !explanation.open.is_empty() {
        _ = writeln!(out, "  pending when it returned:");
        for number in explanation.open.iter().take(MAX_SHOWN_OPERATIONS) {
            _ = writeln!(out, "    {}", line(*number));
        }
        if explanation.open.len() > MAX_SHOWN_OPERATIONS {
            _ = writeln!(
                out,
                "    and {} more",
                explanation.open.len() - MAX_SHOWN_OPERATIONS
            );
        }
    }
    out
}
