//! A replica's own snapshots: when they are due, writing them, and serving them to peers.

mod injected;
mod log_holds;
mod write;

use std::collections::VecDeque;

use crate::log::snapshot_file::GROUP_BYTES;
use crate::replica::prelude::*;
use crate::roles::executor::snapshot_loader::{LoadError, SnapshotLoader};
use crate::snapshot::{Snapshot, SnapshotChunk, SnapshotId};
use injected::bug_install_older_snapshot;
use log_holds::LogHolds;
use synod_assert::{Limit, limit};
use write::SnapshotWrite;

/// Where the bytes of a replica's snapshots are.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
enum Storage {
    /// Whole in memory, for a caller that saves [`Effects::snapshot`](crate::effects::Effects).
    Memory,
    /// In a node's files, to and from which they are streamed.
    Files,
}

/// The replica's snapshots, and the counters that decide when it takes the next.
#[derive(Clone, Hash, Debug)]
pub(crate) struct Snapshots<M, C> {
    storage: Storage,
    /// The snapshots that are retained for peers, oldest first.
    durable: VecDeque<RetainedSnapshot>,
    holds: LogHolds,
    /// The chunks that the node must read from a file and send: the peer, the snapshot and the
    /// offset. Empty between steps.
    chunk_requests: Vec<(NodeId, SnapshotId, u64)>,
    /// The snapshot that is being serialised or saved.
    write: Option<SnapshotWrite<M, C>>,
    /// A snapshot must reach at least this slot to replace corrupt data.
    replacement_index: Option<Slot>,
    /// The bytes of the values that were applied since a snapshot was last due.
    applied_bytes: u64,
}

impl<M, C> Default for Snapshots<M, C> {
    fn default() -> Self {
        Self {
            storage: Storage::Memory,
            durable: VecDeque::new(),
            holds: LogHolds::default(),
            chunk_requests: Vec::new(),
            write: None,
            replacement_index: None,
            applied_bytes: 0,
        }
    }
}

/// A snapshot from the replica's own disk, all of whose bytes a loader has received.
pub(crate) struct LoadedSnapshot<M> {
    pub id: SnapshotId,
    /// `None` if a persistent state machine already has the state.
    pub loader: Option<SnapshotLoader<M>>,
    /// The bytes, unless they stay in a file.
    pub content: Option<Snapshot>,
}

impl<M: StreamingStateMachine> LoadedSnapshot<M> {
    /// Loads a snapshot that is whole in memory. `current` is the state machine in use.
    pub fn from_memory(snapshot: Snapshot, current: &M) -> Self {
        let mut loader = SnapshotLoader::default();
        loader.push(current, &snapshot.state);
        Self {
            id: snapshot.id(),
            loader: Some(loader),
            content: Some(snapshot),
        }
    }
}

/// The number of newest snapshots that are retained, with the values since the oldest of them.
/// Fixed: it must equal the number that the store keeps.
const RETAINED_SNAPSHOTS: u32 = 2;
/// A snapshot that a peer is fetching is retained until more than this many snapshots have been taken since the
/// peer's last request. The values after it stay for as many snapshots after the peer has last gained on the log.
const RETAINED_WHILE_FETCHED: Limit<u32> = limit!("fetched-snapshot-lifetime", 8, 2..=4);

/// A snapshot that peers may fetch.
#[derive(Clone, Hash, Debug)]
struct RetainedSnapshot {
    name: SnapshotId,
    /// The bytes, unless they are in a file.
    content: Option<Snapshot>,
    /// The number of further snapshots that this snapshot survives.
    remaining_lifetime: u32,
}

impl<M: StreamingStateMachine> Snapshots<M, M::Checkpoint> {
    pub fn is_in_memory(&self) -> bool {
        self.storage == Storage::Memory
    }

    /// The first slot after the newest durable snapshot.
    pub fn newest(&self) -> Option<Slot> {
        self.durable.back().map(|held| held.name.below)
    }

    /// Whether a snapshot is being written or served.
    #[inline]
    pub const fn is_streaming(&self) -> bool {
        self.write.is_some() || !self.chunk_requests.is_empty()
    }

