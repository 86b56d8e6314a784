//! Creates, lengthens, cuts and removes the free files of a [`FilePool`].

use synod_assert::{Limit, limit};
use synod_port::files::{Bytes, DiskError, DiskOp, FileName};

use super::{FilePool, FileState, Goal, OldContent, PoolFile, Watched, is_free};
use crate::budget::{BLOCK_BYTES, file_bytes};
use crate::log::backoff::Backoff;
use crate::log::disk::{DiskResult, Submitter, is_gone};
use crate::time::{Mono, earlier};

/// The most bytes that a file gains between two fsyncs, which bounds the delay of the log's fsyncs.
const STEP_BYTES: Limit<u64> = limit!("reserve-step-bytes", 1 << 20, 4096..=32768);

/// An operation on a free file.
#[derive(Clone, Copy, Debug)]
pub(super) enum ResizeStep {
    Create,
    /// Writes zeros up to this offset.
    Write(u64),
    Truncate,
    /// Makes this length durable. Some file systems report a full disk only now.
    Sync(u64),
    Remove,
}

/// The state that the operations on free files share.
#[derive(Clone, Debug, Default)]
pub(super) struct Resizing {
    /// The space of removed files that a power loss may bring back.
    removed_bytes: u64,
    has_new_files: bool,
    /// How often the step of a write is halved, to find the last space of a disk.
    halvings: u32,
    /// The data of the longest write so far, which further writes share.
    zeros: Bytes,
    /// Delays all operations after an I/O error.
    retry: Backoff,
    /// Delays growth after the disk has refused a block.
    refusal: Backoff,
    is_refused: bool,
}

impl Resizing {
    pub(super) const fn is_backing_off(&self) -> bool {
        self.retry.until().is_some()
    }

    pub(super) fn back_off(&mut self, now: Mono) {
        if !self.is_backing_off() {
            self.retry.start(now);
        }
    }
}

impl FilePool {
    /// Whether the disk has just refused space.
    pub(crate) const fn is_refused(&self) -> bool {
        self.resizing.is_refused
    }

    /// Whether the free files are as close to their goals as the disk and the limit allow.
    pub(crate) fn is_settled(&self) -> bool {
        let is_work = |it: &Watched| match it {
            Watched::Resize(..) => !self.is_refused(),
            Watched::Rename { to, .. } => is_free(*to),
            Watched::Remove(_) | Watched::Length(_) | Watched::SyncDir(_) => true,
            Watched::Access(_) | Watched::Sync(_) => false,
        };
        !self.resizing.is_backing_off() && !self.running.iter().any(|it| is_work(&it.1))
    }

    pub(in crate::log) fn deadline(&self) -> Option<Mono> {
        earlier(self.resizing.retry.until(), self.resizing.refusal.until())
    }

    /// Ends the backoffs that have expired. The caller must then call [`advance`](Self::advance).
    pub(in crate::log) fn on_deadline(&mut self, now: Mono) {
        let Resizing { retry, refusal, .. } = &mut self.resizing;
        self.version += u64::from(retry.take_expired(now) | refusal.take_expired(now));
    }

    /// Returns the most space that the files may take after a power loss, with a `halt-` file.
    pub(crate) fn taken_bytes(&self) -> u64 {
        let files: u64 = self.files.values().map(|it| file_bytes(it.extent)).sum();
        files + self.resizing.removed_bytes + file_bytes(1)
    }

    fn start_step(
        &mut self,
        file: FileName,
        step: ResizeStep,
        op: DiskOp,
        out: &mut Submitter<'_>,
    ) {
        self.files.get_or_add(file).state = FileState::Busy;
        self.running
            .push((out.submit(op), Watched::Resize(file, step)));
    }

    /// Starts the next operation of each free file. The files of `assigned` grow in that order, as far as a configured budget goes.
    pub(super) fn resize_free_files(
        &mut self,
        assigned: &[(Goal, Option<usize>)],
        out: &mut Submitter<'_>,
    ) {
        if self.resizing.is_backing_off() {
            return;
        }
        // A budget that is below the required files cannot hold.
        let limit = self.goals.as_ref().map(|it| it.limit_bytes);
        let budget = self.budget_bytes.filter(|it| Some(*it) >= limit);
        let mut left = budget.map_or(u64::MAX, |it| it.saturating_sub(self.taken_bytes()));
        let mut is_growing = false;
        for &(
            Goal {
                class,
                length: goal,
            },
            at,
        ) in assigned
        {
            let entry = at.map(|at| &self.files.free()[at]);
            let (name, file) = entry.map(|it| (it.name, it.file)).unzip();
            let taken = file.map_or(0, |it| file_bytes(it.extent));
            let most = left.saturating_add(taken).saturating_sub(file_bytes(0));
            let end = goal.min(most - most % BLOCK_BYTES);
            left = left.saturating_sub(file_bytes(goal).saturating_sub(taken));
            let may_grow =
                file.map_or(0, |it| it.length) < end && self.resizing.refusal.until().is_none();
            is_growing |= may_grow;
            match name.zip(file) {
                None if may_grow => {
                    let file = self.next_free_name(class);
                    self.files.get_or_add(file).content = OldContent::Zeros;
                    self.start_step(file, ResizeStep::Create, DiskOp::Create(file), out);
                }
                Some((name, file)) if file.state == FileState::Idle && may_grow => {
                    self.grow(name, file.length..end, out)
                }
                Some((name, file)) if file.state == FileState::Idle && file.length > goal => {
                    self.files.get_or_add(name).length = goal
                }
                _ => {}
            }
        }
        if !is_growing && self.resizing.refusal.until().is_none() {
            self.version += u64::from(std::mem::take(&mut self.resizing.is_refused));
        }
        let idle = self.free_files().filter(|it| it.1.state == FileState::Idle);
        let due = idle.filter(|(_, it)| it.is_discarded || it.extent > it.length);
        for (file, it) in due.map(|(name, it)| (name, *it)).collect::<Vec<_>>() {
            let length = it.length;
            match it.is_discarded {
                true => self.start_step(file, ResizeStep::Remove, DiskOp::Remove(file), out),
                false => self.start_step(
                    file,
                    ResizeStep::Truncate,
                    DiskOp::Truncate { file, length },
                    out,
                ),
            }
        }
        self.sync_directory(is_growing, out);
    }

