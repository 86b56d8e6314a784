//! Replays the log, and tells valid groups from torn writes and corruption.
//!
//! Replay is a pure function of the segments' bytes. It returns every record of every group up to
//! the watermark, in order, or fails with [`Halt::LogDamaged`].
//!
//! Only the promise copies can reveal that the last synced groups were zeroed, or lost with their
//! file. The copies record the end of the synced log at each promise, and when a segment gets its
//! first synced group. If later groups are zeroed, the log looks as if they had never been written.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::ops::Range;

use synod_port::files::Bytes;

use crate::codec::record;
use crate::config::SECTOR;
use crate::ids::Slot;
use crate::io::{Halt, Unsupported};
use crate::log::identity::Identity;
use crate::log::sector::{Sector, SectorHeader, is_zero};
use crate::log::segment::{NO_CUT, SegmentHeader};
use crate::log::snapshot_files::LogPosition;
use crate::probe::Probe;
use crate::record::Record;

/// The result of replay.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Replayed {
    /// All valid records, oldest first.
    pub records: Vec<Record>,
    /// The watermark: the highest group known to be synced.
    pub synced: u64,
    /// The cut for the header of the next segment.
    pub cut: u64,
    /// The payload of the group above the watermark if that group is complete, and otherwise empty.
    pub tail_payload: Vec<u8>,
    /// Whether the group above the watermark is torn.
    pub torn: bool,
    /// A summary of each segment, oldest first.
    pub segments: Vec<SegmentSummary>,
}

/// The gap in group numbers between a corrupt log and the new log of its repair. No log loses this
/// many groups to corruption.
/// Fixed: it is part of a stored format.
pub(crate) const REPAIR_GROUP_GAP: u64 = 1 << 32;

impl Replayed {
    /// Returns the empty log that replaces a corrupt log whose highest group is `group`. The gap in
    /// group numbers keeps a later boot from reading the new log as a continuation of the old one.
    pub(crate) const fn empty_after(group: u64) -> Self {
        let synced = group + REPAIR_GROUP_GAP;
        Self {
            records: Vec::new(),
            synced,
            cut: synced,
            tail_payload: Vec::new(),
            torn: false,
            segments: Vec::new(),
        }
    }
}

/// Returns the highest group that any valid sector or header mentions.
pub(crate) fn highest_group(segments: &BTreeMap<u64, Bytes>) -> u64 {
    let of = |(number, bytes): (&u64, &Bytes)| {
        let sectors = (1..).zip(bytes.as_chunks::<SECTOR>().0.iter().skip(1));
        let groups =
            sectors.filter_map(|(index, bytes)| match Sector::read(*number, index, bytes) {
                Sector::Valid(head, _) => Some(head.group.max(head.synced)),
                _ => None,
            });
        let synced = SegmentHeader::read(bytes)
            .and_then(Result::ok)
            .map(|header| header.synced);
        groups.chain(synced).max().unwrap_or(0)
    };
    segments.iter().map(of).max().unwrap_or(0)
}

/// Returns the first undecodable record in a complete group of a segment. The segment's header need
/// not be intact.
pub(crate) fn undecodable_record(number: u64, bytes: &[u8]) -> Option<Unsupported> {
    let segment = Segment {
        header: SegmentHeader::unknown(number),
        limit: NO_CUT,
        sectors: decode_sectors(&SegmentHeader::unknown(number), bytes, &mut ()),
    };
    (1..segment.end()).find_map(|start| {
        let Sector::Valid(head, _) = segment.sector(start) else {
            return None;
        };
        let payload = segment.payload(start..complete_group_end(&segment, start, head.group)?);
        let cause = record::records(&payload).find_map(Result::err)?;
        Some(Unsupported::Record {
            segment: number,
            sector: index(start),
            cause,
        })
    })
}

/// A summary of a segment, which determines when the segment can be removed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct SegmentSummary {
    /// The segment's number and its first group.
    pub start: LogPosition,
    /// One past the highest slot for which the segment holds an accept or a learned value, ignoring
    /// records that are known to have a later copy.
    pub end: Slot,
    /// Whether a boot or an I/O error started the segment, rather than a full predecessor.
    pub started_early: bool,
    /// The number of the segment's records.
    pub records: usize,
    /// The number of sectors, from the start, that this boot has written.
    pub written_sectors: u32,
}

