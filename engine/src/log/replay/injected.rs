//! The injected bugs of replay.
//!
//! Each hook is named after its [`Bug`]. Unless that bug is injected, a hook has no effect: it
//! returns the correct value that it was given, `false` or `None`.

use std::ops::Range;

use super::{Corruption, CorruptionKind, Replayer, Segment, complete_group_end, index};
use crate::bugs::Bug;
use crate::codec::record;
use crate::config::SECTOR;
use crate::log::sector::{PAYLOAD_BYTES, Sector};
use crate::log::segment::NO_CUT;
use crate::probe::Probe;

/// Decodes the invalid `sectors` of a segment again, without their checksums.
pub(super) fn corrupt_entry_forwarded<'a, P: Probe>(
    bytes: &'a [u8],
    sectors: &mut [Sector<'a>],
    probe: &mut P,
) {
    for (at, sector) in sectors.iter_mut().enumerate() {
        if *sector == Sector::Invalid && probe.flip(Bug::CorruptEntryForwarded, false, true) {
            *sector = Sector::unverified(sector_bytes(bytes, at));
        }
    }
}

/// Moves each misdirected sector to its intended position, and ignores the data that it overwrote.
pub(super) fn checksum_excludes_position<'a, P: Probe>(
    segment: u64,
    bytes: &'a [u8],
    sectors: &mut [Sector<'a>],
    probe: &mut P,
) {
    for at in 0..sectors.len() {
        if sectors[at] != Sector::Invalid {
            continue;
        }
        let intended = || intended_position(segment, sector_bytes(bytes, at), sectors);
        let is_misdirected = || intended().is_some();
        if probe.flip_with(Bug::ChecksumExcludesPosition, false, is_misdirected)
            && let Some((position, sector)) = intended()
        {
            sectors[position] = sector;
            sectors[at] = Sector::Zero;
        }
    }
}

/// Returns the bytes of element `at` of [`Segment::sectors`], which omits the header.
fn sector_bytes(segment: &[u8], at: usize) -> &[u8] {
    &segment[(at + 1) * SECTOR..][..SECTOR]
}

/// Returns the unused position at which the checksum of the sector `bytes` is valid, and the
/// decoded sector.
fn intended_position<'a>(
    segment: u64,
    bytes: &'a [u8],
    sectors: &[Sector<'_>],
) -> Option<(usize, Sector<'a>)> {
    let mut unused = (0..sectors.len()).filter(|at| sectors[*at] == Sector::Zero);
    unused.find_map(|at| {
        let sector = Sector::read(segment, index(at + 1), bytes);
        matches!(sector, Sector::Valid(..)).then_some((at, sector))
    })
}

/// Advances `at` past an incomplete group, and returns whether it did. [`Bug::ZeroedRecordValid`]
/// reads the unwritten sectors as zeros, and [`Bug::FaultyEntrySaysAbsent`] skips a corrupt group.
pub(super) fn pass_incomplete_group<P: Probe>(
    walk: &mut Replayer,
    segment: &Segment<'_>,
    at: &mut usize,
    probe: &mut P,
) -> bool {
    if let Some(end) = end_of_torn_group(segment, *at, walk.next)
        && probe.flip(Bug::ZeroedRecordValid, false, true)
    {
        take_zero_filled(walk, segment, *at..end);
        *at = segment.align(end).min(segment.end());
    } else if let Some(next) = group_after_corruption(segment, *at, walk.next)
        && probe.flip(Bug::FaultyEntrySaysAbsent, false, true)
    {
        *at = next;
    } else {
        return false;
    }
    walk.next += 1;
    true
}

/// Returns the end of the group at sector `start`, if its first sector is valid and each other
/// sector is valid or unwritten.
fn end_of_torn_group(segment: &Segment<'_>, start: usize, group: u64) -> Option<usize> {
    let Some(Sector::Valid(first, _)) = segment.sectors.get(start - 1) else {
        return None;
    };
    let end = start + usize::from(first.count);
    let fits = |at: usize| match segment.sectors.get(at - 1) {
        Some(Sector::Valid(head, _)) => {
            head.group == group && usize::from(head.index) == at - start
        }
        Some(Sector::Invalid) => false,
        Some(Sector::Zero) | None => true,
    };
    (end <= segment.header.sectors as usize && (start..end).all(fits)).then_some(end)
}

