//! Segment headers decide whether the records that reach the disk count: a header can void groups of
//! earlier segments, and can mark its own segment as provisional.

use std::rc::Rc;

use crc_fast::crc32_iscsi;

use super::sectors::{SECTOR, word};
use crate::subject::process::Durable;

/// The offsets of the fields in a header.
const CUT: usize = 40;
const PROVISIONAL_SINCE: usize = 80;

/// The headers of one node's segments.
#[derive(Clone, Default, Debug)]
pub(super) struct Headers {
    /// Each segment that voids groups, and the highest group of earlier segments that it leaves valid.
    cuts: Rc<Vec<(u64, u64)>>,
    /// The first segment number of a repair whose snapshot is not durable.
    provisional_since: Option<u64>,
    /// The same number for the last repair whose snapshot became durable, or 0.
    confirmed: u64,
    /// The records of the provisional segments.
    held: Rc<Vec<Durable>>,
}

impl Headers {
    /// The first sector of a segment has reached the disk.
    pub(super) fn synced(&mut self, segment: u64, header: &[u8]) {
        if header.len() != SECTOR || crc32_iscsi(&header[4..]).to_le_bytes() != header[..4] {
            return;
        }
        let cuts = Rc::make_mut(&mut self.cuts);
        cuts.retain(|(other, _)| *other != segment);
        cuts.extend(Some((segment, word(header, CUT))).filter(|(_, cut)| *cut != u64::MAX));
        let since = Some(word(header, PROVISIONAL_SINCE)).filter(|since| *since > self.confirmed);
        if since != self.provisional_since {
            // A later boot has abandoned the repair.
            (self.provisional_since, self.held) = (since, Rc::default());
        }
    }

    /// Exactly these segments, in ascending order, have durable names now.
    pub(super) fn named(&mut self, segments: &[u64]) {
        let matters = |(segment, _): &(u64, u64)| {
            segments.last() < Some(segment) || segments.binary_search(segment).is_ok()
        };
        if !self.cuts.iter().all(matters) {
            Rc::make_mut(&mut self.cuts).retain(matters);
        }
    }

    /// Whether a later segment, one of those with a durable name, voids this group.
    pub(super) fn is_void(&self, segment: u64, group: u64, named: &[u64]) -> bool {
        let voids = |(later, cut): &(u64, u64)| {
            *later > segment && *cut < group && named.binary_search(later).is_ok()
        };
        self.cuts.iter().any(voids)
    }

    /// Holds back the records from index `first` on, if their segment is provisional.
    pub(super) fn hold(&mut self, segment: u64, found: &mut Vec<Durable>, first: usize) {
        if self.provisional_since.is_some_and(|since| segment >= since) {
            Rc::make_mut(&mut self.held).extend(found.drain(first..));
        }
    }

    /// A snapshot has become durable, so the provisional segments count. Returns their records.
    pub(super) fn confirm(&mut self) -> Vec<Durable> {
        self.confirmed = self.provisional_since.take().unwrap_or(self.confirmed);
        Rc::unwrap_or_clone(std::mem::take(&mut self.held))
    }
}
