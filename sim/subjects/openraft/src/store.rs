//! What openraft stores, and the state machine as it sees it. Both are in memory. What has to be
//! durable waits for the disk; what is applied waits for the replica, which has the machine.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::fmt::Debug;
use std::ops::{Bound, RangeBounds};
use std::rc::Rc;

use openraft::storage::{LogFlushed, RaftLogStorage, RaftStateMachine};
use openraft::{
    EmptyNode, Entry, EntryPayload, LogId, LogState, Membership, RaftLogReader,
    RaftSnapshotBuilder, Snapshot, SnapshotMeta, StorageError, StoredMembership, Vote,
};
use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;
use synod_sim::prelude::*;
use synod_sim::adapter::kit::host::Outcome;
use tokio::sync::oneshot;

use crate::runtime::Simulated;

openraft::declare_raft_types!(
    pub Types:
        D = ByteBuf,
        R = Told,
        Node = EmptyNode,
        SnapshotData = ByteBuf,
        AsyncRuntime = Simulated,
);

/// What `client_write` returns of a command. It never leaves the replica.
#[derive(Debug, Serialize, Deserialize)]
pub struct Told {
    #[serde(skip)]
    pub outcome: Option<Outcome>,
}

type Meta = SnapshotMeta<u64, EmptyNode>;
type Done<T> = Result<T, StorageError<u64>>;

/// What is stored beside the log and the snapshot.
#[derive(Default, Serialize, Deserialize)]
struct Facts {
    vote: Option<Vote<u64>>,
    committed: Option<LogId<u64>>,
    purged: Option<LogId<u64>>,
}

/// Who is told when it is on the disk.
enum Waiting {
    Appended(LogFlushed<Types>),
    Saved(oneshot::Sender<()>),
}

/// What the machine is to do, in order.
pub enum Wish {
    /// Entries with their indexes, each a command or nothing; and say what comes of them.
    Apply(Vec<(u64, ByteBuf)>, oneshot::Sender<Vec<Told>>),
    /// Go on from this state, which the log below the index makes.
    Restore(u64, ByteBuf),
    /// Say what the state is.
    Tell(oneshot::Sender<Vec<u8>>),
}

/// What stores do that others do not.
#[derive(Clone, Copy, Default)]
pub struct Ways {
    /// What is committed is not stored, which is optional.
    pub forgets_committed: bool,
    /// A snapshot is kept even if there is a newer one.
    pub keeps_any_snapshot: bool,
    /// A snapshot that is installed is stored apart from the log, and after what is purged of that.
    pub installs_apart: bool,
}

#[derive(Default)]
struct Disk {
    ways: Ways,
    facts: Facts,
    log: MemoryLog<Entry<Types>>,
    waiting: Vec<Waiting>,
    storing: Vec<Waiting>,
    applied: Option<LogId<u64>>,
    membership: StoredMembership<u64, EmptyNode>,
    wishes: Vec<Wish>,
}

/// The storage, with openraft's hands on it and the replica's.
#[derive(Clone, Default)]
pub struct Store(Rc<RefCell<Disk>>);

impl Store {
    /// As `Raft::initialize` leaves a pristine log.
    pub fn format(members: BTreeSet<u64>) -> Vec<u8> {
        let store = Self::default();
        let payload = EntryPayload::Membership(Membership::new(vec![members], ()));
        let log_id = LogId::default();
        let first = Entry { log_id, payload };
        store.0.borrow_mut().log.put(0, [first]);
        store.take(true).expect("it has an entry")
    }

    pub fn read(stored: &[u8], ways: Ways) -> Self {
        let entry = |bytes: &[u8]| bincode::deserialize(bytes).expect("it is intact");
        let (log, facts) = MemoryLog::read(stored, entry).expect("it is intact");
        let facts = bincode::deserialize(&facts).expect("it is intact");
        let mut disk = Disk {
            ways,
            facts,
            log,
            ..Disk::default()
        };
        if let Some((meta, _)) = disk.snapshot() {
            (disk.applied, disk.membership) = (meta.last_log_id, meta.last_membership);
        }
        Self(Rc::new(RefCell::new(disk)))
    }

