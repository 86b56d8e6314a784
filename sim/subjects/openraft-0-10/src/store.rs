//! openraft's log storage and state machine, both held in memory. Writes complete when the kit has
//! made them durable. State machine calls are queued for the kit, which owns the `ReplicatedState`.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::fmt::{self, Debug, Display};
use std::io;
use std::ops::{Bound, RangeBounds};
use std::rc::Rc;

use futures::{Stream, TryStreamExt};
use openraft::storage::{EntryResponder, IOFlushed, RaftLogStorage, RaftStateMachine};
use openraft::type_config::alias::{
    EntryOf, LogIdOf, SnapshotMetaOf, SnapshotOf, StoredMembershipOf, VoteOf,
};
use openraft::{
    EmptyNode, EntryPayload, LogState, Membership, RaftLogReader, RaftSnapshotBuilder,
    StoredMembership,
};
use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;
use synod_sim::adapter::kit::host::CommandOutcome;
use synod_sim::prelude::*;
use tokio::sync::oneshot;

use crate::runtime::Simulated;

openraft::declare_raft_types!(
    pub Types:
        D = Command,
        R = Applied,
        Node = EmptyNode,
        AsyncRuntime = Simulated,
);

/// A command in the kit's encoding.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Command(pub ByteBuf);

impl Display for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} bytes", self.0.len())
    }
}

/// The result of a command, as `client_write` returns it. It is never sent to a peer.
#[derive(Debug, Serialize, Deserialize)]
pub struct Applied {
    #[serde(skip)]
    pub outcome: Option<CommandOutcome>,
}

pub type Meta = SnapshotMetaOf<Types>;
pub type Snapshot = SnapshotOf<Types, ByteBuf>;
pub type Vote = VoteOf<Types>;
type Entry = EntryOf<Types>;
pub type LogId = LogIdOf<Types>;

/// The persistent state other than the log and the snapshot.
#[derive(Default, Serialize, Deserialize)]
struct Metadata {
    vote: Option<Vote>,
    committed: Option<LogId>,
    purged: Option<LogId>,
}

/// A caller to notify when its write is durable.
enum Waiting {
    Appended(IOFlushed<Types>),
    Saved(oneshot::Sender<()>),
}

/// A request to the kit's state machine. Requests are served in order.
pub enum MachineOp {
    /// Applies these entries, each with its index, and returns the results. A no-op is empty.
    Apply(Vec<(u64, ByteBuf)>, oneshot::Sender<Vec<Applied>>),
    /// Replaces the state with a snapshot that covers all entries below the index.
    Restore(u64, ByteBuf),
    /// Returns the serialised state.
    Serialize(oneshot::Sender<Vec<u8>>),
}

#[derive(Default)]
struct Disk {
    metadata: Metadata,
    log: MemoryLog<Entry>,
    waiting: Vec<Waiting>,
    storing: Vec<Waiting>,
    applied: Option<LogId>,
    membership: StoredMembershipOf<Types>,
    machine_ops: Vec<MachineOp>,
}

/// A handle to the storage, which openraft and the adapter share.
#[derive(Clone, Default)]
pub struct Store(Rc<RefCell<Disk>>);

impl Store {
    /// Returns the stored form of a new log, as `Raft::initialize` would leave it.
    pub fn format(members: BTreeSet<u64>) -> Vec<u8> {
        let store = Self::default();
        let payload = EntryPayload::Membership(Membership::new_with_defaults(vec![members], []));
        let log_id = LogId::new(openraft::vote::RaftLeaderId::new(0, 0), 0);
        let first = Entry { log_id, payload };
        store.0.borrow_mut().log.put(0, [first]);
        store.take(true).expect("the log has an entry")
    }

    pub fn read(stored: &[u8]) -> Self {
        let entry = |bytes: &[u8]| bincode::deserialize(bytes).expect("an intact entry");
        let (log, metadata) = MemoryLog::read(stored, entry).expect("an intact log");
        let metadata = bincode::deserialize(&metadata).expect("intact metadata");
        let mut disk = Disk {
            metadata,
            log,
            ..Disk::default()
        };
        if let Some((meta, _)) = disk.snapshot() {
            (disk.applied, disk.membership) = (meta.last_log_id, meta.last_membership);
        }
        Self(Rc::new(RefCell::new(disk)))
    }

