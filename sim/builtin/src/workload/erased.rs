//! Erases the type of a user's machine. This is all the code that is compiled for each machine.

use std::any::TypeId;
use std::ops::RangeInclusive;

use synod_adapter::workload::{Checkpoint, DynMachine, Storage};
use synod_engine::ids::{CommandPosition, Slot};
use synod_engine::membership::{ClusterVersion, MachineVersion};
use synod_engine::persistent::PersistentStateMachine;
use synod_engine::streaming::StreamingStateMachine;
use synod_port::files::Bytes;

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

/// An empty machine of any type, for [`Workload::previous_release`](super::Workload::previous_release).
pub struct PreviousRelease(pub(super) Box<dyn DynMachine>);

impl PreviousRelease {
    /// Wraps `machine`, which must be empty and share nothing with any other.
    pub fn new(machine: impl StreamingStateMachine<Checkpoint: 'static> + 'static) -> Self {
        Self(Box::new(Erased {
            machine,
            persistence: None,
        }))
    }
}

/// A snapshot that is partly loaded.
struct Loading<'a, M> {
    bytes: &'a [u8],
    consumed: usize,
    partial: Option<M>,
}

impl<'a, M: StreamingStateMachine<Checkpoint: 'static> + 'static> Loading<'a, M> {
    const fn of(bytes: &'a [u8]) -> Self {
        Self {
            bytes,
            consumed: 0,
            partial: None,
        }
    }

    fn offer(&mut self, current: &M, end: usize, is_last: bool) -> Option<()> {
        let offered = &self.bytes[self.consumed..end];
        let consumed = current.load(&mut self.partial, offered, is_last);
        self.consumed += consumed.filter(|it| *it <= offered.len())?;
        Some(())
    }

    fn finish(mut self, current: &Erased<M>) -> Option<Box<dyn DynMachine>> {
        self.offer(&current.machine, self.bytes.len(), true)?;
        Some(Box::new(Erased {
            machine: self.partial.filter(|_| self.consumed == self.bytes.len())?,
            persistence: current.persistence,
        }))
    }
}

/// No fault is injected into a machine's own I/O, so an error would halt every real node alike.
fn expect_no_error(error: Option<String>) {
    if let Some(error) = error {
        panic!("it has reported an I/O error without a fault: {error}");
    }
}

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
        expect_no_error(self.machine.io_error());
        result
    }

    fn read(&self, operation: &[u8]) -> Vec<u8> {
        let mut result = Vec::new();
        self.machine.read(operation, &mut result);
        expect_no_error(self.machine.io_error());
        result
    }

    fn digest(&self) -> u64 {
        self.machine.digest()
    }

    fn checkpoint(&self) -> Checkpoint {
        Box::new(self.machine.checkpoint())
    }

    fn save(&self, checkpoint: Checkpoint) -> Vec<u8> {
        self.save_again(checkpoint, 0)
    }

    fn save_again(&self, checkpoint: Checkpoint, pieces: u64) -> Vec<u8> {
        let (mut checkpoint, mut bytes) = (Self::typed(checkpoint), Vec::new());
        _ = (0..pieces.min(PIECES_MAX))
            .all(|piece| M::save(&mut checkpoint, piece, &mut Vec::new()));
        let mut out = Vec::new();
        let has_ended = (0..PIECES_MAX).any(|piece| {
            let has_more = M::save(&mut checkpoint, piece, &mut out);
            expect_no_error(M::save_error(&checkpoint));
            bytes.append(&mut out);
            !has_more
        });
        assert!(
            has_ended,
            "`save` has not returned `false` after {PIECES_MAX} pieces"
        );
        bytes
    }

    fn load(&self, bytes: &[u8]) -> Option<Box<dyn DynMachine>> {
        let mut loading = Loading::of(bytes);
        for third in 1..3 {
            loading.offer(&self.machine, bytes.len() * third / 3, false)?;
        }
        loading.finish(self)
    }

    fn load_in_parts(
        &mut self,
        bytes: &[u8],
        ends: &[usize],
        meanwhile: &mut dyn FnMut(&mut dyn DynMachine),
    ) -> Option<Box<dyn DynMachine>> {
        let mut loading = Loading::of(bytes);
        for end in ends {
            loading.offer(&self.machine, *end, false)?;
            meanwhile(self);
        }
        loading.finish(self)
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

    fn machine_versions(&self) -> RangeInclusive<u16> {
        let (oldest, newest) = self.machine.machine_versions().into_inner();
        oldest.0..=newest.0
    }

    fn raise_machine_version(&mut self, version: u16) {
        self.machine.raise_machine_version(MachineVersion(version));
    }

    fn frees_space(&self, operation: &[u8]) -> bool {
        self.machine.frees_space(operation)
    }
}
