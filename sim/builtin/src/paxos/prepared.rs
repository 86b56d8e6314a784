//! Compare-and-sets that the leader evaluates before they enter the log, as `synod-kv` does with scripts.
//!
//! A batch that is applied to a different state than it was prepared from gives a wrong result.
//! The replacement of a long value is padded, because the effects of a script can dwarf any request.

use synod_adapter::ids::Client;
use synod_adapter::process::Output;
use synod_adapter::settings::SubjectOption;
use synod_engine::codec::request::{decode_reply, encode_reply};
use synod_engine::ids::CommandPosition;
use synod_engine::key_value::{KeyValue, Operation, OperationResult};
use synod_engine::message::{Outcome, RequestId};
use synod_engine::state_machine::StateMachine;
use synod_port::files::Bytes;

pub(crate) const WRITES: SubjectOption = SubjectOption {
    name: "writes",
    values: &["logged", "prepared"],
    doc: "With `prepared`, the leader replaces a compare-and-set that succeeds by a put, which it pads to 24 times its size if the value has 1 KiB or more.",
};

/// A batch ends after this many operations, as it would at a limit on its size.
const OPERATIONS_MAX: usize = 5;

/// A replacement is padded if its value has at least this many bytes.
const PADDED_FROM_BYTES: usize = 1 << 10;
/// The padding is this many times as long as the value.
const PADDING_FACTOR: usize = 23;
/// Starts a padded operation, and no other. Its length follows, and then the operation and the padding.
const PADDED: u8 = 0xfd;

/// Returns the length of a value of `bytes` with the padding that its replacement has.
pub(super) const fn padded_bytes(bytes: u64) -> u64 {
    if bytes < PADDED_FROM_BYTES as u64 {
        bytes
    } else {
        bytes * (1 + PADDING_FACTOR as u64)
    }
}

/// Returns `operation` without its padding.
#[inline]
pub(super) fn unpadded(operation: &[u8]) -> &[u8] {
    let inner = operation.strip_prefix(&[PADDED]).and_then(|rest| {
        let (length, rest) = rest.split_first_chunk()?;
        rest.get(..usize::try_from(u64::from_le_bytes(*length)).ok()?)
    });
    inner.unwrap_or(operation)
}

/// Tells `client` not to retry `request`, for which the disks have no room, in the replies of this step.
pub(super) fn make_refusal_final(client: Client, request: RequestId, out: &mut [Output]) {
    for output in out {
        if let Output::Reply { to, bytes } = output
            && let Ok((header, mut reply)) = decode_reply(bytes)
            && (*to, reply.to, &reply.outcome) == (client, request, &Outcome::Busy)
        {
            reply.outcome = Outcome::TooLarge;
            *bytes = encode_reply(
                &mut Vec::new(),
                header.cluster,
                header.sender,
                header.incarnation,
                &reply,
            );
        }
    }
}

pub(super) fn is_cas(operation: &[u8]) -> bool {
    matches!(
        Operation::decode(operation),
        Some(Operation::CompareAndSet { .. })
    )
}

/// Returns the replacements of the first `operations`.
pub(super) fn batch(
    mut store: KeyValue,
    operations: &[Bytes],
    may_grow: bool,
) -> Vec<Option<Bytes>> {
    let prepare = |operation: &Bytes| {
        if !may_grow && !store.frees_space(operation) {
            return None;
        }
        let mut result = Vec::new();
        super::merged::apply(
            &mut store,
            CommandPosition::default(),
            operation,
            &mut result,
        );
        let (Some(Operation::CompareAndSet { key, new, .. }), Some(OperationResult::Done)) = (
            Operation::decode(operation),
            OperationResult::decode(&result),
        ) else {
            return Some(operation.clone());
        };
        let mut put = Vec::new();
        Operation::Put { key, value: new }.encode(&mut put);
        if new.len() >= PADDED_FROM_BYTES {
            let (length, padding) = (put.len() as u64, vec![0; PADDING_FACTOR * new.len()]);
            put = [&[PADDED][..], &length.to_le_bytes(), &put, &padding].concat();
        }
        Some(put.into())
    };
    operations
        .iter()
        .take(OPERATIONS_MAX)
        .map(prepare)
        .collect()
}
