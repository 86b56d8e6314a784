//! Lets the handler of a system call wait for operations of the simulated disk.
//!
//! The disk completes operations in any order, so calls take turns: from its first operation to its
//! end, a call has the disk and the data folder to itself. An fsync ends the turn when it is submitted,
//! and then blocks only its own thread. An AIO request takes turns like a thread.
//!
//! For example, threads A and B each append 3 bytes to an empty file:
//!
//! | event | result | turn |
//! |---|---|---|
//! | A's handler runs | It submits a write at 0, and waits. | A |
//! | B's handler runs | It waits. Otherwise it would also write at 0. | A |
//! | The write completes | Its result is kept. | A |
//! | A's handler runs again | It asks for the same write, gets that result, and sets the length. | none |
//! | B's handler runs again | It submits a write at 3, and waits. | B |

use std::collections::BTreeMap;

use nix::errno::Errno;
use synod_adapter::internal::{DiskDetail, FileStatus};
use synod_adapter::{DiskError, DiskOk, DiskOp, FileName, OpId};

use super::inode::InodeId;
use crate::kernel::aio::RequestId;
use crate::kernel::call::{Outcome, Stop, Wait};
use crate::kernel::memory::MILLISECOND;
use crate::kernel::tasks::ThreadId;

/// The time after which an operation that must succeed is repeated.
const RETRY_DELAY: u64 = 5 * MILLISECOND;
const WAIT: Stop = Stop::Wait(Wait::Uninterruptible);

pub(crate) type DiskResult = Result<DiskOk, DiskError>;

#[derive(Clone, Debug)]
pub(crate) struct DiskRequest {
    pub id: OpId,
    pub op: DiskOp,
    pub detail: Option<DiskDetail>,
}

/// Something that can wait for the disk.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum DiskUser {
    Thread(ThreadId),
    Request(RequestId),
}

impl Default for DiskUser {
    fn default() -> Self {
        Self::Thread(ThreadId::default())
    }
}

/// The operation for which the user that has the turn waits.
#[derive(Clone)]
struct Pending {
    request: DiskRequest,
    must_succeed: bool,
    retry_at: Option<u64>,
}

/// Invariants:
/// - Without a `turn`, nothing is `pending` or `completed`.
/// - `completed` has each operation once, because a retry finds its result by the operation.
/// - Only an operation that `must_succeed` has a `retry_at`.
/// - A thread that has the turn is in an uninterruptible call, so its handler will run again.
#[derive(Clone, Default)]
pub(crate) struct DiskQueue {
    /// The operations to submit, oldest first.
    pub outgoing: Vec<DiskRequest>,
    /// Whether a program has got an error of the disk.
    pub has_failed: bool,
    /// The user whose handler is running.
    caller: DiskUser,
    turn: Option<DiskUser>,
    pending: Option<Pending>,
    /// The results of this turn. Its handler gets them again each time that it runs.
    completed: Vec<(DiskOp, DiskResult)>,
    /// The fsyncs in progress, each with its user if that still waits.
    fsyncs: BTreeMap<OpId, (Option<DiskUser>, InodeId)>,
    /// The users that have submitted an fsync, with its result once it has completed.
    fsync_results: BTreeMap<DiskUser, Option<nix::Result<()>>>,
    submitted: u64,
    now: u64,
}

impl DiskQueue {
    /// Names the user whose handler runs next.
    pub fn begin(&mut self, caller: DiskUser) {
        if self.turn.is_none() {
            let pending = self.pending.as_ref().map(|pending| &pending.request);
            assert!(pending.is_none(), "no thread waits for {pending:?}");
            assert!(self.completed.is_empty(), "left over: {:?}", self.completed);
        }
        self.caller = caller;
    }

    /// Returns the user that has the turn.
    pub const fn turn(&self) -> Option<DiskUser> {
        self.turn
    }

    pub fn wait_for_turn(&self) -> Outcome<()> {
        match self.turn {
            Some(user) if user != self.caller || self.pending.is_some() => Err(WAIT),
            _ => Ok(()),
        }
    }

    /// Ends the caller's turn, unless it waits for an operation.
    pub fn end_turn_if_idle(&mut self) {
        if self.turn == Some(self.caller) && self.pending.is_none() {
            self.turn = None;
            self.completed.clear();
        }
    }

    /// Returns the result of `op`, which is performed once per turn.
    pub fn perform(
        &mut self,
        op: DiskOp,
        detail: Option<DiskDetail>,
    ) -> Outcome<nix::Result<DiskOk>> {
        self.wait_for_turn()?;
        if let Some((_, result)) = self.completed.iter().find(|(done, _)| *done == op) {
            self.has_failed |= result.is_err();
            return Ok(result.clone().map_err(errno_of));
        }
        self.turn = Some(self.caller);
        self.pending = Some(Pending {
            request: self.submit(op, detail),
            must_succeed: false,
            retry_at: None,
        });
        Err(WAIT)
    }

