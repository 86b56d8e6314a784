//! Evaluates the files that recovery has read: the node resumes, starts a repair or halts.

use synod_port::files::FileName;

use super::{ROUNDS, ReadTarget, RecoveredFiles, Recovery, injected};
use crate::bugs::Bug;
use crate::config::SECTOR;
use crate::fact::Fact;
use crate::ids::{Era, Slot};
use crate::io::Halt;
use crate::log::boot_ledger::BootLedger;
use crate::log::founder_disks::FounderDisks;
use crate::log::promise::PromiseCopy;
use crate::log::replay::salvage::salvage;
use crate::log::replay::{REPAIR_GROUP_GAP, Replayed, SegmentSummary, highest_group, replay};
use crate::log::sector::{Sector, is_zero};
use crate::log::segment::{NO_CUT, SegmentHeader, log_name, numbered_name};
use crate::log::snapshot_file::SnapshotFile;
use crate::log::snapshot_files::{self, LogPosition};
use crate::membership::Generation;
use crate::probe::Probe;
use crate::record::Record;

impl Recovery {
    /// Evaluates the files as they have been read so far.
    pub(super) fn evaluate<P: Probe>(&self, probe: &mut P) -> Result<RecoveredFiles, Halt> {
        if !self.rings.is_empty() {
            return self.evaluate_ring(probe);
        }
        let copy = self.merge_promises(probe)?;
        let mut files = self.clone();
        let abandoned = files.take_abandoned_segments();
        files.add_missing_segments(copy.synced.segment);
        files.mark_unread_snapshots_corrupt()?;
        let mut found = match files.clone().replay_intact(copy, probe) {
            // An intact record of a newer version is not corruption, and a repair would destroy it.
            Err(_) if self.unsupported().is_some() => return Err(Halt::Foreign),
            Err(cause @ (Halt::LogDamaged { .. } | Halt::SnapshotLost)) => {
                if self.others_may_form_quorum() {
                    files.start_repair(copy, cause, probe)
                } else if self.unread.is_empty() {
                    return Err(cause);
                } else {
                    return Err(Halt::Unreadable);
                }
            }
            found => found?,
        };
        found.superseded_segments.extend(abandoned);
        if found.lost.is_some() && !found.lost_is_chosen && !self.unread.is_empty() {
            found.reread = Some(Box::new(self.clone()));
        }
        Ok(found)
    }

    /// Removes from `segments` those of repairs that wrote no snapshot, and returns their names.
    /// The node neither promised nor accepted during such a repair, so the old log is evaluated as
    /// if the repair had never begun.
    fn take_abandoned_segments(&mut self) -> Vec<FileName> {
        let mut abandoned = Vec::new();
        self.segments.retain(|number, bytes| {
            let header = SegmentHeader::read(bytes).and_then(Result::ok);
            let is_abandoned = header.is_some_and(|header| {
                header.number == *number && header.provisional_since > self.newest_snapshot
            });
            abandoned.extend(is_abandoned.then(|| log_name(*number)));
            !is_abandoned
        });
        abandoned
    }

    /// Treats unreadable snapshots as corrupt. Halts instead if the newest snapshot is unreadable
    /// and the whole disk may be failing.
    pub(super) fn mark_unread_snapshots_corrupt(&mut self) -> Result<(), Halt> {
        let newest = self.snapshots.last_key_value().map(|(number, _)| *number);
        for target in &self.unread {
            if let ReadTarget::Snapshot(number, _) = target {
                if !self.unreadable_means_corrupt() && Some(*number) > newest {
                    return Err(Halt::Unreadable);
                }
                self.corrupt_snapshots
                    .push(numbered_name(snapshot_files::PREFIX, *number));
            }
        }
        Ok(())
    }