    /// The last snapshot: the state that the log below an index makes.
    pub fn snapshot(&self) -> Option<(u64, ByteBuf)> {
        let (meta, state) = self.0.borrow().snapshot()?;
        Some((meta.last_log_id?.index + 1, state))
    }

    /// What is new since the last time, or everything; none when nothing is new.
    pub fn take(&self, whole: bool) -> Option<Vec<u8>> {
        let disk = &mut *self.0.borrow_mut();
        let bytes = |entry: &Entry<Types>| bincode::serialize(entry).expect("memory takes all");
        let facts = || bincode::serialize(&disk.facts).expect("memory takes all");
        let taken = disk.log.take(whole, facts, bytes)?;
        disk.storing = std::mem::take(&mut disk.waiting);
        Some(taken)
    }

    /// What was taken last is on the disk.
    pub fn on_stored(&self) {
        let stored = std::mem::take(&mut self.0.borrow_mut().storing);
        for waiting in stored {
            match waiting {
                Waiting::Appended(callback) => callback.log_io_completed(Ok(())),
                // Who asked may be gone.
                Waiting::Saved(waiting) => drop(waiting.send(())),
            }
        }
    }

    pub fn wishes(&self) -> Vec<Wish> {
        std::mem::take(&mut self.0.borrow_mut().wishes)
    }

    /// Until all that is new by now is on the disk.
    async fn stored(&self) -> Done<()> {
        self.0.borrow_mut().log.touch();
        let (sender, receiver) = oneshot::channel();
        self.0.borrow_mut().waiting.push(Waiting::Saved(sender));
        receiver.await.expect("a replica whose disk fails ends");
        Ok(())
    }

    /// Keeps a snapshot, if it is newer than the last: one that was being built when another was
    /// installed is not.
    async fn keep(&self, meta: &Meta, state: &ByteBuf) -> Done<()> {
        let last = self.0.borrow().snapshot().map(|(last, _)| last.last_log_id);
        let is_newer = last.is_none_or(|last| last < meta.last_log_id);
        if is_newer || self.0.borrow().ways.keeps_any_snapshot {
            let bytes = bincode::serialize(&(meta, state)).expect("memory takes all");
            self.0.borrow_mut().log.set_snapshot(bytes);
        }
        self.stored().await
    }
}

impl Disk {
    fn snapshot(&self) -> Option<(Meta, ByteBuf)> {
        // Before the first one there are no bytes.
        bincode::deserialize(self.log.snapshot()).ok()
    }

    fn last(&self) -> Option<LogId<u64>> {
        let end = self.log.end();
        let last = self.log.get(end.saturating_sub(1), end)?;
        last.first().map(|entry| entry.log_id)
    }
}

impl RaftLogReader<Types> for Store {
    async fn try_get_log_entries<R: RangeBounds<u64> + Clone + Debug>(
        &mut self,
        range: R,
    ) -> Done<Vec<Entry<Types>>> {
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

    async fn get_log_state(&mut self) -> Done<LogState<Types>> {
        let disk = self.0.borrow();
        Ok(LogState {
            last_purged_log_id: disk.facts.purged,
            last_log_id: disk.last().or(disk.facts.purged),
        })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote<u64>) -> Done<()> {
        self.0.borrow_mut().facts.vote = Some(*vote);
        self.stored().await
    }

    async fn read_vote(&mut self) -> Done<Option<Vote<u64>>> {
        Ok(self.0.borrow().facts.vote)
    }

    async fn save_committed(&mut self, committed: Option<LogId<u64>>) -> Done<()> {
        if self.0.borrow().ways.forgets_committed {
            return Ok(());
        }
        self.0.borrow_mut().facts.committed = committed;
        self.stored().await
    }

    async fn read_committed(&mut self) -> Done<Option<LogId<u64>>> {
        Ok(self.0.borrow().facts.committed)
    }

    async fn append<I: IntoIterator<Item = Entry<Types>>>(
        &mut self,
        entries: I,
        callback: LogFlushed<Types>,
    ) -> Done<()> {
        let mut disk = self.0.borrow_mut();
        let mut entries = entries.into_iter().peekable();
        let from = entries
            .peek()
            .map_or(disk.log.end(), |entry| entry.log_id.index);
        disk.log.put(from, entries);
        disk.waiting.push(Waiting::Appended(callback));
        Ok(())
    }

    async fn truncate(&mut self, since: LogId<u64>) -> Done<()> {
        self.0.borrow_mut().log.put(since.index, []);
        Ok(())
    }

    async fn purge(&mut self, last: LogId<u64>) -> Done<()> {
        let mut disk = self.0.borrow_mut();
        disk.facts.purged = Some(last);
        disk.log.drop_below(last.index + 1);
        Ok(())
    }
}

impl RaftStateMachine<Types> for Store {
    type SnapshotBuilder = Builder;

