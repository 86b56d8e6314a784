//! Stores the commits of a persistent [`SimMachine`] on the simulated disk, next to the engine's
//! files.
//!
//! A commit writes `state-new`, syncs it, renames it to `state-db` and syncs the directory. A commit
//! whose operation fails is dropped. The file holds the CRC-32C of the state (u32), the length of
//! the engine's record (u32), the record and the state. The engine verifies its record. Both
//! checksums are in the first sector, so a state never passes with the record of another commit.

use std::collections::VecDeque;

use crc_fast::crc32_iscsi;
use synod_adapter::process::Output;
use synod_engine::key_value::KeyValue;
use synod_engine::state_machine::StateMachine;
use synod_port::files::{Bytes, DiskError, DiskOk, DiskOp, FileName, OpId};

use super::machine::SimMachine;

/// The id before the first operation. The engine counts from 0, and never gets this far.
const FIRST_OP: u64 = 1 << 62;
/// The most bytes that a boot reads. No simulated state is this large.
const MAX_FILE_BYTES: u32 = 1 << 30;

/// The disk operations of one boot's state machine.
#[derive(Clone)]
pub(super) struct StateFile {
    last_op: OpId,
    /// The entropy of the engine's boot, while that boot waits for the file to be read.
    boot: Option<[u8; 32]>,
    /// The running operation of a commit, and then those that follow it.
    ops: VecDeque<DiskOp>,
}

impl StateFile {
    pub const fn new() -> Self {
        Self {
            last_op: OpId(FIRST_OP),
            boot: None,
            ops: VecDeque::new(),
        }
    }

    /// Returns the names of the committed file and of the one that is being written.
    pub fn names() -> [FileName; 2] {
        ["state-db", "state-new"].map(|name| FileName::new(name).expect("the name is valid"))
    }

    /// Whether `op` is an operation of the state machine, and not of the engine.
    pub const fn owns(op: OpId) -> bool {
        op.0 > FIRST_OP
    }

    /// Starts to read the last commit. The engine boots with `entropy` afterwards.
    pub fn open(&mut self, entropy: [u8; 32], out: &mut Vec<Output>) {
        let ([file, _], offset, length) = (Self::names(), 0, MAX_FILE_BYTES);
        self.boot = Some(entropy);
        self.submit(
            DiskOp::Read {
                file,
                offset,
                length,
            },
            out,
        );
    }

    /// Handles the completion of the running operation. Returns the entropy of the engine's boot
    /// once `machine` is opened. It stays empty if the file is missing, unreadable or corrupt.
    pub fn on_disk(
        &mut self,
        result: &Result<DiskOk, DiskError>,
        machine: &mut SimMachine,
        out: &mut Vec<Output>,
    ) -> Option<[u8; 32]> {
        if let Some(entropy) = self.boot.take() {
            if let Ok(DiskOk::Data(bytes)) = result
                && let Some((store, record)) = decode(bytes)
            {
                machine.open(store, record);
            }
            return Some(entropy);
        }
        match (self.ops.pop_front(), result) {
            (_, Ok(_)) | (Some(DiskOp::Remove(_)), Err(DiskError::NotFound)) => {}
            (_, Err(_)) => self.ops.clear(),
        }
        self.submit_next(out);
        self.poll(machine, out);
        None
    }

    /// Starts to write the commit that `machine` holds, unless another is being written.
    pub fn poll(&mut self, machine: &mut SimMachine, out: &mut Vec<Output>) {
        if let Some((store, record)) = machine.commit.take_if(|_| self.ops.is_empty()) {
            let ([to, file], offset, data) = (Self::names(), 0, encode(&store, &record));
            self.ops.extend([
                DiskOp::Remove(file),
                DiskOp::Create(file),
                DiskOp::Write { file, offset, data },
                DiskOp::Sync(file),
                DiskOp::Rename { from: file, to },
                DiskOp::SyncDir,
            ]);
            self.submit_next(out);
        }
        machine.is_writing = !self.ops.is_empty();
    }

    fn submit_next(&mut self, out: &mut Vec<Output>) {
        if let Some(next) = self.ops.front().cloned() {
            self.submit(next, out);
        }
    }

    fn submit(&mut self, what: DiskOp, out: &mut Vec<Output>) {
        self.last_op.0 += 1;
        let op = self.last_op;
        out.push(Output::Disk { op, what });
    }
}

fn encode(store: &KeyValue, record: &[u8]) -> Bytes {
    let (mut state, mut piece) = (Vec::new(), 0);
    while store.save(piece, &mut state) {
        piece += 1;
    }
    let length = u32::try_from(record.len()).expect("a simulated record is small");
    let header = [crc32_iscsi(&state), length].map(u32::to_le_bytes);
    [header.as_flattened(), record, &state].concat().into()
}

fn decode(bytes: &[u8]) -> Option<(KeyValue, Bytes)> {
    let (sum, rest) = bytes.split_first_chunk()?;
    let (length, rest) = rest.split_first_chunk()?;
    let (record, state) = rest.split_at_checked(u32::from_le_bytes(*length) as usize)?;
    let is_intact = crc32_iscsi(state).to_le_bytes() == *sum;
    Some((KeyValue::load(state).filter(|_| is_intact)?, record.into()))
}
