//! Normalises transactions such as `[[:read x nil] [:write y 2]]`.
//!
//! The stored form is `[["read", x], ["write", y, 2]]`. A read with a known result is
//! `["read", x, 7]`.

use crate::history::input::convention::Nil;
use crate::history::input::edn::Edn;
use crate::history::input::line_error::EventError;
use crate::history::values::{ABSENT, ValueId, Values};

const EXPECTED: EventError = EventError::InvalidArgument(
    "the value of a txn",
    "a list of [read key value] and [write key value]; [append key element] needs `--model list-append`",
);

/// Whether `value` is a transaction with an `[:append key element]` step.
pub fn is_list_append(value: &Edn) -> bool {
    let appends = |step: &Edn| matches!(step, Edn::List(step) if step.len() == 3 && step[0].name() == Some("append"));
    matches!(value, Edn::List(steps) if steps.iter().any(appends))
}

/// Whether `value` is a transaction of reads and writes.
pub fn is_read_write(value: &Edn) -> bool {
    let accesses = |step: &Edn| matches!(step, Edn::List(step) if step.len() == 3 && matches!(step[0].name(), Some("r" | "w" | "read" | "write")));
    matches!(value, Edn::List(steps) if !steps.is_empty() && steps.iter().all(accesses))
}

/// One read or write of a transaction, as parsed.
struct ParsedAccess {
    writes: bool,
    key: ValueId,
    value: ValueId,
}

fn parts(transaction: ValueId, values: &Values) -> Option<Vec<ParsedAccess>> {
    let part = |part: &ValueId| {
        let (name, key, value) = match *values.members(*part)? {
            [name, key] => (name, key, ABSENT),
            [name, key, value] => (name, key, value),
            _ => return None,
        };
        let writes = match values.bytes(name) {
            b"read" | b":read" | b"r" | b":r" => false,
            b"write" | b":write" | b"w" | b":w" => true,
            _ => return None,
        };
        Some(ParsedAccess { writes, key, value })
    };
    values.members(transaction)?.iter().map(part).collect()
}

fn intern_transaction(
    parts: &[ParsedAccess],
    reads: impl Fn(&ParsedAccess) -> bool,
    values: &mut Values,
) -> ValueId {
    let [read, write] = ["read", "write"].map(|name| values.text(name.as_bytes()));
    let parts: Vec<ValueId> = parts
        .iter()
        .map(|part| {
            if part.writes {
                values.list(&[write, part.key, part.value])
            } else if reads(part) {
                values.list(&[read, part.key, part.value])
            } else {
                values.list(&[read, part.key])
            }
        })
        .collect();
    values.list(&parts)
}

/// Normalises the transaction of an invocation.
///
/// # Errors
/// The value is not a list of reads and writes.
pub fn called(transaction: ValueId, values: &mut Values) -> Result<ValueId, EventError> {
    let parts = parts(transaction, values).ok_or(EXPECTED)?;
    Ok(intern_transaction(&parts, |_| false, values))
}

/// Normalises the transaction of a completion, keeping the results of its reads.
///
/// # Errors
/// The value is not a list of reads and writes, or does not match the invocation `asked`.
pub fn returned(
    asked: ValueId,
    transaction: ValueId,
    nil: Nil,
    values: &mut Values,
) -> Result<ValueId, EventError> {
    let parts = parts(transaction, values).ok_or(EXPECTED)?;
    if intern_transaction(&parts, |_| false, values) != asked {
        return Err(EventError::OtherTransaction);
    }
    let reads = |part: &ParsedAccess| part.value != ABSENT || nil == Nil::Absent;
    Ok(intern_transaction(&parts, reads, values))
}
