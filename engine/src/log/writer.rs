//! Appends records to the log, with group commit.
//!
//! Records that arrive while a group is being written and synced are queued, and form the next
//! group. Durability is reported in order, as the [`Lsn`] of a group's last record.
//!
//! A segment is never written again after a failed write or fsync. The group in flight is copied to
//! a new segment whose header voids the original. Attempts continue indefinitely. Meanwhile only
//! the queue grows, and the replica's backlog limit bounds it.

use std::collections::VecDeque;
use std::sync::Arc;

use synod_assert::{Limit, limit};
use synod_port::files::{Bytes, DiskOp, FileName, OpId};

use self::compaction::CopyLimits;
use self::prepare::{Replacement, SegmentPreparation};
use crate::bugs::Bug;
use crate::codec::record;
use crate::config::SECTOR;
use crate::ids::{Lsn, Slot};
use crate::log::backoff::Backoff;
use crate::log::disk::{Disk, DiskResult, Progress};
use crate::log::identity::Identity;
use crate::log::open_records::OpenRecords;
use crate::log::pool::OldContent;
use crate::log::promise::SyncedEnd;
use crate::log::replay::SegmentSummary;
use crate::log::sector::{self, MAX_GROUP_SECTORS};
use crate::log::segment::{GroupAlignment, log_name};
use crate::log::snapshot_files::LogPosition;
use crate::probe::Probe;
use crate::record::Record;
use crate::safety_contract;
use crate::time::{Mono, Now};

/// A group takes no further record once it has this many bytes, because one step encodes it.
/// It still fills its first block: a block per record would make a compaction due after a few records.
const GROUP_TARGET_BYTES: Limit<usize> = limit!("write-group-bytes", 4 << 20, 1..=2048);

/// The writer's initial state, from recovery.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct WriterStart {
    pub identity: Identity,
    /// The configured segment length in sectors.
    pub sectors: u32,
    pub alignment: GroupAlignment,
    /// The number of the first new segment. No segment with this number or a higher one exists.
    pub number: u64,
    /// The watermark: the highest valid group that is known to be synced.
    pub synced: u64,
    /// The cut in the header of this boot's first segment.
    pub cut: u64,
    /// The payload of the valid group above the watermark, or empty if there is none.
    pub tail_payload: Bytes,
    /// The existing segments, oldest first.
    pub segments: Vec<SegmentSummary>,
    /// Whether this is the new log of a repair, which is valid only once a snapshot refers to it.
    pub is_provisional: bool,
}

/// Writes records to the log and prepares its segments.
#[derive(Clone, Debug)]
pub(crate) struct LogWriter {
    identity: Identity,
    /// The configured segment length in sectors. A segment has the length of the free file that is closest to it.
    sectors: u32,
    alignment: GroupAlignment,
    /// The number of the next segment.
    number: u64,
    /// The value of [`Header::provisional_since`](crate::log::segment::Header) in new segments.
    provisional_since: u64,
    /// The number of the next group.
    group: u64,
    /// The highest group known to be synced.
    synced: u64,
    /// The position of the next group, or `None` while the log waits for a new segment.
    active: Option<WritePosition>,
    /// A prepared segment that is not in use yet.
    spare: Option<WritePosition>,
    /// The segment being prepared: for `Self::replacement` if that is set, and otherwise as the spare.
    preparing: Option<SegmentPreparation>,
    replacement: Option<Replacement>,
    backoff: Backoff,
    /// The segments that have been used, oldest first. The last is the active one.
    segments: Vec<SegmentSummary>,
    /// The first group that exists only in the active segment. It is `u64::MAX` once
    /// [`Self::take_new_synced_segment`] has reported that group as synced.
    first_unreported_group: u64,
    /// Whether a segment got its first synced group in a way that `Self::first_unreported_group` does not show, and
    /// [`Self::take_new_synced_segment`] has yet to report it.
    has_unreported_segment: bool,
    /// Whether boots and I/O errors have started so many segments that a snapshot is due.
    has_too_many_segments: bool,
    /// The space of the accepts that a higher ballot has superseded since the last snapshot.
    superseded_bytes: u64,
    pub(super) open: OpenRecords,
    /// While the open records are being copied, the first segment that may hold a copy.
    copies_from: Option<u64>,
    /// The disk space that the groups of this boot have taken, in bytes.
    logged_bytes: u64,
    /// The payload of the last group, which a boot may have to copy.
    last_group_bytes: u64,
    /// The longest record that has found no space in the active segment.
    overflow_bytes: u64,
    /// The value of `logged_bytes` and the pool's longest file at the last copy. Another copy would gain nothing.
    last_copy: Option<(u64, u64)>,
    /// Whether the next group or segment waits for free files.
    is_blocked: bool,
    /// Whether the pool has had no file for the spare segment.
    lacks_file: bool,
    queue: VecDeque<Record>,
    /// The last record that was taken from the queue.
    last_dequeued: Lsn,
    in_flight: Option<InFlightGroup>,
    /// Scratch space that is empty between uses, as is `buffer`.
    payload: Vec<u8>,
    buffer: Vec<u8>,
}