    /// Writes the next step of `range`.
    fn grow(&mut self, file: FileName, range: std::ops::Range<u64>, out: &mut Submitter<'_>) {
        let step = (STEP_BYTES.cap(range.end - range.start) >> self.resizing.halvings)
            .next_multiple_of(BLOCK_BYTES)
            .max(BLOCK_BYTES)
            .min(range.end - range.start);
        let mut data = self.resizing.zeros.clone();
        if data.len() as u64 != step {
            data = std::iter::repeat_n(0, step as usize).collect();
        }
        if data.len() > self.resizing.zeros.len() {
            self.resizing.zeros = data.clone();
        }
        let (offset, end) = (range.start, range.start + step);
        let extent = &mut self.files.get_or_add(file).extent;
        *extent = end.max(*extent);
        let write = DiskOp::Write { file, offset, data };
        self.start_step(file, ResizeStep::Write(end), write, out);
    }

    /// Makes releases and removals durable, and new files once they have their lengths.
    fn sync_directory(&mut self, is_growing: bool, out: &mut Submitter<'_>) {
        let is_running = (self.running.iter()).any(|it| matches!(it.1, Watched::SyncDir(_)));
        let is_released = |it: &PoolFile| it.state == FileState::Released;
        let is_due = self.resizing.removed_bytes > 0
            || (self.resizing.has_new_files && !is_growing)
            || self.files.values().any(is_released);
        if is_due && !is_running {
            let released = self.files.values_mut().filter(|it| is_released(it));
            released.for_each(|it| it.state = FileState::Syncing);
            self.resizing.has_new_files &= is_growing;
            let sync = Watched::SyncDir(self.resizing.removed_bytes);
            self.running.push((out.submit(DiskOp::SyncDir), sync));
        }
    }

    pub(super) fn on_directory_synced(&mut self, now: Mono, removed_bytes: u64, is_ok: bool) {
        let files = self.files.values_mut();
        for file in files.filter(|it| it.state == FileState::Syncing) {
            file.state = match is_ok {
                true => FileState::Idle,
                false => FileState::Released,
            };
        }
        match is_ok {
            true => self.resizing.removed_bytes -= removed_bytes,
            false => self.resizing.back_off(now),
        }
    }

    pub(super) fn on_removed(&mut self, name: FileName) {
        let removed = self.files.remove(name);
        self.resizing.removed_bytes += removed.map_or(0, |it| file_bytes(it.extent));
    }

    pub(super) fn on_resized(
        &mut self,
        now: Mono,
        (name, step): (FileName, ResizeStep),
        result: &DiskResult,
        out: &mut Submitter<'_>,
    ) {
        let (file, resizing) = (self.files.get_or_add(name), &mut self.resizing);
        file.state = FileState::Idle;
        match (step, result) {
            (ResizeStep::Remove, _) if is_gone(result) => self.on_removed(name),
            (ResizeStep::Create, Ok(_)) => resizing.has_new_files = true,
            (ResizeStep::Write(end), Ok(_)) => {
                self.start_step(name, ResizeStep::Sync(end), DiskOp::Sync(name), out)
            }
            (ResizeStep::Truncate, Ok(_)) => {
                let step = ResizeStep::Sync(file.length);
                self.start_step(name, step, DiskOp::Sync(name), out)
            }
            (ResizeStep::Sync(end), Ok(_)) if end > file.length => {
                (file.length, resizing.is_refused) = (end, false);
                resizing.halvings = resizing.halvings.saturating_sub(1);
                resizing.retry.reset();
            }
            (ResizeStep::Sync(end), Ok(_)) => file.extent = end,
            (ResizeStep::Write(end), Err(DiskError::NoSpace))
                if end - file.length > BLOCK_BYTES =>
            {
                resizing.halvings = (resizing.halvings + 1).min(20)
            }
            (ResizeStep::Create | ResizeStep::Write(_), Err(DiskError::NoSpace)) => {
                if matches!(step, ResizeStep::Create) {
                    self.files.remove(name);
                }
                resizing.is_refused = true;
                if resizing.refusal.until().is_none() {
                    resizing.refusal.start(now);
                }
            }
            _ => {
                file.is_discarded = true;
                resizing.back_off(now);
            }
        }
    }
}