    /// The serialised bytes that wait to be written.
    pub fn buffered_bytes(&self) -> u64 {
        let write = self.write.as_ref();
        write.map_or(0, |write| write.frozen.buffered().len() as u64)
    }

    /// Counts the applied `value`, and returns whether a snapshot at slot `below` is due.
    /// The result depends only on the log, so all replicas take snapshots at the same slots.
    pub fn count(&mut self, below: Slot, value: &Value, config: &Config) -> bool {
        let (slots, bytes) = (config.snapshot_slots, config.snapshot_bytes);
        self.applied_bytes += value.0.len() as u64;
        let is_due = (slots > 0 && below.0.is_multiple_of(slots))
            || (bytes > 0 && self.applied_bytes >= bytes);
        if is_due {
            self.applied_bytes = 0;
        }
        is_due
    }

    pub const fn on_install(&mut self) {
        self.applied_bytes = 0;
    }

    /// Asks for a snapshot of at least the slots below `below`, to replace corrupt data.
    pub fn require_replacement(&mut self, below: Slot) {
        self.replacement_index = self.replacement_index.max(Some(below));
    }

    pub fn is_replacement_due(&self, applied: Slot) -> bool {
        self.replacement_index.is_some_and(|below| below <= applied)
    }

    pub fn cancel_write(&mut self) {
        self.write = None;
    }

    /// Ends the write of the snapshot at `below`. Returns it, with its state if that was loaded.
    pub fn take_saved(
        &mut self,
        below: Slot,
    ) -> Option<(SnapshotId, Option<Snapshot>, Option<Executor<M>>)> {
        let write = &mut self.write;
        let saved = write.take_if(|it| it.frozen.is_complete() && it.below() == below)?;
        let content = self.is_in_memory().then(|| saved.frozen.snapshot().clone());
        Some((saved.frozen.id(), content, saved.loaded))
    }

    /// Retains a new snapshot and drops the expired snapshots. Returns the first slot whose value
    /// must still be kept.
    pub fn retain(&mut self, name: SnapshotId, content: Option<Snapshot>) -> Slot {
        // A snapshot at the same slot is taken again when it replaces a corrupt file.
        let again = self.retained().position(|id| id.below == name.below);
        if let Some(again) = again {
            self.durable.remove(again);
        } else {
            self.durable.retain_mut(|known| {
                let stays = known.remaining_lifetime > 0;
                known.remaining_lifetime = known.remaining_lifetime.saturating_sub(1);
                stays
            });
            (self.holds).on_snapshot(name.below, RETAINED_WHILE_FETCHED.get());
        }
        self.durable.push_back(RetainedSnapshot {
            name,
            content,
            remaining_lifetime: RETAINED_SNAPSHOTS - 1,
        });
        let oldest = self.durable.front().filter(|_| self.durable.len() > 1);
        let kept_from = oldest.map_or(Slot(0), |oldest| oldest.name.below);
        self.holds.first().map_or(kept_from, |it| it.min(kept_from))
    }

    /// Extends the retention of the snapshot at `index` and of the log after it, because `peer` has asked for a
    /// chunk and will ask for more.
    fn on_fetch(&mut self, index: usize, peer: NodeId, probe: &mut impl Probe) {
        if probe.flip(Bug::FetchedSnapshotDropped, true, false) {
            let (held, lifetime) = (&mut self.durable[index], RETAINED_WHILE_FETCHED.apply());
            held.remaining_lifetime = lifetime;
            self.holds.start(peer, held.name.below, lifetime);
        }
    }

    /// Notes that `peer` has requested the values from `slot` on, which the log still has.
    pub fn on_catch_up(&mut self, peer: NodeId, slot: Slot) {
        self.holds.on_request(peer, slot);
    }

    /// Leaves the bytes of snapshots to the caller's files, instead of holding them in memory.
    pub const fn use_files(&mut self) {
        self.storage = Storage::Files;
    }

    /// Whether a snapshot is being serialised or saved.
    pub const fn is_writing(&self) -> bool {
        self.write.is_some()
    }

    /// Whether bytes of a snapshot have been handed to the disk, and it is not durable yet.
    pub const fn is_saving(&self) -> bool {
        matches!(&self.write, Some(write) if write.is_saving())
    }

