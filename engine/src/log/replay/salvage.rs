//! Finds the intact and the lost groups of a corrupt log in files, for [`SalvagedRecords`].

use synod_port::files::Bytes;

use super::{REPAIR_GROUP_GAP, Segment, complete_group_end, decode_bodies, decode_header};
use crate::codec::record;
use crate::config::SECTOR;
use crate::log::identity::Identity;
use crate::log::salvaged_records::SalvagedRecords;
use crate::log::sector::{Sector, u64_at};
use crate::log::segment::SegmentHeader;
use crate::log::snapshot_files::LogPosition;
use crate::probe::Probe;
use crate::record::Record;

/// Returns the records that can be trusted, oldest first, or `None` if a record for a slot that is
/// not known to be chosen may be lost.
///
/// `segments` are sorted by number. Replay starts at `base`, and all groups up to `known` were
/// synced.
pub(crate) fn salvage<P: Probe>(
    identity: Identity,
    segments: &[(u64, Bytes)],
    base: LogPosition,
    known: u64,
    probe: &mut P,
) -> Option<Vec<Record>> {
    let mut salvage = Salvage {
        next: base.group,
        has_corrupt_tail: segments
            .first()
            .is_none_or(|(first, _)| *first != base.segment),
        records: SalvagedRecords::default(),
    };
    let with_headers = segments.iter().rev().map(|(number, bytes)| {
        let header = decode_header(identity, *number, bytes).ok();
        let header = header.unwrap_or(SegmentHeader::unknown(*number));
        (header, &**bytes)
    });
    let mut opened = decode_bodies(with_headers.collect(), &mut ());
    let synced = opened.iter().map(Segment::watermark).max();
    assume_strictest_cuts(&mut opened, base);
    let synced = synced.unwrap_or(0).max(known);
    // A repair has replaced this log with a later one, so the end of this one is unknown.
    let is_new_log = |segment: &Segment<'_>| segment.header.first >= base.group + REPAIR_GROUP_GAP;
    if synced >= base.group + REPAIR_GROUP_GAP || opened.iter().any(is_new_log) {
        return None;
    }
    for segment in &opened {
        salvage.segment(segment, probe);
    }
    let is_end_known = !salvage.has_corrupt_tail
        && salvage.next > synced
        && !has_misdirected_sector(segments, salvage.next);
    salvage.records.finish().filter(|_| is_end_known)
}

/// Whether any invalid sector may be a misdirected write of `group`.
fn has_misdirected_sector(segments: &[(u64, Bytes)], group: u64) -> bool {
    let has_stray = |(number, bytes): &(u64, Bytes)| {
        let mut sectors = (0..).zip(bytes.as_chunks::<SECTOR>().0);
        sectors.any(|(index, sector)| {
            u64_at(sector, 4) == group && Sector::read(*number, index, sector) == Sector::Invalid
        })
    };
    segments.iter().any(has_stray)
}

/// Distrusts every group that a lost header may have voided.
///
/// A header voids the groups above the watermark of its time, and their numbers are then reused. So
/// before a segment without a header, a group is valid only if the earlier segments prove it
/// synced.
fn assume_strictest_cuts(segments: &mut [Segment<'_>], base: LogPosition) {
    let mut watermark = base.group - 1;
    for at in 0..segments.len() {
        if segments[at].header.is_unknown() {
            for earlier in &mut segments[..at] {
                earlier.limit = earlier.limit.min(watermark);
            }
        }
        watermark = watermark.max(segments[at].watermark());
    }
}

struct Salvage {
    /// The next expected group.
    next: u64,
    /// Whether corruption follows the last valid group.
    has_corrupt_tail: bool,
    records: SalvagedRecords,
}

impl Salvage {
    fn segment<P: Probe>(&mut self, segment: &Segment<'_>, probe: &mut P) {
        let mut at = segment.header.alignment.first_group_sector() as usize;
        while at < segment.end() {
            let sector = segment.sector(at);
            self.has_corrupt_tail |= sector == Sector::Invalid;
            let group = match sector {
                Sector::Valid(head, _) => head.group,
                Sector::Zero | Sector::Invalid => 0,
            };
            let counts = (self.next..=segment.limit).contains(&group);
            let Some(end) = complete_group_end(segment, at, group).filter(|_| counts) else {
                at += 1;
                continue;
            };
            if group > self.next {
                self.records.on_lost_groups(probe);
            }
            self.has_corrupt_tail = false;
            self.next = group + 1;
            for record in record::records(&segment.payload(at..end)) {
                match record {
                    Ok(record) => self.records.take(record),
                    Err(_) => self.records.on_lost_groups(probe),
                }
            }
            at = end;
        }
        // Without a header the length is unknown, so later groups, or all of them, may be missing.
        self.has_corrupt_tail |= segment.header.is_unknown();
    }
}
