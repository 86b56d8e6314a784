//! Makes a replica's state diverge, and explains the halts that follow.

use synod_adapter::process::Output;
use synod_engine::ids::CommandPosition;
use synod_engine::key_value::{Operation, OperationResult};
use synod_engine::node::Node;
use synod_engine::probe::Probe;
use synod_engine::status::HaltCause;
use synod_engine::streaming::StreamingStateMachine;

/// A key that no client can use. It is part of the state's digest and of its snapshots.
const KEY: &[u8] = b"\0diverged";

/// Writes [`KEY`] without a command. Each replica writes another value. Returns `false` if the node
/// has no state yet.
pub(super) fn diverge<M: StreamingStateMachine, P: Probe>(node: &mut Node<M, P>) -> bool {
    let Some(member) = node.member_id() else {
        return false;
    };
    let (mut operation, value) = (Vec::new(), &[member.node.0]);
    Operation::Put { key: KEY, value }.encode(&mut operation);
    node.corrupt_state(|state| {
        state.apply(CommandPosition::default(), &operation, &mut Vec::new());
    });
    true
}

/// Whether the node's state has [`KEY`].
pub(super) fn has_diverged<M: StreamingStateMachine, P: Probe>(node: &Node<M, P>) -> bool {
    let Some(replica) = node.replica() else {
        return false;
    };
    let (mut operation, mut result) = (Vec::new(), Vec::new());
    Operation::Get { key: KEY }.encode(&mut operation);
    replica.machine().read(&operation, &mut result);
    OperationResult::decode(&result) != Some(OperationResult::Value(None))
}

/// Gives the halt among the `outputs` of a step its detailed cause, if it has one.
#[inline]
pub(super) fn explain_halt<M: StreamingStateMachine, P: Probe>(
    node: &Node<M, P>,
    outputs: &mut [Output],
) {
    let Some(Output::Halt { reason, damaged }) = outputs.last_mut() else {
        return;
    };
    if let Some(unsupported) = node.unsupported() {
        *reason = format!("{reason}: {unsupported}");
    }
    if let Some(cause) = node.halt_cause() {
        *reason = cause.to_string();
        *damaged = matches!(cause, HaltCause::HaltedEarlier(_) | HaltCause::OldCopy(_))
            || has_diverged(node);
    }
}
