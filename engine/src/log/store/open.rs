//! The store after its files have been read: routes disk completions to the components, and
//! replaces corrupt files.

use synod_port::files::{DiskError, FileName, OpId};

use super::repair::Repair;
use super::space_state::Space;
use super::{Told, injected};
use crate::contract;
use crate::fact::Fact;
use crate::ids::Lsn;
use crate::log::archive::Archive;
use crate::log::cold::{Cold, Holds};
use crate::log::disk::{Disk, Ended};
use crate::log::fetched::Fetched;
use crate::log::promise::{Keeper, Kept, SyncedEnd};
use crate::log::scrub::Scrubber;
use crate::log::writer::{Writer, Wrote};
use crate::probe::Probe;
use crate::time::{Mono, Now};

/// The components of a store that has read its files.
#[derive(Clone, Debug)]
pub(super) struct Open {
    pub(super) writer: Writer,
    pub(super) keeper: Keeper,
    pub(super) archive: Archive,
    pub(super) fetched: Fetched,
    pub(super) scrubber: Scrubber,
    /// Corrupt files for which the replica has not been asked for a snapshot yet.
    pub(super) damaged: Vec<FileName>,
    /// Corrupt snapshots and the files of a corrupt log. They are removed once a new snapshot is
    /// durable.
    pub(super) ruins: Vec<FileName>,
    pub(super) repair: Option<Repair>,
    pub(super) space: Space,
}

impl Open {
    pub(super) fn on_disk<P: Probe>(
        &mut self,
        now: Now,
        op: OpId,
        result: &Ended,
        disk: &mut Disk<'_>,
        probe: &mut P,
    ) -> Option<Told> {
        // These two components go first. `on_no_space` removes their files, and would wait forever
        // for an operation that has just completed.
        if let Some((of, bytes)) = self.fetched.on_disk(op, result, disk) {
            return Some(Told::Begun(of, bytes));
        }
        self.space.reserve.on_disk(now.mono, op, result, disk);
        if *result == Err(DiskError::NoSpace) {
            self.on_no_space(disk);
        }
        if let Some(written) = self.writer.on_disk(now, op, result, disk, probe) {
            // Only the promise can reveal the loss of the last segment.
            if self.writer.has_begun_another() {
                self.space.check_at = 0;
                self.keeper.note(self.synced_end(), disk, probe);
            }
            return Some(match written {
                Wrote::Opened => Told::Durable(Lsn(0)),
                Wrote::Durable(lsn) => {
                    self.writer.let_go(lsn);
                    Told::Durable(lsn)
                }
            });
        }
        if let Some(Kept(ballot)) = self.keeper.on_disk(now, op, result, disk, probe) {
            return Some(Told::Promised(ballot));
        }
        if let Some(cold) = self.scrubber.on_disk(now.mono, op, result) {
            return self.replace(cold, disk, probe);
        }
        if let Some(repair) = &mut self.repair
            && let Some(event) = repair.on_disk(now, op, result, disk, probe)
        {
            return Some(event);
        }
        let Some(archived) = self.archive.on_disk(now, op, result, disk, probe) else {
            return self.tell_of_damage();
        };
        self.space.check_at = 0;
        self.fetched.forget_below(archived.below, disk);
        self.writer.forget(archived.base.segment, disk);
        let oldest = self.archive.oldest();
        contract!(
            probe,
            EachSnapshotHasItsLog,
            self.writer.begins_at() <= oldest,
            "the log starts at {:?}, but the oldest snapshot needs it from {oldest:?} onwards",
            self.writer.begins_at()
        );
        for file in self.ruins.drain(..) {
            disk.remove(file);
        }
        let below = archived.below;
        let Some(repair) = &mut self.repair else {
            return Some(Told::Saved(below));
        };
        let new_end = self.writer.synced_end();
        self.writer.confirm();
        self.keeper.note(new_end, disk, probe);
        *repair = Repair::Confirming { below, new_end };
        None
    }

    /// Returns the end of the log that the promise must record.
    pub(super) fn synced_end(&self) -> SyncedEnd {
        let old_end = self.repair.as_ref().and_then(Repair::old_end);
        old_end.unwrap_or_else(|| self.writer.synced_end())
    }

    /// Reports the repair's snapshot as saved, once the repair is complete.
    pub(super) fn finish_repair(&mut self) -> Option<Told> {
        let below = self.repair.as_ref()?.completed(&self.keeper)?;
        self.repair = None;
        Some(Told::Saved(below))
    }

    /// Submits the scrubber's next read if it is due.
    pub(super) fn scrub(&mut self, now: Mono, disk: &mut Disk<'_>) {
        let (writer, keeper, archive) = (&self.writer, &self.keeper, &self.archive);
        let all = || {
            let files = writer.cold().chain(archive.cold());
            files.chain(keeper.cold()).collect()
        };
        self.scrubber.on_deadline(now, all, disk);
    }

    /// Starts to replace a file that the scrubber found corrupt, unless it is no longer in use.
    fn replace<P: Probe>(
        &mut self,
        Cold { file, holds }: Cold,
        disk: &mut Disk<'_>,
        probe: &mut P,
    ) -> Option<Told> {
        let is_in_use = match holds {
            Holds::Promise(writes) => self.keeper.replace(file, writes, disk, probe),
            Holds::Segment(..) if self.writer.drop_spare(file, disk, probe) => true,
            Holds::Segment(..) => {
                let is_in_use = self.writer.leave(file, disk, probe);
                if is_in_use {
                    self.miss(file);
                }
                injected::damaged_segment_goes_first(file, is_in_use, disk, probe);
                is_in_use
            }
            Holds::Snapshot(..) => {
                let is_in_use = self.archive.distrust(file);
                if is_in_use {
                    self.miss(file);
                }
                self.ruins.extend(is_in_use.then_some(file));
                is_in_use
            }
        };
        if is_in_use {
            probe.fact(|| Fact::FoundDamage(file));
        }
        self.tell_of_damage()
    }

    /// Notes that `file` needs a snapshot to replace it.
    fn miss(&mut self, file: FileName) {
        if !self.damaged.contains(&file) {
            self.damaged.push(file);
        }
    }

    /// Requests a snapshot that makes the corrupt files unnecessary. Waits until the log has left a
    /// corrupt segment, because an earlier snapshot would still depend on that segment.
    fn tell_of_damage(&mut self) -> Option<Told> {
        let writer = &self.writer;
        if self.damaged.iter().any(|file| writer.ends_in(*file)) {
            return None;
        }
        let ends = self.damaged.drain(..).map(|file| writer.end_of(file));
        ends.max().map(Told::Damaged)
    }
}
