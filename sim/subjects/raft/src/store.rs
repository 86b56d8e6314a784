//! What raft reads, and what must survive. As in TiKV, the log is kept somewhat longer than a
//! snapshot needs it, so that only a follower that lags far behind gets one.

use raft::StorageError::{Compacted, SnapshotTemporarilyUnavailable, Unavailable};
use raft::eraftpb::{ConfState, Entry, HardState, Snapshot};
use raft::{Error, GetEntriesContext, RaftState, Ready, Result, Storage};
use synod_sim::prelude::*;

/// Entries below a snapshot that are kept, and how many more make another snapshot.
const KEPT: u64 = 8;
const EXCESS: u64 = 24;

pub struct Store {
    /// The configuration that the log makes, as far as it is applied.
    pub voters: ConfState,
    hard: HardState,
    /// The first one is there for its term alone.
    pub log: MemoryLog<Entry>,
}

impl Store {
    pub fn read(voters: ConfState, stored: &[u8]) -> Self {
        let (mut log, hard) = MemoryLog::read(stored, parsed).expect("it is intact");
        if log.end() == 0 {
            log.put(0, [Entry::default()]);
        }
        let (hard, snapshot) = (parsed(&hard), parsed::<Snapshot>(log.snapshot()));
        let voters = (snapshot.get_metadata().conf_state.clone()).unwrap_or(voters);
        Self { voters, hard, log }
    }

    pub fn take(&mut self, whole: bool) -> Option<Vec<u8>> {
        self.log.take(whole, || packed(&self.hard), packed)
    }

    /// The last snapshot, which has index 0 before there was one.
    pub fn last_snapshot(&self) -> Snapshot {
        parsed(self.log.snapshot())
    }

    /// Takes over what is to be stored of a `Ready`.
    pub fn append(&mut self, ready: &Ready) {
        if !ready.snapshot().is_empty() {
            let metadata = ready.snapshot().get_metadata();
            let mut entry = Entry::default();
            (entry.index, entry.term) = (metadata.index, metadata.term);
            self.voters = metadata.get_conf_state().clone();
            self.log.drop_below(entry.index);
            self.log.put(entry.index, [entry]);
            self.log.set_snapshot(packed(ready.snapshot()));
        }
        if let Some(entry) = ready.entries().first() {
            self.log.put(entry.index, ready.entries().iter().cloned());
        }
        if let Some(hard) = ready.hs() {
            self.hard = hard.clone();
        }
        if ready.must_sync() {
            self.log.touch();
        }
    }

    /// Keeps a snapshot of what is applied, and forgets most of the log below, when that is long.
    pub fn compact(&mut self, host: &Host) {
        let applied = host.applied();
        if applied < self.log.first() + KEPT + EXCESS {
            return;
        }
        let mut snapshot = Snapshot::default();
        let metadata = snapshot.mut_metadata();
        metadata.index = applied;
        metadata.term = self.term(applied).expect("it is in the log");
        metadata.set_conf_state(self.voters.clone());
        snapshot.data = host.machine().bytes().into();
        self.log.set_snapshot(packed(&snapshot));
        self.log.drop_below(applied - KEPT);
    }
}

pub fn packed(message: &impl protobuf::Message) -> Vec<u8> {
    message.write_to_bytes().expect("memory takes all")
}

pub fn parsed<M: protobuf::Message>(bytes: &[u8]) -> M {
    M::parse_from_bytes(bytes).expect("it was written here, and is intact")
}

impl Storage for Store {
    fn initial_state(&self) -> Result<RaftState> {
        Ok(RaftState::new(self.hard.clone(), self.voters.clone()))
    }

    fn entries(
        &self,
        low: u64,
        high: u64,
        bytes_max: impl Into<Option<u64>>,
        _: GetEntriesContext,
    ) -> Result<Vec<Entry>> {
        let found = self.log.get(low, high).filter(|_| low > self.log.first());
        let mut entries = found.ok_or(Error::Store(Compacted))?.to_vec();
        raft::util::limit_size(&mut entries, bytes_max.into());
        Ok(entries)
    }

    fn term(&self, index: u64) -> Result<u64> {
        match self.log.get(index, index + 1) {
            Some([entry]) => Ok(entry.term),
            _ if index < self.log.first() => Err(Error::Store(Compacted)),
            _ => Err(Error::Store(Unavailable)),
        }
    }

    fn first_index(&self) -> Result<u64> {
        Ok(self.log.first() + 1)
    }

    fn last_index(&self) -> Result<u64> {
        Ok(self.log.end() - 1)
    }

    fn snapshot(&self, least: u64, _: u64) -> Result<Snapshot> {
        let snapshot = self.last_snapshot();
        let found = (snapshot.get_metadata().index >= least).then_some(snapshot);
        found.ok_or(Error::Store(SnapshotTemporarilyUnavailable))
    }
}
