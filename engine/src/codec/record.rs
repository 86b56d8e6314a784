//! The encoding of log records, which the [`log`](crate::log#records) module specifies.

use std::sync::Arc;

use crate::codec::Malformed;
use crate::codec::wire::{Reader, put_ballot, put_count, put_slot, put_u8};
use crate::command::Value;
use crate::ids::Slot;
use crate::record::Record;

const VOTE: u8 = 1;
const LEARNED: u8 = 2;
const CHOSEN_BELOW: u8 = 3;
const INSTALLED: u8 = 4;

/// The maximum size of a record without its value, in bytes.
pub const OVERHEAD: usize = 4 + 1 + 8 + 9;

/// Returns the encoded size of a record, in bytes.
#[must_use]
pub fn encoded_len(record: &Record) -> usize {
    match record {
        Record::Vote { value, .. } => OVERHEAD + value.0.len(),
        Record::Learned { value, .. } => 4 + 1 + 8 + value.0.len(),
        Record::ChosenBelow { .. } => 4 + 1 + 8 + 8,
        Record::Installed { .. } => 4 + 1 + 8,
    }
}

/// Appends the encoded record to `out`.
pub fn put(out: &mut Vec<u8>, record: &Record) {
    put_count(out, encoded_len(record) - 4);
    match record {
        Record::Vote {
            slot,
            ballot,
            value,
        } => {
            put_u8(out, VOTE);
            put_slot(out, *slot);
            put_ballot(out, *ballot);
            out.extend_from_slice(&value.0);
        }
        Record::Learned { slot, value } => {
            put_u8(out, LEARNED);
            put_slot(out, *slot);
            out.extend_from_slice(&value.0);
        }
        Record::ChosenBelow { slot, end } => {
            put_u8(out, CHOSEN_BELOW);
            put_slot(out, *slot);
            put_slot(out, *end);
        }
        Record::Installed { slot } => {
            put_u8(out, INSTALLED);
            put_slot(out, *slot);
        }
    }
}

/// Decodes the records in a group's payload, in order. The iterator ends after the first error.
pub fn records(payload: &[u8]) -> impl Iterator<Item = Result<Record, Malformed>> + '_ {
    let mut from = Reader::new(payload);
    std::iter::from_fn(move || {
        if from.is_empty() {
            return None;
        }
        let record = from.bytes().and_then(record);
        if record.is_err() {
            from = Reader::new(&[]);
        }
        Some(record)
    })
}

fn record(bytes: &[u8]) -> Result<Record, Malformed> {
    let mut from = Reader::new(bytes);
    let (kind, slot) = (from.u8()?, from.slot()?);
    match kind {
        VOTE => {
            let ballot = from.ballot()?;
            Ok(Record::Vote {
                slot,
                ballot,
                value: Value(Arc::from(from.rest())),
            })
        }
        LEARNED => Ok(Record::Learned {
            slot,
            value: Value(Arc::from(from.rest())),
        }),
        CHOSEN_BELOW => {
            let end = if from.is_empty() {
                Slot::MAX
            } else {
                from.slot()?
            };
            from.end().map(|()| Record::ChosenBelow { slot, end })
        }
        INSTALLED => from.end().map(|()| Record::Installed { slot }),
        _ => Err(Malformed::Unknown("kind of record")),
    }
}