impl SegmentSummary {
    /// Returns the summary of a segment that was not replayed, because the newest snapshot covers
    /// it.
    pub(crate) const fn unreplayed(segment: u64) -> Self {
        Self {
            start: LogPosition { segment, group: 0 },
            end: Slot(0),
            started_early: false,
            records: 0,
            written_sectors: 0,
        }
    }

    /// Adds a record to the summary.
    pub(crate) fn add_record(&mut self, record: &Record) {
        if let Record::Vote { slot, .. } | Record::Learned { slot, .. } = record {
            self.end = self.end.max(slot.next());
        }
        self.records += 1;
    }
}

/// Replays `segments`, which are sorted by number and start with the segment of `base`. All groups
/// up to `known` were synced.
///
/// # Errors
/// [`Halt::LogDamaged`], [`Halt::Foreign`] or [`Halt::Reconfigured`].
pub(crate) fn replay<P: Probe>(
    identity: Identity,
    segments: &[(u64, Bytes)],
    base: LogPosition,
    known: u64,
    probe: &mut P,
) -> Result<Replayed, Halt> {
    let segments = decode_segments(identity, segments, probe)?;
    let watermark = segments.iter().map(Segment::watermark).max().unwrap_or(0);
    let mut walk = Replayer {
        watermark: watermark.max(base.group - 1).max(known),
        next: base.group,
        summaries: Vec::with_capacity(segments.len()),
        records: Vec::new(),
        tail_payload: Vec::new(),
        torn: false,
        missing: (base.segment, 0),
    };
    if let Err(corruption) = walk.run(&segments, probe)
        && !injected::corruption_ends_log(&mut walk, corruption, probe)
    {
        return Err(corruption.into_halt());
    }
    let synced = walk.watermark;
    let cut = injected::torn_tail_not_truncated(synced, walk.torn, probe);
    Ok(Replayed {
        records: walk.records,
        synced,
        cut,
        tail_payload: walk.tail_payload,
        torn: walk.torn,
        segments: walk.summaries,
    })
}

/// A decoded segment.
struct Segment<'a> {
    header: SegmentHeader,
    /// The lowest cut of any later segment. Groups above it are void.
    limit: u64,
    /// The sectors from index 1 to the last one that is not all zeros.
    sectors: Vec<Sector<'a>>,
}

impl Segment<'_> {
    /// Returns the highest group that the header and the non-void sectors prove to be synced.
    fn watermark(&self) -> u64 {
        let heads = self.sectors.iter().filter_map(|sector| match sector {
            Sector::Valid(head, _) if head.group <= self.limit => Some(head.synced),
            _ => None,
        });
        heads
            .max()
            .unwrap_or(0)
            .max(self.header.synced.min(self.limit))
    }

    /// Returns sector `at`, which must be at least 1.
    fn sector(&self, at: usize) -> Sector<'_> {
        self.sectors[at - 1]
    }

    /// Returns the payload of a complete group. Most groups have one sector and need no copy.
    fn payload(&self, sectors: Range<usize>) -> Cow<'_, [u8]> {
        let piece = |at| {
            if let Sector::Valid(_, piece) = self.sector(at) {
                piece
            } else {
                &[]
            }
        };
        if sectors.len() == 1 {
            Cow::Borrowed(piece(sectors.start))
        } else {
            Cow::Owned(sectors.map(piece).collect::<Vec<_>>().concat())
        }
    }

    /// Rounds `at` up to the next sector at which a group may start.
    fn align(&self, at: usize) -> usize {
        self.header.alignment.align(index(at)) as usize
    }

    /// Returns the index after the last sector that is not all zeros.
    fn end(&self) -> usize {
        self.sectors.len() + 1
    }
}

