//! Interprets the values of events: the arguments of an invocation and the result of a completion.

use crate::history::data_type::BuiltinModel;
use crate::history::input::convention::Nil;
use crate::history::input::edn::Edn;
use crate::history::input::event::{Event, Kind};
use crate::history::input::function::Function;
use crate::history::input::line_error::EventError::{
    self, InvalidArgument, InvalidResult, MissingArgument,
};
use crate::history::input::transaction;
use crate::history::recorded::{Invocation, Outcome, RecordedOperation};
use crate::history::values::{ABSENT, ValueId, Values};

/// The outcome of a completion, which may depend on a convention.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Interpretation {
    /// The outcome under every convention.
    Certain(Outcome),
    /// The outcomes under `--nil absent` and `--nil unknown`.
    Nil([Outcome; 2]),
    /// The outcomes under `--failed-cas mismatch` and `--failed-cas no-effect`.
    FailedCas([Outcome; 2]),
}

/// Interprets an invocation. A lock is a register that is nil or "taken", and a drain is a dequeue
/// until `drain` expands it.
pub fn invocation_of(
    event: &Event,
    data_type: BuiltinModel,
    values: &mut Values,
) -> Result<Invocation, EventError> {
    let value = event.value.as_ref().filter(|value| **value != Edn::Nil);
    let mut intern = |value: &Edn| match data_type {
        BuiltinModel::Set | BuiltinModel::MultiRegister => value.intern_list(values),
        _ => value.intern(values),
    };
    let taken = || Edn::Text("taken".into());
    Ok(match (event.function, value) {
        (Function::Read, _) => Invocation::Read,
        (Function::Delete, _) => Invocation::Delete,
        (Function::Dequeue | Function::Drain, _) => Invocation::Dequeue,
        (Function::Acquire, _) => Invocation::Cas {
            expected: ABSENT,
            new: intern(&taken()),
        },
        (Function::Release, _) => Invocation::Cas {
            expected: intern(&taken()),
            new: ABSENT,
        },
        (Function::Write, _) => {
            let missing = MissingArgument("a write", "the value to write");
            Invocation::Write(intern(event.value.as_ref().ok_or(missing)?))
        }
        (Function::Cas, Some(Edn::List(pair))) if pair.len() == 2 => Invocation::Cas {
            expected: intern(&pair[0]),
            new: intern(&pair[1]),
        },
        (Function::Cas, _) => return Err(InvalidArgument("the value of a cas", "[old, new]")),
        (Function::Append, Some(text @ Edn::Text(_))) => Invocation::Append(intern(text)),
        (Function::Append, _) => return Err(InvalidArgument("the value of an append", "a string")),
        (Function::Enqueue, Some(value)) => Invocation::Enqueue(intern(value)),
        (Function::Enqueue, None) => {
            return Err(MissingArgument(
                "an enqueue",
                "the value to put into the queue",
            ));
        }
        (Function::Increment | Function::Decrement, _) => {
            Invocation::Add(intern(&delta(event.function, value)?))
        }
        (Function::Add, _) if data_type == BuiltinModel::Counter => {
            Invocation::Add(intern(&delta(event.function, value)?))
        }
        (Function::Add, Some(value)) => Invocation::Add(intern(value)),
        (Function::Remove, Some(value)) => Invocation::Remove(intern(value)),
        (Function::Contains, Some(value)) => Invocation::Contains(intern(value)),
        (Function::Add | Function::Remove | Function::Contains, None) => {
            return Err(MissingArgument("an add, remove or contains", "a value"));
        }
        (Function::Txn, Some(value)) => {
            Invocation::Txn(transaction::called(intern(value), values)?)
        }
        (Function::Txn, None) => {
            return Err(MissingArgument("a txn", "a list of reads and writes"));
        }
    })
}

/// The signed amount by which an operation changes a counter.
fn delta(function: Function, value: Option<&Edn>) -> Result<Edn, EventError> {
    let amount = match value {
        None if function != Function::Add => Some(1),
        value => value.and_then(Edn::as_integer::<i64>),
    };
    let sign = if function == Function::Decrement {
        -1
    } else {
        1
    };
    let delta = amount.and_then(|amount| amount.checked_mul(sign));
    let invalid = InvalidArgument("the amount to add to a counter", "a 64-bit integer");
    Ok(Edn::Integer(delta.ok_or(invalid)?.to_string()))
}

