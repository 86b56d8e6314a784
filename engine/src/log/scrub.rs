//! Scrubbing: rereads the files continuously, a little at a time, to find corruption while the node
//! can still replace the data from memory. Most sector errors occur long before the sector is
//! needed (Bairavasundaram et al., *An Analysis of Latent Sector Errors in Disk Drives*, SIGMETRICS
//! '07).
//!
//! The whole file is verified, because the next boot reads all of it and cannot always tell which
//! parts were unused. Segments from before this boot that only the older snapshot needs are
//! skipped. On a host that reads through a cache, scrubbing verifies the cache and not the disk.

use synod_assert::{Limit, limit};
use synod_port::files::{DiskError, DiskOk, DiskOp, OpId};

use crate::config::SECTOR;
use crate::contract;
use crate::log::disk::{Disk, DiskResult};
use crate::log::promise::PromiseCopy;
use crate::log::scrub_target::{ExpectedContent, ScrubTarget};
use crate::log::sector::{self, Sector, u64_at};
use crate::log::snapshot_files;
use crate::probe::Probe;
use crate::time::{Mono, Span};

/// A file is corrupt after this many consecutive reads of one chunk were invalid or failed.
pub(crate) const ATTEMPTS: Limit<u32> = limit!("scrub-attempts", 5, 2..=4);

/// Verifies the files one at a time, in endless rounds.
#[derive(Clone, Debug)]
pub(crate) struct Scrubber {
    /// The delay between two reads. Zero disables scrubbing.
    interval: Span,
    /// The length of each read in bytes, a multiple of the sector size.
    read_bytes: u32,
    /// The time of the next read, or `None` while a read is running.
    next: Option<Mono>,
    reading: Option<OpId>,
    /// The remaining files of this round. The last element is the current file.
    remaining: Vec<ScrubTarget>,
    cursor: ScrubCursor,
    /// The number of consecutive invalid or failed reads of the current chunk.
    failures: u32,
}

/// The position in the current file.
#[derive(Clone, Copy, Debug, Default)]
struct ScrubCursor {
    sector: u32,
    /// The number of complete groups so far.
    groups: u64,
    /// The index of the next sector in its group.
    index: u16,
    /// See [`SegmentHeader::reused_from`](crate::log::segment::SegmentHeader).
    reused_from: u64,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum ScrubStatus {
    /// The file is intact so far, and there is more to read.
    Unfinished,
    Intact,
    Corrupt,
}

impl Scrubber {
    pub(crate) fn new(interval: Span, piece: u32) -> Self {
        Self {
            interval,
            read_bytes: piece,
            next: None,
            reading: None,
            remaining: Vec::new(),
            cursor: ScrubCursor::default(),
            failures: 0,
        }
    }

    /// Schedules the next read.
    pub(crate) fn schedule(&mut self, now: Mono) {
        self.next = (self.interval.0 > 0).then(|| now + self.interval);
    }

    pub(crate) const fn deadline(&self) -> Option<Mono> {
        self.next
    }

    /// Asserts the invariants that hold between steps.
    pub(crate) fn check_invariants<P: Probe>(&self, probe: &P) {
        contract!(
            probe,
            ScrubIsScheduled,
            self.interval.0 == 0 || self.next.is_some() || self.reading.is_some(),
            "scrubbing is enabled, but no read is running or scheduled"
        );
    }

    /// Submits the next read if it is due. At the start of a round, `list_files` supplies the
    /// files.
    pub(crate) fn on_deadline(
        &mut self,
        now: Mono,
        list_files: impl FnOnce() -> Vec<ScrubTarget>,
        disk: &mut Disk<'_>,
    ) {
        if self.next.take_if(|next| *next <= now).is_none() {
            return;
        }
        if self.remaining.is_empty() {
            self.remaining = list_files();
        }
        match self.remaining.last() {
            Some(cold) => {
                let read = DiskOp::Read {
                    file: cold.file,
                    offset: u64::from(self.cursor.sector) * SECTOR as u64,
                    length: self.read_bytes,
                };
                self.reading = Some(disk.submit(read));
            }
            None => self.schedule(now),
        }
    }

