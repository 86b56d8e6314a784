//! Tracks segment headers, which decide whether synced records count as durable. A header can void
//! groups in earlier segments, and can mark its own segment as provisional.

use std::rc::Rc;

use crc_fast::crc32_iscsi;
use synod_adapter::process::DurableRecord;

use super::sectors::{SECTOR, u64_at};
use super::summaries::Summaries;

/// The offsets of the header fields that this module reads.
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

/// The headers of one node's segments.
#[derive(Clone, Default, Debug)]
pub(super) struct Headers {
    cuts: Rc<Vec<Cut>>,
    /// The first segment number of a repair whose snapshot is not durable.
    provisional_since: Option<u64>,
    /// The same number for the last repair whose snapshot became durable, or 0.
    confirmed: u64,
    /// The records of the provisional segments, which are withheld until the repair's snapshot is
    /// durable.
    withheld: Rc<Vec<DurableRecord>>,
}

impl Headers {
    /// Records a segment's header, which has become durable. A corrupt header is ignored.
    pub(super) fn synced(&mut self, segment: u64, header: &[u8], summaries: &mut Summaries) {
        if header.len() != SECTOR || crc32_iscsi(&header[4..]).to_le_bytes() != header[..4] {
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
        let since = Some(u64_at(header, PROVISIONAL_SINCE)).filter(|since| *since > self.confirmed);
        if since != self.provisional_since {
            // A later boot has abandoned the repair.
            (self.provisional_since, self.withheld) = (since, Rc::default());
        }
    }

    /// Updates the cuts, given all segments that now have durable names, in ascending order.
    pub(super) fn on_names_durable(&mut self, segments: &[u64]) {
        Rc::make_mut(&mut self.cuts).retain_mut(|cut| {
            cut.is_durable |= segments.binary_search(&cut.segment).is_ok();
            let bound = if cut.is_durable {
                segments.first()
            } else {
                segments.last()
            };
            bound < Some(&cut.segment)
        });
    }

    /// Returns whether a later segment voids this group.
    pub(super) fn is_void(&self, segment: u64, group: u64) -> bool {
        let voids = |cut: &Cut| cut.is_durable && cut.segment > segment && cut.group < group;
        self.cuts.iter().any(voids)
    }

    /// Withholds the records in `found[first..]` if their segment is provisional.
    pub(super) fn withhold(&mut self, segment: u64, found: &mut Vec<DurableRecord>, first: usize) {
        if self.provisional_since.is_some_and(|since| segment >= since) {
            Rc::make_mut(&mut self.withheld).extend(found.drain(first..));
        }
    }

    /// Confirms the provisional segments after a snapshot became durable, and returns their
    /// records.
    pub(super) fn confirm(&mut self) -> Vec<DurableRecord> {
        self.confirmed = self.provisional_since.take().unwrap_or(self.confirmed);
        Rc::unwrap_or_clone(std::mem::take(&mut self.withheld))
    }
}