/// Interprets the completion of `operation`.
pub fn completed(
    event: &Event,
    operation: &RecordedOperation,
    data_type: BuiltinModel,
    values: &mut Values,
) -> Result<Interpretation, EventError> {
    match (event.kind, operation.asked) {
        (Kind::Ok, _) => succeeded(event, operation, data_type, values),
        (Kind::Fail, Invocation::Cas { expected, .. }) => Ok(failed_cas(event, expected, values)),
        (Kind::Fail, _) => Ok(Interpretation::Certain(Outcome::Fail)),
        (Kind::Info | Kind::Invoke, _) => Ok(Interpretation::Certain(Outcome::Unknown)),
    }
}

fn failed_cas(event: &Event, expected: ValueId, values: &mut Values) -> Interpretation {
    let [mismatch, no_effect] = match event.saw.as_ref().map(|saw| saw.intern(values)) {
        // A cas that saw its expected value cannot have been a mismatch.
        Some(saw) if saw == expected => [Outcome::Saw(values.impossible()), Outcome::Saw(saw)],
        Some(saw) => return Interpretation::Certain(Outcome::Saw(saw)),
        None => [Outcome::Mismatch, Outcome::Fail],
    };
    match event.mismatch {
        Some(true) => Interpretation::Certain(mismatch),
        None if !event.has_error => Interpretation::FailedCas([mismatch, no_effect]),
        _ => Interpretation::Certain(no_effect),
    }
}

fn succeeded(
    event: &Event,
    operation: &RecordedOperation,
    data_type: BuiltinModel,
    values: &mut Values,
) -> Result<Interpretation, EventError> {
    let result = match (operation.asked, event.value.as_ref()) {
        (Invocation::Read | Invocation::Dequeue, None) => {
            return Err(InvalidResult(
                "a read or dequeue",
                "the returned value, or null for none",
            ));
        }
        (Invocation::Dequeue, Some(value)) if event.function == Function::Drain => match value {
            Edn::List(items) if !items.contains(&Edn::Nil) => {
                let items: Vec<ValueId> = items.iter().map(|item| item.intern(values)).collect();
                values.list(&items)
            }
            Edn::Nil => values.list(&[]),
            _ if value.name() == Some("exhausted") => values.list(&[]),
            _ => {
                return Err(InvalidResult(
                    "a drain",
                    "the list of the values that it dequeued",
                ));
            }
        },
        (Invocation::Read | Invocation::Dequeue, Some(Edn::Nil)) => {
            return Ok(Interpretation::Nil([Outcome::Ok(ABSENT), Outcome::Fail]));
        }
        (Invocation::Read, Some(value)) if data_type == BuiltinModel::Set => match value {
            Edn::List(_) => value.intern_list(values),
            Edn::Set(members) => Edn::List(members.clone()).intern_list(values),
            _ => return Err(InvalidResult("a set's read", "a list of its members")),
        },
        (Invocation::Read, Some(value))
            if data_type == BuiltinModel::Counter && value.as_integer::<i64>().is_none() =>
        {
            return Err(InvalidResult("a counter's read", "a 64-bit integer"));
        }
        (Invocation::Read | Invocation::Dequeue, Some(value)) => value.intern(values),
        (Invocation::Contains(_), Some(value)) if value.as_bool().is_some() => value.intern(values),
        (Invocation::Contains(_), _) => return Err(InvalidResult("contains", "true or false")),
        // A completion need not repeat the value of its invocation.
        (_, None | Some(Edn::Nil)) => ABSENT,
        (Invocation::Txn(asked), Some(value)) => {
            let value = value.intern_list(values);
            let absent = transaction::returned(asked, value, Nil::Absent, values)?;
            let unknown = transaction::returned(asked, value, Nil::Unknown, values)?;
            if absent != unknown {
                return Ok(Interpretation::Nil([absent, unknown].map(Outcome::Ok)));
            }
            absent
        }
        (asked, _) if invocation_of(event, data_type, values) == Ok(asked) => ABSENT,
        // `Pairing` notes that this result is ignored.
        (Invocation::Add(_), Some(result))
            if data_type == BuiltinModel::Counter && result.as_integer::<i64>().is_some() =>
        {
            ABSENT
        }
        (Invocation::Add(_) | Invocation::Remove(_), Some(changed))
            if data_type == BuiltinModel::Set && changed.as_bool().is_some() =>
        {
            changed.intern(values)
        }
        _ => return Err(EventError::OtherValue(operation.lines[0])),
    };
    Ok(Interpretation::Certain(Outcome::Ok(result)))
}
