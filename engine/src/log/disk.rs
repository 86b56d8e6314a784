//! Submission of disk operations, singly or as a sequential [`Script`], and background removal of
//! obsolete files. A node's operations pass through its [`FilePool`].

use synod_port::files::{DiskError, DiskOk, DiskOp, FileName, OpId};
use synod_port::memory::MemoryOp;

use crate::io::{Output, Sink};
use crate::log::FileFormat;
use crate::log::backoff::Backoff;
use crate::log::pool::{FilePool, Goals, OldContent};
use crate::time::{Mono, earlier};

/// Allocates operation ids and tracks the removal of obsolete files.
///
/// Nothing waits for a removal, and a failed one is retried until it succeeds.
#[derive(Clone, Debug, Default)]
pub(crate) struct DiskState {
    last_id: u64,
    /// Files to remove once the given operation has completed. Removing one earlier could let that
    /// operation create it again.
    deferred_removals: Vec<(OpId, FileName)>,
    removing: Vec<(OpId, FileName)>,
    /// Files whose removal failed and awaits a retry.
    failed_removals: Vec<FileName>,
    backoff: Backoff,
    /// Without a pool, as in a tool that only reads, space is unlimited.
    pool: Option<Box<FilePool>>,
    format: FileFormat,
}

impl DiskState {
    pub(crate) fn with_pool(pool: FilePool) -> Self {
        Self {
            pool: Some(Box::new(pool)),
            ..Self::default()
        }
    }

    pub(crate) fn pool(&self) -> Option<&FilePool> {
        self.pool.as_deref()
    }

    /// Returns the time at which failed removals, and the pool's own operations, are retried.
    #[inline]
    pub(crate) fn deadline(&self) -> Option<Mono> {
        earlier(
            self.backoff.until(),
            self.pool().and_then(FilePool::deadline),
        )
    }
}

/// Appends operations to the outputs of the current step, past the pool.
pub(super) struct Submitter<'a> {
    last_id: &'a mut u64,
    out: &'a mut dyn Sink,
}

impl Submitter<'_> {
    pub(super) fn submit(&mut self, what: DiskOp) -> OpId {
        *self.last_id += 1;
        let op = OpId(*self.last_id);
        self.submit_as(op, what);
        op
    }

    pub(super) fn submit_as(&mut self, op: OpId, what: DiskOp) {
        self.out.push(Output::Disk { op, what });
    }
}

/// Submits disk operations by appending them to the outputs of the current step.
pub(crate) struct Disk<'a> {
    ops: &'a mut DiskState,
    out: &'a mut dyn Sink,
}

impl<'a> Disk<'a> {
    pub(crate) const fn new(ops: &'a mut DiskState, out: &'a mut dyn Sink) -> Self {
        Self { ops, out }
    }

    /// Submits an operation and returns its id.
    pub(crate) fn submit(&mut self, what: DiskOp) -> OpId {
        self.ops.last_id += 1;
        let op = OpId(self.ops.last_id);
        if self.ops.pool.is_some() {
            self.with_pool(|pool, out| pool.submit(op, what, out));
        } else {
            self.out.push(Output::Disk { op, what });
        }
        op
    }