    /// Returns the starting point of a repair: the newest intact snapshot and the salvaged records.
    fn start_repair<P: Probe>(
        self,
        copy: PromiseCopy,
        cause: Halt,
        probe: &mut P,
    ) -> RecoveredFiles {
        let newest = self.snapshots.values().next_back();
        let base = newest.map(|newest| newest.base);
        let highest = highest_group(&self.segments).max(copy.synced.group);
        let highest = highest.max(base.unwrap_or_default().group);
        let salvaged = self.salvage(base, copy.synced.group, probe);
        let superseded = self.headerless_abandoned_segments(base.map_or(1, |it| it.group));
        let logs = self.segments.keys().copied().chain(self.unread_segments());
        let logs = logs.filter(|number| !superseded.contains(number));
        let snapshots = self.snapshots.keys();
        let mut ruins: Vec<_> = logs.map(log_name).collect();
        ruins.extend(snapshots.map(|number| numbered_name(snapshot_files::PREFIX, *number)));
        ruins.extend(&self.corrupt_snapshots);
        RecoveredFiles {
            promise: copy,
            ring: None,
            lost: Some(cause),
            lost_is_chosen: salvaged.is_some(),
            reread: None,
            log: Replayed {
                records: salvaged.unwrap_or_default(),
                ..Replayed::empty_after(highest)
            },
            snapshots: newest.copied().into_iter().collect(),
            superseded_segments: superseded.into_iter().map(log_name).collect(),
            obsolete_files: Vec::new(),
            corrupt_files: ruins,
            unreported_promises: self.unreported_promises(&copy),
            promise_files: self.promises,
            part: self.part,
            number: self.number,
        }
    }

    /// Returns the segments of abandoned repairs that can be removed although their headers are corrupt.
    /// Each boot during a repair could otherwise leave one behind.
    ///
    /// Such a segment has no group of the old log, which starts at `first_group`, and no invalid sector that could
    /// hide one. The lost header may have voided earlier groups, so the last of several consecutive such segments
    /// stays. Later boots then still distrust those groups.
    fn headerless_abandoned_segments(&self, first_group: u64) -> Vec<u64> {
        let is_headerless =
            |bytes: &[u8]| !bytes.is_empty() && SegmentHeader::read(bytes).is_none();
        let lacks_old_groups = |number: u64, bytes: &[u8]| {
            let mut body = (0..).zip(bytes.chunks(SECTOR)).skip(1);
            body.all(
                |(index, sector)| match Sector::read(number, index, sector) {
                    Sector::Zero => true,
                    Sector::Valid(head, _) => head.group >= first_group + REPAIR_GROUP_GAP,
                    // A file may end within a sector.
                    Sector::Invalid => is_zero(sector),
                },
            )
        };
        let with_next = self.segments.iter().zip(self.segments.values().skip(1));
        // Without a snapshot, the first segment marks the start of the log.
        with_next
            .skip(1)
            .filter(|((_, bytes), next)| {
                self.unread.is_empty() && is_headerless(bytes) && is_headerless(next)
            })
            .filter(|((number, bytes), _)| lacks_old_groups(**number, bytes))
            .map(|((number, _), _)| *number)
            .collect()
    }

    /// Adds an empty file for each missing segment that the promise or a later header names.
    ///
    /// A gap in the group numbers does not always reveal such a loss: a group that the lost header
    /// voided
    /// can fill the gap.
    fn add_missing_segments(&mut self, promised: u64) {
        let (mut named, mut limit) = (vec![promised], NO_CUT);
        for bytes in self.segments.values().rev() {
            if let Some(Ok(header)) = SegmentHeader::read(bytes) {
                // Segments that hold only void groups are removed in any order.
                named.extend((header.first <= limit).then_some(header.previous));
                limit = limit.min(header.cut);
            }
        }
        let base = self.snapshots.values().last().map(|it| it.base.segment);
        let first = base.or(self.segments.keys().next().copied());
        for segment in named {
            let is_needed = first.is_some_and(|first| segment > first);
            if is_needed && !self.unread_segments().any(|unread| unread == segment) {
                self.segments.entry(segment).or_default();
            }
        }
    }

