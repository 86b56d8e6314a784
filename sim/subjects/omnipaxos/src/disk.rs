//! The engine's `Storage`, held in memory. The kit writes the changes to the simulated disk at the
//! end of each step, so all changes of one step are atomic.

use std::cell::RefCell;
use std::rc::Rc;

use omnipaxos::ballot_leader_election::Ballot;
#[cfg(not(feature = "api-0-2-1"))]
use omnipaxos::storage::StorageOp;
use omnipaxos::storage::{StopSign, Storage, StorageResult};
use serde::{Deserialize, Serialize};
use synod_sim::assert::sometimes;
use synod_sim::prelude::*;

use crate::events::EventRecorder;
use crate::log::{Command, StateSnapshot};
use crate::version::{self, Appended, Index};

/// The persistent state other than the log and the snapshot.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Metadata {
    pub promise: Option<Ballot>,
    pub accepted: Option<Ballot>,
    pub decided: u64,
    stopsign: Option<StopSign>,
}

#[derive(Default)]
struct Disk<const S: bool> {
    meta: Metadata,
    log: MemoryLog<Command<S>>,
    events: EventRecorder,
}

/// A handle to the storage, which the engine and the adapter share.
#[derive(Clone, Default)]
pub struct Store<const S: bool>(Rc<RefCell<Disk<S>>>);

impl<const S: bool> Store<S> {
    pub fn read(stored: &[u8], mut events: EventRecorder) -> Self {
        let entry = |bytes: &[u8]| Command(bytes.to_vec());
        let (log, meta) = MemoryLog::read(stored, entry).expect("the stored log is intact");
        let meta = bincode::deserialize(&meta).unwrap_or_default();
        events.record(&meta);
        Self(Rc::new(RefCell::new(Disk { meta, log, events })))
    }

    /// Reports the events of the changes since the last call.
    pub fn report(&self, host: &mut Host) {
        self.0.borrow_mut().events.flush(host);
    }

    /// Returns the changes since the last call (all state if `whole`), or `None` if there are none.
    pub fn take(&self, whole: bool) -> Option<Vec<u8>> {
        let Disk { meta, log, .. } = &mut *self.0.borrow_mut();
        let meta = || bincode::serialize(meta).expect("serialising cannot fail");
        log.take(whole, meta, |command| command.0.clone())
    }

    pub fn is_dirty(&self) -> bool {
        self.0.borrow().log.is_dirty()
    }

    pub fn mark_dirty(&self) {
        self.0.borrow_mut().log.mark_dirty();
    }

    fn get<T>(&self, action: impl FnOnce(&Disk<S>) -> T) -> StorageResult<T> {
        Ok(action(&self.0.borrow()))
    }

    fn set(&self, action: impl FnOnce(&mut Metadata)) -> StorageResult<()> {
        let Disk { meta, log, events } = &mut *self.0.borrow_mut();
        log.mark_dirty();
        action(meta);
        events.record(meta);
        Ok(())
    }

    fn put(&self, from: Option<Index>, entries: Vec<Command<S>>) -> StorageResult<Appended> {
        let log = &mut self.0.borrow_mut().log;
        let from = from.map_or(log.end(), |from| version::position(from, log.first()));
        sometimes!(
            from < log.end(),
            "a synchronisation replaces accepted entries"
        );
        // A timer flushes the batch even if it is empty. Heartbeats must not wait for such a write.
        if from != log.end() || !entries.is_empty() {
            log.put(from, entries);
        }
        version::appended(log.end() - log.first())
    }
}

impl<const S: bool> Storage<Command<S>> for Store<S> {
    #[cfg(not(feature = "api-0-2-1"))]
    fn write_atomically(&mut self, ops: Vec<StorageOp<Command<S>>>) -> StorageResult<()> {
        ops.into_iter().try_for_each(|op| match op {
            StorageOp::AppendEntry(entry) => self.append_entry(entry),
            StorageOp::AppendEntries(entries) => self.append_entries(entries),
            StorageOp::AppendOnPrefix(from, entries) => self.append_on_prefix(from, entries),
            StorageOp::SetPromise(ballot) => self.set_promise(ballot),
            StorageOp::SetDecidedIndex(index) => self.set_decided_idx(index),
            StorageOp::SetAcceptedRound(ballot) => self.set_accepted_round(ballot),
            StorageOp::SetCompactedIdx(index) => self.set_compacted_idx(index),
            StorageOp::Trim(index) => self.trim(index),
            StorageOp::SetStopsign(stopsign) => self.set_stopsign(stopsign),
            StorageOp::SetSnapshot(snapshot) => self.set_snapshot(snapshot),
        })
    }