    /// Calls `act` with the pool, and then lets the pool start its operations.
    fn with_pool<T>(
        &mut self,
        act: impl FnOnce(&mut FilePool, &mut Submitter<'_>) -> T,
    ) -> Option<T> {
        let pool = self.ops.pool.as_deref_mut()?;
        let out = &mut Submitter {
            last_id: &mut self.ops.last_id,
            out: self.out,
        };
        let result = act(pool, out);
        pool.advance(out);
        Some(result)
    }

    pub(crate) fn pool(&self) -> Option<&FilePool> {
        self.ops.pool()
    }

    pub(crate) const fn format(&self) -> FileFormat {
        self.ops.format
    }

    pub(crate) const fn set_format(&mut self, format: FileFormat) {
        self.ops.format = format;
    }

    pub(crate) fn set_goals(&mut self, goals: Goals) {
        self.with_pool(|pool, _| pool.set_goals(goals));
    }

    /// Returns the creation of `file`, to be submitted next. See [`FilePool::order`].
    pub(crate) fn order(&mut self, file: FileName, length: u64) -> DiskOp {
        self.with_pool(|pool, _| pool.order(file, length));
        DiskOp::Create(file)
    }

    /// Removes a file whose `content` its next user need not overwrite.
    pub(crate) fn remove_with(&mut self, file: FileName, content: OldContent) {
        self.with_pool(|pool, _| pool.set_content(file, content));
        self.remove(file);
    }

    /// See [`Sink::free_disk_bytes`].
    pub(crate) fn free_disk_bytes(&self) -> Option<u64> {
        self.out.free_disk_bytes()
    }

    /// Whether the host performs [`memory`](Self::memory) operations.
    pub(crate) fn supports_memory(&self) -> bool {
        self.out.supports_memory()
    }

    /// Requests a store or a flush, which has no completion.
    pub(crate) fn memory(&mut self, operation: MemoryOp) {
        self.out.memory(operation);
    }

    /// Removes an obsolete file, retrying until it is gone.
    pub(crate) fn remove(&mut self, file: FileName) {
        let op = self.submit(DiskOp::Remove(file));
        self.ops.removing.push((op, file));
    }

    /// Abandons `script`, and removes the `files` that it may have created once its running
    /// operation has completed.
    pub(crate) fn abandon(&mut self, script: &Script, files: impl IntoIterator<Item = FileName>) {
        for file in files {
            match script.op {
                Some(running) => self.ops.deferred_removals.push((running, file)),
                None => self.remove(file),
            }
        }
    }

    /// Updates the pool and the pending removals. Must be called for every completion. Returns `false`
    /// if the completion is the pool's alone.
    pub(crate) fn on_disk(&mut self, now: Mono, op: OpId, result: &DiskResult) -> bool {
        if self.with_pool(|pool, out| pool.on_disk(now, op, result, out)) == Some(true) {
            return false;
        }
        if let Ok(DiskOk::Names(names)) = result {
            let has_late_writes = self.out.has_late_writes();
            self.with_pool(|pool, _| pool.on_listed(names, has_late_writes));
        }
        let removing = &mut self.ops.removing;
        if let Some(at) = removing.iter().position(|(running, _)| *running == op) {
            let (_, file) = removing.swap_remove(at);
            if !is_gone(result) {
                self.ops.failed_removals.push(file);
                if self.ops.backoff.until().is_none() {
                    self.ops.backoff.start(now);
                }
            } else if self.ops.failed_removals.is_empty() {
                self.ops.backoff.reset();
            }
        }
        let is_unblocked = |given_up: &(OpId, FileName)| given_up.0 == op;
        while let Some(at) = self.ops.deferred_removals.iter().position(is_unblocked) {
            let (_, file) = self.ops.deferred_removals.remove(at);
            self.remove(file);
        }
        true
    }

    /// Retries the failed operations whose backoff has expired.
    pub(crate) fn on_deadline(&mut self, now: Mono) {
        self.with_pool(|pool, _| pool.on_deadline(now));
        if self.ops.backoff.take_expired(now) {
            let left = std::mem::take(&mut self.ops.failed_removals);
            left.into_iter().for_each(|file| self.remove(file));
        }
    }
}

/// Whether a removal with this result leaves the file absent.
pub(super) const fn is_gone(result: &DiskResult) -> bool {
    matches!(result, Ok(_) | Err(DiskError::NotFound))
}

/// The result of a disk operation.
pub(crate) type DiskResult = Result<DiskOk, DiskError>;

/// A sequence of disk operations. Each is submitted when the previous one has succeeded.
#[derive(Clone, Debug)]
pub(crate) struct Script {
    ops: Vec<DiskOp>,
    at: usize,
    /// The running operation, or `None` once the script has finished or failed.
    op: Option<OpId>,
}

/// The state of a [`Script`] after one of its operations has completed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Progress {
    /// The step with this index succeeded, and the next one was submitted.
    Step(usize),
    /// All steps succeeded.
    Done,
    /// The step with this index failed. The remaining steps are not submitted.
    Failed(usize),
}

