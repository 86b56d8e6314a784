//! The `records` storage mode: named lists of JSON values, which a replica uses as if its disk were
//! synchronous.
//!
//! Changes stay in memory until a `sync`, so any crash loses all unsynced ones. A sync writes them
//! atomically to a [`DurableBlob`], together with those of any syncs that have queued up. Outputs
//! keep their order, and wait for every sync that precedes them.

use std::collections::{BTreeMap, VecDeque};

use serde::{Deserialize, Serialize};
use serde_json::Value;
use synod_adapter::kit::durable_blob::{BlobEvent, DurableBlob};
use synod_adapter::{DiskError, DiskOk, LogEvent, Output};

/// A change of one file. The blob is a sequence of these, in JSON.
#[derive(Serialize, Deserialize)]
pub(crate) enum Change {
    Append(String, Vec<Value>),
    Replace(String, Vec<Value>),
}

/// The files of one boot, and the outputs that wait for them.
#[derive(Default)]
pub(crate) struct RecordStore {
    blob: DurableBlob,
    /// The content of the files as of the last `sync`, which may still be running.
    files: BTreeMap<String, Vec<Value>>,
    unsynced: Vec<Change>,
    /// The encoded changes that the next write of the blob makes durable.
    next_write: Vec<u8>,
    /// The number of writes that were started, including the one that ends recovery.
    writes_started: u64,
    writes_durable: u64,
    /// Each waiting output, with the number of writes that must be durable first.
    held: VecDeque<(u64, Output)>,
    /// The same for log events.
    held_events: VecDeque<(u64, LogEvent)>,
}

impl RecordStore {
    /// Starts to read the files.
    pub fn recover() -> Self {
        let mut store = Self {
            writes_started: 1,
            ..Self::default()
        };
        store.blob.boot();
        store
    }

    pub const fn files(&self) -> &BTreeMap<String, Vec<Value>> {
        &self.files
    }

    /// Handles a disk completion. Returns whether it ends recovery.
    pub fn on_disk(&mut self, result: Result<DiskOk, DiskError>, out: &mut Vec<Output>) -> bool {
        match self.blob.on_disk(result) {
            BlobEvent::Nothing => {}
            BlobEvent::Read(bytes) => {
                for change in serde_json::Deserializer::from_slice(&bytes).into_iter() {
                    self.apply(change.expect("the blob's checksums cover what `sync` wrote"));
                }
            }
            BlobEvent::Saved => {
                self.writes_durable += 1;
                return self.writes_durable == 1;
            }
            BlobEvent::Halt(halt) => out.push(halt),
        }
        false
    }

    pub fn change(&mut self, change: Change) {
        self.unsynced.push(change);
    }

    pub fn sync(&mut self) {
        for change in std::mem::take(&mut self.unsynced) {
            encode(&change, &mut self.next_write);
            self.apply(change);
        }
    }

    /// Queues an output behind all syncs so far.
    pub fn push(&mut self, output: Output) {
        self.held.push_back((self.writes_needed(), output));
    }

    /// Queues log events behind all syncs so far.
    pub fn push_events(&mut self, events: Vec<LogEvent>) {
        let writes = self.writes_needed();
        self.held_events
            .extend(events.into_iter().map(|event| (writes, event)));
    }

    fn writes_needed(&self) -> u64 {
        self.writes_started + u64::from(!self.next_write.is_empty())
    }

    /// Returns whether every sync so far is durable.
    pub fn is_idle(&self) -> bool {
        self.writes_needed() <= self.writes_durable
    }

    /// Moves the log events that no longer wait to `into`.
    pub fn take_events(&mut self, into: &mut Vec<LogEvent>) {
        let held = &mut self.held_events;
        let ready = held.partition_point(|(writes, _)| *writes <= self.writes_durable);
        into.extend(held.drain(..ready).map(|(_, event)| event));
    }

    /// Emits the outputs that no longer wait, and the next disk operation.
    pub fn pump(&mut self, out: &mut Vec<Output>) {
        let held = self.held.iter();
        let ready = held
            .take_while(|(writes, _)| *writes <= self.writes_durable)
            .count();
        out.extend(self.held.drain(..ready).map(|(_, output)| output));
        if self.blob.is_idle() && !self.next_write.is_empty() {
            self.writes_started += 1;
            let changes = std::mem::take(&mut self.next_write);
            if self.blob.needs_rewrite() {
                self.save_all();
            } else {
                self.blob.append(&changes);
            }
        }
        self.blob.pump(out);
    }

    fn save_all(&mut self) {
        let mut bytes = Vec::new();
        for (file, records) in &self.files {
            encode(&Change::Replace(file.clone(), records.clone()), &mut bytes);
        }
        self.blob.save(&bytes);
    }

    fn apply(&mut self, change: Change) {
        match change {
            Change::Append(file, records) => self.files.entry(file).or_default().extend(records),
            Change::Replace(file, records) => drop(self.files.insert(file, records)),
        }
    }
}

fn encode(change: &Change, into: &mut Vec<u8>) {
    serde_json::to_writer(into, change).expect("a change serialises to JSON");
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// Completes disk operations until none is left, and returns the notes. A `|` marks each fsync
    /// of the directory, which ends a write.
    fn drain(store: &mut RecordStore) -> String {
        let (mut seen, mut out) = (String::new(), Vec::new());
        loop {
            store.pump(&mut out);
            if out.is_empty() {
                return seen;
            }
            for output in std::mem::take(&mut out) {
                match output {
                    Output::Note(text) => seen += &text,
                    Output::Disk { what, .. } => {
                        seen.extend((what == synod_adapter::DiskOp::SyncDir).then_some('|'));
                        store.on_disk(Ok(DiskOk::Done), &mut out);
                    }
                    other => panic!("{other:?}"),
                }
            }
        }
    }

    #[test]
    fn outputs_wait_only_for_earlier_syncs_and_unsynced_changes_are_not_stored() {
        let mut store = RecordStore::default();
        let note = |text: &str| Output::Note(text.to_owned());
        store.change(Change::Append("log".to_owned(), vec![json!(1)]));
        store.push(note("a"));
        store.sync();
        store.push(note("b"));
        store.change(Change::Append("log".to_owned(), vec![json!(2)]));
        store.sync();
        store.change(Change::Replace("log".to_owned(), Vec::new()));
        store.push(note("c"));
        assert_eq!(drain(&mut store), "a|bc");
        assert_eq!(store.files()["log"], [1, 2]);
    }
}