    fn append_entry(&mut self, entry: Command<S>) -> StorageResult<Appended> {
        self.put(None, vec![entry])
    }

    fn append_entries(&mut self, entries: Vec<Command<S>>) -> StorageResult<Appended> {
        self.put(None, entries)
    }

    fn append_on_prefix(
        &mut self,
        from: Index,
        entries: Vec<Command<S>>,
    ) -> StorageResult<Appended> {
        // The crate may count its stop sign in `from`, and its own storages tolerate that
        // (reports/findings/omnipaxos-stop-sign-counted-twice.md).
        let is_after_stop = self.get_stopsign()?.is_some() && from > self.get_log_len()?;
        self.put((!is_after_stop).then_some(from), entries)
    }

    fn set_promise(&mut self, ballot: Ballot) -> StorageResult<()> {
        self.set(|meta| meta.promise = Some(ballot))
    }

    fn set_decided_idx(&mut self, index: Index) -> StorageResult<()> {
        self.set(|meta| meta.decided = index as u64)
    }

    fn get_decided_idx(&self) -> StorageResult<Index> {
        self.get(|disk| disk.meta.decided as Index)
    }

    fn set_accepted_round(&mut self, ballot: Ballot) -> StorageResult<()> {
        self.set(|meta| meta.accepted = Some(ballot))
    }

    fn get_accepted_round(&self) -> StorageResult<Option<Ballot>> {
        self.get(|disk| disk.meta.accepted)
    }

    fn get_entries(&self, from: Index, to: Index) -> StorageResult<Vec<Command<S>>> {
        self.get(|disk| {
            let [from, to] = [from, to].map(|it| version::position(it, disk.log.first()));
            disk.log.get(from, to).unwrap_or_default().to_vec()
        })
    }

    fn get_log_len(&self) -> StorageResult<Index> {
        self.get(|disk| (disk.log.end() - disk.log.first()) as Index)
    }

    fn get_suffix(&self, from: Index) -> StorageResult<Vec<Command<S>>> {
        self.get(|disk| {
            let from = version::position(from, disk.log.first());
            let found = disk.log.get(from, disk.log.end());
            found.unwrap_or_default().to_vec()
        })
    }

    fn get_promise(&self) -> StorageResult<Option<Ballot>> {
        self.get(|disk| disk.meta.promise)
    }

    fn set_stopsign(&mut self, stopsign: Option<StopSign>) -> StorageResult<()> {
        self.set(|meta| meta.stopsign = stopsign)
    }

    fn get_stopsign(&self) -> StorageResult<Option<StopSign>> {
        self.get(|disk| disk.meta.stopsign.clone())
    }

    /// The crate pairs this with `set_compacted_idx`, which drops the entries.
    fn trim(&mut self, _: Index) -> StorageResult<()> {
        Ok(())
    }

    fn set_compacted_idx(&mut self, index: Index) -> StorageResult<()> {
        self.0.borrow_mut().log.drop_below(index as u64);
        Ok(())
    }

    fn get_compacted_idx(&self) -> StorageResult<Index> {
        self.get(|disk| disk.log.first() as Index)
    }

    fn set_snapshot(&mut self, snapshot: Option<StateSnapshot<S>>) -> StorageResult<()> {
        let bytes = bincode::serialize(&snapshot)?;
        self.0.borrow_mut().log.set_snapshot(bytes);
        Ok(())
    }

    fn get_snapshot(&self) -> StorageResult<Option<StateSnapshot<S>>> {
        // The bytes are empty until the first snapshot.
        self.get(|disk| bincode::deserialize(disk.log.snapshot()).unwrap_or_default())
    }
}