/// A write position in a segment.
#[derive(Clone, Copy, Debug)]
struct WritePosition {
    segment: u64,
    /// The segment's cached file name.
    file: FileName,
    sector: u32,
    /// The number of sectors in the segment.
    end: u32,
}

impl WritePosition {
    /// Returns the maximum payload of a group that starts here, in bytes.
    const fn capacity(&self) -> usize {
        let left = self.end - self.sector;
        let group = if left < MAX_GROUP_SECTORS {
            left
        } else {
            MAX_GROUP_SECTORS
        };
        group as usize * sector::PAYLOAD_BYTES
    }
}

/// The group that is being written or synced.
#[derive(Clone, Debug)]
struct InFlightGroup {
    file: FileName,
    group: u64,
    last: Lsn,
    data: Bytes,
    op: OpId,
    syncing: bool,
    withheld: injected::Withheld,
}

/// An event that the writer reports after a completion.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum WriterEvent {
    /// The first segment of this boot is durable and in use.
    Opened,
    /// All records up to and including this one are durable.
    Durable(Lsn),
}

impl LogWriter {
    /// Starts to prepare this boot's first segment, which cuts the log at the watermark and holds a
    /// copy of the valid group above it. `records` are those of the existing segments.
    pub(crate) fn open<P: Probe>(
        start: WriterStart,
        records: &[Record],
        disk: &mut Disk<'_>,
        probe: &mut P,
    ) -> Self {
        let rescue = Replacement::new(start.cut, start.tail_payload, None);
        let mut writer = Self {
            identity: start.identity,
            sectors: start.sectors,
            alignment: start.alignment,
            number: start.number,
            provisional_since: if start.is_provisional {
                start.number
            } else {
                0
            },
            group: start.synced + 1,
            synced: start.synced,
            active: None,
            spare: None,
            preparing: None,
            backoff: Backoff::default(),
            segments: start.segments,
            first_unreported_group: u64::MAX,
            has_unreported_segment: false,
            has_too_many_segments: false,
            superseded_bytes: 0,
            open: OpenRecords::default(),
            copies_from: None,
            logged_bytes: 0,
            last_group_bytes: rescue.payload.len() as u64,
            overflow_bytes: 0,
            last_copy: None,
            is_blocked: false,
            lacks_file: false,
            queue: VecDeque::new(),
            last_dequeued: Lsn(0),
            in_flight: None,
            payload: Vec::new(),
            buffer: Vec::new(),
            replacement: Some(rescue),
        };
        writer.find_open_records(records);
        writer.prepare_replacement(disk, probe);
        writer
    }