/// Collects the records that decode from a group whose unwritten sectors are read as zeros.
fn take_zero_filled(walk: &mut Replayer, segment: &Segment<'_>, sectors: Range<usize>) {
    let mut payload = vec![0; sectors.len() * PAYLOAD_BYTES];
    for (at, chunk) in sectors.zip(payload.chunks_mut(PAYLOAD_BYTES)) {
        if let Some(Sector::Valid(_, written)) = segment.sectors.get(at - 1) {
            chunk[..written.len()].copy_from_slice(written);
        }
    }
    for record in record::records(&payload).map_while(Result::ok) {
        if walk.next > walk.watermark {
            record::put(&mut walk.tail_payload, &record);
        }
        walk.records.push(record);
    }
}

/// Returns the first sector of the next group, if `group`, at sector `start`, has an invalid
/// sector.
fn group_after_corruption(segment: &Segment<'_>, start: usize, group: u64) -> Option<usize> {
    let next = (start..segment.end()).find(|at| {
        matches!(segment.sector(*at), Sector::Valid(head, _)
            if head.group == group + 1 && head.index == 0)
    })?;
    let is_corrupt = (start..next).any(|at| segment.sector(at) == Sector::Invalid);
    is_corrupt.then_some(next)
}

/// Ends the log after `segment` if that has a torn group which a later segment voids. Returns
/// whether it did.
pub(super) fn replay_stops_before_last_segment<P: Probe>(
    walk: &mut Replayer,
    segment: &Segment<'_>,
    segments: &[Segment<'_>],
    probe: &mut P,
) -> bool {
    let at = walk.missing.1 as usize;
    // The bug does not apply to an incomplete group that is not void.
    if at < segment.end() && walk.next <= segment.limit {
        return false;
    }
    let continues = || {
        let is_last = segments.last().map(|last| last.header.number) == Some(segment.header.number);
        let is_torn = (at..segment.end()).any(|at| segment.sector(at) != Sector::Zero)
            && complete_group_end(segment, at, walk.next).is_none();
        is_last || !is_torn
    };
    let stops = !probe.flip_with(Bug::ReplayStopsBeforeLastSegment, true, continues);
    if stops {
        end_log(walk);
    }
    stops
}

/// Mistakes `corruption` for the end of the log, and returns whether it did. Four bugs do so, each
/// for one kind of corruption.
pub(super) fn corruption_ends_log<P: Probe>(
    walk: &mut Replayer,
    corruption: Corruption,
    probe: &mut P,
) -> bool {
    let ends = match corruption.kind {
        CorruptionKind::InvalidSector if walk.next > walk.watermark => {
            probe.flip(Bug::BitrotTailTakenAsTorn, false, true)
        }
        CorruptionKind::InvalidSector => probe.flip(Bug::MidlogCorruptionIsTail, false, true),
        CorruptionKind::MissingGroup => {
            probe.flip(Bug::TornTailNotTruncated, false, true)
                || probe.flip(Bug::WriteAfterFailedFsyncAcked, false, true)
        }
        CorruptionKind::InvalidGroup => false,
    };
    if ends {
        end_log(walk);
    }
    ends
}

/// Treats the next group as a torn tail, even if later groups are known to be synced.
fn end_log(walk: &mut Replayer) {
    walk.watermark = walk.watermark.min(walk.next - 1);
    walk.torn = true;
}

/// Omits the `cut` of the next segment if the log has a torn tail.
pub(super) fn torn_tail_not_truncated<P: Probe>(cut: u64, is_torn: bool, probe: &mut P) -> u64 {
    if probe.flip(Bug::TornTailNotTruncated, true, !is_torn) {
        cut
    } else {
        NO_CUT
    }
}
