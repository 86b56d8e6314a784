//! The ledger of the disk budget: it debits every allocation before it is submitted.
//!
//! The node's files and its [`Ballast`] together are the space that the node *holds*. An allocation
//! takes new space from the disk if it can, so that a large disk costs no extra writes. If the disk
//! refuses, or the node would exceed its limit, the ballast shrinks by the allocation first.
//!
//! The ledger delays operations, but refuses none. Its users ask for the
//! [allowance](Ledger::allowance) before they start to write.

use std::collections::BTreeMap;

use synod_port::files::{DiskError, DiskOk, DiskOp, FileName, OpId};

use crate::budget::Formula;
use crate::log::backoff::Backoff;
use crate::log::ballast::{self, Ballast};
use crate::log::disk::{DiskResult, Submitter, is_gone};
use crate::log::segment::number_in;
use crate::log::{partial_snapshot, snapshot_files};
use crate::time::{Mono, earlier};

/// The prefixes of the files that count. A persistent state machine may keep others beside them.
const PREFIXES: [&str; 7] = [
    "log-",
    "tmp-",
    "promise-",
    snapshot_files::PREFIX,
    snapshot_files::TEMPORARY_PREFIX,
    partial_snapshot::PREFIX,
    ballast::PREFIX,
];

/// What the store asks of the ledger.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct Goals {
    /// The length to which the ballast grows.
    pub ballast_bytes: u64,
    /// The free space that only a boot or a compaction may use.
    pub reserved_bytes: u64,
    /// The same for the part of the limit that no file takes.
    pub reserved_of_limit: u64,
    /// The most space that the node holds, or `None` to keep the present limit.
    pub limit_bytes: Option<u64>,
}

/// The sizes of a node's files, and the operations that change them.
#[derive(Clone, Debug)]
pub(crate) struct Ledger {
    pub formula: Formula,
    /// The configured budget. With one, the limit also holds after a power loss.
    pub budget_bytes: Option<u64>,
    limit_bytes: u64,
    goals: Goals,
    ballast: Ballast,
    /// A file that the node can do without, and that gets no space from the ballast.
    optional: Option<FileName>,
    files: BTreeMap<FileName, FileSize>,
    /// The space of `files`, as if every debited operation had succeeded.
    used_bytes: u64,
    /// The part of `used_bytes` that is certain to be allocated. The rest may be holes.
    written_bytes: u64,
    /// The most that the node has held since the disk last refused space.
    peak_bytes: u64,
    /// The space of removed files that a power loss may bring back, under a configured budget.
    removed_bytes: u64,
    /// The files whose removal has yet to succeed, each with its last attempt and its space.
    removing: Vec<(OpId, FileName, u64)>,
    /// The directory fsync that credits this part of `removed_bytes`.
    crediting: Option<(OpId, u64)>,
    /// The files of earlier boots whose lengths are unknown. `None` until the directory is listed.
    unmeasured: Option<Vec<Unmeasured>>,
    /// The space that those files are assumed to take, after the disk has failed to measure one.
    unknown_bytes: u64,
    /// The operations that wait for the first measurement.
    early: Vec<(OpId, DiskOp)>,
    /// The debited operations that wait for the ballast or for a credit.
    waiting: Vec<Allocation>,
    running: Vec<Allocation>,
    backoff: Backoff,
    has_lacked_space: bool,
    has_overdraft: bool,
}

#[derive(Clone, Copy, Debug, Default)]
struct FileSize {
    length: u64,
    /// The end of the data that is known to be written.
    written: u64,
}

#[derive(Clone, Copy, Debug)]
struct Unmeasured {
    file: FileName,
    running: Option<OpId>,
    has_failed: bool,
}

/// An operation that may need disk space.
#[derive(Clone, Debug)]
struct Allocation {
    id: OpId,
    op: DiskOp,
    file: FileName,
    debit: u64,
    /// How often the disk has refused the operation.
    refusals: u32,
}

fn counts(file: FileName) -> bool {
    PREFIXES
        .iter()
        .any(|it| file.as_bytes().starts_with(it.as_bytes()))
}

