//! Erases the type of a user's machine. This is all the code that is compiled for each machine.

use std::any::TypeId;

use synod_adapter::workload::{Checkpoint, DynMachine, Storage};
use synod_engine::ids::{CommandPosition, Slot};
use synod_engine::membership::ClusterVersion;
use synod_engine::persistent::PersistentStateMachine;
use synod_engine::streaming::StreamingStateMachine;
use synod_port::files::Bytes;

/// The number of parts in which a machine receives a snapshot.
const LOAD_CALLS: usize = 3;

/// The most pieces of a snapshot, so that a `save` that never returns `false` cannot hang the run.
const PIECES_MAX: u64 = 1 << 20;

/// The methods of a [`PersistentStateMachine`], for [`Workload::persistence`](super::Workload::persistence).
pub struct Persistence<M: StreamingStateMachine> {
    pub(super) open: fn(Storage) -> M,
    commit: fn(&mut M, M::Checkpoint, Bytes),
    is_committing: fn(&M) -> bool,
    recovered_record: fn(&M) -> Option<Bytes>,
    reset: fn(&mut M),
}

impl<M: PersistentStateMachine> Persistence<M> {
    /// `open` returns a machine that commits to this storage. Its state is that of the last commit
    /// there, or empty if there is none or it is damaged.
    pub const fn new(open: fn(Storage) -> M) -> Self {
        Self {
            open,
            commit: M::commit,
            is_committing: M::is_committing,
            recovered_record: M::recovered_record,
            reset: M::reset,
        }
    }
}

impl<M: StreamingStateMachine> Clone for Persistence<M> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<M: StreamingStateMachine> Copy for Persistence<M> {}

/// A user's machine as a [`DynMachine`].
pub(super) struct Erased<M: StreamingStateMachine> {
    pub machine: M,
    pub persistence: Option<Persistence<M>>,
}

impl<M: StreamingStateMachine<Checkpoint: 'static>> Erased<M> {
    fn typed(checkpoint: Checkpoint) -> M::Checkpoint {
        let typed = checkpoint.downcast();
        *typed.expect("the checkpoint is of this type of machine")
    }

    fn persistence(&self) -> Persistence<M> {
        self.persistence.expect("the machine is persistent")
    }
}

impl<M: StreamingStateMachine<Checkpoint: 'static> + 'static> DynMachine for Erased<M> {
    fn apply(&mut self, (slot, index): (u64, u16), operation: &[u8]) -> Vec<u8> {
        let (slot, mut result) = (Slot(slot), Vec::new());
        let position = CommandPosition { slot, index };
        self.machine.apply(position, operation, &mut result);
        result
    }

    fn read(&self, operation: &[u8]) -> Vec<u8> {
        let mut result = Vec::new();
        self.machine.read(operation, &mut result);
        result
    }

    fn digest(&self) -> u64 {
        self.machine.digest()
    }

    fn checkpoint(&self) -> Checkpoint {
        Box::new(self.machine.checkpoint())
    }

    fn save(&self, checkpoint: Checkpoint) -> Vec<u8> {
        let (mut checkpoint, mut bytes) = (Self::typed(checkpoint), Vec::new());
        let has_ended = (0..PIECES_MAX).any(|piece| !M::save(&mut checkpoint, piece, &mut bytes));
        assert!(
            has_ended,
            "`save` has not returned `false` after {PIECES_MAX} pieces"
        );
        bytes
    }

    fn load(&self, bytes: &[u8]) -> Option<Box<dyn DynMachine>> {
        let (mut partial, mut consumed) = (None, 0);
        for call in 1..=LOAD_CALLS {
            let offered = bytes.get(consumed..bytes.len() * call / LOAD_CALLS)?;
            consumed += self
                .machine
                .load(&mut partial, offered, call == LOAD_CALLS)?;
        }
        Some(Box::new(Self {
            machine: partial.filter(|_| consumed == bytes.len())?,
            persistence: self.persistence,
        }))
    }

    /// A `StateMachine`, whose checkpoint is a clone, promises this. A streaming machine does not.
    fn has_canonical_snapshots(&self) -> bool {
        TypeId::of::<M::Checkpoint>() == TypeId::of::<M>()
    }

    fn commit(&mut self, checkpoint: Checkpoint, record: Bytes) {
        let persistence = self.persistence();
        (persistence.commit)(&mut self.machine, Self::typed(checkpoint), record);
        // The CPU limit of a run ends a commit that never does.
        while (persistence.is_committing)(&self.machine) {
            std::thread::yield_now();
        }
    }

    fn recovered_record(&self) -> Option<Bytes> {
        (self.persistence().recovered_record)(&self.machine)
    }

    fn reset(&mut self) {
        (self.persistence().reset)(&mut self.machine);
    }

    fn raise_version(&mut self, version: u16) {
        self.machine.raise_version(ClusterVersion(version));
    }

    fn frees_space(&self, operation: &[u8]) -> bool {
        self.machine.frees_space(operation)
    }
}