    /// Returns the index after the latest snapshot's last entry, and the snapshot's state.
    pub fn snapshot(&self) -> Option<(u64, ByteBuf)> {
        let (meta, state) = self.0.borrow().snapshot()?;
        Some((meta.last_log_id?.index + 1, state))
    }

    /// Returns the changes since the last call (all state if `whole`), or `None` if there are none.
    pub fn take(&self, whole: bool) -> Option<Vec<u8>> {
        let disk = &mut *self.0.borrow_mut();
        let bytes = |entry: &Entry| bincode::serialize(entry).expect("serialisable");
        let metadata = || bincode::serialize(&disk.metadata).expect("serialisable");
        let taken = disk.log.take(whole, metadata, bytes)?;
        disk.storing = std::mem::take(&mut disk.waiting);
        Some(taken)
    }

    /// Notifies the callers that wait for the bytes from the last [`Store::take`], now durable.
    pub fn on_stored(&self) {
        let stored = std::mem::take(&mut self.0.borrow_mut().storing);
        for waiting in stored {
            match waiting {
                Waiting::Appended(callback) => callback.io_completed(Ok(())),
                // The waiting task may have ended.
                Waiting::Saved(waiting) => drop(waiting.send(())),
            }
        }
    }

    pub fn machine_ops(&self) -> Vec<MachineOp> {
        std::mem::take(&mut self.0.borrow_mut().machine_ops)
    }

    /// Waits until all changes so far are durable.
    async fn stored(&self) -> io::Result<()> {
        self.0.borrow_mut().log.mark_dirty();
        let (sender, receiver) = oneshot::channel();
        self.0.borrow_mut().waiting.push(Waiting::Saved(sender));
        receiver.await.expect("a disk error halts the replica");
        Ok(())
    }

    /// Stores a snapshot if it is newer than the current one. It may be older if another snapshot
    /// was installed while it was being built.
    async fn keep(&self, meta: &Meta, state: &ByteBuf) -> io::Result<()> {
        let last = self.0.borrow().snapshot().map(|(last, _)| last.last_log_id);
        let is_newer = last.is_none_or(|last| last < meta.last_log_id);
        if is_newer {
            let bytes = bincode::serialize(&(meta, state)).expect("serialisable");
            self.0.borrow_mut().log.set_snapshot(bytes);
        }
        self.stored().await
    }
}

impl Disk {
    fn snapshot(&self) -> Option<(Meta, ByteBuf)> {
        // The bytes are empty until the first snapshot.
        bincode::deserialize(self.log.snapshot()).ok()
    }

    fn last(&self) -> Option<LogId> {
        let end = self.log.end();
        let last = self.log.get(end.saturating_sub(1), end)?;
        last.first().map(|entry| entry.log_id)
    }
}

impl RaftLogReader<Types> for Store {
    async fn read_vote(&mut self) -> io::Result<Option<Vote>> {
        Ok(self.0.borrow().metadata.vote)
    }

    async fn try_get_log_entries<R: RangeBounds<u64> + Clone + Debug>(
        &mut self,
        range: R,
    ) -> io::Result<Vec<Entry>> {
        let log = &self.0.borrow().log;
        let from = match range.start_bound() {
            Bound::Included(from) => *from,
            Bound::Excluded(before) => before + 1,
            Bound::Unbounded => 0,
        };
        let to = match range.end_bound() {
            Bound::Included(last) => last + 1,
            Bound::Excluded(to) => *to,
            Bound::Unbounded => u64::MAX,
        };
        let found = log.get(from.max(log.first()), to.min(log.end()));
        Ok(found.unwrap_or_default().to_vec())
    }
}

