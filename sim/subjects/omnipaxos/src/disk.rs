//! The engine's `Storage`, held in memory. The kit writes the changes to the simulated disk at the
//! end of each step, so all changes of one step are atomic.

use std::cell::RefCell;
use std::rc::Rc;

use omnipaxos::ballot_leader_election::Ballot;
use omnipaxos::storage::{StopSign, Storage, StorageOp, StorageResult};
use serde::{Deserialize, Serialize};
use synod_sim::prelude::*;

use crate::log::{Command, StateSnapshot};

/// The persistent state other than the log and the snapshot.
#[derive(Clone, Default, Serialize, Deserialize)]
struct Metadata {
    promise: Option<Ballot>,
    accepted: Option<Ballot>,
    decided: usize,
    stopsign: Option<StopSign>,
}

#[derive(Default)]
struct Disk<const S: bool> {
    meta: Metadata,
    log: MemoryLog<Command<S>>,
}

/// A handle to the storage, which the engine and the adapter share.
#[derive(Clone, Default)]
pub struct Store<const S: bool>(Rc<RefCell<Disk<S>>>);

impl<const S: bool> Store<S> {
    pub fn read(stored: &[u8]) -> Self {
        let entry = |bytes: &[u8]| Command(bytes.to_vec());
        let (log, meta) = MemoryLog::read(stored, entry).expect("the stored log is intact");
        let meta = bincode::deserialize(&meta).unwrap_or_default();
        Self(Rc::new(RefCell::new(Disk { meta, log })))
    }

    /// Returns the changes since the last call (all state if `whole`), or `None` if there are none.
    pub fn take(&self, whole: bool) -> Option<Vec<u8>> {
        let Disk { meta, log } = &mut *self.0.borrow_mut();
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
        let mut disk = self.0.borrow_mut();
        disk.log.mark_dirty();
        action(&mut disk.meta);
        Ok(())
    }

    fn put(&self, from: Option<usize>, entries: Vec<Command<S>>) -> StorageResult<()> {
        let log = &mut self.0.borrow_mut().log;
        log.put(from.map_or(log.end(), |from| from as u64), entries);
        Ok(())
    }
}

impl<const S: bool> Storage<Command<S>> for Store<S> {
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

    fn append_entry(&mut self, entry: Command<S>) -> StorageResult<()> {
        self.put(None, vec![entry])
    }

    fn append_entries(&mut self, entries: Vec<Command<S>>) -> StorageResult<()> {
        // A timer flushes the batch even if it is empty. Heartbeats must not wait for such a write.
        if entries.is_empty() {
            return Ok(());
        }
        self.put(None, entries)
    }

    fn append_on_prefix(&mut self, from: usize, entries: Vec<Command<S>>) -> StorageResult<()> {
        // The crate may count its stop sign in `from`, and its own storages tolerate that
        // (reports/findings/omnipaxos-stop-sign-counted-twice.md).
        let is_after_stop = self.get_stopsign()?.is_some() && from > self.get_log_len()?;
        self.put((!is_after_stop).then_some(from), entries)
    }

    fn set_promise(&mut self, ballot: Ballot) -> StorageResult<()> {
        self.set(|meta| meta.promise = Some(ballot))
    }

    fn set_decided_idx(&mut self, index: usize) -> StorageResult<()> {
        let before = self.0.borrow().meta.decided;
        assert!(before <= index, "decided: {before}, then {index}");
        self.set(|meta| meta.decided = index)
    }

    fn get_decided_idx(&self) -> StorageResult<usize> {
        self.get(|disk| disk.meta.decided)
    }

    fn set_accepted_round(&mut self, ballot: Ballot) -> StorageResult<()> {
        self.set(|meta| meta.accepted = Some(ballot))
    }

    fn get_accepted_round(&self) -> StorageResult<Option<Ballot>> {
        self.get(|disk| disk.meta.accepted)
    }

    fn get_entries(&self, from: usize, to: usize) -> StorageResult<Vec<Command<S>>> {
        self.get(|disk| {
            let found = disk.log.get(from as u64, to as u64);
            found.unwrap_or_default().to_vec()
        })
    }

    fn get_log_len(&self) -> StorageResult<usize> {
        self.get(|disk| (disk.log.end() - disk.log.first()) as usize)
    }

    fn get_suffix(&self, from: usize) -> StorageResult<Vec<Command<S>>> {
        self.get_entries(from, self.0.borrow().log.end() as usize)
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

    fn trim(&mut self, index: usize) -> StorageResult<()> {
        self.set_compacted_idx(index)
    }

    fn set_compacted_idx(&mut self, index: usize) -> StorageResult<()> {
        self.0.borrow_mut().log.drop_below(index as u64);
        Ok(())
    }

    fn get_compacted_idx(&self) -> StorageResult<usize> {
        self.get(|disk| disk.log.first() as usize)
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
