//! Commits records and headers to a ring, with group commit.
//!
//! One commit runs at a time. The records and header changes that arrive meanwhile form the next.

use std::collections::VecDeque;
use std::sync::Arc;

use synod_assert::{Limit, limit};
use synod_port::files::{FileName, OpId};
use synod_port::memory::{MemoryOp, fence};

use super::injected;
use super::layout::{
    RingHeader, SWITCH_OFFSET, Switch, batch_bytes, file_name, file_ranges, header_offsets, indices,
};
use super::relocation::{Relocation, RelocationStatus};
use super::state::{RecoveredRing, RingState};
use crate::bugs::Bug;
use crate::codec::record::encoded_len;
use crate::ids::{Ballot, Lsn, Slot};
use crate::log::backoff::Backoff;
use crate::log::disk::{Disk, DiskResult};
use crate::log::interface::LogEvent;
use crate::log::open_records::OpenRecords;
use crate::log::promise::PromiseCopy;
use crate::probe::Probe;
use crate::record::Record;
use crate::time::Mono;
use crate::{contract, safety_contract};

/// The bytes of records after which a batch takes no more.
const BATCH_RECORD_BYTES: Limit<u64> = limit!("ring-batch-bytes", 16 << 20, 1..=2048);

/// The state that one switch makes durable.
#[derive(Clone, Copy, Debug)]
pub(super) struct Commit {
    pub header: RingHeader,
    pub end: u64,
    /// The last record of this boot before `end`.
    last: Lsn,
}

impl Commit {
    pub(super) const fn switch(&self) -> Switch {
        Switch {
            slot: self.header.slot(),
            used_bytes: self.end - self.header.tail,
        }
    }
}

#[derive(Clone, Debug)]
enum Activity {
    Idle,
    /// The switch that the boot found is being fenced.
    Adopting(OpId),
    /// The batch and the header of a commit are being fenced.
    Writing(OpId, Commit),
    /// The switch of a commit is being fenced.
    Switching(OpId, Commit),
    /// A new file is being written, or that has failed and awaits the backoff.
    Relocating(Relocation, Commit),
}

/// The writer of a ring.
#[derive(Clone, Debug)]
pub(super) struct RingWriter {
    /// The batches of all started commits, and the header for the next one.
    state: RingState,
    /// The cached name of the file of `state`.
    file: FileName,
    /// Whether the header of `state` has changed since the last commit started.
    has_new_header: bool,
    /// Whether the file must be replaced before the next commit.
    must_relocate: bool,
    /// The capacity to which a ring returns that had to be replaced by a smaller one.
    full_capacity: u64,
    durable: Commit,
    /// The promise and the last record that were reported as durable. `None` until the log is open.
    reported: Option<(Ballot, Lsn)>,
    /// Whether this boot has completed a commit.
    is_open: bool,
    activity: Activity,
    backoff: Backoff,
    /// The files to remove when the next relocation is durable.
    old_files: Vec<FileName>,
    next_number: u64,
    queue: VecDeque<Record>,
    /// The encoded size of `queue`.
    queued_bytes: u64,
    /// The last record that was taken from the queue.
    last_dequeued: Lsn,
    pub(super) open: OpenRecords,
    /// While the open records are being copied, the first position that may hold a copy.
    copies_from: Option<u64>,
    /// The bytes that the batches of this boot have taken.
    logged_bytes: u64,
}

