//! The engine's storage, in memory. The replica shares it with the engine, and adds to the disk
//! what of it is new at the end of a step, so what the engine asks for in one step is atomic.

use std::cell::RefCell;
use std::rc::Rc;

use omnipaxos::ballot_leader_election::Ballot;
use omnipaxos::storage::{StopSign, Storage, StorageOp, StorageResult};
use serde::{Deserialize, Serialize};
use synod_sim::prelude::*;

use crate::log::{Command, Image};

/// What the engine stores beside its log and its snapshot.
#[derive(Clone, Default, Serialize, Deserialize)]
struct Facts {
    promise: Option<Ballot>,
    accepted: Option<Ballot>,
    decided: usize,
    stopsign: Option<StopSign>,
}

#[derive(Default)]
struct Disk<const S: bool> {
    facts: Facts,
    log: MemoryLog<Command<S>>,
}

/// The storage, with the engine's hand on it and the replica's.
#[derive(Clone, Default)]
pub struct Shared<const S: bool>(Rc<RefCell<Disk<S>>>);

impl<const S: bool> Shared<S> {
    pub fn read(stored: &[u8]) -> Self {
        let entry = |bytes: &[u8]| Command(bytes.to_vec());
        let (log, facts) = MemoryLog::read(stored, entry).expect("it is intact");
        let facts = bincode::deserialize(&facts).unwrap_or_default();
        Self(Rc::new(RefCell::new(Disk { facts, log })))
    }

    /// What is new since the last time, or everything; none when nothing is new.
    pub fn take(&self, whole: bool) -> Option<Vec<u8>> {
        let Disk { facts, log } = &mut *self.0.borrow_mut();
        let facts = || bincode::serialize(facts).expect("all of it can be written");
        log.take(whole, facts, |command| command.0.clone())
    }

    pub fn is_new(&self) -> bool {
        self.0.borrow().log.is_new()
    }

    pub fn touch(&self) {
        self.0.borrow_mut().log.touch();
    }

    fn get<T>(&self, what: impl FnOnce(&Disk<S>) -> T) -> StorageResult<T> {
        Ok(what(&self.0.borrow()))
    }

    fn set(&self, what: impl FnOnce(&mut Facts)) -> StorageResult<()> {
        let mut disk = self.0.borrow_mut();
        disk.log.touch();
        what(&mut disk.facts);
        Ok(())
    }

    fn put(&self, from: Option<usize>, entries: Vec<Command<S>>) -> StorageResult<()> {
        let log = &mut self.0.borrow_mut().log;
        log.put(from.map_or(log.end(), |from| from as u64), entries);
        Ok(())
    }
}

impl<const S: bool> Storage<Command<S>> for Shared<S> {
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
        // The crate flushes its batch by a timer, empty or not: that is nothing for heartbeats to wait for.
        if entries.is_empty() {
            return Ok(());
        }
        self.put(None, entries)
    }

    fn append_on_prefix(&mut self, from: usize, entries: Vec<Command<S>>) -> StorageResult<()> {
        // The crate may count its stop sign, and its own storages let that pass
        // (reports/findings/omnipaxos-stop-sign-counted-twice.md).
        let is_behind_stop = self.get_stopsign()?.is_some() && from > self.get_log_len()?;
        self.put((!is_behind_stop).then_some(from), entries)
    }

    fn set_promise(&mut self, ballot: Ballot) -> StorageResult<()> {
        self.set(|facts| facts.promise = Some(ballot))
    }

    fn set_decided_idx(&mut self, index: usize) -> StorageResult<()> {
        let before = self.0.borrow().facts.decided;
        assert!(before <= index, "decided: {before}, then {index}");
        self.set(|facts| facts.decided = index)
    }

    fn get_decided_idx(&self) -> StorageResult<usize> {
        self.get(|disk| disk.facts.decided)
    }

    fn set_accepted_round(&mut self, ballot: Ballot) -> StorageResult<()> {
        self.set(|facts| facts.accepted = Some(ballot))
    }

    fn get_accepted_round(&self) -> StorageResult<Option<Ballot>> {
        self.get(|disk| disk.facts.accepted)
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
        self.get(|disk| disk.facts.promise)
    }

    fn set_stopsign(&mut self, stopsign: Option<StopSign>) -> StorageResult<()> {
        self.set(|facts| facts.stopsign = stopsign)
    }

    fn get_stopsign(&self) -> StorageResult<Option<StopSign>> {
        self.get(|disk| disk.facts.stopsign.clone())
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

    fn set_snapshot(&mut self, snapshot: Option<Image<S>>) -> StorageResult<()> {
        let bytes = bincode::serialize(&snapshot)?;
        self.0.borrow_mut().log.set_snapshot(bytes);
        Ok(())
    }

    fn get_snapshot(&self) -> StorageResult<Option<Image<S>>> {
        // Before the first one there are no bytes.
        self.get(|disk| bincode::deserialize(disk.log.snapshot()).unwrap_or_default())
    }
}