    /// Returns the remaining records of a corrupt log, if every lost record was for a chosen slot.
    /// All groups up to `known` were synced.
    fn salvage<P: Probe>(
        &self,
        newest: Option<LogPosition>,
        known: u64,
        probe: &mut P,
    ) -> Option<Vec<Record>> {
        let base = newest.unwrap_or(LogPosition {
            segment: *self.segments.first_key_value()?.0,
            group: 1,
        });
        let mut unread = self.unread_segments();
        // A misdirected last write of the log may be the cause of a corrupt snapshot.
        if unread.any(|segment| segment >= base.segment) || !self.corrupt_snapshots.is_empty() {
            return None;
        }
        let needed = self.segments.range(base.segment..);
        let needed: Vec<_> = needed.map(|(of, bytes)| (*of, bytes.clone())).collect();
        salvage(self.identity, &needed, base, known, probe)
    }

    /// Replays the log from the newest intact snapshot, and selects the files to remove. Fails if
    /// data that the node needs is corrupt.
    fn replay_intact<P: Probe>(
        mut self,
        copy: PromiseCopy,
        probe: &mut P,
    ) -> Result<RecoveredFiles, Halt> {
        let snapshots: Vec<SnapshotFile> =
            std::mem::take(&mut self.snapshots).into_values().collect();
        let base = self.replay_start(&snapshots, probe)?;
        let (snapshots, useless) = select_snapshots(snapshots, |base| self.has_log(base));
        let segments = self.segments.split_off(&base.segment);
        let segments: Vec<_> = segments.into_iter().collect();
        let mut log = replay(self.identity, &segments, base, copy.synced.group, probe)?;
        self.check_installed(&log.records, &snapshots, probe)?;
        // Earlier segments that the older snapshot needs stay until that snapshot is removed.
        let needed = snapshot_files::needed_from(snapshots.iter().map(|filed| filed.base));
        let older = self.segments.split_off(&needed.segment);
        let (maybe_needed, unneeded): (Vec<_>, Vec<_>) = self
            .unread_segments()
            .partition(|segment| *segment >= needed.segment && !self.unreadable_means_corrupt());
        let older = older.iter().map(|(segment, bytes)| SegmentSummary {
            started_early: SegmentHeader::read(bytes)
                .is_some_and(|header| header.is_ok_and(|it| it.cuts())),
            ..SegmentSummary::unreplayed(*segment)
        });
        let mut older: Vec<_> = older
            .chain(maybe_needed.into_iter().map(SegmentSummary::unreplayed))
            .collect();
        older.sort_unstable_by_key(|extent| extent.start.segment);
        log.segments.splice(0..0, older);
        // Every boot creates a segment, which may never get a synced group. This boot's segment
        // repeats the cuts of such segments, so they can be removed, unless a snapshot names them.
        // A snapshot that seems corrupt may name any segment, and may be readable at the next boot.
        let has_all_snapshots = self.corrupt_snapshots.is_empty();
        self.report_fallback(&snapshots, probe);
        let named = |extent: &SegmentSummary| {
            let mut bases = snapshots.iter().map(|filed| filed.base.segment);
            bases.any(|segment| segment == extent.start.segment)
        };
        let synced = log.synced;
        let void = |extent: &mut SegmentSummary| {
            has_all_snapshots && extent.start.group > synced && !named(extent)
        };
        let mut spent: Vec<_> = log.segments.extract_if(.., void).collect();
        let last = spent
            .iter()
            .rposition(|extent| extent.started_early)
            .unwrap_or(0);
        let needed = spent.split_off(injected::short_lives_pile_up(last, probe));
        let file = |extent: &SegmentSummary| log_name(extent.start.segment);
        let mut litter: Vec<_> = needed.iter().map(file).collect();
        litter.extend(self.segments.keys().map(|segment| log_name(*segment)));
        let useless = useless.iter().map(|filed| filed.number);
        let mut ruins = std::mem::take(&mut self.corrupt_snapshots);
        ruins.extend(useless.map(|number| numbered_name(snapshot_files::PREFIX, number)));
        // An unreadable segment stays, because without it an older snapshot would seem to have a
        // complete log.
        ruins.extend(unneeded.into_iter().map(log_name));
        if snapshots.len() >= snapshot_files::RETAINED_SNAPSHOTS {
            litter.append(&mut ruins);
        }
        Ok(RecoveredFiles {
            promise: copy,
            unreported_promises: self.unreported_promises(&copy),
            promise_files: std::mem::take(&mut self.promises),
            log,
            ring: None,
            snapshots,
            superseded_segments: spent.iter().map(file).collect(),
            obsolete_files: litter,
            corrupt_files: ruins,
            lost: None,
            lost_is_chosen: false,
            reread: None,
            part: self.part,
            number: self.number,
        })
    }