    /// The first slot after the snapshot that is being serialised or saved, if there is such a
    /// snapshot.
    pub fn pending(&self) -> Option<Slot> {
        self.write.as_ref().map(SnapshotWrite::below)
    }

    /// Whether a snapshot is in progress whose serialisation does not wait for the disk.
    #[inline]
    pub fn has_bytes_to_serialise(&self) -> bool {
        let write = self.write.as_ref();
        write.is_some_and(|write| write.can_serialise(self.storage))
    }

    /// Starts a snapshot of the applied state, which has about `length` bytes.
    pub fn write_local(
        &mut self,
        executor: &Executor<M>,
        length: u64,
        core: &mut Core<impl Probe>,
    ) {
        let mut write = SnapshotWrite::local(executor.freeze(&mut core.probe), length);
        if core.probe.contracts() || bug_install_older_snapshot(&mut core.probe) {
            write.start_check(executor.machine());
        }
        self.begin_write(write, core);
    }

    /// Starts to write the state that was loaded from a peer's snapshot.
    pub fn write_fetched(&mut self, loaded: Executor<M>, length: u64, core: &mut Core<impl Probe>) {
        let write = SnapshotWrite::fetched(loaded, length, &mut core.probe);
        self.begin_write(write, core);
    }

    /// Starts to serialise and save a snapshot, in place of any snapshot in progress.
    fn begin_write(&mut self, write: SnapshotWrite<M, M::Checkpoint>, core: &Core<impl Probe>) {
        contract!(
            core.probe,
            LocalSnapshotIsNotInterrupted,
            !self.is_writing() || write.below() > core.chosen_below(),
            "a local snapshot at slot {} replaces a snapshot that is still being written",
            write.below()
        );
        self.write = Some(write);
    }

    /// Serialises about `message_bytes` more of the snapshot in progress. Returns the length of a local
    /// snapshot that this has completed for the first time.
    pub fn serialise(
        &mut self,
        executor: &Executor<M>,
        core: &mut Core<impl Probe>,
        fx: &mut Effects,
    ) -> Option<u64> {
        self.bug_unfrozen_snapshot(executor, &mut core.probe);
        let storage = self.storage;
        let write = self.write.as_mut();
        let write = write.filter(|write| write.can_serialise(storage) && fx.halt.is_none())?;
        let max_bytes = match storage {
            Storage::Memory if write.is_fetched => usize::MAX,
            _ => core.config.message_bytes as usize,
        };
        write.serialise(max_bytes, executor.machine());
        if let Some(error) = &write.frozen.error {
            core.halt_for_machine(error.clone(), fx);
        }
        if !write.frozen.is_complete() {
            return None;
        }
        if let Some(check) = write.check.take() {
            write.loaded = match check.finish(executor) {
                Err(LoadError::Io(error)) => {
                    core.halt_for_machine(error, fx);
                    return None;
                }
                loaded => loaded.ok(),
            };
            contract!(
                core.probe,
                SnapshotRestoresState,
                (write.loaded.as_ref()).is_some_and(|loaded| write.frozen.matches(loaded)),
                "loading the snapshot at slot {} does not restore the state from which it was taken",
                write.below()
            );
        }
        if std::mem::replace(&mut write.was_serialised, true) {
            return None;
        }
        let wanted = &mut self.replacement_index;
        wanted.take_if(|below| *below <= write.below());
        if storage == Storage::Memory {
            fx.snapshot = Some(write.frozen.snapshot().clone());
        }
        (!write.is_fetched).then(|| write.frozen.id().length)
    }

    /// Returns the first slot after the snapshot in progress and its expected length, once for each
    /// snapshot.
    pub fn announce(&mut self) -> Option<(Slot, u64)> {
        let write = self.write.as_mut()?;
        (!std::mem::replace(&mut write.is_announced, true))
            .then(|| (write.below(), write.expected_length))
    }

