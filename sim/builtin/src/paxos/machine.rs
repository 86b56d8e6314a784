//! The state machine of simulated nodes: the engine's key-value store, which a scenario can make
//! persistent, and the machine of a user's workload. A checkpoint is the store, with a snapshot of the
//! user's machine under one more key.

use std::ops::RangeInclusive;

use synod_adapter::workload::{OpaqueCall, Raise, Release, SNAPSHOT_KEY, SimulatedMachine};
use synod_engine::ids::CommandPosition;
use synod_engine::key_value::{KeyValue, Operation, OperationResult};
use synod_engine::membership::{ClusterVersion, MachineVersion};
use synod_engine::persistent::PersistentStateMachine;
use synod_engine::streaming::StreamingStateMachine;
use synod_port::files::Bytes;

use super::merged::{self, is_merged};
use super::prepared;
use super::versions::UPGRADED_MACHINE;

/// The number of slots between two commits. It is small, so that crashes often hit a commit.
const COMMIT_SLOTS: u64 = 3;

/// The key under which the store has the cluster version, from version 3 on. A replica that misses a
/// raise therefore has another digest.
const VERSION_KEY: &[u8] = &[SNAPSHOT_KEY[0], b'v'];
/// The same for the machine version.
const MACHINE_VERSION_KEY: &[u8] = &[SNAPSHOT_KEY[0], b'm'];

pub(super) const IO_ERROR: &str = "a simulated I/O error";

/// A key-value store whose commits a [`StateFile`](super::state_file::StateFile) writes.
#[derive(Clone, Default)]
pub(super) struct SimMachine {
    store: KeyValue,
    machine: SimulatedMachine,
    /// If set, a checkpoint starts with this byte and as many bytes of padding. Each replica has
    /// another value, so the checkpoints of equal states differ.
    padding: Option<u8>,
    /// Whether the leader prepares compare-and-sets.
    pub prepares: bool,
    /// Whether the machine leaves it to the engine to measure its size.
    pub hides_size: bool,
    /// The record of the commit that the boot found.
    pub recovered: Option<Bytes>,
    /// The commit that has yet to be written.
    pub commit: Option<(KeyValue, Bytes)>,
    /// Whether an earlier commit is being written.
    pub is_writing: bool,
    /// Whether the machine reports [`IO_ERROR`].
    pub has_failed: bool,
}

impl SimMachine {
    /// Returns an empty store.
    pub fn new(release: Release, padding: Option<u8>) -> Self {
        Self {
            machine: SimulatedMachine::of_release(release),
            padding,
            ..Self::default()
        }
    }

    fn empty(&self) -> Self {
        Self {
            prepares: self.prepares,
            hides_size: self.hides_size,
            has_failed: self.has_failed,
            ..Self::new(self.machine.release(), self.padding)
        }
    }

    /// Takes the state of the store of a checkpoint. `previous` loads the user's part of it.
    fn adopt(&mut self, mut store: KeyValue, previous: &SimulatedMachine) -> Option<()> {
        if let Some(snapshot) = store.get(SNAPSHOT_KEY) {
            self.machine = previous.load(snapshot)?;
            store.delete(SNAPSHOT_KEY);
        }
        self.store = store;
        Some(())
    }

    /// Opens the empty machine in a commit. It stays empty if the user's machine rejects its part.
    pub fn open(&mut self, store: KeyValue, record: Bytes) {
        let adopted = self.adopt(store, &self.empty().machine);
        self.recovered = adopted.map(|()| record);
    }
}

/// Returns the operation of a user's workload that `operation` carries, if any.
#[inline]
fn opaque(operation: &[u8]) -> Option<OpaqueCall<'_>> {
    match Operation::decode(operation)? {
        Operation::Get { key } => OpaqueCall::decode(key, &[]),
        Operation::Put { key, value } => OpaqueCall::decode(key, value),
        _ => None,
    }
}

impl StreamingStateMachine for SimMachine {
    type Checkpoint = (KeyValue, Option<u8>);

    #[inline]
    fn apply(&mut self, place: CommandPosition, operation: &[u8], result: &mut Vec<u8>) {
        let operation = prepared::unpadded(operation);
        match opaque(operation) {
            None => merged::apply(&mut self.store, place, operation, result),
            Some(OpaqueCall::Write(id, operation)) => {
                let position = (place.slot.0, place.index);
                let value = self.machine.apply(id, position, operation);
                OperationResult::Value(Some(&value)).encode(result);
            }
            Some(_) => self.read(operation, result),
        }
    }

