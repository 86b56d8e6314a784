//! Misdirected writes: the device writes a synced sector to the wrong place. The intended sector
//! keeps its old content, and another sector is overwritten.
//!
//! The page cache hides the fault at first, so the corruption is applied only when a later fsync
//! of the same file makes newer writes durable. If the process dies before that, the write stays
//! in its intended place. Without later data, no redundancy could reveal the lost write, which puts
//! that case outside the fault model.

use std::rc::Rc;

use synod_adapter::ids::FaultNumber;
use synod_scenario::choices::{DecisionSource, DecisionTarget, FaultSite, StreamKey, Topic};

use super::Disk;
use super::corruption::{CorruptedSector, CorruptionKind};
use super::directory::FileId;
use super::sector::{CorruptionId, CorruptionMark, Sector, SectorData, ZEROS, bytes_of};
use super::sync_set::{SyncSet, Version};

/// The progress of a misdirected-write fault.
#[derive(Clone, Debug, Default)]
pub(super) enum Misdirection {
    /// No such fault is active.
    #[default]
    Nothing,
    /// The given fault will misdirect a sector of an upcoming fsync.
    Armed(FaultNumber),
    /// The given fault has chosen a sector, and takes effect when the file is synced again.
    Pending(FaultNumber, PendingMisdirection),
}

/// A synced sector that was chosen to be misdirected.
#[derive(Clone, Debug)]
pub(super) struct PendingMisdirection {
    file: FileId,
    sector: u32,
    /// The durable content before the write.
    old: Sector,
    new: Sector,
    /// The disk's version when the sector was synced.
    since: Version,
}

impl Disk {
    /// Arms the fault `by` to misdirect one upcoming write, or disarms any such fault with `None`.
    pub fn set_misdirecting(&mut self, by: Option<FaultNumber>) {
        match (by, &self.misdirection) {
            (Some(fault), Misdirection::Nothing) => self.misdirection = Misdirection::Armed(fault),
            (Some(_), _) => {}
            (None, _) => self.misdirection = Misdirection::Nothing,
        }
    }

    /// Returns the active misdirected-write fault.
    pub(crate) fn misdirecting(&self) -> Option<FaultNumber> {
        match self.misdirection {
            Misdirection::Nothing => None,
            Misdirection::Armed(fault) | Misdirection::Pending(fault, _) => Some(fault),
        }
    }

    /// Whether a misdirected-write fault is active and has not taken effect yet.
    #[cfg(test)]
    pub fn is_misdirecting(&self) -> bool {
        !matches!(self.misdirection, Misdirection::Nothing)
    }

    /// Releases the chosen sector when the process dies. The fault stays armed.
    pub(super) fn cancel_pending_misdirection(&mut self) {
        if let Misdirection::Pending(fault, _) = self.misdirection {
            self.misdirection = Misdirection::Armed(fault);
        }
    }

    /// If a fault is active, chooses a sector that this fsync changes as a candidate to misdirect.
    pub(super) fn pick_misdirection(
        &self,
        file: FileId,
        cover: &SyncSet,
        choices: &mut dyn DecisionSource,
        node: u16,
    ) -> Option<PendingMisdirection> {
        let by = FaultSite::node(self.misdirecting()?, node);
        choices.about(DecisionTarget::Fault(by));
        let content = self.file(file);
        let differ = |old: &Sector, new: &Sector| bytes_of(old) != bytes_of(new);
        let mut sectors = cover
            .sectors
            .iter()
            .filter(|covered| differ(content.durable_sector(covered.sector), &covered.content));
        let count = sectors.clone().count();
        let chosen = if count < 2 {
            0
        } else {
            choices.pick(StreamKey::fault(Topic::Misdirect, by), count)
        };
        let covered = sectors.nth(chosen)?;
        let old = content.durable_sector(covered.sector).clone();
        Some(PendingMisdirection {
            file,
            sector: covered.sector,
            old,
            new: covered.content.clone(),
            since: self.version,
        })
    }

    /// Handles a successful fsync of `cover`. Either applies the misdirection chosen by an earlier
    /// fsync of the file, or remembers the candidate `hide`.
    ///
    /// Returns the intended and the overwritten sector, or nothing if no corruption was applied.
    pub(super) fn misdirect(
        &mut self,
        file: FileId,
        cover: &SyncSet,
        hide: Option<PendingMisdirection>,
        choices: &mut dyn DecisionSource,
        node: u16,
    ) -> Vec<CorruptedSector> {
        if let Misdirection::Pending(fault, hidden) = &self.misdirection
            && hidden.file == file
            && !cover.sectors.is_empty()
            && cover
                .sectors
                .iter()
                .all(|covered| covered.sector != hidden.sector && covered.version > hidden.since)
        {
            let (by, hidden) = (FaultSite::node(*fault, node), hidden.clone());
            choices.about(DecisionTarget::Fault(by));
            let hits = self.apply_misdirection(&hidden, choices, by);
            if !hits.is_empty() {
                self.misdirection = Misdirection::Nothing;
                return hits;
            }
        }
        if let (Some(hide), Some(fault)) = (hide, self.misdirecting()) {
            self.misdirection = Misdirection::Pending(fault, hide);
        }
        Vec::new()
    }

    /// Corrupts the intended sector and a random other sector. Does nothing if the intended sector
    /// has changed since, or no other sector would change.
    fn apply_misdirection(
        &mut self,
        hidden: &PendingMisdirection,
        choices: &mut dyn DecisionSource,
        by: FaultSite,
    ) -> Vec<CorruptedSector> {
        let mut places = self.corruptible_sectors(&|_| true, Option::is_some);
        let Some(at) = places
            .iter()
            .position(|place| (place.file, place.sector) == (hidden.file, hidden.sector))
        else {
            return Vec::new();
        };
        let missed = places.swap_remove(at);
        if bytes_of(self.file(hidden.file).durable_sector(hidden.sector)) != bytes_of(&hidden.new) {
            return Vec::new();
        }
        places.retain(|place| {
            bytes_of(self.file(place.file).durable_sector(place.sector)) != bytes_of(&hidden.new)
        });
        if places.is_empty() {
            return Vec::new();
        }
        let overwritten =
            places.swap_remove(choices.pick(StreamKey::fault(Topic::Misdirect, by), places.len()));
        let is_hole = *bytes_of(&hidden.old) == ZEROS && !self.could_be_torn(&missed);
        let missed_damage = if is_hole {
            CorruptionKind::Unwritten
        } else {
            CorruptionKind::Outdated
        };
        [
            (missed, &hidden.old, missed_damage),
            (overwritten, &hidden.new, CorruptionKind::Misdirected),
        ]
        .map(|(place, content, damage)| {
            let flaw = CorruptionId(self.flaws);
            self.flaws += 1;
            let block = SectorData {
                bytes: *bytes_of(content),
                corruption: Some(CorruptionMark {
                    id: flaw,
                    unreadable: false,
                    words: u64::MAX,
                }),
            };
            self.file_mut(place.file)
                .corrupt(place.sector, Some(Rc::new(block)));
            CorruptedSector {
                flaw,
                file: self.directory.name_of(place.file).unwrap_or(place.name),
                sector: place.sector,
                damage,
            }
        })
        .to_vec()
    }
}