impl RingWriter {
    /// Starts to commit `promise` to the recovered ring.
    pub(super) fn open(
        found: RecoveredRing,
        promise: PromiseCopy,
        disk: &mut Disk<'_>,
        probe: &mut impl Probe,
    ) -> Self {
        let state = found.state;
        let mut writer = Self {
            file: state.file(),
            has_new_header: false,
            must_relocate: !found.is_usable,
            full_capacity: found.full_capacity,
            durable: Commit {
                header: state.header,
                end: state.end,
                last: Lsn(0),
            },
            state,
            reported: None,
            is_open: false,
            activity: Activity::Idle,
            backoff: Backoff::default(),
            old_files: found.old_files,
            next_number: found.next_number,
            queue: VecDeque::new(),
            queued_bytes: 0,
            last_dequeued: Lsn(0),
            open: OpenRecords::default(),
            copies_from: None,
            logged_bytes: 0,
        };
        writer.find_open_records();
        writer.edit_header().promise = promise;
        writer.trim(found.needed_from);
        if probe.flip(Bug::PmemBootTrustsUnfencedSwitch, found.is_usable, false) {
            writer.store_switch(&writer.durable, disk, probe);
            writer.activity = Activity::Adopting(disk.submit(fence(writer.file)));
        }
        writer.advance(disk, probe);
        writer
    }

    pub(super) const fn state(&self) -> &RingState {
        &self.state
    }

    /// Returns the last commit that is durable, unless the file is being replaced.
    pub(super) fn durable_in_file(&self) -> Option<&Commit> {
        let is_leaving = self.must_relocate || matches!(self.activity, Activity::Relocating(..));
        (!is_leaving).then_some(&self.durable)
    }

    /// Whether no commit is running.
    pub(super) const fn is_between_commits(&self) -> bool {
        matches!(self.activity, Activity::Idle)
    }

    /// Returns the header for the next commit to store.
    pub(super) const fn edit_header(&mut self) -> &mut RingHeader {
        self.has_new_header = true;
        &mut self.state.header
    }

    /// Queues a record. [`advance`](Self::advance) starts the commit.
    pub(super) fn enqueue(&mut self, record: Record) {
        self.queued_bytes += encoded_len(&record) as u64;
        self.queue.push_back(record);
    }

    /// Makes a promise durable. Returns the durable promise if it is already that high.
    pub(super) fn promise(
        &mut self,
        ballot: Ballot,
        disk: &mut Disk<'_>,
        probe: &mut impl Probe,
    ) -> Option<Ballot> {
        let (reported, _) = self.reported.unwrap_or_default();
        safety_contract!(
            probe,
            PromiseMonotonic,
            ballot >= reported,
            "promise {ballot} was requested, which is below the durable promise {reported}"
        );
        if ballot > self.state.header.promise.promised {
            self.edit_header().promise.promised = ballot;
            self.advance(disk, probe);
        }
        (ballot <= reported).then_some(reported)
    }

    /// Returns where replay must start after a snapshot of the slots below `below`. It is not beyond
    /// the durable end, because the snapshot may become durable before the running commit.
    pub(super) fn replay_start(&self, below: Slot) -> u64 {
        self.state.replay_start(below).min(self.durable.end)
    }

    /// Releases the space before `position` with the next commit.
    pub(super) fn trim(&mut self, position: u64) {
        if position > self.state.header.tail {
            self.state.trim(position);
            self.has_new_header = true;
        }
    }

    /// Returns the space that the log takes, the queued records included.
    pub(super) const fn used_bytes(&self) -> u64 {
        self.state.end - self.state.header.tail + self.queued_bytes
    }

    /// Moves the log to a new file, once the running commit has ended.
    pub(super) fn relocate(&mut self, disk: &mut Disk<'_>, probe: &mut impl Probe) {
        self.must_relocate = true;
        self.advance(disk, probe);
    }

    /// Starts a commit or a relocation, if one is due and the writer is free.
    #[inline]
    pub(super) fn advance(&mut self, disk: &mut Disk<'_>, probe: &mut impl Probe) {
        if !self.is_between_commits() {
            return;
        }
        if std::mem::take(&mut self.must_relocate) || self.grow(disk) {
            self.start_relocation(disk);
        } else if self.has_new_header || !self.queue.is_empty() || self.copies_from.is_some() {
            self.start_commit(disk, probe);
        }
    }

