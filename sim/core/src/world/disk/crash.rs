//! The effects of a process kill, a power loss and a disk loss.

use synod_port::files::{DiskOp, FileName};
use synod_scenario::choices::unsynced::{UnsyncedItem, UnsyncedPart};
use synod_scenario::choices::{DecisionSource, DecisionTarget, FaultSite, StreamKey, Topic};
use synod_scenario::fault::UnsyncedSurvival;

use super::directory::{Directory, FileId};
use super::file::File;
use super::report::{DurableChanges, KillReport, PowerReport, Ticket};
use super::sector::{SECTOR_BYTES, sectors_in};
use super::survival::{Survival, Survivors};
use super::{Disk, InFlightOp, SyncTarget};

impl Disk {
    /// Simulates a kill of the disk's process.
    ///
    /// Completed writes stay visible and unsynced. In-flight operations end in random order: a
    /// write applies any subset of its sectors, a truncation or name operation is applied or not,
    /// and an fsync has no effect. Only writes that were detached beforehand are applied later.
    pub fn kill(&mut self, choices: &mut dyn DecisionSource, by: FaultSite) -> KillReport {
        self.kill_keeping(UnsyncedSurvival::Any.into(), choices, by)
    }

    /// Like [`kill`](Self::kill), but `kept` selects the in-flight changes that are applied.
    pub fn kill_keeping(
        &mut self,
        kept: Survivors<'_>,
        choices: &mut dyn DecisionSource,
        by: FaultSite,
    ) -> KillReport {
        choices.about(DecisionTarget::Fault(by));
        let names = self.names();
        let detached = self.in_flight.extract_if(.., |write| write.is_detached);
        let detached = detached.collect();
        let report =
            self.end_in_flight(kept, &names, choices, StreamKey::fault(Topic::KillKeep, by));
        self.in_flight = detached;
        self.forget_flushes();
        self.cancel_pending_misdirection();
        self.free_unreferenced_files();
        report
    }

    /// Lets the in-flight writes outlive a kill, until [`apply_detached_write`](Self::apply_detached_write) or a power loss.
    /// Returns each write with its file.
    pub(crate) fn detach_writes(&mut self) -> Vec<(Ticket, FileName)> {
        let mut detached = Vec::new();
        for write in self.in_flight.iter_mut().filter(|it| !it.is_detached) {
            if let DiskOp::Write { file, .. } = write.op {
                write.is_detached = true;
                detached.push((write.ticket, file));
            }
        }
        detached
    }

    /// Applies a detached write, unless a power loss has ended it. The data is then visible and
    /// unsynced.
    pub(crate) fn apply_detached_write(&mut self, ticket: Ticket) {
        if let Some(at) = self.in_flight.iter().position(|it| it.ticket == ticket) {
            let write = self.in_flight.remove(at);
            // No process is left to see an error.
            let _ = self.perform(&write.op, write.file, SyncTarget::Nothing);
        }
    }