impl Ledger {
    pub(crate) fn new(formula: Formula, budget_bytes: Option<u64>) -> Self {
        Self {
            formula,
            budget_bytes,
            limit_bytes: budget_bytes.unwrap_or(u64::MAX),
            goals: Goals::default(),
            ballast: Ballast::new(formula.block_bytes, budget_bytes.is_some()),
            optional: None,
            files: BTreeMap::new(),
            used_bytes: 0,
            written_bytes: 0,
            peak_bytes: 0,
            removed_bytes: 0,
            removing: Vec::new(),
            crediting: None,
            unmeasured: None,
            unknown_bytes: 0,
            early: Vec::new(),
            waiting: Vec::new(),
            running: Vec::new(),
            backoff: Backoff::default(),
            has_lacked_space: false,
            has_overdraft: false,
        }
    }

    pub(crate) const fn limit_bytes(&self) -> u64 {
        self.limit_bytes
    }

    /// Whether the disk has refused space, and has not granted any since.
    pub(crate) const fn is_refused(&self) -> bool {
        self.ballast.is_refused()
    }

    /// Returns the part of a limit that the files take. Two blocks stay for the name of the ballast and for a
    /// `halt-` file.
    pub(crate) const fn taken_bytes(&self) -> u64 {
        self.used_bytes + self.unknown_bytes + 2 * self.formula.file_bytes(1)
    }

    /// Returns an upper bound on the space that the disk has given to the node.
    pub(crate) fn owned_bytes(&self) -> u64 {
        let removing: u64 = self.removing.iter().map(|it| it.2).sum();
        self.taken_bytes() + self.ballast.extent_bytes() + removing
    }

    pub(crate) const fn ballast_bytes(&self) -> u64 {
        self.ballast.held_bytes()
    }

    pub(crate) fn ballast_file(&self) -> Option<FileName> {
        self.ballast.file()
    }

    /// Returns the least and the most space that the node holds.
    pub(crate) fn held_bytes(&self) -> (u64, u64) {
        let files = if self.is_refused() {
            self.written_bytes
        } else {
            self.used_bytes
        };
        (
            files + self.ballast_bytes(),
            self.used_bytes + self.free_bytes(),
        )
    }

    /// Returns the part of the limit that no file takes.
    pub(crate) const fn unused_of_limit(&self) -> u64 {
        self.limit_bytes.saturating_sub(self.taken_bytes())
    }

    /// Returns the space that the node can count on: the ballast, and the space of removed files that the
    /// ballast is taking over.
    pub(crate) fn free_bytes(&self) -> u64 {
        let released = self.peak_bytes.saturating_sub(self.used_bytes);
        let free = released
            .min(self.goals.ballast_bytes)
            .max(self.ballast_bytes());
        free.min(self.unused_of_limit())
    }

    /// Whether the disk or the limit keeps the ballast from its goal.
    pub(crate) fn is_exhausted(&self) -> bool {
        let is_at_limit = self.ballast_bytes() + self.formula.block_bytes > self.unused_of_limit();
        (self.ballast.is_refused() || is_at_limit)
            && self.ballast_bytes() < self.goals.ballast_bytes
    }

    pub(crate) const fn is_removing(&self) -> bool {
        !self.removing.is_empty()
    }

    /// Returns the most that the free space can become without a removal.
    pub(crate) fn potential_free_bytes(&self) -> u64 {
        if self.is_exhausted() {
            return self.free_bytes();
        }
        self.unused_of_limit()
    }

    /// Returns the space that the log may take now, or `None` if reserved space is in use.
    pub(crate) fn allowance(&self) -> Option<u64> {
        self.unreserved(self.free_bytes())
    }

    /// Returns the most that the allowance can become without a removal.
    pub(crate) fn potential_allowance(&self) -> Option<u64> {
        self.unreserved(self.potential_free_bytes())
    }

    fn unreserved(&self, free: u64) -> Option<u64> {
        let of_limit = self
            .unused_of_limit()
            .checked_sub(self.goals.reserved_of_limit);
        free.checked_sub(self.goals.reserved_bytes).min(of_limit)
    }

