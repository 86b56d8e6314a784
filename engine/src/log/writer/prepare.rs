//! Prepares segments: the spare that takes over when the active segment is full, and the
//! replacement that a boot, an I/O error or a compaction needs.

use synod_assert::{Limit, limit};
use synod_port::files::{Bytes, DiskError, DiskOp};

use super::{LogWriter, WritePosition, WriterEvent};
use crate::codec::record;
use crate::config::SECTOR;
use crate::contract;
use crate::contract::OrNothing;
use crate::ids::Lsn;
use crate::log::disk::{Disk, DiskResult, Script};
use crate::log::sector;
use crate::log::segment::{NO_CUT, SegmentHeader, log_name, preparation_ops, tmp_name};
use crate::probe::Probe;

/// When boots and I/O errors have started more segments than this (8 MiB by default), each further
/// one makes a snapshot due. An idle cluster takes no other snapshots, so restarts would otherwise
/// fill its disk. The second snapshot removes the segments.
const MAX_EARLY_SEGMENTS: Limit<usize> = limit!("early-segments", 8, 1..=4);

/// The length of a new node's first segment, which is written before any space is secured.
/// Fixed: short runs reach it.
const FIRST_SEGMENT_BYTES: u64 = 64 << 10;

/// A segment that is being prepared.
#[derive(Clone, Debug)]
pub(super) struct SegmentPreparation {
    pub(super) number: u64,
    sectors: u32,
    pub(super) script: Script,
    /// The step with which a failed script continues after the backoff.
    pub(super) retry_step: usize,
}

/// The cut and the first group that a new segment must hold before the log can continue, after a
/// boot, after a failed write or fsync, or in a compaction.
#[derive(Clone, Debug)]
pub(super) struct Replacement {
    pub(super) cut: u64,
    pub(super) payload: Bytes,
    /// The last record in `payload`, or `None` at boot.
    pub(super) last: Option<Lsn>,
    /// Whether a compaction has copied the payload.
    pub(super) is_copy: bool,
}

impl Replacement {
    pub(super) const fn new(cut: u64, payload: Bytes, last: Option<Lsn>) -> Self {
        Self {
            cut,
            payload,
            last,
            is_copy: false,
        }
    }
}

impl LogWriter {
    /// Handles a failed write or fsync: abandons the active segment, and starts to copy the group
    /// in flight to a new one.
    pub(super) fn replace_active_segment<P: Probe>(&mut self, disk: &mut Disk<'_>, probe: &mut P) {
        let flight = self.in_flight.take().expect("a group is in flight");
        let mut payload = sector::payload_of(&flight.data);
        flight.withheld.append_payload(&mut payload);
        self.group = flight.group;
        let rescue = Replacement::new(self.synced, payload.into(), Some(flight.last));
        self.start_replacement(rescue, disk, probe);
    }

    pub(super) fn start_replacement<P: Probe>(
        &mut self,
        replacement: Replacement,
        disk: &mut Disk<'_>,
        probe: &mut P,
    ) {
        self.replacement = Some(replacement);
        self.active = None;
        if let Some(spare) = self.spare.take() {
            disk.remove(spare.file);
        }
        self.abandon_preparation(disk);
        self.prepare_segment(disk, probe);
    }

    /// Handles a failure at `step` of a preparation. The caller starts the backoff.
    ///
    /// From its rename on, a segment with a payload may have a durable name, and with it the only
    /// durable copy of an accept. It therefore stays, and the step is repeated.
    pub(super) fn on_preparation_failed(
        &mut self,
        step: usize,
        result: &DiskResult,
        disk: &mut Disk<'_>,
    ) {
        let has_payload = self
            .replacement
            .as_ref()
            .is_some_and(|it| !it.payload.is_empty());
        let Some(preparing) = &mut self.preparing else {
            return;
        };
        preparing.retry_step = match preparing.script.operation(step) {
            // An earlier attempt that reported an error has taken effect.
            DiskOp::Rename { .. } if has_payload && *result == Err(DiskError::NotFound) => step + 1,
            DiskOp::Rename { .. } | DiskOp::SyncDir if has_payload => step,
            _ => return self.abandon_preparation(disk),
        };
    }

    /// Abandons the segment that is being prepared, and removes its file.
    pub(super) fn abandon_preparation(&mut self, disk: &mut Disk<'_>) {
        self.backoff.cancel();
        if let Some(making) = self.preparing.take() {
            let files = [tmp_name(making.number), log_name(making.number)];
            disk.abandon(&making.script, files);
        }
    }

    /// Starts to prepare the next segment, if none is on its way and the allowance covers it.
    pub(super) fn prepare_spare<P: Probe>(&mut self, disk: &mut Disk<'_>, probe: &mut P) {
        if self.lacks_spare() && disk.allowance() >= Some(self.least_segment_bytes()) {
            self.prepare_segment(disk, probe);
        }
    }

    /// Like [`prepare_spare`](Self::prepare_spare), for a log that cannot continue without the segment.
    pub(super) fn await_segment<P: Probe>(&mut self, disk: &mut Disk<'_>, probe: &mut P) {
        self.prepare_spare(disk, probe);
        self.blocked_bytes = self.lacks_spare().then(|| self.least_segment_bytes());
    }

    const fn lacks_spare(&self) -> bool {
        self.spare.is_none() && self.preparing.is_none() && self.backoff.until().is_none()
    }

    /// Returns the length of a segment that holds the payload of the replacement, or else the next record.
    fn least_sectors(&self) -> u32 {
        let bytes = match &self.replacement {
            Some(replacement) => replacement.payload.len(),
            None => self.queue.front().map_or(0, record::encoded_len),
        };
        (self.alignment.first_group_sector() + sector::sectors_for(bytes).max(1))
            .next_multiple_of(8)
    }