    /// Returns the number and the size of the queued records that fit before the durable tail, with a
    /// later copy of them and of the open records.
    fn fitting_records(&self) -> (usize, u64) {
        let free = self.free_bytes();
        let (mut count, mut bytes) = (0, 0);
        for record in &self.queue {
            let more = bytes + encoded_len(record) as u64;
            if self.space_for(more) > free || BATCH_RECORD_BYTES.is_reached_by(bytes) {
                break;
            }
            (count, bytes) = (count + 1, more);
        }
        (count, bytes)
    }

    fn start_commit(&mut self, disk: &mut Disk<'_>, probe: &mut impl Probe) {
        let records = self.take_copy().unwrap_or_else(|| {
            let (count, bytes) = self.fitting_records();
            self.queued_bytes -= bytes;
            self.last_dequeued.0 += count as u64;
            self.queue.drain(..count).collect()
        });
        if !records.is_empty() {
            self.store_batch(records, disk, probe);
        } else if !self.has_new_header {
            return;
        }
        if std::mem::take(&mut self.has_new_header) {
            let header = &mut self.state.header;
            let is_in_place = probe.flip(Bug::PmemHeaderOverwrittenInPlace, false, true);
            header.sequence += 1 + u64::from(is_in_place);
            let bytes = header.encode();
            for offset in header_offsets(header.capacity, header.slot()) {
                self.store(offset, &bytes, bytes.len() as u64, disk);
            }
        }
        let commit = self.next_commit();
        if probe.flip(Bug::PmemNoFenceBeforeSwitch, true, false) {
            self.activity = Activity::Writing(disk.submit(fence(self.file)), commit);
        } else {
            self.switch_to(commit, disk, probe);
        }
    }

    const fn next_commit(&self) -> Commit {
        Commit {
            header: self.state.header,
            end: self.state.end,
            last: self.last_dequeued,
        }
    }

    fn store_batch(&mut self, records: Arc<[Record]>, disk: &mut Disk<'_>, probe: &mut impl Probe) {
        let (start, mut record_bytes) = (self.state.end, 0);
        for record in &*records {
            record_bytes += encoded_len(record) as u64;
            self.open.add(record, start);
        }
        self.state.push(records, batch_bytes(record_bytes));
        self.logged_bytes += self.state.end - start;
        let bytes = self.state.encode(start..self.state.end);
        let mut stored = 0;
        for range in file_ranges(self.state.header.capacity, start..self.state.end) {
            let length = range.end - range.start;
            let flushed = injected::flush_one_line_short(length, probe);
            self.store(
                range.start,
                &bytes[indices(stored..stored + length)],
                flushed,
                disk,
            );
            stored += length;
        }
    }

    /// Stores `data` at `offset`, and flushes `length` bytes from there.
    fn store(&self, offset: u64, data: &[u8], length: u64, disk: &mut Disk<'_>) {
        let (file, data) = (self.file, data.into());
        disk.memory(MemoryOp::Store { file, offset, data });
        disk.memory(MemoryOp::Flush {
            file,
            offset,
            length,
        });
    }

    fn store_switch(&self, commit: &Commit, disk: &mut Disk<'_>, probe: &mut impl Probe) {
        let word = commit.switch().encode(commit.header.number);
        let offset = injected::unaligned_switch(SWITCH_OFFSET, probe);
        self.store(offset, &word, word.len() as u64, disk);
    }

    fn switch_to(&mut self, commit: Commit, disk: &mut Disk<'_>, probe: &mut impl Probe) {
        self.store_switch(&commit, disk, probe);
        self.activity = Activity::Switching(disk.submit(fence(self.file)), commit);
        if probe.flip(
            Bug::PmemAckBeforeSwitchFence,
            false,
            commit.last > self.durable.last,
        ) {
            self.durable.last = commit.last;
        }
    }

    fn start_relocation(&mut self, disk: &mut Disk<'_>) {
        (self.state.header.number, self.state.header.sequence) = (self.next_number, 1);
        self.next_number += 1;
        self.fit_to_pool(disk);
        self.has_new_header = false;
        self.activity =
            Activity::Relocating(Relocation::start(&self.state, disk), self.next_commit());
    }

