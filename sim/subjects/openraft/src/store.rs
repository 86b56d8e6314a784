//! openraft's log storage and state machine, both held in memory. Writes complete when the kit has
//! made them durable. State machine calls are queued for the kit, which owns the `ReplicatedState`.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::ops::{Bound, RangeBounds};
use std::rc::Rc;
use std::time::Duration;

use openraft::{EntryPayload, LogState};
use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;
use synod_sim::prelude::*;
use tokio::sync::oneshot;

use crate::bugs::{FORGETS_COMMITTED, KEEPS_OLDER_SNAPSHOT};
use crate::events;
use crate::executor::{SimInstant, Sleep};
use crate::log::{Applied, MachineOp};
use crate::version::{Entry, LogId, Meta, StoredMembership, Types, Vote, first_entry};

/// The persistent state other than the log and the snapshot.
#[derive(Default, Serialize, Deserialize)]
struct Metadata {
    vote: Option<Vote>,
    committed: Option<LogId>,
    purged: Option<LogId>,
}

/// Notifies a caller that its write is durable.
type Waiting = Box<dyn FnOnce()>;

/// Behaviours in which real stores differ.
#[derive(Clone, Copy, Default)]
pub struct StoreOptions {
    /// The optional `save_committed` does nothing.
    pub forgets_committed: bool,
    /// A snapshot replaces the current one even if it is older.
    pub keeps_any_snapshot: bool,
    /// An installed snapshot is a separate write, which follows the purge of the log.
    pub installs_apart: bool,
    /// How long it takes to build a snapshot, before it is written.
    pub build_time: Duration,
}

#[derive(Default)]
struct Disk {
    /// The id of the replica.
    id: u64,
    options: StoreOptions,
    metadata: Metadata,
    log: MemoryLog<Entry>,
    waiting: Vec<Waiting>,
    storing: Vec<Waiting>,
    applied: Option<LogId>,
    membership: StoredMembership,
    machine_ops: Vec<MachineOp>,
    /// The changes that have not been reported yet.
    events: Vec<LogEvent>,
    /// The injected bugs that have changed the behaviour since the last report.
    triggered: Vec<BugInfo>,
}

/// A handle to the storage, which openraft and the adapter share.
#[derive(Clone, Default)]
pub struct Store(Rc<RefCell<Disk>>);

impl Store {
    /// Returns the stored form of a new log, as `Raft::initialize` would leave it.
    pub fn format(members: BTreeSet<u64>) -> Vec<u8> {
        let store = Self::default();
        store.0.borrow_mut().log.put(0, [first_entry(members)]);
        store.take(true).expect("the log has an entry")
    }

    pub fn read(id: u64, stored: &[u8], options: StoreOptions) -> Self {
        let entry = |bytes: &[u8]| bincode::deserialize(bytes).expect("an intact entry");
        let (log, metadata) = MemoryLog::read(stored, entry).expect("an intact log");
        let metadata = bincode::deserialize(&metadata).expect("intact metadata");
        let mut disk = Disk {
            id,
            options,
            metadata,
            log,
            ..Disk::default()
        };
        if let Some((meta, _)) = disk.snapshot() {
            (disk.applied, disk.membership) = (meta.last_log_id, meta.last_membership);
        }
        disk.events = disk.recovered_state();
        Self(Rc::new(RefCell::new(disk)))
    }

    /// Reports the changes since the last call. The first call reports the recovered state.
    pub fn report(&self, host: &mut Host) {
        let disk = &mut *self.0.borrow_mut();
        disk.events.drain(..).for_each(|event| host.report(event));
        for bug in disk.triggered.drain(..) {
            host.trigger_bug(&bug);
        }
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
        stored.into_iter().for_each(|notify| notify());
    }

    pub fn machine_ops(&self) -> Vec<MachineOp> {
        std::mem::take(&mut self.0.borrow_mut().machine_ops)
    }