    /// Handles a completion, and returns the file if it is corrupt, missing or unreadable. Ignores
    /// the operations of other components.
    pub(crate) fn on_disk(
        &mut self,
        now: Mono,
        op: OpId,
        result: &DiskResult,
    ) -> Option<ScrubTarget> {
        self.reading.take_if(|reading| *reading == op)?;
        self.schedule(now);
        let cold = self.remaining.last()?;
        let mut walk = self.cursor;
        let status = match result {
            Ok(DiskOk::Data(bytes)) => walk.verify(cold, bytes, self.read_bytes),
            _ => ScrubStatus::Corrupt,
        };
        // A sector that is being written may be invalid for a moment, so retry. A missing file
        // stays missing, and the caller decides whether it was still needed.
        let is_missing = *result == Err(DiskError::NotFound);
        if status == ScrubStatus::Corrupt
            && !is_missing
            && !ATTEMPTS.is_reached_by(self.failures + 1)
        {
            self.failures += 1;
            return None;
        }
        (self.cursor, self.failures) = (walk, 0);
        if status == ScrubStatus::Unfinished {
            return None;
        }
        self.cursor = ScrubCursor::default();
        self.remaining
            .pop()
            .filter(|_| status == ScrubStatus::Corrupt)
    }
}

impl ScrubCursor {
    /// Verifies one chunk. A chunk shorter than `piece` bytes is the end of the file.
    fn verify(&mut self, cold: &ScrubTarget, bytes: &[u8], piece: u32) -> ScrubStatus {
        let (number, place, groups) = match &cold.content {
            ExpectedContent::Segment(number, groups) => (*number, *number, groups),
            ExpectedContent::Snapshot(number, groups) => {
                (*number, snapshot_files::POSITION_TAG | number, groups)
            }
            ExpectedContent::Promise(writes) => {
                let copy = PromiseCopy::read(cold.file, bytes).and_then(Result::ok);
                let is_valid = copy.is_some_and(|copy| copy.writes >= *writes);
                return if is_valid {
                    ScrubStatus::Intact
                } else {
                    ScrubStatus::Corrupt
                };
            }
        };
        for bytes in bytes.chunks(SECTOR) {
            let group = groups.start + self.groups;
            let is_valid = match Sector::read_reused(place, self.reused_from, self.sector, bytes) {
                _ if self.sector == 0 => {
                    self.reused_from = u64_at(bytes, 88);
                    number_of(bytes) == Some(number)
                }
                // The rest of a snapshot's file is padding.
                _ if place != number && group >= groups.end => return ScrubStatus::Intact,
                // Padding is valid only between groups.
                Sector::Zero => self.index == 0,
                // The group was written after the round began, or is void.
                Sector::Valid(head, _) if group >= groups.end => head.group >= groups.end,
                Sector::Valid(head, _) if head.group == group && head.index == self.index => {
                    self.index = (self.index + 1) % head.count;
                    self.groups += u64::from(self.index == 0);
                    true
                }
                Sector::Valid(..) | Sector::Invalid => false,
            };
            if !is_valid {
                return ScrubStatus::Corrupt;
            }
            self.sector += 1;
        }
        if bytes.len() == piece as usize {
            ScrubStatus::Unfinished
        } else if self.sector > 0 && groups.start + self.groups >= groups.end {
            ScrubStatus::Intact
        } else {
            ScrubStatus::Corrupt
        }
    }
}

/// Returns the segment or snapshot number in a header, if the header is intact.
fn number_of(bytes: &[u8]) -> Option<u64> {
    sector::has_valid_checksum(bytes).then(|| u64_at(bytes, 16))
}