impl Script {
    /// Submits the first of `ops`, which must not be empty.
    pub(crate) fn start(ops: Vec<DiskOp>, disk: &mut Disk<'_>) -> Self {
        let first = ops.first().expect("a script has at least one operation");
        let op = Some(disk.submit(first.clone()));
        Self { ops, at: 0, op }
    }

    /// Returns the operation with index `step`.
    pub(crate) fn operation(&self, step: usize) -> &DiskOp {
        &self.ops[step]
    }

    /// Continues a failed script with step `step`, which must exist.
    pub(crate) fn resume_at(&mut self, step: usize, disk: &mut Disk<'_>) {
        self.at = step;
        self.op = Some(disk.submit(self.ops[step].clone()));
    }

    /// Handles a completion. Returns `None` if `op` does not belong to this script. Removing a file
    /// that does not exist counts as success.
    pub(crate) fn on_disk(
        &mut self,
        op: OpId,
        result: &DiskResult,
        disk: &mut Disk<'_>,
    ) -> Option<Progress> {
        self.op.take_if(|running| *running == op)?;
        let at = self.at;
        let removed = matches!(self.ops[at], DiskOp::Remove(_)) && is_gone(result);
        if result.is_err() && !removed {
            return Some(Progress::Failed(at));
        }
        self.at += 1;
        let Some(next) = self.ops.get(self.at) else {
            return Some(Progress::Done);
        };
        self.op = Some(disk.submit(next.clone()));
        Some(Progress::Step(at))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::io::Outputs;
    use crate::log::segment::log_name;

    /// Returns the files whose removal is pending.
    fn pending_removals(ops: &DiskState) -> Vec<FileName> {
        let removing = ops.removing.iter().map(|(_, file)| *file);
        let given_up = ops.deferred_removals.iter().map(|(_, file)| *file);
        let all = removing
            .chain(given_up)
            .chain(ops.failed_removals.iter().copied());
        all.collect()
    }

    /// Returns the files whose removal was submitted, in order.
    fn removed(out: &Outputs) -> Vec<FileName> {
        let removed = out.iter().filter_map(|output| match output {
            Output::Disk {
                what: DiskOp::Remove(file),
                ..
            } => Some(*file),
            _ => None,
        });
        removed.collect()
    }

    #[test]
    fn failed_removal_is_retried() {
        let (mut ops, mut out) = (DiskState::default(), Outputs::new());
        let mut disk = Disk::new(&mut ops, &mut out);
        disk.remove(log_name(1));
        disk.on_disk(Mono(5), OpId(1), &Err(DiskError::Io));
        assert_eq!(pending_removals(&ops), [log_name(1)]);
        let later = ops.deadline().expect("a retry is scheduled");
        let mut disk = Disk::new(&mut ops, &mut out);
        disk.on_deadline(later);
        disk.on_disk(later, OpId(2), &Err(DiskError::NotFound));
        assert_eq!((pending_removals(&ops), ops.deadline()), (vec![], None));
        assert_eq!(removed(&out), [log_name(1); 2]);
    }

    #[test]
    fn removal_waits_for_the_running_operation() {
        let (mut ops, mut out) = (DiskState::default(), Outputs::new());
        let mut disk = Disk::new(&mut ops, &mut out);
        let script = Script::start(vec![DiskOp::Create(log_name(1))], &mut disk);
        let files = [log_name(1), log_name(2)];
        disk.abandon(&script, files);
        assert_eq!(removed(&out), []);
        assert_eq!(pending_removals(&ops), files);
        Disk::new(&mut ops, &mut out).on_disk(Mono(0), OpId(1), &Ok(DiskOk::Done));
        assert_eq!(removed(&out), files);
    }
}