    /// Returns the disk space of such a segment and its name.
    fn least_segment_bytes(&self) -> u64 {
        u64::from(self.least_sectors() + 1) * SECTOR as u64
    }

    pub(super) fn prepare_segment<P: Probe>(&mut self, disk: &mut Disk<'_>, probe: &mut P) {
        contract!(
            probe,
            OneSegmentIsPreparedAtATime,
            self.preparing.is_none(),
            "segment {} was started while another segment was being prepared",
            self.number
        );
        let number = self.number;
        self.number += 1;
        // A compaction frees whole segments, so no segment takes more than half of the allowance.
        let is_copy = self.replacement.as_ref().is_some_and(|it| it.is_copy);
        let mut share = disk.allowance().filter(|_| !is_copy).unwrap_or(0) / 2;
        if let Some(ledger) = disk
            .ledger()
            .filter(|it| number == 1 && !it.has_lacked_space())
        {
            share = FIRST_SEGMENT_BYTES.min(ledger.unused_of_limit() / 16);
        }
        let share = share / SECTOR as u64;
        let sectors = share.min(self.sectors.into()) as u32 / 8 * 8;
        let (cut, payload) = self
            .replacement
            .as_ref()
            .map_or((NO_CUT, [].as_slice()), |rescue| {
                (rescue.cut, &rescue.payload)
            });
        // A rescue voids all groups after the last synced one, so it continues from that group's
        // segment.
        let previous = match self.replacement {
            Some(_) => self.synced_end().segment,
            None => self.segments.last().map_or(0, |last| last.start.segment),
        };
        let header = SegmentHeader {
            identity: self.identity,
            number,
            first: self.group,
            synced: self.synced,
            cut,
            sectors: sectors.max(self.least_sectors()),
            alignment: self.alignment,
            previous,
            provisional_since: self.provisional_since,
        };
        self.preparing = Some(SegmentPreparation {
            number,
            sectors: header.sectors,
            script: Script::start(preparation_ops(&header, payload, probe), disk),
            retry_step: 0,
        });
    }

    pub(super) fn on_prepared<P: Probe>(
        &mut self,
        disk: &mut Disk<'_>,
        probe: &mut P,
    ) -> Option<WriterEvent> {
        let SegmentPreparation {
            number, sectors, ..
        } = self.preparing.take()?;
        self.backoff.reset();
        let place = WritePosition {
            segment: number,
            file: log_name(number),
            sector: self.alignment.first_group_sector(),
            end: sectors,
        };
        let Some(rescue) = self.replacement.take() else {
            self.spare = Some(place);
            self.start_next_group(disk, probe);
            return None;
        };
        let cut = (rescue.cut != NO_CUT).then_some(rescue.cut);
        contract!(
            probe,
            SegmentCutsAtLastSyncedGroup,
            cut == Some(self.synced),
            "the new segment cuts at group {}, but the last synced group is {}",
            OrNothing(cut),
            self.synced
        );
        self.active = Some(WritePosition {
            sector: self.sector_after(place.sector, &rescue.payload),
            ..place
        });
        self.push_segment(number, sectors);
        if let Some(extent) = self.segments.last_mut() {
            extent.started_early = !rescue.is_copy;
            for record in record::records(&rescue.payload).map_while(Result::ok) {
                extent.add_record(&record);
                self.open.add(&record, number);
            }
        }
        self.release_superseded();
        let early = self.segments.iter().filter(|extent| extent.started_early);
        self.has_too_many_segments |=
            !rescue.is_copy && MAX_EARLY_SEGMENTS.is_exceeded_by(early.count());
        let has_group = !rescue.payload.is_empty();
        self.has_unreported_segment |= has_group;
        if has_group {
            self.synced = self.group;
            self.group += 1;
        }
        self.first_unreported_group = self.group;
        self.start_next_group(disk, probe);
        Some(
            rescue
                .last
                .map_or(WriterEvent::Opened, WriterEvent::Durable),
        )
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use crate::config::Config;
    use crate::ids::{ClusterId, NodeId};
    use crate::log::disk::DiskState;
    use crate::log::identity::Identity;
    use crate::log::segment::GroupAlignment;
    use crate::log::writer::WriterStart;
    use crate::probe::FullProbe;

    /// Returns an initial state whose cut is not at the watermark.
    pub(in crate::log::writer) fn start() -> WriterStart {
        WriterStart {
            identity: Identity::EXAMPLE,
            sectors: 8,
            alignment: GroupAlignment::of(&Config::new(ClusterId(1), NodeId(0), 3)),
            number: 1,
            synced: 3,
            cut: NO_CUT,
            tail_payload: [].into(),
            segments: Vec::new(),
            is_provisional: false,
        }
    }

    #[test]
    #[should_panic(expected = "contract SegmentCutsAtLastSyncedGroup")]
    fn cut_away_from_the_watermark_fails_an_assertion() {
        let (mut ops, mut out, mut probe) =
            (DiskState::default(), Vec::new(), FullProbe::default());
        let mut disk = Disk::new(&mut ops, &mut out);
        LogWriter::open(start(), &[], &mut disk, &mut probe).on_prepared(&mut disk, &mut probe);
    }

    #[test]
    #[should_panic(expected = "contract OneSegmentIsPreparedAtATime")]
    fn preparing_two_segments_at_once_fails_an_assertion() {
        let (mut ops, mut out, mut probe) =
            (DiskState::default(), Vec::new(), FullProbe::default());
        let mut disk = Disk::new(&mut ops, &mut out);
        LogWriter::open(start(), &[], &mut disk, &mut probe).prepare_segment(&mut disk, &mut probe);
    }
}
