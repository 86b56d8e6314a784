//! A snapshot on its way to the disk.
//!
//! The replica holds a checkpoint and not the bytes. It serialises a little ahead of the disk, and
//! starts again from the checkpoint if a write fails. A fetched snapshot takes the same path, from
//! a checkpoint of the state that was loaded from it.

use super::Storage;
use crate::ids::Slot;
use crate::log::snapshot_file::GROUP_BYTES;
use crate::probe::Probe;
use crate::roles::executor::Executor;
use crate::roles::executor::snapshot_format::FrozenState;
use crate::roles::executor::snapshot_loader::SnapshotLoader;
use crate::streaming::StreamingStateMachine;

/// Serialisation pauses while more than this many bytes wait for the disk.
/// Fixed: the store writes only whole groups, whose size is part of its format.
const WRITE_AHEAD_BYTES: usize = 2 * GROUP_BYTES;

/// A snapshot that is not durable yet.
#[derive(Clone, Hash, Debug)]
pub(super) struct SnapshotWrite<M, C> {
    pub(super) frozen: FrozenState<C>,
    pub(super) expected_length: u64,
    /// Whether the state came from a peer.
    pub(super) is_fetched: bool,
    /// The state in the snapshot, if it was fetched or `check` has loaded it.
    pub(super) loaded: Option<Executor<M>>,
    /// Loads the bytes as they are serialised, for an assertion.
    pub(super) check: Option<SnapshotLoader<M>>,
    /// Whether serialisation has reached the end at least once.
    pub(super) was_serialised: bool,
    /// Whether the node's store has been told of this snapshot.
    pub(super) is_announced: bool,
}

impl<M, C> SnapshotWrite<M, C> {
    /// Returns the write of a snapshot of the applied state.
    pub(super) const fn local(frozen: FrozenState<C>, expected_length: u64) -> Self {
        Self {
            frozen,
            expected_length,
            is_fetched: false,
            loaded: None,
            check: None,
            was_serialised: false,
            is_announced: false,
        }
    }

    /// The first slot that is not in the snapshot.
    pub(super) const fn below(&self) -> Slot {
        self.frozen.snapshot().below
    }

    /// Whether bytes have been handed to the disk.
    pub(super) const fn is_saving(&self) -> bool {
        self.was_serialised || self.frozen.taken() > 0
    }

    /// Whether there is more to serialise, and room for it.
    pub(super) fn can_serialise(&self, storage: Storage) -> bool {
        let has_room = self.frozen.buffered().len() <= WRITE_AHEAD_BYTES;
        !self.frozen.is_complete() && (has_room || storage == Storage::Memory)
    }
}

impl<M: StreamingStateMachine> SnapshotWrite<M, M::Checkpoint> {
    /// Returns the write of the state that was loaded from a peer's snapshot.
    pub(super) fn fetched(loaded: Executor<M>, length: u64, probe: &mut impl Probe) -> Self {
        let mut write = Self::local(loaded.freeze(probe), length);
        (write.is_fetched, write.loaded) = (true, Some(loaded));
        write
    }

    /// Starts to load the bytes of a snapshot of which none has been taken.
    pub(super) fn start_check(&mut self, current: &M) {
        let check = self.check.insert(SnapshotLoader::default());
        check.push(current, self.frozen.buffered());
    }

    /// Serialises whole pieces until at least `bytes` more bytes are buffered or the state ends.
    pub(super) fn serialise(&mut self, bytes: usize, current: &M) {
        let written = self.frozen.write_more::<M>(bytes);
        if let Some(check) = &mut self.check {
            check.push(current, written);
        }
    }

    /// Starts again from the first byte.
    pub(super) fn rewind(&mut self, current: &M, probe: &mut impl Probe) {
        self.frozen.rewind(probe);
        if !self.is_fetched && (self.check.is_some() || self.loaded.is_some()) {
            self.start_check(current);
        }
    }
}
