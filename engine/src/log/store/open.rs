//! The store after its files have been read: routes disk completions to the components, and
//! replaces corrupt files.

use synod_port::files::{FileName, OpId};

use super::StoreEvent;
use super::repair::Repair;
use super::space::Space;
use crate::contract;
use crate::fact::Fact;
use crate::ids::Slot;
use crate::log::disk::{Disk, DiskResult};
use crate::log::interface::{AnyLog, Log, LogEvent, Remedy};
use crate::log::partial_snapshot::PartialSnapshot;
use crate::log::recovery::RecoveredFiles;
use crate::log::scrub::Scrubber;
use crate::log::scrub_target::{ExpectedContent, ScrubTarget};
use crate::log::snapshot_files::{SnapshotFiles, scrub_target};
use crate::log::snapshot_reader::SnapshotReader;
use crate::probe::Probe;
use crate::snapshot::StateBytes;
use crate::time::{Mono, Now};

/// The components of a store that has read its files.
#[derive(Clone, Debug)]
pub(super) struct OpenStore {
    pub(super) log: AnyLog,
    /// Whether the log has reported [`LogEvent::Opened`].
    pub(super) is_log_open: bool,
    pub(super) snapshots: SnapshotFiles,
    pub(super) snapshot_reader: SnapshotReader,
    pub(super) partial_snapshot: PartialSnapshot,
    pub(super) scrubber: Scrubber,
    pub(super) space: Space,
    /// Corrupt files for which the replica has not been asked for a snapshot yet.
    pub(super) unreported_corrupt: Vec<FileName>,
    /// Corrupt snapshots and the files of a corrupt log. They are removed once a new snapshot is
    /// durable.
    pub(super) corrupt_files: Vec<FileName>,
    pub(super) repair: Option<Repair>,
}

impl OpenStore {
    pub(super) fn on_disk<P: Probe>(
        &mut self,
        now: Now,
        op: OpId,
        result: &DiskResult,
        loaded: &mut Option<StateBytes>,
        disk: &mut Disk<'_>,
        probe: &mut P,
    ) -> Option<StoreEvent> {
        if let Some(saved) = self.partial_snapshot.on_disk(op, result, disk) {
            return Some(StoreEvent::PartialSnapshot(saved));
        }
        if let Some(event) = self.log.on_disk(now, op, result, disk, probe) {
            self.is_log_open |= event == LogEvent::Opened;
            return event.for_node();
        }
        if let Some(cold) = self.scrubber.on_disk(now.mono, op, result) {
            return self.replace_corrupt_file(cold, disk, probe);
        }
        match self.snapshot_reader.on_disk(op, result) {
            Some(Ok(chunks)) => return Some(StoreEvent::Chunks(chunks)),
            Some(Err(file)) if self.snapshots.on_read_failed(&file, disk) => {
                return self.replace_corrupt_file(scrub_target(&file), disk, probe);
            }
            Some(Err(_)) | None => {}
        }
        if let Some(repair) = &mut self.repair
            && let Some(found) = repair.on_disk(now, op, result, loaded, disk, probe)
        {
            return Some(found.map_or_else(StoreEvent::Halt, |found| self.on_reread(found)));
        }
        let Some(archived) = self.snapshots.on_disk(now, op, result, disk, probe) else {
            return self.report_corruption();
        };
        self.partial_snapshot
            .on_snapshot_durable(archived.below, disk);
        self.log.close_slots(archived.below);
        self.log.trim(archived.base, disk);
        let oldest = self.snapshots.oldest();
        contract!(
            probe,
            LogCoversEverySnapshot,
            self.log.start() <= oldest,
            "the log starts at {:?}, but the oldest snapshot needs it from {oldest:?} onwards",
            self.log.start()
        );
        for file in self.corrupt_files.drain(..) {
            disk.remove(file);
        }
        let below = archived.below;
        let Some(repair) = &mut self.repair else {
            return Some(StoreEvent::Saved(below));
        };
        self.log.confirm(disk, probe);
        *repair = Repair::Confirming { below };
        None
    }

    /// Reports the old log of a repair, whose files have become readable.
    fn on_reread(&mut self, found: RecoveredFiles) -> StoreEvent {
        let newest = found.snapshots.last();
        self.snapshots.set_salvaged(newest);
        StoreEvent::Reread {
            snapshot: newest.map(|file| file.id),
            records: found.log.records,
        }
    }

    /// Reports the repair's snapshot as saved, once the repair is complete.
    pub(super) fn finish_repair(&mut self) -> Option<StoreEvent> {
        let below = self.repair.as_ref()?.saved_below();
        let below = below.filter(|_| self.log.is_confirmed())?;
        self.repair = None;
        Some(StoreEvent::Saved(below))
    }

    /// Submits the scrubber's next read if it is due.
    pub(super) fn scrub(&mut self, now: Mono, disk: &mut Disk<'_>) {
        let all = || self.log.scrub_targets(self.snapshots.scrub_targets());
        self.scrubber.on_deadline(now, all, disk);
    }

    /// Starts to replace a file that was found corrupt, unless it is no longer in use.
    fn replace_corrupt_file<P: Probe>(
        &mut self,
        target: ScrubTarget,
        disk: &mut Disk<'_>,
        probe: &mut P,
    ) -> Option<StoreEvent> {
        let file = target.file;
        let remedy = match target.content {
            ExpectedContent::Snapshot(..) if self.snapshots.discard_corrupt(file) => {
                self.corrupt_files.push(file);
                Remedy::Snapshot
            }
            ExpectedContent::Snapshot(..) => Remedy::None,
            _ => self.log.on_corrupt(&target, disk, probe),
        };
        if remedy == Remedy::Snapshot && !self.unreported_corrupt.contains(&file) {
            self.unreported_corrupt.push(file);
        }
        if remedy != Remedy::None {
            probe.fact(|| Fact::FoundDamage(file));
        }
        self.report_corruption()
    }

    /// Requests a snapshot that makes the corrupt files unnecessary. Waits until the log has left a
    /// corrupt segment, because an earlier snapshot would still depend on that segment.
    fn report_corruption(&mut self) -> Option<StoreEvent> {
        let mut below: Option<Slot> = None;
        for file in &self.unreported_corrupt {
            below = below.max(Some(self.log.covering_slot(*file)?));
        }
        self.unreported_corrupt.clear();
        below.map(StoreEvent::Corruption)
    }
}