    /// Returns the highest group that is known to be synced, and its segment.
    pub(crate) fn synced_end(&self) -> SyncedEnd {
        let mut bases = self.segments.iter().map(|extent| extent.start);
        let holder = bases.rfind(|base| base.group <= self.synced);
        SyncedEnd {
            group: self.synced,
            segment: holder.map_or(0, |base| base.segment),
        }
    }

    /// Ends the provisional state of a repair's log, once a durable snapshot refers to it.
    pub(crate) const fn confirm(&mut self) {
        self.provisional_since = 0;
    }

    /// Returns whether a segment got its first synced group since the last call. The promise must
    /// then record the new end of the log, or the loss of that segment would go undetected.
    pub(crate) const fn take_new_synced_segment(&mut self) -> bool {
        let is_synced = self.synced >= self.first_unreported_group;
        if is_synced {
            self.first_unreported_group = u64::MAX;
        }
        std::mem::replace(&mut self.has_unreported_segment, false) || is_synced
    }

    /// Queues a record. [`start_next_group`](Self::start_next_group) starts the write.
    pub(crate) fn append(&mut self, record: Record) {
        self.queue.push_back(record);
    }

    /// Returns where replay must start after a snapshot of the slots below `below`.
    pub(crate) fn replay_start<P: Probe>(&self, below: Slot, probe: &mut P) -> LogPosition {
        let needed = self.segments.iter().find(|extent| extent.end > below);
        let needed = injected::log_cut_through_open_votes(needed, &self.segments, probe);
        let needed = needed.or(self.segments.last());
        needed.map_or(LogPosition::default(), |extent| extent.start)
    }

    /// Returns the start of the oldest segment.
    pub(crate) fn log_start(&self) -> Option<LogPosition> {
        self.segments.first().map(|extent| extent.start)
    }

    /// Removes all segments below `segment`.
    pub(crate) fn remove_segments_below(&mut self, segment: u64, disk: &mut Disk<'_>) {
        let obsolete = self
            .segments
            .partition_point(|extent| extent.start.segment < segment);
        for extent in self.segments.drain(..obsolete) {
            let (number, sectors) = (extent.start.segment, extent.written_sectors);
            disk.remove_with(log_name(number), OldContent::Segment { number, sectors });
        }
        self.superseded_bytes = 0;
    }

    /// Records that `segment` holds the groups from the next one on.
    fn push_segment(&mut self, segment: u64) {
        let group = self.group;
        self.segments.push(SegmentSummary {
            start: LogPosition { segment, group },
            end: Slot(0),
            started_early: false,
            records: 0,
            written_sectors: 0,
        });
    }

    /// Makes a prepared segment the active one.
    fn activate(&mut self, place: WritePosition) {
        // The previous segment's first group may have just been synced, and not be reported yet.
        self.has_unreported_segment |= self.synced >= self.first_unreported_group;
        self.active = Some(place);
        self.push_segment(place.segment);
        self.overflow_bytes = 0;
        self.first_unreported_group = self.group;
    }

