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
use crate::log::FileFormat;
use crate::log::disk::{Disk, DiskResult, Script};
use crate::log::pool::OldContent;
use crate::log::sector;
use crate::log::segment::{NO_CUT, SegmentHeader, log_name, preparation_ops, tmp_name};
use crate::probe::Probe;

/// When boots and I/O errors have started more segments than this (8 MiB by default), each further
/// one makes a snapshot due. An idle cluster takes no other snapshots, so restarts would otherwise
/// fill its disk. The second snapshot removes the segments.
const MAX_EARLY_SEGMENTS: Limit<usize> = limit!("early-segments", 8, 1..=4);

/// The longest segment, whatever the length of its file.
/// Fixed: it is part of a stored format.
const MAX_SECTORS: u64 = 1 << 18;

/// A segment that is being prepared.
#[derive(Clone, Debug)]
pub(super) struct SegmentPreparation {
    pub(super) header: SegmentHeader,
    /// Whether the script only gets the file, on whose length and content the rest depends.
    is_creating: bool,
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
        self.prepare_replacement(disk, probe);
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
            let files = [tmp_name, log_name].map(|name| name(making.header.number));
            disk.abandon(&making.script, files);
        }
    }

    /// Starts to prepare the next segment, if none is on its way and the pool has a file for it.
    pub(super) fn prepare_spare<P: Probe>(&mut self, disk: &mut Disk<'_>, probe: &mut P) {
        if self.lacks_spare() {
            let length = self.spare_length(disk);
            self.lacks_file = length.is_none();
            length.inspect(|length| self.prepare_segment(*length, disk, probe));
        }
    }

    /// Like [`prepare_spare`](Self::prepare_spare), for a log that cannot continue without the segment.
    pub(super) fn await_segment<P: Probe>(&mut self, disk: &mut Disk<'_>, probe: &mut P) {
        self.prepare_spare(disk, probe);
        self.is_blocked = self.lacks_spare();
    }

    /// Starts to prepare the segment of `Self::replacement`, in the shortest file that holds it.
    pub(super) fn prepare_replacement<P: Probe>(&mut self, disk: &mut Disk<'_>, probe: &mut P) {
        self.prepare_segment(self.least_length(), disk, probe);
    }

    const fn lacks_spare(&self) -> bool {
        self.spare.is_none() && self.preparing.is_none() && self.backoff.until().is_none()
    }

    /// Returns the length of a segment that holds the payload of the replacement, or else the next record.
    pub(super) fn least_length(&self) -> u64 {
        let bytes = match &self.replacement {
            Some(replacement) => replacement.payload.len(),
            None => self.queue.front().map_or(0, record::encoded_len),
        };
        let sectors = self.alignment.first_group_sector() + sector::sectors_for(bytes).max(1);
        u64::from(sectors.next_multiple_of(8)) * SECTOR as u64
    }

    /// Orders a file of at least `length` for the next segment.
    fn prepare_segment<P: Probe>(&mut self, length: u64, disk: &mut Disk<'_>, probe: &mut P) {
        contract!(
            probe,
            OneSegmentIsPreparedAtATime,
            self.preparing.is_none(),
            "segment {} was started while another segment was being prepared",
            self.number
        );
        let number = self.number;
        self.number += 1;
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
            cut: self.replacement.as_ref().map_or(NO_CUT, |it| it.cut),
            sectors: sectors_in(length),
            alignment: self.alignment,
            previous,
            provisional_since: self.provisional_since,
            reused_from: 0,
        };
        self.lacks_file = false;
        self.preparing = Some(SegmentPreparation {
            header,
            is_creating: true,
            script: Script::start(vec![disk.order(tmp_name(number), length)], disk),
            retry_step: 0,
        });
    }

    /// Starts to write the segment into the file that it has got, unless that is done. Returns whether it does so.
    pub(super) fn fill_segment<P: Probe>(&mut self, disk: &mut Disk<'_>, probe: &mut P) -> bool {
        let Some(preparing) = self.preparing.as_mut().filter(|it| it.is_creating) else {
            return false;
        };
        let header = &mut preparing.header;
        let file = disk.pool().map(|it| it.file(tmp_name(header.number)));
        let (length, content) = match file {
            Some(file) => file.map(|it| (it.length, it.content)).unwrap_or_default(),
            None => (0, OldContent::Zeros),
        };
        header.sectors = header.sectors.max(sectors_in(length));
        let dirty_from = match content {
            OldContent::Zeros => header.sectors,
            OldContent::Segment { number, sectors }
                if sectors > 0 && disk.format() == FileFormat::Version5 =>
            {
                header.reused_from = number;
                sectors
            }
            OldContent::Segment { .. } | OldContent::Unknown => 0,
        };
        let payload = self.replacement.as_ref().map_or(&[][..], |it| &it.payload);
        let ops = preparation_ops(header, payload, dirty_from, probe);
        (preparing.script, preparing.is_creating) = (Script::start(ops, disk), false);
        true
    }

    pub(super) fn on_prepared<P: Probe>(
        &mut self,
        disk: &mut Disk<'_>,
        probe: &mut P,
    ) -> Option<WriterEvent> {
        let SegmentHeader {
            number, sectors, ..
        } = self.preparing.take()?.header;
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
        self.push_segment(number);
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
        self.last_group_bytes = rescue.payload.len() as u64;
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

/// Returns the length of the segment in a file of `length` bytes.
fn sectors_in(length: u64) -> u32 {
    (length / SECTOR as u64).min(MAX_SECTORS) as u32 / 8 * 8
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
        LogWriter::open(start(), &[], &mut disk, &mut probe)
            .prepare_replacement(&mut disk, &mut probe);
    }
}
