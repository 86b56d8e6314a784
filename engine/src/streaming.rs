//! The trait for state machines that are too large to copy, or to hold as bytes in memory.

use std::ops::RangeInclusive;

use synod_port::files::Bytes;

use crate::ids::CommandPosition;
use crate::membership::{ClusterVersion, MachineVersion};
use crate::state_machine::StateMachine;

/// A deterministic state machine that is saved and loaded piece by piece, and need not be `Clone`.
///
/// This is the trait that a [`Node`](crate::node::Node) requires. Every [`StateMachine`] implements
/// it, with a clone as its checkpoint. The rules of that trait for determinism and for the duration
/// of a call hold here too.
///
/// # Example
///
/// An append-only list. A checkpoint shares the items, and remembers how many there were.
///
/// ```
/// use std::sync::{Arc, Mutex};
///
/// use synod_engine::ids::CommandPosition;
/// use synod_engine::streaming::StreamingStateMachine;
///
/// #[derive(Default)]
/// struct List(Arc<Mutex<Vec<u8>>>);
///
/// impl StreamingStateMachine for List {
///     type Checkpoint = (Arc<Mutex<Vec<u8>>>, usize);
///
///     fn apply(&mut self, _: CommandPosition, operation: &[u8], _: &mut Vec<u8>) {
///         self.0.lock().unwrap().extend(operation);
///     }
///
///     fn read(&self, _: &[u8], result: &mut Vec<u8>) {
///         result.extend(self.0.lock().unwrap().last());
///     }
///
///     fn digest(&self) -> u64 {
///         self.0.lock().unwrap().len() as u64
///     }
///
///     fn checkpoint(&self) -> Self::Checkpoint {
///         (self.0.clone(), self.0.lock().unwrap().len())
///     }
///
///     fn save((items, length): &mut Self::Checkpoint, piece: u64, out: &mut Vec<u8>) -> bool {
///         let start = piece as usize * 4096;
///         let end = (start + 4096).min(*length);
///         out.extend(&items.lock().unwrap()[start..end]);
///         end < *length
///     }
///
///     fn load(&self, partial: &mut Option<Self>, bytes: &[u8], _: bool) -> Option<usize> {
///         partial.get_or_insert_default().0.lock().unwrap().extend(bytes);
///         Some(bytes.len())
///     }
/// }
///
/// let (mut list, mut bytes, mut restored) = (List::default(), Vec::new(), None);
/// list.apply(CommandPosition::default(), b"abc", &mut Vec::new());
/// let mut checkpoint = list.checkpoint();
/// list.apply(CommandPosition::default(), b"later", &mut Vec::new());
/// assert!(!List::save(&mut checkpoint, 0, &mut bytes));
/// list.load(&mut restored, &bytes, true);
/// assert_eq!(restored.unwrap().digest(), 3);
/// ```
pub trait StreamingStateMachine: Sized {
    /// A view of the state that later operations do not change, such as a copy-on-write root or a
    /// read transaction.
    type Checkpoint;

    /// Applies a committed operation. See [`StateMachine::apply`].
    fn apply(&mut self, place: CommandPosition, operation: &[u8], result: &mut Vec<u8>);

    /// Answers a read-only operation. See [`StateMachine::read`].
    fn read(&self, operation: &[u8], result: &mut Vec<u8>);

    /// Returns a digest of the state. See [`StateMachine::digest`].
    fn digest(&self) -> u64;

    /// Returns a view of the current state. The node calls this between two slots, and drops the
    /// view once the snapshot is durable or abandoned.
    fn checkpoint(&self) -> Self::Checkpoint;

    /// Appends piece number `piece` of the serialised checkpoint to `out`, and returns whether
    /// another piece follows. The node holds one piece in memory at a time.
    ///
    /// `piece` counts up from 0, and starts from 0 again after a failed disk write. The bytes are
    /// opaque to the node, and may differ between replicas in the same state. If they are equal, an
    /// interrupted transfer can continue from another peer.
    fn save(checkpoint: &mut Self::Checkpoint, piece: u64, out: &mut Vec<u8>) -> bool;

    /// Loads a prefix of `bytes` into `partial`, and returns the length of that prefix, or `None`
    /// if the bytes are invalid.
    ///
    /// `partial` is `None` at the start of a snapshot. The node passes the unconsumed bytes again,
    /// followed by the next ones. `is_last` marks the last call, which must consume everything and
    /// leave the complete state in `partial`.
    ///
    /// `self` is the current state, which stays in use. The new state may share data or storage
    /// with it. The node drops `partial` if the snapshot turns out to be corrupt or is no longer
    /// needed, and otherwise replaces `self` with it. The snapshot's checksum is only known at its
    /// end, so no sequence of bytes may cause a panic.
    fn load(&self, partial: &mut Option<Self>, bytes: &[u8], is_last: bool) -> Option<usize>;