    /// Whether an operation has failed for lack of space, although the ballast was empty.
    pub(crate) const fn has_lacked_space(&self) -> bool {
        self.has_lacked_space
    }

    /// Whether an allocation has taken the files from within a configured budget to beyond it.
    pub(crate) const fn has_overdraft(&self) -> bool {
        self.has_overdraft
    }

    pub(super) const fn set_optional(&mut self, file: FileName) {
        self.optional = Some(file);
    }

    pub(super) fn set_goals(&mut self, goals: Goals) {
        self.limit_bytes = goals.limit_bytes.unwrap_or(self.limit_bytes);
        if goals.limit_bytes.is_some()
            && self.ballast_bytes() / 5 * 4 > goals.ballast_bytes + self.formula.block_bytes
        {
            self.ballast.limit_to(
                goals
                    .ballast_bytes
                    .next_multiple_of(self.formula.block_bytes),
            );
        }
        self.goals = goals;
    }

    pub(super) fn deadline(&self) -> Option<Mono> {
        earlier(self.backoff.until(), self.ballast.deadline())
    }

    /// Whether the allocations must wait, because the ballast or another file has not been measured.
    fn is_measuring(&self) -> bool {
        let is_awaited =
            |it: &Unmeasured| !it.has_failed || number_in(it.file, ballast::PREFIX).is_some();
        self.unmeasured.iter().flatten().any(is_awaited)
    }

    /// Replaces the size of `file`, and returns the old one.
    fn replace(&mut self, file: FileName, new: Option<FileSize>) -> Option<FileSize> {
        let old = match new {
            Some(size) => self.files.insert(file, size),
            None => self.files.remove(&file),
        };
        let space =
            |size: Option<FileSize>| size.map_or(0, |it| self.formula.file_bytes(it.length));
        let written = |size: Option<FileSize>| size.map_or(0, |it| it.written);
        self.used_bytes = self.used_bytes + space(new) - space(old);
        self.written_bytes = self.written_bytes + written(new) - written(old);
        old
    }

    /// Debits `op`, and submits it once it has its space. The caller must then call
    /// [`advance`](Self::advance).
    pub(super) fn submit(&mut self, id: OpId, op: DiskOp, out: &mut Submitter<'_>) {
        let (file, end) = match op {
            DiskOp::List
            | DiskOp::Length(_)
            | DiskOp::Read { .. }
            | DiskOp::Sync(_)
            | DiskOp::SyncDir => {
                return out.submit_as(id, op);
            }
            _ if self.is_measuring() => return self.early.push((id, op)),
            DiskOp::Remove(file) => {
                let space = self
                    .replace(file, None)
                    .map(|it| self.formula.file_bytes(it.length));
                self.removed_bytes += self.budget_bytes.and(space).unwrap_or(0);
                self.removing.retain(|it| it.1 != file);
                self.removing.push((id, file, space.unwrap_or(0)));
                return out.submit_as(id, op);
            }
            DiskOp::Create(file) | DiskOp::Rename { from: file, .. } => (file, 0),
            DiskOp::Truncate { file, length } => (file, length),
            DiskOp::Write {
                file,
                offset,
                ref data,
            } => (file, offset + data.len() as u64),
        };
        let (before, was_within_limit) = (self.used_bytes, self.unused_of_limit() > 0);
        let size = self.files.get(&file).copied();
        let is_new = matches!(op, DiskOp::Create(_)) && counts(file);
        if size.map_or(is_new, |it| it.length < end) {
            self.replace(
                file,
                Some(FileSize {
                    length: end,
                    ..size.unwrap_or_default()
                }),
            );
        }
        let debit = self.used_bytes - before;
        self.has_overdraft |= was_within_limit
            && self
                .budget_bytes
                .is_some_and(|it| self.used_bytes > it.max(self.limit_bytes));
        let allocation = Allocation {
            id,
            op,
            file,
            debit,
            refusals: 0,
        };
        if debit > 0 {
            self.waiting.push(allocation);
        } else {
            self.start(allocation, out);
        }
    }

    fn start(&mut self, allocation: Allocation, out: &mut Submitter<'_>) {
        out.submit_as(allocation.id, allocation.op.clone());
        self.running.push(allocation);
    }

