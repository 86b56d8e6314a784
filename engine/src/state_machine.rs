//! The trait that an application implements to be replicated.

use std::ops::RangeInclusive;

use synod_port::files::Bytes;

use crate::ids::CommandPosition;
use crate::membership::{ClusterVersion, MachineVersion};

/// A deterministic state machine that the engine replicates.
/// [`KeyValue`](crate::key_value::KeyValue) is an example.
///
/// Every replica applies the same operations in the same order and must reach the same state. No
/// method may depend on a clock, randomness or hash iteration order. The node calls all methods
/// from within [`Node::step`](crate::node::Node::step), so a slow method delays all requests, and
/// the host must send [keepalives](crate::node::Keepalive) meanwhile. Every `result` and `out` is
/// empty when a method gets it.
///
/// To take a snapshot, the node clones the state machine and [saves](Self::save) the clone over
/// several steps, while the original keeps applying operations. Cloning and saving one piece should
/// be fast even for a large state. A state that cannot be cloned implements
/// [`StreamingStateMachine`](crate::streaming::StreamingStateMachine) instead.
pub trait StateMachine: Clone {
    /// Applies a committed operation, and appends its result to `result`.
    ///
    /// Every replica calls this in log order, and at most once for each request of a session. After
    /// a restart, a replica applies the operations since its snapshot again. `place` is the
    /// operation's position in the log; it increases with each call and is the same on every
    /// replica.
    ///
    /// An invalid operation must still produce a result, the same on every replica. A result must
    /// be shorter than 4 GiB. Sessions cache results, so clients should fetch large data in parts.
    fn apply(&mut self, place: CommandPosition, operation: &[u8], result: &mut Vec<u8>);

    /// Answers a read-only operation from the current state, and appends its result to `result`.
    ///
    /// The leader calls this for a [`Request::Read`](crate::message::Request::Read), once it has
    /// confirmed its leadership and applied all slots that the read must see. A read must not
    /// change the state. The operation may be invalid, and that of a backup is empty.
    fn read(&self, operation: &[u8], result: &mut Vec<u8>);

    /// Returns a digest of the state. Equal states must have equal digests on every machine.
    ///
    /// Instrumentation and assertions use the digest to compare replicas, possibly after every
    /// slot, so it should be cheap.
    fn digest(&self) -> u64;

    /// Appends piece number `piece` of the serialised state to `out`, and returns whether another
    /// piece follows.
    ///
    /// The node calls this on a clone, with `piece` counting from 0, until it returns `false`. A
    /// small state can be one piece. Equal states must give the same concatenated bytes on every
    /// machine, although the boundaries between pieces may differ.
    fn save(&self, piece: u64, out: &mut Vec<u8>) -> bool;

    /// Restores a state from the concatenated pieces of [`save`](Self::save).
    ///
    /// The node calls this for its own snapshot at boot, and for a snapshot from a peer. Return
    /// `None` if the bytes are invalid; the node then halts with
    /// [`Halt::SnapshotForeign`](crate::io::Halt::SnapshotForeign).
    fn load(bytes: &[u8]) -> Option<Self>;

    /// Restores a state piece by piece, as
    /// [`StreamingStateMachine::load`](crate::streaming::StreamingStateMachine::load) specifies.
    ///
    /// The default consumes nothing until the last call, so the node collects all bytes in memory
    /// and passes them to [`load`](Self::load) in one step. A large state should override it.
    fn load_piece(&self, partial: &mut Option<Self>, bytes: &[u8], is_last: bool) -> Option<usize> {
        if !is_last {
            return Some(0);
        }
        *partial = Some(Self::load(bytes)?);
        Some(bytes.len())
    }

    /// Returns the versions of its rules that this build can execute. The answer must not depend on
    /// the state.
    ///
    /// A change to the result or the effect of any operation, to the digest, or to the snapshot format
    /// needs a new version. Until [`raise_machine_version`](Self::raise_machine_version), the build
    /// must behave exactly as its predecessor. A node halts on data of a version outside this range.
    fn machine_versions(&self) -> RangeInclusive<MachineVersion> {
        MachineVersion::FIRST..=MachineVersion::FIRST
    }

    /// Migrates the state from the previous machine version to `version`, whose rules hold from here on.
    ///
    /// A raise is a log entry. Every replica applies it once, at the same position, and loading a
    /// snapshot does not repeat it. The state must therefore record which rules hold.
    fn raise_machine_version(&mut self, version: MachineVersion) {
        let _ = version;
    }

    /// Returns the description of an I/O error that a method or a background commit has met.
    ///
    /// The failed method records the error and returns; its result is discarded. The node asks after
    /// every operation, piece and step. It halts before it sends or stores anything that depends on
    /// the failed call, and its next boot repeats the work. An error that every replica would meet,
    /// such as an invalid operation, belongs in the result instead.
    fn io_error(&self) -> Option<String> {
        None
    }

    /// Notes that the engine's cluster version has been raised to `version`. To change the rules of
    /// an application, use [`machine_versions`](Self::machine_versions) instead.
    ///
    /// Every replica calls this in log order, when it applies the raise. Loading a snapshot does not
    /// repeat the call, so a state machine that depends on the version must save it. It must ignore a
    /// version that it has already reached: a restored cluster starts at the first version again.
    /// It must also ignore version 2, which some builds apply without this call.
    fn raise_version(&mut self, version: ClusterVersion) {
        let _ = version;
    }

    /// Whether the leader must [`prepare`](Self::prepare_batch) `operation` before it enters the log.
    #[doc(hidden)]
    fn needs_preparation(&self, operation: &[u8]) -> bool {
        let _ = operation;
        false
    }

    /// Returns the replacements for a non-empty prefix of `operations`, which enter the log. They have at
    /// most 16 MiB in total. `None` refuses an operation that would grow the state, unless it `may_grow`.
    ///
    /// Only the leader calls this, once it has applied all earlier slots, so the method need not be
    /// deterministic. It must leave the state as it was. The results are applied to this state, in order,
    /// or not at all, except that a session may skip its command if its client has broken the rules.
    ///
    /// The method is for `synod-kv`. The simulation of a `Workload` does not call it.
    #[doc(hidden)]
    fn prepare_batch(&mut self, operations: &[Bytes], may_grow: bool) -> Vec<Option<Bytes>> {
        let _ = may_grow;
        operations.iter().cloned().map(Some).collect()
    }

    /// Whether `operation` cannot grow the state, like a deletion. A cluster that has reached the limit of
    /// its [disks](crate::log#disk-space) refuses all other operations.
    ///
    /// This method and the next two affect only admission, so their answers may differ between replicas.
    fn frees_space(&self, operation: &[u8]) -> bool {
        let _ = operation;
        false
    }

    /// Returns the total length of the pieces of [`save`](Self::save), or a close upper bound, if that is
    /// cheap to tell. The node asks after every slot.
    ///
    /// Otherwise the node assumes that an operation grows the state by at most its own length, and measures the
    /// state by saving a clone when that estimate reaches that limit.
    fn saved_bytes(&self) -> Option<u64> {
        None
    }

    /// Returns an upper bound on the bytes that `operation` adds to the saved state, plus the length of its
    /// result, which a session caches. Operations with `earlier_bytes` in total may be applied before it.
    ///
    /// The leader admits the operation only if every voter holds disk space for that much. The default is the
    /// length of the operation.
    fn max_growth(&self, operation: &[u8], earlier_bytes: u64) -> u64 {
        let _ = earlier_bytes;
        operation.len() as u64
    }
}
