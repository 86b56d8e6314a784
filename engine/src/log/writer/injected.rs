//! The injected bugs of the log writer.
//!
//! Each hook is named after its [`Bug`]. Unless that bug is injected, a hook has no effect: it
//! returns the correct value that it was given, `false` or `None`.

use std::sync::Arc;

use synod_port::files::{Bytes, DiskOp};

use super::{InFlightGroup, LogWriter, WritePosition, WriterEvent};
use crate::bugs::Bug;
use crate::config::SECTOR;
use crate::ids::Lsn;
use crate::log::disk::Disk;
use crate::log::replay::SegmentSummary;
use crate::log::sector;
use crate::probe::Probe;

/// The byte offset and data of the sectors that [`Bug::BatchAckedAfterFirstRecord`] writes only
/// after a group's first fsync. Empty without that bug.
#[derive(Clone, Debug)]
pub(super) struct Withheld(Option<(u64, Bytes)>);

impl Withheld {
    /// Appends the payload of the withheld sectors.
    pub(super) fn append_payload(&self, payload: &mut Vec<u8>) {
        if let Some((_, sectors)) = &self.0 {
            payload.extend(sector::payload_of(sectors));
        }
    }
}

/// Shortens a group's `data` to its first sector, and returns the rest.
#[inline]
pub(super) fn batch_acked_after_first_record<P: Probe>(
    data: &mut Bytes,
    place: WritePosition,
    probe: &mut P,
) -> Withheld {
    let has_more = || {
        data.get(SECTOR..2 * SECTOR)
            .is_some_and(|it| !sector::is_zero(it))
    };
    if !probe.flip_with(Bug::BatchAckedAfterFirstRecord, false, has_more) {
        return Withheld(None);
    }
    let offset = u64::from(place.sector + 1) * SECTOR as u64;
    let rest = Arc::from(&data[SECTOR..]);
    *data = Arc::from(&data[..SECTOR]);
    Withheld(Some((offset, rest)))
}

/// Starts to write the withheld sectors of a group. Returns whether there were any.
#[inline]
pub(super) fn write_withheld(flight: &mut InFlightGroup, disk: &mut Disk<'_>) -> bool {
    let Some((offset, rest)) = flight.withheld.0.take() else {
        return false;
    };
    flight.op = disk.submit(DiskOp::Write {
        file: flight.file,
        offset,
        data: rest.clone(),
    });
    flight.syncing = false;
    flight.data = [&*flight.data, &*rest].concat().into();
    true
}

/// Reports a group as durable when it is written but not yet synced.
#[inline]
pub(super) fn accepted_before_fsync<P: Probe>(
    flight: &InFlightGroup,
    probe: &mut P,
) -> Option<WriterEvent> {
    let is_reported = probe.flip(Bug::AcceptedBeforeFsync, false, true);
    is_reported.then_some(WriterEvent::Durable(flight.last))
}

/// Stays in the same segment after a failed fsync, and returns whether it did.
/// [`Bug::FsyncRetryTrusted`] repeats the fsync, and [`Bug::WriteAfterFailedFsyncAcked`] continues
/// with the next group.
pub(super) fn mishandle_failed_fsync<P: Probe>(
    writer: &mut LogWriter,
    disk: &mut Disk<'_>,
    probe: &mut P,
) -> bool {
    if probe.flip(Bug::FsyncRetryTrusted, false, true) {
        if let Some(flight) = &mut writer.in_flight {
            flight.op = disk.submit(DiskOp::Sync(flight.file));
        }
        true
    } else if probe.flip(Bug::WriteAfterFailedFsyncAcked, false, true) {
        writer.in_flight = None;
        writer.start_next_group(disk, probe);
        true
    } else {
        false
    }
}

/// Extends the `last` durable record by the `queued` records, which are not written yet.
#[inline]
pub(super) fn sync_covers_what_came_later<P: Probe>(
    last: Lsn,
    queued: usize,
    probe: &mut P,
) -> Lsn {
    if probe.flip(Bug::SyncCoversWhatCameLater, false, queued > 0) {
        Lsn(last.0 + queued as u64)
    } else {
        last
    }
}

/// Drops the group that was being copied to a new segment, after the first attempt has failed.
pub(super) fn second_rescue_forgets_group<P: Probe>(writer: &mut LogWriter, probe: &mut P) {
    let Some(rescue) = &mut writer.replacement else {
        return;
    };
    let has_group = !rescue.payload.is_empty();
    if probe.flip(Bug::SecondRescueForgetsGroup, false, has_group) {
        rescue.payload = [].into();
    }
}

/// Ignores the first `needed` segment, so that compaction keeps only the last one.
pub(super) fn log_cut_through_open_votes<'a, P: Probe>(
    needed: Option<&'a SegmentSummary>,
    extents: &[SegmentSummary],
    probe: &mut P,
) -> Option<&'a SegmentSummary> {
    let is_earlier = || needed.is_some() && needed != extents.last();
    let is_ignored = probe.flip_with(Bug::LogCutThroughOpenVotes, false, is_earlier);
    needed.filter(|_| !is_ignored)
}