    async fn applied_state(
        &mut self,
    ) -> Done<(Option<LogId<u64>>, StoredMembership<u64, EmptyNode>)> {
        let disk = self.0.borrow();
        Ok((disk.applied, disk.membership.clone()))
    }

    async fn apply<I: IntoIterator<Item = Entry<Types>>>(&mut self, entries: I) -> Done<Vec<Told>> {
        let (sender, told) = oneshot::channel();
        let mut commands = Vec::new();
        for entry in entries {
            let disk = &mut *self.0.borrow_mut();
            let command = match entry.payload {
                EntryPayload::Normal(command) => command,
                EntryPayload::Blank => ByteBuf::new(),
                EntryPayload::Membership(members) => {
                    disk.membership = StoredMembership::new(Some(entry.log_id), members);
                    ByteBuf::new()
                }
            };
            disk.applied = Some(entry.log_id);
            commands.push((entry.log_id.index, command));
        }
        let wish = Wish::Apply(commands, sender);
        self.0.borrow_mut().wishes.push(wish);
        Ok(told.await.expect("the machine tells"))
    }

    async fn get_snapshot_builder(&mut self) -> Builder {
        let (sender, state) = oneshot::channel();
        let mut disk = self.0.borrow_mut();
        disk.wishes.push(Wish::Tell(sender));
        let meta = Meta {
            last_log_id: disk.applied,
            last_membership: disk.membership.clone(),
            snapshot_id: format!("{:?}", disk.applied),
        };
        let store = self.clone();
        Builder(store, meta, Some(state))
    }

    async fn begin_receiving_snapshot(&mut self) -> Done<Box<ByteBuf>> {
        Ok(Box::default())
    }

    async fn install_snapshot(&mut self, meta: &Meta, snapshot: Box<ByteBuf>) -> Done<()> {
        let is_apart = self.0.borrow().ways.installs_apart;
        if is_apart {
            self.stored().await?;
        }
        self.keep(meta, &snapshot).await?;
        let mut disk = self.0.borrow_mut();
        disk.applied = meta.last_log_id;
        disk.membership = meta.last_membership.clone();
        let below = meta.last_log_id.map_or(0, |last| last.index + 1);
        disk.wishes.push(Wish::Restore(below, *snapshot));
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> Done<Option<Snapshot<Types>>> {
        let found = self.0.borrow().snapshot();
        Ok(found.map(|(meta, state)| Snapshot {
            meta,
            snapshot: Box::new(state),
        }))
    }
}

/// A snapshot of the moment at which it was asked for.
pub struct Builder(Store, Meta, Option<oneshot::Receiver<Vec<u8>>>);

impl RaftSnapshotBuilder<Types> for Builder {
    async fn build_snapshot(&mut self) -> Done<Snapshot<Types>> {
        let state = self.2.take().expect("it is built once");
        let state = ByteBuf::from(state.await.expect("the machine tells"));
        self.0.keep(&self.1, &state).await?;
        Ok(Snapshot {
            meta: self.1.clone(),
            snapshot: Box::new(state),
        })
    }
}