fn decode_segments<'a, P: Probe>(
    identity: Identity,
    segments: &'a [(u64, Bytes)],
    probe: &mut P,
) -> Result<Vec<Segment<'a>>, Halt> {
    let newest_first = segments.iter().rev();
    let with_headers = newest_first.map(|(number, bytes)| {
        let header = decode_header(identity, *number, bytes)?;
        Ok((header, &**bytes))
    });
    Ok(decode_bodies(
        with_headers.collect::<Result<_, _>>()?,
        probe,
    ))
}

/// Decodes the sectors of segments that are given newest first, and returns the segments oldest
/// first.
fn decode_bodies<'a, P: Probe>(
    with_headers: Vec<(SegmentHeader, &'a [u8])>,
    probe: &mut P,
) -> Vec<Segment<'a>> {
    let mut opened = Vec::with_capacity(with_headers.len());
    let mut limit = NO_CUT;
    for (header, bytes) in with_headers {
        opened.push(Segment {
            header,
            limit,
            sectors: decode_sectors(&header, bytes, probe),
        });
        limit = limit.min(header.cut);
    }
    opened.reverse();
    opened
}

/// Decodes a segment's header, and checks the identity, the number and the file's length.
fn decode_header(identity: Identity, number: u64, bytes: &[u8]) -> Result<SegmentHeader, Halt> {
    let damaged = |sector| Halt::LogDamaged {
        segment: number,
        sector,
    };
    let header = SegmentHeader::read(bytes)
        .ok_or(damaged(0))?
        .map_err(|_| Halt::Foreign)?;
    identity.check_matches(header.identity)?;
    if header.number != number || header.sectors == 0 {
        return Err(damaged(0));
    }
    if bytes.len() != header.sectors as usize * SECTOR {
        return Err(damaged(
            u32::try_from(bytes.len() / SECTOR)
                .unwrap_or(u32::MAX)
                .min(header.sectors),
        ));
    }
    Ok(header)
}

/// Decodes the sectors from index 1 to the last one that this segment may have written.
fn decode_sectors<'a, P: Probe>(
    header: &SegmentHeader,
    bytes: &'a [u8],
    probe: &mut P,
) -> Vec<Sector<'a>> {
    let unused = bytes.rchunks(SECTOR).take_while(|sector| is_zero(sector));
    let used = bytes.len().saturating_sub(unused.count() * SECTOR);
    let mut sectors: Vec<_> = (1..)
        .zip(bytes[..used].as_chunks::<SECTOR>().0.iter().skip(1))
        .map(|(index, bytes)| Sector::read_reused(header.number, header.reused_from, index, bytes))
        .collect();
    while sectors.pop_if(|it| *it == Sector::Zero).is_some() {}
    injected::corrupt_entry_forwarded(bytes, &mut sectors, probe);
    injected::checksum_excludes_position(header.number, bytes, &mut sectors, probe);
    sectors
}

/// The first point at which replay found the log corrupt.
#[derive(Clone, Copy, Debug)]
struct Corruption {
    kind: CorruptionKind,
    segment: u64,
    sector: u32,
}

#[derive(Clone, Copy, Debug)]
enum CorruptionKind {
    /// A sector is neither valid nor all zeros.
    InvalidSector,
    /// A group that must exist is missing or incomplete.
    MissingGroup,
    /// A complete group does not decode, or is a second group above the watermark.
    InvalidGroup,
}

impl CorruptionKind {
    const fn at(self, segment: u64, sector: u32) -> Corruption {
        Corruption {
            kind: self,
            segment,
            sector,
        }
    }
}

impl Corruption {
    const fn into_halt(self) -> Halt {
        Halt::LogDamaged {
            segment: self.segment,
            sector: self.sector,
        }
    }
}

/// The state of a replay, which visits the groups in order.
struct Replayer {
    watermark: u64,
    /// The next expected group.
    next: u64,
    summaries: Vec<SegmentSummary>,
    records: Vec<Record>,
    tail_payload: Vec<u8>,
    torn: bool,
    /// The segment and sector at which the next group was expected, for the error if it is missing.
    missing: (u64, u32),
}

