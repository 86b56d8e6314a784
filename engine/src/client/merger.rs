//! The trait through which a client learns how to merge the operations of a state machine.

use std::fmt::Debug;
use std::panic::RefUnwindSafe;

use super::Call;

/// Rules for joining the operations of several calls into one, and for splitting its result.
///
/// A merged operation shares one request, one session entry and one reply among its calls. It must
/// have the effects and the results of its operations, run one after the other. The client merges
/// only calls that are [submitted](super::ClientCore::submit) at the same time, so none waits for
/// another and each keeps its timeout.
///
/// | the merged call | each of its calls |
/// |---|---|
/// | is answered | gets its own result, and the merged call's position |
/// | times out, is stopped, or has an unknown outcome | gets the same error |
/// | is refused, for example as too large | is sent again alone |
/// | is a read whose result ends early | is sent again alone, if it has no result |
/// | is a write whose result ends early | ends with [`Cause::MissingResult`](super::Cause::MissingResult), if it has no result |
pub trait Merger: Debug + Send + Sync + RefUnwindSafe {
    /// Returns the call's group, or `None` if the call must be sent alone. The client merges only
    /// calls of one group and of one variant of [`Call`].
    ///
    /// Return `None` for any operation that could change the outcome of the others, such as a
    /// malformed one. Separate the operations that [free
    /// space](crate::state_machine::StateMachine::frees_space) from the rest.
    fn group(&self, call: &Call) -> Option<u8>;

    /// Appends `operation`, which has a group, to `merged`. That is empty for the first operation.
    fn append(&self, merged: &mut Vec<u8>, operation: &[u8]);

    /// Removes the result of `operation` from the front of `results`, and returns it. Returns
    /// `None` if it is not there.
    ///
    /// The client calls this for each operation in the order of [`append`](Self::append), until it
    /// returns `None`.
    fn take_result<'a>(&self, operation: &[u8], results: &mut &'a [u8]) -> Option<&'a [u8]>;
}
