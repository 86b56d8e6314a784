//! Prepares segments: the spare that takes over when the active segment is full, and the
//! replacement that a boot or an I/O error needs.

use synod_assert::{Limit, limit};
use synod_port::files::{Bytes, DiskOp, FileName};

use super::{LogWriter, WritePosition, WriterEvent};
use crate::codec::record;
use crate::contract;
use crate::contract::OrNothing;
use crate::ids::Lsn;
use crate::log::disk::{Disk, Script};
use crate::log::sector;
use crate::log::segment::{NO_CUT, SegmentHeader, log_name, preparation_ops, tmp_name};
use crate::probe::Probe;

/// When boots and I/O errors have started more segments than this (8 MiB by default), each further
/// one makes a snapshot due. An idle cluster takes no other snapshots, so restarts would otherwise
/// fill its disk. The second snapshot removes the segments.
const MAX_EARLY_SEGMENTS: Limit<usize> = limit!("early-segments", 8, 1..=4);

/// The maximum number of segments that are kept after a rename that reported an error but may have
/// taken effect.
const MAX_KEPT_ATTEMPTS: Limit<usize> = limit!("kept-segment-attempts", 8, 0..=1);

/// A segment that is being prepared.
#[derive(Clone, Debug)]
pub(super) struct SegmentPreparation {
    pub(super) number: u64,
    sectors: u32,
    pub(super) script: Script,
}

/// The cut and the first group that a new segment must hold before the log can continue, after a
/// boot or a failed write or fsync.
#[derive(Clone, Debug)]
pub(super) struct Replacement {
    pub(super) cut: u64,
    pub(super) payload: Bytes,
    /// The last record in `payload`, or `None` at boot.
    pub(super) last: Option<Lsn>,
    /// Segments of failed attempts that hold the payload and may already have their `log-` name.
    ///
    /// A directory fsync for another file can make such a name durable, and with it the accepts in
    /// the payload. A replica never deletes the only durable copy of an accept, so these files stay
    /// until an attempt succeeds.
    pub(super) attempts: Vec<FileName>,
    /// Whether one of `attempts` is known to be renamed, so that later ones need not be kept.
    is_named: bool,
}

impl Replacement {
    pub(super) const fn new(cut: u64, payload: Bytes, last: Option<Lsn>) -> Self {
        Self {
            cut,
            payload,
            last,
            attempts: Vec::new(),
            is_named: false,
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
        self.replacement = Some(Replacement::new(
            self.synced,
            payload.into(),
            Some(flight.last),
        ));
        self.group = flight.group;
        self.active = None;
        if let Some(spare) = self.spare.take() {
            disk.remove(spare.file);
        }
        self.abandon_preparation(disk);
        self.prepare_segment(disk, probe);
    }

    /// Keeps the segment whose preparation failed at `step`, if it may be the only copy of the
    /// payload under a `log-` name.
    pub(super) fn keep_if_renamed(&mut self, step: usize, disk: &mut Disk<'_>) {
        let (Some(rescue), Some(making)) = (&mut self.replacement, &self.preparing) else {
            return;
        };
        if rescue.is_named || rescue.payload.is_empty() {
            return;
        }
        match making.script.operation(step) {
            DiskOp::SyncDir => rescue.is_named = true,
            DiskOp::Rename { .. } if !MAX_KEPT_ATTEMPTS.is_reached_by(rescue.attempts.len()) => {
                disk.remove(tmp_name(making.number));
            }
            _ => return,
        }
        rescue.attempts.push(log_name(making.number));
        self.preparing = None;
    }

    /// Abandons the segment that is being prepared, and removes its file.
    pub(super) fn abandon_preparation(&mut self, disk: &mut Disk<'_>) {
        self.backoff.cancel();
        if let Some(making) = self.preparing.take() {
            let files = [tmp_name(making.number), log_name(making.number)];
            disk.abandon(&making.script, files);
        }
    }

    pub(super) fn prepare_spare<P: Probe>(&mut self, disk: &mut Disk<'_>, probe: &mut P) {
        if self.spare.is_none() && self.preparing.is_none() && self.backoff.until().is_none() {
            self.prepare_segment(disk, probe);
        }
    }

    pub(super) fn prepare_segment<P: Probe>(&mut self, disk: &mut Disk<'_>, probe: &mut P) {
        contract!(
            probe,
            OneSegmentIsPreparedAtATime,
            self.preparing.is_none(),
            "segment {} was started while another segment was being prepared",
            self.number
        );
        if self.is_paused {
            return;
        }
        let number = self.number;
        self.number += 1;
        let sectors = self.next_sectors();
        let (cut, payload) = self
            .replacement
            .as_ref()
            .map_or((NO_CUT, [].as_slice()), |rescue| {
                (rescue.cut, &rescue.payload)
            });
        let next = self.queue.front().map_or(0, record::encoded_len);
        // The rescued payload or the next record must fit, even in a small segment.
        let needed = self.alignment.first_group_sector()
            + sector::sectors_for(payload.len().max(next)).max(1);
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
            sectors: sectors.max(needed.next_multiple_of(8)),
            alignment: self.alignment,
            previous,
            provisional_since: self.provisional_since,
        };
        self.preparing = Some(SegmentPreparation {
            number,
            sectors: header.sectors,
            script: Script::start(preparation_ops(&header, payload, probe), disk),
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
        rescue.attempts.iter().for_each(|file| disk.remove(*file));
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
            extent.started_early = true;
            let records = record::records(&rescue.payload).map_while(Result::ok);
            records.for_each(|record| extent.add_record(&record));
        }
        let early = self.segments.iter().filter(|extent| extent.started_early);
        self.has_too_many_segments = MAX_EARLY_SEGMENTS.is_exceeded_by(early.count());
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
            begins_small: false,
        }
    }

    #[test]
    #[should_panic(expected = "contract SegmentCutsAtLastSyncedGroup")]
    fn cut_away_from_the_watermark_fails_an_assertion() {
        let (mut ops, mut out, mut probe) =
            (DiskState::default(), Vec::new(), FullProbe::default());
        let mut disk = Disk::new(&mut ops, &mut out);
        LogWriter::open(start(), &mut disk, &mut probe).on_prepared(&mut disk, &mut probe);
    }

    #[test]
    #[should_panic(expected = "contract OneSegmentIsPreparedAtATime")]
    fn preparing_two_segments_at_once_fails_an_assertion() {
        let (mut ops, mut out, mut probe) =
            (DiskState::default(), Vec::new(), FullProbe::default());
        let mut disk = Disk::new(&mut ops, &mut out);
        LogWriter::open(start(), &mut disk, &mut probe).prepare_segment(&mut disk, &mut probe);
    }
}
