//! The store after its files have been read: routes disk completions to the components, and
//! replaces corrupt files.

use synod_port::files::{DiskError, FileName, OpId};

use super::repair::Repair;
use super::space_state::Space;
use super::{StoreEvent, injected};
use crate::contract;
use crate::fact::Fact;
use crate::ids::Lsn;
use crate::log::disk::{Disk, DiskResult};
use crate::log::partial_snapshot::PartialSnapshot;
use crate::log::promise::{DurablePromise, PromiseWriter, SyncedEnd};
use crate::log::recovery::RecoveredFiles;
use crate::log::scrub::Scrubber;
use crate::log::scrub_target::{ExpectedContent, ScrubTarget};
use crate::log::snapshot_files::{SnapshotFiles, scrub_target};
use crate::log::snapshot_reader::SnapshotReader;
use crate::log::writer::{LogWriter, WriterEvent};
use crate::probe::Probe;
use crate::snapshot::StateBytes;
use crate::time::{Mono, Now};

/// The components of a store that has read its files.
#[derive(Clone, Debug)]
pub(super) struct OpenStore {
    pub(super) writer: LogWriter,
    pub(super) promises: PromiseWriter,
    pub(super) snapshots: SnapshotFiles,
    pub(super) snapshot_reader: SnapshotReader,
    pub(super) partial_snapshot: PartialSnapshot,
    pub(super) scrubber: Scrubber,
    /// Corrupt files for which the replica has not been asked for a snapshot yet.
    pub(super) unreported_corrupt: Vec<FileName>,
    /// Corrupt snapshots and the files of a corrupt log. They are removed once a new snapshot is
    /// durable.
    pub(super) corrupt_files: Vec<FileName>,
    pub(super) repair: Option<Repair>,
    pub(super) space: Space,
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
        // These two components go first. `on_no_space` removes their files, and would wait forever
        // for an operation that has just completed.
        if let Some(saved) = self.partial_snapshot.on_disk(op, result, disk) {
            return Some(StoreEvent::PartialSnapshot(saved));
        }
        self.space.reserve.on_disk(now.mono, op, result, disk);
        if *result == Err(DiskError::NoSpace) {
            self.on_no_space(disk);
        }
        if let Some(written) = self.writer.on_disk(now, op, result, disk, probe) {
            // Only the promise can reveal the loss of the last segment.
            if self.writer.take_new_synced_segment() {
                self.space.check_at = 0;
                self.promises.record_log_end(self.synced_end(), disk, probe);
            }
            return Some(match written {
                WriterEvent::Opened => StoreEvent::Durable(Lsn(0)),
                WriterEvent::Durable(lsn) => {
                    self.writer.finish_rewrite(lsn);
                    StoreEvent::Durable(lsn)
                }
            });
        }
        if let Some(DurablePromise(ballot)) = self.promises.on_disk(now, op, result, disk, probe) {
            return Some(StoreEvent::PromiseDurable(ballot));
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
        self.space.check_at = 0;
        self.partial_snapshot
            .on_snapshot_durable(archived.below, disk);
        self.writer
            .remove_segments_below(archived.base.segment, disk);
        let oldest = self.snapshots.oldest();
        contract!(
            probe,
            LogCoversEverySnapshot,
            self.writer.log_start() <= oldest,
            "the log starts at {:?}, but the oldest snapshot needs it from {oldest:?} onwards",
            self.writer.log_start()
        );
        for file in self.corrupt_files.drain(..) {
            disk.remove(file);
        }
        let below = archived.below;
        let Some(repair) = &mut self.repair else {
            return Some(StoreEvent::Saved(below));
        };
        let new_end = self.writer.synced_end();
        self.writer.confirm();
        self.promises.record_log_end(new_end, disk, probe);
        *repair = Repair::Confirming { below, new_end };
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

    /// Returns the end of the log that the promise must record.
    pub(super) fn synced_end(&self) -> SyncedEnd {
        let old_end = self.repair.as_ref().and_then(Repair::old_end);
        old_end.unwrap_or_else(|| self.writer.synced_end())
    }

    /// Reports the repair's snapshot as saved, once the repair is complete.
    pub(super) fn finish_repair(&mut self) -> Option<StoreEvent> {
        let below = self.repair.as_ref()?.completed(&self.promises)?;
        self.repair = None;
        Some(StoreEvent::Saved(below))
    }

    /// Submits the scrubber's next read if it is due.
    pub(super) fn scrub(&mut self, now: Mono, disk: &mut Disk<'_>) {
        let (writer, keeper, archive) = (&self.writer, &self.promises, &self.snapshots);
        let all = || {
            let files = writer.scrub_targets().chain(archive.scrub_targets());
            files.chain(keeper.scrub_targets()).collect()
        };
        self.scrubber.on_deadline(now, all, disk);
    }

    /// Starts to replace a file that was found corrupt, unless it is no longer in use.
    fn replace_corrupt_file<P: Probe>(
        &mut self,
        ScrubTarget {
            file,
            content: holds,
        }: ScrubTarget,
        disk: &mut Disk<'_>,
        probe: &mut P,
    ) -> Option<StoreEvent> {
        let is_in_use = match holds {
            ExpectedContent::Promise(writes) => self.promises.replace(file, writes, disk, probe),
            ExpectedContent::Segment(..) if self.writer.replace_spare(file, disk, probe) => true,
            ExpectedContent::Segment(..) => {
                let is_in_use = self.writer.leave_segment(file, disk, probe);
                if is_in_use {
                    self.mark_corrupt(file);
                }
                injected::damaged_segment_goes_first(file, is_in_use, disk, probe);
                is_in_use
            }
            ExpectedContent::Snapshot(..) => {
                let is_in_use = self.snapshots.discard_corrupt(file);
                if is_in_use {
                    self.mark_corrupt(file);
                }
                self.corrupt_files.extend(is_in_use.then_some(file));
                is_in_use
            }
        };
        if is_in_use {
            probe.fact(|| Fact::FoundDamage(file));
        }
        self.report_corruption()
    }

    /// Notes that `file` needs a snapshot to replace it.
    fn mark_corrupt(&mut self, file: FileName) {
        if !self.unreported_corrupt.contains(&file) {
            self.unreported_corrupt.push(file);
        }
    }

    /// Requests a snapshot that makes the corrupt files unnecessary. Waits until the log has left a
    /// corrupt segment, because an earlier snapshot would still depend on that segment.
    fn report_corruption(&mut self) -> Option<StoreEvent> {
        let writer = &self.writer;
        if self
            .unreported_corrupt
            .iter()
            .any(|file| writer.is_last_segment(*file))
        {
            return None;
        }
        let ends = self
            .unreported_corrupt
            .drain(..)
            .map(|file| writer.covering_slot(file));
        ends.max().map(StoreEvent::Corruption)
    }
}