    /// Waits until all changes so far are durable.
    async fn stored(&self) {
        self.0.borrow_mut().log.mark_dirty();
        let (sender, receiver) = oneshot::channel();
        // The waiting task may have ended.
        let notify = move || sender.send(()).unwrap_or_default();
        self.0.borrow_mut().waiting.push(Box::new(notify));
        receiver.await.expect("a disk error halts the replica");
    }

    /// Stores a snapshot, and waits until it is durable.
    async fn keep(&self, meta: &Meta, state: &ByteBuf) {
        self.0.borrow_mut().keep(meta, state);
        self.stored().await;
    }

    pub fn entries(&self, range: impl RangeBounds<u64>) -> Vec<Entry> {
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
        found.unwrap_or_default().to_vec()
    }

    pub fn log_state(&self) -> LogState<Types> {
        let disk = self.0.borrow();
        LogState {
            last_purged_log_id: disk.metadata.purged,
            last_log_id: disk.last().or(disk.metadata.purged),
        }
    }

    pub fn vote(&self) -> Option<Vote> {
        self.0.borrow().metadata.vote
    }

    pub async fn set_vote(&self, vote: Vote) {
        {
            let disk = &mut *self.0.borrow_mut();
            disk.metadata.vote = Some(vote);
            disk.events.extend(events::vote(disk.id, &vote));
        }
        self.stored().await;
    }

    pub fn committed(&self) -> Option<LogId> {
        self.0.borrow().metadata.committed
    }

    pub async fn set_committed(&self, committed: Option<LogId>) {
        let event = committed.map(|last| LogEvent::Commit(last.index));
        self.0.borrow_mut().events.extend(event);
        if self.0.borrow().options.forgets_committed {
            self.0.borrow_mut().triggered.push(FORGETS_COMMITTED);
        } else {
            self.0.borrow_mut().metadata.committed = committed;
            self.stored().await;
        }
    }

    /// Appends `entries`, and calls `notify` when they are durable.
    pub fn put(&self, entries: impl IntoIterator<Item = Entry>, notify: impl FnOnce() + 'static) {
        let disk = &mut *self.0.borrow_mut();
        let mut entries = entries.into_iter().peekable();
        let from = entries
            .peek()
            .map_or(disk.log.end(), |entry| entry.log_id.index);
        let entries = entries.inspect(|entry| {
            disk.events.push(events::append(entry));
            disk.events.extend(events::configuration_in(entry));
        });
        disk.log.put(from, entries);
        disk.waiting.push(Box::new(notify));
    }

    pub fn remove_from(&self, index: u64) {
        let disk = &mut *self.0.borrow_mut();
        disk.log.put(index, []);
        disk.events.push(LogEvent::Truncate { from: index });
        disk.events.extend(disk.configuration());
    }

    pub fn remove_up_to(&self, last: LogId) {
        let mut disk = self.0.borrow_mut();
        disk.metadata.purged = Some(last);
        disk.log.drop_below(last.index + 1);
    }

    /// Returns the last entry and the last membership that were applied.
    pub fn applied(&self) -> (Option<LogId>, StoredMembership) {
        let disk = self.0.borrow();
        (disk.applied, disk.membership.clone())
    }

    /// Applies `entries` to the kit's state machine, and returns their results.
    pub async fn execute(&self, entries: impl IntoIterator<Item = Entry>) -> Vec<Applied> {
        let (sender, results) = oneshot::channel();
        let mut commands = Vec::new();
        for entry in entries {
            let disk = &mut *self.0.borrow_mut();
            let command = match entry.payload {
                EntryPayload::Normal(command) => command.into_vec(),
                EntryPayload::Blank => Vec::new(),
                EntryPayload::Membership(members) => {
                    disk.membership = StoredMembership::new(Some(entry.log_id), members);
                    Vec::new()
                }
            };
            disk.applied = Some(entry.log_id);
            commands.push((entry.log_id.index, command));
        }
        let op = MachineOp::Apply(commands, sender);
        self.0.borrow_mut().machine_ops.push(op);
        results.await.expect("the state machine replies")
    }