    /// Repeats `op` until it succeeds, for a request that cannot fail on Linux.
    pub fn insist(&mut self, op: DiskOp, detail: Option<DiskDetail>) -> Outcome<DiskOk> {
        self.wait_for_turn()?;
        let outcome = self.perform(op, detail);
        if let Some(pending) = &mut self.pending {
            pending.must_succeed = true;
        }
        Ok(outcome??)
    }

    pub fn statuses(&mut self) -> Outcome<Vec<FileStatus>> {
        match self.insist(DiskOp::List, Some(DiskDetail::Statuses))? {
            DiskOk::Data(data) => Ok(FileStatus::decode(&data).ok_or(Errno::EIO)?),
            _ => Err(Errno::EIO.into()),
        }
    }

    pub fn length(&mut self, file: FileName) -> Outcome {
        match self.insist(DiskOp::Length(file), None)? {
            DiskOk::Length(length) => Ok(length),
            _ => Err(Errno::EIO.into()),
        }
    }

    /// Returns the result of an fsync of `inode`, which has `name` if it is on the disk.
    pub fn fsync(
        &mut self,
        inode: InodeId,
        name: Option<FileName>,
        detail: Option<DiskDetail>,
    ) -> Outcome<nix::Result<()>> {
        match (self.fsync_results.get(&self.caller).copied(), name) {
            (Some(Some(result)), _) => {
                self.forget(self.caller);
                Ok(result)
            }
            (Some(None), _) => Err(WAIT),
            (None, None) => Ok(Ok(())),
            (None, Some(name)) => {
                self.wait_for_turn()?;
                let id = self.submit(DiskOp::Sync(name), detail).id;
                self.fsyncs.insert(id, (Some(self.caller), inode));
                self.fsync_results.insert(self.caller, None);
                Err(WAIT)
            }
        }
    }

    /// Discards the result of the fsync of `user`. After an `execve`, another thread can have the same id.
    pub fn forget(&mut self, user: DiskUser) {
        self.fsync_results.remove(&user);
        for (waiter, _) in self.fsyncs.values_mut() {
            waiter.take_if(|waiter| *waiter == user);
        }
    }

    fn submit(&mut self, op: DiskOp, detail: Option<DiskDetail>) -> DiskRequest {
        self.submitted += 1;
        let request = DiskRequest {
            id: OpId(self.submitted),
            op,
            detail,
        };
        self.outgoing.push(request.clone());
        request
    }

    /// Records a result. Returns the inode and the error of an fsync that has failed.
    pub(super) fn complete(&mut self, id: OpId, result: DiskResult) -> Option<(InodeId, Errno)> {
        if let Some(pending) = self.pending.take_if(|pending| pending.request.id == id) {
            if pending.must_succeed && matches!(result, Err(DiskError::Io | DiskError::NoSpace)) {
                self.pending = Some(Pending {
                    retry_at: Some(self.now + RETRY_DELAY),
                    ..pending
                });
            } else {
                let op = pending.request.op;
                let is_new = self.completed.iter().all(|(done, _)| *done != op);
                assert!(is_new, "{op:?} ran twice in the turn of {:?}", self.turn);
                self.completed.push((op, result));
            }
            return None;
        }
        let ((user, inode), result) =
            (self.fsyncs.remove(&id)?, result.map(drop).map_err(errno_of));
        // The thread may have been killed. The error still counts for the other users of the inode.
        if let Some(user) = user {
            self.fsync_results.insert(user, Some(result));
        }
        self.has_failed |= result.is_err();
        Some((inode, result.err()?))
    }

    pub fn retry_at(&self) -> Option<u64> {
        self.pending.as_ref()?.retry_at
    }

    /// Sets the monotonic time, and submits a retry that is due.
    pub fn set_time(&mut self, now: u64) {
        self.now = now;
        if let Some(Pending { request, .. }) = self
            .pending
            .take_if(|pending| pending.retry_at.is_some_and(|at| at <= now))
        {
            self.pending = Some(Pending {
                request: self.submit(request.op, request.detail),
                must_succeed: true,
                retry_at: None,
            });
        }
    }
}

const fn errno_of(error: DiskError) -> Errno {
    match error {
        DiskError::NotFound => Errno::ENOENT,
        DiskError::Exists => Errno::EEXIST,
        DiskError::NoSpace => Errno::ENOSPC,
        DiskError::Io => Errno::EIO,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_fsync_of_a_removed_thread_does_not_answer_its_successor() {
        let (mut disk, thread, inode) = (
            DiskQueue::default(),
            DiskUser::Thread(ThreadId(7)),
            InodeId::FIRST,
        );
        let fsync = |disk: &mut DiskQueue| disk.fsync(inode, FileName::new("log"), None).ok();
        disk.begin(thread);
        assert_eq!(fsync(&mut disk), None);
        disk.forget(thread);
        assert_eq!(fsync(&mut disk), None);
        let failed = disk.complete(disk.outgoing[0].id, Err(DiskError::Io));
        assert!(failed == Some((inode, Errno::EIO)));
        assert_eq!(fsync(&mut disk), None);
        disk.complete(disk.outgoing[1].id, Ok(DiskOk::Done));
        assert_eq!(fsync(&mut disk), Some(Ok(())));
    }
}
