//! Operations that the engine's client has merged: a tag, and then each operation after its length. The
//! results have the same form, without the tag.

use synod_engine::client::{Call, Merger};
use synod_engine::ids::CommandPosition;
use synod_engine::key_value::KeyValue;
use synod_engine::state_machine::StateMachine;

/// No operation of the key-value store starts with this byte.
const TAG: u8 = 0xfe;
/// A merged read ends after this many results, as it would at a limit on the size of a reply.
pub(super) const READS_MAX: usize = 2;

#[derive(Debug)]
pub(crate) struct OperationMerger;

impl Merger for OperationMerger {
    /// Assigns arbitrary groups, so that a run has several groups and some calls that are sent alone.
    fn group(&self, call: &Call) -> Option<u8> {
        Some(call.operation().last()? % 8)
            .filter(|it| *it != 2)
            .map(|it| it / 6)
    }

    fn append(&self, merged: &mut Vec<u8>, operation: &[u8]) {
        if merged.is_empty() {
            merged.push(TAG);
        }
        put(merged, operation);
    }

    fn take_result<'a>(&self, _: &[u8], results: &mut &'a [u8]) -> Option<&'a [u8]> {
        take(results)
    }
}

#[inline]
pub(super) fn is_merged(operation: &[u8]) -> bool {
    operation.first() == Some(&TAG)
}

/// Applies an operation that may be merged.
#[inline]
pub(super) fn apply(
    store: &mut KeyValue,
    place: CommandPosition,
    operation: &[u8],
    result: &mut Vec<u8>,
) {
    if is_merged(operation) {
        run(operation, usize::MAX, result, &mut |part, result| {
            store.apply(place, part, result)
        });
    } else {
        store.apply(place, operation, result);
    }
}

/// Returns the most that an operation, which may be merged, adds to the state and to the cached results.
#[inline]
pub(super) fn max_growth(store: &KeyValue, operation: &[u8], earlier_bytes: u64) -> u64 {
    let Some(mut rest) = operation.strip_prefix(&[TAG]) else {
        return store.max_growth(operation, earlier_bytes);
    };
    let earlier_bytes = earlier_bytes + operation.len() as u64;
    let parts = std::iter::from_fn(|| take(&mut rest));
    parts
        .map(|part| 8 + store.max_growth(part, earlier_bytes))
        .sum()
}

/// Runs up to `most` parts of a merged operation.
#[cold]
pub(super) fn run(
    merged: &[u8],
    most: usize,
    results: &mut Vec<u8>,
    execute: &mut dyn FnMut(&[u8], &mut Vec<u8>),
) {
    let mut rest = &merged[1..];
    for operation in std::iter::from_fn(|| take(&mut rest)).take(most) {
        let mut result = Vec::new();
        execute(operation, &mut result);
        put(results, &result);
    }
}

fn put(out: &mut Vec<u8>, part: &[u8]) {
    out.extend((part.len() as u64).to_le_bytes());
    out.extend(part);
}

fn take<'a>(rest: &mut &'a [u8]) -> Option<&'a [u8]> {
    let length = u64::from_le_bytes(rest.split_off(..8)?.try_into().ok()?);
    rest.split_off(..usize::try_from(length).ok()?)
}