    /// Fails if the log continues from a snapshot that is newer than the intact `snapshots`.
    ///
    /// The values in a peer's snapshot are in no local log, unless every quorum includes this node,
    /// which has then accepted them all.
    pub(super) fn check_installed(
        &self,
        records: &[Record],
        snapshots: &[SnapshotFile],
        probe: &mut impl Probe,
    ) -> Result<(), Halt> {
        let known = snapshots.last().map_or(Slot(0), |newest| newest.id.below);
        let lost = |record: &Record| matches!(record, Record::Installed { slot } if *slot > known);
        let lost = self.others_may_form_quorum() && records.iter().any(lost);
        if probe.flip(Bug::CorruptSnapshotMeansEmpty, lost, false) {
            return Err(Halt::SnapshotLost);
        }
        Ok(())
    }

    /// Tells the probe if a corrupt snapshot is newer than the intact `snapshots`.
    pub(super) fn report_fallback(&self, snapshots: &[SnapshotFile], probe: &mut impl Probe) {
        let newest = snapshots.last().map(SnapshotFile::name);
        if newest.is_some_and(|newest| self.corrupt_snapshots.iter().any(|ruined| *ruined > newest))
        {
            probe.fact(|| Fact::FellBack);
        }
    }

    /// Whether the other nodes form a quorum without this node, or may do so after a membership
    /// change. One or two founders cannot make a change without each promising in a later era.
    pub(super) fn others_may_form_quorum(&self) -> bool {
        let may_have_changed = |copy: &PromiseCopy| {
            copy.promised.era() > Era::FOUNDING
                || copy.incarnation.generation() != Generation::FOUNDER
        };
        self.identity.nodes > 2 || self.copies.iter().any(may_have_changed)
    }

    fn unread_segments(&self) -> impl Iterator<Item = u64> {
        self.unread.iter().filter_map(|target| match target {
            ReadTarget::Segment(number, _) => Some(*number),
            _ => None,
        })
    }

    /// Whether unreadable files count as corrupt, because the disk has passed its tests.
    pub(super) const fn unreadable_means_corrupt(&self) -> bool {
        self.rounds >= ROUNDS
    }

    /// Whether the log from `base` on seems usable: its first segment exists, and no later segment
    /// is known to be corrupt.
    fn has_log(&self, base: LogPosition) -> bool {
        let mut unread = self.unread_segments();
        if self.unreadable_means_corrupt() {
            let lost = unread.any(|number| number >= base.segment);
            !lost && self.segments.contains_key(&base.segment)
        } else {
            self.segments.contains_key(&base.segment) || unread.any(|number| number == base.segment)
        }
    }