    /// Starts the operations that can start.
    pub(super) fn advance(&mut self, out: &mut Submitter<'_>) {
        let is_backing_off = self.backoff.until().is_some();
        for it in self
            .unmeasured
            .iter_mut()
            .flatten()
            .filter(|_| !is_backing_off)
        {
            it.running
                .get_or_insert_with(|| out.submit(DiskOp::Length(it.file)));
        }
        if self.unmeasured.is_none() || self.is_measuring() {
            return;
        }
        self.peak_bytes = self
            .peak_bytes
            .max(self.written_bytes + self.ballast_bytes());
        if self.removed_bytes > 0
            && self.crediting.is_none()
            && self.removing.is_empty()
            && !is_backing_off
        {
            self.crediting = Some((out.submit(DiskOp::SyncDir), self.removed_bytes));
        }
        let available = self.unused_of_limit().saturating_sub(self.removed_bytes);
        self.ballast.limit_to(available);
        let awaits_credit = self.removed_bytes > self.unused_of_limit();
        if !self.waiting.is_empty() && !self.ballast.is_shrinking() && !awaits_credit {
            for allocation in std::mem::take(&mut self.waiting) {
                self.start(allocation, out);
            }
        }
        // On a full disk, the ballast must not take back the space that it has given up.
        let yields = !self.waiting.is_empty() || self.running.iter().any(|it| it.refusals > 0);
        let block = self.formula.block_bytes;
        // Only a write shows that a disk has space again.
        let test = if self.is_refused() {
            self.ballast_bytes() + block
        } else {
            0
        };
        let target = (self.goals.ballast_bytes.max(test))
            .next_multiple_of(block)
            .min(available - available % block);
        self.ballast.advance(if yields { 0 } else { target }, out);
    }

    /// Starts to measure the files of earlier boots. Returns the ballast files that are left over.
    pub(super) fn on_listed(
        &mut self,
        names: &[FileName],
        out: &mut Submitter<'_>,
    ) -> Vec<FileName> {
        if self.unmeasured.is_some() {
            return Vec::new();
        }
        let is_ballast = |file: &FileName| number_in(*file, ballast::PREFIX).is_some();
        let mut extra: Vec<_> = names.iter().copied().filter(is_ballast).collect();
        if let Some(newest) = extra.pop() {
            self.ballast.adopt(newest, 0);
        }
        let files = names.iter().copied().filter(|file| counts(*file));
        let measure = |file| Unmeasured {
            file,
            running: Some(out.submit(DiskOp::Length(file))),
            has_failed: false,
        };
        self.unmeasured = Some(files.map(measure).collect());
        extra
    }

    /// Handles a completion. Returns whether no other component must see it. The caller must then call
    /// [`advance`](Self::advance).
    pub(super) fn on_disk(
        &mut self,
        now: Mono,
        op: OpId,
        result: &DiskResult,
        out: &mut Submitter<'_>,
    ) -> bool {
        if let Some(at) = self.running.iter().position(|it| it.id == op) {
            let allocation = self.running.swap_remove(at);
            return self.on_allocated(allocation, result);
        }
        if self.ballast.on_disk(now, op, result, out) || self.on_measured(now, op, result, out) {
            // The ballast backs off only once the disk has refused a single block.
            if *result == Err(DiskError::NoSpace) && self.ballast.deadline().is_some() {
                self.peak_bytes = 0;
            }
            return true;
        }
        if let Some(at) = self
            .removing
            .iter()
            .position(|it| it.0 == op && is_gone(result))
        {
            let (_, _, bytes) = self.removing.swap_remove(at);
            if result.is_ok() {
                self.ballast.on_space_freed(bytes);
            }
        }
        // An fsync cannot be repeated, but the file that replaces the failed one finds this space.
        if *result == Err(DiskError::NoSpace) {
            self.on_refused(self.formula.block_bytes.max(self.ballast_bytes() / 4));
        }
        let Some((_, bytes)) = self.crediting.take_if(|(sync, _)| *sync == op) else {
            return false;
        };
        if result.is_ok() {
            self.removed_bytes -= bytes;
            self.backoff.reset();
        } else {
            self.backoff.start(now);
        }
        true
    }

