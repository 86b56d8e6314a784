//! What a damaged log still says.
//!
//! What was in a group that is lost nobody knows. But the hints around it tell which slots it can have been
//! about: none below the hint before it, since those were chosen, and none from where the hint behind it says
//! that the records ended. What was recorded before the damage about slots in between may have been overruled by
//! what is lost, and counts no more. When all of those slots are chosen, this node knows what it may have forgotten,
//! and others have it. Else nothing here is trusted.

use synod_port::files::Bytes;

use super::{Segment, UNHEARD_OF, behind, header, whole};
use crate::bugs::Bug;
use crate::codec::record;
use crate::config::SECTOR;
use crate::ids::Slot;
use crate::log::archive::Base;
use crate::log::identity::Identity;
use crate::log::sector::{Sector, u64_at};
use crate::log::segment::Header;
use crate::probe::Probe;
use crate::record::Record;

/// The records that are left in these segments, in order of their numbers, oldest first; the log goes on at
/// `base`, and all groups up to `known` were synced. None when something may be lost that is not chosen.
pub(crate) fn salvage<P: Probe>(
    identity: Identity,
    segments: &[(u64, Bytes)],
    base: Base,
    known: u64,
    probe: &mut P,
) -> Option<Vec<Record>> {
    let mut salvage = Salvage {
        next: base.group,
        chosen: Slot(0),
        lost_below: Slot(0),
        rotten: segments
            .first()
            .is_none_or(|(first, _)| *first != base.segment),
        records: Vec::new(),
    };
    let headed = segments.iter().rev().map(|(number, bytes)| {
        let header = header(identity, *number, bytes).ok();
        let header = header.unwrap_or(Header::unknown(*number));
        (header, &**bytes)
    });
    let mut opened = behind(headed.collect(), &mut ());
    let synced = opened.iter().map(Segment::watermark).max();
    assume_strictest_cuts(&mut opened, base);
    let synced = synced.unwrap_or(0).max(known);
    // A repair has replaced this log with a later one, so the end of this one is unknown.
    let is_another = |segment: &Segment<'_>| segment.header.first >= base.group + UNHEARD_OF;
    if synced >= base.group + UNHEARD_OF || opened.iter().any(is_another) {
        return None;
    }
    for segment in &opened {
        salvage.segment(segment, probe);
    }
    let ends = !salvage.rotten && salvage.next > synced && !went_astray(segments, salvage.next);
    (ends && salvage.lost_below <= salvage.chosen).then_some(salvage.records)
}

/// Whether what is damaged may be a sector of this group, written to a place that is not its own.
fn went_astray(segments: &[(u64, Bytes)], group: u64) -> bool {
    let is_there = |(number, bytes): &(u64, Bytes)| {
        let mut sectors = (0..).zip(bytes.chunks_exact(SECTOR));
        sectors.any(|(index, sector)| {
            u64_at(sector, 4) == group && Sector::read(*number, index, sector) == Sector::Bad
        })
    };
    segments.iter().any(is_there)
}

/// Distrusts every group that a lost header may have voided.
///
/// A header voids the groups above the watermark of its time, and their numbers are then used again. So
/// before a segment without a header, a group counts only if those earlier segments prove it synced.
fn assume_strictest_cuts(segments: &mut [Segment<'_>], base: Base) {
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
    /// The group that is looked for.
    next: u64,
    /// So far all slots below are known to be chosen.
    chosen: Slot,
    /// So far what is lost was about slots below this one.
    lost_below: Slot,
    /// Behind the last group there is something damaged.
    rotten: bool,
    records: Vec<Record>,
}

impl Salvage {
    fn segment<P: Probe>(&mut self, segment: &Segment<'_>, probe: &mut P) {
        let mut at = segment.header.grid.first() as usize;
        while at < segment.end() {
            let sector = segment.sector(at);
            self.rotten |= sector == Sector::Bad;
            let group = match sector {
                Sector::Sound(head, _) => head.group,
                Sector::Zero | Sector::Bad => 0,
            };
            let counts = (self.next..=segment.limit).contains(&group);
            let Some(end) = whole(segment, at, group).filter(|_| counts) else {
                at += 1;
                continue;
            };
            if group > self.next {
                self.lose(probe);
            }
            self.rotten = false;
            self.next = group + 1;
            for record in record::records(&segment.payload(at..end)) {
                match record {
                    Ok(record) => self.take(record),
                    Err(_) => self.lose(probe),
                }
            }
            at = end;
        }
        // It may have been longer, or all of it was in what is damaged.
        self.rotten |= segment.header.is_unknown();
    }

    /// A group is lost, or several.
    fn lose<P: Probe>(&mut self, probe: &mut P) {
        let chosen = self.chosen;
        self.lost_below = Slot::MAX;
        if probe.flip(Bug::OverruledVotesAreLeft, true, false) {
            self.trust(|slot| slot < chosen);
        }
    }

    /// Drops votes and values in other slots than these.
    fn trust(&mut self, is_right: impl Fn(Slot) -> bool) {
        self.records.retain(|record| match record {
            Record::Vote { slot, .. } | Record::Learned { slot, .. } => is_right(*slot),
            Record::ChosenBelow { .. } | Record::Installed { .. } => true,
        });
    }

    fn take(&mut self, record: Record) {
        match &record {
            Record::Vote { .. } | Record::Learned { .. } => {}
            Record::ChosenBelow { slot, end } => {
                self.chosen = self.chosen.max(*slot);
                self.lost_below = self.lost_below.min(*end);
            }
            // What is right in the slots below came with the snapshot.
            Record::Installed { slot: below } => {
                self.chosen = self.chosen.max(*below);
                self.trust(|slot| slot >= *below);
            }
        }
        self.records.push(record);
    }
}