    /// Handles a completion. Ignores the operations of other components.
    pub(super) fn on_disk(
        &mut self,
        now: Mono,
        op: OpId,
        result: &DiskResult,
        disk: &mut Disk<'_>,
        probe: &mut impl Probe,
    ) {
        match &mut self.activity {
            Activity::Idle => return,
            Activity::Adopting(fence)
            | Activity::Writing(fence, _)
            | Activity::Switching(fence, _)
                if *fence != op =>
            {
                return;
            }
            Activity::Relocating(relocation, commit) => {
                match relocation.on_disk(op, result, disk) {
                    RelocationStatus::Running => return,
                    RelocationStatus::Failed => return self.backoff.start(now),
                    RelocationStatus::Durable => {
                        let commit = *commit;
                        self.backoff.reset();
                        self.file = file_name(commit.header.number);
                        let old_files = std::mem::replace(&mut self.old_files, vec![self.file]);
                        old_files.into_iter().for_each(|file| disk.remove(file));
                        self.on_committed(commit);
                    }
                }
            }
            // After a failed fence, no later one is known to cover the same stores.
            _ if result.is_err() => self.must_relocate = true,
            Activity::Adopting(_) => {}
            &mut Activity::Writing(_, commit) => return self.switch_to(commit, disk, probe),
            &mut Activity::Switching(_, commit) => self.on_committed(commit),
        }
        self.activity = Activity::Idle;
        self.advance(disk, probe);
    }

    fn on_committed(&mut self, commit: Commit) {
        (self.durable, self.is_open) = (commit, true);
        if self.copies_from.is_some() {
            self.release_superseded();
        }
    }

    /// Returns the next result of the completed commits that was not reported yet.
    #[inline]
    pub(super) fn take_event(&mut self) -> Option<LogEvent> {
        let durable = (self.durable.header.promise.promised, self.durable.last);
        match &mut self.reported {
            None => {
                self.reported = self.is_open.then_some(durable);
                self.reported.map(|_| LogEvent::Opened)
            }
            Some((promise, _)) if *promise < durable.0 => {
                *promise = durable.0;
                Some(LogEvent::PromiseDurable(durable.0))
            }
            Some((_, last)) if *last < durable.1 => {
                *last = durable.1;
                Some(LogEvent::Durable(durable.1))
            }
            Some(_) => None,
        }
    }

    /// Retries a failed relocation if its backoff has expired.
    pub(super) fn on_deadline(&mut self, now: Mono, disk: &mut Disk<'_>) {
        if self.backoff.take_expired(now)
            && let Activity::Relocating(relocation, _) = &mut self.activity
            && !relocation.resume(disk)
        {
            self.start_relocation(disk);
        }
    }

    pub(super) const fn deadline(&self) -> Option<Mono> {
        self.backoff.until()
    }

    pub(super) const fn is_confirmed(&self) -> bool {
        self.durable.header.replaces == 0
    }

    /// Whether every record and header is durable.
    pub(super) fn is_idle(&self) -> bool {
        self.is_between_commits() && self.queue.is_empty() && !self.has_new_header
    }

    /// Returns the files that exist or may exist.
    pub(super) fn files(&self) -> Vec<FileName> {
        let mut files = self.old_files.clone();
        if let Activity::Relocating(relocation, _) = &self.activity {
            files.extend([relocation.temporary, self.state.file()]);
        }
        files
    }

    /// Asserts the invariants that hold between steps.
    pub(super) fn check_invariants(&self, probe: &impl Probe) {
        let (end, header) = (self.state.end, &self.durable.header);
        contract!(
            probe,
            RingKeepsDurableBatches,
            end <= header.tail + header.capacity,
            "the ring was written up to position {end}, over its durable tail {}",
            header.tail
        );
    }
}

mod capacity;