    /// Makes the ballast give up `bytes` after a `NoSpace` error. Returns whether it had any.
    fn on_refused(&mut self, bytes: u64) -> bool {
        self.ballast.on_refused();
        self.ballast.release(bytes);
        if !self.ballast.is_shrinking() {
            (self.has_lacked_space, self.peak_bytes) = (true, 0);
        }
        self.ballast.is_shrinking()
    }

    /// Returns whether the operation is repeated.
    fn on_allocated(&mut self, mut allocation: Allocation, result: &DiskResult) -> bool {
        let file = allocation.file;
        match (&allocation.op, result) {
            (_, Err(DiskError::NoSpace)) if self.optional == Some(file) => {}
            (op, Err(DiskError::NoSpace)) => {
                // A write into a hole has no debit. If its own size has not sufficed, little is missing.
                let bytes = match (allocation.refusals, op) {
                    (0, DiskOp::Write { data, .. }) => allocation.debit.max(data.len() as u64),
                    (0, _) => allocation.debit,
                    (refusals, _) => self.formula.block_bytes << refusals.min(40),
                };
                if self.on_refused(bytes.max(self.formula.block_bytes)) {
                    allocation.refusals += 1;
                    self.waiting.push(allocation);
                    return true;
                }
            }
            (DiskOp::Write { offset, data, .. }, Ok(_)) => {
                if let Some(size) = self.files.get_mut(&file) {
                    let more = (offset + data.len() as u64).saturating_sub(size.written);
                    size.written += more;
                    self.written_bytes += more;
                }
            }
            // An earlier attempt that reported an error has taken effect.
            (DiskOp::Rename { to, .. }, Ok(_) | Err(DiskError::NotFound)) => {
                if let Some(size) = self.replace(file, None) {
                    self.replace(*to, Some(size));
                }
            }
            _ => {}
        }
        false
    }

    /// Returns whether `op` has measured a file.
    fn on_measured(
        &mut self,
        now: Mono,
        op: OpId,
        result: &DiskResult,
        out: &mut Submitter<'_>,
    ) -> bool {
        let was_measuring = self.is_measuring();
        let Some(unmeasured) = &mut self.unmeasured else {
            return false;
        };
        let Some(at) = unmeasured.iter().position(|it| it.running == Some(op)) else {
            return false;
        };
        let file = unmeasured[at].file;
        if result.is_err() && !is_gone(result) {
            (unmeasured[at].running, unmeasured[at].has_failed) = (None, true);
            if self.backoff.until().is_none() {
                self.backoff.start(now);
            }
        } else {
            unmeasured.swap_remove(at);
        }
        let is_complete = unmeasured.is_empty();
        match *result {
            Ok(DiskOk::Length(length)) if self.ballast.file() == Some(file) => {
                self.ballast.adopt(file, length)
            }
            Ok(DiskOk::Length(length)) if self.removing.iter().all(|it| it.1 != file) => {
                let is_segment = number_in(file, "log-").is_some();
                self.replace(
                    file,
                    Some(FileSize {
                        length,
                        written: if is_segment { 0 } else { length },
                    }),
                );
            }
            _ => {}
        }
        // Until every length is known, a configured budget has no space beyond the ballast.
        self.unknown_bytes = 0;
        // Under a lowered budget, the node keeps the space that it holds until it has compacted its files.
        if was_measuring {
            self.limit_bytes = self.limit_bytes.max(self.used_bytes + self.ballast_bytes());
        }
        if !is_complete && self.budget_bytes.is_some() {
            self.unknown_bytes = self
                .unused_of_limit()
                .saturating_sub(self.ballast.extent_bytes());
        }
        if was_measuring && !self.is_measuring() {
            for (id, op) in std::mem::take(&mut self.early) {
                self.submit(id, op, out);
            }
        }
        true
    }

    /// Ends the backoffs that have expired. The caller must then call [`advance`](Self::advance).
    pub(super) fn on_deadline(&mut self, now: Mono) {
        self.ballast.on_deadline(now);
        self.backoff.take_expired(now);
    }
}