    /// Begins a snapshot of the current state, which `meta` describes.
    pub fn builder(&self, meta: Meta) -> Builder {
        let (sender, state) = oneshot::channel();
        let mut disk = self.0.borrow_mut();
        disk.machine_ops.push(MachineOp::Serialize(sender));
        Builder(self.clone(), meta, Some(state))
    }

    pub async fn install(&self, meta: &Meta, snapshot: ByteBuf) {
        let is_apart = self.0.borrow().options.installs_apart;
        if is_apart {
            self.stored().await;
        }
        self.keep(meta, &snapshot).await;
        let mut disk = self.0.borrow_mut();
        disk.applied = meta.last_log_id;
        disk.membership = meta.last_membership.clone();
        let below = meta.last_log_id.map_or(0, |last| last.index + 1);
        disk.machine_ops.push(MachineOp::Restore(below, snapshot));
    }

    pub fn current_snapshot(&self) -> Option<(Meta, ByteBuf)> {
        self.0.borrow().snapshot()
    }
}

impl Disk {
    fn snapshot(&self) -> Option<(Meta, ByteBuf)> {
        // The bytes are empty until the first snapshot.
        bincode::deserialize(self.log.snapshot()).ok()
    }

    /// Takes a snapshot if it is newer than the current one. It may be older if another snapshot
    /// was installed while it was being built.
    fn keep(&mut self, meta: &Meta, state: &ByteBuf) {
        let current = self.snapshot().and_then(|(meta, _)| meta.last_log_id);
        if meta.last_log_id < current {
            if !self.options.keeps_any_snapshot {
                return;
            }
            self.triggered.push(KEEPS_OLDER_SNAPSHOT);
        }
        let bytes = bincode::serialize(&(meta, state)).expect("serialisable");
        self.log.set_snapshot(bytes);
        self.events.extend(meta.last_log_id.map(events::snapshot));
        self.events.extend(self.configuration());
    }

    fn entries(&self) -> &[Entry] {
        let entries = self.log.get(self.log.first(), self.log.end());
        entries.unwrap_or_default()
    }

    /// Returns the configuration that Raft prescribes: the last one in the log after the snapshot,
    /// or else the snapshot's.
    fn configuration(&self) -> Option<LogEvent> {
        let meta = self.snapshot().map(|(meta, _)| meta);
        let covered = meta.as_ref().and_then(|meta| Some(meta.last_log_id?.index));
        let newest_first = self.entries().iter().rev();
        newest_first
            .take_while(|entry| Some(entry.log_id.index) > covered)
            .find_map(events::configuration_in)
            .or_else(|| Some(events::configuration(meta?.last_membership.membership())))
    }

    fn recovered_state(&self) -> Vec<LogEvent> {
        let vote = self.metadata.vote.iter();
        let snapshot = self.snapshot().and_then(|(meta, _)| meta.last_log_id);
        let first_term = self.metadata.vote.is_none().then_some(LogEvent::Term(0));
        first_term
            .into_iter()
            .chain(vote.flat_map(|vote| events::vote(self.id, vote)))
            .chain(self.configuration())
            .chain(snapshot.map(events::snapshot))
            .chain(self.entries().iter().map(events::append))
            .collect()
    }

    fn last(&self) -> Option<LogId> {
        self.entries().last().map(|entry| entry.log_id)
    }
}

/// Builds a snapshot of the state at the time of `get_snapshot_builder`.
pub struct Builder(Store, Meta, Option<oneshot::Receiver<Vec<u8>>>);

impl Builder {
    /// Returns the snapshot once it is durable.
    pub async fn build(&mut self) -> (Meta, ByteBuf) {
        let state = self.2.take().expect("a builder is used once");
        let state = ByteBuf::from(state.await.expect("the state machine replies"));
        let build_time = self.0.0.borrow().options.build_time;
        Sleep(SimInstant::now() + build_time).await;
        self.0.keep(&self.1, &state).await;
        (self.1.clone(), state)
    }
}