    /// Simulates a power loss, after which the visible state equals the durable state.
    ///
    /// In-flight operations end as in a [`kill`](Self::kill). Then `kept` selects the unsynced
    /// sectors, lengths and name operations that survive. If the device rewrites
    /// larger blocks, synced sectors next to a dirty sector may be lost.
    pub fn lose_power<'a>(
        &mut self,
        kept: impl Into<Survivors<'a>>,
        choices: &mut dyn DecisionSource,
        by: FaultSite,
    ) -> PowerReport {
        let kept = kept.into();
        choices.about(DecisionTarget::Fault(by));
        let names = self.names();
        let sectors = StreamKey::fault(Topic::PowerKeep, by);
        self.cancel_pending_misdirection();
        let mut report = PowerReport {
            under_way: self.end_in_flight(kept, &names, choices, sectors),
            ..PowerReport::default()
        };
        let names_label = StreamKey::fault(Topic::NamesKeep, by);
        let kept_names = if self.has_journal() {
            self.cut_journal(kept, choices, names_label);
            UnsyncedSurvival::Nothing.into()
        } else {
            kept
        };
        let mut survived = Vec::new();
        for (at, file) in (0..).zip(&mut self.files) {
            if let Some(file) = file
                && file.is_unsynced()
            {
                let file = File::make_mut(file);
                let name = named(&names, FileId(at));
                if file.cache().is_some() {
                    let words = file.words_at_risk().count();
                    let mut survival = Survival::of(kept, words, choices, sectors);
                    let cover = file.lose_cache(|part| {
                        let survives = survival.keeps((name, part), choices, sectors);
                        let lost = name.filter(|_| !survives);
                        report
                            .sectors
                            .extend(lost.map(|file| UnsyncedItem { file, part }));
                        survives
                    });
                    survived.extend((!cover.is_empty()).then_some((FileId(at), cover)));
                    continue;
                }
                if self.block_sectors > 1
                    && self.atomic_sectors == 1
                    && kept == UnsyncedSurvival::Any.into()
                {
                    let torn = StreamKey::fault(Topic::TornBlock, by);
                    let torn = file.tear_blocks(self.block_sectors, choices, torn);
                    torn.into_iter()
                        .for_each(|sector| report.lose(name, sector));
                }
                let kept = (kept, name);
                let cover =
                    file.lose_power(kept, self.atomic_sectors, choices, sectors, &mut report);
                if !cover.sectors.is_empty() {
                    survived.push((FileId(at), cover));
                }
            }
        }
        let lost = self.directory.lose_power(kept_names, choices, names_label);
        (report.lost_names, report.returned_names) = (lost.lost, lost.returned);
        report.names = lost.undone;
        report.sectors.sort_unstable();
        let named = survived.into_iter().filter_map(|(file, cover)| {
            let file = self.directory.name_of(file)?;
            Some(DurableChanges { file, cover })
        });
        report.survived.extend(named);
        report.survived.sort_unstable_by_key(|synced| synced.file);
        self.free_unreferenced_files();
        report
    }

    /// Replaces the disk with an empty disk of the same size. Returns whether any file was lost.
    pub fn lose_everything(&mut self) -> bool {
        let held = self.files.iter().any(Option::is_some);
        self.files.clear();
        self.journal.clear();
        self.last_synced_file = None;
        let journaled = self.directory.journaled;
        self.directory = Directory::default();
        self.directory.journaled = journaled;
        self.in_flight.clear();
        self.cancel_pending_misdirection();
        held
    }

    /// Ends all in-flight operations, applying the kept changes in random order.
    fn end_in_flight(
        &mut self,
        kept: Survivors<'_>,
        names: &[Option<FileName>],
        choices: &mut dyn DecisionSource,
        label: StreamKey,
    ) -> KillReport {
        let mut open = std::mem::take(&mut self.in_flight);
        open.retain(|operation| is_mutation(&operation.op));
        let mut report = KillReport::default();
        while !open.is_empty() {
            let next = if open.len() == 1 {
                0
            } else {
                choices.pick(label, open.len())
            };
            let operation = open.remove(next);
            if let DiskOp::Write { .. } = operation.op {
                let name = operation.file.and_then(|file| named(names, file));
                let part = (kept, name);
                let (landed, dropped) =
                    self.write_subset(&operation.op, operation.file, part, choices, label);
                report.landed_sectors += landed;
                report.dropped_sectors += dropped;
                report.torn_writes += u32::from(landed > 0 && dropped > 0);
            } else if Survival::of(kept, 1, choices, label).keeps(
                self.describe_change(&operation, names),
                choices,
                label,
            ) && self.perform_detailed(&operation).is_ok()
            {
                report.landed_operations += 1;
            } else {
                report.dropped_operations += 1;
            }
        }
        report
    }

    /// Returns each file's current or last name, indexed by [`FileId`].
    fn names(&self) -> Vec<Option<FileName>> {
        let files = (0..).zip(&self.files);
        let known = files.map(|(at, file)| {
            self.directory
                .last_known_name(FileId(at))
                .filter(|_| file.is_some())
        });
        known.collect()
    }

    /// Identifies the change made by an in-flight truncation or name operation.
    fn describe_change(
        &self,
        operation: &InFlightOp,
        names: &[Option<FileName>],
    ) -> (Option<FileName>, UnsyncedPart) {
        match name_change(&operation.op) {
            Some((name, part)) => (Some(name), part),
            None => (
                operation.file.and_then(|file| named(names, file)),
                UnsyncedPart::Resizing,
            ),
        }
    }

    /// Returns the in-flight changes. A kill may apply any subset of them.
    pub fn in_flight_changes(&self) -> Vec<UnsyncedItem> {
        let names = self.names();
        let mut found = Vec::new();
        let open = self.in_flight.iter();
        for operation in open.filter(|operation| is_mutation(&operation.op)) {
            if let DiskOp::Write { offset, data, .. } = &operation.op {
                let file = operation.file.and_then(|file| named(&names, file));
                let parts = sectors_of(*offset, data.len()).map(UnsyncedPart::Landing);
                found.extend(file.into_iter().flat_map(|file| {
                    let part = move |part| UnsyncedItem { file, part };
                    parts.clone().map(part)
                }));
            } else if let (Some(file), part) = self.describe_change(operation, &names) {
                found.push(UnsyncedItem { file, part });
            }
        }
        self.dedup_atomic_blocks(found)
    }

    /// Sorts and deduplicates `items`, keeping one sector of each atomic block.
    fn dedup_atomic_blocks(&self, mut items: Vec<UnsyncedItem>) -> Vec<UnsyncedItem> {
        items.sort_unstable();
        items.dedup_by_key(|item| UnsyncedItem {
            part: item.part.in_blocks_of(self.atomic_sectors),
            ..*item
        });
        items
    }

    /// Returns the parts of an in-flight operation that may take effect even if it fails.
    pub fn parts_applicable_on_failure(&self, ticket: Ticket) -> Vec<UnsyncedItem> {
        let mut open = self.in_flight.iter();
        let Some(operation) = open.find(|operation| operation.ticket == ticket) else {
            return Vec::new();
        };
        if self.has_page_cache && is_mutation(&operation.op) {
            return Vec::new();
        }
        if let Some((file, part)) = name_change(&operation.op) {
            return vec![UnsyncedItem { file, part }];
        }
        let mut parts: Vec<UnsyncedPart> = match (&operation.op, &operation.covers) {
            (DiskOp::Write { offset, data, .. }, _) => sectors_of(*offset, data.len())
                .map(UnsyncedPart::Landing)
                .collect(),
            (_, SyncTarget::File(cover)) => cover.parts().collect(),
            (_, SyncTarget::Flushes(flushes)) => operation.file.map_or_else(Vec::new, |file| {
                let file = self.file(file);
                let covered = file.cache().into_iter().flat_map(|it| it.covered(*flushes));
                file.changed_words(covered).collect()
            }),
            _ => Vec::new(),
        };
        parts.dedup_by_key(|part| part.in_blocks_of(self.atomic_sectors));
        let file = operation
            .file
            .and_then(|file| self.directory.last_known_name(file));
        let of = |file| {
            parts
                .into_iter()
                .map(|part| UnsyncedItem { file, part })
                .collect()
        };
        file.map_or_else(Vec::new, of)
    }

    /// Makes exactly the parts `kept` take effect if this in-flight operation fails.
    pub fn set_applied_on_failure(&mut self, ticket: Ticket, kept: &[UnsyncedItem]) {
        let mut open = self.in_flight.iter_mut();
        if let Some(operation) = open.find(|operation| operation.ticket == ticket) {
            operation.applied_on_failure = Some(kept.to_vec());
        }
    }

    /// Returns all in-flight and unsynced changes. A power loss may keep any subset of them.
    pub fn unsynced_changes(&self) -> Vec<UnsyncedItem> {
        let names = self.names();
        let mut found = self.in_flight_changes();
        for (at, file) in (0..).zip(&self.files) {
            let (Some(file), Some(name)) = (file, named(&names, FileId(at))) else {
                continue;
            };
            let ends = self
                .in_flight
                .iter()
                .filter(|operation| operation.file == Some(FileId(at)));
            let end = ends.filter_map(|operation| match &operation.op {
                DiskOp::Write { offset, data, .. } => Some(offset + data.len() as u64),
                _ => None,
            });
            let parts = file.unsynced_parts(end.max().unwrap_or(0));
            found.extend(
                parts
                    .into_iter()
                    .map(|part| UnsyncedItem { file: name, part }),
            );
        }
        found.extend(self.directory.unsynced_changes());
        found.extend(self.unsynced_truncations());
        self.dedup_atomic_blocks(found)
    }
}