impl Replayer {
    /// Replays all segments, and checks that the log reaches the watermark.
    fn run<P: Probe>(&mut self, segments: &[Segment<'_>], probe: &mut P) -> Result<(), Corruption> {
        for segment in segments {
            self.replay_segment(segment, probe)?;
            if injected::replay_stops_before_last_segment(self, segment, segments, probe) {
                break;
            }
        }
        if self.next <= self.watermark {
            let (segment, sector) = self.missing;
            return Err(CorruptionKind::MissingGroup.at(segment, sector));
        }
        Ok(())
    }

    /// Replays the groups of one segment that no later segment voids.
    fn replay_segment<P: Probe>(
        &mut self,
        segment: &Segment<'_>,
        probe: &mut P,
    ) -> Result<(), Corruption> {
        self.summaries.push(SegmentSummary {
            start: LogPosition {
                segment: segment.header.number,
                group: self.next,
            },
            end: Slot(0),
            started_early: segment.header.cuts(),
            records: 0,
            written_sectors: 0,
        });
        let mut at = segment.align(1);
        while at < segment.end() && self.next <= segment.limit {
            let Some(end) = complete_group_end(segment, at, self.next) else {
                if injected::pass_incomplete_group(self, segment, &mut at, probe) {
                    continue;
                }
                return self.check_tail(segment, at);
            };
            if self.torn {
                return Err(CorruptionKind::MissingGroup.at(segment.header.number, index(at)));
            }
            self.take_group(segment, at..end)?;
            at = segment.align(end);
        }
        self.missing = (segment.header.number, index(at));
        Ok(())
    }

    /// Collects the records of a complete group.
    fn take_group(
        &mut self,
        segment: &Segment<'_>,
        sectors: Range<usize>,
    ) -> Result<(), Corruption> {
        let invalid = CorruptionKind::InvalidGroup.at(segment.header.number, index(sectors.start));
        let payload = segment.payload(sectors);
        for record in record::records(&payload) {
            let record = record.map_err(|_| invalid)?;
            if let Some(extent) = self.summaries.last_mut() {
                extent.add_record(&record);
            }
            self.records.push(record);
        }
        if self.next > self.watermark {
            if !self.tail_payload.is_empty() || self.next > self.watermark + 1 {
                return Err(invalid);
            }
            self.tail_payload = payload.into_owned();
        }
        self.next += 1;
        Ok(())
    }

    /// Classifies the rest of a segment as unused, torn or corrupt, when the expected group is not
    /// complete at sector `start`.
    fn check_tail(&mut self, segment: &Segment<'_>, start: usize) -> Result<(), Corruption> {
        let number = segment.header.number;
        let (mut is_partial, mut has_stray) = (false, false);
        for at in start..segment.end() {
            match segment.sector(at) {
                Sector::Zero => (),
                Sector::Invalid => return Err(CorruptionKind::InvalidSector.at(number, index(at))),
                Sector::Valid(head, _)
                    if head.group == self.next && at == start + usize::from(head.index) =>
                {
                    is_partial = true
                }
                Sector::Valid(..) => has_stray = true,
            }
        }
        if has_stray
            || (is_partial && (self.next <= self.watermark || self.torn))
            || (is_partial && !self.tail_payload.is_empty())
        {
            return Err(CorruptionKind::MissingGroup.at(number, index(start)));
        }
        self.torn |= is_partial;
        self.missing = (number, index(start));
        Ok(())
    }
}

/// Returns the index after the last sector of `group`, if that group starts at sector `start` and
/// is complete.
fn complete_group_end(segment: &Segment<'_>, start: usize, group: u64) -> Option<usize> {
    if start >= segment.end() {
        return None;
    }
    let Sector::Valid(SectorHeader { count, .. }, _) = segment.sector(start) else {
        return None;
    };
    let end = start + usize::from(count);
    let belongs = |at: usize| {
        let Sector::Valid(head, _) = segment.sector(at) else {
            return false;
        };
        head.group == group && head.count == count && usize::from(head.index) == at - start
    };
    (end <= segment.end() && group >= segment.header.first && (start..end).all(belongs))
        .then_some(end)
}

fn index(at: usize) -> u32 {
    u32::try_from(at).unwrap_or(u32::MAX)
}

mod injected;
pub(crate) mod salvage;