impl RaftLogStorage<Types> for Store {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> io::Result<LogState<Types>> {
        let disk = self.0.borrow();
        Ok(LogState {
            last_purged_log_id: disk.metadata.purged,
            last_log_id: disk.last().or(disk.metadata.purged),
        })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> io::Result<()> {
        self.0.borrow_mut().metadata.vote = Some(*vote);
        self.stored().await
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> io::Result<()> {
        self.0.borrow_mut().metadata.committed = committed;
        self.stored().await
    }

    async fn read_committed(&mut self) -> io::Result<Option<LogId>> {
        Ok(self.0.borrow().metadata.committed)
    }

    async fn append<I: IntoIterator<Item = Entry>>(
        &mut self,
        entries: I,
        callback: IOFlushed<Types>,
    ) -> io::Result<()> {
        let mut disk = self.0.borrow_mut();
        let mut entries = entries.into_iter().peekable();
        let from = entries
            .peek()
            .map_or(disk.log.end(), |entry| entry.log_id.index);
        disk.log.put(from, entries);
        disk.waiting.push(Waiting::Appended(callback));
        Ok(())
    }

    async fn truncate_after(&mut self, last: Option<LogId>) -> io::Result<()> {
        let end = last.map_or(0, |last| last.index + 1);
        self.0.borrow_mut().log.put(end, []);
        Ok(())
    }

    async fn purge(&mut self, last: LogId) -> io::Result<()> {
        let mut disk = self.0.borrow_mut();
        disk.metadata.purged = Some(last);
        disk.log.drop_below(last.index + 1);
        Ok(())
    }
}

impl RaftStateMachine<Types> for Store {
    type SnapshotData = ByteBuf;
    type SnapshotBuilder = Builder;

    async fn applied_state(&mut self) -> io::Result<(Option<LogId>, StoredMembershipOf<Types>)> {
        let disk = self.0.borrow();
        Ok((disk.applied, disk.membership.clone()))
    }

    async fn apply<S: Stream<Item = io::Result<EntryResponder<Types>>> + Unpin>(
        &mut self,
        entries: S,
    ) -> io::Result<()> {
        let (entries, responders): (Vec<_>, Vec<_>) = entries.try_collect().await?;
        let (sender, results) = oneshot::channel();
        let mut commands = Vec::new();
        for entry in entries {
            let disk = &mut *self.0.borrow_mut();
            let command = match entry.payload {
                EntryPayload::Normal(Command(command)) => command,
                EntryPayload::Blank => ByteBuf::new(),
                EntryPayload::Membership(members) => {
                    disk.membership = StoredMembership::new(Some(entry.log_id), members);
                    ByteBuf::new()
                }
            };
            disk.applied = Some(entry.log_id);
            commands.push((entry.log_id.index, command));
        }
        let op = MachineOp::Apply(commands, sender);
        self.0.borrow_mut().machine_ops.push(op);
        let results = results.await.expect("the state machine replies");
        for (responder, result) in responders.into_iter().zip(results) {
            if let Some(responder) = responder {
                responder.send(result);
            }
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> Builder {
        let (sender, state) = oneshot::channel();
        let mut disk = self.0.borrow_mut();
        disk.machine_ops.push(MachineOp::Serialize(sender));
        let meta = Meta {
            last_log_id: disk.applied,
            last_membership: disk.membership.clone(),
        };
        let store = self.clone();
        Builder(store, meta, Some(state))
    }

    /// Stores the snapshot in a write of its own, as a store with separate files would. A purge
    /// that openraft has already issued becomes durable first.
    async fn install_snapshot(&mut self, meta: &Meta, snapshot: ByteBuf) -> io::Result<()> {
        self.stored().await?;
        self.keep(meta, &snapshot).await?;
        let mut disk = self.0.borrow_mut();
        disk.applied = meta.last_log_id;
        disk.membership = meta.last_membership.clone();
        let below = meta.last_log_id.map_or(0, |last| last.index + 1);
        disk.machine_ops.push(MachineOp::Restore(below, snapshot));
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<Snapshot>> {
        let found = self.0.borrow().snapshot();
        Ok(found.map(|(meta, state)| Snapshot {
            meta,
            snapshot: state,
        }))
    }
}

/// Builds a snapshot of the state at the time of `get_snapshot_builder`.
pub struct Builder(Store, Meta, Option<oneshot::Receiver<Vec<u8>>>);

impl RaftSnapshotBuilder<Types> for Builder {
    type SnapshotData = ByteBuf;

    async fn build_snapshot(&mut self) -> io::Result<Snapshot> {
        let state = self.2.take().expect("a builder is used once");
        let state = ByteBuf::from(state.await.expect("the state machine replies"));
        self.0.keep(&self.1, &state).await?;
        Ok(Snapshot {
            meta: self.1.clone(),
            snapshot: state,
        })
    }
}