    #[inline]
    fn read(&self, operation: &[u8], result: &mut Vec<u8>) {
        match opaque(operation) {
            Some(OpaqueCall::Read(operation)) => {
                OperationResult::Value(Some(&self.machine.read(operation))).encode(result);
            }
            None if is_merged(operation) => {
                merged::run(operation, merged::READS_MAX, result, &mut |part, result| {
                    self.store.read(part, result)
                })
            }
            _ => self.store.read(operation, result),
        }
    }

    #[inline]
    fn digest(&self) -> u64 {
        self.store.digest() ^ self.machine.digest()
    }

    fn checkpoint(&self) -> Self::Checkpoint {
        let mut store = self.store.checkpoint();
        if let Some(snapshot) = self.machine.snapshot() {
            store.put(SNAPSHOT_KEY, &snapshot);
        }
        (store, self.padding)
    }

    fn save((store, padding): &mut Self::Checkpoint, piece: u64, out: &mut Vec<u8>) -> bool {
        if let Some(padding) = padding.filter(|_| piece == 0) {
            out.extend(std::iter::repeat_n(padding, 1 + usize::from(padding)));
        }
        KeyValue::save(store, piece, out)
    }

    fn load(&self, partial: &mut Option<Self>, bytes: &[u8], is_last: bool) -> Option<usize> {
        let skipped = match (&partial, self.padding) {
            (None, Some(_)) => 1 + usize::from(bytes.first().copied().unwrap_or(0)),
            _ => 0,
        };
        let Some(rest) = bytes.get(skipped..) else {
            return (!is_last).then_some(0);
        };
        let mut store = partial.take().map(|partial| partial.store);
        let consumed = self.store.load(&mut store, rest, is_last)?;
        let loaded = partial.insert(self.empty());
        if is_last {
            loaded.adopt(store?, &self.machine)?;
        } else {
            loaded.store = store?;
        }
        Some(skipped + consumed)
    }

    fn raise_version(&mut self, version: ClusterVersion) {
        self.store.raise_version(version);
        if version >= ClusterVersion::THIRD {
            self.store.put(VERSION_KEY, &version.0.to_le_bytes());
            self.machine.apply_raises(|it| {
                let of_machine = (it.first + 1..=it.shared).map(Raise::Machine);
                [Raise::Cluster(version.0)]
                    .into_iter()
                    .chain(of_machine)
                    .collect()
            });
        }
    }

    #[inline]
    fn machine_versions(&self) -> RangeInclusive<MachineVersion> {
        match self.machine.release() {
            Release::Current => MachineVersion::FIRST..=UPGRADED_MACHINE,
            _ => MachineVersion::FIRST..=MachineVersion::FIRST,
        }
    }

    fn raise_machine_version(&mut self, version: MachineVersion) {
        self.store
            .put(MACHINE_VERSION_KEY, &version.0.to_le_bytes());
        self.machine
            .apply_raises(|it| (it.shared + 1..=it.newest).map(Raise::Machine).collect());
    }

    #[inline]
    fn needs_preparation(&self, operation: &[u8]) -> bool {
        self.prepares && prepared::is_cas(operation)
    }

    fn prepare_batch(&mut self, operations: &[Bytes], may_grow: bool) -> Vec<Option<Bytes>> {
        prepared::batch(self.store.clone(), operations, may_grow)
    }

    #[inline]
    fn io_error(&self) -> Option<String> {
        self.has_failed.then(|| IO_ERROR.to_owned())
    }

    fn frees_space(&self, operation: &[u8]) -> bool {
        match opaque(operation) {
            None => self.store.frees_space(operation),
            Some(OpaqueCall::Write(_, operation)) => self.machine.frees_space(operation),
            Some(_) => false,
        }
    }

    #[inline]
    fn saved_bytes(&self) -> Option<u64> {
        // The digest of a user's machine is 0 until it has applied a write.
        let is_known = !self.hides_size && self.machine.digest() == 0;
        let padding = self.padding.map_or(0, |it| 1 + u64::from(it));
        Some(self.store.saved_bytes().filter(|_| is_known)? + padding)
    }

    #[inline]
    fn max_growth(&self, operation: &[u8], earlier_bytes: u64) -> u64 {
        merged::max_growth(&self.store, prepared::unpadded(operation), earlier_bytes)
    }
}

impl PersistentStateMachine for SimMachine {
    fn recovered_record(&self) -> Option<Bytes> {
        self.recovered.clone()
    }

    fn commit(&mut self, (store, _): Self::Checkpoint, record: Bytes) {
        self.commit = Some((store, record));
    }

    fn is_committing(&self) -> bool {
        self.is_writing || self.commit.is_some()
    }

    fn reset(&mut self) {
        *self = self.empty();
    }

    fn commit_slots(&self) -> u64 {
        COMMIT_SLOTS
    }
}