    /// Passes the group of bytes at offset `at` of the snapshot in progress to `store`, if it is
    /// serialised. The last group comes with the snapshot's id. `at` is the end of the previous
    /// group, or 0 after a failed write.
    pub fn write_group<P: Probe>(
        &mut self,
        at: u64,
        machine: &M,
        probe: &mut P,
        store: impl FnOnce(&[u8], Option<SnapshotId>, &mut P),
    ) {
        let Some(write) = &mut self.write else {
            return;
        };
        if at < write.frozen.taken() {
            write.rewind(machine, probe);
        }
        let frozen = &mut write.frozen;
        let is_last = frozen.buffered().len() <= GROUP_BYTES;
        if !is_last || frozen.is_complete() {
            let id = is_last.then(|| frozen.id());
            store(frozen.take(GROUP_BYTES), id, probe);
        }
    }

    /// Removes and returns the chunks that peers have requested: the peer, the snapshot and the
    /// offset.
    pub fn take_chunk_requests(&mut self) -> Vec<(NodeId, SnapshotId, u64)> {
        std::mem::take(&mut self.chunk_requests)
    }

    /// The snapshots that peers may fetch, oldest first.
    pub fn retained(&self) -> impl Iterator<Item = SnapshotId> {
        self.durable.iter().map(|held| held.name)
    }

    /// Sends the `wanted` chunk, which is named by its snapshot's slot and its offset. Without
    /// one, or if that snapshot is gone, offers the first chunk of the newest snapshot.
    pub fn send(
        &mut self,
        to: NodeId,
        wanted: Option<(Slot, u64)>,
        core: &mut Core<impl Probe>,
        fx: &mut Effects,
    ) {
        let wanted = wanted.and_then(|(below, at)| {
            let has_chunk = |id: SnapshotId| id.below == below && at < id.length;
            Some((self.retained().position(has_chunk)?, at))
        });
        let newest = self.durable.len().checked_sub(1);
        let Some((held, at)) = wanted.or(newest.zip(Some(0))) else {
            return;
        };
        self.on_fetch(held, to, &mut core.probe);
        let held = &self.durable[held];
        let of = held.name;
        let Some(snapshot) = &held.content else {
            return self.chunk_requests.push((to, of, at));
        };
        let first = usize::try_from(at).expect("the offset is within a snapshot in memory");
        let rest = &snapshot.state[first..];
        let bytes = rest[..rest.len().min(core.config.message_bytes as usize)].into();
        fx.send(to, SnapshotChunk { of, at, bytes }.into());
    }
}

impl From<SnapshotChunk> for Message {
    fn from(SnapshotChunk { of, at, bytes }: SnapshotChunk) -> Self {
        let SnapshotId { below, length, sum } = of;
        Self::SnapshotPart {
            below,
            length,
            sum,
            at,
            bytes,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::key_value::KeyValue;
    use crate::probe::FullProbe;

    /// Adds a 10-byte snapshot at each of these slots, and returns the slots of those retained.
    fn kept(snapshots: &mut Snapshots<KeyValue, KeyValue>, below: &[u64]) -> Vec<u64> {
        for below in below.iter().copied().map(Slot) {
            let from = snapshots.retain(Snapshot::new(below, vec![0; 10]).id(), None);
            let durable = &snapshots.durable;
            let oldest = durable.front().filter(|_| durable.len() > 1);
            assert_eq!(from, oldest.map_or(Slot(0), |oldest| oldest.name.below));
        }
        snapshots.retained().map(|id| id.below.0).collect()
    }

    #[test]
    fn fetched_snapshot_is_retained_for_a_bounded_time() {
        let (mut snapshots, mut probe) = (Snapshots::default(), FullProbe::default());
        assert_eq!(kept(&mut snapshots, &[1, 2, 3]), [2, 3]);
        snapshots.on_fetch(0, NodeId(1), &mut probe);
        snapshots.on_fetch(1, NodeId(1), &mut probe);
        assert_eq!(kept(&mut snapshots, &Vec::from_iter(4..=10)), [2, 3, 9, 10]);
        snapshots.on_fetch(1, NodeId(1), &mut probe);
        let later = kept(&mut snapshots, &[11, 12]);
        assert_eq!(later, [3, 11, 12], "retention is bounded");
        let again = kept(&mut snapshots, &[12]);
        assert_eq!(again, [3, 11, 12], "a repeated snapshot expires no other");
    }
}