    /// Starts to write a group if records are queued and the writer is free.
    pub(crate) fn start_next_group<P: Probe>(&mut self, disk: &mut Disk<'_>, probe: &mut P) {
        if self.in_flight.is_some() || self.replacement.is_some() {
            return;
        }
        self.is_blocked = false;
        if self.copies_from.is_some() {
            return self.start_copy(disk, probe);
        }
        // The previous segment was closed early, because of corruption.
        if self.active.is_none()
            && let Some(place) = self.spare.take()
        {
            self.activate(place);
        }
        if self.queue.is_empty() {
            if self.active.is_none() {
                self.await_segment(disk, probe);
            }
            return;
        }
        let limits = self.copy_limits(disk);
        if !(self.queue.front()).is_some_and(|next| self.may_add(next, 0, limits)) {
            return self.is_blocked = true;
        }
        let Some(place) = self.next_position(disk, probe) else {
            return;
        };
        safety_contract!(
            probe,
            OneGroupAboveWatermark,
            self.group == self.synced + 1,
            "group {} was started while the last synced group is {}",
            self.group,
            self.synced
        );
        let count = self.fill_payload(place, limits);
        self.last_dequeued.0 += count;
        let mut data = self.encode_group(place);
        let withheld = injected::batch_acked_after_first_record(&mut data, place, probe);
        let offset = u64::from(place.sector) * SECTOR as u64;
        let op = disk.submit(DiskOp::Write {
            file: place.file,
            offset,
            data: data.clone(),
        });
        self.in_flight = Some(InFlightGroup {
            file: place.file,
            group: self.group,
            last: self.last_dequeued,
            data,
            op,
            syncing: false,
            withheld,
        });
        self.group += 1;
        if self.active.is_some_and(|it| it.sector > it.end / 2) {
            self.prepare_spare(disk, probe);
        }
    }

    /// Handles a completion. Ignores the operations of other components.
    pub(crate) fn on_disk<P: Probe>(
        &mut self,
        now: Now,
        op: OpId,
        result: &DiskResult,
        disk: &mut Disk<'_>,
        probe: &mut P,
    ) -> Option<WriterEvent> {
        if let Some(flight) = self.in_flight.as_ref().filter(|flight| flight.op == op) {
            return if flight.syncing {
                self.on_synced(result.is_ok(), disk, probe)
            } else {
                self.on_written(result.is_ok(), disk, probe)
            };
        }
        match self.preparing.as_mut()?.script.on_disk(op, result, disk)? {
            Progress::Step(_) => None,
            Progress::Done if self.fill_segment(disk, probe) => None,
            Progress::Done => self.on_prepared(disk, probe),
            Progress::Failed(step) => {
                self.on_preparation_failed(step, result, disk);
                self.backoff.start(now.mono);
                injected::second_rescue_forgets_group(self, probe);
                None
            }
        }
    }

    /// Retries the preparation of a segment if its backoff has expired.
    pub(crate) fn on_deadline<P: Probe>(&mut self, now: Now, disk: &mut Disk<'_>, probe: &mut P) {
        if !self.backoff.take_expired(now.mono) {
            return;
        }
        match &mut self.preparing {
            Some(preparing) => preparing.script.resume_at(preparing.retry_step, disk),
            None if self.replacement.is_some() => self.prepare_replacement(disk, probe),
            None => self.start_next_group(disk, probe),
        }
    }

    pub(crate) const fn deadline(&self) -> Option<Mono> {
        self.backoff.until()
    }

    /// Whether every appended record is durable and the log is open.
    pub(crate) fn is_idle(&self) -> bool {
        self.in_flight.is_none() && self.replacement.is_none() && self.queue.is_empty()
    }

    /// Returns the approximate memory held by records that are not durable yet, in bytes.
    pub(crate) fn accounted_bytes(&self) -> u64 {
        let queued: usize = self
            .queue
            .iter()
            .map(|record| record::encoded_len(record) + size_of::<Record>())
            .sum();
        let in_flight = self
            .in_flight
            .as_ref()
            .map_or(0, |flight| flight.data.len());
        (queued
            + in_flight
            + self
                .replacement
                .as_ref()
                .map_or(0, |rescue| rescue.payload.len())) as u64
    }

    /// Returns a position at which the first queued record fits. If there is none, starts to
    /// prepare a segment and returns `None`.
    fn next_position<P: Probe>(
        &mut self,
        disk: &mut Disk<'_>,
        probe: &mut P,
    ) -> Option<WritePosition> {
        let next = record::encoded_len(self.queue.front()?);
        let fits = |place: &WritePosition| place.capacity() >= next;
        if let Some(place) = self.active.filter(fits) {
            return Some(place);
        }
        self.overflow_bytes = self.overflow_bytes.max(next as u64);
        let spare = self.spare.take();
        if let Some(place) = spare.filter(fits) {
            self.activate(place);
            return Some(place);
        }
        if let Some(too_small) = spare {
            disk.remove(too_small.file);
        }
        self.await_segment(disk, probe);
        None
    }

