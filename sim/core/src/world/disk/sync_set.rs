//! The set of changes that an in-flight fsync will make durable.

use std::num::NonZeroU64;

use smallvec::SmallVec;
use synod_scenario::choices::unsynced::UnsyncedPart;

use super::sector::{SECTOR_BYTES, Sector, sectors_in};

/// A version number. Each change to a file's content gets the disk's next number.
pub(super) type Version = NonZeroU64;

/// The version of a sector that an fsync will write.
#[derive(Clone, Debug)]
pub(super) struct SectorVersion {
    pub sector: u32,
    pub version: Version,
    pub content: Sector,
}

/// The changes that had completed when an fsync was submitted, minus those that other fsyncs have
/// since written or failed to write.
#[derive(Clone, Debug, Default)]
pub(super) struct SyncSet {
    /// Sorted by sector index.
    pub sectors: SmallVec<SectorVersion, 4>,
    /// The new length and its version, if the length had changed.
    pub length: Option<(u64, Version)>,
}

impl SyncSet {
    /// Removes the changes for which another fsync has made the same or a newer version durable.
    pub fn remove_durable(&mut self, durable: &Self) {
        self.retain(durable, |own, other| own > other);
        if let Some((length, cut)) = durable.length {
            self.sectors.retain(|covered| {
                u64::from(covered.sector) < sectors_in(length) || covered.version > cut
            });
            self.length.take_if(|(_, stamp)| *stamp <= cut);
        }
    }

    /// Removes the versions that another fsync failed to write.
    pub fn remove_failed(&mut self, failed: &Self) {
        self.retain(failed, |own, other| own != other);
        self.length.take_if(|length| failed.length == Some(*length));
    }

    /// Splits the set into the changes for which `lands` returns true, and the rest.
    ///
    /// The length is decided first. If a new length is not selected, then neither is any sector
    /// that ends beyond the durable length `media_length`.
    pub fn split(
        self,
        media_length: u64,
        mut lands: impl FnMut(UnsyncedPart) -> bool,
    ) -> (Self, Self) {
        let (mut landed, mut rest) = (Self::default(), Self::default());
        let length_lands = self.length.is_some() && lands(UnsyncedPart::Length);
        let limit = if self.length.is_none() || length_lands {
            u64::MAX
        } else {
            media_length
        };
        if length_lands {
            landed.length = self.length;
        } else {
            rest.length = self.length;
        }
        for covered in self.sectors {
            let reached = (u64::from(covered.sector) + 1) * SECTOR_BYTES <= limit;
            let part = if lands(UnsyncedPart::Sector(covered.sector)) && reached {
                &mut landed
            } else {
                &mut rest
            };
            part.sectors.push(covered);
        }
        (landed, rest)
    }

    /// Returns the length change, if any, and then the sectors.
    pub fn parts(&self) -> impl Iterator<Item = UnsyncedPart> {
        let sectors = self.sectors.iter();
        let length = self.length.map(|_| UnsyncedPart::Length);
        length
            .into_iter()
            .chain(sectors.map(|covered| UnsyncedPart::Sector(covered.sector)))
    }

    pub fn is_empty(&self) -> bool {
        self.sectors.is_empty() && self.length.is_none()
    }

    /// Keeps each sector that `other` lacks, and each shared sector for which `keeps` returns true
    /// given this set's version and the other set's version.
    fn retain(&mut self, other: &Self, keeps: impl Fn(Version, Version) -> bool) {
        let mut others = other.sectors.iter().peekable();
        self.sectors.retain(|covered| {
            while others
                .next_if(|other| other.sector < covered.sector)
                .is_some()
            {}
            others
                .next_if(|other| other.sector == covered.sector)
                .is_none_or(|other| keeps(covered.version, other.version))
        });
    }
}
