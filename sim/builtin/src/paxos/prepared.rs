//! Compare-and-sets that the leader evaluates before they enter the log, as `synod-kv` does with scripts.
//!
//! A batch that is applied to a different state than it was prepared from gives a wrong result.

use synod_adapter::settings::SubjectOption;
use synod_engine::ids::CommandPosition;
use synod_engine::key_value::{KeyValue, Operation, OperationResult};
use synod_engine::state_machine::StateMachine;
use synod_port::files::Bytes;

pub(crate) const WRITES: SubjectOption = SubjectOption {
    name: "writes",
    values: &["logged", "prepared"],
    doc: "With `prepared`, the leader replaces a compare-and-set that succeeds by a put.",
};

/// A batch ends after this many operations, as it would at a limit on its size.
const OPERATIONS_MAX: usize = 5;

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
        Some(put.into())
    };
    operations
        .iter()
        .take(OPERATIONS_MAX)
        .map(prepare)
        .collect()
}
