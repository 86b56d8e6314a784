//! Tracks segment headers, which decide whether synced records count as durable. A header can void
//! groups in earlier segments, and can mark its own segment as provisional.
//!
//! A provisional log takes effect as it does in recovery: once a snapshot file has a number of at
//! least its `provisional_since`. It then replaces the old log, which no boot replays again. Any
//! group that still reaches the old files is void, although no header cuts it off.

use std::ops::Range;
use std::rc::Rc;

use crc_fast::crc32_iscsi;
use synod_adapter::process::DurableRecord;

use super::sectors::{SECTOR, u64_at};
use super::summaries::Summaries;

/// The offsets of the header fields that this module reads.
const NUMBER: usize = 16;
const SYNCED: usize = 32;
const CUT: usize = 40;
const PROVISIONAL_SINCE: usize = 80;

/// A segment that voids the groups above `group` in earlier segments.
#[derive(Clone, Copy, Debug)]
struct Cut {
    segment: u64,
    group: u64,
    /// Whether the segment has ever had a durable name. The cut then outlives the segment, because
    /// compaction removes files in any order.
    is_durable: bool,
}

/// The new log of a repair whose snapshot is not durable.
#[derive(Clone, Debug)]
struct ProvisionalLog {
    /// The segment numbers, from `provisional_since` to the first segment of a later boot.
    segments: Range<u64>,
    /// The synced records, which do not count yet.
    withheld: Vec<DurableRecord>,
}

/// The headers of one node's segments.
#[derive(Clone, Default, Debug)]
pub(super) struct Headers {
    cuts: Rc<Vec<Cut>>,
    /// A later boot does not remove an entry, because that boot may have seen the repair's snapshot
    /// before its name was durable.
    provisional: Rc<Vec<ProvisionalLog>>,
    /// The highest number of a snapshot with a durable name, or 0.
    newest_snapshot: u64,
}

impl Headers {
    /// Records a segment's header, which has become durable. A corrupt header is ignored, and so is the old
    /// header of a reused file.
    pub(super) fn synced(&mut self, segment: u64, header: &[u8], summaries: &mut Summaries) {
        if header.len() != SECTOR || crc32_iscsi(&header[4..]).to_le_bytes() != header[..4] {
            return;
        }
        if u64_at(header, NUMBER) != segment {
            return;
        }
        summaries.on_header(
            u64_at(header, SYNCED),
            u64_at(header, PROVISIONAL_SINCE) != 0,
        );
        let cuts = Rc::make_mut(&mut self.cuts);
        // A boot reuses the numbers of removed segments.
        cuts.retain(|cut| cut.segment < segment);
        let (group, is_durable) = (u64_at(header, CUT), false);
        cuts.extend((group != u64::MAX).then_some(Cut {
            segment,
            group,
            is_durable,
        }));
        let since = u64_at(header, PROVISIONAL_SINCE);
        let logs = Rc::make_mut(&mut self.provisional);
        logs.retain(|log| log.segments.start < segment);
        for log in logs.iter_mut().filter(|log| log.segments.start != since) {
            log.segments.end = log.segments.end.min(segment);
        }
        if since > self.newest_snapshot && logs.iter().all(|log| log.segments.start != since) {
            logs.push(ProvisionalLog {
                segments: since..u64::MAX,
                withheld: Vec::new(),
            });
        }
    }

    /// Records the segments that now have durable names, in ascending order, and the highest number
    /// of such a snapshot. Returns the records of the provisional logs that take effect.
    pub(super) fn on_names_durable(
        &mut self,
        segments: &[u64],
        newest_snapshot: u64,
    ) -> Vec<DurableRecord> {
        self.newest_snapshot = newest_snapshot;
        let confirmed = self.confirm(segments);
        Rc::make_mut(&mut self.cuts).retain_mut(|cut| {
            cut.is_durable |= segments.binary_search(&cut.segment).is_ok();
            let bound = if cut.is_durable {
                segments.first()
            } else {
                segments.last()
            };
            bound < Some(&cut.segment)
        });
        confirmed
    }

    /// Returns whether a later segment voids this group.
    pub(super) fn is_void(&self, segment: u64, group: u64) -> bool {
        let voids = |cut: &Cut| cut.is_durable && cut.segment > segment && cut.group < group;
        self.cuts.iter().any(voids)
    }

    /// Withholds the records in `found[first..]` if their segment is provisional.
    pub(super) fn withhold(&mut self, segment: u64, found: &mut Vec<DurableRecord>, first: usize) {
        let has_segment = |log: &ProvisionalLog| log.segments.contains(&segment);
        if let Some(at) = self.provisional.iter().position(has_segment) {
            let log = &mut Rc::make_mut(&mut self.provisional)[at];
            log.withheld.extend(found.drain(first..));
        }
    }

    /// Ends the provisional logs that the newest snapshot covers, and returns the records of those
    /// that still have one of the `named` segments. A boot has abandoned the others.
    fn confirm(&mut self, named: &[u64]) -> Vec<DurableRecord> {
        let is_covered = |log: &mut ProvisionalLog| log.segments.start <= self.newest_snapshot;
        let mut records = Vec::new();
        for log in Rc::make_mut(&mut self.provisional).extract_if(.., is_covered) {
            if named.iter().any(|segment| log.segments.contains(segment)) {
                Rc::make_mut(&mut self.cuts).push(Cut {
                    segment: log.segments.start,
                    group: 0,
                    is_durable: true,
                });
                records.extend(log.withheld);
            }
        }
        records
    }
}
