//! raft's `Storage`, held in memory. As in TiKV, compaction keeps some entries below the snapshot,
//! so that only a follower that is far behind needs a snapshot.

use raft::StorageError::{Compacted, SnapshotTemporarilyUnavailable, Unavailable};
use raft::eraftpb::{ConfState, Entry, HardState, Snapshot};
use raft::{Error, GetEntriesContext, RaftState, Ready, Result, Storage};
use synod_sim::prelude::*;

/// The number of entries that compaction keeps below the snapshot.
const RETAINED_ENTRIES: u64 = 8;
/// The number of further applied entries that triggers the next snapshot.
const SNAPSHOT_INTERVAL: u64 = 24;

pub struct Store {
    /// The configuration as of the last applied entry.
    pub voters: ConfState,
    hard: HardState,
    /// The log. Its first entry is a placeholder that only supplies a term.
    pub log: MemoryLog<Entry>,
}

impl Store {
    pub fn read(voters: ConfState, stored: &[u8]) -> Self {
        let (mut log, hard) = MemoryLog::read(stored, decode).expect("an intact log");
        if log.end() == 0 {
            log.put(0, [Entry::default()]);
        }
        let (hard, snapshot) = (decode(&hard), decode::<Snapshot>(log.snapshot()));
        let voters = (snapshot.get_metadata().conf_state.clone()).unwrap_or(voters);
        Self { voters, hard, log }
    }

    pub fn take(&mut self, whole: bool) -> Option<Vec<u8>> {
        self.log.take(whole, || encode(&self.hard), encode)
    }

    /// Returns the latest snapshot, or an empty one with index 0.
    pub fn last_snapshot(&self) -> Snapshot {
        decode(self.log.snapshot())
    }

    /// Stores the snapshot, entries and hard state of `ready` in memory.
    pub fn append(&mut self, ready: &Ready) {
        if !ready.snapshot().is_empty() {
            let metadata = ready.snapshot().get_metadata();
            let mut entry = Entry::default();
            (entry.index, entry.term) = (metadata.index, metadata.term);
            self.voters = metadata.get_conf_state().clone();
            self.log.drop_below(entry.index);
            self.log.put(entry.index, [entry]);
            self.log.set_snapshot(encode(ready.snapshot()));
        }
        if let Some(entry) = ready.entries().first() {
            self.log.put(entry.index, ready.entries().iter().cloned());
        }
        if let Some(hard) = ready.hs() {
            self.hard = hard.clone();
        }
        if ready.must_sync() {
            self.log.mark_dirty();
        }
    }

    /// Returns whether enough entries have been applied for the next snapshot.
    pub fn is_snapshot_due(&self, host: &Host) -> bool {
        host.applied() >= self.log.first() + RETAINED_ENTRIES + SNAPSHOT_INTERVAL
    }

    /// Takes a snapshot of the applied entries, and compacts the log.
    pub fn compact(&mut self, host: &Host) -> Snapshot {
        let applied = host.applied();
        let mut snapshot = Snapshot::default();
        let metadata = snapshot.mut_metadata();
        metadata.index = applied;
        metadata.term = self.term(applied).expect("the entry is in the log");
        metadata.set_conf_state(self.voters.clone());
        snapshot.data = host.machine().bytes().into();
        self.log.set_snapshot(encode(&snapshot));
        self.log
            .drop_below(applied.saturating_sub(RETAINED_ENTRIES));
        snapshot
    }
}

pub fn encode(message: &impl protobuf::Message) -> Vec<u8> {
    message.write_to_bytes().expect("serialising cannot fail")
}

pub fn decode<M: protobuf::Message>(bytes: &[u8]) -> M {
    M::parse_from_bytes(bytes).expect("the stored bytes are intact")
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