    /// Returns the versions that this build can execute. See [`StateMachine::machine_versions`].
    fn machine_versions(&self) -> RangeInclusive<MachineVersion> {
        MachineVersion::FIRST..=MachineVersion::FIRST
    }

    /// Migrates the state to the next version. See [`StateMachine::raise_machine_version`].
    fn raise_machine_version(&mut self, version: MachineVersion) {
        let _ = version;
    }

    /// Returns an error that halts this node. See [`StateMachine::io_error`].
    fn io_error(&self) -> Option<String> {
        None
    }

    /// Like [`io_error`](Self::io_error), for an error that [`save`](Self::save) has recorded in
    /// `checkpoint`.
    fn save_error(checkpoint: &Self::Checkpoint) -> Option<String> {
        let _ = checkpoint;
        None
    }

    /// Notes a raise of the cluster version. See [`StateMachine::raise_version`].
    fn raise_version(&mut self, version: ClusterVersion) {
        let _ = version;
    }

    /// See [`StateMachine::needs_preparation`].
    #[doc(hidden)]
    fn needs_preparation(&self, _operation: &[u8]) -> bool {
        false
    }

    /// See [`StateMachine::prepare_batch`].
    #[doc(hidden)]
    fn prepare_batch(&mut self, operations: &[Bytes], _may_grow: bool) -> Vec<Option<Bytes>> {
        operations.iter().cloned().map(Some).collect()
    }

    /// Whether `operation` cannot grow the state. See [`StateMachine::frees_space`].
    fn frees_space(&self, operation: &[u8]) -> bool {
        let _ = operation;
        false
    }

    /// Returns the length of the saved state, if it is known. See [`StateMachine::saved_bytes`].
    fn saved_bytes(&self) -> Option<u64> {
        None
    }

    /// Returns the most that `operation` adds to a snapshot. See [`StateMachine::max_growth`].
    fn max_growth(&self, operation: &[u8], earlier_bytes: u64) -> u64 {
        let _ = earlier_bytes;
        operation.len() as u64
    }
}

impl<M: StateMachine> StreamingStateMachine for M {
    type Checkpoint = Self;

    #[inline]
    fn apply(&mut self, place: CommandPosition, operation: &[u8], result: &mut Vec<u8>) {
        StateMachine::apply(self, place, operation, result);
    }

    #[inline]
    fn read(&self, operation: &[u8], result: &mut Vec<u8>) {
        StateMachine::read(self, operation, result);
    }

    #[inline]
    fn digest(&self) -> u64 {
        StateMachine::digest(self)
    }

    fn checkpoint(&self) -> Self {
        self.clone()
    }

    fn save(checkpoint: &mut Self, piece: u64, out: &mut Vec<u8>) -> bool {
        StateMachine::save(checkpoint, piece, out)
    }

    fn load(&self, partial: &mut Option<Self>, bytes: &[u8], is_last: bool) -> Option<usize> {
        self.load_piece(partial, bytes, is_last)
    }

    #[inline]
    fn machine_versions(&self) -> RangeInclusive<MachineVersion> {
        StateMachine::machine_versions(self)
    }

    fn raise_machine_version(&mut self, version: MachineVersion) {
        StateMachine::raise_machine_version(self, version);
    }

    #[inline]
    fn io_error(&self) -> Option<String> {
        StateMachine::io_error(self)
    }

    fn save_error(checkpoint: &Self) -> Option<String> {
        StateMachine::io_error(checkpoint)
    }

    fn raise_version(&mut self, version: ClusterVersion) {
        StateMachine::raise_version(self, version);
    }

    #[inline]
    fn needs_preparation(&self, operation: &[u8]) -> bool {
        StateMachine::needs_preparation(self, operation)
    }

    fn prepare_batch(&mut self, operations: &[Bytes], may_grow: bool) -> Vec<Option<Bytes>> {
        StateMachine::prepare_batch(self, operations, may_grow)
    }

    #[inline]
    fn frees_space(&self, operation: &[u8]) -> bool {
        StateMachine::frees_space(self, operation)
    }

    #[inline]
    fn saved_bytes(&self) -> Option<u64> {
        StateMachine::saved_bytes(self)
    }

    #[inline]
    fn max_growth(&self, operation: &[u8], earlier_bytes: u64) -> u64 {
        StateMachine::max_growth(self, operation, earlier_bytes)
    }
}