fn named(names: &[Option<FileName>], file: FileId) -> Option<FileName> {
    names.get(file.0 as usize).copied().flatten()
}

/// Returns the affected name and the kind of change, if `op` is a name operation.
pub(super) const fn name_change(op: &DiskOp) -> Option<(FileName, UnsyncedPart)> {
    match op {
        DiskOp::Create(name) => Some((*name, UnsyncedPart::Create)),
        DiskOp::Rename { to, .. } => Some((*to, UnsyncedPart::Rename)),
        DiskOp::Remove(name) => Some((*name, UnsyncedPart::Remove)),
        _ => None,
    }
}

/// Returns the indices of the sectors that a write touches.
fn sectors_of(offset: u64, size: usize) -> impl Iterator<Item = u32> + Clone {
    let end = sectors_in(offset + size as u64);
    let count = |sector| u32::try_from(sector).expect("the capacity bounds a file to 2^31 sectors");
    (offset / SECTOR_BYTES..if size == 0 { 0 } else { end }).map(count)
}

/// Whether an operation changes the visible state.
const fn is_mutation(op: &DiskOp) -> bool {
    match op {
        DiskOp::Write { .. }
        | DiskOp::Truncate { .. }
        | DiskOp::Create(_)
        | DiskOp::Rename { .. }
        | DiskOp::Remove(_) => true,
        DiskOp::List
        | DiskOp::Length(_)
        | DiskOp::Read { .. }
        | DiskOp::Sync(_)
        | DiskOp::SyncDir => false,
    }
}