    /// Moves as many queued records into `payload` as fit at `place`, and returns their number.
    fn fill_payload(&mut self, place: WritePosition, limits: CopyLimits) -> u64 {
        let capacity = place.capacity();
        let block_capacity = self.alignment.align(1) as usize * sector::PAYLOAD_BYTES;
        let (mut count, mut superseded) = (0, 0);
        self.payload.clear();
        while let Some(next) = self.queue.front() {
            let length = self.payload.len() + record::encoded_len(next);
            let is_long =
                length > block_capacity && GROUP_TARGET_BYTES.is_reached_by(self.payload.len());
            if is_long || length > capacity || !self.may_add(next, self.payload.len(), limits) {
                break;
            }
            record::put(&mut self.payload, next);
            if let Some(extent) = self.segments.last_mut() {
                extent.add_record(next);
            }
            superseded += self.open.add(next, place.segment);
            self.queue.pop_front();
            count += 1;
        }
        if superseded > 0 {
            self.superseded_bytes += superseded + self.block_bytes();
        }
        count
    }

    /// Encodes `payload` as a group at `place`, and advances the write position past it.
    fn encode_group(&mut self, place: WritePosition) -> Bytes {
        self.buffer.clear();
        sector::put_group(
            &mut self.buffer,
            place.segment,
            place.sector,
            self.group,
            self.synced,
            &self.payload,
        );
        self.alignment.pad(&mut self.buffer);
        let data: Bytes = Arc::from(self.buffer.as_slice());
        let sector = self.sector_after(place.sector, &self.payload);
        self.last_group_bytes = self.payload.len() as u64;
        if let Some(extent) = self.segments.last_mut() {
            extent.written_sectors = sector;
        }
        self.logged_bytes += u64::from(sector - place.sector) * SECTOR as u64;
        self.active = Some(WritePosition { sector, ..place });
        self.buffer.clear();
        self.payload.clear();
        data
    }

    /// Returns the sector of the next group, after a group with `payload` that starts at `sector`.
    fn sector_after(&self, sector: u32, payload: &[u8]) -> u32 {
        self.alignment
            .align(sector + sector::sectors_for(payload.len()))
    }

    fn on_written<P: Probe>(
        &mut self,
        succeeded: bool,
        disk: &mut Disk<'_>,
        probe: &mut P,
    ) -> Option<WriterEvent> {
        if !succeeded {
            self.replace_active_segment(disk, probe);
            return None;
        }
        let flight = self.in_flight.as_mut()?;
        flight.op = disk.submit(DiskOp::Sync(flight.file));
        flight.syncing = true;
        injected::accepted_before_fsync(flight, probe)
    }

    fn on_synced<P: Probe>(
        &mut self,
        succeeded: bool,
        disk: &mut Disk<'_>,
        probe: &mut P,
    ) -> Option<WriterEvent> {
        let flight = self.in_flight.as_mut()?;
        if !probe.flip(Bug::FsyncErrorIgnored, succeeded, true) {
            if !injected::mishandle_failed_fsync(self, disk, probe) {
                self.replace_active_segment(disk, probe);
            }
            return None;
        }
        let last = flight.last;
        if injected::write_withheld(flight, disk) {
            return Some(WriterEvent::Durable(last));
        }
        self.synced = flight.group;
        self.in_flight = None;
        let last = injected::sync_covers_what_came_later(last, self.queue.len(), probe);
        self.start_next_group(disk, probe);
        Some(WriterEvent::Durable(last))
    }
}

mod compaction;
mod injected;
mod invariants;
mod prepare;
mod scrubbing;