    /// Returns where replay starts: at the position in the newest snapshot, or else at group 1.
    fn replay_start<P: Probe>(
        &self,
        snapshots: &[SnapshotFile],
        probe: &mut P,
    ) -> Result<LogPosition, Halt> {
        let needed = snapshots.last().map_or(0, |newest| newest.base.segment);
        if let Some(segment) = self.unread_segments().find(|number| *number >= needed) {
            let damaged = self.unreadable_means_corrupt() && self.others_may_form_quorum();
            return Err(if damaged {
                Halt::LogDamaged { segment, sector: 0 }
            } else {
                Halt::Unreadable
            });
        }
        let first = self.segments.first_key_value();
        let Some(newest) = snapshots.last() else {
            // If the first segment starts after group 1, the log was compacted after a snapshot.
            let header = first.and_then(|(_, bytes)| SegmentHeader::read(bytes)?.ok());
            let orphan =
                header.filter(|header| header.first > 1 && !self.corrupt_snapshots.is_empty());
            if let Some(base) = injected::corrupt_snapshot_means_empty(self, orphan, probe) {
                return Ok(base);
            }
            if orphan.is_some() {
                return Err(Halt::SnapshotLost);
            }
            let segment = first.map_or(0, |(number, _)| *number);
            return Ok(LogPosition { segment, group: 1 });
        };
        if self.segments.contains_key(&newest.base.segment) {
            Ok(newest.base)
        } else {
            Err(Halt::LogDamaged {
                segment: newest.base.segment,
                sector: 0,
            })
        }
    }

    /// Merges the intact promise copies, taking the highest value of each field.
    fn merge_promises<P: Probe>(&self, probe: &mut P) -> Result<PromiseCopy, Halt> {
        // A free file may hold a copy whose name is gone. Under the same name again, that copy would be valid.
        let (identity, generation) = (self.identity, self.generation.max(self.number - 1));
        if self.copies.is_empty() {
            let halt = if self.unreadable_promises.is_empty() {
                Halt::PromiseLost
            } else {
                Halt::Unreadable
            };
            return injected::start_without_promise(self, probe).ok_or(halt);
        }
        let promised = self
            .copies
            .iter()
            .map(|copy| copy.promised)
            .max()
            .unwrap_or_default();
        let promised = injected::promise_forgotten_at_restart(promised, probe);
        let incarnation = self
            .copies
            .iter()
            .map(|copy| copy.incarnation)
            .max()
            .unwrap_or_default();
        let synced = self.copies.iter().map(|copy| copy.synced).max();
        let founders = self.copies.iter().map(|copy| copy.founders);
        let lease = self.copies.iter().map(|copy| copy.lease).max();
        let age = |copy: &&PromiseCopy| (copy.incarnation, copy.generation, copy.writes);
        let latest = self.copies.iter().max_by_key(age);
        Ok(PromiseCopy {
            boots: latest.map_or(BootLedger::EMPTY, |copy| copy.boots),
            founders: founders.fold(FounderDisks::NONE, FounderDisks::merge),
            lease: lease.unwrap_or_default(),
            identity,
            generation,
            incarnation,
            promised,
            writes: 0,
            synced: synced.unwrap_or_default(),
        })
    }
}

/// Splits the intact snapshots, oldest first, into those to keep and those to remove. An older
/// snapshot is useful only if the node `has_log` from its position on.
pub(super) fn select_snapshots(
    snapshots: Vec<SnapshotFile>,
    has_log: impl Fn(LogPosition) -> bool,
) -> (Vec<SnapshotFile>, Vec<SnapshotFile>) {
    let newest = snapshots.last().map(|newest| newest.number);
    let (mut snapshots, mut useless): (Vec<_>, Vec<_>) = snapshots
        .into_iter()
        .partition(|filed| Some(filed.number) == newest || has_log(filed.base));
    // A power loss can undo the removal of a snapshot, and the disk may have no room for an
    // extra one.
    let older = snapshots
        .len()
        .saturating_sub(snapshot_files::RETAINED_SNAPSHOTS);
    useless.extend(snapshots.drain(..older));
    (snapshots, useless)
}
